#include "scheduler/api/destinations/resolve.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/site.h"
#include "common/http/workers.h"
#include "common/mail/address.h"
#include "scheduler/api/api.h"
#include "scheduler/state/readdress.h"
#include "scheduler/state/stop_book.h"

static bool is_recipient_domain(const struct pr_config *c, struct pr_slice name)
{
    struct pr_slice hop;
    return (pr_mail_domain_valid(name, true) || pr_mail_literal_valid(name)) && pr_config_next_hop(c, name, &hop) != 0;
}

/* A domain that an operator has suspended or limited is a destination of its own. */
static bool depends_on_mx(struct node *n, const struct pr_config *c, struct pr_slice domain)
{
    return pr_config_by_site(c, domain) && pr_config_provider_named(c, domain) == NULL &&
           !sched_stop_book_has_destination(n->stops, domain);
}

enum resolved_by sched_api_resolve_route(struct node *n, struct pr_slice name, struct pr_buf *out)
{
    struct pr_config *c = sched_node_config(n);
    struct pr_buf key = {0};
    enum resolved_by by = RESOLVED_ITSELF;
    pr_buf_add(&key, name);
    bool domain = is_recipient_domain(c, name);
    bool hosted = domain && sched_readdress_hosted_name(c, &key);
    struct pr_slice destination = domain ? pr_config_destination(c, pr_buf_slice(&key)) : name;
    if (!pr_slice_eq(destination, name))
        by = hosted ? RESOLVED_HOSTED : RESOLVED_ROUTE;
    else if (domain && depends_on_mx(n, c, name))
        by = RESOLVED_NOT_ASKED;
    pr_buf_add(out, destination);
    pr_buf_fini(&key);
    pr_config_unref(c);
    return by;
}

static struct admin_request *ask(struct shard *s, struct pr_slice domain, bool only_with_mail)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_DESTINATIONS);
    r->destination = pr_strndup(domain.ptr, domain.len);
    r->dry_run = only_with_mail;
    if (sched_admin_request_start(s, r) != 0)
        sched_shard_admin_finish(r, PR_ECLOSED);
    return r;
}

/* Returns the better of this answer and the best one so far. The first site replaces the destination. */
static enum resolved_by take_answer(struct admin_request *r, enum resolved_by best, struct pr_buf *destination)
{
    int rc = sched_admin_request_wait(r, API_TIMEOUT_MS);
    enum resolved_by by = RESOLVED_UNKNOWN;
    if (rc == 0)
        by = r->site != NULL ? RESOLVED_SITE : RESOLVED_NO_HOSTS;
    else if (rc == PR_ENOTFOUND)
        by = RESOLVED_NOT_ASKED;
    if (by == RESOLVED_SITE && best != RESOLVED_SITE) {
        pr_buf_clear(destination);
        pr_buf_str(destination, r->site);
    }
    sched_admin_request_unref(r);
    return by < best ? by : best;
}

/* Each shard with mail for the domain needs the answer itself. Without such a shard, any one asks. */
static enum resolved_by find_site(struct node *n, struct pr_slice domain, struct pr_buf *destination)
{
    struct admin_request *asked[WIRE_SHARDS_MAX];
    size_t n_asked = 0;
    enum resolved_by by = RESOLVED_NOT_ASKED;
    for (uint32_t s = 0; s < n->replicas.end; s++)
        if (sched_api_holds(n, s))
            asked[n_asked++] = ask(n->replicas.of[s], domain, true);
    for (size_t i = 0; i < n_asked; i++)
        by = take_answer(asked[i], by, destination);
    for (uint32_t s = 0; by == RESOLVED_NOT_ASKED && s < n->replicas.end; s++)
        if (sched_api_holds(n, s))
            by = take_answer(ask(n->replicas.of[s], domain, false), by, destination);
    return by;
}

enum resolved_by sched_api_resolve(struct node *n, const struct pr_http_request *req, struct pr_slice name,
                                   struct pr_buf *out)
{
    struct pr_buf destination = {0};
    enum resolved_by by = sched_api_resolve_route(n, name, &destination);
    if (by == RESOLVED_NOT_ASKED) {
        pr_http_away(req, true); /* slow name servers must not hold up other requests */
        by = find_site(n, name, &destination);
        pr_http_away(req, false);
    }
    pr_buf_add(out, pr_buf_slice(&destination));
    pr_buf_fini(&destination);
    return by;
}
