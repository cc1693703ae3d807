/* handlebars.h - the subset of Handlebars that SendGrid and Mailgun offer, with the results of handlebars.js. Pure.
 *
 * Owns: nothing; a template lives in the arena and borrows its source. Thread: any. Errors: struct hb_error. */
#ifndef PR_HANDLEBARS_HANDLEBARS_H
#define PR_HANDLEBARS_HANDLEBARS_H

#include <jansson.h>

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/err.h"

enum { HB_DEPTH_MAX = 32, HB_NODES_MAX = 20000, HB_STEPS_MAX = 200000 };

struct hb_error {
    char text[320];       /* begins with "line 3, column 7: " */
    struct pr_slice name; /* of the value that is missing or cannot be written; or empty */
};

struct hb_node;
struct hb_template {
    struct pr_slice source;
    struct hb_node *first;
    size_t n_texts; /* the pieces between its tags */
};

/* Begins the text with the line and column of `at`. */
void pr_handlebars_error(struct pr_slice source, const char *at, struct hb_error *ret, const char *fmt, ...)
    PR_PRINTF(4, 5);

/* PR_EPARSE. */
PR_MUST_USE int pr_handlebars_parse(struct pr_slice source, struct pr_arena *arena, struct hb_template *ret,
                                    struct hb_error *reterr);

enum hb_use {
    HB_PRINTED = 1,
    HB_TESTED = 2,
    HB_COMPARED = 4,
    HB_AS_NUMBER = 8,
    HB_AS_DATE = 16,
    HB_ENTERED = 32, /* as a list or an object: by #each, or by a path that goes on */
};

struct hb_name {
    struct pr_slice name;
    enum hb_use use;
    bool is_nested;        /* it is looked up in the value of #each or #with, and not among the template's values */
    struct pr_slice other; /* the text that it is compared with, if the template gives one */
    const char *at;        /* in the source */
};

/* Reports each use of a name, in all branches and in the order of the source. */
void pr_handlebars_names(const struct hb_template *t, void (*on_name)(void *data, const struct hb_name *name),
                         void *data);

/* The value {"@text": "12,500", "@value": 12500} is written and compared as its text. Conditions, comparisons of
 * numbers and formatDate read its value. It also equals the text "@compared", if it has one. */
#define HB_CELL_TEXT "@text"
#define HB_CELL_VALUE "@value"
#define HB_CELL_COMPARED "@compared"
/* As the syntax of a request. An ingress of 0.6.0 refuses it, and would otherwise take each such value for true. */
#define HB_SYNTAX_WITH_CELLS "handlebars+cells"

enum { HB_LAYERS = 2 };
struct hb_input {
    const json_t *values[HB_LAYERS]; /* objects or NULL; a name has the first value that is not null */
    bool html;                       /* {{name}} is escaped */
    bool allow_missing;              /* {{name}} without a value writes nothing; a condition may always lack one */
    bool as_mailgun;                 /* #each and #with see outer names, equality is textual, lists have no commas */
    size_t max_bytes;
    /* The caller may supply a value that is missing (ptr NULL: it has none either), replace a value that is about to be
     * written, and take the numbered pieces between the tags in place of `out`, which it may then empty. */
    struct pr_slice (*on_missing)(void *data, struct pr_slice name);
    struct pr_slice (*on_value)(void *data, struct pr_slice value);
    void (*on_text)(void *data, size_t index, struct pr_slice text);
    void *data;
};

/* Appends to `out`. PR_ENOTFOUND: a value is missing; PR_EINVAL: a helper cannot read it; PR_ETOOBIG: steps or output.
 */
PR_MUST_USE int pr_handlebars_render(const struct hb_template *t, const struct hb_input *in, struct pr_buf *out,
                                     struct hb_error *reterr);

#endif
