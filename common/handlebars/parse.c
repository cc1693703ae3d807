/* Reads a template by recursive descent. Whatever is outside the subset is an error. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/handlebars/tree.h"

static const struct helper {
    const char *name;
    enum hb_kind kind;
    size_t args_min, args_max;
} helpers[] = {
    {"if", HB_IF, 1, 1},         {"unless", HB_UNLESS, 1, 1},        {"each", HB_EACH, 1, 1},
    {"with", HB_WITH, 1, 1},     {"equals", HB_EQUALS, 2, 2},        {"equal", HB_EQUALS, 2, 2},
    {"and", HB_AND, 2, 100},     {"notEquals", HB_NOT_EQUALS, 2, 2}, {"or", HB_OR, 2, 100},
    {"lessThan", HB_LESS, 2, 2}, {"greaterThan", HB_GREATER, 2, 2},  {"length", HB_LENGTH, 1, 1},
    {"insert", HB_INSERT, 1, 2}, {"formatDate", HB_DATE, 2, 3},
};

struct open_block {
    const struct hb_node *node;
    const struct open_block *outer;
};

struct parser {
    struct hb_template *made;
    struct pr_arena *arena;
    struct hb_error *error;
    struct pr_slice rest;
    size_t n_nodes;
    const struct open_block *open; /* those whose parameters are visible */
};

struct tag {
    enum { TAG_END, TAG_VALUE, TAG_COMMENT, TAG_OPEN, TAG_ELSE, TAG_CLOSE } kind;
    const char *at;
    struct pr_slice name;        /* of a block */
    struct hb_node *node, *text; /* the text before it */
    bool begins_line, strips_before, strips_after;
};

void pr_handlebars_error(struct pr_slice source, const char *at, struct hb_error *ret, const char *fmt, ...)
{
    size_t line = 1, column = 1;
    va_list ap;
    for (const char *c = source.ptr; c < at; c++) {
        line += *c == '\n';
        column = *c == '\n' ? 1 : column + ((*c & 0xc0) != 0x80);
    }
    size_t n = (size_t)snprintf(ret->text, sizeof ret->text, "line %zu, column %zu: ", line, column);
    va_start(ap, fmt);
    (void)vsnprintf(ret->text + n, sizeof ret->text - n, fmt, ap);
    va_end(ap);
}
#define FAIL(p, at, ...) (pr_handlebars_error((p)->made->source, at, (p)->error, __VA_ARGS__), PR_EPARSE)

double pr_handlebars_number(struct pr_slice text)
{
    char digits[40] = "";
    struct pr_slice fraction, whole = pr_slice_cut(text, '.', &fraction);
    if (!pr_is_number(pr_slice_from(whole, pr_slice_starts(whole, PR_SLICE_LIT("-")))) ||
        (fraction.ptr != NULL && !pr_is_number(fraction)) || text.len >= sizeof digits)
        return NAN;
    return strtod(memcpy(digits, text.ptr, text.len), NULL);
}

/* ---- characters ---- */

static bool is_name_char(char c)
{
    return pr_is_alnum(c) || (c & 0x80) != 0 || (c != '\0' && strchr("_-$:?", c) != NULL);
}

static bool next_is(const struct parser *p, const char *chars)
{
    return p->rest.len > 0 && p->rest.ptr[0] != '\0' && strchr(chars, p->rest.ptr[0]) != NULL;
}

static bool take(struct parser *p, const char *text)
{
    bool found = pr_slice_starts(p->rest, pr_slice_str(text));
    p->rest = pr_slice_from(p->rest, found ? strlen(text) : 0);
    return found;
}

static struct pr_slice since(const struct parser *p, const char *at)
{
    return pr_slice(at, (size_t)(p->rest.ptr - at));
}

