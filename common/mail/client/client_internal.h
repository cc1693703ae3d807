/* client_internal.h - the inside of the client, shared by its files:
 *   client.c (events, deadlines), login.c (AUTH), state.c (table), pipeline.c (two cursors), client_commands.c (writes commands),
 *   client_replies.c (handles replies), in_step.c (surplus replies), transaction.c (one mail on the
 *   connection), content.c (the bytes between DATA and its end). */
#ifndef PR_DELIVERER_CORE_CLIENT_INTERNAL_H
#define PR_DELIVERER_CORE_CLIENT_INTERNAL_H

#include "common/base/sm.h"
#include "common/mail/dot.h"
#include "common/mail/reply.h"
#include "common/mail/client/client.h"

/* CONNECTING -> GREETING -> HELLO [-> AUTH] -> READY -> QUIT -> CLOSED
 *        |          ^           |  ^
 *        |          |           v  | (after the handshake)
 *        |          |      STARTTLS -> TLS
 *        +-> TLS ---+ (implicit)
 * CONNECTING waits for the caller, who also applies the connect timeout. GREETING, HELLO, STARTTLS, AUTH wait for one
 * reply, each with its deadline. TLS waits for the handshake. READY: mails are sent, see the transaction states. QUIT
 * waits for 221 or the end. CLOSED: final; may follow any state. */
enum client_state { ST_CONNECTING, ST_GREETING, ST_HELLO, ST_STARTTLS, ST_TLS, ST_AUTH, ST_READY, ST_QUIT, ST_CLOSED, ST_NR };
extern const struct pr_sm_state dlv_client_states[ST_NR];

enum cmd_kind {
    CMD_GREETING, /* sent by connecting: stands for the greeting */
    CMD_EHLO,     /* or LHLO */
    CMD_HELO,
    CMD_STARTTLS,
    CMD_AUTH, /* the command, or a response to a challenge */
    CMD_RSET,
    CMD_XFORWARD, /* slot: which of two, because a line is at most 512 octets long */
    CMD_MAIL,
    CMD_RCPT,
    CMD_DATA,
    CMD_BODY, /* the content and its final dot */
    CMD_BDAT, /* a chunk that is not the last */
    CMD_BDAT_LAST,
    CMD_CONFIRM, /* EHLO or LHLO once more (in_step.c) */
    CMD_QUIT,
    CMD_NR,
};

struct cmd {
    uint8_t kind; /* enum cmd_kind */
    uint8_t txn;  /* index into txns, for MAIL to CONFIRM */
    uint8_t slot; /* RCPT: index into the transaction's recipients */
};

/* One list of commands, with cursors that only move forward: answered <= sent <= queued. */
enum { PIPELINE_MAX = 256, CHUNKS_IN_FLIGHT = 8 };
struct pipeline {
    struct cmd list[PIPELINE_MAX];
    unsigned queued, sent, answered;
};

/* FREE.
 * ENVELOPE: MAIL and RCPTs (and DATA) are queued, sent or being answered. Ended by 354, by the last RCPT reply (BDAT),
 *   or by a refusal.
 * CONTENT: the peer accepts content; waits for chunks from the caller.
 * DOT: the end of content is sent; waits for the reply (LMTP: one per accepted recipient). */
enum txn_state { TXN_FREE, TXN_ENVELOPE, TXN_CONTENT, TXN_DOT };

enum rcpt_state {
    RCPT_WAITING,
    RCPT_ACCEPTED,
    RCPT_DONE, /* decided, or left for the next transaction */
};

/* How the content is sent to this peer. */
struct content_plan {
    bool bdat; /* BINARYMIME: unchanged */
    enum mail_body_type body;
    bool smtputf8;
};

struct txn_step {
    bool was_open[DLV_RCPTS_MAX]; /* by index in the group, when the transaction began */
    bool taken, refused;          /* kinds of replies since the last proof of being in step */
    bool confirming;              /* all expected replies are in */
};

