#include "ingress/inject/inject_lines.h"

#include "common/base/alloc.h"
#include "common/base/text.h"
#include "common/json/read.h"
#include "ingress/inject/inject_members.h"

/* Parsed values take many times the memory of their text, so both are limited. */
enum { BATCH_BYTES = 256 << 10, LINE_VALUES_MAX = 10000 };

void ing_inject_lines_init(struct inject_lines *l, struct inject_request *r, const struct inject_limits *limits,
                           size_t head_max)
{
    *r = (struct inject_request){.limits = *limits, .streamed = true};
    *l = (struct inject_lines){.request = r, .head_max = head_max, .batch = json_array()};
}

void ing_inject_lines_fini(struct inject_lines *l)
{
    ing_inject_request_fini(l->request);
    json_decref(l->batch);
    pr_arena_fini(&l->head);
    pr_buf_fini(&l->begun);
}

void ing_inject_lines_clear(struct inject_lines *l)
{
    struct inject_request *r = l->request;
    (void)json_array_clear(l->batch);
    pr_arena_fini(&r->arena);
    r->messages = pr_arena_zalloc(&r->arena, INJECT_BATCH * sizeof *r->messages);
    r->n_messages = r->n_rcpts = l->batch_bytes = 0;
}

void ing_inject_lines_skip_head(struct inject_lines *l)
{
    l->head_bytes = 1;
    l->head = l->request->arena;
    pr_arena_init(&l->request->arena);
    ing_inject_lines_clear(l);
}

static size_t line_max(const struct inject_lines *l) { return l->head_bytes == 0 ? l->head_max : INJECT_LINE_MAX; }

/* NULL: the request has the error. */
static json_t *parse(const struct inject_lines *l, struct pr_slice text)
{
    json_error_t error;
    size_t flags = JSON_REJECT_DUPLICATES | JSON_DECODE_ANY;
    json_t *value = l->too_long ? NULL : pr_tree_read_limited(text, flags, LINE_VALUES_MAX, &error);
    if (value != NULL)
        return value;
    if (l->too_long && l->head_bytes == 0)
        (void)ing_inject_fail(l->request, 413, "the message is larger than %llu octets",
                              (unsigned long long)l->request->limits.message_size_max);
    else if (l->too_long)
        (void)ing_inject_fail(l->request, 413, "the line is longer than %zu octets", line_max(l));
    else if (pr_tree_too_many(&error))
        (void)ing_inject_fail(l->request, 413, "the line has more than %d values", LINE_VALUES_MAX);
    else
        (void)ing_inject_fail(l->request, 400, "column %d: %s; each line must be one JSON value in UTF-8", error.column,
                              error.text);
    return NULL;
}

static bool read_message(struct inject_lines *l, struct pr_slice text)
{
    struct inject_request *r = l->request;
    if (pr_slice_find(pr_slice_head(text, 4), '\0') != SIZE_MAX)
        return ing_inject_fail(r, 400, "the text is UTF-16 or UTF-32: save it as UTF-8");
    r->root = parse(l, text);
    if (r->root == NULL)
        return false;
    return json_is_object(r->root) ? ing_inject_read_root(r)
                                   : ing_inject_fail(r, 400, "the first line is the message, a JSON object");
}

static enum inject_step read_head(struct inject_lines *l, struct pr_slice text)
{
    struct inject_request *r = l->request;
    if (!read_message(l, text)) {
        struct pr_slice why = pr_arena_dup(&r->arena, pr_buf_slice(&r->error));
        (void)ing_inject_fail(r, r->status, "line %zu: %.*s", l->line, PR_SLICE_ARG(why));
        return INJECT_FAILED;
    }
    l->head_bytes = text.len;
    l->head = r->arena;
    pr_arena_init(&r->arena);
    pr_buf_fini(&l->begun);
    ing_inject_lines_clear(l);
    return INJECT_HEAD;
}

static enum inject_step read_recipient(struct inject_lines *l, struct pr_slice text)
{
    struct inject_request *r = l->request;
    size_t i = r->n_messages++;
    json_t *entry = parse(l, text);
    r->messages[i].line = l->line;
    if (entry == NULL) {
        ing_inject_blame(r, &r->messages[i]);
    } else {
        (void)json_array_append_new(l->batch, entry);
        (void)ing_inject_read_recipient(r, entry, i);
        l->batch_bytes += text.len;
    }
    return r->n_messages == INJECT_BATCH || l->batch_bytes >= BATCH_BYTES ? INJECT_FULL : INJECT_MORE;
}

static enum inject_step end_line(struct inject_lines *l)
{
    struct pr_slice text = pr_text_trim(pr_buf_slice(&l->begun));
    enum inject_step step = INJECT_MORE;
    l->line++;
    if (pr_slice_iends(text, PR_SLICE_LIT(","))) /* a line that was cut from a JSON list */
        text.len--;
    if (text.len > 0 || l->too_long)
        step = l->head_bytes == 0 ? read_head(l, text) : read_recipient(l, text);
    l->too_long = false;
    pr_buf_clear(&l->begun);
    return step;
}

enum inject_step ing_inject_lines_read(struct inject_lines *l, struct pr_slice *piece)
{
    enum inject_step step = INJECT_MORE;
    while (step == INJECT_MORE && piece->len > 0) {
        struct pr_slice rest = *piece, line;
        size_t n = pr_text_line(&rest, &line) ? line.len : 0;
        bool ends = n < piece->len, half = l->after_cr && piece->ptr[0] == '\n';
        size_t room = line_max(l) - l->begun.len;
        pr_buf_add(&l->begun, pr_slice_head(*piece, PR_MIN(n, room)));
        l->too_long |= n > room;
        l->after_cr = ends && piece->ptr[n] == '\r';
        *piece = pr_slice_from(*piece, n + ends);
        if (ends && !half)
            step = end_line(l);
    }
    return step;
}
