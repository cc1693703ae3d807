/* suppress_news.h - which addresses a replica has added to its suppression list lately. It is in memory only, and tells
 * leaders which of their jobs to check again. Addresses share slots, so a change may concern another one.
 *
 * Owns: nothing. Thread: that of the state machine; others use a copy. Errors: none. */
#ifndef PR_QUEUE_SUPPRESS_NEWS_H
#define PR_QUEUE_SUPPRESS_NEWS_H

#include "common/base/buf.h"
#include "common/base/slice.h"

enum { SUPPRESS_SLOTS = 65536, SUPPRESS_NEWS_KEPT = 1024 };

struct suppress_news {
    uint64_t version; /* grows with each change of the list */
    uint64_t n;       /* addresses so far; the last ones are in `slots`, at their number modulo its length */
    uint16_t slots[SUPPRESS_NEWS_KEPT];
};

uint16_t pr_suppress_slot(struct pr_slice address, struct pr_buf *scratch);
/* An empty address: a change that lists nobody. */
void pr_suppress_news_add(struct suppress_news *news, struct pr_slice address, struct pr_buf *scratch);
/* Anything may have changed. */
void pr_suppress_news_all(struct suppress_news *news);
/* Sets the bits of the slots from number *seen on, or all bits if those are forgotten. False: there are none. */
bool pr_suppress_news_take(const struct suppress_news *news, uint64_t *seen, uint8_t bits[SUPPRESS_SLOTS / 8]);

struct fsm;
const struct suppress_news *pr_fsm_suppress_news(const struct fsm *f);

#endif
