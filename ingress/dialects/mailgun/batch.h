/* batch.h - Mailgun's batches, and its variables like %recipient.name%. Errors: as in dialect.h. */
#ifndef PR_INGRESS_DIALECTS_MAILGUN_BATCH_H
#define PR_INGRESS_DIALECTS_MAILGUN_BATCH_H

#include "ingress/dialects/dialect.h"

/* Turns the texts of the request into templates. With variables, each address in `to` gets a message of its own. */
bool ing_mailgun_personalize(struct ing_translation *t, const struct pr_slice *variables, size_t most);

/* template.c; call it first. variables: t:variables, or empty. */
bool ing_mailgun_use_template(struct ing_translation *t, struct pr_slice name, struct pr_slice variables);

/* The placeholders for the unsubscribe link. */
enum { ING_MAILGUN_LINK_NR = 3 };
extern const char *const ing_mailgun_links[ING_MAILGUN_LINK_NR];

#endif
