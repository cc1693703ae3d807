/* keys.h - the keys under which tables are searched for a name or an address, in Postfix's order.
 * Owns: their text. A zeroed struct is valid. Thread: one at a time. */
#ifndef PR_ACCESS_KEYS_H
#define PR_ACCESS_KEYS_H

#include "common/mail/address.h"

/* The keys of one look-up, in order. A client whose name has many labels must not use up the room for the last keys,
 * which are the most general ones. So domains with more than ACCESS_PARENTS_MAX labels are left out. */
enum { ACCESS_PARENTS_MAX = 16, ACCESS_KEYS_MAX = 2 * ACCESS_PARENTS_MAX };
struct access_keys {
    struct pr_buf text;
    struct {
        size_t at, len;
    } keys[ACCESS_KEYS_MAX];
    size_t n;
    bool dotted; /* parent domains are written .example.com */
};

void pr_access_keys_clear(struct access_keys *k);
void pr_access_keys_fini(struct access_keys *k);
struct pr_slice pr_access_key(const struct access_keys *k, size_t i);
/* whole: the table contains patterns, so parts of the name are not tried (as in Postfix). */
void pr_access_keys_domain(struct access_keys *k, struct pr_slice domain, bool whole);
void pr_access_keys_address(struct access_keys *k, struct pr_slice address, bool whole);
void pr_access_keys_mailbox(struct access_keys *k, const struct mail_address *a, const char *delimiter, bool whole);
void pr_access_keys_text(struct access_keys *k, struct pr_slice text);
/* For tables of users: user+ext@domain, user@domain, with `bare` user+ext and user, then @domain. */
void pr_access_keys_user(struct access_keys *k, const struct mail_address *a, const char *delimiters, bool bare);

#endif
