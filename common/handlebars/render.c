/* Walks a template with its values. The first error stays in the state, and ends every loop. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/handlebars/tree.h"

enum { BYTES_PER_STEP = 256 };

struct rendering {
    const struct hb_template *template;
    const struct hb_input *in;
    struct pr_buf *out;
    struct hb_error *error;
    struct pr_arena arena;
    size_t steps, bytes;
    int rc;
};

struct scope {
    struct hb_value of[HB_THIS + 1];
    const struct scope *outer;   /* where ../ leads */
    const struct scope *parent;  /* the same, but it skips no block */
    const struct hb_node *block; /* that has opened it */
};

static void fail(struct rendering *r, int rc, const struct hb_node *n, const char *problem)
{
    if (r->rc != 0)
        return;
    r->error->name = rc == PR_ETOOBIG ? PR_SLICE_LIT("") : n->text;
    pr_handlebars_error(r->template->source, n->text.ptr, r->error, "%.*s%s", HB_QUOTED(r->error->name), problem);
    r->rc = rc;
}

/* Counts a step that reads and writes so many bytes. False: the rendering has failed. */
static bool step(struct rendering *r, const struct hb_node *n, size_t read, size_t written)
{
    r->steps += 1 + read / BYTES_PER_STEP;
    r->bytes += written;
    if (r->steps > HB_STEPS_MAX)
        fail(r, PR_ETOOBIG, n, "the template takes too many steps; use shorter lists or fewer nested loops");
    if (r->bytes > r->in->max_bytes)
        fail(r, PR_ETOOBIG, n, "the result is too large");
    return r->rc == 0;
}

/* ---- values ---- */

static struct hb_value number(size_t n) { return (struct hb_value){HB_NUMBER, .number = (double)n}; }
static struct hb_value string(struct pr_slice text) { return (struct hb_value){HB_STRING, .text = text}; }
static struct hb_value boolean(bool b)
{
    return (struct hb_value){HB_BOOLEAN, b, .text = pr_slice_str(b ? "true" : "false")};
}

static struct hb_value value_of(json_t *j)
{
    json_t *meaning = json_object_get(j, HB_CELL_VALUE), *text = meaning != NULL ? json_object_get(j, HB_CELL_TEXT) : j;
    if (json_is_string(text))
        return (struct hb_value){HB_STRING, .text = {json_string_value(text), json_string_length(text)},
                                 .cell = meaning != NULL ? j : NULL};
    if (json_is_boolean(j))
        return boolean(json_is_true(j));
    if (json_is_number(j))
        return (struct hb_value){HB_NUMBER, json_number_value(j), .json = j};
    return (struct hb_value){json_is_array(j) ? HB_LIST : json_is_object(j) ? HB_OBJECT : HB_MISSING, .json = j};
}

static struct hb_value part_of(struct hb_value v, const char *part)
{
    json_t *j = v.cell != NULL ? json_object_get(v.cell, part) : NULL;
    return j != NULL ? value_of(j) : v;
}

static struct hb_value meaning_of(struct hb_value v) { return part_of(v, HB_CELL_VALUE); }
static bool is_empty(struct hb_value v) { return v.type == HB_MISSING || (v.type == HB_STRING && v.text.len == 0); }

/* JavaScript counts a string in units of UTF-16. */
static size_t length_of(struct hb_value v)
{
    size_t n = json_array_size(v.json);
    for (size_t i = 0; v.type == HB_STRING && i < v.text.len; i++)
        n += (unsigned char)v.text.ptr[i] >= 0xf0 ? 2 : (v.text.ptr[i] & 0xc0) != 0x80;
    return n;
}

static bool is_true(struct hb_value v)
{
    v = meaning_of(v);
    return v.type == HB_STRING ? v.text.len > 0 : v.type == HB_OBJECT || v.number != 0 || json_array_size(v.json) > 0;
}

/* A number gets the fewest digits that keep its value: 19.99, not 19.989999999999998. */
static struct pr_slice text_of(struct rendering *r, struct hb_value v)
{
    char text[40];
    if (v.type != HB_NUMBER || v.text.len > 0)
        return v.text;
    if (json_is_integer(v.json))
        return pr_arena_format(&r->arena, "%lld", (long long)json_integer_value(v.json));
    bool plain = v.number == 0 || (fabs(v.number) >= 1e-6 && fabs(v.number) < 1e21);
    int digits = 0;
    do
        (void)snprintf(text, sizeof text, plain ? "%.*f" : "%.*e", digits++, v.number + 0.0);
    while (strtod(text, NULL) != v.number);
    r->steps += (size_t)digits;
    return pr_arena_dup(&r->arena, pr_slice_str(text));
}

