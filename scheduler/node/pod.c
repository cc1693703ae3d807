#include "scheduler/node/pod.h"

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/api/standing.h"
#include "scheduler/events/follower.h"
#include "scheduler/member/eviction.h"
#include "scheduler/node/removal.h"
#include "scheduler/node/stateful_set.h"

enum {
    LOOK_MS = 1000,
    ASK_MS = 5000,       /* between two questions to Kubernetes */
    PATIENCE_MS = 10000, /* for its first answer after SIGTERM */
    TELL_MS = 30000,
};

struct pod {
    struct node *n;
    struct pr_libcurl curl;
    uint32_t ordinal;
    struct follower follower;
    uv_async_t may_stop;
    void (*stop)(struct node *n);
    atomic_bool terminating;

    /* Of the thread. */
    int answer; /* of the last question to Kubernetes */
    uint32_t pods;
    pr_mono next_ask, next_complaint, next_report, patience;
    bool surplus; /* the StatefulSet has shrunk below this pod */
    bool removed; /* the cluster has agreed to remove it */
};

static bool is_due(pr_mono *next, uint64_t gap_ms)
{
    pr_mono now = pr_clock_now().mono;
    if (now.ms < next->ms)
        return false;
    *next = pr_mono_add(now, gap_ms);
    return true;
}

static void ask_kubernetes(struct pod *p, uint64_t gap_ms)
{
    struct pr_buf why = {0};
    if (!is_due(&p->next_ask, gap_ms))
        return;
    p->answer = sched_stateful_set_pods(&p->curl, p->n->first_config, &p->pods, &why);
    if (p->answer != 0)
        pr_problem(p->n->log, PR_PROBLEM_SERVER_FAILING, PR_SLICE_LIT("cluster.stateful_set"), 3ULL * ASK_MS,
                   "Kubernetes does not tell the size of the StatefulSet: %s", pr_buf_cstr(&why));
    if (p->answer != 0 && is_due(&p->next_complaint, TELL_MS))
        pr_warn(p->n->log, "stateful_set_unread", PR_S("error", pr_buf_cstr(&why)),
                PR_S("hint", "without it this scheduler cannot leave the cluster when the StatefulSet shrinks"));
    pr_buf_fini(&why);
}

/* ---- readiness ---- */

static enum eviction_verdict judge(struct node *n, const struct wire_cluster *c, const struct wire_member *self,
                                   uint32_t pods)
{
    enum eviction_verdict worst = EVICTION_HARMLESS;
    unsigned ticket = sched_replicas_enter(&n->replicas);
    for (uint32_t shard = 0; shard < pr_wire_shards_end(c); shard++) {
        struct standing s;
        sched_standing_of(n, c, shard, &s);
        s.report.shard = shard;
        enum eviction_verdict v = s.reported ? sched_eviction_verdict(c, self, pods, &s.report) : EVICTION_HARMLESS;
        worst = PR_MAX(worst, v);
    }
    sched_replicas_leave(&n->replicas, ticket);
    return worst;
}

/* Kubernetes is asked only while its answer matters. Without one, all members are taken to have pods. */
static void update_readiness(struct pod *p, const struct wire_cluster *c, const struct wire_member *self)
{
    static const char *const reasons[] = {
        [EVICTION_HARMLESS] = NULL, [EVICTION_AWAITED] = "awaited", [EVICTION_NEEDED] = "needed"};
    bool whole = true;
    unsigned ticket = sched_replicas_enter(&p->n->replicas);
    for (uint32_t shard = 0; shard < pr_wire_shards_end(c) && whole; shard++) {
        struct standing s;
        sched_standing_of(p->n, c, shard, &s);
        whole = !sched_standing_is_short(&s) && !s.moving;
    }
    sched_replicas_leave(&p->n->replicas, ticket);
    if (!whole)
        ask_kubernetes(p, ASK_MS);
    p->n->unready = reasons[judge(p->n, c, self, whole || p->answer != 0 ? UINT32_MAX : p->pods)];
}

/* ---- leaving ---- */

static bool is_surplus(struct pod *p)
{
    ask_kubernetes(p, p->surplus ? ASK_MS : LOOK_MS / 2);
    if (p->answer == 0 && !p->surplus && p->pods > 0 && p->ordinal >= p->pods)
        pr_info(p->n->log, "scaling_down", PR_U("ordinal", p->ordinal), PR_U("replicas", p->pods));
    /* With no pod at all the whole cluster is being switched off, and comes back as it is. */
    if (p->answer != PR_EUNAVAIL)
        p->surplus = p->answer == 0 && p->pods > 0 && p->ordinal >= p->pods;
    return p->surplus;
}

