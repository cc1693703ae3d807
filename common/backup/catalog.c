#include "common/backup/catalog.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/backup/hidden.h"
#include "common/backup/lineage.h"
#include "common/backup/retired.h"
#include "common/base/alloc.h"
#include "common/sys/file.h"

#define OWNER "owner"
#define NEWEST "newest"
#define KEYS "master-keys/"

struct object_name {
    char text[STORAGE_NAME_MAX + 1];
};

static struct object_name name_in(const char *folder, const char *name, const char *end)
{
    struct object_name n;
    (void)snprintf(n.text, sizeof n.text, "%s%s%s", folder, name, end);
    return n;
}

static struct object_name piece_name(const char *backup, const struct backup_file *f, uint64_t offset)
{
    struct object_name n;
    (void)snprintf(n.text, sizeof n.text, BACKUP_DATA "%s/shard-%02u/%s/%" PRIu64, backup, f->shard, f->name, offset);
    return n;
}

/* ---- reading ---- */

int pr_catalog_list(struct pr_storage *s, struct storage_names *ret, struct pr_buf *reterr)
{
    int rc = pr_storage_list(s, BACKUP_MANIFESTS, ret, reterr);
    size_t n = 0;
    for (size_t i = 0; i < ret->n; i++) {
        const char *name = ret->names[i] + strlen(BACKUP_MANIFESTS);
        if (pr_backup_stamp_time(pr_slice_str(name)) != 0)
            ret->names[n++] = name;
    }
    ret->n = n;
    return rc;
}

int pr_catalog_find(struct pr_storage *s, uint64_t until_s, char ret[BACKUP_STAMP_LEN + 1], struct pr_buf *reterr)
{
    struct storage_names l = {0};
    int rc = pr_catalog_list(s, &l, reterr);
    while (l.n > 0 && pr_backup_stamp_time(pr_slice_str(l.names[l.n - 1])) > until_s)
        l.n--;
    if (rc == 0 && l.n == 0) {
        pr_buf_printf(reterr, "there is no backup in %s%s", pr_storage_place(s),
                      until_s == UINT64_MAX ? "" : " from before that time");
        rc = PR_ENOTFOUND;
    }
    if (rc == 0)
        memcpy(ret, l.names[l.n - 1], BACKUP_STAMP_LEN + 1);
    pr_storage_names_fini(&l);
    return rc;
}

int pr_catalog_read(struct pr_storage *s, char name[BACKUP_STAMP_LEN + 1], struct backup *ret, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    *ret = (struct backup){0};
    if (name[0] == '\0')
        PR_TRY(pr_catalog_find(s, UINT64_MAX, name, reterr));
    int rc = pr_storage_get(s, name_in(BACKUP_MANIFESTS, name, "").text, &text, reterr);
    if (rc == 0) {
        rc = pr_backup_parse(pr_buf_slice(&text), ret);
        if (rc != 0)
            pr_buf_printf(reterr, "the backup %s %s", name, pr_backup_fault(rc));
    }
    pr_buf_fini(&text);
    return rc;
}

int pr_catalog_pick(struct pr_storage *s, const char *wanted, char ret_name[BACKUP_STAMP_LEN + 1], struct backup *ret,
                    struct pr_buf *reterr)
{
    *ret = (struct backup){0};
    if (wanted != NULL && pr_backup_stamp_time(pr_slice_str(wanted)) == 0) {
        pr_buf_str(reterr, "the name of a backup is a time like 20261217T031700Z: see postrider backup list");
        return PR_ENOTFOUND;
    }
    (void)snprintf(ret_name, BACKUP_STAMP_LEN + 1, "%s", wanted == NULL ? "" : wanted);
    const int rc = pr_catalog_read(s, ret_name, ret, reterr);
    if (rc == PR_ENOTFOUND)
        pr_buf_str(reterr, pr_hidden_advice(s, ""));
    return rc;
}

