#include "scheduler/api/customers/domain_actions.h"

#include <jansson.h>

#include "common/http/workers.h"
#include "common/json/tree.h"
#include "scheduler/api/customers/reply.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/shares.h"
#include "scheduler/domains/check.h"
#include "scheduler/domains/claims.h"

static void say_error(int rc, struct pr_http_response *out)
{
    if (rc == PR_ENOTFOUND)
        pr_http_error(out, 404, "not_found", "there is no such domain");
    else
        sched_api_customer_error(rc, out);
}

/* False after an error reply. */
static bool find_domain(struct customer_call *c, struct cust_object *ret, struct pr_http_response *out)
{
    const char *place = NULL;
    c->name = pr_slice_head(c->name, pr_slice_rfind(c->name, '/'));
    int rc = sched_api_catch_up(c->node);
    if (rc == 0)
        rc = sched_customer_named(c, ret, &place);
    if (place != NULL)
        pr_http_error(
            out, 409, "read_only",
            "this domain is defined in the configuration: use `postrider doctor --domain` and `postrider dkim rotate`");
    else if (rc != 0)
        say_error(rc, out);
    return rc == 0;
}

/* An operator who names no tenant means whoever can prove the domain. */
static int check_claims(struct customer_call *c, struct pr_slice name)
{
    struct cust_page claims = {.n = 0};
    int rc = c->tenant.len > 0 ? 0 : sched_domain_claims(c->node->customers, name, &c->arena, &claims);
    for (size_t i = 0; rc == 0 && i < claims.n; i++)
        rc = sched_domain_check_now(NODE_FOR_DOMAINS(c->node), c->config, claims.items[i].name);
    return rc == PR_EUNAVAIL ? 0 : rc;
}

static int verify(struct customer_call *c, struct pr_slice name, struct cust_object *ret, struct pr_http_response *out)
{
    const char *unused;
    int rc = sched_domain_check_now(NODE_FOR_DOMAINS(c->node), c->config, name);
    if (rc == 0)
        rc = check_claims(c, name);
    if (rc == 0 || rc == PR_ENOTFOUND) /* a proved claim is stored under another name */
        rc = sched_customer_named(c, ret, &unused);
    if (rc == PR_EUNAVAIL)
        pr_http_error(out, 502, "no_dns_answer",
                      "the DNS has no answer about the DKIM record, so the domain keeps its state: check its name "
                      "servers, and try again");
    else if (rc != 0)
        say_error(rc, out);
    return rc;
}

static int rotate(struct customer_call *c, struct pr_slice name, struct cust_object *ret, struct pr_http_response *out)
{
    int rc = sched_domain_rotate(NODE_FOR_DOMAINS(c->node), c->config, sched_shares_user(c->node, c->caller), name,
                                 &c->arena, ret);
    if (rc == PR_ENOSPC)
        pr_http_error(out, 409, "too_soon",
                      "the domain gets no further key until a retired one has been dropped: see dkim.rotation.keep");
    else if (rc != 0)
        say_error(rc, out);
    return rc;
}

static void act(struct node *n, const struct pr_http_request *req, bool rotates, struct pr_http_response *out)
{
    struct customer_call c;
    struct cust_object before, after;
    json_t *body = sched_api_read_json(req, "reason", out);
    if (body == NULL)
        return;
    sched_customer_call_init(&c, n, req);
    pr_http_away(req, true);
    if (find_domain(&c, &before, out) && (rotates ? rotate : verify)(&c, before.name, &after, out) == 0)
        sched_api_customer_reply(n, req, &after, out);
    pr_http_away(req, false);
    if (rotates)
        sched_api_audit(n, req, "domain_rotate", c.name, pr_slice_str(pr_tree_text(body, "reason")), out->status);
    if (out->status == 200)
        (void)sched_api_await_in_force(n, req, (struct committed_change){.kinds = CHANGE_CUSTOMERS});
    sched_customer_call_fini(&c);
    json_decref(body);
}

void sched_api_domain_verify(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    act(data, req, false, out);
}

void sched_api_domain_rotate(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    act(data, req, true, out);
}
