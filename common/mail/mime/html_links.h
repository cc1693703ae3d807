/* html_links.h - replaces the targets of the links in HTML, and adds a picture. No other octet changes.
 *
 * It finds tags as the tokenizer of the HTML standard does, also in Outlook's conditional comments. A link stays as it
 * is whenever a browser might read it differently.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_MAIL_MIME_HTML_LINKS_H
#define PR_MAIL_MIME_HTML_LINKS_H

#include "common/base/buf.h"

enum { MAIL_LINK_TARGET_MAX = 2000 };

struct mail_tracker {
    /* The target is an http or https URL in printable ASCII. Appends what replaces it, which needs no escapes in HTML,
     * or nothing to leave it. NULL: all links stay. */
    void (*link)(void *data, struct pr_slice target, struct pr_buf *out);
    void *data;
    struct pr_slice picture; /* its URL; empty: none */
};

void pr_mail_html_track(struct pr_slice html, const struct mail_tracker *t, struct pr_buf *out);

#endif
