/* backoff.h - which mail a back-off is about, and whether a message must wait for one (quiet.h keeps them).
 *
 * The gate keeps back-offs and rates for a source or a site, and a tenant's quota keeps its rate. The deliverer defers
 * all other such mail: on arrival, and again before it is sent, when its signatures are known.
 *
 * Owns: nothing. Thread: any one at a time for each dlv_quiet. */
#ifndef PR_DELIVERER_CORE_BACKOFF_H
#define PR_DELIVERER_CORE_BACKOFF_H

#include "common/mail/client/mail.h"
#include "deliverer/core/quiet.h"

enum { DLV_SIGNERS_MAX = 8 };

/* The names by which a host may know a message, besides those in its envelope. Any may be empty. */
struct dlv_names {
    struct pr_slice destination, source;
    struct pr_slice path;                     /* the domain of return paths (VERP), if they are configured */
    struct pr_slice author;                   /* the domain in From */
    struct pr_slice signers[DLV_SIGNERS_MAX]; /* ours first */
    size_t n_signers;
    struct pr_slice aligned; /* the first signer that covers the author (RFC 7489 3.1.1, relaxed) */
};
/* Set the author first. */
void dlv_names_add_signer(struct dlv_names *n, struct pr_slice domain, struct pr_arena *arena);

static inline bool dlv_backoff_is_wide(enum mail_silence about)
{
    return about == MAIL_SILENCE_SOURCE || about == MAIL_SILENCE_SITE;
}
/* The mail that a back-off covers. about and named are those of the reply. The name is in the mail's arena. */
struct dlv_quiet_of dlv_backoff_subject(const struct dlv_mail *m, enum mail_silence about, struct pr_slice named,
                                        const struct dlv_names *s);

struct dlv_backoff {
    struct dlv_quiet_of of;
    struct mail_heed heed;
    struct pr_slice rule;
    uint64_t for_ms;
    bool told; /* by a shard */
};
/* True: others do not know of it yet. *ret_until: so long dlv_backoff_find may find it; 0: never. */
bool dlv_backoff_note(struct dlv_quiet *q, const struct dlv_backoff *b, pr_mono now, pr_mono *ret_until);

/* DLV_LOOK_GOES: the message is about to be sent, so rates count it. DLV_LOOK_HEADER: its envelope has passed. */
enum dlv_look { DLV_LOOK_GOES = 1, DLV_LOOK_HEADER = 2 };
/* True: the message must wait for *ret_ms, and the reason is appended. */
bool dlv_backoff_find(struct dlv_quiet *q, struct dlv_mail *m, const struct dlv_names *s, unsigned how, pr_mono now,
                      uint64_t *ret_ms, struct pr_buf *why);

#endif
