/* Quotas of tenants and warm-up budgets (scheduler/core/quota.h). The core of each leader borrows tickets; the leader of the shard that a
 * quota hashes to also keeps them. This file passes their frames on, to the other shards of this node and to other nodes, and stores the
 * epoch of each keeper (row "keeper/N") before the core hears of it.
 *
 * Whoever may lead a shard is asked as long as nobody has answered, then only the node that the first answer came from. A node that
 * does not lead the shard passes a frame on to the leader, once. So two leaders whose link is down talk through a third node. That node may
 * have a replica of only one of the two shards, so what goes back through it is addressed to its shard 0. */
#include "scheduler/shard/limits/shard_quota.h"

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "common/wire/stand_in.h"
#include "scheduler/member/hosts.h"
#include "scheduler/shard/limits/quota_frames.h"
#include "scheduler/shard/limits/quota_rows.h"
#include "scheduler/shard/limits/shard_blocked.h"
#include "scheduler/shard/limits/shard_stand_in.h"
#include "scheduler/shard/limits/shard_tenants.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/leases.h"

enum { HERE = 0 /* no member has this id */, STUCK_MS = 60000, PROBLEM_MS = 5000 };
enum { LEVEL_OF_RECORDED_LOANS = 10 }; /* a queue that was made below it may have loans without rows */

_Static_assert((int)QUOTA_BORROWERS_MAX == (int)WIRE_SHARDS_MAX, "every shard can borrow");

/* Where a frame came from. */
struct way {
    uint64_t member;
    bool relayed;
};

/* Exists while this node leads the shard. */
struct shard_quotas {
    struct quota_keeper *keeper; /* NULL until somebody asks */
    uint64_t fences[WIRE_HOMES_MAX], fences_open[WIRE_HOMES_MAX];
    bool known_keeper[WIRE_HOMES_MAX], known_borrower[WIRE_SHARDS_MAX];
    struct way keeper_at[WIRE_HOMES_MAX], borrower_at[WIRE_SHARDS_MAX];
    uint64_t keeper_epochs[WIRE_HOMES_MAX]; /* that answered through them */
    uint64_t stand_ins[WIRE_HOMES_MAX];     /* the epoch of the one that lends in place of each home; 0: none */
    pr_mono unleased;                       /* when this home last lacked its lease */
    bool lapsed;                            /* for so long that no shard has tickets of an earlier keeper */
    const struct way *asker;                /* during an ask */
};

/* ---- frames ---- */

static uint64_t self(const struct shard *s) { return pr_wire_member_of(s->o.raft_id); }

static uint64_t known_leader(const struct shard *s, uint32_t shard)
{
    return s->o.directory == NULL ? 0 : sched_directory_leader(s->o.directory, shard, pr_clock_now().mono);
}

/* The directory may know of a replica before the record does. */
static void send_to_hosts(struct shard *s, uint32_t shard, struct pr_slice frame)
{
    uint64_t hosts[WIRE_MEMBERS_MAX], leader = known_leader(s, shard);
    struct cluster_map *map = s->o.cluster(s->o.data);
    const struct cluster_map *newest = map == NULL || (s->map != NULL && s->map->c.revision > map->c.revision) ? s->map : map;
    size_t n = newest == NULL ? 0 : sched_cluster_hosts(&newest->c, shard, hosts);
    sched_cluster_map_unref(map);
    for (size_t i = 0; i < n; i++)
        if (hosts[i] != self(s) && hosts[i] != leader)
            s->o.to_peer(s->o.data, hosts[i], PR_PEER_RAFT, shard, frame);
    if (leader != 0 && leader != self(s))
        s->o.to_peer(s->o.data, leader, PR_PEER_RAFT, shard, frame);
}

/* way NULL: to all that have a replica. */
static void send_frame(struct shard *s, uint32_t shard, const struct way *way, struct wire_peer_msg *f)
{
    struct pr_buf out = {0};
    bool placed = s->map != NULL && s->map->c.n_places > 0;
    pr_wire_peer_encode(f, &out);
    struct pr_slice frame = pr_buf_slice(&out);
    if (way == NULL || way->member == HERE)
        sched_shard_quota_post(s, shard, frame);
    if (way != NULL && way->member != HERE && s->o.to_peer != NULL)
        s->o.to_peer(s->o.data, way->member, PR_PEER_RAFT, way->relayed && placed ? 0 : shard, frame);
    if (way == NULL && s->o.to_peer != NULL)
        send_to_hosts(s, shard, frame);
    pr_buf_fini(&out);
}

