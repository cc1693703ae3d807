/* hosted_check.c - at RCPT: is the domain that the client gave in a table of domains? Then it is no relaying. And after the aliases: are
 * those of the results, whose mail then takes the way of hosted domains? */
#include "ingress/shell/checks/hosted.h"
#include "ingress/shell/worker_internal.h"

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)listener;
    return pr_conf_has_domain_tables(config) ? 1u << ING_AT_MAIL | 1u << ING_AT_RCPT : 0;
}

static enum known_state find(struct check_context *x, const struct mail_address *a, void (*done)(void *data))
{
    enum known_state state = ing_hosted_find(x->state, x->policy->config, x->policy->relay, x->lookups->tables, a, done, x);
    if (state == KNOWN_FAILED)
        ing_verdict_refuse(&x->verdict, ING_R_LOOKUP, "hosted");
    return state;
}

static void clear(struct check_context *x) { ing_hosted_clear(x->state); }

static void on_given(void *data);

static bool ask_given(struct check_context *x)
{
    if (x->question->stage == ING_AT_MAIL) {
        clear(x);
        return true;
    }
    enum known_state state = find(x, &x->question->to->path, on_given);
    x->found.listed = ((const struct hosted *)x->state)->class_;
    if (x->found.listed != PR_DOMAIN_FOREIGN && !ing_relay_is_foreign(x->policy->relay, &x->question->to->path, true))
        x->verdict.relay = true;
    return state != KNOWN_SOUGHT;
}

static void on_given(void *data)
{
    struct check_context *x = data;
    if (ask_given(x))
        x->resume(x);
}

static void on_results(void *data);

static bool ask_results(struct check_context *x)
{
    const struct ing_verdict *v = &x->verdict;
    struct mail_address a;
    struct pr_slice rest;
    for (size_t i = 0; x->question->stage == ING_AT_RCPT && i < v->n_mailboxes && v->reply == NULL; i++)
        if (pr_mail_address_parse(v->mailboxes[i], MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0 &&
            find(x, &a, on_results) == KNOWN_SOUGHT)
            return false;
    return true;
}

static void on_results(void *data)
{
    struct check_context *x = data;
    if (ask_results(x)) /* otherwise it waits for another domain */
        x->resume(x);
}

static void stop(struct check_context *x) { ing_hosted_abort(x->state); }

static bool commit(struct check_context *x, const struct mail_envelope *envelope)
{
    ing_hosted_route(x->state, x->policy->config, envelope->groups, envelope->n_groups);
    return true;
}

const struct check ing_check_hosted = {
    .imported_too = true,
    .state_size = sizeof(struct hosted), .stages = stages, .ask = ask_given, .abort = stop, .commit = commit, .fini = clear};
const struct check ing_check_hosted_aliases = {.imported_too = true, .shares = &ing_check_hosted, .stages = stages, .ask = ask_results, .abort = stop};
