/* milter_edit.h - applies the milters' changes of sender and recipients to an envelope.
 *
 * Owns: nothing; what is new lives in the arena. Thread: any. Errors: what is not an address is ignored. */
#ifndef PR_INGRESS_PROTOCOL_MILTER_EDIT_H
#define PR_INGRESS_PROTOCOL_MILTER_EDIT_H

#include "common/mail/envelope.h"
#include "ingress/protocol/milter_message.h"

struct ing_milter_edit {
    struct mail_envelope *envelope;
    struct pr_arena *arena;
    const char *own_domain, *hostname; /* for a recipient without a domain: the first, unless it is NULL or a pattern */
    const char *origin;                /* the domain for names without one; NULL: they are ignored */
    /* New recipients are not put into the envelope, because they may have aliases. */
    void (*added)(void *data, struct pr_slice address, unsigned notify);
    void (*ignored)(void *data, const char *what, struct pr_slice address);
    void *data;
};

/* False: no recipient is left. */
bool ing_milter_edit(const struct ing_milter_edit *edit, const struct ing_milter_message *m);

#endif
