/* habits.h - remembers how hosts behave, so that not every mail has to find it out. A small ring; the oldest entries
 * are dropped first. A dropped entry costs a command or a connection, never a mail.
 *
 * Owns: everything. Thread: any one. */
#ifndef PR_DELIVERER_CORE_HABITS_H
#define PR_DELIVERER_CORE_HABITS_H

#include "deliverer/core/route.h"

enum { DLV_HABITS_MAX = 256, DLV_HABIT_MS = 3600 * 1000, DLV_AGREED_MS = 300 * 1000 };

struct dlv_habits {
    struct dlv_habit {
        struct dlv_endpoint of;
        unsigned without;     /* enum dlv_cap bits that it offers but refuses */
        bool breaks_tls;      /* its last TLS session broke after the handshake */
        pr_mono until;
        pr_mono agreed_until; /* until then, assume that the domain's other hosts defer what this one defers */
    } items[DLV_HABITS_MAX];
    size_t next;
};

unsigned dlv_habits_without(const struct dlv_habits *h, const struct in6_addr *addr, uint16_t port, pr_mono now);
void dlv_habits_refuses(struct dlv_habits *h, const struct in6_addr *addr, uint16_t port, unsigned caps, pr_mono now);
/* Another host of the domain has also deferred a mail that this one deferred, usually because of greylisting. For a
 * while only one of them is asked. */
void dlv_habits_agreed(struct dlv_habits *h, const struct in6_addr *addr, uint16_t port, pr_mono now);
bool dlv_habits_agree(const struct dlv_habits *h, const struct in6_addr *addr, uint16_t port, pr_mono now);
void dlv_habits_note_tls(struct dlv_habits *h, const struct in6_addr *addr, uint16_t port, bool broke);
/* True once for each broken TLS session. */
bool dlv_habits_take_broken_tls(struct dlv_habits *h, const struct in6_addr *addr, uint16_t port);

#endif
