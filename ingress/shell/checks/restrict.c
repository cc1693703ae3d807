/* restrict.c - the check that applies the restriction lists of the configuration. */
#include "ingress/shell/checks/restrict.h"

#include "common/conf/conditions.h"
#include "ingress/shell/worker_internal.h"

_Static_assert((int)PR_ACCESS_STAGE_NR == (int)ING_STAGE_NR && (int)PR_ACCESS_RCPT == (int)ING_AT_RCPT, "the same stages");

static unsigned list_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    unsigned stages = 0;
    for (unsigned s = 0; s < PR_ACCESS_STAGE_NR; s++)
        for (size_t i = 0; i < config->ingress.restrictions[s].n; i++)
            if (pr_conf_rule_applies(&config->ingress.restrictions[s].rules[i], listener))
                stages |= 1u << s;
    return stages == 0 ? 0 : stages | 1u << ING_AT_MAIL; /* where the orders for a message begin */
}

/* ---- a run ---- */

static void count(const struct check_context *x, const struct pr_conf_rule *rule, enum pr_access_then then)
{
    pr_metric_inc2(x->worker->shared->metrics, IM_RESTRICTIONS, (unsigned)rule->if_, (unsigned)then - 1);
}

static void on_step(void *data, const struct pr_access_step *step)
{
    struct restrictions *r = data;
    const struct check_context *x = r->x;
    pr_access_place(r->stage, step->rule, step->index, r->rule);
    if (step->orders) {
        pr_info(x->worker->shared->log, "restriction_action", PR_U("session", x->client->id), PR_S("client", x->client->addr_text), PR_S("rule", r->rule),
                PR_S("detail", step->detail));
        return;
    }
    count(x, step->rule, step->then);
    const struct mail_address *sender = r->sender.text.ptr == NULL ? NULL : &r->sender;
    pr_warn(x->worker->shared->log, "restriction_warning", PR_U("session", x->client->id), PR_S("client", x->client->addr_text),
            PR_SL("helo", x->question->helo), PR_S("rule", r->rule), PR_S("detail", step->detail),
            PR_SL("from", sender == NULL ? pr_slice("", 0) : sender->text),
            PR_SL("to", x->question->to == NULL ? pr_slice("", 0) : x->question->to->path.text));
}

static enum ing_reason reason_of(enum pr_access_if condition)
{
    if (condition == PR_IF_UNAUTH_DESTINATION || condition == PR_IF_FOREIGN_DESTINATION)
        return ING_WHY_RELAY;
    return condition == PR_IF_UNLISTED_RECIPIENT ? ING_WHY_USER : ING_WHY_POLICY;
}

static void finish(struct restrictions *r)
{
    struct ing_verdict *verdict = &r->x->verdict;
    const struct pr_access_result *res = pr_access_result(r->run);
    bool refuses = res->then == PR_THEN_REJECT || res->then == PR_THEN_DEFER;
    if (!refuses)
        ing_orders_take(r, &res->orders);
    if (res->then == PR_THEN_AUTO)
        return;
    count(r->x, res->rule, res->then);
    if (res->then == PR_THEN_RELAY && pr_conditions[res->rule->if_].from == PR_ACCESS_CONNECT) /* not a backup MX's rule */
        r->x->found.permitted = true;
    verdict->relay = verdict->relay || res->then == PR_THEN_RELAY;
    if (!refuses)
        return;
    pr_access_place(r->stage, res->rule, res->index, r->rule);
    r->reply = (struct mail_reply){res->code, res->enhanced, pr_buf_cstr((struct pr_buf *)(uintptr_t)&res->text)};
    verdict->reply = &r->reply;
    verdict->close = res->code == 521;
    verdict->reason = reason_of(res->rule->if_);
    verdict->rule = pr_slice_str(r->rule);
}

static void on_done(void *data);

/* The envelope sender as an address; the session's question may have it as text only. */
static const struct mail_address *sender_of(struct restrictions *r, const struct ing_question *q)
{
    struct pr_slice rest;
    r->sender = (struct mail_address){.kind = MAIL_ADDRESS_NULL};
    if (r->stage < PR_ACCESS_MAIL)
        return NULL;
    if (q->from != NULL)
        r->sender = q->from->path;
    else if (q->sender.len > 0 && pr_mail_address_parse(q->sender, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8,
                                                        &r->sender, &rest) != 0)
        return NULL;
    return &r->sender;
}

static void stop(struct check_context *x)
{
    struct restrictions *r = x->state;
    ing_delegate_abort(r);
    ing_exists_abort(r);
    ing_greylist_abort(r);
    pr_access_run_free(r->run);
    r->run = NULL;
}

