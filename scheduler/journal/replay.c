/* Rows are numbered without gaps. They also have their term, because a shard that was recovered from an older replica
 * uses numbers again, in a higher term. */
#include "scheduler/journal/replay.h"

#include "common/base/array.h"
#include "common/wire/messages.h"
#include "scheduler/journal/undo.h"
#include "scheduler/storage/queue/queue_read.h"

enum { LEASES = 256 /* in one entry */ };

/* ---- gaps ---- */

static void close_gap(struct replay *r, uint64_t at_ms)
{
    if (r->in_gap)
        r->gaps->of[r->gaps->n - 1].to_ms = PR_MAX(at_ms, r->until_ms);
    r->in_gap = false;
}

static void open_gap(struct replay *r, enum gap_cause cause)
{
    struct journal_gaps *g = r->gaps;
    if (r->in_gap && g->of[g->n - 1].cause == cause)
        return;
    close_gap(r, r->until_ms);
    PR_ARRAY_GROW(g->of, g->n, g->cap, 8);
    g->of[g->n++] = (struct journal_gap){r->shard, cause, r->until_ms, 0};
    r->in_gap = true;
}

/* From this time on the journal is there, though it may leave records out. */
static void go_on(struct replay *r, uint64_t at_ms)
{
    bool overflows = r->in_gap && r->gaps->of[r->gaps->n - 1].cause >= GAP_OVERFLOW_MAIL;
    if (r->loss == JOURNAL_LOSES_NOTHING || !overflows)
        close_gap(r, at_ms);
    r->until_ms = PR_MAX(r->until_ms, at_ms);
    if (r->loss != JOURNAL_LOSES_NOTHING)
        open_gap(r, r->loss == JOURNAL_LOSES_MAIL ? GAP_OVERFLOW_MAIL : GAP_OVERFLOW_ALL);
}

void sched_replay_damaged(struct replay *r) { open_gap(r, GAP_DAMAGED); }

/* ---- records ---- */

static int apply_batch(struct replay *r, uint64_t time_ms)
{
    int rc = r->batch.count == 0 ? 0 : pr_fsm_replay(r->fsm, pr_cmd_batch_finish(&r->batch, (pr_wall){time_ms}));
    pr_cmd_batch_clear(&r->batch);
    return rc;
}

/* PR_ENOTFOUND: the state has no such group. A redirection gives mail of the backup new ones. */
static int find_group(const struct replay *r, const struct journal_record *x)
{
    struct pr_arena arena = {0};
    struct pr_qread_group g;
    int rc =
        x->msg_id > r->last_id ? PR_ENOTFOUND : pr_qread_group(pr_fsm_stage(r->fsm), x->msg_id, x->group, &arena, &g);
    pr_arena_fini(&arena);
    return rc;
}

static int finish(struct replay *r, const struct journal_record *x, uint64_t time_ms)
{
    const struct cmd c = {.type = CMD_JOURNAL,
                          .journal = {.op = CMD_JOURNAL_FINISH,
                                      .msg_id = x->msg_id,
                                      .group = x->group,
                                      .index = x->index,
                                      .event = (uint8_t)x->event}};
    PR_TRY(pr_cmd_batch_add(&r->batch, &c));
    r->finished++;
    return apply_batch(r, time_ms);
}

static int apply_recipients(struct replay *r, const struct journal_record *x, uint64_t time_ms)
{
    if (r->fsm != NULL && x->type == JOURNAL_FINISHED && x->bytes.len > 0) {
        const struct cmd reader = {CMD_READERS, .readers = {CMD_READERS_RESTORE, x->bytes, time_ms, x->msg_id}};
        PR_TRY(pr_cmd_batch_add(&r->batch, &reader));
        PR_TRY(apply_batch(r, time_ms));
    }
    int rc = r->fsm == NULL ? PR_ENOTFOUND : find_group(r, x);
    if (rc != PR_ENOTFOUND)
        return rc == 0 && x->type == JOURNAL_FINISHED ? finish(r, x, time_ms) : rc;
    if (x->type == JOURNAL_FINISHED)
        sched_lost_finished(&r->lost, x);
    else if (r->fsm != NULL || x->msg_id > r->last_id)
        sched_lost_accepted(&r->lost, x);
    return 0;
}

