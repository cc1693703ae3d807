/* outages.h - reports that no mail leaves this process (core/outage.h). Thread: any; the lanes share it. */
#ifndef PR_DELIVERER_SHELL_OUTAGES_H
#define PR_DELIVERER_SHELL_OUTAGES_H

#include "deliverer/shell/link/jobs.h"

struct dlv_outages *dlv_outages_new(void);
void dlv_outages_free(struct dlv_outages *o);
void dlv_outages_note(const struct dlv_worker *w, const struct job *job);
void dlv_outages_tell(const struct dlv_worker *w);
/* Reports a next hop of the configuration that cannot be reached, or refuses our login. */
void dlv_outages_hop_failed(const struct conn *c, struct pr_slice error);
/* Tells the operator of the culprit in the job's judgement, or that it is one no longer. conn may be NULL. */
void dlv_outages_note_cause(const struct dlv_worker *w, const struct job *job, const struct conn *conn,
                            enum dlv_hop hop);

#endif
