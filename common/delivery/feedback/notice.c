/* Recipients and reasons in a text for people. The systems differ in their sentences, but nearly all begin a line with each failed
 * address and put its reason behind it. So there is one reader for all, and none for a single product. */
#include "common/base/alloc.h"
#include "common/delivery/feedback/report_internal.h"
#include "common/mail/mime/header.h"

static struct pr_slice between(const char *start, const char *end) { return pr_slice(start, (size_t)(end - start)); }

/* The address that the line begins with, behind any bullet or label; not behind Latin, Cyrillic or Chinese letters. */
static struct pr_slice leading_address(struct pr_slice line)
{
    struct pr_slice address = pr_report_address(line);
    if (address.len == 0)
        return address;
    struct pr_slice before = pr_slice_trim(between(line.ptr, address.ptr));
    if (pr_report_starts(before, PHRASES("recipient:", "recipient address:", "failed recipient:", "intended recipient:", "rcpt to:")))
        return address;
    for (size_t i = 0; i < before.len; i++)
        if (pr_is_alnum(before.ptr[i]) || (unsigned char)before.ptr[i] >= 0xe4 || ((unsigned char)before.ptr[i] & 0xf0) == 0xd0)
            return pr_slice_head(address, 0);
    return address;
}

/* Lines that repeat the original's fields or name its sender, and the banners of products. */
static bool is_aside(struct pr_slice line)
{
    return pr_report_starts(pr_slice_trim(line), PHRASES("subject:", "betreff:", "objet", "asunto:", "from:", "from ", "sender", "mail from",
                                                         "message-id", "cc:", "date:", "sent:", "reply-to:", "size", "*****"));
}

/* Eight octets, with ASCII letters in lower case. */
static uint64_t folded(const char *p)
{
    const uint64_t each = 0x0101010101010101;
    uint64_t v;
    memcpy(&v, p, sizeof v);
    uint64_t low = v & 0x7f * each, upper = (low + (0x80 - 'A') * each) & ~(low + (0x7f - 'Z') * each) & ~v & 0x80 * each;
    return v | upper >> 2;
}

/* Faster than pr_slice_ieq: a mail can have a hundred long addresses that differ only at their ends. */
static bool is_same(struct pr_slice a, struct pr_slice b)
{
    size_t at = 0;
    if (a.len != b.len)
        return false;
    for (; at + 8 <= a.len; at += 8)
        if (folded(a.ptr + at) != folded(b.ptr + at))
            return false;
    return pr_slice_ieq(pr_slice_from(a, at), pr_slice_from(b, at));
}

static size_t index_of(const struct pr_report *r, struct pr_slice address)
{
    size_t i = 0;
    while (i < r->n_rcpts && !is_same(r->rcpts[i].address, address))
        i++;
    return i;
}

static bool is_listed(const struct pr_report *r, struct pr_slice address) { return index_of(r, address) < r->n_rcpts; }

enum { MENTIONS_MAX = 4 * PR_REPORT_RCPTS_MAX };

/* The lines whose first address is that of a recipient. They are found once, not for each recipient. */
struct mentions {
    struct mention {
        struct pr_slice line, address;
        size_t rcpt; /* the first with that address */
        bool leads;
    } at[MENTIONS_MAX];
    size_t n;
};

static void find_mentions(const struct pr_report *r, struct pr_slice notice, struct mentions *ret)
{
    struct pr_slice line;
    ret->n = 0;
    while (ret->n < MENTIONS_MAX && pr_report_line(&notice, &line)) {
        struct pr_slice address = pr_report_address(line);
        size_t rcpt = address.len > 0 ? index_of(r, address) : r->n_rcpts;
        if (rcpt < r->n_rcpts)
            ret->at[ret->n++] = (struct mention){line, address, rcpt, leading_address(line).len > 0};
    }
}

/* The lines from the one that begins with the recipient to the next that begins with another; empty: no line begins with it. */
static struct pr_slice section_of(const struct mentions *all, struct pr_slice notice, size_t rcpt)
{
    const char *start = NULL;
    for (const struct mention *m = all->at; m < all->at + all->n; m++) {
        if (m->leads && start == NULL && m->rcpt == rcpt) {
            start = m->address.ptr + m->address.len;
            while (start < m->line.ptr + m->line.len && strchr(">:\")", *start) != NULL)
                start++;
        } else if (m->leads && start != NULL && m->rcpt != rcpt) {
            return between(start, m->line.ptr);
        }
    }
    return start == NULL ? pr_slice_head(notice, 0) : between(start, notice.ptr + notice.len);
}

