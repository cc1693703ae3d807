/* Turns a program's input into a valid message:
 *   1. Line ends become CRLF; an mbox "From " line is removed.
 *   2. The header ends at the empty line, or at the first line that is not a field. A text without a header is all
 *      body.
 *   3. Recipients come from the arguments and, with -t, from To, Cc and Bcc (or their Resent- forms).
 *   4. Bcc and fields that only mailboxes use are removed, names without a domain get our host name, and missing fields
 *      are added.
 *   5. Lines longer than SMTP allows are folded, or the body becomes quoted-printable, which readers do not notice. */
#include <string.h>

#include "common/base/array.h"
#include "common/base/text.h"
#include "common/mail/address.h"
#include "common/mail/mime/addrlist.h"
#include "common/mail/dot.h"
#include "common/mail/mime/header.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/mime.h"
#include "common/mail/rewrite/written.h"
#include "deploy/cli/sendmail/sendmail.h"

enum { ADDRESS_PARSE = MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, RCPTS_MAX = 100000 };

struct field {
    struct pr_slice name, text; /* text: the whole field with its line ends */
};

struct draft {
    const struct sendmail_args *args;
    const struct sendmail_origin *origin;
    struct sendmail_message *m;
    struct pr_slice name; /* the sender's display name */
    struct field *fields; /* in the arena */
    size_t n, cap;
    struct pr_slice body;
    bool resent;
    struct pr_buf *error;
};

/* ---- recipients ---- */

/* Removes white space and invisible characters at both ends, and adds the domain if there is none. */
static struct pr_slice qualify(struct pr_arena *arena, struct pr_slice domain, struct pr_slice address)
{
    struct pr_buf b = {0};
    pr_mail_written_mailbox(address, domain, &b);
    return pr_arena_take(arena, &b);
}

bool cli_sendmail_add_recipient(struct sendmail_message *m, struct pr_slice domain, struct pr_slice address)
{
    struct mail_address a;
    struct pr_slice rest;
    struct pr_text_fault fault;
    address = qualify(&m->arena, domain, address);
    if (m->n_rcpts == RCPTS_MAX || pr_text_check(address, address, &fault) != 0 ||
        pr_mail_address_parse(address, ADDRESS_PARSE, &a, &rest) != PR_OK)
        return false;
    if (pr_map_get_str(&m->seen, a.text) != NULL)
        return true;
    PR_ARRAY_GROW(m->rcpts, m->n_rcpts, m->cap_rcpts, 8);
    m->rcpts[m->n_rcpts] = pr_arena_cstr(&m->arena, a.text);
    (void)pr_map_put_str(&m->seen, a.text, &m->rcpts[m->n_rcpts++]);
    m->utf8 |= a.utf8;
    return true;
}

/* The text after the colon. */
static struct pr_slice value_of(const struct field *f)
{
    return pr_slice_from(f->text, pr_slice_find(f->text, ':') + 1);
}

/* Adds addresses separated by blanks: "ann@a.example bob@b.example". */
static bool add_words(struct draft *d, struct pr_slice text)
{
    bool ok = pr_slice_find(text, ' ') != SIZE_MAX;
    while (ok && text.ptr != NULL) {
        struct pr_slice word = pr_slice_cut(text, ' ', &text);
        ok = pr_slice_find(word, '@') != SIZE_MAX && cli_sendmail_add_recipient(d->m, d->origin->domain, word);
    }
    return ok;
}

static void say_bad(struct draft *d, const char *where, struct pr_slice address)
{
    struct pr_text_fault fault;
    address = pr_text_trim(address);
    if (pr_text_check(address, address, &fault) != 0)
        pr_buf_printf(d->error, "%s: \"%.*s\", character %u: %s", where, PR_SLICE_ARG(address), fault.column, fault.text);
    else
        pr_buf_printf(d->error, "%s: \"%.*s\" is not an address", where, PR_SLICE_ARG(address));
}

