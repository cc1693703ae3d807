#include "scheduler/node/master_keys.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "common/wire/version.h"
#include "scheduler/node/reseal.h"
#include "scheduler/state/keyring.h"

enum { RESEAL_LOOK_MS = 1000 };

struct master_keys {
    pthread_t exchanger, resealer;
    bool reseals; /* that thread runs */
    pthread_mutex_t lock;
    pthread_cond_t stop;
    _Atomic bool stopping;
    struct reseal reseal;
};

static void send_keys(void *data, uint64_t member, struct pr_slice frame)
{
    struct node *n = data;
    pr_peers_send(sched_peer_lanes_peers(n->peers), member, PR_PEER_RAFT, WIRE_TO_KEYRING, frame);
}

static void *run(void *data)
{
    struct node *n = data;
    while (sched_keyring_rest(n->keyring)) {
        const struct wire_cluster nobody = {0};
        struct join *join = n->join;
        struct cluster_map *map = join == NULL ? NULL : sched_join_known(join);
        struct keyring_cluster c = {.record = join == NULL ? NULL : &nobody, .send = send_keys, .data = n};
        uint64_t incarnation;
        if (map != NULL && map->c.feature_level >= WIRE_LEVEL_CUSTOMERS)
            sched_join_self(join, &c.self, &incarnation);
        if (c.self != 0)
            c.record = &map->c;
        sched_keyring_step(n->keyring, &c, pr_clock_now().mono);
        sched_cluster_map_unref(map);
    }
    return NULL;
}

static void *run_reseal(void *data)
{
    struct master_keys *m = data;
    while (!m->stopping) {
        sched_reseal_look(&m->reseal);
        struct timespec until = pr_cond_deadline(RESEAL_LOOK_MS);
        pthread_mutex_lock(&m->lock);
        while (!m->stopping && pthread_cond_timedwait(&m->stop, &m->lock, &until) == 0)
            continue;
        pthread_mutex_unlock(&m->lock);
    }
    return NULL;
}

int sched_master_keys_start(struct node *n)
{
    struct master_keys *m = pr_new(struct master_keys);
    if (pr_thread_start(&m->exchanger, NULL, run, n) != 0) {
        pr_free(m);
        return PR_EUNAVAIL;
    }
    pthread_mutex_init(&m->lock, NULL);
    pr_cond_init(&m->stop);
    m->reseal.node = n;
    m->reseal.stopping = &m->stopping;
    m->reseals = pr_thread_start(&m->resealer, NULL, run_reseal, m) == 0;
    n->master_keys = m;
    return m->reseals ? 0 : PR_EUNAVAIL;
}

void sched_master_keys_stop(struct node *n)
{
    struct master_keys *m = n->master_keys;
    if (m == NULL)
        return;
    pthread_mutex_lock(&m->lock);
    m->stopping = true;
    pthread_cond_signal(&m->stop);
    pthread_mutex_unlock(&m->lock);
    sched_keyring_close(n->keyring);
    pthread_join(m->exchanger, NULL);
    if (m->reseals)
        pthread_join(m->resealer, NULL);
    pthread_cond_destroy(&m->stop);
    pthread_mutex_destroy(&m->lock);
    n->master_keys = NULL;
    pr_free(m);
}
