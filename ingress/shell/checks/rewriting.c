/* rewriting.c - the check that replaces addresses: canonical forms at MAIL, SRS, canonical forms and aliases at RCPT. Our own return
 * paths and complaint addresses stay as they are.
 * common/mail/rewrite/rewrite.c decides about an address; this file looks its questions up in the tables.
 *
 * Aliases are resolved at RCPT and not at the end of data, because there each recipient has its own reply: an unknown
 * user is refused, and one whose table is down gets a temporary failure, without affecting the others and before any
 * content is sent. */
#include "ingress/shell/checks/rewriting.h"

#include "common/conf/feedback.h"
#include "common/mailauth/srs.h"
#include "common/sys/clock.h"
#include "ingress/shell/smtp/connection_internal.h"

unsigned ing_rewriting_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    struct mail_rewrite_rules rules;
    (void)listener;
    pr_config_rewrite_rules(config, &rules);
    return (pr_mail_rewrite_needed(&rules, MAIL_REWRITE_SENDER) ? 1u << ING_AT_MAIL : 0) |
           (pr_mail_rewrite_needed(&rules, MAIL_REWRITE_RECIPIENT) || config->dkim.forwarding.srs.domain != NULL || config->feedback.n_keys > 0
                ? 1u << ING_AT_RCPT
                : 0);
}

void ing_rewriting_clear(struct rewriting *r)
{
    pr_mail_rewrite_free(r->machine);
    r->machine = NULL;
}

