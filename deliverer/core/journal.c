/* Record, little-endian: msg_id 8, attempt_id 8, term 8, group 4, shard 4, delivered 13, doubt 13, n_rcpts 1, version 1,
 * check 4. The two highest bits of `doubt` stand for no recipient; they have `taken`, which older programs ignore. */
#include "deliverer/core/journal.h"

#include "common/base/endian.h"

enum { VERSION = 1, CHECK_AT = DLV_JOURNAL_RECORD - 4, DOUBT_AT = 45, TAKEN_AT = DOUBT_AT + DLV_JOURNAL_BITS - 1, TAKEN_SHIFT = 6 };
_Static_assert((int)DLV_RCPTS_MAX <= DLV_JOURNAL_BITS * 8 - 2 && (int)MAIL_TAKEN_NR <= 4, "`taken` needs two bits");

void dlv_journal_mark(uint8_t bits[DLV_JOURNAL_BITS], size_t i, bool on)
{
    uint8_t bit = (uint8_t)(1u << (i % 8));
    if (on)
        bits[i / 8] |= bit;
    else
        bits[i / 8] &= (uint8_t)~bit;
}

static bool dlv_journal_marked(const uint8_t bits[DLV_JOURNAL_BITS], size_t i)
{
    return (bits[i / 8] >> (i % 8) & 1) != 0;
}

static uint32_t check(const uint8_t *record)
{
    return (uint32_t)pr_hash(pr_slice(record, CHECK_AT), VERSION);
}

void dlv_journal_encode(const struct dlv_journal_record *r, uint8_t out[DLV_JOURNAL_RECORD])
{
    pr_store_le(out, r->ref.msg_id, 8);
    pr_store_le(out + 8, r->ref.attempt_id, 8);
    pr_store_le(out + 16, r->term, 8);
    pr_store_le(out + 24, r->ref.group, 4);
    pr_store_le(out + 28, r->shard, 4);
    memcpy(out + 32, r->delivered, DLV_JOURNAL_BITS);
    memcpy(out + DOUBT_AT, r->doubt, DLV_JOURNAL_BITS);
    out[TAKEN_AT] |= (uint8_t)((unsigned)r->taken << TAKEN_SHIFT);
    out[58] = r->n_rcpts;
    out[59] = VERSION;
    pr_store_le(out + CHECK_AT, check(out), 4);
}

int dlv_journal_decode(const uint8_t in[DLV_JOURNAL_RECORD], struct dlv_journal_record *ret)
{
    static const uint8_t empty[DLV_JOURNAL_RECORD];
    if (memcmp(in, empty, sizeof empty) == 0)
        return PR_ENOTFOUND;
    unsigned taken = in[TAKEN_AT] >> TAKEN_SHIFT;
    if (in[59] != VERSION || in[58] > DLV_RCPTS_MAX || taken >= MAIL_TAKEN_NR || pr_load_le(in + CHECK_AT, 4) != check(in))
        return PR_ECORRUPT;
    *ret = (struct dlv_journal_record){
        .ref = {.msg_id = pr_load_le(in, 8), .attempt_id = pr_load_le(in + 8, 8), .group = (uint32_t)pr_load_le(in + 24, 4)},
        .term = pr_load_le(in + 16, 8),
        .shard = (uint32_t)pr_load_le(in + 28, 4),
        .n_rcpts = in[58],
        .taken = (enum mail_taken)taken,
    };
    memcpy(ret->delivered, in + 32, DLV_JOURNAL_BITS);
    memcpy(ret->doubt, in + DOUBT_AT, DLV_JOURNAL_BITS);
    ret->doubt[DLV_JOURNAL_BITS - 1] &= (1u << TAKEN_SHIFT) - 1;
    return 0;
}

enum mail_outcome dlv_journal_outcome(const struct dlv_journal_record *r, size_t i)
{
    if (dlv_journal_marked(r->delivered, i))
        return MAIL_OUTCOME_DELIVERED;
    return dlv_journal_marked(r->doubt, i) ? MAIL_OUTCOME_UNKNOWN : MAIL_OUTCOME_ABORTED;
}
