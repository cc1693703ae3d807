/* RocksDB's twin in memory. A checkpoint writes all rows to one file, and only that survives a crash. */
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/file.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/store/kv_rocks.h"
#include "system.h"
#include "tests/support/kv_mem.h"

#define ROWS "%s/000001.sst"

struct store {
    struct kv_ops ops;
    const struct kv_ops *memory;
    const char *file;
    bool damaged;
};

static struct store *store_of(const struct kv *kv) { return pr_container_of(kv->ops, struct store, ops); }

static bool take_field(struct pr_slice *in, struct pr_slice *ret)
{
    uint32_t n;
    return pr_get_le32(in, &n) == 0 && pr_get_bytes(in, n, ret) == 0;
}

static void add_field(struct pr_buf *out, struct pr_slice field)
{
    pr_buf_le32(out, (uint32_t)field.len);
    pr_buf_add(out, field);
}

static void load(struct kv *to)
{
    struct kv *kv = pr_kv_mem_new();
    struct kv_batch *batch = kv->ops->batch_new(kv);
    struct pr_buf bytes = {0};
    (void)!pr_file_read(store_of(to)->file, SIZE_MAX, &bytes);
    struct pr_slice in = pr_buf_slice(&bytes), key, value;
    for (uint8_t cf; pr_get_u8(&in, &cf) == 0;) {
        if (cf >= KV_CF_NR || !take_field(&in, &key) || !take_field(&in, &value))
            broken("%s is incomplete", store_of(to)->file);
        kv->ops->batch_put(batch, (enum kv_cf)cf, key, value);
    }
    (void)kv->ops->write(kv, batch);
    pr_kv_mem_copy(to, kv);
    kv->ops->batch_free(batch);
    kv_close(kv);
    pr_buf_fini(&bytes);
}

static void flush(struct kv *kv)
{
    struct pr_buf bytes = {0};
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++) {
        struct kv_iter *it = kv->ops->iter_new(kv, cf, PR_SLICE_LIT(""), PR_SLICE_LIT(""));
        for (; kv->ops->iter_valid(it); kv->ops->iter_next(it)) {
            pr_buf_char(&bytes, (char)cf);
            add_field(&bytes, kv->ops->iter_key(it));
            add_field(&bytes, kv->ops->iter_value(it));
        }
        kv->ops->iter_free(it);
    }
    file_write(store_of(kv)->file, pr_buf_slice(&bytes));
    (void)store_of(kv)->memory->checkpoint(kv, "");
    pr_buf_fini(&bytes);
}

static int checkpoint(struct kv *kv, const char *path)
{
    (void)fsync(-1);
    flush(kv);
    return mkdir(path, 0700) == 0 && link(store_of(kv)->file, format(ROWS, path)) == 0 ? 0 : PR_EIO;
}

static int adopt(struct kv *kv, const char *path)
{
    if (rename(format(ROWS, path), store_of(kv)->file) != 0)
        return PR_EIO;
    load(kv);
    store_of(kv)->damaged = false;
    kv->health = KV_SOUND;
    the_world()->n.installs++;
    return pr_kv_remove_directory(path);
}

static int write_batch(struct kv *kv, struct kv_batch *batch)
{
    int rc = store_of(kv)->memory->write(kv, batch);
    if (pr_kv_mem_violations(kv) > 0)
        broken("%s: a key that is written once was put or removed twice", store_of(kv)->file);
    if (the_world()->faults && chance(the_world(), 100000)) /* a memtable is full */
        flush(kv);
    return rc;
}

static int get(struct kv *kv, enum kv_cf cf, struct pr_slice key, struct pr_buf *out)
{
    if (cf != KV_BODY || !store_of(kv)->damaged)
        return store_of(kv)->memory->get(kv, cf, key, out);
    kv->health = KV_DAMAGED;
    return PR_ECORRUPT;
}

static void close_store(struct kv *kv)
{
    struct store *s = store_of(kv);
    flush(kv);
    s->memory->close(kv);
    pr_free(s);
}

void store_damage(struct shard *s)
{
    pr_stage_set_log(s->stage, &(struct stage_log){.from = UINT64_MAX});
    if (pr_fsm_spill(s->fsm) != 0)
        broken("spill: %s", pr_fsm_error(s->fsm));
    store_of(s->kv)->damaged = true;
}

int pr_kv_rocks_open(const char *dir, const struct kv_rocks_settings *settings, struct kv **ret_kv,
                     struct pr_buf *reterr_text)
{
    struct kv *kv = *ret_kv = pr_kv_mem_new();
    struct store *s = pr_new(struct store);
    *s = (struct store){.ops = *kv->ops, .memory = kv->ops, .file = format(ROWS, dir)};
    s->ops.get = get;
    s->ops.write = write_batch;
    s->ops.checkpoint = checkpoint;
    s->ops.adopt = adopt;
    s->ops.close = close_store;
    kv->ops = &s->ops;
    (void)mkdir(dir, 0700);
    load(kv);
    return 0;
}

int pr_kv_rocks_verify(const char *path, const atomic_bool *cancel, struct pr_buf *reterr_text)
{
    return access(format(ROWS, path), R_OK) == 0 ? 0 : PR_ECORRUPT;
}

struct kv_rocks_pool *pr_kv_rocks_pool_new(uint64_t cache_bytes, unsigned cores) { return NULL; }
