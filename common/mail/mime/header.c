/* The header as it streams by, and the trace field and date that we write.
 *
 * Scanning goes line by line: what matters is the first octet of a line (a continuation, the empty line, or a new
 * field), then the name up to its colon; the rest of a line is skipped with memchr. A line ends at LF, so that a header
 * in BINARYMIME content cannot hide its Received fields behind bare LF. Each octet is looked at once. */
#include "common/mail/mime/header.h"

#include "common/mail/address.h"
#include "common/mail/text.h"

enum { LINE_START, LINE_CR /* CR as first octet of a line */, NAME,
       TLS_REQUIRED, PRECEDENCE /* the values of those fields */, REST, DONE };

void pr_mail_header_scan_init(struct pr_mail_header_scan *s) { *s = (struct pr_mail_header_scan){.state = LINE_START}; }

void pr_mail_header_scan_resume(struct pr_mail_header_scan *s)
{
    s->junk = s->done = false;
    s->state = LINE_START;
}

#define KNOWN(text, bit) {.name = (text), .len = sizeof(text) - 1, .seen = (bit)}
static const struct {
    const char *name;
    size_t len;
    unsigned seen;
} known[] = {
    KNOWN("Date", MAIL_HEADER_DATE),
    KNOWN("Message-ID", MAIL_HEADER_MESSAGE_ID),
    KNOWN("From", MAIL_HEADER_FROM),
    KNOWN("Subject", MAIL_HEADER_SUBJECT),
    KNOWN("Bcc", MAIL_HEADER_BCC),
    KNOWN("Resent-Bcc", MAIL_HEADER_BCC),
    KNOWN("To", MAIL_HEADER_TO),
    KNOWN("Cc", MAIL_HEADER_CC),
    KNOWN("Reply-To", MAIL_HEADER_REPLY_TO),
    KNOWN("In-Reply-To", MAIL_HEADER_IN_REPLY_TO),
    KNOWN("References", MAIL_HEADER_REFERENCES),
    KNOWN("DKIM-Signature", MAIL_HEADER_SIGNATURE),
    KNOWN("List-Unsubscribe", MAIL_HEADER_UNSUBSCRIBE),
    KNOWN("List-Unsubscribe-Post", MAIL_HEADER_ONE_CLICK),
    KNOWN("List-Id", MAIL_HEADER_LIST),
    KNOWN("List-Help", MAIL_HEADER_LIST),
    KNOWN("List-Subscribe", MAIL_HEADER_LIST),
    KNOWN("List-Post", MAIL_HEADER_LIST),
    KNOWN("List-Owner", MAIL_HEADER_LIST),
    KNOWN("List-Archive", MAIL_HEADER_LIST),
    KNOWN("X-Listmonk-Campaign", MAIL_HEADER_LIST), /* listmonk can be told to omit List-Unsubscribe */
};

const char *pr_mail_header_name(unsigned seen)
{
    size_t i = 0;
    while (known[i].seen != seen)
        i++;
    return known[i].name;
}

static void end_field_name(struct pr_mail_header_scan *s)
{
    struct pr_slice name = pr_slice_trim(pr_slice(s->name, s->name_len < sizeof s->name ? s->name_len : 0));
    if (pr_slice_eq_str(name, "received"))
        s->received++;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (name.len == known[i].len && pr_slice_ieq(name, pr_slice(known[i].name, known[i].len))) {
            s->twice |= s->seen & known[i].seen & MAIL_HEADER_ONCE;
            s->seen |= known[i].seen;
        }
    if (pr_mail_mark_field_may(s->marks, s->name[0]) && pr_mail_mark_field(s->marks, name) != SIZE_MAX)
        s->seen |= MAIL_HEADER_MARK;
}

static void count_field(struct pr_mail_header_scan *s, size_t n)
{
    s->field_len += n;
    if (s->field_len > s->longest_field)
        s->longest_field = s->field_len;
}

static void start_field(struct pr_mail_header_scan *s)
{
    s->field_len = 0;
    s->name_len = 0;
    s->gap = false;
    s->state = NAME;
}

/* The first octet of a line. */
static void start_line(struct pr_mail_header_scan *s, char c)
{
    if (c == '\n')
        s->state = DONE;
    else if (c == '\r')
        s->state = LINE_CR;
    else if (c == ' ' || c == '\t')
        s->state = REST;
    else
        start_field(s);
}

/* CR LF is the empty line, which belongs to no field; CR and anything else is a line of junk. */
static void after_cr(struct pr_mail_header_scan *s, char c)
{
    s->state = c == '\n' ? DONE : REST;
    if (s->state == REST)
        count_field(s, 1);
}

