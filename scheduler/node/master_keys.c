#include "scheduler/node/master_keys.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "common/wire/version.h"
#include "scheduler/state/keyring.h"

struct master_keys {
    pthread_t thread;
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

int sched_master_keys_start(struct node *n)
{
    struct master_keys *m = pr_new(struct master_keys);
    if (pr_thread_start(&m->thread, NULL, run, n) != 0) {
        pr_free(m);
        return PR_EUNAVAIL;
    }
    n->master_keys = m;
    return 0;
}

void sched_master_keys_stop(struct node *n)
{
    struct master_keys *m = n->master_keys;
    if (m == NULL)
        return;
    sched_keyring_close(n->keyring);
    pthread_join(m->thread, NULL);
    n->master_keys = NULL;
    pr_free(m);
}
