#include "common/base/array.h"
#include "common/conf/tenant_terms.h"
#include "scheduler/api/usage/usage.h"
#include "scheduler/shard/customers.h"

/* Merges the rows with the stored tenants. There is one more of those than a page takes, or there are no others. */
struct merging {
    const struct usage_query *q;
    struct usage_page *page;
    struct cust_page stored; /* those that are left */
    size_t names;
};

/* False: the page is full. */
static bool add(struct merging *m, struct usage_row row, const struct cust_object *stored)
{
    struct usage_page *p = m->page;
    struct pr_slice last = p->n == 0 ? PR_SLICE_LIT("") : p->items[p->n - 1].row.tenant;
    if (!pr_slice_eq(last, row.tenant) && m->names++ >= m->q->limit) {
        p->next = last;
        return false;
    }
    row.tenant = pr_arena_dup(&p->arena, row.tenant);
    PR_ARRAY_GROW(p->items, p->n, p->cap, 16);
    p->items[p->n++] = (struct usage_item){row, stored};
    return true;
}

static bool add_stored(struct merging *m, struct wire_usage totals)
{
    const struct cust_object *o = m->stored.items++;
    m->stored.n--;
    return add(m, (struct usage_row){o->name, o->created, totals}, o);
}

static bool on_row(void *data, const struct usage_row *row)
{
    struct merging *m = data;
    if (m->q->tenant.len > 0 && !pr_slice_eq(row->tenant, m->q->tenant))
        return false;
    if (pr_slice_eq(row->tenant, m->q->after))
        return true;
    while (m->stored.n > 0 && pr_slice_cmp(m->stored.items->name, row->tenant) < 0)
        if (!add_stored(m, (struct wire_usage){0}))
            return false;
    const struct cust_object *o = m->stored.items;
    if (m->stored.n > 0 && pr_slice_eq(o->name, row->tenant) && o->created.ms == row->created.ms)
        return add_stored(m, row->totals);
    bool hidden = m->q->own && (m->stored.n > 0 || row->created.ms != 0);
    return hidden || add(m, *row, NULL);
}

int sched_usage_page_read(const struct usage_query *q, struct usage_page *ret)
{
    struct merging m = {.q = q, .page = ret};
    const struct cust_query tenants = {
        .kind = CUST_TENANT, .tenant = q->tenant, .after = q->after, .limit = q->limit + 1};
    *ret = (struct usage_page){0};
    PR_TRY(sched_customers_list(q->node->customers, &tenants, &ret->arena, &m.stored));
    PR_TRY(pr_usage_each(q->zero, q->month.number, q->tenant.len > 0 ? q->tenant : q->after, on_row, &m));
    while (m.stored.n > 0 && add_stored(&m, (struct wire_usage){0}))
        continue;
    if (ret->n == 0 && q->tenant.len > 0 && pr_config_tenant_entry(q->config, q->tenant) != NULL)
        (void)add(&m, (struct usage_row){.tenant = q->tenant}, NULL);
    return 0;
}

void sched_usage_page_fini(struct usage_page *p)
{
    pr_free(p->items);
    pr_arena_fini(&p->arena);
}
