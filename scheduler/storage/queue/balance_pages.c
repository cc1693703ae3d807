#include "scheduler/storage/queue/balance_pages.h"

#include "scheduler/storage/queue/event_rows.h"

struct making {
    size_t seen, first;
    struct pr_buf value, balance;
};

static void put_tenant(void *data, struct pr_slice tenant, const struct event_balance *b)
{
    struct making *m = data;
    size_t at = m->seen++;
    if (at < m->first || at >= m->first + BALANCE_PAGE_TENANTS)
        return;
    pr_event_balance_encode(b, &m->balance);
    pr_buf_len16(&m->value, tenant);
    pr_buf_len16(&m->value, pr_buf_slice(&m->balance));
}

int pr_balance_page_make(struct stage *own, const struct balance_page *page, struct pr_arena *arena, struct pr_row *ret)
{
    struct making m = {.first = (size_t)page->number * BALANCE_PAGE_TENANTS};
    struct event_head head;
    pr_buf_le64(&m.value, page->time_ms);
    int rc = pr_events_balances(own, &head, put_tenant, &m);
    *ret = (struct pr_row){ROW_BALANCE, pr_arena_format(arena, "%u/%u", page->shard, page->number),
                           .bytes = pr_arena_dup(arena, pr_buf_slice(&m.value))};
    pr_buf_fini(&m.value);
    pr_buf_fini(&m.balance);
    return rc == 0 && m.seen <= m.first ? PR_ENOTFOUND : rc;
}

struct reading {
    uint64_t since_ms;
    event_balance_fn on_tenant;
    void *data;
    int error;
};

static int read_page(const struct reading *r, struct pr_slice in)
{
    uint64_t time_ms;
    if (pr_get_le64(&in, &time_ms) != 0)
        return PR_ECORRUPT;
    while (in.len > 0 && time_ms >= r->since_ms) {
        struct pr_slice tenant, encoded;
        struct event_balance b;
        if (pr_get_len16(&in, &tenant) != 0 || pr_get_len16(&in, &encoded) != 0)
            return PR_ECORRUPT;
        PR_TRY(pr_event_balance_decode(encoded, &b));
        r->on_tenant(r->data, tenant, &b);
    }
    return 0;
}

static bool on_page(void *data, const struct pr_row *row)
{
    struct reading *r = data;
    r->error = read_page(r, row->bytes);
    return r->error == 0;
}

int pr_balance_pages_read(struct stage *heir, uint32_t shard, event_balance_fn on_tenant, void *data)
{
    struct event_head head;
    struct pr_buf prefix = {0};
    PR_TRY(pr_events_head(heir, &head));
    struct reading r = {head.since_ms, on_tenant, data, 0};
    pr_buf_printf(&prefix, "%u/", shard);
    int rc = pr_rows_each(heir, ROW_BALANCE, pr_buf_cstr(&prefix), on_page, &r);
    pr_buf_fini(&prefix);
    return rc != 0 ? rc : r.error;
}

bool pr_balance_page_forget(struct pr_row *page, struct pr_slice tenant, struct pr_arena *arena)
{
    struct pr_buf out = {0};
    struct pr_slice in = page->bytes, name, balance;
    uint64_t time_ms;
    bool found = false;
    if (pr_get_le64(&in, &time_ms) != 0)
        return false;
    pr_buf_le64(&out, time_ms);
    while (pr_get_len16(&in, &name) == 0 && pr_get_len16(&in, &balance) == 0) {
        found = found || pr_slice_eq(name, tenant);
        pr_buf_len16(&out, pr_slice_eq(name, tenant) ? PR_SLICE_LIT(BALANCE_OF_DELETED) : name);
        pr_buf_len16(&out, balance);
    }
    page->bytes = pr_arena_take(arena, &out);
    return found;
}
