#include "deliverer/shell/link/sites.h"

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "deliverer/nexthop/site_provider.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/connect/policy_wait.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/worker_state.h"

enum {
    ANSWERS = 64, /* in one message */
    FRESH_MS = 5000, /* lanes have caches of their own: what decides where mail belongs is not older than this */
};

struct dlv_sites {
    struct pr_list questions, answers;
};

struct dlv_sites *dlv_sites_new(void)
{
    struct dlv_sites *s = pr_new(struct dlv_sites);
    pr_list_init(&s->questions);
    pr_list_init(&s->answers);
    return s;
}

/* A question until its answer has been sent. */
struct question {
    struct pr_list link;
    struct dlv_worker *w;
    uint32_t shard;
    uint64_t term;
    char *domain;
    struct dlv_exchangers found;
    struct dlv_site_provider provider;
};

static struct question *question_new(struct dlv_worker *w, uint32_t shard, uint64_t term, struct pr_slice domain, struct pr_list *list)
{
    struct question *q = pr_new(struct question);
    q->w = w;
    q->shard = shard;
    q->term = term;
    q->domain = pr_strndup(domain.ptr, domain.len);
    pr_list_push_back(list, &q->link);
    return q;
}

static void question_free(struct question *q)
{
    pr_list_remove(&q->link);
    dlv_site_provider_fini(&q->provider);
    dlv_exchangers_fini(&q->found);
    pr_free(q->domain);
    pr_free(q);
}

static void answer(void *data)
{
    struct question *q = data;
    pr_list_remove(&q->link);
    pr_list_push_back(&q->w->sites->answers, &q->link);
    dlv_worker_touch(q->w);
}

static void find_provider(struct question *q) { dlv_site_provider_find(&q->provider, q->w->set->config, q->w->resolver, &q->found, answer, q); }

static void on_mx(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    struct question *q = data;
    struct pr_buf name = {0};
    (void)query_id;
    if (pr_mail_domain_ascii(pr_slice_str(q->domain), &name) == 0)
        dlv_exchangers_read(&q->found, pr_buf_slice(&name), a);
    pr_buf_fini(&name);
    /* The scheduler tells a failed lookup from a domain without exchangers by the TTL. */
    q->found.ttl_s = a->status == PR_DNS_TEMP ? 0 : PR_MAX(q->found.ttl_s, 1u);
    find_provider(q);
}

void dlv_sites_find(struct dlv_worker *w, const struct wire_demand *d)
{
    for (size_t i = 0; i < d->n_find; i++) {
        struct question *q = question_new(w, d->shard, d->term, d->find[i], &w->sites->questions);
        struct pr_buf name = {0};
        struct in6_addr addr;
        if (dlv_addr_parse(d->find[i], &addr) != 0 && pr_mail_domain_ascii(d->find[i], &name) == 0) {
            (void)pr_resolver_forget_mx(w->resolver, pr_buf_slice(&name), FRESH_MS);
            (void)pr_resolver_mx(w->resolver, pr_buf_slice(&name), on_mx, q);
            dlv_policy_look_ahead(w, pr_buf_slice(&name));
        } else {
            answer(q);
        }
        pr_buf_fini(&name);
    }
}

bool dlv_sites_moved(struct conn *c, struct pr_slice domain, struct pr_slice site, const struct dlv_exchangers *now)
{
    struct dlv_worker *w = c->w;
    struct pr_buf name = {0};
    if (site.len == 0 || now->n == 0)
        return false;
    dlv_exchangers_site(now, &name);
    bool moved = !pr_slice_eq(pr_buf_slice(&name), site);
    pr_buf_clear(&name);
    /* After an old answer the jobs stay: they get another connection, for which the name servers are asked again. */
    bool old = moved && pr_mail_domain_ascii(domain, &name) == 0 && pr_resolver_forget_mx(w->resolver, pr_buf_slice(&name), FRESH_MS);
    pr_buf_fini(&name);
    for (uint32_t shard = 0; moved && !old && shard < WIRE_SHARDS_MAX; shard++) {
        struct dlv_job *job = dlv_lane_shard_next(w->lane, shard, NULL), *next;
        bool told = false;
        for (; job != NULL; job = next) {
            next = dlv_lane_shard_next(w->lane, shard, job);
            if (job->phase != DLV_PHASE_READY || job->dest != c->core.dest || !pr_mail_domain_eq(job_of(job)->group.domain, domain))
                continue;
            if (!told) {
                struct question *q = question_new(w, shard, job->term, domain, &w->sites->questions);
                dlv_exchangers_copy(&q->found, now);
                find_provider(q);
            }
            told = true;
            dlv_lane_give_back(w->lane, job);
        }
    }
    return moved;
}

static void send_answers(struct dlv_worker *w, struct wire_credit *c)
{
    struct wire_msg m = {.type = WIRE_CREDIT, .credit = *c};
    if (c->n_sites > 0)
        dlv_link_send(dlv_link_leader(w, c->shard), false, &m);
    c->n_sites = 0;
}

void dlv_sites_flush(struct dlv_worker *w)
{
    struct wire_site sites[ANSWERS];
    struct wire_credit c = {.sites = sites};
    struct pr_arena arena;
    struct pr_list *node;
    pr_arena_init(&arena);
    while ((node = pr_list_first(&w->sites->answers)) != NULL) {
        struct question *q = pr_list_entry(node, struct question, link);
        if (q->shard != c.shard || q->term != c.term || c.n_sites == ANSWERS)
            send_answers(w, &c);
        c.shard = q->shard;
        c.term = q->term;
        struct wire_site *s = &sites[c.n_sites++];
        *s = (struct wire_site){.domain = pr_arena_dup(&arena, pr_slice_str(q->domain)),
                                .hosts = pr_arena_alloc(&arena, (q->found.n + 1) * sizeof *s->hosts),
                                .n_hosts = q->found.n,
                                .ttl_s = q->provider.ttl_s,
                                .provider = pr_arena_dup(&arena, pr_slice_str(q->provider.found == NULL ? "" : q->provider.found->name))};
        dlv_exchangers_list(&q->found, s->hosts);
        for (size_t i = 0; i < s->n_hosts; i++)
            s->hosts[i] = pr_arena_dup(&arena, s->hosts[i]);
        question_free(q);
    }
    send_answers(w, &c);
    pr_arena_fini(&arena);
}

void dlv_sites_free(struct dlv_worker *w)
{
    struct pr_list *node;
    while ((node = pr_list_first(&w->sites->questions)) != NULL || (node = pr_list_first(&w->sites->answers)) != NULL)
        question_free(pr_list_entry(node, struct question, link));
    pr_free(w->sites);
}
