/* session_internal.h - what the files of the session share; nothing else includes it.
 *
 * session.c: events and deadlines. input.c: bytes to commands and content. state.c: the tables. reply.c: replies and
 * error counts. ask.c: questions to the host. transaction.c: envelope and memory. body.c: content on its way to the
 * spool. cmd_VERB.c: one verb each. */
#ifndef PR_INGRESS_CORE_SESSION_INTERNAL_H
#define PR_INGRESS_CORE_SESSION_INTERNAL_H

#include "common/base/arena.h"
#include "common/base/sm.h"
#include "common/mail/smtp/forward.h"
#include "common/mail/mime/header.h"
#include "ingress/core/import.h"
#include "ingress/core/refusals.h"
#include "ingress/core/session.h"

/*
 *                     connected
 *  [implicit TLS]--> TLS --> GREETING --> START --EHLO/HELO--> READY --MAIL--> MAIL --RCPT--> RCPT
 *                     ^                     ^                  ^ ^ |            ^              |
 *                     |  STARTTLS           |                  | | |            |   DATA       | BDAT
 *                     +---- any of START..BDAT                 | | |                 v         v
 *                                                              | | |               DATA      CHUNK <--> BDAT
 *                          refused chunk of known size: SKIP --+ | |                 |         | LAST
 *                                                                | |                 v         v
 *                                                                +-+----------------- COMMIT <-+
 *  READY --AUTH--> JUDGE <--> AUTH, and back to READY
 *  where the host is asked (options.asks) and does not know at once: --> ASK, and back to the same state
 *  every state --> CLOSED
 */
enum ing_state {
    ING_GREETING, /* waits for the end of the greet delay; input in this state comes too early */
    ING_START,    /* greeted (or fresh TLS): waits for EHLO or HELO; command timeout */
    ING_READY,    /* between transactions; command timeout */
    ING_MAIL,     /* sender known; command timeout */
    ING_RCPT,     /* one recipient at least; command timeout */
    ING_DATA,     /* content up to CRLF.CRLF; data timeout and rate */
    ING_BDAT,     /* between chunks; command timeout */
    ING_CHUNK,    /* octets of an accepted chunk; data timeout and rate */
    ING_SKIP,     /* octets of a chunk that was refused; data timeout and rate */
    ING_COMMIT,   /* the spool has the whole message; waits for COMMITTED; commit timeout */
    ING_AUTH,     /* a challenge was sent: the next line is the client's response; command timeout */
    ING_CHECKING,    /* waits for the host's AUTH; auth timeout */
    ING_ASK,      /* waits for the host's VERDICT; ask timeout */
    ING_TLS,      /* handshake; TLS timeout */
    ING_CLOSED,
    ING_STATE_NR,
};
extern const struct pr_sm_state ing_states[ING_STATE_NR];

/* Reasons not to look at input though the state would take it. */
enum ing_block {
    ING_BLOCK_DELAY = 1, /* an error reply is delayed */
    ING_BLOCK_SPACE = 2, /* waiting for ING_EV_SPACE */
};

typedef void (*ing_handler)(struct ing_session *s, struct pr_slice args);
/* What a verb does in a state: a handler, or a standing refusal. */
struct ing_cell {
    ing_handler handler;
    const char *name; /* of the handler */
    enum ing_refusal_id refusal;
};
/* State must be one that takes commands. */
const struct ing_cell *ing_cell(enum ing_state state, enum mail_verb verb);
bool ing_state_takes_commands(unsigned state);

/* A message under way: from MAIL to the reply to its end. */
struct ing_tx {
    struct pr_arena arena; /* envelope strings */
    pr_mono started;
    struct pr_slice sender, envid, submitter;
    struct pr_slice from; /* as the client gave it; sender is what the envelope has */
    struct pr_slice signers; /* as a content filter has passed them on */
    bool is_new;             /* it has come with MAIL_NEW_FIELD */
    struct pr_slice hold; /* why the message begins on hold; empty: it does not */
    struct pr_buf prepend; /* header fields below our Received field */
    enum mail_ret ret;
    enum mail_body_type body;
    bool smtputf8, requiretls;
    struct mail_timing timing;
    struct mail_import *import; /* NULL: the listener does not import; in the arena */
    uint64_t size_hint; /* SIZE=, 0 if absent */
    struct mail_rcpt *rcpts;
    size_t n_rcpts, cap_rcpts;
    size_t rcpt_bytes; /* estimate of their size in the queue */
    size_t n_given;         /* RCPT commands accepted; one may stand for several recipients */
    struct pr_slice given;  /* the first of them, as written */
    bool rcpt_refused;

