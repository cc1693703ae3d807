/* Lists waiting mail by destination, source or tenant, from the core's memory. There may be a million destinations, and
 * the shard must also handle mail. So each turn of the loop does a part, and the request goes back into the mailbox.
 * Changes during that time may or may not be included. */
#include "scheduler/shard/admin/shard_admin.h"

#include "common/base/alloc.h"
#include "common/mail/routing_key.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"

/* A size costs little. And after a start each turn takes long, because the leader reads its flows, so there must be few turns. */
enum { PAGE = 256, PAGES_PER_TURN = 16, PAGES_OF_SIZES_PER_TURN = 256 };

static void set_names(struct admin_destination *d, struct pr_slice name, struct pr_slice source)
{
    *d = (struct admin_destination){.destination = pr_strndup(name.ptr, name.len),
                                    .source = pr_strndup(source.ptr, source.len),
                                    .next_due_ms = UINT64_MAX};
}

static struct admin_destination *add(struct admin_request *r, struct pr_slice name, struct pr_slice source)
{
    if ((r->listing.n_destinations & (r->listing.n_destinations - 1)) == 0)
        r->listing.destinations = pr_realloc(r->listing.destinations, PR_MAX(r->listing.n_destinations * 2, (size_t)1) * sizeof *r->listing.destinations);
    struct admin_destination *d = &r->listing.destinations[r->listing.n_destinations++];
    set_names(d, name, source);
    return d;
}

static void add_up(struct admin_destination *d, const struct sched_dest_info *from)
{
    d->rows += from->rows;
    d->later += from->later;
    d->backlog += from->backlog;
    d->stopped += from->stopped;
    d->limited += from->limited;
    d->unanswered += from->unanswered;
    d->inflight += from->inflight;
    d->held += from->held;
    d->next_due_ms = PR_MIN(d->next_due_ms, from->next_due_ms);
    d->credit += from->credit;
}

static void least_first(struct admin_request *r)
{
    size_t least = 0;
    for (size_t i = 1; i < r->listing.n_destinations; i++)
        if (r->listing.destinations[i].rows < r->listing.destinations[least].rows)
            least = i;
    struct admin_destination first = r->listing.destinations[0];
    r->listing.destinations[0] = r->listing.destinations[least];
    r->listing.destinations[least] = first;
}

/* When there are `top` of them, the one with the least mail is first and is replaced by a larger one. */
static void list_path(struct admin_request *r, const struct sched_dest_info *d)
{
    struct admin_destination *x = r->listing.destinations;
    if (r->listing.top == 0 || r->listing.n_destinations < r->listing.top) {
        x = add(r, d->ref.destination, d->ref.pool);
    } else if (d->rows > x->rows) {
        pr_free(x->destination);
        pr_free(x->source);
        pr_free(x->stopped_tenant);
        pr_free(x->limited_tenant);
        set_names(x, d->ref.destination, d->ref.pool);
    } else {
        return;
    }
    add_up(x, d);
    x->next_flow = d->next_flow;
    x->stopped_tenant = pr_strndup(d->stopped_tenant.ptr, d->stopped_tenant.len);
    x->limited_tenant = pr_strndup(d->limited_tenant.ptr, d->limited_tenant.len);
    x->limited_everywhere = d->limited_everywhere;
    if (r->listing.n_destinations == r->listing.top)
        least_first(r);
}

static void list_source(struct admin_request *r, const struct sched_dest_info *d)
{
    size_t i = 0;
    while (i < r->listing.n_destinations && !pr_slice_eq_str(d->ref.pool, r->listing.destinations[i].destination))
        i++;
    add_up(i < r->listing.n_destinations ? &r->listing.destinations[i] : add(r, d->ref.pool, PR_SLICE_LIT("")), d);
}

static void list_tenants(struct shard *s, struct admin_request *r)
{
    struct sched_tenant_info page[PAGE];
    size_t cursor = 0;
    for (size_t n; (n = sched_tenant_list(s->sched, &cursor, page, PAGE)) > 0;)
        for (size_t i = 0; i < n; i++)
            add(r, page[i].tenant, PR_SLICE_LIT(""))->rows = page[i].rows;
}

uint64_t sched_admin_hash(struct pr_slice destination) { return pr_hash(destination, 0); }

static void add_size(struct admin_request *r, uint64_t name_hash, uint64_t rows, uint32_t flow)
{
    if (rows == 0)
        return;
    if ((r->listing.n_sizes & (r->listing.n_sizes - 1)) == 0)
        r->listing.sizes = pr_realloc(r->listing.sizes, PR_MAX(r->listing.n_sizes * 2, (size_t)1) * sizeof *r->listing.sizes);
    r->listing.sizes[r->listing.n_sizes++] = (struct admin_size){name_hash, (uint32_t)PR_MIN(rows, (uint64_t)UINT32_MAX), flow};
}

static void count_ages(struct shard *s, struct admin_request *r)
{
    uint64_t below_ms[QREAD_SHAPE_BUCKETS - 1];
    struct sched_stats stats;
    for (unsigned i = 0; i < PR_ARRAY_LEN(below_ms); i++)
        below_ms[i] = pr_qread_shape_minutes(i) * UINT64_C(60000);
    pr_fsm_by_age(s->fsm, sched_shard_now(s).wall.ms, below_ms, PR_ARRAY_LEN(below_ms), r->listing.by_age);
    sched_stats(s->sched, &stats);
    r->listing.rows = stats.rows;
    r->listing.counted = stats.uncounted == 0;
}

