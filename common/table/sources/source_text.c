/* source_text.c - text files and entries of the configuration. The entries point into the text itself, so a file of a
 * million lines takes little more memory than its size. Threads that have read the same text share one source. */
#include "common/base/array.h"
#include "common/base/text.h"
#include "common/conf/shared.h"
#include "common/sys/clock.h"
#include "common/table/ask.h"
#include "common/table/source.h"
#include "common/table/text.h"

struct entry {
    struct pr_slice key, value;
    unsigned line;
};

struct text_source {
    struct table_content content;
    struct pr_table_notes notes;
    struct entry *entries; /* in the order of the text */
    size_t n, cap;
    uint32_t *slots; /* a hash index: the number of an entry, from 1; 0: free */
    size_t n_slots;
    uint64_t seed;
    struct pr_conf_shared *shared; /* names the newest source while that is open; NULL: it is not shared */
    unsigned refs;                 /* needs the lock of `shared` */
};

static void lock(struct pr_conf_shared *shared)
{
    if (shared != NULL)
        (void)pthread_mutex_lock(&shared->lock);
}

static void unlock(struct pr_conf_shared *shared)
{
    if (shared != NULL)
        (void)pthread_mutex_unlock(&shared->lock);
}

static void close_text(void *source)
{
    struct text_source *s = source;
    lock(s->shared);
    bool last = --s->refs == 0;
    if (last && s->shared != NULL && s->shared->object == s)
        s->shared->object = NULL;
    unlock(s->shared);
    if (!last)
        return;
    pr_free(s->entries);
    pr_free(s->slots);
    pr_table_notes_fini(&s->notes);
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

/* The slot of the key, or the free one that it would get. */
static uint32_t *slot_of(const struct text_source *s, struct pr_slice key)
{
    size_t i = pr_hash(key, s->seed) % s->n_slots;
    while (s->slots[i] != 0 && !pr_slice_eq(s->entries[s->slots[i] - 1].key, key))
        i = i + 1 == s->n_slots ? 0 : i + 1;
    return &s->slots[i];
}

/* If a key occurs twice, the first one counts, as with postmap. */
static void index_entries(struct text_source *s)
{
    uint32_t kept = 0;
    s->seed = pr_random_seed();
    s->n_slots = 3 * s->n + 1;
    s->slots = pr_calloc(s->n_slots, sizeof *s->slots);
    for (const struct entry *e = s->entries; e != NULL && e < s->entries + s->n; e++) {
        uint32_t *slot = slot_of(s, e->key);
        if (*slot != 0) {
            pr_table_warning(&s->content, e->line, "%.*s is already defined in line %u, which is used",
                             PR_SLICE_ARG(e->key), s->entries[*slot - 1].line);
        } else {
            s->entries[kept] = *e;
            *slot = ++kept;
        }
    }
    s->n = kept;
}

static void read_entries(struct text_source *s)
{
    struct table_reader r;
    struct table_line l;
    unsigned bare = 0, first_bare = 0;
    s->content.notes = &s->notes;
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
    index_entries(s);
}

/* The text is compared, because a file can change without a new size or time. */
static int open_text(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    struct table_content content;
    lock(conf->shared);
    struct text_source *s = conf->shared == NULL ? NULL : conf->shared->object;
    int rc = pr_table_content_load(&content, conf, notes);
    if (rc != 0 || (s != NULL && pr_slice_eq(pr_buf_slice(&s->content.text), pr_buf_slice(&content.text)))) {
        pr_table_content_fini(&content);
    } else {
        s = pr_new(struct text_source);
        *s = (struct text_source){.content = content, .shared = conf->shared};
        read_entries(s);
    }
    if (rc == 0) {
        s->refs++;
        if (conf->shared != NULL)
            conf->shared->object = s;
        *notes = (struct pr_table_notes){.wrong = s->notes.wrong, .warnings = s->notes.warnings};
        pr_buf_add(&notes->text, pr_buf_slice(&s->notes.text));
        *ret = s;
    }
    unlock(conf->shared);
    return rc;
}

static enum pr_table_status find_text(void *source, const struct table_ask *ask, struct pr_buf *scratch,
                                      struct pr_slice *ret_value)
{
    const struct text_source *s = source;
    uint32_t number = *slot_of(s, ask->key);
    (void)scratch;
    if (number == 0)
        return PR_TABLE_NOT_FOUND;
    *ret_value = s->entries[number - 1].value;
    return PR_TABLE_FOUND;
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

/* False only if the line cannot have the key: an ASCII line spells its key as it is looked up, except for case and quotes. */
static bool may_have(struct pr_slice line, struct pr_slice first_word)
{
    line = pr_text_trim(line);
    return pr_slice_istarts(line, first_word) || pr_slice_starts(line, PR_SLICE_LIT("\"")) || !pr_is_ascii(line);
}

enum pr_table_status pr_table_scan(const struct pr_conf_table *conf, struct pr_slice key, struct pr_buf *ret_value)
{
    struct pr_table_notes notes = {0};
    struct table_content content;
    struct table_reader r;
    struct table_line l;
    struct pr_slice line, rest;
    enum pr_table_status status = pr_table_content_load(&content, conf, &notes) == 0 ? PR_TABLE_NOT_FOUND : PR_TABLE_FAILED;
    bool possible = key.len > 0 && key.len <= PR_TABLE_KEY_MAX;
    pr_buf_clear(ret_value);
    pr_buf_add(ret_value, pr_buf_slice(&notes.text));
    key = folded(&content.arena, key);
    const struct pr_slice first_word = pr_slice_cut(key, ' ', &rest);
    pr_table_reader_init(&r, &content);
    for (rest = r.rest; possible && status == PR_TABLE_NOT_FOUND && pr_text_line(&rest, &line); r.rest = rest) {
        if (!may_have(line, first_word))
            continue;
        if (!pr_table_reader_next(&r, true, &l))
            break;
        rest = r.rest;
        if (pr_slice_eq(folded(&content.arena, l.key), key)) {
            pr_buf_add(ret_value, l.value);
            status = PR_TABLE_FOUND;
        }
    }
    pr_table_content_fini(&content);
    pr_table_notes_fini(&notes);
    return status;
}
