/* Delivery status notifications.
 *
 *   1. the three parts are written to one buffer each: text for people, fields for software (RFC 3464), and the
 *      original or its header
 *   2. a boundary is derived from our header and the parts, and changed until it occurs in none of them
 *   3. header and parts are put together
 *
 * The report is ASCII unless its recipient's address has no ASCII form. So hosts without 8BITMIME or SMTPUTF8 accept
 * it, and no report about a report is needed.
 *
 * No input can add a line end: texts are cleaned and folded, the original goes through the CRLF encoder, and addresses
 * are cleaned again although a parser has accepted them. */
#include "common/mail/dsn/dsn.h"

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "common/mail/dsn/dsn_internal.h"
#include "common/mail/mime/header.h"
#include "common/mail/mime/mime.h"
#include "common/mail/reply.h"
#include "common/mail/text.h"
#include "common/mail/timing.h"

/* All three fit on one line: their sum is below MAIL_LINE_MAX. */
enum { ADDRESS_MAX = 900, TYPE_MAX = 64, NAME_MAX_OCTETS = 255 };
/* Length of the remote's text, which appears in two parts. It may be longer if there is room. */
enum { DIAGNOSTIC_MIN = 100, DIAGNOSTIC_MAX = 1000 };
/* Our own header, introductions (MAIL_DSN_TEXT_MAX) and delimiters; the fixed text about one recipient in both parts. */
enum { FRAME_MAX = 10 * 1024, STORY_MAX = 420 };

/* What a report of each kind says. */
static const struct {
    unsigned notify;       /* which recipients are reported: enum mail_notify */
    bool unasked;          /* also recipients without a NOTIFY parameter */
    const char *subject;
    const char *intro[2];
    const char *action;    /* RFC 3464 2.3.3 */
    uint16_t class_code;   /* class of its status codes */
    const char *status;    /* if no status is known */
} kinds[MAIL_DSN_KIND_NR] = {
    [MAIL_DSN_FAILURE] = {MAIL_NOTIFY_FAILURE, true, "Undelivered mail returned to sender",
                          {"Your message could not be delivered to the recipients listed below.",
                           "No further attempt will be made for them."},
                          "failed", 500, "5.0.0"},
    [MAIL_DSN_DELAY] = {MAIL_NOTIFY_DELAY, true, "Delayed mail, still being retried",
                        {"Your message has not yet been delivered to the recipients listed below.",
                         "You need not send it again: it stays in the queue and is tried again."},
                        "delayed", 400, "4.0.0"},
    [MAIL_DSN_DELIVERED] = {MAIL_NOTIFY_SUCCESS, false, "Mail delivered",
                            {"Your message was delivered to the recipients listed below.",
                             "You asked to be told."},
                            "delivered", 200, "2.0.0"},
    [MAIL_DSN_RELAYED] = {MAIL_NOTIFY_SUCCESS, false, "Mail handed on to the next host",
                          {"Your message was handed on to the hosts of the recipients listed below.",
                           "These do not report deliveries: unless it fails, you will hear no more of it."},
                          "relayed", 200, "2.0.0"},
    [MAIL_DSN_EXPANDED] = {MAIL_NOTIFY_SUCCESS, false, "Mail sent on to several recipients",
                           {"Each address listed below stands for several recipients.",
                            "Your message is on its way to them: unless it fails, you will hear no more of it."},
                           "expanded", 200, "2.0.0"},
};

bool pr_mail_dsn_wanted(const struct mail_rcpt *r, enum mail_dsn_kind kind)
{
    if (r->notify == 0)
        return kinds[kind].unasked;
    return (r->notify & MAIL_NOTIFY_NEVER) == 0 && (r->notify & kinds[kind].notify) != 0;
}

bool pr_mail_relies_on_bounces(const struct mail_envelope *e)
{
    return e->class_ != MAIL_CLASS_BULK && !e->by_credential && !pr_slice_starts(e->protocol, PR_SLICE_LIT("HTTP"));
}

/* Folding makes a text longer by less than a fifth. */
static size_t folded(size_t len) { return len + len / 5; }

/* A character outside ASCII may be written as \x{F6}. */
static size_t address_room(struct pr_slice address)
{
    return PR_MIN(pr_is_ascii(address) ? address.len : 3 * address.len, (size_t)ADDRESS_MAX);
}

