/* arc.h - the chain of ARC sets in a header (RFC 8617): its form, and what its seals cover.
 *
 * Owns: what its signatures have decoded. Borrows: the header. Thread: one at a time. */
#ifndef PR_MAILAUTH_ARC_H
#define PR_MAILAUTH_ARC_H

#include "common/mailauth/dkim/verify.h"

enum { ARC_SETS_MAX = 50 }; /* RFC 8617 4.2.1 */

enum arc_result { ARC_NONE, ARC_PASS, ARC_FAIL, ARC_TEMPERROR, ARC_RESULT_NR };
extern const char *const pr_arc_result_names[ARC_RESULT_NR];

struct arc_set {
    const struct dkim_field *results; /* ARC-Authentication-Results */
    struct dkim_signature message, seal;
};
struct arc_chain {
    struct arc_set *sets; /* the first one has instance 1 */
    size_t n;
};

/* Finds the sets. False: the chain fails for *ret_why. Call pr_arc_fini in any case. */
bool pr_arc_read(const struct dkim_header *h, struct arc_chain *ret, const char **ret_why);
void pr_arc_fini(struct arc_chain *c);
/* What the ARC-Authentication-Results of a set says, without its instance. */
struct pr_slice pr_arc_results(const struct arc_set *s);
/* Verifies the seal of sets[i] (RFC 8617 5.1.1). */
struct dkim_verdict pr_arc_verify_seal(const struct arc_chain *c, size_t i, const struct dkim_record *r);

#endif
