#include "deliverer/shell/message/rules.h"

#include "common/base/array.h"
#include "common/base/map.h"
#include "common/base/text.h"
#include "common/conf/delivery/route_options.h"
#include "deliverer/nexthop/events.h"

struct dlv_rules {
    unsigned refs; /* atomic */
    struct dlv_rule_set general;
    struct pr_map of_routes; /* by their domain */
    struct status_filters status_filters;
};

static void log_faults(struct pr_slice notes, struct pr_log *log)
{
    for (struct pr_slice line; pr_text_line(&notes, &line);)
        if (line.len > 0 && pr_slice_find_slice(line, PR_SLICE_LIT(PR_TABLE_WARNING)) == SIZE_MAX)
            pr_error(log, EV_CHECKS_FAILED, PR_SL("error", line));
}

static struct dlv_rule_set read_set(const struct pr_conf_checks *conf, const struct dlv_rule_set *before,
                                    struct pr_log *log)
{
    struct pr_table_notes notes = {0};
    struct pr_checks_rules *checks;
    int rc = pr_checks_load(conf, true, &checks, &notes);
    log_faults(pr_buf_slice(&notes.text), log);
    pr_table_notes_fini(&notes);
    if (rc != 0)
        checks = before == NULL ? NULL : pr_checks_ref(before->checks);
    return (struct dlv_rule_set){checks, rc != 0 && checks == NULL};
}

struct dlv_rules *dlv_rules_read(const struct pr_config *c, const struct dlv_rules *before, struct pr_log *log)
{
    struct dlv_rules *r = pr_new(struct dlv_rules);
    struct pr_buf faults = {0};
    r->refs = 1;
    dlv_status_filters_read(&r->status_filters, c, &faults);
    log_faults(pr_buf_slice(&faults), log);
    pr_buf_fini(&faults);
    r->general = read_set(&c->delivery.checks, before == NULL ? NULL : &before->general, log);
    for (size_t i = 0; i < c->n_routes; i++) {
        struct pr_slice name = pr_slice_str(c->routes[i].domain);
        struct pr_conf_checks conf;
        if (!pr_route_checks(c, &c->routes[i], &conf))
            continue;
        struct dlv_rule_set *set = pr_new(struct dlv_rule_set);
        *set = read_set(&conf, before == NULL ? NULL : pr_map_get_str(&before->of_routes, name), log);
        (void)pr_map_put_str(&r->of_routes, name, set);
    }
    return r;
}

void dlv_rules_watch(const struct pr_config *c, struct pr_filewatch *watch)
{
    size_t n = 0, cap = 1;
    const char **files = pr_calloc(cap, sizeof *files);
    for (size_t route = 0; route <= c->n_routes; route++) {
        const struct pr_conf_checks *k = route < c->n_routes ? &c->routes[route].own.checks : &c->delivery.checks;
        struct pr_conf_names filter =
            route < c->n_routes ? c->routes[route].own.status_filter : c->delivery.status_filter;
        for (size_t i = 0; i < filter.n; i++) {
            PR_ARRAY_GROW(files, n, cap, 16);
            files[n++] = pr_conf_checks_path(filter.names[i]);
        }
        for (unsigned i = 0; i < PR_CHECKS_PART_NR; i++)
            for (size_t j = 0; j < k->of[i].n; j++) {
                PR_ARRAY_GROW(files, n, cap, 16);
                files[n++] = pr_conf_checks_path(k->of[i].files[j]);
            }
    }
    for (size_t i = 0; i < c->dkim.n_keys; i++) {
        PR_ARRAY_GROW(files, n, cap, 16);
        files[n++] = c->dkim.keys[i].key_file;
    }
    pr_filewatch_set(watch, files, n);
    pr_free(files);
}

struct dlv_rules *dlv_rules_ref(struct dlv_rules *r)
{
    if (r != NULL)
        __atomic_add_fetch(&r->refs, 1, __ATOMIC_RELAXED);
    return r;
}

void dlv_rules_unref(struct dlv_rules *r)
{
    size_t it = 0;
    if (r == NULL || __atomic_sub_fetch(&r->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    for (struct dlv_rule_set *set; (set = pr_map_next(&r->of_routes, &it, NULL)) != NULL; pr_free(set))
        pr_checks_unref(set->checks);
    pr_checks_unref(r->general.checks);
    dlv_status_filters_fini(&r->status_filters);
    pr_map_fini(&r->of_routes);
    pr_free(r);
}

const struct dlv_rule_set *dlv_rules_for(const struct dlv_rules *r, const struct pr_config *c,
                                         struct pr_slice routing_key)
{
    const struct pr_conf_route *route = r->of_routes.count == 0 ? NULL : pr_config_route(c, routing_key);
    const struct dlv_rule_set *own =
        route == NULL || !route->has_own ? NULL : pr_map_get_str(&r->of_routes, pr_slice_str(route->domain));
    return own != NULL ? own : &r->general;
}

const struct status_filters *dlv_rules_status_filters(const struct dlv_rules *r) { return &r->status_filters; }
