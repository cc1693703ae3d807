/* admin_certificate.h - the certificate of the admin API (admin.tls), which is read again when its files change.
 * While there is none that can be used, nobody is answered over TCP; mail goes on. Without that setting, the cluster's
 * machines use pre-shared keys (common/join/admin_psk.h), and other clients plain HTTP.
 *
 * Owns: the certificate and the watch over its files. Thread: the main one. Errors: logged. */
#ifndef PR_SCHEDULER_NODE_ADMIN_CERTIFICATE_H
#define PR_SCHEDULER_NODE_ADMIN_CERTIFICATE_H

#include "scheduler/api/context.h"

struct admin_certificate *sched_admin_certificate_new(struct node *n);
void sched_admin_certificate_load(struct admin_certificate *a);
/* Call it after the servers have stopped. NULL is a no-op. */
void sched_admin_certificate_free(struct admin_certificate *a);
/* For the options of a server at this address; NULL: it has no TLS. Warns if tokens would then cross the network. */
struct pr_http_certificate *sched_admin_certificate_for(struct node *n, const struct pr_hostport *at);
void sched_admin_certificate_second(const struct admin_certificate *a);

#endif
