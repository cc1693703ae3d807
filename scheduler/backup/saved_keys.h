/* saved_keys.h - which master keys exist outside the schedulers' disks: those that the operator supplies, and those
 * with a ROW_KEY_SAVED, which `secrets export` and the backups write.
 *
 * Owns: nothing. Thread: the backups' own, unless noted. */
#ifndef PR_SCHEDULER_BACKUP_SAVED_KEYS_H
#define PR_SCHEDULER_BACKUP_SAVED_KEYS_H

#include "common/backup/storage.h"
#include "common/customers/master/master_key.h"
#include "scheduler/events/event_node.h"

struct saved_keys {
    size_t n;
    uint64_t stored[MASTER_KEYS_MAX]; /* the ids of those in the storage */
    uint64_t reported;                /* the key that the problem names; 0: none */
    pr_mono next_census;
};

/* Is there a key that the storage lacks? */
bool sched_saved_keys_lack(const struct saved_keys *k, struct keyring *ring);
/* Reads which keys the storage has, and writes the others. Appends all to `text`, unless that is NULL.
 * Errors: those of storage.h. */
PR_MUST_USE int sched_saved_keys_store(struct saved_keys *k, struct keyring *ring, struct pr_storage *s,
                                       struct pr_buf *text, struct pr_buf *reterr);
/* Between enter and leave: notes the stored keys in their rows, and reports the problem if this node leads shard 0. */
void sched_saved_keys_watch(struct saved_keys *k, const struct event_node *n);
/* Any thread. Errors: those of writes.h. */
PR_MUST_USE int sched_saved_keys_note(struct writes *writes, uint64_t id, uint64_t timeout_ms);

#endif
