/* lost_mail.h - the recipients of one shard that were accepted after a backup, and that the journal has not seen end.
 *
 * Owns: copies of their envelopes. Thread: one at a time. No I/O. */
#ifndef PR_SCHEDULER_JOURNAL_LOST_MAIL_H
#define PR_SCHEDULER_JOURNAL_LOST_MAIL_H

#include "common/base/list.h"
#include "scheduler/erasure/match.h"
#include "scheduler/storage/queue/journal_rows.h"

struct lost_mail {
    struct pr_map by_place;
    struct pr_list in_order;
};
void sched_lost_init(struct lost_mail *l);
void sched_lost_fini(struct lost_mail *l);

void sched_lost_accepted(struct lost_mail *l, const struct journal_record *r);
void sched_lost_finished(struct lost_mail *l, const struct journal_record *r);
/* The encoded group that the record is about; empty: it is not here. */
struct pr_slice sched_lost_group(const struct lost_mail *l, const struct journal_record *r);

/* Takes out the oldest group, and appends a line of JSON for each of its recipients that no erasure concerns. *count
 * grows by their number. False: none is left. */
bool sched_lost_next(struct lost_mail *l, uint32_t shard, struct match *erased, struct pr_buf *out, uint64_t *count);

#endif
