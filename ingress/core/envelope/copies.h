/* copies.h - recipients that the client did not name: copies (rewrite.always_bcc, sender_bcc, recipient_bcc, rules
 * and milters), and the one who gets a message instead of its recipients. Each address is looked up as if a client had
 * given it: first in the aliases, then its domain in ingress.hosted.
 *
 * Owns: what it adds to the envelope. Borrows: the envelope and what the rules point to. Thread: one at a time. */
#ifndef PR_INGRESS_CORE_ENVELOPE_COPIES_H
#define PR_INGRESS_CORE_ENVELOPE_COPIES_H

#include "common/base/arena.h"
#include "common/mail/envelope.h"
#include "ingress/core/envelope/query.h"

struct ing_copy;

/* Zeroed, but for the first three members. */
struct ing_copies {
    struct mail_rewrite_rules rules;
    bool hosts;    /* ingress.hosted is on */
    bool returned; /* from a content filter: it has its copies, but its domains were not looked up in ingress.hosted */
    struct pr_slice instead; /* of all recipients; empty: nobody */
    struct mail_envelope *envelope;
    struct ing_copy *wanted;
    size_t n, cap, next;
    struct mail_rewrite *machine; /* expands the one that is next */
    struct mail_rcpt *rcpts;
    size_t n_rcpts, cap_rcpts;
    size_t n_placed; /* of them are known to be hosted or not */
    struct pr_arena arena;
};

/* Call these two before ing_copies_begin; they copy the address. notify: as in mail_rcpt. */
void ing_copies_add(struct ing_copies *c, struct pr_slice address, unsigned notify);
void ing_copies_redirect(struct ing_copies *c, struct pr_slice address);
void ing_copies_begin(struct ing_copies *c, struct mail_envelope *e);
/* DONE: the envelope has its new groups. The host sends those of hosted domains by ingress.hosted.route. */
enum ing_progress ing_copies_next(struct ing_copies *c, struct ing_query *q);
void ing_copies_fini(struct ing_copies *c);

#endif