/* The first line with the recipient and a reply code, or empty. */
static struct pr_slice reply_naming(const struct mentions *all, size_t rcpt)
{
    uint16_t code;
    for (const struct mention *m = all->at; m < all->at + all->n; m++)
        if (m->rcpt == rcpt && !is_aside(m->line) && pr_report_code(m->line, &code) != SIZE_MAX)
            return m->line;
    return PR_SLICE_LIT("");
}

static struct pr_slice paragraph_from(const char *start, struct pr_slice rest)
{
    struct pr_slice line;
    const char *end = rest.ptr;
    while (pr_report_line(&rest, &line) && pr_slice_trim(line).len > 0 && !pr_report_starts(pr_slice_trim(line), PHRASES("---", "===", ">>>")))
        end = line.ptr + line.len;
    return between(start, end);
}

/* The first paragraph with a reply code, from that line on; else the first with a status. */
static struct pr_slice reply_in(struct pr_slice s)
{
    struct pr_slice line, with_status = pr_slice_head(s, 0);
    const char *paragraph = s.ptr;
    uint16_t code;
    while (pr_report_line(&s, &line)) {
        paragraph = pr_slice_trim(line).len == 0 ? s.ptr : paragraph;
        if (is_aside(line))
            continue;
        if (pr_report_code(line, &code) != SIZE_MAX)
            return paragraph_from(line.ptr, s);
        struct pr_slice status = pr_report_status(line);
        if (with_status.len == 0 && status.len > 0 && status.ptr[0] != '2')
            with_status = paragraph_from(paragraph, s);
    }
    return with_status;
}

static bool has_words(struct pr_slice s)
{
    size_t letters = 0;
    for (size_t i = 0; i < s.len && letters < 4; i++)
        letters += pr_is_alpha(s.ptr[i]) || (unsigned char)s.ptr[i] >= 0x80;
    return letters == 4;
}

/* Advice lists all that could be wrong, and footers speak of viruses and of content. */
static bool ends_reason(struct pr_slice line)
{
    return pr_report_starts(pr_slice_trim(line), PHRASES("how to fix", "what you can do", "what to do", "possible reasons", "possible causes",
                                                         "common reasons", "disclaimer", "confidentiality")) ||
           pr_report_says(line, PHRASES("been scanned", "was scanned", "scanned by", "scanned for", "checked for virus", "is confidential",
                                        "are confidential", "contain confidential", "virus-free"));
}

static void add_words(struct pr_slice s, struct pr_buf *words)
{
    struct pr_slice line;
    while (words->len < 2 * PR_REPORT_TEXT_MAX && pr_report_line(&s, &line) && !(words->len > 0 && ends_reason(line)))
        if (!is_aside(line) && !ends_reason(line) && has_words(line))
            pr_buf_printf(words, "%.*s ", PR_SLICE_ARG(pr_slice_trim(line)));
}

/* The line that announces the first recipient. It may have the reason: "These mailboxes are full:". */
static struct pr_slice lead_in(const struct mentions *all, struct pr_slice notice)
{
    struct pr_slice line, last = pr_slice_head(notice, 0);
    const struct mention *m = all->at;
    while (m < all->at + all->n && !m->leads)
        m++;
    for (notice = m < all->at + all->n ? between(notice.ptr, m->line.ptr) : last; pr_report_line(&notice, &line);)
        last = has_words(line) ? line : last;
    return last;
}

static void diagnose_by_words(struct pr_report *r, struct pr_report_rcpt *rcpt, struct pr_slice s, struct pr_slice lead)
{
    struct pr_buf words = {0};
    add_words(s, &words);
    /* Most only say that delivery has failed. */
    if (!pr_report_says(lead, PHRASES("permanent", "following", "this message")) || pr_report_says(lead, PHRASES("because", "due to")))
        add_words(lead, &words);
    rcpt->diagnostic = pr_report_clean(pr_buf_slice(&words), &r->arena);
    pr_buf_fini(&words);
}

