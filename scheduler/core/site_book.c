#include "scheduler/core/site_book.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/site.h"

void sched_sites_init(struct site_book *b)
{
    *b = (struct site_book){.shared = false};
    pr_map_init(&b->domains, 0);
    pr_map_init(&b->sites, 0);
    pr_fair_queue_init(&b->questions);
    pr_list_init(&b->unasked);
    pr_list_init(&b->asked);
    pr_list_init(&b->awaited);
}

void sched_sites_fini(struct site_book *b)
{
    pr_assert(pr_map_count(&b->domains) == 0 && pr_map_count(&b->sites) == 0);
    pr_map_fini(&b->domains);
    pr_map_fini(&b->sites);
    pr_fair_queue_fini(&b->questions);
}

/* ---- sites ---- */

static struct site *site_join(struct site_book *b, struct pr_slice *hosts, size_t n)
{
    struct pr_buf name = {0};
    pr_mail_site_name(hosts, n, &name);
    struct site *s = pr_map_get_str(&b->sites, pr_buf_slice(&name));
    if (s == NULL) {
        s = pr_new(struct site);
        s->name = pr_strndup(name.ptr, name.len);
        s->hosts = pr_calloc(n, sizeof *s->hosts);
        s->n_hosts = n;
        for (size_t i = 0; i < n; i++)
            s->hosts[i] = pr_slice(pr_strndup(hosts[i].ptr, hosts[i].len), hosts[i].len);
        (void)pr_map_put_str(&b->sites, pr_buf_slice(&name), s);
    }
    s->users++;
    pr_buf_fini(&name);
    return s;
}

static void site_leave(struct site_book *b, struct site *s)
{
    if (s == NULL || --s->users > 0)
        return;
    (void)pr_map_del_str(&b->sites, pr_slice_str(s->name));
    for (size_t i = 0; i < s->n_hosts; i++)
        pr_free((char *)(uintptr_t)s->hosts[i].ptr);
    pr_free(s->hosts);
    pr_free(s->name);
    pr_free(s);
}

/* ---- domains ---- */

struct site_domain *sched_sites_find(const struct site_book *b, struct pr_slice domain)
{
    return pr_map_get_str(&b->domains, domain);
}

struct site_domain *sched_sites_join(struct site_book *b, struct pr_slice domain)
{
    struct site_domain *d = sched_sites_find(b, domain);
    if (d == NULL) {
        d = pr_new(struct site_domain);
        d->name = pr_slice(pr_strndup(domain.ptr, domain.len), domain.len);
        pr_list_push_back(&b->unasked, &d->late);
        pr_list_init(&d->flows);
        (void)pr_map_put_str(&b->domains, domain, d);
    }
    d->users++;
    return d;
}

/* Takes the domain out of the list of due or of open questions. */
static void settle(struct site_book *b, struct site_domain *d)
{
    d->tries = 0;
    pr_list_remove(&d->late);
    pr_fair_queue_leave(&b->questions, &d->question);
}

void sched_sites_leave(struct site_book *b, struct site_domain *d)
{
    if (--d->users > 0)
        return;
    pr_assert(pr_list_empty(&d->flows));
    settle(b, d);
    site_leave(b, d->site);
    (void)pr_map_del_str(&b->domains, d->name);
    pr_free((char *)(uintptr_t)d->name.ptr);
    pr_free(d->provider);
    pr_free(d);
}

/* A domain that several tenants wait for takes the turn of the one with the fewest open questions. */
void sched_sites_use(struct site_book *b, struct site_domain *d, struct pr_slice tenant, pr_mono now)
{
    struct pr_fair_queue *q = &b->questions;
    if ((d->known && now.ms < d->fresh_until.ms) || d->tries > 0)
        return;
    pr_list_remove(&d->late);
    if (!pr_fair_claim_waits(&d->question) || pr_fair_queue_held(q, tenant) < pr_fair_queue_held(q, pr_fair_claim_tenant(&d->question)))
        pr_fair_queue_wait(q, &d->question, tenant);
}

void sched_sites_prefetch(struct site_book *b, pr_mono now)
{
    const struct pr_slice turn = PR_SLICE_LIT(SITE_TURN_PREFETCH);
    while (!pr_list_empty(&b->unasked) &&
           pr_fair_queue_held(&b->questions, turn) + pr_fair_queue_waiting(&b->questions, turn) < SITE_PREFETCH_MAX)
        sched_sites_use(b, pr_list_entry(pr_list_pop_front(&b->unasked), struct site_domain, late), turn, now);
}