/* A no-break space counts as a space, as it does in JavaScript. */
static struct pr_slice take_while(struct parser *p, bool (*fits)(char c))
{
    const struct pr_slice no_break = PR_SLICE_LIT("\xc2\xa0");
    const char *at = p->rest.ptr;
    while (p->rest.len > 0 && (pr_slice_starts(p->rest, no_break) ? fits(' ') : fits(p->rest.ptr[0])))
        p->rest = pr_slice_from(p->rest, pr_slice_starts(p->rest, no_break) ? no_break.len : 1);
    return since(p, at);
}

static bool take_word(struct parser *p, const char *word)
{
    struct parser ahead = *p;
    return pr_slice_eq_str(take_while(&ahead, is_name_char), word) && take(p, word);
}

static void drop_end(struct pr_slice *text, bool (*fits)(char c))
{
    while (text->len > 0 && fits(text->ptr[text->len - 1]))
        text->len--;
}

/* ---- expressions ---- */

static int new_node(struct parser *p, enum hb_kind kind, unsigned depth, struct hb_node **ret)
{
    *ret = pr_arena_alloc(p->arena, sizeof **ret);
    **ret = (struct hb_node){.kind = kind, .text = pr_slice_head(p->rest, 0), .origin = HB_THIS};
    if (depth > HB_DEPTH_MAX)
        return FAIL(p, p->rest.ptr, "blocks, `else if` and parentheses are nested more than %d deep", HB_DEPTH_MAX);
    return ++p->n_nodes <= HB_NODES_MAX ? 0 : FAIL(p, p->rest.ptr, "the template has too many tags");
}

/* Reads a string, or a name in square brackets. */
static int parse_quoted(struct parser *p, char close, struct pr_slice *ret)
{
    const char *at = p->rest.ptr;
    struct pr_buf text = {0};
    size_t i = 1;
    for (; i < p->rest.len && at[i] != close; i++) {
        i += at[i] == '\\' && i + 1 < p->rest.len && at[i + 1] == close;
        pr_buf_char(&text, at[i]);
    }
    *ret = pr_arena_take(p->arena, &text);
    if (i == p->rest.len)
        return FAIL(p, at, "this %c is not closed", at[0]);
    p->rest = pr_slice_from(p->rest, i + 1);
    return 0;
}

/* Word processors and HTML editors change what is typed into a tag. */
static int refuse_edited(struct parser *p)
{
    static const char *const quotes[] = {"“", "”", "„", "‘", "’", "‚", "«", "»", "‹", "›"};
    for (size_t i = 0; i < PR_ARRAY_LEN(quotes); i++)
        if (pr_slice_starts(p->rest, pr_slice_str(quotes[i])))
            return FAIL(p, p->rest.ptr, "%s is a typographic quote; write a straight one, \"", quotes[i]);
    if (next_is(p, "<&"))
        return FAIL(p, p->rest.ptr, "there is HTML inside this tag; retype the tag in the source, without formatting");
    return 0;
}

static int parse_path(struct parser *p, struct hb_node *n)
{
    static const char *const origins[HB_THIS] = {"root", "index", "key", "first", "last"};
    bool more = true;
    PR_TRY(refuse_edited(p));
    while (take(p, "../"))
        n->number++;
    if (n->number == 0 && take(p, "@")) {
        n->origin = (enum hb_origin)pr_name_index(take_while(p, is_name_char), origins, HB_THIS);
        if (n->origin == HB_THIS)
            return FAIL(p, n->text.ptr, "expected @root, @index, @key, @first or @last");
    }
    if (n->origin != HB_THIS || take_word(p, "this") || take(p, "."))
        more = take(p, ".") || take(p, "/");
    for (struct hb_node **next = &n->args; more; next = &(*next)->next) {
        PR_TRY(new_node(p, HB_TEXT, 0, next));
        if (next_is(p, "["))
            PR_TRY(parse_quoted(p, ']', &(*next)->text));
        else
            (*next)->text = take_while(p, is_name_char);
        if ((*next)->text.len == 0)
            return FAIL(p, p->rest.ptr, "expected a name; write \\{{ for braces that are text");
        more = take(p, ".") || take(p, "/");
    }
    return 0;
}

