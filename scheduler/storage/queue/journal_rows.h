/* journal_rows.h - what a shard has recorded for the backups' journal and not yet stored outside the cluster
 * (scheduler/journal/README.md). Stable on disk and in that storage. Integers are little-endian.
 *
 *   meta "journal"            -> struct journal_head
 *   ROW_JOURNAL  number be64  -> term u64, time u64, records of one log entry
 *
 *   record  type u8, then
 *     JOURNAL_ACCEPTED  message u64, group u16, recipients u16, envelope, group. Both as the queue stores them, after a
 *                       length u32. An empty envelope is that of the last such record in the row
 *     JOURNAL_FINISHED  message u64, group u16, index u16, final event u8
 *     JOURNAL_COMMAND   a log entry with one command, after a length u32
 *     JOURNAL_LOSS      enum journal_loss u8, which holds from here on
 *
 * Borrows: what is decoded points into its input. Thread: any. Errors: PR_ECORRUPT, and those of the store. */
#ifndef PR_SCHEDULER_STORAGE_QUEUE_JOURNAL_ROWS_H
#define PR_SCHEDULER_STORAGE_QUEUE_JOURNAL_ROWS_H

#include "common/mail/heard.h"
#include "scheduler/storage/store/stage.h"

#define JOURNAL_HEAD PR_SLICE_LIT("journal")

/* What is left out because too much waits. Records of mail are many, so they give way to the others. */
enum journal_loss { JOURNAL_LOSES_NOTHING, JOURNAL_LOSES_MAIL, JOURNAL_LOSES_ALL, JOURNAL_LOSS_NR };

struct journal_head {
    bool on;
    bool fresh; /* the shard had had no mail when it was turned on */
    enum journal_loss loss;
    uint64_t since_ms, start;  /* when it was last turned on, and the number of the first row after that */
    uint64_t first, next;      /* the store has the rows [first, next) */
    uint64_t bytes, max_bytes; /* of those rows; beyond the second, mail is left out */
    uint64_t purge_at;         /* rows below this may name an erased person; 0: none does */
};
/* Clears `out` first. */
void pr_journal_head_encode(const struct journal_head *h, struct pr_buf *out);
/* With the stage's lock held, and without. */
PR_MUST_USE int pr_journal_head_peek(struct stage *s, struct journal_head *ret);
PR_MUST_USE int pr_journal_head(struct stage *s, struct journal_head *ret);

/* Replaces the content of `out`, and returns it. */
struct pr_slice pr_journal_key(uint64_t number, struct pr_buf *out);

enum journal_type { JOURNAL_ACCEPTED = 1, JOURNAL_FINISHED, JOURNAL_COMMAND, JOURNAL_LOSS };
struct journal_record {
    enum journal_type type;
    uint64_t msg_id;
    uint16_t group;
    uint16_t index; /* ACCEPTED: the number of recipients */
    enum mail_event event;
    enum journal_loss loss;
    struct pr_slice envelope;
    struct pr_slice bytes; /* the group, or the entry */
};
/* Appends. */
void pr_journal_record_encode(const struct journal_record *r, struct pr_buf *out);
/* Takes it from the front of *in. */
PR_MUST_USE int pr_journal_record_next(struct pr_slice *in, struct journal_record *ret);

struct journal_row {
    uint64_t term, time_ms; /* of the entry */
    struct pr_slice records;
};
PR_MUST_USE int pr_journal_row_decode(struct pr_slice in, struct journal_row *ret);

#endif
