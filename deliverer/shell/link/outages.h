/* outages.h - reports that no mail leaves this process (core/outage.h). Thread: any; the lanes share it. */
#ifndef PR_DELIVERER_SHELL_OUTAGES_H
#define PR_DELIVERER_SHELL_OUTAGES_H

#include "deliverer/shell/link/jobs.h"

struct dlv_outages *dlv_outages_new(void);
void dlv_outages_free(struct dlv_outages *o);
void dlv_outages_note(const struct dlv_worker *w, const struct job *job);
void dlv_outages_tell(const struct dlv_worker *w);

#endif
