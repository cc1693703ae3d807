/* envelope.h - the envelope, shared by ingress, queue and deliverer (RFC 5321, RFC 3461).
 *
 * Owns: nothing by itself; strings and arrays live in the arena of the code that built it; functions that pass on an
 * envelope say which one. The wire form is common/wire/codec_envelope.h. */
#ifndef PR_MAIL_ENVELOPE_H
#define PR_MAIL_ENVELOPE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/slice.h"
#include "common/mail/kind.h"

enum mail_body_type { MAIL_BODY_7BIT, MAIL_BODY_8BITMIME, MAIL_BODY_BINARYMIME };
enum { MAIL_BODY_HASH_LEN = 32 };
enum mail_ret { MAIL_RET_DEFAULT, MAIL_RET_FULL, MAIL_RET_HDRS };
/* NOTIFY (RFC 3461 4.1) as bits; 0 = parameter absent, which Postrider treats as FAILURE and DELAY. */
enum mail_notify { MAIL_NOTIFY_NEVER = 1, MAIL_NOTIFY_SUCCESS = 2, MAIL_NOTIFY_FAILURE = 4, MAIL_NOTIFY_DELAY = 8 };

enum mail_class { MAIL_CLASS_TRANSACTIONAL, MAIL_CLASS_NORMAL, MAIL_CLASS_BULK, MAIL_CLASS_NR };

/* What the ingress has found out about mail that names no class (ingress/core/list_mail.h). */
enum mail_audience {
    MAIL_AUDIENCE_BY_CLASS,   /* it names one, or was not examined */
    MAIL_AUDIENCE_LIST,       /* so its class has become bulk */
    MAIL_AUDIENCE_INDIVIDUAL, /* opt-outs treat it like transactional mail */
    MAIL_AUDIENCE_UNKNOWN,    /* it shows no sign of list mail, but its sender may not bypass opt-outs */
};

enum mail_rcpt_status {
    MAIL_RCPT_PENDING,
    MAIL_RCPT_DELIVERED,
    MAIL_RCPT_FAILED,  /* permanent failure; a DSN is due unless `reported` */
    MAIL_RCPT_EXPIRED, /* expired; a DSN is due unless `reported` */
    MAIL_RCPT_STATUS_NR,
};

struct mail_rcpt {
    struct pr_slice way; /* in the ingress: the domain whose way it takes; empty: its own. Not stored */
    bool alone;          /* likewise: it gets a group of its own */
    struct pr_slice given; /* in the ingress: what the client gave, if an alias has replaced it. Not stored */
    struct pr_slice address; /* local@domain as given */
    struct pr_slice orcpt;   /* "rfc822;user@example" decoded, empty if none */
    struct pr_slice owner;   /* of its alias: replaces the envelope sender, for its whole group; empty if none */
    unsigned notify;         /* enum mail_notify bits */
    enum mail_rcpt_status status;
    bool reported; /* a failure DSN for it is in the queue */
    /* From the last attempt; empty before the first. */
    uint16_t code;              /* SMTP code, 0 for none */
    struct pr_slice enhanced;   /* "5.1.1" */
    struct pr_slice diagnostic; /* the remote's reply, or our own text */
    struct pr_slice remote;     /* "mx.example [192.0.2.1]" or empty */
};

/* Recipients of one routing domain that may share one transaction. The scheduler schedules groups. */
struct mail_group {
    struct pr_slice domain; /* routing domain, normalised */
    struct mail_rcpt *rcpts;
    size_t n_rcpts;
};

/* What happens when the deadline has passed (RFC 2852 4). */
enum mail_by_mode { MAIL_BY_NONE, MAIL_BY_NOTIFY, MAIL_BY_RETURN, MAIL_BY_NR };

/* What the sender has asked about time; all zero: nothing. See timing.h. */
struct mail_timing {
    pr_wall release;     /* not sent before (RFC 4865); 0: at once */
    uint32_t hold_for_s; /* if the release was given as an interval; for reports */
    enum mail_by_mode by_mode;
    pr_wall by;   /* the deadline, if there is a mode */
    bool trace;   /* each host that passes it on reports that */
    bool local;   /* the deadline is not passed on: it is met when the next host has the message */
    int priority; /* -9 to 9 (RFC 6710) */
};

/* Of mail that has waited in another MTA since its arrival. See import.h. */
enum { MAIL_IMPORT_KEY_LEN = 16 };
struct mail_imported {
    pr_wall at;          /* 0: it has not */
    pr_wall retry;       /* the next attempt; 0: at once */
    bool warned;         /* of the delay */
    struct pr_slice key; /* the queue takes one message with this key; empty: none */
};

/* What the sender wants back in every event; empty: none. See sender_data.h. */
struct mail_sender_data {
    struct pr_slice metadata; /* a JSON object */
    struct pr_slice tags;     /* with commas between them */
    unsigned options;         /* bits of enum mail_option; not in events */
};

/* How `signers` begins; see mime/signers.h. */
#define MAIL_SIGNERS_ONLY "="
#define MAIL_SIGNERS_NOT_OTHERS "?"
#define MAIL_SIGNERS_STORED "! "

