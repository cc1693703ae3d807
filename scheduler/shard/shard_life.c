/* A closed shard may be sealed when it has been empty for cluster.retire_after, which outlasts its tokens, and its log
 * no longer has the events in which later bounces are looked up. From then on its heir takes what is heard; otherwise
 * unsubscribes, which come for months, would keep its log from ever becoming empty. */
#include "scheduler/shard/shard_life.h"

#include "common/wire/version.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/event_read.h"

/* What the leader has found out since the last change of its life. */
struct shard_life {
    uint64_t life_since;
    pr_mono empty_since;  /* 0: it is not empty */
    uint64_t next_origin; /* no event before this number is one that is looked up */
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
    size_t it = 0;
    r->may_seal = current && s->life->may_seal;
    r->may_retire = current && s->life->may_retire;
    r->old_lanes = false;
    for (const struct lane_facts *l; (l = pr_map_next(&s->lanes, &it, NULL)) != NULL;)
        r->old_lanes = r->old_lanes || l->level < WIRE_LEVEL_PLACEMENT;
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

static void forget(struct shard *s) { *s->life = (struct shard_life){0}; }

static void second(struct shard *s)
{
    const struct wire_place *place = place_of(s);
    const struct pr_fsm_counters *counters = pr_fsm_counters(s->fsm);
    pr_mono now = pr_clock_now().mono;
    if (sched_shard_is_open(s) || s->o.id < s->o.n_homes || counters->messages > 0 || counters->uploads > 0 ||
        sched_shard_is_damaged(s)) {
        forget(s);
        return;
    }
    if (s->life->empty_since.ms == 0 || s->life->life_since != place->life_since)
        *s->life = (struct shard_life){.life_since = place->life_since, .empty_since = now};
    if (!place->sealed)
        s->life->may_seal =
            pr_mono_since(now, s->life->empty_since) >= s->config->cluster.retire_after_ms && !may_have_origins(s);
}

const struct shard_part sched_shard_life_part = {SHARD_STATE(life), .step_down = forget, .second = second};
