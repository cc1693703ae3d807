#include "scheduler/erasure/orders.h"

#include <inttypes.h>
#include <time.h>

#include "common/base/shares/fair.h"
#include "common/sys/clock.h"
#include "scheduler/shard/reports/shard_list.h"
#include "scheduler/shard/writes.h"

enum { ERASING_MAX = 1000, UNFINISHED_MAX = 10000, ERASING_OF_TENANT_MAX = 100, LOOK_MS = 2 };

static struct stage *zero_of(const struct event_node *n) { return sched_shard_stage(n->shards->of[0]); }

/* Returns when this node can read it. */
static int commit(const struct event_node *n, const struct wire_edit *e, struct pr_arena *arena, uint64_t timeout_ms)
{
    const struct cmd c = pr_erasure_command(e, arena);
    pr_mono until = pr_mono_add(pr_clock_now().mono, timeout_ms);
    uint64_t index;
    PR_TRY(sched_write(n->writes, 0, &c, timeout_ms, &index));
    while (sched_list_facts(n->shards).applied < index) {
        if (pr_clock_now().mono.ms >= until.ms)
            return PR_EAGAIN;
        (void)nanosleep(&(struct timespec){.tv_nsec = LOOK_MS * 1000000L}, NULL);
    }
    return 0;
}

static int place(const struct event_node *n, const struct pr_row *row, struct pr_arena *arena, uint64_t timeout_ms)
{
    struct pr_slice value = pr_wire_row_encode(&pr_wire_row_erasure, &row->erasure, arena);
    return commit(n, &(struct wire_edit){.op = ERASE_ORDER, .key = row->name, .value = value}, arena, timeout_ms);
}

struct cmd sched_erasure_progress(struct pr_slice row_name, const struct wire_erasure *news, struct pr_arena *arena)
{
    struct pr_slice value = pr_wire_row_encode(&pr_wire_row_erasure, news, arena);
    return pr_erasure_command(&(struct wire_edit){.op = ERASE_PROGRESS, .key = row_name, .value = value}, arena);
}

static bool count_row(void *n, struct pr_slice key, struct pr_slice value)
{
    (void)key;
    (void)value;
    ++*(uint64_t *)n;
    return true;
}

static uint64_t count(const struct event_node *n, enum pr_row_kind kind, const char *under)
{
    struct pr_buf prefix = {0};
    uint64_t rows = 0;
    (void)!pr_qread_gates(zero_of(n), pr_row_key(kind, pr_slice_str(under), &prefix), count_row, &rows);
    pr_buf_fini(&prefix);
    return rows;
}

/* own: how the names of a calling tenant's rows begin; NULL for the operator, who has as much again. */
static int admit(const struct event_node *n, enum pr_row_kind kind, uint64_t capacity, const char *own)
{
    uint64_t all = count(n, kind, "");
    if (own == NULL)
        return all < 2 * capacity ? 0 : PR_EAGAIN;
    return all < capacity && count(n, kind, own) < pr_fair_limit(capacity - all, capacity) ? 0 : PR_EDENIED;
}

static int read_key(const struct event_node *n, struct pr_row *key, struct pr_arena *arena, uint64_t timeout_ms)
{
    char fresh[ERASURE_KEY_LEN];
    if (pr_row_read(zero_of(n), key, arena) == 0)
        return 0;
    pr_random_bytes(fresh, sizeof fresh);
    PR_TRY(commit(n, &(struct wire_edit){.op = ERASE_HASH_KEY, .value = {fresh, sizeof fresh}}, arena, timeout_ms));
    return pr_row_read(zero_of(n), key, arena);
}

/* Ids sort by time. */
static struct pr_slice name_of(const struct wire_erasure *e, uint64_t salt, struct pr_arena *arena)
{
    return pr_arena_format(arena, "%.*s/%011" PRIx64 "%09" PRIx64, PR_SLICE_ARG(e->tenant), e->until_ms, salt >> 28);
}

struct pr_slice sched_erasure_id(struct pr_slice row_name)
{
    return pr_slice_from(row_name, pr_slice_rfind(row_name, '/') + 1);
}

int sched_erase_person(const struct event_node *n, struct pr_slice address, struct pr_row *row, struct pr_arena *arena,
                       uint64_t timeout_ms)
{
    struct wire_erasure *e = &row->erasure;
    struct pr_row key = {.kind = ROW_HASH_KEY};
    struct pr_buf subject = {0};
    const char *own =
        (e->flags & ERASURE_BY_TENANT) == 0 ? NULL : pr_arena_printf(arena, "%.*s/", PR_SLICE_ARG(e->tenant));
    if (!sched_replicas_has(n->shards, 0))
        return PR_EAGAIN;
    if (own != NULL && count(n, ROW_ERASING, own) >= ERASING_OF_TENANT_MAX)
        return PR_EDENIED;
    PR_TRY(admit(n, ROW_ERASING, ERASING_MAX, own));
    PR_TRY(admit(n, ROW_ERASURE, UNFINISHED_MAX, own));
    PR_TRY(read_key(n, &key, arena, timeout_ms));
    pr_erasure_subject(key.bytes, address, &subject);
    e->subject = pr_arena_take(arena, &subject);
    e->ordered_ms = pr_clock_now().wall.ms;
    e->until_ms = sched_shard_stored_now_ms(n->shards->of[0]);
    row->name = name_of(e, pr_random_seed(), arena);
    return place(n, row, arena, timeout_ms);
}

int sched_erase_tenant(const struct event_node *n, struct pr_slice name, uint64_t until_ms, uint64_t timeout_ms)
{
    struct pr_arena arena = {0};
    struct pr_row row = {
        .erasure = {
            .tenant = name, .flags = ERASURE_OF_TENANT, .ordered_ms = pr_clock_now().wall.ms, .until_ms = until_ms}};
    /* Leaves room for the erasures of people. */
    if (!sched_replicas_has(n->shards, 0) || count(n, ROW_ERASING, "") >= ERASING_MAX / 2 ||
        count(n, ROW_ERASURE, "") >= UNFINISHED_MAX)
        return PR_EAGAIN;
    row.name = name_of(&row.erasure, pr_hash(name, 0), &arena);
    row.erasure.until_ms = sched_shard_stored_now_ms(n->shards->of[0]);
    int rc = read_key(n, &(struct pr_row){.kind = ROW_HASH_KEY}, &arena, timeout_ms);
    if (rc == 0)
        rc = place(n, &row, &arena, timeout_ms);
    pr_arena_fini(&arena);
    return rc;
}

static bool until_of_tenant(void *data, const struct pr_row *row)
{
    bool *found = data;
    *found = (row->erasure.flags & ERASURE_OF_TENANT) != 0;
    return !*found;
}

bool sched_erases_tenant(const struct event_node *n, struct pr_slice name)
{
    char *under = pr_strdup_printf("%.*s/", PR_SLICE_ARG(name));
    bool found = false;
    int rc = sched_replicas_has(n->shards, 0) ? pr_rows_each(zero_of(n), ROW_ERASING, under, until_of_tenant, &found)
                                              : PR_EAGAIN;
    pr_free(under);
    return found || rc != 0;
}