static struct hb_value member_of(const struct rendering *r, struct hb_value v, struct pr_slice name)
{
    uint32_t index;
    if ((v.type == HB_LIST || v.type == HB_STRING) && pr_slice_eq_str(name, "length"))
        return number(length_of(v));
    if (v.type == HB_LIST && pr_parse_u32(name, UINT32_MAX, &index) == 0)
        return value_of(json_array_get(v.json, index));
    struct hb_value found = value_of(json_object_getn(v.json, name.ptr, name.len));
    for (size_t i = 0; v.type == HB_OBJECT && v.json == NULL && found.type == HB_MISSING && i < HB_LAYERS; i++)
        found = value_of(json_object_getn(r->in->values[i], name.ptr, name.len));
    return found;
}

/* NULL: the path has too many ../ */
static const struct scope *scope_of(struct rendering *r, const struct hb_node *path, const struct scope *s)
{
    bool climbs = r->in->as_mailgun && path->block == NULL && path->origin == HB_THIS && path->args != NULL;
    while (path->block != NULL && s->block != path->block)
        s = s->parent;
    for (size_t i = 0; s != NULL && i < path->number; i++)
        s = s->outer;
    while (climbs && s != NULL && s->outer != NULL &&
           step(r, path, path->args->text.len + s->of[HB_THIS].text.len, 0) &&
           json_object_getn(s->of[HB_THIS].json, path->args->text.ptr, path->args->text.len) == NULL &&
           member_of(r, s->of[HB_THIS], path->args->text).type == HB_MISSING)
        s = s->outer;
    return s;
}

static struct hb_value follow(struct rendering *r, const struct hb_node *path, const struct scope *s)
{
    s = scope_of(r, path, s);
    struct hb_value v = s == NULL ? value_of(NULL) : s->of[path->origin];
    for (const struct hb_node *n = path->args; n != NULL && step(r, path, n->text.len + v.text.len, 0); n = n->next)
        v = member_of(r, v, n->text);
    if (v.type != HB_MISSING || r->in->on_missing == NULL || path->args == NULL || path->args->next != NULL)
        return v;
    struct pr_slice supplied = r->in->on_missing(r->in->data, path->args->text);
    return supplied.ptr == NULL ? v : string(supplied);
}

/* ---- helpers ---- */

static struct hb_value evaluate(struct rendering *r, const struct hb_node *n, const struct scope *s);

static struct hb_value call_helper(struct rendering *r, const struct hb_node *n, const struct scope *s)
{
    const struct pr_slice prefix = PR_SLICE_LIT("default=");
    struct hb_value v = evaluate(r, n->args, s);
    struct pr_slice second = text_of(r, evaluate(r, n->args->next, s));
    struct pr_buf date = {0};
    bool empty = is_empty(v);
    if (n->kind == HB_LENGTH)
        return number(length_of(v));
    if (n->kind == HB_INSERT)
        return empty ? string(pr_slice_from(second, pr_slice_starts(second, prefix) ? prefix.len : 0)) : v;
    if (empty)
        return v;
    r->steps += second.len;
    const char *needed =
        pr_handlebars_date(text_of(r, meaning_of(v)), second, text_of(r, evaluate(r, n->args->next->next, s)), &date);
    if (needed != NULL)
        fail(r, PR_EINVAL, n->args, pr_arena_printf(&r->arena, ": formatDate takes %s", needed));
    return string(pr_arena_take(&r->arena, &date));
}

static struct hb_value evaluate(struct rendering *r, const struct hb_node *n, const struct scope *s)
{
    if (n == NULL || r->rc != 0)
        return value_of(NULL);
    struct hb_value v = n->kind == HB_LITERAL ? n->literal
                        : n->kind == HB_PATH  ? follow(r, n, s)
                                              : call_helper(r, n, s);
    (void)step(r, n, v.text.len, 0);
    return v;
}

