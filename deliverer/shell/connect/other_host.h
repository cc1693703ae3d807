/* other_host.h - takes a deferred message to another host of its domain. */
#ifndef PR_DELIVERER_SHELL_OTHER_HOST_H
#define PR_DELIVERER_SHELL_OTHER_HOST_H

#include "deliverer/shell/connect/conn.h"

/* Call this when all recipients are decided. True: do not report the mail yet, another host will be tried. */
bool dlv_other_host_take(struct conn *c, struct job *job);
/* The other host left the mail undecided. False: the connection is not with such a host. */
bool dlv_other_host_return(struct conn *c, struct job *job);
/* Call this after a step, or a closed session. True: the connection has left its host and looks for the other one. */
bool dlv_other_host_go(struct conn *c);
/* The mail to give to the other host now, or NULL. */
struct job *dlv_other_host_bring(struct conn *c);
/* True for the host that deferred the mail. */
bool dlv_other_host_tried(const struct conn *c, const char *host, const struct in6_addr *addr);
/* The connection ends: if the mail is still undecided, it is reported with the first host's answer. */
void dlv_other_host_end(struct conn *c);

#endif
