/* Keeps a reply from deciding a mail that it does not belong to.
 *
 * Replies do not name their commands, so after one surplus reply each later one seems to answer the next command. Only
 * a reply that no other command can get proves that the two sides are in step:
 *   - 354 confirms the envelope. That is why BDAT, which has no such reply, is used for binary content only.
 *   - After BDAT, and after LMTP's replies for several recipients, the host is greeted again. The mail is reported when
 *     the host has answered with its name.
 * If a transaction turns out to be out of step, what its replies decided is withdrawn. */
#include "common/mail/client/client_internal.h"

static uint64_t name_hash(struct pr_slice text)
{
    struct pr_slice rest, line = pr_slice_cut(text, '\n', &rest);
    return pr_hash(pr_slice_cut(line, ' ', &rest), 0);
}

void dlv_step_greeted(struct dlv_client *c, struct pr_slice text) { c->peer_name = name_hash(text); }

void dlv_step_begin(struct txn *t)
{
    t->step = (struct txn_step){.confirming = false};
    for (size_t i = 0; i < t->mail->group->n_rcpts; i++)
        t->step.was_open[i] = dlv_mail_open(t->mail, i);
}

static void withdraw(struct txn *t)
{
    for (size_t i = 0; i < t->mail->group->n_rcpts; i++)
        if (t->step.was_open[i])
            t->mail->results[i] = (struct dlv_result){.in_doubt = t->doubted};
}

static void fail_out_of_step(struct dlv_client *c, enum mail_stage stage, uint16_t code, struct pr_slice text)
{
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, stage, "4.5.0", "");
    v.code = code;
    v.text = text;
    c->spare = c->mails > 0;
    dlv_client_fail(c, DLV_CLOSE_PROTOCOL, &v);
}

void dlv_step_lost(struct dlv_client *c, enum mail_stage stage, uint16_t code, struct pr_slice text)
{
    struct txn *t = front_txn(c);
    /* One more refusal after nothing but refusals changes nothing, whichever of them is the surplus one. */
    if (t->state == TXN_ENVELOPE && (code < 400 || t->accepted > 0))
        withdraw(t);
    fail_out_of_step(c, stage, code, text);
}

/* The line may be noise, or all that the host says to a command. It can be skipped only if no later reply could then be
 * taken for the missing one, so such a host gets one command at a time. */
bool dlv_step_skip_stray(struct dlv_client *c)
{
    enum { STRAYS_MAX = 100 };
    dlv_client_do_without(c, DLV_CAP_PIPELINING);
    if (pipeline_outstanding(&c->p) > (c->said_quit ? 2U : 1U)) {
        c->spare = true;
        return false;
    }
    if (c->o.lmtp && front_txn(c)->state == TXN_DOT && front_txn(c)->accepted > 1) {
        dlv_client_do_without(c, DLV_CAP_SHARED_END);
        return false;
    }
    return ++c->strays <= STRAYS_MAX;
}

bool dlv_step_needs_proof(const struct dlv_client *c, const struct txn *t)
{
    return !t->hollow && (t->plan.bdat || (c->o.lmtp && t->n > 1));
}

void dlv_step_note(struct txn *t, uint16_t code)
{
    t->step.taken |= code < 400;
    t->step.refused |= code >= 400;
}

void dlv_step_confirm(struct dlv_client *c, struct txn *t)
{
    t->step.confirming = true;
    dlv_pipeline_push(c, CMD_CONFIRM, t, 0);
}

void dlv_step_reply(struct dlv_client *c, uint16_t code, struct pr_slice text, bool asked)
{
    struct txn *t = front_txn(c);
    bool not_twice = code >= 500 && code <= 504; /* the host does not take a second greeting */
    if (asked && (not_twice || (code == 250 && name_hash(text) == c->peer_name))) {
        /* A host may forget the login when it is greeted again. */
        c->quitting |= not_twice || c->o.auth != NULL;
        dlv_pipeline_answered(c);
        dlv_txn_finish(c, t, !not_twice);
        return;
    }
    dlv_step_note(t, code);
    if (!t->step.taken || !t->step.refused)
        return;
    withdraw(t);
    dlv_client_do_without(c, t->plan.bdat ? DLV_CAP_CHUNKING : DLV_CAP_SHARED_END);
    fail_out_of_step(c, MAIL_STAGE_BODY, 0, PR_SLICE_LIT("the remote host sent more replies than it was asked for"));
}
