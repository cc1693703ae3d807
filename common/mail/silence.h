/* silence.h - the mail that a remote host does not want for a while, as deliverers and schedulers tell each other.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_MAIL_SILENCE_H
#define PR_MAIL_SILENCE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"

/* The numbers are part of the protocol. */
enum mail_silence {
    MAIL_SILENCE_SOURCE, /* from one of our addresses */
    MAIL_SILENCE_SITE,   /* all of it */
    MAIL_SILENCE_SENDER, /* of a domain */
    MAIL_SILENCE_TENANT,
    MAIL_SILENCE_DKIM, /* signed by a domain */
    MAIL_SILENCE_RECIPIENT,
    MAIL_SILENCE_ALERT, /* none: operators are to see the refusal; its name is that of the rule */
    MAIL_SILENCE_DOMAIN,    /* for one recipient domain of a destination that has many: see pr_mail_silence_of_domain */
    MAIL_SILENCE_CAMPAIGN,  /* "tenant/campaign" */
    MAIL_SILENCE_FORWARDED, /* of others, with this domain in From */
    MAIL_SILENCE_NR,
};
extern const char *const pr_mail_silences[MAIL_SILENCE_NR];

/* Appends the name of a silence of a recipient domain: "firm.example/out1", or without a source "firm.example". */
void pr_mail_silence_of_domain(struct pr_slice domain, struct pr_slice source, struct pr_buf *out);

/* What happens to such mail. All zero: it waits. The numbers are part of the protocol. */
enum mail_heed_how { MAIL_HEED_WAIT, MAIL_HEED_SLOW, MAIL_HEED_MOVE /* it leaves from another source */, MAIL_HEED_NR };
struct mail_heed {
    enum mail_heed_how how;
    uint64_t rate_count, rate_per_ms; /* for MAIL_HEED_SLOW; not 0 */
};
extern const char *const pr_mail_heeds[MAIL_HEED_NR];
/* For numbers from other members and from the store. */
bool pr_mail_heed_is_valid(uint32_t about, uint32_t how, uint64_t rate_count, uint64_t rate_per_ms);

/* A deliverer begins the diagnostic like this, without a code, if it has kept the mail from the host. That counts as no attempt. */
#define MAIL_NOT_TRIED "not tried: "
/* In such a diagnostic, this follows the description of a pause. */
#define MAIL_NEXT_PROBE "; next probe in "

/* Mail that was already on its way is refused too, and each refusal would prolong the silence by a moment: that is no news. */
bool pr_mail_silence_is_news(uint64_t until_before_ms, uint64_t until_ms, uint64_t for_ms);

#endif
