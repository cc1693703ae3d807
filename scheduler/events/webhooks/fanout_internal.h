/* fanout_internal.h - the state behind fanout.h. */
#ifndef PR_SCHEDULER_EVENTS_WEBHOOKS_FANOUT_INTERNAL_H
#define PR_SCHEDULER_EVENTS_WEBHOOKS_FANOUT_INTERNAL_H

#include "common/base/rng.h"
#include "common/base/shares/fair.h"
#include "common/base/timerq.h"
#include "common/wire/messages.h"
#include "scheduler/events/webhooks/fanout.h"

enum {
    LATE_MS = 5000, /* so long a stream holds the shard's position back; then it gets a row */
    BATCH_EVENTS = 1000,
    FIRST_BATCH_EVENTS = 16,
    SET_ASIDE_MAX = 500, /* of one stream */
    BATCH_BYTES = (512 << 10) - 512,
};

/* What a webhook's last request says about how long its next one will keep a connection. */
enum pace {
    PACE_HANGING,  /* it failed slowly */
    PACE_DOUBTFUL, /* it was cancelled, or was the first to fail slowly */
    PACE_SLOW,
    PACE_UNKNOWN, /* there was none, or it failed quickly */
    PACE_QUICK,
    PACE_NR,
};

struct hook {
    char *name, *tenant;
    struct hook *sibling; /* the next of the same tenant */
    uint64_t revision, url_hash, listing;
    pr_wall created;
    unsigned kinds;
    bool paused;
    enum cust_format format;
    uint64_t resend; /* as in struct cust_webhook */

    struct pr_list streams;
    size_t n_items;
    bool probing; /* it keeps one event in memory, and sends that until it succeeds */
    enum pace pace;
    unsigned failures;    /* in a row */
    bool repeats;         /* its next request has the events of the last, and so the same id */
    size_t suspects;      /* the receiver refuses one of its next so many events */
    unsigned refusals;    /* of single events, since the last success */
    size_t most, ceiling; /* events in a request: now, and since it called one too large */
    struct pr_list turn;  /* in `waiting` */
    struct pr_timer pause;
    struct request *request;

    pr_wall success, failure;
    char *error;
    uint64_t named; /* it is in `dropping` while this is above `namings` */
};

struct item {
    struct pr_list link;
    uint64_t number;
    pr_wall time;
    pr_mono queued;
    size_t len;
    char line[];
};

struct stream_row {
    uint64_t next; /* 0: the shard's position holds */
    uint64_t oldest_ms, dropped, dropped_ms, hanging;
    uint64_t aside; /* sched_set_aside_digest of the events that follow these numbers */
};

struct set_aside {
    struct refused_event {
        uint64_t number, at_ms;
        uint64_t revision;    /* of the webhook then */
        uint64_t singled_out; /* it was refused again after the receiver had taken another */
    } * list;
    size_t n, cap;
    uint64_t unstored; /* the lowest number that the stored row may lack; 0: none */
};

/* The events of one webhook in one shard. It exists only while some wait, or while it has a row. */
struct stream {
    struct hook *hook;
    struct feed *feed;
    struct pr_list of_hook, of_feed, items;
    size_t bytes;
    bool behind; /* new events pass it by; it has all before `scanned` */
    bool taking; /* part of the present scan */
    uint64_t scanned;
    uint64_t sending; /* the last number in the webhook's present or last request; 0: none */
    struct set_aside aside;
    pr_mono since; /* it has not been up to date since then */
    pr_wall oldest, dropped_at;
    uint64_t dropped;
    struct stream_row stored, storing; /* all 0: no row. They differ while it is written */
};

struct position_row {
    uint64_t next;                /* of the streams without a row */
    uint64_t needed;              /* of all */
    uint64_t revision, newest_ms; /* the writer knew all webhooks up to this revision; the last was made then */
};

/* A shard that this node leads. */
struct feed {
    uint32_t shard;
    uint64_t read;
    struct pr_list streams;
    bool hungry;       /* a stream may be behind and have room */
    bool from_highest; /* catching up takes turns */
    uint64_t horizon;  /* no event below it is set aside */
    uint64_t expired;  /* no stream has events below it */
    bool changed;      /* the rows may be out of date */
    bool has_stored;
    pr_mono next_rows;
    struct position_row stored, storing;
    struct pr_buf orphans; /* keys of rows whose webhooks are gone (pr_buf_len16) */
};

