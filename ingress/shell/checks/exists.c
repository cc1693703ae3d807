/* exists.c - does the address in MAIL or RCPT exist? Aliases come first, because the next hop is asked about the address that mail
 * would be sent to. An address with several of them exists. */
#include "ingress/shell/checks/exists.h"

#include "ingress/shell/smtp/connection_internal.h"

static void say(struct connection *c, struct pr_slice action)
{
    pr_mail_rewrite_free(c->exists.machine);
    c->exists.machine = NULL;
    pr_access_said(c->access, action);
}

/* As Postfix has them: 5.1.7 and 4.1.7 are about a sender (RFC 3463). */
static void judge(struct connection *c)
{
    const struct mail_callout_answer *a = &c->callout.answer;
    unsigned detail = c->exists.sender ? 7 : 1;
    struct pr_buf action = {0};
    if (c->callout.state == CALLOUT_YES)
        pr_buf_str(&action, "DUNNO");
    else if (c->callout.state == CALLOUT_NO)
        pr_buf_printf(&action, "550 5.1.%u Undeliverable address: %.*s", detail, PR_SLICE_ARG(a->text));
    else if (c->callout.state == CALLOUT_LATER)
        pr_buf_printf(&action, "450 4.1.%u Unverified address: %.*s", detail, PR_SLICE_ARG(a->text));
    else
        pr_buf_printf(&action, "450 4.1.%u Unverified address: verification is in progress", detail);
    say(c, pr_buf_slice(&action));
    pr_buf_fini(&action);
}

static void on_callout(void *owner) { judge(owner); }

static void ask_hop(struct connection *c, struct pr_slice address)
{
    c->callout.done = on_callout;
    c->callout.owner = c;
    c->callout.negative_ms = 0;
    if (ing_callout(c->worker->callouts, &c->callout, address) != CALLOUT_WAIT)
        judge(c);
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

static void advance(struct connection *c)
{
    struct exists *x = &c->exists;
    struct mail_rewrite_question q;
    enum mail_rewrite_state state;
    size_t n;
    while ((state = pr_mail_rewrite_next(x->machine, &q)) == MAIL_REWRITE_ASK) {
        x->asking = true;
        x->lookup = pr_table_find(c->lookups->tables, q.table, q.key, on_found, c);
        x->asking = false;
        if (x->lookup != 0)
            return;
    }
    const struct pr_slice *results = pr_mail_rewrite_results(x->machine, &n);
    if (state == MAIL_REWRITE_DONE && n == 1)
        ask_hop(c, results[0]);
    else if (state == MAIL_REWRITE_DONE)
        say(c, PR_SLICE_LIT("DUNNO"));
    else if (state == MAIL_REWRITE_UNKNOWN)
        say(c, c->exists.sender ? PR_SLICE_LIT("550 5.1.7 User unknown") : PR_SLICE_LIT("550 5.1.1 User unknown"));
    else
        say(c, PR_SLICE_LIT("451 4.3.0 Address lookup failed, try again later"));
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct connection *c = data;
    struct exists *x = &c->exists;
    if (status == PR_TABLE_FOUND)
        pr_mail_rewrite_found(x->machine, value);
    else if (status == PR_TABLE_NOT_FOUND)
        pr_mail_rewrite_not_found(x->machine);
    else
        pr_mail_rewrite_failed(x->machine, value);
    if (x->asking)
        return; /* the loop in advance continues */
    x->lookup = 0;
    advance(c);
}

/* Another server asks about the sender of our callouts. If we asked something back, both would wait for each other. */
static bool is_about_us(const struct connection *c)
{
    const char *sender = c->policy->config->ingress.callouts.sender;
    return sender != NULL && c->question->to != NULL && pr_slice_ieq_str(c->question->to->path.text, sender);
}

void ing_exists_ask(void *data, const struct mail_address *a, bool sender)
{
    struct connection *c = data;
    c->exists.sender = sender;
    if (a->kind != MAIL_ADDRESS_DOMAIN || is_about_us(c)) { /* or postmaster, or an address literal */
        say(c, PR_SLICE_LIT("DUNNO"));
        return;
    }
    ing_lookups_rules(c->lookups, &c->exists.rules);
    c->exists.machine = pr_mail_rewrite_new(&c->exists.rules, MAIL_REWRITE_RECIPIENT, a->text, true);
    advance(c);
}

void ing_exists_abort(struct connection *c)
{
    if (c->exists.machine != NULL)
        pr_table_cancel(c->lookups->tables, c->exists.lookup);
    pr_mail_rewrite_free(c->exists.machine);
    c->exists.machine = NULL;
    c->exists.lookup = 0;
    ing_callout_abort(&c->callout);
}
