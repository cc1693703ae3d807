/* stop_book.h - the suspensions and overrides of the whole cluster, for the shards of this node. It is needed because only one shard
 * has the row of a destination, while all shards have its mail.
 *
 * Owns: copies. Thread: any; it has a lock. */
#ifndef PR_SCHEDULER_SHARD_STOP_BOOK_H
#define PR_SCHEDULER_SHARD_STOP_BOOK_H

#include "common/conf/config.h"
#include "scheduler/state/suspension.h"

struct stop_book;
struct stop_book *sched_stop_book_new(void);
void sched_stop_book_free(struct stop_book *b);
/* Replaces the list of the same kind (l->of). Always takes it. unread: one bit for each home whose rows it lacks. */
void sched_stop_book_set(struct stop_book *b, struct suspensions *l, uint64_t unread);
/* The homes whose rows are missing, one bit each. b may be NULL: none. */
uint64_t sched_stop_book_unread(struct stop_book *b);
/* Is mail for the destination from this source (may be empty) suspended by an operator? b may be NULL: no. */
bool sched_stop_book_has(struct stop_book *b, const struct pr_config *c, struct pr_slice destination,
                         struct pr_slice source);
/* Is there a suspension of exactly this? b may be NULL: no. */
bool sched_stop_book_names(struct stop_book *b, enum suspension_scope scope, struct pr_slice name);
/* Does a suspension or override name exactly this destination? b may be NULL: no. */
bool sched_stop_book_has_destination(struct stop_book *b, struct pr_slice destination);
/* A number that changes with the set of named destinations, and whenever the unread shards change. */
uint64_t sched_stop_book_destinations(struct stop_book *b);

#endif