static void relay(struct shard *s, uint64_t from, uint32_t shard, struct wire_peer_msg *f)
{
    uint64_t term, leader = shard != s->o.id ? known_leader(s, shard) : s->raft == NULL ? 0 : pr_wire_member_of(pr_raft_host_leader(s->raft, &term));
    if (f->relayed || from == HERE || leader == 0 || leader == from || leader == self(s))
        return;
    f->relayed = true;
    send_frame(s, shard, &(struct way){.member = leader}, f);
}

void sched_shard_quota_ask(void *data, const struct quota_ask *ask)
{
    struct shard *s = data;
    struct shard_quotas *q = s->quotas;
    bool searches = ask->epoch == 0 && ask->complaint.len == 0;
    uint64_t stand_in = searches || q->stand_ins[ask->keeper] != 0 ? sched_leases_stand_in(s->o.leases, ask->keeper, pr_clock_now().mono) : 0;
    if (stand_in != 0) {
        sched_shard_quota_send(s, stand_in, 0, &(struct wire_peer_msg){.type = WIRE_PEER_QUOTA_ASK, .ask = *ask});
        return;
    }
    if (searches)
        q->known_keeper[ask->keeper] = false;
    /* A shard that has nothing would not notice that its listing is lost. */
    bool known = ask->epoch != 0 && q->known_keeper[ask->keeper] && (ask->seq > 1 || ask->n > 0);
    send_frame(s, ask->keeper, known ? &q->keeper_at[ask->keeper] : NULL, &(struct wire_peer_msg){.type = WIRE_PEER_QUOTA_ASK, .ask = *ask});
}

static void on_grant(void *data, const struct quota_grant *g)
{
    struct shard *s = data;
    const struct shard_quotas *q = s->quotas;
    const struct way *node = g->session != 0 && q->known_borrower[g->shard] ? &q->borrower_at[g->shard] : NULL;
    send_frame(s, g->shard, q->asker != NULL ? q->asker : node, &(struct wire_peer_msg){.type = WIRE_PEER_QUOTA_GRANT, .grant = *g});
}

/* ---- the keeper ---- */

struct quota_keeper *sched_shard_running_keeper(const struct shard *s) { return s->quotas == NULL ? NULL : s->quotas->keeper; }

struct quota_keeper *sched_shard_keeper(struct shard *s)
{
    static const struct quota_keeper_actions actions = {.grant = on_grant, .store = sched_shard_quota_store, .store_bounds = sched_shard_quota_store_bounds,
                                                        .calendar = sched_shard_warmup_calendar, .tell = sched_shard_warmup_tell};
    if (s->quotas->keeper != NULL || s->o.id >= s->o.n_homes)
        return s->quotas->keeper;
    bool always_recorded = s->o.founding != NULL && s->o.founding->c.feature_level >= LEVEL_OF_RECORDED_LOANS;
    uint32_t n_old = sched_shard_quota_lacks_bounds(s) ? pr_wire_shards_end(&s->map->c) : always_recorded ? 0 : s->o.n_homes;
    struct quota_keeper *k = sched_quota_keeper_new(s->o.id, s->term, n_old, s->led_since, &actions, s);
    if (sched_shard_quota_rows(s, k) != 0) {
        sched_quota_keeper_free(k);
        return NULL;
    }
    return s->quotas->keeper = k;
}

/* False: a stand-in may be lending, so the keeper says nothing. */
static bool keeper_may_lend(struct shard *s)
{
    struct shard_quotas *q = s->quotas;
    pr_mono now = pr_clock_now().mono;
    if (s->o.id >= s->o.n_homes)
        return false;
    if (!sched_leases_home_may_lend(s->o.leases, s->o.id, now)) {
        q->unleased = now;
        q->lapsed = q->lapsed || sched_leases_has_lapsed(s->o.leases, s->o.id, now);
        return false;
    }
    if (q->keeper == NULL)
        return false;
    if (q->lapsed)
        sched_quota_keeper_await_nobody(q->keeper, sched_shard_now(s));
    q->lapsed = false;
    sched_quota_keeper_rates_from(q->keeper, q->unleased);
    return true;
}