int pr_catalog_check_newest(struct pr_storage *s, const char *name, struct pr_buf *reterr)
{
    struct pr_buf newest = {0}, ignored = {0};
    struct backup b = {0};
    const bool gone = pr_storage_get(s, NEWEST, &newest, &ignored) == 0 && strcmp(pr_buf_cstr(&newest), name) > 0 &&
                      pr_catalog_read(s, newest.ptr, &b, &ignored) == PR_ENOTFOUND;
    if (gone)
        pr_buf_printf(reterr, "the newest backup, %s, has vanished from %s%s", newest.ptr, pr_storage_place(s),
                      pr_hidden_advice(s, name));
    pr_backup_fini(&b);
    pr_buf_fini(&newest);
    pr_buf_fini(&ignored);
    return gone ? PR_ENOTFOUND : 0;
}

int pr_catalog_read_record(struct pr_storage *s, const char *name, struct pr_buf *ret, struct pr_buf *reterr)
{
    return pr_storage_get(s, name_in(BACKUP_DATA, name, "/begun").text, ret, reterr);
}

static int cannot_write(const char *path, struct pr_buf *reterr)
{
    pr_buf_printf(reterr, "cannot write %s: %s", path, strerrordesc_np(errno));
    return PR_EIO;
}

static int fetch_file(struct pr_storage *s, const char *name, const struct backup_file *f, const char *path,
                      struct pr_buf *reterr)
{
    struct pr_buf piece = {0};
    char hash[BACKUP_HASH_LEN + 1];
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640), rc = 0;
    if (fd < 0)
        return cannot_write(path, reterr);
    EVP_MD_CTX *h = pr_backup_hash_new();
    for (uint64_t at = 0; rc == 0 && at < f->size && (at == 0 || piece.len > 0); at += PR_MAX(piece.len, (size_t)1)) {
        rc = pr_storage_get(s, piece_name(name, f, at).text, &piece, reterr);
        if (rc == 0 && pr_file_write(fd, pr_buf_slice(&piece)) != 0)
            rc = cannot_write(path, reterr);
        (void)EVP_DigestUpdate(h, piece.ptr, piece.len);
    }
    pr_backup_hash_end(h, hash);
    if (rc == 0 && strcmp(hash, f->hash) != 0) {
        pr_buf_printf(reterr, "the file %s of shard %u in the backup %s is damaged", f->name, f->shard, name);
        rc = PR_ECORRUPT;
    }
    if (rc == 0 && fsync(fd) != 0)
        rc = cannot_write(path, reterr);
    (void)close(fd);
    pr_buf_fini(&piece);
    return rc;
}

int pr_catalog_fetch(struct pr_storage *s, const char *name, const struct backup *b, uint32_t shard, const char *dir,
                     struct pr_buf *reterr)
{
    int rc = mkdir(dir, 0750) == 0 ? 0 : cannot_write(dir, reterr);
    for (size_t i = 0; rc == 0 && i < b->n; i++) {
        char *path = pr_strdup_printf("%s/%s", dir, b->files[i].name);
        rc = b->files[i].shard == shard ? fetch_file(s, name, &b->files[i], path, reterr) : 0;
        pr_free(path);
    }
    return rc == 0 && pr_file_sync_dir(dir) != 0 ? cannot_write(dir, reterr) : rc;
}

/* ---- writing ---- */

static int put_checked(struct pr_storage *s, const char *name, struct pr_slice content, struct pr_buf *reterr)
{
    struct pr_buf back = {0};
    PR_TRY(pr_storage_put(s, name, content, reterr));
    int rc = pr_storage_get(s, name, &back, reterr);
    if (rc == 0 && !pr_slice_eq(pr_buf_slice(&back), content)) {
        pr_buf_printf(reterr, "%s returns something else for %s than was written", pr_storage_place(s), name);
        rc = PR_EIO;
    }
    pr_buf_wipe(&back);
    return rc;
}

