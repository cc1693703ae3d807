/* api_join.h - /api/v1/join: join tokens, and the keys that have joined. Thread: any that may block. */
#ifndef PR_SCHEDULER_API_API_JOIN_H
#define PR_SCHEDULER_API_API_JOIN_H

#include "scheduler/api/context.h"
#include "scheduler/member/access.h"

void sched_api_join(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_join_edit(void *data, const struct pr_http_request *req, struct pr_http_response *out);

/* NULL: no token has this id. */
const struct wire_join_token *sched_api_join_token(const struct wire_cluster *c, uint64_t id);
/* Commits the edit if this node leads shard 0; otherwise PR_ENOTLEADER. *ret_refusal is static, or NULL. */
PR_MUST_USE int sched_api_access_edit(struct node *n, const struct access_edit *e, const char **ret_refusal);

#endif
