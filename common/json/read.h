/* read.h - the one way to read JSON. yajl parses it, which is several times faster than jansson, into jansson's values.
 *
 * Texts, flags, results and errors are those of json_loadb. The caller owns the result. Thread: any. Errors: NULL;
 * reterr may be NULL. */
#ifndef PR_JSON_READ_H
#define PR_JSON_READ_H

#include <jansson.h>

#include "common/base/slice.h"

/* After a success, reterr->position is the number of octets that were read. */
json_t *pr_tree_read(struct pr_slice text, size_t flags, json_error_t *reterr);
/* For a peer's text, because "[]," takes fifty times its size when it is parsed. Objects and lists count as values. */
json_t *pr_tree_read_limited(struct pr_slice text, size_t flags, size_t values_max, json_error_t *reterr);
/* After a failure: did the text have more than values_max values? */
bool pr_tree_too_many(const json_error_t *error);

/* A long list of objects, of which the reader needs few members, or only passes them on. */
struct pr_tree_rows {
    const char *list;           /* a member of the outermost object */
    const char *const *members; /* those that each row gets, until NULL; may be NULL */
};
#define PR_TREE_MEMBERS(...) ((const char *const[]){__VA_ARGS__, NULL})
/* As pr_tree_parse, which it is if rows is NULL. */
json_t *pr_tree_read_rows(struct pr_slice text, const struct pr_tree_rows *rows);
/* The whole row as it was written; empty for any other value. */
struct pr_slice pr_tree_row_text(const json_t *row);

#endif
