#include "ingress/shell/lookups.h"

#include "common/base/alloc.h"
#include "common/table/table_problems.h"
#include "ingress/shell/milter/milters.h"
#include "ingress/shell/worker_internal.h"

static bool names_table(const struct pr_conf_rule *r, const char *table)
{
    return r->table != NULL && (table == NULL || strcmp(r->table, table) == 0);
}

/* Classes may refer to others, so all of them count. */
static bool classes_ask(const struct pr_config *config, const char *table)
{
    const struct pr_conf_rules *list = &config->ingress.restrictions[PR_ACCESS_CLASSES];
    bool any = false;
    for (size_t i = 0; i < list->n; i++)
        any = any || names_table(&list->rules[i], table);
    return any;
}

bool ing_lookups_judge_clients(const struct lookups *l, const struct pr_conf_listener *listener, const char *table)
{
    const struct pr_config *config = l->config;
    for (unsigned s = PR_ACCESS_CONNECT; s <= PR_ACCESS_HELO; s++)
        for (size_t i = 0; i < config->ingress.restrictions[s].n; i++) {
            const struct pr_conf_rule *r = &config->ingress.restrictions[s].rules[i];
            if ((names_table(r, table) || (r->class_ != NULL && classes_ask(config, table))) && (listener == NULL || pr_conf_rule_applies(r, listener)))
                return true;
        }
    return false;
}

static void count_wrong(const struct lookups *l)
{
    int64_t wrong = 0;
    for (size_t i = 0; i < l->config->n_tables; i++)
        wrong += pr_tables_wrong(l->tables, i);
    if (l->worker->index == 0) /* log it once: every worker reads them */
        pr_metric_set(l->worker->shared->metrics, IM_WRONG_LINES, IM_FILE_TABLES, 0, 0, wrong);
}

static void on_report(void *data, bool failed, const char *table, const char *text)
{
    struct lookups *l = data;
    if (!failed && ing_lookups_judge_clients(l, NULL, table))
        l->revision = ++l->worker->revisions;
    if (failed)
        pr_error(l->worker->shared->log, "table_failed", PR_S("table", table), PR_S("error", text));
    else if (l->worker->index == 0) /* log it once: every worker reads it */
        pr_info(l->worker->shared->log, "table_read", PR_S("table", table));
    count_wrong(l);
}

/* Reports a line that is ignored; the other lines of its table are used. */
static void on_line(void *data, const char *table, const char *text)
{
    const struct lookups *l = data;
    if (l->worker->index != 0)
        return;
    count_wrong(l);
    if (strstr(text, PR_TABLE_WARNING) != NULL)
        pr_warn(l->worker->shared->log, "table_line", PR_S("table", table), PR_S("error", text));
    else
        pr_error(l->worker->shared->log, "table_failed", PR_S("table", table), PR_S("error", text));
}

/* Virtual domains may have been added to the tables, or removed, since the configuration was read. */
static enum mail_domain_role role_of(const void *data, struct pr_slice domain)
{
    const struct lookups *l = data;
    enum mail_domain_role role = l->role(l->config, domain);
    if (l->virtuals == NULL || (role != MAIL_DOMAIN_OTHER && role != MAIL_DOMAIN_VIRTUAL))
        return role;
    struct pr_buf name = {0};
    pr_mail_domain_normalize(domain, &name);
    role = pr_virtual_has(l->virtuals, pr_buf_slice(&name)) ? MAIL_DOMAIN_VIRTUAL : MAIL_DOMAIN_OTHER;
    pr_buf_fini(&name);
    return role;
}

void ing_lookups_rules(struct lookups *l, struct mail_rewrite_rules *ret)
{
    pr_config_rewrite_rules(l->config, ret);
    l->role = ret->role;
    ret->role = role_of;
    ret->data = l;
}

void ing_lookups_set_virtuals(struct lookups *l, struct pr_virtual *v)
{
    struct pr_virtual *before = l->virtuals;
    l->virtuals = pr_virtual_ref(v);
    pr_virtual_unref(before);
}

struct lookups *ing_lookups_new(struct worker *w, struct policy *p)
{
    struct pr_config *config = p->config;
    struct lookups *l = pr_new(struct lookups);
    l->refs = 1;
    l->worker = w;
    l->config = config;
    l->virtuals = pr_virtual_ref(p->virtuals);
    l->content_filter = pr_config_content_filter(config);
    l->tables = pr_tables_new(w->loop, config);
    pr_tables_report_problems(l->tables, w->shared->log, false);
    pr_tables_on_line(l->tables, on_line, l);
    pr_tables_on_report(l->tables, on_report, l);
    count_wrong(l);
    char *error = NULL;
    l->access = pr_access_new(w->loop, config, l->tables, &error);
    if (error != NULL)
        pr_error(w->shared->log, "resolver_failed", PR_S("error", error));
    pr_free(error);
    w->n_lookups++;
    l->revision = ++w->revisions;
    return l;
}

struct lookups *ing_lookups_ref(struct lookups *l)
{
    l->refs++;
    return l;
}

static void on_closed(void *data)
{
    struct lookups *l = data;
    struct worker *w = l->worker;
    pr_virtual_unref(l->virtuals);
    pr_free(l);
    w->n_lookups--;
    w->released(w);
}

static void on_access_closed(void *data)
{
    struct lookups *l = data;
    pr_tables_close(l->tables, on_closed, l);
}

void ing_lookups_unref(struct lookups *l)
{
    if (l == NULL || --l->refs > 0)
        return;
    ing_milters_close(l);
    pr_access_close(l->access, on_access_closed, l);
}
