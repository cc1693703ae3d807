#include "common/join/seeker.h"

#include <netdb.h>
#include <poll.h>
#include <pthread.h>

#include "common/base/alloc.h"
#include "common/conf/joined.h"
#include "common/sys/clock.h"

enum { STEP_MS = 100, SOON_MS = 500, SELDOM_MS = 15000, TELL_MS = 10000, ONCE_MS = 3000 };

struct pr_seeker {
    struct pr_seeker_options o;
    char *node;
    pthread_t thread;
    atomic_bool stopping;
    pr_mono told, until;
};

struct round {
    struct pr_seeker *seeker;
    struct pr_arena arena;
    struct pr_join_request request;
    enum pr_seek_outcome outcome;
    const char *why;
    struct pr_conf_node forming[PR_SCHEDULERS_MAX];
    size_t n_forming;
};

bool pr_seeker_wanted(const struct pr_config *c, enum pr_role role)
{
    return c->cluster.n_seeds > 0 && pr_config_join_secret(c, role) != NULL;
}

static bool is_over(const struct round *r)
{
    return r->outcome >= PR_SEEK_ADMITTED || r->seeker->stopping || pr_clock_now().mono.ms >= r->seeker->until.ms;
}

static void take_answer(struct round *r, const struct pr_join_answer *a)
{
    static const enum pr_seek_outcome outcomes[PR_JOIN_STATUS_NR] = {
        [PR_JOIN_ADMITTED] = PR_SEEK_ADMITTED, [PR_JOIN_FORMING] = PR_SEEK_FORMING, [PR_JOIN_GONE] = PR_SEEK_GONE,
        [PR_JOIN_ELSEWHERE] = PR_SEEK_WAITING, [PR_JOIN_LATER] = PR_SEEK_WAITING,   [PR_JOIN_REFUSED] = PR_SEEK_WAITING,
    };
    struct pr_roster *roster = NULL;
    if (outcomes[a->status] >= r->outcome) {
        r->outcome = outcomes[a->status];
        r->why = a->text != NULL ? a->text : "the cluster has not been founded yet";
    }
    if (pr_roster_parse(pr_slice_str(a->roster), &roster) != 0)
        return;
    if (a->status == PR_JOIN_FORMING && roster->n == 1 && r->n_forming < PR_ROSTER_MAX)
        r->forming[r->n_forming++] = pr_conf_node_copy(&r->arena, &roster->nodes[0]);
    if (a->status == PR_JOIN_ADMITTED && (r->request.cluster_id == 0 || r->request.cluster_id == roster->cluster_id))
        pr_bus_learn(r->seeker->o.ctx, pr_roster_ref(roster));
    pr_roster_unref(roster);
}

static void ask_host(struct round *r, const struct addrinfo *a, uint16_t port)
{
    char host[NI_MAXHOST];
    struct pr_join_answer answer;
    const char *why;
    if (getnameinfo(a->ai_addr, a->ai_addrlen, host, sizeof host, NULL, 0, NI_NUMERICHOST) != 0)
        return;
    int rc = pr_join_ask(&(struct pr_hostport){.host = host, .port = port}, &r->request, &r->arena, &answer, &why);
    if (rc == 0) {
        take_answer(r, &answer);
    } else if (rc == PR_EDENIED && r->outcome <= PR_SEEK_WAITING) {
        r->outcome = PR_SEEK_WAITING; /* it may have a cluster, so nobody may found another */
        r->why = "a seed does not know this join secret";
    } else if (r->outcome == PR_SEEK_NOBODY) {
        r->why = why;
    }
}

static void ask_seed(struct round *r, const char *seed)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    struct pr_hostport at;
    if (!pr_joined_port(&r->arena, seed, PR_PORT_JOIN, &at) || getaddrinfo(at.host, NULL, &hints, &list) != 0)
        return;
    for (const struct addrinfo *a = list; a != NULL && !is_over(r); a = a->ai_next)
        ask_host(r, a, at.port);
    freeaddrinfo(list);
}

