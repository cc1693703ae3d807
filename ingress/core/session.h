/* session.h - one SMTP server session as a pure step function: it takes events with the time and calls actions.
 *
 * Owns: its state and the envelope under construction. Borrows: options and ops until ing_session_free; slices of
 * events until the step returns. Thread: one at a time.
 * Reentrancy: actions are called from inside ing_session_step and must not step the session; their results come back as
 * later events.
 * Errors: none; the peer's mistakes and our own failures become replies. Our failures get a 4xx, and no message gets a
 * 250 while its fate is in doubt.
 *
 * The host (connection code of ingress/shell, the trial sink, tests) does three things: it passes events on, performs
 * the actions, and steps with ING_EV_DEADLINE when the time of ing_session_deadline has come. */
#ifndef PR_INGRESS_CORE_SESSION_H
#define PR_INGRESS_CORE_SESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/slice.h"
#include "common/mail/address.h"
#include "common/mail/smtp/command.h"
#include "common/mail/dot.h"
#include "common/mail/envelope.h"
#include "common/mail/smtp/forward.h"
#include "common/mail/reply.h"
#include "ingress/core/marks.h"
#include "ingress/core/relay.h"

/* The stage of the dialogue at which something was refused: label of metrics and logs. */
enum ing_stage { ING_AT_CONNECT, ING_AT_HELO, ING_AT_MAIL, ING_AT_RCPT, ING_AT_DATA, ING_AT_EOD, ING_STAGE_NR };
extern const char *const ing_stage_names[ING_STAGE_NR];
enum { ING_ASKS_UNKNOWN = 1 << ING_STAGE_NR }; /* another bit of ing_options.asks: at commands that nobody knows */

/* The reason. At most 32, because it is a label of metrics. */
enum ing_reason {
    ING_WHY_SYNTAX,       /* command or argument does not parse */
    ING_WHY_SEQUENCE,     /* bad sequence of commands */
    ING_WHY_UNSUPPORTED,  /* verb or parameter we do not offer */
    ING_WHY_LINE_LENGTH,  /* command line over its limit, or no CRLF within the flood limit */
    ING_WHY_EARLY_TALKER, /* spoke before the greeting or before the EHLO reply */
    ING_WHY_PROTOCOL,     /* HTTP, TLS ... on an SMTP port */
    ING_WHY_ADDRESS,      /* malformed mailbox */
    ING_WHY_RELAY,        /* not our domain, client not trusted */
    ING_WHY_SIZE,         /* message over the limit */
    ING_WHY_RECIPIENTS,   /* too many, or none */
    ING_WHY_BARE_NEWLINE, /* bare CR, bare LF or NUL in the message */
    ING_WHY_TEXT_LINE,    /* no longer used; kept so that the metric keeps its labels */
    ING_WHY_HEADER,       /* one header field over its limit */
    ING_WHY_LOOP,         /* too many Received */
    ING_WHY_ERRORS,       /* too many errors in the session */
    ING_WHY_HARMLESS,     /* too many NOOP, RSET, VRFY ... */
    ING_WHY_MESSAGES,     /* messages per connection */
    ING_WHY_TIMEOUT,      /* command, data or rate */
    ING_WHY_CONNECTIONS,  /* connection limits of the listener */
    ING_WHY_MEMORY,       /* over the memory budget */
    ING_WHY_UNAVAILABLE,  /* no queue can be reached, or its answer is unknown */
    ING_WHY_DISK,         /* the queue's disk is full */
    ING_WHY_POLICY,       /* refused by the host */
    ING_WHY_USER,         /* unknown recipient */
    ING_WHY_LOOKUP,       /* a table that the check needs does not answer, or its answer is invalid */
    ING_WHY_TLS,          /* needs TLS first */
    ING_WHY_AUTH,         /* needs authentication, or it failed */
    ING_WHY_CLIENT,       /* the client may not use this listener */
    ING_WHY_RATE,         /* a rate limit is exceeded */
    ING_WHY_SHUTDOWN,
    ING_WHY_SUPPRESSED,   /* the recipient is on the suppression list */
    ING_REASON_NR,
};
extern const char *const ing_reason_names[ING_REASON_NR];

enum ing_auth_policy {
    ING_AUTH_OFF,      /* not offered */
    ING_AUTH_OPTIONAL,
    ING_AUTH_REQUIRED, /* before MAIL, also for trusted clients */
};