/* A block's parameter hides a value of the same name, but not this.name or ../name. */
static void find_parameter(const struct parser *p, struct hb_node *path)
{
    struct parser own = {.rest = path->text};
    if (path->args == NULL || next_is(&own, ".@") || take_word(&own, "this"))
        return;
    for (const struct open_block *b = p->open; b != NULL && path->block == NULL; b = b->outer) {
        bool is_item = pr_slice_eq(b->node->params[0], path->args->text);
        if (is_item || pr_slice_eq(b->node->params[1], path->args->text)) {
            path->block = b->node;
            path->origin = is_item ? HB_THIS : HB_AT_KEY;
            path->args = path->args->next;
        }
    }
}

static bool take_as(struct parser *p)
{
    struct parser ahead = *p;
    bool found = take(&ahead, "as") && take_while(&ahead, pr_is_space).len > 0 && take(&ahead, "|");
    p->rest = found ? ahead.rest : p->rest;
    return found;
}

static int parse_parameters(struct parser *p, enum hb_kind kind, struct hb_node *n)
{
    size_t most = kind == HB_EACH ? 2 : kind == HB_WITH;
    for (size_t i = 0; i < most; i++) {
        (void)take_while(p, pr_is_space);
        n->params[i] = take_while(p, is_name_char);
    }
    (void)take_while(p, pr_is_space);
    if (n->params[0].len == 0 || !take(p, "|"))
        return FAIL(p, p->rest.ptr, "write {{#each items as |item index|}} or {{#with user as |name|}}");
    (void)take_while(p, pr_is_space);
    return 0;
}

static int parse_call(struct parser *p, bool block, unsigned depth, struct hb_node **ret);

static int parse_argument(struct parser *p, unsigned depth, struct hb_node **ret)
{
    if (take(p, "(")) {
        PR_TRY(parse_call(p, false, depth + 1, ret));
        return take(p, ")") ? 0 : FAIL(p, p->rest.ptr, "expected )");
    }
    PR_TRY(new_node(p, HB_LITERAL, depth, ret));
    struct hb_node *n = *ret;
    if (next_is(p, "\"'")) {
        n->literal.type = HB_STRING;
        PR_TRY(parse_quoted(p, p->rest.ptr[0], &n->literal.text));
        n->text = since(p, n->text.ptr);
        return 0;
    }
    PR_TRY(parse_path(p, n));
    n->text = since(p, n->text.ptr);
    if (pr_has_word(PR_SLICE_LIT("true false"), n->text))
        n->literal = (struct hb_value){HB_BOOLEAN, .number = n->text.ptr[0] == 't', .text = n->text};
    else if (!isnan(pr_handlebars_number(n->text)))
        n->literal = (struct hb_value){HB_NUMBER, .number = pr_handlebars_number(n->text), .text = n->text};
    else if (!pr_has_word(PR_SLICE_LIT("null undefined"), n->text))
        n->kind = HB_PATH;
    find_parameter(p, n);
    return 0;
}

/* Reads a helper with its arguments, or only a path. */
static int parse_call(struct parser *p, bool block, unsigned depth, struct hb_node **ret)
{
    const struct helper *h = helpers, *end = helpers + PR_ARRAY_LEN(helpers);
    size_t n_args = 0;
    (void)take_while(p, pr_is_space);
    PR_TRY(new_node(p, HB_PATH, depth, ret));
    struct hb_node *n = *ret;
    PR_TRY(parse_path(p, n));
    n->text = since(p, n->text.ptr);
    while (h < end && !pr_slice_eq_str(n->text, h->name))
        h++;
    for (struct hb_node **next = &n->args; take_while(p, pr_is_space).len > 0 && !next_is(p, "~})"); n_args++) {
        if (h < end && take_as(p)) {
            PR_TRY(parse_parameters(p, h->kind, n));
            break;
        }
        PR_TRY(parse_argument(p, depth, next));
        next = &(*next)->next;
    }
    PR_TRY(refuse_edited(p));
    if (n_args == 0 && !block) {
        find_parameter(p, n);
        return 0;
    }
    if (h == end)
        return FAIL(p, n->text.ptr, "there is no helper \"%.*s\"; %s", HB_QUOTED(n->text),
                    block ? "use #if, #unless, #each or #with" : "write a name with spaces as {{[first name]}}");
    if (block != (h->kind < HB_LENGTH))
        return FAIL(p, n->text.ptr, "write this as {{%s%s ...}}", block ? "" : "#", h->name);
    if (n_args < h->args_min || n_args > h->args_max)
        return FAIL(p, n->text.ptr, "%s has too %s arguments", h->name, n_args < h->args_min ? "few" : "many");
    n->kind = h->kind;
    return 0;
}

