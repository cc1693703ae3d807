/* event_read.h - reads the event log of one shard, on any replica. A replica has only committed events, so all replicas have the same ones;
 * a follower may have them a moment later.
 *
 * Takes the stage's lock briefly, and calls back without it. Owns: nothing. Thread: any. Errors: PR_EIO, PR_ECORRUPT from the store. */
#ifndef PR_QUEUE_EVENT_READ_H
#define PR_QUEUE_EVENT_READ_H

#include "scheduler/storage/queue/event.h"
#include "scheduler/storage/store/stage.h"

PR_MUST_USE int pr_events_head(struct stage *s, struct event_head *ret);

struct event_query {
    uint64_t from;    /* the next number. The read moves it behind all that it has passed on or left out */
    uint64_t until;   /* only numbers below it; 0: all that there are */
    size_t max_bytes; /* ends after about so many octets of rows; 0: 256 KiB */
    /* What these leave out is not even decoded. */
    unsigned kinds;         /* bits 1 << enum mail_event; 0: all */
    uint64_t msg_id;        /* 0: all */
    struct pr_slice needle; /* leaves out what cannot have this text, in any case of ASCII letters, in the envelope or a recipient */
    /* Results. */
    uint64_t missed; /* grows by the numbers from `from` on that the log had dropped already */
    bool more;       /* there are further events */
};
/* The event is borrowed until the call returns. False: it is the last one that is wanted now. */
typedef bool (*event_fn)(void *data, const struct event *e);
PR_MUST_USE int pr_events_read(struct stage *s, struct event_query *q, event_fn on_event, void *data);
/* Moves q->from to the oldest event, if it is before it, and out of a jump. */
void pr_events_skip_dropped(const struct event_head *head, struct event_query *q);

/* Where a row begins; behind the last row: head.next, head.written and no time. Rows are dropped whole. */
struct event_mark {
    uint64_t number, offset, time_ms;
};
/* Takes it from the front of a stored row. */
PR_MUST_USE int pr_events_row_start(struct pr_slice *row, struct event_mark *ret);
enum event_by { EVENT_BY_NUMBER, EVENT_BY_OFFSET, EVENT_BY_TIME };
/* By number: the row that has it, or the oldest one. Otherwise the first row whose offset or time is not below the value. */
PR_MUST_USE int pr_events_mark(struct stage *s, enum event_by by, uint64_t value, struct event_mark *ret);

/* Calls back for the event `accepted` of that recipient, or a recent `delivered`. PR_ENOTFOUND: neither was found. */
PR_MUST_USE int pr_events_origin(struct stage *s, uint64_t msg_id, uint32_t group, uint32_t index, event_fn on_event, void *data);

/* The balances of all tenants and the head, all of one instant. */
typedef void (*event_balance_fn)(void *data, struct pr_slice tenant, const struct event_balance *b);
PR_MUST_USE int pr_events_balances(struct stage *s, struct event_head *ret_head, event_balance_fn on_tenant, void *data);
/* The same for one tenant; empty: all. */
PR_MUST_USE int pr_events_balance_of(struct stage *s, struct pr_slice only, struct event_head *ret_head, event_balance_fn on_tenant, void *data);

#endif
