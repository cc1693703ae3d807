#include <stdlib.h>

#include "common/backup/medium.h"
#include "common/base/array.h"
#include "common/base/scan.h"
#include "common/sys/file.h"
#include "common/sys/thread.h"

enum { KEY_FILE_MAX = 4096, FURTHER_CONNECTIONS = 15 };

struct pr_storage {
    const struct medium *medium;
    void *self, *further[FURTHER_CONNECTIONS];
    char *place;
    struct recovery_key key, other_key;
    struct pr_buf why; /* of the call under way */
};

bool pr_storage_is_name(struct pr_slice name)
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
    return s.len > 1 && s.ptr[s.len - 1] == '/' && pr_storage_is_name(pr_slice_head(s, s.len - 1));
}

/* 0.4.0 took a byte-order mark or UTF-16 as part of the key. The other key reads what it wrote then. */
static bool derive_keys(struct pr_slice saved, struct pr_storage *s)
{
    struct pr_buf room = {0}, marked = {0};
    struct pr_text_fault fault;
    struct pr_slice text;
    if (pr_text_open(saved, &room, &text, &fault) != 0 || pr_slice_strip(text).len < RECOVERY_TEXT_MIN)
        text = saved;
    pr_buf_str(&marked, pr_slice_eq(text, saved) ? "\xef\xbb\xbf" : "");
    pr_buf_add(&marked, saved);
    bool ok = pr_recovery_key_derive(text, &s->key) && pr_recovery_key_derive(pr_buf_slice(&marked), &s->other_key);
    pr_buf_wipe(&room);
    pr_buf_wipe(&marked);
    return ok;
}

static int read_key(const char *path, struct pr_storage *s, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    int err = pr_file_read(path, KEY_FILE_MAX, &text);
    bool ok = err == 0 && derive_keys(pr_buf_slice(&text), s);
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
    int rc = read_key(c->key_file, s, reterr);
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
    for (size_t i = 0; i < FURTHER_CONNECTIONS && s->further[i] != NULL; i++)
        s->medium->close(s->further[i]);
    if (s->self != NULL)
        s->medium->close(s->self);
    pr_wipe(&s->key, sizeof s->key);
    pr_wipe(&s->other_key, sizeof s->other_key);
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
    if (!pr_storage_is_name(pr_slice_str(name)))
        rc = PR_EINVAL;
    if (rc == 0) {
        pr_object_encrypt(&s->key, name, content, &stored);
        rc = s->medium->put(s->self, name, pr_buf_slice(&stored), &s->why);
    }
    pr_buf_fini(&stored);
    return conclude(s, rc, "write", name, reterr);
}

/* Replaces the stored form, or the medium's reason, by the result. */
static void decrypt(struct pr_storage *s, struct storage_object *o)
{
    struct pr_buf stored = o->content;
    o->content = (struct pr_buf){0};
    if (o->rc == 0)
        o->rc = pr_object_decrypt(&s->key, o->name, pr_buf_slice(&stored), &o->content);
    if (o->rc == PR_EDENIED)
        o->rc = pr_object_decrypt(&s->other_key, o->name, pr_buf_slice(&stored), &o->content);
    pr_buf_str(&s->why, o->rc == PR_EDENIED ? "it is encrypted with another recovery key than that in backup.key_file"
                                            : pr_buf_cstr(&o->error));
    pr_buf_clear(&o->error);
    (void)conclude(s, o->rc, "read", o->name, &o->error);
    pr_buf_fini(&stored);
}

struct downloads {
    struct pr_storage *s;
    struct storage_object *objects;
    size_t n;
    _Atomic size_t next, connections;
};

static void *download(void *data)
{
    struct downloads *d = data;
    const size_t mine = d->connections++;
    void *connection = mine == 0 ? d->s->self : d->s->further[mine - 1];
    for (size_t i; (i = d->next++) < d->n;) {
        struct storage_object *o = &d->objects[i];
        o->rc = pr_storage_is_name(pr_slice_str(o->name))
                    ? d->s->medium->get(connection, o->name, &o->content, &o->error)
                    : PR_EINVAL;
        if (o->rc == PR_EIO)
            d->next = d->n;
    }
    return NULL;
}

