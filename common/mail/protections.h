/* protections.h - what the operator enforces for a credential, whatever its holder writes. Pure. */
#ifndef PR_MAIL_PROTECTIONS_H
#define PR_MAIL_PROTECTIONS_H

#include "common/mail/envelope.h"

/* Stored: never reorder. */
enum mail_protection {
    MAIL_PROTECT_LINK = 1,         /* our unsubscribe fields replace the message's own */
    MAIL_PROTECT_ALL_LISTS = 2,    /* our link unsubscribes from the tenant, not from one list */
    MAIL_PROTECT_BOUNCES = 4,      /* neither the null sender nor NOTIFY hides asynchronous bounces */
    MAIL_PROTECT_SUPPRESSIONS = 8, /* it changes the suppression list with MAIL_AUTHORITY_TENANT */
    MAIL_LINK_FOR_ALL = 64,        /* only of a message: the field that ours replaces has asked for MAIL_ALL_QUERY, */
    MAIL_LINK_FOR_TAGS = 128,      /* or for MAIL_TAG_QUERY */
};
enum { MAIL_PROTECTION_NR = 4 };
extern const char *const pr_mail_protection_names[MAIL_PROTECTION_NR];

/* Carries them through a content filter. It can only restrict, so its author need not be trusted. */
#define MAIL_PROTECTIONS_FIELD "X-Postrider-Protections"
void pr_mail_protections_write(unsigned protections, struct pr_buf *out);
unsigned pr_mail_protections_read(struct pr_slice value);

/* Has it the null sender, and an origin from which bounces come? A tenant's application sends none. */
bool pr_mail_is_bounce(const struct mail_envelope *e);
bool pr_mail_gets_return_path(const struct mail_envelope *e);

#endif
