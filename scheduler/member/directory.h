/* directory.h - what this node knows of all members and shards, also of those that have no replica here. It is filled
 * from the reports that nodes send each other once a second and after each change of leader, and from the node's own
 * replicas. So it needs no particular node to be up, and it may be out of date: use it to find somebody, never as proof
 * that somebody leads.
 *
 * Thread: any. Errors: none. */
#ifndef PR_SCHEDULER_MEMBER_DIRECTORY_H
#define PR_SCHEDULER_MEMBER_DIRECTORY_H

#include "common/base/clock.h"
#include "common/wire/node_report.h"

enum { DIRECTORY_FRESH_MS = 3000 };

struct directory;
struct directory *sched_directory_new(void);
void sched_directory_free(struct directory *d); /* NULL is a no-op */

/* A report of that member, which may be this node. Of a shard it keeps the one with the highest term. */
void sched_directory_hear(struct directory *d, uint64_t member, const struct wire_node_report *r, pr_mono now);
/* A replica of this node follows that member. */
void sched_directory_follow(struct directory *d, uint32_t shard, uint64_t member, uint64_t term, pr_mono now);

/* The member that leads the shard; 0: none has been heard of for DIRECTORY_FRESH_MS. */
uint64_t sched_directory_leader(struct directory *d, uint32_t shard, pr_mono now);
/* The last report of its leader. False: there is none from the last DIRECTORY_FRESH_MS. */
bool sched_directory_shard(struct directory *d, uint32_t shard, pr_mono now, struct wire_shard_report *ret);

struct directory_node {
    uint64_t silent_ms; /* since its last report; UINT64_MAX: there was none */
    uint64_t free_bytes;
    unsigned admission;
    bool nearly_full;
};
struct directory_node sched_directory_node(struct directory *d, uint64_t member, pr_mono now);

#endif
