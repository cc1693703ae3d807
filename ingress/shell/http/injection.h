/* injection.h - one message that did not arrive by SMTP, on its way to the queue. A loop thread gives it to its spool
 * and reports the result.
 *
 * Owns: the body. Borrows: the injection and its envelope, until done. Thread: worker_inject from any, done on the
 * worker's. */
#ifndef PR_INGRESS_SHELL_INJECTION_H
#define PR_INGRESS_SHELL_INJECTION_H

#include "common/base/arena.h"
#include "common/mail/rewrite/rewrite.h"
#include "common/wire/messages.h"
#include "ingress/shell/checks/hosted.h"
#include "ingress/shell/checks/known.h"
#include "ingress/shell/lookups.h"
#include "ingress/shell/worker.h"

enum injection_trouble {
    INJECTION_OK,
    INJECTION_IN_PROGRESS, /* another injection with this token is under way */
    INJECTION_NO_USER,     /* a domain of ours has no such recipient */
    INJECTION_LOOKUP,      /* an alias look-up failed, or the aliases lead nowhere */
    INJECTION_REFUSED,     /* a milter refuses the message; why says what it told */
    INJECTION_DEFERRED,    /* a milter wants it later, or does not answer */
    INJECTION_FAULTY,      /* refused by ingress.sender_faults */
    INJECTION_SUPPRESSED,  /* all recipients are on the suppression list */
    INJECTION_NOT_OWN,     /* it names a domain that is not its tenant's; why says which */
    INJECTION_REVOKED,     /* its credential has been revoked meanwhile */
};

struct injection {
    struct mail_envelope envelope; /* without groups: they are made after the alias look-up */
    const struct mail_rcpt *rcpts;
    size_t n_rcpts;
    struct pr_buf body; /* complete content with CRLF line ends */
    size_t held;        /* memory taken from the budget for the body; returned when the spool has it */
    struct pr_buf room; /* the caller's: for texts of the envelope that only this message has */
    bool has_token;     /* see upload_bind */
    struct wire_token token;
    uint64_t request;
    enum wire_key_life key_life;
    bool lasting;          /* the queue keeps the token like the key of imported mail */
    bool keeps_suppressed; /* the queue drops them later, with an event */
    uint32_t followers;    /* these two: see wire_enqueue_item */
    bool admitted;
    const struct principal *holder; /* as in struct stage_origin */
    bool composed;                  /* likewise */
    uint64_t timeout_ms;
    void (*done)(struct injection *in); /* called last; the worker does not use the injection afterwards */
    void *data;

    /* The result. */
    enum ing_spool_status status;
    bool may_expire;
    enum injection_trouble trouble;
    size_t wrong; /* INJECTION_NO_USER: the index of that recipient */
    char why[480];
    struct pr_buf suppressed; /* recipients that were left out, as JSON objects with commas between them; the caller frees it */
    char id[WIRE_QUEUE_ID_LEN + 1];

    /* Used by the worker only. */
    struct pr_list link;
    struct worker *worker;
    struct upload *upload;
    struct milters *milters; /* NULL: none are asked */
    struct pr_arena arena; /* holds the final recipients */
    struct injection_names {
        struct lookups *lookups; /* NULL: the look-up has not begun, or has ended */
        struct mail_rewrite_rules rules;
        struct mail_rewrite *machine;
        uint64_t lookup; /* look-up under way; 0: none */
        bool asking;     /* inside pr_table_find */
        struct known user;
        struct hosted hosted;
        struct suppressed *listed; /* NULL: the suppression list has not been asked */
        bool sought;     /* the user of the next address has been looked up */
        size_t next;     /* next address: 0 is the sender, then the recipients */
        struct mail_rcpt *list;
        size_t n, cap;
    } names;
    size_t at; /* octets of the body that the spool has */
    bool committed;
    uint32_t held_up_ms; /* see ing_drain_tick */
    pr_mono deadline;
};

/* False: the worker is stopping; done is not called. */
PR_MUST_USE bool ing_worker_inject(struct worker *w, struct injection *in);

/* injection_names.c: applies canonical forms and aliases to the envelope, as for SMTP sessions (rewriting.c). Calls
 * injection_named, perhaps before it returns. */
void ing_injection_name(struct injection *in);
void ing_injection_names_fini(struct injection *in);
/* Called when the look-up has ended; trouble is set if the message cannot be sent. */
void ing_injection_named(struct injection *in);

/* For worker.c, on its thread. */
void ing_injections_expire(struct worker *w);
/* Ends one that has not reached the queue. */
void ing_injection_withdraw(struct injection *in);
void ing_injections_cut(struct worker *w);

#endif
