#include "common/json/tree.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/controls/controls.h"
#include "common/json/dump.h"
#include "common/json/read.h"

const char *pr_tree_text(const json_t *o, const char *key)
{
    const char *s = json_string_value(json_object_get(o, key));
    return s == NULL ? "" : s;
}

json_int_t pr_tree_number(const json_t *o, const char *key) { return json_integer_value(json_object_get(o, key)); }

bool pr_tree_flag(const json_t *o, const char *key) { return json_is_true(json_object_get(o, key)); }

void pr_tree_put(json_t *o, const char *key, json_t *value) { (void)json_object_set_new(o, key, value); }

struct sorting {
    const json_t *list;
    int (*compare)(const json_t *a, const json_t *b, const char *by);
    const char *by;
};

static int by_index(const void *a, const void *b, void *data)
{
    const struct sorting *s = data;
    size_t i = *(const size_t *)a, k = *(const size_t *)b;
    int order = s->compare(json_array_get(s->list, i), json_array_get(s->list, k), s->by);
    return order != 0 ? order : (i > k) - (i < k);
}

void pr_tree_sort(json_t *list, int (*compare)(const json_t *a, const json_t *b, const char *by), const char *by)
{
    size_t n = json_array_size(list), sorted = 1;
    while (sorted < n && compare(json_array_get(list, sorted - 1), json_array_get(list, sorted), by) <= 0)
        sorted++;
    if (sorted >= n)
        return;
    size_t *order = pr_calloc(n, sizeof *order);
    json_t *before = json_copy(list);
    for (size_t i = 0; i < n; i++)
        order[i] = i;
    qsort_r(order, n, sizeof *order, by_index, &(struct sorting){before, compare, by});
    for (size_t i = 0; i < n; i++)
        (void)json_array_set(list, i, json_array_get(before, order[i]));
    json_decref(before);
    pr_free(order);
}

int pr_tree_by_members(const json_t *a, const json_t *b, const char *by)
{
    int order = 0;
    for (struct pr_slice rest = pr_slice_str(by); order == 0 && rest.len > 0;) {
        bool down = rest.ptr[0] == '-';
        struct pr_slice key = pr_slice_from(pr_slice_cut(rest, ' ', &rest), down);
        const json_t *x = json_object_getn(down ? b : a, key.ptr, key.len),
                     *y = json_object_getn(down ? a : b, key.ptr, key.len);
        double m = json_number_value(x), n = json_number_value(y);
        order = m != n ? (m > n) - (m < n)
                       : strcmp(json_is_string(x) ? json_string_value(x) : "",
                                json_is_string(y) ? json_string_value(y) : "");
    }
    return order;
}

void pr_tree_cut(json_t *list, size_t most)
{
    while (json_array_size(list) > most)
        (void)json_array_remove(list, json_array_size(list) - 1);
}

json_t *pr_tree_parse(struct pr_slice text) { return pr_tree_read(text, JSON_ALLOW_NUL, NULL); }

static void on_piece(void *out, struct pr_slice piece) { pr_controls_replace(piece, PR_CONTROLS_JSON, out); }

void pr_tree_write(const json_t *value, struct pr_buf *out)
{
    pr_tree_dump_each(value, 0, on_piece, out);
    pr_buf_char(out, '\n');
}
