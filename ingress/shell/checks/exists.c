/* exists.c - the conditions unverified_sender and unverified_recipient. Aliases come first, because the next hop is asked about the
 * address that mail would be sent to. */
#include "ingress/shell/checks/restrict.h"
#include "common/table/ask.h"
#include "ingress/shell/worker_internal.h"

static void say(struct restrictions *r, struct pr_slice action)
{
    pr_mail_rewrite_free(r->exists.machine);
    r->exists.machine = NULL;
    pr_access_said(r->run, action);
}

static void on_callout(void *owner)
{
    static const struct mail_callout_answer yes = {.says = MAIL_CALLOUT_YES};
    struct restrictions *r = owner;
    const struct callout_ask *a = &r->exists.callout;
    struct pr_buf action = {0};
    ing_unverified_callout(a->state == CALLOUT_UNKNOWN ? NULL : a->state == CALLOUT_YES ? &yes : &a->answer, r->exists.sender, &action);
    say(r, pr_buf_slice(&action));
    pr_buf_fini(&action);
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

static void advance(struct restrictions *r)
{
    struct exists *e = &r->exists;
    struct mail_rewrite_question q;
    enum mail_rewrite_state state;
    size_t n;
    while ((state = pr_mail_rewrite_next(e->machine, &q)) == MAIL_REWRITE_ASK) {
        e->asking = true;
        e->lookup = pr_table_find(r->x->lookups->tables, q.table, q.key, on_found, r);
        e->asking = false;
        if (e->lookup != 0)
            return;
    }
    const struct pr_slice *results = pr_mail_rewrite_results(e->machine, &n);
    const char *action = ing_unverified_aliases(state, n, e->sender);
    if (action != NULL)
        say(r, pr_slice_str(action));
    else if (ing_callout(r->x->worker->callouts, &e->callout, results[0]) != CALLOUT_WAIT)
        on_callout(r);
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct restrictions *r = data;
    struct exists *e = &r->exists;
    pr_table_tell_rewrite(e->machine, status, value);
    if (e->asking)
        return; /* the loop in advance continues */
    e->lookup = 0;
    advance(r);
}

void ing_exists_ask(void *data, const struct mail_address *a, bool sender)
{
    struct restrictions *r = data;
    struct exists *e = &r->exists;
    if (!ing_unverified_applies(a, r->x->question, r->x->policy->config->ingress.callouts.sender)) {
        say(r, PR_SLICE_LIT("DUNNO"));
        return;
    }
    e->sender = sender;
    e->callout.done = on_callout;
    e->callout.owner = r;
    ing_lookups_rules(r->x->lookups, &e->rules);
    e->machine = pr_mail_rewrite_new(&e->rules, MAIL_REWRITE_RECIPIENT, a->text, true);
    advance(r);
}

void ing_exists_abort(struct restrictions *r)
{
    if (r->exists.machine != NULL)
        pr_table_cancel(r->x->lookups->tables, r->exists.lookup);
    pr_mail_rewrite_free(r->exists.machine);
    r->exists.machine = NULL;
    r->exists.lookup = 0;
    ing_callout_abort(&r->exists.callout);
}
