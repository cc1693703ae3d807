/* keyring_internal.h - shared by keyring.c, keyring_step.c and seal.c. */
#ifndef PR_SCHEDULER_STATE_KEYRING_INTERNAL_H
#define PR_SCHEDULER_STATE_KEYRING_INTERNAL_H

#include <pthread.h>

#include "scheduler/state/keyring.h"

enum { KEYRING_TELL_MS = 1000, KEYRING_MISSING_MAX = 16 };

struct keyring_peer {
    uint64_t member; /* 0: the place is free */
    pr_mono heard;
    uint64_t digest; /* of its last frame */
    uint64_t *held;
    size_t n_held;
    bool waits; /* it has said something new, and is answered at once */
};

struct keyring {
    char *dir, *supplied_path;
    struct pr_log *log;
    pthread_mutex_t store_lock; /* held from reading the file until `own` is its content; taken before `lock` */
    pr_mono told;               /* of the thread that steps */

    pthread_mutex_t lock; /* for the rest */
    pthread_cond_t wake, stepped;
    bool due, closed;
    bool changed;             /* the others have not been told */
    bool wanted;              /* somebody waits for the first key */
    bool in_touch;            /* a majority has been heard lately, so no newer key or removal is unknown here */
    uint64_t stepped_current; /* the key that encrypted at the last step */
    pr_mono settled;          /* no secret is on its way with the one before it after this time */
    struct master_list own, supplied, heard /* not stored yet */;
    struct keyring_peer peers[WIRE_MEMBERS_MAX];
    struct keyring_missing {
        uint64_t id; /* 0: the place is free */
        pr_mono first, last;
    } missing[KEYRING_MISSING_MAX];
};

/* These need `lock`. NULL: there is none, or its bytes are not here. */
const struct master_key *sched_keyring_key(const struct keyring *k, uint64_t id);
const struct master_key *sched_keyring_encrypting(const struct keyring *k);
void sched_keyring_wake(struct keyring *k);

/* Brings the file, the memory and what was heard together, and applies `edit`, which may be NULL and runs under `lock`.
 */
PR_MUST_USE int sched_keyring_store(struct keyring *k, int (*edit)(void *data, struct master_list *l), void *data,
                                    struct pr_buf *reterr);
/* Reads both files again, and reports what fails. */
void sched_keyring_refresh(struct keyring *k, int (*edit)(void *data, struct master_list *l), void *data);

#endif
