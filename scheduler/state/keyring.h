/* keyring.h - the master keys of a scheduler: those in its file, those that the operator supplies, and what it knows of
 * the other schedulers' keys. seal.h encrypts with them.
 *
 * Once a second each scheduler tells all others which keys it has stored, and sends a key to those that lack it; a
 * supplied key is never sent or stored. A key becomes usable when a majority of shard 0's voters have it, like the
 * objects that it encrypts. If another is usable already, it also waits for every scheduler that is up.
 *
 * Owns: the keys. Thread: any; `step` on one that may block. Errors: see each. */
#ifndef PR_SCHEDULER_STATE_KEYRING_H
#define PR_SCHEDULER_STATE_KEYRING_H

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/customers/master/master_key.h"
#include "common/wire/cluster.h"

struct keyring;

/* A secret that was encrypted just before a rotation is committed within this time, or never. */
enum { KEYRING_SETTLE_MS = 60000 };

/* Reads the files; what fails is reported as a problem. supplied: customers.master_key_file, or NULL. */
struct keyring *sched_keyring_new(const char *data_dir, const char *supplied, struct pr_log *log);
void sched_keyring_free(struct keyring *k); /* NULL is a no-op */

struct keyring_cluster {
    const struct wire_cluster *record; /* NULL: a single machine; without members while the node has no place */
    uint64_t self;
    void (*send)(void *data, uint64_t member, struct pr_slice frame);
    void *data;
};
/* Stores what was heard or imported, makes the first key if it is wanted, and tells the others. */
void sched_keyring_step(struct keyring *k, const struct keyring_cluster *c, pr_mono now);
/* Waits until a step is due. False after sched_keyring_close, which also ends the waits of sched_seal. */
bool sched_keyring_rest(struct keyring *k);
void sched_keyring_close(struct keyring *k);
/* A frame of another scheduler. Does not block. */
void sched_keyring_hear(struct keyring *k, uint64_t member, struct pr_slice frame, pr_mono now);

/* The id of the key that encrypts; 0: none. */
uint64_t sched_keyring_current(struct keyring *k);
/* A stored secret needs that key. False: it is not here, and the operator is told unless it arrives soon. */
bool sched_keyring_need(struct keyring *k, uint64_t id);

/* These two may block, and put a sentence in reterr. PR_EDENIED: the operator supplies the key; PR_ECONFLICT: the key
 * encrypts, or will; PR_ENOTFOUND, PR_ETOOBIG, PR_EIO. A new key that still waits is returned instead of another. */
PR_MUST_USE int sched_keyring_rotate(struct keyring *k, uint64_t *ret_id, struct pr_buf *reterr);
PR_MUST_USE int sched_keyring_remove(struct keyring *k, uint64_t id, struct pr_buf *reterr);

struct keyring_view {
    uint64_t current;
    size_t n;
    struct keyring_key {
        uint64_t id;
        uint32_t order;
        enum master_state state;
        bool here, supplied;
    } keys[2 * MASTER_KEYS_MAX]; /* none that are removed */
};
void sched_keyring_view(struct keyring *k, struct keyring_view *ret);
/* The keys that are here, with their bytes, also the supplied ones: for backups. Wipe it after use. */
void sched_keyring_copy(struct keyring *k, struct master_list *ret);
/* Has that other member said that it has the key? */
bool sched_keyring_is_with(struct keyring *k, uint64_t member, uint64_t id);

#endif
