/* answers.h - the DNS for common/delivery/tls_policy and common/mailauth in a daemon: notes what an evaluation asks for, and gets it
 * from the resolver while nobody waits.
 *
 *   for (;;) { evaluate with pr_answers_ask; if it is done, stop; pr_answers_fetch; continue in its callback }
 *
 * Owns: copies of all answers. Borrows: the resolver. Thread: pr_answers_ask on any one thread while no fetch is under
 * way; everything else on the resolver's. Errors: none; what is not answered in time, or beyond the limit, counts as
 * failed. */
#ifndef PR_ANSWERS_ANSWERS_H
#define PR_ANSWERS_ANSWERS_H

#include "common/net/dns/resolver.h"
#include "common/mailauth/policy/ask.h"

/* What RFC 7208 4.6.4 allows for one message, and keys and policies. */
enum { ANSWERS_MAX = 300 };

struct pr_answers;
/* resolver NULL: every question fails. Those beyond `max` do, too. */
struct pr_answers *pr_answers_new(struct pr_resolver *resolver, size_t max);
/* Cancels what is under way. NULL is a no-op. */
void pr_answers_free(struct pr_answers *a);

/* A policy_ask_fn whose data is the struct pr_answers. */
const struct policy_answer *pr_answers_ask(void *answers, enum policy_type type, struct pr_slice name);
/* Looks up all that was asked for and is not known. done is called once, never from inside this call. */
void pr_answers_fetch(struct pr_answers *a, void (*done)(void *data), void *data);
/* From now on what is not known counts as failed. A fetch under way ends with a call of done, from inside this call. */
void pr_answers_give_up(struct pr_answers *a);

#endif
