/* Finds out what a content requires of the next host, and what must be converted if the host does not support that. */
#include "common/mail/dot.h"
#include "common/mail/mime/header_words.h"
#include "common/mail/mime/transcode.h"
#include "common/mail/client/client.h"

/* Binary content: more than line ends would have to change. */
static bool is_binary(struct pr_slice s)
{
    if (s.len == 0)
        return false;
    if (memchr(s.ptr, '\0', s.len) != NULL)
        return true;
    for (size_t at = 0; at < s.len; at++) {
        if (s.ptr[at] == '\n')
            return true;
        if (s.ptr[at] != '\r')
            continue;
        if (at + 1 == s.len || s.ptr[at + 1] != '\n')
            return true;
        at++;
    }
    return false;
}

struct dlv_facts dlv_mail_look(const struct dlv_mail *m)
{
    const struct mail_envelope *e = m->envelope;
    bool eight_bit = e->body != MAIL_BODY_7BIT;
    if (!m->complete)
        return (struct dlv_facts){.known = true,
                                  .eight_bit = eight_bit && (m->fit & MAIL_TO_7BIT) == 0,
                                  .eight_bit_header =
                                      (e->smtputf8 || e->needs_words) && (m->fit & (MAIL_TO_7BIT | MAIL_TO_ASCII_HEADER)) == 0,
                                  .long_line = e->long_lines && (m->fit & MAIL_TO_LINES) == 0,
                                  .binary = e->body == MAIL_BODY_BINARYMIME && (m->fit & MAIL_TO_TEXT) == 0};
    if (e->body != MAIL_BODY_BINARYMIME && pr_mail_is_plain(m->content))
        return (struct dlv_facts){.known = true};
    struct pr_mail_line_check check;
    pr_mail_line_check_init(&check);
    pr_mail_line_check(&check, m->content);
    size_t end = check.eight_bit ? pr_slice_find_slice(m->content, PR_SLICE_LIT("\r\n\r\n")) : 0;
    struct pr_slice header = pr_slice_head(m->content, end);
    return (struct dlv_facts){.known = true,
                              .eight_bit = check.eight_bit,
                              .eight_bit_header = e->smtputf8 ? !pr_is_ascii(header) : e->submitted && pr_mail_header_needs_words(header),
                              .long_line = check.longest_line > MAIL_LINE_MAX,
                              .binary = e->body == MAIL_BODY_BINARYMIME && is_binary(m->content)};
}

unsigned dlv_mail_needs(const struct dlv_mail *m, const struct dlv_caps *caps, bool lmtp)
{
    const struct dlv_facts *f = &m->facts;
    bool raw = m->envelope->body == MAIL_BODY_BINARYMIME && (caps->bits & DLV_CAP_BINARYMIME) != 0;
    unsigned to = 0;
    if (f->binary && !raw)
        to |= MAIL_TO_TEXT | MAIL_TO_LINES;
    if (f->eight_bit && (caps->bits & DLV_CAP_8BITMIME) == 0)
        to |= MAIL_TO_7BIT | MAIL_TO_TEXT;
    /* RFC 6531 3.1. Mail that came without SMTPUTF8 is not sent with it, because a host further on might return it. Our own mailbox
     * servers get the header unchanged. */
    if (f->eight_bit_header && !(m->envelope->smtputf8 && (caps->bits & DLV_CAP_SMTPUTF8) != 0) && !lmtp)
        to |= MAIL_TO_ASCII_HEADER;
    /* RFC 5321 4.5.3.1.6 applies to messages submitted here. Messages from others pass through unchanged. */
    if (f->long_line && m->envelope->submitted && !raw)
        to |= MAIL_TO_LINES;
    return to & ~m->fit;
}
