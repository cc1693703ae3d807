/* silence_book.h - the sources that remote hosts refuse now and the tenants that they slow down, for all shards of this node. The row of a silence is in one shard, while
 * mail for its destination is in all.
 *
 * Owns: copies. Thread: one at a time sets, any asks; it has a lock. */
#ifndef PR_SCHEDULER_SHARD_SILENCE_BOOK_H
#define PR_SCHEDULER_SHARD_SILENCE_BOOK_H

#include "common/base/arena.h"
#include "scheduler/state/silence.h"

struct silence_book;
struct silence_book *sched_silence_book_new(void);
void sched_silence_book_free(struct silence_book *b);
/* False: the book has no use for it. */
bool sched_silence_book_takes(const struct silence *x);
/* Replaces all by the sources in l. A source that is refused again within a day counts as refused since the first time. after_ms: see
 * sched_silence_book_lasts. */
void sched_silence_book_set(struct silence_book *b, const struct silences *l, uint64_t now_ms, uint64_t after_ms);
/* In all questions `source` may also be the name of a silence of one domain (pr_mail_silence_of_domain).
 * b may be NULL: false. True until SILENCE_AFTER_MS after the end, so that other mail finds out whether the source is wanted again. */
bool sched_silence_book_has(struct silence_book *b, struct pr_slice destination, struct pr_slice source);
/* The same, and it has been refused for after_ms. */
bool sched_silence_book_lasts(struct silence_book *b, struct pr_slice destination, struct pr_slice source);
/* Copies the silence. False: there is none. */
bool sched_silence_book_read(struct silence_book *b, struct pr_slice destination, struct pr_slice source, struct pr_arena *arena,
                             struct silence *ret);
/* The source is refused, and the rule sends mail of all classes by other sources. */
bool sched_silence_book_moves(struct silence_book *b, struct pr_slice destination, struct pr_slice source);
/* False: the tenant has not been slowed down there. */
bool sched_silence_book_rate(struct silence_book *b, struct pr_slice destination, struct pr_slice tenant, struct mail_heed *ret);
/* Each part changes when these answers do. */
enum { SILENCE_MARK_SOURCES = 0, SILENCE_MARK_MOVES = 21, SILENCE_MARK_RATES = 42 };
uint64_t sched_silence_book_mark(struct silence_book *b);
static inline uint64_t sched_silence_mark_part(uint64_t mark, unsigned part) { return mark >> part & ((1ULL << SILENCE_MARK_MOVES) - 1); }

#endif
