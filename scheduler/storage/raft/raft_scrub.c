/* raft_scrub.c - reads every row of the store again and again, a little each second, so that damage is found while
 * other members still have good copies. The store itself notes what is found (kv.h), and raft_repair.c acts on it.
 *
 * A damaged store that nobody can replace is read as well: once the damaged messages are deleted, it is sound again. */
#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_internal.h"

enum { FIRST_MS = 10 * 1000, DAMAGED_MS = 10 * 1000, HURRIED_BYTES_PER_S = 32 * 1024 * 1024 };

static struct kv *kv_of(const struct raft_host *h) { return pr_stage_kv(pr_fsm_stage(h->fsm)); }

void pr_raft_scrub_fini(struct raft_host *h) { pr_buf_fini(&h->scrub.at.key); }

void pr_raft_scrub_restart(struct raft_host *h)
{
    pr_raft_scrub_fini(h);
    h->scrub = (struct raft_scrub){.next_ms = uv_now(h->loop) + h->settings.scrub_interval_ms};
}

void pr_raft_scrub_hurry(struct raft_host *h) { h->scrub.hurried = true; }

static void step_work(uv_work_t *work)
{
    struct raft_host *h = work->data;
    struct kv *kv = kv_of(h);
    h->scrub.error = kv->ops->scrub(kv, &h->scrub.at, h->scrub.step_bytes);
}

static void end_pass(struct raft_host *h)
{
    struct raft_scrub *s = &h->scrub;
    struct kv *kv = kv_of(h);
    s->passing = s->hurried = false;
    s->ended_ms = uv_now(h->loop);
    if (s->error != 0)
        return;
    h->stats.scrubs++;
    if (s->clears && pr_raft_repair_health(h) == KV_DAMAGED && !pr_raft_repair_needs_log(h) &&
        s->background_errors == 0)
        kv->ops->forget_damage(kv);
}

static void step_done(uv_work_t *work, int status)
{
    struct raft_host *h = work->data;
    struct raft_scrub *s = &h->scrub;
    (void)status;
    s->reading = false;
    if (h->stopping) {
        pr_raft_host_maybe_stopped(h);
        return;
    }
    h->stats.scrubbed_bytes += s->at.bytes;
    s->credit_bytes -= (int64_t)s->at.bytes;
    if (s->error != 0 || s->at.cf == KV_CF_NR)
        end_pass(h);
}

static bool is_due(const struct raft_host *h, uint64_t now)
{
    const struct raft_scrub *s = &h->scrub;
    if (pr_raft_repair_health(h) == KV_DAMAGED)
        return now - s->ended_ms >= DAMAGED_MS;
    return s->hurried || (h->settings.scrub_bytes_per_s > 0 && now >= s->next_ms);
}

static void begin_pass(struct raft_host *h, uint64_t now)
{
    struct raft_scrub *s = &h->scrub;
    s->passing = true;
    s->clears = pr_raft_repair_health(h) == KV_DAMAGED;
    s->next_ms = now + h->settings.scrub_interval_ms;
    s->at.cf = 0;
    pr_buf_clear(&s->at.key);
}

void pr_raft_scrub_watch(struct raft_host *h)
{
    struct raft_scrub *s = &h->scrub;
    struct kv *kv = kv_of(h);
    uint64_t now = uv_now(h->loop), errors = kv->ops->property(kv, KV_PROP_BACKGROUND_ERRORS);
    if (kv->ops->scrub == NULL || s->reading || pr_raft_repair_needs_log(h) || pr_raft_install_pending(h))
        return;
    if (errors > s->background_errors) /* a compaction has failed; the next write tells why */
        pr_raft_host_flush(h);
    s->background_errors = errors;
    if (s->next_ms == 0)
        s->next_ms = now + PR_MIN((uint64_t)FIRST_MS, h->settings.scrub_interval_ms);
    if (!s->passing && is_due(h, now))
        begin_pass(h, now);
    uint64_t rate = h->settings.scrub_bytes_per_s;
    if (s->hurried || rate == 0)
        rate = PR_MAX(rate, (uint64_t)HURRIED_BYTES_PER_S);
    s->credit_bytes = PR_MIN(s->credit_bytes, (int64_t)0) + (int64_t)rate; /* a large row is paid for later */
    if (!s->passing || s->credit_bytes <= 0)
        return;
    s->step_bytes = (uint64_t)s->credit_bytes;
    s->at.bytes = 0;
    s->reading = true;
    s->work.data = h;
    int rv = uv_queue_work(h->loop, &s->work, step_work, step_done);
    pr_assert(rv == 0);
}
