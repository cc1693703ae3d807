/* source_book.h - which deliverers can send from which source. Their lanes report it once a second, or
 * every ten seconds if they have more than 1,000.
 *
 * A source not reported for SOURCE_LOST_MS has no deliverer. During SOURCE_LEARN_MS after the start every source counts
 * as usable, because deliverers need a moment to connect. A deliverer that fails where others succeed reports "!NAME": then
 * it has lost the source at once.
 * Owns: copies of the names. Thread: any; it has a lock. Bounds: SOURCE_BOOK_MAX pairs, more are ignored. */
#ifndef PR_SCHEDULER_SHARD_SOURCE_BOOK_H
#define PR_SCHEDULER_SHARD_SOURCE_BOOK_H

#include "common/base/clock.h"
#include "common/wire/messages.h"

enum { SOURCE_LOST_MS = 30000, SOURCE_LEARN_MS = 15000, SOURCE_BOOK_MAX = 500000 };

struct source_book;
struct source_book *sched_source_book_new(pr_mono now);
void sched_source_book_free(struct source_book *b);
/* b may be NULL: does nothing. */
void sched_source_book_hear(struct source_book *b, const struct wire_hello *hello, pr_mono now);
bool sched_source_book_has(struct source_book *b, struct pr_slice source, pr_mono now);
/* Appends the sources that this lane has reported last, each followed by NUL. */
void sched_source_book_of_lane(struct source_book *b, uint64_t boot_id, uint32_t lane, struct pr_buf *out);
/* Calls fn with the name of each deliverer that can use the source. */
void sched_source_book_deliverers(struct source_book *b, struct pr_slice source, pr_mono now,
                                  void (*fn)(void *data, struct pr_slice deliverer), void *data);
/* Adds the ids of these processes to the keys of the map, until it has two. */
struct pr_map;
void sched_source_book_collect(struct source_book *b, struct pr_slice source, pr_mono now, struct pr_map *processes);

#endif