/* RFC 5322 3.6.8 and 4.5: printable characters, perhaps blanks, a colon. */
static bool continues_name(struct pr_mail_header_scan *s, char c)
{
    enum { NAME_MAX_OCTETS = 998 };
    bool blank = c == ' ' || c == '\t';
    s->gap = s->gap || blank;
    if (c == ':')
        return s->field_len > 0;
    return s->field_len < NAME_MAX_OCTETS && (blank || (!s->gap && c > ' ' && c <= '~'));
}

static bool has_read(const struct pr_mail_header_scan *s, const char *word)
{
    return pr_slice_eq_str(pr_slice_trim(pr_slice(s->name, s->name_len)), word);
}

static void take_name(struct pr_mail_header_scan *s, char c)
{
    if (c == ':') {
        end_field_name(s);
        s->state = has_read(s, "tls-required") ? TLS_REQUIRED : has_read(s, "precedence") ? PRECEDENCE : REST;
        s->name_len = 0;
    } else if (c == '\n') {
        s->state = LINE_START;
    } else if (s->name_len < sizeof s->name) {
        s->name[s->name_len++] = pr_lower(c);
    }
}

static void take_value(struct pr_mail_header_scan *s, char c)
{
    if (c == '\n') {
        if (s->state == TLS_REQUIRED && has_read(s, "no"))
            s->seen |= MAIL_HEADER_TLS_OPTIONAL;
        if (s->state == PRECEDENCE && (has_read(s, "bulk") || has_read(s, "list")))
            s->seen |= MAIL_HEADER_LIST;
        s->state = LINE_START;
    } else if (c != '\r' && s->name_len < sizeof s->name) {
        s->name[s->name_len++] = pr_lower(c);
    }
}

static void take_octet(struct pr_mail_header_scan *s, char c)
{
    if (s->state == LINE_START)
        start_line(s, c);
    else if (s->state == LINE_CR)
        after_cr(s, c);
    else if (s->state == TLS_REQUIRED || s->state == PRECEDENCE)
        take_value(s, c);
    if (s->state == NAME && s->strict && !continues_name(s, c)) {
        s->header_bytes -= s->field_len;
        s->junk = s->done = true;
        s->state = DONE;
        return;
    }
    if (s->state == NAME)
        take_name(s, c);
    s->header_bytes++;
    s->done = s->state == DONE;
    if (!s->done && s->state != LINE_CR)
        count_field(s, 1);
}

void pr_mail_header_scan(struct pr_mail_header_scan *s, struct pr_slice in)
{
    size_t at = 0;
    while (at < in.len && !s->done) {
        if (s->state != REST) {
            take_octet(s, in.ptr[at++]);
            continue;
        }
        size_t n = pr_slice_find(pr_slice_from(in, at), '\n');
        bool ended = n != SIZE_MAX;
        n = ended ? n + 1 : in.len - at;
        s->header_bytes += n;
        count_field(s, n);
        at += n;
        if (ended)
            s->state = LINE_START;
    }
}

size_t pr_mail_header_undecided(const struct pr_mail_header_scan *s)
{
    return s->state == LINE_CR ? 1 : s->state == NAME && s->name_len < sizeof s->name ? s->field_len : 0;
}

/* A value for the field: printable, without what would open a comment, a literal or the next clause. */
static void add_token(struct pr_buf *out, struct pr_slice value, size_t max)
{
    value = pr_slice_head(value, max);
    char *to = pr_buf_reserve(out, value.len);
    for (size_t i = 0; i < value.len; i++) {
        char c = value.ptr[i];
        bool plain = pr_is_alnum(c) || c == '.' || c == '-' || c == '_' || c == ':' || c == '/' || c == '+';
        to[i] = plain ? c : '?';
    }
    out->len += value.len;
}

static void add_name(struct pr_buf *out, struct pr_slice name)
{
    enum { NAME_MAX_OCTETS = 255 };
    if (name.len == 0) {
        pr_buf_str(out, "unknown");
    } else if (name.len >= 2 && name.ptr[0] == '[' && name.ptr[name.len - 1] == ']') {
        pr_buf_char(out, '[');
        add_token(out, pr_slice(name.ptr + 1, name.len - 2), NAME_MAX_OCTETS);
        pr_buf_char(out, ']');
    } else {
        add_token(out, name, NAME_MAX_OCTETS);
    }
}