struct ing_options {
    struct pr_slice hostname; /* our name: greeting, EHLO, Received */
    struct pr_slice postmaster_domain; /* where mail for <postmaster> goes; empty: hostname */
    struct pr_slice literal_domain; /* where mail for user@[our address] goes; empty: such an address is not ours */
    struct pr_slice banner;   /* text behind "220 "; empty: "<hostname> ESMTP Postrider" */
    unsigned ext;             /* enum mail_ext bits offered; BINARYMIME needs CHUNKING */
    bool pipelining;          /* advertised */
    bool starttls;
    bool tls_required;        /* TLS is required before anything but NOOP, EHLO, HELO, STARTTLS, QUIT (RFC 3207 4) */
    enum ing_auth_policy auth;
    bool auth_in_clear;       /* AUTH is offered without TLS too */
    bool vrfy;                /* answer VRFY with 252; false: 502 */
    bool refuse_early_talkers;
    enum mail_dot_policy line_policy;
    bool strict_paths;       /* accept only the exact form MAIL FROM:<a@b> (otherwise MAIL_FORGIVE_PATHS) */
    bool require_brackets;   /* of the other forms, accept only those with blanks */
    bool helo_optional;
    bool forgives_utf8[2]; /* by whether the client may relay: a UTF-8 address needs no SMTPUTF8 */
    bool soft_bounce;        /* 4yz in place of 5yz */
    /* Appends what replaces a command line, if anything does. NULL: nothing does. */
    void (*filter_command)(const void *patterns, struct pr_slice line, struct pr_buf *out);
    const void *command_patterns;
    struct {
        bool hides_client, hides_customer, hides_tls, shows_login;
        struct pr_slice software;
    } received;
    bool complete;           /* add Date, Message-ID and From to messages that lack them (RFC 6409 8) */
    struct pr_slice origin;  /* domain added to header addresses without one in the same messages; empty: none is added */
    bool complete_submitted; /* the same as complete, for clients who may relay */
    const struct mail_mark_fields *mark_fields; /* header fields in which clients who may relay name marks; NULL: none */
    /* Writes metadata as envelopes have it, or returns what is wrong. NULL: metadata is dropped. */
    const char *(*read_metadata)(struct pr_slice text, struct pr_buf *out);
    /* As ing_metadata_add_fields. NULL: such fields have no effect. */
    const char *(*add_fields)(const struct mail_listed_field *fields, struct mail_sender_data *data, struct mail_marks *said, struct pr_arena *arena);
    bool links;                                 /* unsubscribe links can be made */
    const struct principal *party;              /* the listener; NULL: it says nothing of its mail */
    struct ing_pools pools;
    bool filtered;                 /* mail comes back from a filter, which may say by XFORWARD who submitted it */
    bool imports_submitted;        /* with MAIL_EXT_IMPORT: all mail counts as submitted */
    const struct ing_relay *relay; /* decides who may send where; NULL: every recipient is accepted */
    unsigned asks;            /* bit (1 << stage) for each stage where the host is asked (ops.ask); 0: none, at no cost */
    bool judges;              /* the question at the end of data has `author`, for mail of clients who may relay */
    bool relay_by_verdict;    /* ask the host also about recipients that relay refuses; it may accept them */
    uint64_t message_size_max;
    struct mail_timing_limits timing;
    uint64_t swallow_max; /* octets of refused message data read before the session closes */
    uint64_t header_max;  /* largest header field */
    unsigned recipients_max, hops_max;
    unsigned command_line_max; /* with CRLF */
    unsigned flood_max;        /* octets without CRLF before the session closes */
    unsigned errors_soft, errors_hard, harmless_max;
    unsigned messages_max;  /* per connection, 0: unlimited */
    unsigned auth_failures_max; /* failed AUTHs in a session before it is closed */
    unsigned chunk_max;     /* octets handed to the spool at once; >= 4096 */
    uint64_t error_delay_ms; /* before each reply above errors_soft */
    uint64_t greet_delay_ms; /* wait before the greeting, to detect clients that speak first; 0: greet at once */
    uint64_t auth_delay_ms;   /* before the reply to a failed AUTH; doubles with each failure in the session */
    uint64_t auth_timeout_ms; /* for the host to check one step */
    uint64_t ask_timeout_ms;  /* longest wait for the host's verdict on a stage; then 451 4.3.0 */
    uint64_t command_timeout_ms, data_timeout_ms, tls_timeout_ms, commit_timeout_ms;
    uint64_t judge_timeout_ms; /* added to commit_timeout_ms until AGREED, for a host that judges the content first */
    uint64_t space_timeout_ms; /* longest wait for memory or the spool in the middle of a body */
    uint64_t min_rate_bytes_per_s;
};
/* Sets default limits and timeouts and every extension but STARTTLS; hostname is left empty. */
void ing_options_init(struct ing_options *o);