int pr_catalog_begin(struct pr_storage *s, uint64_t from_s, struct pr_slice record, char ret_name[BACKUP_STAMP_LEN + 1],
                     struct pr_buf *reterr)
{
    int rc = 0;
    for (bool taken = true; rc == 0 && taken; from_s++) {
        struct storage_names l = {0};
        pr_backup_stamp(from_s, ret_name);
        rc = pr_storage_list(s, name_in(BACKUP_DATA, ret_name, "/").text, &l, reterr);
        if (rc == 0) /* the record of a failed upload must not name the objects of this one */
            rc = pr_storage_list(s, name_in(BACKUP_RETIRED, ret_name, "/").text, &l, reterr);
        taken = l.n > 0;
        pr_storage_names_fini(&l);
    }
    return rc != 0 ? rc : put_checked(s, name_in(BACKUP_DATA, ret_name, "/begun").text, record, reterr);
}

int pr_catalog_put_piece(struct pr_storage *s, const char *name, const struct backup_file *f, uint64_t offset,
                         struct pr_slice bytes, struct pr_buf *reterr)
{
    return put_checked(s, piece_name(name, f, offset).text, bytes, reterr);
}

int pr_catalog_copy_file(struct pr_storage *s, const char *from, const char *name, const struct backup_file *f,
                         struct pr_buf *reterr)
{
    struct pr_buf piece = {0};
    int rc = 0;
    for (uint64_t at = 0; rc == 0 && at < f->size; at += BACKUP_PIECE_BYTES) {
        rc = pr_storage_get(s, piece_name(from, f, at).text, &piece, reterr);
        if (rc == 0)
            rc = pr_catalog_put_piece(s, name, f, at, pr_buf_slice(&piece), reterr);
    }
    pr_buf_fini(&piece);
    return rc;
}

bool pr_catalog_has_pieces(const struct storage_names *objects, const char *name, const struct backup *b)
{
    for (size_t i = 0; i < b->n; i++)
        for (uint64_t at = 0; at < b->files[i].size; at += BACKUP_PIECE_BYTES)
            if (pr_storage_names_find(objects, piece_name(name, &b->files[i], at).text) == SIZE_MAX)
                return false;
    return true;
}

int pr_catalog_check_pieces(struct pr_storage *s, const char *name, const struct backup *b, struct pr_buf *reterr)
{
    struct storage_names l = {0};
    int rc = pr_storage_list(s, name_in(BACKUP_DATA, name, "/").text, &l, reterr);
    if (rc == 0 && !pr_catalog_has_pieces(&l, name, b))
        rc = PR_ENOTFOUND;
    if (rc == PR_ENOTFOUND)
        pr_buf_printf(reterr, "a part of the backup has vanished from %s", pr_storage_place(s));
    pr_storage_names_fini(&l);
    return rc;
}

int pr_catalog_complete(struct pr_storage *s, const char *name, const struct backup *b, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    uint64_t cluster_id = 0;
    (void)!pr_parse_hex64(pr_slice_str(b->cluster), &cluster_id);
    PR_TRY(pr_catalog_check_owner(s, cluster_id, reterr));
    PR_TRY(pr_catalog_check_pieces(s, name, b, reterr)); /* a new leader may have taken them for remains */
    pr_backup_format(b, &text);
    int rc = put_checked(s, name_in(BACKUP_MANIFESTS, name, "").text, pr_buf_slice(&text), reterr);
    pr_buf_fini(&text);
    return rc;
}

int pr_catalog_discard(struct pr_storage *s, const char *name, struct pr_buf *reterr)
{
    struct storage_names l = {0};
    pr_storage_names_add(&l, pr_slice_str(name_in(BACKUP_MANIFESTS, name, "").text));
    int rc = pr_storage_list(s, name_in(BACKUP_DATA, name, "/").text, &l, reterr);
    if (rc == 0)
        rc = pr_retired_add(s, name, &l, reterr);
    pr_storage_names_fini(&l);
    return rc;
}

