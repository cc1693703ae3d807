/* hosted_check.c - at RCPT: is the domain that the client gave one of ingress.hosted? Then it is no relaying. And after the aliases: are
 * those of the results, whose mail then takes the way of hosted domains? */
#include "ingress/shell/checks/hosted_check.h"

#include "ingress/shell/smtp/connection_internal.h"

unsigned ing_hosted_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)listener;
    return config->ingress.hosted.n_tables > 0 ? 1u << ING_AT_MAIL | 1u << ING_AT_RCPT : 0;
}

static enum known_state find(struct connection *c, const struct mail_address *a, void (*done)(void *data))
{
    return ing_hosted_find(&c->hosted, c->policy->config, c->policy->relay, c->lookups->tables, a, done, c);
}

static enum check_answer answer(enum known_state state, struct ing_verdict *verdict)
{
    static const struct mail_reply failed = {451, "4.3.0", "Address lookup failed, try again later"};
    if (state == KNOWN_SOUGHT)
        return ING_CHECK_WAIT;
    if (state != KNOWN_FAILED)
        return ING_CHECK_ACCEPT;
    verdict->rule = PR_SLICE_LIT("hosted");
    verdict->reply = &failed;
    verdict->reason = ING_WHY_LOOKUP;
    return ING_CHECK_REFUSE;
}

static void go_on(struct connection *c, enum check_answer answer)
{
    if (answer != ING_CHECK_WAIT) /* for another domain */
        ing_checks_go_on(c, answer);
}

static void on_given(void *data)
{
    struct connection *c = data;
    go_on(c, ing_hosted_ask_given(c, c->question, &c->verdict));
}

enum check_answer ing_hosted_ask_given(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    if (q->stage == ING_AT_MAIL) {
        ing_hosted_clear(&c->hosted);
        return ING_CHECK_ACCEPT;
    }
    enum known_state state = find(c, &q->to->path, on_given);
    verdict->relay = verdict->relay || state == KNOWN_YES;
    return answer(state, verdict);
}

static void on_results(void *data)
{
    struct connection *c = data;
    go_on(c, ing_hosted_ask_results(c, c->question, &c->verdict));
}

enum check_answer ing_hosted_ask_results(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    struct mail_address a;
    struct pr_slice rest;
    enum known_state state = KNOWN_NO;
    for (size_t i = 0; q->stage == ING_AT_RCPT && i < verdict->n_mailboxes && (state == KNOWN_NO || state == KNOWN_YES); i++)
        if (pr_mail_address_parse(verdict->mailboxes[i], MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0)
            state = find(c, &a, on_results);
    return answer(state, verdict);
}

void ing_hosted_abort_check(struct connection *c) { ing_hosted_abort(&c->hosted); }
