/* zone_update.h - runs dkim.rotation.program to add or remove the record of a key, and waits for it.
 *
 * Owns: nothing. Thread: any that may wait for two minutes. Errors: PR_EIO, with a sentence. */
#ifndef PR_SENDER_ZONE_UPDATE_H
#define PR_SENDER_ZONE_UPDATE_H

#include <stdatomic.h>

#include "common/conf/config.h"

enum zone_action { ZONE_ADD, ZONE_REPLACE /* whatever that name has */, ZONE_REMOVE };

struct zone_update {
    enum zone_action action;
    const char *name, *record;
    bool quiet;              /* what the program prints goes into the sentence, and not to our standard error */
    const atomic_bool *stop; /* ends the program when it is set; may be NULL */
};

/* There must be a program. */
PR_MUST_USE int pr_sender_zone_update(const struct pr_conf_rotation *how, const struct zone_update *u,
                                      struct pr_buf *reterr);

#endif
