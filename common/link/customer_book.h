/* customer_book.h - a lane's cache of objects, and its questions under way (customers.h has the caller's side). Pure.
 *
 * An answer is used while the cluster's revision is the one at which it was given, and otherwise for
 * CUSTOMER_FRESH_MS, unless a later revision is required. One that is used in the second half of that time is asked for
 * again, so that nobody waits for it. A question names the revision that the lane has, and the object comes only if it
 * has changed.
 *
 * Owns: objects. Borrows: asks. Thread: one at a time. Objects are freed only by `answers` and `flush`. */
#ifndef PR_LINK_CUSTOMER_BOOK_H
#define PR_LINK_CUSTOMER_BOOK_H

#include "common/customers/ask.h"
#include "common/link/customer_nodes.h"

/* The wait is longer than a replica needs to find that it has no leader. */
enum { CUSTOMER_FRESH_MS = 1000, CUSTOMER_AGAIN_MS = 300, CUSTOMER_WAIT_MS = 7000 };

struct customer_book_options {
    size_t bytes_max;
    bool signs; /* a domain that came without its key is asked for again */
    uint64_t seed;
    /* Borrowed until return; must not call the book. A lost message is not reported. */
    void (*send)(void *data, uint32_t node, const struct wire_customers *m);
    void *data;
};

struct customer_book *pr_customer_book_new(const struct customer_book_options *o);
/* Asks that still wait are forgotten. */
void pr_customer_book_free(struct customer_book *b);
void pr_customer_book_limit(struct customer_book *b, size_t bytes_max);
struct customer_nodes *pr_customer_book_nodes(struct customer_book *b);

enum cust_answer pr_customer_book_ask(struct customer_book *b, enum cust_kind kind, struct pr_slice name,
                                      struct cust_ask *ask, pr_mono now);
void pr_customer_book_cancel(struct cust_ask *ask);

/* These two call `answered`. */
void pr_customer_book_answers(struct customer_book *b, const struct wire_customers *m);
void pr_customer_book_tick(struct customer_book *b, pr_mono now);
bool pr_customer_book_is_waiting(const struct customer_book *b);
/* Sends the questions that were collected, and makes room. */
void pr_customer_book_flush(struct customer_book *b, pr_mono now);

enum customer_result { CUSTOMER_AT_ONCE, CUSTOMER_WAITED, CUSTOMER_UNANSWERED, CUSTOMER_RESULT_NR };
struct customer_counts {
    uint64_t asks[CUSTOMER_RESULT_NR];
    size_t bytes;
};
struct customer_counts pr_customer_book_counts(const struct customer_book *b);

#endif
