/* s3_identity.h - keys for S3 from the environment variables of Amazon's SDKs, in their order: the keys themselves, a
 * web identity, a container's agent. An instance's metadata service is never asked. */
#ifndef PR_BACKUP_S3_IDENTITY_H
#define PR_BACKUP_S3_IDENTITY_H

#include "common/net/client/expiring.h"

/* A pr_renew_fn whose data is the bucket's region. The secret is the text of a credentials file. */
void pr_s3_identity_renew(void *region, struct pr_renewal *r);

/* Appends the URL of the container's agent. One of the two may be NULL. False: Amazon's SDKs would not ask it. */
PR_MUST_USE bool pr_s3_agent_url(const char *relative_uri, const char *full_uri, struct pr_buf *out);

#endif
