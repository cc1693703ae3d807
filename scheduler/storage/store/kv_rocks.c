/* kv_rocks.c - the store's operations over the RocksDB C API. Opening, options and directories: kv_rocks_open.c.
 *
 * RocksDB reports errors as allocated strings. pr_kv_rocks_take_error turns one into a code and keeps only the first text,
 * because later errors usually follow from the first. */
#include "scheduler/storage/store/kv_rocks_internal.h"

#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"

struct kv_batch {
    struct kv_rocks *kv;
    rocksdb_writebatch_t *wb;
    size_t largest;                       /* that wb has been */
    struct pr_buf events_from, events_to; /* the largest range of events that it removes */
};

struct kv_iter {
    struct kv_rocks *kv;
    rocksdb_iterator_t *it;
    rocksdb_readoptions_t *options;
    struct pr_buf lower, upper; /* RocksDB borrows the bounds */
};

static struct kv_rocks *of(struct kv *kv)
{
    return (struct kv_rocks *)kv;
}

static bool contains(const char *text, const char *word)
{
    return strstr(text, word) != NULL;
}

static int take_error(struct kv_rocks *r, char *text, bool reading)
{
    if (text == NULL)
        return 0;
    int code = contains(text, "No space left") ? PR_ENOSPC : pr_kv_rocks_is_damage(text, reading) ? PR_ECORRUPT : PR_EIO;
    if (code == PR_ECORRUPT)
        pr_kv_rocks_note_damage(r, text);
    pthread_mutex_lock(&r->error_lock);
    if (r->error[0] == '\0')
        (void)snprintf(r->error, sizeof r->error, "%s", text);
    pthread_mutex_unlock(&r->error_lock);
    rocksdb_free(text);
    return code;
}

int pr_kv_rocks_take_error(struct kv_rocks *r, char *text) { return take_error(r, text, false); }

int pr_kv_rocks_take_read_error(struct kv_rocks *r, char *text) { return take_error(r, text, true); }

static void rocks_close(struct kv *kv) { pr_kv_rocks_release(of(kv)); }

static int get_with(struct kv_rocks *r, const rocksdb_readoptions_t *options, enum kv_cf cf, struct pr_slice key,
                    struct pr_buf *out)
{
    char *text = NULL;
    rocksdb_pinnableslice_t *p = rocksdb_get_pinned_cf(r->live.db, options, r->live.cfs[cf], key.ptr, key.len, &text);
    if (text != NULL)
        return pr_kv_rocks_take_read_error(r, text);
    if (p == NULL)
        return PR_ENOTFOUND;
    size_t n;
    const char *value = rocksdb_pinnableslice_value(p, &n);
    pr_buf_append(out, value, n);
    rocksdb_pinnableslice_destroy(p);
    return 0;
}

static int rocks_get(struct kv *kv, enum kv_cf cf, struct pr_slice key, struct pr_buf *out)
{
    return get_with(of(kv), of(kv)->read, cf, key, out);
}

static int rocks_durable_get(struct kv *kv, enum kv_cf cf, struct pr_slice key, struct pr_buf *out)
{
    return get_with(of(kv), of(kv)->read_durable, cf, key, out);
}

static struct kv_batch *rocks_batch_new(struct kv *kv)
{
    struct kv_batch *b = pr_new(struct kv_batch);
    b->kv = of(kv);
    b->wb = rocksdb_writebatch_create();
    return b;
}

static void rocks_batch_free(struct kv_batch *b)
{
    if (b == NULL)
        return;
    rocksdb_writebatch_destroy(b->wb);
    pr_buf_fini(&b->events_from);
    pr_buf_fini(&b->events_to);
    pr_free(b);
}

static void rocks_batch_clear(struct kv_batch *b)
{
    enum { KEEP_BYTES = 8 * 1024 * 1024 };
    size_t n = 0;
    pr_buf_clear(&b->events_to);
    (void)rocksdb_writebatch_data(b->wb, &n);
    b->largest = PR_MAX(b->largest, n);
    /* rocksdb_writebatch_clear keeps the memory of the largest batch ever. That is worth it while batches are of like size. */
    if (n <= KEEP_BYTES && n >= b->largest / 4) {
        rocksdb_writebatch_clear(b->wb);
        return;
    }
    rocksdb_writebatch_destroy(b->wb);
    b->wb = rocksdb_writebatch_create();
    b->largest = 0;
}

