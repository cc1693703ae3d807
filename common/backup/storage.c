#include <stdlib.h>

#include "common/backup/medium.h"
#include "common/base/array.h"
#include "common/base/scan.h"
#include "common/sys/file.h"

enum { KEY_FILE_MAX = 4096 };

struct pr_storage {
    const struct medium *medium;
    void *self;
    char *place;
    struct recovery_key key;
    struct pr_buf why; /* of the call under way */
};

static bool is_name(struct pr_slice name)
{
    bool ok = name.len <= STORAGE_NAME_MAX && pr_all_alnum(name, "-_./");
    do {
        struct pr_slice part = pr_slice_cut(name, '/', &name);
        ok = ok && part.len > 0 && part.ptr[0] != '.';
    } while (ok && name.ptr != NULL);
    return ok;
}

static bool is_folder(struct pr_slice s)
{
    return s.len > 1 && s.ptr[s.len - 1] == '/' && is_name(pr_slice_head(s, s.len - 1));
}

static int read_key(const char *path, struct recovery_key *ret, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    int err = pr_file_read(path, KEY_FILE_MAX, &text);
    bool ok = err == 0 && pr_recovery_key_derive(pr_buf_slice(&text), ret);
    pr_buf_wipe(&text);
    if (err != 0)
        pr_buf_printf(reterr, "cannot read the recovery key %s: %s", path, strerrordesc_np(err));
    else if (!ok)
        pr_buf_printf(reterr, "the recovery key %s needs at least %d random characters, as from `openssl rand -hex 32`",
                      path, RECOVERY_TEXT_MIN);
    return ok ? 0 : PR_EIO;
}

int pr_storage_open(const struct pr_conf_backup *c, const _Atomic bool *stop, struct pr_storage **ret,
                    struct pr_buf *reterr)
{
    if (c->to == NULL || c->key_file == NULL) {
        pr_buf_str(reterr, "set backup.to and backup.key_file in the configuration");
        return PR_EIO;
    }
    struct pr_storage *s = pr_new(struct pr_storage);
    s->medium = c->to[0] == '/' ? &pr_medium_directory : &pr_medium_s3;
    s->place = pr_strdup(c->to);
    int rc = read_key(c->key_file, &s->key, reterr);
    if (rc == 0)
        rc = s->medium->open(c, stop, &s->self, reterr);
    if (rc == 0)
        *ret = s;
    else
        pr_storage_close(s);
    return rc;
}

int pr_storage_open_at(const struct pr_conf_backup *c, const char *place, struct pr_storage **ret,
                       struct pr_buf *reterr)
{
    struct pr_conf_backup other = *c;
    char *copy = place == NULL ? NULL : pr_strdup(place);
    other.to = place == NULL ? c->to : copy;
    int rc = pr_storage_open(&other, NULL, ret, reterr);
    pr_free(copy);
    return rc;
}

void pr_storage_close(struct pr_storage *s)
{
    if (s == NULL)
        return;
    if (s->self != NULL)
        s->medium->close(s->self);
    pr_wipe(&s->key, sizeof s->key);
    pr_buf_fini(&s->why);
    pr_free(s->place);
    pr_free(s);
}

const char *pr_storage_place(const struct pr_storage *s) { return s->place; }

static int conclude(struct pr_storage *s, int rc, const char *verb, const char *name, struct pr_buf *reterr)
{
    if (rc != 0)
        pr_buf_printf(reterr, "cannot %s %s in %s: %s", verb, name, s->place,
                      s->why.len > 0 ? pr_buf_cstr(&s->why) : pr_strerror(rc));
    pr_buf_clear(&s->why);
    return rc;
}

int pr_storage_put(struct pr_storage *s, const char *name, struct pr_slice content, struct pr_buf *reterr)
{
    struct pr_buf stored = {0};
    int rc = content.len > STORAGE_OBJECT_MAX ? PR_ETOOBIG : 0;
    if (!is_name(pr_slice_str(name)))
        rc = PR_EINVAL;
    if (rc == 0) {
        pr_object_encrypt(&s->key, name, content, &stored);
        rc = s->medium->put(s->self, name, pr_buf_slice(&stored), &s->why);
    }
    pr_buf_fini(&stored);
    return conclude(s, rc, "write", name, reterr);
}

int pr_storage_get(struct pr_storage *s, const char *name, struct pr_buf *ret, struct pr_buf *reterr)
{
    struct pr_buf stored = {0};
    pr_buf_clear(ret);
    int rc = is_name(pr_slice_str(name)) ? s->medium->get(s->self, name, &stored, &s->why) : PR_EINVAL;
    if (rc == 0)
        rc = pr_object_decrypt(&s->key, name, pr_buf_slice(&stored), ret);
    if (rc == PR_EDENIED)
        pr_buf_str(&s->why, "it is encrypted with another recovery key than that in backup.key_file");
    pr_buf_fini(&stored);
    return conclude(s, rc, "read", name, reterr);
}

int pr_storage_delete(struct pr_storage *s, const char *name, struct pr_buf *reterr)
{
    int rc = is_name(pr_slice_str(name)) ? s->medium->remove(s->self, name, &s->why) : PR_EINVAL;
    return conclude(s, rc, "delete", name, reterr);
}

int pr_storage_delete_folder(struct pr_storage *s, const char *folder, struct pr_buf *reterr)
{
    struct storage_names l = {0};
    int rc = pr_storage_list(s, folder, &l, reterr);
    for (size_t i = 0; rc == 0 && i < l.n; i++)
        rc = pr_storage_delete(s, l.names[i], reterr);
    pr_storage_names_fini(&l);
    return rc;
}

static int by_name(const void *a, const void *b) { return strcmp(*(const char *const *)a, *(const char *const *)b); }

int pr_storage_list(struct pr_storage *s, const char *folder, struct storage_names *ret, struct pr_buf *reterr)
{
    int rc = is_folder(pr_slice_str(folder)) ? s->medium->list(s->self, folder, ret, &s->why) : PR_EINVAL;
    if (ret->n > 1)
        qsort(ret->names, ret->n, sizeof *ret->names, by_name);
    return conclude(s, rc, "list", folder, reterr);
}

void pr_storage_names_add(struct storage_names *l, struct pr_slice name)
{
    if (!is_name(name))
        return;
    PR_ARRAY_GROW(l->names, l->n, l->cap, 64);
    l->names[l->n++] = pr_arena_cstr(&l->arena, name);
}

void pr_storage_names_fini(struct storage_names *l)
{
    pr_free(l->names);
    pr_arena_fini(&l->arena);
    *l = (struct storage_names){0};
}
