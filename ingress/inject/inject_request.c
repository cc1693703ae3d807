/* Reads a request in JSON. Small functions read the members and know the path for error texts. A line of text never
 * holds a control character, so no value can end its header field. */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/suggest.h"
#include "common/base/text.h"
#include "common/base/base64.h"
#include "common/json/dump.h"
#include "common/json/read.h"
#include "common/mail/mime/mime.h"
#include "common/mail/text.h"
#include "ingress/inject/inject_members.h"

enum { ATTACHMENTS_MAX = 100, CONTENT_ID_MAX = 128, VALUES_MAX = 1000,
       VALUES_PER_RECIPIENT = 200,
       RCPTS_PER_ENTRY = 4 /* on average */ };

bool ing_inject_fail(struct inject_request *r, unsigned status, const char *fmt, ...)
{
    va_list ap;
    r->status = status;
    pr_buf_clear(&r->error);
    va_start(ap, fmt);
    pr_buf_vprintf(&r->error, fmt, ap);
    va_end(ap);
    return false;
}

/* ---- members ---- */

const json_t *ing_inject_member(const json_t *o, const char *key)
{
    const json_t *v = json_object_get(o, key);
    return json_is_null(v) ? NULL : v;
}

bool ing_inject_known(struct inject_request *r, const char *where, const json_t *o, const char *const *names, size_t n)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)o, key, value) {
        struct pr_suggest near;
        (void)value;
        if (pr_name_index(pr_slice_str(key), names, n) < n)
            continue;
        pr_suggest_init(&near, pr_slice_str(key));
        for (size_t i = 0; i < n; i++)
            pr_suggest_try(&near, names[i]);
        r->wrong_member = pr_slice_str(key);
        return ing_inject_fail(r, 422, "%s%sunknown field \"%.80s\"%s%s%s", where, where[0] != '\0' ? ": " : "", key,
                               near.best != NULL ? ": did you mean \"" : "", near.best != NULL ? near.best : "",
                               near.best != NULL ? "\"?" : "");
    }
    return true;
}

static bool get_text(struct inject_request *r, const json_t *o, const char *key, struct pr_slice *ret)
{
    const json_t *v = ing_inject_member(o, key);
    if (v == NULL)
        return true;
    if (!json_is_string(v))
        return ing_inject_fail(r, 422, "%s is not a string", key);
    *ret = inject_text_of(v);
    if (pr_slice_starts(*ret, PR_SLICE_LIT("\xef\xbb\xbf"))) /* the text comes from a file with a byte-order mark */
        *ret = pr_slice_from(*ret, 3);
    return true;
}

bool ing_inject_get_line(struct inject_request *r, const json_t *o, const char *key, struct pr_slice *ret)
{
    if (!get_text(r, o, key, ret))
        return false;
    if (ret->len > INJECT_LINE_TEXT_MAX)
        return ing_inject_fail(r, 422, "%s is too long: %zu octets, and %d are allowed", key, ret->len, INJECT_LINE_TEXT_MAX);
    if (!pr_mail_text_valid(*ret))
        return ing_inject_fail(r, 422, "%s must be one line without control characters", key);
    return true;
}

static bool get_names(struct inject_request *r, const json_t *o, const char *key, struct inject_names *to)
{
    return ing_inject_read_names(r, key, json_object_get(o, key), to);
}

bool ing_inject_value_text(struct inject_request *r, const json_t *v, struct pr_slice *ret)
{
    char text[40];
    if (json_is_string(v)) {
        *ret = inject_text_of(v);
        return true;
    }
    if (!json_is_number(v))
        return false;
    if (json_is_integer(v))
        (void)snprintf(text, sizeof text, "%lld", (long long)json_integer_value(v));
    /* Use the fewest digits that give the same number: 19.99, not 19.989999999999998. */
    for (int digits = 15; json_is_real(v) && digits <= 17; digits++) {
        (void)snprintf(text, sizeof text, "%.*g", digits, json_real_value(v));
        if (strtod(text, NULL) == json_real_value(v))
            break;
    }
    *ret = pr_arena_dup(&r->arena, pr_slice_str(text));
    return true;
}

