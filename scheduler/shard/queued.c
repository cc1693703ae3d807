#include "scheduler/shard/queued.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/shard/limits/shard_zero.h"
#include "scheduler/shard/replicas.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/shard/writes.h"
#include "scheduler/storage/queue/suppress_index.h"
#include "scheduler/storage/queue/tenant_mail.h"

enum { INDEX_STEP = 1000, PAGE_TENANTS = 1000, INHERITED_MAX = 100000, MESSAGE_WEIGHT = 64 * 1024 };

struct shard_queued {
    bool indexing, has_remote;
    struct pr_map remote; /* hash of a tenant -> struct wire_queued, of the shards that this node lacks */
};

/* ---- the index ---- */

static void step_ended(struct shard *s, void *data, int error)
{
    (void)data;
    s->queued->indexing = false;
    if (error == 0)
        sched_shard_index_tenants(s);
}

static bool pass_over(void *data, const struct qread_msg *m)
{
    (void)data;
    (void)m;
    return true;
}

void sched_shard_index_tenants(struct shard *s)
{
    static const struct waiter_ops ops = {.ended = step_ended};
    const struct cmd step = {.type = CMD_INDEX, .n_messages = INDEX_STEP};
    uint64_t cursor = pr_fsm_indexed(s->fsm);
    bool more = false;
    if (cursor == UINT64_MAX || s->queued->indexing || sched_shard_is_damaged(s))
        return;
    /* Damage must show here: a command that cannot be applied would stop a single node. */
    if (pr_qread_messages(s->stage, &cursor, INDEX_STEP, pass_over, NULL, &more) == 0 &&
        pr_suppress_index_probe(s->stage, INDEX_STEP) == 0)
        s->queued->indexing = sched_shard_propose(s, &step, &ops, NULL) == 0;
}

/* ---- sums ---- */

struct reading {
    const struct replicas *replicas;
    struct pr_map *sums;
    const uint64_t *only; /* NULL: all tenants */
};

static bool add_page(void *data, const struct pr_row *row)
{
    const struct reading *r = data;
    const struct wire_queued_page *p = &row->queued_page;
    uint32_t shard = 0;
    if (pr_parse_u32(row->name, WIRE_SHARDS_MAX, &shard) != 0 || sched_replicas_has(r->replicas, shard))
        return true;
    for (size_t i = 0; i < p->tenants.n && i < p->messages.n && i < p->bytes.n; i++) {
        if (r->only != NULL && *r->only != p->tenants.of[i])
            continue;
        struct wire_queued *sum = pr_map_get(r->sums, p->tenants.of[i]);
        if (sum == NULL) {
            sum = pr_new(struct wire_queued);
            (void)pr_map_put(r->sums, p->tenants.of[i], sum);
        }
        sum->messages += p->messages.of[i];
        sum->bytes += p->bytes.of[i];
    }
    return true;
}

static void read_remote(struct replicas *r, const uint64_t *only, struct pr_map *ret)
{
    unsigned ticket = sched_replicas_enter(r);
    pr_map_init(ret, 0);
    if (sched_replicas_has(r, 0))
        (void)!pr_rows_each(r->of[0]->stage, ROW_QUEUED, "", add_page, &(struct reading){r, ret, only});
    sched_replicas_leave(r, ticket);
}

static struct wire_queued add_local(struct replicas *r, const struct pr_map *remote, struct pr_slice tenant)
{
    const struct wire_queued *elsewhere = pr_map_get(remote, pr_hash(tenant, 0));
    struct wire_queued sum = elsewhere != NULL ? *elsewhere : (struct wire_queued){0};
    unsigned ticket = sched_replicas_enter(r);
    REPLICAS_EACH (shard, r) {
        struct wire_queued q = pr_fsm_queued(r->of[shard]->fsm, tenant);
        sum.messages += q.messages;
        sum.bytes += q.bytes;
    }
    sched_replicas_leave(r, ticket);
    return sum;
}

struct wire_queued sched_queued_in_cluster(struct replicas *r, struct pr_slice tenant)
{
    struct pr_map remote;
    uint64_t hash = pr_hash(tenant, 0);
    read_remote(r, &hash, &remote);
    struct wire_queued sum = add_local(r, &remote, tenant);
    pr_map_fini_all(&remote);
    return sum;
}

struct own_mail {
    uint64_t start_ms;
    struct wire_queued sum;
};

