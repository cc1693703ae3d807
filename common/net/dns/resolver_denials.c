/* A broken resolver may deny every name. So a denial that could bounce mail is held until the servers have answered a
 * question about the root as well as they did before. Private servers that never knew the root are believed. */
#include "common/base/alloc.h"
#include "common/net/dns/resolver_internal.h"
#include "common/sys/clock.h"

enum { LEARN_EVERY_MS = 300000 };

void pr_resolver_denials_reset(struct pr_resolver *r)
{
    r->denials.root = PR_DNS_TEMP;
    r->denials.learn_ms = 0;
}

static void release(struct question *q, bool failing, bool was_failing)
{
    if (!failing && !was_failing) {
        pr_resolver_conclude(q, q->denial);
        return;
    }
    pr_dns_record_unref(q->denial);
    if (failing)
        pr_resolver_conclude(q, pr_resolver_own_record(q->resolver, PR_DNS_TEMP, "the name servers deny every name"));
    else /* the denial may be from before the recovery */
        pr_resolver_ask_again(q);
}

static void on_root(void *data, uint64_t query_id, const struct pr_dns_answer *answer)
{
    struct denials *d = data;
    bool was_failing = d->failing;
    (void)query_id;
    d->asking = false;
    d->failing = answer->status > d->root;
    d->root = PR_MIN(d->root, answer->status);
    for (struct pr_list *n; (n = pr_list_pop_front(&d->held)) != NULL;)
        release(pr_list_entry(n, struct question, link), d->failing, was_failing);
}

static void ask_root(struct pr_resolver *r)
{
    const char key = PR_DNS_SOA;
    if (r->denials.asking)
        return;
    r->denials.asking = true;
    r->denials.learn_ms = pr_clock_now().mono.ms + LEARN_EVERY_MS;
    pr_dns_cache_del(&r->cache, pr_slice(&key, 1));
    (void)pr_resolver_root(r, on_root, &r->denials);
}

bool pr_resolver_denials_hold(struct question *q, struct dns_record *rec)
{
    struct pr_resolver *r = q->resolver;
    if (!r->o.checks_denials || q->key_len == 1)
        return false;
    if (r->denials.root > PR_DNS_NODATA) {
        if (rec->status == PR_DNS_OK && rec->made_ms >= r->denials.learn_ms)
            ask_root(r);
        return false;
    }
    bool vital = q->type == PR_DNS_MX || q->type == PR_DNS_A;
    if (rec->status != PR_DNS_NXDOMAIN && !(rec->status == PR_DNS_NODATA && vital))
        return false;
    q->denial = rec;
    pr_list_push_back(&r->denials.held, &q->link);
    ask_root(r);
    return true;
}

void pr_resolver_denials_close(struct pr_resolver *r)
{
    for (struct pr_list *n; (n = pr_list_pop_front(&r->denials.held)) != NULL;) {
        struct question *q = pr_list_entry(n, struct question, link);
        pr_dns_record_unref(q->denial);
        pr_free(q);
    }
}
