/* rates.h - applies ingress.rates to the connections of one loop thread: what each stage of the dialogue uses of which
 * limit, the refusals, and the messages to the queue nodes that keep the counts (ingress/cluster/rate_book.h).
 *
 * Owns: the book. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_RATES_H
#define PR_INGRESS_SHELL_RATES_H

#include "common/wire/messages.h"
#include "ingress/cluster/rate_book.h"

struct rates;
struct worker;
struct policy;
struct rates *ing_rates_new(struct worker *w);
/* No connection may be left. */
void ing_rates_free(struct rates *r);
struct ing_rate_book *ing_rates_book(struct rates *r);
void ing_rates_set_policy(struct rates *r, const struct policy *p);
/* Call this before the loop sleeps. */
void ing_rates_flush(struct rates *r);
/* Call this several times a second. */
void ing_rates_tick(struct rates *r);
void ing_rates_granted(struct rates *r, const struct wire_rate_grant *grant);

/* The needs of an HTTP request, granted as a whole or not at all, so that when a client repeats a refused request its
 * first messages have not used up the limit. Counted by sender, login (the token's name) and tenant, not by client,
 * because HTTP clients are servers. */
struct rates_bulk {
    const struct policy *policy;
    struct pr_slice sender, login, tenant;
    uint64_t messages, recipients, bytes;
};
void ing_rates_need_bulk(struct rates *r, const struct rates_bulk *b, struct ing_rate_ask *ask);
/* When the ask is decided. */
void ing_rates_log_bulk(const struct worker *w, const struct rates_bulk *b, const struct ing_rate_ask *ask);

#endif
