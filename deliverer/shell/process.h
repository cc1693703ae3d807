/* process.h - the deliverer process: configuration, journals, one worker per lane, metrics and probes over HTTP.
 *
 * Owns: all of it. Thread: main; workers only read what start set up. */
#ifndef PR_DELIVERER_SHELL_PROCESS_H
#define PR_DELIVERER_SHELL_PROCESS_H

#include <pthread.h>

#include "common/base/lru.h"
#include "common/base/metrics.h"
#include "common/net/bus/bus.h"
#include "common/daemon/daemon.h"
#include "deliverer/shell/journal_file.h"

struct dlv_signing;
struct pr_checks_rules;

struct dlv_rules;
struct dialogues;

struct dlv_quiet;

struct dlv_node {
    struct pr_log *log;
    struct pr_metrics *metrics;
    struct dialogues *dialogues; /* for clients that watch sessions */
    struct pr_bus_ctx *bus;
    struct pr_config *config; /* as read at start: addresses, threads, directories */
    struct dlv_signing *signing; /* as read at start */
    struct dlv_rules *rules;      /* those in force */
    uint64_t boot_id;
    char *node_id;
    char *http_address; /* host:port where metrics are served; empty: a unix socket */
    struct dlv_journal_dir journals;
    pthread_mutex_t quiet_lock;
    struct dlv_quiet *quiet; /* mail that hosts do not want now; the lanes share it */
    uint64_t quiet_until_ms; /* the last of those about a sender or tenant ends; atomic, so that other mail needs no lock */
    struct pr_lru records;       /* of recent results (core/results/record.h); under quiet_lock */
    uint64_t withdrawn_until_ms; /* atomic; so long its sources are not offered (own_faults.h) */
    struct dlv_tokens *tokens;
    struct dlv_checkup *checkup;
    struct dlv_link_hosts *link_hosts;
    struct dlv_outages *outages;
    struct dlv_dead_sources *dead_sources;
    struct dlv_sts_absent *sts_absent;
    struct in_hand *in_hand; /* messages that the lanes work on, one slot for each; see in_hand.h */
    /* Called on a worker's thread, when it has ended or its old records are settled. */
    void (*on_worker_event)(struct dlv_node *node);
};

int dlv_node_run(int argc, char **argv, struct pr_seat *seat);

#endif
