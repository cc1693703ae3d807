/* kv_rocks_open.c - options per column family, and which directory holds the database in use.
 *
 * Opening:
 *   1. read DIR/current, or create it (db-000001);
 *   2. open that database with all families;
 *   3. remove the other db-* directories, which were in use before.
 *
 * Adopting a checkpoint:
 *   1. rename it to the next db-NNNNNN;
 *   2. change `current` to name it;
 *   3. open it;
 *   4. close and remove the replaced database in a thread.
 *
 * A number above the one in `current` exists only between steps 1 and 2. A start that finds one completes the adoption,
 * because the log that the old content needs may be gone already. */
#include "scheduler/storage/store/kv_rocks_internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"

#define MB (1024ULL * 1024)

struct kv_rocks_pool {
    rocksdb_cache_t *cache;
};

/* Each store runs one flush and one compaction at a time, so further threads serve further shards. */
struct kv_rocks_pool *pr_kv_rocks_pool_new(uint64_t cache_bytes, unsigned cores)
{
    enum { CORES_PER_THREAD = 4, THREADS_MAX = 8 };
    struct kv_rocks_pool *p = pr_new(struct kv_rocks_pool);
    int threads = (int)PR_MIN((cores + CORES_PER_THREAD) / CORES_PER_THREAD, (unsigned)THREADS_MAX);
    rocksdb_env_t *env = rocksdb_create_default_env();
    rocksdb_env_set_background_threads(env, threads);
    rocksdb_env_set_high_priority_background_threads(env, threads);
    rocksdb_env_destroy(env);
    p->cache = rocksdb_cache_create_lru((size_t)cache_bytes);
    return p;
}

void pr_kv_rocks_pool_free(struct kv_rocks_pool *p)
{
    if (p != NULL)
        rocksdb_cache_destroy(p->cache);
    pr_free(p);
}

void pr_kv_rocks_settings_default(struct kv_rocks_settings *s)
{
    *s = (struct kv_rocks_settings){
        .write_buffer_bytes = 64 * MB,
        .blob_file_bytes = 128 * MB,
        .min_blob_bytes = 4096,
        .rate_limit_bytes_per_s = 0,
        .max_background_jobs = 2,
        .max_open_files = -1,
    };
}

/* What RocksDB 7.8 writes, whatever the library's own defaults are: a checkpoint or backup must open on a node with another version.
 * Compression and filters are set for each family below. Filters and indexes are partitioned, so that a look-up that misses the cache
 * reads 4 KB of them, and not all. */
#define DATABASE_FORMAT "write_dbid_to_manifest=false;track_and_verify_wals_in_manifest=false;wal_compression=kNoCompression"
#define FAMILY_FORMAT \
    "compaction_style=kCompactionStyleLevel;num_levels=7;level_compaction_dynamic_level_bytes=false;" \
    "bottommost_compression=kDisableCompressionOption;enable_blob_files=false;" \
    "block_based_table_factory={format_version=5;checksum=kXXH3;index_type=kTwoLevelIndexSearch;enable_index_compression=true;" \
    "data_block_index_type=kDataBlockBinarySearch;whole_key_filtering=true;partition_filters=true;optimize_filters_for_memory=false}"

/* Replaces o. The C API lacks setters for many options. */
static rocksdb_options_t *with_options(rocksdb_options_t *o, const char *options)
{
    rocksdb_options_t *changed = rocksdb_options_create();
    char *text = NULL;
    rocksdb_get_options_from_string(o, options, changed, &text);
    pr_assert(text == NULL);
    rocksdb_options_destroy(o);
    return changed;
}