struct txn {
    enum txn_state state;
    struct dlv_mail *mail;
    struct content_plan plan;
    uint8_t rcpts[DLV_RCPTS_MAX]; /* indexes in the group */
    uint8_t rcpt_states[DLV_RCPTS_MAX];
    unsigned n, answered, accepted;
    unsigned pending; /* commands queued and not yet answered */
    bool replied;  /* the peer has answered a command of this mail */
    bool opened;   /* MAIL was accepted, so the peer has a transaction open */
    bool refused;  /* the peer refused MAIL, DATA or a chunk: later replies decide nothing */
    bool hollow;   /* no recipient is left: the content is cut short so that commands and replies match again */
    bool asked;    /* the caller was asked for a chunk */
    bool doubted;  /* the end of content has been sent */
    bool begun;    /* the prefix of the content has been sent */
    bool plain;    /* the peer refused DSN parameters of a recipient */
    unsigned said; /* enum dlv_cap bits whose parameters MAIL used */
    uint32_t seq;  /* the next chunk to ask for */
    unsigned lmtp_next; /* slot of the next reply */
    struct txn_step step;
    struct mail_dot_encoder dot;
};

struct dlv_client {
    struct dlv_client_options o;
    struct pr_sm sm;
    struct pipeline p;
    struct txn txns[2];
    unsigned front; /* index of the transaction whose replies come first */
    struct dlv_caps caps;
    struct mail_reply_parser parser;
    bool tls_up, was_ready;
    enum dlv_mechanism mechanism; /* AUTH */
    unsigned auth_steps;
    struct pr_buf auth_line; /* the next line to send; may hold the password for a moment */
    bool quitting;   /* no more mails follow */
    bool said_quit;  /* behind a final dot, before the reply to that */
    bool needs_rset; /* the peer still has a transaction open */
    bool spare;      /* the connection ends without any fault of its mails */
    bool unasked;    /* the reply being read began while no command was waiting for one */
    unsigned strays; /* lines without a code since the last reply */
    uint64_t peer_name; /* hash of the name in the reply to EHLO */
    unsigned without;  /* extensions offered but refused */
    unsigned suspects; /* extensions left out for the present mail, which may pass without them */
    bool rcpt_suspect; /* DSN is among the suspects because of RCPT */
    unsigned mails;
    pr_mono now;        /* of the event */
    pr_mono since;      /* time of the last progress: deadlines count from it */
    pr_mono deadline;
    enum dlv_close_reason reason;
    struct dlv_verdict verdict;
    struct pr_buf text; /* of the verdict */
    struct dlv_client_out *out; /* during a step */
};

static inline struct txn *front_txn(struct dlv_client *c) { return &c->txns[c->front]; }
static inline struct txn *back_txn(struct dlv_client *c) { return &c->txns[c->front ^ 1]; }
static inline uint8_t txn_index(const struct dlv_client *c, const struct txn *t) { return (uint8_t)(t - c->txns); }
static inline bool cap(const struct dlv_client *c, enum dlv_cap bit) { return (c->caps.bits & bit) != 0; }
static inline bool closed(const struct dlv_client *c) { return pr_sm_state(&c->sm) == ST_CLOSED; }

/* client.c */
void dlv_client_act(struct dlv_client *c, enum dlv_client_action_type type, struct dlv_mail *mail);
/* Ends the connection: mails under way are lost or given back; CLOSE is the last action. */
void dlv_client_fail(struct dlv_client *c, enum dlv_close_reason reason, const struct dlv_verdict *v);
/* Extensions that were offered but refused: treat them as not offered from now on. */
void dlv_client_do_without(struct dlv_client *c, unsigned bits);
/* Leaves extensions out for the present mail only. If the command then succeeds, they stay off; if not, the refusal
 * concerned the mail, and they are used again. */
void dlv_client_try_without(struct dlv_client *c, unsigned bits);
void dlv_client_passed_without(struct dlv_client *c, unsigned bits);
void dlv_client_forget_suspects(struct dlv_client *c);
static inline void client_touch(struct dlv_client *c) { c->since = c->now; }

