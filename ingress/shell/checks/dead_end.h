/* dead_end.h - refuses a recipient whose route is an error, so that no report has to go to a sender who may be forged. Part of a
 * connection. */
#ifndef PR_INGRESS_SHELL_DEAD_END_H
#define PR_INGRESS_SHELL_DEAD_END_H

#include "common/table/transport_search.h"
#include "ingress/shell/checks/checks.h"

/* A zeroed struct is valid. */
struct dead_end {
    struct pr_transport_search search;
    struct pr_buf domain;
    struct mail_reply reply;
    char status[16];
};

/* For the table of checks. */
unsigned ing_dead_end_stages(const struct pr_config *config, const struct pr_conf_listener *listener);
enum check_answer ing_dead_end_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
void ing_dead_end_abort(struct connection *c);
void ing_dead_end_clear(struct dead_end *d);

#endif