/* Facts about the client, copied. */
struct ing_peer {
    struct pr_slice address; /* text, without brackets; empty for a unix socket */
    struct pr_slice name;    /* PTR, empty if unknown */
    struct pr_slice server;  /* our address that it has connected to; may be empty */
    bool trusted;            /* may relay anywhere */
    bool implicit_tls;       /* handshake before the greeting */
    bool over_limit;         /* exceeds the connection limit: 421 and close */
    bool unwelcome;          /* may not use this listener: 554 and close */
    unsigned may_forward;    /* MAIL_XFORWARD and MAIL_XCLIENT, if it may use these commands */
};

enum ing_auth_status {
    ING_AUTH_CHALLENGE,   /* 334, and the client's answer goes to auth_respond */
    ING_AUTH_OK,          /* 235 */
    ING_AUTH_FAILED,      /* 535 5.7.8: unknown user or wrong password */
    ING_AUTH_MALFORMED,   /* 501 5.5.2: not valid for the mechanism */
    ING_AUTH_UNAVAILABLE, /* 454 4.7.0: the login could not be checked */
    ING_AUTH_LIMITED,     /* 454 4.7.0: too many failures from its network */
    ING_AUTH_STATUS_NR,
};
extern const char *const ing_auth_status_names[ING_AUTH_STATUS_NR];

enum ing_spool_status {
    ING_SPOOL_OK,
    ING_SPOOL_MEMORY,      /* over the memory budget: 452 4.3.1 */
    ING_SPOOL_DISK_FULL,   /* 452 4.3.1 */
    ING_SPOOL_UNAVAILABLE, /* no leader, refused, lost: 451 4.3.0 */
    ING_SPOOL_UNKNOWN,     /* may have been stored: 451 4.3.0 */
    ING_SPOOL_INVALID,     /* the queue will never accept it: 554 5.3.0 */
    ING_SPOOL_HEADER,      /* its header is too large for addresses to be changed: 552 5.3.4 */
    ING_SPOOL_LOOKUP,      /* a table does not answer, or its answer is invalid: 451 4.3.0 */
    ING_SPOOL_REFUSED,     /* the host does not want it; COMMITTED has the verdict */
    ING_SPOOL_TAKEN,       /* another request has used its token; not for SMTP, where tokens are random */
    ING_SPOOL_OVER_SHARE,  /* its tenant has used its fair share: 452 4.3.1 */
    ING_SPOOL_QUEUE_LIMIT, /* its tenant has queued all that its plan allows: 452 4.3.1 */
    ING_SPOOL_CANCELLED,   /* its campaign is cancelled: 550 5.7.1 */
    ING_SPOOL_KNOWN,       /* like OK, for an import whose key the queue has had before */
    ING_SPOOL_MAY_EXPIRE,  /* like OK, but more mail waits than daily budgets let out in its lifetime */
    ING_SPOOL_STATUS_NR,
};

/* What receivers judge a message by, beside its content. */
struct ing_author {
    struct pr_slice domain; /* of the first address in From, as it will be sent: lower case, A-labels; empty: none is there */
    struct pr_slice sender; /* of the envelope; empty: <> */
    unsigned seen, twice;   /* fields: as struct pr_mail_header_scan has them, with those that we add */
    bool leaves;            /* a recipient is in no domain of ours */
    bool stored;            /* for the host: the cluster itself keeps checking the records of its domain */
    const struct ing_marked *marked;
};

