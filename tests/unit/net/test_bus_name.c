/* Names of nodes: a name server that does not answer holds up nobody else, and a node is found where it is now. */
#include <netdb.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/net/bus/bus_internal.h"
#include "loop.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t answered = PTHREAD_COND_INITIALIZER;
static bool answers;
static const char *where = "127.0.0.1";

/* In place of libc's, also for libuv and libzmq: silent.test has no answer until the test allows it. */
int getaddrinfo(const char *restrict node, const char *restrict service, const struct addrinfo *restrict hints,
                struct addrinfo **restrict res)
{
    (void)service;
    struct {
        struct addrinfo info;
        struct sockaddr_in address;
    } *a = calloc(1, sizeof *a);
    pthread_mutex_lock(&lock);
    while (strcmp(node, "silent.test") == 0 && !answers)
        pthread_cond_wait(&answered, &lock);
    a->address.sin_family = AF_INET;
    (void)inet_pton(AF_INET, strchr(node, '.') != NULL && strstr(node, ".test") == NULL ? node : where, &a->address.sin_addr);
    pthread_mutex_unlock(&lock);
    a->info = (struct addrinfo){.ai_family = AF_INET, .ai_socktype = hints == NULL ? 0 : hints->ai_socktype,
                                .ai_addrlen = sizeof a->address, .ai_addr = (struct sockaddr *)&a->address};
    *res = &a->info;
    return 0;
}

void freeaddrinfo(struct addrinfo *a) { free(a); }

static void say(bool answer, const char *at)
{
    pthread_mutex_lock(&lock);
    answers = answer;
    where = at;
    pthread_cond_broadcast(&answered);
    pthread_mutex_unlock(&lock);
}

static void count(void *data, struct pr_bus *bus, struct pr_bus_msg *m)
{
    (void)bus;
    ++*(unsigned *)data;
    pr_bus_msg_free(m);
}

struct net {
    struct test_loop loop;
    struct pr_bus_ctx *ctx;
    struct pr_bus *router;
    unsigned heard;
    char port[8];
};

static bool bind_router(struct net *n, const char *host)
{
    char address[64], *text = NULL;
    (void)snprintf(address, sizeof address, "tcp://%s:%s", host, n->port);
    int rc = pr_bus_bind(n->ctx, &n->loop.uv, address, count, &n->heard, &n->router, &text);
    pr_free(text);
    return rc == 0;
}

static struct pr_bus *dealer(struct net *n, const char *host)
{
    char address[64], *text = NULL;
    struct pr_bus *b = NULL;
    (void)snprintf(address, sizeof address, "tcp://%s:%s", host, n->port);
    assert_int_equal(pr_bus_connect(n->ctx, &n->loop.uv, address, pr_slice_str(host), count, &n->heard, &b, &text), 0);
    return b;
}

static bool speak(struct pr_bus *b) { return pr_bus_send(b, (struct pr_slice){0}, PR_SLICE_LIT("h"), NULL) == 0; }

static void on_closed(void *data) { *(bool *)data = true; }

static void close_bus(struct net *n, struct pr_bus *b)
{
    bool closed = false;
    pr_bus_close(b, on_closed, &closed);
    RUN_UNTIL(&n->loop, closed);
}

static void begin(struct net *n)
{
    char endpoint[128];
    *n = (struct net){.port = "0"};
    loop_start(&n->loop);
    n->ctx = pr_bus_ctx_new(1);
    assert_true(bind_router(n, "127.0.0.1"));
    assert_true(pr_bus_endpoint(n->router, endpoint, sizeof endpoint));
    (void)snprintf(n->port, sizeof n->port, "%s", strrchr(endpoint, ':') + 1);
}

static void end(struct net *n)
{
    close_bus(n, n->router);
    loop_end(&n->loop);
    pr_bus_ctx_free(n->ctx);
}

static void test_silence_holds_up_nobody(void **state)
{
    struct net n;
    (void)state;
    begin(&n);
    say(false, "127.0.0.1");
    struct pr_bus *silent = dealer(&n, "silent.test"), *good = dealer(&n, "127.0.0.1"), *named = dealer(&n, "node.test");
    RUN_UNTIL(&n.loop, speak(good));
    RUN_UNTIL(&n.loop, speak(named));
    RUN_UNTIL(&n.loop, n.heard == 2);
    assert_false(speak(silent));
    say(true, "127.0.0.1");
    RUN_UNTIL(&n.loop, speak(silent));
    RUN_UNTIL(&n.loop, n.heard == 3);
    close_bus(&n, silent);
    close_bus(&n, good);
    close_bus(&n, named);
    end(&n);
}

/* It comes back with another address. */
static void test_node_moves(void **state)
{
    struct net n;
    (void)state;
    begin(&n);
    say(true, "127.0.0.1");
    struct pr_bus *b = dealer(&n, "node.test");
    RUN_UNTIL(&n.loop, speak(b));
    RUN_UNTIL(&n.loop, n.heard == 1);
    close_bus(&n, n.router);
    say(true, "127.0.0.2");
    RUN_UNTIL(&n.loop, bind_router(&n, "127.0.0.2"));
    RUN_UNTIL(&n.loop, speak(b) && n.heard > 1);
    close_bus(&n, b);
    end(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_silence_holds_up_nobody), cmocka_unit_test(test_node_moves)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
