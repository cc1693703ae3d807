/* tracked.h - the links and the picture that a tracked message gets, just before it is signed.
 *
 * Owns: the signer. Thread: that of the worker. */
#ifndef PR_DELIVERER_SHELL_MESSAGE_TRACKED_H
#define PR_DELIVERER_SHELL_MESSAGE_TRACKED_H

#include "common/delivery/feedback/tracking.h"
#include "common/mail/mime/html_links.h"

struct job;
struct dlv_worker;

struct dlv_tracked {
    struct mail_tracker tracker; /* without data: the job is not tracked */
    struct tracking_signer signer;
    struct tracked_mail mail;
    struct pr_slice url;
};

/* Sets job->tracked, if the envelope asks for it. The job has one recipient. */
void dlv_job_track(const struct dlv_worker *w, struct job *job);

#endif
