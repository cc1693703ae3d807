/* raft_repair.c - replaces a damaged store by the checkpoint of another member. Term, vote and log are not touched, and
 * the member goes on voting and storing entries.
 *
 *   damaged   some rows cannot be read, but entries are still applied
 *   lost      an entry could not be applied, or the store could not be opened: entries are only noted
 *
 * In both cases the member fetches a checkpoint that includes what it has applied, from the leader or else from each
 * other member in turn. The fetch verifies every row, and only then does the checkpoint replace the store. The entries
 * that were committed meanwhile are applied to it from the log.
 *
 * Such a member may still win an election, because it may be the only one with the whole log. It then serves nobody,
 * and hands over to a member whose store is in better health. If there is none, a damaged store is better than no
 * leader. */
#include "common/base/array.h"
#include "scheduler/storage/raft/raft_internal.h"

enum { ANSWER_MS = 5000 }; /* until the next member is asked */

static struct kv *kv_of(const struct raft_host *h) { return pr_stage_kv(pr_fsm_stage(h->fsm)); }

enum kv_health pr_raft_repair_health(const struct raft_host *h) { return atomic_load(&kv_of(h)->health); }

enum kv_health pr_raft_repair_health_of(struct raft_host *h, uint64_t node)
{
    const struct raft_peer *p = pr_raft_net_peer(h, node);
    return p == NULL ? KV_SOUND : p->health;
}

static bool is_alone(const struct raft_host *h)
{
    return h->bulk == NULL || (h->start_error != NULL ? h->repair.alone_at_start : h->raft.configuration.n < 2);
}

/* ---- the entries after the checkpoint ---- */

void pr_raft_repair_restart(struct raft_host *h, uint64_t index)
{
    struct raft_repair *r = &h->repair;
    r->keeping = pr_raft_repair_health(h) != KV_SOUND;
    r->from = index;
    r->n = 0;
    r->bytes = 0;
}

void pr_raft_repair_keep(struct raft_host *h, uint64_t index, uint64_t term, struct pr_slice bytes)
{
    struct raft_repair *r = &h->repair;
    if (!r->keeping)
        return;
    PR_ARRAY_GROW(r->entries, r->n, r->cap, 256);
    r->entries[r->n++] = (struct repair_entry){index, term, bytes};
    r->bytes += bytes.len;
}

bool pr_raft_repair_needs_log(const struct raft_host *h)
{
    return pr_raft_repair_is_lost(h) || (h->repair.keeping && pr_sm_state(&h->install.sm) != INSTALL_IDLE);
}

/* The member then falls behind, and the leader offers it a snapshot. */
bool pr_raft_repair_is_full(const struct raft_host *h)
{
    return h->repair.bytes > h->settings.fetch_log_bytes && pr_raft_repair_needs_log(h);
}

void pr_raft_repair_fini(struct raft_host *h) { pr_free(h->repair.entries); }

/* ---- giving up the state ---- */

static void lose_state(struct raft_host *h, const char *why)
{
    if (atomic_exchange(&kv_of(h)->health, KV_LOST) != KV_LOST)
        pr_raft_host_notice(h, "the queue database is damaged and cannot be used: %s", why);
    pr_raft_host_wake(h);
}

void pr_raft_repair_failed(struct raft_host *h, const char *text)
{
    struct kv *kv = kv_of(h);
    /* After a failed compaction RocksDB refuses all writes. The next process starts without compactions, and can write.
     */
    bool restart_helps = is_alone(h) && kv->ops->property(kv, KV_PROP_BACKGROUND_ERRORS) > 0;
    if (pr_raft_repair_health(h) == KV_SOUND || restart_helps)
        pr_raft_host_fatal(h, "%s", text);
    else
        lose_state(h, text);
}

bool pr_raft_repair_replaces(struct raft_host *h, const char *why)
{
    if (!is_alone(h))
        lose_state(h, why);
    return !is_alone(h);
}

/* ---- leadership ---- */

/* The voter in the best health that can be brought up to date from the log; 0 if none is better than this node. */
static uint64_t successor(struct raft_host *h)
{
    uint64_t best = 0, best_match = 0;
    enum kv_health least = pr_raft_repair_health(h);
    for (unsigned i = 0; i < h->raft.configuration.n; i++) {
        const struct raft_server *s = &h->raft.configuration.servers[i];
        if (s->role != RAFT_VOTER || s->id == h->settings.node_id ||
            pr_raft_net_silence_ms(h, s->id) > 2ULL * h->settings.election_timeout_ms)
            continue;
        uint64_t match = pr_raft_members_match(h, s->id);
        enum kv_health health = pr_raft_repair_health_of(h, s->id);
        if (match == 0 || match + 1 < h->log.first)
            continue;
        if (health < least || (best != 0 && health == least && match > best_match)) {
            best = s->id;
            best_match = match;
            least = health;
        }
    }
    return best;
}