/* ---- other members ---- */

static bool read_extras(struct inject_request *r, const json_t *o)
{
    struct mail_extra *list;
    size_t n;
    if (!ing_inject_read_headers(r, o, &list, &n))
        return false;
    if (!ing_inject_read_option_list(r, o) || !ing_inject_read_data(r, o, &r->data) || !ing_inject_read_data_fields(r, &r->data_fields))
        return false;
    r->compose.extras = list;
    r->compose.n_extras = n;
    return true;
}

static bool content_id_valid(struct pr_slice id)
{
    return pr_all_alnum(id, "._-@+$") && id.len <= CONTENT_ID_MAX;
}

/* Accepts base64 in the forms programs write: in lines, with the URL alphabet (RFC 4648 5), without padding, as a data
 * URL. The result is in the strict form. */
static bool read_base64(struct inject_request *r, struct pr_slice *text)
{
    struct pr_buf plain = {NULL, 0, 0};
    struct pr_slice rest = *text;
    size_t comma = pr_slice_starts(rest, PR_SLICE_LIT("data:")) ? pr_slice_find_slice(rest, PR_SLICE_LIT(";base64,")) : SIZE_MAX;
    if (pr_base64_valid(rest))
        return true;
    if (comma != SIZE_MAX)
        rest = pr_slice_from(rest, comma + strlen(";base64,"));
    pr_buf_reserve(&plain, rest.len + 4);
    while (rest.len > 0) {
        size_t n = pr_base64_digits(rest);
        char c = n < rest.len ? rest.ptr[n] : ' ';
        pr_buf_add(&plain, pr_slice_head(rest, n));
        if (!pr_is_space(c))
            pr_buf_char(&plain, c == '-' ? '+' : c == '_' ? '/' : c);
        rest = pr_slice_from(rest, PR_MIN(n + 1, rest.len));
    }
    while (plain.len % 4 > 1)
        pr_buf_char(&plain, '=');
    *text = pr_arena_take(&r->arena, &plain);
    return pr_base64_valid(*text);
}

static bool read_attachment(struct inject_request *r, const json_t *o, struct mail_attachment *a)
{
    static const char *const known[] = {"content", "filename", "type", "content_id"};
    struct pr_slice content = {NULL, 0};
    struct pr_buf octets = {NULL, 0, 0};
    *a = (struct mail_attachment){.filename = {"", 0}, .type = {"", 0}, .content_id = {"", 0}};
    if (!json_is_object(o))
        return ing_inject_fail(r, 422, "attachments: an entry is not an object");
    if (!ing_inject_known(r, "attachments", o, known, PR_ARRAY_LEN(known)) || !ing_inject_get_line(r, o, "filename", &a->filename) ||
        !ing_inject_get_line(r, o, "type", &a->type) || !ing_inject_get_line(r, o, "content_id", &a->content_id) ||
        !get_text(r, o, "content", &content))
        return false;
    if (a->type.len > 0 && !pr_mail_type_valid(a->type))
        return ing_inject_fail(r, 422, "attachments: type is like application/pdf or message/rfc822; multipart/ and other message/ types cannot be attached");
    if (!content_id_valid(a->content_id))
        return ing_inject_fail(r, 422, "attachments: content_id is made of letters, digits and ._-@+$");
    a->encoded = !pr_mail_attached_as_is(a);
    if (content.ptr == NULL || !read_base64(r, &content) || (!a->encoded && pr_mail_base64_decode(content, &octets) != 0))
        return ing_inject_fail(r, 422, "attachments: content is not base64");
    a->content = a->encoded ? content : pr_arena_take(&r->arena, &octets);
    return pr_mail_attachment_fits(a) ||
           ing_inject_fail(r, 422, "attachments: the message has a NUL or a line above 998 octets: attach it as application/octet-stream");
}

