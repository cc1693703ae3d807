/* tenure.h - tells a tenant's records from those of an earlier holder of its name.
 *
 * Mail, events, figures and suppressions are stored under a name, and a deletion may leave them there. They belong to
 * the name's present holder only if they date from its tenure. All that follows from a message has the message's date.
 * Dates are those of the queue's clock, so setting the wall clock later moves no record to another tenant.
 *
 * Thread: any that does not hold the lock of a stage. */
#ifndef PR_SCHEDULER_SHARD_TENURE_H
#define PR_SCHEDULER_SHARD_TENURE_H

#include "common/customers/objects.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/queue/event.h"

struct replicas;
struct wire_tombstone;

/* Later than any record, so that a holder sees nothing while the store cannot be read. */
#define TENURE_UNKNOWN (UINT64_MAX >> CMD_ID_TIME_SHIFT)

/* When the tenure began. 0: no earlier holder has left anything, or nobody has taken the name since. r may be NULL. */
uint64_t sched_tenure_start_ms(struct replicas *r, struct pr_slice tenant);
/* Whether a ROW_FORMER states that time. Otherwise it follows from the holder's objects. */
bool sched_tenure_is_stored(const struct wire_tombstone *former);

/* Saves look-ups while one batch of records is read. Set `replicas`, and zero the rest. */
struct tenure_cache {
    struct replicas *replicas;
    char tenant[CUST_NAME_MAX];
    size_t len;
    uint64_t start_ms;
};
uint64_t sched_tenure_cached_ms(struct tenure_cache *c, struct pr_slice tenant);

static inline uint64_t tenure_date_of_message(uint64_t msg_id) { return msg_id >> CMD_ID_TIME_SHIFT; }

static inline uint64_t tenure_date_of_event(const struct event *e)
{
    if (e->msg_id != 0)
        return tenure_date_of_message(e->msg_id);
    return e->heard_ms != 0 ? e->heard_ms : e->time_ms;
}

/* The date for a suppression that the earlier holder's mail causes during the tenure. It leaves room, because an entry
 * is added again a millisecond later when another one of its address is removed. */
static inline uint64_t tenure_date_before(uint64_t start_ms) { return start_ms - MAIL_CAUSE_NR; }

/* Statistics are kept by the minute, so a tenant's own begin with the first whole one. */
static inline uint64_t tenure_first_minute_s(uint64_t start_ms) { return (start_ms + 59999) / 60000 * 60; }

#endif
