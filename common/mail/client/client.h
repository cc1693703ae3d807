/* client.h - the SMTP or LMTP client of one connection as a pure step function: it takes events with the time and
 * returns bytes and actions (RFC 5321, 2033, 1870, 2920, 3030, 3207, 3461, 4954, 6152, 6531, 8314, 9422).
 *
 * Life: new -> CONNECTED -> (greeting, EHLO, STARTTLS, EHLO, AUTH) -> ready -> mails one after the other -> QUIT or
 * failure -> the CLOSE action, after which it ignores everything. At most one message on a connection is ever in doubt;
 * the envelope of the next one, or QUIT, may be sent right after the final dot.
 *
 * Owns: its buffers. Borrows: each mail from MAIL until REPORT or REQUEUE. Thread: one at a time. Reentrancy: never
 * step from inside an action. Errors: none; failures are reported as verdicts. */
#ifndef PR_DELIVERER_CORE_CLIENT_H
#define PR_DELIVERER_CORE_CLIENT_H

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/mail/client/mail.h"

enum dlv_tls_mode {
    DLV_TLS_NEVER,
    DLV_TLS_OPPORTUNISTIC, /* used when offered; after a failure CLOSE says so, and the caller tries again with NEVER */
    DLV_TLS_REQUIRED,      /* without TLS no mail is sent */
    DLV_TLS_IMPLICIT,      /* from the first byte, as on port 465 */
};

/* Mechanisms of AUTH, best first. */
enum dlv_mechanism { DLV_SCRAM_SHA_256, DLV_PLAIN, DLV_LOGIN, DLV_XOAUTH2, DLV_MECHANISM_NR };
extern const char *const dlv_mechanism_names[DLV_MECHANISM_NR];

/* The login for this host. The client decides when to authenticate and frames the lines; the callbacks supply the text,
 * because they hold the password. */
struct dlv_auth {
    unsigned mechanisms; /* the mechanisms allowed, one bit per enum dlv_mechanism */
    bool in_clear;       /* allowed without TLS too */
    void *data;
    /* Appends the next response, not encoded. challenge.ptr NULL: the first step, before the server has sent a
     * challenge. False: the server violates the mechanism, or fails to prove that it knows the password. */
    bool (*respond)(void *data, enum dlv_mechanism m, struct pr_slice challenge, struct pr_buf *out);
    /* Called when the server accepts the login. False: it has not proven its identity, which the mechanism requires. */
    bool (*accept)(void *data, enum dlv_mechanism m);
};

struct dlv_client_options {
    struct pr_slice name; /* for EHLO; borrowed for the client's life */
    bool lmtp;
    enum dlv_tls_mode tls;
    bool requiretls;    /* with tls: only for hosts that offer REQUIRETLS */
    const struct dlv_auth *auth; /* NULL: no login; borrowed for the client's life */
    unsigned mails_max; /* on this connection; 0: unlimited */
    unsigned rcpts_max; /* in one transaction; 0: unlimited */
    struct dlv_prepend {
        bool return_path, original_to, delivered_to;
    } prepend; /* header fields that are made from the envelope of each transaction */
    unsigned without;   /* enum dlv_cap bits that this host offers but refuses (dlv_client_without) */
    dlv_hear_fn hear;   /* NULL: replies mean what their codes say */
    void *hear_data;
    uint64_t greeting_ms, command_ms, tls_ms, data_ms, block_ms, dot_ms, quit_ms; /* RFC 5321 4.5.3.2 */
};

/* Extensions the peer offered. */
enum dlv_cap {
    DLV_CAP_PIPELINING = 1,
    DLV_CAP_SIZE = 2,
    DLV_CAP_8BITMIME = 4,
    DLV_CAP_SMTPUTF8 = 8,
    DLV_CAP_DSN = 16,
    DLV_CAP_CHUNKING = 32,
    DLV_CAP_BINARYMIME = 64,
    DLV_CAP_STARTTLS = 128,
    DLV_CAP_ENHANCED = 256,
    DLV_CAP_REQUIRETLS = 512,
    DLV_CAP_XFORWARD = 1024,
    DLV_CAP_DELIVERBY = 2048,
    DLV_CAP_PRIORITY = 4096,
    DLV_CAP_AGENT = 16384, /* our own delivery agent: it takes ORCPT and NOTIFY, but sends no DSN */
    DLV_CAP_SHARED_END = 8192, /* only in `without`: LMTP's replies for several recipients cannot be told apart */
};
struct dlv_caps {
    unsigned bits;
    uint64_t size_max;   /* 0: not stated */
    uint32_t rcpt_max;   /* RFC 9422; 0: not stated */
    uint32_t mail_max;
    uint32_t by_min_s; /* RFC 2852 3 */
    unsigned auth; /* one bit per enum dlv_mechanism that the client knows */
    unsigned forward; /* attributes of XFORWARD (common/mail/smtp/forward.h) */
};
/* Parses the reply to EHLO (lines joined by \
 * ). Malformed keywords are ignored. */