/* The space for one recipient, with at most DIAGNOSTIC_MIN octets of the remote's text. */
static size_t share_of(const struct mail_rcpt *r)
{
    return STORY_MAX + 2 * address_room(r->address) + address_room(r->orcpt) +
           2 * folded(PR_MIN(r->remote.len, (size_t)NAME_MAX_OCTETS)) +
           2 * folded(PR_MIN(r->diagnostic.len, (size_t)DIAGNOSTIC_MIN));
}

size_t pr_mail_dsn_room(uint64_t original_bytes) { return MAIL_DSN_MAX - FRAME_MAX - returned_max(original_bytes); }

bool pr_mail_dsn_take(size_t *room, const struct mail_rcpt *r)
{
    size_t share = share_of(r);
    if (share > *room)
        return false;
    *room -= share;
    return true;
}

/* The longest text for each recipient beside a returned part of that size. */
static size_t words_max(const struct mail_dsn *d, size_t returned)
{
    size_t used = FRAME_MAX + returned;
    for (size_t i = 0; i < d->n_rcpts; i++)
        used += share_of(d->rcpts[i]);
    size_t spare = used < MAIL_DSN_MAX && d->n_rcpts > 0 ? (MAIL_DSN_MAX - used) / d->n_rcpts : 0;
    return PR_MIN(DIAGNOSTIC_MIN + spare / 2 * 5 / 6, (size_t)DIAGNOSTIC_MAX);
}

bool pr_mail_dsn_needs_utf8(const struct mail_dsn *d)
{
    struct pr_buf unused = {NULL, 0, 0};
    bool ascii = d->postmaster.len > 0 || pr_mail_mailbox_ascii(d->original->sender, &unused) == 0;
    pr_buf_fini(&unused);
    return !ascii;
}

/* Writes a host name or token; any character but letters, digits and a few signs becomes '?'. */
static void add_token(struct pr_buf *out, struct pr_slice s)
{
    s = pr_slice_head(s, NAME_MAX_OCTETS);
    for (size_t i = 0; i < s.len; i++) {
        char c = s.ptr[i];
        bool plain = pr_is_alnum(c) || pr_slice_find(PR_SLICE_LIT(".-_:[]+/"), c) != SIZE_MAX;
        pr_buf_char(out, plain ? c : '?');
    }
}

static void add_host(struct pr_buf *out, const struct mail_dsn *d)
{
    if (d->reporting_mta.len == 0)
        pr_buf_str(out, "localhost");
    else
        add_token(out, d->reporting_mta);
}

/* Addresses are not folded, because white space in a quoted local part is significant. */
static void add_address(struct pr_buf *out, struct pr_slice address, bool utf8)
{
    struct pr_buf ascii = {NULL, 0, 0};
    if (pr_mail_mailbox_ascii(address, &ascii) == 0)
        address = pr_buf_slice(&ascii);
    pr_mail_text_clean(pr_slice_head(address, ADDRESS_MAX), utf8, out);
    pr_buf_fini(&ascii);
}

/* Writes an address after its type. Only addresses of type utf-8 can contain non-ASCII characters. */
static void add_typed(struct pr_buf *out, struct pr_slice address, bool of_utf8, const struct style *as)
{
    if (of_utf8 && !as->utf8)
        pr_mail_unicode_encode(address, ADDRESS_MAX, out);
    else
        pr_mail_text_clean(pr_slice_head(address, ADDRESS_MAX), as->utf8, out);
}

static void add_date_field(struct pr_buf *out, const char *name, pr_wall t)
{
    pr_buf_str(out, name);
    pr_buf_str(out, ": ");
    pr_mail_date_format(t, out);
    add_crlf(out);
}

/* --- the part for people --- */

static void add_fixed(struct pr_buf *out, const char *text)
{
    pr_buf_str(out, text);
    add_crlf(out);
}

static void add_own_intro(struct pr_buf *out, struct pr_slice text, bool utf8)
{
    while (text.len > 0) {
        pr_mail_text_clean(pr_slice_cut(text, '\n', &text), utf8, out);
        add_crlf(out);
    }
}

static void add_postmaster_intro(struct pr_buf *out, const struct mail_dsn *d, bool utf8)
{
    if (d->original->sender.len == 0) {
        add_fixed(out, "A message with the null sender, such as a delivery report, could not be");
        add_fixed(out, "delivered to the recipients listed below, and cannot be returned.");
        return;
    }
    add_fixed(out, d->original->unverified ? "You get this report instead of the sender,"
                                           : "This is the postmaster's copy of a report to");
    pr_buf_char(out, '<');
    add_address(out, d->original->sender, utf8);
    pr_buf_str(out, ">.\r\n");
    if (d->original->unverified)
        add_fixed(out, "That address may be forged: the client was not trusted, and did not pass SPF.");
}

