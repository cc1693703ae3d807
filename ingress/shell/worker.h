/* worker.h - one loop thread of the ingress: its listeners, connections, timers and spool. Threads share nothing but the
 * budget, the connection limits, the metrics and the log.
 *
 * Owns: all that lives on its loop. Thread: its own, where not said otherwise. */
#ifndef PR_INGRESS_SHELL_WORKER_H
#define PR_INGRESS_SHELL_WORKER_H

#include <stdatomic.h>

#include "common/base/list.h"
#include "common/base/timerq.h"
#include "common/daemon/daemon.h"
#include "common/daemon/dialogue.h"
#include "ingress/shell/applications/applications.h"
#include "ingress/shell/spool/budget.h"
#include "ingress/shell/auth/auth_failures.h"
#include "ingress/shell/smtp/limits.h"
#include "ingress/shell/policy.h"
#include "ingress/shell/spool/spool.h"

struct milter_board;
/* Shared by the threads; outlives them. */
struct shared {
    struct pr_log *log;
    struct pr_metrics *metrics;
    struct im_table *table;
    struct pr_bus_ctx *bus;
    struct budget budget;
    struct limits *limits;
    struct shares *shares;
    struct applications *applications;
    struct list_senders *list_senders;
    struct guard *guard;
    struct dialogues *dialogues;
    struct milter_board *milters; /* those that do not answer */
    struct in_hand *in_hand; /* one slot for each worker; see in_hand.h */
    struct senders *senders; /* NULL: no domain is judged */
    pr_mono started;
    struct pr_slice node_id;
    struct pr_slice http; /* host:port where metrics are served; empty: a unix socket */
    uint64_t boot_id;
    unsigned lanes; /* workers */
    /* Called on a worker's thread, when it has drained. */
    void (*on_drained)(void *data);
    void *data;
};

/* For the probes and the gauges: written by the worker, read by any thread. */
struct worker_state {
    _Atomic int intake; /* enum ing_intake */
    _Atomic bool listening, drained;
    _Atomic bool has_domains; /* the cluster may have sending domains */
    _Atomic size_t pending, connections;
    _Atomic size_t shards, writable; /* shards known; those that take mail */
    _Atomic uint64_t oldest_us, quickest_us;
};

struct worker;
PR_MUST_USE int ing_worker_start(const struct shared *shared, struct policy *policy, uint32_t index, struct worker **ret);
/* Call from any thread. New sessions use the policy; listening sockets are opened and closed to match it. */
void ing_worker_set_policy(struct worker *w, struct policy *policy);
/* Can the addresses of next that now lacks be opened? Logs those that cannot. Thread: the loop's. */
bool ing_doors_can_open(uv_loop_t *loop, const struct pr_config *now, const struct pr_config *next, struct pr_log *log);
/* Call from any thread. Accepts no more connections. Idle sessions get 421; those with a message under way may finish
 * it, until deadline_ms. */
void ing_worker_drain(struct worker *w, uint64_t deadline_ms);
/* Call from any thread: runs fn on the worker's. False: the worker is stopping, and fn is not called. */
PR_MUST_USE bool ing_worker_call(struct worker *w, void (*fn)(struct worker *w, void *data), void *data);
/* Call from any thread but the worker's: ends what is left, waits, frees. */
void ing_worker_stop(struct worker *w);
void ing_worker_join(struct worker *w);
const struct worker_state *ing_worker_state(const struct worker *w);
void ing_worker_await(struct worker *w, struct pr_wait *wait);
bool ing_worker_alive(const struct worker *w, uint64_t max_age_ms);

#endif
