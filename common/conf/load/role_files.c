#include "common/conf/load/role_files.h"

#include "common/base/scan.h"
#include "common/conf/delivery/route_options.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"

static bool begins_with_any(const char *setting, const char *prefixes)
{
    for (struct pr_slice rest = pr_slice_str(prefixes); rest.len > 0;)
        if (pr_slice_starts(pr_slice_str(setting), pr_slice_cut(rest, ' ', &rest)))
            return true;
    return false;
}

/* Machines may share a configuration, and each have only the files and secrets of its own daemons. */
unsigned pr_conf_user_of(const char *setting)
{
    if (begins_with_any(setting, "tables[].file tables[].password tables[].tls_ca"))
        return 0;
    if (begins_with_any(setting, "ingress feedback forwarding sendmail rewrite routing tables"))
        return PR_CONF_BY_INGRESS;
    return begins_with_any(setting, "delivery dkim routes sources replies reply_file local") ? PR_CONF_BY_DELIVERER
                                                                                             : PR_CONF_BY_SCHEDULER;
}

struct walk {
    pr_conf_path_fn *fn;
    void *data;
};

static void visit(const struct walk *w, const struct conf_item *item, const void *element, const char *path)
{
    /* These are made when they are needed, or belong to another program. */
    static const char not_inputs[] = "data_dir runtime_dir sendmail.spool events.consumers[].file.directory "
                                     "cluster.service_account routing.socket_directory local.";
    if (conf_is_path(path) && !begins_with_any(item->path, not_inputs))
        w->fn(w->data, item, element, pr_conf_checks_path(path));
}

static void walk(const struct walk *w, const struct conf_item *parent, const char *base)
{
    for (const struct conf_item *item = NULL; (item = pr_conf_next_child(&pr_conf_schema, parent, item)) != NULL;) {
        const void *field = base + item->offset, *count = base + item->offset_n;
        const void *element = strchr(item->path, '[') != NULL ? base : NULL;
        if (item->type == CONF_SECTION)
            walk(w, item, base);
        else if (item->type == CONF_ENTRIES)
            for (size_t i = 0; i < *(const size_t *)count; i++)
                walk(w, item, *(char *const *)field + i * item->size);
        else if (item->type == CONF_PATH && (item->flags & CONF_F_LIST) != 0)
            for (size_t i = 0; i < *(const size_t *)count; i++)
                visit(w, item, element, (*(char **const *)field)[i]);
        else if (item->type == CONF_PATH)
            visit(w, item, element, *(char *const *)field);
    }
}

void pr_conf_each_input(const struct pr_config *c, pr_conf_path_fn *fn, void *data)
{
    walk(&(struct walk){fn, data}, NULL, (const char *)c);
}

/* Both daemons open all tables, but neither gets the other's passwords. */
static bool needs_table(const struct pr_config *c, unsigned reader, const struct pr_conf_table *t)
{
    if (reader == PR_CONF_BY_INGRESS)
        return !pr_config_is_login_table(c, t);
    return !pr_name_listed(pr_slice_str(t->name), c->ingress.auth.tables, c->ingress.auth.n_tables);
}

static bool needs(const struct pr_config *c, unsigned reader, const struct conf_item *item, const void *element)
{
    const char *role = reader == PR_CONF_BY_INGRESS ? "ingress" : "deliverer";
    if (begins_with_any(item->path, "cluster.join_secrets[]")) {
        const struct conf_item *roles = pr_conf_schema_find(&pr_conf_schema, "cluster.join_secrets[].role");
        const struct pr_conf_join_secret *s = element;
        return pr_slice_eq_str(pr_conf_choice_at(roles->choices, s->role), role);
    }
    if (begins_with_any(item->path, "admin.tls.certificate admin.tls.ca_file"))
        return reader == PR_CONF_BY_INGRESS; /* to check the schedulers that it asks for Mailgun's events */
    if (begins_with_any(item->path, "tables[]"))
        return needs_table(c, reader, element);
    return pr_conf_user_of(item->path) == reader || begins_with_any(item->path, "feedback.keys forwarding reply_file");
}

void pr_conf_report_source(struct pr_conf_report *r, const char *path, const struct conf_item *item,
                           const void *element)
{
    if (r->config == NULL)
        return;
    struct pr_arena *arena = &conf_impl(r->config)->arena;
    struct conf_source *s = pr_arena_zalloc(arena, sizeof *s);
    *s = (struct conf_source){pr_arena_cstr(arena, pr_slice_str(path)),
                              item != NULL && item->type == CONF_SECRET ? item : NULL, element, r->sources};
    r->sources = s;
}

struct pass {
    const struct pr_config *config;
    const struct pr_role_files *files;
    bool needed;
};

/* item NULL: everybody needs the file. */
static void report_file(void *data, const struct conf_item *item, const void *element, const char *path)
{
    const struct pass *p = data;
    if ((item == NULL || needs(p->config, p->files->reader, item, element)) == p->needed)
        p->files->found(p->files->data, path, p->needed);
}

void pr_conf_report_role_files(const struct pr_conf_report *report, const struct pr_role_files *files)
{
    for (int needed = 0; needed <= 1; needed++) {
        struct pass p = {report->config, files, needed};
        pr_conf_each_input(report->config, report_file, &p);
        for (const struct conf_source *s = report->sources; s != NULL; s = s->next)
            report_file(&p, s->secret, s->element, s->path);
    }
}

bool pr_conf_looks_at_files(const struct pr_conf_report *report)
{
    return (report->readers & PR_CONF_BY_ALL) != PR_CONF_BY_COMMAND;
}

void pr_conf_mark_withheld(struct pr_config *c, struct pr_conf_report *report)
{
    unsigned reader = report->readers & PR_CONF_BY_ALL;
    if (!c->separate_users || (reader != PR_CONF_BY_INGRESS && reader != PR_CONF_BY_DELIVERER))
        return;
    for (struct pr_conf_lost *l = (struct pr_conf_lost *)conf_impl(c)->lost; l != NULL;
         l = (struct pr_conf_lost *)l->next) {
        const struct conf_item *item = l->item;
        if (l->withheld || item->type != CONF_SECRET || l->mistaken || needs(c, reader, item, l->element))
            continue;
        l->withheld = true;
        pr_conf_withdraw_fault(report, l->line, l->reason);
    }
}

bool pr_config_withholds_table(const struct pr_config *c, bool from_deliverer, const struct pr_conf_table *t)
{
    return c->separate_users && !needs_table(c, from_deliverer ? PR_CONF_BY_DELIVERER : PR_CONF_BY_INGRESS, t);
}
