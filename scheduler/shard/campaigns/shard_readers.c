#include "scheduler/shard/campaigns/shard_readers.h"

#include "common/wire/version.h"
#include "scheduler/shard/limits/shard_zero.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/stale/pause.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/shard/writes.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"
#include "scheduler/storage/queue/queue_read_internal.h"
#include "scheduler/storage/queue/tombstone.h"

enum {
    HOUR_MS = 3600 * 1000, /* a later run is stored, and then reported, only if it makes so much difference */
    DAY_MS = 24 * HOUR_MS, /* the same for mail that waits */
    SWEEP_STEP = 64,       /* campaigns in a second */
    SWEEP_PAUSE_MS = 60 * 1000,
};
static const uint64_t kept_ms = UINT64_C(90) * DAY_MS + UINT64_C(2) * HOUR_MS;

struct shard_readers {
    bool begun;          /* or proposed */
    struct pr_buf after; /* the key that the sweep has reached; empty: it pauses */
    uint64_t sweep_at_ms;
};

static struct cmd command(enum cmd_readers_op op, const struct readers *r, uint64_t time_ms)
{
    return (struct cmd){CMD_READERS, .readers = {op, readers_id_slice(&r->id), .time_ms = time_ms}};
}

static void propose(struct shard *s, enum cmd_readers_op op, const struct readers *r, uint64_t time_ms)
{
    const struct cmd c = command(op, r, time_ms);
    (void)!sched_shard_propose(s, &c, NULL, NULL);
}

/* A command that cannot be applied would stop a single node. */
static bool may_propose(struct shard *s)
{
    return sched_shard_may_use(s, WIRE_LEVEL_0_7) && !sched_shard_is_damaged(s);
}

void sched_shard_readers_begin(struct shard *s)
{
    if (s->readers->begun || !may_propose(s))
        return;
    s->readers->begun = true;
    if (pr_row_number(s->stage, ROW_READERS_SINCE) == 0)
        propose(s, CMD_READERS_BEGIN, &(struct readers){0}, 0);
}

/* Reads what shard 0 has of the same campaign. False: that is not known now. */
static bool read_shared(struct shard *s, const struct readers *own, struct readers *ret)
{
    struct shard_zero z;
    *ret = *own;
    if (s->o.id == 0 || s->o.replicas == NULL)
        return true;
    if (!sched_shard_zero_enter(s, &z))
        return false;
    pr_stage_lock(z.stage);
    int rc = pr_readers_peek(z.stage, ret);
    pr_stage_unlock(z.stage);
    return sched_shard_zero_leave(s, &z) && rc == 0;
}

/* ---- runs ---- */

static struct pr_slice name_of(struct shard *s, const struct wire_enqueue_item *it)
{
    return pr_campaign_name(pr_mail_tenant_of(it->tenant), it->campaign, &s->turn);
}

/* When the last holder of the tenant's name gave it up; 0 if there was none, or that cannot be read. */
static uint64_t name_freed_ms(struct shard *s, struct pr_slice tenant)
{
    struct wire_tombstone former;
    struct shard_zero z;
    if (s->o.replicas == NULL || !sched_shard_zero_enter(s, &z))
        return 0;
    (void)pr_tombstone_read(z.stage, ROW_FORMER, tenant, &former);
    (void)sched_shard_zero_leave(s, &z);
    uint64_t freed_ms = former.data_left ? sched_tenure_start_ms(s->o.replicas, tenant) : former.deleted_ms;
    return freed_ms == TENURE_UNKNOWN ? 0 : freed_ms;
}

struct reader_search sched_shard_readers_of(struct shard *s, const struct wire_enqueue_item *it)
{
    if (it->key_life != WIRE_KEY_READER)
        return (struct reader_search){0};
    return (struct reader_search){.own.id = pr_readers_id(name_of(s, it)),
                                  .old_from_ms = name_freed_ms(s, pr_mail_tenant_of(it->tenant))};
}

static bool began_before_loss(struct shard *s, const struct readers *own)
{
    uint64_t lost_ms = pr_row_number(s->stage, ROW_READERS_LOST);
    struct readers shared;
    if (lost_ms == 0)
        return false;
    return (own->is.first_ms != 0 && own->is.first_ms <= lost_ms) || !read_shared(s, own, &shared) ||
           (shared.is.first_ms != 0 && shared.is.first_ms <= lost_ms);
}

/* Until the operator has dealt with an older queue, even a campaign that looks new may have been sent. */
static bool is_out_of_date(struct shard *s)
{
    struct pr_row fence = {.kind = ROW_FENCE};
    struct shard_zero z;
    if (s->config->backup.to == NULL)
        return sched_stale_cause_in(s->stage) == STALE_BY_STAMP;
    if (s->o.replicas == NULL || !sched_shard_zero_enter(s, &z))
        return false;
    (void)!pr_row_read(z.stage, &fence, &s->turn);
    return sched_shard_zero_leave(s, &z) && fence.fence.cause != 0;
}

