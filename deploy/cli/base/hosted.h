/* hosted.h - is a domain listed in a table of domains? Asks the tables and waits for their answer. */
#ifndef PR_DEPLOY_CLI_BASE_HOSTED_H
#define PR_DEPLOY_CLI_BASE_HOSTED_H

#include "common/conf/receiving/domain_class.h"

/* domain: normalised. Foreign also if a table does not answer; that is printed. */
enum pr_domain_class cli_listed_domain(struct pr_config *c, struct pr_slice domain);

#endif