static rocksdb_options_t *base_options(const struct kv_rocks_settings *s, const struct kv_rocks *r)
{
    rocksdb_options_t *o = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(o, 1);
    rocksdb_options_set_create_missing_column_families(o, 1);
    rocksdb_options_set_atomic_flush(o, 1);
    rocksdb_options_set_db_write_buffer_size(o, s->write_buffer_bytes);
    rocksdb_options_set_max_background_jobs(o, s->max_background_jobs);
    rocksdb_options_set_max_open_files(o, s->max_open_files);
    rocksdb_options_set_table_cache_numshardbits(o, 2); /* each part keeps a file open, whatever the limit */
    rocksdb_options_set_stats_dump_period_sec(o, 0);
    /* Debian's RocksDB 7.8 aborts if it cannot add a warning to its own log. Errors reach ours by its results. */
    rocksdb_options_set_info_log_level(o, 5 /* only the header */);
    rocksdb_options_set_max_log_file_size(o, 4 * MB);
    rocksdb_options_set_max_manifest_file_size(o, 1); /* or it keeps the first and last keys of deleted tables, which may be addresses */
    rocksdb_options_set_keep_log_file_num(o, 2);
    rocksdb_options_set_skip_stats_update_on_db_open(o, 1);
    rocksdb_options_set_bytes_per_sync(o, MB);
    rocksdb_options_set_paranoid_checks(o, !atomic_load(&r->bad_table));
    rocksdb_options_set_disable_auto_compactions(o, atomic_load(&r->bad_table));
    if (r->limiter != NULL)
        rocksdb_options_set_ratelimiter(o, r->limiter);
    return o;
}

static void table_options(rocksdb_options_t *o, const struct kv_rocks *r)
{
    rocksdb_block_based_table_options_t *t = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(t, r->cache);
    rocksdb_block_based_options_set_filter_policy(t, rocksdb_filterpolicy_create_bloom_full(10));
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(t, 1);
    rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(t, 1);
    rocksdb_options_set_block_based_table_factory(o, t);
    rocksdb_block_based_options_destroy(t);
}

/* RocksDB removes a blob file once all bodies in it are removed and their pointers compacted. Automatic compactions do
 * not move the remaining bodies to new files: each would rewrite the whole waiting queue, just when the disk is short
 * of room. compact_bodies does it in parts. */
static void body_options(rocksdb_options_t *o, const struct kv_rocks_settings *s)
{
    rocksdb_options_set_enable_blob_files(o, 1);
    rocksdb_options_set_min_blob_size(o, s->min_blob_bytes);
    rocksdb_options_set_blob_file_size(o, s->blob_file_bytes);
    rocksdb_options_set_blob_compression_type(o, rocksdb_no_compression);
    rocksdb_options_set_enable_blob_gc(o, 0);
    rocksdb_options_set_level0_file_num_compaction_trigger(o, 2);
}

/* Keys only grow, so files move down the levels without being rewritten. Only a range deletion spans them all and makes the first level be
 * written again, which is therefore small. */
static void event_options(rocksdb_options_t *o)
{
    rocksdb_options_set_max_bytes_for_level_base(o, 8 * MB);
    rocksdb_options_set_target_file_size_base(o, 4 * MB);
}

/* A spill comes in the order of the keys, so the search for a row's place begins at the row before it.
 * Never for a family with removed ranges: RocksDB 7.8 uses the same hint for their table, and then loses rows (its issue 5118). */
static rocksdb_options_t *with_insert_hint(rocksdb_options_t *o)
{
    return with_options(o, "memtable_insert_with_hint_prefix_extractor=capped:0");
}

