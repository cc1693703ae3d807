#include "ingress/shell/checks/checks.h"

#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "ingress/core/refusals.h"
#include "ingress/core/sender.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/checks/hosted_check.h"
#include "ingress/shell/milter/milter_check.h"
#include "ingress/shell/checks/rates.h"
#include "ingress/shell/checks/restrict.h"
#include "ingress/shell/smtp/screen.h"
#include "ingress/shell/checks/suppressed_check.h"
#include "ingress/shell/checks/verify.h"
#include "ingress/shell/deliverability/sender_check.h"

/* ---- senders: which ones a login may use ---- */

static unsigned sender_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)config;
    return pr_conf_listener_auth(listener) != PR_LISTENER_AUTH_OFF ? 1u << ING_AT_MAIL : 0;
}

static enum check_answer ask_sender(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    static const struct mail_reply not_yours = {553, "5.7.1", "Your login may not use this sender address"};
    const struct pr_config *config = c->policy->config;
    struct pr_slice login = ing_session_login(c->session);
    c->sender_is_own = false;
    if (login.len == 0)
        return ING_CHECK_ACCEPT;
    const struct pr_conf_login *l = pr_config_login(config, login);
    c->sender_is_own = ing_sender_allowed(&q->from->path, login, l == NULL ? NULL : l->senders, l == NULL ? 0 : l->n_senders,
                                          config->rewrite.recipient_delimiter);
    if (c->sender_is_own || config->ingress.auth.sender_login == PR_SENDER_LOGIN_OFF)
        return ING_CHECK_ACCEPT;
    if (config->ingress.auth.sender_login == PR_SENDER_LOGIN_REJECT) {
        verdict->reply = &not_yours;
        verdict->reason = ING_WHY_POLICY;
        verdict->rule = PR_SLICE_LIT("sender_login");
        return ING_CHECK_REFUSE;
    }
    pr_warn(c->worker->shared->log, "sender_login_mismatch", PR_U("session", c->id), PR_S("client", c->addr_text),
            PR_SL("login", login), PR_SL("from", q->from->path.text));
    return ING_CHECK_ACCEPT;
}

/* ---- messages that made the process fail: refused for a time, so that others get through ---- */

static unsigned harmful_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)config;
    (void)listener;
    return 1u << ING_AT_RCPT;
}

/* Recognises a transaction by client, sender and first recipient. After an hour it may try again. */
static enum check_answer ask_harmful(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    enum { WORK_TRANSACTION = 1, CHANCE_MS = 60 * 60 * 1000 };
    static const struct mail_reply put_off = {451, "4.3.0", "This message made our server fail and is deferred until the fault is fixed"};
    struct in_hand *in_hand = c->worker->shared->in_hand;
    if (q->n_rcpts > 0)
        return ING_CHECK_ACCEPT;
    c->work = (struct in_hand_work){WORK_TRANSACTION, pr_hash(q->sender, pr_hash(pr_slice_str(c->addr_text), WORK_TRANSACTION)),
                                    pr_hash(q->to->path.text, WORK_TRANSACTION)};
    if (!pr_in_hand_harmful(in_hand, c->work))
        return ING_CHECK_ACCEPT;
    if (pr_clock_now().mono.ms - c->worker->shared->started.ms > CHANCE_MS) {
        pr_in_hand_forgive(in_hand, c->work);
        return ING_CHECK_ACCEPT;
    }
    pr_error(c->worker->shared->log, "message_put_off", PR_S("client", c->addr_text), PR_SL("from", q->sender),
             PR_SL("to", q->to->path.text), PR_S("hint", "the ingress ended each time it took this message; please report it"));
    verdict->reply = &put_off;
    verdict->reason = ING_WHY_UNAVAILABLE;
    return ING_CHECK_REFUSE;
}

/* ---- times: an older queue node would send the message at once ---- */

static unsigned timing_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)listener;
    return config->queue.timing.future_release || config->queue.timing.deliver_by ? 1u << ING_AT_MAIL : 0;
}

static enum check_answer ask_timing(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    const struct mail_timing_wish *w = &q->from->timing;
    if ((w->hold_for_s == 0 && w->hold_until.ms == 0 && w->by_mode == MAIL_BY_NONE) || ing_spool_keeps_times(c->worker->spool))
        return ING_CHECK_ACCEPT;
    verdict->reply = &ing_refusals[ING_R_UNAVAILABLE].reply;
    verdict->reason = ING_WHY_UNAVAILABLE;
    return ING_CHECK_REFUSE;
}

/* ---- all checks, in the order in which they are asked ---- */

