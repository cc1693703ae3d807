/* terms.h - search terms as people type or paste them.
 *
 * Borrows: a result is a part of the text, and is empty only if the text is, so that no term turns into "any".
 * Thread: any. */
#ifndef PR_SCHEDULER_API_NAMES_TERMS_H
#define PR_SCHEDULER_API_NAMES_TERMS_H

#include "common/base/buf.h"
#include "common/delivery/replies/replies.h"

enum { TERM_NAME_SIZE = 256 };

/* Without blanks around it. */
struct pr_slice sched_term_name(struct pr_slice text);
/* Also takes the address out of "Ann <ann@shop.example>" and "mailto:ann@shop.example". "<>" stays. */
struct pr_slice sched_term_address(struct pr_slice text);
/* Also of "@shop.example", and of an address. */
struct pr_slice sched_term_domain(struct pr_slice text);
/* An address term that stands for a whole domain: "@shop.example" or "shop.example". */
bool sched_term_is_domain(struct pr_slice text);

/* The provider with this name in any case, or with this domain, whose ".com" may be missing: "gmail" is google.
 * It borrows from the rules instead. Empty: there is none. */
struct pr_slice sched_term_provider(const struct pr_replies *rules, struct pr_slice text);
/* For a result that must outlive the rules. */
struct pr_slice sched_term_copy(struct pr_slice name, char room[TERM_NAME_SIZE]);
/* Appends their names, with commas between them. */
void sched_term_providers(const struct pr_replies *rules, struct pr_buf *out);

#endif
