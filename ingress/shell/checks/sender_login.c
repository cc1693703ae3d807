/* sender_login.c - may the login use the sender that it gives (ingress.auth.sender_login)? */
#include "ingress/core/sender.h"
#include "ingress/shell/checks/restrict.h"
#include "ingress/shell/worker_internal.h"

_Static_assert((int)PR_SENDER_LOGIN_WARN == (int)ING_SENDER_LOGIN_WARN &&
                   (int)PR_SENDER_LOGIN_REJECT == (int)ING_SENDER_LOGIN_REJECT,
               "the same values");

bool ing_login_may_send(const struct pr_config *config, struct pr_slice login, const struct mail_address *sender)
{
    const struct pr_conf_login *l = pr_config_login(config, login);
    return ing_sender_allowed(sender, login, l == NULL ? NULL : l->senders, l == NULL ? 0 : l->n_senders,
                              config->rewrite.recipient_delimiter);
}

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)config;
    return pr_conf_listener_auth(listener) != PR_LISTENER_AUTH_OFF ? 1u << ING_AT_MAIL : 0;
}

static bool ask(struct check_context *x)
{
    const struct mail_address *sender = &x->question->from->path;
    enum ing_sender_login rule = (enum ing_sender_login)x->policy->config->ingress.auth.sender_login;
    struct pr_slice login = ing_session_login(x->session);
    x->found.sender_is_own =
        login.len > 0 && (ing_check_holder(x) != NULL || ing_login_may_send(x->policy->config, login, sender));
    if (ing_verdict_sender_login(&x->verdict, rule, login, x->found.sender_is_own))
        pr_warn(x->worker->shared->log, "sender_login_mismatch", PR_U("session", x->client->id),
                PR_S("client", x->client->addr_text), PR_SL("login", login), PR_SL("from", sender->text));
    return true;
}

const struct check ing_check_sender_login = {.stages = stages, .ask = ask};
