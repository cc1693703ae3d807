/* kv_rocks_internal.h - shared by kv_rocks.c (operations) and kv_rocks_open.c (options, directories). */
#ifndef PR_STORE_KV_ROCKS_INTERNAL_H
#define PR_STORE_KV_ROCKS_INTERNAL_H

#include <pthread.h>
#include <rocksdb/c.h>

#include "scheduler/storage/store/kv_rocks.h"

struct rocks_database {
    rocksdb_t *db;
    rocksdb_column_family_handle_t *cfs[KV_CF_NR];
};

struct kv_rocks {
    struct kv base;
    struct rocks_database live;
    rocksdb_readoptions_t *read, *read_durable;
    rocksdb_writeoptions_t *write;
    rocksdb_cache_t *cache;
    rocksdb_ratelimiter_t *limiter;
    char *dir;
    char *path; /* of the database in use */
    atomic_bool bad_table; /* compactions are off */
    struct kv_rocks_settings settings;
    pthread_rwlock_t swap; /* guards `live` against readers while another content is adopted */
    /* Closes and removes the database that an adoption replaced; closing it may flush a lot. */
    pthread_t closer;
    bool closing;
    pthread_mutex_t error_lock;
    char error[512]; /* the first damage, or else the first error */
};

extern const struct kv_ops pr_kv_rocks_ops;

/* Frees text. 0 if it is NULL. */
int pr_kv_rocks_take_error(struct kv_rocks *r, char *text);
int pr_kv_rocks_take_read_error(struct kv_rocks *r, char *text);
void pr_kv_rocks_close_database(struct rocks_database *d);
int pr_kv_rocks_adopt(struct kv *kv, const char *path);
/* Also frees a store that was opened only in part. */
void pr_kv_rocks_release(struct kv_rocks *r);

/* kv_rocks_empty.c */
/* Does nothing if the directory exists. After a failure or a crash it has no CURRENT, and RocksDB creates the database itself. */
void pr_kv_rocks_write_empty(const char *path);

/* kv_rocks_damage.c */
/* Does this error of RocksDB show a damaged file, and not a lack of space, memory or descriptors? */
bool pr_kv_rocks_is_damage(const char *text, bool reading);
void pr_kv_rocks_note_damage(struct kv_rocks *r, const char *text);
/* Before the database in r->path is opened: reads what an earlier process has noted. */
void pr_kv_rocks_recall_damage(struct kv_rocks *r);
void pr_kv_rocks_forget_damage(struct kv *kv);
int pr_kv_rocks_scrub(struct kv *kv, struct kv_scrub *at, uint64_t bytes);

#endif