    bool open;              /* spool_open succeeded, and neither abort nor the answer to commit has come */
    bool spool_full;        /* spool_append returned false: wait for space */
    bool begun;             /* the first octet of content has arrived */
    bool discard;           /* to be refused at its end: the rest is read and not stored */
    enum ing_refusal_id lost; /* the spool's reason for that */
    struct pr_buf chunk;    /* on its way to the spool; scratch when discarding */
    uint64_t wire_bytes;    /* octets as received */
    uint64_t content_bytes; /* octets of the message, which SIZE limits */
    uint64_t total_bytes;   /* with our Received field */
    struct mail_dot_decoder dot;
    struct mail_crlf_encoder crlf;
    struct pr_mail_line_check lines; /* BDAT; DATA has its own in dot */
    struct pr_mail_header_scan header;
    bool last; /* the chunk being read is the last */
    struct pr_slice id; /* the spool's name for the content */
    size_t trace_bytes; /* length of our Received field and what verdicts have added, at the front of the first chunk */
    bool complete;      /* add missing header fields at the end of the header */
    bool amended;       /* the end of the header has been reached */
    bool stuck;         /* the header has a Bcc, but the spool already has part of it */
    bool cut;           /* the spool already has part of the header */
    struct mail_marks_taker *marks; /* NULL: the header has named none so far; in the arena */
    struct ing_marked marked;       /* from the end of the content on */
    struct ing_author *author;      /* NULL: the host does not judge it; in the arena */
    bool leaves;                    /* as in struct ing_author */
};

struct ing_ask;
struct ing_session {
    const struct ing_options *o;
    const struct ing_ops *ops;
    void *data;
    struct pr_sm sm;
    struct pr_now now; /* of the step */
    bool in_step;

    struct pr_slice address, name, server, helo, tls; /* owned */
    struct pr_slice login, tenant;            /* owned; login is empty if not authenticated */
    struct principal party;                   /* of the login; its tenant is that above */
    struct pr_slice mechanism;                /* owned; of the current or last exchange */
    unsigned may_forward;                     /* MAIL_XFORWARD, MAIL_XCLIENT: attributes that the peer may name */
    struct mail_forwarded forwarded;          /* of the next message */
    struct pr_arena forward_texts;
    bool trusted, implicit_tls, over_limit, unwelcome;
    bool extended;   /* the client said EHLO */
    bool tls_active;
    bool eof, shutdown, paused;
    bool tls_wanted; /* start_tls is due when the step's replies are out */
    bool closing;
    enum ing_close_reason close_reason;
    unsigned block; /* enum ing_block */

    struct pr_buf in;     /* kept between steps: an unfinished line, or input that arrived while the session waited */
    struct pr_slice cur;  /* input of this step not yet consumed: the event's bytes, or those of `in` */
    bool cur_is_in;
    size_t searched;      /* of cur: no CRLF begins before it */
    bool overlong;        /* dropping a line up to its CRLF */
    uint64_t line_octets; /* dropped of it so far */
    struct pr_buf out;

    struct ing_ask *ask; /* a question without an answer yet */
    struct pr_buf held;  /* the arguments that the question points into */
    struct pr_slice rule; /* the rule that refuses, for the note */

    enum mail_verb verb; /* of the command being answered */
    unsigned errors, harmless, accepted, auth_failures;

    uint64_t chunk_left;        /* octets of a chunk still to come */
    enum ing_state skip_return; /* the state to return to after a refused chunk */
    uint64_t swallowed; /* octets of refused chunks in this session */

    pr_mono until;       /* deadline of the state */
    pr_mono greet_at;
    pr_mono block_until; /* of block */
    uint64_t last_size;  /* of the content before; the next one is mostly like it */
    bool starved;        /* waiting for space since: */
    pr_mono starved_at;
    pr_mono rate_start, rate_last;
    uint64_t rate_bytes;

