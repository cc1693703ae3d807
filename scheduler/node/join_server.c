/* The join port. Strangers can reach it, so each connection has a thread of its own, a deadline and a small request,
 * and their number is limited. */
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/joined.h"
#include "common/net/bus/bus_roster.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/member/access.h"
#include "scheduler/node/joining.h"

enum { LOOK_MS = 200, VISIT_MS = 3000, VISITS_MAX = 64, REQUEST_MAX = 8192, BACKLOG = 128, AUDIT_EVERY_MS = 1000 };

struct visit {
    struct join_server *server;
    pthread_t thread;
    int fd; /* -1: the slot is free */
    char peer[NI_MAXHOST];
    atomic_bool done;
};

struct join_server {
    struct node *node;
    const struct pr_conf_node *self;
    struct pr_arena arena;
    struct pr_hostport at; /* in arena */
    pthread_t thread;
    atomic_bool stopping;
    int fd; /* -1: it does not listen */
    bool told_failure;
    _Atomic uint64_t audited_ms;
    struct visit visits[VISITS_MAX];
};

static int listen_at(const char *host, uint16_t port)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
    struct addrinfo *a = NULL;
    char service[sizeof "65535"];
    int yes = 1, no = 0;
    (void)snprintf(service, sizeof service, "%u", port);
    if (getaddrinfo(host, service, &hints, &a) != 0) {
        errno = EAFNOSUPPORT;
        return -1;
    }
    int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) != 0 ||
                    (a->ai_family == AF_INET6 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no) != 0) ||
                    bind(fd, a->ai_addr, a->ai_addrlen) != 0 || listen(fd, BACKLOG) != 0)) {
        int err = errno;
        (void)close(fd);
        fd = -1;
        errno = err;
    }
    freeaddrinfo(a);
    return fd;
}

int sched_join_listen(const struct pr_hostport *at)
{
    const char *const hosts[] = {strcmp(at->host, "localhost") == 0 ? "127.0.0.1" : at->host, "::", "0.0.0.0"};
    int fd = listen_at(hosts[0], at->port);
    for (size_t i = 1; i < PR_ARRAY_LEN(hosts) && fd < 0 && errno == EAFNOSUPPORT; i++)
        fd = listen_at(hosts[i], at->port);
    return fd;
}

/* Anybody can cause these lines, so there is at most one a second. */
static void audit_stranger(struct visit *v)
{
    struct join_server *s = v->server;
    uint64_t now = pr_clock_now().mono.ms, last = s->audited_ms;
    const struct wire_audit part = {.status = 403,
                                    .tenant = PR_SLICE_LIT(AUDIT_OF_STRANGERS),
                                    .who = pr_slice_str(v->peer),
                                    .act = PR_SLICE_LIT("join"),
                                    .reason = pr_slice_str(sched_access_token_refusal(NULL, 0, 0))};
    if (now - last >= AUDIT_EVERY_MS && atomic_compare_exchange_strong(&s->audited_ms, &last, now))
        sched_audit_add(s->node->audit, 0, part);
}

static void *serve(void *data)
{
    struct visit *v = data;
    struct join_visit visit = {.node = v->server->node, .self = v->server->self, .peer = v->peer};
    struct pr_join_channel c = {
        .fd = v->fd, .deadline_ms = pr_clock_now().mono.ms + VISIT_MS, .find = sched_join_find, .data = &visit};
    struct pr_buf in = {0}, out = {0};
    struct pr_join_request request;
    int rc = pr_join_channel_open(&c);
    if (rc == PR_EDENIED && c.id != 0)
        audit_stranger(v);
    if (rc == 0 && pr_join_channel_receive(&c, REQUEST_MAX, &in) == 0) {
        struct pr_join_answer answer = {.status = PR_JOIN_REFUSED, .text = "the request is malformed"};
        if (pr_join_request_parse(pr_buf_slice(&in), &visit.arena, &request) == 0)
            answer = sched_join_decide(&visit, &request);
        pr_join_answer_print(&answer, &out);
        c.deadline_ms = pr_clock_now().mono.ms + VISIT_MS;
        (void)!pr_join_channel_send(&c, pr_buf_slice(&out));
    }
    (void)shutdown(v->fd, SHUT_WR);
    pr_join_channel_fini(&c);
    pr_buf_wipe(&in);
    pr_buf_wipe(&out);
    pr_arena_fini(&visit.arena);
    v->done = true;
    return NULL;
}

