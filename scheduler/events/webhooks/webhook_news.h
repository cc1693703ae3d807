/* webhook_news.h - keeps the core's webhooks equal to the stored ones, at a cost that goes with the changes.
 *
 * Thread: that of the webhooks. Errors: none; what cannot be read now is read the next time. */
#ifndef PR_SCHEDULER_EVENTS_WEBHOOKS_WEBHOOK_NEWS_H
#define PR_SCHEDULER_EVENTS_WEBHOOKS_WEBHOOK_NEWS_H

#include "scheduler/events/webhooks/fanout.h"
#include "scheduler/shard/customers.h"

struct webhook_news {
    bool listed; /* the core has had all webhooks once */
    uint64_t revision;
};

void sched_webhook_news_follow(struct webhook_news *news, struct customers *customers, struct fanout *core);

#endif
