#include "ingress/shell/checks/restrict.h"

#include "common/base/assert.h"
#include "ingress/core/sender.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/checks/delegate.h"
#include "ingress/shell/checks/greylist.h"
#include "ingress/shell/checks/orders.h"
#include "ingress/shell/checks/verify.h"

_Static_assert((int)PR_ACCESS_STAGE_NR == (int)ING_STAGE_NR && (int)PR_ACCESS_RCPT == (int)ING_AT_RCPT, "the same stages");

unsigned ing_restrict_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    unsigned stages = 0;
    for (unsigned s = 0; s < PR_ACCESS_STAGE_NR; s++)
        for (size_t i = 0; i < config->ingress.restrictions[s].n; i++)
            if (pr_conf_rule_applies(&config->ingress.restrictions[s].rules[i], listener))
                stages |= 1u << s;
    return stages == 0 ? 0 : stages | 1u << ING_AT_MAIL; /* where the orders for a message begin */
}

static bool names_table(const struct pr_conf_rule *r, const char *table)
{
    return r->table != NULL && (table == NULL || strcmp(r->table, table) == 0);
}

/* Classes may refer to others, so all of them count. */
static bool classes_ask(const struct pr_config *config, const char *table)
{
    const struct pr_conf_rules *list = &config->ingress.restrictions[PR_ACCESS_CLASSES];
    bool any = false;
    for (size_t i = 0; i < list->n; i++)
        any = any || names_table(&list->rules[i], table);
    return any;
}

/* Does the client's own part of the dialogue depend on a table? */
static bool asks_table(const struct pr_config *config, const struct pr_conf_listener *listener, const char *table)
{
    for (unsigned s = PR_ACCESS_CONNECT; s <= PR_ACCESS_HELO; s++)
        for (size_t i = 0; i < config->ingress.restrictions[s].n; i++) {
            const struct pr_conf_rule *r = &config->ingress.restrictions[s].rules[i];
            if ((names_table(r, table) || (r->if_ == PR_IF_CLASS && classes_ask(config, table))) && (listener == NULL || pr_conf_rule_applies(r, listener)))
                return true;
        }
    return false;
}

bool ing_restrict_judges_clients(const struct pr_config *config, const char *table) { return asks_table(config, NULL, table); }

unsigned ing_restrict_again_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    return asks_table(config, listener, NULL) ? 1u << ING_AT_MAIL : 0;
}

/* ---- a run ---- */

static void name_rule(struct connection *c, const struct pr_conf_rule *rule, size_t index)
{
    pr_access_place(c->access_stage, rule, index, c->access_rule);
}

static void count(const struct connection *c, const struct pr_conf_rule *rule, enum pr_access_then then)
{
    pr_metric_inc2(c->worker->shared->metrics, IM_RESTRICTIONS, (unsigned)rule->if_, (unsigned)then - 1);
}

static void on_step(void *data, const struct pr_access_step *step)
{
    struct connection *c = data;
    name_rule(c, step->rule, step->index);
    if (step->orders) {
        pr_info(c->worker->shared->log, "restriction_action", PR_U("session", c->id), PR_S("client", c->addr_text), PR_S("rule", c->access_rule),
                PR_S("detail", step->detail));
        return;
    }
    count(c, step->rule, step->then);
    const struct mail_address *sender = c->access_sender.text.ptr == NULL ? NULL : &c->access_sender;
    pr_warn(c->worker->shared->log, "restriction_warning", PR_U("session", c->id), PR_S("client", c->addr_text),
            PR_SL("helo", c->question->helo), PR_S("rule", c->access_rule), PR_S("detail", step->detail),
            PR_SL("from", sender == NULL ? pr_slice("", 0) : sender->text),
            PR_SL("to", c->question->to == NULL ? pr_slice("", 0) : c->question->to->path.text));
}

