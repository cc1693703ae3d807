/* writes.h - commits a row, or a HEARD, EVENTS, CUSTOMERS or STATS, in any shard, whichever node leads it.
 *
 * The command goes to the leader that the directory names, or through one of the shard's replicas, and is repeated
 * until it is answered. A leader commits it once, and never after a later write of this node that began when it had
 * ended. After a change of leader it may be committed a second time; a HEARD or CUSTOMERS then has no effect.
 *
 * Owns: a copy of each command. Thread: any; a write belongs to one thread at a time.
 * Errors: PR_ETIMEOUT, PR_ECLOSED: it may be committed all the same; PR_EVERSION: the leader does not know
 * the command; PR_ETOOBIG; PR_EPARSE. */
#ifndef PR_SCHEDULER_SHARD_WRITES_H
#define PR_SCHEDULER_SHARD_WRITES_H

#include "common/wire/peer.h"
#include "scheduler/shard/shard.h"
#include "scheduler/storage/queue/rows.h"

struct write;

/* A write may also be the PART or ENQUEUE of mail from a backup. The leader chooses the
 * ids: a body_id other than 0 stands for this node's latest upload, and msg_id is 0 or WRITE_ON_HOLD. */
enum { WRITE_ON_HOLD = 1 };

/* As in shard_options. While `cluster` returns NULL, only to_shard is called. */
struct writes_options {
    uint64_t member;
    uint64_t (*leader)(void *data, uint32_t shard); /* the member; 0: not known */
    void (*to_peer)(void *data, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame);
    int (*to_shard)(void *data, uint32_t shard, struct sched_shard_post *item);
    struct cluster_map *(*cluster)(void *data);
    void *data;
};
struct writes *sched_writes_new(const struct writes_options *o);
/* Ends all present and later writes with PR_ECLOSED. NULL is a no-op, here and below. */
void sched_writes_close(struct writes *all);
void sched_writes_free(struct writes *all);

/* Waits for the answer; with timeout_ms 0 it sends the command once and returns. ret_index may be NULL; it gets an
 * index of the shard's log at or after the command, so a replica that has applied it has the command. */
PR_MUST_USE int sched_write(struct writes *all, uint32_t shard, const struct cmd *c, uint64_t timeout_ms,
                            uint64_t *ret_index);
PR_MUST_USE int sched_write_row(struct writes *all, uint32_t shard, const struct pr_row *row, uint64_t timeout_ms);

/* The same in steps, for several writes at a time and for threads that must not wait. */
struct write_wish {
    uint32_t shard;
    const struct cmd *command;
    const struct pr_row *row; /* instead of a command */
    uint64_t timeout_ms;
    const struct shard *wake; /* gets a turn when the answer has come; may be NULL */
    /* Not 0: only asks this member's replica of shard 0 for its index. It answers when it has applied `awaited`, or
     * cannot soon. */
    uint64_t member, awaited;
};
struct write *sched_write_start(struct writes *all, const struct write_wish *wish);
/* PR_EAGAIN: it is under way. Repeats are sent from here, so call it at least once a second. */
PR_MUST_USE int sched_write_poll(struct write *w, uint64_t *ret_index);
PR_MUST_USE int sched_write_wait(struct write *w, uint64_t *ret_index);
/* After the write of a suspension has ended: it was made, or there was one to remove. */
bool sched_write_changed(const struct write *w);
/* At any time. */
void sched_write_free(struct write *w);

/* For shard_writes.c. */
void sched_writes_answered(struct writes *all, const struct wire_peer_written *answer);

#endif
