#include "scheduler/shard/shard_damage.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/shard/shard_quarantine.h"

enum { AGAIN_MS = 5000, SHOWN_MS = 5000, SUBJECT_LEN = 24 };
static const char REASON[] = "its content cannot be read: a file of the queue is damaged";

enum unread_kind { UNREAD_RECORDS, UNREAD_CONTENT, UNREAD_FOR_NOW };
struct unread {
    enum unread_kind kind;
    struct sched_issue issue; /* without its pool */
};

struct shard_damage {
    struct unread *unread; /* in this turn */
    size_t n_unread, cap_unread;
    uint64_t term;          /* of the leadership that the next two belong to */
    size_t left_out;        /* rows that the core has forgotten */
    bool released;          /* damaged messages were released since the store is sound */
    struct pr_buf not_open; /* why the database could not be opened */
    uint64_t told[3];       /* already added to the metrics */
};

bool sched_shard_is_damaged(const struct shard *s) { return atomic_load(&s->kv->health) != KV_SOUND; }

bool sched_shard_is_lost(const struct shard *s) { return atomic_load(&s->kv->health) == KV_LOST; }

bool sched_is_damage_reason(struct pr_slice reason) { return pr_slice_eq_str(reason, REASON); }

static int open_state(struct shard *s, const char *dir, const struct kv_rocks_settings *settings, struct pr_buf *reterr)
{
    PR_TRY(pr_kv_rocks_open(dir, settings, &s->kv, reterr));
    int rc = pr_fsm_open(s->kv, &s->fsm, reterr);
    if (rc == 0)
        return 0;
    /* A row that is readable but not understood may be one of a newer version. */
    rc = rc == PR_ECORRUPT && !sched_shard_is_damaged(s) ? PR_EPARSE : rc;
    kv_close(s->kv);
    s->kv = NULL;
    return rc;
}

int sched_shard_open_state(struct shard *s, const char *dir, struct kv_rocks_settings *settings, struct pr_buf *reterr)
{
    s->damage = pr_new(struct shard_damage);
    int rc = open_state(s, dir, settings, reterr);
    if (rc != PR_ECORRUPT || s->o.to_peer == NULL)
        return rc;
    pr_buf_add(&s->damage->not_open, pr_buf_slice(reterr));
    pr_buf_clear(reterr);
    settings->placeholder = true;
    return open_state(s, dir, settings, reterr);
}

void sched_shard_damage_free(struct shard *s)
{
    if (s->damage == NULL)
        return;
    pr_free(s->damage->unread);
    pr_buf_fini(&s->damage->not_open);
    pr_free(s->damage);
}

/* ---- failed reads ---- */

/* True: another replica takes over, or this one does not lead anyway. */
static bool leaves_it_to_others(struct shard *s)
{
    return s->raft == NULL || !s->leading || (sched_shard_is_damaged(s) && pr_raft_host_unreadable(s->raft, false));
}

void sched_shard_cannot_lead(struct shard *s, const char *text)
{
    if (sched_shard_is_damaged(s) && s->raft != NULL)
        (void)pr_raft_host_unreadable(s->raft, true);
    else
        sched_shard_fatal(s, text);
}

void sched_shard_read_failed(struct shard *s)
{
    if (sched_shard_is_damaged(s))
        (void)leaves_it_to_others(s);
    else
        sched_shard_fatal(s, kv_error(s->kv));
}

int sched_shard_read_message(struct shard *s, uint64_t msg_id, struct qread_msg *ret)
{
    int rc = pr_qread_message(s->stage, msg_id, &s->turn, ret);
    if (rc != 0 && rc != PR_ENOTFOUND)
        (void)leaves_it_to_others(s);
    return rc;
}

static struct shard_damage *of_this_term(struct shard *s)
{
    struct shard_damage *d = s->damage;
    if (d->term != s->term) {
        d->term = s->term;
        d->n_unread = d->left_out = 0;
        d->released = false;
    }
    return d;
}

static void note(struct shard *s, enum unread_kind kind, const struct sched_issue *issue)
{
    struct shard_damage *d = of_this_term(s);
    if (leaves_it_to_others(s))
        return;
    if (d->n_unread == d->cap_unread) {
        d->cap_unread = d->cap_unread == 0 ? 16 : d->cap_unread * 2;
        d->unread = pr_realloc(d->unread, d->cap_unread * sizeof *d->unread);
    }
    d->unread[d->n_unread++] = (struct unread){kind, *issue};
}

static int read_records(struct shard *s, const struct sched_ref *ref)
{
    struct pr_qread_job q;
    return pr_qread_job(s->stage, ref->msg_id, (uint16_t)ref->group, 0, &s->turn, NULL, &q);
}

/* An entry that cannot be applied stops its replica. That costs a cluster little, but a single node the whole shard. */
bool sched_shard_can_issue(struct shard *s, const struct sched_issue *issue)
{
    if (s->o.to_peer == NULL) /* applying the entry would read them anyway */
        pr_qread_keep(s->stage, issue->ref.msg_id, (uint16_t)issue->ref.group);
    if (!sched_shard_is_damaged(s) || read_records(s, &issue->ref) != PR_ECORRUPT)
        return true;
    note(s, UNREAD_RECORDS, issue);
    return false;
}

void sched_shard_job_unread(struct shard *s, const struct sched_issue *issue, int error)
{
    int records = read_records(s, &issue->ref);
    if (records == PR_ENOTFOUND)
        return; /* deleted meanwhile, and the core knows that */
    if (records == PR_ECORRUPT)
        sched_shard_cannot_lead(s, "the record of a message cannot be read");
    else
        note(s, error == PR_EIO ? UNREAD_FOR_NOW : UNREAD_CONTENT, issue);
}