static bool has_own_intro(const struct mail_dsn *d) { return d->postmaster.len == 0 && d->text != NULL && d->text->text.len > 0; }

static void add_our_intro(struct pr_buf *out, const struct mail_dsn *d, bool utf8)
{
    pr_buf_str(out, "This is the mail system at host ");
    add_host(out, d);
    pr_buf_str(out, ".\r\n\r\n");
    if (d->postmaster.len > 0) {
        add_postmaster_intro(out, d, utf8);
        return;
    }
    add_fixed(out, kinds[d->kind].intro[0]);
    add_fixed(out, d->kind == MAIL_DSN_RELAYED && d->original->timing.by_mode != MAIL_BY_NONE && !d->original->timing.local
                       ? "You are told because you have set a deadline for it."
                       : kinds[d->kind].intro[1]);
    if (d->kind == MAIL_DSN_DELAY && d->will_retry_until.ms != 0) {
        pr_buf_str(out, "Attempts end on ");
        pr_mail_date_format(d->will_retry_until, out);
        pr_buf_str(out, ".\r\n");
    }
}

static void add_intro(struct pr_buf *out, const struct mail_dsn *d, bool utf8)
{
    if (has_own_intro(d))
        add_own_intro(out, d->text->text, utf8);
    else
        add_our_intro(out, d, utf8);
    add_crlf(out);
    pr_buf_str(out, "Queue id: ");
    add_token(out, d->queue_id);
    add_crlf(out);
    if (d->original->arrival.ms != 0)
        add_date_field(out, "Received", d->original->arrival);
    if (d->original->timing.by_mode != MAIL_BY_NONE)
        add_date_field(out, "Deadline", d->original->timing.by);
}

/* True if the recipient expired after temporary failures. In a result only the status X.4.7 (RFC 3463) tells that. */
static bool has_expired(const struct mail_rcpt *r)
{
    return r->status == MAIL_RCPT_EXPIRED || (r->code < 500 && pr_slice_eq_str(r->enhanced, "4.4.7"));
}

/* The text for people begins with the code ("550 "), so add it if the remote's text does not begin with it. */
static bool code_is_missing(const struct mail_rcpt *r)
{
    struct pr_slice t = r->diagnostic;
    uint32_t code;
    if (r->code == 0)
        return false;
    return t.len < 3 || pr_parse_u32(pr_slice_head(t, 3), 999, &code) != 0 || code != r->code;
}

/* Writes the code and text of the last reply in one piece, with limited length. */
static void add_diagnostic(struct pr_buf *out, const struct mail_rcpt *r, const struct style *as)
{
    if (code_is_missing(r)) {
        pr_buf_u64(out, r->code);
        pr_buf_char(out, ' ');
    }
    pr_buf_add(out, pr_slice_head(r->diagnostic, as->words_max));
}

static void add_story(struct pr_buf *out, const struct mail_dsn *d, const struct mail_rcpt *r, const struct style *as,
                      bool utf8)
{
    struct pr_buf words = {NULL, 0, 0};
    add_crlf(out);
    pr_buf_char(out, '<');
    add_address(out, r->address, utf8);
    pr_buf_str(out, ">:\r\n    ");
    bool told = r->code != 0 || r->diagnostic.len > 0;
    bool expired = d->kind == MAIL_DSN_FAILURE && has_expired(r);
    if (expired)
        pr_buf_str(&words, "it could not be delivered in time");
    else if (!told)
        pr_buf_str(&words, kinds[d->kind].class_code == 200 ? kinds[d->kind].action : "no further information");
    if (expired && told)
        pr_buf_str(&words, "; the last attempt ended with: ");
    if (r->remote.len > 0 && told) {
        pr_buf_str(&words, "host ");
        pr_buf_add(&words, pr_slice_head(r->remote, NAME_MAX_OCTETS));
        pr_buf_str(&words, r->code != 0 ? " said: " : ": ");
    }
    add_diagnostic(&words, r, as);
    pr_mail_text_fold(pr_buf_slice(&words), utf8, 4, "    ", out);
    add_crlf(out);
    pr_buf_fini(&words);
}

