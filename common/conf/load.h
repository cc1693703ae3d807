/* load.h - everything about the configuration that is shown to people: the errors of a load, the effective values as
 * YAML or JSON, the difference between two loads, the JSON Schema and the reference page. All except the errors are
 * made from the schema table.
 *
 * Owns: as each function says. Thread: one at a time per object; any thread may read a pr_config. */
#ifndef PR_CONF_LOAD_H
#define PR_CONF_LOAD_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/buf.h"
#include "common/base/slice.h"
#include "common/conf/config.h"

/* PR_CONF_FAULT: a daemon can work without the part, so this is a warning when it loads. A check of the file should
 * report it as an error (pr_conf_errors_raise). Messages never have this severity. */
enum pr_conf_severity { PR_CONF_ERROR, PR_CONF_WARNING, PR_CONF_FAULT, PR_CONF_UNSAID /* no message has it */ };

struct pr_conf_message {
    enum pr_conf_severity severity;
    bool fault;
    char *file;        /* as given to the load; NULL: the built-in defaults */
    unsigned line;     /* from 1; 0: the whole file */
    unsigned col;      /* from 1, in characters */
    char *message;     /* one line, no final dot */
    char *hint;        /* what to write instead; NULL */
    char *source_line; /* the line of the file, for the caret; NULL */
};

/* At most PR_CONF_MESSAGES_MAX are kept, in the order of the file; n_dropped counts the others. */
enum { PR_CONF_MESSAGES_MAX = 200 };

struct pr_conf_errors {
    struct pr_conf_message *items;
    size_t n;
    size_t n_errors, n_warnings; /* including dropped ones */
    size_t n_dropped;
    size_t n_faults; /* part of the warnings */
    char **files; /* other files that the load has read or looked for, so that they can be watched: values, keys for signatures, logins */
    size_t n_files;
};

void pr_conf_errors_free(struct pr_conf_errors *e);
/* Adds errors found in files that the configuration names. line: 0 for the whole file. */
void pr_conf_errors_add(struct pr_conf_errors *e, enum pr_conf_severity severity, const char *file, unsigned line,
                        struct pr_slice message);
/* Turns faults into errors. */
void pr_conf_errors_raise(struct pr_conf_errors *e);
/* As an object, without the line of the file. */
void pr_conf_message_json(const struct pr_conf_message *m, struct pr_buf *out);
/* Writes `file:line:col: error: message`, the source line, a caret under the column, and `hint: ...` for each message. */
void pr_conf_errors_render(const struct pr_conf_errors *e, struct pr_buf *out);

/* Like pr_config_load, from memory. name is used as the file name in messages, and relative ${file:...} begin in its
 * folder. */
PR_MUST_USE int pr_config_parse(struct pr_slice text, const char *name, struct pr_config **ret,
                                struct pr_conf_errors **reterr_errors);

enum pr_conf_show {
    PR_CONF_SHOW_NON_DEFAULT = 1, /* only values that the file sets and that differ from the default */
    PR_CONF_SHOW_JSON = 2,        /* else YAML */
    PR_CONF_SHOW_MARKS = 4,       /* only for pr_config_diff: shows a mark for each secret, which differs if the secrets do */
};
/* The effective configuration, with secrets hidden. The YAML can be loaded again and gives the same values, except for
 * secrets (and with tokens only if written with PR_CONF_SHOW_MARKS). */
void pr_config_show(const struct pr_config *c, unsigned flags, struct pr_buf *out);

/* Appends text, with each secret of the configuration replaced by (redacted). */
void pr_config_hide_secrets(const struct pr_config *c, struct pr_slice text, struct pr_buf *out);

/* True if every YAML parser reads the text without quotes as the same text. */
bool pr_conf_plain_is_safe(struct pr_slice s);

enum pr_conf_reload { PR_CONF_LIVE, PR_CONF_RESTART };

struct pr_conf_change {
    char *path;                 /* "queue.lifetime", "routes[example.com].via" */
    char *old_value, *new_value; /* NULL: not set */
    enum pr_conf_reload reload;
};
struct pr_conf_diff {
    struct pr_conf_change *items;
    size_t n;
    size_t n_restart; /* number of changes that take effect only after a restart */
};
/* The changes from a to b, in the order of the schema; the caller frees the result. */
struct pr_conf_diff *pr_config_diff(const struct pr_config *a, const struct pr_config *b);
void pr_conf_diff_free(struct pr_conf_diff *d);
/* As an object: path, old, new (null: not there), effect ("reload" or "restart"). */
void pr_conf_change_json(const struct pr_conf_change *c, struct pr_buf *out);

/* Changes or adds the setting in the text; comments and formatting stay. Commas separate the members of a list. Does
 * not check the value: parse the result. PR_EINVAL, with the reason: there is no such setting, or it cannot be changed
 * without losing something (entries of a list of maps, values over several lines, lists with comments). */
PR_MUST_USE int pr_config_edit(struct pr_slice text, const char *path, struct pr_slice value, struct pr_buf *out,
                               struct pr_buf *reterr);

/* Adds a member, which is YAML on one line, to a list like "delivery.credentials" or "pools[default].sources". Errors as above. */
PR_MUST_USE int pr_config_append(struct pr_slice text, struct pr_slice path, struct pr_slice member, struct pr_buf *out,
                                 struct pr_buf *reterr);

/* Removes the first member whose `key` has that value; with the key "", a plain one. Errors as above. */
PR_MUST_USE int pr_config_remove(struct pr_slice text, struct pr_slice path, const char *key, struct pr_slice value,
                                 struct pr_buf *out, struct pr_buf *reterr);

/* Appends "FILE:LINE" of an item; false: it has its default. element: the entry of a list of maps, or NULL. */
bool pr_config_where(const struct pr_config *c, const char *path, const void *element, struct pr_buf *out);
/* The same for a value of limits[], which may come from the entry "*". */
bool pr_config_limit_where(const struct pr_config *c, const struct pr_conf_limit *limit, const char *path, struct pr_buf *out);

/* Sets a number or rate of limits[], like "rate", from a text in the form of the file. PR_EPARSE, PR_EINVAL, with the
 * reason on one line. */
PR_MUST_USE int pr_config_limit_set(struct pr_conf_limit *l, const char *key, struct pr_slice value, struct pr_buf *reterr);
void pr_config_limit_text(const struct pr_conf_limit *l, const char *key, struct pr_buf *out);

/* JSON Schema, draft 2020-12. */
void pr_conf_json_schema(struct pr_buf *out);
/* The reference page, Markdown. */
void pr_conf_reference(struct pr_buf *out);
/* Explains a setting, found by its path or by the name of Postfix's parameter. False: unknown name. */
bool pr_conf_explain(struct pr_slice name, struct pr_buf *out);
/* Appends "Postfix's mynetworks is ingress.trusted_networks here", if there is such a setting. False: nothing was
 * appended. */
bool pr_conf_postfix_hint(struct pr_slice name, struct pr_buf *out);
/* Appends what to use instead of the parameter. False: unknown name. */
bool pr_conf_postfix_advice(struct pr_slice name, struct pr_buf *out);
/* The range of a number, size or duration; the latter in whole seconds. */
void pr_conf_range(const char *path, uint64_t *ret_min, uint64_t *ret_max);
/* Writes a Markdown table of Postfix's parameters and the corresponding settings. */
void pr_conf_postfix_names_print(struct pr_buf *out);

#endif
