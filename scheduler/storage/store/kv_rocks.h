/* kv_rocks.h - the store on RocksDB. WAL off, atomic flush on, bodies in blob files.
 *
 * The database is in DIR/db-NNNNNN, and the file DIR/current names it; current is replaced by rename, so a crash never
 * leaves it missing. Never call rocksdb_flush or rocksdb_flush_cf: they flush one column family and break the
 * atomicity. Never fork after opening. */
#ifndef PR_STORE_KV_ROCKS_H
#define PR_STORE_KV_ROCKS_H

#include "scheduler/storage/store/kv.h"

/* What all stores of a process share: the block cache, and the threads that flush and compact. */
struct kv_rocks_pool;
struct kv_rocks_pool *pr_kv_rocks_pool_new(uint64_t cache_bytes, unsigned cores);
void pr_kv_rocks_pool_free(struct kv_rocks_pool *p); /* after the stores; NULL is a no-op */

struct kv_rocks_settings {
    struct kv_rocks_pool *pool;  /* NULL: the store has a small cache of its own */
    uint64_t write_buffer_bytes; /* all memtables of this shard together */
    uint64_t blob_file_bytes;
    uint64_t min_blob_bytes;     /* smaller bodies stay in the tables */
    uint64_t rate_limit_bytes_per_s; /* flush and compaction; 0: none */
    int max_background_jobs;
    int max_open_files; /* -1: all */
    bool placeholder;   /* opens an empty store (KV_LOST) beside a database that cannot be opened, which stays until adopt */
};
void pr_kv_rocks_settings_default(struct kv_rocks_settings *s);

/* Creates a database if the directory has none. One with unreadable tables opens as KV_DAMAGED. On failure *reterr_text says why;
 * PR_ECORRUPT: the database is too damaged. */
PR_MUST_USE int pr_kv_rocks_open(const char *dir, const struct kv_rocks_settings *settings, struct kv **ret_kv,
                                 struct pr_buf *reterr_text);

/* Reads every row of the checkpoint in `path`, and changes nothing there. PR_ECORRUPT, PR_EIO: *reterr_text says why. PR_ECLOSED:
 * *cancel, which may be NULL, became true. */
PR_MUST_USE int pr_kv_rocks_verify(const char *path, const atomic_bool *cancel, struct pr_buf *reterr_text);

#endif
