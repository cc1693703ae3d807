/* spf.h - may this address send mail of this domain? Evaluates SPF records (RFC 7208) without any I/O: see ask.h.
 *
 * Strict as the RFC wants it: one syntax error anywhere in a record makes it invalid.
 *
 * Owns: nothing. Thread: any, no state. Errors: none, they are results. */
#ifndef PR_POLICY_SPF_H
#define PR_POLICY_SPF_H

#include "common/mailauth/policy/ask.h"

enum spf_result {
    SPF_NONE, /* the domain has no record */
    SPF_NEUTRAL,
    SPF_PASS,
    SPF_FAIL,
    SPF_SOFTFAIL,
    SPF_TEMPERROR, /* the DNS does not answer */
    SPF_PERMERROR, /* a record is wrong, or a limit is exceeded */
    SPF_PENDING,   /* an answer is still to come */
    SPF_RESULT_NR,
};
extern const char *const pr_spf_result_names[SPF_RESULT_NR];

/* RFC 7208 4.6.4: terms that need look-ups, those of them without any record, hosts of an mx term, names of an address.
 */
enum { SPF_LOOKUPS_MAX = 10, SPF_VOIDS_MAX = 2, SPF_NAMES_MAX = 10, SPF_WHY_MAX = 256, SPF_EXPLANATION_MAX = 512 };

struct spf_question {
    struct in6_addr client;
    struct pr_slice domain; /* of the envelope sender, or for the null sender the EHLO name; A-labels */
    struct pr_slice local;  /* of the envelope sender; empty: postmaster */
    struct pr_slice helo;
    policy_ask_fn ask;
    void *data;
    /* Go through all terms as if none matched, and beyond the limits: to count the look-ups that the record may need.
     * Names that depend on the client or the message are counted, but not looked up. */
    bool whole;
    struct pr_slice assumed; /* "include:NAME" or "a:NAME": it covers the client, whose address is not known */
    /* Get the text with which the domain explains SPF_FAIL (exp=). Its macros r and t are these. */
    bool explain;
    struct pr_slice receiver; /* empty: unknown */
    uint64_t now_s;
};

struct spf_answer {
    enum spf_result result;
    unsigned lookups, voids;
    char why[SPF_WHY_MAX];   /* for errors: what is wrong and where; for others the term that decided, or "" */
    char wrong[SPF_WHY_MAX]; /* the term of the domain's own record that leads to SPF_PERMERROR, or "" */
    char explanation[SPF_EXPLANATION_MAX]; /* ASCII, written by the domain's owner; "": none */
};

void pr_spf_check(const struct spf_question *q, struct spf_answer *ret);

/* Is this TXT record meant to be an SPF record (RFC 7208 4.5)? */
bool pr_spf_is_record(struct pr_slice text);
/* Appends one record in place of `records` (none: a new one), in which these addresses pass. `without` and terms that
 * are wrong or written twice are left out; returns the number of wrong ones. Without an "all" or redirect= it ends with
 * ~all. */
unsigned pr_spf_mend(const struct pr_slice *records, size_t n, const struct in6_addr *addrs, size_t n_addrs,
                     struct pr_slice without, struct pr_buf *out);

#endif
