/* event_rows.h - the stored form of the event log, shared by its writer (fsm_events.c) and its reader (event_read.c). Stable on disk.
 *
 *   row     version u8, first number u64, time u64, offset u64, blocks. Its key is its last number, so that a seek finds any number
 *   block   form u8, kinds u16 (bits), events u32, length u32, then
 *             EVENT_OF_GROUP   message u64, group u16, attempt u32, arrival u64, envelope, group, source, local, tls, stage u8, and for each event:
 *                              kind u8, index u16, code u16, enhanced, diagnostic, remote
 *             EVENT_OF_SAME    the same without the envelope, which is that of the block before
 *             EVENT_HEARD      one item of common/mail/heard.h
 *             EVENT_ERASED     zeros, in place of a block of a deleted tenant. It has no kinds, and keeps its numbers
 *
 * Envelope and group are copied as the queue stores them, so writing an event decodes nothing. */
#ifndef PR_QUEUE_EVENT_ROWS_H
#define PR_QUEUE_EVENT_ROWS_H

#include "scheduler/storage/queue/event.h"

enum { EVENT_ROW_VERSION = 1, EVENT_BLOCK_HEAD = 11 };
enum event_form { EVENT_OF_GROUP = 1, EVENT_OF_SAME, EVENT_HEARD, EVENT_ERASED };

/* Kinds (1 << enum mail_event) as a block has them: all from the 16th on share the last bit. */
static inline unsigned pr_event_block_kinds(unsigned kinds) { return (kinds & 0x7fff) | (kinds > 0x7fff ? 0x8000U : 0U); }

/* The encoders clear `out` first. PR_ECORRUPT. */
void pr_event_head_encode(const struct event_head *h, struct pr_buf *out);
PR_MUST_USE int pr_event_head_decode(struct pr_slice in, struct event_head *ret);
void pr_event_balance_encode(const struct event_balance *b, struct pr_buf *out);
PR_MUST_USE int pr_event_balance_decode(struct pr_slice in, struct event_balance *ret);

#endif