static bool read_attachments(struct inject_request *r, const json_t *o)
{
    const json_t *v = ing_inject_member(o, "attachments");
    size_t i, n = json_array_size(v);
    json_t *one;
    if (v != NULL && (!json_is_array(v) || n > ATTACHMENTS_MAX))
        return ing_inject_fail(r, 422, "attachments must be a list of at most %d", ATTACHMENTS_MAX);
    struct mail_attachment *list = pr_arena_zalloc(&r->arena, (n + 1) * sizeof *list);
    json_array_foreach(v, i, one)
        if (!read_attachment(r, one, &list[i]))
            return false;
    r->compose.attachments = list;
    r->compose.n_attachments = n;
    return true;
}

/* A list is written with commas between its elements. */
static bool add_value(struct inject_request *r, const json_t *v, struct pr_buf *out)
{
    for (size_t i = 0; i < (json_is_array(v) ? json_array_size(v) : 1); i++) {
        const json_t *one = json_is_array(v) ? json_array_get(v, i) : v;
        struct pr_slice text = pr_slice_str(json_is_true(one) ? "true" : "false");
        if (!json_is_boolean(one) && !ing_inject_value_text(r, one, &text))
            return false;
        pr_buf_str(out, i > 0 ? ", " : "");
        pr_buf_add(out, text);
    }
    return true;
}

/* Reads substitutions; plain ones become texts. If there are any, all texts of the request are templates. */
static bool read_values(struct inject_request *r, const json_t *o, const json_t **ret)
{
    const json_t *v = ing_inject_member(o, "substitutions");
    if (v != NULL && !json_is_object(v))
        return ing_inject_fail(r, 422, "substitutions must be an object of names and values");
    r->templates |= v != NULL;
    *ret = v;
    if (r->handlebars != NULL)
        return true;
    for (void *it = json_object_iter((json_t *)(uintptr_t)v); it != NULL; it = json_object_iter_next((json_t *)(uintptr_t)v, it)) {
        const json_t *value = json_object_iter_value(it);
        struct pr_buf text = {NULL, 0, 0};
        if (json_is_string(value) || json_is_null(value))
            continue;
        bool ok = add_value(r, value, &text);
        if (ok)
            (void)json_object_iter_set_new((json_t *)(uintptr_t)v, it, json_stringn(pr_buf_cstr(&text), text.len));
        pr_buf_fini(&text);
        if (!ok) {
            r->wrong_value = pr_slice_str(json_object_iter_key(it));
            return ing_inject_fail(r, 422, "substitutions: \"%.80s\" is neither a string nor a number, true, false or a list of those; "
                                   "objects need \"syntax\": \"handlebars\"",
                                   r->wrong_value.ptr);
        }
    }
    return true;
}

/* ---- recipients ---- */

/* An address in any of its forms, or an object with "to". `to` is followed by the lists for cc and bcc. */
static bool read_entry(struct inject_request *r, const json_t *one, struct inject_message *m, struct inject_names *to)
{
    static const char *const known[] = {"to", "substitutions", "metadata", "tags", "cc", "bcc", "subject", "headers", "release_at"};
    const json_t *who = json_is_object(one) ? ing_inject_member(one, "to") : NULL;
    r->templates |= ing_inject_member(one, "substitutions") != NULL;
    r->wrong_member = json_object_get(one, "address") != NULL ? PR_SLICE_LIT("address") : PR_SLICE_LIT("to");
    if (who != NULL && !ing_inject_known(r, "recipients", one, known, PR_ARRAY_LEN(known)))
        return false;
    if (r->lenient && json_is_object(one) && who == NULL && ing_inject_member(one, "address") == NULL)
        return ing_inject_fail(r, 422, "to is missing");
    if (!ing_inject_read_names(r, who != NULL ? "recipients: to" : "recipients", who != NULL ? who : one, to))
        return false;
    if (who != NULL && !ing_inject_read_own(r, one, m, to))
        return false;
    if (to->n == 1)
        r->wrong_member = PR_SLICE_LIT("substitutions");
    return !json_is_object(one) || (read_values(r, one, &m->values) && ing_inject_read_data(r, one, &m->data));
}

