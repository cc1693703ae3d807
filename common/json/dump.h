/* dump.h - writes parsed JSON without white space. The octets are those of json_dump_callback with JSON_COMPACT and
 * JSON_ENCODE_ANY, but long strings take a fraction of its time. The queue compares hashes of them across releases.
 *
 * Thread: any. Errors: none. */
#ifndef PR_JSON_DUMP_H
#define PR_JSON_DUMP_H

#include <jansson.h>

#include "common/base/buf.h"

/* A piece has whole characters. */
typedef void (*pr_tree_piece_fn)(void *data, struct pr_slice piece);
/* flags: JSON_SORT_KEYS and JSON_REAL_PRECISION. Nothing is written for NULL. */
void pr_tree_dump_each(const json_t *value, size_t flags, pr_tree_piece_fn each, void *data);
void pr_tree_dump(const json_t *value, size_t flags, struct pr_buf *out);

#endif
