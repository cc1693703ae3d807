#include "common/conf/receiving/virtual.h"

#include <errno.h>

#include "common/base/array.h"
#include "common/base/text.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"
#include "common/sys/file.h"

struct pr_virtual {
    atomic_uint refs;
    struct pr_arena arena;
    struct pr_map seen; /* name -> its text in the arena */
    char **names;
    size_t n, cap;
};

bool pr_conf_owns(const struct pr_config *c, struct pr_slice domain)
{
    return pr_conf_domain_listed(domain, c->ingress.own_domains, c->ingress.n_own_domains);
}

static struct pr_virtual *new_list(void)
{
    struct pr_virtual *v = pr_new(struct pr_virtual);
    atomic_init(&v->refs, 1);
    pr_map_init(&v->seen, 0);
    return v;
}

struct pr_virtual *pr_virtual_ref(struct pr_virtual *v)
{
    if (v != NULL)
        (void)atomic_fetch_add_explicit(&v->refs, 1, memory_order_relaxed);
    return v;
}

void pr_virtual_unref(struct pr_virtual *v)
{
    if (v == NULL || atomic_fetch_sub_explicit(&v->refs, 1, memory_order_acq_rel) != 1)
        return;
    pr_map_fini(&v->seen);
    pr_arena_fini(&v->arena);
    pr_free(v->names);
    pr_free(v);
}

bool pr_virtual_has(const struct pr_virtual *v, struct pr_slice domain)
{
    return pr_map_get_str(&v->seen, domain) != NULL;
}

char *const *pr_virtual_list(const struct pr_virtual *v, size_t *ret_n)
{
    *ret_n = v->n;
    return v->names;
}

/* ---- reading ---- */

static void add_domain(struct pr_virtual *v, struct pr_slice domain)
{
    PR_ARRAY_GROW(v->names, v->n, v->cap, 16);
    v->names[v->n] = pr_arena_cstr(&v->arena, domain);
    (void)pr_map_put_str(&v->seen, domain, v->names[v->n++]);
}

/* The colon is that of `name: value`. */
static bool ends_key(char c) { return pr_is_blank(c) || c == ':' || c == '"'; }

/* Takes a line `shop.example  anything`, whose key is a domain. */
static void take_line(const struct pr_config *c, struct pr_virtual *v, struct pr_slice line)
{
    size_t n = 0;
    if (line.len == 0 || line.ptr[0] == ' ' || line.ptr[0] == '\t' || line.ptr[0] == '#')
        return;
    line = pr_text_trim(line);
    line = pr_slice_from(line, line.len > 0 && line.ptr[0] == '"');
    for (; n < line.len && !ends_key(line.ptr[n]); n++)
        if (line.ptr[n] == '@')
            return;
    struct pr_slice key = pr_text_trim(pr_slice_head(line, n));
    if (pr_slice_find(key, '.') == SIZE_MAX)
        return;
    struct pr_buf b = {0};
    pr_mail_domain_normalize(key, &b);
    struct pr_slice domain = pr_buf_slice(&b);
    if (pr_conf_host_valid(domain) && !pr_conf_owns(c, domain) && !pr_virtual_has(v, domain))
        add_domain(v, domain);
    pr_buf_fini(&b);
}

static int take_table(const struct pr_config *c, struct pr_virtual *v, const struct pr_conf_table *t)
{
    struct pr_buf text = {0};
    struct pr_text_fault fault;
    struct pr_slice rest, line;
    for (size_t i = 0; t->type == PR_TABLE_INLINE && i < t->n_entries; i++)
        take_line(c, v, pr_slice_str(t->entries[i]));
    if (t->type != PR_TABLE_TEXT || t->file == NULL)
        return 0;
    int err = pr_file_read_text(t->file, PR_VIRTUAL_FILE_MAX, &text, &fault);
    if (err == 0)
        for (rest = pr_buf_slice(&text); pr_text_line(&rest, &line);)
            take_line(c, v, line);
    pr_buf_fini(&text);
    return err == 0 ? 0 : PR_EIO;
}

static bool counts(const struct pr_config *c)
{
    return pr_conf_origin_find(&conf_impl(c)->origins, pr_conf_schema_find(&pr_conf_schema, "rewrite.virtual_domains"), NULL) == NULL;
}

/* The next table of rewrite.virtual_aliases; *at begins with 0. NULL: the end. */
static const struct pr_conf_table *next_table(const struct pr_config *c, size_t *at)
{
    while (*at < c->rewrite.maps[MAIL_MAP_VIRTUAL_ALIASES].n) {
        const char *name = c->rewrite.maps[MAIL_MAP_VIRTUAL_ALIASES].tables[(*at)++];
        for (size_t i = 0; i < c->n_tables; i++)
            if (c->tables[i].name != NULL && strcmp(c->tables[i].name, name) == 0)
                return &c->tables[i];
    }
    return NULL;
}

void pr_virtual_files(const struct pr_config *c, void (*fn)(void *data, const char *file), void *data)
{
    const struct pr_conf_table *t;
    for (size_t at = 0; counts(c) && (t = next_table(c, &at)) != NULL;)
        if (t->type == PR_TABLE_TEXT && t->file != NULL)
            fn(data, t->file);
}

int pr_virtual_read(const struct pr_config *c, struct pr_virtual **ret)
{
    const struct pr_conf_table *t;
    int rc = 0;
    *ret = NULL;
    if (!counts(c))
        return 0;
    struct pr_virtual *v = new_list();
    for (size_t at = 0; rc == 0 && (t = next_table(c, &at)) != NULL;)
        rc = take_table(c, v, t);
    if (rc == 0)
        *ret = pr_virtual_ref(v);
    pr_virtual_unref(v);
    return rc;
}

void pr_conf_tables_derive(struct pr_config *c, struct pr_conf_report *report)
{
    struct pr_virtual *v = new_list();
    const struct pr_conf_table *t;
    for (size_t at = 0; counts(c) && (t = next_table(c, &at)) != NULL;) {
        size_t before = v->n;
        (void)!take_table(c, v, t); /* pr_conf_tables_check reports a file that cannot be read */
        if (report != NULL && t->file != NULL && v->n > before)
            pr_conf_report_file(report, NULL, pr_slice_str(t->file)); /* a new domain in the file changes the configuration */
    }
    if (v->n > 0) {
        struct pr_arena *arena = &conf_impl(c)->arena;
        c->rewrite.virtual_domains = pr_arena_alloc(arena, v->n * sizeof *v->names);
        for (size_t i = 0; i < v->n; i++)
            c->rewrite.virtual_domains[i] = pr_arena_cstr(arena, pr_slice_str(v->names[i]));
        c->rewrite.n_virtual_domains = v->n;
    }
    pr_virtual_unref(v);
}

void pr_virtual_complete(struct pr_config *c)
{
    pr_conf_tables_derive(c, NULL);
    for (size_t i = 0; counts(c) && i < c->rewrite.n_virtual_domains; i++)
        (void)pr_map_put_str(&conf_impl(c)->roles, pr_slice_str(c->rewrite.virtual_domains[i]),
                             (void *)(uintptr_t)MAIL_DOMAIN_VIRTUAL);
}