static void write_text(const struct mail_dsn *d, const struct style *as, bool utf8, struct pr_buf *out)
{
    add_intro(out, d, utf8);
    for (size_t i = 0; i < d->n_rcpts; i++)
        add_story(out, d, d->rcpts[i], as, utf8);
}

/* room: the space for this part. People may read any script, so the text is UTF-8 in every report; '?' replaces
 * characters only if the encoded text would be too long. */
static void make_text(const struct mail_dsn *d, const struct style *as, size_t room, struct part *p)
{
    struct pr_buf plain = {NULL, 0, 0};
    p->description = "Notification";
    p->type = "text/plain; charset=us-ascii";
    write_text(d, as, true, &p->body);
    if (pr_is_ascii(pr_buf_slice(&p->body)))
        return;
    p->type = "text/plain; charset=utf-8";
    p->encoding = "8bit";
    if (as->utf8)
        return;
    plain = p->body;
    p->body = (struct pr_buf){NULL, 0, 0};
    p->encoding = "quoted-printable";
    pr_mail_quoted_printable(pr_buf_slice(&plain), &p->body);
    pr_buf_fini(&plain);
    if (p->body.len <= room)
        return;
    pr_buf_clear(&p->body);
    p->type = "text/plain; charset=us-ascii";
    p->encoding = NULL;
    write_text(d, as, false, &p->body);
}

/* --- the part for software --- */

/* RFC 2852 5, RFC 4865 5.1 */
static void add_timing_fields(struct pr_buf *out, const struct mail_timing *t)
{
    if (t->by_mode != MAIL_BY_NONE)
        add_date_field(out, "Deliver-By-Date", t->by);
    if (t->hold_for_s > 0) {
        pr_buf_printf(out, "Future-Release-Request: for;%u\r\n", (unsigned)t->hold_for_s);
    } else if (t->release.ms != 0) {
        pr_buf_str(out, "Future-Release-Request: until;");
        pr_mail_time_format(t->release, out);
        add_crlf(out);
    }
}

/* RFC 3464 2.2 */
static void add_message_fields(struct pr_buf *out, const struct mail_dsn *d, const struct style *as)
{
    pr_buf_str(out, "Reporting-MTA: dns; ");
    add_host(out, d);
    add_crlf(out);
    if (d->original->envid.len > 0) {
        pr_buf_str(out, "Original-Envelope-Id: ");
        pr_mail_text_clean(pr_slice_head(d->original->envid, ADDRESS_MAX), as->utf8, out);
        add_crlf(out);
    }
    if (d->original->arrival.ms != 0)
        add_date_field(out, "Arrival-Date", d->original->arrival);
    add_timing_fields(out, &d->original->timing);
    pr_buf_str(out, "X-Postrider-Queue-Id: ");
    add_token(out, d->queue_id);
    add_crlf(out);
}

/* Writes the recorded status if it is valid and of the right class. An expired message gets a persistent transient
 * failure, because another message may be delivered. */
static void add_status(struct pr_buf *out, const struct mail_dsn *d, const struct mail_rcpt *r)
{
    enum mail_dsn_kind kind = d->kind;
    pr_buf_str(out, "Status: ");
    if (kind == MAIL_DSN_FAILURE && has_expired(r))
        pr_buf_str(out, d->overdue && d->original->timing.by_mode == MAIL_BY_RETURN ? "5.4.7" : "4.4.7");
    else if (kind == MAIL_DSN_DELAY && d->overdue)
        pr_buf_str(out, "4.4.7");
    else if (r->enhanced.len > 0 && pr_mail_enhanced_status(kinds[kind].class_code, r->enhanced) == r->enhanced.len)
        pr_buf_add(out, r->enhanced);
    else
        pr_buf_str(out, kinds[kind].status);
    add_crlf(out);
}

static void add_original_recipient(struct pr_buf *out, struct pr_slice orcpt, const struct style *as)
{
    struct pr_slice address;
    struct pr_slice type = pr_slice_cut(orcpt, ';', &address);
    if (type.len == 0 || address.len == 0)
        return;
    pr_buf_str(out, "Original-Recipient: ");
    add_token(out, pr_slice_head(type, TYPE_MAX));
    pr_buf_char(out, ';');
    add_typed(out, address, pr_slice_ieq(type, PR_SLICE_LIT("utf-8")), as);
    add_crlf(out);
}

