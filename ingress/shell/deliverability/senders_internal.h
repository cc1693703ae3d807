/* senders_internal.h - shared by senders.c and sender_notes.c. */
#ifndef PR_INGRESS_SHELL_SENDERS_INTERNAL_H
#define PR_INGRESS_SHELL_SENDERS_INTERNAL_H

#include <pthread.h>

#include "common/base/clock.h"
#include "common/base/lru.h"
#include "common/daemon/daemon.h"
#include "common/delivery/sender/facts.h"
#include "common/net/dns/resolver.h"
#include "ingress/shell/deliverability/senders.h"

/* A fault that messages of the domain have. */
struct sender_note {
    char *text, *advice, *publish; /* NULL: nothing */
    uint64_t messages;             /* that had it, since the domain is remembered */
    enum pr_fault_then then;       /* what happened to the last one */
    pr_wall last;
    uint64_t logged_ms; /* monotonic; 0: never */
};

struct sender_entry {
    struct senders *owner;
    struct pr_list queue; /* while it is asked about: in `queue`, then in `active` */
    struct sender_party party; /* in the key */
    bool asking, known;
    bool sure; /* the DNS had all answers */
    uint64_t judged_ms;
    unsigned faults;
    struct pr_list waits;
    struct inquiry *inquiry; /* the thread's */
    struct sender_note notes[PR_FAULT_NR];
};

struct senders {
    struct pr_log *log;
    struct pr_worker *thread;
    uv_loop_t *loop;
    uv_timer_t timer;
    struct pr_resolver *resolver; /* the thread's; NULL: it could not be made */
    struct pr_list active;        /* the thread's */
    size_t n_active;
    struct pr_list left; /* waits whose worker has stopped */
    struct pr_config *config;

    pthread_mutex_t lock; /* for what follows */
    pthread_cond_t judged;
    struct pr_config *next; /* a new configuration that the thread has not seen yet */
    bool stopped;
    bool asks; /* our mail goes to the mail exchangers of the world, with the domains that it has now */
    struct pr_lru entries;
    struct pr_list queue, waits;
};

/* With the lock held. NULL: too many domains are being asked about. */
struct sender_entry *ing_sender_entry(struct senders *s, const struct sender_party *p, bool create);
void ing_sender_note_clear(struct sender_note *n);
/* Replaces what the DNS said of the fault. */
void ing_sender_note_set(struct sender_note *n, const struct sender_finding *f);

/* Judges one sending domain (common/delivery/sender) without blocking: asks the resolver, and begins again when
 * the answers are there.
 *
 * Owns: the answers. Borrows: resolver and configuration, until ing_inquiry_free. Thread: the resolver's loop. */
struct inquiry;
/* Borrows the report until return; NULL: it took too many questions. May free the inquiry. Never called from inside
 * ing_inquiry_new. */
typedef void (*inquiry_fn)(void *data, const struct sender_report *report);
struct inquiry *ing_inquiry_new(struct pr_resolver *r, const struct pr_config *c, const struct sender_mail *mail, inquiry_fn done,
                                void *data);
/* Drops open questions. NULL is a no-op. */
void ing_inquiry_free(struct inquiry *q);

#endif
