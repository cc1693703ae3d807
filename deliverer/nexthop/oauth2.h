/* oauth2.h - gets access tokens for a relay, with client credentials or a refresh token (RFC 6749 4.4 and 6). */
#ifndef PR_DELIVERER_OAUTH2_H
#define PR_DELIVERER_OAUTH2_H

#include "common/net/client/expiring.h"

struct dlv_oauth2 {
    char *file;
    const char *state_dir; /* keeps the refresh token with which the issuer has replaced the file's */
    bool read_only;        /* the directory belongs to another process */
};

/* A pr_renew_fn for a struct dlv_oauth2. It reads the file each time. */
void dlv_oauth2_renew(void *data, struct pr_renewal *r);

#endif