static void add_final_recipient(struct pr_buf *out, struct pr_slice address, const struct style *as)
{
    struct pr_buf ascii = {NULL, 0, 0};
    bool utf8 = pr_mail_mailbox_ascii(address, &ascii) != 0;
    pr_buf_str(out, utf8 ? "Final-Recipient: utf-8; " : "Final-Recipient: rfc822; ");
    add_typed(out, utf8 ? address : pr_buf_slice(&ascii), utf8, as);
    add_crlf(out);
    pr_buf_fini(&ascii);
}

/* Writes the remote's reply (RFC 3464 2.3.6). Our own text appears only in the part for people. */
static void add_diagnostic_field(struct pr_buf *out, const struct mail_rcpt *r, const struct style *as)
{
    struct pr_buf words = {NULL, 0, 0};
    size_t start = out->len;
    if (r->code == 0 || r->remote.len == 0)
        return;
    pr_buf_str(out, "Diagnostic-Code: smtp;");
    add_diagnostic(&words, r, as);
    pr_buf_char(out, ' ');
    pr_mail_text_fold(pr_buf_slice(&words), as->utf8, out->len - start, "    ", out);
    add_crlf(out);
    pr_buf_fini(&words);
}

/* RFC 3464 2.3 */
static void add_recipient_fields(struct pr_buf *out, const struct mail_dsn *d, const struct mail_rcpt *r,
                                 const struct style *as)
{
    struct pr_slice unused;
    add_crlf(out);
    add_original_recipient(out, r->orcpt, as);
    add_final_recipient(out, r->address, as);
    pr_buf_str(out, "Action: ");
    add_fixed(out, kinds[d->kind].action);
    add_status(out, d, r);
    if (r->remote.len > 0) {
        pr_buf_str(out, "Remote-MTA: dns; ");
        add_token(out, pr_slice_cut(r->remote, ' ', &unused));
        add_crlf(out);
    }
    add_diagnostic_field(out, r, as);
    if (d->last_attempt.ms != 0)
        add_date_field(out, "Last-Attempt-Date", d->last_attempt);
    if (d->kind == MAIL_DSN_DELAY && d->will_retry_until.ms != 0)
        add_date_field(out, "Will-Retry-Until", d->will_retry_until);
}

static void make_status(const struct mail_dsn *d, const struct style *as, struct part *p)
{
    add_message_fields(&p->body, d, as);
    for (size_t i = 0; i < d->n_rcpts; i++)
        add_recipient_fields(&p->body, d, d->rcpts[i], as);
    p->encoding = pr_is_ascii(pr_buf_slice(&p->body)) ? NULL : "8bit";
    p->description = "Delivery report";
    p->type = as->utf8 ? "message/global-delivery-status" : "message/delivery-status";
}

/* --- the whole message --- */

enum { N_PARTS = 3 };

static void add_subject(struct pr_buf *out, const struct mail_dsn *d)
{
    struct pr_slice own = d->text == NULL ? pr_slice(NULL, 0) : d->postmaster.len > 0 ? d->text->postmaster_subject : d->text->subject;
    if (own.len > 0 && pr_is_ascii(own) && pr_slice_find_slice(own, PR_SLICE_LIT("=?")) != SIZE_MAX) {
        pr_buf_str(out, "Subject: "); /* the template has encoded it (RFC 2047) */
        pr_mail_text_clean(own, false, out);
        add_crlf(out);
        return;
    }
    if (own.len > 0) {
        pr_mail_field_text("Subject", own, out);
        return;
    }
    pr_buf_str(out, d->postmaster.len > 0 ? "Subject: Postmaster copy: " : "Subject: ");
    add_fixed(out, d->postmaster.len > 0 && d->original->sender.len == 0 ? "Undelivered mail without a sender" : kinds[d->kind].subject);
}

