#include "ingress/core/envelope/route.h"

#include "common/base/alloc.h"
#include "common/mail/gather.h"
#include "common/mail/returns.h"
#include "common/mail/routing_key.h"

enum { ASK_SENDER, ASK_RETURN, ASK_RCPTS /* and one more for each */ };

static void report_to(struct ing_route *r, struct pr_slice address)
{
    for (size_t i = 0; i < r->n_reported; i++)
        if (pr_slice_eq(r->reported[i], address))
            return;
    if (address.len > 0 && r->n_reported < PR_ARRAY_LEN(r->reported))
        r->reported[r->n_reported++] = address;
}

/* recipient: empty for the message as a whole. */
static struct pr_slice by_conditions(const struct ing_route *r, struct pr_slice recipient)
{
    const struct mail_envelope *e = r->envelope;
    bool has_login = !pr_slice_starts(e->sharer, PR_SLICE_LIT("@"));
    return r->rules.transport_for(r->rules.data, e, has_login ? e->sharer : PR_SLICE_LIT(""), recipient);
}

void ing_route_begin(struct ing_route *r, struct mail_envelope *e)
{
    r->envelope = e;
    e->transport = by_conditions(r, PR_SLICE_LIT(""));
    r->rcpts = pr_mail_envelope_rcpts(e, 0, &r->arena, &r->n_rcpts);
    for (size_t g = 0, at = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++)
            r->rcpts[at++].way = e->groups[g].domain;
    if (!r->rules.reports)
        return;
    report_to(r, e->sender);
    for (size_t i = 0; i < ING_NOTICES_MAX; i++)
        report_to(r, r->rules.notices[i]);
    for (size_t i = 0; i < r->n_rcpts; i++)
        report_to(r, r->rcpts[i].owner);
}

void ing_route_fini(struct ing_route *r)
{
    pr_mail_rewrite_free(r->machine);
    pr_buf_fini(&r->key);
    pr_buf_fini(&r->returns);
    pr_arena_fini(&r->arena);
}

/* ---- the message ---- */

static bool route_rcpt(struct ing_route *r, struct mail_rcpt *rcpt, struct pr_slice own)
{
    struct pr_buf domain = {0};
    size_t at = pr_slice_rfind(rcpt->address, '@');
    if (own.len == 0 && at != SIZE_MAX)
        own = by_conditions(r, rcpt->address);
    if (own.len > 0 && at != SIZE_MAX) /* not the domain whose route a hosted one takes */
        pr_mail_domain_normalize(pr_slice_from(rcpt->address, at + 1), &domain);
    pr_buf_clear(&r->key);
    bool fits = r->rules.routing_key(r->rules.data, domain.len > 0 ? pr_buf_slice(&domain) : rcpt->way, own,
                                     r->envelope->transport, &r->key);
    rcpt->way = pr_arena_dup(&r->arena, pr_buf_slice(&r->key));
    pr_buf_fini(&domain);
    return fits;
}

static enum ing_progress route_message(struct ing_route *r, struct ing_query *q)
{
    struct mail_envelope *e = r->envelope;
    for (; r->next < ASK_RCPTS + r->n_rcpts; r->next++) {
        struct pr_slice address = r->next < ASK_RCPTS ? e->sender : r->rcpts[r->next - ASK_RCPTS].address;
        if ((r->next == ASK_SENDER && e->transport.len > 0) || (r->next == ASK_RETURN && address.len == 0))
            continue;
        if (!ing_query_get(q, r->next == ASK_SENDER ? ING_QUERY_SENDER_TRANSPORT : ING_QUERY_TRANSPORT, address))
            return ING_PROGRESS_ASK;
        if (q->result == ING_QUERY_FAILED) {
            q->why = q->value;
            return ING_PROGRESS_FAILED;
        }
        if (r->next < ASK_RCPTS) {
            *(r->next == ASK_SENDER ? &e->transport : &e->return_transport) = pr_arena_dup(&r->arena, q->value);
        } else if (!route_rcpt(r, &r->rcpts[r->next - ASK_RCPTS], q->value)) {
            q->why = PR_SLICE_LIT("a domain and its transport are too long together");
            return ING_PROGRESS_FAILED;
        }
    }
    return ING_PROGRESS_DONE;
}

