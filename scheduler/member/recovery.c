#include "scheduler/member/recovery.h"

#include <string.h>

#include "common/base/alloc.h"
#include "scheduler/member/cluster_map.h"
#include "scheduler/member/placement.h"
#include "scheduler/storage/raft/raft_seed.h"

enum {
    TERMS_END = 1 << 24, /* an attempt id has room for no more */
    /* More than shard 0 may have used without any survivor hearing of it. */
    LOST_REVISIONS = 1 << 20,
    LOST_IDS = 1 << 10,
};

static bool is_heard(struct directory *d, uint64_t member, pr_mono now)
{
    return sched_directory_node(d, member, now).silent_ms < RECOVERY_SILENT_MS;
}

/* ---- what is left ---- */

/* The order of Raft's elections: such a log has every committed entry that the other one has. */
static bool is_later(const struct wire_unled_report *a, const struct wire_unled_report *b)
{
    return a->last_term != b->last_term ? a->last_term > b->last_term : a->last_index > b->last_index;
}

static bool was_current(const struct wire_shard_report *last, uint64_t replica)
{
    for (size_t i = 0; i < last->n; i++)
        if (last->replicas[i].id == replica)
            return last->replicas[i].heard && last->replicas[i].current;
    return false;
}

static void find_survivors(struct directory *d, const struct wire_cluster *c, const struct wire_shard_report *last,
                           pr_mono now, struct remains *r, struct wire_unled_report *ret_best)
{
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        struct wire_unled_report u;
        if (!is_heard(d, m->id, now) || !sched_directory_unled(d, m->id, r->shard, &u))
            continue;
        r->term = PR_MAX(r->term, u.shard.term);
        if (u.damaged || u.last_index == 0)
            continue;
        r->survivors[r->n_survivors++] = m->id;
        r->current = r->current || was_current(last, u.replica);
        if (r->best == 0 || is_later(&u, ret_best)) {
            r->best = m->id;
            *ret_best = u;
        }
    }
}

/* A node that runs may be about to start its replica, so it counts unless it says that it cannot. */
static void count_voter(struct directory *d, const struct wire_cluster *c, uint64_t replica, pr_mono now,
                        struct remains *r)
{
    struct wire_unled_report u;
    uint64_t member = pr_wire_member_of(replica);
    bool damaged = sched_directory_unled(d, member, r->shard, &u) && u.damaged;
    r->voters++;
    if (is_heard(d, member, now) && !damaged && sched_cluster_replica_of(c, r->shard, member) == replica)
        r->answering++;
    else if (r->n_silent < WIRE_REPLICAS_MAX)
        r->silent[r->n_silent++] = member;
}

/* The group may be some steps behind the record, so a survivor knows better. */
static void count_voters(struct directory *d, const struct wire_cluster *c, const struct wire_unled_report *best,
                         pr_mono now, struct remains *r)
{
    const struct wire_recovery *last = pr_wire_recovery_of(c, r->shard);
    bool placed = r->shard != 0 && c->n_places > 0;
    if (last != NULL && r->best != 0 && pr_wire_generation_of(best->replica) < last->generation) {
        count_voter(d, c, pr_wire_replica_id(last->member, last->generation), now, r);
        return;
    }
    for (size_t i = 0; i < best->shard.n; i++)
        if (best->shard.replicas[i].votes)
            count_voter(d, c, best->shard.replicas[i].id, now, r);
    if (r->voters > 0)
        return;
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        uint64_t replica = sched_cluster_replica_of(c, r->shard, m->id);
        struct wire_unled_report u;
        bool waits = sched_directory_unled(d, m->id, r->shard, &u) && u.last_index == 0; /* for its first copy */
        if (replica != 0 && (placed || m->voter) && !waits)
            count_voter(d, c, replica, now, r);
    }
}

