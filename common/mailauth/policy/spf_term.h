/* spf_term.h - the terms of an SPF record, and their macros; private to common/delivery/tls_policy. */
#ifndef PR_POLICY_SPF_TERM_H
#define PR_POLICY_SPF_TERM_H

#include "common/base/buf.h"
#include "common/mailauth/policy/spf.h"

enum spf_kind {
    SPF_ALL,
    SPF_INCLUDE,
    SPF_A,
    SPF_MX,
    SPF_PTR,
    SPF_IP4,
    SPF_IP6,
    SPF_EXISTS, /* mechanisms */
    SPF_REDIRECT,
    SPF_EXP,
    SPF_OTHER, /* modifiers */
};

struct spf_term {
    enum spf_kind kind;
    enum spf_result result; /* of a mechanism that matches */
    struct pr_slice text;   /* as written */
    struct pr_slice domain; /* with macros; empty: the current domain */
    struct in6_addr net;    /* IP4 (v4-mapped), IP6 */
    unsigned prefix4, prefix6;
};

/* Takes the next term from *rest. False at the end, and after an error, when *reterr_why is set. */
bool pr_spf_term_next(struct pr_slice *rest, struct spf_term *ret, const char **reterr_why);

struct spf_macros {
    const struct spf_question *q;
    struct pr_slice domain; /* the current one */
    struct pr_slice name;   /* the client's validated name (macro p); empty: unknown */
};
/* Appends `text`, which was checked by pr_spf_term_next or pr_spf_explanation_ok, with its macros replaced. */
void pr_spf_expand(const struct spf_macros *m, struct pr_slice text, struct pr_buf *out);
/* Does the text have the macro p? */
bool pr_spf_needs_name(struct pr_slice text);
/* Is the text a domain-spec (RFC 7208 7.1)? */
bool pr_spf_domain_ok(struct pr_slice text);
/* The same for any text with macros. */
bool pr_spf_macros_ok(struct pr_slice text);
/* The same for an explanation, which may have spaces and more macros (RFC 7208 6.2). */
bool pr_spf_explanation_ok(struct pr_slice text);

#endif