    size_t reserved;
    struct ing_tx *tx;
};

/* session.c */
void ing_checked_connect(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v);
void ing_move(struct ing_session *s, enum ing_state to, const char *reason);
static inline unsigned ing_state(const struct ing_session *s) { return pr_sm_state(&s->sm); }
/* Ends the session after this step; a message under way is dropped. */
void ing_close(struct ing_session *s, enum ing_close_reason reason);
void ing_set_text(struct pr_slice *field, struct pr_slice value);

/* The session goes on as that of another client, with the greeting. login: empty if it has not authenticated. */
void ing_begin_again(struct ing_session *s, const struct ing_peer *peer, struct pr_slice login);

/* cmd_forward.c */
enum { ING_FORWARD_BYTES_MAX = 8192 };
void ing_forward_forget(struct ing_session *s);

/* input.c */
/* Consumes what the state allows of the bytes and of what was kept; keeps the rest. */
void ing_input_run(struct ing_session *s, struct pr_slice bytes);
void ing_input_drop(struct ing_session *s);

/* reply.c */
void ing_reply(struct ing_session *s, uint16_t code, const char *enhanced, const char *text);
void ing_note_command(struct ing_session *s, uint16_t code);
/* Sends the refusal, counts the error and notes it. subject: what was refused, or empty. */
void ing_refuse(struct ing_session *s, enum ing_stage stage, enum ing_refusal_id id, struct pr_slice subject);
void ing_refuse_reply(struct ing_session *s, enum ing_stage stage, enum ing_reason reason, const struct mail_reply *r,
                      struct pr_slice subject);
void ing_refuse_and_close(struct ing_session *s, enum ing_stage stage, enum ing_refusal_id id,
                          enum ing_close_reason reason);
/* Refuses with the reply of the verdict. */
void ing_refuse_verdict(struct ing_session *s, enum ing_stage stage, const struct ing_verdict *v, struct pr_slice subject);
/* Counts a command that moves no mail; false: one too many, the session is closing. */
bool ing_harmless(struct ing_session *s);
/* The stage at which a command in the present state is refused. */
enum ing_stage ing_stage_of(const struct ing_session *s);

/* ask.c: refuses an unknown command; the host may choose the reply. */
void ing_ask_unknown(struct ing_session *s, struct pr_slice line);
/* ask.c: asks the host about a stage, if options.asks has its bit, and goes on in ing_checked_STAGE with the verdict. */
/* Copies arguments that q will point into, because they must outlive the step. */
struct pr_slice ing_hold(struct ing_session *s, enum ing_stage stage, struct pr_slice args);
void ing_ask(struct ing_session *s, const struct ing_question *q);
/* The fields common to all questions about a message under way. */
struct ing_question ing_question_of(const struct ing_session *s, enum ing_stage stage);
void ing_ask_answer(struct ing_session *s, const struct ing_verdict *v);
void ing_ask_timed_out(struct ing_session *s);
/* Ends a question without an answer; the caller sets the state. */
void ing_ask_drop(struct ing_session *s);
enum ing_stage ing_ask_stage(const struct ing_session *s);

/* transaction.c */
void ing_tx_begin(struct ing_session *s, const struct mail_from *from, struct pr_slice sender);
/* Adds the mailboxes that replace `to`, or `to` itself if there are none. False: no memory, and nothing was added. */
bool ing_tx_add_rcpts(struct ing_session *s, const struct mail_to *to, const struct pr_slice *mailboxes,
                      const struct pr_slice *owners, size_t n);
/* Would these mailboxes (none: the one given) make the envelope too large for the queue, which takes it in one piece?
 * Never true for the first one. */