/* A spreadsheet has only strings, so "10" is greater than 9. */
static double number_of(struct hb_value v)
{
    v = meaning_of(v);
    return v.type == HB_NUMBER ? v.number : pr_handlebars_number(pr_slice_trim(v.text));
}

/* Its sign is that of a - b; NaN if one of them is not a number. A double loses the last digits of a long number. */
static double order_of(struct rendering *r, struct hb_value a, struct hb_value b)
{
    double x = number_of(a), y = number_of(b);
    if (x != y || fabs(x) < 0x1p53)
        return x - y;
    struct pr_slice left = text_of(r, meaning_of(a)), right = text_of(r, meaning_of(b));
    return x * (left.len != right.len ? (double)left.len - (double)right.len : pr_slice_cmp(left, right));
}

static struct hb_value number_argument(struct rendering *r, const struct hb_node *n, const struct scope *s)
{
    struct hb_value v = evaluate(r, n, s);
    if (isnan(number_of(v)) && v.type != HB_MISSING && !(r->in->allow_missing && is_empty(v)))
        fail(r, PR_EINVAL, n,
             is_empty(v) ? " is empty, so it cannot be compared with a number; put the comparison inside #if"
                         : " is not a number like 12500 or -3.5, so it cannot be compared with one");
    return v;
}

/* Two strings are compared as text. Beside a number or a boolean, a string is read as one: "5.0" equals 5. */
static bool are_equal(struct rendering *r, struct hb_value a, struct hb_value b)
{
    if (a.type >= HB_LIST || b.type >= HB_LIST)
        return false;
    if (r->in->as_mailgun)
        return pr_slice_eq(text_of(r, a), text_of(r, b));
    if (a.type == HB_BOOLEAN || b.type == HB_BOOLEAN)
        return pr_slice_ieq(text_of(r, meaning_of(a)), text_of(r, meaning_of(b)));
    if ((a.cell == NULL) != (b.cell == NULL) &&
        pr_slice_eq(text_of(r, part_of(a, HB_CELL_COMPARED)), text_of(r, part_of(b, HB_CELL_COMPARED))))
        return true;
    if (a.type == HB_NUMBER || b.type == HB_NUMBER)
        return order_of(r, a, b) == 0 || pr_slice_eq(text_of(r, a), text_of(r, b));
    return pr_slice_eq(a.text, b.text);
}

static bool holds(struct rendering *r, const struct hb_node *n, const struct scope *s)
{
    if (n->kind == HB_GREATER || n->kind == HB_LESS) {
        struct hb_value left = number_argument(r, n->args, s);
        double order = order_of(r, left, number_argument(r, n->args->next, s));
        return n->kind == HB_GREATER ? order > 0 : order < 0;
    }
    struct hb_value a = evaluate(r, n->args, s);
    if (n->kind == HB_IF || n->kind == HB_UNLESS)
        return is_true(a) == (n->kind == HB_IF);
    if (n->kind == HB_AND || n->kind == HB_OR) {
        for (const struct hb_node *arg = n->args->next; arg != NULL && is_true(a) == (n->kind == HB_AND);
             arg = arg->next)
            a = evaluate(r, arg, s);
        return is_true(a);
    }
    return are_equal(r, a, evaluate(r, n->args->next, s)) == (n->kind == HB_EQUALS);
}

/* ---- output ---- */

static void write_text(struct rendering *r, const struct hb_node *n, struct pr_slice text)
{
    static const char *const escapes[256] = {['&'] = "&amp;",   ['<'] = "&lt;",   ['>'] = "&gt;",  ['"'] = "&quot;",
                                             ['\''] = "&#x27;", ['`'] = "&#x60;", ['='] = "&#x3D;"};
    if (r->in->on_value != NULL)
        text = r->in->on_value(r->in->data, text);
    size_t start = r->out->len, copied = 0;
    for (size_t i = 0; r->in->html && !n->raw && i < text.len && r->out->len - start <= r->in->max_bytes; i++) {
        const char *escape = escapes[(unsigned char)text.ptr[i]];
        if (escape == NULL)
            continue;
        pr_buf_append(r->out, text.ptr + copied, i - copied);
        pr_buf_str(r->out, escape);
        copied = i + 1;
    }
    pr_buf_add(r->out, pr_slice_from(text, copied));
    (void)step(r, n, 0, r->out->len - start);
}