/* Copies could wait for longer than 0.6.0 remembered their readers. */
static bool has_outlasted_old_rows(struct shard *s, struct pr_slice name)
{
    uint64_t since_ms = pr_row_number(s->stage, ROW_READERS_SINCE), now_ms = sched_shard_now(s).wall.ms;
    uint64_t from_ms = since_ms != 0 ? pr_readers_old_from_ms(since_ms) : now_ms - WIRE_KEY_READER_MS;
    struct wire_campaign c;
    return pr_campaign_read(s->stage, name, &c) != 0 || (c.messages > 0 && c.first_ms < from_ms);
}

static void renew(struct shard *s, const struct readers *r, uint64_t after_ms)
{
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    if (r->is.first_ms != 0 && r->is.last_ms + after_ms < now_ms && may_propose(s))
        propose(s, CMD_READERS_RENEW, r, now_ms);
}

bool sched_shard_readers_asked(struct shard *s, const struct wire_enqueue_item *it, const struct reader_search *q)
{
    renew(s, &q->own, HOUR_MS);
    if (q->found_old)
        renew(s, &q->old, HOUR_MS);
    return is_out_of_date(s) || began_before_loss(s, &q->own) || has_outlasted_old_rows(s, name_of(s, it));
}

/* ---- the sweep ---- */

static bool note_id(void *id, const struct qread_msg *m)
{
    *(uint64_t *)id = m->msg_id;
    return false;
}

/* The messages of 0.6.0 are not counted, so any that is as old may be one. */
static bool has_mail(struct shard *s, const struct readers *r)
{
    static const struct readers_id old;
    uint64_t first_id = UINT64_MAX;
    if (memcmp(&r->id, &old, sizeof old) != 0)
        return r->is.messages > 0;
    return pr_qread_messages(s->stage, &(uint64_t){0}, 1, note_id, &first_id, &(bool){false}) != 0 ||
           tenure_date_of_message(first_id) <= r->is.first_ms;
}

static void review(struct shard *s, const struct readers *own)
{
    struct readers shared;
    bool waits = has_mail(s, own);
    if (waits)
        renew(s, own, DAY_MS);
    if (!read_shared(s, own, &shared))
        return;
    uint64_t last_ms = PR_MAX(own->is.last_ms, shared.is.last_ms);
    if (sched_shard_expiry_ms(s, last_ms, last_ms + kept_ms) < sched_shard_now(s).wall.ms) {
        if (!waits && sched_shard_zero_is_led(s))
            propose(s, CMD_READERS_EXPIRE, own, own->is.last_ms);
    } else if (shared.is.last_ms + HOUR_MS < own->is.last_ms) { /* if it is lost, the next sweep repeats it */
        const struct cmd report = command(CMD_READERS_RENEW, own, own->is.last_ms);
        (void)!sched_write(s->o.writes, 0, &report, 0, NULL);
    }
}

static void sweep(struct shard *s)
{
    struct shard_readers *x = s->readers;
    struct qread_row rows[SWEEP_STEP];
    struct pr_buf end = {0};
    size_t n = 0;
    if (pr_qread_rows(s->stage, pr_row_family(ROW_READERS),
                      x->after.len > 0 ? pr_buf_slice(&x->after) : pr_row_prefix(ROW_READERS),
                      pr_row_keys_end(ROW_READERS, &end), SWEEP_STEP, &s->turn, rows, &n) != 0)
        n = 0;
    pr_buf_fini(&end);
    for (size_t i = 0; i < n; i++) {
        struct readers r = {0};
        struct pr_slice id = pr_row_name(ROW_READERS, rows[i].key);
        memcpy(r.id.bytes, id.ptr, PR_MIN(id.len, sizeof r.id.bytes));
        if (pr_wire_row_decode(&pr_wire_row_campaign, rows[i].value, &s->turn, &r.is) == 0)
            review(s, &r);
    }
    pr_buf_clear(&x->after);
    if (n == SWEEP_STEP) {
        pr_buf_add(&x->after, rows[n - 1].key);
        pr_buf_u8(&x->after, 0);
    } else {
        x->sweep_at_ms = sched_shard_now(s).wall.ms + SWEEP_PAUSE_MS;
    }
}

static void second(struct shard *s)
{
    struct shard_readers *x = s->readers;
    if (sched_shard_now(s).wall.ms < x->sweep_at_ms || !may_propose(s))
        return;
    if (x->sweep_at_ms == 0 &&
        pr_fsm_counters(s->fsm)->enqueued > 0) /* it may have rows of 0.6.0, which would expire */
        sched_shard_readers_begin(s);
    sweep(s);
}

static void forget(struct shard *s)
{
    pr_buf_fini(&s->readers->after);
    *s->readers = (struct shard_readers){0};
}

const struct shard_part sched_shard_readers_part = {SHARD_STATE(readers), .fini = forget, .step_down = forget,
                                                    .second = second};
