/* api_kept.h - the content of a message that is queued or kept. Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_KEPT_API_KEPT_H
#define PR_SCHEDULER_API_KEPT_API_KEPT_H

#include "scheduler/api/api.h"
#include "scheduler/storage/queue/kept/kept_rows.h"

struct api_letter {
    uint32_t shard;
    uint64_t id;
    struct qread_msg msg;
    struct kept_mail kept; /* all zero while it is queued */
    struct mail_envelope envelope;
    struct pr_buf content;
    struct pr_arena arena;
};
/* The one that the path names. False after an error reply, which says why it is not kept. */
bool sched_api_letter_open(struct node *n, const struct pr_http_request *req, struct api_letter *ret,
                           struct pr_http_response *out);
void sched_api_letter_fini(struct api_letter *l);

/* Appends a row of the trace for each time that it was sent again. */
void sched_api_write_resends(struct node *n, uint32_t shard, uint64_t msg_id, struct pr_buf *out);

#endif
