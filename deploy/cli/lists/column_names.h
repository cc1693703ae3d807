/* column_names.h - what a column of CSV or a field of JSON holds, by the names that mail services give them in their
 * exports.
 *
 * Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_LISTS_COLUMN_NAMES_H
#define PR_DEPLOY_CLI_LISTS_COLUMN_NAMES_H

#include "common/mail/heard.h"

enum cli_holds {
    CLI_HOLDS_UNKNOWN,
    CLI_HOLDS_SENDER, /* an address, but never the one to suppress */
    CLI_HOLDS_TENANT,
    CLI_HOLDS_LIST,
    CLI_HOLDS_CAUSE,
    CLI_HOLDS_TYPE,   /* perhaps a service's word for the cause */
    CLI_HOLDS_STATUS, /* that, or the code of a reply */
    CLI_HOLDS_CREATED,
    CLI_HOLDS_TAGS,
    CLI_HOLDS_GROUP,        /* the number of one of SendGrid's */
    CLI_HOLDS_UNSUBSCRIBED, /* Mailchimp's two times */
    CLI_HOLDS_CLEANED,
    CLI_HOLDS_INACTIVE, /* whether Postmark stops mail, and who has asked for that */
    CLI_HOLDS_ORIGIN,
    CLI_HOLDS_DETAIL,
    CLI_HOLDS_REASON,
    /* The address; of two such columns the later kind counts. */
    CLI_HOLDS_ADDRESS, /* may also be a street */
    CLI_HOLDS_SOME_EMAIL,
    CLI_HOLDS_EMAIL,
    CLI_HOLDS_RECIPIENT,
    CLI_HOLDS_NR,
};

enum cli_holds cli_column_holds(struct pr_slice name);
/* Also true of a name like "Work Email", which does not say whose address it is. */
bool cli_column_may_hold_address(struct pr_slice name);
/* For words like HardBounce; MAIL_CAUSE_NR: it is none of them. */
enum mail_cause cli_column_cause(struct pr_slice word);
/* For words like SoftBounce. "Blocked" counts only as a type of bounce: elsewhere a person may have done that. */
bool cli_column_harmless(struct pr_slice word, bool is_type);
/* For words like Subscribed. */
bool cli_column_active(struct pr_slice word);

#endif
