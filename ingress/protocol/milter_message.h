/* milter_message.h - a message as milters see and change it: a list of header fields, perhaps another body, and changes to
 * the envelope. Each milter sees the changes of those before it.
 *
 * The changes of one milter count together, when it has agreed to the message: one that fails leaves nothing behind.
 *
 * Owns: its changes. Borrows: the header until fini. Thread: one at a time. Errors: PR_EPARSE for a change that makes no
 * sense, PR_ETOOBIG above the limits; undo is due. */
#ifndef PR_INGRESS_CORE_MILTER_MESSAGE_H
#define PR_INGRESS_CORE_MILTER_MESSAGE_H

#include <stdbool.h>

#include "common/base/arena.h"
#include "common/mail/dot.h"
#include "ingress/protocol/milter_packet.h"

enum { ING_MILTER_CHANGES_MAX = 20000, ING_MILTER_GROWTH_MAX = 2 << 20 };

struct ing_milter_field {
    struct pr_slice text; /* with its line ends */
    size_t name_len;
    bool ours; /* our Received field, which no milter sees */
};

struct ing_milter_rcpt_change {
    bool added;
    struct pr_slice address, args; /* args: ESMTP parameters; may be empty */
};

struct ing_milter_state {
    struct ing_milter_field *fields;
    size_t n, cap;
    bool header_changed, sender_changed, held;
    struct pr_slice sender, sender_args;
    size_t n_rcpts;
    struct pr_slice hold; /* why */
};

struct ing_milter_message {
    struct pr_arena arena;
    struct ing_milter_state now, before; /* before.fields NULL: the present milter has changed nothing */
    size_t header_len; /* octets that the fields had in the content */
    size_t gap;        /* octets of the empty line behind them there; 0: there is none */
    size_t changes, grown_from; /* of the present milter; octets of the arena before it */
    struct ing_milter_rcpt_change *rcpts;
    size_t cap_rcpts;
    bool body_changed;
    struct pr_buf body; /* replaces the content behind the header and its empty line */
    bool binary; /* set after init. Otherwise a new body gets the line ends that it will be sent with, and signed with */
    struct mail_crlf_encoder crlf;
    bool new_begun;
    struct pr_buf new_body; /* what the present milter has sent of another one */
};

/* content: begins with the header and holds all of it. ours: its first field is our own. */
void ing_milter_message_init(struct ing_milter_message *m, struct pr_slice content, bool ours);
void ing_milter_message_fini(struct ing_milter_message *m);
/* spaced: values begin with the blank behind the colon. body_max: of a new body. */
PR_MUST_USE int ing_milter_message_change(struct ing_milter_message *m, const struct ing_milter_reply *r, bool spaced, size_t body_max);
/* The milter has agreed, or failed. Idempotent. */
void ing_milter_message_keep(struct ing_milter_message *m);
void ing_milter_message_undo(struct ing_milter_message *m);
/* Where the body begins in the content. */
static inline size_t ing_milter_message_body(const struct ing_milter_message *m) { return m->header_len + m->gap; }
/* The trimmed value of the first such field; empty: there is none. */
struct pr_slice ing_milter_message_value(const struct ing_milter_message *m, struct pr_slice name);
/* Appends the header as it is now, with its empty line. */
void ing_milter_message_header(const struct ing_milter_message *m, struct pr_buf *out);
/* Appends name and value of a field as a milter wants them, each with its NUL. */
void ing_milter_field_put(const struct ing_milter_field *f, bool spaced, struct pr_buf *out);

#endif
