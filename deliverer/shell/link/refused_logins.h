/* refused_logins.h - when the operator has changed a login, the destinations that refused the old one are tried at
 * once.
 *
 * Owns: the names of those destinations. Thread: the worker's. */
#ifndef PR_DELIVERER_SHELL_REFUSED_LOGINS_H
#define PR_DELIVERER_SHELL_REFUSED_LOGINS_H

#include "common/base/clock.h"
#include "common/base/slice.h"

struct dlv_worker;
struct wire_silence;

struct dlv_refused_logins *dlv_refused_logins_new(pr_mono now);
void dlv_refused_logins_free(struct dlv_refused_logins *all);
/* outdated: the attempt began under earlier settings. */
void dlv_refused_logins_note(struct dlv_worker *w, struct pr_slice destination, bool outdated);
/* A shard has stored this back-off. If a process has just started, it may have a better login. */
void dlv_refused_logins_told(struct dlv_worker *w, const struct wire_silence *s);
/* Call it once a second. */
void dlv_refused_logins_tick(struct dlv_worker *w, pr_mono now);

#endif