bool ing_inject_read_recipient(struct inject_request *r, const json_t *entry, size_t i)
{
    struct inject_message *m = &r->messages[i];
    struct inject_names lists[3] = {{NULL, 0, 0}};
    bool utf8 = r->utf8, ok = read_entry(r, entry, m, lists);
    /* Only a list may name several, so that a comma in a customer's address does not show the mail to somebody else. */
    bool counts = lists[0].n == 1 || (lists[0].n > 1 && json_is_array(json_object_get(entry, "to")));
    if (ok && !counts)
        ok = r->lenient ? ing_inject_fail(r, 422, "to must be one address") : ing_inject_fail(r, 422, "recipients: entry %zu is not one address", i);
    if (counts) {
        m->to = (struct mail_names){lists[0].list, lists[0].n};
        ing_inject_make_rcpts(r, lists, 3, m);
    }
    if (ok && m->n_rcpts > r->limits.recipients_max)
        ok = ing_inject_fail(r, 422, "recipients: more than %zu in one entry", r->limits.recipients_max);
    m->utf8 = r->utf8; /* one such address must not keep the others from servers without SMTPUTF8 */
    r->utf8 = utf8;
    if (!r->lenient)
        return ok;
    if (!ok)
        ing_inject_blame(r, m);
    r->wrong_member = pr_slice("", 0);
    return true;
}

/* Makes a message for each entry of `recipients`, with the entry's own values. */
static bool read_recipients(struct inject_request *r, const json_t *list)
{
    size_t i, n = json_array_size(list);
    json_t *one;
    if (n == 0 || n > r->limits.recipients_max)
        return ing_inject_fail(r, 422, "recipients must be a list of 1 to %zu%s", r->limits.recipients_max, n > 0 ? INJECT_STREAM_HINT : "");
    r->messages = pr_arena_zalloc(&r->arena, n * sizeof *r->messages);
    json_array_foreach(list, i, one)
        if (!ing_inject_read_recipient(r, one, i))
            return false;
        else if (r->n_rcpts > RCPTS_PER_ENTRY * r->limits.recipients_max)
            return ing_inject_fail(r, 422, "recipients: more than %zu addresses in all", RCPTS_PER_ENTRY * r->limits.recipients_max);
    r->n_messages = n;
    return true;
}

static bool read_envelope(struct inject_request *r, const json_t *o)
{
    struct inject_names lists[3] = {{NULL, 0, 0}}, reply = {NULL, 0, 0}, from = {NULL, 0, 0};
    struct pr_slice sender = {NULL, 0};
    const json_t *many = ing_inject_member(o, "recipients");
    if (!get_names(r, o, "from", &from) || !get_names(r, o, "reply_to", &reply) || !get_names(r, o, "to", &lists[0]) ||
        !get_names(r, o, "cc", &lists[1]) || !get_names(r, o, "bcc", &lists[2]) || !ing_inject_get_line(r, o, "envelope_from", &sender))
        return false;
    if (from.n != 1)
        return ing_inject_fail(r, 422, "from must be one address");
    r->compose.from = from.list[0];
    r->compose.reply_to = (struct mail_names){reply.list, reply.n};
    r->sender = r->from = from.list[0].address;
    if (sender.ptr != NULL && !ing_inject_read_sender(r, "envelope_from", sender))
        return false;
    if (r->streamed)
        return (many == NULL && lists[0].n + lists[1].n + lists[2].n == 0) ||
               ing_inject_fail(r, 422, "the message has no to, cc, bcc or recipients: each further line is one recipient");
    if (many != NULL)
        return lists[0].n + lists[1].n + lists[2].n == 0 ? read_recipients(r, many)
                                                         : ing_inject_fail(r, 422, "either recipients, or to, cc and bcc");
    r->messages = pr_arena_zalloc(&r->arena, sizeof *r->messages);
    r->n_messages = 1;
    r->messages[0].to = (struct mail_names){lists[0].list, lists[0].n};
    r->compose.cc = (struct mail_names){lists[1].list, lists[1].n};
    ing_inject_make_rcpts(r, lists, 3, &r->messages[0]);
    if (r->n_rcpts > r->limits.recipients_max)
        return ing_inject_fail(r, 422, "more than %zu recipients", r->limits.recipients_max);
    return r->n_rcpts > 0 || ing_inject_fail(r, 422, "no recipient: to, cc, bcc or recipients");
}