int pr_catalog_set_newest(struct pr_storage *s, const char *name, char ret_previous[BACKUP_STAMP_LEN + 1],
                          struct pr_buf *reterr)
{
    struct pr_buf previous = {0};
    int rc = pr_storage_get_or_empty(s, NEWEST, &previous, reterr);
    (void)snprintf(ret_previous, BACKUP_STAMP_LEN + 1, "%s", pr_buf_cstr(&previous));
    pr_buf_fini(&previous);
    return rc != 0 ? rc : pr_storage_put(s, NEWEST, pr_slice_str(name), reterr);
}

/* ---- the owner ---- */

int pr_catalog_read_owner(struct pr_storage *s, uint64_t *ret, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    int rc = pr_storage_get(s, OWNER, &text, reterr);
    if (pr_parse_hex64(pr_buf_slice(&text), ret) != 0)
        *ret = 0;
    pr_buf_fini(&text);
    return rc;
}

int pr_catalog_check_owner(struct pr_storage *s, uint64_t cluster_id, struct pr_buf *reterr)
{
    uint64_t owner;
    int rc = pr_catalog_read_owner(s, &owner, reterr);
    if (rc == 0 && owner != cluster_id) {
        pr_buf_printf(reterr, "%s belongs to the cluster %016" PRIx64 ", and this is %016" PRIx64, pr_storage_place(s),
                      owner, cluster_id);
        rc = PR_ECONFLICT;
    }
    return rc;
}

int pr_catalog_set_owner(struct pr_storage *s, uint64_t cluster_id, uint64_t source, struct pr_buf *reterr)
{
    char text[17];
    struct lineage lineage;
    PR_TRY(pr_lineage_read(s, &lineage, reterr));
    pr_lineage_add(&lineage, cluster_id, source);
    PR_TRY(pr_lineage_write(s, &lineage, reterr));
    (void)snprintf(text, sizeof text, "%016" PRIx64, cluster_id);
    return put_checked(s, OWNER, pr_slice_str(text), reterr);
}

/* ---- master keys ---- */

int pr_catalog_put_key(struct pr_storage *s, const struct master_key *key, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    char id[17];
    (void)snprintf(id, sizeof id, "%016" PRIx64, key->id);
    (void)pr_buf_reserve(&text, STORAGE_NAME_MAX);
    pr_master_write(key, true, &text);
    int rc = put_checked(s, name_in(KEYS, id, "").text, pr_buf_slice(&text), reterr);
    pr_buf_wipe(&text);
    return rc;
}

static int newest_first(const void *a, const void *b)
{
    const struct master_key *x = a, *y = b;
    return (x->order < y->order) - (x->order > y->order);
}

int pr_catalog_read_keys(struct pr_storage *s, struct master_list *ret, struct pr_buf *reterr)
{
    struct storage_names l = {0};
    struct master_list *one = pr_new(struct master_list);
    struct pr_buf text = {0}, why = {0};
    int rc = pr_storage_list(s, KEYS, &l, &why);
    for (size_t i = 0; (rc == 0 || rc == PR_ECORRUPT) && i < l.n; i++) {
        struct pr_buf fault = {0};
        int got = pr_storage_get(s, l.names[i], &text, &fault);
        if (got == 0 && pr_masters_parse(pr_buf_slice(&text), one) == 0 && one->n == 1)
            (void)pr_masters_merge(ret, &one->keys[0]);
        if (got != 0) {
            rc = got == PR_EDENIED ? PR_ECORRUPT : got;
            pr_buf_clear(&why);
            pr_buf_add(&why, pr_buf_slice(&fault));
        }
        pr_buf_wipe(&text);
        pr_buf_fini(&fault);
    }
    qsort(ret->keys, ret->n, sizeof ret->keys[0], newest_first);
    pr_buf_add(reterr, pr_buf_slice(&why));
    pr_buf_fini(&why);
    pr_wipe(one, sizeof *one);
    pr_free(one);
    pr_storage_names_fini(&l);
    return rc;
}