/* What the host is asked before a stage is answered (options.asks). */
struct ing_question {
    enum ing_stage stage;
    struct pr_slice helo;         /* from HELO on: as the client gave it */
    const struct mail_from *from; /* MAIL */
    struct pr_slice sender;       /* from RCPT on: as the client gave it, even if a verdict replaced it; empty: <> */
    const struct mail_to *to;     /* RCPT */
    bool smtputf8;                /* MAIL, RCPT: addresses may hold UTF-8 */
    bool bare;                    /* MAIL, RCPT: the client gave no domain, and the origin was added */
    bool relays;                  /* RCPT: the domain is not ours and the client may not relay; see ing_verdict.relay */
    size_t n_rcpts;               /* from RCPT on: RCPT commands accepted so far, whatever happened to their recipients */
    struct pr_slice only_rcpt;    /* from DATA on: as the client gave it; empty: there are several */
    uint64_t size_bytes;          /* from MAIL on: as announced, 0 if not; end of data: size of the content */
    struct pr_slice command;      /* an unknown one, which is refused in any case: only the verdict's reply counts. Else empty */
    struct pr_slice rest;         /* end of data: what the spool will get with the commit */
    struct pr_slice tenant;       /* end of data */
    enum mail_class class_;       /* end of data */
    const struct ing_author *author; /* end of data; NULL: not wanted, or the header is too long to keep */
};

/* The host's answer. All zero accepts. */
struct ing_verdict {
    const struct mail_reply *reply; /* 4yz or 5yz: refused; 421 closes too */
    bool close;                     /* close the session after the reply */
    enum ing_reason reason;         /* of the refusal */
    struct pr_slice rule;           /* the rule that decided, for the log; may be empty */
    bool relay;                     /* RCPT: accept it though the client may not relay there */
    struct pr_slice client_name;    /* forward-confirmed, for the rest of the session; empty: nothing new */
    /* Mailboxes (without <>) that replace the given one: one sender at MAIL, any number of recipients at RCPT, which
     * share its NOTIFY and ORCPT. None: keep the given one. */
    const struct pr_slice *mailboxes;
    const struct pr_slice *owners; /* NULL, or for each recipient as in struct mail_rcpt */
    size_t n_mailboxes;
    struct pr_slice prepend; /* from MAIL to DATA: header fields for the top of the message, below our Received field, with CRLF */
    struct pr_slice hold; /* from MAIL on: why the message begins on hold in the queue; the first reason counts. Empty: it need not */
};

enum ing_event_kind {
    ING_EV_CONNECTED, /* first event, once */
    ING_EV_BYTES,
    ING_EV_EOF,         /* orderly end of input; an error is ing_session_free instead */
    ING_EV_TLS_UP,
    ING_EV_TLS_FAILED,
    ING_EV_SPACE,       /* try again what was refused: memory (ops.reserve) or spool_append */
    ING_EV_SPOOL_LOST,  /* the spool has lost what was appended: refuse the message at its end */
    ING_EV_AGREED,      /* the host has judged the content, and begins to store it */
    ING_EV_COMMITTED,   /* answer to spool_commit */
    ING_EV_AUTH,        /* answer to auth_start or auth_respond */
    ING_EV_VERDICT,     /* answer to ask */
    ING_EV_DEADLINE,
    ING_EV_SHUTDOWN,    /* 421 now, or after the message under way; a second one also ends a transaction whose content has not begun */
};
struct ing_event {
    enum ing_event_kind kind;
    struct pr_now now;
    struct pr_slice bytes;  /* BYTES */
    struct pr_slice tls;    /* TLS_UP: "TLSv1.3 with cipher X", copied */
    enum ing_spool_status status; /* SPOOL_LOST (not OK), COMMITTED */
    struct pr_slice id;           /* COMMITTED and OK: queue id */
    const struct mail_reply *reply; /* COMMITTED: a refusal (4yz, 5yz) instead of the standard one, or NULL */
    enum ing_auth_status auth;
    struct pr_slice challenge;     /* AUTH and CHALLENGE: not yet encoded */
    struct pr_slice login;         /* AUTH and OK: copied */
    const struct principal *party; /* AUTH and OK: copied with its tenant; its other texts must outlive the session. May be NULL */
    const struct ing_verdict *verdict; /* VERDICT, COMMITTED and REFUSED: borrowed until return */
};