static bool known_members(struct inject_request *r)
{
    static const char *const known[] = {"from", "reply_to", "to", "cc", "bcc", "recipients", "envelope_from", "subject", "text",
                                        "html", "headers", "metadata", "tags", "options", "attachments", "tenant", "class", "campaign", "pool", "list", "substitutions", "notify", "ret", "envid",
                                        INJECT_TIMING_NAMES, "skip_invalid", "substitute_headers", "allow_missing", "syntax", "template"};
    return ing_inject_known(r, "", r->root, known, PR_ARRAY_LEN(known));
}

/* The memory budget counts the octets of the body, but "[]," takes fifty times as many when parsed, so the number of
 * values is limited. */
static bool load(struct inject_request *r, struct pr_slice body)
{
    size_t values_max = VALUES_MAX + VALUES_PER_RECIPIENT * r->limits.recipients_max;
    struct pr_buf room = {NULL, 0, 0};
    struct pr_slice text = {NULL, 0};
    struct pr_text_fault fault;
    json_error_t error;
    bool ok = pr_text_open(body, &room, &text, &fault) == 0 || ing_inject_fail(r, 400, "%s", fault.text);
    r->root = ok ? pr_tree_read_limited(text, JSON_REJECT_DUPLICATES, values_max, &error) : NULL;
    if (ok && r->root == NULL)
        ok = pr_tree_too_many(&error) ? ing_inject_fail(r, 413, "more than %zu values" INJECT_STREAM_HINT, values_max)
                                      : ing_inject_fail(r, 400, "line %d column %d: %s", error.line, error.column, error.text);
    pr_buf_fini(&room);
    return ok;
}

static bool get_reports(struct inject_request *r, const json_t *o)
{
    struct pr_slice notify = {"", 0}, ret = {"", 0}, envid = {"", 0};
    return ing_inject_get_line(r, o, "notify", &notify) && ing_inject_get_line(r, o, "ret", &ret) && ing_inject_get_line(r, o, "envid", &envid) &&
           ing_inject_read_reports(r, notify, ret, envid);
}

static bool get_timing(struct inject_request *r, const json_t *o)
{
    static const char *const names[INJECT_TIMING_NR] = {INJECT_TIMING_NAMES};
    struct pr_slice values[INJECT_TIMING_NR] = {{NULL, 0}};
    for (size_t i = 0; i < INJECT_TIMING_NR; i++) {
        const json_t *v = ing_inject_member(o, names[i]);
        if (v != NULL && !ing_inject_value_text(r, v, &values[i]))
            return ing_inject_fail(r, 422, "%s is neither a string nor a number", names[i]);
    }
    return ing_inject_read_timing(r, values);
}

static bool read_template(struct inject_request *r)
{
    struct pr_slice label = {NULL, 0};
    if (!ing_inject_get_line(r, r->root, "template", &label))
        return false;
    if (label.ptr != NULL && r->limits.load_template == NULL)
        return ing_inject_fail(r, 422, "there are no stored templates");
    return label.ptr == NULL || r->limits.load_template(r, label);
}