/* Schedulers that are to found a cluster need each other's keys. A load balancer shows them one at a time. */
static void learn_forming(struct round *r)
{
    struct pr_bus_ctx *ctx = r->seeker->o.ctx;
    struct pr_roster *old = pr_bus_roster(ctx);
    size_t n = 0;
    struct pr_conf_node *all = pr_arena_alloc(&r->arena, PR_SCHEDULERS_MAX * sizeof *all);
    for (size_t i = 0; old != NULL && i < old->n; i++) {
        const struct pr_conf_node *again = pr_conf_node_named(r->forming, r->n_forming, old->nodes[i].name);
        all[n++] = again != NULL ? *again : old->nodes[i];
    }
    for (size_t i = 0; i < r->n_forming; i++)
        if (pr_conf_node_named(all, n, r->forming[i].name) == NULL)
            all[n++] = r->forming[i];
    pr_bus_learn(ctx, pr_roster_new(0, 0, all, n));
    pr_roster_unref(old);
}

static enum pr_seek_outcome run_round(struct pr_seeker *s)
{
    const struct pr_seeker_options *o = &s->o;
    struct round *r = pr_new(struct round);
    char key[PR_KEY_TEXT + 1];
    r->seeker = s;
    r->why = "no name in cluster.seeds has an address";
    r->request = (struct pr_join_request){.secret = pr_config_join_secret(o->config, o->role)->secret, .node = o->node};
    r->request.keys[o->role] = pr_bus_own_key(o->ctx, key) ? key : NULL;
    if (o->identify != NULL)
        o->identify(o->data, &r->request);
    for (size_t i = 0; i < o->config->cluster.n_seeds && !is_over(r); i++)
        ask_seed(r, o->config->cluster.seeds[i]);
    enum pr_seek_outcome outcome = s->stopping ? PR_SEEK_NOBODY : r->outcome;
    pr_mono now = pr_clock_now().mono;
    if (outcome == PR_SEEK_FORMING && o->role == PR_ROLE_SCHEDULER)
        learn_forming(r);
    if (r->outcome < PR_SEEK_ADMITTED && !s->stopping && (s->told.ms == 0 || pr_mono_since(now, s->told) >= TELL_MS)) {
        s->told = now;
        pr_warn(o->log, "waiting_for_seeds", PR_S("reason", r->why));
    }
    pr_arena_fini(&r->arena);
    pr_free(r);
    return outcome;
}

enum pr_seek_outcome pr_seek(const struct pr_seeker_options *o)
{
    struct pr_seeker s = {.o = *o, .told = pr_clock_now().mono, .until = pr_mono_add(pr_clock_now().mono, ONCE_MS)};
    return run_round(&s);
}

static void *run(void *data)
{
    struct pr_seeker *s = data;
    while (!s->stopping) {
        enum pr_seek_outcome outcome = run_round(s);
        if (s->o.on_round != NULL)
            s->o.on_round(s->o.data, outcome);
        unsigned pause_ms = outcome >= PR_SEEK_ADMITTED ? SELDOM_MS : SOON_MS;
        for (unsigned ms = 0; ms < pause_ms && !s->stopping; ms += STEP_MS)
            (void)poll(NULL, 0, STEP_MS);
    }
    return NULL;
}

static void seeker_free(struct pr_seeker *s)
{
    pr_config_unref(s->o.config);
    pr_free(s->node);
    pr_free(s);
}

struct pr_seeker *pr_seeker_start(const struct pr_seeker_options *o)
{
    struct pr_seeker *s = pr_new(struct pr_seeker);
    s->o = *o;
    s->until = PR_MONO_NEVER;
    s->o.config = pr_config_ref(o->config);
    s->o.node = s->node = pr_strdup(o->node);
    if (pthread_create(&s->thread, NULL, run, s) == 0)
        return s;
    seeker_free(s);
    return NULL;
}

void pr_seeker_stop(void *seeker)
{
    struct pr_seeker *s = seeker;
    if (s == NULL)
        return;
    s->stopping = true;
    (void)pthread_join(s->thread, NULL);
    seeker_free(s);
}
