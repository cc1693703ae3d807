/* Fields end where a line is no field, as in other mail servers: from there on everything is body, so that a scanner sees
 * every octet either way. */
#include "ingress/protocol/milter_message.h"

#include "common/base/array.h"
#include "common/mail/dot.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/mime.h"

static struct ing_milter_field *make_room(struct ing_milter_state *m, size_t at)
{
    PR_ARRAY_GROW(m->fields, m->n, m->cap, 32);
    memmove(m->fields + at + 1, m->fields + at, (m->n - at) * sizeof *m->fields);
    m->n++;
    return &m->fields[at];
}

static size_t line_end(struct pr_slice s)
{
    return s.len > 1 && s.ptr[0] == '\r' && s.ptr[1] == '\n' ? 2 : s.len > 0 && s.ptr[0] == '\n' ? 1 : 0;
}

void ing_milter_message_init(struct ing_milter_message *m, struct pr_slice content, bool ours)
{
    size_t len;
    *m = (struct ing_milter_message){.gap = 0};
    while ((len = pr_mail_field_len(pr_slice_from(content, m->header_len))) > 0) {
        struct pr_slice text = pr_slice_head(pr_slice_from(content, m->header_len), len);
        size_t colon = pr_slice_find(text, ':');
        if (colon == SIZE_MAX || !pr_mail_field_name_valid(pr_slice_trim(pr_slice_head(text, colon))))
            return;
        const struct ing_milter_field f = {text, colon, ours && m->now.n == 0};
        *make_room(&m->now, m->now.n) = f;
        m->header_len += len;
    }
    m->gap = line_end(pr_slice_from(content, m->header_len));
}

void ing_milter_message_fini(struct ing_milter_message *m)
{
    pr_arena_fini(&m->arena);
    pr_buf_fini(&m->body);
    pr_buf_fini(&m->new_body);
    pr_free(m->now.fields);
    pr_free(m->before.fields);
    pr_free(m->rcpts);
    *m = (struct ing_milter_message){.gap = 0};
}

/* ---- the changes of one milter ---- */

static void remember(struct ing_milter_message *m)
{
    if (m->before.fields != NULL)
        return;
    m->changes = 0;
    m->grown_from = m->arena.size_bytes;
    m->before = m->now;
    m->before.cap = PR_MAX(m->now.n, (size_t)1);
    m->before.fields = pr_calloc(m->before.cap, sizeof *m->before.fields);
    if (m->now.n > 0)
        memcpy(m->before.fields, m->now.fields, m->now.n * sizeof *m->before.fields);
}

void ing_milter_message_keep(struct ing_milter_message *m)
{
    if (m->new_begun) {
        if (!m->binary)
            pr_mail_crlf_finish(&m->crlf, &m->new_body);
        pr_buf_fini(&m->body);
        m->body = m->new_body;
        m->body_changed = true;
        pr_buf_init(&m->new_body);
    }
    m->new_begun = false;
    pr_free(m->before.fields);
    m->before.fields = NULL;
}

void ing_milter_message_undo(struct ing_milter_message *m)
{
    pr_buf_fini(&m->new_body);
    m->new_begun = false;
    if (m->before.fields == NULL)
        return;
    pr_free(m->now.fields);
    m->now = m->before;
    m->before.fields = NULL;
}

/* ---- header ---- */

/* Writes "Name: value". Line ends become CR LF, and each further line begins with a blank, whatever the milter sent. */
static struct pr_slice make_field(struct ing_milter_message *m, struct pr_slice name, struct pr_slice value, bool spaced)
{
    struct pr_buf b = {NULL, 0, 0};
    pr_buf_printf(&b, "%.*s:%s", PR_SLICE_ARG(name), spaced ? "" : " ");
    while (value.len > 0 && (value.ptr[value.len - 1] == '\n' || value.ptr[value.len - 1] == '\r'))
        value.len--;
    for (size_t i = 0; i < value.len; i++) {
        char c = value.ptr[i], next = i + 1 < value.len ? value.ptr[i + 1] : '\0';
        if (c == '\n')
            pr_buf_str(&b, next == ' ' || next == '\t' ? "\r\n" : "\r\n\t");
        else if (c != '\r')
            pr_buf_char(&b, c);
    }
    pr_buf_str(&b, "\r\n");
    return pr_arena_take(&m->arena, &b);
}

static struct pr_slice name_of(const struct ing_milter_field *f)
{
    return pr_slice_trim(pr_slice_head(f->text, f->name_len));
}

/* The index-th field of that name, from 1 on; m->now.n: there are fewer. */
static size_t find(const struct ing_milter_message *m, struct pr_slice name, uint32_t index)
{
    size_t i = 0;
    for (; i < m->now.n; i++)
        if (!m->now.fields[i].ours && pr_slice_ieq(name_of(&m->now.fields[i]), name) && index-- <= 1)
            break;
    return i;
}

struct pr_slice ing_milter_message_value(const struct ing_milter_message *m, struct pr_slice name)
{
    size_t i = find(m, name, 1);
    if (i == m->now.n)
        return pr_slice("", 0);
    struct pr_slice value = pr_slice_from(m->now.fields[i].text, m->now.fields[i].name_len + 1);
    while (value.len > 0 && pr_is_space(value.ptr[0]))
        value = pr_slice_from(value, 1);
    while (value.len > 0 && pr_is_space(value.ptr[value.len - 1]))
        value.len--;
    return value;
}

