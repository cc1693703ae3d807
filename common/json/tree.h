/* tree.h - reads, sorts and writes JSON that jansson has parsed.
 *
 * Thread: any. Errors: none; a member that is missing or has another type reads as "", 0 or false. */
#ifndef PR_JSON_TREE_H
#define PR_JSON_TREE_H

#include <jansson.h>

#include "common/base/buf.h"

const char *pr_tree_text(const json_t *o, const char *key);
json_int_t pr_tree_number(const json_t *o, const char *key);
bool pr_tree_flag(const json_t *o, const char *key);
/* Takes the reference. */
void pr_tree_put(json_t *o, const char *key, json_t *value);

/* Rows that compare equal keep their order. */
void pr_tree_sort(json_t *list, int (*compare)(const json_t *a, const json_t *b, const char *by), const char *by);
/* For pr_tree_sort: by numbers or texts. "day domain": by the first member, then the second. "-at_ms": descending. */
int pr_tree_by_members(const json_t *a, const json_t *b, const char *by);
/* Drops what is beyond `most`. */
void pr_tree_cut(json_t *list, size_t most);

/* NULL if it is not an object or an array. */
json_t *pr_tree_parse(struct pr_slice text);
/* Appends one line. */
void pr_tree_write(const json_t *value, struct pr_buf *out);

#endif
