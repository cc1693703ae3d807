/* alias_list.h - reads the value of an alias, or a line of a .forward or :include: file (aliases(5)).
 *
 * Owns: nothing; results borrow from the value. Thread: any. Errors: none. */
#ifndef PR_MAIL_ALIAS_LIST_H
#define PR_MAIL_ALIAS_LIST_H

#include "common/base/buf.h"

/* An alias for /dev/null becomes an address in this domain, whose route drops the mail. */
#define MAIL_DISCARD_DOMAIN "dev-null.invalid"

enum mail_alias_kind {
    MAIL_ALIAS_ADDRESS,
    MAIL_ALIAS_DISCARD,
    MAIL_ALIAS_COMMAND,
    MAIL_ALIAS_FILE,
    MAIL_ALIAS_INCLUDE
};

/* Takes the next member; empty at the end. Members are separated by commas, semicolons or white space, and addresses
 * may have names and comments. A command without quotes ends at a comma. A word that begins with # and is not an
 * address begins a remark. */
struct pr_slice pr_mail_alias_next(struct pr_slice *value);
enum mail_alias_kind pr_mail_alias_kind(struct pr_slice member);
/* Appends the command or path of a member that is not an address, without quotes. */
void pr_mail_alias_target(struct pr_slice member, struct pr_buf *out);

#endif
