/* Answers the join requests of other nodes, and remembers those that wait for a place. */
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "common/wire/version.h"
#include "scheduler/member/access.h"
#include "scheduler/member/join_internal.h"
#include "scheduler/member/level.h"

enum { PENDING_MS = 15000 };

static void copy_member(struct pr_arena *arena, const struct wire_member *in, struct wire_member *out)
{
    *out = *in;
    out->name = pr_arena_dup(arena, in->name);
    out->address = pr_arena_dup(arena, in->address);
    out->bulk_address = pr_arena_dup(arena, in->bulk_address);
    out->peer_address = pr_arena_dup(arena, in->peer_address);
    out->admin = pr_arena_dup(arena, in->admin);
    out->key = pr_arena_dup(arena, in->key);
    out->zone = pr_arena_dup(arena, in->zone);
}

static struct wire_member member_of(const struct wire_join *a)
{
    return (struct wire_member){.name = a->name,
                                .incarnation = a->incarnation,
                                .address = a->address,
                                .bulk_address = a->bulk_address,
                                .peer_address = a->peer_address,
                                .admin = a->admin,
                                .key = a->key,
                                .zone = a->zone};
}

/* Lock held. Uses the entry with this name, or a free one, or the one that has been silent longest. */
static void remember(struct join *j, const struct wire_join *a)
{
    struct pending *p = &j->pending[0];
    for (size_t i = 0; i < JOIN_PENDING_MAX; i++) {
        struct pending *q = &j->pending[i];
        if (q->asked.ms != 0 && pr_slice_eq(q->m.name, a->name)) {
            p = q;
            break;
        }
        if (q->asked.ms < p->asked.ms)
            p = q;
    }
    const struct wire_member m = member_of(a);
    pr_mono now = pr_clock_now().mono;
    bool again = pr_slice_eq(p->m.name, m.name) && p->m.incarnation == m.incarnation &&
                 pr_mono_since(now, p->asked) <= JOIN_FRESH_MS;
    p->since = again ? p->since : now;
    p->asked = now;
    pr_arena_fini(&p->arena);
    pr_arena_init(&p->arena);
    copy_member(&p->arena, &m, &p->m);
}

/* Lock held. Entries of former members are reused. */
static void note_level(struct join *j, uint64_t id, uint32_t level)
{
    size_t at = 0;
    for (size_t i = 0; i < WIRE_MEMBERS_MAX; i++) {
        if (j->levels[i].id == id) {
            at = i;
            break;
        }
        if (sched_cluster_by_id(&j->map->c, j->levels[i].id) == NULL)
            at = i;
    }
    if (level < WIRE_LEVEL_OLDEST)
        j->old_member_until_ms = pr_clock_now().mono.ms + WIRE_TOO_OLD_MS;
    if (j->levels[at].id != id || j->levels[at].level != level)
        j->levels_changed = true;
    j->levels[at].id = id;
    j->levels[at].level = level;
}

/* Lock held. A member with rollback_to claims no more than that release has, so the cluster's level cannot rise. */
static uint32_t own_level(const struct join *j)
{
    bool held = j->o.held_level != 0 && j->o.identity->id != 0 &&
                (j->map == NULL || j->map->c.feature_level <= j->o.held_level);
    return held ? j->o.held_level : (uint32_t)WIRE_FEATURE_LEVEL;
}

uint32_t sched_join_own_level(struct join *j)
{
    pthread_mutex_lock(&j->lock);
    uint32_t level = own_level(j);
    pthread_mutex_unlock(&j->lock);
    return level;
}

uint32_t sched_join_level(struct join *j, uint64_t id)
{
    uint32_t level = 0;
    pthread_mutex_lock(&j->lock);
    for (size_t i = 0; i < WIRE_MEMBERS_MAX; i++)
        if (j->levels[i].id == id)
            level = j->levels[i].level;
    if (id == j->o.identity->id)
        level = own_level(j);
    pthread_mutex_unlock(&j->lock);
    return level;
}

