#include "scheduler/shard/mail/shard_unread.h"

#include <stdio.h>

#include "common/net/problems.h"
#include "scheduler/shard/mail/shard_results.h"
#include "scheduler/shard/reports/shard_reports.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/shard_quarantine.h"

enum { AGAIN_MS = 5000, SHOWN_MS = 5000, SUBJECT_LEN = 24 };

enum unread_kind { UNREAD_RECORDS, UNREAD_CONTENT, UNREAD_FOR_NOW };
struct unread {
    enum unread_kind kind;
    struct sched_issue issue; /* without its pool and destination */
};

struct shard_unread {
    SHARD_ARRAY(struct unread) jobs; /* in this turn */
    size_t left_out;                 /* rows that the core has forgotten */
    bool released;                   /* damaged messages were released since the store is sound */
    bool retry;                      /* they are to be released even if it is not */
};

static void note(struct shard *s, enum unread_kind kind, const struct sched_issue *issue)
{
    if (!sched_shard_leaves_it_to_others(s))
        *SHARD_APPEND(s->unread->jobs) = (struct unread){kind, *issue};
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
        sched_shard_quarantine(s, msg_id, 0, SHARD_DAMAGE_REASON);
}

bool sched_shard_chunk_unread(struct shard *s, const struct wire_body_get *m, int error)
{
    struct qread_msg msg;
    if (error == PR_ENOTFOUND && !s->leading)
        return true; /* deliverers believe only the leader */
    if (error == PR_EIO || (error != PR_ENOTFOUND && sched_shard_leaves_it_to_others(s)))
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
    const struct cmd c = {
        .type = CMD_RESULT,
        .result = {.ref = {ref->msg_id, (uint16_t)ref->group, ref->attempt_id}, .next_due_ms = now.wall.ms + AGAIN_MS}};
    if (!sched_withdraw(s->sched, now, ref))
        return;
    if (u->kind == UNREAD_CONTENT)
        set_aside(s, ref->msg_id);
    sched_shard_propose_withheld(s, &u->issue, &c);
}

static void turn(struct shard *s)
{
    struct shard_unread *d = s->unread;
    for (size_t i = 0; i < d->jobs.n; i++) {
        struct unread u = d->jobs.items[i]; /* the core may add more */
        if (u.kind != UNREAD_RECORDS) {
            take_job_back(s, &u);
            continue;
        }
        d->left_out++;
        sched_row_gone(s->sched, sched_shard_now(s), u.issue.row.flow, &u.issue.row.key);
        sched_issue_done(s->sched, sched_shard_now(s), &u.issue.ref, false);
    }
    d->jobs.n = 0;
}

struct tally {
    struct shard *shard;
    bool release;
    size_t n;
};

static void on_quarantined(void *data, uint64_t msg_id, struct pr_slice reason)
{
    struct tally *t = data;
    if (!pr_slice_eq_str(reason, SHARD_DAMAGE_REASON))
        return;
    t->n++;
    if (!t->release)
        return;
    const struct cmd c = {.type = CMD_UNHOLD, .admin = {.msg_id = msg_id, .due_ms = sched_shard_now(t->shard).wall.ms}};
    sched_shard_grant_try(t->shard, msg_id);
    (void)!sched_shard_propose(t->shard, &c, NULL, NULL);
}

void sched_shard_retry_unread(struct shard *s) { s->unread->retry = true; }

/* A sound store tries the held messages once more. Those that are still unreadable are held again. */
static void tell_messages(struct shard *s)
{
    char subject[SUBJECT_LEN];
    (void)snprintf(subject, sizeof subject, "shard %u", s->o.id);
    struct shard_unread *d = s->unread;
    struct tally t = {.shard = s, .release = d->retry || (!d->released && !sched_shard_is_damaged(s))};
    d->retry = false;
    d->released = !sched_shard_is_damaged(s);
    sched_quarantine_each(s->stage, on_quarantined, &t);
    if (t.n + d->left_out > 0 && !t.release)
        pr_problem(s->o.log, PR_PROBLEM_MESSAGE_DAMAGED, pr_slice_str(subject), SHOWN_MS,
                   "Messages cannot be read from the damaged queue and are not sent: %zu are on hold, and %zu cannot "
                   "be listed.",
                   t.n, d->left_out);
}

static void forget(struct shard *s)
{
    pr_free(s->unread->jobs.items);
    *s->unread = (struct shard_unread){0};
}

const struct shard_part sched_shard_unread_part = {
    SHARD_STATE(unread), .fini = forget, .step_down = forget, .second = tell_messages, .turn = turn,
};
