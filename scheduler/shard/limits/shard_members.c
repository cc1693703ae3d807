/* The deliverers' lanes that may have connection slots of this shard's gate, by holder id. The list is stored in the
 * shard, so that the gate of a new leader knows whom to wait for. The gate hears of a lane only after its record is
 * committed. A lane that did not come back before its slots must have expired is left out with the next change.
 *
 * A lane enters the list with its inventory, and leaves it with its goodbye. Being connected is not enough: a new leader
 * still counts a lane as connected that ended a few seconds ago. */
#include "scheduler/shard/limits/shard_members.h"

#include "common/base/alloc.h"
#include "scheduler/gate/gate.h"
#include "scheduler/shard/limits/shard_learned.h"
#include "scheduler/shard/limits/shard_silence.h"
#include "scheduler/shard/limits/shard_suspend.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"

enum { MEMBERS_MAX = 4096 };

struct shard_members {
    struct pr_map gone;          /* holder -> when it was lost (monotonic ms) */
    struct pr_map heard;         /* holder -> enum heard; of connected lanes, in this term */
    size_t open;                 /* number of records not yet committed */
    SHARD_ARRAY(uint32_t) again; /* lanes whose record was not accepted; nothing else would propose it again */
};

enum heard { HEARD_NOTHING, HEARD_INVENTORY, HEARD_GOODBYE };

static enum heard heard_of(const struct shard *s, uint64_t holder)
{
    return (enum heard)(uintptr_t)pr_map_get(&s->members->heard, holder);
}

static uint64_t holder_of(const struct lane_facts *l) { return sched_shard_holder(pr_slice(l->node, l->node_len), l->lane); }

static size_t read_members(struct shard *s, uint64_t *out, size_t max)
{
    struct pr_row row = {.kind = ROW_MEMBERS};
    size_t n = 0;
    (void)!pr_row_read(s->stage, &row, &s->turn);
    while (n < max && pr_get_le64(&row.bytes, &out[n]) == 0)
        n++;
    return n;
}

static void tell_bus(struct shard *s, uint32_t lane_id)
{
    struct bus_post *p = sched_shard_gate_post(s, BUS_POST_MEMBER);
    p->lane_id = lane_id;
    s->o.to_bus(s->o.data, p);
}

/* Tells the bus that this node leads, and which lanes the gate has to wait for. */
static void start_gate(struct shard *s)
{
    struct bus_post *p = sched_shard_gate_post(s, BUS_POST_LEAD);
    p->members = pr_calloc(MEMBERS_MAX, sizeof *p->members);
    p->n_members = read_members(s, p->members, MEMBERS_MAX);
    s->members->again.n = 0;
    pr_map_fini(&s->members->heard);
    pr_map_init(&s->members->heard, 0);
    sched_shard_suspend_lead(s, p);
    sched_shard_silences_lead(s, p);
    sched_shard_learned_read(s, &p->learned);
    s->o.to_bus(s->o.data, p);
}

static bool is_connected(struct shard *s, uint64_t holder)
{
    size_t it = 0;
    for (const struct lane_facts *l; (l = sched_shard_next_deliverer(s, &it)) != NULL;)
        if (holder_of(l) == holder)
            return true;
    return false;
}

/* The lane may have slots: it is connected, or was lost so recently that they may still be valid. */
static bool may_have_slots(struct shard *s, uint64_t holder)
{
    struct gate_config c;
    sched_gate_config_default(&c);
    uint64_t gone = (uint64_t)(uintptr_t)pr_map_get(&s->members->gone, holder), since = PR_MAX(s->led_since.ms, gone);
    return is_connected(s, holder) ||
           pr_mono_since(pr_clock_now().mono, (pr_mono){since}) <= c.lease_ms + c.hold_ms + 1000;
}

static void add_member(struct pr_buf *out, uint64_t holder)
{
    struct pr_slice rest = pr_buf_slice(out);
    uint64_t other;
    while (pr_get_le64(&rest, &other) == 0)
        if (other == holder)
            return;
    if (out->len < MEMBERS_MAX * sizeof holder)
        pr_buf_le64(out, holder);
}