static const struct check checks[] = {
    {.filtered_too = true, .stages = harmful_stages, .ask = ask_harmful},
    {.filtered_too = true, .stages = timing_stages, .ask = ask_timing},
    {.stages = ing_screen_stages, .ask = ing_screen_ask},
    {.stages = ing_rates_stages, .ask = ing_rates_ask, .abort = ing_rates_abort},
    /* Before all that treat strangers' domains differently. */
    {.stages = ing_hosted_stages, .ask = ing_hosted_ask_given, .abort = ing_hosted_abort_check},
    /* Before the restriction lists, which may ask for its results. */
    {.stages = ing_verify_stages, .ask = ing_verify_ask, .abort = ing_verify_abort},
    {.stages = ing_restrict_again_stages, .ask = ing_restrict_ask_connect_again, .abort = ing_restrict_abort},
    {.stages = ing_restrict_again_stages, .ask = ing_restrict_ask_helo_again, .abort = ing_restrict_abort},
    {.stages = ing_restrict_again_stages, .ask = ing_restrict_passed_again},
    {.stages = ing_restrict_stages, .ask = ing_restrict_ask, .abort = ing_restrict_abort},
    {.stages = sender_stages, .ask = ask_sender},
    /* After the ones above, which must see the address that the client gave. */
    {.stages = ing_rewriting_stages, .ask = ing_rewriting_ask, .abort = ing_rewriting_abort},
    {.stages = ing_hosted_stages, .ask = ing_hosted_ask_results, .abort = ing_hosted_abort_check},
    {.stages = ing_dead_end_stages, .ask = ing_dead_end_ask, .abort = ing_dead_end_abort},
    {.stages = ing_recipients_stages, .ask = ing_recipients_ask, .abort = ing_recipients_abort},
    {.stages = ing_sender_check_stages, .ask = ing_sender_check_ask, .abort = ing_sender_check_abort},
    {.stages = ing_suppressed_stages, .ask = ing_suppressed_check, .abort = ing_suppressed_abort},
    /* After these, so that refused recipients do not count. */
    {.stages = ing_rates_stages_rcpt, .ask = ing_rates_ask, .abort = ing_rates_abort},
    /* They hear only of what all others accept. */
    {.stages = ing_milter_stages, .ask = ing_milter_ask, .abort = ing_milter_abort},
};

_Static_assert(PR_ARRAY_LEN(checks) <= ING_CHECKS_MAX, "a listener has the stages of each check");

unsigned ing_checks_stages(const struct pr_config *config, const struct pr_conf_listener *listener, unsigned ret_each[ING_CHECKS_MAX])
{
    unsigned all = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(checks); i++) {
        ret_each[i] = listener->filtered && !checks[i].filtered_too ? 0 : checks[i].stages(config, listener);
        all |= ret_each[i];
    }
    return all;
}

/* Asks the checks from c->check on; false: one of them will answer later. */
static bool run(struct connection *c)
{
    unsigned stage = c->question->command.len > 0 ? (unsigned)ING_ASKS_UNKNOWN : 1u << c->question->stage;
    for (; c->check < PR_ARRAY_LEN(checks); c->check++) {
        if ((c->listener->check_stages[c->check] & stage) == 0)
            continue;
        enum check_answer answer = checks[c->check].ask(c, c->question, &c->verdict);
        pr_assert(answer != ING_CHECK_REFUSE || c->verdict.reply != NULL);
        if (answer != ING_CHECK_ACCEPT)
            return answer == ING_CHECK_REFUSE;
    }
    if (c->verdict.hold.len > 0 && !ing_spool_can_hold(c->worker->spool)) {
        c->verdict.reply = &ing_refusals[ING_R_UNAVAILABLE].reply;
        c->verdict.reason = ING_WHY_UNAVAILABLE;
    }
    return true;
}

const struct ing_verdict *ing_checks_ask(void *data, const struct ing_question *question)
{
    struct connection *c = data;
    c->question = question;
    c->verdict = (struct ing_verdict){.reply = NULL};
    c->check = 0;
    return run(c) ? &c->verdict : NULL;
}

void ing_checks_go_on(struct connection *c, enum check_answer answer)
{
    pr_assert(answer != ING_CHECK_WAIT && (answer == ING_CHECK_REFUSE) == (c->verdict.reply != NULL));
    if (answer == ING_CHECK_ACCEPT) {
        c->check++;
        if (!run(c))
            return;
    }
    ing_connection_step(c, (struct ing_event){.kind = ING_EV_VERDICT, .verdict = &c->verdict});
}

void ing_checks_abort(void *data)
{
    struct connection *c = data;
    checks[c->check].abort(c);
}
