/* Checks logins against a file of users. Hashing a password takes tens of milliseconds and megabytes, so it runs on
 * libuv's thread pool, at most RUNNING_MAX at a time for each loop, because others need the pool too. Everything else
 * is quick and runs at once. */
#include "common/base/assert.h"
#include "ingress/shell/auth/auth_internal.h"

enum { RUNNING_MAX = 2, WAITING_MAX = 256 };

static void start_waiting(struct auth *a);

/* Runs on a thread of the pool; nothing else touches the request meanwhile. */
static void on_work(uv_work_t *w)
{
    struct auth_request *r = w->data;
    r->verdict = pr_sasl_verify(r->sasl);
}

static void on_work_done(uv_work_t *w, int status)
{
    struct auth_request *r = w->data;
    struct auth *a = r->auth;
    w->data = NULL;
    a->n_running--;
    if (r->owner == NULL)
        ing_auth_request_free(r);
    else if (status != 0)
        ing_auth_ready(r, ING_AUTH_UNAVAILABLE);
    else
        ing_auth_ready(r, r->verdict == PR_SASL_OK ? ING_AUTH_OK : ING_AUTH_FAILED);
    start_waiting(a);
    ing_auth_maybe_closed(a);
}

static void start_waiting(struct auth *a)
{
    while (a->n_running < RUNNING_MAX && a->n_waiting > 0) {
        struct auth_request *r = pr_list_entry(pr_list_pop_front(&a->waiting), struct auth_request, link);
        a->n_waiting--;
        a->n_running++;
        r->work.data = r;
        int rc = uv_queue_work(a->loop, &r->work, on_work, on_work_done);
        pr_assert(rc == 0);
    }
}

static void verify(struct auth_request *r)
{
    struct auth *a = r->auth;
    if (a->n_waiting >= WAITING_MAX) {
        ing_auth_ready(r, ING_AUTH_UNAVAILABLE);
        return;
    }
    pr_list_push_back(&a->waiting, &r->link);
    a->n_waiting++;
    start_waiting(a);
}

void ing_auth_file_go_on(struct auth_request *r, enum pr_sasl_result result)
{
    pr_buf_clear(&r->login);
    pr_buf_add(&r->login, pr_sasl_login(r->sasl));
    switch (result) {
    case PR_SASL_CHALLENGE:
        ing_auth_ready(r, ING_AUTH_CHALLENGE);
        break;
    case PR_SASL_VERIFY:
        verify(r);
        break;
    case PR_SASL_OK:
        ing_auth_ready(r, ING_AUTH_OK);
        break;
    case PR_SASL_FAILED:
        ing_auth_ready(r, ING_AUTH_FAILED);
        break;
    case PR_SASL_MALFORMED:
        ing_auth_ready(r, ING_AUTH_MALFORMED);
        break;
    }
}

void ing_auth_file_begin(struct auth_request *r, const struct auth_client *c, struct pr_users *users)
{
    struct pr_sasl_options o = {
        .mechanism = pr_sasl_mechanism(c->mechanism),
        .users = users,
        .plus_offered = c->binding.len > 0 && c->policy->offers_plus,
        .tls_exporter = c->binding,
    };
    pr_assert(o.mechanism < PR_SASL_MECHANISM_NR); /* the session accepts only mechanisms that were offered */
    r->sasl = pr_sasl_new(&o);
}

static void file_start(struct auth_request *r, const struct auth_client *c, struct pr_slice initial)
{
    ing_auth_file_begin(r, c, c->policy->users);
    ing_auth_file_go_on(r, pr_sasl_start(r->sasl, initial, &r->challenge));
}

static void file_respond(struct auth_request *r, struct pr_slice response)
{
    ing_auth_file_go_on(r, pr_sasl_respond(r->sasl, response, &r->challenge));
}

bool ing_auth_file_abort(struct auth_request *r)
{
    struct pr_list *it, *tmp;
    if (r->work.data != NULL)
        return false; /* on_work_done frees it */
    pr_list_foreach(it, tmp, &r->auth->waiting)
        if (it == &r->link)
            r->auth->n_waiting--;
    return true;
}

const struct auth_backend ing_auth_file_backend = {.start = file_start, .respond = file_respond, .abort = ing_auth_file_abort};
