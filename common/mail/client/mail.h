/* mail.h - one recipient group of one message on its way out, and the result for each recipient.
 *
 * Owns: nothing; envelope, group and content are borrowed from the job that holds the mail, texts of results live in
 * `arena`. Thread: that of its lane. */
#ifndef PR_DELIVERER_CORE_MAIL_H
#define PR_DELIVERER_CORE_MAIL_H

#include <stdbool.h>

#include "common/base/arena.h"
#include "common/mail/smtp/classify.h"
#include "common/mail/envelope.h"
#include "common/mail/silence.h"

enum { DLV_RCPTS_MAX = MAIL_GROUP_RCPTS_MAX, DLV_TEXT_MAX = 1024 };

struct dlv_result {
    bool decided;
    bool in_doubt; /* the end of content went out for it, no reply yet */
    enum mail_outcome outcome;
    enum mail_stage stage;
    uint16_t code;
    struct pr_slice enhanced;   /* "5.1.1" */
    struct pr_slice diagnostic; /* the remote host's reply ("550 5.1.1 no such user"), or our own text */
    enum mail_taken taken;      /* from the last RCPT: who reports the delivery */
    uint32_t retry_after_ms;    /* as an agent has asked; 0: it has not */
    bool filtered;              /* the operator's status filter has set the outcome */
};

/* Properties of the content. If it comes in chunks, they are those that the envelope states. */
struct dlv_facts {
    bool known; /* the other fields are valid */
    bool eight_bit, eight_bit_header;
    bool long_line; /* over 998 octets */
    bool binary;    /* more than lines of text */
};

struct dlv_mail {
    const struct mail_envelope *envelope;
    const struct mail_group *group; /* n_rcpts <= DLV_RCPTS_MAX */
    bool complete;                  /* content holds the whole message; otherwise it is requested chunk by chunk */
    struct pr_slice content;
    struct pr_slice header; /* of a content in chunks, once its first chunk has come */
    struct pr_slice prefix; /* header fields of ours that precede the content; fixed when its first part is given */
    struct pr_slice return_path; /* for MAIL, in place of the envelope's sender; empty: none */
    uint64_t size_bytes;    /* of the content; 0: unknown */
    struct dlv_facts facts; /* of the content; clear them when it changes */
    struct pr_slice ident;  /* its queue id, for a content filter, which also hears from whom it came (XFORWARD); otherwise empty */
    unsigned fit;           /* enum mail_target: what the content was converted for already */
    int64_t by_mono_ms;     /* the deadline in the envelope, on the monotonic clock */
    struct pr_arena *arena;
    struct dlv_result *results; /* [n_rcpts], by index in the group; recipients that are not pending stay undecided */
    /* From the last reply that decided with the widest scope. */
    enum mail_scope scope;
    enum mail_stage stage;
    struct pr_slice rule; /* the rule that said what a reply means, so another host of the domain would say the same; or empty */
    uint64_t wait_ms;     /* the host wants silence for so long; 0: it does not */
    enum mail_silence about;
    struct mail_heed heed;
    struct pr_slice named; /* the domain that the reply names, the recipient, the rule of an alert, or the rate; or empty */
    struct pr_slice refusal; /* the reply that asked for the silence */
    bool hold;               /* an operator should look at the message before it is tried again */
    bool last;               /* of its connection, if QUIT can follow its final dot at once */
    bool cancelled;          /* by its shard: the content must not begin */
};

/* Borrows e, g and arena, from which the results are allocated. */
void dlv_mail_init(struct dlv_mail *m, const struct mail_envelope *e, const struct mail_group *g, struct pr_arena *arena);
/* Forgets all results of this attempt. */
void dlv_mail_reopen(struct dlv_mail *m);
/* The recipient is pending in the queue and not decided in this attempt. */
static inline bool dlv_mail_open(const struct dlv_mail *m, size_t i)
{
    return m->group->rcpts[i].status == MAIL_RCPT_PENDING && !m->results[i].decided;
}
size_t dlv_mail_open_count(const struct dlv_mail *m);
/* The first result with that outcome; n: none. One that is in doubt counts as deferred. */
size_t dlv_first_with(const struct dlv_result *results, size_t n, enum mail_outcome outcome);

struct dlv_facts dlv_mail_look(const struct dlv_mail *m);
/* How the content must be converted for a host with these extensions: enum mail_target bits that are not in m->fit. The
 * facts must be known. */
struct dlv_caps;
unsigned dlv_mail_needs(const struct dlv_mail *m, const struct dlv_caps *caps, bool lmtp);

/* What a reply means, or its absence (code 0). */
struct dlv_verdict {
    enum mail_outcome outcome;
    enum mail_scope scope;
    enum mail_stage stage;
    uint16_t code;
    struct pr_slice enhanced, text;
    struct pr_slice rule; /* these are as in dlv_mail */
    uint64_t wait_ms;
    enum mail_silence about;
    struct mail_heed heed;
    struct pr_slice named;
    bool hold;
    uint32_t retry_after_ms;
    bool says_dead; /* its words are those for a dead address */
};
/* Asked about each refusal; may change what it means. */
typedef void (*dlv_hear_fn)(void *data, struct dlv_verdict *v);
/* Classifies a reply. text: the reply's text without the code, or our own text with code 0. Borrows text. */
struct dlv_verdict dlv_verdict_make(enum mail_stage stage, uint16_t code, struct pr_slice text);
/* Makes a verdict without a reply, with our own text and status. text and enhanced are static. */
struct dlv_verdict dlv_verdict_own(enum mail_outcome outcome, enum mail_scope scope, enum mail_stage stage,
                                   const char *enhanced, const char *text);
static inline struct dlv_verdict dlv_verdict_cancelled(void)
{
    return dlv_verdict_own(MAIL_OUTCOME_ABORTED, MAIL_SCOPE_MESSAGE, MAIL_STAGE_MAIL, "4.3.2", "the attempt was called off");
}
/* The verdict's text as a diagnostic, kept in the mail's arena (bounded, one line). */
struct pr_slice dlv_verdict_diagnostic(const struct dlv_verdict *v, struct pr_arena *arena);
/* Decides recipient i, if it is open. diagnostic must be made from the same verdict. */
void dlv_mail_decide(struct dlv_mail *m, size_t i, const struct dlv_verdict *v, struct pr_slice diagnostic);
/* Decides all open recipients. */
void dlv_mail_decide_rest(struct dlv_mail *m, const struct dlv_verdict *v);

#endif