static rocksdb_options_t *cf_options(enum kv_cf cf, const struct kv_rocks_settings *s, const struct kv_rocks *r)
{
    rocksdb_options_t *o = base_options(s, r);
    bool big = cf == KV_BODY || cf == KV_MSG || cf == KV_RCPT;
    size_t buffer = (size_t)(s->write_buffer_bytes / (cf == KV_BODY ? 2 : 8));
    size_t block = big ? 512 * 1024 : 32 * 1024; /* the first row of each family allocates one */
    rocksdb_options_set_write_buffer_size(o, buffer);
    rocksdb_options_set_arena_block_size(o, PR_MIN(block, buffer / 16));
    rocksdb_options_set_max_write_buffer_number(o, 4);
    rocksdb_options_set_level0_slowdown_writes_trigger(o, 12);
    rocksdb_options_set_level0_stop_writes_trigger(o, 24);
    rocksdb_options_set_soft_pending_compaction_bytes_limit(o, 8192 * MB);
    rocksdb_options_set_hard_pending_compaction_bytes_limit(o, 32768 * MB);
    rocksdb_options_set_target_file_size_base(o, 16 * MB);
    /* Every few flushes rewrite the whole first level, because new mail and deletions lie at both ends of the keys. */
    rocksdb_options_set_max_bytes_for_level_base(o, 16 * MB);
    rocksdb_options_set_max_compaction_bytes(o, 64 * MB); /* about the room that one compaction needs before it frees anything */
    bool text = cf == KV_MSG || cf == KV_RCPT || cf == KV_EVENT;
    rocksdb_options_set_compression(o, text ? rocksdb_lz4_compression : rocksdb_no_compression);
    table_options(o, r);
    o = with_options(o, FAMILY_FORMAT);
    if (big || cf == KV_DEDUP) {
        /* Mail that has waited is in files, while memory is full of the deletions of other mail. And most addresses that are looked
         * up are not on the suppression list. */
        rocksdb_options_set_memtable_prefix_bloom_size_ratio(o, cf == KV_BODY ? 0.005 : 0.02);
        rocksdb_options_set_memtable_whole_key_filtering(o, 1);
    }
    if (cf == KV_BODY)
        body_options(o, s);
    if (cf == KV_EVENT)
        event_options(o);
    return kv_cf_ranged(cf) ? o : with_insert_hint(o);
}

static int sync_directory(const char *dir)
{
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return PR_EIO;
    int err = fsync(fd) == 0 ? 0 : PR_EIO;
    close(fd);
    return err;
}

static int write_all_synced(const char *path, struct pr_slice text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return PR_EIO;
    bool ok = write(fd, text.ptr, text.len) == (ssize_t)text.len && fsync(fd) == 0;
    return close(fd) == 0 && ok ? 0 : PR_EIO;
}

/* Writes a new file, syncs it, renames it and syncs the directory, so that `current` is never missing or partial. */
static int write_current(const char *dir, const char *name)
{
    struct pr_buf from = {0}, to = {0}, text = {0};
    pr_buf_printf(&from, "%s/current.new", dir);
    pr_buf_printf(&to, "%s/current", dir);
    pr_buf_printf(&text, "%s\n", name);
    int err = write_all_synced(pr_buf_cstr(&from), pr_buf_slice(&text));
    if (err == 0 && rename(pr_buf_cstr(&from), pr_buf_cstr(&to)) != 0)
        err = PR_EIO;
    if (err == 0)
        err = sync_directory(dir);
    pr_buf_fini(&from);
    pr_buf_fini(&to);
    pr_buf_fini(&text);
    return err;
}

enum { NAME_LEN = 9 }; /* db-NNNNNN */

static bool is_db_name(const char *name)
{
    if (strlen(name) != NAME_LEN || strncmp(name, "db-", 3) != 0)
        return false;
    for (size_t i = 3; i < NAME_LEN; i++)
        if (!pr_is_digit(name[i]))
            return false;
    return true;
}

static int read_current(const char *dir, char name[NAME_LEN + 1])
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/current", dir);
    int fd = open(pr_buf_cstr(&path), O_RDONLY | O_CLOEXEC);
    int missing = fd < 0 ? errno : 0;
    pr_buf_fini(&path);
    if (fd < 0)
        return missing == ENOENT ? PR_ENOTFOUND : PR_EIO;
    char text[NAME_LEN + 2] = {0};
    ssize_t n = read(fd, text, NAME_LEN + 1);
    close(fd);
    if (n != NAME_LEN + 1 || text[NAME_LEN] != '\n')
        return PR_ECORRUPT;
    text[NAME_LEN] = '\0';
    if (!is_db_name(text))
        return PR_ECORRUPT;
    memcpy(name, text, NAME_LEN + 1);
    return 0;
}

