/* tenant_mail.h - which messages each tenant has in a shard, and their totals.
 *
 *   ROW_TENANT_MESSAGE  tenant, 0, msg u64 -> nothing
 *   ROW_TENANT_TOTALS   tenant             -> struct wire_queued
 *   ROW_INDEXED         the last id that these cover; INDEX commands raise it, in the end to UINT64_MAX
 *
 * Thread: any, except where noted. Errors: as in queue_read.h. */
#ifndef PR_QUEUE_TENANT_MAIL_H
#define PR_QUEUE_TENANT_MAIL_H

#include "common/wire/rows.h"
#include "scheduler/storage/queue/queue_read.h"

/* Replaces the content of `out`, and returns it. */
struct pr_slice pr_tenant_message_key(struct pr_slice tenant, uint64_t msg_id, struct pr_buf *out);
/* Content and envelope, and an allowance for the other rows. */
static inline uint64_t pr_message_space(uint64_t stored_bytes, size_t envelope_bytes, size_t n_groups)
{
    return stored_bytes + envelope_bytes + 512 * (1 + n_groups);
}

/* As pr_qread_messages. Until the index is complete, the messages of others count towards max_rows. */
PR_MUST_USE int pr_qread_tenant_messages(struct stage *s, struct pr_slice tenant, uint64_t *cursor, uint32_t max_rows,
                                         qread_msg_fn on_row, void *data, bool *ret_more);

struct wire_queued pr_fsm_queued(const struct fsm *f, struct pr_slice tenant);
/* These two are for the shard's thread. fn gets each tenant that has mail. */
void pr_fsm_queued_each(const struct fsm *f,
                        void (*fn)(void *data, struct pr_slice tenant, const struct wire_queued *q), void *data);
uint64_t pr_fsm_indexed(const struct fsm *f);

#endif