static enum check_answer finish(struct connection *c, struct ing_verdict *verdict)
{
    const struct pr_access_result *res = pr_access_result(c->access);
    bool refuses = res->then == PR_THEN_REJECT || res->then == PR_THEN_DEFER;
    if (!refuses)
        ing_orders_take(c, c->access_stage, &res->orders, verdict);
    if (res->then == PR_THEN_AUTO)
        return ING_CHECK_ACCEPT;
    count(c, res->rule, res->then);
    verdict->relay = verdict->relay || res->then == PR_THEN_RELAY;
    if (!refuses)
        return ING_CHECK_ACCEPT;
    name_rule(c, res->rule, res->index);
    c->access_reply = (struct mail_reply){res->code, res->enhanced, pr_buf_cstr((struct pr_buf *)(uintptr_t)&res->text)};
    verdict->reply = &c->access_reply;
    verdict->close = res->code == 521;
    verdict->reason = res->rule->if_ == PR_IF_UNAUTH_DESTINATION ? ING_WHY_RELAY : ING_WHY_POLICY;
    verdict->rule = pr_slice_str(c->access_rule);
    return ING_CHECK_REFUSE;
}

static void on_done(void *data)
{
    struct connection *c = data;
    ing_checks_go_on(c, finish(c, &c->verdict));
}

/* The envelope sender as an address; the session's question may have it as text only. */
static const struct mail_address *sender_of(struct connection *c, const struct ing_question *q)
{
    struct pr_slice rest;
    c->access_sender = (struct mail_address){.kind = MAIL_ADDRESS_NULL};
    if (c->access_stage < PR_ACCESS_MAIL)
        return NULL;
    if (q->from != NULL)
        c->access_sender = q->from->path;
    else if (q->sender.len > 0 && pr_mail_address_parse(q->sender, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8,
                                                        &c->access_sender, &rest) != 0)
        return NULL;
    return &c->access_sender;
}

/* stage: that of the question, or an earlier one. */
static enum check_answer ask_list(struct connection *c, const struct ing_question *q, enum pr_access_stage stage, struct ing_verdict *verdict)
{
    static const struct pr_access_ops ops = {.done = on_done, .step = on_step, .ask = ing_delegate_ask,
                                             .exists = ing_exists_ask, .greylist = ing_greylist_ask};
    const struct pr_config *config = c->policy->config;
    struct pr_slice login = ing_session_login(c->session);
    c->access_stage = stage;
    struct pr_access_facts facts = {
        .stage = stage,
        .listener = c->listener->conf,
        .address = c->has_addr ? &c->addr : NULL,
        .login = login,
        .helo = q->helo,
        .trusted = c->trusted,
        .relays = q->relays && !verdict->relay,
        .sender = sender_of(c, q),
        .recipient = q->to == NULL ? NULL : &q->to->path,
        .n_rcpts = q->n_rcpts,
        .mailauth = q->stage == ING_AT_EOD ? ing_verify_results(c->verify) : NULL,
    };
    const struct pr_conf_login *l = login.len == 0 ? NULL : pr_config_login(config, login);
    facts.login_mismatch = login.len > 0 && facts.sender != NULL &&
                           !ing_sender_allowed(facts.sender, login, l == NULL ? NULL : l->senders, l == NULL ? 0 : l->n_senders,
                                               config->rewrite.recipient_delimiter);
    ing_restrict_abort(c);
    c->access = pr_access_run_new(c->lookups->access, &facts, &ops, c);
    return pr_access_run_start(c->access) ? finish(c, verdict) : ING_CHECK_WAIT;
}

enum check_answer ing_restrict_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    /* Refused anyway: the session has only asked because the domain might be in a table. A greylist would make that a deferral. */
    if (q->stage == ING_AT_RCPT && q->relays && !verdict->relay && !pr_conf_rules_check_relay(c->policy->config, c->listener->conf))
        return ING_CHECK_ACCEPT;
    return ask_list(c, q, (enum pr_access_stage)q->stage, verdict);
}

enum check_answer ing_restrict_ask_connect_again(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    return c->judged_by == c->lookups->revision ? ING_CHECK_ACCEPT : ask_list(c, q, PR_ACCESS_CONNECT, verdict);
}

enum check_answer ing_restrict_ask_helo_again(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    return c->judged_by == c->lookups->revision ? ING_CHECK_ACCEPT : ask_list(c, q, PR_ACCESS_HELO, verdict);
}

enum check_answer ing_restrict_passed_again(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    (void)q;
    (void)verdict;
    c->judged_by = c->lookups->revision;
    return ING_CHECK_ACCEPT;
}

void ing_restrict_abort(struct connection *c)
{
    ing_delegate_abort(c);
    ing_exists_abort(c);
    ing_greylist_abort(c);
    pr_access_run_free(c->access);
    c->access = NULL;
}
