/* journal.h - the record of a transaction that was in doubt when the process died.
 *
 * The record is written before the end of content is sent, and again when the reply has arrived. Earlier stages need no
 * record: when a new process holds the lock, the old process and its sockets are gone. On restart:
 *   delivered -> DELIVERED; end of content sent, no reply -> UNKNOWN; all others -> ABORTED (safe to try again at
 *   once). Fixed size, so that a record can be stored in place in a mapped file. */
#ifndef PR_DELIVERER_CORE_JOURNAL_H
#define PR_DELIVERER_CORE_JOURNAL_H

#include "common/mail/client/mail.h"

struct dlv_ref {
    uint64_t msg_id;
    uint32_t group;
    uint64_t attempt_id;
};

enum { DLV_JOURNAL_RECORD = 64, DLV_JOURNAL_BITS = 13 /* bytes for DLV_RCPTS_MAX recipients */ };

struct dlv_journal_record {
    struct dlv_ref ref;
    uint64_t term;
    uint32_t shard;
    uint8_t n_rcpts;
    enum mail_taken taken; /* who reports the delivery to those that are marked as delivered */
    uint8_t delivered[DLV_JOURNAL_BITS]; /* a positive reply has arrived */
    uint8_t doubt[DLV_JOURNAL_BITS];     /* end of content sent, no reply yet */
};

void dlv_journal_mark(uint8_t bits[DLV_JOURNAL_BITS], size_t i, bool on);
/* The checksum is written last, so a partly written record fails the check. */
void dlv_journal_encode(const struct dlv_journal_record *r, uint8_t out[DLV_JOURNAL_RECORD]);
/* PR_ENOTFOUND: the slot is empty (all zero). PR_ECORRUPT: partly written, or not a record. */
PR_MUST_USE int dlv_journal_decode(const uint8_t in[DLV_JOURNAL_RECORD], struct dlv_journal_record *ret);
/* What to report for recipient i after a restart. */
enum mail_outcome dlv_journal_outcome(const struct dlv_journal_record *r, size_t i);

#endif
