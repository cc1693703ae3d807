/* mail_rows.h - the rows of GET /api/v2/mail: one for each time that a recipient was accepted or refused, with what
 * has become of it. Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_LOG_MAIL_ROWS_H
#define PR_SCHEDULER_API_LOG_MAIL_ROWS_H

#include "scheduler/api/api.h"
#include "scheduler/storage/queue/event.h"

struct mail_search {
    struct pr_slice outcome; /* empty: any */
    bool subjects;           /* the caller may read content */
};

/* False after an error reply. */
bool sched_mail_search_read(struct node *n, const struct pr_http_request *req, struct mail_search *ret,
                            struct pr_http_response *out);
/* Appends the row for an event `accepted` or `refused`. False: it is not wanted. */
bool sched_mail_row(const struct mail_search *q, struct shard *s, uint32_t shard, const struct event *e,
                    struct pr_buf *out);

#endif
