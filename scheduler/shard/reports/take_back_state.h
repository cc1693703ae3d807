/* take_back_state.h - private to shard_take_back.c, which asks other parts, and take_back_state.c, which they call. */
#ifndef PR_SCHEDULER_SHARD_TAKE_BACK_STATE_H
#define PR_SCHEDULER_SHARD_TAKE_BACK_STATE_H

#include "scheduler/shard/reports/shard_take_back.h"
#include "scheduler/shard/shard_internal.h"

struct held_job {
    pr_mono wanted_at, ask_at;
    enum take_back_cause cause;
    bool asked, begun, has_slots;
    uint16_t n_slots;
    uint16_t slots[];
};

/* For one lane. */
struct recall {
    const struct lane_facts *lane;
    struct wire_refs refs;
};

struct shard_take_back {
    struct pr_map jobs, before; /* attempt id -> struct held_job; of this search and the last one */
    uint8_t changed[SUPPRESS_SLOTS / 8];
    bool news[TAKE_BACK_NR], awaits[TAKE_BACK_NR];
    size_t n_wanted;
    pr_mono searched, rests_until;
    struct pr_buf address;
    SHARD_ARRAY(struct recall) recalls;
};

#endif
