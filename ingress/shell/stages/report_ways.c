/* Each address passes what a recipient passes: canonical forms and aliases, then for each result the domains of
 * ingress.hosted and the routing tables. */
#include "ingress/shell/stages/report_ways.h"

#include "common/base/alloc.h"
#include "common/conf/reports.h"
#include "common/conf/transport.h"
#include "common/mail/returns.h"
#include "common/mail/routing_key.h"
#include "common/table/transport_search.h"
#include "ingress/shell/checks/hosted.h"
#include "ingress/shell/worker_internal.h"

static const enum pr_notice notices[] = {PR_NOTICE_BOUNCE, PR_NOTICE_DOUBLE_BOUNCE, PR_NOTICE_DELAY};

struct report_ways {
    struct lookups *lookups;
    struct mail_rewrite_rules rules;
    struct pr_slice addresses[1 + PR_ARRAY_LEN(notices)];
    size_t n, next;
    struct mail_rewrite *machine; /* of the address that is next */
    size_t result;                /* of the machine; the one that is being routed */
    uint64_t lookup;              /* look-up under way; 0: none */
    bool asking, searched;
    struct hosted hosted;
    struct pr_transport_search search;
    struct pr_arena arena;
    struct pr_buf text;
    void (*done)(void *data);
    void *data;
};

bool ing_report_ways_needed(struct lookups *lookups)
{
    const struct pr_config *c = lookups->config;
    struct mail_rewrite_rules rules;
    bool notifies = false;
    ing_lookups_rules(lookups, &rules);
    for (size_t i = 0; i < PR_ARRAY_LEN(notices); i++)
        notifies = notifies || pr_config_notifies(c, notices[i]);
    return (pr_mail_rewrite_needed(&rules, MAIL_REWRITE_RECIPIENT) || c->ingress.hosted.route != NULL ||
            (notifies && c->routing.recipient_tables.n > 0)) &&
           pr_config_filter(c, PR_SLICE_LIT("reports")) == NULL;
}

static void want(struct report_ways *w, struct pr_slice address)
{
    for (size_t i = 0; i < w->n; i++)
        if (pr_slice_eq(w->addresses[i], address))
            return;
    if (address.len > 0)
        w->addresses[w->n++] = pr_arena_dup(&w->arena, address);
}

struct report_ways *ing_report_ways_new(struct lookups *lookups, struct pr_slice sender, void (*done)(void *data),
                                        void *data)
{
    struct report_ways *w = pr_new(struct report_ways);
    struct pr_buf to = {0};
    *w = (struct report_ways){.lookups = lookups, .done = done, .data = data};
    ing_lookups_rules(lookups, &w->rules);
    want(w, sender);
    for (size_t i = 0; i < PR_ARRAY_LEN(notices); i++) {
        pr_buf_clear(&to);
        if (pr_config_notifies(lookups->config, notices[i]))
            pr_config_notice_recipient(lookups->config, notices[i], &to);
        want(w, pr_buf_slice(&to));
    }
    pr_buf_fini(&to);
    return w;
}

void ing_report_ways_free(struct report_ways *w)
{
    if (w == NULL)
        return;
    pr_table_cancel(w->lookups->tables, w->lookup);
    pr_mail_rewrite_free(w->machine);
    ing_hosted_clear(&w->hosted);
    pr_transport_search_fini(&w->search);
    pr_arena_fini(&w->arena);
    pr_buf_fini(&w->text);
    pr_free(w);
}

struct pr_slice ing_report_ways_text(const struct report_ways *w) { return pr_buf_slice(&w->text); }

static void go_on(void *data)
{
    struct report_ways *w = data;
    if (ing_report_ways_find(w))
        w->done(w->data);
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct report_ways *w = data;
    if (status == PR_TABLE_FOUND)
        pr_mail_rewrite_found(w->machine, value);
    else if (status == PR_TABLE_NOT_FOUND)
        pr_mail_rewrite_not_found(w->machine);
    else
        pr_mail_rewrite_failed(w->machine, value);
    if (w->asking)
        return; /* the loop in rewrite continues */
    w->lookup = 0;
    go_on(w);
}

static enum mail_rewrite_state rewrite(struct report_ways *w)
{
    struct mail_rewrite_question q;
    enum mail_rewrite_state state;
    if (w->machine == NULL)
        w->machine = pr_mail_rewrite_new(&w->rules, MAIL_REWRITE_RECIPIENT, w->addresses[w->next], true);
    while ((state = pr_mail_rewrite_next(w->machine, &q)) == MAIL_REWRITE_ASK && w->lookup == 0) {
        w->asking = true;
        w->lookup = pr_table_find(w->lookups->tables, q.table, q.key, on_found, w);
        w->asking = false;
    }
    return state;
}

static void complain(const struct report_ways *w, struct pr_slice error)
{
    pr_warn(w->lookups->worker->shared->log, "rewrite_failed", PR_S("where", "reports"), PR_SL("error", error));
}

static void note(struct report_ways *w, const struct mail_address *a, bool hosted)
{
    struct pr_slice transport = w->search.state == PR_SEARCH_DONE ? pr_buf_slice(&w->search.result) : pr_slice("", 0);
    struct pr_buf domain = {0}, key = {0};
    if (hosted && transport.len == 0)
        pr_buf_str(&domain, w->lookups->config->ingress.hosted.route);
    else
        pr_mail_domain_normalize(a->domain, &domain);
    if ((hosted || transport.len > 0 || pr_mail_rewrite_changed(w->machine)) &&
        pr_mail_key_make(pr_buf_slice(&domain), transport, &key))
        pr_mail_returns_add(w->addresses[w->next], (struct mail_return){a->text, pr_buf_slice(&key)}, &w->text);
    pr_buf_fini(&domain);
    pr_buf_fini(&key);
}

/* False: a table will answer later. */
static bool route(struct report_ways *w, struct pr_slice address)
{
    const struct lookups *l = w->lookups;
    enum known_state hosted = KNOWN_NO;
    struct mail_address a;
    struct pr_slice rest;
    if (pr_mail_address_parse(address, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) != 0)
        return true;
    if (l->config->ingress.hosted.route != NULL)
        hosted = ing_hosted_find(&w->hosted, l->config, l->worker->policy->relay, l->tables, &a, go_on, w);
    if (hosted == KNOWN_SOUGHT)
        return false;
    if (!w->searched) {
        w->searched = true;
        if (pr_transport_search(&w->search, l->tables, l->config, PR_SEARCH_RECIPIENT, address, go_on, w) ==
            PR_SEARCH_WAITS)
            return false;
    }
    w->searched = false;
    if (w->search.state == PR_SEARCH_FAILED)
        complain(w, pr_buf_slice(&w->search.result));
    note(w, &a, hosted == KNOWN_YES);
    return true;
}

bool ing_report_ways_find(struct report_ways *w)
{
    for (; w->next < w->n; w->next++) {
        enum mail_rewrite_state state = rewrite(w);
        size_t n = 0;
        if (state == MAIL_REWRITE_ASK)
            return false;
        const struct pr_slice *results = state == MAIL_REWRITE_DONE ? pr_mail_rewrite_results(w->machine, &n) : NULL;
        if (state != MAIL_REWRITE_DONE && state != MAIL_REWRITE_UNKNOWN)
            complain(w, pr_mail_rewrite_why(w->machine));
        for (; w->result < n && w->text.len < MAIL_RETURNS_MAX; w->result++)
            if (!route(w, results[w->result]))
                return false;
        pr_mail_rewrite_free(w->machine);
        w->machine = NULL;
        w->result = 0;
    }
    return true;
}
