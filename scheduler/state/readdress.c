#include "scheduler/state/readdress.h"

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/base/map.h"
#include "common/conf/receiving/virtual.h"
#include "common/mail/address.h"
#include "common/table/ask.h"

struct answer {
    const struct pr_slice *items; /* NULL: none */
    size_t n;
};

struct readdress {
    struct pr_config *config;
    struct mail_rewrite_rules rules;
    struct pr_table_reader *tables; /* NULL: no address was looked up yet */
    struct pr_map answers[MAIL_REWRITE_WHAT_NR]; /* by address */
    struct pr_map transports, sender_transports; /* likewise */
    struct pr_map hosted;                        /* by domain, as it is written */
    struct pr_arena arena;
    struct pr_buf problem;
};

struct readdress *sched_readdress_new(struct pr_config *config)
{
    struct readdress *r = pr_new(struct readdress);
    r->config = pr_config_ref(config);
    pr_config_rewrite_rules(r->config, &r->rules);
    for (size_t i = 0; i < PR_ARRAY_LEN(r->answers); i++)
        pr_map_init(&r->answers[i], 0);
    return r;
}

void sched_readdress_free(struct readdress *r)
{
    if (r == NULL)
        return;
    for (size_t i = 0; i < PR_ARRAY_LEN(r->answers); i++)
        pr_map_fini(&r->answers[i]);
    pr_map_fini(&r->transports);
    pr_map_fini(&r->sender_transports);
    pr_map_fini(&r->hosted);
    pr_table_reader_free(r->tables);
    pr_arena_fini(&r->arena);
    pr_buf_fini(&r->problem);
    pr_config_unref(r->config);
    pr_free(r);
}

static struct pr_table_reader *tables_of(struct readdress *r)
{
    if (r->tables == NULL)
        r->tables = pr_table_reader_new(r->config);
    return r->tables;
}

static void note_problem(struct readdress *r, struct pr_slice address, struct pr_slice why)
{
    if (r->problem.len == 0)
        pr_buf_printf(&r->problem, "%.*s: %.*s", PR_SLICE_ARG(address), PR_SLICE_ARG(why));
}

static void ask(struct readdress *r, enum mail_rewrite_what what, struct pr_slice address, struct answer *ret)
{
    struct mail_rewrite *w = pr_mail_rewrite_new(&r->rules, what, address, !pr_is_ascii(address));
    if (pr_table_rewrite(tables_of(r), w) == MAIL_REWRITE_DONE) {
        const struct pr_slice *found = pr_mail_rewrite_results(w, &ret->n);
        struct pr_slice *items = pr_arena_alloc(&r->arena, ret->n * sizeof *items);
        for (size_t i = 0; i < ret->n; i++)
            items[i] = pr_arena_dup(&r->arena, found[i]);
        ret->items = items;
    } else {
        note_problem(r, address, pr_mail_rewrite_why(w));
    }
    pr_mail_rewrite_free(w);
}

static struct pr_slice domain_of(struct pr_slice address) { return pr_slice_from(address, pr_slice_rfind(address, '@') + 1); }

static void add_transport(struct readdress *r, bool of_sender, struct pr_slice address)
{
    struct pr_map *known = of_sender ? &r->sender_transports : &r->transports;
    size_t n_tables = of_sender ? r->config->routing.sender_tables.n : r->config->routing.recipient_tables.n;
    struct pr_buf found = {0};
    if (pr_map_get_str(known, address) != NULL)
        return;
    if (n_tables == 0 || pr_table_transport(tables_of(r), r->config, of_sender ? PR_SEARCH_SENDER : PR_SEARCH_RECIPIENT, address, &found)) {
        struct pr_slice *transport = pr_arena_alloc(&r->arena, sizeof *transport);
        *transport = pr_arena_dup(&r->arena, pr_buf_slice(&found));
        (void)pr_map_put_str(known, address, transport);
    } else {
        note_problem(r, address, pr_buf_slice(&found));
    }
    pr_buf_fini(&found);
}

