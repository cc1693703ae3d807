/* links.h - finds the addresses in a letter's HTML: links, pictures and style sheets, also in CSS and in Outlook's
 * conditional comments. The HTML is still a template, which an HTML parser would misread.
 *
 * Owns: nothing; a link borrows from the HTML. Thread: any. Errors: none. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_LINKS_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_LINKS_H

#include "common/base/slice.h"

struct cli_link {
    struct pr_slice url;     /* as it is written, without quotes and the white space around it */
    struct pr_slice element; /* such as "a" or "img" */
    bool is_picture;         /* the mail program shows it as part of the letter */
    bool is_local;           /* it is a relative address or names a file, so it leads nowhere in mail */
};

/* Set `rest` to the HTML, and the others to zero. */
struct cli_links {
    struct pr_slice rest;
    struct pr_slice element; /* whose attributes are being read */
    struct pr_slice css;     /* that is being read */
};

bool cli_links_next(struct cli_links *w, struct cli_link *ret);
/* "https" for https://example.com; empty if the address has none. */
struct pr_slice cli_link_scheme(struct pr_slice url);
bool cli_link_is_local(struct pr_slice url);

#endif
