/* dovecot.h - lines of Dovecot's authentication protocol, version 1 (dovecot/core doc: "Dovecot Authentication Protocol
 * v1.2"), the client's side: writes requests and parses the server's lines. A line is a name and parameters with tabs
 * between.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_INGRESS_CORE_DOVECOT_H
#define PR_INGRESS_CORE_DOVECOT_H

#include "common/base/buf.h"

enum { ING_DOVECOT_LINE_MAX = 16384, ING_DOVECOT_MAJOR = 1 };

enum ing_dovecot_kind {
    ING_DOVECOT_OTHER, /* SPID, CUID, COOKIE, and what later versions add: ignore it */
    ING_DOVECOT_VERSION,
    ING_DOVECOT_MECH,
    ING_DOVECOT_DONE, /* end of the handshake */
    ING_DOVECOT_OK,
    ING_DOVECOT_FAIL,
    ING_DOVECOT_CONT,
};

struct ing_dovecot_line {
    enum ing_dovecot_kind kind;
    uint32_t major;            /* VERSION */
    struct pr_slice mechanism; /* MECH; borrowed from the line */
    uint32_t id;               /* OK, FAIL, CONT: of the request */
    struct pr_buf user;        /* OK, FAIL: decoded, may be empty; pr_buf_fini it */
    bool has_data;             /* always with CONT; with OK when the mechanism sends data at the end */
    struct pr_buf data;        /* decoded from base64; pr_buf_fini it */
    bool temporary;            /* FAIL: the server could not check the login */
};

/* line: without its line end. PR_EPARSE: the line does not follow the protocol, and there is nothing to free. */
PR_MUST_USE int ing_dovecot_parse(struct pr_slice line, struct ing_dovecot_line *ret);
void ing_dovecot_line_fini(struct ing_dovecot_line *l);

/* What a request tells about the client. Addresses are plain text, empty if unknown. */
struct ing_dovecot_request {
    uint32_t id; /* never used before on the connection */
    struct pr_slice mechanism;
    bool secured; /* TLS */
    struct pr_slice local_address, client_address;
    uint16_t local_port, client_port;
    struct pr_slice initial; /* ptr NULL: none */
};
void ing_dovecot_hello(uint32_t pid, struct pr_buf *out);
void ing_dovecot_auth(const struct ing_dovecot_request *r, struct pr_buf *out);
void ing_dovecot_cont(uint32_t id, struct pr_slice response, struct pr_buf *out);
void ing_dovecot_cancel(uint32_t id, struct pr_buf *out);

#endif
