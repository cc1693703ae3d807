/* pushback.h - how a receiver shows that it has had enough, as a lane reports it to the gate.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_MAIL_SMTP_PUSHBACK_H
#define PR_MAIL_SMTP_PUSHBACK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The verdict on a refusal (pr_refusal_cause). */
enum refusal_cause {
    REFUSAL_UNKNOWN,
    REFUSAL_MESSAGE, /* it says nothing about other mail: a full mailbox, greylisting */
    REFUSAL_VOLUME,
    REFUSAL_CONNECTIONS,
    REFUSAL_ADDRESS, /* our IP address is refused */
    REFUSAL_RULE,    /* a reply rule decides what follows */
};

/* Mail that is deferred more than the rest. Lanes report its counts, and the gate answers with their share of its rate.
 */
enum { GATE_GROUPS_MAX = 8, GATE_GROUP_NAME_SIZE = 64 };
struct gate_groups {
    struct gate_group {
        char name[GATE_GROUP_NAME_SIZE]; /* such as "tenant shop" */
        uint32_t ok, throttled, deferred, per_hour /* 0: unlimited */;
    } * items; /* borrowed */
    size_t n;
};

/* Since the last report. */
struct mail_pushback {
    uint32_t refused;    /* connections, while others worked */
    uint32_t throttled;  /* recipients that were deferred with REFUSAL_VOLUME */
    uint32_t deferred;   /* with REFUSAL_UNKNOWN */
    uint32_t exempt;     /* delivered messages of domains, senders or tenants that the deferrals have spared */
    uint32_t message_ms; /* the usual time for one */
    uint32_t cuts;       /* connections that the host has ended, */
    uint32_t cut_after;  /* the last one after so many messages */
    uint32_t timed;      /* messages, */
    uint32_t delays;     /* and the sum of their pr_mail_delay */
    bool busy;           /* the deliverer may have added to that */
    struct gate_groups groups;
    uint32_t answered; /* new messages that were deferred only because of their recipients, as by greylisting */
};

/* The time for a message on a logarithmic scale, so that a few very slow ones hardly move a mean. Differences between
 * shorter times than MAIL_DELAY_LEAST_MS say more about our own load than about the host. */
enum { MAIL_DELAY_DOUBLE = 256, MAIL_DELAY_LEAST_MS = 100 };
static inline uint32_t pr_mail_delay(uint32_t ms)
{
    ms = ms < MAIL_DELAY_LEAST_MS ? MAIL_DELAY_LEAST_MS : ms;
    unsigned bits = 31 - (unsigned)__builtin_clz(ms);
    return (bits - 1) * MAIL_DELAY_DOUBLE + (uint32_t)((uint64_t)ms * MAIL_DELAY_DOUBLE >> bits);
}

#endif
