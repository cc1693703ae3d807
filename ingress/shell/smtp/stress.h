/* stress.h - a listener that is nearly full gives its clients less time and fewer errors, so that idle clients make
 * room (Postfix: stress-adaptive behaviour). Clients in trusted networks keep the normal limits. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_STRESS_H
#define PR_INGRESS_SHELL_STRESS_H

#include "ingress/shell/worker_internal.h"

struct connection;
/* The options that apply to the connection now. */
const struct ing_options *ing_stress_options(const struct connection *c);
/* Call this several times a second. */
void ing_stress_tick(struct worker *w);

#endif
