/* rewriting.c - the check that replaces addresses: canonical forms at MAIL, SRS, canonical forms and aliases at RCPT. Our own return
 * paths and complaint addresses stay as they are.
 * common/mail/rewrite/rewrite.c decides about an address; this file looks its questions up in the tables.
 *
 * Aliases are resolved at RCPT and not at the end of data, because there each recipient has its own reply: an unknown
 * user is refused, and one whose table is down gets a temporary failure, without affecting the others and before any
 * content is sent. */
#include "common/conf/delivery/local.h"
#include "common/conf/feedback.h"
#include "common/mailauth/srs.h"
#include "common/sys/clock.h"
#include "common/table/ask.h"
#include "ingress/core/import.h"
#include "ingress/shell/stages/stages.h"
#include "ingress/shell/worker_internal.h"

struct rewriting {
    struct mail_rewrite_rules rules;
    struct mail_rewrite *machine; /* of the latest question, whose verdict points into it; or NULL */
    uint64_t lookup;              /* look-up under way; 0: none */
    bool asking;                  /* inside pr_table_find */
    bool reversed;                /* the machine began with the original of an SRS address */
    bool reports;  /* a recipient of the transaction is a return path or complaint address of ours (upload_heard.c) */
};

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    struct mail_rewrite_rules rules;
    bool senders = !listener->filtered || listener->kind == PR_LISTENER_IMPORT;
    pr_config_rewrite_rules(config, &rules);
    return (pr_mail_rewrite_needed(&rules, MAIL_REWRITE_SENDER) && senders ? 1u << ING_AT_MAIL : 0) |
           (pr_mail_rewrite_needed(&rules, MAIL_REWRITE_RECIPIENT) || config->dkim.forwarding.srs.domain != NULL || config->feedback.n_keys > 0
                ? 1u << ING_AT_RCPT
                : 0);
}