static bool subtract_inherited(void *data, const struct qread_msg *m)
{
    struct own_mail *own = data;
    if (tenure_date_of_message(m->msg_id) >= own->start_ms)
        return false;
    own->sum.messages -= own->sum.messages > 0;
    own->sum.bytes -= PR_MIN(own->sum.bytes, m->size_bytes);
    return true;
}

struct wire_queued sched_queued_in_tenure(struct replicas *r, struct pr_slice tenant)
{
    struct own_mail own = {sched_tenure_start_ms(r, tenant), sched_queued_in_cluster(r, tenant)};
    if (own.start_ms == 0)
        return own.sum;
    unsigned ticket = sched_replicas_enter(r);
    REPLICAS_EACH (shard, r) {
        uint64_t cursor = 0;
        bool more = false;
        (void)!pr_qread_tenant_messages(r->of[shard]->stage, tenant, &cursor, INHERITED_MAX, subtract_inherited, &own,
                                        &more);
    }
    sched_replicas_leave(r, ticket);
    return own.sum;
}

struct wire_queued sched_shard_queued(struct shard *s, struct pr_slice tenant)
{
    if (!s->queued->has_remote)
        read_remote(s->o.replicas, NULL, &s->queued->remote);
    s->queued->has_remote = true;
    return add_local(s->o.replicas, &s->queued->remote, tenant);
}

static void forget_remote(struct shard *s)
{
    if (s->queued->has_remote)
        pr_map_fini_all(&s->queued->remote);
    s->queued->has_remote = false;
}

/* ---- publishing ---- */

struct line {
    uint64_t tenant, messages, bytes;
};

static void add_line(void *lines, struct pr_slice tenant, const struct wire_queued *q)
{
    pr_buf_append(lines, &(struct line){pr_hash(tenant, 0), q->messages, q->bytes}, sizeof(struct line));
}

static int largest_first(const void *a, const void *b)
{
    const struct line *x = a, *y = b;
    uint64_t of_x = x->bytes + x->messages * MESSAGE_WEIGHT, of_y = y->bytes + y->messages * MESSAGE_WEIGHT;
    return (of_x < of_y) - (of_x > of_y);
}

static struct wire_queued_page make_page(struct shard *s)
{
    struct pr_buf all = {0};
    pr_fsm_queued_each(s->fsm, add_line, &all);
    struct line *lines = (void *)all.ptr;
    size_t n = all.len / sizeof *lines;
    if (n > 0)
        qsort(lines, n, sizeof *lines, largest_first);
    n = PR_MIN(n, (size_t)PAGE_TENANTS);
    uint64_t *columns = pr_arena_alloc(&s->turn, (n + 1) * sizeof *lines);
    for (size_t i = 0; i < n; i++) {
        columns[i] = lines[i].tenant;
        columns[n + i] = lines[i].messages;
        columns[2 * n + i] = lines[i].bytes;
    }
    pr_buf_fini(&all);
    return (struct wire_queued_page){{n, columns}, {n, columns + n}, {n, columns + 2 * n}};
}

/* It compares with what shard 0 has, so a lost write repairs itself. */
static void publish(struct shard *s)
{
    const struct wire_cluster *c = &s->map->c;
    struct shard_zero z;
    struct pr_buf stored = {0};
    char name[12];
    if (s->o.id == 0 || s->o.id >= c->n_places || !sched_shard_zero_enter(s, &z))
        return;
    (void)snprintf(name, sizeof name, "%u", s->o.id);
    struct pr_row row = {ROW_QUEUED, pr_slice_str(name), .queued_page.tenants.n = 0};
    if (c->places[s->o.id].n < c->n)
        row.queued_page = make_page(s);
    row.gone = row.queued_page.tenants.n == 0;
    const struct cmd put = pr_row_command(&row, &s->turn);
    (void)!pr_qread_gate(z.stage, put.gate.key, &stored);
    if (sched_shard_zero_leave(s, &z) && !pr_slice_eq(pr_buf_slice(&stored), put.gate.value))
        (void)!sched_write(s->o.writes, 0, &put, 0, NULL);
    pr_buf_fini(&stored);
}

static void second(struct shard *s)
{
    forget_remote(s);
    if (sched_customers_facts(s->o.customers).totals.revision > 0 || pr_fsm_indexed(s->fsm) > 0)
        sched_shard_index_tenants(s);
    if (s->map != NULL && s->o.writes != NULL && s->o.replicas != NULL && pr_fsm_indexed(s->fsm) > 0)
        publish(s);
}

const struct shard_part sched_shard_queued_part = {SHARD_STATE(queued), .fini = forget_remote,
                                                   .step_down = forget_remote, .second = second};
