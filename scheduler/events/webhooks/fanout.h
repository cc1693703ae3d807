/* fanout.h - sorts the events of the shards that this node leads into a queue for each webhook, decides which request
 * is made when, and says what each shard must store so that a successor loses nothing. README.md has the design.
 *
 * A pure core: logs, clock and network are the caller's. Owns: webhooks, queues, requests. Thread: one at a time. */
#ifndef PR_SCHEDULER_EVENTS_WEBHOOKS_FANOUT_H
#define PR_SCHEDULER_EVENTS_WEBHOOKS_FANOUT_H

#include "common/customers/objects.h"
#include "common/mail/heard.h"
#include "scheduler/events/outlet.h"

#define FANOUT_ROWS "webhooks/"
#define FANOUT_POSITION_ROW FANOUT_ROWS "position"

enum {
    FANOUT_PATIENCE_MS = 1000, /* a request that takes longer is slow */
    FANOUT_ERROR_MAX = 160,
    FANOUT_LISTED_MAX = 100,
};

struct fanout;

/* One bounded step through a log. */
struct fanout_scan {
    uint32_t shard;
    uint64_t from;   /* the reader moves it behind all that it has offered or left out */
    uint64_t until;  /* 0: the end of the log */
    uint64_t missed; /* the reader adds the numbers that the log had dropped */
    bool more;
};

struct fanout_event {
    uint64_t number;
    pr_wall time;
    enum mail_event kind;
    struct pr_slice tenant;
    void (*write)(const void *data, struct pr_buf *out); /* appends its JSON; called only if somebody takes it */
    const void *data;
};

struct fanout_request {
    struct pr_slice webhook;
    pr_wall created;           /* of the webhook, whose name may be used again */
    enum cust_format format;   /* of the lines */
    struct outlet_batch batch; /* the caller may free the lines early */
    void *transfer;            /* the caller's */
};

struct fanout_ops {
    /* Calls sched_fanout_offer for each event, until that returns false. */
    void (*read)(void *data, struct fanout_scan *scan);
    /* The number of the first event from that time on, or of an earlier one; 1 or more. */
    uint64_t (*number_at)(void *data, uint32_t shard, pr_wall time);
    /* The request is freed afterwards; do not report its end. */
    void (*cancel)(void *data, struct fanout_request *r);
    /* Another tenant's webhook has got the connection that this one was next for. */
    void (*over_share)(void *data, struct pr_slice tenant);
};

struct fanout_limits {
    unsigned connections; /* 8 or more */
    size_t memory_bytes;  /* of all queues; each may hold one event beyond that */
    uint64_t retry_max_ms, timeout_ms;
};

struct fanout *sched_fanout_new(const struct fanout_ops *ops, void *data, uint64_t seed, struct pr_now now);
/* Cancels the requests that are under way. */
void sched_fanout_free(struct fanout *f);
void sched_fanout_limit(struct fanout *f, struct fanout_limits limits);
void sched_fanout_time(struct fanout *f, struct pr_now now);

/* ---- webhooks ---- */

void sched_fanout_put(struct fanout *f, const struct cust_object *webhook);
void sched_fanout_delete(struct fanout *f, struct pr_slice name);
/* The second call deletes the webhooks that were not put since the first. */
void sched_fanout_list_begin(struct fanout *f);
void sched_fanout_list_end(struct fanout *f);
/* It has been told of all changes up to this revision. */
void sched_fanout_knows(struct fanout *f, uint64_t revision);
size_t sched_fanout_webhooks(const struct fanout *f);

/* ---- shards. Rows are a key and a value each (pr_buf_len16); an empty value deletes the row. ---- */

/* rows: all that begin with FANOUT_ROWS. */
void sched_fanout_lead(struct fanout *f, uint32_t shard, struct pr_slice rows);
void sched_fanout_resign(struct fanout *f, uint32_t shard);
/* These three read one step at most. True: there is more to do at once. */
bool sched_fanout_read_new(struct fanout *f, uint32_t shard);
bool sched_fanout_catch_up(struct fanout *f, uint32_t shard);
/* Webhooks that are behind lose their events below that number. */
bool sched_fanout_expire(struct fanout *f, uint32_t shard, uint64_t horizon);
bool sched_fanout_offer(struct fanout_scan *scan, const struct fanout_event *e);
/* Appends the rows that are to be stored now, in any order. If there are any, the next call is
 * sched_fanout_rows_stored, when all are committed, or sched_fanout_resign. */
void sched_fanout_rows(struct fanout *f, uint32_t shard, struct pr_buf *out);
void sched_fanout_rows_stored(struct fanout *f, uint32_t shard);
/* From the value of FANOUT_POSITION_ROW: the first event that a webhook may still need; 0 if it is malformed. */
uint64_t sched_fanout_needed(struct pr_slice value);

/* ---- requests ---- */

/* NULL: none now. Ask again when one has ended, after reading, and a few times a second. */
struct fanout_request *sched_fanout_next(struct fanout *f);
/* rc and failure as in outlet_ops.send. Frees the request. */
void sched_fanout_ended(struct fanout *f, struct fanout_request *r, int rc, const struct outlet_failure *failure);

/* ---- what it knows ---- */

/* Times are 0 where there is none. */
struct fanout_status {
    pr_wall success, failure;
    pr_wall behind_since; /* the time of the oldest event that is late */
    pr_wall dropped_at;
    uint64_t dropped;
    char error[FANOUT_ERROR_MAX];
    uint64_t set_aside;
    size_t n_listed; /* of those */
    struct fanout_listed {
        uint32_t shard;
        uint64_t number;
        pr_wall refused;
    } listed[FANOUT_LISTED_MAX];
};
struct pr_bits;
void sched_fanout_status(const struct fanout *f, const struct cust_object *webhook, const struct pr_bits *shards,
                         struct fanout_status *ret);

struct fanout_counts {
    uint64_t sent, dropped; /* events of webhooks */
    uint64_t missed;        /* events of the logs, whoever's they were */
    uint64_t succeeded, failed, cancelled;
};
const struct fanout_counts *sched_fanout_counts(const struct fanout *f);
/* Appends the names of the first webhooks that have dropped events since the last call, with spaces between them. */
void sched_fanout_name_dropping(struct fanout *f, struct pr_buf *out);

struct fanout_gauges {
    uint64_t behind, failing; /* webhooks */
    uint64_t requests, bytes;
};
/* Looks at each webhook that has events waiting. */
struct fanout_gauges sched_fanout_gauges(const struct fanout *f);

#endif
