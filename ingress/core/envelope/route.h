/* route.h - chooses the transports of a message: the sender's, that of reports back to the sender, and each
 * recipient's. Then it finds out where reports about the message would go (common/mail/returns.h).
 *
 * Owns: what it adds to the envelope. Borrows: the envelope and what the rules point to. Thread: one at a time.
 * Errors: a failed look-up fails the message, unless it is only for reports, which must not delay the message. */
#ifndef PR_INGRESS_CORE_ENVELOPE_ROUTE_H
#define PR_INGRESS_CORE_ENVELOPE_ROUTE_H

#include "common/base/arena.h"
#include "common/mail/envelope.h"
#include "ingress/core/envelope/query.h"

enum { ING_NOTICES_MAX = 3 };

struct ing_route_rules {
    struct pr_slice hostname;
    struct pr_slice hosted_route; /* empty: ingress.hosted is off */
    /* The transport in `routes` whose conditions the message meets; empty: none. */
    struct pr_slice (*transport_for)(const void *data, const struct mail_envelope *e, struct pr_slice login,
                                     struct pr_slice recipient);
    /* As pr_config_routing_key. */
    bool (*routing_key)(const void *data, struct pr_slice domain, struct pr_slice own, struct pr_slice general,
                        struct pr_buf *out);
    /* NULL, or as pr_config_separate_local. */
    void (*separate)(const void *data, struct mail_rcpt *rcpts, size_t n, struct pr_arena *arena);
    const void *data;
    bool reports;                             /* a table can lead a report elsewhere; only then the rest counts */
    struct pr_slice notices[ING_NOTICES_MAX]; /* who gets copies of reports; may be empty */
    struct mail_rewrite_rules rewrite;
};

/* Set `rules`, then call ing_route_begin. A zeroed struct may be passed to ing_route_fini. */
enum { ING_OWNERS_MAX = 32 }; /* owners of aliases whose own aliases are looked up, for one message */

struct ing_route {
    struct ing_route_rules rules;
    struct mail_envelope *envelope;
    struct mail_rcpt *rcpts;
    size_t n_rcpts, next;
    struct pr_slice reported[ING_OWNERS_MAX + 1 + ING_NOTICES_MAX]; /* the addresses that reports go to */
    size_t n_reported, next_reported;
    struct mail_rewrite *machine; /* expands the one that is next */
    size_t result;                /* of the machine: the one that is being routed */
    bool placed, hosted;          /* it is known whether its domain is hosted; it is */
    struct pr_buf key, returns;
    struct pr_arena arena;
};

void ing_route_begin(struct ing_route *r, struct mail_envelope *e);
/* DONE: the envelope has its transports and new groups. */
enum ing_progress ing_route_next(struct ing_route *r, struct ing_query *q);
void ing_route_fini(struct ing_route *r);

#endif