static void ask_came(struct shard *s, struct way from, const struct quota_ask *ask)
{
    struct shard_quotas *q = s->quotas;
    struct quota_keeper *k = sched_shard_keeper(s);
    if (!keeper_may_lend(s)) /* the shard asks again */
        return;
    q->asker = &from;
    if (sched_quota_keeper_ask(k, sched_shard_now(s), ask)) {
        q->known_borrower[ask->shard] = true;
        q->borrower_at[ask->shard] = from;
    }
    q->asker = NULL;
}

/* ---- the borrower ---- */

struct fence_wait {
    uint32_t keeper;
    uint64_t epoch;
};

static void fence_ended(struct shard *s, void *data, int error)
{
    const struct fence_wait *w = data;
    struct shard_quotas *q = s->quotas;
    if (q == NULL)
        return;
    if (q->fences_open[w->keeper] == w->epoch)
        q->fences_open[w->keeper] = 0;
    if (error != 0 || w->epoch < q->fences[w->keeper])
        return; /* the keeper says it again */
    q->fences[w->keeper] = w->epoch;
    q->stand_ins[w->keeper] = 0;
    sched_quota_keeper_known(s->sched, sched_shard_now(s), w->keeper, w->epoch);
}

/* Later leaders of this shard must not listen to an earlier keeper. */
static void store_fence(struct shard *s, uint32_t keeper, uint64_t epoch)
{
    static const struct waiter_ops ops = {.size = sizeof(struct fence_wait), .ended = fence_ended};
    const struct pr_row row = {ROW_KEEPER, pr_arena_format(&s->turn, "%u", keeper), .number = epoch};
    if (sched_shard_put(s, &row, &ops, &(struct fence_wait){keeper, epoch}) == 0)
        s->quotas->fences_open[keeper] = epoch;
}

/* The leases let either the home or one stand-in speak, so the shard follows whichever it hears. */
static void follow(struct shard *s, uint32_t keeper, uint64_t stand_in)
{
    struct shard_quotas *q = s->quotas;
    if (q->stand_ins[keeper] == stand_in)
        return;
    q->stand_ins[keeper] = stand_in;
    sched_quota_keeper_known(s->sched, sched_shard_now(s), keeper, stand_in != 0 ? stand_in : q->fences[keeper]);
}

static void grant_came(struct shard *s, struct way from, const struct quota_grant *g)
{
    struct shard_quotas *q = s->quotas;
    if (g->keeper >= s->o.n_homes || g->epoch == 0)
        return;
    if (pr_wire_is_stand_in(g->epoch)) {
        follow(s, g->keeper, g->epoch);
        sched_quota_grant(s->sched, sched_shard_now(s), g);
        return;
    }
    if (g->epoch < q->fences[g->keeper])
        return;
    follow(s, g->keeper, 0);
    if (!q->known_keeper[g->keeper] || g->epoch > q->keeper_epochs[g->keeper]) {
        q->known_keeper[g->keeper] = true;
        q->keeper_at[g->keeper] = from;
        q->keeper_epochs[g->keeper] = g->epoch;
    }
    if (g->epoch == q->fences[g->keeper])
        sched_quota_grant(s->sched, sched_shard_now(s), g);
    else if (q->fences_open[g->keeper] < g->epoch)
        store_fence(s, g->keeper, g->epoch);
}

void sched_shard_quota_heard(struct shard *s, uint64_t from, struct wire_peer_msg *m)
{
    uint32_t shard = m->type == WIRE_PEER_QUOTA_ASK ? m->ask.keeper : m->grant.shard;
    if (m->type == WIRE_PEER_QUOTA_ASK && !m->relayed && sched_shard_stand_in_ask(s, from, &m->ask))
        return;
    if (!s->leading || shard != s->o.id)
        relay(s, from, shard, m);
    else if (m->type == WIRE_PEER_QUOTA_ASK)
        ask_came(s, (struct way){from, m->relayed}, &m->ask);
    else
        grant_came(s, (struct way){from, m->relayed}, &m->grant);
}