/* "host mx.example [192.0.2.1] said: ..." */
static struct pr_slice host_in(struct pr_slice s)
{
    const char *const *labels = PHRASES("host ", "host: ", "server ", "server: ", "talking to ");
    for (size_t at; (at = pr_report_find(s, labels)) != SIZE_MAX;) {
        size_t n = 0;
        s = pr_slice_from(s, at + 4);
        s = pr_slice_trim(pr_slice_from(s, pr_slice_istarts(s, PR_SLICE_LIT("ing to")) ? 6 : PR_MIN(pr_slice_find(s, ' '), s.len)));
        while (n < s.len && (pr_is_alnum(s.ptr[n]) || s.ptr[n] == '-' || (s.ptr[n] == '.' && n + 1 < s.len && pr_is_alnum(s.ptr[n + 1]))))
            n++;
        if (pr_slice_find(pr_slice_head(s, n), '.') != SIZE_MAX)
            return pr_slice_head(s, n);
    }
    return pr_slice_head(s, 0);
}

/* notice_host: the first host that the whole text names. */
static void explain(struct pr_report *r, size_t i, const struct mentions *all, struct pr_slice notice, struct pr_slice notice_host)
{
    struct pr_report_rcpt *rcpt = &r->rcpts[i];
    struct pr_slice section = section_of(all, notice, i), reply = PR_SLICE_LIT("");
    /* With several recipients, a reason must be tied to this one: a guess could make a living address a dead one. */
    bool alone = r->n_rcpts == 1, last = section.ptr + section.len == notice.ptr + notice.len;
    if (!alone && (last || !has_words(section)))
        reply = reply_naming(all, i);
    if (reply.len == 0)
        reply = reply_in(section);
    if (reply.len == 0 && alone)
        reply = reply_in(notice);
    struct pr_slice named = pr_report_address(reply);
    if (!alone && !pr_slice_ieq(named, rcpt->address) && is_listed(r, named))
        return;
    if (reply.len > 0)
        pr_report_diagnose(r, rcpt, reply);
    else if (rcpt->enhanced.len == 0 || pr_slice_iends(rcpt->enhanced, PR_SLICE_LIT(".0.0")))
        diagnose_by_words(r, rcpt, has_words(section) || !alone ? section : notice,
                          has_words(section) == alone ? lead_in(all, notice) : pr_slice_head(notice, 0));
    if (rcpt->remote.len == 0 && reply.len > 0)
        rcpt->remote = pr_report_clean(section.len > 0 ? host_in(section) : notice_host, &r->arena);
}

/* What the host has refused, if that was not RCPT; else NULL. In the words of Postfix, Exim, qmail and sendmail. */
static const char *refused_command(struct pr_slice s)
{
    if (pr_report_says(s, PHRASES("in reply to rcpt", "after rcpt to", ">>> rcpt to")))
        return NULL;
    if (pr_report_says(s, PHRASES("in reply to end of data", "after end of data", "after i sent the message", "after data:")))
        return "end of DATA";
    if (pr_report_says(s, PHRASES(">>> data"))) /* sendmail writes it before all replies to a pipeline */
        return pr_report_says(s, PHRASES("<<< 503", "<<< 554", "no valid rec", "550 5.1.1 <")) ? NULL : "end of DATA";
    if (pr_report_says(s, PHRASES("in reply to mail from", "after mail from", "after pipelined mail from", "but sender was rejected",
                                  ">>> mail from")))
        return "MAIL FROM";
    if (pr_report_says(s, PHRASES("after helo", "after ehlo", "my name was rejected", ">>> helo", ">>> ehlo")))
        return "HELO";
    return pr_report_says(s, PHRASES("refused to talk to me", "after initial connection", "but greeting failed")) ? "the connection" : NULL;
}

/* "User unknown" in reply to MAIL FROM is about the sender. Only the text for people says so, and pr_failure_of must know it. */
static void note_command(struct pr_report *r, struct pr_report_rcpt *rcpt, const char *command)
{
    struct pr_buf noted = {0};
    if (command == NULL || rcpt->diagnostic.len == 0)
        return;
    pr_buf_printf(&noted, "in reply to %s", command);
    if (pr_slice_find_slice(rcpt->diagnostic, pr_buf_slice(&noted)) == SIZE_MAX) {
        pr_buf_clear(&noted);
        pr_buf_printf(&noted, "%.*s (in reply to %s)", PR_SLICE_ARG(pr_slice_head(rcpt->diagnostic, PR_REPORT_TEXT_MAX - 100)), command);
        rcpt->diagnostic = pr_report_clean(pr_buf_slice(&noted), &r->arena);
    }
    pr_buf_fini(&noted);
}

