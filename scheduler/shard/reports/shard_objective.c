/* The state machine says when a message begins and ceases to wait. A new leader reads the mail that it finds in the
 * background, once. After that the work depends on the traffic alone. */
#include "scheduler/shard/reports/shard_objective.h"

#include "common/wire/envelope_timing.h"
#include "scheduler/objective/deadlines.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_timing.h"

enum { READ_ROWS = 512, READ_PAUSE_MS = 5, STORE_MS = 5000 };

struct shard_objective {
    struct deadlines deadlines;
    uint64_t read_id, found_id; /* the messages after the first, up to the second, are not known yet */
    pr_mono read_at, store_at;
    bool storing;
    uint64_t stored; /* transactional messages counted when the tally was last stored */
    uint64_t told[MAIL_CLASS_NR][TALLY_RESULT_NR];
};

static struct due_message message_of(struct shard *s, enum mail_class class_, struct pr_slice envelope,
                                     uint64_t received_ms)
{
    uint64_t release_ms = sched_shard_times(s, envelope, received_ms).release_ms;
    return (struct due_message){mail_class_counted(class_, pr_wire_envelope_has_sender(envelope)),
                                PR_MAX(received_ms, release_ms)};
}

static void on_wait(void *data, const struct fsm_wait *w)
{
    struct shard *s = data;
    struct shard_objective *o = s->objective;
    const struct due_message m = message_of(s, w->class_, w->envelope, w->received_ms);
    if (w->change == FSM_WAIT_DELIVERED || w->change == FSM_WAIT_FAILED)
        sched_deadlines_end(&o->deadlines, m, w->change == FSM_WAIT_DELIVERED, w->now);
    if (w->msg_id > o->read_id && w->msg_id <= o->found_id)
        return;
    if (w->change == FSM_WAIT_BEGINS)
        sched_deadlines_add(&o->deadlines, m);
    else
        sched_deadlines_remove(&o->deadlines, m);
}

/* ---- the mail that a new leader finds ---- */

static bool is_reading(const struct shard_objective *o) { return o->read_id < o->found_id; }

static bool on_found(void *data, const struct qread_msg *m)
{
    struct shard *s = data;
    if (m->msg_id > s->objective->found_id)
        return false;
    if (fsm_waits(m->kind, m->groups_left, m->held || m->n_held > 0))
        sched_deadlines_add(&s->objective->deadlines, message_of(s, m->class_, m->envelope, m->received_ms));
    return true;
}

static void read_found(struct shard *s)
{
    struct shard_objective *o = s->objective;
    bool more = false;
    if (!is_reading(o) || pr_clock_now().mono.ms < o->read_at.ms)
        return;
    if (!sched_is_counting(s->sched) && /* one reader at a time */
        (pr_qread_messages(s->stage, &o->read_id, READ_ROWS, on_found, s, &more) != 0 || !more))
        o->read_id = o->found_id;
    o->read_at = pr_mono_add(pr_clock_now().mono, sched_background_pause_ms(s->sched, READ_PAUSE_MS));
}

bool sched_shard_objective_is_reading(const struct shard *s) { return is_reading(s->objective); }

static pr_mono deadline(const struct shard *s)
{
    return is_reading(s->objective) ? s->objective->read_at : PR_MONO_NEVER;
}

/* ---- the stored row ---- */

static void load(struct shard *s)
{
    struct deadlines *d = &s->objective->deadlines;
    struct pr_row row = {.kind = ROW_OBJECTIVE};
    const struct wire_objective *stored = &row.objective;
    if (pr_row_read(s->stage, &row, &s->turn) != 0 || stored->on_time.n != TALLY_COUNTS ||
        stored->late.n != TALLY_COUNTS) {
        /* What was late before the last entry is an earlier release's backlog. Alone it would look like an outage. */
        d->counted_s = sched_deadlines_overdue_s(d, (pr_wall){pr_fsm_time(s->fsm)});
        return;
    }
    d->counted_s = stored->counted_s;
    d->tally.minute = stored->minute;
    memcpy(d->tally.counts[TALLY_ON_TIME], stored->on_time.of, sizeof d->tally.counts[0]);
    memcpy(d->tally.counts[TALLY_LATE], stored->late.of, sizeof d->tally.counts[0]);
}

static uint64_t tallied(const struct deadlines *d)
{
    const uint64_t *totals = d->classes[MAIL_CLASS_TRANSACTIONAL].totals;
    return totals[TALLY_ON_TIME] + totals[TALLY_LATE];
}

