/* ask_scheduler.h - one call to the admin API of any scheduler. Thread: one that may wait. */
#ifndef PR_INGRESS_SHELL_HTTP_ASK_SCHEDULER_H
#define PR_INGRESS_SHELL_HTTP_ASK_SCHEDULER_H

#include "common/net/client/call.h"
#include "ingress/shell/worker.h"

struct scheduler_call {
    const struct shared *shared;
    const struct pr_config *config;
    struct pr_http_call call;  /* without `to` and `tls` */
    struct http_answer answer; /* status 0: nobody has answered. The caller frees its body */
};
void ing_ask_scheduler(struct scheduler_call *a);

#endif
