#include "scheduler/node/master_keys.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "scheduler/events/follower.h"
#include "scheduler/node/reseal.h"
#include "scheduler/state/keyring.h"

enum { RESEAL_LOOK_MS = 1000 };

struct master_keys {
    pthread_t exchanger;
    struct follower resealer;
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
        if (map != NULL)
            sched_join_self(join, &c.self, &incarnation);
        if (c.self != 0)
            c.record = &map->c;
        sched_keyring_step(n->keyring, &c, pr_clock_now().mono);
        sched_cluster_map_unref(map);
    }
    return NULL;
}

static uint64_t reseal_turn(void *data, uint64_t pause_ms)
{
    (void)pause_ms;
    sched_reseal_look(data);
    return RESEAL_LOOK_MS;
}

static const struct follower_ops reseal_ops = {.thread_name = "resealer", .send = reseal_turn};

int sched_master_keys_start(struct node *n)
{
    struct master_keys *m = pr_new(struct master_keys);
    if (pr_thread_start(&m->exchanger, NULL, run, n) != 0) {
        pr_free(m);
        return PR_EUNAVAIL;
    }
    sched_follower_init(&m->resealer, &reseal_ops, &m->reseal, NULL);
    m->reseal.node = n;
    m->reseal.stopping = &m->resealer.stopping;
    n->master_keys = m;
    return sched_follower_tend(&m->resealer, NULL, true) ? 0 : PR_EUNAVAIL;
}

void sched_master_keys_stop(struct node *n)
{
    struct master_keys *m = n->master_keys;
    if (m == NULL)
        return;
    sched_follower_dismiss(&m->resealer);
    sched_keyring_close(n->keyring);
    pthread_join(m->exchanger, NULL);
    sched_follower_fini(&m->resealer);
    n->master_keys = NULL;
    pr_free(m);
}
