#include "scheduler/shard/mail/shard_untimely.h"

#include "common/base/alloc.h"
#include "scheduler/core/untimely.h"
#include "scheduler/shard/mail/shard_results.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"

enum { UNREAD_AGAIN_MS = 60 * 1000 };

struct untimely_job {
    struct sched_issue issue;
    uint64_t early_ms; /* 0: it is stale */
};

struct shard_untimely {
    SHARD_ARRAY(struct untimely_job) withheld;
};

/* A record that cannot be read is left to the code that sends the job. */
bool sched_shard_untimely_withholds(struct shard *s, const struct sched_issue *issue)
{
    struct qread_msg msg;
    struct mail_envelope e;
    uint64_t now_ms = sched_shard_now(s).wall.ms, due_ms = issue->row.key.due_ms;
    bool due_on_arrival = due_ms <= issue->ref.msg_id >> CMD_ID_TIME_SHIFT;
    if ((due_on_arrival && now_ms < due_ms + UNTIMELY_LATE_MS) ||
        pr_qread_message(s->stage, issue->ref.msg_id, &s->turn, &msg) != 0 ||
        pr_wire_envelope_decode(msg.envelope, &s->turn, &e) != 0 || !pr_mail_kind(e.kind)->retried)
        return false;
    const struct untimely_facts f = {.envelope = &e,
                                     .received_ms = msg.received_ms,
                                     .expiry_ms = msg.expiry_ms,
                                     .due_ms = due_ms,
                                     .now_ms = now_ms,
                                     .usual_lifetime_ms = s->config->queue.lifetime_ms,
                                     .real = sched_shard_agreed_wall(s)};
    uint64_t early_ms = sched_untimely_early_ms(&f);
    if (early_ms == 0 && !sched_untimely_is_stale(&f))
        return false;
    *SHARD_APPEND(s->untimely->withheld) = (struct untimely_job){*issue, early_ms};
    return true;
}

static int expire_recipients(struct shard *s, struct cmd_result *r)
{
    struct pr_qread_group stored;
    struct mail_group g;
    PR_TRY(pr_qread_group(s->stage, r->ref.msg_id, r->ref.group, &s->turn, &stored));
    PR_TRY(pr_qread_group_decode(&stored, &s->turn, &g));
    r->rcpts = pr_arena_alloc(&s->turn, g.n_rcpts * sizeof *r->rcpts);
    for (uint32_t i = 0; i < g.n_rcpts; i++)
        if (g.rcpts[i].status == MAIL_RCPT_PENDING && (stored.rcpts == NULL || !stored.rcpts[i].held))
            r->rcpts[r->n_rcpts++] =
                (struct cmd_rcpt_result){.index = i,
                                         .outcome = MAIL_OUTCOME_PERM,
                                         .enhanced = PR_SLICE_LIT("4.4.7"),
                                         .diagnostic = PR_SLICE_LIT("the message expired during an outage")};
    sched_shard_note_result(s, r, 0, true);
    return 0;
}

/* A result without recipients counts as no attempt, and writes no event. */
static void settle(struct shard *s, const struct untimely_job *job)
{
    const struct sched_ref *ref = &job->issue.ref;
    struct pr_now now = sched_shard_now(s);
    if (!sched_withdraw(s->sched, now, ref))
        return;
    struct cmd c = {.type = CMD_RESULT, .result = {.ref = {ref->msg_id, (uint16_t)ref->group, ref->attempt_id}}};
    if (job->early_ms > 0)
        c.result.next_due_ms = now.wall.ms + job->early_ms;
    else if (expire_recipients(s, &c.result) != 0)
        c.result.next_due_ms = now.wall.ms + UNREAD_AGAIN_MS;
    sched_shard_propose_withheld(s, &job->issue, &c);
}

static void turn(struct shard *s)
{
    for (size_t i = 0; i < s->untimely->withheld.n; i++) {
        const struct untimely_job job = s->untimely->withheld.items[i];
        settle(s, &job);
    }
    s->untimely->withheld.n = 0;
}

static void forget(struct shard *s)
{
    pr_free(s->untimely->withheld.items);
    *s->untimely = (struct shard_untimely){0};
}

const struct shard_part sched_shard_untimely_part = {SHARD_STATE(untimely), .fini = forget, .step_down = forget,
                                                     .turn = turn};
