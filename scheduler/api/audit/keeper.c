#include "scheduler/api/audit/keeper.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/wire/version.h"
#include "scheduler/api/api.h"
#include "scheduler/api/audit/retention.h"
#include "scheduler/events/follower.h"

enum { PAUSE_MS = 1000, COMMIT_MS = 5000, AWAIT_MS = 2000, AT_ONCE = 100, TRIM_EVERY = 100 /* parts */ };

struct audit_keeper {
    struct follower follower;
    struct node *node;
    size_t untrimmed; /* parts that it has stored since */
};

/* Commits rows in order, and returns how many. */
static size_t write_rows(struct node *n, const struct pr_row *rows, size_t count)
{
    struct write *writes[AT_ONCE];
    size_t done = 0;
    for (size_t begun = 0; done == begun && begun < count;) {
        const size_t batch = PR_MIN(count - begun, (size_t)AT_ONCE);
        for (size_t i = 0; i < batch; i++)
            writes[i] =
                sched_write_start(n->writes, &(struct write_wish){.row = &rows[begun + i], .timeout_ms = COMMIT_MS});
        for (size_t i = 0; i < batch; i++) {
            done += done == begun + i && sched_write_wait(writes[i], NULL) == 0;
            sched_write_free(writes[i]);
        }
        begun += batch;
    }
    return done;
}

/* A member of 0.6.0 would not record the rows in its journal, and so differ from the others. */
static bool can_store(struct audit_keeper *k)
{
    struct node *n = k->node;
    if (!sched_follower_enter(&k->follower))
        return false;
    const bool led = sched_api_holds(n, 0) || sched_api_leader_of(n, 0) != 0;
    sched_follower_leave(&k->follower);
    return led && sched_node_may_use(n, WIRE_LEVEL_0_7);
}

static size_t store(struct audit_keeper *k, const struct wire_audit *parts, size_t n, struct pr_arena *arena)
{
    struct pr_row *rows = pr_arena_alloc(arena, (n + 1) * sizeof *rows);
    for (size_t i = 0; i < n; i++)
        rows[i] = (struct pr_row){ROW_AUDIT,
                                  pr_arena_format(arena, "%012" PRIx64 "%016" PRIx64, parts[i].at_ms, parts[i].part),
                                  .audit = parts[i]};
    const size_t stored = write_rows(k->node, rows, n);
    for (size_t i = 0; i < stored; i++)
        sched_audit_stored(k->node->audit, &parts[i]);
    return stored;
}

static void trim(struct audit_keeper *k, struct pr_arena *arena)
{
    struct replicas *shards = &k->node->replicas;
    struct audit_rows all = {0};
    struct pr_row *excess = NULL;
    if (!sched_follower_enter(&k->follower))
        return;
    const bool read =
        sched_replicas_has(shards, 0) && sched_audit_read(sched_shard_stage(shards->of[0]), arena, &all) == 0;
    sched_follower_leave(&k->follower);
    const size_t n = read ? sched_audit_excess(&all, arena, &excess) : 0;
    if (write_rows(k->node, excess, n) == n)
        k->untrimmed = 0;
    pr_free(all.of);
}

static uint64_t turn(void *data, uint64_t pause_ms)
{
    struct audit_keeper *k = data;
    struct pr_arena arena = {0};
    struct wire_audit *parts;
    const bool can = can_store(k);
    (void)pause_ms;
    const size_t n = sched_audit_waiting(k->node->audit, can, &arena, &parts);
    const size_t stored = can ? store(k, parts, n, &arena) : 0;
    sched_audit_settle(k->node->audit, parts, n);
    k->untrimmed += stored;
    if (stored > 0 && k->untrimmed >= TRIM_EVERY)
        trim(k, &arena);
    pr_arena_fini(&arena);
    return PAUSE_MS;
}

void sched_audit_keeper_tend(struct node *n)
{
    static const struct follower_ops ops = {.thread_name = "audit", .send = turn};
    if (n->audit_keeper == NULL && n->writes != NULL) {
        struct audit_keeper *k = pr_new(struct audit_keeper);
        k->node = n;
        k->untrimmed = TRIM_EVERY; /* or a node that restarts often would never do it */
        sched_follower_init(&k->follower, &ops, k, &n->replicas);
        n->audit_keeper = k;
    }
    if (n->audit_keeper != NULL)
        (void)sched_follower_tend(&n->audit_keeper->follower, NULL, true);
}

void sched_audit_keeper_await(struct node *n)
{
    struct audit_keeper *k = n->audit_keeper;
    if (k == NULL)
        return;
    struct pr_wait wait = pr_wait_begin(AWAIT_MS);
    sched_follower_await(&k->follower, &wait);
    pr_wait_fini(&wait);
}

void sched_audit_keeper_stop(struct audit_keeper *k)
{
    if (k == NULL)
        return;
    sched_follower_fini(&k->follower);
    pr_free(k);
}