static void list_flows(struct shard *s, struct admin_request *r)
{
    const struct flow_entry *page[PAGE];
    size_t it = r->listing.cursor, n = 0;
    /* Nearly all of the time goes into waiting for memory, so it is asked for ahead. */
    for (; n < PAGE && (page[n] = pr_map_next(&s->flow_ids, &it, NULL)) != NULL; n++)
        __builtin_prefetch(page[n]);
    for (size_t i = 0; i < n; i++)
        __builtin_prefetch(r->listing.flows == ADMIN_FLOWS_BY_DOMAIN ? page[i]->domain.ptr : page[i]->destination);
    for (size_t i = 0; i < n; i++) {
        const struct flow_entry *f = page[i];
        struct pr_slice name = r->listing.flows == ADMIN_FLOWS_BY_DOMAIN ? pr_mail_key_domain(f->domain)
                                                                 : pr_slice_str(sched_shard_flow_receiver(f));
        if (r->listing.flows == ADMIN_FLOWS_BY_TENANT)
            name = pr_mail_tenant_of(f->tenant);
        add_size(r, sched_admin_hash(name), sched_flow_rows(s->sched, f->flow_id), f->flow_id);
    }
    r->listing.cursor = n == PAGE ? (uint32_t)it : 0;
    if (r->listing.cursor == 0)
        count_ages(s, r);
}

static void visit_flows(struct shard *s, struct admin_listing *l)
{
    struct sched_listed_flow page[SCHED_FLOW_PAGE];
    size_t seen = 0;
    do {
        size_t n = sched_flow_list(s->sched, &l->cursor, page);
        for (size_t i = 0; i < n; i++, seen++)
            l->visitor.visit(l->visitor.data, s, &page[i]);
    } while (l->cursor != 0 && seen < PAGE);
}

static bool is_wanted(const struct admin_request *r, uint64_t hash)
{
    size_t from = 0, to = r->listing.n_only;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (r->listing.only[middle] == hash)
            return true;
        if (r->listing.only[middle] < hash)
            from = middle + 1;
        else
            to = middle;
    }
    return false;
}

/* Looks closely only at the destinations that are asked for. */
static void list_some(struct shard *s, struct admin_request *r)
{
    struct sched_dest_size page[PAGE];
    struct sched_dest_info d;
    size_t n = sched_dest_sizes(s->sched, &r->listing.cursor, page, PAGE);
    for (size_t i = 0; i < n; i++)
        if (r->listing.sizes_only)
            add_size(r, page[i].name_hash, page[i].rows, 0);
        else if (is_wanted(r, page[i].name_hash) && sched_dest_get(s->sched, page[i].ref.destination, page[i].ref.pool, &d) == 0)
            list_path(r, &d);
}

static void list_all(struct shard *s, struct admin_request *r)
{
    struct sched_dest_info page[PAGE];
    size_t n = sched_dest_list(s->sched, &r->listing.cursor, page, PAGE);
    for (size_t i = 0; i < n; i++)
        if (r->listing.sum_by == ADMIN_BY_SOURCE)
            list_source(r, &page[i]);
        else
            list_path(r, &page[i]);
}

/* False: not finished. */
static bool list_slice(struct shard *s, struct admin_request *r)
{
    bool sizes = r->listing.sizes_only || r->listing.only != NULL || r->listing.visitor.visit != NULL;
    int pages = sizes ? PAGES_OF_SIZES_PER_TURN : PAGES_PER_TURN;
    for (int k = 0; k < pages; k++) {
        if (r->listing.visitor.visit != NULL)
            visit_flows(s, &r->listing);
        else if (r->listing.flows != ADMIN_NO_FLOWS)
            list_flows(s, r);
        else if (r->listing.sizes_only || r->listing.only != NULL)
            list_some(s, r);
        else
            list_all(s, r);
        if (r->listing.cursor == 0)
            return true;
    }
    return false;
}

static void list_paths_of_flows(struct shard *s, struct admin_request *r)
{
    for (size_t i = 0; i < r->n_ids; i++) {
        const struct flow_entry *f = pr_map_get(&s->flow_ids, r->ids[i]);
        (void)add(r, pr_slice_str(f == NULL ? "" : f->destination), pr_slice_str(f == NULL ? "" : f->source));
    }
    sched_shard_admin_finish(r, 0);
}

void sched_shard_list(struct shard *s, struct admin_request *r)
{
    if (r->listing.paths_of_flows) {
        list_paths_of_flows(s, r);
        return;
    }
    if (r->listing.sites_only) {
        sched_shard_sites_list(s, r);
        return;
    }
    if (r->destination != NULL) {
        sched_shard_site_find(s, r);
        return;
    }
    if (r->listing.sum_by == ADMIN_BY_TENANT)
        list_tenants(s, r);
    if (r->listing.sum_by == ADMIN_BY_TENANT || list_slice(s, r)) {
        sched_shard_admin_finish(r, 0);
        return;
    }
    if (sched_admin_request_start(s, r) != 0)
        sched_shard_admin_finish(r, PR_ECLOSED);
}
