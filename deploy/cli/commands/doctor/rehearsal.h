/* rehearsal.h - tries a delivery from each source and address family, up to the reply to RCPT, and turns what happens
 * into findings. Thread: main. */
#ifndef PR_DEPLOY_CLI_COMMANDS_DOCTOR_REHEARSAL_H
#define PR_DEPLOY_CLI_COMMANDS_DOCTOR_REHEARSAL_H

#include "deploy/cli/commands/doctor/doctor.h"

enum { REHEARSAL_ADDRESSES_MAX = 4 };

struct rehearsal {
    const char *tenant, *path_domain; /* given for a stored sending domain; otherwise NULL */
    const struct pr_conf_route *route;
    struct in6_addr chosen[REHEARSAL_ADDRESSES_MAX]; /* the public addresses that the system has sent from */
    size_t n;
    bool nat; /* it has sent from a private one */
};

bool cli_doctor_delivers_here(const struct pr_config *c);
/* NULL: no delivery is rehearsed here; the user is told why. */
const char *cli_doctor_recipient(const struct doctor *d);
/* domain: the sender's, or NULL. all_sources: also those that this mail does not use. False: it has no route. */
bool cli_doctor_rehearse(struct doctor *d, const char *to, const char *domain, bool all_sources,
                         struct rehearsal *seen);

#endif