static int list_recipients(struct draft *d, struct pr_slice list, const char *where)
{
    struct pr_buf address = {0}, name = {0};
    int rc, code = 0;
    while (code == 0 && (rc = pr_mail_addrlist_recipient(&list, &address, &name)) != PR_ENOTFOUND) {
        if (rc == PR_OK && (cli_sendmail_add_recipient(d->m, d->origin->domain, pr_buf_slice(&address)) ||
                            add_words(d, pr_buf_slice(&address))))
            continue;
        if (rc == PR_OK)
            say_bad(d, where, pr_buf_slice(&address));
        else
            pr_buf_printf(d->error, "%s: a quote, comment or bracket is not closed", where);
        code = EX_DATAERR;
    }
    pr_buf_fini(&address);
    pr_buf_fini(&name);
    return code;
}

static int find_recipients(struct draft *d)
{
    static const char *const names[2][3] = {{"to", "cc", "bcc"}, {"resent-to", "resent-cc", "resent-bcc"}};
    int code = 0;
    for (size_t i = 0; i < d->args->n_recipients && code == 0; i++)
        code = list_recipients(d, pr_slice_str(d->args->recipients[i]), "recipient");
    for (size_t i = 0; i < d->n && code == 0 && d->args->from_header; i++)
        for (size_t k = 0; k < 3 && code == 0; k++)
            if (pr_slice_ieq_str(d->fields[i].name, names[d->resent][k]))
                code = list_recipients(d, value_of(&d->fields[i]), names[d->resent][k]);
    if (code == 0 && d->m->n_rcpts == 0) {
        pr_buf_str(d->error, d->args->from_header ? "no recipient in To, Cc or Bcc" : "no recipients: give them as arguments, or use -t");
        code = EX_USAGE;
    }
    return code;
}

/* ---- header ---- */

static void add_field(struct draft *d, struct pr_slice name, struct pr_slice line)
{
    if (d->n == d->cap) {
        size_t cap = d->cap == 0 ? 32 : d->cap * 2;
        struct field *more = pr_arena_alloc(&d->m->arena, cap * sizeof *more);
        if (d->n > 0)
            memcpy(more, d->fields, d->n * sizeof *more);
        d->fields = more;
        d->cap = cap;
    }
    d->fields[d->n++] = (struct field){name, line};
    d->resent |= pr_slice_ieq_str(name, "resent-to") || pr_slice_ieq_str(name, "resent-cc") ||
                 pr_slice_ieq_str(name, "resent-bcc");
}

/* Splits text (CRLF line ends) into fields and body. */
static void read_header(struct draft *d, struct pr_slice text)
{
    bool first = true;
    while (text.len > 0) {
        size_t n = pr_slice_find(text, '\n') + 1; /* a line end always exists here */
        struct pr_slice line = pr_slice_head(text, n);
        size_t colon = pr_slice_find(line, ':');
        struct pr_slice name = pr_slice_trim(pr_slice_head(line, colon == SIZE_MAX ? 0 : colon));
        if (line.len == 2) {
            text = pr_slice_from(text, n);
            break;
        }
        if (first && (pr_slice_starts(line, PR_SLICE_LIT("From ")) || pr_slice_starts(line, PR_SLICE_LIT(">From "))))
            first = false;
        else if ((line.ptr[0] == ' ' || line.ptr[0] == '\t') && d->n > 0)
            d->fields[d->n - 1].text.len += n;
        else if (colon != SIZE_MAX && line.ptr[0] > ' ' && pr_mail_field_name_valid(name))
            add_field(d, name, line);
        else
            break;
        first = false;
        text = pr_slice_from(text, n);
    }
    d->body = text;
}

static bool in_list(struct pr_slice name, const char *const *list)
{
    for (; *list != NULL; list++)
        if (pr_slice_ieq_str(name, *list))
            return true;
    return false;
}

/* Postfix: message_drop_headers */
static bool is_dropped(struct pr_slice name)
{
    static const char *const dropped[] = {"bcc", "resent-bcc", "return-path", "content-length", NULL};
    return in_list(name, dropped);
}