_Static_assert((int)WIRE_MEMBERS_MAX <= (int)PR_BITS_MAX, "a set of members");

struct pr_bits sched_join_refused(struct join *j, const struct wire_cluster *c, uint32_t recorded)
{
    struct pr_bits refused = {0};
    for (uint32_t i = 0; i < c->n; i++)
        if (!pr_wire_level_runs_beside(PR_MAX(recorded, c->feature_level), sched_join_level(j, c->members[i].id)))
            pr_bits_add(&refused, i);
    return refused;
}

bool sched_join_meets_old_member(const struct join *j) { return pr_clock_now().mono.ms < j->old_member_until_ms; }

void sched_join_report_old(struct join *j, struct pr_slice name)
{
    char subject[PR_PROBLEM_SUBJECT_MAX];
    (void)snprintf(subject, sizeof subject, "old scheduler %.*s", PR_SLICE_ARG(name));
    pr_problem(j->o.log, PR_PROBLEM_LINK_DOWN, pr_slice_str(subject), WIRE_TOO_OLD_MS,
               "The scheduler %.*s " WIRE_TOO_OLD, PR_SLICE_ARG(name));
}

/* Lock held. A member whose entry is out of date is kept among the pending nodes, until it says the same as the record.
 */
static void note_details(struct join *j, const struct wire_member *m, const struct wire_join *a)
{
    const struct wire_member said = member_of(a);
    if (sched_access_is_outdated(m, &said)) {
        remember(j, a);
        return;
    }
    for (size_t i = 0; i < JOIN_PENDING_MAX; i++)
        if (j->pending[i].m.incarnation == a->incarnation)
            j->pending[i].asked = (pr_mono){0};
}

/* Lock held. */
static void join_decide(struct join *j, const struct wire_join *a, struct wire_join_ok *ret)
{
    const struct wire_cluster *c = &j->map->c;
    const struct wire_member *m = sched_cluster_by_name(c, a->name);
    bool valid = sched_join_witness_ask(j, a, ret);
    if (m != NULL && m->incarnation == a->incarnation) {
        /* After the first change of the record, the voters may differ from those at the founding. So a founder that
         * comes later does not bootstrap, but gets everything from the leader. */
        ret->verdict = m->founder && c->revision == 1 ? WIRE_JOIN_MEMBER : WIRE_JOIN_ADDED;
        ret->your_id = m->id;
        if (!a->run.fenced)
            note_level(j, m->id, a->feature_level);
        if (valid)
            note_details(j, m, a);
    } else if (a->id != 0 && a->cluster_id == c->cluster_id && a->id < c->next_id &&
               sched_cluster_by_id(c, a->id) == NULL) {
        ret->verdict = WIRE_JOIN_GONE;
    } else {
        ret->verdict = WIRE_JOIN_UNKNOWN;
        /* A node that belongs to another cluster does not ask to join (this cluster may be a restored backup of that
         * one). A node that is too old for the features in use cannot be added. */
        if (a->id == 0 && pr_wire_level_admits(c->feature_level, a->feature_level))
            remember(j, a);
    }
}

/* A refused node gets an answer too: if only rollback_to holds it back, it may learn that the level has risen. */
void sched_join_answer(struct join *j, const struct wire_join *a, struct pr_arena *arena, struct wire_join_ok *ret)
{
    struct pr_buf record = {0};
    pthread_mutex_lock(&j->lock);
    *ret = (struct wire_join_ok){
        .incarnation = j->o.identity->incarnation, .list_hash = j->list_hash, .feature_level = WIRE_FEATURE_LEVEL};
    ret->name = pr_arena_dup(arena, text(self_node(j)->name));
    if (j->map == NULL) {
        ret->verdict = WIRE_JOIN_FORMING;
        ret->zone = pr_arena_dup(arena, sched_join_self_member(j, 0, arena).zone);
    } else {
        join_decide(j, a, ret);
        ret->run = sched_witness_run(&j->witness);
        ret->revision = j->map->c.revision;
        if (ret->revision > a->revision || ret->verdict == WIRE_JOIN_GONE || (a->id == 0 && ret->your_id != 0))
            pr_wire_cluster_encode(&j->map->c, &record);
    }
    bool is_ours = a->id == 0 || a->cluster_id == j->o.identity->cluster_id;
    pthread_mutex_unlock(&j->lock);
    if (is_ours && a->feature_level < WIRE_LEVEL_OLDEST)
        sched_join_report_old(j, a->name);
    ret->record = pr_arena_take(arena, &record);
}