static void ask_for_removal(struct pod *p, const struct wire_cluster *c)
{
    struct pr_buf why = {0};
    /* Not all can go, and it must be those with the lowest numbers that stay. */
    if (c->n_places > 0 && p->ordinal < c->copies)
        pr_buf_str(&why, "there is no room: fewer schedulers than queue.copies would remain");
    else
        p->removed = sched_removal_ask(p->n, c, "its StatefulSet was scaled down", &why);
    if (!p->removed && is_due(&p->next_report, TELL_MS))
        pr_warn(p->n->log, "scaling_down_waits", PR_S("reason", pr_buf_cstr(&why)),
                PR_S("hint", "this scheduler works on until its grace period ends; scale up again to keep it"));
    pr_buf_fini(&why);
}

static bool may_stop(struct pod *p, const struct wire_cluster *c, const struct wire_member *self)
{
    if (self == NULL || sched_join_is_gone(p->n->join))
        return true;
    if (p->patience.ms == 0) {
        p->patience = pr_mono_add(pr_clock_now().mono, PATIENCE_MS);
        p->next_ask = p->next_complaint = (pr_mono){0};
    }
    bool surplus = is_surplus(p);
    /* A removal cannot be taken back, so it is finished even if the StatefulSet has grown again. */
    p->removed = p->removed || (surplus && self->leaving);
    if (p->removed)
        return p->answer == PR_EDENIED || (p->answer == 0 && p->pods == 0);
    if (surplus)
        ask_for_removal(p, c);
    return !surplus && (p->answer != PR_EUNAVAIL || pr_clock_now().mono.ms >= p->patience.ms);
}

/* ---- the thread ---- */

/* True: the node may stop. */
static bool look(struct pod *p, bool terminating)
{
    struct cluster_map *map = sched_join_known(p->n->join);
    uint64_t id = 0, incarnation = 0;
    sched_join_self(p->n->join, &id, &incarnation);
    const struct wire_member *self = map == NULL ? NULL : sched_cluster_by_id(&map->c, id);
    bool done = terminating && may_stop(p, map == NULL ? NULL : &map->c, self);
    if (!terminating && self != NULL && p->n->replicas.end > 0)
        update_readiness(p, &map->c, self);
    sched_cluster_map_unref(map);
    return done;
}

static uint64_t turn(void *data, uint64_t pause_ms)
{
    struct pod *p = data;
    (void)pause_ms;
    if (look(p, p->terminating)) {
        sched_follower_dismiss(&p->follower);
        (void)uv_async_send(&p->may_stop);
    }
    return LOOK_MS;
}

static const struct follower_ops pod_ops = {.thread_name = "pod", .send = turn};

static void on_may_stop(uv_async_t *a)
{
    struct pod *p = a->data;
    p->stop(p->n);
}

static void on_closed(uv_handle_t *h) { pr_free(h->data); }

static int refuse(struct node *n, const char *why)
{
    pr_error(n->log, "stateful_set_unusable", PR_S("error", why), PR_S("hint", "see cluster.stateful_set"));
    return PR_EINVAL;
}

int sched_pod_start(struct node *n)
{
    struct pr_libcurl curl;
    struct pr_buf why = {0};
    uint32_t ordinal = sched_pod_ordinal(pr_slice_str(n->node_id), pr_slice_str(n->node_id));
    if (n->config->cluster.stateful_set == NULL || n->join == NULL)
        return 0;
    if (ordinal == UINT32_MAX)
        return refuse(n, "the name of this node does not end with the number of a pod");
    int rc = pr_libcurl_load(&curl, &why) == 0 ? 0 : refuse(n, pr_buf_cstr(&why));
    pr_buf_fini(&why);
    if (rc != 0)
        return rc;
    struct pod *p = pr_new(struct pod);
    p->n = n;
    p->curl = curl;
    p->ordinal = ordinal;
    (void)uv_async_init(pr_daemon_loop(n->daemon), &p->may_stop, on_may_stop);
    p->may_stop.data = p;
    n->unready = "starting";
    sched_follower_init(&p->follower, &pod_ops, p, NULL);
    if (!sched_follower_tend(&p->follower, NULL, true)) {
        sched_pod_free(p);
        return refuse(n, "there is no thread for it");
    }
    n->pod = p;
    return 0;
}

void sched_pod_terminate(struct pod *p, void (*stop)(struct node *n))
{
    p->stop = stop;
    p->terminating = true;
    sched_follower_wake(&p->follower);
}

bool sched_pod_is_terminating(const struct pod *p) { return p != NULL && p->terminating; }

void sched_pod_free(struct pod *p)
{
    if (p == NULL)
        return;
    sched_follower_fini(&p->follower);
    uv_close((uv_handle_t *)&p->may_stop, on_closed);
}