/* Writes our own header, up to the opening quote of the boundary. */
static void make_header(const struct mail_dsn *d, struct pr_buf *out)
{
    struct pr_slice to = d->postmaster.len > 0 ? d->postmaster : d->original->sender;
    if (d->text != NULL && d->text->from.len > 0) {
        pr_buf_str(out, "From: ");
        pr_mail_text_clean(d->text->from, false, out);
    } else {
        pr_buf_str(out, "From: Mail Delivery System <MAILER-DAEMON@");
        add_host(out, d);
        pr_buf_char(out, '>');
    }
    pr_buf_str(out, "\r\nTo: ");
    if (to.len == 0) {
        pr_buf_str(out, "undisclosed-recipients:;");
    } else {
        pr_buf_char(out, '<');
        add_address(out, to, true);
        pr_buf_char(out, '>');
    }
    add_crlf(out);
    add_subject(out, d);
    add_date_field(out, "Date", d->now);
    pr_buf_str(out, "Message-ID: <");
    add_token(out, d->message_id);
    pr_buf_char(out, '@');
    add_host(out, d);
    pr_buf_printf(out, ">\r\nAuto-Submitted: %s\r\n", d->postmaster.len > 0 ? "auto-generated" : "auto-replied");
    if (has_own_intro(d) && d->text->language.len > 0) {
        pr_buf_str(out, "Content-Language: ");
        add_token(out, d->text->language);
        add_crlf(out);
    }
    pr_buf_str(out, "MIME-Version: 1.0\r\n");
    pr_buf_str(out, "Content-Type: multipart/report; report-type=delivery-status;\r\n\tboundary=\"");
}

static bool occurs(struct pr_slice boundary, const struct pr_buf *header, const struct part *parts)
{
    bool found = pr_slice_find_slice(pr_buf_slice(header), boundary) != SIZE_MAX;
    for (size_t i = 0; i < N_PARTS; i++)
        found |= pr_slice_find_slice(pr_buf_slice(&parts[i].body), boundary) != SIZE_MAX;
    return found;
}

/* The boundary depends on a hash of all the text, including the Message-ID in the header, so nobody can write a message
 * that contains it. The search makes sure. */
static void make_boundary(const struct pr_buf *header, const struct part *parts, struct pr_buf *out)
{
    uint64_t seed = 0;
    do {
        uint64_t h = pr_hash(pr_buf_slice(header), seed++);
        for (size_t i = 0; i < N_PARTS; i++)
            h = pr_hash(pr_buf_slice(&parts[i].body), h);
        pr_buf_clear(out);
        pr_buf_printf(out, "=_postrider_%016llx%016llx", (unsigned long long)h,
                      (unsigned long long)pr_hash_u64(h ^ seed));
    } while (occurs(pr_buf_slice(out), header, parts));
}

static void add_part(struct pr_buf *out, const struct part *p, struct pr_slice boundary)
{
    pr_buf_str(out, "\r\n--");
    pr_buf_add(out, boundary);
    pr_buf_str(out, "\r\nContent-Description: ");
    pr_buf_str(out, p->description);
    pr_buf_str(out, "\r\nContent-Type: ");
    pr_buf_str(out, p->type);
    if (p->encoding != NULL) {
        pr_buf_str(out, "\r\nContent-Transfer-Encoding: ");
        pr_buf_str(out, p->encoding);
    }
    pr_buf_str(out, "\r\n\r\n");
    pr_buf_add(out, pr_buf_slice(&p->body));
}

void pr_mail_dsn_format(const struct mail_dsn *d, struct pr_buf *out)
{
    struct part parts[N_PARTS] = {{.description = NULL}};
    struct pr_buf header = {NULL, 0, 0}, boundary = {NULL, 0, 0};
    make_header(d, &header);
    struct style as = {.utf8 = pr_mail_dsn_needs_utf8(d)};
    pr_mail_dsn_original(d, &as, &parts[2]);
    as.words_max = words_max(d, parts[2].body.len);
    make_status(d, &as, &parts[1]);
    make_text(d, &as, MAIL_DSN_MAX - PR_MIN(parts[1].body.len + parts[2].body.len + FRAME_MAX, (size_t)MAIL_DSN_MAX), &parts[0]);
    make_boundary(&header, parts, &boundary);
    pr_buf_add(out, pr_buf_slice(&header));
    pr_buf_add(out, pr_buf_slice(&boundary));
    pr_buf_str(out, as.utf8 ? "\"\r\nContent-Transfer-Encoding: 8bit\r\n\r\n" : "\"\r\n\r\n");
    pr_buf_str(out, "This is a MIME-encapsulated message.\r\n");
    for (size_t i = 0; i < N_PARTS; i++) {
        /* The third part is optional (RFC 6522 section 3); it is empty when nothing of the original is left. */
        if (parts[i].body.len > 0)
            add_part(out, &parts[i], pr_buf_slice(&boundary));
        pr_buf_fini(&parts[i].body);
    }
    pr_buf_str(out, "\r\n--");
    pr_buf_add(out, pr_buf_slice(&boundary));
    pr_buf_str(out, "--\r\n");
    pr_buf_fini(&boundary);
    pr_buf_fini(&header);
}