/* ---- tags ---- */

static int parse_comment(struct parser *p, struct tag *t)
{
    bool dashes = pr_slice_starts(p->rest, PR_SLICE_LIT("--"));
    for (t->kind = TAG_COMMENT; p->rest.len > 0; p->rest = pr_slice_from(p->rest, 1)) {
        t->strips_after = take(p, dashes ? "--~}}" : "~}}");
        if (t->strips_after || take(p, dashes ? "--}}" : "}}"))
            return 0;
    }
    return FAIL(p, t->at, "this comment is not closed");
}

static int parse_tag(struct parser *p, unsigned depth, struct tag *t)
{
    t->strips_before = take(p, "~");
    if (take(p, "!"))
        return parse_comment(p, t);
    if (next_is(p, ">^*&"))
        return FAIL(p, t->at, "{{%c is not supported", p->rest.ptr[0]);
    t->kind = take(p, "#") ? TAG_OPEN : take(p, "/") ? TAG_CLOSE : TAG_VALUE;
    bool raw = t->kind == TAG_VALUE && take(p, "{");
    (void)take_while(p, pr_is_space);
    if (t->kind == TAG_CLOSE)
        t->name = take_while(p, is_name_char);
    else if (t->kind == TAG_VALUE && !raw && take_word(p, "else"))
        t->kind = TAG_ELSE;
    if (t->kind == TAG_ELSE && p->open != NULL)
        p->open = p->open->outer; /* the condition of `else if` is outside the branch */
    (void)take_while(p, pr_is_space);
    if (t->kind != TAG_CLOSE && !(t->kind == TAG_ELSE && next_is(p, "~}"))) {
        PR_TRY(parse_call(p, t->kind != TAG_VALUE, depth, &t->node));
        t->node->raw = raw;
    }
    t->strips_after = take(p, raw ? "}~}}" : "~}}");
    if (!t->strips_after && !take(p, raw ? "}}}" : "}}"))
        return FAIL(p, p->rest.ptr, "expected %s", raw ? "}}}" : "}}");
    return raw || t->strips_after || !next_is(p, "}")
               ? 0
               : FAIL(p, t->at, "this tag opens with two braces and closes with three");
}

/* ~ removes the white space beside a tag, and a block tag or comment that is alone on its line removes the line. */
static void strip_around(struct parser *p, const struct tag *t, bool keeps_indent)
{
    struct parser ahead = *p;
    (void)take_while(&ahead, pr_is_blank);
    if (t->kind != TAG_VALUE && t->begins_line && (ahead.rest.len == 0 || take(&ahead, "\n") || take(&ahead, "\r\n"))) {
        p->rest = ahead.rest;
        if (!keeps_indent)
            drop_end(&t->text->text, pr_is_blank);
    }
    if (t->strips_before)
        drop_end(&t->text->text, pr_is_space);
    if (t->strips_after)
        (void)take_while(p, pr_is_space);
}