static bool has_databases(const char *dir)
{
    DIR *d = opendir(dir);
    bool found = false;
    for (struct dirent *e; d != NULL && !found && (e = readdir(d)) != NULL;)
        found = is_db_name(e->d_name);
    if (d != NULL)
        closedir(d);
    return found;
}

static int number_of(const char *name)
{
    int n = 0;
    for (size_t i = 3; i < NAME_LEN; i++)
        n = n * 10 + (name[i] - '0');
    return n;
}

static bool holds_database(const char *dir, const char *name)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/%s/CURRENT", dir, name);
    bool yes = access(pr_buf_cstr(&path), F_OK) == 0;
    pr_buf_fini(&path);
    return yes;
}

static int complete_adoption(const char *dir, char name[NAME_LEN + 1])
{
    DIR *d = opendir(dir);
    bool found = false;
    for (struct dirent *e; d != NULL && (e = readdir(d)) != NULL;) {
        if (!is_db_name(e->d_name) || number_of(e->d_name) <= number_of(name) || !holds_database(dir, e->d_name))
            continue;
        memcpy(name, e->d_name, NAME_LEN + 1);
        found = true;
    }
    if (d != NULL)
        closedir(d);
    return found ? write_current(dir, name) : 0;
}

static int find_database(const char *dir, char name[NAME_LEN + 1], struct pr_buf *text)
{
    if (mkdir(dir, 0700) != 0 && errno != EEXIST) {
        pr_buf_printf(text, "cannot make directory %s: %s", dir, strerror(errno));
        return PR_EIO;
    }
    int err = read_current(dir, name);
    if (err == PR_ENOTFOUND && has_databases(dir)) {
        pr_buf_printf(text, "%s holds a database but no file 'current' that names it; restore the file", dir);
        return PR_ECORRUPT;
    }
    if (err == PR_ENOTFOUND) {
        memcpy(name, "db-000001", NAME_LEN + 1);
        err = write_current(dir, name);
        if (err != 0)
            pr_buf_printf(text, "cannot write %s/current: %s", dir, strerror(errno));
        return err;
    }
    if (err != 0) {
        pr_buf_printf(text, "%s/current is damaged: it must hold the name of the database directory", dir);
        return err;
    }
    err = complete_adoption(dir, name);
    if (err != 0)
        pr_buf_printf(text, "cannot write %s/current: %s", dir, strerror(errno));
    return err;
}

static void remove_others(const char *dir, const char *name)
{
    DIR *d = opendir(dir);
    for (struct dirent *e; d != NULL && (e = readdir(d)) != NULL;) {
        if (!is_db_name(e->d_name) || strcmp(e->d_name, name) == 0)
            continue;
        struct pr_buf path = {0};
        pr_buf_printf(&path, "%s/%s", dir, e->d_name);
        /* If it cannot be removed now, the next start tries again. */
        (void)!pr_kv_remove_directory(pr_buf_cstr(&path));
        pr_buf_fini(&path);
    }
    if (d != NULL)
        closedir(d);
}

static int open_database(struct kv_rocks *r, const char *path, const struct kv_rocks_settings *s,
                         struct rocks_database *ret)
{
    const char *names[KV_CF_NR];
    const rocksdb_options_t *options[KV_CF_NR];
    rocksdb_options_t *owned[KV_CF_NR];
    rocksdb_column_family_handle_t *handles[KV_CF_NR] = {0};
    *ret = (struct rocks_database){0};
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++) {
        names[cf] = pr_kv_cf_names[cf];
        options[cf] = owned[cf] = cf_options(cf, s, r);
    }
    rocksdb_options_t *db_options = with_options(base_options(s, r), DATABASE_FORMAT);
    char *text = NULL;
    rocksdb_t *db = rocksdb_open_column_families(db_options, path, KV_CF_NR, names, options, handles, &text);
    for (size_t i = 0; i < KV_CF_NR; i++)
        rocksdb_options_destroy(owned[i]);
    rocksdb_options_destroy(db_options);
    if (text != NULL)
        return pr_kv_rocks_take_error(r, text);
    ret->db = db;
    memcpy(ret->cfs, handles, sizeof ret->cfs);
    return 0;
}

