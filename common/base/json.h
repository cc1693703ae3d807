/* json.h - writes JSON into a buffer as it goes, without building a tree:
 *
 *     pr_json(b, J_OPEN_OBJECT(NULL), J_STR("node", name), J_OPEN_ARRAY("shards"));
 *     for (unsigned i = 0; i < n; i++)
 *         pr_json(b, J_OBJECT(NULL, J_UINT("shard", i), J_BOOL("leader", leads[i])));
 *     pr_json(b, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
 *
 * Strings are escaped as by pr_buf_json. Keys are plain words of the program, and NULL outside objects; a key that
 * comes from data is written with J_KEY, which escapes it.
 * The buffer is the only state: a comma is written if its last byte ends a JSON value. So functions can add to each
 * other's objects, but other text before a document must end with a space or a line break.
 * Thread: one at a time. Errors: none. */
#ifndef PR_BASE_JSON_H
#define PR_BASE_JSON_H

#include "common/base/buf.h"

enum pr_json_type {
    PR_JSON_END, /* of a list of items */
    PR_JSON_NOTHING,
    PR_JSON_NULL,
    PR_JSON_BOOL,
    PR_JSON_UINT,
    PR_JSON_INT,
    PR_JSON_HEX,
    PR_JSON_TEXT,
    PR_JSON_TEXT_IF,
    PR_JSON_TEXT_OR_NULL,
    PR_JSON_RAW,
    PR_JSON_KEY,
    PR_JSON_OBJECT,
    PR_JSON_ARRAY,
    PR_JSON_CLOSE,
    PR_JSON_BREAK,
};

struct pr_json_item {
    enum pr_json_type type;
    struct pr_slice key;
    union {
        struct pr_slice text;
        uint64_t number;
        const struct pr_json_item *items;
    };
};

/* Functions, because gcc clears a whole list before it fills in compound literals. */
static inline struct pr_json_item pr_json_number(enum pr_json_type type, const char *key, uint64_t number)
{
    return (struct pr_json_item){type, pr_slice_str(key), .number = number};
}

static inline struct pr_json_item pr_json_text(enum pr_json_type type, const char *key, struct pr_slice text)
{
    return (struct pr_json_item){type, pr_slice_str(key), .text = text};
}

static inline struct pr_json_item pr_json_nested(enum pr_json_type type, const char *key,
                                                 const struct pr_json_item *items)
{
    return (struct pr_json_item){type, pr_slice_str(key), .items = items};
}

#define J_LIST(...) ((const struct pr_json_item[]){__VA_ARGS__ __VA_OPT__(, ) pr_json_number(PR_JSON_END, NULL, 0)})

#define J_NULL(k) pr_json_number(PR_JSON_NULL, k, 0)
#define J_BOOL(k, v) pr_json_number(PR_JSON_BOOL, k, (bool)(v))
#define J_UINT(k, v) pr_json_number(PR_JSON_UINT, k, (uint64_t)(v))
#define J_INT(k, v) pr_json_number(PR_JSON_INT, k, (uint64_t)(v))
/* A string of 16 hex digits: many readers cannot hold 64 bits in a number. */
#define J_HEX(k, v) pr_json_number(PR_JSON_HEX, k, (v))
#define J_SLICE(k, v) pr_json_text(PR_JSON_TEXT, k, (v))
/* Left out if it is empty. */
#define J_SLICE_IF(k, v) pr_json_text(PR_JSON_TEXT_IF, k, (v))
/* NULL gives "". */
#define J_STR(k, v) J_SLICE(k, pr_slice_str(v))
#define J_STR_OR_NULL(k, v) pr_json_text(PR_JSON_TEXT_OR_NULL, k, pr_slice_str(v))
/* A slice that is JSON already. */
#define J_RAW(k, v) pr_json_text(PR_JSON_RAW, k, (v))
/* A key alone; its value is whatever is written next, with the key NULL. */
#define J_KEY(slice) pr_json_text(PR_JSON_KEY, NULL, (slice))

#define J_OBJECT(k, ...) pr_json_nested(PR_JSON_OBJECT, k, J_LIST(__VA_ARGS__))
#define J_ARRAY(k, ...) pr_json_nested(PR_JSON_ARRAY, k, J_LIST(__VA_ARGS__))
#define J_OPEN_OBJECT(k) pr_json_nested(PR_JSON_OBJECT, k, NULL)
#define J_OPEN_ARRAY(k) pr_json_nested(PR_JSON_ARRAY, k, NULL)
#define J_CLOSE_OBJECT pr_json_number(PR_JSON_CLOSE, NULL, '}')
#define J_CLOSE_ARRAY pr_json_number(PR_JSON_CLOSE, NULL, ']')
/* The line break after a document, and one before the next member or element. */
#define J_END_LINE pr_json_number(PR_JSON_CLOSE, NULL, '\n')
#define J_BREAK pr_json_number(PR_JSON_BREAK, NULL, '\n')

/* The item is evaluated only if the condition holds. */
#define J_IF(condition, item) ((condition) ? (item) : pr_json_number(PR_JSON_NOTHING, NULL, 0))

/* The item, or null under its key. */
static inline struct pr_json_item pr_json_or_null(bool condition, struct pr_json_item item)
{
    item.type = condition ? item.type : PR_JSON_NULL;
    return item;
}
#define J_OR_NULL(condition, item) pr_json_or_null((condition), (item))

/* `spaced` puts a space after commas and colons, for people to read. */
void pr_json_write(struct pr_buf *b, bool spaced, const struct pr_json_item *items);
#define pr_json(b, ...) pr_json_write((b), false, J_LIST(__VA_ARGS__))
#define pr_json_spaced(b, ...) pr_json_write((b), true, J_LIST(__VA_ARGS__))

/* What is appended to b between these two calls becomes one string. */
size_t pr_json_begin_string(struct pr_buf *b, const char *key);
void pr_json_end_string(struct pr_buf *b, size_t begin);
void pr_json_printf(struct pr_buf *b, const char *key, const char *fmt, ...) PR_PRINTF(3, 4);

#endif
