/* diff.c - finds what a reload changes. Both configurations become flat lists of (path, text). Entries of a list of
 * maps are identified by the text that names them, so a new order is no change. Those that both have alike are left out. */
#include "common/base/array.h"
#include "common/base/json.h"
#include "common/base/map.h"
#include "common/conf/impl.h"
#include "common/conf/load.h"
#include "common/conf/schema/schema.h"
#include "common/conf/parse/value.h"
#include "common/conf/tools/entry_hash.h"

struct leaf {
    char *path, *text;
    const struct conf_item *item;
    bool secret, matched;
};

struct leaves {
    const struct pr_config *c, *other;
    struct leaf *items;
    size_t n, cap;
};

static const void *field_of(const void *base, size_t offset) { return (const char *)base + offset; }

static void leaves_fini(struct leaves *l)
{
    for (size_t i = 0; i < l->n; i++) {
        pr_free(l->items[i].path);
        pr_free(l->items[i].text);
    }
    pr_free(l->items);
}

static void add_leaf(struct leaves *l, const struct conf_item *item, const char *path, const char *text, bool secret)
{
    PR_ARRAY_GROW(l->items, l->n, l->cap, 128);
    l->items[l->n++] = (struct leaf){pr_strdup(path), pr_strdup(text), item, secret, false};
}

/* Compares secrets by their marks, because the text shown by another process contains only those. */
static void flatten_logins(const struct conf_item *item, const void *base, struct pr_buf *out)
{
    char *const *entries = *(char *const *const *)field_of(base, item->offset);
    size_t n = *(const size_t *)field_of(base, item->offset_n);
    for (size_t i = 0; i < n; i++) {
        pr_conf_secret_entry_text(entries[i], true, out);
        pr_buf_char(out, '\n');
    }
}

static void flatten_value(struct leaves *l, const struct conf_item *item, const char *path, const void *base, const void *element)
{
    struct pr_buf text = {0};
    bool any = true, secret = pr_conf_is_secret(l->c, item, element);
    if (secret && (item->flags & CONF_F_LIST)) {
        flatten_logins(item, base, &text);
        any = text.len > 0;
    } else if (item->flags & CONF_F_LIST) {
        any = *(char *const *)field_of(base, item->offset) != NULL;
        pr_buf_char(&text, '[');
        pr_conf_list_text(item, base, &text);
        pr_buf_char(&text, ']');
    } else if (item->type == CONF_SECRET) {
        /* Compare the value itself or its mark; never show it. */
        const char *value = *(char *const *)field_of(base, item->offset);
        any = value != NULL;
        pr_buf_str(&text, any ? value : "");
    } else {
        any = pr_conf_value_text(item, field_of(base, item->offset), &text) && !pr_conf_item_is_silent(item, pr_buf_slice(&text));
    }
    if (any)
        add_leaf(l, item, path, pr_buf_cstr(&text), secret);
    pr_buf_fini(&text);
}

static void flatten(struct leaves *l, const struct conf_item *parent, const char *prefix, const void *base, const void *element);

/* Where entries have no names, their position counts too. */
static uint64_t entry_hash(const struct conf_item *item, const void *base, size_t i, bool named)
{
    return pr_conf_entry_hash(item, *(char *const *)field_of(base, item->offset) + i * item->size) + (named ? 0 : i);
}

static void flatten_entries(struct leaves *l, const struct conf_item *item, const void *base)
{
    const char *array = *(char *const *)field_of(base, item->offset);
    size_t n = *(const size_t *)field_of(base, item->offset_n);
    bool named = false;
    struct pr_map others;
    pr_map_init(&others, 0);
    for (const struct conf_item *key = NULL; (key = pr_conf_next_child(&pr_conf_schema, item, key)) != NULL;)
        named = named || (key->flags & CONF_F_KEY);
    for (size_t i = 0; i < *(const size_t *)field_of(l->other, item->offset_n); i++)
        (void)pr_map_put(&others, entry_hash(item, l->other, i, named), l);
    for (size_t i = 0; i < n; i++) {
        if (pr_map_get(&others, entry_hash(item, base, i, named)) != NULL)
            continue;
        const void *element = array + i * item->size;
        struct pr_buf prefix = {0};
        pr_buf_printf(&prefix, "%s[", item->path);
        size_t start = prefix.len;
        for (const struct conf_item *key = NULL; (key = pr_conf_next_child(&pr_conf_schema, item, key)) != NULL;) {
            if (!(key->flags & CONF_F_KEY))
                continue;
            if (prefix.len > start)
                pr_buf_char(&prefix, ' ');
            (void)pr_conf_value_text(key, field_of(element, key->offset), &prefix);
        }
        if (prefix.len == start)
            pr_buf_u64(&prefix, i + 1); /* entries without a name are identified by their position */
        pr_buf_str(&prefix, "].");
        flatten(l, item, pr_buf_cstr(&prefix), element, element);
        pr_buf_fini(&prefix);
    }
    pr_map_fini(&others);
}