/* A new leader knows nothing about the others before they have answered. */
static bool knows_the_others(struct raft_host *h)
{
    struct raft_repair *r = &h->repair;
    if (r->led_term != raft_current_term(&h->raft)) {
        r->led_term = raft_current_term(&h->raft);
        r->led_ms = uv_now(h->loop);
    }
    return is_alone(h) || h->led_term != 0 || uv_now(h->loop) - r->led_ms >= h->settings.election_timeout_ms;
}

bool pr_raft_repair_may_serve(struct raft_host *h)
{
    enum kv_health health = pr_raft_repair_health(h);
    if (h->repair.resigning)
        return false;
    if (health != KV_DAMAGED)
        return health == KV_SOUND;
    return knows_the_others(h) && successor(h) == 0 && pr_sm_state(&h->install.sm) != INSTALL_STAGED;
}

bool pr_raft_host_unreadable(struct raft_host *h, bool vital)
{
    if (vital)
        pr_raft_repair_failed(h, kv_error(kv_of(h)));
    pr_raft_host_wake(h);
    h->repair.resigning = h->led_term != 0 && !pr_raft_repair_may_serve(h);
    return h->repair.resigning || h->led_term == 0;
}

/* ---- the new store ---- */

static void fetch(struct raft_host *h)
{
    const struct raft_configuration *c = &h->raft.configuration;
    struct raft_repair *r = &h->repair;
    if (is_alone(h))
        return;
    uint64_t applied = raft_last_applied(&h->raft), term, node = pr_raft_host_leader(h, &term);
    /* Every other attempt goes to the leader, which is known to be there. */
    bool in_turn = r->attempts % 2 == 1 || node == 0 || node == h->settings.node_id;
    if (c->servers[r->asked % c->n].id == h->settings.node_id)
        r->asked++;
    if (in_turn)
        node = c->servers[r->asked % c->n].id;
    if (!pr_raft_install_ask(h, node, PR_MAX(applied, pr_fsm_applied(h->fsm))))
        return;
    r->attempts++;
    r->asked += in_turn;
    pr_raft_repair_restart(h, applied);
}

static bool store_is_free(const struct raft_host *h)
{
    return h->led_term == 0 && !h->flushing && !h->snapshot_running && h->hashing == NULL && !h->scrub.reading &&
           !h->raft.snapshot.installing;
}

static void adopt(struct raft_host *h)
{
    struct raft_repair *r = &h->repair;
    pr_raft_compact_stop(h);
    if (pr_raft_install_adopt(h, PR_MIN(r->from, (uint64_t)h->raft.last_stored)) != 0)
        return;
    for (size_t i = 0; i < r->n && !h->dead && !pr_raft_repair_is_lost(h); i++) {
        const struct repair_entry *e = &r->entries[i];
        pr_raft_flush_tell(h, e->index, h->raft.last_stored);
        if (pr_fsm_apply(h->fsm, e->index, e->term, e->bytes, NULL) != 0)
            pr_raft_repair_failed(h, pr_fsm_error(h->fsm));
    }
    h->applied_bytes = r->bytes;
    pr_raft_repair_restart(h, raft_last_applied(&h->raft));
    h->calls++;
    pr_raft_install_restored(h);
    h->calls--;
}

void pr_raft_repair_turn(struct raft_host *h)
{
    const struct raft_install *in = &h->install;
    bool sound = pr_raft_repair_health(h) == KV_SOUND;
    h->repair.resigning = h->repair.resigning && h->led_term != 0;
    if (h->repair.keeping == sound)
        pr_raft_repair_restart(h, raft_last_applied(&h->raft));
    if (sound) {
        h->repair.attempts = 0;
        return;
    }
    uint64_t to = raft_state(&h->raft) == RAFT_LEADER ? successor(h) : 0;
    if (to != 0)
        pr_raft_members_yield(h, to);
    if (in->fetch != NULL && !in->held && pr_bulk_fetch_is_unanswered(in->fetch, ANSWER_MS))
        pr_bulk_fetch_stop(in->fetch);
    else if (pr_sm_state(&in->sm) == INSTALL_IDLE)
        fetch(h);
    else if (pr_sm_state(&in->sm) != INSTALL_STAGED || in->held)
        return;
    else if (in->index < h->repair.from)
        pr_raft_install_outdated(h);
    else if (store_is_free(h))
        adopt(h);
}
