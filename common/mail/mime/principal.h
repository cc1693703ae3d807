/* principal.h - who sends mail, and what they may say about it.
 *
 * It is a user (common/conf/receiving/principal.h), a token (common/auth/tokens.h) or a stored credential
 * (ingress/shell/customers/holder.h). A listener is the nameless principal of its clients that do not log in.
 *
 * Borrows: all texts, from its source. Thread: any. */
#ifndef PR_MAIL_PRINCIPAL_H
#define PR_MAIL_PRINCIPAL_H

#include "common/mail/mime/marks.h"

enum { PRINCIPAL_HASH_LEN = 32 };
enum principal_source { PRINCIPAL_LISTENER, PRINCIPAL_USER, PRINCIPAL_TOKEN, PRINCIPAL_CREDENTIAL };

struct principal {
    enum principal_source source;
    struct pr_slice name; /* for a credential, its ID */
    struct mail_marks marks;
    bool rules;              /* `may` is set; otherwise the defaults of ing_marks_may apply */
    unsigned may;            /* the marks that it may name: bits (1 << enum mail_mark) */
    unsigned denied_classes; /* bits (1 << enum mail_class) */
    char *const *patterns;   /* of its senders: an address, @domain or "*" */
    size_t n_patterns;
    struct pr_slice senders;                /* a token's patterns as they are written */
    unsigned char hash[PRINCIPAL_HASH_LEN]; /* of a token's or credential's secret */
    uint64_t generation;                    /* of a credential */
};

/* Case is ignored. A user may also use the null sender, for receipts, and its name if that is an address. A token's
 * pattern may be a bare domain. A token without patterns may use any sender, and so may a credential, which its
 * tenant's domains confine. delimiters: the characters that begin an address extension; may be NULL. */
bool pr_principal_may_send(const struct principal *p, struct pr_slice sender, const char *delimiters);

#endif
