/* consent.h - which columns say who may get mail, and what their cells say.
 *
 * Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_LISTS_CONSENT_H
#define PR_DEPLOY_CLI_LISTS_CONSENT_H

#include "common/base/slice.h"

enum cli_consent {
    CLI_CONSENT_UNNAMED,  /* only a word like "unsubscribed" counts */
    CLI_CONSENT_IGNORED,  /* like "SMS Opt Out" */
    CLI_CONSENT_STATE,    /* a status or a part of a country */
    CLI_CONSENT_DOUBTFUL, /* like "Confirmed", which may be about anything */
    CLI_CONSENT_UNSURE,   /* like "Newsletter paused": it is about consent, but yes may mean either */
    CLI_CONSENT_GIVEN_AT,
    CLI_CONSENT_GIVEN,
    CLI_CONSENT_STATUS,
    CLI_CONSENT_REFUSED,
    CLI_CONSENT_REFUSED_AT, /* the time or the reason */
    CLI_CONSENT_NR
};

enum cli_says {
    CLI_SAYS_NOTHING,
    CLI_SAYS_STAYS,
    CLI_SAYS_UNCLEAR,
    CLI_SAYS_NO_MAIL, /* the reader has not agreed yet, or is inactive */
    CLI_SAYS_LEFT,
};

enum cli_consent cli_consent_named(struct pr_slice name);
enum cli_says cli_consent_read(enum cli_consent column, struct pr_slice cell);
/* Does a column of that name list failures of delivery, and not the readers' wishes? */
bool cli_consent_is_about_bounces(struct pr_slice name);

#endif
