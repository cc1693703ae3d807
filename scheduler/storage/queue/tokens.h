/* tokens.h - what the state machine remembers of tokens (apply/fsm_requests.h).
 *
 * Thread: the shard's, with the stage locked. */
#ifndef PR_QUEUE_TOKENS_H
#define PR_QUEUE_TOKENS_H

#include "scheduler/storage/queue/campaigns/reader_rows.h"
#include "scheduler/storage/queue/fsm.h"

struct fsm_token {
    struct cmd_token token;
    enum wire_key_life life;
    struct reader_search readers; /* for WIRE_KEY_READER */
    uint64_t msg_id, request;     /* of the message that was stored under it */
};

/* now_ms: the queue's time, which in an idle shard is later than that of the last entry. PR_ENOTFOUND. */
PR_MUST_USE int pr_fsm_find_token(struct fsm *f, struct fsm_token *t, uint64_t now_ms);
/* True if a token of a mailing may still count at that time, or one of a reader that expires by itself. */
bool pr_fsm_remembers_mailings(struct fsm *f, uint64_t now_ms);

#endif
