/* tree.h - a parsed template, for the files of this folder. */
#ifndef PR_HANDLEBARS_TREE_H
#define PR_HANDLEBARS_TREE_H

#include "common/handlebars/handlebars.h"

enum hb_kind {
    HB_IF,
    HB_UNLESS,
    HB_EACH,
    HB_WITH,
    HB_EQUALS,
    HB_NOT_EQUALS,
    HB_GREATER,
    HB_LESS,
    HB_AND,
    HB_OR,
    HB_LENGTH, /* the first that is not a block */
    HB_INSERT,
    HB_DATE,
    HB_PATH,
    HB_LITERAL,
    HB_TEXT,
};

enum hb_origin { HB_AT_ROOT, HB_AT_INDEX, HB_AT_KEY, HB_AT_FIRST, HB_AT_LAST, HB_THIS };

struct hb_value {
    enum { HB_MISSING, HB_BOOLEAN, HB_NUMBER, HB_STRING, HB_LIST, HB_OBJECT } type;
    double number;        /* also of a boolean */
    struct pr_slice text; /* likewise */
    json_t *json;         /* NULL in the root, which has layers */
};

struct hb_node {
    enum hb_kind kind;
    struct pr_slice text;  /* a part of the source */
    struct hb_node *args;  /* of a helper; the segments of a path */
    enum hb_origin origin; /* of a path */
    size_t number;         /* of a text: its index; of a path: how often it has ../ */
    bool raw;
    struct hb_value literal;
    struct hb_node *then, *otherwise, *next;
};

void pr_handlebars_error(struct pr_slice source, const char *at, struct hb_error *ret, const char *fmt, ...)
    PR_PRINTF(4, 5);
#define HB_QUOTED(text) PR_SLICE_ARG(pr_utf8_head(text, 60))

/* NaN: it is not a decimal number. */
double pr_handlebars_number(struct pr_slice text);
/* False: the time or the offset cannot be read. */
bool pr_handlebars_date(struct hb_value time, struct pr_slice format, struct pr_slice offset, struct pr_buf *out);

#endif
