/* outbox.h - opens and clicks on their way to the shards. No reader waits for them. They stay here while their shard
 * has no leader, up to a size.
 *
 * Thread: any for `add`; otherwise the worker's. Errors: none. */
#ifndef PR_INGRESS_SHELL_READERS_OUTBOX_H
#define PR_INGRESS_SHELL_READERS_OUTBOX_H

#include "common/mail/heard.h"

struct spool;
struct outbox;
struct outbox *ing_outbox_new(void);
void ing_outbox_free(struct outbox *o);
/* False: it is full. */
bool ing_outbox_add(struct outbox *o, uint8_t shard, const struct mail_heard *h);
/* NULL: the spool ends, so nothing may be under way any more. */
void ing_outbox_tick(struct outbox *o, struct spool *sp);

#endif
