/* greylist.h - greylisting: a stranger's first message is deferred, and accepted when the client comes again after a delay, as
 * mail servers do. Says what follows from what the cluster remembers (note_book.h); keeps nothing. Pure.
 *
 * Two notes are involved: one about client network, sender and recipient, which waits or has passed; and one about the
 * client network, the number of these that have passed. Their ages come from the queue nodes, so no clocks are compared.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_INGRESS_CORE_GREYLIST_H
#define PR_INGRESS_CORE_GREYLIST_H

#include "common/base/buf.h"
#include "common/mail/address.h"
#include "common/notes/note_book.h"

struct ing_greylist_rules {
    uint64_t delay_ms, retry_window_ms, max_age_ms;
    unsigned auto_pass; /* a client passes after so many; 0: never */
    unsigned prefix_v4, prefix_v6;
};

/* Keys of the two notes; they clear `out` first. The sender may be NULL or null. */
void ing_greylist_client_key(const struct ing_greylist_rules *r, const uint8_t address[16], struct pr_buf *out);
void ing_greylist_key(const struct ing_greylist_rules *r, const uint8_t address[16], const struct mail_address *sender,
                      const struct mail_address *recipient, struct pr_buf *out);

/* What an ask of the note book has answered. */
struct ing_greylist_seen {
    enum pr_note_state state;
    struct pr_slice value;
    uint64_t age_ms;
};
enum ing_greylist_why {
    ING_GREYLIST_NEW,     /* deferred: seen for the first time */
    ING_GREYLIST_EARLY,   /* deferred: again before the delay has passed */
    ING_GREYLIST_PASSED,  /* came again: passes from now on */
    ING_GREYLIST_KNOWN,   /* has passed before */
    ING_GREYLIST_CLIENT,  /* the client has passed often enough */
    ING_GREYLIST_UNKNOWN, /* nobody remembers: accepted */
    ING_GREYLIST_WHY_NR,
};
extern const char *const ing_greylist_why_names[ING_GREYLIST_WHY_NR + 1];
struct ing_greylist_verdict {
    enum ing_greylist_why why;
    uint64_t wait_ms; /* NEW, EARLY: until it will be accepted */
    /* To be remembered; a lifetime of 0: nothing. */
    const char *value;
    uint64_t value_ms;
    unsigned passed; /* of the client */
    uint64_t passed_ms;
};
struct ing_greylist_verdict ing_greylist_judge(const struct ing_greylist_rules *r, const struct ing_greylist_seen *client,
                                               const struct ing_greylist_seen *seen);

#endif
