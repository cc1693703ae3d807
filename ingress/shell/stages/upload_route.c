/* The last stage before the queue, so it also sees recipients that rules and milters have added. It asks, one after the other: for the
 * sender's transport, for the way of reports back to the sender, and for each recipient's. */
#include "ingress/shell/stages/upload_route.h"

#include "common/base/alloc.h"
#include "common/conf/transport.h"
#include "common/mail/address.h"
#include "common/table/transport_search.h"
#include "ingress/shell/lookups.h"
#include "ingress/shell/stages/report_ways.h"
#include "ingress/shell/spool/spool_internal.h"

enum { ASK_SENDER, ASK_RETURN, ASK_RCPTS /* and one more for each */ };

struct upload_route {
    struct upload *upload;
    struct lookups *lookups;
    struct pr_slice listener;
    struct pr_transport_search search;
    struct report_ways *reports; /* NULL: not needed */
    size_t next;
    struct mail_rcpt *rcpts; /* the way of each is the domain of its group at first */
    size_t n_rcpts;
    struct mail_envelope envelope;
    struct pr_buf last, key;
    struct pr_arena arena;
};

void ing_upload_route(struct upload *u, struct lookups *lookups, const char *listener)
{
    if (!pr_config_has_transports(lookups->config) && !ing_report_ways_needed(lookups))
        return;
    u->route = pr_new(struct upload_route);
    *u->route = (struct upload_route){.upload = u, .lookups = ing_lookups_ref(lookups)};
    u->route->listener = pr_arena_dup(&u->route->arena, pr_slice_str(listener));
}

void ing_upload_route_free(struct upload *u)
{
    struct upload_route *r = u->route;
    if (r == NULL)
        return;
    u->route = NULL;
    ing_report_ways_free(r->reports);
    pr_transport_search_fini(&r->search);
    pr_buf_fini(&r->last);
    pr_buf_fini(&r->key);
    pr_arena_fini(&r->arena);
    ing_lookups_unref(r->lookups);
    pr_free(r);
}

static struct pr_slice by_conditions(const struct upload_route *r)
{
    const struct mail_envelope *e = &r->envelope;
    struct pr_transport_ask ask = {.sender = e->sender, .tenant = e->tenant, .listener = r->listener};
    if (!pr_slice_starts(e->sharer, PR_SLICE_LIT("@")))
        ask.login = e->sharer;
    const struct pr_conf_route *route = pr_config_transport_for(r->lookups->config, &ask);
    return pr_slice_str(route == NULL ? NULL : route->domain);
}

static bool route_rcpt(struct upload_route *r, struct mail_rcpt *rcpt, struct pr_slice own)
{
    struct pr_buf domain = {0};
    size_t at = pr_slice_rfind(rcpt->address, '@');
    if (own.len > 0 && at != SIZE_MAX) /* not the domain whose way a hosted one takes */
        pr_mail_domain_normalize(pr_slice_from(rcpt->address, at + 1), &domain);
    pr_buf_clear(&r->key);
    bool fits = pr_config_routing_key(r->lookups->config, domain.len > 0 ? pr_buf_slice(&domain) : rcpt->way, own, r->envelope.transport, &r->key);
    rcpt->way = pr_arena_dup(&r->arena, pr_buf_slice(&r->key));
    pr_buf_fini(&domain);
    return fits;
}

/* Uses the result of the search that has ended. */
static bool take(struct upload_route *r)
{
    struct pr_slice found = pr_buf_slice(&r->search.result), problem = found;
    size_t asked = r->next++;
    if (r->search.state == PR_SEARCH_DONE && asked < ASK_RCPTS) {
        struct pr_slice *field = asked == ASK_SENDER ? &r->envelope.transport : &r->envelope.return_transport;
        *field = pr_arena_dup(&r->arena, found);
        return true;
    }
    if (r->search.state == PR_SEARCH_DONE) {
        if (route_rcpt(r, &r->rcpts[asked - ASK_RCPTS], found))
            return true;
        problem = PR_SLICE_LIT("a domain and its transport are too long together");
    }
    pr_warn(r->upload->spool->o.log, "rewrite_failed", PR_SL("upload", ing_upload_token(r->upload)), PR_S("where", "routing"), PR_SL("error", problem));
    return false;
}

static void on_searched(void *data);

static enum pr_search_state advance(struct upload_route *r)
{
    while (r->next < ASK_RCPTS + r->n_rcpts) {
        struct pr_slice address = r->next < ASK_RCPTS ? r->envelope.sender : r->rcpts[r->next - ASK_RCPTS].address;
        if ((r->next == ASK_SENDER && r->envelope.transport.len > 0) || (r->next == ASK_RETURN && address.len == 0)) {
            r->next++;
            continue;
        }
        if (pr_transport_search(&r->search, r->lookups->tables, r->lookups->config, r->next == ASK_SENDER ? PR_SEARCH_SENDER : PR_SEARCH_RECIPIENT,
                                address, on_searched, r) == PR_SEARCH_WAITS)
            return PR_SEARCH_WAITS;
        if (!take(r))
            return PR_SEARCH_FAILED;
    }
    return r->reports == NULL || ing_report_ways_find(r->reports) ? PR_SEARCH_DONE : PR_SEARCH_WAITS;
}

static void pass_on(struct upload_route *r)
{
    struct pr_buf last = r->last;
    pr_buf_init(&r->last);
    budget_give(r->upload->spool->o.budget, last.cap);
    r->upload->held -= last.cap;
    if (r->reports != NULL)
        r->envelope.returns = ing_report_ways_text(r->reports);
    pr_mail_envelope_group(&r->envelope, r->rcpts, r->n_rcpts, pr_slice_str(r->lookups->config->hostname), &r->arena);
    ing_upload_pass_last(r->upload, UPLOAD_ROUTED, &r->envelope, &last);
}

static void on_reports_routed(void *data) { pass_on(data); }

static void tell_failure(struct upload *u) { ing_upload_finish(u, ING_SPOOL_LOOKUP, 0); }

static void on_searched(void *data)
{
    struct upload_route *r = data;
    enum pr_search_state state = take(r) ? advance(r) : PR_SEARCH_FAILED;
    if (state == PR_SEARCH_DONE)
        pass_on(r);
    else if (state == PR_SEARCH_FAILED)
        tell_failure(r->upload);
}

static void list_rcpts(struct upload_route *r, const struct mail_envelope *e)
{
    size_t n = 0;
    for (size_t g = 0; g < e->n_groups; g++)
        n += e->groups[g].n_rcpts;
    r->rcpts = pr_arena_alloc(&r->arena, (n + 1) * sizeof *r->rcpts);
    for (size_t g = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++) {
            r->rcpts[r->n_rcpts] = e->groups[g].rcpts[i];
            r->rcpts[r->n_rcpts++].way = e->groups[g].domain;
        }
}

void ing_upload_route_commit(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_route *r = u->route;
    r->envelope = *envelope;
    r->envelope.transport = by_conditions(r);
    r->last = *last;
    pr_buf_init(last);
    budget_force(u->spool->o.budget, r->last.cap);
    u->held += r->last.cap;
    list_rcpts(r, envelope);
    if (ing_report_ways_needed(r->lookups))
        r->reports = ing_report_ways_new(r->lookups, envelope->sender, on_reports_routed, r);
    enum pr_search_state state = advance(r);
    if (state == PR_SEARCH_DONE)
        pass_on(r);
    else if (state == PR_SEARCH_FAILED)
        ing_upload_later(u, tell_failure);
}
