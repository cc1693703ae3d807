/* A closed shard may be sealed when it has had neither queued nor kept mail for cluster.retire_after, its idempotency
 * keys have expired, its heir has its readers, and its log no longer has the events in which later bounces are looked
 * up. From then on its heir takes what is heard; otherwise unsubscribes, which come for months, would keep its log from
 * ever becoming empty. Nothing is added to a sealed shard, so once its log is empty and its heir has its balances, it
 * may retire. */
#include "scheduler/shard/cluster/shard_life.h"

#include "common/wire/key_owners.h"
#include "scheduler/shard/campaigns/reader_pages.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/writes.h"
#include "scheduler/storage/queue/balance_pages.h"
#include "scheduler/storage/queue/tokens.h"

enum { WRITE_MS = 10000 };

/* What the leader has found out since the last change of its life. */
struct shard_life {
    uint64_t life_since;
    pr_mono empty_since;  /* 0: it is not empty */
    uint64_t next_origin; /* no event before this number is one that is looked up */
    uint32_t pages;       /* of its balances, that the heir has */
    struct write *write;  /* of the next one; NULL: none is under way */
    struct reader_pages readers;
    bool may_seal, may_retire;
};

/* NULL: the record has no places. */
static const struct wire_place *place_of(const struct shard *s)
{
    const struct cluster_map *known = s->map != NULL ? s->map : s->o.founding;
    return known != NULL && s->o.id < known->c.n_places ? &known->c.places[s->o.id] : NULL;
}

bool sched_shard_is_open(const struct shard *s)
{
    const struct wire_place *place = place_of(s);
    return place == NULL || place->life == WIRE_SHARD_OPEN;
}

bool sched_shard_is_sealed(const struct shard *s)
{
    const struct wire_place *place = place_of(s);
    return place != NULL && place->sealed;
}

void sched_shard_life_report(const struct shard *s, struct wire_shard_report *r)
{
    const struct wire_place *place = place_of(s);
    bool current = place != NULL && place->life_since == s->life->life_since;
    r->may_seal = current && s->life->may_seal;
    r->may_retire = current && s->life->may_retire;
}

static bool on_origin(void *data, const struct event *e)
{
    *(uint64_t *)data = e->number;
    return false;
}

/* Reads a bounded part of the log, and goes on from there the next time. */
static bool may_have_origins(struct shard *s)
{
    uint64_t found = 0;
    struct event_query q = {.from = s->life->next_origin,
                            .kinds = 1U << MAIL_EVENT_ACCEPTED | 1U << MAIL_EVENT_DELIVERED};
    if (s->life->next_origin != 0 && s->life->next_origin == pr_fsm_events(s->fsm)->next)
        return false;
    if (pr_events_read(s->stage, &q, on_origin, &found) != 0)
        return true;
    s->life->next_origin = found != 0 ? found : q.from;
    return found != 0 || q.more;
}

static bool remembers_mailings(struct shard *s)
{
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    pr_stage_lock(s->stage);
    bool remembers = pr_fsm_remembers_mailings(s->fsm, now_ms);
    pr_stage_unlock(s->stage);
    return remembers;
}

/* While it owns keys, it may get more readers. */
static bool hand_over_readers(struct shard *s)
{
    const struct cluster_map *known = s->map != NULL ? s->map : s->o.founding;
    return !pr_wire_key_owners_need(&known->c.key_owners, s->o.n_homes, s->o.id) &&
           sched_reader_pages_step(s, &s->life->readers);
}

/* True if the heir has all balances. Otherwise a page is on its way, or is tried again the next time. */
static bool hand_over_balances(struct shard *s)
{
    struct shard_life *l = s->life;
    if (l->write != NULL) {
        int written = sched_write_poll(l->write, NULL);
        if (written == PR_EAGAIN)
            return false;
        l->pages += written == 0;
        sched_write_free(l->write);
        l->write = NULL;
    }
    struct pr_row row;
    const struct balance_page page = {s->o.id, l->pages, sched_shard_now(s).wall.ms};
    int rc = pr_balance_page_make(s->stage, &page, &s->turn, &row);
    const struct write_wish wish = {.shard = pr_wire_heir(s->o.id, s->o.n_homes), .row = &row, .timeout_ms = WRITE_MS};
    if (rc == 0)
        l->write = sched_write_start(s->o.writes, &wish);
    return rc == PR_ENOTFOUND;
}

/* An entry that was proposed just before the seal was applied may still add an event. */
static bool is_log_empty(const struct shard *s)
{
    const struct event_head *events = pr_fsm_events(s->fsm);
    return events->first == events->next && sched_shard_batch_bytes(s) == 0 && pr_raft_host_inflight(s->raft) == 0;
}

static void forget(struct shard *s)
{
    sched_write_free(s->life->write);
    sched_reader_pages_fini(&s->life->readers);
    *s->life = (struct shard_life){0};
}

static void second(struct shard *s)
{
    struct shard_life *l = s->life;
    const struct wire_place *place = place_of(s);
    const struct pr_fsm_counters *counters = pr_fsm_counters(s->fsm);
    pr_mono now = pr_clock_now().mono;
    if (sched_shard_is_open(s) || s->o.id < s->o.n_homes || counters->messages > 0 || counters->uploads > 0 ||
        counters->kept.messages > 0 || sched_shard_is_damaged(s)) {
        forget(s);
        return;
    }
    if (l->empty_since.ms == 0 || l->life_since != place->life_since) {
        forget(s);
        l->life_since = place->life_since;
        l->empty_since = now;
    }
    if (place->sealed)
        l->may_retire = l->may_retire || (is_log_empty(s) && hand_over_balances(s));
    else
        l->may_seal = hand_over_readers(s) &&
                      pr_mono_since(now, l->empty_since) >= s->config->cluster.retire_after_ms &&
                      !may_have_origins(s) && !remembers_mailings(s);
}

const struct shard_part sched_shard_life_part = {SHARD_STATE(life), .fini = forget, .step_down = forget,
                                                 .second = second};
