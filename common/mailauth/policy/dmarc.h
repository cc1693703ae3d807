/* dmarc.h - the DMARC policy of a domain, and the organization it belongs to (RFC 9989). No I/O: see ask.h.
 *
 * The organization is found by a walk up the DNS tree (RFC 9989 4.10), not by a list of public suffixes. Of older records,
 * pct=0 counts as t=y, which has taken its place; other values of pct, and rf and ri, have no meaning any more.
 *
 * Owns: nothing; all domains in results are parts of the domain asked for. Thread: any, no state. */
#ifndef PR_POLICY_DMARC_H
#define PR_POLICY_DMARC_H

#include "common/mailauth/policy/ask.h"

enum dmarc_policy { DMARC_NOT_SAID, DMARC_NO_ACTION /* p=none */, DMARC_QUARANTINE, DMARC_REJECT, DMARC_POLICY_NR };
extern const char *const pr_dmarc_policy_names[DMARC_POLICY_NR];

struct dmarc_record {
    enum dmarc_policy p, sp, np;  /* for the domain; for those below it; for those of them that do not exist */
    bool strict_dkim, strict_spf; /* adkim=s, aspf=s: the same domain, not only the same organization */
    char psd;                     /* y: a public suffix, n: an organization, u: not said */
    bool testing;                 /* t=y */
    bool has_pct, pct_zero;
    bool faulty;  /* p= is missing or wrong, or sp= or np= is wrong */
    bool reports; /* rua= has an address for reports */
};

/* False: this TXT record is not a DMARC record. Tags that are unknown or wrong are ignored. */
bool pr_dmarc_parse(struct pr_slice text, struct dmarc_record *ret);

enum dmarc_status {
    DMARC_ABSENT,
    DMARC_FOUND,
    DMARC_SEVERAL, /* no policy, because the domain itself has several records */
    DMARC_FAILED,  /* the DNS does not answer */
    DMARC_PENDING,
};
struct dmarc_found {
    enum dmarc_status status;
    struct dmarc_record record; /* the one that applies */
    struct pr_slice at;         /* the domain that has it */
    struct pr_slice organization;
    bool missing; /* the domain asked for does not exist, and np= says something about that */
    /* DMARC_FAILED or DMARC_PENDING: a name above a record has no answer. The organization is then `organization`,
     * `widest` or a domain between them. Otherwise DMARC_ABSENT, and the two are the same. */
    enum dmarc_status above;
    struct pr_slice widest;
};
/* Tells what is known although a name above a record has no answer. */
void pr_dmarc_walk(struct pr_slice domain, policy_ask_fn ask, void *data, struct dmarc_found *ret);
/* The same, but `status` also says that. */
void pr_dmarc_find(struct pr_slice domain, policy_ask_fn ask, void *data, struct dmarc_found *ret);
/* Does DMARC apply? Not without a record, nor with a faulty one that wants no reports (RFC 9989 4.10.1). */
bool pr_dmarc_applies(const struct dmarc_found *f);
/* What the record asks receivers to do with mail from `domain` that fails. */
enum dmarc_policy pr_dmarc_policy(const struct dmarc_found *f, struct pr_slice domain);

/* A domain that SPF or DKIM has authenticated. */
struct dmarc_identifier {
    struct pr_slice domain;
    bool dkim;
};
enum dmarc_result {
    DMARC_IS_NONE,
    DMARC_IS_PASS,
    DMARC_IS_FAIL,
    DMARC_IS_TEMPERROR,
    DMARC_IS_PERMERROR,
    DMARC_IS_PENDING,
    DMARC_RESULT_NR
};
extern const char *const pr_dmarc_result_names[DMARC_RESULT_NR];
struct dmarc_verdict {
    enum dmarc_result result; /* never DMARC_IS_PERMERROR, which is for messages without an author */
    enum dmarc_policy policy; /* published, for a failure; one step milder with t=y */
    size_t by;                /* PASS: index of the identifier */
    struct dmarc_found found;
};
/* Could the domain be of the author's organization? For those whose authentication is not known. */
bool pr_dmarc_may_align(const struct dmarc_found *author, struct pr_slice domain);
/* Is one of the identifiers of the author's domain, or of the same organization (RFC 9989 4.10.2, 5.3)? All domains:
 * lower case, A-labels. */
void pr_dmarc_check(struct pr_slice author, const struct dmarc_identifier *ids, size_t n, policy_ask_fn ask, void *data,
                    struct dmarc_verdict *ret);

#endif