void dlv_caps_parse(struct pr_slice text, struct dlv_caps *ret);

enum dlv_client_event_type {
    DLV_EV_CONNECTED,
    DLV_EV_BYTES,
    DLV_EV_TLS_UP,
    DLV_EV_TLS_FAILED, /* text */
    DLV_EV_EOF,
    DLV_EV_ERROR, /* text */
    DLV_EV_MAIL,  /* the next mail; allowed when dlv_client_can_take */
    DLV_EV_CHUNK, /* answer to WANT_CHUNK: bytes, chunks, last */
    DLV_EV_CHUNK_GONE, /* the content is not available: ends the attempt */
    DLV_EV_QUIT,  /* no more mails follow: QUIT after the present ones */
    DLV_EV_ABORT, /* close at once; a mail that is in doubt becomes UNKNOWN, others ABORTED */
    DLV_EV_TIME,  /* the deadline may have passed */
};
struct dlv_client_event {
    enum dlv_client_event_type type;
    pr_mono now;
    struct pr_slice bytes; /* BYTES, CHUNK, text of failures; borrowed until return */
    uint32_t chunks;       /* CHUNK: number of chunks that the bytes consist of; 0 means one */
    bool last;             /* CHUNK */
    struct dlv_mail *mail; /* MAIL */
};

enum dlv_client_action_type {
    DLV_DO_DOT,        /* the bytes of this step contain the end of this mail's content: record that before writing them */
    DLV_DO_START_TLS,  /* after writing the bytes */
    DLV_DO_WANT_CHUNK, /* mail, seq: answer with CHUNK when the output has room */
    DLV_DO_REPORT,     /* all recipients of mail are decided; the client no longer uses it */
    DLV_DO_REQUEUE,    /* nothing was decided and nothing is in doubt: send the mail over another connection (see dlv_client_verdict) */
    DLV_DO_READY,      /* the handshake is complete: the client takes mails */
    DLV_DO_CLOSE,      /* close the connection after writing the bytes; always the last action */
};
enum dlv_close_reason {
    DLV_CLOSE_QUIT,     /* orderly */
    DLV_CLOSE_REFUSED,  /* refused in the greeting or the reply to EHLO */
    DLV_CLOSE_TLS,      /* STARTTLS not offered though required, refused or failed, or the session was attacked */
    DLV_CLOSE_AUTH,     /* login refused, not offered, or not allowed without TLS */
    DLV_CLOSE_PROTOCOL, /* malformed or unexpected replies, or replies of the wrong class */
    DLV_CLOSE_TIMEOUT,
    DLV_CLOSE_LOST,     /* EOF or error */
    DLV_CLOSE_SHUTDOWN, /* the server sent 421 */
    DLV_CLOSE_ABORTED,  /* ABORT */
    DLV_CLOSE_NR,
};
extern const char *const dlv_close_reason_names[DLV_CLOSE_NR];

struct dlv_client_action {
    enum dlv_client_action_type type;
    struct dlv_mail *mail;
    uint32_t seq; /* WANT_CHUNK */
    bool free;    /* REQUEUE: the connection was used up, or the host refused the form of a command: neither the mail
                   * nor the site is at fault */
};

enum { DLV_CLIENT_ACTIONS_MAX = 16 };
struct dlv_client_out {
    struct pr_buf *send; /* bytes to write are appended */
    struct dlv_client_action actions[DLV_CLIENT_ACTIONS_MAX];
    size_t n;
};

struct dlv_client;
struct dlv_client *dlv_client_new(const struct dlv_client_options *o);
void dlv_client_free(struct dlv_client *c);
/* Sets out->n to 0 first; appends bytes to out->send. */
void dlv_client_step(struct dlv_client *c, const struct dlv_client_event *ev, struct dlv_client_out *out);
/* The latest time for the next DLV_EV_TIME. It may move to a later time at any moment, to an earlier one only in a
 * step. */
pr_mono dlv_client_deadline(const struct dlv_client *c);

/* True when the client can take a MAIL event now. */
bool dlv_client_can_take(const struct dlv_client *c);
/* True when no mail is under way. */
bool dlv_client_idle(const struct dlv_client *c);
bool dlv_client_closed(const struct dlv_client *c);
/* The handshake was completed at least once. */
bool dlv_client_was_ready(const struct dlv_client *c);
unsigned dlv_client_mails(const struct dlv_client *c); /* reported so far */
const struct dlv_caps *dlv_client_caps(const struct dlv_client *c);
/* Extensions that the host offered but refused. Pass them to the next client for this host. */
unsigned dlv_client_without(const struct dlv_client *c);
/* After CLOSE: the reason, and the verdict on the site for a mail that never got a connection. The text belongs to the
 * client. */
enum dlv_close_reason dlv_client_close_reason(const struct dlv_client *c);
const struct dlv_verdict *dlv_client_verdict(const struct dlv_client *c);

#endif
