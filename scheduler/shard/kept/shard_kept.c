/* Mail goes by its time, and the oldest first when there is no room. Both scans go on where they have ended, because
 * RocksDB would step over all that they have removed. */
#include "scheduler/shard/kept/shard_kept.h"

#include "common/base/endian.h"
#include "common/conf/delivery/keep.h"
#include "common/conf/delivery/transport.h"
#include "common/mail/options.h"
#include "common/mail/protections.h"
#include "common/mail/suppression.h"
#include "common/net/causes.h"
#include "common/wire/version.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/kept/kept_rows.h"
#include "scheduler/storage/queue/queue_read_internal.h"

enum { STEP = 256, PAUSE_MS = 20 /* between steps, for the mail */, PROBLEM_MS = 3600 * 1000 };

struct shard_kept {
    bool dropping, has_more;
    pr_mono next;
    uint64_t ended_ms; /* none ends before this */
    uint64_t oldest;   /* nor has any a lower id, but for mail that was deferred for long */
};

uint32_t sched_shard_keep_s(struct shard *s, const struct cmd_enqueue *e)
{
    struct mail_envelope v;
    const uint64_t keep_ms = pr_config_keep_ms(s->config, pr_mail_tenant_of(e->tenant), e->class_);
    if (keep_ms == 0 || e->kind != MAIL_KIND_MESSAGE || e->n_groups == 0 || pr_conf_is_filter(e->groups[0].domain) ||
        !sched_shard_may_use(s, WIRE_LEVEL_0_7) || pr_wire_envelope_decode(e->envelope, &s->turn, &v) != 0)
        return 0;
    return v.submitted && !pr_mail_is_bounce(&v) && (v.data.options & MAIL_NEVER_KEEP) == 0 ? (uint32_t)(keep_ms / 1000)
                                                                                            : 0;
}

void sched_shard_kept_set_room(struct shard *s, uint64_t bytes) { atomic_store(&s->kept_room, bytes + 1); }

static size_t read_rows(struct shard *s, struct key from, struct key end, struct qread_row rows[STEP])
{
    size_t n = 0;
    int rc =
        pr_qread_rows(s->stage, pr_row_family(ROW_KEPT), key_slice(&from), key_slice(&end), STEP, &s->turn, rows, &n);
    return rc == 0 ? n : 0; /* the store has noted its damage */
}

static void find_ended(struct shard *s, struct pr_buf *ids)
{
    struct qread_row rows[STEP];
    const uint64_t now_ms = PR_MIN(pr_fsm_time(s->fsm) + PROBLEM_MS, sched_shard_now(s).wall.ms);
    const size_t n = read_rows(s, pr_kept_end_key(s->kept->ended_ms, 0), pr_kept_end_key(now_ms, 0), rows);
    s->kept->ended_ms = n > 0 ? pr_kept_key_number(rows[0].key) : PR_MIN(now_ms, pr_fsm_time(s->fsm));
    for (size_t i = 0; i < n; i++)
        pr_buf_le64(ids, pr_kept_key_number(pr_slice_from(rows[i].key, sizeof now_ms)));
}

static void find_oldest(struct shard *s, uint64_t bytes, struct pr_buf *ids)
{
    struct qread_row rows[STEP];
    const size_t n = read_rows(s, pr_kept_key(s->kept->oldest), pr_kept_key(UINT64_MAX), rows);
    for (size_t i = 0; i < n && bytes > 0; i++) {
        struct kept_mail kept;
        if (pr_kept_is_group_key(rows[i].key) || pr_kept_decode(rows[i].value, &kept) != 0)
            continue;
        if (ids->len == 0)
            s->kept->oldest = pr_kept_key_number(rows[i].key);
        pr_buf_le64(ids, pr_kept_key_number(rows[i].key));
        bytes -= PR_MIN(bytes, kept.rec.stored_bytes + rows[i].value.len);
    }
    if (ids->len == 0)
        s->kept->oldest = n == 0 ? 0 : pr_kept_key_number(rows[n - 1].key) + 1;
}

static void report_yield(struct shard *s, uint64_t messages)
{
    const struct pr_cause cause = {PR_PROBLEM_KEPT_MAIL_DROPPED, PR_SLICE_LIT("keep.size"), .for_ms = PROBLEM_MS,
                                   .severity = PR_WARNING};
    pr_debug(s->o.log, "kept_mail_dropped", PR_U("shard", s->o.id), PR_U("messages", messages));
    pr_cause(s->o.log, cause,
             "The oldest kept mail is dropped before its time. It may take keep.size, and no more than is still free "
             "on the disk.");
}

static void dropped(struct shard *s, void *data, int error)
{
    (void)data;
    s->kept->dropping = false;
    s->kept->has_more = error == 0;
    s->kept->next = pr_mono_add(sched_shard_now(s).mono, PAUSE_MS);
}

static void step(struct shard *s)
{
    static const struct waiter_ops ops = {.ended = dropped};
    const struct pr_fsm_kept *totals = &pr_fsm_counters(s->fsm)->kept;
    const uint64_t room = atomic_load(&s->kept_room) - 1; /* without a limit until the node has said it */
    struct cmd c = {.type = CMD_KEPT, .kept.op = CMD_KEPT_EXPIRE};
    struct pr_buf ids = {0};
    s->kept->has_more = false;
    if (totals->messages == 0 || s->kept->dropping || sched_shard_is_damaged(s))
        return;
    find_ended(s, &ids);
    if (ids.len == 0 && totals->bytes > room) {
        c.kept.op = CMD_KEPT_YIELD;
        find_oldest(s, totals->bytes - room, &ids);
    }
    if (ids.len > 0 && c.kept.op == CMD_KEPT_YIELD)
        report_yield(s, ids.len / sizeof room);
    c.kept.ids = pr_buf_slice(&ids);
    s->kept->dropping = ids.len > 0 && sched_shard_propose(s, &c, &ops, NULL) == 0;
    pr_buf_fini(&ids);
}

static pr_mono deadline(const struct shard *s) { return s->kept->has_more ? s->kept->next : (pr_mono){UINT64_MAX}; }

static void turn(struct shard *s)
{
    if (s->kept->has_more && sched_shard_now(s).mono.ms >= s->kept->next.ms)
        step(s);
}

static void take_over(struct shard *s) { *s->kept = (struct shard_kept){.dropping = s->kept->dropping}; }

const struct shard_part sched_shard_kept_part = {SHARD_STATE(kept), .take_over = take_over, .second = step,
                                                 .turn = turn, .deadline = deadline};
