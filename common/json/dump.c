#include "common/json/dump.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/runs/runs.h"

struct dump {
    size_t flags;
    pr_tree_piece_fn each;
    void *data;
};

static void put(const struct dump *d, const char *text) { d->each(d->data, pr_slice_str(text)); }

static inline pr_octets needs_escape(pr_octets c) { return ((c >= 0) & (c < ' ')) | (c == '"') | (c == '\\'); }

static void dump_escape(const struct dump *d, char c)
{
    static const char letters[' '] = {['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};
    char text[8] = {'\\', c};
    if (c < ' ')
        text[1] = letters[(unsigned char)c];
    if (text[1] == '\0')
        (void)snprintf(text, sizeof text, "\\u%04X", (unsigned char)c);
    d->each(d->data, pr_slice(text, text[1] == 'u' ? 6 : 2));
}

static void dump_string(const struct dump *d, struct pr_slice s)
{
    put(d, "\"");
    while (s.len > 0) {
        size_t n = pr_run(s, SIZE_MAX, needs_escape);
        d->each(d->data, pr_slice_head(s, n));
        if (n < s.len)
            dump_escape(d, s.ptr[n++]);
        s = pr_slice_from(s, n);
    }
    put(d, "\"");
}

static void dump_value(const struct dump *d, json_t *value);

static int by_name(const void *a, const void *b) { return strcmp(*(const char *const *)a, *(const char *const *)b); }

// NOLINTNEXTLINE(misc-no-recursion): the reader limits the depth
static void dump_object(const struct dump *d, json_t *object)
{
    const char **keys = pr_calloc(json_object_size(object) + 1, sizeof *keys);
    size_t n = 0;
    for (void *it = json_object_iter(object); it != NULL; it = json_object_iter_next(object, it))
        keys[n++] = json_object_iter_key(it);
    if ((d->flags & JSON_SORT_KEYS) != 0)
        qsort(keys, n, sizeof *keys, by_name);
    put(d, "{");
    for (size_t i = 0; i < n; i++) {
        void *it = json_object_key_to_iter(keys[i]);
        put(d, i > 0 ? "," : "");
        dump_string(d, pr_slice(keys[i], json_object_iter_key_len(it)));
        put(d, ":");
        dump_value(d, json_object_iter_value(it));
    }
    put(d, "}");
    pr_free(keys);
}

// NOLINTNEXTLINE(misc-no-recursion): the reader limits the depth
static void dump_value(const struct dump *d, json_t *value)
{
    char number[64] = "";
    if (json_is_object(value)) {
        dump_object(d, value);
    } else if (json_is_array(value)) {
        put(d, "[");
        for (size_t i = 0; i < json_array_size(value); i++) {
            put(d, i > 0 ? "," : "");
            dump_value(d, json_array_get(value, i));
        }
        put(d, "]");
    } else if (json_is_string(value)) {
        dump_string(d, pr_slice(json_string_value(value), json_string_length(value)));
    } else if (json_is_integer(value)) {
        (void)snprintf(number, sizeof number, "%lld", json_integer_value(value));
        put(d, number);
    } else if (json_is_real(value)) {
        (void)json_dumpb(value, number, sizeof number - 1, d->flags | JSON_ENCODE_ANY);
        put(d, number);
    } else if (value != NULL) {
        put(d, json_is_null(value) ? "null" : json_is_true(value) ? "true" : "false");
    }
}

void pr_tree_dump_each(const json_t *value, size_t flags, pr_tree_piece_fn each, void *data)
{
    dump_value(&(struct dump){flags, each, data}, (json_t *)(uintptr_t)value);
}

static void append(void *out, struct pr_slice piece) { pr_buf_add(out, piece); }

void pr_tree_dump(const json_t *value, size_t flags, struct pr_buf *out)
{
    pr_tree_dump_each(value, flags, append, out);
}
