/* milter_talk.h - the dialogue with one milter about one client, as a pure state machine. The host says up to which stage
 * the milter has to know everything; the dialogue writes what is missing, and reads the answers.
 *
 * So a milter that is asked late, because no connection was needed before or because an earlier one was lost, is told the
 * client's dialogue from its beginning.
 *
 * Owns: the text of its verdict. Borrows: the options, and the source during a call. Thread: one at a time. Errors: as in
 * milter_packet.h, also for an answer that nobody waits for; after one the connection to the milter is useless. */
#ifndef PR_INGRESS_CORE_MILTER_TALK_H
#define PR_INGRESS_CORE_MILTER_TALK_H

#include "common/mail/reply.h"
#include "ingress/protocol/milter_macros.h"
#include "ingress/protocol/milter_message.h"

/* In the order in which a milter hears of them. */
enum ing_talk_stage {
    ING_TALK_NOTHING,
    ING_TALK_OPTIONS,
    ING_TALK_CONNECT,
    ING_TALK_HELO,
    ING_TALK_MAIL,
    ING_TALK_RCPT,
    ING_TALK_DATA,
    ING_TALK_HEADER,
    ING_TALK_END_HEADER,
    ING_TALK_BODY,
    ING_TALK_END,
    ING_TALK_UNKNOWN, /* a command that nobody knows; at any time after CONNECT */
};

/* What a milter wants to hear and how; it stays the same while a connection lasts. */
struct ing_milter_options {
    uint32_t version, actions, steps; /* version 0: not agreed yet */
    struct pr_arena arena;
    struct pr_slice macros[ING_MILTER_LISTS];
};
void ing_milter_options_fini(struct ing_milter_options *o);

struct ing_talk_source {
    const struct ing_milter_facts *facts;
    struct pr_slice mail;         /* "<a@b.example>", NUL, and each ESMTP parameter with its NUL */
    const struct pr_slice *rcpts; /* the same */
    size_t n_rcpts;
    struct ing_milter_message *message; /* NULL until there is one */
    const struct pr_slice *body;        /* its body, in pieces */
    size_t n_body;
    struct pr_slice unknown; /* command that the client has just given; empty: none */
};

enum ing_talk_kind {
    ING_TALK_GO_ON,
    ING_TALK_ACCEPT_CLIENT,  /* it wants to hear no more of this client */
    ING_TALK_ACCEPT_MESSAGE, /* nor of this message */
    ING_TALK_DISCARD,        /* accept the message and drop it */
    ING_TALK_REFUSE,
};
struct ing_talk_verdict {
    enum ing_talk_kind kind;
    bool close; /* the client's connection */
    uint16_t code;
    char enhanced[12];
    struct pr_buf text;
};

struct ing_talk {
    struct ing_milter_options *options;
    enum ing_talk_stage said;  /* told completely */
    enum ing_talk_stage waits; /* for the answer to that; NOTHING: for none */
    size_t n_rcpts, field, piece, at; /* told so far of recipients, header, body */
    bool told_unknown;
    bool told_long; /* a field of this message was longer than libmilter takes */
    bool rests; /* the last word was its `continue` at the end of a message: only then does libmilter accept another client */
    struct ing_talk_verdict verdict;
};

void ing_talk_init(struct ing_talk *t, struct ing_milter_options *options);
void ing_talk_fini(struct ing_talk *t);

enum ing_talk_next {
    ING_TALK_READY, /* it knows all up to `stage`, or verdict says why it need not */
    ING_TALK_WAITS, /* for an answer */
    ING_TALK_MORE,  /* out is long enough: send it, then call again */
};
/* version: the newest to offer. */
enum ing_talk_next ing_talk_tell(struct ing_talk *t, const struct ing_talk_source *s, enum ing_talk_stage stage, uint32_t version,
                                 struct pr_buf *out);
/* Reads one packet. message: gets the changes. */
PR_MUST_USE int ing_talk_hear(struct ing_talk *t, struct pr_slice packet, struct ing_milter_message *message, size_t body_max);
/* A milter with these options has nothing to answer up to `stage`, so it can be told later. */
bool ing_talk_can_wait(const struct ing_talk *t, uint32_t version, uint32_t steps, enum ing_talk_stage stage);
/* May such a milter want to hear of unknown commands? */
bool ing_talk_hears_unknown(uint32_t version, uint32_t steps);
/* Goes back to that stage (CONNECT: EHLO again; HELO: another message). Not while it waits for an answer. */
void ing_talk_rewind(struct ing_talk *t, enum ing_talk_stage stage, struct pr_buf *out);
/* The source has only n recipients now: the last one was refused. */
void ing_talk_drop_rcpt(struct ing_talk *t, size_t n);
/* The unknown command has been answered. */
void ing_talk_drop_unknown(struct ing_talk *t);

#endif