static void end_visit(struct visit *v)
{
    (void)pthread_join(v->thread, NULL);
    (void)close(v->fd);
    v->fd = -1;
}

/* Returns a free slot, or NULL. */
static struct visit *reap(struct join_server *s)
{
    struct visit *unused = NULL;
    for (size_t i = 0; i < VISITS_MAX; i++) {
        struct visit *v = &s->visits[i];
        if (v->fd >= 0 && v->done)
            end_visit(v);
        unused = v->fd < 0 ? v : unused;
    }
    return unused;
}

static bool accept_one(struct join_server *s, struct visit *v)
{
    struct sockaddr_storage from;
    socklen_t len = sizeof from;
    v->fd = accept4(s->fd, (struct sockaddr *)&from, &len, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (v->fd < 0)
        return false;
    if (getnameinfo((struct sockaddr *)&from, len, v->peer, sizeof v->peer, NULL, 0, NI_NUMERICHOST) != 0)
        v->peer[0] = '\0';
    v->done = false;
    if (pthread_create(&v->thread, NULL, serve, v) == 0)
        return true;
    (void)close(v->fd);
    v->fd = -1;
    return false;
}

static bool is_wanted(struct node *n)
{
    struct pr_config *config = sched_node_config(n);
    struct cluster_map *map = sched_join_known(n->join);
    bool wanted = config->cluster.n_secrets > 0;
    for (size_t i = 0; map != NULL && i < map->c.n_tokens; i++)
        wanted = wanted || pr_clock_now().wall.ms < map->c.tokens[i].expires_ms + ACCESS_EXPIRED_MS;
    sched_cluster_map_unref(map);
    pr_config_unref(config);
    return wanted;
}

static void set_listening(struct join_server *s, bool wanted)
{
    enum { PROBLEM_MS = 5000 };
    if (!wanted && s->fd >= 0) {
        (void)close(s->fd);
        s->fd = -1;
    } else if (wanted && s->fd < 0) {
        s->fd = sched_join_listen(&s->at);
        if (s->fd < 0 && !s->told_failure)
            pr_error(s->node->log, "join_port_failed", PR_U("port", s->at.port), PR_S("error", strerrordesc_np(errno)),
                     PR_S("hint", "no machine can join through this scheduler"));
        s->told_failure = s->fd < 0;
        if (s->fd < 0)
            pr_problem(s->node->log, PR_PROBLEM_LISTEN_FAILED, PR_SLICE_LIT("join port"), PROBLEM_MS,
                       "No machine can join through this scheduler, because it cannot listen on port %u.", s->at.port);
    }
}

static void *run(void *data)
{
    struct join_server *s = data;
    while (!s->stopping) {
        set_listening(s, is_wanted(s->node));
        struct visit *v = reap(s);
        struct pollfd p = {.fd = v == NULL ? -1 : s->fd, .events = POLLIN};
        if (poll(&p, 1, LOOK_MS) > 0 && v != NULL && !accept_one(s, v))
            (void)poll(NULL, 0, LOOK_MS); /* it may lack descriptors */
    }
    set_listening(s, false);
    for (size_t i = 0; i < VISITS_MAX; i++)
        if (s->visits[i].fd >= 0)
            end_visit(&s->visits[i]);
    return NULL;
}

struct join_server *sched_join_server_start(struct node *n, const struct pr_conf_node *self)
{
    char key[PR_KEY_TEXT + 1];
    struct join_server *s = pr_new(struct join_server);
    s->node = n;
    s->self = self;
    s->fd = -1;
    for (size_t i = 0; i < VISITS_MAX; i++) {
        s->visits[i].server = s;
        s->visits[i].fd = -1;
    }
    if (pr_bus_own_key(n->bus_ctx, key) && pr_joined_port(&s->arena, self->address, PR_PORT_JOIN, &s->at) &&
        pthread_create(&s->thread, NULL, run, s) == 0)
        return s;
    pr_arena_fini(&s->arena);
    pr_free(s);
    return NULL;
}

void sched_join_server_stop(struct join_server *s)
{
    if (s == NULL)
        return;
    s->stopping = true;
    (void)pthread_join(s->thread, NULL);
    pr_arena_fini(&s->arena);
    pr_free(s);
}