/* Reads up to the next tag, and moves *next to the end of the list. \{{ is text; \\{{ is a backslash and a tag. */
static int parse_text(struct parser *p, unsigned depth, struct hb_node ***next, struct tag *ret)
{
    for (size_t skip = 0;; skip = 2) {
        PR_TRY(new_node(p, HB_TEXT, depth, *next));
        struct hb_node *n = **next;
        size_t at = pr_slice_find_slice(pr_slice_from(p->rest, skip), PR_SLICE_LIT("{{"));
        n->text = at == SIZE_MAX ? p->rest : pr_slice_head(p->rest, skip + at);
        n->number = p->made->n_texts++;
        *next = &n->next;
        p->rest = pr_slice_from(p->rest, n->text.len);
        struct pr_slice before = since(p, p->made->source.ptr);
        drop_end(&before, pr_is_blank);
        *ret = (struct tag){
            .at = p->rest.ptr, .text = n, .begins_line = before.len == 0 || before.ptr[before.len - 1] == '\n'};
        bool backslash = at != SIZE_MAX && pr_slice_iends(n->text, PR_SLICE_LIT("\\"));
        n->text.len -= backslash;
        if (!backslash || pr_slice_iends(n->text, PR_SLICE_LIT("\\")))
            return 0;
    }
}

static int parse_block(struct parser *p, const struct tag *open, unsigned depth);

/* Reads up to {{else}}, a closing tag or the end, which *ret then is. */
static int parse_sequence(struct parser *p, unsigned depth, struct hb_node **next, struct tag *ret)
{
    for (;;) {
        PR_TRY(parse_text(p, depth, &next, ret));
        if (take(p, "{{"))
            PR_TRY(parse_tag(p, depth, ret));
        if (ret->kind == TAG_END || ret->kind == TAG_ELSE || ret->kind == TAG_CLOSE)
            return 0;
        strip_around(p, ret, false);
        if (ret->node == NULL)
            continue;
        *next = ret->node;
        next = &ret->node->next;
        if (ret->kind == TAG_OPEN)
            PR_TRY(parse_block(p, ret, depth + 1));
    }
}

static int parse_branch(struct parser *p, unsigned depth, struct hb_node *block, struct tag *ret)
{
    const struct open_block inner = {block, p->open};
    p->open = &inner;
    int rc = parse_sequence(p, depth, &block->then, ret);
    p->open = inner.outer;
    return rc;
}

static int parse_block(struct parser *p, const struct tag *open, unsigned depth)
{
    struct pr_slice name = open->node->text;
    struct tag t, after_chained = {0};
    PR_TRY(parse_branch(p, depth, open->node, &t));
    for (struct hb_node *n = open->node; n != NULL && t.kind == TAG_ELSE;) {
        struct hb_node *chained = n->otherwise = t.node;
        strip_around(p, &t, false);
        depth += chained != NULL;
        PR_TRY(chained != NULL ? parse_branch(p, depth, chained, &t) : parse_sequence(p, depth, &n->otherwise, &t));
        if (chained != NULL && n == open->node)
            after_chained = t;
        n = chained;
    }
    if (t.kind == TAG_END)
        return FAIL(p, open->at, "this block lacks its {{/%.*s}}", PR_SLICE_ARG(name));
    if (t.kind != TAG_CLOSE || !pr_slice_eq(t.name, name))
        return FAIL(p, t.at, "expected {{/%.*s}}", PR_SLICE_ARG(name));
    /* handlebars.js judges the closing tag of a chain by the end of its second branch, and keeps the indentation. */
    if (after_chained.at != NULL)
        t.begins_line = after_chained.begins_line;
    strip_around(p, &t, after_chained.at != NULL);
    return 0;
}

int pr_handlebars_parse(struct pr_slice source, struct pr_arena *arena, struct hb_template *ret,
                        struct hb_error *reterr)
{
    *ret = (struct hb_template){.source = source.len == 0 ? PR_SLICE_LIT("") : source};
    struct parser p = {.made = ret, .arena = arena, .error = reterr, .rest = ret->source};
    struct tag t;
    reterr->name = PR_SLICE_LIT("");
    PR_TRY(parse_sequence(&p, 0, &ret->first, &t));
    return t.kind == TAG_END ? 0 : FAIL(&p, t.at, "no block is open here");
}