/* Observations for metrics and logs; slices are borrowed until return. */
enum ing_note_kind {
    ING_NOTE_COMMAND,  /* verb, reply */
    ING_NOTE_REJECTED, /* stage, reason, reply, subject; sender and number of recipients so far */
    ING_NOTE_ACCEPTED, /* id, sender, rcpts, size_bytes, duration_ms, submitter */
    ING_NOTE_AUTH,     /* an exchange has ended: mechanism, auth, cancelled */
    ING_NOTE_MARK,     /* after ACCEPTED, for each mark that the client named in vain: id, mark, subject, text */
};
struct ing_note {
    enum ing_note_kind kind;
    enum mail_verb verb;
    uint16_t code;
    enum ing_stage stage;
    enum ing_reason reason;
    const char *enhanced, *text;
    struct pr_slice subject; /* the mailbox or argument refused, as the peer wrote it; may be empty */
    struct pr_slice rule;    /* REJECTED: what decided (ing_verdict.rule); may be empty */
    struct pr_slice sender;
    bool has_sender;
    struct pr_slice id;
    const struct mail_rcpt *rcpts; /* as given, duplicates included */
    size_t n_rcpts;
    uint64_t size_bytes;  /* of the content, our trace field included */
    uint64_t duration_ms; /* since MAIL */
    struct pr_slice submitter; /* AUTH= of MAIL, decoded; empty if absent or <>: as claimed by an authenticated client */
    struct pr_slice mechanism; /* as the client wrote it, one that was offered */
    enum ing_auth_status auth; /* never CHALLENGE */
    bool cancelled;            /* by the client, with "*"; auth is MALFORMED */
    const struct ing_marked *marked; /* ACCEPTED; REJECTED, once the header is known */
    struct pr_slice header;          /* REJECTED: if the session still has it */
    enum mail_mark mark;
};

enum ing_close_reason {
    ING_CLOSE_QUIT,
    ING_CLOSE_PEER,    /* the peer closed its side */
    ING_CLOSE_REFUSED, /* the session refused to go on */
    ING_CLOSE_TIMEOUT,
    ING_CLOSE_SHUTDOWN,
    ING_CLOSE_TLS, /* the handshake failed */
    ING_CLOSE_NR,
};
extern const char *const ing_close_names[ING_CLOSE_NR];

struct ing_ops {
    /* Once per step, with all replies of that step; twice when a delayed error reply is due in it. */
    void (*send)(void *data, struct pr_slice bytes);
    /* Drop bytes received in clear that the session has not had yet, and start TLS. Answer: TLS_UP or TLS_FAILED. */
    void (*start_tls)(void *data);
    /* Idempotent. While paused the host passes on no BYTES except those it has read already. */
    void (*pause)(void *data);
    void (*resume)(void *data);
    /* The host sends what is pending first. This is the last action; the host may free the session at any later time. */
    void (*close)(void *data, enum ing_close_reason reason);

    /* The session reserves `bytes` of memory for its peer in all. False: over the budget, and the reservation stays as
     * it was (a smaller one is always granted). The host steps with ING_EV_SPACE when there is room again. */
    bool (*reserve)(void *data, size_t bytes);
    /* Could the spool take a message of this size (0: unknown) now? Asked at MAIL, before the client has sent the
     * content. */
    enum ing_spool_status (*spool_check)(void *data, uint64_t size_bytes);
    /* A body begins. *ret_id: the name for the Received header, borrowed until return. */
    enum ing_spool_status (*spool_open)(void *data, uint64_t size_bytes, struct pr_slice *ret_id);
    /* Takes a full chunk of the body. Once the header is complete it may leave the end in the buffer, with no room to spare; that
     * begins the next chunk. False: taken, but send no more before ING_EV_SPACE. */
    bool (*spool_append)(void *data, struct pr_buf *chunk);
    /* Takes the last chunk (perhaps the only one, perhaps empty). Borrows the envelope until return, and what it points
     * to until COMMITTED or spool_abort. Answer: COMMITTED. */
    void (*spool_commit)(void *data, const struct mail_envelope *envelope, struct pr_buf *last);
    /* Drops the body. After spool_commit it means that the session no longer waits, and no answer must come. */
    void (*spool_abort)(void *data);