static void rocks_batch_put(struct kv_batch *b, enum kv_cf cf, struct pr_slice key, struct pr_slice value)
{
    rocksdb_writebatch_put_cf(b->wb, b->kv->live.cfs[cf], key.ptr, key.len, value.ptr, value.len);
}

static void rocks_batch_del(struct kv_batch *b, enum kv_cf cf, struct pr_slice key)
{
    rocksdb_writebatch_delete_cf(b->wb, b->kv->live.cfs[cf], key.ptr, key.len);
}

static void rocks_batch_single_delete(struct kv_batch *b, enum kv_cf cf, struct pr_slice key)
{
    rocksdb_writebatch_singledelete_cf(b->wb, b->kv->live.cfs[cf], key.ptr, key.len);
}

static void rocks_batch_delete_range(struct kv_batch *b, enum kv_cf cf, struct pr_slice from, struct pr_slice to)
{
    pr_assert(kv_cf_ranged(cf));
    rocksdb_writebatch_delete_range_cf(b->wb, b->kv->live.cfs[cf], from.ptr, from.len, to.ptr, to.len);
    if (cf != KV_EVENT || pr_slice_cmp(to, pr_buf_slice(&b->events_to)) <= 0)
        return;
    pr_buf_clear(&b->events_from);
    pr_buf_clear(&b->events_to);
    pr_buf_add(&b->events_from, from);
    pr_buf_add(&b->events_to, to);
}

/* No compaction would ever come to old events, because no new key falls between them. The end of RocksDB's range is a part of it, so
 * the key is cut short, which sorts before it. */
static void drop_event_files(struct kv_rocks *r, const struct kv_batch *b, char **reterr)
{
    if (b->events_to.len > 0)
        rocksdb_delete_file_in_range_cf(r->live.db, r->live.cfs[KV_EVENT], b->events_from.ptr, b->events_from.len, b->events_to.ptr,
                                        b->events_to.len - 1, reterr);
}

static int rocks_write(struct kv *kv, struct kv_batch *b)
{
    struct kv_rocks *r = of(kv);
    if (rocksdb_writebatch_count(b->wb) == 0)
        return 0;
    char *text = NULL;
    rocksdb_write(r->live.db, r->write, b->wb, &text);
    if (text == NULL)
        drop_event_files(r, b, &text);
    return pr_kv_rocks_take_error(r, text);
}

static void rocks_iter_seek(struct kv_iter *it, struct pr_slice key)
{
    if (key.len == 0)
        rocksdb_iter_seek_to_first(it->it);
    else
        rocksdb_iter_seek(it->it, key.ptr, key.len);
}

static struct kv_iter *rocks_iter_new(struct kv *kv, enum kv_cf cf, struct pr_slice lower, struct pr_slice upper)
{
    struct kv_rocks *r = of(kv);
    struct kv_iter *it = pr_new(struct kv_iter);
    it->kv = r;
    pr_buf_add(&it->lower, lower);
    pr_buf_add(&it->upper, upper);
    it->options = rocksdb_readoptions_create();
    /* The bounds also keep the scan from reading tombstones outside the range. */
    if (lower.len > 0)
        rocksdb_readoptions_set_iterate_lower_bound(it->options, it->lower.ptr, it->lower.len);
    if (upper.len > 0)
        rocksdb_readoptions_set_iterate_upper_bound(it->options, it->upper.ptr, it->upper.len);
    it->it = rocksdb_create_iterator_cf(r->live.db, it->options, r->live.cfs[cf]);
    rocks_iter_seek(it, lower);
    return it;
}

static void rocks_iter_free(struct kv_iter *it)
{
    if (it == NULL)
        return;
    rocksdb_iter_destroy(it->it);
    rocksdb_readoptions_destroy(it->options);
    pr_buf_fini(&it->lower);
    pr_buf_fini(&it->upper);
    pr_free(it);
}

static bool rocks_iter_valid(const struct kv_iter *it)
{
    return rocksdb_iter_valid(it->it) != 0;
}

static void rocks_iter_next(struct kv_iter *it)
{
    rocksdb_iter_next(it->it);
}

static struct pr_slice rocks_iter_key(const struct kv_iter *it)
{
    size_t n;
    const char *p = rocksdb_iter_key(it->it, &n);
    return pr_slice(p, n);
}

