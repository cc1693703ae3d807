#include "ingress/shell/spool/refused.h"

#include "common/base/alloc.h"
#include "common/delivery/feedback/facts.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "ingress/shell/spool/spool_internal.h"

enum { MINUTE_MS = 60000, CAPACITY_BYTES = 4 << 20, PART_BYTES = 32 << 10, RECENT_MAX = 4096, PENDING_MS = 30000 };

struct pending {
    struct pr_list link;
    struct upload *upload;
    pr_mono until;
};

void ing_refused_encode(const struct pr_config *c, struct mail_heard like, const struct mail_rcpt *to, size_t n,
                        struct pr_buf *out)
{
    struct pr_arena arena = {0};
    if (!pr_config_events_on(c))
        return;
    like.kind = MAIL_EVENT_REFUSED;
    like.tenant = like.tenant.len > 0 ? like.tenant : PR_SLICE_LIT("default");
    like.subject = c->events.subjects ? pr_feedback_subject(like.subject, &arena) : PR_SLICE_LIT("");
    if (n == 0)
        pr_mail_heard_encode(&like, out);
    for (size_t i = 0; i < n && out->len < CAPACITY_BYTES; i++) {
        like.recipient = to[i].address;
        like.orcpt = to[i].orcpt;
        pr_mail_heard_encode(&like, out);
    }
    pr_arena_fini(&arena);
}

static void on_answer(void *owner, enum ing_spool_status status, struct pr_slice id)
{
    struct pending *p = owner;
    (void)status;
    (void)id;
    pr_list_remove(&p->link);
    pr_free(p);
}

static bool is_wanted(struct spool *sp, struct pr_slice tenant, struct pr_slice events, pr_mono now)
{
    struct spool_refused *r = &sp->refused;
    const uint64_t hash = pr_hash(events, now.ms / MINUTE_MS);
    pr_fair_age(&r->bytes, now.ms);
    if (pr_lru_peek(&r->recent, pr_slice(&hash, sizeof hash)) != NULL)
        return false;
    if (!pr_fair_admits(&r->bytes, tenant, events.len, CAPACITY_BYTES)) {
        pr_problem_over_share(sp->o.log, tenant, "the records of refused mail");
        return false;
    }
    pr_lru_trim(&r->recent, RECENT_MAX, NULL);
    (void)pr_lru_add(&r->recent, pr_slice(&hash, sizeof hash), 1);
    pr_fair_take(&r->bytes, tenant, events.len);
    return true;
}

/* A tenant's refusals go to one shard if possible, so that it is told only once that it has reached a limit. */
static void hand_over(struct spool *sp, struct pr_slice tenant, struct pr_slice events, pr_mono now)
{
    static const struct spool_owner ops = {.committed = on_answer};
    uint32_t home = ing_spool_rate_shard(sp, tenant);
    struct pending *p = pr_new(struct pending);
    *p = (struct pending){.upload = ing_upload_open(sp, p, 0), .until = pr_mono_add(now, PENDING_MS)};
    pr_list_init(&p->link);
    pr_list_push_back(&sp->refused.pending, &p->link);
    ing_upload_own(p->upload, &ops);
    pr_buf_add(&p->upload->meta.bytes, events);
    ing_upload_tell(p->upload, ing_spool_leader(sp, home) != NULL ? home : ING_NO_SHARD);
}

void ing_refused_record(struct spool *sp, struct pr_slice events)
{
    pr_mono now = pr_clock_now().mono;
    while (events.len > 0 && !sp->closing && sp->n_homes > 0) {
        struct pr_slice part = events;
        struct mail_heard h;
        do {
            if (pr_mail_heard_next(&events, &h) != 0)
                return;
        } while (events.len > 0 && part.len - events.len < PART_BYTES);
        part.len -= events.len;
        if (is_wanted(sp, h.tenant, part, now))
            hand_over(sp, h.tenant, part, now);
    }
}

void ing_refused_init(struct spool_refused *r)
{
    pr_list_init(&r->pending);
    pr_fair_init(&r->bytes, MINUTE_MS);
    pr_lru_init(&r->recent, 0, NULL);
}

void ing_refused_tick(struct spool_refused *r, pr_mono now)
{
    struct pr_list *it, *next;
    pr_list_foreach (it, next, &r->pending) {
        const struct pending *p = pr_list_entry(it, struct pending, link);
        p->upload->committed_us = pr_clock_us(); /* its wait must not fail the readiness probe */
        if (now.ms >= p->until.ms)
            ing_upload_finish(p->upload, ING_SPOOL_UNKNOWN, 0);
    }
}

void ing_refused_fini(struct spool_refused *r)
{
    ing_refused_tick(r, PR_MONO_NEVER);
    pr_fair_fini(&r->bytes);
    pr_lru_clear(&r->recent);
}