bool ing_tx_is_full(const struct ing_session *s, const struct mail_to *to, const struct pr_slice *mailboxes, size_t n);
/* Drops the message under way, if any. The caller sets the state. */
void ing_tx_drop(struct ing_session *s);
/* Memory for `body` octets of content beside the envelope. */
bool ing_tx_reserve(struct ing_session *s, size_t body);
/* Whose mail it is, now that the header is known. */
void ing_tx_decide_marks(struct ing_session *s);
/* Brings the data of its header fields into the form for the envelope. */
enum ing_refusal_id ing_tx_check_data(struct ing_session *s, const char **reterr_text); /* the text, if set, is better than the refusal's */
enum mail_class ing_top_class(const struct ing_session *s);
void ing_tx_commit(struct ing_session *s);
void ing_tx_committed(struct ing_session *s, const struct ing_event *ev);
struct pr_slice ing_protocol(const struct ing_session *s);

/* body.c */
/* Opens the spool and writes the trace field; a refusal, or ING_R_NONE. */
enum ing_refusal_id ing_body_open(struct ing_session *s);
void ing_body_data(struct ing_session *s);
void ing_body_chunk(struct ing_session *s);
void ing_body_skip(struct ing_session *s);
void ing_checked_eod(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v);
/* The spool has lost the message, or has had no room for too long: read on to its end and refuse it there. */
void ing_body_lost(struct ing_session *s, enum ing_refusal_id why);
void ing_pace_start(struct ing_session *s);
pr_mono ing_pace_deadline(const struct ing_session *s);

/* auth.c */
bool ing_auth_offered(const struct ing_session *s, struct pr_slice *ret_mechanisms);
/* The client's line after a challenge; too_long: the line is cut off. */
void ing_auth_line(struct ing_session *s, struct pr_slice line, bool too_long);
void ing_auth_answer(struct ing_session *s, const struct ing_event *ev);
/* Ends an exchange under way without an answer; the caller sets the state. */
void ing_auth_drop(struct ing_session *s);
/* Forgets the login: what was learned before TLS is void (RFC 3207 4.2). */
void ing_auth_forget(struct ing_session *s);
void ing_auth_timed_out(struct ing_session *s);

/* paths.c. True: the address in the arguments of MAIL or RCPT has got a domain of ours, and *args is held as by ing_hold. */
/* For a name without a domain. */
bool ing_path_add_origin(struct ing_session *s, struct pr_slice *args);
/* For user@[our address]; a points into *args. */
bool ing_path_replace_literal(struct ing_session *s, const struct mail_address *a, struct pr_slice *args);

static inline unsigned ing_forgiven(const struct ing_session *s)
{
    return s->o->strict_paths ? 0 : s->o->require_brackets ? MAIL_FORGIVE_BLANKS : MAIL_FORGIVE_PATHS;
}
/* May this client send mail to any domain? */
static inline bool ing_relays(const struct ing_session *s) { return s->trusted || s->login.len > 0; }
/* May this client send mail through us, now or after it logs in? */
static inline bool ing_may_submit(const struct ing_session *s)
{
    return s->trusted || s->o->auth != ING_AUTH_OFF;
}

/* cmd_*.c */
void ing_cmd_auth(struct ing_session *s, struct pr_slice args);
void ing_cmd_ehlo(struct ing_session *s, struct pr_slice args);
void ing_cmd_helo(struct ing_session *s, struct pr_slice args);
void ing_cmd_mail(struct ing_session *s, struct pr_slice args);
void ing_cmd_rcpt(struct ing_session *s, struct pr_slice args);
void ing_cmd_data(struct ing_session *s, struct pr_slice args);
void ing_cmd_bdat(struct ing_session *s, struct pr_slice args);
void ing_cmd_bdat_early(struct ing_session *s, struct pr_slice args);
void ing_cmd_rset(struct ing_session *s, struct pr_slice args);
void ing_cmd_noop(struct ing_session *s, struct pr_slice args);
void ing_cmd_quit(struct ing_session *s, struct pr_slice args);
void ing_cmd_vrfy(struct ing_session *s, struct pr_slice args);
void ing_cmd_help(struct ing_session *s, struct pr_slice args);
void ing_cmd_starttls(struct ing_session *s, struct pr_slice args);
void ing_cmd_xforward(struct ing_session *s, struct pr_slice args);
void ing_cmd_xclient(struct ing_session *s, struct pr_slice args);
void ing_checked_helo(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v);
void ing_checked_mail(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v);
void ing_checked_rcpt(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v);
void ing_checked_data(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v);
void ing_checked_bdat(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v);

#endif