void sched_recovery_survey(struct directory *d, const struct wire_cluster *c, uint32_t shard, pr_mono now,
                           struct remains *ret)
{
    const struct wire_recovery *last = pr_wire_recovery_of(c, shard);
    struct wire_unled_report best = {0}, own = {0};
    struct directory_past past;
    sched_directory_past(d, shard, now, &past);
    *ret = (struct remains){.shard = shard,
                            .led = sched_directory_leader(d, shard, now) != 0,
                            .settled = past.unled_ms >= RECOVERY_SILENT_MS,
                            .term = PR_MAX(past.term, last == NULL ? 0 : last->term)};
    if (ret->led)
        return;
    find_survivors(d, c, &past.report, now, ret, &best);
    count_voters(d, c, &best, now, ret);
    ret->counted = ret->best != 0 || past.report.term != 0;
    ret->messages = ret->best != 0 ? best.shard.messages : past.report.messages;
    if (last == NULL || !is_heard(d, last->member, now))
        return;
    (void)sched_directory_unled(d, last->member, shard, &own);
    if (sched_recovery_due(c, shard, last->member, own.replica) != NULL)
        ret->starting = last->member;
}

/* ---- the order ---- */

static const char *refusal(const struct remains *r, const struct recovery_wish *w)
{
    if (r->led)
        return "it has a leader, so it needs no recovery";
    if (r->starting != 0)
        return "it is being recovered already; if that does not end, see `postrider status`";
    if (r->answering > r->voters / 2)
        return "a majority of its voters answers, or did so in the last 10 seconds; see `postrider cluster status`";
    if (!r->settled)
        return "it had a leader in the last 10 seconds, or this node has only just started: try again";
    if (w->abandon && r->shard == 0)
        return "it has the tenants, their keys and the suppression list, so it cannot start empty: rebuild it, or "
               "restore a backup";
    if (!w->abandon && r->best == 0)
        return r->shard == 0 ? "no node that answers has a usable replica of it: restore a backup"
                             : "no node that answers has a usable replica of it: bring one back, or give up its mail "
                               "with --abandon";
    return NULL;
}

/* Abandoned shards go to different members. */
static uint64_t choose_host(struct directory *d, const struct wire_cluster *c, uint32_t shard, pr_mono now)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct wire_member *m = &c->members[(shard + i) % c->n];
        struct directory_node node = sched_directory_node(d, m->id, now);
        if (sched_plan_holds(m) && (c->n_places > 0 || m->voter) && node.silent_ms <= DIRECTORY_FRESH_MS &&
            !node.nearly_full)
            return m->id;
    }
    return 0;
}

static bool is_minority(struct directory *d, const struct wire_cluster *c, pr_mono now)
{
    size_t staying = 0, heard = 0;
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        staying += !m->leaving;
        heard += !m->leaving && is_heard(d, m->id, now);
    }
    return 2 * heard < staying;
}

bool sched_recovery_end_minority(struct directory *d, struct wire_cluster *c, pr_mono now, struct pr_arena *arena)
{
    if (!pr_wire_is_minority(c) || is_minority(d, c, now))
        return false;
    struct wire_recovery *all = pr_arena_alloc(arena, c->n_recoveries * sizeof *all);
    c->recoveries = memcpy(all, c->recoveries, c->n_recoveries * sizeof *all);
    for (size_t i = 0; i < c->n_recoveries; i++)
        all[i].minority = false;
    return true;
}

const char *sched_recovery_order(struct directory *d, const struct wire_cluster *c, const struct remains *r,
                                 const struct recovery_wish *w, pr_mono now, struct wire_recovery *ret)
{
    const struct wire_recovery *last = pr_wire_recovery_of(c, r->shard);
    const char *why = refusal(r, w);
    if (why != NULL)
        return why;
    /* Without a survivor its terms may be unknown. A restore has raised those of shard 0 as much as its own. */
    struct directory_past zero;
    sched_directory_past(d, 0, now, &zero);
    uint64_t term = (r->best != 0 ? r->term : PR_MAX(r->term, zero.term)) + RAFT_SEED_TERMS;
    if (term + RAFT_SEED_TERMS > TERMS_END)
        return "it has been recovered or restored too often, and has no terms left";
    uint64_t member = w->abandon ? choose_host(d, c, r->shard, now) : r->best;
    *ret = (struct wire_recovery){.shard = r->shard,
                                  .generation = last == NULL ? 0 : last->generation,
                                  .member = member != 0 ? member : w->self,
                                  .term = term,
                                  .at_ms = w->now.ms,
                                  .abandoned = w->abandon,
                                  .stale = w->abandon || !r->current,
                                  .minority = is_minority(d, c, now)};
    if (!w->reset_quotas && r->shard < c->n_homes)
        ret->spent_ms = ret->stale ? w->now.ms : last == NULL ? 0 : last->spent_ms;
    return NULL;
}

