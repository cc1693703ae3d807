/* telling.h - hands heard events (common/mail/heard.h) to shards, with the tokens and resends of messages, and waits until all have
 * answered. It has no deadline of its own: it waits as long as one of its shards has no leader.
 *
 * Owns: its uploads. Thread: that of the spool. `done` comes from the loop, once, if anything was added. */
#ifndef PR_INGRESS_SHELL_TELLING_H
#define PR_INGRESS_SHELL_TELLING_H

#include "common/mail/heard.h"
#include "ingress/shell/spool/spool.h"

struct telling;

/* status: OK if every shard has committed its part; otherwise some may have. The callback may free the telling. */
struct telling *ing_telling_new(struct spool *sp, void (*done)(void *data, enum ing_spool_status status), void *data);
/* What is added from now on is the same as with that name before, if that was within ten minutes. 0: it is new. */
void ing_telling_name(struct telling *t, uint64_t name);
/* Borrows h until return. False: the queue has no such shard, as far as the spool knows. */
PR_MUST_USE bool ing_telling_add(struct telling *t, uint32_t shard, const struct mail_heard *h);
/* For an unsubscribe. `shard` logs the event, and shard 0 lists the address and answers when the leaders of all shards have confirmed that.
 * If there is no such shard, another one logs it, without its message. False: no shard is known yet. */
PR_MUST_USE bool ing_telling_add_listed(struct telling *t, uint32_t shard, const struct mail_heard *h);
/* GONE: it has been sealed or retired, so its messages' events are gone too. */
enum ing_shard_ear { ING_SHARD_LISTENS, ING_SHARD_SILENT, ING_SHARD_GONE };
enum ing_shard_ear ing_telling_ear(struct spool *sp, uint32_t shard);
/* Encoded items, for a shard that listens. */
void ing_telling_add_items(struct telling *t, uint32_t shard, struct pr_slice items);
bool ing_telling_waits_for(const struct telling *t, uint32_t shard);
/* At any time; no callback follows. NULL is a no-op. */
void ing_telling_free(struct telling *t);

#endif
