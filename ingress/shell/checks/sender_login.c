/* sender_login.c - may the login use the sender that it gives (ingress.auth.sender_login)? */
#include "common/conf/receiving/overrides.h"
#include "common/conf/receiving/principal.h"
#include "ingress/shell/checks/restrict.h"
#include "ingress/shell/worker_internal.h"

_Static_assert((int)PR_SENDER_LOGIN_WARN == (int)ING_SENDER_LOGIN_WARN &&
                   (int)PR_SENDER_LOGIN_REJECT == (int)ING_SENDER_LOGIN_REJECT,
               "the same values");

struct principal ing_check_principal(const struct check_context *x)
{
    const struct principal *credential = ing_session_credential(x->session);
    return credential != NULL ? *credential : pr_config_user(x->policy->config, ing_session_login(x->session));
}

bool ing_login_may_send(const struct check_context *x, const struct mail_address *sender)
{
    const struct principal p = ing_check_principal(x);
    return pr_principal_may_send(&p, sender->text, x->policy->config->rewrite.recipient_delimiter);
}

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)config;
    return pr_conf_listener_auth(listener) != PR_LISTENER_AUTH_OFF ? 1u << ING_AT_MAIL : 0;
}

/* The state is the search in sender_owners; NULL: none. */
static void stop(struct check_context *x)
{
    struct pr_access_run **run = x->state;
    pr_access_run_free(*run);
    *run = NULL;
}

static void conclude(struct check_context *x)
{
    struct pr_access_run **run = x->state;
    enum pr_access_then said = *run == NULL ? PR_THEN_AUTO : pr_access_result(*run)->then;
    const struct principal p = ing_check_principal(x);
    enum ing_sender_login rule = (enum ing_sender_login)pr_config_sender_login(x->policy->config, &p);
    struct pr_slice login = ing_session_login(x->session);
    stop(x);
    x->found.sender_is_own = x->found.sender_is_own || said == PR_THEN_PERMIT;
    if (said == PR_THEN_DEFER && rule == ING_SENDER_LOGIN_REJECT)
        ing_verdict_refuse(&x->verdict, ING_R_LOOKUP, "sender_owners");
    else if (ing_verdict_sender_login(&x->verdict, rule, login, x->found.sender_is_own))
        pr_warn(x->worker->shared->log, "sender_login_mismatch", PR_U("session", x->client->id),
                PR_S("client", x->client->addr_text), PR_SL("login", login),
                PR_SL("from", x->question->from->path.text));
}

static void on_owner(void *data)
{
    struct check_context *x = data;
    conclude(x);
    x->resume(x);
}

static bool ask(struct check_context *x)
{
    static const struct pr_access_ops ops = {.done = on_owner};
    const struct pr_config *c = x->policy->config;
    const struct pr_access_facts f = {
        .listener = x->listener->conf, .login = ing_session_login(x->session), .sender = &x->question->from->path};
    struct pr_access_run **run = x->state;
    x->found.sender_is_own = f.login.len > 0 && ing_login_may_send(x, f.sender);
    if (f.login.len > 0 && !x->found.sender_is_own && pr_conf_listener_owners(c, f.listener).n > 0) {
        *run = pr_access_run_new(x->lookups->access, &f, &ops, x);
        pr_access_run_owner(*run);
        if (!pr_access_run_start(*run))
            return false;
    }
    conclude(x);
    return true;
}

const struct check ing_check_sender_login = {
    .state_size = sizeof(struct pr_access_run *), .stages = stages, .ask = ask, .abort = stop, .fini = stop};
