/* kv.h - the ordered store under one shard replica, as a table of functions with two implementations: RocksDB
 * (kv_rocks.h) and memory (kv_mem.h). Both pass tests/unit/store/test_kv_conformance.c.
 *
 * The store has no log of its own: the Raft log is the write-ahead log. A batch is atomic in memory and, because all
 * column families are flushed together, on disk. To learn what would survive a crash, call durable_get.
 *
 * Owns: its database and directory. Borrows: keys and values until return.
 * Thread: write from one thread; get, iterators, property and checkpoint from any.
 * Errors: after PR_EIO, PR_ECORRUPT or PR_ENOSPC from write or checkpoint the caller must stop using the content, because
 * memory and disk may differ from then on. Text of the last error: kv_error. An error that shows a damaged file, on any
 * thread, also changes `health`, so it cannot go unnoticed. */
#ifndef PR_STORE_KV_H
#define PR_STORE_KV_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/slice.h"

/* name, column family name on disk */
#define KV_CF_LIST(X)     \
    X(KV_META, "meta")    \
    X(KV_FLOW, "flow")    \
    X(KV_MSG, "msg")      \
    X(KV_RCPT, "rcpt")    \
    X(KV_SCHED, "sched")  \
    X(KV_LEASE, "lease")  \
    X(KV_EXPQ, "expq")    \
    X(KV_BODY, "body")    \
    X(KV_DEDUP, "dedup")  \
    X(KV_GATE, "gate")    \
    X(KV_EVENT, "default") /* every RocksDB has this one, so older members can open a checkpoint with it */

enum kv_cf {
#define X(name, text) name,
    KV_CF_LIST(X)
#undef X
    KV_CF_NR,
};
extern const char *const pr_kv_cf_names[KV_CF_NR];

/* In sched, expq and body each key is put only once ever and removed by single_delete, so that a put and a delete that
 * meet in a memtable leave nothing behind. The other families use del. Never use both on one key. */
static inline bool kv_cf_single(enum kv_cf cf) { return cf == KV_SCHED || cf == KV_EXPQ || cf == KV_BODY; }
/* Only these may have a range removed. */
static inline bool kv_cf_ranged(enum kv_cf cf) { return cf == KV_DEDUP || cf == KV_EVENT; }

struct kv;
struct kv_iter;
struct kv_batch;

enum kv_property {
    KV_PROP_DISK_BYTES,       /* table and blob files */
    KV_PROP_BLOB_BYTES,       /* blob files alone */
    KV_PROP_EVENT_BYTES,      /* the tables of KV_EVENT alone */
    KV_PROP_MEMORY_BYTES,     /* memtables */
    KV_PROP_WRITE_STOPPED,    /* 0 or 1 */
    KV_PROP_WRITE_DELAYED,    /* delayed write rate, 0 when not delayed */
    KV_PROP_COMPACTION_DEBT,  /* estimated pending compaction bytes */
    KV_PROP_BACKGROUND_ERRORS,
    KV_PROP_UNFLUSHED_ROWS,   /* in memory only: a crash would lose them */
    KV_PROP_NR,
};

enum kv_health {
    KV_SOUND,
    KV_DAMAGED, /* some rows cannot be read; kv_error says why */
    KV_LOST,    /* the content is no state of the queue any more, and must be replaced by adopt */
};

/* How far a scrub has come. It begins all zero and is complete when cf is KV_CF_NR; the caller frees the key. */
struct kv_scrub {
    enum kv_cf cf;
    struct pr_buf key;
    uint64_t bytes;
};