static void set_aside(struct shard *s, uint64_t msg_id)
{
    struct qread_msg msg;
    if (sched_shard_read_message(s, msg_id, &msg) == 0 && !msg.held)
        sched_shard_quarantine(s, msg_id, 0, REASON);
}

bool sched_shard_chunk_unread(struct shard *s, const struct wire_body_get *m, int error)
{
    struct qread_msg msg;
    if (error == PR_ENOTFOUND && !s->leading)
        return true; /* deliverers believe only the leader */
    if (error == PR_EIO || (error != PR_ENOTFOUND && leaves_it_to_others(s)))
        return false;
    if (sched_shard_read_message(s, m->msg_id, &msg) == 0 && msg.body_id == m->body_id && m->seq < msg.n_chunks)
        set_aside(s, m->msg_id);
    return true;
}

/* Ends the attempt with a result that names no recipient. */
static void take_job_back(struct shard *s, const struct unread *u)
{
    const struct sched_ref *ref = &u->issue.ref;
    struct pr_now now = sched_shard_now(s);
    const struct waiter w = {.kind = WAIT_RESULT, .ref = *ref, .lane_id = u->issue.lane, .withheld = true};
    const struct cmd c = {
        .type = CMD_RESULT,
        .result = {.ref = {ref->msg_id, (uint16_t)ref->group, ref->attempt_id}, .next_due_ms = now.wall.ms + AGAIN_MS}};
    if (!sched_withdraw(s->sched, now, ref))
        return;
    if (u->kind == UNREAD_CONTENT)
        set_aside(s, ref->msg_id);
    if (sched_shard_propose(s, &c, &w) != 0)
        sched_shard_result_failed(s, &w);
}

void sched_shard_damage_turn(struct shard *s)
{
    struct shard_damage *d = of_this_term(s);
    for (size_t i = 0; i < d->n_unread; i++) {
        struct unread u = d->unread[i]; /* the core may add more */
        if (u.kind != UNREAD_RECORDS) {
            take_job_back(s, &u);
            continue;
        }
        d->left_out++;
        sched_row_gone(s->sched, sched_shard_now(s), u.issue.row.flow, &u.issue.row.key);
        sched_issue_done(s->sched, sched_shard_now(s), &u.issue.ref, false);
    }
    d->n_unread = 0;
}

/* ---- telling the operator ---- */

static void tell_replica(struct shard *s, struct pr_slice subject)
{
    struct shard_damage *d = s->damage;
    if (!sched_shard_is_damaged(s)) {
        /* A rebuild may begin and end between two calls. The disk should be checked all the same. */
        if (s->view.raft.repairs > d->told[2])
            pr_problem(s->o.log, PR_PROBLEM_REPLICA_DAMAGED, subject, 0,
                       "The queue database on this node was damaged, and has been rebuilt from another node.");
        pr_buf_clear(&d->not_open);
        pr_problem_end(s->o.log, PR_PROBLEM_REPLICA_DAMAGED, subject);
        return;
    }
    const char *why = d->not_open.len > 0          ? pr_buf_cstr(&d->not_open)
                      : kv_error(s->kv)[0] != '\0' ? kv_error(s->kv)
                                                   : "it does not fit the log";
    const char *follows = s->o.to_peer != NULL     ? "It is rebuilt as soon as another node with a good copy answers"
                          : sched_shard_is_lost(s) ? "The shard has stopped: restore a backup"
                                                   : "There is no other copy; readable mail is still sent";
    pr_problem(s->o.log, PR_PROBLEM_REPLICA_DAMAGED, subject, 0,
               "The queue database on this node is damaged. %s. Cause: %s", follows, why);
}

struct tally {
    struct shard *shard;
    bool release;
    size_t n;
};

static void on_quarantined(void *data, uint64_t msg_id, struct pr_slice reason)
{
    struct tally *t = data;
    if (!sched_is_damage_reason(reason))
        return;
    t->n++;
    if (!t->release)
        return;
    const struct cmd c = {.type = CMD_UNHOLD, .admin = {.msg_id = msg_id, .due_ms = sched_shard_now(t->shard).wall.ms}};
    sched_shard_grant_try(t->shard, msg_id);
    (void)!sched_shard_propose(t->shard, &c, &(struct waiter){.kind = WAIT_NONE});
}

/* A sound store tries the held messages once more. Those that are still unreadable are held again. */
static void tell_messages(struct shard *s, struct pr_slice subject)
{
    struct shard_damage *d = of_this_term(s);
    struct tally t = {.shard = s, .release = !d->released && !sched_shard_is_damaged(s)};
    d->released = !sched_shard_is_damaged(s);
    sched_quarantine_each(s->stage, on_quarantined, &t);
    if (t.n + d->left_out > 0 && !t.release)
        pr_problem(s->o.log, PR_PROBLEM_MESSAGE_DAMAGED, subject, SHOWN_MS,
                   "Messages cannot be read from the damaged queue and are not sent: %zu are on hold, and %zu cannot "
                   "be listed.",
                   t.n, d->left_out);
}

void sched_shard_damage_second(struct shard *s)
{
    const struct pr_raft_host_stats *r = &s->view.raft;
    char subject[SUBJECT_LEN];
    (void)snprintf(subject, sizeof subject, "shard %u", s->o.id);
    tell_replica(s, pr_slice_str(subject));
    if (s->leading)
        tell_messages(s, pr_slice_str(subject));
    sched_shard_add_growth(s, SM_SCRUB_BYTES, 0, 0, r->scrubbed_bytes, &s->damage->told[0]);
    sched_shard_add_growth(s, SM_SCRUB_PASSES, 0, 0, r->scrubs, &s->damage->told[1]);
    sched_shard_add_growth(s, SM_REPAIRS, 0, 0, r->repairs, &s->damage->told[2]);
}