/* "member@example.org (generated from list@example.com)": the fields of Exim name the list. */
static struct pr_slice member_of(struct pr_slice notice, struct pr_slice list)
{
    struct pr_slice line, previous = pr_slice_head(notice, 0);
    for (; pr_report_line(&notice, &line); previous = line) {
        size_t at = pr_report_find(line, PHRASES("generated from", "expanded from"));
        if (at == SIZE_MAX)
            continue;
        struct pr_slice member = pr_report_address(pr_slice_head(line, at));
        if (is_same(pr_report_address(pr_slice_from(line, at)), list))
            return member.len > 0 ? member : leading_address(previous);
    }
    return pr_slice_head(notice, 0);
}

void pr_report_explain(struct pr_report *r, struct pr_slice notice)
{
    struct mentions all;
    struct pr_slice host = host_in(notice);
    find_mentions(r, notice, &all);
    for (size_t i = 0; i < r->n_rcpts; i++) {
        struct pr_report_rcpt *rcpt = &r->rcpts[i];
        size_t first = rcpt->address.len > 0 ? index_of(r, rcpt->address) : i;
        if (rcpt->action == PR_REPORT_DELIVERED)
            continue;
        if (!has_words(rcpt->diagnostic) && first == i)
            explain(r, i, &all, notice, host);
        else if (!has_words(rcpt->diagnostic) && r->rcpts[first].action == rcpt->action)
            pr_report_diagnose(r, rcpt, r->rcpts[first].diagnostic);
        note_command(r, rcpt, refused_command(r->n_rcpts == 1 ? notice : section_of(&all, notice, i)));
    }
    if (r->n_rcpts > 0 && r->rcpts[0].action == PR_REPORT_FAILED)
        pr_report_forwarded(&r->rcpts[0], pr_report_clean(member_of(notice, r->rcpts[0].address), &r->arena));
}

/* Not the reporter, its postmaster, or the sender whom it writes to. */
static bool may_have_failed(const struct pr_report *r, struct pr_slice from, struct pr_slice to, struct pr_slice address)
{
    return address.len > 0 && !is_listed(r, address) && !pr_slice_ieq(address, from) && !pr_slice_ieq(address, to);
}

void pr_report_read_notice(struct pr_report *r, const struct report_parts *p, enum pr_report_action action)
{
    struct pr_slice from = pr_report_address(pr_mail_header_value(p->header, "From"));
    struct pr_slice to = pr_report_address(pr_mail_header_value(p->header, "To"));
    struct pr_slice line, address, rest = pr_mail_header_value(p->header, "X-Failed-Recipients");
    while (r->n_rcpts < PR_REPORT_RCPTS_MAX && (address = pr_report_address(rest)).len > 0) {
        if (!is_listed(r, address))
            (void)pr_report_add(r, address, action);
        rest = between(address.ptr + address.len, rest.ptr + rest.len);
    }
    if (r->n_rcpts > 0)
        return;
    size_t at = pr_report_find(p->notice, PHRASES("please contact", "please send mail to"));
    struct pr_slice helper = pr_report_address(pr_slice_head(pr_slice_from(p->notice, PR_MIN(at, p->notice.len)), 80));
    bool continued = false; /* a long sentence was folded just before an address */
    for (rest = p->notice; pr_report_line(&rest, &line);) {
        if (!continued && may_have_failed(r, from, to, address = leading_address(line)) && !pr_slice_ieq(address, helper))
            (void)pr_report_add(r, address, action);
        continued = pr_report_says(pr_slice_from(line, line.len - PR_MIN(line.len, (size_t)12)), PHRASES("contact", "mail to", "from"));
    }
    /* Old sendmails have only a transcript: "550 <a@example.com>... User unknown". */
    bool transcript = r->n_rcpts == 0;
    for (rest = p->notice; transcript && pr_report_line(&rest, &line);)
        if (pr_slice_starts(line, PR_SLICE_LIT("5")) && pr_report_says(line, PHRASES(">...")) &&
            may_have_failed(r, from, to, address = pr_report_address(line)))
            (void)pr_report_add(r, address, action);
    for (rest = p->notice; r->n_rcpts == 0 && pr_report_line(&rest, &line);)
        if (!is_aside(line) && !pr_report_says(line, PHRASES("contact", "postmaster@", "assistance", "mail from:")) &&
            may_have_failed(r, from, to, address = pr_report_address(line)) && !pr_slice_ieq(address, helper))
            (void)pr_report_add(r, address, action);
}
