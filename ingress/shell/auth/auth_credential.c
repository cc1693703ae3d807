/* Checks logins against the cluster's credentials. They share PLAIN and LOGIN with the users of any other backend, so
 * this one listens to the exchange, and takes it over if the password has the form of a credential's secret. The other
 * backend never sees that password. A login that the file of users has stays with the file.
 *
 * Nobody can guess a secret, so it is checked even if the client's network is locked out. This backend then leads the
 * whole exchange, and gives one answer to everything but a good secret, which reveals no login. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/link/customers.h"
#include "ingress/shell/auth/auth_internal.h"
#include "ingress/shell/customers/holder.h"

struct auth_credential {
    struct pr_customers *customers;
    struct pr_sasl *sasl;
    struct pr_users *users; /* NULL: there is no file */
    bool limited;           /* the client's network is locked out */
    bool over;              /* nothing is left to listen to */
    struct cust_ask ask;
    struct holder holder;
};

static void on_answer(struct cust_ask *ask)
{
    struct auth_request *r = ask->owner;
    struct auth_credential *c = r->credential;
    struct pr_slice login = pr_sasl_login(c->sasl);
    ing_holder_judge(ask, pr_sasl_password(c->sasl), &c->holder);
    bool named = pr_slice_ieq_str(login, c->holder.id) || pr_slice_ieq_str(login, c->holder.tenant) ||
                 pr_slice_eq_str(login, "apikey"); /* fixed in programs that were written for SendGrid */
    if (c->holder.access != HOLDER_SENDS || !named) {
        enum ing_auth_status refusal = c->holder.access == HOLDER_UNKNOWN ? ING_AUTH_UNAVAILABLE : ING_AUTH_FAILED;
        ing_auth_ready(r, c->limited ? ING_AUTH_LIMITED : refusal);
        return;
    }
    pr_buf_clear(&r->login);
    pr_buf_str(&r->login, c->holder.id);
    r->holder = &c->holder.principal;
    ing_auth_ready(r, ING_AUTH_OK);
}

static bool on_abort(struct auth_request *r)
{
    (void)r; /* freeing it cancels the question */
    return true;
}

static const struct auth_backend backend = {.abort = on_abort};

static bool take_over(struct auth_request *r, enum pr_sasl_result result, bool begun)
{
    struct auth_credential *c = r->credential;
    struct pr_slice id, login = pr_sasl_login(c->sasl);
    c->over = result != PR_SASL_CHALLENGE;
    if (result != PR_SASL_VERIFY || !pr_credential_split(pr_sasl_password(c->sasl), &id) ||
        (c->users != NULL && pr_users_find(c->users, login) != NULL))
        return false;
    bool let_go = !begun || r->backend->abort(r);
    pr_assert(let_go); /* it has been waiting for the client */
    r->backend = &backend;
    pr_buf_clear(&r->login);
    if (!pr_credential_split(login, &(struct pr_slice){0})) /* a failure logs the login */
        pr_buf_add(&r->login, login);
    c->ask = (struct cust_ask){.answered = on_answer, .owner = r};
    if (pr_customers_ask(c->customers, CUST_CREDENTIAL, id, &c->ask) != CUST_WAIT)
        on_answer(&c->ask);
    return true;
}

static bool step(struct auth_request *r, struct pr_slice said, bool begun)
{
    struct auth_credential *c = r->credential;
    struct pr_buf unsent = {0}, *challenge = c->limited ? &r->challenge : &unsent;
    enum pr_sasl_result result = (begun ? pr_sasl_respond : pr_sasl_start)(c->sasl, said, challenge);
    pr_buf_fini(&unsent);
    if (take_over(r, result, begun))
        return true;
    if (c->limited) {
        r->backend = &backend;
        ing_auth_ready(r, result == PR_SASL_CHALLENGE ? ING_AUTH_CHALLENGE : ING_AUTH_LIMITED);
    }
    return c->limited;
}

bool ing_auth_credential_start(struct auth_request *r, const struct auth_client *client, struct pr_slice initial)
{
    if (!r->repeatable || pr_customers_has_none(client->customers, CUST_CREDENTIAL))
        return false;
    const struct pr_sasl_options o = {.mechanism = pr_sasl_mechanism(client->mechanism),
                                      .users = ing_auth_nobody(r->auth)};
    struct auth_credential *c = pr_new(struct auth_credential);
    r->credential = c;
    c->customers = client->customers;
    c->sasl = pr_sasl_new(&o);
    c->users = client->policy->users == NULL ? NULL : pr_users_ref(client->policy->users);
    c->limited = client->limited;
    return step(r, initial, false);
}

bool ing_auth_credential_respond(struct auth_request *r, struct pr_slice response)
{
    return r->credential != NULL && !r->credential->over && step(r, response, true);
}

void ing_auth_credential_free(struct auth_credential *c)
{
    if (c == NULL)
        return;
    if (c->ask.owner != NULL)
        pr_customers_cancel(c->customers, &c->ask);
    pr_sasl_free(c->sasl);
    pr_users_unref(c->users);
    pr_free(c);
}
