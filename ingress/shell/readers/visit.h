/* visit.h - one request at the listener for unsubscribe links. Thread: that of its connection, which may wait. */
#ifndef PR_INGRESS_SHELL_READERS_VISIT_H
#define PR_INGRESS_SHELL_READERS_VISIT_H

#include "common/http/http.h"
#include "common/mail/heard.h"
#include "ingress/shell/worker.h"

enum { VISIT_RETRY_S = 5 };

struct visit {
    const struct shared *shared;
    const struct pr_config *config;
    struct worker *worker;
    const struct pr_http_request *req;
};

void ing_reader_visit(const struct visit *v, struct pr_http_response *out);

struct reader_page;
void ing_reader_answer(const struct reader_page *page, unsigned status, struct pr_http_response *out);

struct pr_slice ing_last_segment(const struct pr_http_request *req);
struct outbox;
void ing_reader_tracked_link(const struct visit *v, struct outbox *outbox, struct pr_http_response *out);
void ing_reader_copy(const struct visit *v, struct pr_http_response *out);

/* NULL: the path is not that of a relay's webhook. */
const struct pr_conf_feedback_relay *ing_relay_of(const struct pr_config *c, const struct pr_http_request *req);
void ing_relay_webhook(const struct visit *v, const struct pr_conf_feedback_relay *relay, struct pr_http_response *out);

struct visit_event {
    struct mail_heard heard;
    uint32_t shard;
    uint64_t name; /* as for ing_telling_name */
};
/* False: some may be committed, and others not. */
bool ing_visit_commit(const struct visit *v, struct visit_event *events, size_t n);

#endif