bool sched_sites_is_pending(const struct site_domain *d) { return d->tries > 0 || pr_fair_claim_waits(&d->question); }

static struct site_domain *oldest_asked(struct site_book *b, pr_mono now)
{
    struct pr_list *n = pr_list_first(&b->asked);
    struct site_domain *d = n == NULL ? NULL : pr_list_entry(n, struct site_domain, question.link);
    return d != NULL && pr_mono_since(now, d->asked) >= SITE_AGAIN_MS ? d : NULL;
}

struct site_domain *sched_sites_next(struct site_book *b, pr_mono now)
{
    struct site_domain *d = oldest_asked(b, now);
    size_t limit = pr_fair_queue_limit(&b->questions, SITE_ASKED_MAX, b->shared);
    struct pr_fair_claim *next = d == NULL ? pr_fair_queue_next(&b->questions, PR_MAX(limit, (size_t)1)) : NULL;
    if (next != NULL) {
        pr_fair_queue_hold(&b->questions, next);
        d = pr_container_of(next, struct site_domain, question);
    }
    if (d == NULL || d->tries >= SITE_TRIES)
        return NULL;
    d->tries++;
    d->asked = now;
    pr_list_remove(&d->question.link);
    pr_list_push_back(&b->asked, &d->question.link);
    pr_list_remove(&d->late);
    if (d->tries == 1 && !d->known)
        pr_list_push_back(&b->awaited, &d->late);
    return d;
}

pr_mono sched_sites_deadline(const struct site_book *b)
{
    if (pr_list_empty(&b->awaited))
        return PR_MONO_NEVER;
    return pr_mono_add(pr_list_entry(b->awaited.next, const struct site_domain, late)->asked, SITE_LATE_MS);
}

struct site_domain *sched_sites_late(struct site_book *b, pr_mono now)
{
    return now.ms < sched_sites_deadline(b).ms ? NULL : pr_list_entry(pr_list_pop_front(&b->awaited), struct site_domain, late);
}

struct site_domain *sched_sites_given_up(struct site_book *b, pr_mono now)
{
    struct site_domain *d = oldest_asked(b, now);
    if (d == NULL || d->tries < SITE_TRIES)
        return NULL;
    settle(b, d);
    d->known = true;
    d->fresh_until = pr_mono_add(now, SITE_FRESH_MIN_MS);
    return d;
}

/* A deliverer that has other answers returns the mail. If that went on, the mail would never leave. */
static bool is_steady(struct site_domain *d, pr_mono now)
{
    if (d->changes == 0 || pr_mono_since(now, d->changed) >= SITE_STEADY_MS) {
        d->changes = 0;
        d->changed = now;
    }
    d->unsteady = d->changes >= SITE_CHANGES;
    d->changes += !d->unsteady;
    return !d->unsteady;
}

bool sched_sites_answer(struct site_book *b, struct site_domain *d, struct pr_slice *hosts, size_t n, uint64_t ttl_ms,
                        pr_mono now)
{
    struct site *before = d->site, *site = n == 0 ? NULL : site_join(b, hosts, PR_MIN(n, (size_t)SITE_HOSTS_MAX));
    bool first = !d->known;
    d->no_hosts = n == 0 && ttl_ms > 0;
    ttl_ms = PR_MAX(PR_MIN(ttl_ms, (uint64_t)SITE_FRESH_MAX_MS), (uint64_t)SITE_FRESH_MIN_MS);
    settle(b, d);
    d->known = true;
    d->fresh_until = pr_mono_add(now, ttl_ms);
    /* A failed look-up says nothing new about a domain whose site is known. */
    if (site == NULL || site == before || (before != NULL && !is_steady(d, now))) {
        site_leave(b, site);
        return first;
    }
    d->site = site;
    site_leave(b, before);
    return true;
}

bool sched_sites_provider(struct site_domain *d, struct pr_slice provider)
{
    if (d->unsteady || pr_slice_eq(pr_slice_str(d->provider), provider))
        return false;
    pr_free(d->provider);
    d->provider = provider.len == 0 ? NULL : pr_strndup(provider.ptr, provider.len);
    return true;
}
