/* seal.h - adds a set to the ARC chain of a message that we forward (RFC 8617 5.1).
 *
 * Owns: nothing. Thread: any. Errors: PR_ECLOSED: the chain is malformed or full, or its last seal reports a failure, so nothing may be
 * added; otherwise those of common/mailauth/dkim/sign.h. */
#ifndef PR_MAILAUTH_SEAL_H
#define PR_MAILAUTH_SEAL_H

#include "common/mailauth/dkim/sign.h"

struct arc_sealing {
    const struct dkim_plan *plan;
    const struct dkim_signer *signer;
    struct pr_slice results;          /* the value of the Authentication-Results field that we wrote when the message arrived */
    const struct dkim_header *header; /* as it leaves */
    enum dkim_canon body_canon;
    const uint8_t *body_hash;
    uint64_t now_s;
};

/* Appends the three fields of the set. */
PR_MUST_USE int pr_arc_seal(const struct arc_sealing *s, struct pr_buf *out);

#endif
