/* catalog.h - the list of segments, and which of them are to be merged next. A segment has cells of one period, and
 * never changes.
 *
 * The figures of a period are the sum of its own segments, the open segments of shorter periods in it, and the journal.
 * Owns: its list. Thread: one at a time. */
#ifndef PR_SCHEDULER_STATS_CATALOG_H
#define PR_SCHEDULER_STATS_CATALOG_H

#include "common/base/buf.h"

/* Stored, like the states. The last two only make totals over long ranges fast. */
enum stats_tier { STATS_MINUTE, STATS_HOUR, STATS_DAY, STATS_8_DAYS, STATS_64_DAYS, STATS_TIERS };

uint64_t sched_stats_period_s(enum stats_tier tier);
uint64_t sched_stats_period_start(enum stats_tier tier, uint64_t time_s);
/* From when on the tier is kept. */
uint64_t sched_stats_horizon_s(enum stats_tier tier, uint64_t now_s);
/* The shortest period that is kept for that time; a day if none is. */
enum stats_tier sched_stats_finest_tier(uint64_t time_s, uint64_t now_s);

enum stats_state {
    STATS_OPEN,
    STATS_ROLLED_UP, /* the next tier has its figures too */
    STATS_UNUSED,    /* replaced, expired or not complete; start_s says since when */
};

struct stats_segment {
    uint64_t serial, start_s, bytes;
    enum stats_tier tier;
    enum stats_state state;
    unsigned trimmed;     /* a bit for each cube that lacks cells */
    uint64_t limit_bytes; /* under which it was written */
};

/* All zero is empty. */
struct stats_catalog {
    uint64_t last_serial;
    uint64_t journal_from;       /* the journal before this offset is in segments */
    struct stats_segment *items; /* when decoded, in the order of start_s, then tier */
    size_t n, cap;
};

void sched_stats_catalog_add(struct stats_catalog *c, struct stats_segment segment);
void sched_stats_catalog_encode(const struct stats_catalog *c, struct pr_buf *out);
/* Free *ret after an error too. PR_ECORRUPT. */
PR_MUST_USE int sched_stats_catalog_decode(struct pr_slice in, struct stats_catalog *ret);
void sched_stats_catalog_fini(struct stats_catalog *c);
/* The first segment that starts at that time or later. */
size_t sched_stats_catalog_seek(const struct stats_catalog *c, uint64_t time_s);

/* The part of statistics.size that such a segment may take. */
uint64_t sched_stats_segment_limit(const struct stats_segment *s, uint64_t size_bytes);

enum { STATS_INPUTS_MAX = 64 };
/* Inputs of the result's tier are replaced by it, the others are rolled up. */
struct stats_merge {
    struct stats_segment result; /* its tier, start and state */
    size_t inputs[STATS_INPUTS_MAX], n;
};
/* Begins a merge into the open segment of that period. */
struct stats_merge sched_stats_merge_into(const struct stats_catalog *c, enum stats_tier tier, uint64_t start_s);
/* False: none is due. */
bool sched_stats_next_merge(const struct stats_catalog *c, uint64_t now_s, uint64_t size_bytes,
                            struct stats_merge *ret);
bool sched_stats_has_expired(const struct stats_segment *s, uint64_t now_s);

#endif
