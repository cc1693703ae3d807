/* ownership.h - may a message be sent as the domains that it names, and which sending domain signs it?
 *
 * Mail with a credential, and mail of a stored tenant, is confined to its tenant's verified domains and their
 * subdomains. The nearest verified domain above a name decides whose it is. Other mail is never refused here, but it is
 * signed if its From is in such a domain of its tenant.
 *
 *   ing_ownership_begin -> ing_ownership_header, _sender -> (ing_ownership_next -> ing_ownership_answer)* -> fini
 *
 * Owns: copies of all that it keeps. Thread: one at a time. Errors: in the verdict. */
#ifndef PR_INGRESS_CORE_OWNERSHIP_H
#define PR_INGRESS_CORE_OWNERSHIP_H

#include "common/customers/ask.h"
#include "ingress/core/authors.h"

enum { ING_CLAIMS_MAX = 8, ING_CLAIM_LABELS_MAX = 16 };

enum ing_owned {
    ING_OWNED_OPEN,        /* no verdict yet */
    ING_OWNED_UNCONCERNED, /* it goes as the configuration says */
    ING_OWNED_YES,
    ING_OWNED_NO,
    ING_OWNED_REVOKED, /* the credential is gone, has another secret, or may not send any more */
    ING_OWNED_UNKNOWN, /* no scheduler has answered */
};

struct ing_ownership_case {
    struct pr_slice tenant;
    struct pr_slice credential; /* its ID; empty: none */
    struct pr_slice hash;       /* of the secret that the client has shown */
    struct pr_slice granted;    /* domains of the configuration that it may use too, with blanks between them */
    struct pr_slice partners;   /* tenants whose sending domains it may use too; likewise */
    enum mail_class class_;
    enum mail_audience audience;
    bool in_file;  /* the configuration has this tenant */
    bool returned; /* it comes back from a content filter, and was signed for a sending domain before */
};

struct ing_ownership {
    enum ing_owned verdict;
    bool confined;
    struct pr_slice signer; /* YES, with a header: the sending domain of the first From address, unless granted */
    struct pr_slice pool;   /* the tenant's for the class; empty: none */
    struct pr_slice link_host;
    bool track;          /* these two are the tenant's too */
    struct pr_slice why; /* NO and REVOKED: for the client, with a NUL behind it */
    /* By the credential as it is now, which may be narrower than when the session began. */
    struct cust_limits limits;
    enum mail_class class_;
    enum mail_audience audience;
    /* private */
    struct ing_ownership_case of;
    struct pr_arena arena;
    enum cust_kind asking;
    struct ing_claim {
        enum ing_party_field field;
        struct pr_slice domain;
    } claims[ING_CLAIMS_MAX];
    size_t n_claims, at;
    struct pr_slice above;   /* what is asked for claims[at] */
    struct pr_slice pending; /* a domain of the tenant on the way there that is not verified */
    const char *malformed;
};

void ing_ownership_begin(struct ing_ownership *o, const struct ing_ownership_case *of);
void ing_ownership_fini(struct ing_ownership *o);
/* As ing_authors_read. */
void ing_ownership_header(struct ing_ownership *o, struct pr_slice header);
/* Instead of the header: the domain of its From, or why it cannot be read (static). */
void ing_ownership_author(struct ing_ownership *o, struct pr_slice domain);
void ing_ownership_malformed(struct ing_ownership *o, const char *why);
/* Call it last. The null sender names no domain. */
void ing_ownership_sender(struct ing_ownership *o, struct pr_slice address);

/* The object to look up. False: there is a verdict. */
bool ing_ownership_next(struct ing_ownership *o, enum cust_kind *ret_kind, struct pr_slice *ret_name);
/* object: borrowed until return. */
void ing_ownership_answer(struct ing_ownership *o, enum cust_answer answer, const struct cust_object *object);

#endif