/* ---- what the configuration allows ---- */

bool sched_shard_quota_of(void *data, struct pr_slice tenant, struct pr_slice destination, struct sched_quota *ret)
{
    struct shard *s = data;
    struct pr_tenant_terms terms;
    if (s->quotas == NULL || s->o.to_shard == NULL)
        return false;
    sched_shard_tenant_terms(s, tenant, &terms);
    if (destination.len > 0) {
        struct pr_tenant_share share;
        struct mail_heed asked;
        pr_tenant_terms_share(s->config, &terms, destination, &share);
        if (sched_shard_rate_asked(s, destination, tenant, &asked))
            sched_silence_slow_down(&asked, &share.rate);
        *ret = (struct sched_quota){.connections = share.connections, .rate_count = share.rate.count, .rate_per_ms = share.rate.per_ms};
    } else {
        const struct pr_conf_tenant *t = &terms.limits;
        *ret = (struct sched_quota){.budget = t->quota.count, .budget_ms = t->quota.per_ms, .reserve = pr_config_tenant_reserve(t),
                                    .reserve_if_used = terms.reserve_if_used};
    }
    return ret->connections != 0 || ret->rate_count != 0 || ret->budget != 0;
}

bool sched_shard_shared_quota(void *data, struct pr_slice destination, struct pr_buf *name, struct sched_quota *ret)
{
    const struct shard *s = data;
    const struct pr_conf_limit *l = pr_config_limit(s->config, destination);
    if (s->quotas == NULL || s->o.to_shard == NULL || l->total_rate.count == 0)
        return false;
    pr_buf_str(name, l->destination);
    *ret = (struct sched_quota){.rate_count = l->total_rate.count, .rate_per_ms = l->total_rate.per_ms};
    return true;
}

/* ---- life ---- */

static void take_over(struct shard *s) { s->quotas = pr_new(struct shard_quotas); }

static void read_fences(struct shard *s)
{
    for (uint32_t k = 0; k < s->o.n_homes; k++) {
        struct pr_row row = {ROW_KEEPER, .name = pr_arena_format(&s->turn, "%u", k)};
        if (pr_row_read(s->stage, &row, &s->turn) != 0)
            continue;
        s->quotas->fences[k] = row.number;
        sched_quota_keeper_known(s->sched, sched_shard_now(s), k, row.number);
    }
}

static void end(struct shard *s)
{
    if (s->quotas != NULL)
        sched_quota_keeper_free(s->quotas->keeper);
    pr_free(s->quotas);
    s->quotas = NULL;
}

static void turn(struct shard *s)
{
    sched_quotas_ask(s->sched, sched_shard_now(s));
    if (keeper_may_lend(s))
        sched_quota_keeper_tick(s->quotas->keeper, sched_shard_now(s));
}

static pr_mono deadline(const struct shard *s)
{
    bool lends = s->quotas->keeper != NULL && sched_leases_home_may_lend(s->o.leases, s->o.id, pr_clock_now().mono);
    pr_mono keeper = lends ? sched_quota_keeper_deadline(s->quotas->keeper) : PR_MONO_NEVER;
    return (pr_mono){PR_MIN(keeper.ms, sched_quotas_deadline(s->sched).ms)};
}

static void report_silent_keepers(struct shard *s)
{
    char subject[40];
    for (uint32_t k = 0; k < s->o.n_homes; k++) {
        if (sched_quotas_unanswered_ms(s->sched, k) < STUCK_MS)
            continue;
        (void)snprintf(subject, sizeof subject, "limits kept by shard %u", k);
        pr_problem(s->o.log, PR_PROBLEM_MAIL_STUCK, pr_slice_str(subject), PROBLEM_MS,
                   "Shard %u has not answered for a minute. It tracks tenants' limits, so their mail waits until it has a reachable leader.", k);
    }
}

const struct shard_part sched_shard_quotas_part = {
    .fini = end,
    .take_over = take_over,
    .taken_over = read_fences,
    .step_down = end,
    .second = report_silent_keepers,
    .turn = turn,
    .deadline = deadline,
};
