#include "scheduler/api/merge/merge.h"

/* Returns a new reference. */
typedef json_t *(*combine_fn)(json_t *ours, json_t *theirs);

static json_t *sum(json_t *a, json_t *b)
{
    if (json_is_real(a) || json_is_real(b))
        return json_real(json_number_value(a) + json_number_value(b));
    return json_integer((json_int_t)((uint64_t)json_integer_value(a) + (uint64_t)json_integer_value(b)));
}

static json_t *most(json_t *a, json_t *b) { return json_incref(json_number_value(a) < json_number_value(b) ? b : a); }
static json_t *any(json_t *a, json_t *b) { return json_is_true(a) ? a : json_incref(b); }
static json_t *all(json_t *a, json_t *b) { return json_is_false(a) ? a : json_incref(b); }

static void combine(json_t *into, const json_t *part, const char *members, combine_fn fn)
{
    for (struct pr_slice rest = pr_slice_str(members); rest.len > 0;) {
        struct pr_slice key = pr_slice_cut(rest, ' ', &rest);
        json_t *ours = json_object_getn(into, key.ptr, key.len), *theirs = json_object_getn(part, key.ptr, key.len);
        if (ours != NULL && theirs != NULL)
            (void)json_object_setn_new(into, key.ptr, key.len, fn(ours, theirs));
    }
}

void sched_merge_take(json_t *into, const json_t *part, const char *members)
{
    for (struct pr_slice rest = pr_slice_str(members); rest.len > 0;) {
        struct pr_slice key = pr_slice_cut(rest, ' ', &rest);
        if (json_object_setn(into, key.ptr, key.len, json_object_getn(part, key.ptr, key.len)) != 0)
            (void)json_object_deln(into, key.ptr, key.len);
    }
}

static const char *key_of(const json_t *row, const char *members, struct pr_buf *text)
{
    json_t *key = json_object();
    sched_merge_take(key, row, members);
    pr_buf_clear(text);
    pr_tree_write(key, text);
    json_decref(key);
    return pr_buf_cstr(text);
}

static void join_by_key(const struct merge *m, json_t *ours, const json_t *theirs)
{
    struct pr_buf text = {0};
    json_t *index = json_object(), *row;
    size_t i;
    json_array_foreach (ours, i, row)
        (void)json_object_set(index, key_of(row, m->key, &text), row);
    json_array_foreach (theirs, i, row) {
        json_t *known = json_object_get(index, key_of(row, m->key, &text));
        if (known == NULL)
            (void)json_array_append(ours, row);
        else if (m->row != NULL)
            sched_merge_into(m->row, known, row);
    }
    json_decref(index);
    pr_buf_fini(&text);
}

void sched_merge_into(const struct merge *m, json_t *into, const json_t *part)
{
    if (m->more != NULL)
        m->more(into, part);
    combine(into, part, m->sum, sum);
    combine(into, part, m->most, most);
    combine(into, part, m->any, any);
    combine(into, part, m->all, all);
    if (m->key != NULL)
        join_by_key(m, json_object_get(into, m->rows), json_object_get(part, m->rows));
    else
        (void)json_array_extend(json_object_get(into, m->rows), json_object_get(part, m->rows));
    (void)json_object_update_missing(into, (json_t *)(uintptr_t)part);
}

void sched_merge_add(const struct merge *m, json_t **whole, const char *node, json_t *part)
{
    (void)json_object_del(part, "missing_shards");
    if (m->prepare != NULL)
        m->prepare(part);
    if (m->by_node) {
        pr_tree_put(part, "node", json_string(node));
        part = json_pack("[o]", part);
    }
    if (json_is_array(part))
        part = json_pack("{s:o}", m->rows, part);
    if (*whole == NULL)
        *whole = json_incref(part);
    else
        sched_merge_into(m, *whole, part);
    json_decref(part);
}

void sched_merge_finish(const struct merge *m, json_t *whole)
{
    json_t *rows = json_object_get(whole, m->rows);
    for (size_t i = 0; m->row != NULL && i < json_array_size(rows); i++)
        sched_merge_finish(m->row, json_array_get(rows, i));
    if (m->order != NULL)
        pr_tree_sort(rows, pr_tree_by_members, m->order);
    if (m->finish != NULL)
        m->finish(whole);
}