static struct pr_slice rocks_iter_value(const struct kv_iter *it)
{
    size_t n;
    const char *p = rocksdb_iter_value(it->it, &n);
    return pr_slice(p, n);
}

static int rocks_iter_error(const struct kv_iter *it)
{
    char *text = NULL;
    rocksdb_iter_get_error(it->it, &text);
    return pr_kv_rocks_take_read_error(it->kv, text);
}

static int rocks_checkpoint(struct kv *kv, const char *path)
{
    struct kv_rocks *r = of(kv);
    char *text = NULL;
    rocksdb_checkpoint_t *cp = rocksdb_checkpoint_object_create(r->live.db, &text);
    if (text == NULL) {
        rocksdb_checkpoint_create(cp, path, 0, &text); /* log size 0: flushes all families together */
        rocksdb_checkpoint_object_destroy(cp);
    }
    return pr_kv_rocks_take_error(r, text);
}

static void compact_family(struct kv_rocks *r, enum kv_cf cf)
{
    enum { BOTTOMMOST_FORCE = 2 }; /* without it, pointers to removed bodies stay, and their blobs with them */
    rocksdb_compactoptions_t *o = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_bottommost_level_compaction(o, BOTTOMMOST_FORCE);
    rocksdb_compactoptions_set_exclusive_manual_compaction(o, 0);
    rocksdb_compact_range_cf_opt(r->live.db, r->live.cfs[cf], o, NULL, 0, NULL, 0);
    rocksdb_compactoptions_destroy(o);
}

/* Sets whether a compaction moves remaining blobs out of the oldest files, and what percentage of the files counts as oldest. */
static int set_moving(struct kv_rocks *r, bool on, uint64_t percent)
{
    char part[8], *text = NULL;
    const char *const keys[] = {"enable_blob_garbage_collection", "blob_garbage_collection_age_cutoff"};
    const char *const values[] = {on ? "true" : "false", part};
    (void)snprintf(part, sizeof part, "%u.%02u", (unsigned)(percent / 100), (unsigned)(percent % 100));
    rocksdb_set_options_cf(r->live.db, r->live.cfs[KV_BODY], PR_ARRAY_LEN(keys), keys, values, &text);
    return pr_kv_rocks_take_error(r, text);
}

static int rocks_compact_bodies(struct kv *kv, uint64_t live_bytes, uint64_t room_bytes)
{
    struct kv_rocks *r = of(kv);
    uint64_t blobs = 0;
    if (atomic_load(&r->bad_table))
        return 0;
    compact_family(r, KV_BODY);
    if (atomic_load(&kv->health) != KV_SOUND) /* moving a damaged blob would make RocksDB refuse all writes */
        return 0;
    if (rocksdb_property_int_cf(r->live.db, r->live.cfs[KV_BODY], "rocksdb.total-blob-file-size", &blobs) != 0 ||
        blobs / 2 <= live_bytes)
        return 0;
    uint64_t percent = PR_MIN(room_bytes / (blobs / 100 + 1), (uint64_t)100);
    int err = percent == 0 ? 0 : set_moving(r, true, percent);
    if (err != 0 || percent == 0)
        return err;
    compact_family(r, KV_BODY);
    return set_moving(r, false, percent);
}

static bool has_file(const rocksdb_livefiles_t *files, const char *name)
{
    for (int i = 0; i < rocksdb_livefiles_count(files); i++)
        if (strcmp(rocksdb_livefiles_name(files, i), name) == 0)
            return true;
    return false;
}

/* RocksDB does not say whether a compaction has failed, or has only moved a file to the next level. */
static int rocks_rewrite(struct kv *kv, enum kv_cf cf)
{
    struct kv_rocks *r = of(kv);
    if (atomic_load(&kv->health) != KV_SOUND)
        return PR_ECORRUPT;
    if (cf == KV_BODY)
        PR_TRY(set_moving(r, true, 100));
    const rocksdb_livefiles_t *before = rocksdb_livefiles(r->live.db);
    compact_family(r, cf);
    const rocksdb_livefiles_t *after = rocksdb_livefiles(r->live.db);
    int err = cf == KV_BODY ? set_moving(r, false, 100) : 0;
    for (int i = 0; err == 0 && i < rocksdb_livefiles_count(after); i++)
        if (strcmp(rocksdb_livefiles_column_family_name(after, i), pr_kv_cf_names[cf]) == 0 && has_file(before, rocksdb_livefiles_name(after, i)))
            err = PR_EAGAIN;
    rocksdb_livefiles_destroy(before);
    rocksdb_livefiles_destroy(after);
    return err;
}

