/* mailauth.h - is a message from whom it says? Evaluates SPF, DKIM, ARC and DMARC (RFC 7208, 6376, 8617, 9989) for one
 * message that arrives.
 *
 *   1. pr_mailauth_new with the envelope; pr_mailauth_spf already gives a result.
 *   2. pr_mailauth_header with the whole header, pr_mailauth_body with the body in any pieces.
 *   3. pr_mailauth_judge until it returns true. What is known by then is not computed again.
 *
 * The DNS is asked by the caller's function (common/mailauth/policy/ask.h), which says NULL for what it does not know yet. The
 * same code thus serves a command that blocks and a daemon that must not. To end a wait, answer POLICY_FAILED.
 *
 * Owns: its results. Borrows: the header, until pr_mailauth_free. Thread: one at a time, any. Errors: none, they are
 * results. */
#ifndef PR_MAILAUTH_MAILAUTH_H
#define PR_MAILAUTH_MAILAUTH_H

#include "common/mailauth/arc.h"
#include "common/mailauth/policy/dmarc.h"
#include "common/mailauth/policy/spf.h"

enum { MAILAUTH_AUTHORS_MAX = 4 };

struct mailauth_envelope {
    bool has_client;
    struct in6_addr client;
    struct pr_slice helo, sender; /* sender: without <>; empty: the null sender */
    struct pr_slice receiver;     /* our name, for texts of SPF; may be empty */
    uint64_t now_s;
};

struct mailauth_spf {
    bool asked;             /* false: the client is not known */
    enum spf_result result; /* SPF_PENDING: not known yet */
    bool helo;              /* about the EHLO name, because there is no sender */
    struct pr_slice domain;
    const char *why, *explanation; /* explanation: what the domain says to those it refuses; may be "" */
};

struct mailauth_signature {
    struct dkim_signature s;
    struct dkim_verdict verdict;
    unsigned bits;
    bool testing; /* the key has t=y */
    bool done;
    size_t hash; /* private */
};

struct mailauth_arc {
    enum arc_result result;
    const char *why;
    struct arc_chain chain;
    size_t sealed; /* private: how many seals are verified */
};

struct mailauth_dmarc {
    enum dmarc_result result;
    enum dmarc_policy policy; /* for a failure */
    const char *why;          /* for errors */
    struct pr_slice author;   /* the domain in From that this is about */
    struct pr_slice by;       /* PASS: the domain that has authenticated it */
    bool by_dkim;
    bool several;             /* From has other domains too */
};

struct mailauth_results {
    struct mailauth_spf spf;
    struct mailauth_signature signatures[DKIM_VERIFY_MAX];
    size_t n_signatures; /* of those the first DKIM_VERIFY_MAX are checked */
    struct mailauth_arc arc;
    struct mailauth_dmarc dmarc;
};

struct mailauth;
/* Copies the envelope. */
struct mailauth *pr_mailauth_new(const struct mailauth_envelope *e);
void pr_mailauth_free(struct mailauth *m);

/* False: an answer is still to come. */
bool pr_mailauth_spf(struct mailauth *m, policy_ask_fn ask, void *data);
/* header: with or without the empty line. A header beyond the limits of common/mailauth/dkim/field.h counts as unsigned and
 * without an author. */
void pr_mailauth_header(struct mailauth *m, struct pr_slice header);
void pr_mailauth_body(struct mailauth *m, struct pr_slice bytes);
/* After the last octet of the body. False: answers are still to come. */
bool pr_mailauth_judge(struct mailauth *m, policy_ask_fn ask, void *data);

const struct mailauth_results *pr_mailauth_results(const struct mailauth *m);
/* Is DMARC's failure excused? Yes if the ARC chain passes, and a sealer found that DMARC passed, and this one and all
 * later ones are in the list (".example.com": also below it). */
bool pr_mailauth_vouched(const struct mailauth_results *r, const char *const *sealers, size_t n);
/* Appends the Authentication-Results field, folded and ended by CRLF (RFC 8601). id: our name. */
void pr_mailauth_field(const struct mailauth_results *r, struct pr_slice id, struct pr_buf *out);

#endif
