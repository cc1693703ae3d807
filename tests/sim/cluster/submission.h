/* submission.h - submitted mail gets a signature and return paths, as with the file that `postrider init` writes. */
#ifndef SIM_CLUSTER_SUBMISSION_H
#define SIM_CLUSTER_SUBMISSION_H

#include "world.h"

extern const char submission_settings[];
void submission_write_key(void);

/* Return paths give each recipient a transaction of its own. So that some transactions have several, mail with several
 * recipients at its first domain is relayed instead. */
bool mail_is_submitted(const struct mail *m);
unsigned mail_queued_groups(const struct mail *m);

/* Both end the run if submitted mail lacks what it should have. */
void submission_check_sender(const struct mail *m, struct pr_slice sender);
struct pr_slice submission_strip_signature(const struct mail *m, struct pr_slice content);

#endif
