/* judgement.h - what an attempt means. dlv_judge takes its facts and the record of earlier results, and returns all
 * that follows; the shell only carries that out. tests/unit/deliverer/test_judgement.c shows it as a table. Pure. */
#ifndef PR_DELIVERER_CORE_JUDGEMENT_H
#define PR_DELIVERER_CORE_JUDGEMENT_H

#include "common/mail/smtp/refusal.h"
#include "deliverer/core/backoff.h"
#include "deliverer/core/lane.h"
#include "deliverer/core/refusal.h"
#include "deliverer/core/results/record.h"

enum dlv_hop {
    DLV_HOP_NONE,      /* we have decided the mail ourselves */
    DLV_HOP_MX,        /* or the relay of a single domain, which knows its mailboxes as well */
    DLV_HOP_PROVIDER,  /* an MX host of a large one */
    DLV_HOP_RELAY,     /* for any domain: a smarthost, or one in a pool */
    DLV_HOP_MAILBOXES, /* an LMTP server or a content filter */
    DLV_HOP_AGENT,     /* a Maildir, program or URL */
    DLV_HOP_USER,      /* the mailbox or command of a local user */
};

struct dlv_attempt {
    const struct dlv_mail *mail;          /* with the replies */
    const struct refusal_facts *refusals; /* for each recipient; NULL: no reply is a refusal */
    struct dlv_rule rule;                 /* the one that mail->rule names; otherwise zero */
    struct dlv_names names;               /* author and signers are needed only if a reply asks for a back-off */
    struct dlv_traits traits;             /* of its first recipient */
    unsigned number;                      /* 1: the message's first */
    uint64_t age_ms;                      /* of the message */
    pr_mono started;
    uint64_t wait_ms; /* for so long a cause on our side keeps the mail from the host; 0: none does */

    enum dlv_hop hop;
    bool in_pool;      /* the hop is a relay in a pool, which has other sources */
    bool many_domains; /* the destination is not that of one recipient domain */
    bool login_failed;
    bool way_failed;     /* a proxy or another part of the way, which says nothing about the destination */
    bool stranded;       /* its connection has stopped answering */
    bool changed_family; /* our address was refused, and the source goes on with its other one */
    bool soft_bounce;

    /* What the lane has learned about the host (pushback.h). */
    bool learns, stalled;
    bool has_limit; /* a deferral without a reason means too much mail */
    uint64_t early_retry_ms;
};

enum dlv_culprit {
    DLV_CULPRIT_NOBODY,
    DLV_CULPRIT_MAIL,        /* this recipient or message, or mail like it */
    DLV_CULPRIT_DESTINATION, /* it fails, or wants no mail from us now */
    DLV_CULPRIT_AGENT,       /* the system behind it */
    DLV_CULPRIT_SENDER,      /* the hop refuses message after message, so the reason is our account or sender */
    DLV_CULPRIT_SETTINGS,    /* or a file that they name */
};

/* Its texts live as long as the mail. */
struct dlv_judgement {
    struct dlv_result *results; /* each recipient's outcome, with the reason that people read */
    enum mail_scope scope;

    uint64_t again_ms;   /* the next try at the latest; 0: as the retry schedule says */
    bool source_refused; /* a back-off of its source follows or lasts */
    bool source_slow;    /* there is none, but transactional mail should take another source */

    struct dlv_backoff backoff; /* for_ms 0: none */
    enum dlv_site site;         /* for the gate */

    enum dlv_culprit culprit;
    struct pr_slice reason; /* the reply or error that is held against it */
    bool streak_ended;      /* DLV_CULPRIT_SENDER no longer applies */
};

/* Adds the attempt to r, which is the record of its path, or NULL for DLV_HOP_NONE. */
struct dlv_judgement dlv_judge(const struct dlv_attempt *a, struct dlv_record *r, pr_mono now);

#endif
