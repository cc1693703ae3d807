/* source_text.c - text files and entries of the configuration. A sorted array points into the text itself, so a file of
 * a million lines takes little more memory than its size, and is freed with two calls. */
#include <stdlib.h>

#include "common/base/array.h"
#include "common/table/source.h"
#include "common/table/text.h"

struct entry {
    struct pr_slice key, value;
    unsigned line;
};

struct text_source {
    struct table_content content;
    struct entry *entries;
    size_t n, cap;
};

static int compare(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    int c = pr_slice_cmp(x->key, y->key);
    return c != 0 ? c : (x->line > y->line) - (x->line < y->line);
}

static void close_text(void *source)
{
    struct text_source *s = source;
    pr_free(s->entries);
    pr_table_content_fini(&s->content);
    pr_free(s);
}

static struct pr_slice folded(struct pr_arena *arena, struct pr_slice key)
{
    size_t i = 0;
    struct pr_buf room = {0};
    struct pr_slice other = pr_table_text_key(key, &room);
    key = other.ptr == key.ptr ? other : pr_arena_dup(arena, other);
    pr_buf_fini(&room);
    while (i < key.len && pr_lower(key.ptr[i]) == key.ptr[i])
        i++;
    if (i == key.len)
        return key;
    char *copy = pr_arena_alloc(arena, key.len);
    for (i = 0; i < key.len; i++)
        copy[i] = pr_lower(key.ptr[i]);
    return pr_slice(copy, key.len);
}

/* If a key occurs twice, the first one counts, as with postmap. */
static void read_entries(struct text_source *s)
{
    struct table_reader r;
    struct table_line l;
    size_t kept = 0;
    unsigned bare = 0, first_bare = 0;
    pr_table_reader_init(&r, &s->content);
    while (pr_table_reader_next(&r, true, &l)) {
        PR_ARRAY_GROW(s->entries, s->n, s->cap, 64);
        if (l.value.len == 0 && bare++ == 0)
            first_bare = l.line;
        s->entries[s->n++] = (struct entry){folded(&s->content.arena, l.key), l.value, l.line};
    }
    if (bare > 0)
        pr_table_warning(&s->content, first_bare,
                         PR_TABLE_NO_VALUE ", one of %u: this works only for lists of existing recipients", bare);
    if (s->n > 0)
        qsort(s->entries, s->n, sizeof *s->entries, compare);
    for (size_t i = 0; i < s->n; i++)
        if (kept > 0 && pr_slice_eq(s->entries[kept - 1].key, s->entries[i].key))
            pr_table_warning(&s->content, s->entries[i].line, "%.*s is already defined in line %u, which is used",
                             PR_SLICE_ARG(s->entries[i].key), s->entries[kept - 1].line);
        else
            s->entries[kept++] = s->entries[i];
    s->n = kept;
}

static int open_text(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    struct text_source *s = pr_new(struct text_source);
    int rc = pr_table_content_load(&s->content, conf, notes);
    if (rc != 0) {
        close_text(s);
        return rc;
    }
    read_entries(s);
    *ret = s;
    return 0;
}

static enum pr_table_status find_text(void *source, const struct table_ask *ask, struct pr_buf *scratch,
                                      struct pr_slice *ret_value)
{
    const struct text_source *s = source;
    size_t low = 0, high = s->n;
    (void)scratch;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        int c = pr_slice_cmp(ask->key, s->entries[mid].key);
        if (c == 0) {
            *ret_value = s->entries[mid].value;
            return PR_TABLE_FOUND;
        }
        if (c < 0)
            high = mid;
        else
            low = mid + 1;
    }
    return PR_TABLE_NOT_FOUND;
}

const struct table_ops pr_table_text_ops = {
    .on_loop = true, .folds = true, .open = open_text, .find = find_text, .close = close_text};

void pr_table_each(const struct pr_conf_table *conf, pr_table_entry_fn fn, void *data)
{
    struct pr_table_notes notes = {0};
    void *source = NULL;
    if ((conf->type == PR_TABLE_INLINE || conf->type == PR_TABLE_TEXT) && open_text(conf, &source, &notes) == 0) {
        const struct text_source *s = source;
        for (size_t i = 0; i < s->n; i++)
            fn(data, s->entries[i].line, s->entries[i].key, s->entries[i].value);
        close_text(source);
    }
    pr_table_notes_fini(&notes);
}
