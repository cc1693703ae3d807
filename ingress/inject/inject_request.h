/* inject_request.h - turns an HTTP request into messages for the queue. The request is JSON with parts and recipients,
 * or a complete message. No I/O: the same request gives the same messages.
 *
 * Owns: all it made (inject_request_fini); borrows the body of the HTTP request until then. Thread: one at a time.
 * Errors: an HTTP status with a text that names the wrong member. */
#ifndef PR_INGRESS_SHELL_INJECT_REQUEST_H
#define PR_INGRESS_SHELL_INJECT_REQUEST_H

#include <jansson.h>

#include "common/auth/tokens.h"
#include "common/base/arena.h"
#include "common/mail/mime/compose.h"
#include "common/mail/envelope.h"
#include "common/mail/timing.h"
#include "ingress/core/marks.h"

struct pr_config;

/* One message of the queue. */
struct inject_message {
    struct mail_names to;   /* as shown in the header; in a request with `recipients` the one recipient */
    struct mail_rcpt *rcpts;
    size_t n_rcpts;
    const json_t *values;   /* substitutions of this message, or NULL */
};

struct inject_limits {
    uint64_t message_size_max;
    size_t recipients_max;
    unsigned hops_max;
    const struct mail_mark_fields *mark_fields; /* NULL: none */
    struct mail_timing_limits timing;
    pr_wall now;
};

struct inject_request {
    struct pr_arena arena;
    json_t *root;
    struct inject_limits limits;
    struct pr_slice sender;  /* of the envelope; empty: <> */
    struct pr_slice from;    /* address of the From field; empty: unknown */
    struct mail_marks said, in_header; /* by the request itself, and by header fields */
    struct pr_slice list;    /* the mailing list that an unsubscription is from; empty: what List-Id says */
    enum mail_ret ret;
    struct pr_slice envid;
    struct mail_timing timing;
    bool utf8;               /* an address needs SMTPUTF8 */
    struct pr_mail_compose compose;
    const json_t *values;    /* substitutions of all messages, or NULL */
    bool templates;          /* there are substitutions: {{name}} stands for a value in every message */
    struct pr_buf raw;       /* a complete message, without the fields it lacks; ptr NULL: compose one */
    unsigned raw_seen;       /* enum mail_header_seen */
    struct inject_message *messages;
    size_t n_messages, n_rcpts;
    /* Set on failure. */
    unsigned status;
    struct pr_buf error;
};

/* False: status and error say why. Call inject_request_fini in both cases. */
bool ing_inject_read_json(struct inject_request *r, const struct inject_limits *limits, struct pr_slice body);
/* A parameter of the query, decoded; a name may occur more than once. */
struct inject_param {
    const char *name, *value;
};
bool ing_inject_read_raw(struct inject_request *r, const struct inject_limits *limits, struct pr_slice body,
                     const struct inject_param *params, size_t n_params);
void ing_inject_request_fini(struct inject_request *r);

/* Equal for equal requests, whatever the order of their members. For a complete message only the envelope counts,
 * because libraries write a new Message-ID and new boundaries each time. Never 0. The queue compares what ingresses of different
 * releases computed, so it has to stay as it is. */
uint64_t ing_inject_request_hash(const struct inject_request *r);

/* The marks of all its messages. False: the request names one that it cannot use; status and error say why. */
bool ing_inject_decide_marks(struct inject_request *r, const struct pr_token *token, const struct pr_config *c, struct ing_marked *ret);

/* Checks that message i has a value for each name in its texts. */
bool ing_inject_check(struct inject_request *r, size_t i);

/* Facts from outside that go into a message. */
struct inject_stamp {
    pr_wall now;
    struct pr_slice id, hostname; /* Message-ID, boundaries */
};
/* Appends the content of message i, without a Received field. False: status and error say why. */
bool ing_inject_render(struct inject_request *r, size_t i, const struct inject_stamp *stamp, struct pr_buf *out);

#endif