struct kv_ops {
    const char *name;
    void (*close)(struct kv *kv);
    /* Appends the value to out. PR_ENOTFOUND. */
    int (*get)(struct kv *kv, enum kv_cf cf, struct pr_slice key, struct pr_buf *out);
    /* As get, but returns only what would survive a crash. */
    int (*durable_get)(struct kv *kv, enum kv_cf cf, struct pr_slice key, struct pr_buf *out);
    struct kv_batch *(*batch_new)(struct kv *kv);
    void (*batch_free)(struct kv_batch *b);
    void (*batch_clear)(struct kv_batch *b);
    void (*batch_put)(struct kv_batch *b, enum kv_cf cf, struct pr_slice key, struct pr_slice value);
    void (*batch_del)(struct kv_batch *b, enum kv_cf cf, struct pr_slice key);
    void (*batch_single_delete)(struct kv_batch *b, enum kv_cf cf, struct pr_slice key);
    /* [from, to) */
    void (*batch_delete_range)(struct kv_batch *b, enum kv_cf cf, struct pr_slice from, struct pr_slice to);
    int (*write)(struct kv *kv, struct kv_batch *b);
    /* Keys in [lower, upper), ascending; positioned on the first. An empty upper means no bound. Writes made later may
     * or may not be seen. */
    struct kv_iter *(*iter_new)(struct kv *kv, enum kv_cf cf, struct pr_slice lower, struct pr_slice upper);
    void (*iter_free)(struct kv_iter *it);
    bool (*iter_valid)(const struct kv_iter *it);
    void (*iter_next)(struct kv_iter *it);
    /* Valid until the iterator moves. */
    struct pr_slice (*iter_key)(const struct kv_iter *it);
    struct pr_slice (*iter_value)(const struct kv_iter *it);
    /* 0 or the error that ended the iteration. */
    int (*iter_error)(const struct kv_iter *it);
    /* Makes a consistent copy in the directory `path`, which must not exist. Everything written before the call becomes
     * durable in the store itself too. This is the only way to force a flush. */
    int (*checkpoint)(struct kv *kv, const char *path);
    /* Replaces the whole content by the checkpoint in the directory `path`, which must be complete, synced and on the
     * store's own filesystem; the directory is consumed. A crash in between leaves either the old content or the new.
     * Meanwhile no iterator may be open, no checkpoint or compaction may run, and only `property` may read. PR_EINVAL:
     * this implementation cannot do it; PR_EIO, PR_ECORRUPT are fatal. */
    int (*adopt)(struct kv *kv, const char *path);
    /* Frees the disk space of removed bodies, which RocksDB does not do by itself. First removes the files that hold only removed
     * bodies, which costs little. If more than half of the rest would still be removed bodies, moves the remaining ones out of the
     * oldest files; this first writes up to room_bytes before it frees anything. May take minutes: do not call it on the event loop. */
    int (*compact_bodies)(struct kv *kv, uint64_t live_bytes, uint64_t room_bytes);
    /* Makes a compact_bodies that runs in another thread return soon, and later ones at once. Call it before closing. */
    void (*cancel_compaction)(struct kv *kv);
    /* Undoes cancel_compaction. This and the next are NULL if there are no files. */
    void (*resume_compaction)(struct kv *kv);
    /* Writes all files of the family anew, without what was removed or overwritten before the last flush. It runs like
     * compact_bodies. PR_EAGAIN: an old file is left. */
    int (*rewrite)(struct kv *kv, enum kv_cf cf);
    /* Reads and verifies about so many more bytes of rows. From any thread, but not during adopt. NULL: there are no files. */
    int (*scrub)(struct kv *kv, struct kv_scrub *at, uint64_t bytes);
    /* Marks the store as damaged for a reason that only a reader of the rows can see. From any thread. May be NULL. */
    void (*note_damage)(struct kv *kv, const char *text);
    /* Makes a damaged store sound again, after a whole scrub without an error. */
    void (*forget_damage)(struct kv *kv);
    uint64_t (*property)(struct kv *kv, enum kv_property p);
    /* Text of the last error, "" for none. */
    const char *(*error)(struct kv *kv);
};

/* The struct of each implementation starts with this. */
struct kv {
    const struct kv_ops *ops;
    _Atomic enum kv_health health; /* adopt makes it KV_SOUND */
};

static inline void kv_close(struct kv *kv)
{
    if (kv != NULL)
        kv->ops->close(kv);
}
PR_MUST_USE static inline int kv_get(struct kv *kv, enum kv_cf cf, struct pr_slice key, struct pr_buf *out)
{
    return kv->ops->get(kv, cf, key, out);
}
static inline void kv_note_damage(struct kv *kv, const char *text)
{
    if (kv->ops->note_damage != NULL)
        kv->ops->note_damage(kv, text);
}
static inline const char *kv_error(struct kv *kv) { return kv->ops->error(kv); }

/* Removes a complete or partial checkpoint: a directory of plain files. */
PR_MUST_USE int pr_kv_remove_directory(const char *path);

#endif
