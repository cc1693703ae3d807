/* pick.h - which shard takes a new message. Pure.
 *
 * Messages that arrive together share a write if they go to one shard. So a lane has a favourite, which it keeps for a short run while
 * mail is under way to it, and then takes the shard that it has given least. That makes the load even also if there is only one lane.
 * Among more than three leaders it takes turns with three shards only, and with more as more mail is under way. Each of them is replaced
 * after some seconds or megabytes. So batches, dictionaries and tickets are used as well as in a small cluster. Three things come first:
 *
 *   - The state of a shard: one that is full, silent or slow is left at once, and one led in another zone is the second choice.
 *   - No leader gets more than its share of the messages under way. Otherwise they would all wait for the first node that pauses.
 *   - A clearly shorter queue wins, of two chosen at random, so that new shards fill up. Its length is up to a second old; the random choice
 *     keeps all lanes from choosing the same seemingly empty shard at once. */
#ifndef PR_INGRESS_CORE_PICK_H
#define PR_INGRESS_CORE_PICK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/clock.h"
#include "common/base/rng.h"

enum { ING_SHARDS_MAX = 256, ING_NODES_MAX = 128 };
/* Admission levels of the bus (wire_shard_state). */
enum { ING_ADMISSION_REFUSE = 3, ING_ADMISSION_DISK_FULL = 4 };
enum {
    ING_RUN_MS = 20,
    ING_RUN_BYTES = 1 << 20,
    ING_FEW_LEADERS = 3,
    ING_BATCH_MIN = 24,  /* so many messages may be under way to each leader, whatever its share */
    ING_PER_LEADER = 48, /* messages under way for which one more leader is used */
    ING_STAY_MS = 10000,
    ING_STAY_BYTES = 8 << 20,
    ING_SLOW_MS = 50,     /* after this time without an answer, shards that answer are preferred */
    ING_STALLED_MS = 500, /* and after this time all others: it may be about to lose its leader */
};

struct ing_shard_view {
    bool leader;          /* the shard has a leader that can be reached */
    bool closed, far;     /* it takes no new mail; it is led in another zone */
    uint32_t node;        /* that leads it, or did so last */
    unsigned admission;   /* 0 accept ... 4 disk full */
    uint64_t queued;      /* messages in the shard's queue */
    uint64_t window_left; /* octets that may be sent now */
    uint64_t waiting;     /* octets from this lane that wait to be sent or acknowledged */
    uint32_t n_waiting;   /* the messages that they belong to */
    uint64_t silent_ms;   /* since the oldest of them was sent */
};
bool ing_shard_admits(const struct ing_shard_view *v);

struct ing_picker {
    size_t favourite; /* SIZE_MAX: none */
    /* private */
    unsigned rank;    /* of the favourite when it was chosen */
    uint32_t most;    /* messages that may wait for it */
    pr_mono run_end;
    uint64_t run_bytes;
    uint64_t given[ING_SHARDS_MAX], most_given;
    struct {
        pr_mono until;
        uint64_t given;
    } stay[ING_SHARDS_MAX]; /* the shard is in use until either is reached */
    struct pr_rng rng;
};

void ing_picker_init(struct ing_picker *p, uint64_t seed);
/* True: the favourite, whose view this is, takes this message too. */
bool ing_pick_again(struct ing_picker *p, const struct ing_shard_view *v, uint64_t bytes, pr_mono now);
/* Chooses the next favourite, for this message. Returns an index into v, or SIZE_MAX: no shard takes mail. */
size_t ing_pick_shard(struct ing_picker *p, const struct ing_shard_view *v, size_t n, uint64_t bytes, pr_mono now);

enum ing_intake { ING_INTAKE_OPEN, ING_INTAKE_NO_LEADER, ING_INTAKE_REFUSED, ING_INTAKE_DISK_FULL };
/* What would happen to a new message. */
enum ing_intake ing_intake(const struct ing_shard_view *v, size_t n);

#endif
