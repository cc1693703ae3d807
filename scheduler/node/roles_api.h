/* roles_api.h - the API for an ingress that has a user of its own (separate_users), and so cannot open the admin
 * socket. It passes on its clients' requests for Mailgun's events and suppressions. Only a tenant's credential gives
 * rights here. Thread: main. */
#ifndef PR_SCHEDULER_NODE_ROLES_API_H
#define PR_SCHEDULER_NODE_ROLES_API_H

struct node;

/* Sets n->for_roles, if such an ingress may run here. A failure is logged, and the node works without it. */
void sched_roles_api_start(struct node *n);

#endif
