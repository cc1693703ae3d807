/* errands.h - look-ups of stored objects for the threads of the HTTP server, which wait while a worker asks.
 *
 * Owns: nothing. Thread: any but the worker's. */
#ifndef PR_INGRESS_SHELL_ERRANDS_H
#define PR_INGRESS_SHELL_ERRANDS_H

#include "ingress/shell/customers/holder.h"
#include "ingress/shell/customers/intake.h"
#include "ingress/shell/spool/token_lookup.h"
#include "ingress/shell/worker.h"

void ing_errand_holder(struct worker *w, struct pr_slice secret, struct holder *ret);
/* The texts are copied into the arena. */
enum cust_answer ing_errand_object(struct worker *w, enum cust_kind kind, struct pr_slice name, struct pr_arena *arena,
                                   struct cust_object *ret);
/* Is mail of this tenant with that domain in From signed for a sending domain, or else not accepted? */
bool ing_errand_is_stored(struct worker *w, struct pr_slice tenant, struct pr_slice author);
/* The text of a denial is copied to `room`. */
void ing_errand_intake(struct intake *in, struct pr_buf *room);
void ing_errand_tokens(struct worker *w, struct token_lookup *l);
/* As ing_suppressed_ask. */
void ing_errand_suppressed(struct worker *w, const struct mail_suppress_query *like, const struct pr_slice *addresses,
                           size_t n, bool *ret_listed);
/* As ing_refused_record. */
void ing_errand_refused(struct worker *w, struct pr_slice events);
/* The cluster's notes (common/link/notes.h). The first appends nothing if there is none, or nobody answers. */
void ing_errand_ask_note(struct worker *w, struct pr_slice key, struct pr_buf *out);
struct errand_note {
    struct pr_slice key, value; /* the value is in the arena; empty: none */
    bool answered;
};
void ing_errand_ask_notes(struct worker *w, struct errand_note *notes, size_t n, struct pr_arena *arena);
void ing_errand_learn_note(struct worker *w, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms);

#endif
