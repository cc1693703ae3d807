/* GET /api/v1/campaigns. */
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/wire/version.h"
#include "scheduler/api/campaigns/campaigns.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/tenant_access.h"

enum { PAGE_USUAL = 100 };

bool sched_api_has_campaigns(struct node *n, struct pr_http_response *out)
{
    if (sched_node_may_use(n, WIRE_LEVEL_0_7))
        return true;
    pr_http_error(out, 409, "upgrading",
                  "this needs 0.7.0 on all schedulers, without rollback_to. Until then, suspend the campaign and "
                  "delete its messages");
    return false;
}

/* Who has stopped it, and why, is the operator's concern. */
static void write_stop(const struct suspension *x, bool for_tenant, struct pr_buf *b)
{
    bool by_guard = sched_suspension_origin(x) == SUSPENSION_BY_GUARD;
    pr_json(b, J_OPEN_OBJECT("suspension"), J_UINT("since_ms", x->since_ms),
            J_OR_NULL(x->until_ms != UINT64_MAX, J_UINT("until_ms", x->until_ms)));
    if (!for_tenant)
        pr_json(b, J_SLICE("by", x->by), J_SLICE("reason", x->reason), J_IF(by_guard, J_STR("origin", "guard")),
                J_BOOL("all_tenants", pr_mail_tenant_of(sched_suspension_subject(x->name)).len == 0));
    pr_json(b, J_CLOSE_OBJECT);
}

void sched_api_campaign_write_hours(const struct campaign_hours *h, uint64_t now_ms, struct pr_buf *out)
{
    struct pr_buf daily = {0};
    if (h == NULL)
        return;
    sched_hours_write(&h->hours, &daily);
    pr_json(out, J_OBJECT("hours", J_SLICE("daily", pr_buf_slice(&daily)), J_SLICE("time_zone", h->time_zone),
                          J_BOOL("open", sched_hours_are_open(&h->hours, now_ms))));
    pr_buf_fini(&daily);
}

static void write_entry(const struct campaign_entry *e, uint64_t now_ms, bool for_tenant, struct pr_buf *b)
{
    const struct wire_campaign *c = &e->facts.counts;
    pr_json(b, J_OPEN_OBJECT(NULL), J_SLICE("tenant", pr_mail_tenant_of(e->name)),
            J_SLICE("campaign", pr_mail_campaign_of(e->name)),
            J_STR("state", sched_campaign_state_names[sched_campaign_state(&e->facts, now_ms)]),
            J_BOOL("submitting", sched_campaign_expects_more(&e->facts, now_ms)), J_UINT("accepted", c->accepted),
            J_UINT("delivered", c->delivered), J_UINT("messages", c->messages), J_UINT("recipients", c->recipients));
    pr_json(b, J_IF(c->first_ms != 0, J_UINT("first_ms", c->first_ms)),
            J_IF(c->first_ms != 0, J_UINT("last_ms", c->last_ms)),
            J_IF(c->recipients > 0 && c->start_ms > now_ms, J_UINT("start_ms", c->start_ms)));
    sched_api_campaign_write_hours(e->hours, now_ms, b);
    if (e->stop != NULL)
        write_stop(e->stop, for_tenant, b);
    pr_json(b, J_CLOSE_OBJECT);
}

static void write_list(const struct pr_http_request *req, const struct campaign_list *l, struct pr_buf *b)
{
    struct pr_slice state = pr_slice_str(pr_http_query(req, "state"));
    struct pr_buf next = {0};
    pr_json(b, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("campaigns"));
    for (size_t i = 0; i < l->n; i++) {
        enum campaign_state is = sched_campaign_state(&l->items[i].facts, l->stops.now_ms);
        if (state.len == 0 || pr_slice_eq_str(state, sched_campaign_state_names[is]))
            write_entry(&l->items[i], l->stops.now_ms, sched_api_tenant(req).len > 0, b);
    }
    if (l->more)
        pr_hex_encode(l->items[l->n - 1].name, &next);
    pr_json(b, J_CLOSE_ARRAY, J_OR_NULL(l->more, J_SLICE("next", pr_buf_slice(&next))));
    sched_api_campaigns_write_missing(l, b);
    pr_json(b, J_CLOSE_OBJECT, J_END_LINE);
    pr_buf_fini(&next);
}

static void answer(struct node *n, const struct pr_http_request *req, struct campaign_query q,
                   struct pr_http_response *out)
{
    struct campaign_list l;
    struct pr_bits shards;
    if (!sched_gather_is_asked(req, &shards)) {
        sched_api_campaigns_read(n, req, &q, &l);
        write_list(req, &l, &out->body);
        sched_api_campaigns_fini(&l);
    } else if (sched_api_tenant(req).len > 0) {
        pr_http_error(out, 403, "role", "only the schedulers ask for the part of some shards");
    } else {
        (void)!pr_parse_u64(pr_slice_str(pr_http_query(req, "since")), UINT64_MAX, &q.since_ms);
        sched_api_campaigns_part(n, &q, shards, out);
    }
}

void sched_api_campaigns(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct pr_buf after = {0};
    struct campaign_query q = {.tenant = sched_tenant_asked(req),
                               .campaign = pr_slice_str(pr_http_query(req, "campaign")),
                               .since_ms = sched_tenant_since_ms(data, req),
                               .limit = sched_api_number(req, "limit", PAGE_USUAL)};
    bool valid = pr_hex_decode(pr_slice_str(pr_http_query(req, "cursor")), &after);
    q.after = pr_buf_slice(&after);
    if (!valid)
        pr_http_error(out, 400, "bad_cursor", "cursor must be the `next` of the previous page");
    else if (sched_api_has_campaigns(data, out))
        answer(data, req, q, out);
    pr_buf_fini(&after);
}
