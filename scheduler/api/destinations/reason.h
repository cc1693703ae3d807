/* reason.h - why mail can wait, on whose side that is, and what cures it. */
#ifndef PR_SCHEDULER_API_REASON_H
#define PR_SCHEDULER_API_REASON_H

/* Nodes send these numbers to each other, so new ones go to the end. */
enum wait_reason {
    WAIT_NONE,
    WAIT_UNKNOWN,
    WAIT_DELIVERING,
    WAIT_HELD,
    WAIT_SUSPENDED,
    WAIT_SCHEDULED,
    WAIT_WARMUP,
    WAIT_TENANT_LIMIT,
    WAIT_LIMIT,
    WAIT_THROTTLED,
    WAIT_BACKOFF,
    WAIT_DEFERRED,
    WAIT_NO_DELIVERER,
    WAIT_NO_SOURCE,
    WAIT_NO_KEEPER,
    WAIT_LOCAL_FAILURE,
    WAIT_HOURS,
    WAIT_REASON_NR,
};

struct reason_texts {
    const char *name, *side;
    const char *summary; /* it names nobody, so a tenant may read it */
    const char *cure;    /* $ stands for the destination, or for the ID of a held message */
};
extern const struct reason_texts sched_reasons[WAIT_REASON_NR];

#endif
