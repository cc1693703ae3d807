/* Reads a complete message, with its envelope in the query. */
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/suggest.h"
#include "common/base/text.h"
#include "common/mail/mime/addrlist.h"
#include "common/mail/dot.h"
#include "common/mail/mime/header.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/mime.h"
#include "ingress/inject/inject_members.h"

/* Returns the only address of the From field, to check what the token may send as. Empty: no address, several, or one
 * that cannot be parsed. */
static struct pr_slice find_from(struct inject_request *r, struct pr_slice header)
{
    struct pr_buf address = {NULL, 0, 0}, name = {NULL, 0, 0};
    struct pr_slice found = pr_slice("", 0);
    size_t n = 0;
    for (size_t end; (end = pr_mail_field_len(header)) > 0;) {
        struct pr_slice list, field = pr_slice_head(header, end);
        bool from = pr_slice_ieq_str(pr_slice_trim(pr_slice_cut(field, ':', &list)), "from");
        for (int rc = 0; from && n < 2 && (rc = pr_mail_addrlist_next(&list, &address, &name)) != PR_ENOTFOUND;) {
            if (rc == 0 && pr_slice_find(pr_buf_slice(&address), '@') == SIZE_MAX)
                continue; /* Doe, John <john@example.com> */
            found = pr_arena_dup(&r->arena, pr_buf_slice(&address));
            n += rc == 0 ? 1 : 2;
        }
        header = pr_slice_from(header, end);
    }
    pr_buf_fini(&address);
    pr_buf_fini(&name);
    return n == 1 ? found : pr_slice("", 0);
}

/* An empty line ends an empty header. */
static bool begins_with_field(struct pr_slice text)
{
    struct pr_slice rest, line = pr_slice_cut(text, '\r', &rest), name = pr_slice_cut(line, ':', &rest);
    return line.len == 0 || (rest.ptr != NULL && pr_mail_field_name_valid(pr_slice_trim(name)) && line.ptr[0] > ' ');
}

static void begin_body(struct pr_buf *raw, size_t at)
{
    (void)pr_buf_reserve(raw, 2);
    memmove(raw->ptr + at + 2, raw->ptr + at, raw->len - at);
    memcpy(raw->ptr + at, "\r\n", 2);
    raw->len += 2;
}

static bool check_raw(struct inject_request *r)
{
    struct pr_mail_header_scan scan;
    pr_mail_header_scan_init(&scan);
    scan.marks = r->limits.mark_fields;
    scan.strict = true;
    pr_mail_header_scan(&scan, pr_buf_slice(&r->raw));
    if (scan.received > r->limits.hops_max)
        return ing_inject_fail(r, 422, "more than %u Received fields: a mail loop", r->limits.hops_max);
    if (!begins_with_field(pr_buf_slice(&r->raw)))
        return ing_inject_fail(r, 422, "the message does not begin with a header field");
    if (scan.junk) /* as in SMTP, a line that is no field begins the body */
        begin_body(&r->raw, scan.header_bytes);
    r->raw_seen = scan.seen;
    /* A missing From field will be made from the sender. */
    r->from = (scan.seen & MAIL_HEADER_FROM) == 0 ? r->sender : find_from(r, pr_slice_head(pr_buf_slice(&r->raw), scan.header_bytes));
    if ((scan.seen & MAIL_HEADER_BCC) != 0)
        r->raw.len = pr_mail_header_drop_bcc(r->raw.ptr, r->raw.len);
    if ((scan.seen & MAIL_HEADER_MARK) != 0)
        ing_inject_take_marks(r);
    return scan.done || ing_inject_fail(r, 422, "the header has no end: an empty line");
}

struct envelope {
    const char *from, *notify, *ret, *envid, *list, *metadata, *tags, *options, *envelope, *marks[MAIL_MARK_NR], *timing[INJECT_TIMING_NR];
    struct inject_names rcpts;
};

static bool read_rcpts(struct inject_request *r, const char *name, const char *value, struct envelope *e)
{
    if (ing_inject_read_list(r, name, pr_slice_str(value), &e->rcpts))
        return true;
    if (strchr(value, ' ') != NULL)
        pr_buf_str(&r->error, " (in a query + is a space: write %2B for it)");
    return false;
}

/* Clients send lists as to=a,b or as to=a&to=b. */
static bool read_param(struct inject_request *r, const struct inject_param *p, struct envelope *e)
{
    static const char *const names[] = {"to", "cc", "bcc", "from", "notify", "ret", "envid", "tenant", "class", "campaign", "pool", "list",
                                        "metadata", "tags", "envelope", "options", INJECT_TIMING_NAMES};
    const char **places[] = {&e->from, &e->notify, &e->ret, &e->envid, &e->marks[MAIL_MARK_TENANT], &e->marks[MAIL_MARK_CLASS],
                             &e->marks[MAIL_MARK_CAMPAIGN], &e->marks[MAIL_MARK_POOL], &e->list, &e->metadata, &e->tags, &e->envelope, &e->options};
    struct pr_suggest near;
    pr_suggest_init(&near, pr_slice_str(p->name));
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++) {
        pr_suggest_try(&near, names[i]);
        if (strcmp(p->name, names[i]) != 0)
            continue;
        if (i < 3)
            return read_rcpts(r, names[i], p->value, e);
        const char **at = i - 3 < PR_ARRAY_LEN(places) ? places[i - 3] : &e->timing[i - 3 - PR_ARRAY_LEN(places)];
        if (*at != NULL)
            return ing_inject_fail(r, 422, "%s appears twice in the query", p->name);
        *at = p->value;
        return true;
    }
    return ing_inject_fail(r, 422, "there is no query parameter \"%.80s\"%s%s%s", p->name, near.best != NULL ? ": did you mean \"" : "",
                       near.best != NULL ? near.best : "", near.best != NULL ? "\"?" : "");
}

