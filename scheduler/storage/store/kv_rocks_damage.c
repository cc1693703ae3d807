/* kv_rocks_damage.c - finds damage in a database, and remembers it.
 *
 * RocksDB checks each block and each blob when it reads them, so reading every row verifies all data that is still
 * needed.
 *
 * A compaction that meets a damaged table makes RocksDB refuse all writes. So compactions stop while a table is known
 * to be damaged, and a file in the database's directory carries that knowledge over a restart. Checkpoints do not
 * contain that file. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "scheduler/storage/store/kv_rocks_internal.h"

enum { VERIFY_STEP_BYTES = 16 * 1024 * 1024, ROW_COST = 64 };

static bool has(const char *text, const char *word) { return strstr(text, word) != NULL; }

bool pr_kv_rocks_is_damage(const char *text, bool reading)
{
    if (has(text, "No space left") || has(text, "Too many open files") || has(text, "Cannot allocate memory"))
        return false;
    return reading || has(text, "Corruption") || has(text, "No such file") || has(text, "While pread");
}

/* ---- remembering ---- */

static char *note_path(const char *database)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/damaged", database);
    return pr_buf_steal(&path, NULL);
}

static void write_note(const char *database, const char *text)
{
    char *path = note_path(database);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)!write(fd, text, strlen(text)); /* without the note, the damage is found again */
        (void)close(fd);
    }
    pr_free(path);
}

static void set_compactions(struct kv_rocks *r, bool on)
{
    const char *const key = "disable_auto_compactions", *const value = on ? "false" : "true";
    for (enum kv_cf cf = 0; r->live.db != NULL && cf < KV_CF_NR; cf++) {
        char *text = NULL;
        rocksdb_set_options_cf(r->live.db, r->live.cfs[cf], 1, &key, &value, &text);
        rocksdb_free(text);
    }
}

void pr_kv_rocks_note_damage(struct kv_rocks *r, const char *text)
{
    enum kv_health sound = KV_SOUND;
    pthread_mutex_lock(&r->error_lock);
    bool table = (has(text, ".sst") || has(text, ".ldb")) && !atomic_exchange(&r->bad_table, true);
    bool first = atomic_load(&r->base.health) == KV_SOUND;
    if (first)
        (void)snprintf(r->error, sizeof r->error, "%s", text);
    if ((first || table) && r->path != NULL)
        write_note(r->path, text);
    (void)atomic_compare_exchange_strong(&r->base.health, &sound, KV_DAMAGED);
    pthread_mutex_unlock(&r->error_lock);
    if (table)
        set_compactions(r, false);
}

void pr_kv_rocks_recall_damage(struct kv_rocks *r)
{
    char text[sizeof r->error] = "", *path = note_path(r->path);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && read(fd, text, sizeof text - 1) > 0)
        pr_kv_rocks_note_damage(r, text);
    if (fd >= 0)
        (void)close(fd);
    pr_free(path);
}

void pr_kv_rocks_forget_damage(struct kv *kv)
{
    struct kv_rocks *r = (struct kv_rocks *)kv;
    pthread_mutex_lock(&r->error_lock);
    char *path = note_path(r->path);
    bool table = atomic_exchange(&r->bad_table, false);
    (void)unlink(path);
    r->error[0] = '\0';
    atomic_store(&kv->health, KV_SOUND);
    pthread_mutex_unlock(&r->error_lock);
    if (table)
        set_compactions(r, true);
    pr_free(path);
}

/* ---- reading every row ---- */

/* RocksDB's error text, or NULL. */
static char *read_on(const struct rocks_database *d, struct kv_scrub *at, uint64_t bytes)
{
    char *text = NULL;
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(options, 0);
    for (uint64_t until = at->bytes + bytes; text == NULL && at->cf < KV_CF_NR && at->bytes < until;) {
        rocksdb_iterator_t *it = rocksdb_create_iterator_cf(d->db, options, d->cfs[at->cf]);
        rocksdb_iter_seek(it, at->key.len == 0 ? "" : at->key.ptr, at->key.len);
        for (; rocksdb_iter_valid(it) && at->bytes < until; rocksdb_iter_next(it)) {
            size_t key_len, value_len;
            const char *key = rocksdb_iter_key(it, &key_len);
            (void)rocksdb_iter_value(it, &value_len);
            at->bytes += key_len + value_len + ROW_COST;
            pr_buf_clear(&at->key);
            pr_buf_append(&at->key, key, key_len);
            pr_buf_char(&at->key, '\0');
        }
        rocksdb_iter_get_error(it, &text);
        if (text == NULL && !rocksdb_iter_valid(it)) {
            at->cf++;
            pr_buf_clear(&at->key);
        }
        rocksdb_iter_destroy(it);
    }
    rocksdb_readoptions_destroy(options);
    return text;
}

int pr_kv_rocks_scrub(struct kv *kv, struct kv_scrub *at, uint64_t bytes)
{
    struct kv_rocks *r = (struct kv_rocks *)kv;
    return pr_kv_rocks_take_read_error(r, read_on(&r->live, at, bytes));
}

static bool has_blob_footer(int dir, const char *name)
{
    enum { FOOTER_LEN = 32 };
    static const unsigned char magic[] = {0x37, 0x8f, 0x24, 0x00};
    unsigned char found[sizeof magic];
    struct stat st;
    int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
    bool ok = fd >= 0 && fstat(fd, &st) == 0 && st.st_size >= FOOTER_LEN &&
              pread(fd, found, sizeof found, st.st_size - FOOTER_LEN) == sizeof found &&
              memcmp(found, magic, sizeof magic) == 0;
    if (fd >= 0)
        (void)close(fd);
    return ok;
}

/* RocksDB's errors about blobs name no file. */
static void name_cut_blobs(const char *path, struct pr_buf *out)
{
    DIR *d = opendir(path);
    for (const struct dirent *e; d != NULL && (e = readdir(d)) != NULL;)
        if (has(e->d_name, ".blob") && !has_blob_footer(dirfd(d), e->d_name))
            pr_buf_printf(out, "; %s/%s has lost its end", path, e->d_name);
    if (d != NULL)
        (void)closedir(d);
}

static char *open_to_read(const char *path, struct rocks_database *ret)
{
    enum { OPEN_FILES = 64 };
    const rocksdb_options_t *all[KV_CF_NR];
    char *text = NULL;
    rocksdb_options_t *o = rocksdb_options_create();
    rocksdb_options_set_max_open_files(o, OPEN_FILES);
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++)
        all[cf] = o;
    ret->db = rocksdb_open_for_read_only_column_families(o, path, KV_CF_NR, pr_kv_cf_names, all, ret->cfs, 0, &text);
    rocksdb_options_destroy(o);
    return text;
}

int pr_kv_rocks_verify(const char *path, const atomic_bool *cancel, struct pr_buf *reterr_text)
{
    struct rocks_database d = {0};
    struct kv_scrub at = {0};
    char *text = open_to_read(path, &d);
    while (text == NULL && at.cf < KV_CF_NR && (cancel == NULL || !atomic_load(cancel)))
        text = read_on(&d, &at, VERIFY_STEP_BYTES);
    int err = text == NULL                        ? (at.cf < KV_CF_NR ? PR_ECLOSED : 0)
              : pr_kv_rocks_is_damage(text, true) ? PR_ECORRUPT
                                                  : PR_EIO;
    if (text != NULL) {
        pr_buf_str(reterr_text, text);
        name_cut_blobs(path, reterr_text);
    }
    rocksdb_free(text);
    pr_kv_rocks_close_database(&d);
    pr_buf_fini(&at.key);
    return err;
}
