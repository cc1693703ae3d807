#include "scheduler/node/recovery.h"

#include <stdio.h>
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/member/recovery.h"
#include "scheduler/node/recovery_journal.h"
#include "scheduler/node/replica_start.h"
#include "scheduler/storage/queue/campaigns/reader_rows.h"
#include "scheduler/storage/queue/event_jump.h"
#include "scheduler/storage/queue/rows.h"
#include "scheduler/storage/raft/raft_seed.h"

enum { PROBLEM_MS = 3000, FAILED_MS = 20000, SUBJECT_MAX = 24 };

/* ---- telling the operator ---- */

/* All nodes see the same, so only the first of those that run says it. */
static bool speaks(struct node *n, const struct wire_cluster *c, pr_mono now)
{
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++)
        if (m->id < n->identity.id && sched_directory_node(n->directory, m->id, now).silent_ms <= DIRECTORY_FRESH_MS)
            return false;
    return true;
}

static const char *effect_of(const struct wire_cluster *c, uint32_t shard)
{
    if (shard == 0)
        return "Its mail waits, and other mail may wait for the limits that it keeps. Members, tenants and the "
               "suppression list cannot change.";
    return shard < c->n_homes ? "Its mail waits, and other mail may wait for the limits that it keeps."
                              : "Its mail waits.";
}

void sched_node_name_lost_shards(struct node *n, const struct wire_cluster *c, pr_mono now)
{
    if (n->shut_out || !speaks(n, c, now))
        return;
    for (uint32_t shard = 0; shard < pr_wire_shards_end(c); shard++) {
        struct remains r;
        char subject[SUBJECT_MAX];
        if (shard < c->n_places && c->places[shard].life == WIRE_SHARD_RETIRED)
            continue;
        sched_recovery_survey(n->directory, c, shard, now, &r);
        if (!sched_recovery_is_down(&r))
            continue;
        struct pr_buf names = {0};
        for (size_t i = 0; i < r.n_silent; i++) {
            const struct wire_member *m = sched_cluster_by_id(c, r.silent[i]);
            if (m != NULL)
                pr_buf_printf(&names, "%s%.*s", names.len == 0 ? " Missing: " : ", ", PR_SLICE_ARG(m->name));
        }
        (void)snprintf(subject, sizeof subject, "shard %u", shard);
        pr_problem(n->log, PR_PROBLEM_SHARD_DOWN, pr_slice_str(subject), PROBLEM_MS,
                   "Shard %u has no majority: this scheduler reaches %zu of its %zu voters. %s Bring the other nodes "
                   "back. If their disks are lost for good, run `postrider shard recover %u`.%s",
                   shard, r.answering, r.voters, effect_of(c, shard), shard, pr_buf_cstr(&names));
        pr_buf_fini(&names);
    }
}

/* ---- the first replica of the new group ---- */

struct beginning {
    struct node *n;
    const struct wire_cluster *c;
    const struct wire_recovery *order;
    struct pr_arena arena;
};

static int add_row(struct beginning *b, const struct pr_row *row, struct cmd_batch *batch)
{
    const struct cmd c = pr_row_command(row, &b->arena);
    return pr_cmd_batch_add(batch, &c);
}

/* The gate's records may not cover what deliverers hold, so it must ask each of them first. Shard 0 knows who they are.
 */
static int forget_loans(struct beginning *b, struct cmd_batch *batch)
{
    struct replicas *replicas = &b->n->replicas;
    struct pr_row lanes = {.kind = ROW_MEMBERS};
    unsigned ticket = sched_replicas_enter(replicas);
    bool known =
        sched_replicas_has(replicas, 0) && pr_row_read(sched_shard_stage(replicas->of[0]), &lanes, &b->arena) == 0;
    sched_replicas_leave(replicas, ticket);
    if (known)
        PR_TRY(add_row(b, &lanes, batch));
    return add_row(b, &(struct pr_row){ROW_HELD_TERM, .gone = true}, batch);
}

static int amend(void *data, struct stage *state, struct cmd_batch *batch)
{
    struct beginning *b = data;
    struct pr_buf record = {0};
    PR_TRY(pr_events_jump(state, pr_clock_now().wall.ms, batch));
    PR_TRY(add_row(b, &(struct pr_row){ROW_EPOCH, .mark = {pr_clock_now().wall.ms}}, batch));
    if (b->order->abandoned || b->order->stale) {
        const struct cmd lost = pr_readers_lost(pr_clock_now().wall, &b->arena);
        PR_TRY(pr_cmd_batch_add(batch, &lost));
    }
    pr_wire_cluster_encode(b->c, &record);
    PR_TRY(add_row(b, &(struct pr_row){ROW_CLUSTER, .bytes = pr_arena_take(&b->arena, &record)}, batch));
    return b->order->stale && b->order->shard < b->c->n_homes ? forget_loans(b, batch) : 0;
}

static void catch_up(void *data, struct fsm *f)
{
    const struct beginning *b = data;
    sched_recovery_catch_up(b->n, b->order->shard, f);
}

static void report_failure(struct node *n, uint32_t shard, const char *why)
{
    char subject[SUBJECT_MAX];
    (void)snprintf(subject, sizeof subject, "shard %u", shard);
    pr_problem(n->log, PR_PROBLEM_SHARD_DOWN, pr_slice_str(subject), FAILED_MS,
               "This scheduler cannot recover shard %u, and keeps trying. To do without it, stop it and run `postrider "
               "shard recover %u` again. Cause: %s",
               shard, shard, why);
}

int sched_node_recover(struct node *n, const struct wire_cluster *c, const struct wire_recovery *order)
{
    struct beginning b = {.n = n, .c = c, .order = order};
    struct raft_seed_result result;
    struct pr_buf error = {0};
    char *dir = sched_replica_path(n->dir, order->shard), *db = sched_path_in(dir, "db");
    char *log = sched_path_in(dir, "log");
    const struct raft_seed seed = {.db = db,
                                   .log = log,
                                   .node = pr_wire_replica_id(order->member, order->generation),
                                   .now_ms = pr_clock_now().wall.ms,
                                   .amend = amend,
                                   .catch_up = order->abandoned ? NULL : catch_up,
                                   .data = &b};
    int rc = order->abandoned || sched_replica_is_on_disk(n->dir, order->shard) ? 0 : PR_ENOTFOUND;
    pr_info(n->log, "shard_recovering", PR_U("shard", order->shard), PR_U("abandoned", order->abandoned));
    if (rc == 0) {
        (void)mkdir(dir, 0750);
        rc = pr_raft_seed_recover(&seed, order->term, &result, &error);
    }
    if (rc == 0 && (pr_file_sync_dir(dir) != 0 || pr_file_sync_dir(n->dir) != 0))
        rc = PR_EIO;
    if (rc == 0)
        pr_warn(n->log, "shard_recovered", PR_U("shard", order->shard), PR_U("term", result.term),
                PR_U("messages", result.messages));
    else
        report_failure(n, order->shard, error.len > 0 ? pr_buf_cstr(&error) : pr_strerror(rc));
    pr_arena_fini(&b.arena);
    pr_buf_fini(&error);
    pr_free(dir);
    pr_free(db);
    pr_free(log);
    return rc;
}
