#include "common/mailauth/dkim/ring.h"

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/sys/stamp.h"

/* Several entries may name one file. */
struct key_file {
    uint64_t stamp;
    struct dkim_key *key;
    const char *why;
};

struct dkim_ring {
    struct dkim_ring_key *keys;
    size_t n;
    struct pr_map by_pattern; /* pattern -> first key of its chain */
    struct pr_map files;      /* path -> struct key_file */
};

static const struct key_file *file_of(struct dkim_ring *r, const struct dkim_ring *before, const char *path)
{
    struct key_file *f = pr_map_get_str(&r->files, pr_slice_str(path));
    if (f != NULL)
        return f;
    f = pr_new(struct key_file);
    *f = (struct key_file){.stamp = pr_file_stamp(path), .why = ""};
    const struct key_file *old = before == NULL ? NULL : pr_map_get_str(&before->files, pr_slice_str(path));
    if (old != NULL && old->key != NULL && pr_stamp_unchanged(old->stamp, f->stamp))
        f->key = pr_dkim_key_ref(old->key);
    else if (pr_dkim_key_load(path, &f->key, &f->why) != 0)
        f->key = NULL;
    (void)pr_map_put_str(&r->files, pr_slice_str(path), f);
    return f;
}

static void load(struct dkim_ring_key *k, const struct dkim_ring_spec *spec, const struct key_file *file)
{
    k->pattern = pr_strdup(spec->pattern);
    k->selector = pr_strdup(spec->selector);
    k->key_file = pr_strdup(spec->key_file);
    if (spec->domain != NULL)
        k->domain = pr_strdup(spec->domain);
    else if (strcmp(spec->pattern, "*") != 0)
        k->domain = pr_strdup(spec->pattern[0] == '.' ? spec->pattern + 1 : spec->pattern);
    k->why = file->why;
    k->key = pr_dkim_key_ref(file->key);
    if (k->key != NULL && spec->typed && pr_dkim_key_algorithm(k->key) != spec->algorithm) {
        pr_dkim_key_free(k->key);
        k->key = NULL;
        k->why = "the key is of another algorithm than configured";
    }
}

struct dkim_ring *pr_dkim_ring_new(const struct dkim_ring_spec *specs, size_t n, const struct dkim_ring *before)
{
    struct dkim_ring *r = pr_new(struct dkim_ring);
    r->keys = pr_calloc(n + 1, sizeof *r->keys);
    r->n = n;
    pr_map_init(&r->by_pattern, 0);
    pr_map_init(&r->files, 0);
    /* Backwards, so that each chain has the order of the specs. */
    for (size_t i = n; i-- > 0;) {
        struct dkim_ring_key *k = &r->keys[i];
        load(k, &specs[i], file_of(r, before, specs[i].key_file));
        k->next = pr_map_put_str(&r->by_pattern, pr_slice_str(k->pattern), k);
    }
    return r;
}

void pr_dkim_ring_free(struct dkim_ring *r)
{
    if (r == NULL)
        return;
    for (size_t i = 0; i < r->n; i++) {
        struct dkim_ring_key *k = &r->keys[i];
        pr_free(k->pattern);
        pr_free(k->selector);
        pr_free(k->key_file);
        pr_free(k->domain);
        pr_dkim_key_free(k->key);
    }
    size_t it = 0;
    for (struct key_file *f; (f = pr_map_next(&r->files, &it, NULL)) != NULL;) {
        pr_dkim_key_free(f->key);
        pr_free(f);
    }
    pr_map_fini(&r->files);
    pr_map_fini(&r->by_pattern);
    pr_free(r->keys);
    pr_free(r);
}

size_t pr_dkim_ring_count(const struct dkim_ring *r) { return r->n; }

const struct dkim_ring_key *pr_dkim_ring_at(const struct dkim_ring *r, size_t i) { return &r->keys[i]; }

const struct dkim_ring_key *pr_dkim_ring_find(const struct dkim_ring *r, struct pr_slice domain)
{
    const struct dkim_ring_key *found = pr_map_get_str(&r->by_pattern, domain);
    for (size_t i = 0; found == NULL && i < domain.len; i++)
        if (domain.ptr[i] == '.')
            found = pr_map_get_str(&r->by_pattern, pr_slice_from(domain, i));
    return found != NULL ? found : pr_map_get_str(&r->by_pattern, PR_SLICE_LIT("*"));
}