static struct pr_slice address_in(struct pr_slice group, size_t index, struct pr_arena *arena)
{
    struct mail_group g;
    return pr_wire_group_decode(group, arena, &g) == 0 && index < g.n_rcpts ? g.rcpts[index].address : PR_SLICE_LIT("");
}

/* A delivery after a requeue counts for the same address in an earlier group. One after a redirection does not. */
static int finish_requeued(struct replay *r, struct journal_record x, uint64_t time_ms)
{
    struct pr_arena arena = {0};
    struct pr_qread_group g;
    struct mail_group to;
    const struct pr_slice address = address_in(sched_lost_group(&r->requeued, &x).bytes, x.index, &arena);
    int rc = 0;
    while (x.group-- > 0) {
        if (pr_qread_group(pr_fsm_stage(r->fsm), x.msg_id, x.group, &arena, &g) != 0 ||
            pr_wire_group_decode(g.encoded, &arena, &to) != 0)
            continue;
        for (x.index = 0; rc == 0 && x.index < to.n_rcpts; x.index++)
            rc = pr_slice_eq(to.rcpts[x.index].address, address) ? finish(r, &x, time_ms) : 0;
    }
    pr_arena_fini(&arena);
    return rc;
}

static int undo(struct replay *r, const struct journal_record *x, uint64_t time_ms)
{
    if (x->type == JOURNAL_COMMAND) {
        if (r->fsm != NULL)
            PR_TRY(sched_undo_filter(pr_fsm_stage(r->fsm), x->bytes, r->keeps_additions, &r->undeleted, &r->batch));
        r->changes += r->batch.count;
        r->undone += r->batch.count == 0;
        return apply_batch(r, time_ms);
    }
    if (x->type == JOURNAL_FINISHED && x->event != MAIL_EVENT_DELIVERED)
        r->undone++;
    else if (x->type == JOURNAL_ACCEPTED && r->fsm != NULL && x->msg_id <= r->last_id)
        sched_lost_accepted(&r->requeued, x);
    else
        return sched_lost_group(&r->requeued, x).bytes.len > 0 ? finish_requeued(r, *x, time_ms)
                                                               : apply_recipients(r, x, time_ms);
    return 0;
}

static int apply_row(struct replay *r, struct journal_row row)
{
    struct pr_slice envelope = {0};
    struct journal_record x;
    go_on(r, row.time_ms);
    while (row.records.len > 0) {
        PR_TRY(pr_journal_record_next(&row.records, &x));
        if (x.type == JOURNAL_ACCEPTED)
            envelope = x.envelope = x.envelope.len > 0 ? x.envelope : envelope;
        if (r->observe != NULL)
            PR_TRY(r->observe(r, &x, row.time_ms));
        if (x.type == JOURNAL_LOSS) {
            r->loss = x.loss;
            go_on(r, row.time_ms);
        } else if (r->fsm != NULL && x.type == JOURNAL_COMMAND && sched_journal_is_audit(x.bytes)) {
            PR_TRY(pr_fsm_replay(r->fsm, x.bytes));
        } else if (r->undo_ms != 0 && row.time_ms > r->undo_ms) {
            PR_TRY(undo(r, &x, row.time_ms));
        } else if (x.type != JOURNAL_COMMAND && !r->only_gaps) {
            PR_TRY(apply_recipients(r, &x, row.time_ms));
        } else if (r->fsm != NULL) {
            PR_TRY(pr_fsm_replay(r->fsm, x.bytes));
            r->changes++;
        }
    }
    return 0;
}

/* ---- segments ---- */

static bool has_had(const struct replay *r, uint64_t term, uint64_t number)
{
    return term < r->term || (term == r->term && number < r->next);
}

bool sched_replay_wants(const struct replay *r, const struct segment_name *name)
{
    if (name->idle)
        return true;
    if (r->unborn) /* a retired shard may have had this number */
        return name->written_ms >= r->began_ms;
    return name->since_ms > r->since_ms ||
           (r->on && name->since_ms == r->since_ms && !has_had(r, name->term, name->end - 1));
}