struct mail_envelope {
    enum mail_kind kind;
    struct pr_slice sender; /* reverse-path without <>, empty = null sender */
    struct pr_slice envid;  /* decoded xtext, empty if none */
    enum mail_ret ret;
    enum mail_body_type body;
    bool smtputf8;
    bool requiretls;   /* RFC 8689: only over TLS, and only to hosts that keep to this too */
    bool tls_optional; /* its header says TLS-Required: No */
    bool long_lines; /* the content has lines of more than 998 octets */
    bool needs_words; /* see common/mail/mime/header_words.h; only for a content sent in parts, as long_lines */
    struct pr_slice tenant; /* "default": none was named */
    struct pr_slice sharer; /* whose mail it is, if there is no tenant: a login, a token, or "@" and the sender's domain. Stored
                             * only with a listener; see pr_mail_flow_tenant */
    struct pr_slice listener; /* kept for routing it again; empty: unknown */
    struct pr_slice campaign; /* the mailing that it belongs to, as the sender calls it; empty: none */
    enum mail_class class_;
    enum mail_audience audience; /* only INDIVIDUAL is stored */
    struct pr_slice pool; /* egress pool, "default" today */
    /* See routing_key.h; empty: none. */
    struct pr_slice transport;        /* takes the place of the default route */
    struct pr_slice return_transport; /* for reports to the sender */
    struct pr_slice returns;          /* where reports go, if aliases or tables lead them elsewhere: see returns.h */
    /* Facts about the reception, for DSNs and logs. */
    struct pr_slice client_name, client_address, helo, protocol /* "ESMTPS" ... RFC 3848 */;
    pr_wall arrival;
    uint64_t size_bytes; /* of the content, including the headers we added */
    /* For signing (RFC 6376). */
    bool submitted;            /* submitted by a client who may relay, or written by Postrider; false for mail from
                                * others that passes through */
    struct pr_slice signers;   /* the domains that it may be signed for: see signers.h */
    struct pr_slice body_hash; /* SHA-256 of the canonical body, computed on arrival; empty: small message, or nothing is signed */
    unsigned body_canon;       /* canonicalization used for it: enum dkim_canon */
    struct pr_slice hold; /* why the message begins on hold in the queue; empty: it does not */
    struct mail_timing timing;
    struct mail_imported imported;
    struct pr_slice verified; /* the value of our Authentication-Results field, if the message is to be sealed (RFC 8617) */
    /* Only while the event log is on. */
    struct pr_slice message_id; /* without <> */
    struct pr_slice subject;    /* decoded; with events.subjects */
    struct pr_slice list;       /* what its recipients can leave; empty: all mail of the tenant */
    bool verp;        /* each recipient, alone in its group, gets a return path of its own */
    bool unsubscribe; /* likewise the fields of RFC 8058 */
    unsigned protections; /* of its credential: bits of enum mail_protection */
    struct pr_slice placeholder; /* the text in its body that each recipient's unsubscribe link replaces; empty: none */
    struct mail_sender_data data;
    struct pr_slice view_key;  /* lets the link in its body read it (options.h); empty: it has none */
    struct pr_slice link_host; /* its tenant's, for tracked links; empty: ours */
    struct pr_slice resend_of; /* the queue id of the kept message that it is a copy of; empty: none */
    uint32_t lifetime_s; /* the sender's; it can only shorten that of the queue. 0: none */
    bool requeued;       /* its recipients replace earlier ones, which have been billed */
    bool by_credential;  /* submitted by SMTP with a tenant's credential */
    bool unverified;     /* its sender may be forged, and so gets no DSN */
    bool sole_notice;    /* a bounce for a sender who reads no events: if it fails, the postmaster is told */
    struct mail_group *groups;
    size_t n_groups;
};

/* What the queue shares its turns by: the tenant, or for mail without one who sends it, so that the newsletter of one login does not
 * make the others wait. Sender's domains share 32 places, because they may be many. */
void pr_mail_flow_tenant(const struct mail_envelope *e, struct pr_buf *out);
/* Such a text with the campaign of the mail. Each campaign has flows of its own, so that it can be stopped, but no turns of its own.
 * Without a tenant it stands for the campaign of all of them. Names that are too long to be stored together leave it as it is. */
enum { MAIL_CAMPAIGN_MAX = 100 };
void pr_mail_flow_campaign(struct pr_slice flow_tenant, struct pr_slice campaign, struct pr_buf *out);
/* The parts of both: the tenant, whose turns it uses, and the campaign (empty: none). */
struct pr_slice pr_mail_tenant_of(struct pr_slice flow_tenant);
struct pr_slice pr_mail_turns_of(struct pr_slice flow_tenant);
struct pr_slice pr_mail_campaign_of(struct pr_slice flow_tenant);

enum { MAIL_GROUP_RCPTS_MAX = 100 };

/* Groups a flat list of recipients by normalised domain, at most MAIL_GROUP_RCPTS_MAX each, order kept within a domain.
 * Groups, array and normalised domains are allocated in `arena`; rcpts' strings are borrowed. Duplicates (same address,
 * same ORCPT) are merged. default_domain is used for <postmaster>. */
struct pr_arena;
void pr_mail_envelope_group(struct mail_envelope *e, const struct mail_rcpt *rcpts, size_t n,
                            struct pr_slice default_domain, struct pr_arena *arena);

extern const char *const pr_mail_class_names[MAIL_CLASS_NR + 1]; /* ends with NULL */
/* Whatever the case of the letters; MAIL_CLASS_NR: there is none. */
enum mail_class pr_mail_class_named(struct pr_slice name);

#endif