void pr_storage_get_many(struct pr_storage *s, struct storage_object *objects, size_t n)
{
    struct downloads d = {.s = s, .objects = objects, .n = n};
    pthread_t threads[FURTHER_CONNECTIONS];
    size_t started = 0;
    for (size_t i = 0; i < n; i++)
        objects[i] = (struct storage_object){.name = objects[i].name, .rc = PR_ECLOSED};
    for (; s->medium->duplicate != NULL && started < FURTHER_CONNECTIONS && started + 1 < n; started++)
        if ((s->further[started] == NULL && s->medium->duplicate(s->self, &s->further[started], &s->why) != 0) ||
            pr_thread_start(&threads[started], NULL, download, &d) != 0)
            break;
    (void)download(&d);
    while (started > 0)
        (void)pthread_join(threads[--started], NULL);
    for (size_t i = 0; i < n; i++)
        decrypt(s, &objects[i]);
}

int pr_storage_get(struct pr_storage *s, const char *name, struct pr_buf *ret, struct pr_buf *reterr)
{
    struct storage_object o = {.name = name};
    pr_buf_fini(ret);
    pr_storage_get_many(s, &o, 1);
    *ret = o.content;
    pr_buf_add(reterr, pr_buf_slice(&o.error));
    pr_buf_fini(&o.error);
    return o.rc;
}

int pr_storage_get_or_empty(struct pr_storage *s, const char *name, struct pr_buf *ret, struct pr_buf *reterr)
{
    const size_t said = reterr->len;
    int rc = pr_storage_get(s, name, ret, reterr);
    if (!pr_storage_lacks(rc))
        return rc;
    reterr->len = said;
    return 0;
}

int pr_storage_delete(struct pr_storage *s, const char *name, struct pr_buf *reterr)
{
    int rc = pr_storage_is_name(pr_slice_str(name)) ? s->medium->remove(s->self, name, &s->why) : PR_EINVAL;
    return conclude(s, rc, "delete", name, reterr);
}

int pr_storage_delete_all(struct pr_storage *s, const struct storage_names *l, struct pr_buf *reterr)
{
    for (size_t i = 0; i < l->n; i++)
        PR_TRY(pr_storage_delete(s, l->names[i], reterr));
    return 0;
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
    if (!pr_storage_is_name(name))
        return;
    PR_ARRAY_GROW(l->names, l->n, l->cap, 64);
    l->names[l->n++] = pr_arena_cstr(&l->arena, name);
}

size_t pr_storage_names_find(const struct storage_names *l, const char *name)
{
    const char **found = l->n == 0 ? NULL : bsearch(&name, l->names, l->n, sizeof *l->names, by_name);
    return found == NULL ? SIZE_MAX : (size_t)(found - l->names);
}

void pr_storage_names_fini(struct storage_names *l)
{
    pr_free(l->names);
    pr_arena_fini(&l->arena);
    *l = (struct storage_names){0};
}

/* ---- versions ---- */

bool pr_storage_has_versions(const struct pr_storage *s)
{
    return s->medium->has_versions != NULL && s->medium->has_versions(s->self);
}

/* Deleting a marker before the versions that it hides would bring the object back. */
static int in_order_of_deletion(const void *a, const void *b)
{
    const struct storage_version *x = a, *y = b;
    const int names = strcmp(x->name, y->name);
    if (names != 0)
        return names;
    if (x->marker != y->marker)
        return x->marker - y->marker;
    return (x->written_s > y->written_s) - (x->written_s < y->written_s);
}

int pr_storage_list_versions(struct pr_storage *s, const char *folder, struct storage_versions *out,
                             struct pr_buf *reterr)
{
    if (s->medium->list_versions == NULL) {
        pr_buf_printf(reterr, "%s is a directory, which keeps no versions", s->place);
        return PR_EINVAL;
    }
    int rc = s->medium->list_versions(s->self, folder, out, &s->why);
    if (out->n > 1)
        qsort(out->of, out->n, sizeof *out->of, in_order_of_deletion);
    return conclude(s, rc, "list the versions of", folder, reterr);
}

struct storage_history pr_storage_history(struct storage_versions *all, size_t at)
{
    const char *name = all->of[at].name;
    while (at > 0 && strcmp(all->of[at - 1].name, name) == 0)
        at--;
    struct storage_history o = {.versions = &all->of[at]};
    for (; at + o.n < all->n && strcmp(o.versions[o.n].name, name) == 0; o.n++)
        o.exists |= o.versions[o.n].latest && !o.versions[o.n].marker;
    return o;
}

int pr_storage_delete_version(struct pr_storage *s, struct storage_version *v, struct pr_buf *reterr)
{
    int rc = v->deleted ? 0 : s->medium->remove_version(s->self, v, &s->why);
    v->deleted = rc == 0;
    return conclude(s, rc, "delete an old version of", v->name, reterr);
}

void pr_storage_versions_fini(struct storage_versions *l)
{
    pr_free(l->of);
    pr_arena_fini(&l->arena);
}
