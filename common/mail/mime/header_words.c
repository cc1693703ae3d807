#include "common/mail/mime/header_words.h"

#include "common/mail/address.h"
#include "common/mail/mime/header.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/transcode.h"

static void add_ascii(void *data, struct pr_slice address, struct pr_buf *out)
{
    size_t start = out->len;
    (void)data;
    if (pr_is_ascii(address) || pr_mail_mailbox_ascii(address, out) != 0) {
        out->len = start;
        pr_buf_add(out, address);
    }
}

bool pr_mail_header_needs_words(struct pr_slice header)
{
    struct pr_buf whole = {0}, out = {0};
    bool lost;
    if (pr_is_ascii(header) || !pr_utf8_valid(header) || pr_mail_header_value(header, "DKIM-Signature").len > 0)
        return false;
    /* As when it is converted: a domain has a form in ASCII, so only a local part can be lost. */
    pr_buf_add(&out, header);
    pr_buf_str(&out, "\r\n\r\n");
    pr_mail_header_rewrite(pr_buf_slice(&out), add_ascii, NULL, &whole);
    pr_buf_clear(&out);
    (void)pr_mail_transcode(MAIL_TO_ASCII_HEADER, pr_buf_slice(&whole), &out, &lost);
    pr_buf_fini(&whole);
    pr_buf_fini(&out);
    return !lost;
}