/* The journal was turned on at since_ms. */
static void start_anew(struct replay *r, const struct segment *s)
{
    bool from_birth = r->unborn && s->fresh;
    if (!from_birth && !r->restored) {
        open_gap(r, GAP_OFF);
        close_gap(r, s->since_ms);
    }
    r->until_ms = PR_MAX(r->until_ms, s->since_ms);
    r->on = true;
    r->unborn = r->restored = false;
    r->loss = JOURNAL_LOSES_NOTHING;
    r->since_ms = s->since_ms;
    r->term = 0;
    r->next = s->start;
}

void sched_replay_missing(struct replay *r)
{
    if (!r->in_gap || r->gaps->of[r->gaps->n - 1].cause != GAP_DAMAGED)
        open_gap(r, GAP_MISSING);
}

int sched_replay_segment(struct replay *r, const struct segment *s)
{
    struct pr_slice rest = pr_buf_slice(&s->rows), bytes;
    struct journal_row row;
    if (r->unborn && rest.len == 0 && s->until_ms < r->began_ms)
        return 0;
    if (s->since_ms > r->since_ms)
        start_anew(r, s);
    if (!r->on || s->since_ms != r->since_ms)
        return 0;
    r->n_shards = PR_MAX(r->n_shards, s->n_shards);
    if (s->first > r->next) {
        sched_replay_missing(r);
        r->next = s->first;
    }
    uint64_t number = s->first;
    for (; pr_get_len32(&rest, &bytes) == 0; number++) {
        PR_TRY(pr_journal_row_decode(bytes, &row));
        if (has_had(r, row.term, number))
            continue;
        r->term = row.term;
        r->next = number + 1;
        if (r->skips == NULL || !r->skips(r, number, &row))
            PR_TRY(apply_row(r, row));
    }
    if (number == r->next && s->until_ms > r->until_ms)
        go_on(r, s->until_ms);
    return 0;
}

/* ---- life ---- */

static bool add_release(void *batch, const struct pr_qread_lease *l)
{
    const struct cmd c = {.type = CMD_RELEASE_LEASE, .release = {l->msg_id, l->group, l->attempt_id}};
    return pr_cmd_batch_add(batch, &c) == 0;
}

/* The journal tells how the attempts of the backup's time have ended. */
static int release_leases(struct replay *r)
{
    struct qread_lease_cursor cursor = {0};
    for (bool more = true; more;) {
        PR_TRY(pr_qread_leases(pr_fsm_stage(r->fsm), &cursor, LEASES, add_release, &r->batch, &more));
        PR_TRY(apply_batch(r, pr_fsm_time(r->fsm)));
    }
    return 0;
}

int sched_replay_begin(struct replay *r)
{
    struct journal_head head;
    sched_lost_init(&r->lost);
    sched_lost_init(&r->requeued);
    pr_map_init(&r->undeleted, 0);
    r->until_ms = r->began_ms;
    r->unborn = r->fsm == NULL;
    if (r->unborn)
        return 0;
    PR_TRY(pr_journal_head(pr_fsm_stage(r->fsm), &head));
    r->on = head.on;
    r->since_ms = head.since_ms;
    r->next = head.next;
    r->term = pr_fsm_applied_term(r->fsm);
    r->last_id = pr_fsm_last_id(r->fsm);
    if (head.on) {
        r->loss = head.loss;
        go_on(r, r->until_ms);
        PR_TRY(pr_cmd_batch_add(&r->batch, &(struct cmd){.type = CMD_JOURNAL, .journal = {.op = CMD_JOURNAL_OFF}}));
    }
    return release_leases(r);
}

void sched_replay_seek(struct replay *r, const struct segment_name *end)
{
    r->on = true;
    r->unborn = false;
    r->since_ms = end->since_ms;
    r->term = end->term;
    r->next = end->end;
}

void sched_replay_successor(struct replay *r)
{
    r->restored = true;
    sched_lost_fini(&r->requeued); /* it uses their group numbers again */
    sched_lost_init(&r->requeued);
}

void sched_replay_end(struct replay *r)
{
    if (!r->on && !r->in_gap)
        open_gap(r, r->unborn ? GAP_MISSING : GAP_OFF);
}

void sched_replay_fini(struct replay *r)
{
    sched_lost_fini(&r->lost);
    sched_lost_fini(&r->requeued);
    pr_map_fini(&r->undeleted);
    pr_buf_fini(&r->batch.buf);
}
