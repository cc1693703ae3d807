/* message_times.h - when a message is due, when it expires, and what its sender is told at each check.
 *
 * All times are the queue's. A release and a deadline keep their distance from the message's arrival. So every leader
 * finds the same values, whatever the clocks of the machines say, and nothing but the envelope needs to be stored.
 *
 * Pure functions. Thread: any. */
#ifndef PR_SCHEDULER_CORE_MESSAGE_TIMES_H
#define PR_SCHEDULER_CORE_MESSAGE_TIMES_H

#include "common/mail/envelope.h"

enum {
    SCHED_DAY_MS = 24 * 60 * 60 * 1000,
    SCHED_DEFAULT_LIFETIME_MS = 5 * SCHED_DAY_MS,
    SCHED_AGE_MAX_DAYS = 30, /* the default lifetime pauses until mail is so old */
};

/* 0: there is none. */
struct sched_times {
    uint64_t release_ms;
    uint64_t return_ms, notify_ms; /* the deadline, by its mode */
    uint64_t lifetime_ms;          /* the sender's, which can only shorten the queue's */
    uint64_t warned_ms;            /* imported mail: a delay warning that is due before this time has been sent */
    pr_wall arrival;               /* by the clock of the ingress */
};
struct sched_times sched_times_of(const struct mail_envelope *e, uint64_t received_ms);
/* The earlier one of at_ms and a deadline that is still ahead of now_ms. */
uint64_t sched_times_by_deadline(const struct sched_times *t, uint64_t now_ms, uint64_t at_ms);

/* Is the lifetime of a tenant and class that of the queue, and has nobody shortened that? */
bool sched_times_is_default(uint64_t lifetime_ms, uint64_t of_queue_ms);
/* For such mail: how far waiting for us can move its expiry. Its own lifetime or deadline never moves. */
uint64_t sched_times_last_expiry(const struct sched_times *t, uint64_t received_ms, uint64_t expiry_ms);

struct sched_plan {
    uint64_t due_ms, expiry_ms, check_ms;
};
/* For a new message. The lifetime begins with the release. warning_ms: queue.delay_warning; 0: none. */
struct sched_plan sched_times_plan(const struct sched_times *t, uint64_t now_ms, uint64_t lifetime_ms,
                                   uint64_t warning_ms);

/* The plan of an imported message, which was made for its arrival. However old it is, it gets one more attempt. */
struct sched_plan sched_times_resume(struct sched_plan plan, const struct mail_imported *m, uint64_t now_ms);

/* A message whose check is due. */
struct sched_checked {
    struct sched_times times;
    uint64_t expiry_ms, check_ms, received_ms;
    uint64_t last_expiry_ms; /* if that is later than its expiry, it is checked each day */
    uint64_t part_ms;        /* some recipients expire then, by the lifetime of their destination; 0: none */
    bool pending;            /* it has recipients that are not decided */
    bool held;
    bool warned;       /* its sender has had a delay warning */
    bool warning_open; /* one is on its way to the log */
};
/* Its expiry, moved by the time that it has waited for us since the last check. */
uint64_t sched_times_postpone(const struct sched_checked *m, uint64_t withheld_since_ms, uint64_t now_ms);
enum sched_check_action { SCHED_CHECK_SKIP, SCHED_CHECK_LATER, SCHED_CHECK_WARN, SCHED_CHECK_EXPIRE, SCHED_CHECK_FAIL };
struct sched_check {
    enum sched_check_action action;
    uint64_t next_ms; /* the next check; 0: none */
};
/* spared_ms: for so long no mail expires, because after an outage it is tried first. */
struct sched_check sched_times_check(const struct sched_checked *m, uint64_t now_ms, uint64_t warning_ms,
                                     uint64_t spared_ms);

#endif
