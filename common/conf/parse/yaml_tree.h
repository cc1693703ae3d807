/* yaml_tree.h - a YAML document as a tree of nodes with source marks; for common/conf and `postrider apply`.
 *
 * The accepted subset: one document of maps, lists and scalars. Refused, each with a hint: anchors, aliases, merge keys,
 * tags, keys that are not plain text, duplicate keys, control bytes, more than one document.
 *
 * Owns: nothing; nodes live in the arena given. Errors: all go to the report. */
#ifndef PR_CONF_YAML_TREE_H
#define PR_CONF_YAML_TREE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/arena.h"
#include "common/conf/parse/errors.h"

enum { CONF_FILE_MAX = 4 << 20, CONF_DEPTH_MAX = 32, CONF_NODES_MAX = 500000 };

enum conf_node_kind { CONF_NODE_SCALAR, CONF_NODE_LIST, CONF_NODE_MAP };

struct conf_node {
    enum conf_node_kind kind;
    struct conf_mark mark;
    struct pr_slice text; /* of a scalar, NUL-terminated behind its end */
    bool plain;           /* written without quotes */
    bool substituted;     /* holds the result of ${...} */
    bool failed;          /* an error was reported, or the value is lost; decoding skips it */
    const char *lost;     /* why a file or variable in the value cannot be read; whoever uses the node reports that */
    const char *contested; /* two files give this value: the message about that */
    const char *hint;     /* to `lost` */
    const char *from;     /* the file or variable that the value comes from; NULL: the configuration */
    bool by_variable;     /* `from` is a variable */
    const struct conf_source *files; /* all that the value names with ${file:...} */
    const char *written;  /* the text before the substitution */
    struct pr_slice key;  /* in a map */
    struct conf_mark key_mark;
    struct conf_node *first, *last, *next;
    size_t n; /* children */
};

/* The root, or NULL for an empty document or after an error. */
struct conf_node *pr_conf_node_parse(struct pr_slice text, struct pr_arena *arena, struct pr_conf_report *report);

/* Replaces ${env:NAME}, ${env:NAME:-default}, ${file:PATH} and $${ in all scalar values below the node. Relative paths
 * begin in dir. A value that cannot be read is lost (see conf_node), which is no error yet. */
void pr_conf_node_substitute(struct conf_node *root, const char *dir, struct pr_arena *arena,
                             struct pr_conf_report *report);

/* The path of a file that a value names; relative ones begin in dir, unless that is NULL. */
const char *pr_conf_path_in(const char *dir, struct pr_slice path, struct pr_arena *arena);
/* Reads a small text file (a secret, a substituted value) without the line breaks at its end into out. Regular files only. */
enum { CONF_VALUE_FILE_MAX = 64 << 10 };
#define CONF_VALUE_FILE_HINT "a readable text file of at most 64 KiB"
PR_MUST_USE int pr_conf_read_value_file(const char *dir, struct pr_slice path, struct pr_buf *out);

#endif