static enum check_answer rewriting_refuse(struct connection *c, enum mail_rewrite_state state,
                                          struct ing_verdict *verdict)
{
    static const struct mail_reply unknown = {550, "5.1.1", "User unknown"},
                                   failed = {451, "4.3.0", "Address lookup failed, try again later"},
                                   broken = {451, "4.3.5", "The aliases of this address are broken, try again later"};
    verdict->rule = PR_SLICE_LIT("rewrite");
    verdict->reply = state == MAIL_REWRITE_UNKNOWN ? &unknown : state == MAIL_REWRITE_FAILED ? &failed : &broken;
    verdict->reason = state == MAIL_REWRITE_UNKNOWN ? ING_WHY_USER : ING_WHY_LOOKUP;
    if (state != MAIL_REWRITE_UNKNOWN)
        pr_warn(c->worker->shared->log, "rewrite_failed", PR_U("session", c->id),
                PR_SL("error", pr_mail_rewrite_why(c->rewriting.machine)));
    return ING_CHECK_REFUSE;
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

/* Runs until the machine has ended, or a table answers later. */
static enum check_answer advance(struct connection *c, struct ing_verdict *verdict)
{
    struct rewriting *r = &c->rewriting;
    struct mail_rewrite_question q;
    enum mail_rewrite_state state;
    while ((state = pr_mail_rewrite_next(r->machine, &q)) == MAIL_REWRITE_ASK) {
        r->asking = true;
        r->lookup = pr_table_find(c->lookups->tables, q.table, q.key, on_found, c);
        r->asking = false;
        if (r->lookup != 0)
            return ING_CHECK_WAIT;
    }
    if (state != MAIL_REWRITE_DONE)
        return rewriting_refuse(c, state, verdict);
    if (pr_mail_rewrite_warning(r->machine).len > 0)
        pr_warn(c->worker->shared->log, "rewrite_partly", PR_U("session", c->id),
                PR_SL("error", pr_mail_rewrite_warning(r->machine)));
    if (r->reversed || pr_mail_rewrite_changed(r->machine))
        verdict->mailboxes = pr_mail_rewrite_results(r->machine, &verdict->n_mailboxes);
    struct verp_name name;
    for (size_t i = 0; i < verdict->n_mailboxes && c->question->stage == ING_AT_RCPT && !r->reports; i++)
        r->reports = pr_config_feedback_address(c->policy->config, verdict->mailboxes[i], pr_clock_now().wall, &name) != PR_FEEDBACK_NONE;
    return ING_CHECK_ACCEPT;
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct connection *c = data;
    struct rewriting *r = &c->rewriting;
    if (status == PR_TABLE_FOUND)
        pr_mail_rewrite_found(r->machine, value);
    else if (status == PR_TABLE_NOT_FOUND)
        pr_mail_rewrite_not_found(r->machine);
    else
        pr_mail_rewrite_failed(r->machine, value);
    if (r->asking)
        return; /* the loop in advance continues */
    r->lookup = 0;
    enum check_answer answer = advance(c, &c->verdict);
    if (answer != ING_CHECK_WAIT)
        ing_checks_go_on(c, answer);
}

/* Appends the original sender if the recipient is an SRS address of ours. False: it is refused. */
static bool reverse(const struct pr_config *c, const struct mail_address *a, struct pr_buf *out, struct ing_verdict *verdict)
{
    static const struct mail_reply forged = {550, "5.1.1", "This SRS address is not valid"},
                                   old = {550, "5.1.1", "This SRS address has expired"};
    const struct pr_conf_forwarding *f = &c->dkim.forwarding;
    struct srs_rules rules = {pr_slice_str(f->srs.domain), pr_slice_str(f->srs.secret), pr_slice_str(f->srs.old_secret),
                              f->srs.hash_length, f->srs.max_age_ms};
    enum srs_result result = f->srs.domain == NULL ? SRS_OTHER : pr_srs_reverse(&rules, a, pr_clock_now().wall, out);
    if (result == SRS_OTHER || result == SRS_OK)
        return true;
    verdict->rule = PR_SLICE_LIT("srs");
    verdict->reply = result == SRS_OLD ? &old : &forged;
    verdict->reason = ING_WHY_USER;
    return false;
}

static enum check_answer take_report(struct connection *c, const struct mail_address *a, enum pr_feedback_address is, struct ing_verdict *verdict)
{
    static const struct mail_reply forged = {550, "5.1.1", "This return path is not valid"}, old = {550, "5.1.1", "This return path has expired"};
    if (is == PR_FEEDBACK_FORGED || is == PR_FEEDBACK_OLD) {
        pr_metric_inc1(c->worker->shared->metrics, IM_FEEDBACK, is == PR_FEEDBACK_OLD ? IM_FEEDBACK_EXPIRED : IM_FEEDBACK_FORGED);
        verdict->rule = PR_SLICE_LIT("feedback");
        verdict->reply = is == PR_FEEDBACK_OLD ? &old : &forged;
        verdict->reason = ING_WHY_USER;
        return ING_CHECK_REFUSE;
    }
    c->rewriting.reports = true;
    verdict->mailboxes = &a->text; /* as for an alias, later checks do not ask whether it exists */
    verdict->n_mailboxes = 1;
    return ING_CHECK_ACCEPT;
}

enum check_answer ing_rewriting_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    bool sender = q->stage == ING_AT_MAIL;
    const struct mail_address *a = sender ? &q->from->path : &q->to->path;
    const struct ing_options *o = &c->listener->options;
    struct mail_rewrite_rules *rules = &c->rewriting.rules;
    struct pr_buf text = {NULL, 0, 0};
    ing_rewriting_clear(&c->rewriting);
    if (a->kind == MAIL_ADDRESS_NULL)
        return ING_CHECK_ACCEPT;
    struct verp_name name;
    enum pr_feedback_address is = sender ? PR_FEEDBACK_NONE : pr_config_feedback_address(c->policy->config, a->text, pr_clock_now().wall, &name);
    if (q->n_rcpts == 0)
        c->rewriting.reports = false;
    if (is != PR_FEEDBACK_NONE)
        return take_report(c, a, is, verdict);
    ing_lookups_rules(c->lookups, rules);
    if (!sender && !reverse(c->policy->config, a, &text, verdict)) {
        pr_buf_fini(&text);
        return ING_CHECK_REFUSE;
    }
    c->rewriting.reversed = text.len > 0;
    if (text.len == 0)
        pr_buf_add(&text, a->text);
    if (a->kind == MAIL_ADDRESS_LOCAL) {
        pr_buf_char(&text, '@');
        pr_buf_add(&text, o->postmaster_domain.len > 0 ? o->postmaster_domain : o->hostname);
    }
    c->rewriting.machine = pr_mail_rewrite_new(rules, sender ? MAIL_REWRITE_SENDER : MAIL_REWRITE_RECIPIENT,
                                               pr_buf_slice(&text), q->smtputf8);
    pr_buf_fini(&text);
    return advance(c, verdict);
}

void ing_rewriting_abort(struct connection *c)
{
    pr_table_cancel(c->lookups->tables, c->rewriting.lookup);
    c->rewriting.lookup = 0;
}
