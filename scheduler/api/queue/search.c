/* A search reads the queue in order, and skips what the shard's index rules out. That index lacks destinations, which
 * routes and the DNS decide, and a new leader takes minutes to build it. If a search finds little without it, it reads
 * the schedule instead, which is sorted by flow, and a flow has one domain. Held mail is not in the schedule. */
#include "scheduler/api/queue/search.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "scheduler/api/names/terms.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/tenant_mail.h"
#include "scheduler/storage/queue_index/queue_index.h"

enum {
    PAGE = QUEUE_INDEX_BLOCK,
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

static struct index_keys keys_of(const struct api_filter *f)
{
    struct queue_terms t = {.domain = f->domain, .campaign = f->campaign, .held = f->by_state && f->state == API_HELD};
    if (!sched_term_is_domain(f->recipient))
        t.recipient = sched_term_address(f->recipient);
    else
        t.domain = sched_term_domain(f->recipient);
    if (!sched_term_is_domain(f->sender))
        t.sender = sched_term_address(f->sender);
    else
        t.sender_domain = sched_term_domain(f->sender);
    return pr_queue_index_keys(&t);
}

/* ---- the flows ---- */

struct flows {
    const struct api_filter *filter;
    struct id_list ids;
};

static bool on_flow(void *data, const struct pr_fsm_flow *flow)
{
    struct flows *x = data;
    if (sched_api_domain_matches(x->filter, flow->domain))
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

static bool read_flows(struct queue_search *x)
{
    const struct api_filter *f = x->filter;
    struct flows flows = {.filter = f};
    bool more = false;
    if (f->domain.len + f->destination.len == 0 || has_held_mail(x->shard))
        return false;
    bool whole = pr_qread_flows(x->shard->stage, &(uint32_t){0}, UINT32_MAX, on_flow, &flows, &more) == 0 && !more;
    for (size_t i = 0; whole && i < flows.ids.n; i++)
        whole = pr_qread_sched(x->shard->stage, (uint32_t)flows.ids.items[i], &(struct qread_sched_cursor){0},
                               UINT64_MAX, UINT32_MAX, on_scheduled, x, &(uint64_t){0}) == 0 &&
                x->ids.n < INDEXED_MAX;
    if (whole && x->ids.n > 0)
        qsort(x->ids.items, x->ids.n, sizeof *x->ids.items, ascending);
    pr_free(flows.ids.items);
    return whole && !has_held_mail(x->shard);
}

/* The flows must be read too, so that pays when the search has read as many messages. */
static bool flows_are_cheaper(const struct queue_search *x)
{
    struct sched_shard_view v;
    if (x->unindexed < 2 * PAGE)
        return false;
    sched_shard_view(x->shard, &v);
    return x->unindexed >= PR_MIN(v.sched.flows, (uint64_t)FLOWS_MAX);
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

static int read_range(struct queue_search *x, uint64_t last)
{
    const struct api_filter *f = x->filter;
    struct stage *stage = x->shard->stage;
    struct groups groups = {.search = x};
    uint64_t next = x->after;
    bool more = false;
    if (f->tenant.len > 0) {
        PR_TRY(pr_qread_tenant_messages(stage, f->tenant, &next, PAGE, on_message, x, &more));
        if (goes_on(x) && more) { /* it has passed over other tenants' messages */
            x->after = next;
            x->looked = x->looked_max;
        }
        return 0;
    }
    if (f->domain.len + f->destination.len + f->recipient.len > 0 &&
        pr_qread_groups_between(stage, x->after, last, on_group, &groups) == 0)
        return groups.rc;
    return pr_qread_messages_between(stage, x->after, last, on_message, x); /* this way passes damaged groups */
}

static int read_page(struct queue_search *x, const struct index_keys *keys)
{
    struct id_range range = {x->after, UINT64_MAX};
    const uint64_t passed_over = x->looked - x->matched;
    if (x->by_flows) {
        while (x->next < x->ids.n && goes_on(x))
            PR_TRY(look_up(x, x->ids.items[x->next++]));
    } else {
        range = pr_queue_index_next(x->shard->queue_index, keys, x->after);
        x->after = range.after;
        x->unindexed += range.last == UINT64_MAX ? PAGE : 0;
        if (x->filter->tenant.len > 0) /* its own index leads on from there */
            range.last = UINT64_MAX;
        PR_TRY(read_range(x, range.last));
    }
    /* One that was passed over may have left since the page was read, and its bounce is then behind the page. */
    if (goes_on(x) && range.last == UINT64_MAX)
        x->done = x->looked - x->matched == passed_over;
    else if (goes_on(x))
        x->after = range.last;
    return 0;
}

int sched_queue_search(struct queue_search *x, uint64_t most)
{
    x->paused = false;
    if (x->done)
        return 0;
    const struct index_keys keys = keys_of(x->filter);
    if (x->filter->since_ms != 0) /* or a cursor could name an earlier message */
        x->after = PR_MAX(x->after, (x->filter->since_ms << CMD_ID_TIME_SHIFT) - 1);
    for (uint64_t until = x->looked + most; !x->done && !x->paused && x->looked < until;) {
        if (!x->tried_flows && x->matched * SPARSE < x->looked && flows_are_cheaper(x)) {
            x->tried_flows = true;
            x->by_flows = read_flows(x);
        }
        x->looked_max = x->looked + PAGE;
        PR_TRY(read_page(x, &keys));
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