/* Mail is counted only now, because the next leader would count it again if the row were lost. */
static void store_ended(struct shard *s, void *until_s, int error)
{
    s->objective->storing = false;
    if (error == 0 && s->leading)
        sched_deadlines_advance(&s->objective->deadlines, *(const uint64_t *)until_s, sched_shard_now(s).wall);
}

static void store(struct shard *s, uint64_t until_s, struct pr_now now)
{
    static const struct waiter_ops ops = {.size = sizeof until_s, .patient = true, .ended = store_ended};
    struct shard_objective *o = s->objective;
    struct tally t = o->deadlines.tally;
    uint64_t late = sched_deadlines_uncounted(&o->deadlines, MAIL_CLASS_TRANSACTIONAL, until_s);
    sched_tally_add(&t, now.wall, TALLY_LATE, late);
    const struct pr_row row = {
        .kind = ROW_OBJECTIVE,
        .objective = {.counted_s = PR_MIN(PR_MAX(until_s, o->deadlines.counted_s), now.wall.ms / 1000),
                      .minute = t.minute,
                      .on_time = {TALLY_COUNTS, t.counts[TALLY_ON_TIME]},
                      .late = {TALLY_COUNTS, t.counts[TALLY_LATE]}}};
    o->storing = sched_shard_put(s, &row, &ops, &until_s) == 0;
    o->stored = tallied(&o->deadlines) + late;
    o->store_at = pr_mono_add(now.mono, STORE_MS);
}

static void count_overdue(struct shard *s)
{
    struct shard_objective *o = s->objective;
    const struct pr_now now = sched_shard_now(s);
    uint64_t until_s = sched_deadlines_overdue_s(&o->deadlines, now.wall), late = 0;
    for (unsigned c = 0; c < MAIL_CLASS_NR; c++)
        late += sched_deadlines_uncounted(&o->deadlines, c, until_s);
    if (late > 0 || (o->stored != tallied(&o->deadlines) && now.mono.ms >= o->store_at.ms))
        store(s, until_s, now);
    else if (sched_shard_entries_begun(s) == sched_shard_entries_ended(s)) /* a slow entry may bring overdue mail */
        sched_deadlines_advance(&o->deadlines, until_s, now.wall);
}

/* ---- figures ---- */

static void tell_metrics(struct shard *s)
{
    struct shard_objective *o = s->objective;
    for (unsigned c = 0; c < MAIL_CLASS_NR; c++)
        for (unsigned r = 0; r < TALLY_RESULT_NR; r++)
            sched_shard_add_growth(s, SM_OBJECTIVE_MESSAGES, c, r, o->deadlines.classes[c].totals[r], &o->told[c][r]);
}

void sched_shard_objective_view(struct shard *s, struct sched_shard_view *ret)
{
    const struct deadlines *d = &s->objective->deadlines;
    const pr_wall now = sched_shard_now(s).wall;
    for (unsigned c = 0; c < MAIL_CLASS_NR; c++) {
        ret->late[c] = d->classes[c].late_waiting;
        ret->oldest_due_ms[c] = sched_deadlines_oldest_ms(d, c, now);
    }
    tell_metrics(s);
}

struct mail_timeliness sched_shard_timeliness(struct shard *s)
{
    struct deadlines *d = &s->objective->deadlines;
    struct mail_timeliness t = sched_tally_read(&d->tally, sched_shard_now(s).wall);
    t.waiting = d->classes[MAIL_CLASS_TRANSACTIONAL].late_waiting;
    return t;
}

/* ---- life ---- */

static void second(struct shard *s)
{
    if (!is_reading(s->objective) && !s->objective->storing)
        count_overdue(s);
}

static void configure(struct shard *s) { s->objective->deadlines.within_ms = s->config->queue.objective_within_ms; }

static void take_over(struct shard *s)
{
    configure(s);
    load(s);
    s->objective->found_id = pr_fsm_counters(s->fsm)->messages == 0 ? 0 : pr_fsm_last_id(s->fsm);
    pr_fsm_watch_waits(s->fsm, on_wait, s);
}

static void fini(struct shard *s) { sched_deadlines_fini(&s->objective->deadlines); }

static void step_down(struct shard *s)
{
    pr_fsm_watch_waits(s->fsm, NULL, NULL);
    tell_metrics(s);
    fini(s);
    *s->objective = (struct shard_objective){0};
}

const struct shard_part sched_shard_objective_part = {
    SHARD_STATE(objective), .fini = fini,     .take_over = take_over, .step_down = step_down,
    .configure = configure, .second = second, .turn = read_found,     .deadline = deadline,
};