/* ---- the record ---- */

static void place_anew(struct wire_cluster *c, const struct wire_recovery *r, struct pr_arena *arena)
{
    struct wire_place *places = pr_arena_alloc(arena, c->n_places * sizeof *places), *place = &places[r->shard];
    memcpy(places, c->places, c->n_places * sizeof *places);
    c->places = places;
    place->since = r->generation;
    place->leader = r->member;
    place->replicas = pr_arena_alloc(arena, sizeof *place->replicas);
    place->replicas[0] = (struct wire_replica){pr_wire_replica_id(r->member, r->generation), false};
    place->n = 1;
    place->n_founders = 0;
}

int sched_recovery_enter(const struct wire_recovery *order, struct wire_cluster *c, struct pr_arena *arena,
                         const char **ret_refusal)
{
    const struct wire_recovery *last = pr_wire_recovery_of(c, order->shard);
    bool placed = order->shard != 0 && order->shard < c->n_places;
    if ((last == NULL ? 0 : last->generation) != order->generation || order->shard >= pr_wire_shards_end(c) ||
        sched_cluster_by_id(c, order->member) == NULL || c->revision >= UINT32_MAX - LOST_REVISIONS ||
        (placed && c->places[order->shard].life == WIRE_SHARD_RETIRED)) {
        *ret_refusal = "the cluster has changed meanwhile: see `postrider cluster status`";
        return PR_ECONFLICT;
    }
    struct wire_recovery *all = pr_arena_alloc(arena, (c->n_recoveries + 1) * sizeof *all);
    size_t n = 0;
    for (size_t i = 0; i < c->n_recoveries; i++)
        if (c->recoveries[i].shard != order->shard)
            all[n++] = c->recoveries[i];
    all[n] = *order;
    all[n].generation = c->revision + 1;
    c->recoveries = all;
    c->n_recoveries = n + 1;
    if (placed)
        place_anew(c, &all[n], arena);
    return 0;
}

/* With places the planner gives the votes of the silent members to others. Without places they keep them, for their
 * return or their replacement; only one may have to pass to the member that begins. */
static void move_votes(struct wire_cluster *c, const struct remains *r, struct wire_member *first)
{
    bool owed = !first->voter;
    first->voter = true;
    first->standby = first->leaving = false;
    for (struct wire_member *m = c->members; m < c->members + c->n; m++)
        for (size_t i = 0; i < r->n_silent; i++)
            if (m->id == r->silent[i] && m != first && m->voter && (c->n_places > 0 || owed))
                m->voter = owed = false;
}

int sched_recovery_of_zero(const struct wire_recovery *order, const struct wire_cluster *c, const struct remains *r,
                           struct pr_arena *arena, struct wire_cluster *ret, const char **ret_refusal)
{
    struct wire_cluster next = *c;
    size_t at = 0;
    while (at + 1 < c->n && c->members[at].id != order->member)
        at++;
    next.members = pr_arena_alloc(arena, c->n * sizeof *next.members);
    memcpy(next.members, c->members, c->n * sizeof *next.members);
    /* If two nodes take such an order at once, one of them is later, and the other gives way. */
    next.revision += LOST_REVISIONS + at * (LOST_REVISIONS / WIRE_MEMBERS_MAX);
    next.next_id += LOST_IDS;
    PR_TRY(sched_recovery_enter(order, &next, arena, ret_refusal));
    next.revision++;
    move_votes(&next, r, &next.members[at]);
    *ret = next;
    return 0;
}

const struct wire_recovery *sched_recovery_due(const struct wire_cluster *c, uint32_t shard, uint64_t member,
                                               uint64_t held)
{
    const struct wire_recovery *r = pr_wire_recovery_of(c, shard);
    if (r == NULL || r->member != member)
        return NULL;
    uint64_t first = pr_wire_replica_id(member, r->generation);
    return held != first && sched_cluster_replica_of(c, shard, member) == first ? r : NULL;
}
