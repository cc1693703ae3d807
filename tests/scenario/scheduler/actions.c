/* actions.c - what the cores ask for is said, for the script to expect; scans read its rows. */
#include "script.h"

static int by_key(const void *a, const void *b)
{
    const struct sched_row *x = a, *y = b;
    if (x->flow != y->flow)
        return x->flow < y->flow ? -1 : 1;
    if (x->key.due_ms != y->key.due_ms)
        return x->key.due_ms < y->key.due_ms ? -1 : 1;
    if (x->key.msg_id != y->key.msg_id)
        return x->key.msg_id < y->key.msg_id ? -1 : 1;
    return x->key.group < y->key.group ? -1 : x->key.group > y->key.group;
}

static void on_scan(void *data, const struct sched_scan *scan, struct sched_row *rows, struct sched_scan_end *ret)
{
    struct run *r = data;
    struct sched_row from = {.flow = scan->flow, .key = scan->from};
    qsort(r->rows, r->n_rows, sizeof *r->rows, by_key);
    *ret = (struct sched_scan_end){0, UINT64_MAX};
    for (size_t i = 0; i < r->n_rows; i++) {
        if (r->rows[i].flow != scan->flow || by_key(&r->rows[i], &from) < 0)
            continue;
        if (ret->n == scan->limit || r->rows[i].key.due_ms > scan->until_due_ms) {
            ret->next_due_ms = r->rows[i].key.due_ms;
            break;
        }
        rows[ret->n++] = r->rows[i];
    }
    if (r->show_scans)
        say(r, "scan flow=%u from=%" PRIu64 " rows=%zu", scan->flow, since(scan->from.due_ms), ret->n);
}

static void on_issue(void *data, const struct sched_issue *i)
{
    remember(data, i);
    say(data, "issue msg=%" PRIu64 " lane=%u", i->ref.msg_id, i->lane);
}

static void on_send(void *data, const struct sched_issue *i)
{
    say(data, "send msg=%" PRIu64 " lane=%u", i->ref.msg_id, i->lane);
}

static void on_cancel(void *data, uint32_t lane, const struct sched_ref *ref)
{
    say(data, "cancel lane=%u attempt=%lu", lane, number_of(data, ref));
}

static void on_free(void *data, const struct sched_ref *ref)
{
    say(data, "free attempt=%lu", number_of(data, ref));
}

static void on_demand(void *data, const struct sched_dest_ref *d, uint32_t backlog, uint32_t weight)
{
    say(data, "demand dest=%.*s backlog=%u weight=%u%s", PR_SLICE_ARG(d->destination), backlog, weight,
        sched_demand_marks(((struct run *)data)->sched, d).asks_why ? " why" : "");
}

static void on_check(void *data, pr_wall until)
{
    struct run *r = data;
    (void)until;
    r->check_pending = true;
}

static void on_quarantine(void *data, const struct sched_row *row, uint32_t losses)
{
    say(data, "quarantine msg=%" PRIu64 " losses=%u", row->key.msg_id, losses);
}

static void on_grant(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n)
{
    struct run *r = data;
    (void)t_seq;
    if (n == 0)
        say(r, "grant holder=%" PRIu64, holder);
    for (size_t i = 0; i < n; i++) {
        struct pr_buf rate = {0};
        if (items[i].rate_count != 0)
            pr_buf_printf(&rate, " rate=%" PRIu64 "/%" PRIu64, items[i].rate_count, items[i].rate_per_ms);
        say(r, "grant holder=%" PRIu64 " dest=%.*s slots=%u%s", holder, PR_SLICE_ARG(items[i].destination), items[i].slots,
            pr_buf_cstr(&rate));
        pr_buf_fini(&rate);
        *last_seq(r, holder, items[i].destination) = items[i].seq;
    }
}

static void on_moved(void *data, struct pr_slice destination, struct pr_slice pool, enum gate_state from,
                     enum gate_state to, const char *reason, uint64_t for_ms)
{
    (void)pool;
    (void)for_ms;
    say(data, "moved dest=%.*s from=%s to=%s # %s", PR_SLICE_ARG(destination), sched_gate_state_names[from],
        sched_gate_state_names[to], reason);
}

static void on_limit(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret)
{
    const struct run *r = data;
    (void)pool;
    *ret = (struct gate_limit){.connections = 20, .messages_per_connection = 100, .recipients_per_message = 100};
    for (size_t i = 0; i < r->n_limits; i++)
        if (pr_slice_eq_str(destination, r->limits[i].destination))
            *ret = r->limits[i].limit;
}

static unsigned on_group(void *data, struct pr_slice destination)
{
    const struct run *r = data;
    return pr_slice_eq_str(destination, r->grouped);
}

const struct sched_actions sched_says = {.scan = on_scan, .issue = on_issue, .send_job = on_send,
    .cancel = on_cancel, .free_lease = on_free, .demand = on_demand,
    .check = on_check, .quarantine = on_quarantine, .group = on_group};
const struct gate_actions gate_says = {.limit = on_limit, .grant = on_grant, .moved = on_moved};
