/* Group commit. Commands are added to the open entry. At the end of each loop turn entries are proposed while few are
 * in flight, so an entry contains all commands that arrived while the previous ones were written. Results, and records of
 * what lanes may hold, wait up to 10 ms for other commands to share the write. That delays nobody, because the deliverer keeps a
 * result until it is acknowledged. With little mail it halves the number of writes, and a new message finds the disk free. A lone
 * delivery waits longer (mail/shard_results.c). The effects of a committed entry are passed to the core in order, and each
 * command's waiter is answered by its own effect. */
#include "scheduler/shard/shard_batch.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"

enum { REFUSED_MS = 50, RESULTS_WAIT_MS = 10, FULL_IN_FLIGHT = 32 /* all that Raft lets travel */ };

struct waiter {
    const struct waiter_ops *ops;
    bool answered;
    uint64_t data[WAITER_DATA_MAX / sizeof(uint64_t)]; /* in place, so that a command costs no allocation */
};

/* Commands of one log entry, being collected or in flight. */
struct entry {
    struct pr_list link;
    struct shard *shard;
    struct cmd_batch batch;
    SHARD_ARRAY(struct waiter) waiters; /* one per command */
    struct stage_twin *twins; /* its large bodies as the bus has brought them; references */
    size_t n_twins;
    bool urgent;   /* it has a command that cannot wait for others */
    pr_mono due;   /* otherwise, when the first one has waited long enough */
    uint64_t proposed_us;
};

struct shard_batch {
    struct pr_list gathering; /* entries; the last one is open */
    size_t gathered_bytes;
    pr_mono refused_until; /* do not propose to the log before this time */
    bool hurried;          /* in this turn no command waits for others */
    bool same_entry;       /* the next command must join the one before */
    size_t entry_room;     /* likely size of an entry, reserved so that it need not move while it grows */
    uint64_t last_id;
    _Atomic uint64_t begun, ended; /* entries */
    void (*on_effect)(struct shard *s, const struct fsm_effect *f);
};

static struct entry *entry_new(struct shard *s)
{
    struct entry *e = pr_new(struct entry);
    e->shard = s;
    s->batch->begun++;
    e->due = PR_MONO_NEVER;
    pr_list_init(&e->link);
    (void)pr_buf_reserve(&e->batch.buf, s->batch->entry_room);
    return e;
}

/* Estimates the size of the next entry. Small entries come between large ones, so the estimate rises at once and falls
 * slowly. */
static void note_length(struct shard *s, size_t len)
{
    s->batch->entry_room = PR_MAX(PR_MIN(len, (size_t)CMD_ENTRY_SOFT_MAX), s->batch->entry_room - s->batch->entry_room / 16);
}

static void entry_free(struct entry *e)
{
    e->shard->batch->ended++;
    for (size_t i = 0; i < e->n_twins; i++)
        pr_shared_unref(e->twins[i].body);
    pr_free(e->twins);
    pr_free(e->waiters.items);
    pr_buf_fini(&e->batch.buf);
    pr_free(e);
}

static struct entry *open_entry(struct shard *s)
{
    struct entry *e = pr_list_empty(&s->batch->gathering) ? NULL : pr_list_entry(s->batch->gathering.prev, struct entry, link);
    if (e == NULL || (cmd_batch_size(&e->batch) >= CMD_ENTRY_SOFT_MAX && !s->batch->same_entry)) {
        e = entry_new(s);
        pr_list_push_back(&s->batch->gathering, &e->link);
    }
    return e;
}

int sched_shard_propose(struct shard *s, const struct cmd *c, const struct waiter_ops *ops, const void *data)
{
    static const struct waiter_ops nobody = {0};
    struct entry *e = open_entry(s);
    size_t before = cmd_batch_size(&e->batch);
    int rc = pr_cmd_batch_add(&e->batch, c);
    if (rc == PR_ETOOBIG && e->batch.count > 0) {
        e = entry_new(s);
        pr_list_push_back(&s->batch->gathering, &e->link);
        before = 0;
        rc = pr_cmd_batch_add(&e->batch, c);
    }
    if (rc != 0) {
        /* Entries in the list must not be empty, so remove one that was created only for this command. */
        if (e->batch.count == 0) {
            pr_list_remove(&e->link);
            entry_free(e);
        }
        return rc;
    }
    s->batch->gathered_bytes += cmd_batch_size(&e->batch) - before;
    struct waiter *w = SHARD_APPEND(e->waiters);
    w->ops = ops != NULL ? ops : &nobody;
    w->answered = false;
    pr_assert(w->ops->size <= sizeof w->data);
    if (w->ops->size > 0)
        memcpy(w->data, data, w->ops->size);
    e->urgent = e->urgent || !w->ops->patient;
    if (!e->urgent) {
        pr_mono due = pr_mono_add(pr_clock_now().mono, w->ops->patience_ms != 0 ? w->ops->patience_ms : RESULTS_WAIT_MS);
        e->due.ms = PR_MIN(e->due.ms, due.ms);
    }
    return 0;
}

