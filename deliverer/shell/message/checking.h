/* checking.h - rules about the content of outgoing mail. */
#ifndef PR_DELIVERER_SHELL_CHECKING_H
#define PR_DELIVERER_SHELL_CHECKING_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* A mail for an SMTP host begins: rules apply to its content. False: it must wait, and *ret_verdict says why. */
bool dlv_job_checks(struct dlv_worker *w, struct job *job, struct dlv_verdict *ret_verdict);
/* One pass over a content. */
struct checking *dlv_checking_new(struct conn *c, void (*done)(struct conn *c));
/* NULL is a no-op. */
void dlv_checking_free(struct checking *k);
/* Compares the next octets (copied); done is called when they are ready to be taken. */
void dlv_checking_give(struct checking *k, struct pr_slice bytes, bool last);
bool dlv_checking_works(const struct checking *k);
/* Borrowed until the next call of give. */
bool dlv_checking_take(struct checking *k, struct pr_slice *ret, bool *ret_last);
void dlv_checking_log(const struct checking *k, const struct job *job);

#endif