/* Starts the list of r->stage. True: it has ended already. */
static bool start(struct restrictions *r)
{
    static const struct pr_access_ops ops = {.done = on_done, .step = on_step, .ask = ing_delegate_ask,
                                             .exists = ing_exists_ask, .greylist = ing_greylist_ask};
    struct check_context *x = r->x;
    const struct ing_question *q = x->question;
    struct pr_slice login = ing_session_login(x->session);
    struct pr_access_facts facts = {
        .stage = r->stage,
        .listener = x->listener->conf,
        .address = x->client->has_addr ? &x->client->addr : NULL,
        .login = login,
        .helo = q->helo,
        .trusted = x->client->trusted,
        .relays = q->relays && !x->verdict.relay,
        .sender = sender_of(r, q),
        .recipient = q->to == NULL ? NULL : &q->to->path,
        .n_rcpts = q->n_rcpts,
        .only_recipient = q->only_rcpt,
        .mailauth = x->found.mailauth,
        .credential = ing_session_credential(x->session) != NULL,
        .foreign = q->to != NULL && ing_relay_is_foreign(x->policy->relay, &q->to->path, x->found.listed != PR_DOMAIN_FOREIGN),
        .bare_sender = r->stage >= PR_ACCESS_MAIL && r->bare_sender,
        .bare_recipient = q->to != NULL && q->bare,
        .tls = ing_session_tls(x->session),
        .certificate_verified = x->client->certificate_verified,
        .fingerprints = pr_buf_slice(&x->client->fingerprints),
        .name = x->client->name_given ? ing_session_client_name(x->session) : pr_slice("", 0),
        .virtuals = x->policy->virtuals,
    };
    facts.login_mismatch = login.len > 0 && facts.sender != NULL && !ing_login_may_send(x, facts.sender);
    stop(x);
    r->run = pr_access_run_new(x->lookups->access, &facts, &ops, r);
    return pr_access_run_start(r->run);
}

/* A list has ended: goes on with the next ones, up to that of the question. False: one of them waits. */
static bool go_on(struct restrictions *r)
{
    for (finish(r); r->x->verdict.reply == NULL && (int)r->stage < (int)r->x->question->stage; finish(r)) {
        if (++r->stage == PR_ACCESS_MAIL)
            r->judged_by = r->x->lookups->revision;
        if (!start(r))
            return false;
    }
    return true;
}

static void on_done(void *data)
{
    struct restrictions *r = data;
    if (go_on(r))
        r->x->resume(r->x);
}

/* ---- the check ---- */

static bool ask(struct check_context *x)
{
    struct restrictions *r = x->state;
    const struct ing_question *q = x->question;
    /* Refused anyway: the session has only asked because the domain might be in a table. A greylist would make that a deferral. */
    if (q->stage == ING_AT_RCPT && q->relays && !x->verdict.relay && !pr_conf_rules_check_relay(x->policy->config, x->listener->conf))
        return true;
    r->x = x;
    if (q->stage == ING_AT_MAIL)
        ing_delegate_end(r);
    if (q->stage == ING_AT_MAIL)
        r->bare_sender = q->bare;
    r->stage = (enum pr_access_stage)q->stage;
    if (q->stage < ING_AT_MAIL && r->judged_by == 0)
        r->judged_by = x->lookups->revision;
    /* A client that came before a table of the lists for connect or helo changed passes these lists again at its next MAIL. */
    if (q->stage == ING_AT_MAIL && r->judged_by != x->lookups->revision && ing_lookups_judge_clients(x->lookups, x->listener->conf, NULL))
        r->stage = PR_ACCESS_CONNECT;
    return start(r) && go_on(r);
}

static bool commit(struct check_context *x, const struct mail_envelope *envelope)
{
    ing_delegate_end(x->state);
    return ing_orders_commit(x, envelope);
}

static void renew(struct check_context *x)
{
    stop(x); /* what is left of the last question points into the old tables */
    ing_delegate_end(x->state);
    ing_orders_renew(x->state);
}

static void fini(struct check_context *x)
{
    struct restrictions *r = x->state;
    stop(x);
    ing_callout_fini(&r->exists.callout);
    ing_delegate_end(r);
    ing_orders_free(r);
}

const struct check ing_check_restrictions = {.state_size = sizeof(struct restrictions), .stages = list_stages, .ask = ask, .abort = stop,
                                             .commit = commit, .renew = renew, .fini = fini};