void sched_join_map(struct join *j, struct cluster_map *map)
{
    pthread_mutex_lock(&j->lock);
    struct cluster_map *old = j->map;
    if (old == NULL || map->c.revision > old->c.revision)
        j->map = map;
    else
        old = map;
    pthread_mutex_unlock(&j->lock);
    sched_cluster_map_unref(old);
}

void sched_join_self(struct join *j, uint64_t *ret_id, uint64_t *ret_incarnation)
{
    pthread_mutex_lock(&j->lock);
    *ret_id = j->o.identity->id;
    *ret_incarnation = j->o.identity->incarnation;
    pthread_mutex_unlock(&j->lock);
}

struct cluster_map *sched_join_known(struct join *j)
{
    pthread_mutex_lock(&j->lock);
    struct cluster_map *m = j->map == NULL ? NULL : sched_cluster_map_ref(j->map);
    pthread_mutex_unlock(&j->lock);
    return m;
}

static bool still_asks(const struct pending *p, uint64_t for_ms, pr_mono now)
{
    if (p->asked.ms == 0 ||
        pr_mono_since(now, p->asked) > (for_ms == 0 ? (uint64_t)PENDING_MS : (uint64_t)JOIN_FRESH_MS))
        return false;
    return pr_mono_since(p->asked, p->since) >= for_ms;
}

size_t sched_join_pending(struct join *j, uint64_t for_ms, struct pr_arena *arena, struct wire_member *out, size_t max)
{
    pr_mono now = pr_clock_now().mono;
    size_t n = 0;
    pthread_mutex_lock(&j->lock);
    for (size_t i = 0; i < JOIN_PENDING_MAX && n < max; i++) {
        const struct pending *p = &j->pending[i];
        if (!still_asks(p, for_ms, now))
            continue;
        const struct wire_member *m = j->map == NULL ? NULL : sched_cluster_by_name(&j->map->c, p->m.name);
        if (m == NULL || m->incarnation != p->m.incarnation)
            copy_member(arena, &p->m, &out[n++]);
    }
    pthread_mutex_unlock(&j->lock);
    return n;
}

bool sched_join_outdated(struct join *j, struct pr_arena *arena, struct wire_member *ret)
{
    pr_mono now = pr_clock_now().mono;
    bool found_one = false;
    pthread_mutex_lock(&j->lock);
    const struct wire_member me = sched_join_self_member(j, 0, arena);
    for (size_t i = 0; i <= JOIN_PENDING_MAX && j->map != NULL && !found_one; i++) {
        if (i < JOIN_PENDING_MAX && !still_asks(&j->pending[i], 0, now))
            continue;
        const struct wire_member *said = i < JOIN_PENDING_MAX ? &j->pending[i].m : &me;
        const struct wire_member *m = sched_cluster_by_name(&j->map->c, said->name);
        found_one = m != NULL && m->incarnation == said->incarnation && sched_access_is_outdated(m, said);
        if (found_one)
            copy_member(arena, said, ret);
    }
    pthread_mutex_unlock(&j->lock);
    return found_one;
}

void sched_join_seeds_are_new(struct join *j, bool yes) { j->seeds_are_new = yes; }

bool sched_join_is_gone(const struct join *j) { return j->is_gone; }
