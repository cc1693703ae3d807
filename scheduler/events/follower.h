/* follower.h - follows the event logs, in bounded steps on a periodic thread. Each reader has its own thread, so that a
 * slow one holds up no other. Other periodic work that may block runs on one too, with `send` alone.
 *
 * Owns: the thread, its configuration and reply rules. Borrows the replicas until fini or abandon. Thread: the one that
 * called init, unless noted. */
#ifndef PR_SCHEDULER_EVENTS_FOLLOWER_H
#define PR_SCHEDULER_EVENTS_FOLLOWER_H

#include <pthread.h>

#include "common/sys/wait.h"
#include "scheduler/events/position.h"
#include "scheduler/storage/queue/event_read.h"

enum { FOLLOWER_IDLE_MS = 60000 }; /* the pause of a reader that is turned off; a new configuration ends any pause */

struct pr_replies;

/* The functions run on the thread. Any may be NULL. Only `read` may use the replicas without entering. */
struct follower_ops {
    const char *thread_name;
    bool low_priority;
    bool needs_rules;
    void (*begin)(void *data);
    /* Returns the pause before the next turn, in ms. */
    uint64_t (*read)(void *data);
    /* The rest of the turn, which may wait for the outside world. Returns the pause that is left. */
    uint64_t (*send)(void *data, uint64_t pause_ms);
    void (*end)(void *data);
};

struct follower {
    /* For the thread. They change only between turns. */
    struct pr_config *config;
    struct pr_replies *rules;
    /* For any thread. */
    _Atomic bool running, stopping;

    /* For follower.c. */
    const struct follower_ops *ops;
    void *data;
    pthread_t thread;
    pthread_mutex_t node_lock;
    struct replicas *shards; /* NULL: abandoned */
    unsigned ticket;
    pthread_mutex_t lock; /* never held for long */
    pthread_cond_t changed;
    struct pr_config *latest;
    bool woken, done;
    _Atomic uint64_t asked, answered;
};

void sched_follower_init(struct follower *f, const struct follower_ops *ops, void *data, struct replicas *shards);
/* Stops the thread and waits for it. Any thread. */
void sched_follower_fini(struct follower *f);
/* Passes on the configuration, which may be NULL without needs_rules, and starts the thread when it is first wanted.
 * False: it is wanted and cannot be started. */
bool sched_follower_tend(struct follower *f, struct pr_config *config, bool wanted);

/* Any thread, outside `read`: gives sole use of the node until `leave`. False: the follower is abandoned. */
bool sched_follower_enter(struct follower *f);
void sched_follower_leave(struct follower *f);
/* Any thread: ends the present pause, or the next one. */
void sched_follower_wake(struct follower *f);
/* Any other thread: waits until the reader has reached the present end of the logs, or pauses after an error. */
void sched_follower_await(struct follower *f, struct pr_wait *wait);
/* On the thread. */
void sched_follower_pause(struct follower *f, uint64_t ms);

/* For a reader that may hang outside `read`. Dismiss (any thread) tells the thread to end, and join says whether it
 * has ended by that time. Otherwise an exiting process may abandon it, and must not free it. */
void sched_follower_dismiss(struct follower *f);
bool sched_follower_join(struct follower *f, pr_mono until);
void sched_follower_abandon(struct follower *f);

/* LOG_FULL ends the step after the event, LOG_NO_ROOM before it. */
enum log_verdict { LOG_NEXT, LOG_FULL, LOG_NO_ROOM };

struct log_step {
    enum log_verdict (*take)(void *data, const struct shard_log *log, const struct event *e);
    void *data;
    unsigned (*kinds)(void *data, uint32_t shard); /* as in event_query, but 0 skips that log. NULL: all */
    size_t max_bytes;                              /* of each log */
    uint64_t until;                                /* 0: the end of the log */
    /* Results. */
    uint64_t missed; /* events that were dropped before they were read */
    bool moved, full, more;
};

/* Inside `read`. Moves *next past what was taken, unwanted or missed, even on an error (PR_EIO, PR_ECORRUPT). Skips a
 * shard that has no replica here. */
PR_MUST_USE int sched_follow_log(struct log_step *s, struct replicas *shards, uint32_t shard, uint64_t *next);
/* The same for each log, until the reader is full. *turn rotates the first log, so that a busy one starves no other. */
PR_MUST_USE int sched_follow_logs(struct log_step *s, struct replicas *shards, struct event_position *at,
                                  uint32_t *turn);

#endif