static void add_address_literal(struct pr_buf *out, struct pr_slice address)
{
    enum { ADDRESS_MAX_OCTETS = 64 };
    pr_buf_char(out, '[');
    if (pr_slice_find(address, ':') != SIZE_MAX && !pr_slice_istarts(address, PR_SLICE_LIT("IPv6:")))
        pr_buf_str(out, "IPv6:");
    add_token(out, address, ADDRESS_MAX_OCTETS);
    pr_buf_char(out, ']');
}

/* Text inside a comment: parentheses and backslashes would end it or change its nesting. */
static void add_comment(struct pr_buf *out, struct pr_slice text)
{
    enum { COMMENT_MAX_OCTETS = 200 };
    size_t start = out->len;
    pr_mail_text_clean(pr_slice_head(text, COMMENT_MAX_OCTETS), false, out);
    for (size_t i = start; i < out->len; i++)
        if (out->ptr[i] == '(' || out->ptr[i] == ')' || out->ptr[i] == '\\')
            out->ptr[i] = '?';
}

static void add_remark(struct pr_buf *out, const char *opening, struct pr_slice text)
{
    if (text.len == 0)
        return;
    pr_buf_str(out, opening);
    add_comment(out, text);
    pr_buf_char(out, ')');
}

static void add_client(struct pr_buf *out, const struct mail_received *r)
{
    pr_buf_str(out, "from ");
    add_name(out, r->helo);
    pr_buf_str(out, " (");
    add_name(out, r->client_name);
    pr_buf_char(out, ' ');
    add_address_literal(out, r->client_address);
    pr_buf_char(out, ')');
    add_remark(out, "\r\n\t(using ", r->tls);
    add_remark(out, "\r\n\t(Authenticated sender: ", r->login);
    pr_buf_str(out, "\r\n\t");
}

void pr_mail_received_format(const struct mail_received *r, struct pr_buf *out)
{
    enum { TOKEN_MAX_OCTETS = 100, PATH_MAX_OCTETS = MAIL_PATH_MAX };
    pr_buf_str(out, "Received: ");
    if (!r->hides_client)
        add_client(out, r);
    pr_buf_str(out, "by ");
    add_name(out, r->by);
    add_remark(out, " (", r->software);
    pr_buf_str(out, " with ");
    add_token(out, r->with, TOKEN_MAX_OCTETS);
    pr_buf_str(out, " id ");
    add_token(out, r->id, TOKEN_MAX_OCTETS);
    if (r->for_.len > 0) {
        pr_buf_str(out, "\r\n\tfor <");
        pr_mail_text_clean(pr_slice_head(r->for_, PATH_MAX_OCTETS), true, out);
        pr_buf_char(out, '>');
    }
    if (r->priority != 0)
        pr_buf_printf(out, "\r\n\tPRIORITY %d", r->priority);
    pr_buf_str(out, r->for_.len > 0 ? "; " : ";\r\n\t");
    pr_mail_date_format(r->date, out);
    pr_buf_append(out, "\r\n", 2);
}

static void add_two(struct pr_buf *out, int n)
{
    pr_buf_char(out, (char)('0' + n / 10));
    pr_buf_char(out, (char)('0' + n % 10));
}

void pr_mail_date_format(pr_wall t, struct pr_buf *out)
{
    static const char days[7][4] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    static const char months[12][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                       "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    struct pr_civil c = pr_civil_utc(t);
    pr_buf_str(out, days[c.weekday]);
    pr_buf_str(out, ", ");
    add_two(out, c.day);
    pr_buf_char(out, ' ');
    pr_buf_str(out, months[c.month - 1]);
    pr_buf_char(out, ' ');
    pr_buf_u64(out, (uint64_t)c.year);
    pr_buf_char(out, ' ');
    add_two(out, c.hour);
    pr_buf_char(out, ':');
    add_two(out, c.minute);
    pr_buf_char(out, ':');
    add_two(out, c.second);
    pr_buf_str(out, " +0000");
}

struct pr_slice pr_mail_header_value(struct pr_slice content, const char *name)
{
    struct pr_slice rest = content;
    while (rest.len > 0 && rest.ptr[0] != '\r' && rest.ptr[0] != '\n') {
        const char *start = rest.ptr;
        do
            (void)pr_slice_cut(rest, '\n', &rest);
        while (rest.len > 0 && pr_is_blank(rest.ptr[0]));
        struct pr_slice value, field = pr_slice(start, rest.len > 0 ? (size_t)(rest.ptr - start) : content.len - (size_t)(start - content.ptr));
        if (pr_slice_ieq_str(pr_slice_trim(pr_slice_cut(field, ':', &value)), name))
            return pr_slice_strip(value);
    }
    return PR_SLICE_LIT("");
}
