#include "common/conf/tools/unusable.h"

#include <errno.h>
#include <unistd.h>

#include "common/base/alloc.h"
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
static unsigned user_of(const char *setting)
{
    if (begins_with_any(setting, "tables[].file tables[].password tables[].tls_ca"))
        return 0; /* whoever uses the table reports it */
    if (begins_with_any(setting, "ingress feedback forwarding sendmail rewrite routing tables"))
        return PR_CONF_BY_INGRESS;
    return begins_with_any(setting, "delivery dkim routes sources replies reply_file local") ? PR_CONF_BY_DELIVERER
                                                                                             : PR_CONF_BY_SCHEDULER;
}

static void check_path(const struct pr_unusable_search *s, const struct conf_item *item, const char *path)
{
    /* These are made when they are needed, or belong to another program. */
    static const char not_inputs[] = "data_dir runtime_dir sendmail.spool events.consumers[].file.directory "
                                     "cluster.service_account routing.socket_directory local.";
    if (!conf_is_path(path) || user_of(item->path) != s->reader || begins_with_any(item->path, not_inputs))
        return;
    path = pr_conf_checks_path(path);
    if (access(path, R_OK) != 0)
        s->found(s->data, item->path, path, strerrordesc_np(errno));
}

static void walk(const struct pr_unusable_search *s, const struct conf_item *parent, const char *base)
{
    for (const struct conf_item *item = NULL; (item = pr_conf_next_child(&pr_conf_schema, parent, item)) != NULL;) {
        const void *field = base + item->offset, *count = base + item->offset_n;
        if (item->type == CONF_SECTION)
            walk(s, item, base);
        else if (item->type == CONF_ENTRIES)
            for (size_t i = 0; i < *(const size_t *)count; i++)
                walk(s, item, *(char *const *)field + i * item->size);
        else if (item->type == CONF_PATH && (item->flags & CONF_F_LIST) != 0)
            for (size_t i = 0; i < *(const size_t *)count; i++)
                check_path(s, item, (*(char **const *)field)[i]);
        else if (item->type == CONF_PATH)
            check_path(s, item, *(char *const *)field);
    }
}

/* The load itself reads these files, and goes on without a wrong one. */
static void find_ignored(const struct pr_config *c, const struct pr_unusable_search *s)
{
    static const char reason[] = "it is ignored, and `postrider config check` says why";
    const struct pr_conf_template *templates = c->queue.reports.templates;
    for (size_t i = 0; i < c->queue.reports.n_templates; i++)
        if (templates[i].texts == NULL && conf_is_path(templates[i].file))
            s->found(s->data, "reports.templates[].file", templates[i].file, reason);
    if (c->provider_file != NULL && conf_impl(c)->provider_file == NULL && strcmp(c->provider_file, "none") != 0 &&
        strcmp(c->provider_file, CONF_SHIPPED) != 0)
        s->found(s->data, "provider_file", c->provider_file, reason);
}

void pr_config_find_unusable(const struct pr_config *c, const struct pr_unusable_search *s)
{
    for (const struct pr_conf_lost *l = pr_config_lost(c); l != NULL; l = l->next) {
        char *subject = l->mistaken ? pr_strdup_printf("%s:%u", l->from, l->line) : pr_strdup(l->from);
        if (user_of(l->setting) == s->reader)
            s->found(s->data, l->setting, subject, l->reason);
        pr_free(subject);
    }
    walk(s, NULL, (const char *)c);
    if (s->reader == PR_CONF_BY_SCHEDULER)
        find_ignored(c, s);
}