int sched_shard_put(struct shard *s, const struct pr_row *row, const struct waiter_ops *ops, const void *data)
{
    const struct cmd c = pr_row_command(row, &s->turn);
    return sched_shard_propose(s, &c, ops, data);
}

void sched_shard_batch_join(struct shard *s, bool on) { s->batch->same_entry = on; }

size_t sched_shard_batch_bytes(const struct shard *s) { return s->batch->gathered_bytes; }

uint64_t sched_shard_entries_begun(const struct shard *s) { return s->batch->begun; }

uint64_t sched_shard_entries_ended(const struct shard *s) { return s->batch->ended; }

uint64_t sched_shard_next_id(struct shard *s, pr_wall now)
{
    uint64_t by_time = now.ms << CMD_ID_TIME_SHIFT;
    s->batch->last_id = by_time > s->batch->last_id ? by_time : s->batch->last_id + 1;
    return s->batch->last_id;
}

void sched_shard_batch_twin(struct shard *s, struct pr_shared *body)
{
    if (body == NULL)
        return;
    struct entry *e = pr_list_entry(s->batch->gathering.prev, struct entry, link);
    e->twins = pr_realloc(e->twins, (e->n_twins + 1) * sizeof *e->twins);
    e->twins[e->n_twins++] = (struct stage_twin){e->batch.buf.len - body->bytes.len, pr_shared_ref(body)};
}

void sched_shard_batch_offer(void *entry, struct pr_slice bytes)
{
    const struct entry *e = entry;
    pr_stage_offer(e->shard->stage, bytes.ptr, e->twins, e->n_twins);
}

/* Fails the waiters that no effect has answered, and frees the entry. */
static void entry_end(struct shard *s, struct entry *e, int error)
{
    for (size_t i = 0; i < e->waiters.n; i++) {
        struct waiter *w = &e->waiters.items[i];
        if (!w->answered && w->ops->failed != NULL)
            w->ops->failed(s, w->data, error);
        if (!w->answered && w->ops->ended != NULL)
            w->ops->ended(s, w->data, error);
    }
    entry_free(e);
}

/* The first such effect of a command is its answer. An ENQUEUE may issue attempts after it. */
static bool can_answer(const struct fsm_effect *f)
{
    return (f->type == FSM_MSG_STORED && !f->msg.nested) || f->type == FSM_PART_STORED || f->type == FSM_ISSUED ||
           f->type == FSM_LEASE_FREED || f->type == FSM_RESULT_DONE || f->type == FSM_REPORT_DONE || f->type == FSM_ADMIN_DONE;
}

static void pass_effect(struct shard *s, struct waiter *w, const struct fsm_effect *f)
{
    if (!w->answered && can_answer(f)) {
        w->answered = true;
        if (w->ops->applied != NULL)
            w->ops->applied(s, w->data, f);
        return;
    }
    s->batch->on_effect(s, f);
    if (w->ops->caused != NULL)
        w->ops->caused(s, w->data, f);
}

static void on_committed(void *data, int status, uint64_t index, const struct fsm_effects *effects)
{
    struct entry *e = data;
    struct shard *s = e->shard;
    (void)index;
    pr_stage_offer(s->stage, NULL, NULL, 0);
    if (status != 0 || !s->leading) {
        entry_end(s, e, status != 0 ? status : PR_EUNKNOWN);
        return;
    }
    uint64_t took_us = uv_hrtime() / 1000 - e->proposed_us;
    pr_metric_observe(s->o.metrics, SM_RAFT_COMMIT_DURATION, 0, 0, 0, took_us);
    sched_commit_took(s->sched, took_us / 1000);
    for (size_t i = 0; i < effects->n; i++) {
        const struct fsm_effect *f = &effects->items[i];
        struct waiter *w = &e->waiters.items[f->command];
        pass_effect(s, w, f);
        bool last = i + 1 == effects->n || f[1].command != f->command;
        if (last && w->answered && w->ops->ended != NULL)
            w->ops->ended(s, w->data, 0);
    }
    entry_end(s, e, PR_EUNKNOWN);
}

