/* fsm_requests.h - tokens of requests with an Idempotency-Key. The window in memory holds FSM_DEDUP_MAX tokens of all
 * mail; these also have a row, so that they last FSM_DEDUP_MS at any rate:
 *
 *   0xff 'k' period u64, token -> time, message, request
 *
 * A period is FSM_DEDUP_MS long. The rows of one are removed together, when the next has ended.
 *
 * The keys of imported mail have only such a row, under 0xff 'm', with a period of 90 days. The tokens of mailings
 * and of readers (common/wire/key_life.h) have rows with periods of their own. A reader's token stays out of the
 * window, because it can be freed: its row is then empty. Readers get such rows only until the whole cluster can store
 * them by campaign (campaigns/reader_rows.h). */
#ifndef PR_QUEUE_FSM_REQUESTS_H
#define PR_QUEUE_FSM_REQUESTS_H

#include "scheduler/storage/queue/apply/fsm_internal.h"

/* Returns the key of the row, which is valid until f->name is used again. */
struct pr_slice pr_fsm_request_store(struct fsm *f, const struct cmd_enqueue *e);
/* For a token that the window does not have. PR_ENOTFOUND. */
PR_MUST_USE int pr_fsm_request_find(struct fsm *f, const struct cmd_enqueue *e, struct dedup_entry *ret);
/* Writes a reader's row again. */
void pr_fsm_request_restore(struct fsm *f, struct pr_slice key, uint64_t msg_id, uint64_t time_ms);
/* Call this when the time of the window has advanced from before_ms. */
PR_MUST_USE int pr_fsm_requests_expire(struct fsm *f, uint64_t before_ms);

#endif
