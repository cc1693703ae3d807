/* lost_mail.h - the recipients of one shard that were accepted after a backup, and that the journal has not seen end.
 *
 * Owns: copies of their envelopes. Thread: one at a time. */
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
/* The envelope and the group that the record is about; empty: it is not here. */
struct journal_record sched_lost_group(const struct lost_mail *l, const struct journal_record *r);

/* Takes out the oldest group, and appends a line of JSON for each of its recipients that no erasure concerns. *count
 * grows by their number. False: none is left. */
bool sched_lost_next(struct lost_mail *l, uint32_t shard, struct match *erased, struct pr_buf *out, uint64_t *count);
/* The same for all groups, into a file. Returns an errno. */
int sched_lost_write(struct lost_mail *l, uint32_t shard, struct match *erased, int fd, uint64_t *count);

/* The journal has no progress of erasures, so after a replay all that were ordered since the backup are open. */
PR_MUST_USE int sched_lost_read_erasures(struct stage *zero, struct match *out);
/* Masks the envelope in place, and decodes it. False: the whole message is erased. The second is for its recipients. */
bool sched_lost_envelope(struct match *erased, uint64_t msg_id, struct pr_slice envelope, struct pr_arena *arena,
                         struct mail_envelope *ret);
bool sched_lost_is_erased(struct match *erased, const struct mail_rcpt *to);
void sched_lost_line(uint32_t shard, uint64_t msg_id, const struct mail_envelope *v, struct pr_slice recipient,
                     struct pr_buf *out);

#endif
