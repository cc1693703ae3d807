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
#include "common/mail/mime/template.h"
#include "common/mail/envelope.h"
#include "common/mail/timing.h"
#include "ingress/core/marks.h"

struct pr_config;
struct inject_request;

/* What is wrong with one recipient of a lenient request. */
struct inject_fault {
    unsigned status; /* 0: nothing */
    struct pr_slice field, text;
};

/* What an entry of `recipients` has in place of the request's. */
struct inject_own {
    struct mail_names cc;
    struct pr_slice subject;         /* ptr NULL: the request's */
    const struct mail_extra *extras; /* they replace the request's of the same names */
    size_t n_extras;
    struct mail_timing timing;
    struct pr_slice identity; /* in a stream: these members as they were given */
};

/* One message of the queue. */
struct inject_message {
    struct mail_names to;   /* as shown in the header */
    struct mail_rcpt *rcpts;
    size_t n_rcpts;
    const json_t *values;   /* substitutions of this message, or NULL */
    struct mail_sender_data data; /* its own, without the request's */
    const struct inject_own *own; /* NULL: nothing */
    bool utf8;              /* of an entry of `recipients`: its addresses need SMTPUTF8 */
    bool has_link;          /* a value has brought the unsubscribe link; known after ing_inject_check */
    size_t size_bytes;      /* about; known after ing_inject_check, which does not make the message */
    size_t line;            /* in a stream; from 1 */
    struct inject_fault fault;
};

struct inject_limits {
    uint64_t message_size_max;
    size_t recipients_max;
    unsigned hops_max;
    const struct mail_mark_fields *mark_fields; /* NULL: none */
    struct mail_timing_limits timing;
    pr_wall now;
    bool links; /* unsubscribe links can be made */
    /* Sets the subject, text and html that the request lacks, or fails it. NULL: there are no stored templates. */
    bool (*load_template)(struct inject_request *r, struct pr_slice label);
    bool keeps; /* some mail is kept, so there are links to a reader's copy */
};

/* What the messages of a mailing have in common, encoded once. */
struct inject_common {
    struct mail_template text, html;
    char boundary[17];
};

struct inject_request {
    struct pr_arena arena;
    json_t *root;
    struct inject_limits limits;
    struct pr_slice sender;  /* of the envelope; empty: <> */
    struct pr_slice from;    /* address of the From field; empty: unknown */
    struct mail_marks said, in_header; /* by the request itself, and by header fields */
    struct pr_slice list;    /* the mailing list that an unsubscription is from; empty: what List-Id says */
    unsigned notify;
    enum mail_ret ret;
    struct pr_slice envid;
    struct mail_timing timing;
    uint32_t lifetime_s;     /* 0: that of the queue */
    struct mail_sender_data data;        /* of all messages */
    struct mail_data_fields data_fields; /* as header fields give it */
    struct pr_slice placeholder; /* named by a header field */
    bool has_view;           /* the same for {{view_url}} */
    bool has_link;           /* text or html has {{unsubscribe_url}} */
    bool utf8;               /* an address needs SMTPUTF8 */
    struct pr_mail_compose compose;
    const json_t *values;    /* substitutions of all messages, or NULL */
    bool templates;          /* there are substitutions: {{name}} stands for a value in every message */
    struct inject_handlebars *handlebars; /* NULL: the substitutions are plain */
    bool translated;         /* from a dialect */
    bool as_mailgun;         /* see struct hb_input */
    bool fixed_subject;      /* no entry of `recipients` replaces it */
    bool in_fields;          /* also in header fields other than the subject */
    bool allow_missing;      /* a name without a value stands for nothing */
    bool lenient;            /* a bad recipient does not refuse the request */
    bool streamed;           /* see inject_lines.h */
    struct inject_common *common; /* NULL: there is only one message */
    struct pr_buf raw;       /* a complete message, without the fields it lacks; ptr NULL: compose one */
    unsigned raw_seen;       /* enum mail_header_seen */
    struct inject_message *messages;
    size_t n_messages, n_rcpts;
    /* Set on failure. */
    unsigned status;
    struct pr_buf error;
    struct pr_slice wrong_member, wrong_value; /* of a recipient: its member, and the name in its substitutions; or empty */
};

/* Ends an error about a request that is too large. */
#define INJECT_STREAM_HINT "; send a large mailing as application/x-ndjson: the message on the first line, then one recipient a line"

/* False: status and error say why. Call inject_request_fini in both cases. */
bool ing_inject_read_json(struct inject_request *r, const struct inject_limits *limits, struct pr_slice body);
/* The same for a dialect's request, which is parsed already and may have encoded words; takes the reference. */
bool ing_inject_read_tree(struct inject_request *r, const struct inject_limits *limits, json_t *root);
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
bool ing_inject_decide_marks(struct inject_request *r, const struct principal *token, const struct pr_config *c, struct ing_marked *ret);

/* Appends what tells message i from the others of a stream, wherever it stands: its address, values and own data. The queue compares
 * hashes of it, so it has to stay as it is. */
void ing_inject_identity(const struct inject_request *r, size_t i, struct pr_buf *out);

/* Checks that message i has a value for each name in its texts. In a lenient request, this and ing_inject_render also note a
 * failure as the fault of the message. */
bool ing_inject_check(struct inject_request *r, size_t i);

/* Puts the sender's data and the placeholder of message i into the envelope, which may then borrow from `room`, an empty buffer.
 * False: with the request's data it exceeds a limit. */
bool ing_inject_data(struct inject_request *r, size_t i, struct pr_buf *room, struct mail_envelope *e);

static inline const struct mail_timing *ing_inject_timing(const struct inject_request *r, size_t i)
{
    return r->messages[i].own != NULL ? &r->messages[i].own->timing : &r->timing;
}

/* Facts from outside that go into a message. */
struct inject_stamp {
    pr_wall now;
    struct pr_slice id, hostname; /* Message-ID, boundaries */
};
/* Appends the content of message i, without a Received field. False: status and error say why. */
bool ing_inject_render(struct inject_request *r, size_t i, const struct inject_stamp *stamp, struct pr_buf *out);

#endif
