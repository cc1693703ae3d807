/* sign.h - makes DKIM-Signature fields (RFC 6376 3.5, 5; RFC 8463).
 *
 * Owns: nothing; a plan owns its names. Thread: a plan may be used by several threads at a time. Errors: PR_ETOOBIG:
 * more fields to sign than DKIM_SIGNED_MAX; PR_EPARSE: no field can be inserted before this header; PR_EIO: the library
 * failed. */
#ifndef PR_DKIM_SIGN_H
#define PR_DKIM_SIGN_H

#include "common/mailauth/dkim/hash.h"
#include "common/mailauth/dkim/key.h"

enum { DKIM_SIGNED_MAX = 500, DKIM_COLUMNS = 78 };

/* Form and content of signatures. */
struct dkim_plan {
    enum dkim_canon header, body;
    uint64_t expire_s; /* x= is so many seconds after t=; 0: no x= */
    struct dkim_plan_name {
        char *name;
        bool over; /* list it once more than it occurs, so that nobody can add a field of that name (RFC 6376 8.15) */
    } * names;
    size_t n_names;
};
/* names and over: lists of field names. A name in both is oversigned, and so is From in any case. */
void pr_dkim_plan_init(struct dkim_plan *p, const char *const *names, size_t n_names, const char *const *over,
                       size_t n_over);
void pr_dkim_plan_fini(struct dkim_plan *p);

struct dkim_signer {
    const struct dkim_key *key;
    struct pr_slice domain, selector; /* d=, s=; ASCII */
};

/* Appends one DKIM-Signature field, folded at DKIM_COLUMNS and ended by CRLF. body: the body hash under body_canon.
 * now_s: t=. */
PR_MUST_USE int pr_dkim_sign(const struct dkim_plan *p, enum dkim_canon body_canon, const uint8_t body[DKIM_HASH_LEN],
                             const struct dkim_header *h, const struct dkim_signer *signer, uint64_t now_s,
                             struct pr_buf *out);

/* The same as an ARC-Message-Signature (RFC 8617 4.1.2). */
PR_MUST_USE int pr_dkim_sign_arc(unsigned instance, const struct dkim_plan *p, enum dkim_canon body_canon, const uint8_t body[DKIM_HASH_LEN],
                                 const struct dkim_header *h, const struct dkim_signer *signer, uint64_t now_s, struct pr_buf *out);
/* Appends an ARC-Seal over these fields, in this order (RFC 8617 4.1.3). chain: its cv=. */
PR_MUST_USE int pr_dkim_seal(unsigned instance, const char *chain, const struct dkim_field *const *fields, size_t n,
                             const struct dkim_signer *signer, uint64_t now_s, struct pr_buf *out);

#endif
