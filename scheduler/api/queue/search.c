/* A search reads the queue in order while that finds enough. Otherwise the schedule serves as an index, because it is
 * sorted by flow, and a flow has one domain, tenant and campaign. Held mail is not in the schedule. */
#include "scheduler/api/queue/search.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/storage/queue/tenant_mail.h"

enum {
    PAGE = 512,
    SPARSE = 64, /* messages for one match */
    FLOWS_MAX = 50000,
    INDEXED_MAX = 200000,
};

void sched_id_list_add(struct id_list *l, uint64_t id)
{
    PR_ARRAY_GROW(l->items, l->n, l->cap, 64);
    l->items[l->n++] = id;
}

/* ---- the index ---- */

struct flows {
    const struct api_filter *filter;
    struct id_list ids;
    struct pr_buf name;
};

static bool on_flow(void *data, const struct pr_fsm_flow *flow)
{
    struct flows *x = data;
    const struct api_filter *f = x->filter;
    if (!sched_api_domain_matches(f, flow->domain) ||
        (f->tenant.len > 0 && !pr_slice_eq(pr_mail_tenant_of(flow->tenant), f->tenant)))
        return true;
    pr_buf_clear(&x->name);
    pr_mail_flow_campaign(pr_mail_turns_of(flow->tenant), f->campaign, &x->name);
    if (f->campaign.len == 0 || pr_slice_eq(flow->tenant, pr_buf_slice(&x->name)) ||
        pr_slice_eq_str(pr_mail_campaign_of(flow->tenant), FLOW_MIXED_CAMPAIGNS))
        sched_id_list_add(&x->ids, flow->flow_id);
    return x->ids.n < FLOWS_MAX;
}

static bool on_scheduled(void *data, const struct fsm_row *row)
{
    struct queue_search *x = data;
    sched_id_list_add(&x->ids, row->msg_id);
    return x->ids.n < INDEXED_MAX;
}

static int ascending(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

/* Not from the shard's view, which lags behind the answer to a hold. */
static bool has_held_mail(struct shard *s)
{
    pr_stage_lock(s->stage);
    bool any = pr_fsm_counters(s->fsm)->held > 0;
    pr_stage_unlock(s->stage);
    return any;
}

static bool read_index(struct queue_search *x)
{
    const struct api_filter *f = x->filter;
    struct flows flows = {.filter = f};
    bool more = false;
    if (has_held_mail(x->shard))
        return false;
    if (f->by_state && f->state == API_HELD)
        return true;
    bool whole = f->domain.len + f->destination.len + f->campaign.len + f->tenant.len > 0 &&
                 pr_qread_flows(x->shard->stage, &(uint32_t){0}, UINT32_MAX, on_flow, &flows, &more) == 0 && !more;
    for (size_t i = 0; whole && i < flows.ids.n; i++)
        whole = pr_qread_sched(x->shard->stage, (uint32_t)flows.ids.items[i], &(struct qread_sched_cursor){0},
                               UINT64_MAX, UINT32_MAX, on_scheduled, x, &(uint64_t){0}) == 0 &&
                x->ids.n < INDEXED_MAX;
    if (whole && x->ids.n > 0)
        qsort(x->ids.items, x->ids.n, sizeof *x->ids.items, ascending);
    pr_free(flows.ids.items);
    pr_buf_fini(&flows.name);
    return whole && !has_held_mail(x->shard);
}

/* ---- reading ---- */

static bool goes_on(const struct queue_search *x) { return !x->done && !x->paused && x->looked < x->looked_max; }

static void pass(struct queue_search *x, uint64_t msg_id)
{
    x->looked++;
    x->after = msg_id;
    x->done = msg_id >= x->end;
}

static bool on_message(void *data, const struct qread_msg *m)
{
    struct queue_search *x = data;
    struct pr_arena arena = {0};
    struct api_row row;
    pass(x, m->msg_id);
    if (!x->done && sched_api_read_match(x->shard, x->filter, m, &arena, &row)) {
        x->matched++;
        x->paused = !x->on_row(x->data, &row);
    }
    pr_arena_fini(&arena);
    return goes_on(x);
}

static int look_up(struct queue_search *x, uint64_t msg_id)
{
    struct pr_arena arena = {0};
    struct qread_msg m;
    int rc = msg_id <= x->after ? PR_ENOTFOUND : pr_qread_message(x->shard->stage, msg_id, &arena, &m);
    if (rc == 0)
        (void)on_message(x, &m);
    pr_arena_fini(&arena);
    return rc == PR_ENOTFOUND ? 0 : rc;
}

struct groups {
    struct queue_search *search;
    uint64_t msg_id; /* it is passed when all its groups have been seen */
    int rc;
};

static bool on_group(void *data, const struct pr_qread_group *g)
{
    struct groups *at = data;
    struct queue_search *x = at->search;
    if (g->msg_id != at->msg_id && at->msg_id > x->after)
        pass(x, at->msg_id);
    at->msg_id = g->msg_id;
    if (goes_on(x) && sched_api_group_matches(x->filter, g))
        at->rc = look_up(x, g->msg_id);
    return at->rc == 0 && goes_on(x);
}

static int read_page(struct queue_search *x)
{
    const struct api_filter *f = x->filter;
    struct stage *stage = x->shard->stage;
    struct groups groups = {.search = x};
    uint64_t next = x->after;
    bool more = false;
    if (x->by_flows) {
        while (x->next < x->ids.n && goes_on(x))
            PR_TRY(look_up(x, x->ids.items[x->next++]));
    } else if (f->tenant.len > 0) {
        PR_TRY(pr_qread_tenant_messages(stage, f->tenant, &next, PAGE, on_message, x, &more));
    } else if (f->domain.len + f->destination.len + f->recipient.len == 0 ||
               pr_qread_groups_after(stage, x->after, on_group, &groups) != 0) { /* this way passes damaged groups */
        next = x->after;
        PR_TRY(pr_qread_messages(stage, &next, PAGE, on_message, x, &more));
    }
    if (goes_on(x) && more) { /* it has passed over other tenants' messages */
        x->after = next;
        x->looked = x->looked_max;
    }
    x->done = x->done || goes_on(x);
    return groups.rc;
}

int sched_queue_search(struct queue_search *x, uint64_t most)
{
    x->paused = false;
    if (x->filter != NULL && x->filter->since_ms != 0) /* or a cursor could name an earlier message */
        x->after = PR_MAX(x->after, (x->filter->since_ms << CMD_ID_TIME_SHIFT) - 1);
    for (uint64_t until = x->looked + most; !x->done && !x->paused && x->looked < until;) {
        if (!x->tried_flows && x->looked >= PAGE && x->matched * SPARSE < x->looked) {
            x->tried_flows = true;
            x->by_flows = read_index(x);
        }
        x->looked_max = x->looked + PAGE;
        PR_TRY(read_page(x));
    }
    return 0;
}

int sched_api_scan(struct node *n, struct api_cursor *cursor, const struct api_filter *f, uint32_t scan_max,
                   api_row_fn fn, void *data)
{
    for (uint64_t left = scan_max; cursor->shard < n->replicas.end; cursor->shard++, cursor->msg_id = 0) {
        if (!sched_api_holds(n, cursor->shard))
            continue;
        struct queue_search x = {n->replicas.of[cursor->shard], f, fn, data, cursor->msg_id, .end = UINT64_MAX};
        int rc = sched_queue_search(&x, left);
        pr_free(x.ids.items);
        cursor->msg_id = x.after;
        if (rc != 0 || !x.done)
            return rc;
        left -= PR_MIN(left, x.looked);
    }
    cursor->end = true;
    return 0;
}