bool ing_inject_read_root(struct inject_request *r)
{
    if (!json_is_object(r->root))
        return ing_inject_fail(r, 400, "the body is not a JSON object");
    struct pr_mail_compose *c = &r->compose;
    c->subject = pr_slice("", 0);
    if (!known_members(r) || !ing_inject_read_options(r) || !ing_inject_read_syntax(r) || !get_timing(r, r->root) || !read_envelope(r, r->root) ||
        !ing_inject_get_line(r, r->root, "subject", &c->subject) ||
        !get_text(r, r->root, "text", &c->text) || !get_text(r, r->root, "html", &c->html) || !read_extras(r, r->root) ||
        !read_attachments(r, r->root) || !ing_inject_read_marks(r) || !get_reports(r, r->root) ||
        !read_values(r, r->root, &r->values) || !read_template(r))
        return false;
    /* Programs send an empty text for a part that they do not have, and mail programs would show it. */
    if (c->text.ptr != NULL && pr_slice_strip(c->html).len == 0)
        c->html = pr_slice(NULL, 0);
    if (c->html.ptr != NULL && pr_slice_strip(c->text).len == 0)
        c->text = pr_slice(NULL, 0);
    if (!ing_inject_find_link(r))
        return false;
    return c->text.ptr != NULL || c->html.ptr != NULL ? ing_inject_prepare(r) : ing_inject_fail(r, 422, "no text and no html");
}

bool ing_inject_read_json(struct inject_request *r, const struct inject_limits *limits, struct pr_slice body)
{
    *r = (struct inject_request){.limits = *limits};
    return load(r, body) && ing_inject_read_root(r);
}

bool ing_inject_read_tree(struct inject_request *r, const struct inject_limits *limits, json_t *root)
{
    *r = (struct inject_request){.limits = *limits, .root = root, .translated = true, .compose.keeps_words = true};
    return ing_inject_read_root(r);
}

/* FNV-1a: does not depend on the pieces in which the text comes. */
static void add_hash(void *data, struct pr_slice text)
{
    uint64_t *sum = data, hash = *sum;
    for (size_t i = 0; i < text.len; i++)
        hash = (hash ^ (unsigned char)text.ptr[i]) * 0x100000001b3;
    *sum = hash;
}

/* A member that is null counts like one that is missing. */
static void drop_nulls(json_t *v)
{
    const char *key;
    void *next;
    json_t *member;
    size_t i;
    json_object_foreach_safe(v, next, key, member) {
        if (json_is_null(member))
            json_object_del(v, key);
        else
            drop_nulls(member);
    }
    json_array_foreach(v, i, member) drop_nulls(member);
}

uint64_t ing_inject_request_hash(const struct inject_request *r)
{
    uint64_t hash = 0xcbf29ce484222325;
    drop_nulls(r->root);
    pr_tree_dump_each(r->root, JSON_SORT_KEYS, add_hash, &hash);
    add_hash(&hash, r->sender);
    for (size_t i = 0; i < r->n_messages; i++)
        for (size_t k = 0; k < r->messages[i].n_rcpts; k++)
            add_hash(&hash, r->messages[i].rcpts[k].address);
    return hash == 0 ? 1 : hash;
}

void ing_inject_identity(const struct inject_request *r, size_t i, struct pr_buf *out)
{
    const struct inject_message *m = &r->messages[i];
    pr_buf_add(out, m->rcpts[0].address);
    drop_nulls((json_t *)(uintptr_t)m->values);
    if (json_object_size(m->values) > 0)
        pr_tree_dump(m->values, JSON_SORT_KEYS, out);
    if (m->data.metadata.len + m->data.tags.len > 0)
        pr_buf_printf(out, "\n%.*s\n%.*s", PR_SLICE_ARG(m->data.metadata), PR_SLICE_ARG(m->data.tags));
    for (size_t k = 1; k < m->n_rcpts; k++)
        pr_buf_printf(out, "\n%.*s", PR_SLICE_ARG(m->rcpts[k].address));
    if (m->own != NULL)
        pr_buf_add(out, m->own->identity);
}

void ing_inject_request_fini(struct inject_request *r)
{
    ing_inject_free_handlebars(r);
    json_decref(r->root);
    pr_buf_fini(&r->raw);
    pr_buf_fini(&r->error);
    pr_arena_fini(&r->arena);
}