/* Writes a name and address. Names that are already encoded stay unchanged (RFC 2047). */
static void add_mailbox(struct pr_slice name, struct pr_slice address, bool first, size_t *column, struct pr_buf *out)
{
    if (pr_slice_find_slice(name, PR_SLICE_LIT("=?")) == SIZE_MAX || !pr_is_ascii(name)) {
        pr_mail_mailbox(name, address, first, column, out);
        return;
    }
    pr_buf_printf(out, "%s%.*s\r\n <%.*s>", first ? "" : ",\r\n ", PR_SLICE_ARG(name), PR_SLICE_ARG(address));
    *column = address.len + 3;
}

/* Whether the parser has dropped an invisible character, such as a no-break space, from an end of the address. */
static bool was_padded(struct pr_slice written, struct pr_slice address)
{
    const char *at = memmem(written.ptr, written.len, address.ptr, address.len);
    if (at == NULL)
        return false;
    const char *end = at + address.len;
    return (at > written.ptr && (uint8_t)at[-1] > 127) || (end < written.ptr + written.len && (uint8_t)*end > 127);
}

/* Adds the domain to addresses without one ("From: root (Cron Daemon)"), because other hosts could not use them. False:
 * nothing to change. */
static bool qualified(const struct draft *d, const struct field *f, struct pr_buf *out)
{
    static const char *const lists[] = {"from", "sender", "reply-to", "to", "cc", NULL};
    struct pr_buf address = {0}, name = {0}, made = {0};
    struct pr_slice list = value_of(f);
    bool bare = false, first = true;
    int rc = PR_ENOTFOUND;
    if (!in_list(f->name, lists) || pr_mail_field_names_author(f->name, list))
        return false;
    pr_buf_printf(&made, "%.*s: ", PR_SLICE_ARG(f->name));
    size_t column = made.len;
    for (struct pr_slice left = list; (rc = pr_mail_addrlist_next(&list, &address, &name)) == PR_OK; left = list) {
        struct pr_slice whole = qualify(&d->m->arena, d->origin->domain, pr_buf_slice(&address));
        struct mail_address a;
        struct pr_slice rest;
        if (pr_mail_address_parse(whole, ADDRESS_PARSE, &a, &rest) != PR_OK)
            break;
        bare |= whole.len != address.len || was_padded(pr_slice_head(left, left.len - list.len), whole);
        add_mailbox(pr_buf_slice(&name), whole, first, &column, &made);
        first = false;
    }
    bare = bare && rc == PR_ENOTFOUND;
    if (bare) {
        pr_buf_add(out, pr_buf_slice(&made));
        pr_buf_str(out, "\r\n");
    }
    pr_buf_fini(&address);
    pr_buf_fini(&name);
    pr_buf_fini(&made);
    return bare;
}

static void write_header(struct draft *d, struct pr_buf *out)
{
    const struct sendmail_origin *o = d->origin;
    struct pr_mail_header_scan scan;
    pr_buf_printf(out, "Received: by %.*s (%.*s, from userid %u)\r\n\tid %.*s; ", PR_SLICE_ARG(o->hostname),
                  PR_SLICE_ARG(o->mail_name), o->uid, PR_SLICE_ARG(o->id));
    pr_mail_date_format((pr_wall){o->now_ms}, out);
    pr_buf_str(out, "\r\n");
    pr_mail_header_scan_init(&scan);
    for (size_t i = 0; i < d->n; i++) {
        pr_mail_header_scan(&scan, d->fields[i].text);
        const struct field *f = &d->fields[i];
        if (is_dropped(f->name) || qualified(d, f, out))
            continue;
        pr_buf_printf(out, "%.*s:", PR_SLICE_ARG(f->name)); /* without blanks before the colon, which few programs accept */
        pr_buf_add(out, value_of(f));
    }
    struct mail_completion c = {.date = {o->now_ms},
                                .id = o->id,
                                .hostname = o->hostname,
                                .sender = pr_slice_str(d->m->sender),
                                .name = d->name};
    pr_mail_complete(&c, scan.seen, out);
    pr_buf_str(out, "\r\n");
}