static int propose_entry(struct shard *s, struct entry *e)
{
    s->batch->gathered_bytes -= PR_MIN(s->batch->gathered_bytes, cmd_batch_size(&e->batch));
    e->proposed_us = uv_hrtime() / 1000;
    pr_metric_observe(s->o.metrics, SM_RAFT_ENTRY_COMMANDS, 0, 0, 0, e->batch.count);
    note_length(s, pr_cmd_batch_finish(&e->batch, sched_shard_now(s).wall).len);
    int rc = pr_raft_host_propose(s->raft, &e->batch.buf, on_committed, e);
    if (rc != 0)
        entry_end(s, e, rc);
    return rc;
}

/* An entry that has room left gains by waiting: others join it. A full one does not, and while few of them may be on their way, large
 * mail waits for the disk's answers and not for the disk. */
static bool has_room(const struct shard *s)
{
    if (s->raft == NULL || pr_list_empty(&s->batch->gathering))
        return false;
    const struct entry *e = pr_list_entry(s->batch->gathering.next, struct entry, link);
    return pr_raft_host_inflight(s->raft) <
           (cmd_batch_size(&e->batch) < CMD_ENTRY_SOFT_MAX ? s->config->queue.commit_in_flight : FULL_IN_FLIGHT);
}

/* The open entry, if it is the only one and may wait for other commands; otherwise NULL. */
static const struct entry *patient_entry(const struct shard *s)
{
    if (pr_list_empty(&s->batch->gathering) || s->batch->gathering.next != s->batch->gathering.prev)
        return NULL;
    const struct entry *e = pr_list_entry(s->batch->gathering.next, struct entry, link);
    return e->urgent ? NULL : e;
}

static pr_mono deadline(const struct shard *s)
{
    const struct entry *e = patient_entry(s);
    if (!pr_list_empty(&s->batch->gathering) && pr_clock_now().mono.ms < s->batch->refused_until.ms)
        return s->batch->refused_until;
    return e == NULL || !has_room(s) ? PR_MONO_NEVER : e->due;
}

/* If an entry is refused at once, its jobs return to the core, which proposes others in their place. Without a pause
 * this would repeat as long as there is a backlog, and the log could never free space. */
void sched_shard_batch_flush(struct shard *s)
{
    if (s->batch->hurried && !pr_list_empty(&s->batch->gathering))
        pr_list_entry(s->batch->gathering.prev, struct entry, link)->urgent = true;
    s->batch->hurried = false;
    while (!pr_list_empty(&s->batch->gathering) && has_room(s) && pr_clock_now().mono.ms >= s->batch->refused_until.ms) {
        if (patient_entry(s) != NULL && pr_clock_now().mono.ms < deadline(s).ms)
            break;
        struct entry *e = pr_list_entry(pr_list_pop_front(&s->batch->gathering), struct entry, link);
        if (propose_entry(s, e) != 0)
            s->batch->refused_until = pr_mono_add(pr_clock_now().mono, REFUSED_MS);
    }
}

void sched_shard_batch_drop_all(struct shard *s, int status)
{
    struct pr_list *n;
    while ((n = pr_list_pop_front(&s->batch->gathering)) != NULL)
        entry_end(s, pr_list_entry(n, struct entry, link), status);
    s->batch->gathered_bytes = 0;
}

void sched_shard_batch_lead(struct shard *s, void (*on_effect)(struct shard *s, const struct fsm_effect *f))
{
    s->batch->last_id = pr_fsm_last_id(s->fsm);
    s->batch->on_effect = on_effect;
}

static void init(struct shard *s) { pr_list_init(&s->batch->gathering); }

static void hurry(struct shard *s) { s->batch->hurried = true; }

const struct shard_part sched_shard_batch_part = {SHARD_STATE(batch), .init = init, .hurry = hurry, .deadline = deadline};