static int change_header(struct ing_milter_message *m, const struct ing_milter_reply *r, bool spaced)
{
    if (!pr_mail_field_name_valid(r->name))
        return PR_EPARSE;
    size_t at = m->now.n;
    if (r->word == ING_MILTER_SAYS_INSERT_HEADER)
        at = PR_MIN((size_t)r->index, m->now.n);
    else if (r->word == ING_MILTER_SAYS_CHANGE_HEADER)
        at = find(m, r->name, r->index);
    bool replace = r->word == ING_MILTER_SAYS_CHANGE_HEADER && at < m->now.n;
    if (r->word == ING_MILTER_SAYS_CHANGE_HEADER && r->value.len == 0) {
        if (!replace)
            return 0; /* there is none to remove */
        m->now.n--;
        memmove(m->now.fields + at, m->now.fields + at + 1, (m->now.n - at) * sizeof *m->now.fields);
    } else {
        struct ing_milter_field *f = replace ? &m->now.fields[at] : make_room(&m->now, at);
        *f = (struct ing_milter_field){make_field(m, r->name, r->value, spaced), r->name.len, false};
    }
    m->now.header_changed = true;
    return 0;
}

void ing_milter_message_header(const struct ing_milter_message *m, struct pr_buf *out)
{
    for (size_t i = 0; i < m->now.n; i++) {
        struct pr_slice text = m->now.fields[i].text;
        pr_buf_add(out, text);
        if (text.ptr[text.len - 1] != '\n') /* the content ended there */
            pr_buf_str(out, "\r\n");
    }
    if (m->gap > 0 || m->body_changed)
        pr_buf_str(out, "\r\n");
}

void ing_milter_field_put(const struct ing_milter_field *f, bool spaced, struct pr_buf *out)
{
    struct pr_slice value = pr_slice_from(f->text, f->name_len + 1);
    while (value.len > 0 && (value.ptr[value.len - 1] == '\n' || value.ptr[value.len - 1] == '\r'))
        value.len--;
    if (!spaced && value.len > 0 && value.ptr[0] == ' ') /* the one that the milter puts back */
        value = pr_slice_from(value, 1);
    ing_milter_text(out, name_of(f));
    for (size_t i = 0; i < value.len; i++)
        if (value.ptr[i] != '\r' && value.ptr[i] != '\0')
            pr_buf_char(out, value.ptr[i]);
    pr_buf_char(out, '\0');
}

/* ---- envelope ---- */

/* Without <>; false: not an address. An empty sender is one. */
static bool bare_address(struct pr_slice s, bool may_be_empty, struct pr_slice *ret)
{
    s = pr_slice_trim(s);
    if (s.len >= 2 && s.ptr[0] == '<' && s.ptr[s.len - 1] == '>')
        s = pr_slice(s.ptr + 1, s.len - 2);
    for (size_t i = 0; i < s.len; i++)
        if (pr_is_ctl(s.ptr[i]) || s.ptr[i] == '<' || s.ptr[i] == '>')
            return false;
    *ret = s;
    return s.len > 0 || may_be_empty;
}

static int change_rcpts(struct ing_milter_message *m, const struct ing_milter_reply *r)
{
    struct pr_slice address;
    if (!bare_address(r->name, false, &address))
        return PR_EPARSE;
    PR_ARRAY_GROW(m->rcpts, m->now.n_rcpts, m->cap_rcpts, 4);
    m->rcpts[m->now.n_rcpts++] = (struct ing_milter_rcpt_change){
        r->word == ING_MILTER_SAYS_ADD_RCPT, pr_arena_dup(&m->arena, address), pr_arena_dup(&m->arena, r->value)};
    return 0;
}

static int change_sender(struct ing_milter_message *m, const struct ing_milter_reply *r)
{
    struct pr_slice address;
    if (!bare_address(r->name, true, &address))
        return PR_EPARSE;
    m->now.sender_changed = true;
    m->now.sender = pr_arena_dup(&m->arena, address);
    m->now.sender_args = pr_arena_dup(&m->arena, r->value);
    return 0;
}

static int change_body(struct ing_milter_message *m, struct pr_slice piece, size_t max)
{
    if (m->new_body.len + piece.len > max)
        return PR_ETOOBIG;
    if (!m->new_begun)
        pr_mail_crlf_encoder_init(&m->crlf);
    m->new_begun = true;
    if (m->binary)
        pr_buf_add(&m->new_body, piece);
    else
        pr_mail_crlf_encode(&m->crlf, piece, &m->new_body);
    return 0;
}

int ing_milter_message_change(struct ing_milter_message *m, const struct ing_milter_reply *r, bool spaced, size_t body_max)
{
    if (r->word == ING_MILTER_SAYS_BODY)
        return change_body(m, r->text, body_max);
    remember(m);
    size_t grown = m->arena.size_bytes - m->grown_from + r->name.len + r->value.len + r->text.len;
    if (m->changes++ == ING_MILTER_CHANGES_MAX || grown > ING_MILTER_GROWTH_MAX)
        return PR_ETOOBIG;
    if (r->word == ING_MILTER_SAYS_QUARANTINE) {
        m->now.held = true;
        m->now.hold = pr_arena_dup(&m->arena, r->text);
        return 0;
    }
    if (r->word == ING_MILTER_SAYS_SENDER)
        return change_sender(m, r);
    if (r->word == ING_MILTER_SAYS_ADD_RCPT || r->word == ING_MILTER_SAYS_DELETE_RCPT)
        return change_rcpts(m, r);
    return change_header(m, r, spaced);
}
