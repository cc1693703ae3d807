/* exports.h - what a row in the export of Mailchimp, Mailgun, SendGrid, Postmark or Amazon SES says about its address.
 *
 * Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_LISTS_EXPORTS_H
#define PR_DEPLOY_CLI_LISTS_EXPORTS_H

#include "deploy/cli/lists/column_names.h"

struct cli_export_verdict {
    enum mail_cause cause; /* MAIL_CAUSE_NR: the row does not say */
    bool harmless;         /* it is no reason to stop mail, like a full mailbox */
    bool unclear;          /* mail has failed, but the row does not say why */
    bool active;           /* it seems to be a reader who has not left */
    struct pr_slice tags;  /* the recipient has left only these */
    struct pr_slice group; /* the number of the one group at SendGrid that was left */
};

/* of: a value for each kind of column, with a NULL pointer if there is no such column. */
struct cli_export_verdict cli_export_judge(const struct pr_slice of[CLI_HOLDS_NR], const char *file);
/* Is the row clearly from such an export? Its other columns may then be contact fields with any name. */
bool cli_export_is_known(const struct pr_slice of[CLI_HOLDS_NR], const char *file);

#endif
