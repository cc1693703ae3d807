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
    json_t *cell;         /* of a string: the object with its HB_CELL_VALUE, or NULL */
};

struct hb_node {
    enum hb_kind kind;
    struct pr_slice text;  /* a part of the source */
    struct hb_node *args;  /* of a helper; the segments of a path */
    enum hb_origin origin; /* of a path */
    size_t number;         /* of a text: its index; of a path: how often it has ../ */
    bool raw;
    const struct hb_node *block; /* of a path: the one whose parameter it begins with, or NULL */
    struct pr_slice params[2];   /* of a block: as |item key| */
    struct hb_value literal;
    struct hb_node *then, *otherwise, *next;
};

#define HB_QUOTED(text) PR_SLICE_ARG(pr_utf8_head(text, 60))

/* NaN: it is not a decimal number. */
double pr_handlebars_number(struct pr_slice text);
/* Returns NULL, or what the helper needs in place of the argument that it cannot read. */
const char *pr_handlebars_date(struct pr_slice time, struct pr_slice format, struct pr_slice offset,
                               struct pr_buf *out);

#endif