void sched_readdress_add(struct readdress *r, enum mail_rewrite_what what, struct pr_slice address)
{
    if (pr_map_get_str(&r->answers[what], address) != NULL)
        return;
    struct answer *a = pr_arena_zalloc(&r->arena, sizeof *a);
    if (address.len > 0 && pr_mail_rewrite_needed(&r->rules, what)) {
        ask(r, what, address, a);
    } else {
        struct pr_slice *same = pr_arena_alloc(&r->arena, sizeof *same);
        *same = pr_arena_dup(&r->arena, address);
        *a = (struct answer){same, 1};
    }
    (void)pr_map_put_str(&r->answers[what], address, a);
    if (what == MAIL_REWRITE_SENDER && a->items != NULL)
        add_transport(r, true, a->items[0]);
    for (size_t i = 0; what == MAIL_REWRITE_RECIPIENT && a->items != NULL && i < a->n; i++) {
        sched_readdress_add_transport(r, a->items[i]);
        if (!pr_mail_domain_eq(domain_of(a->items[i]), domain_of(address)))
            sched_readdress_add_hosted(r, a->items[i]);
    }
}

void sched_readdress_add_transport(struct readdress *r, struct pr_slice address) { add_transport(r, false, address); }

void sched_readdress_add_sender_transport(struct readdress *r, struct pr_slice sender) { add_transport(r, true, sender); }

const struct pr_slice *sched_readdress_sender_transport(const struct readdress *r, struct pr_slice sender)
{
    return pr_map_get_str(&r->sender_transports, sender);
}

const struct pr_slice *sched_readdress_transport(const struct readdress *r, struct pr_slice address)
{
    return pr_map_get_str(&r->transports, address);
}

static bool is_in(char *const *patterns, size_t n, struct pr_slice domain)
{
    for (size_t i = 0; i < n; i++)
        if (pr_mail_domain_match(domain, pr_slice_str(patterns[i])))
            return true;
    return false;
}

/* As at an ingress, a domain that the configuration names keeps its own route. */
static bool may_be_hosted(const struct pr_config *c, struct pr_slice domain)
{
    return c->ingress.hosted.route != NULL && !pr_slice_starts(domain, PR_SLICE_LIT("[")) && !pr_conf_owns(c, domain) &&
           !is_in(c->ingress.relay_domains, c->ingress.n_relay_domains, domain) &&
           !is_in(c->rewrite.virtual_domains, c->rewrite.n_virtual_domains, domain);
}

void sched_readdress_add_hosted(struct readdress *r, struct pr_slice address)
{
    const struct pr_config *c = r->config;
    struct pr_buf domain = {0}, value = {0};
    enum pr_table_status status = PR_TABLE_NOT_FOUND;
    if (sched_readdress_hosted(r, address) != NULL)
        return;
    pr_mail_domain_normalize(domain_of(address), &domain);
    size_t n = may_be_hosted(c, pr_buf_slice(&domain)) ? c->ingress.hosted.n_tables : 0;
    for (size_t i = 0; i < n && status == PR_TABLE_NOT_FOUND; i++)
        status = pr_table_ask(tables_of(r), pr_slice_str(c->ingress.hosted.tables[i]), pr_buf_slice(&domain), &value);
    if (status == PR_TABLE_FAILED) {
        note_problem(r, address, pr_buf_slice(&value));
    } else {
        struct pr_slice *way = pr_arena_alloc(&r->arena, sizeof *way);
        *way = pr_slice_str(status == PR_TABLE_FOUND ? c->ingress.hosted.route : "");
        (void)pr_map_put_str(&r->hosted, domain_of(address), way);
    }
    pr_buf_fini(&domain);
    pr_buf_fini(&value);
}

const struct pr_slice *sched_readdress_hosted(const struct readdress *r, struct pr_slice address)
{
    return pr_map_get_str(&r->hosted, domain_of(address));
}

bool sched_readdress_hosted_name(struct pr_config *config, struct pr_buf *domain)
{
    if (config->ingress.hosted.route == NULL || !pr_mail_domain_valid(pr_buf_slice(domain), true))
        return false;
    struct readdress *r = sched_readdress_new(config);
    sched_readdress_add_hosted(r, pr_buf_slice(domain));
    const struct pr_slice *way = sched_readdress_hosted(r, pr_buf_slice(domain));
    bool hosted = way != NULL && way->len > 0;
    if (hosted) {
        pr_buf_clear(domain);
        pr_buf_add(domain, *way);
    }
    sched_readdress_free(r);
    return hosted;
}

const struct pr_slice *sched_readdress_find(const struct readdress *r, enum mail_rewrite_what what,
                                            struct pr_slice address, size_t *ret_n)
{
    const struct answer *a = pr_map_get_str(&r->answers[what], address);
    *ret_n = a == NULL ? 0 : a->n;
    return a == NULL ? NULL : a->items;
}

struct pr_slice sched_readdress_problem(const struct readdress *r) { return pr_buf_slice(&r->problem); }