void pr_kv_rocks_close_database(struct rocks_database *d)
{
    if (d->db == NULL)
        return;
    /* RocksDB aborts if the handles outlive the database. */
    for (size_t i = 0; i < KV_CF_NR; i++)
        rocksdb_column_family_handle_destroy(d->cfs[i]);
    rocksdb_close(d->db);
    d->db = NULL;
}

struct old_database {
    struct rocks_database live;
    char *dir;
    char name[NAME_LEN + 1]; /* the database in use now */
};

static void *close_old(void *data)
{
    struct old_database *old = data;
    pr_kv_rocks_close_database(&old->live);
    remove_others(old->dir, old->name);
    pr_free(old->dir);
    pr_free(old);
    return NULL;
}

static void wait_closed(struct kv_rocks *r)
{
    if (r->closing)
        (void)pthread_join(r->closer, NULL);
    r->closing = false;
}

/* Runs in a thread, because closing flushes data that nobody will read, and there may be many files to remove. */
static void discard(struct kv_rocks *r, struct rocks_database live, const char *name)
{
    struct old_database *old = pr_new(struct old_database);
    old->live = live;
    old->dir = pr_strdup(r->dir);
    memcpy(old->name, name, sizeof old->name);
    wait_closed(r);
    r->closing = pthread_create(&r->closer, NULL, close_old, old) == 0;
    if (!r->closing)
        (void)close_old(old);
}

static int move_in(struct kv_rocks *r, const char *path, char name[NAME_LEN + 1])
{
    PR_TRY(read_current(r->dir, name));
    unsigned next = ((unsigned)number_of(name) + 1) % 1000000;
    (void)snprintf(name, NAME_LEN + 1, "db-%06u", next);
    struct pr_buf to = {0};
    pr_buf_printf(&to, "%s/%s", r->dir, name);
    int err = rename(path, pr_buf_cstr(&to)) == 0 ? sync_directory(r->dir) : PR_EIO;
    pr_buf_fini(&to);
    return err != 0 ? err : write_current(r->dir, name);
}

int pr_kv_rocks_adopt(struct kv *kv, const char *path)
{
    struct kv_rocks *r = (struct kv_rocks *)kv;
    char name[NAME_LEN + 1];
    /* The closing thread removes every database but its own, so the next one must not exist yet. */
    wait_closed(r);
    PR_TRY(move_in(r, path, name));
    struct pr_buf live_path = {0};
    pr_buf_printf(&live_path, "%s/%s", r->dir, name);
    struct rocks_database fresh;
    pr_free(r->path);
    r->path = pr_buf_steal(&live_path, NULL);
    pr_kv_rocks_forget_damage(kv);
    PR_TRY(open_database(r, r->path, &r->settings, &fresh));
    pthread_rwlock_wrlock(&r->swap);
    struct rocks_database old = r->live;
    r->live = fresh;
    pthread_rwlock_unlock(&r->swap);
    discard(r, old, name);
    return 0;
}

void pr_kv_rocks_release(struct kv_rocks *r)
{
    wait_closed(r);
    pr_kv_rocks_close_database(&r->live);
    rocksdb_readoptions_destroy(r->read);
    rocksdb_readoptions_destroy(r->read_durable);
    rocksdb_writeoptions_destroy(r->write);
    if (r->settings.pool == NULL)
        rocksdb_cache_destroy(r->cache);
    if (r->limiter != NULL)
        rocksdb_ratelimiter_destroy(r->limiter);
    pthread_mutex_destroy(&r->error_lock);
    pthread_rwlock_destroy(&r->swap);
    pr_free(r->dir);
    pr_free(r->path);
    pr_free(r);
}