static void clear(struct check_context *x)
{
    struct rewriting *r = x->state;
    pr_mail_rewrite_free(r->machine);
    r->machine = NULL;
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

/* Runs until the machine has ended. False: a table answers later. */
static bool advance(struct check_context *x)
{
    struct ing_verdict *verdict = &x->verdict;
    struct rewriting *r = x->state;
    struct mail_rewrite_question q;
    enum mail_rewrite_state state;
    while ((state = pr_mail_rewrite_next(r->machine, &q)) == MAIL_REWRITE_ASK) {
        r->asking = true;
        r->lookup = pr_table_find(x->lookups->tables, q.table, q.key, on_found, x);
        r->asking = false;
        if (r->lookup != 0)
            return false;
    }
    ing_verdict_aliases(verdict, state);
    if (state != MAIL_REWRITE_DONE && state != MAIL_REWRITE_UNKNOWN)
        pr_warn(x->worker->shared->log, "rewrite_failed", PR_U("session", x->client->id), PR_SL("error", pr_mail_rewrite_why(r->machine)));
    if (state != MAIL_REWRITE_DONE)
        return true;
    if (pr_mail_rewrite_warning(r->machine).len > 0)
        pr_warn(x->worker->shared->log, "rewrite_partly", PR_U("session", x->client->id),
                PR_SL("error", pr_mail_rewrite_warning(r->machine)));
    if (r->reversed || pr_mail_rewrite_changed(r->machine))
        verdict->mailboxes = pr_mail_rewrite_results(r->machine, &verdict->n_mailboxes);
    verdict->owners = pr_mail_rewrite_owners(r->machine);
    struct verp_name name;
    for (size_t i = 0; i < verdict->n_mailboxes && x->question->stage == ING_AT_RCPT && !r->reports; i++)
        r->reports = pr_config_feedback_address(x->policy->config, verdict->mailboxes[i], pr_clock_now().wall, &name) != PR_FEEDBACK_NONE;
    return true;
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct check_context *x = data;
    struct rewriting *r = x->state;
    pr_table_tell_rewrite(r->machine, status, value);
    if (r->asking)
        return; /* the loop in advance continues */
    r->lookup = 0;
    if (advance(x))
        x->resume(x);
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

static bool take_report(struct check_context *x, const struct mail_address *a, enum pr_feedback_address is)
{
    struct ing_verdict *verdict = &x->verdict;
    static const struct mail_reply forged = {550, "5.1.1", "This return path is not valid"}, old = {550, "5.1.1", "This return path has expired"};
    if (is == PR_FEEDBACK_FORGED || is == PR_FEEDBACK_OLD) {
        pr_metric_inc1(x->worker->shared->metrics, IM_FEEDBACK, is == PR_FEEDBACK_OLD ? IM_FEEDBACK_EXPIRED : IM_FEEDBACK_FORGED);
        verdict->rule = PR_SLICE_LIT("feedback");
        verdict->reply = is == PR_FEEDBACK_OLD ? &old : &forged;
        verdict->reason = ING_WHY_USER;
        return true;
    }
    ((struct rewriting *)x->state)->reports = true;
    verdict->mailboxes = &a->text; /* as for an alias, later checks do not ask whether it exists */
    verdict->n_mailboxes = 1;
    return true;
}

/* Has the server that the message is imported from applied canonical maps and virtual aliases? */
static bool is_expanded(const struct check_context *x)
{
    struct pr_arena arena = {0};
    struct mail_import stated;
    const struct mail_import *m = ing_session_import(x->session);
    if (x->listener->conf->kind != PR_LISTENER_IMPORT)
        return false;
    if (m != NULL)
        return !m->is[MAIL_IMPORT_UNEXPANDED];
    bool is_new = pr_mail_import_parse(x->question->from->import, &arena, &stated) && stated.is[MAIL_IMPORT_NEW];
    pr_arena_fini(&arena);
    return !is_new;
}

static bool is_member(const struct check_context *x)
{
    return x->listener->conf == x->policy->config->ingress.forward &&
           pr_slice_eq_str(ing_session_helo(x->session), PR_MEMBERS_HELO);
}

static bool ask(struct check_context *x)
{
    const struct ing_question *q = x->question;
    struct rewriting *r = x->state;
    bool sender = q->stage == ING_AT_MAIL;
    const struct mail_address *a = sender ? &q->from->path : &q->to->path;
    const struct ing_options *o = &x->listener->options;
    struct pr_buf text = {NULL, 0, 0};
    clear(x);
    if (a->kind == MAIL_ADDRESS_NULL || (sender && is_expanded(x)) || is_member(x))
        return true;
    struct verp_name name;
    enum pr_feedback_address is = sender ? PR_FEEDBACK_NONE : pr_config_feedback_address(x->policy->config, a->text, pr_clock_now().wall, &name);
    if (q->n_rcpts == 0)
        r->reports = false;
    if (is != PR_FEEDBACK_NONE)
        return take_report(x, a, is);
    ing_lookups_rules(x->lookups, &r->rules);
    r->rules.expanded = is_expanded(x);
    if (!sender && !reverse(x->policy->config, a, &text, &x->verdict)) {
        pr_buf_fini(&text);
        return true;
    }
    r->reversed = text.len > 0;
    if (text.len == 0)
        pr_buf_add(&text, a->text);
    if (a->kind == MAIL_ADDRESS_LOCAL) {
        pr_buf_char(&text, '@');
        pr_buf_add(&text, o->postmaster_domain.len > 0 ? o->postmaster_domain : o->hostname);
    }
    r->machine = pr_mail_rewrite_new(&r->rules, sender ? MAIL_REWRITE_SENDER : MAIL_REWRITE_RECIPIENT,
                                               pr_buf_slice(&text), q->smtputf8);
    pr_buf_fini(&text);
    return advance(x);
}

static void stop(struct check_context *x)
{
    struct rewriting *r = x->state;
    pr_table_cancel(x->lookups->tables, r->lookup);
    r->lookup = 0;
}

static bool open_content(struct check_context *x, bool own_report)
{
    (void)own_report;
    return !((struct rewriting *)x->state)->reports || ing_upload_hear(x->upload, x->lookups);
}

const struct check ing_check_rewriting = {
    .imported_too = true,
    .state_size = sizeof(struct rewriting), .stages = stages, .ask = ask, .abort = stop, .open = open_content, .fini = clear};
