/* dead.h - hosts that failed lately, by address and port, and who waits for one of them.
 *
 * They are tried last, but not left out. Those that did not answer at all take long to try: for a minute they are left out if there is a
 * fallback, and for two hours one connection at a time tries them, for all domains behind the address. The others wait for what it finds.
 *
 * An address has a few places, which its hash names; if all are taken, the one that was marked longest ago is given up. So a look costs
 * the same however many hosts have failed, and memory is used as it fills.
 *
 * Owns: nothing. Borrows: the visits. Thread: any one. */
#ifndef PR_DELIVERER_CORE_DEAD_H
#define PR_DELIVERER_CORE_DEAD_H

#include <netinet/in.h>

#include "common/base/clock.h"
#include "common/base/list.h"

struct dlv_endpoint {
    struct in6_addr addr;
    uint16_t port;
};

enum { DLV_DEAD_SETS = 8192, DLV_DEAD_PLACES = 8, DLV_SILENT_LATELY_MS = 2 * 60 * 60 * 1000 };

/* A connection's try of a host that was silent lately. All zero: none. */
struct dlv_visit {
    struct dlv_dead *host; /* NULL: none */
    struct pr_list link;   /* linked while it waits */
    bool may_try;          /* when it is woken: the host has answered, or nothing is known of it */
};

struct dlv_deadlist {
    struct dlv_dead {
        struct dlv_endpoint at; /* port 0: free */
        bool silent;
        uint32_t full_wait_s;      /* if silent: when it next gets the whole time for its greeting */
        pr_mono until, lately;     /* dead; silent lately */
        struct dlv_visit *visitor; /* the one who tries it */
        struct pr_list waiting;    /* visits, valid if port is not 0 */
    } items[DLV_DEAD_SETS][DLV_DEAD_PLACES];
    struct pr_list woken; /* visits */
};

void dlv_dead_init(struct dlv_deadlist *d);
void dlv_dead_mark(struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port, pr_mono until);
void dlv_dead_mark_silent(struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port, pr_mono until);
bool dlv_dead_is_silent(const struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port, pr_mono now);
/* True: the host was silent, so this connection is a probe and waits only briefly for the greeting. Once an hour it is
 * false, because the host may be only slow. */
bool dlv_dead_probe_briefly(struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port, pr_mono now);
void dlv_dead_clear(struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port);
bool dlv_dead_has(const struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port, pr_mono now);

/* True: the connection may try the host now. Else it waits until dlv_visit_woken returns it. */
bool dlv_visit_begin(struct dlv_deadlist *d, struct dlv_visit *v, const struct in6_addr *addr, uint16_t port, pr_mono now);
/* What the connection has heard of the host: all who wait hear the same. After an answer, a refusal too, they may try it; if nothing is known,
 * one of them tries. Does nothing if the visit has ended. */
enum dlv_heard { DLV_HEARD_ANSWER, DLV_HEARD_NOTHING, DLV_HEARD_UNKNOWN };
void dlv_visit_end(struct dlv_deadlist *d, struct dlv_visit *v, enum dlv_heard heard);
/* The next visit whose waiting is over; it has ended. NULL: none. */
struct dlv_visit *dlv_visit_woken(struct dlv_deadlist *d);

#endif