struct request {
    struct fanout_request r;
    struct hook *hook;
    struct pr_list link;
    enum pace pace;
    pr_mono started;
    uint32_t shard;  /* of the next */
    uint64_t resent; /* the number of its only event, which was set aside; 0: it has the next events of the streams */
};

struct fanout {
    const struct fanout_ops *ops;
    void *data;
    struct fanout_limits limits;
    struct pr_now now;
    struct pr_rng rng;

    struct pr_map hooks, tenants; /* by name; the first of each tenant */
    uint64_t revision, listing;
    pr_wall newest;
    struct feed *feeds[WIRE_SHARDS_MAX];
    struct pr_fair bytes;
    size_t n_queues; /* of the streams that have items */

    struct pr_timerq pauses;
    struct pr_list waiting[PACE_NR], running[PACE_NR]; /* oldest first */
    struct pr_fair connections[PACE_NR];
    unsigned n_requests;
    struct fanout_counts counts;
    struct pr_buf dropping; /* for sched_fanout_name_dropping */
    uint64_t namings;       /* its calls */
};

#define STREAMS_EACH(s, list, member)                                                                                  \
    for (struct stream *s = sched_stream_after(list, list, offsetof(struct stream, member)), *s##_next = NULL;         \
         (s) != NULL && (s##_next = sched_stream_after(list, &(s)->member, offsetof(struct stream, member)), true);    \
         (s) = s##_next)

static inline struct stream *sched_stream_after(const struct pr_list *list, const struct pr_list *at, size_t offset)
{
    return at->next == list ? NULL : (struct stream *)(void *)((char *)at->next - offset);
}

/* stream.c */
struct stream *sched_stream_find(const struct hook *h, const struct feed *feed);
struct stream *sched_stream_new(struct hook *h, struct feed *feed);
void sched_stream_free(struct fanout *f, struct stream *s);
/* Lets it join the reading of new events if it has reached that, and frees it if nothing is left of it. */
void sched_stream_settle(struct fanout *f, struct stream *s);
/* The first event that the webhook has not confirmed; 0: it has all that were read. */
uint64_t sched_stream_next(const struct stream *s);
bool sched_stream_is_late(const struct fanout *f, const struct stream *s);
bool sched_stream_has_room(const struct fanout *f, const struct stream *s);
/* It is behind, and has enough room to be worth a scan. */
bool sched_stream_is_hungry(const struct fanout *f, const struct stream *s);
void sched_stream_push(struct fanout *f, struct stream *s, const struct fanout_event *e, struct pr_slice line);
void sched_stream_confirm(struct fanout *f, struct stream *s, uint64_t last);
/* Forgets all but the first `keep` items; they are read again. */
void sched_stream_rewind(struct fanout *f, struct stream *s, size_t keep);
/* For a webhook that is news here: the events since it was made may have been read already. */
void sched_stream_from_creation(struct fanout *f, struct hook *h, struct feed *feed);

/* fanout_send.c. After any change of a webhook's queues: it gets in line, and more is read for it. */
void sched_fanout_review(struct fanout *f, struct hook *h);
void sched_fanout_cancel(struct fanout *f, struct hook *h);

/* fanout_read.c: appends the line of one event for the webhook, if the log still has it. False: it cannot be read now.
 */
bool sched_fanout_read_one(struct fanout *f, const struct stream *s, uint64_t number, struct pr_buf *out);

/* set_aside.c. False: the stream has too many. */
bool sched_set_aside(struct fanout *f, struct stream *s, uint64_t number);
void sched_set_aside_forget(struct stream *s, uint64_t number);
void sched_set_aside_expire(struct stream *s, uint64_t horizon);
/* The stream that has an event to send again, or NULL. */
struct stream *sched_set_aside_due(const struct hook *h, uint64_t *ret_number);
void sched_set_aside_write(const struct set_aside *a, struct pr_buf *out);
void sched_set_aside_read(struct pr_slice in, struct set_aside *a);
/* 0: there are none. */
uint64_t sched_set_aside_digest(const struct set_aside *a);

/* fanout_rows.c. Its row, if it has one, is deleted. */
void sched_fanout_orphan(const struct stream *s);

#endif