static struct kv_rocks *rocks_new(const char *dir, const struct kv_rocks_settings *s)
{
    enum { PERSISTED_TIER = 2 };
    struct kv_rocks *r = pr_new(struct kv_rocks);
    r->base.ops = &pr_kv_rocks_ops;
    r->dir = pr_strdup(dir);
    r->settings = *s;
    pthread_mutex_init(&r->error_lock, NULL);
    pthread_rwlock_init(&r->swap, NULL);
    r->read = rocksdb_readoptions_create();
    r->read_durable = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(r->read_durable, PERSISTED_TIER);
    r->write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(r->write, 1);
    r->cache = s->pool != NULL ? s->pool->cache : rocksdb_cache_create_lru(32 * MB);
    if (s->rate_limit_bytes_per_s > 0)
        r->limiter = rocksdb_ratelimiter_create((int64_t)s->rate_limit_bytes_per_s, 100 * 1000, 10);
    return r;
}

/* Without its file CURRENT, RocksDB would create a new database and delete the tables. */
static bool has_orphaned_tables(const char *dir, const char *name, const char *path)
{
    DIR *d = holds_database(dir, name) ? NULL : opendir(path);
    bool found = false;
    for (struct dirent *e; d != NULL && !found && (e = readdir(d)) != NULL;)
        found = strstr(e->d_name, ".sst") != NULL;
    if (d != NULL)
        closedir(d);
    return found;
}

static int open_named(struct kv_rocks *r, const char *name)
{
    if (has_orphaned_tables(r->dir, name, r->path)) {
        (void)snprintf(r->error, sizeof r->error, "its file CURRENT is missing");
        return PR_ECORRUPT;
    }
    pr_kv_rocks_write_empty(r->path);
    pr_kv_rocks_recall_damage(r);
    bool tolerant = atomic_load(&r->bad_table);
    int err = open_database(r, r->path, &r->settings, &r->live);
    if (err != 0 && !tolerant && atomic_load(&r->bad_table))
        err = open_database(r, r->path, &r->settings, &r->live); /* the other tables can still be read */
    return err;
}

/* Number 0 is below every database, so the next adoption or start removes it. An adoption needs a readable `current`. */
static int find_placeholder(const char *dir, char name[NAME_LEN + 1], struct pr_buf *text)
{
    struct pr_buf path = {0};
    int err = read_current(dir, name);
    if (err != 0) {
        memcpy(name, "db-000001", NAME_LEN + 1);
        err = write_current(dir, name);
    }
    if (err == 0)
        err = complete_adoption(dir, name);
    memcpy(name, "db-000000", NAME_LEN + 1);
    pr_buf_printf(&path, "%s/%s", dir, name);
    if (err == 0)
        err = pr_kv_remove_directory(pr_buf_cstr(&path));
    if (err != 0)
        pr_buf_printf(text, "cannot write in %s: %s", dir, strerror(errno));
    pr_buf_fini(&path);
    return err;
}

int pr_kv_rocks_open(const char *dir, const struct kv_rocks_settings *settings, struct kv **ret_kv,
                     struct pr_buf *reterr_text)
{
    char name[NAME_LEN + 1];
    PR_TRY(settings->placeholder ? find_placeholder(dir, name, reterr_text) : find_database(dir, name, reterr_text));
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/%s", dir, name);
    struct kv_rocks *r = rocks_new(dir, settings);
    r->path = pr_buf_steal(&path, NULL);
    int err = open_named(r, name);
    if (err != 0) {
        pr_buf_printf(reterr_text, "cannot open the queue database %s: %s", r->path, r->error);
        pr_kv_rocks_release(r);
        return err;
    }
    if (settings->placeholder)
        atomic_store(&r->base.health, KV_LOST);
    else
        remove_others(dir, name);
    *ret_kv = &r->base;
    return 0;
}
