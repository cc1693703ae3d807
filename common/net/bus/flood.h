/* flood.h - limits the frames that the holders of one key send to one socket.
 *
 * Each process has the whole limit, because many machines may share a key. A process is known by its routing ids, which
 * it chooses itself; so all processes of a key together have only FLOOD_KEY_TIMES as much.
 * Owns: its table, of at most FLOOD_PROCESSES_MAX entries; further processes share one. Thread: one. Errors: none. */
#ifndef PR_NET_BUS_FLOOD_H
#define PR_NET_BUS_FLOOD_H

#include "common/base/map.h"

enum { FLOOD_KEY_TIMES = 4, FLOOD_PROCESSES_MAX = 1024 };

struct flood_bucket {
    uint64_t used, last_ms; /* in thousandths of a frame; all zero is an unused one */
};

/* All zero is a key that has sent nothing. */
struct pr_flood {
    struct flood_bucket all, others;
    struct pr_map processes; /* struct flood_bucket */
    uint64_t swept_ms;
};

/* Counts a frame from this routing id. False: it is one too many. */
bool pr_flood_admits(struct pr_flood *f, struct pr_slice routing_id, uint32_t frames_per_s, uint64_t now_ms);
void pr_flood_fini(struct pr_flood *f);

#endif