/* pipeline.c */
void dlv_pipeline_push(struct dlv_client *c, enum cmd_kind kind, const struct txn *t, size_t slot);
static inline unsigned pipeline_outstanding(const struct pipeline *p) { return p->sent - p->answered; }
static inline struct cmd *pipeline_head(struct pipeline *p) { return &p->list[p->answered % PIPELINE_MAX]; }
void dlv_pipeline_answered(struct dlv_client *c);
/* Adds a command whose bytes the caller writes itself; no unsent command may be queued before it. */
void dlv_pipeline_push_sent(struct dlv_client *c, enum cmd_kind kind, const struct txn *t);
bool dlv_pipeline_room_behind(const struct dlv_client *c, const struct txn *front);
/* Sends queued commands and moves transactions on, as far as possible now. */
void dlv_pipeline_advance(struct dlv_client *c);

/* client_commands.c */
void dlv_client_enter(struct dlv_client *c, const struct cmd *cmd);

/* in_step.c */
void dlv_step_greeted(struct dlv_client *c, struct pr_slice text);
void dlv_step_begin(struct txn *t);
/* This reply cannot belong to the command that is waiting, or none is. Ends the connection. */
void dlv_step_lost(struct dlv_client *c, enum mail_stage stage, uint16_t code, struct pr_slice text);
/* A line without a code has come between replies. False: the connection must end. */
bool dlv_step_skip_stray(struct dlv_client *c);
bool dlv_step_needs_proof(const struct dlv_client *c, const struct txn *t);
void dlv_step_note(struct txn *t, uint16_t code);
/* Asks for the proof. Until it comes, all replies but 421 go to dlv_step_reply. */
void dlv_step_confirm(struct dlv_client *c, struct txn *t);
void dlv_step_reply(struct dlv_client *c, uint16_t code, struct pr_slice text, bool asked);

/* client_replies.c */
void dlv_client_on_reply(struct dlv_client *c, uint16_t code, struct pr_slice text);
/* The stage of the awaited reply, for the verdict after a timeout. */
enum mail_stage dlv_client_stage(struct dlv_client *c);

/* Called after the login, or when none is needed: mails can be taken. */
void dlv_client_ready(struct dlv_client *c);

/* login.c */
/* Called after EHLO: starts the login, or calls client_ready if there is none. */
void dlv_login_start(struct dlv_client *c);
void dlv_login_reply(struct dlv_client *c, uint16_t code, struct pr_slice text);

/* transaction.c */
void dlv_txn_start(struct dlv_client *c, struct dlv_mail *mail);
/* All replies for the transaction are in: reports the mail, or starts the next transaction for recipients still open.
 * clean: the peer has ended the transaction too. */
void dlv_txn_finish(struct dlv_client *c, struct txn *t, bool clean);
/* Decides all recipients of this transaction that are still open. */
void dlv_txn_decide(struct txn *t, const struct dlv_verdict *v);
void dlv_txn_lost(struct dlv_client *c, struct txn *t, const struct dlv_verdict *v);
/* The envelope is answered and the content may be sent. */
void dlv_txn_content(struct dlv_client *c, struct txn *t);
/* n: number of chunks that the bytes consist of. */
void dlv_txn_chunk(struct dlv_client *c, struct txn *t, struct pr_slice bytes, uint32_t n, bool last);
void dlv_txn_chunk_gone(struct dlv_client *c, struct txn *t);
void dlv_txn_want_chunk(struct dlv_client *c, struct txn *t);
/* No recipient is left: a lone dot ends the content, so that commands and replies match again (RFC 2920 3.1). */
void dlv_txn_hollow(struct dlv_client *c, struct txn *t);
/* Takes the doubt back: the peer ended the connection before it read the content. */
void dlv_txn_undoubt(struct txn *t);
/* The peer refused the form of a command. Nothing is decided; the same recipients go in another transaction. */
void dlv_txn_again(struct txn *t);

/* content.c */
/* False: the content cannot be sent to this peer, and *ret_verdict says why (static text). */
bool dlv_content_plan(const struct dlv_client *c, const struct dlv_mail *m, struct content_plan *ret, struct dlv_verdict *ret_verdict);
void dlv_content_init(struct txn *t);
/* Appends one part of the content as the plan says, after the prefix if it is the first. For DATA it doubles dots, and
 * adds the final dot if last; for BDAT it writes the command before the bytes. */
void dlv_content_append(const struct dlv_client *c, struct txn *t, struct pr_slice bytes, bool last, struct pr_buf *out);

#endif