/* ---- reports ----
 *
 * Each address passes what a recipient passes: canonical forms and aliases, then for each result the domains of
 * ingress.hosted and the routing tables. */

static void add_return(struct ing_route *r, const struct mail_address *a, struct pr_slice transport)
{
    struct pr_buf domain = {0};
    if (r->hosted && transport.len == 0)
        pr_buf_add(&domain, r->rules.hosted_route);
    else
        pr_mail_domain_normalize(a->domain, &domain);
    pr_buf_clear(&r->key);
    if ((r->hosted || transport.len > 0 || pr_mail_rewrite_changed(r->machine)) &&
        pr_mail_key_make(pr_buf_slice(&domain), transport, &r->key))
        pr_mail_returns_add(r->reported[r->next_reported], (struct mail_return){a->text, pr_buf_slice(&r->key)},
                            &r->returns);
    pr_buf_fini(&domain);
}

static enum ing_progress route_result(struct ing_route *r, struct ing_query *q, struct pr_slice address)
{
    if (!ing_query_address(q, address))
        return ING_PROGRESS_DONE;
    if (!r->placed && r->rules.hosted_route.len > 0) {
        if (!ing_query_get(q, ING_QUERY_HOSTED, address))
            return ING_PROGRESS_ASK;
        r->placed = true;
        r->hosted = q->result == ING_QUERY_FOUND;
    }
    if (!ing_query_get(q, ING_QUERY_TRANSPORT, address))
        return ING_PROGRESS_ASK;
    add_return(r, &q->address, q->result == ING_QUERY_FOUND ? q->value : PR_SLICE_LIT(""));
    r->placed = r->hosted = false;
    q->why = q->value;
    return q->result == ING_QUERY_FAILED ? ING_PROGRESS_WARN : ING_PROGRESS_DONE;
}

static enum ing_progress route_report(struct ing_route *r, struct ing_query *q)
{
    size_t n = 0;
    if (r->machine == NULL)
        r->machine =
            pr_mail_rewrite_new(&r->rules.rewrite, MAIL_REWRITE_RECIPIENT, r->reported[r->next_reported], true);
    enum mail_rewrite_state state = ing_query_rewrite(q, r->machine);
    if (state == MAIL_REWRITE_ASK)
        return ING_PROGRESS_ASK;
    const struct pr_slice *results = state == MAIL_REWRITE_DONE ? pr_mail_rewrite_results(r->machine, &n) : NULL;
    while (r->result < n && r->returns.len < MAIL_RETURNS_MAX) {
        enum ing_progress progress = route_result(r, q, results[r->result]);
        r->result += progress != ING_PROGRESS_ASK;
        if (progress != ING_PROGRESS_DONE)
            return progress;
    }
    bool failed = state != MAIL_REWRITE_DONE && state != MAIL_REWRITE_UNKNOWN;
    if (failed)
        q->why = pr_arena_dup(&r->arena, pr_mail_rewrite_why(r->machine));
    pr_mail_rewrite_free(r->machine);
    r->machine = NULL;
    r->result = 0;
    r->next_reported++;
    return failed ? ING_PROGRESS_WARN : ING_PROGRESS_DONE;
}

enum ing_progress ing_route_next(struct ing_route *r, struct ing_query *q)
{
    enum ing_progress progress = route_message(r, q);
    while (progress == ING_PROGRESS_DONE && r->next_reported < r->n_reported)
        progress = route_report(r, q);
    if (progress != ING_PROGRESS_DONE)
        return progress;
    if (r->rules.reports)
        r->envelope->returns = pr_buf_slice(&r->returns);
    if (r->rules.separate != NULL)
        r->rules.separate(r->rules.data, r->rcpts, r->n_rcpts, &r->arena);
    pr_mail_envelope_group(r->envelope, r->rcpts, r->n_rcpts, r->rules.hostname, &r->arena);
    return ING_PROGRESS_DONE;
}