static void rocks_resume_compaction(struct kv *kv) { rocksdb_enable_manual_compaction(of(kv)->live.db); }

static void rocks_cancel_compaction(struct kv *kv)
{
    rocksdb_disable_manual_compaction(of(kv)->live.db);
}

static uint64_t sum(struct kv_rocks *r, const char *name)
{
    uint64_t total = 0;
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++) {
        uint64_t v = 0;
        if (rocksdb_property_int_cf(r->live.db, r->live.cfs[cf], name, &v) == 0)
            total += v;
    }
    return total;
}

static uint64_t whole(struct kv_rocks *r, const char *name)
{
    uint64_t v = 0;
    (void)rocksdb_property_int(r->live.db, name, &v);
    return v;
}

static uint64_t property(struct kv_rocks *r, enum kv_property p)
{
    switch (p) {
    case KV_PROP_DISK_BYTES:
        return sum(r, "rocksdb.total-sst-files-size") + sum(r, "rocksdb.total-blob-file-size");
    case KV_PROP_BLOB_BYTES:
        return sum(r, "rocksdb.total-blob-file-size");
    case KV_PROP_EVENT_BYTES: /* the default family */
        return whole(r, "rocksdb.total-sst-files-size");
    case KV_PROP_MEMORY_BYTES:
        return sum(r, "rocksdb.cur-size-all-mem-tables");
    case KV_PROP_WRITE_STOPPED:
        return whole(r, "rocksdb.is-write-stopped");
    case KV_PROP_WRITE_DELAYED:
        return whole(r, "rocksdb.actual-delayed-write-rate");
    case KV_PROP_COMPACTION_DEBT:
        return sum(r, "rocksdb.estimate-pending-compaction-bytes");
    case KV_PROP_BACKGROUND_ERRORS:
        return whole(r, "rocksdb.background-errors");
    case KV_PROP_UNFLUSHED_ROWS:
        return sum(r, "rocksdb.num-entries-active-mem-table") + sum(r, "rocksdb.num-entries-imm-mem-tables");
    case KV_PROP_NR:
        break;
    }
    return 0;
}

static uint64_t rocks_property(struct kv *kv, enum kv_property p)
{
    struct kv_rocks *r = of(kv);
    pthread_rwlock_rdlock(&r->swap);
    uint64_t v = property(r, p);
    pthread_rwlock_unlock(&r->swap);
    return v;
}

static const char *rocks_error(struct kv *kv)
{
    return of(kv)->error;
}

static void rocks_note_damage(struct kv *kv, const char *text) { pr_kv_rocks_note_damage((struct kv_rocks *)kv, text); }

const struct kv_ops pr_kv_rocks_ops = {
    .name = "rocksdb",
    .close = rocks_close,
    .get = rocks_get,
    .durable_get = rocks_durable_get,
    .batch_new = rocks_batch_new,
    .batch_free = rocks_batch_free,
    .batch_clear = rocks_batch_clear,
    .batch_put = rocks_batch_put,
    .batch_del = rocks_batch_del,
    .batch_single_delete = rocks_batch_single_delete,
    .batch_delete_range = rocks_batch_delete_range,
    .write = rocks_write,
    .iter_new = rocks_iter_new,
    .iter_free = rocks_iter_free,
    .iter_valid = rocks_iter_valid,
    .iter_next = rocks_iter_next,
    .iter_key = rocks_iter_key,
    .iter_value = rocks_iter_value,
    .iter_error = rocks_iter_error,
    .checkpoint = rocks_checkpoint,
    .adopt = pr_kv_rocks_adopt,
    .compact_bodies = rocks_compact_bodies,
    .cancel_compaction = rocks_cancel_compaction,
    .resume_compaction = rocks_resume_compaction,
    .rewrite = rocks_rewrite,
    .scrub = pr_kv_rocks_scrub,
    .note_damage = rocks_note_damage,
    .forget_damage = pr_kv_rocks_forget_damage,
    .property = rocks_property,
    .error = rocks_error,
};
