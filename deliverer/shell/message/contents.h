/* contents.h - contents that come with their jobs, and the memory that they take. */
#ifndef PR_DELIVERER_SHELL_CONTENTS_H
#define PR_DELIVERER_SHELL_CONTENTS_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

struct dlv_contents *dlv_contents_new(void); /* free it with pr_free */
/* Changes the number of large contents that are being sent, and returns it. */
size_t dlv_contents_fetches(struct dlv_contents *c, int change);
struct batch *dlv_batch_new(struct dlv_worker *w, struct pr_bus_msg *msg); /* takes msg */
void dlv_batch_unref(struct dlv_worker *w, struct batch *b);
/* content lies in b. */
void dlv_contents_hold(struct dlv_worker *w, struct job *job, struct batch *b, struct pr_slice content, bool packed);
void dlv_contents_release(struct dlv_worker *w, struct job *job);
/* From the first call until the second, a job that waits may lose its content. */
void dlv_contents_wait(struct dlv_worker *w, struct job *job);
/* A connection takes the job: unpacks its content. False: that has failed, and the job waits again, without a content.
 */
bool dlv_contents_open(struct dlv_worker *w, struct job *job, pr_mono now);
void dlv_contents_ask(struct dlv_worker *w, struct job *job);
/* True: a job has asked for it, and msg is taken. */
bool dlv_contents_arrived(struct dlv_worker *w, struct pr_bus_msg *msg, const struct wire_body_chunk *chunk);

#endif
