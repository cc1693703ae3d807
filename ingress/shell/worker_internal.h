/* worker_internal.h - shared by worker.c, listen.c and connection.c. */
#ifndef PR_INGRESS_SHELL_WORKER_INTERNAL_H
#define PR_INGRESS_SHELL_WORKER_INTERNAL_H

#include "common/net/listener.h"
#include "common/net/stream.h"
#include "ingress/shell/lookups.h"
#include "ingress/shell/worker.h"

struct worker {
    const struct shared *shared;
    uint32_t index;
    struct pr_worker *thread;
    uv_loop_t *loop;
    struct worker_state state;
    struct policy *policy;
    struct spool *spool;
    struct auth *auth;
    struct lookups *lookups;    /* of the policy's configuration */
    uint64_t revisions;         /* see struct lookups */
    size_t n_lookups;           /* sets in use, including those of older configurations */
    struct pr_list milter_pools; /* see milter_pool.h */
    struct rates *rates;
    struct pr_notes *notes;
    struct pr_customers *customers; /* common/link/customers.h */
    struct callouts *callouts;
    struct pr_list listeners;   /* struct door */
    struct pr_list connections; /* struct connection.link */
    struct pr_list starved;     /* struct connection.starved: these wait for memory */
    struct pr_list paced;       /* struct connection.paced: these wait for processor time */
    struct pr_list injections;  /* struct injection.link */
    struct outbox *outbox;      /* any thread */
    struct pr_list clicks;      /* see unsubscribe.c */
    size_t n_connections, n_doors, n_injections;
    uint64_t next_session;
    uint64_t stressed; /* one bit for each listener, by its label */
    struct pr_timerq timers;
    uv_timer_t timer, tick;
    uv_prepare_t prepare;
    uint64_t timer_due; /* what `timer` is set to */
    bool resting;       /* `tick` runs slowly */
    bool may_listen;    /* a shard leader has been seen */
    size_t n_closed;    /* listeners that could not be opened */
    pr_mono try_at;     /* while there are any: the next attempt */
    bool draining, stopping, closing; /* closing: auth and spool are being closed */
    void (*released)(struct worker *w); /* call this when something that a stop waits for has ended */
    pr_mono drain_until;
    bool drain_over; /* the drain deadline had passed at the last tick */
};

/* See ing_stress_options. */
static inline bool ing_worker_stressed(const struct worker *w, const struct policy_listener *l) { return (w->stressed >> l->label & 1) != 0; }

/* A listening socket. */
struct door {
    struct pr_list link;
    struct worker *worker;
    char *name, *address; /* the listener's name and its address as text, compared at a reload */
    struct pr_listener *listener;
};

/* listen.c: opens and closes sockets until they match the policy. */
void ing_doors_update(struct worker *w);
/* Tries again, now and then, what could not be opened. */
void ing_doors_tick(struct worker *w);
void ing_doors_close(struct worker *w);

/* connection.c */
void ing_connection_accept(struct door *d, uv_stream_t *server);
void ing_connections_shutdown(struct worker *w);
/* Closes all connections at once. */
void ing_connections_cut(struct worker *w);
/* Lets connections that wait for memory try again. */
void ing_connections_feed(struct worker *w);
void ing_connections_expire(struct worker *w);
/* For a connection that waits in AUTH. */
struct auth_answer;
void ing_connection_auth_answer(void *owner, const struct auth_answer *a);
extern const struct spool_owner ing_connection_spool_owner;

/* worker_call.c: as pr_worker_ops.post. */
void ing_worker_on_call(struct pr_worker *thread, void *item, void *worker);

/* An ingress that is stopping does not wait long for policy servers, milters, tables or filters. Mail that
 * they hold up has not reached the queue, so its client is told to try again and no duplicate can follow.
 * Thread: the worker's. */

/* Call this while the worker drains; passed_ms: since the last call. */
void ing_drain_tick(struct worker *w, uint32_t passed_ms);

#endif