static void flatten(struct leaves *l, const struct conf_item *parent, const char *prefix, const void *base, const void *element)
{
    for (const struct conf_item *item = NULL; (item = pr_conf_next_child(&pr_conf_schema, parent, item)) != NULL;) {
        /* The path already contains the text that names an entry. */
        if (item->flags & CONF_F_KEY)
            continue;
        if (strcmp(item->path, "include") == 0) /* only what the files say can be a change */
            continue;
        struct pr_buf path = {0};
        pr_buf_printf(&path, "%s%s", prefix, pr_conf_item_key(item));
        if (item->type == CONF_SECTION) {
            pr_buf_char(&path, '.');
            flatten(l, item, pr_buf_cstr(&path), base, element);
        } else if (item->type == CONF_ENTRIES) {
            flatten_entries(l, item, base);
        } else {
            flatten_value(l, item, pr_buf_cstr(&path), base, element);
        }
        pr_buf_fini(&path);
    }
}

/* NULL: not set. If both configurations have the secret, it is shown as old and new. */
static char *shown(const struct leaf *l, const struct leaf *other, const char *secret)
{
    if (l == NULL)
        return NULL;
    if (!l->secret && (other == NULL || !other->secret))
        return pr_strdup(l->text);
    return pr_strdup(other == NULL ? "(secret)" : secret);
}

static void add_change(struct pr_conf_diff *d, const struct leaf *old, const struct leaf *new, bool other_kind)
{
    const struct leaf *any = old != NULL ? old : new;
    bool of_nodes = pr_slice_starts(pr_slice_str(any->path), PR_SLICE_LIT("cluster.nodes["));
    enum pr_conf_reload reload = other_kind && of_nodes ? PR_CONF_RESTART : any->item->reload;
    d->items[d->n++] = (struct pr_conf_change){pr_strdup(any->path), shown(old, new, "(secret)"), shown(new, old, "(changed)"),
                                                reload};
    if (reload == PR_CONF_RESTART)
        d->n_restart++;
}

struct pr_conf_diff *pr_config_diff(const struct pr_config *a, const struct pr_config *b)
{
    struct leaves old = {.c = a, .other = b}, new = {.c = b, .other = a};
    flatten(&old, NULL, "", a, NULL);
    flatten(&new, NULL, "", b, NULL);
    struct pr_conf_diff *d = pr_new(struct pr_conf_diff);
    d->items = pr_calloc(old.n + new.n + 1, sizeof *d->items);
    bool other_kind = pr_conf_cluster_needs_restart(a, b);
    struct pr_map by_path;
    pr_map_init(&by_path, 0);
    for (size_t i = 0; i < new.n; i++)
        pr_map_put_str(&by_path, pr_slice_str(new.items[i].path), &new.items[i]);
    for (size_t i = 0; i < old.n; i++) {
        struct leaf *match = pr_map_get_str(&by_path, pr_slice_str(old.items[i].path));
        if (match == NULL || strcmp(match->text, old.items[i].text) != 0)
            add_change(d, &old.items[i], match, other_kind);
        if (match != NULL)
            match->matched = true;
    }
    for (size_t i = 0; i < new.n; i++)
        if (!new.items[i].matched)
            add_change(d, NULL, &new.items[i], other_kind);
    pr_map_fini(&by_path);
    leaves_fini(&old);
    leaves_fini(&new);
    return d;
}

void pr_conf_diff_free(struct pr_conf_diff *d)
{
    if (d == NULL)
        return;
    for (size_t i = 0; i < d->n; i++) {
        pr_free(d->items[i].path);
        pr_free(d->items[i].old_value);
        pr_free(d->items[i].new_value);
    }
    pr_free(d->items);
    pr_free(d);
}

void pr_conf_change_json(const struct pr_conf_change *c, struct pr_buf *out)
{
    pr_json(out, J_OBJECT(NULL, J_STR("path", c->path), J_STR_OR_NULL("old", c->old_value), J_STR_OR_NULL("new", c->new_value),
                          J_STR("effect", c->reload == PR_CONF_RESTART ? "restart" : "reload")));
}
