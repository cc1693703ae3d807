/* link_hosts.h - whether the tenants' own hosts for tracked links work. One is visited every few minutes while mail
 * asks for it, and counts only for a while after a good visit.
 *
 * Owns: what is known of each, and a thread while visits run. */
#ifndef PR_DELIVERER_SHELL_CHECKUP_LINK_HOSTS_H
#define PR_DELIVERER_SHELL_CHECKUP_LINK_HOSTS_H

#include "common/base/log.h"
#include "common/conf/config.h"

struct dlv_link_hosts;
struct dlv_link_hosts *dlv_link_hosts_new(struct pr_log *log);
/* NULL is a no-op, or false, in all three. */
void dlv_link_hosts_free(struct dlv_link_hosts *all);
/* Call it once a second, from one thread. It never blocks. */
void dlv_link_hosts_tick(struct dlv_link_hosts *all, struct pr_config *c);
/* Any thread. */
bool dlv_link_hosts_works(struct dlv_link_hosts *all, struct pr_slice url);

#endif