static bool read_field_rcpts(struct inject_request *r, const char *name, struct pr_slice list, struct envelope *e)
{
    struct pr_buf address = {NULL, 0, 0}, shown = {NULL, 0, 0};
    int rc = 0;
    bool ok = !pr_mail_addrlist_is_ambiguous(list) || ing_inject_fail(r, 422, "%s: " MAIL_ADDRLIST_AMBIGUOUS, name);
    while (ok && (rc = pr_mail_addrlist_next(&list, &address, &shown)) == 0)
        ok = ing_inject_read_list(r, name, pr_buf_slice(&address), &e->rcpts);
    pr_buf_fini(&address);
    pr_buf_fini(&shown);
    return ok && (rc == PR_ENOTFOUND || ing_inject_fail(r, 422, "%s: a quote or bracket is not closed", name));
}

/* envelope=header: what the query lacks comes from the fields From, To, Cc and Bcc. */
static bool complete_envelope(struct inject_request *r, struct envelope *e)
{
    static const char *const names[] = {"To", "Cc", "Bcc"};
    struct pr_slice header = pr_buf_slice(&r->raw), list;
    if (!pr_slice_eq_str(pr_slice_str(e->envelope), "header"))
        return ing_inject_fail(r, 422, "envelope must be header, or be left out");
    if (e->from == NULL && (e->from = pr_arena_cstr(&r->arena, find_from(r, header)))[0] == '\0')
        return ing_inject_fail(r, 422, "the message needs a From field with one address");
    if (e->rcpts.n > 0)
        return true;
    for (size_t n; (n = pr_mail_field_len(header)) > 0; header = pr_slice_from(header, n)) {
        size_t i = pr_name_iindex(pr_slice_trim(pr_slice_cut(pr_slice_head(header, n), ':', &list)), names, PR_ARRAY_LEN(names));
        if (i < PR_ARRAY_LEN(names) && !read_field_rcpts(r, names[i], list, e))
            return false;
    }
    return e->rcpts.n > 0 || ing_inject_fail(r, 422, "the message has no address in To, Cc or Bcc");
}

static bool read_content(struct inject_request *r, struct pr_slice body)
{
    struct mail_crlf_encoder crlf;
    struct pr_buf room = {NULL, 0, 0};
    struct pr_slice text;
    struct pr_text_fault fault;
    bool ok = pr_text_open(body, &room, &text, &fault) == 0 || ing_inject_fail(r, 400, "%s", fault.text);
    if (ok) {
        pr_mail_crlf_encoder_init(&crlf);
        pr_mail_crlf_encode(&crlf, text, &r->raw);
        pr_mail_crlf_finish(&crlf, &r->raw);
    }
    pr_buf_fini(&room);
    return ok;
}

bool ing_inject_read_raw(struct inject_request *r, const struct inject_limits *limits, struct pr_slice body,
                     const struct inject_param *params, size_t n_params)
{
    struct envelope e = {.from = NULL};
    *r = (struct inject_request){.limits = *limits};
    for (size_t i = 0; i < n_params; i++)
        if (!read_param(r, &params[i], &e))
            return false;
    if (e.envelope == NULL && (e.from == NULL || e.rcpts.n == 0))
        return ing_inject_fail(r, 422, "the envelope is missing: ?from=a@example.com&to=b@example.com,c@example.com, or ?envelope=header");
    if (!read_content(r, body) || (e.envelope != NULL && !complete_envelope(r, &e)))
        return false;
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        if (!ing_inject_read_mark(r, (enum mail_mark)i, pr_slice_str(e.marks[i])))
            return false;
    if (!ing_inject_read_list_name(r, pr_slice_str(e.list)) || !ing_inject_read_sender(r, "from", pr_slice_str(e.from)))
        return false;
    r->messages = pr_arena_zalloc(&r->arena, sizeof *r->messages);
    r->n_messages = 1;
    ing_inject_make_rcpts(r, &e.rcpts, 1, &r->messages[0]);
    if (!ing_inject_read_reports(r, pr_slice_str(e.notify), pr_slice_str(e.ret), pr_slice_str(e.envid)))
        return false;
    struct pr_slice timing[INJECT_TIMING_NR];
    for (size_t i = 0; i < INJECT_TIMING_NR; i++)
        timing[i] = pr_slice_str(e.timing[i]);
    const struct mail_data_fields data = {.metadata = pr_slice_str(e.metadata), .tags = pr_slice_str(e.tags), .options = pr_slice_str(e.options)};
    if (!ing_inject_read_timing(r, timing) || !ing_inject_read_data_fields(r, &data))
        return false;
    return check_raw(r) && ing_inject_read_data_fields(r, &r->data_fields);
}
