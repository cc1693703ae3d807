/* milter_macros.h - what a milter learns besides the dialogue itself: macros with the names that sendmail gave them.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_INGRESS_CORE_MILTER_MACROS_H
#define PR_INGRESS_CORE_MILTER_MACROS_H

#include "ingress/protocol/milter_packet.h"

/* Texts are empty when unknown; such macros are not sent. */
struct ing_milter_facts {
    struct pr_slice hostname, version;
    struct pr_slice daemon_name, local_address;
    uint16_t local_port;
    struct pr_slice client_name;    /* one that resolves back to the address, or the address in brackets */
    struct pr_slice client_pointer; /* the name in the reverse zone, whatever it resolves to */
    struct pr_slice client_resolve; /* OK, FAIL, FORGED or TEMP */
    struct pr_slice client_address; /* plain text; empty: a program of this machine */
    uint16_t client_port;
    struct pr_slice helo, protocol;
    struct pr_slice tls_version, cipher, cipher_bits, certificate, issuer;
    struct pr_slice auth_type, login, submitter;
    struct pr_slice id; /* as in our Received field */
    struct pr_slice message_id;   /* of the header */
    struct pr_slice sender, rcpt; /* without <> */
    size_t n_rcpts;
};

/* The numbers are those of the protocol. */
enum ing_milter_list {
    ING_MILTER_AT_CONNECT,
    ING_MILTER_AT_HELO,
    ING_MILTER_AT_MAIL,
    ING_MILTER_AT_RCPT,
    ING_MILTER_AT_DATA,
    ING_MILTER_AT_END,
    ING_MILTER_AT_END_HEADER,
};

/* Appends the macros that go with `command`. wanted: names separated by blanks; ptr NULL: the usual ones of that stage. */
void ing_milter_put_macros(const struct ing_milter_facts *f, enum ing_milter_list stage, struct pr_slice wanted,
                           enum ing_milter_command command, struct pr_buf *out);

#endif