static void write_value(struct rendering *r, const struct hb_node *n, struct hb_value v)
{
    if (v.type == HB_MISSING && !r->in->allow_missing)
        fail(r, PR_ENOTFOUND, n->kind == HB_PATH ? n : n->args, " has no value");
    for (size_t i = 0; r->rc == 0 && i < (v.type == HB_LIST ? json_array_size(v.json) : 1); i++) {
        struct hb_value one = v.type == HB_LIST ? value_of(json_array_get(v.json, i)) : v;
        if (one.type >= HB_LIST)
            fail(r, PR_EINVAL, n, " is an object or a nested list; name one of its fields, or use #each");
        if (i > 0 && !r->in->as_mailgun)
            write_text(r, n, PR_SLICE_LIT(","));
        write_text(r, n, text_of(r, one));
    }
}

static void render_nodes(struct rendering *r, const struct hb_node *n, const struct scope *s);

/* ../ skips a block that has entered the object that it was in. */
static const struct scope *outer_of(const struct scope *s, struct hb_value entered)
{
    bool same = entered.type >= HB_LIST && entered.type == s->of[HB_THIS].type && entered.json == s->of[HB_THIS].json;
    return same ? s->outer : s;
}

static void render_each(struct rendering *r, const struct hb_node *n, const struct scope *s)
{
    struct hb_value v = evaluate(r, n->args, s);
    bool is_root = v.type == HB_OBJECT && v.json == NULL;
    json_t *all = is_root ? json_object() : json_incref(v.json);
    for (size_t i = HB_LAYERS; is_root && i-- > 0;)
        (void)json_object_update(all, (json_t *)(uintptr_t)r->in->values[i]);
    size_t count = json_array_size(all) + json_object_size(all);
    void *it = json_object_iter(all);
    for (size_t i = 0; i < count && r->rc == 0; i++, it = json_object_iter_next(all, it)) {
        struct hb_value key = it != NULL ? string(pr_slice_str(json_object_iter_key(it))) : number(i);
        struct hb_value item = value_of(it != NULL ? json_object_iter_value(it) : json_array_get(all, i));
        const struct scope inner = {{s->of[HB_AT_ROOT], number(i), key, boolean(i == 0), boolean(i + 1 == count), item},
                                    outer_of(s, item),
                                    s,
                                    n};
        if (step(r, n, key.text.len, 0))
            render_nodes(r, n->then, &inner);
    }
    if (count == 0)
        render_nodes(r, n->otherwise, s);
    json_decref(all);
}

static void render_with(struct rendering *r, const struct hb_node *n, const struct scope *s)
{
    struct scope inner = *s;
    struct hb_value v = inner.of[HB_THIS] = evaluate(r, n->args, s);
    bool enters = is_true(v) || v.type == HB_NUMBER;
    inner.parent = s;
    inner.block = n;
    inner.outer = outer_of(s, v);
    render_nodes(r, enters ? n->then : n->otherwise, enters ? &inner : s);
}

static void render_nodes(struct rendering *r, const struct hb_node *n, const struct scope *s)
{
    for (; n != NULL && step(r, n, 0, n->kind == HB_TEXT ? n->text.len : 0); n = n->next) {
        if (n->kind == HB_TEXT && r->in->on_text != NULL)
            r->in->on_text(r->in->data, n->number, n->text);
        else if (n->kind == HB_TEXT)
            pr_buf_add(r->out, n->text);
        else if (n->kind == HB_EACH)
            render_each(r, n, s);
        else if (n->kind == HB_WITH)
            render_with(r, n, s);
        else if (n->kind < HB_LENGTH)
            render_nodes(r, holds(r, n, s) ? n->then : n->otherwise, s);
        else
            write_value(r, n, evaluate(r, n, s));
    }
}

int pr_handlebars_render(const struct hb_template *t, const struct hb_input *in, struct pr_buf *out,
                         struct hb_error *reterr)
{
    const struct scope root = {.of = {[HB_AT_ROOT].type = HB_OBJECT, [HB_THIS].type = HB_OBJECT}};
    struct rendering r = {.template = t, .in = in, .out = out, .error = reterr};
    render_nodes(&r, t->first, &root);
    pr_arena_fini(&r.arena);
    return r.rc;
}