/* Senders are often configured as `Shop <shop@example.com>`. An empty text, or <>, is the null sender. */
static bool read_sender(struct draft *d, struct pr_slice text, struct pr_slice *ret)
{
    struct pr_buf address = {0}, name = {0}, more = {0}, its_name = {0};
    int rc = pr_mail_addrlist_next(&text, &address, &name);
    bool one = rc == PR_ENOTFOUND || (rc == PR_OK && pr_mail_addrlist_next(&text, &more, &its_name) == PR_ENOTFOUND);
    *ret = one && rc == PR_OK ? pr_arena_dup(&d->m->arena, pr_buf_slice(&address)) : pr_slice("", 0);
    if (one && d->name.len == 0)
        d->name = pr_arena_dup(&d->m->arena, pr_buf_slice(&name));
    pr_buf_fini(&address);
    pr_buf_fini(&name);
    pr_buf_fini(&more);
    pr_buf_fini(&its_name);
    return one;
}

static int find_sender(struct draft *d)
{
    const struct sendmail_origin *o = d->origin;
    struct pr_slice s = o->user;
    struct mail_address a;
    struct pr_slice rest;
    if (d->args->sender != NULL && !read_sender(d, pr_slice_str(d->args->sender), &s)) {
        pr_buf_printf(d->error, "sender: \"%s\" is not one address", d->args->sender);
        return EX_USAGE;
    }
    s = qualify(&d->m->arena, o->domain, s);
    d->m->sender = "";
    if (s.len == 0 || pr_mail_is_daemon(s, o->domain))
        return 0;
    if (pr_mail_address_parse(s, ADDRESS_PARSE, &a, &rest) != PR_OK) {
        pr_buf_printf(d->error, "sender: \"%.*s\" is not an address", PR_SLICE_ARG(s));
        return EX_USAGE;
    }
    d->m->sender = pr_arena_cstr(&d->m->arena, a.text);
    d->m->utf8 |= a.utf8;
    return 0;
}

/* Programs on Windows may begin with a byte-order mark, or write UTF-16; room: scratch. */
static struct pr_slice without_mark(struct pr_slice input, struct pr_buf *room)
{
    static const struct pr_slice marks[] = {{"\xef\xbb\xbf", 3}, {"\xff\xfe", 2}, {"\xfe\xff", 2}};
    struct pr_slice text;
    struct pr_text_fault fault;
    for (size_t i = 0; i < PR_ARRAY_LEN(marks); i++)
        if (pr_slice_starts(input, marks[i]))
            return pr_text_open(input, room, &text, &fault) == 0 ? text : input;
    return input;
}

int cli_sendmail_make(const struct sendmail_args *args, const struct sendmail_origin *o, struct pr_slice input,
                      struct sendmail_message *ret, struct pr_buf *reterr_text)
{
    struct mail_crlf_encoder crlf;
    struct pr_buf text = {0}, room = {0};
    struct sendmail_message m = {.sender = NULL};
    struct draft d = {.args = args, .origin = o, .m = &m, .name = o->full_name, .error = reterr_text};
    pr_mail_crlf_encoder_init(&crlf);
    pr_mail_crlf_encode(&crlf, without_mark(input, &room), &text);
    pr_mail_crlf_finish(&crlf, &text);
    pr_buf_fini(&room);
    read_header(&d, pr_buf_slice(&text));
    int code = find_sender(&d);
    if (code == 0)
        code = find_recipients(&d);
    if (code == 0) {
        write_header(&d, &m.content);
        pr_buf_add(&m.content, d.body);
        struct pr_mail_line_check c;
        pr_mail_line_check_init(&c);
        pr_mail_line_check(&c, pr_buf_slice(&m.content));
        m.eight_bit = c.eight_bit;
        *ret = m;
    } else {
        cli_sendmail_message_fini(&m);
    }
    pr_buf_fini(&text);
    return code;
}

void cli_sendmail_message_fini(struct sendmail_message *m)
{
    pr_arena_fini(&m->arena);
    pr_map_fini(&m->seen);
    pr_buf_fini(&m->content);
    pr_free(m->rcpts);
    *m = (struct sendmail_message){.sender = NULL};
}
