/* delegation.h - Postfix's protocol for policy servers (SMTPD_POLICY_README): attributes of a client and its mail there, one
 * action back.
 *
 * Owns: nothing. Thread: any. Errors: PR_EPARSE for an answer without an action, PR_ETOOBIG above the limit. */
#ifndef PR_INGRESS_CORE_DELEGATION_H
#define PR_INGRESS_CORE_DELEGATION_H

#include "common/base/buf.h"
#include "ingress/core/session.h"

enum { ING_DELEGATION_ANSWER_MAX = 16 * 1024 };

/* Texts are empty when unknown. */
struct ing_delegation {
    enum ing_stage stage;
    struct pr_slice protocol; /* ESMTP or SMTP */
    struct pr_slice client_address, client_name, client_pointer;
    uint16_t client_port, server_port;
    struct pr_slice server_address;
    struct pr_slice helo, sender, recipient;
    size_t n_rcpts;
    struct pr_slice instance; /* the same for all questions about one message */
    uint64_t size_bytes;
    struct pr_slice login, mechanism;
    struct pr_slice certificate, issuer, tls_version, cipher, cipher_bits;
    struct pr_slice fingerprints; /* of the certificate and of its public key, with a blank between them */
};

void ing_delegation_put(const struct ing_delegation *d, struct pr_buf *out);
/* Takes the first answer of `in`, up to its empty line. *ret_used 0: more octets are needed. */
PR_MUST_USE int ing_delegation_take(struct pr_slice in, struct pr_slice *ret_answer, size_t *ret_used);
PR_MUST_USE int ing_delegation_action(struct pr_slice answer, struct pr_slice *ret_action);

#endif