    /* The next four are used only if options.auth is not OFF. This one returns the names of the mechanisms usable now,
     * separated by single spaces, upper case; borrowed until return. */
    struct pr_slice (*auth_mechanisms)(void *data);
    /* An exchange begins; answer: AUTH. initial.ptr is NULL when the client sent none. Borrowed until return; the session
     * overwrites its copy afterwards. */
    void (*auth_start)(void *data, struct pr_slice mechanism, struct pr_slice initial);
    /* The client's answer to a challenge; answer: AUTH. */
    void (*auth_respond)(void *data, struct pr_slice response);
    /* The session no longer waits for the exchange; no answer must come. Not called after an answer that ended it. */
    void (*auth_abort)(void *data);

    /* The peer speaks for another client (XCLIENT), who is described in *ret, borrowed until return. False: there can be no such
     * client. Used only if peer.may_forward says so. */
    bool (*stand_in)(void *data, const struct mail_forwarded *client, struct ing_peer *ret);

    /* The next two are used only if options.asks is not 0. Returns the verdict (borrowed until the step returns), or
     * NULL: the verdict comes as VERDICT, and commands that the client has sent ahead wait for it. The question stays
     * valid until it is answered or ask_abort is called. */
    const struct ing_verdict *(*ask)(void *data, const struct ing_question *question);
    /* The session no longer waits for the verdict; none must come. */
    void (*ask_abort)(void *data);
    /* May be NULL. */
    void (*note)(void *data, const struct ing_note *note);
};

struct ing_session;
struct ing_session *ing_session_new(const struct ing_options *options, const struct ing_ops *ops, void *data,
                                    const struct ing_peer *peer);
/* May be called at any time but inside a step; calls ops.spool_abort and releases memory when a message is under way.
 * NULL is a no-op. */
void ing_session_free(struct ing_session *s);
void ing_session_step(struct ing_session *s, const struct ing_event *ev);
/* Replaces the options (borrowed likewise). A shorter command timeout also shortens the wait under way, so ask for the
 * deadline again. Not from inside a step. */
void ing_session_use(struct ing_session *s, const struct ing_options *options, pr_mono now);
/* What is known of the login's mail; as in struct ing_event. */
void ing_session_belongs(struct ing_session *s, const struct principal *party);
/* The credential by which the client is logged in, or NULL. Borrowed until the next step. */
const struct principal *ing_session_credential(const struct ing_session *s);
/* When to step with ING_EV_DEADLINE; PR_MONO_NEVER if not at all. */
pr_mono ing_session_deadline(const struct ing_session *s);
/* True if it waits for a command that begins something new: the options may be any others then. */
bool ing_session_rests(const struct ing_session *s);
const char *ing_session_state_name(const struct ing_session *s);
struct pr_slice ing_session_helo(const struct ing_session *s);
/* Forward-confirmed, or from XCLIENT; empty: unknown. */
struct pr_slice ing_session_client_name(const struct ing_session *s);
/* ESMTP after EHLO and while that is being judged, otherwise SMTP. */
struct pr_slice ing_session_protocol(const struct ing_session *s);
/* As the client wrote it; empty unless the message has exactly one. */
struct pr_slice ing_session_only_recipient(const struct ing_session *s);
unsigned ing_session_accepted(const struct ing_session *s);
/* The client may relay anywhere: its mail is sent in our name, and signed. Of mail that a filter returns, only what it says came from
 * such a client. */
bool ing_session_submits(const struct ing_session *s);
/* The authenticated login; empty: none. Borrowed until the next step. */
struct pr_slice ing_session_login(const struct ing_session *s);
/* Of the transaction under way. */
struct pr_slice ing_session_sender(const struct ing_session *s);
bool ing_session_tls(const struct ing_session *s);
/* The message under way was announced with SMTPUTF8. */
bool ing_session_utf8(const struct ing_session *s);

/* Only from inside ops.ask. The mailboxes of the RCPT commands that the client has sent directly behind the present command, borrowed
 * until ask returns. */
size_t ing_session_rcpts_ahead(const struct ing_session *s, struct pr_slice *ret, size_t max);
/* What is known of the message under way before its header. If the header may name a class, it is the most urgent one. */
struct mail_suppress_query;
void ing_session_foresee(const struct ing_session *s, struct mail_suppress_query *ret);

/* The state x verb table as text, for the golden file. */
void ing_state_verb_print(struct pr_buf *out);

/* True while the reply to the client depends on the host: a check, a login, or a message that is being stored. */
bool ing_session_waits(const struct ing_session *s);

#endif