/* Writes the new list. It contains all lanes that have been heard, because this record replaces others that may still be
 * on their way to the log, and all recorded lanes that may still have slots. */
static void next_members(struct shard *s, const uint64_t *known, size_t n, struct pr_buf *out)
{
    size_t it = 0;
    for (const struct lane_facts *l; (l = sched_shard_next_deliverer(s, &it)) != NULL;)
        if (heard_of(s, holder_of(l)) == HEARD_INVENTORY)
            add_member(out, holder_of(l));
    for (size_t i = 0; i < n; i++)
        if (heard_of(s, known[i]) != HEARD_GOODBYE && may_have_slots(s, known[i]))
            add_member(out, known[i]);
}

static void record_ended(struct shard *s, void *data, int error)
{
    uint32_t lane_id = *(const uint32_t *)data;
    s->members->open--;
    if (error == 0)
        tell_bus(s, lane_id);
    else if (s->leading)
        *SHARD_APPEND(s->members->again) = lane_id;
}

/* After a goodbye the gate hears of the lane too: it may be waiting for it, and the lane asks for no slots. */
static void record(struct shard *s, const struct lane_facts *lane)
{
    uint64_t *known = pr_calloc(MEMBERS_MAX, sizeof *known);
    size_t n = read_members(s, known, MEMBERS_MAX);
    struct pr_buf value = {0};
    bool found = false, belongs = heard_of(s, holder_of(lane)) == HEARD_INVENTORY;
    for (size_t i = 0; i < n; i++)
        found = found || known[i] == holder_of(lane);
    /* Only if no record is under way, because that one might not contain the lane. */
    if (found == belongs && s->members->open == 0) {
        tell_bus(s, lane->lane_id);
    } else {
        static const struct waiter_ops ops = {.size = sizeof lane->lane_id, .ended = record_ended};
        next_members(s, known, n, &value);
        if (sched_shard_put(s, &(struct pr_row){ROW_MEMBERS, .bytes = pr_buf_slice(&value)}, &ops, &lane->lane_id) == 0)
            s->members->open++;
        else
            pr_error(s->o.log, "member_not_recorded", PR_SL("node", pr_slice(lane->node, lane->node_len)));
    }
    pr_buf_fini(&value);
    pr_free(known);
}

void sched_shard_member_heard(struct shard *s, uint32_t lane_id, bool goodbye)
{
    const struct lane_facts *lane = pr_map_get(&s->lanes, lane_id);
    if (lane == NULL || s->o.id >= s->o.n_homes) /* only a home has a gate */
        return;
    (void)pr_map_del(&s->members->gone, holder_of(lane));
    (void)pr_map_put(&s->members->heard, holder_of(lane), (void *)(uintptr_t)(goodbye ? HEARD_GOODBYE : HEARD_INVENTORY));
    record(s, lane);
}

void sched_shard_member_down(struct shard *s, const struct lane_facts *lane)
{
    (void)pr_map_del(&s->members->heard, holder_of(lane));
    (void)pr_map_put(&s->members->gone, holder_of(lane), (void *)(uintptr_t)(pr_clock_now().mono.ms | 1));
}

static void second(struct shard *s)
{
    for (size_t i = 0; i < s->members->again.n; i++) {
        const struct lane_facts *lane = pr_map_get(&s->lanes, s->members->again.items[i]);
        if (lane != NULL)
            record(s, lane);
    }
    s->members->again.n = 0;
}

static void init(struct shard *s)
{
    pr_map_init(&s->members->gone, pr_rng_next(&s->rng));
    pr_map_init(&s->members->heard, 0);
}

static void fini(struct shard *s)
{
    pr_map_fini(&s->members->gone);
    pr_map_fini(&s->members->heard);
    pr_free(s->members->again.items);
}

const struct shard_part sched_shard_members_part = {
    SHARD_STATE(members),
    .init = init,
    .fini = fini,
    .taken_over = start_gate,
    .second = second,
};
