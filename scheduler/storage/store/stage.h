/* stage.h - the write-back stage between the state machine and a kv store.
 *
 * Applied entries change the stage only: an ordered table in memory per column family, holding what differs from the
 * store. A row that is put and removed before the next spill never reaches the store, as is usual for mail that is
 * delivered at once. pr_stage_spill writes the whole difference as one atomic batch; the caller puts the applied index
 * into the stage right before, so the store always holds the exact state after some entry. After a crash the Raft log
 * has what was only in memory, and it is applied again.
 *
 * Why not leave this to RocksDB's memtable: an operation there costs 4-6 us with Debian's build, and mail needs about
 * 13 of them from acceptance to removal; here it is a fraction of a microsecond, and reads of young mail need no
 * library call.
 *
 * Owns: the difference. Borrows: the kv for its lifetime.
 * Thread: changes from the owner thread only. Every call but open and free happens with the lock held (pr_stage_lock,
 * pr_stage_unlock): the owner's for one entry, so that readers see all of it or nothing; other threads' briefly.
 * Errors: those of kv; from pr_stage_spill they are fatal. */
#ifndef PR_STORE_STAGE_H
#define PR_STORE_STAGE_H

#include <stdbool.h>

#include "common/base/shared.h"
#include "scheduler/storage/store/kv.h"

struct stage;
struct stage_iter;

/* Bodies that the Raft log still has. A spill does not write them to the store again, because most mail is delivered soon: it notes their
 * log entries instead, in the same batch, and they stay in the stage. The store then needs the log from pr_stage_needs on. After a
 * start, they must be given back (pr_stage_give_back) before anything is applied; until then pr_stage_missing is not empty.
 *
 * Without pr_stage_set_log, each spill writes everything. */
struct stage_log {
    uint64_t index;  /* the entry that is being applied */
    uint64_t from;   /* bodies of earlier entries are written to the store. UINT64_MAX: all */
    uint64_t stored; /* bodies of later entries as well, because the log does not have them on this disk yet */
    size_t least;    /* smaller bodies are written too: they are not worth a place in the list */
};

/* Keeps some families in memory whole (leases, flows, gate, meta), because they are small and often asked for rows that
 * do not exist. Reads of them never reach the store. Fails only if loading them fails. */
PR_MUST_USE int pr_stage_open(struct kv *kv, struct stage **ret_stage);
/* Drops what was not spilled. NULL is a no-op. */
void pr_stage_free(struct stage *s);
struct kv *pr_stage_kv(struct stage *s);

void pr_stage_lock(struct stage *s);
void pr_stage_unlock(struct stage *s);

/* `insert`: the key must be absent (and, in single-delete families, must never have existed). `put`: the key may exist.
 * `remove`: the key must exist; the family decides which kind of delete it becomes. */
void pr_stage_insert(struct stage *s, enum kv_cf cf, struct pr_slice key, struct pr_slice value);
void pr_stage_put(struct stage *s, enum kv_cf cf, struct pr_slice key, struct pr_slice value);
void pr_stage_remove(struct stage *s, enum kv_cf cf, struct pr_slice key);
/* Inserts a body that cannot be read again from the present log entry. */
void pr_stage_insert_copy(struct stage *s, struct pr_slice key, struct pr_slice body);
/* [from, to). Only for keys that will not be read or inserted again. */
void pr_stage_remove_range(struct stage *s, enum kv_cf cf, struct pr_slice from, struct pr_slice to);

/* A body in a log entry whose octets are in memory once more. */
struct stage_twin {
    size_t at; /* in the entry */
    struct pr_shared *body;
};
/* Until the next call, a body that is inserted from such a place of the entry is not copied: the row gets a reference to its twin.
 * The list is borrowed. Owner thread; no lock is needed. */
void pr_stage_offer(struct stage *s, const char *entry, const struct stage_twin *twins, size_t n);
/* A reference to a body that came as a twin and is still staged; else NULL. */
struct pr_shared *pr_stage_shared_body(struct stage *s, struct pr_slice key);

/* *ret_value is borrowed until the next change of that key, the next spill, or the next pr_stage_get of an unstaged row.
 * PR_ENOTFOUND. Rows of msg and rcpt are kept until the next spill, because they are usually read again soon. */
PR_MUST_USE int pr_stage_get(struct stage *s, enum kv_cf cf, struct pr_slice key, struct pr_slice *ret_value);
/* As pr_stage_get, but does not keep the row in memory: for readers that go through many rows. */
PR_MUST_USE int pr_stage_peek(struct stage *s, enum kv_cf cf, struct pr_slice key, struct pr_slice *ret_value);

/* Merged view of [lower, upper); empty upper: no bound. Invalid after any change, and after pr_stage_unlock. */
struct stage_iter *pr_stage_iter_new(struct stage *s, enum kv_cf cf, struct pr_slice lower, struct pr_slice upper);
void pr_stage_iter_free(struct stage_iter *it);
bool pr_stage_iter_valid(const struct stage_iter *it);
void pr_stage_iter_next(struct stage_iter *it);
struct pr_slice pr_stage_iter_key(const struct stage_iter *it);
struct pr_slice pr_stage_iter_value(const struct stage_iter *it);
PR_MUST_USE int pr_stage_iter_error(const struct stage_iter *it);

/* Writes everything staged, but the bodies that are left to the log, as one batch, and empties the stage. */
PR_MUST_USE int pr_stage_spill(struct stage *s);
/* Owner thread; no lock is needed. Call it before each entry and each spill. */
void pr_stage_set_log(struct stage *s, const struct stage_log *log);
/* The first log entry with a body that the last spill left there, or UINT64_MAX. */
uint64_t pr_stage_needs(const struct stage *s);
struct left_list;
const struct left_list *pr_stage_missing(const struct stage *s);
/* The bodies of pr_stage_missing, in its order. */
void pr_stage_give_back(struct stage *s, const struct pr_slice *bodies);
/* What the next spill would write or drop, without the resident families. */
size_t pr_stage_bytes(const struct stage *s);
size_t pr_stage_rows(const struct stage *s);
/* Content that the store has yet to get, including what is left to the log. */
size_t pr_stage_body_bytes(const struct stage *s);

/* How many rows of messages and their indexes were looked up or passed by an iterator so far. No lock is needed. */
uint64_t pr_stage_rows_read(const struct stage *s);

/* Discards all staged and resident rows and loads the resident ones again. Call it when the store has got another content. */
PR_MUST_USE int pr_stage_reload(struct stage *s);

/* Hash over all rows of the merged view except the row `but_meta` of meta, for comparing replicas. */
PR_MUST_USE int pr_stage_hash(struct stage *s, struct pr_slice but_meta, uint64_t *ret_hash);
/* The same over what the store holds; equals pr_stage_hash right after a spill. The scan sees the rows as they are at
 * pr_stage_scan_new. pr_stage_scan_hash may run in another thread while the store goes on being used, until pr_stage_scan_free. */
struct stage_scan;
struct stage_scan *pr_stage_scan_new(struct stage *s, struct pr_slice but_meta);
PR_MUST_USE int pr_stage_scan_hash(struct stage_scan *scan, uint64_t *ret_hash);
void pr_stage_scan_free(struct stage_scan *scan);

#endif
