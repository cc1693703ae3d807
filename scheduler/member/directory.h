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
    struct wire_node_delays delays;
};
struct directory_node sched_directory_node(struct directory *d, uint64_t member, pr_mono now);

/* ---- shards without a majority (recovery.h) ---- */

/* What that member last said of its replica. False: it has none, or one with a leader. */
bool sched_directory_unled(struct directory *d, uint64_t member, uint32_t shard, struct wire_unled_report *ret);
struct directory_past {
    uint64_t term;                   /* the highest in which it had a leader; 0: none was heard of */
    uint64_t unled_ms;               /* since then, or else since the first report of any node */
    struct wire_shard_report report; /* the last one of a leader, however old; or zero */
};
void sched_directory_past(struct directory *d, uint32_t shard, pr_mono now, struct directory_past *ret);

/* Notes the recoveries of a record, and returns the generation of the latest one that it knows. */
uint64_t sched_directory_fence(struct directory *d, const struct wire_cluster *c);
/* The same for that member, by its last report. */
uint64_t sched_directory_recovered(struct directory *d, uint64_t member);
/* The replicas of that generation belong to a group that was replaced. */
bool sched_directory_is_fenced(struct directory *d, uint32_t shard, uint64_t generation);

/* A node that has started, or has heard nobody for a while, may have missed a recovery. It is returning until it has a
 * report from a node that is not, or from all others, or for DIRECTORY_RETURN_MS from its first contact. */
enum { DIRECTORY_ALONE_MS = 6000, DIRECTORY_RETURN_MS = 3000 };
/* Call it with each frame from another node. True: this node is returning. */
bool sched_directory_contact(struct directory *d, pr_mono now);
struct directory_doubts {
    bool refused;  /* a node denies its key, so it may have been removed: only a node that stayed can end the return */
    size_t roster; /* schedulers that it knows of; after a start its record may be older, and have fewer */
};
/* Ends the return if it may. self: this member of c. True: it is still returning. */
bool sched_directory_return(struct directory *d, const struct wire_cluster *c, uint64_t self,
                            struct directory_doubts doubts, pr_mono now);

#endif
