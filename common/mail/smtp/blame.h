/* blame.h - what a failure is charged to. The evidence about one place (a site, a smarthost, an LMTP server) is a
 * bounded list of recent failures, each with the traits of its mail. A success clears the traits that it has. A failure
 * is charged to the narrowest trait that explains it, and to the place only when enough failures have no trait in
 * common. Pure.
 *
 * Owns: its list. Thread: one at a time. Errors: none. */
#ifndef PR_MAIL_BLAME_H
#define PR_MAIL_BLAME_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/clock.h"
#include "common/base/slice.h"

/* From narrow to wide. */
enum blame_trait {
    BLAME_RECIPIENT,
    BLAME_MESSAGE,
    BLAME_CONTENT, /* the same for the messages of one mailing, whether or not it names a campaign */
    BLAME_DOMAIN,  /* of the recipient */
    BLAME_CAMPAIGN,
    BLAME_SENDER, /* the address in the envelope */
    BLAME_AUTHOR, /* the domain in From */
    BLAME_TENANT,
    BLAME_SOURCE,
    BLAME_DELIVERER,
    BLAME_PLACE, /* no trait: the failure concerns all mail */
};
#define BLAME_BIT(trait) (1U << (trait))
#define BLAME_ALL (BLAME_BIT(BLAME_PLACE) - 1)
extern const char *const pr_blame_names[BLAME_PLACE + 1];

enum {
    BLAME_UNKNOWN = 0, /* the trait cannot matter: the host has not seen it, or all mail of the place has the same */
    BLAME_NONE = 1,    /* the mail has no such trait. That explains nothing, but tells it from mail that has one */
};
struct blame_mail {
    uint64_t is[BLAME_PLACE];
};
/* The value of a trait; letter case does not matter. BLAME_NONE for an empty name. */
uint64_t pr_blame_value(struct pr_slice name);

enum {
    BLAME_FAILURES_MAX = 32,
    BLAME_KEEP_MS = 24 * 3600 * 1000,
    BLAME_PAUSE_AFTER = 8, /* so many failures with a common trait make such mail pause */
    BLAME_PAUSE_MIN_MS = 1000,
    BLAME_PAUSE_MAX_MS = 60000,
    BLAME_GIVE_WAY_MS = 2000,
};

/* All zero: no evidence. */
struct blame {
    struct blame_failure *failures;
    unsigned n;
    pr_mono resumes, gives_way; /* see pr_blame_backs_off */
};
void pr_blame_fini(struct blame *b);

struct blame_question {
    uint64_t complaint; /* only failures with the same number are compared */
    unsigned apart;     /* failures are independent if they share none of these traits */
    unsigned suspects;  /* one of these is charged if it fails again after other mail has succeeded */
    unsigned threshold; /* independent failures that charge the place */
    uint64_t burst_ms;  /* mail that has been failing for longer cannot renew a back-off: it needs one independent
                           failure more */
};
/* Records a failure, and returns what it is charged to. */
enum blame_trait pr_blame_failure(struct blame *b, const struct blame_mail *m, const struct blame_question *q,
                                  pr_mono now);
void pr_blame_success(struct blame *b, const struct blame_mail *m, pr_mono now);
/* Mail of its domain, campaign, sender or tenant has failed, and only other mail has succeeded since. */
bool pr_blame_is_suspect(const struct blame *b, const struct blame_mail *m);
/* The number of other messages with this complaint in the last within_ms. */
unsigned pr_blame_others(const struct blame *b, const struct blame_mail *m, uint64_t complaint, uint64_t within_ms,
                         pr_mono now);

struct blame_pause {
    uint64_t ms; /* 0: the mail may be tried */
    enum blame_trait trait;
};
/* Mail like that which keeps failing is tried one message at a time, with growing pauses; other mail never waits for
 * it. goes: if there is no pause, the mail is sent now. */
struct blame_pause pr_blame_pause(struct blame *b, const struct blame_mail *m, bool goes, pr_mono now);

/* The place gets no mail until then. Afterwards mail like that which failed gives way for a moment, so that other mail
 * probes. */
void pr_blame_backs_off(struct blame *b, pr_mono until);
/* How long the mail gives way; 0: it may be tried. */
uint64_t pr_blame_give_way(struct blame *b, const struct blame_mail *m, pr_mono now);

#endif
