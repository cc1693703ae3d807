/* Lanes between schedulers: both channels, changing lists, limits, and frames with false headers. */
#include "loop.h"
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/net/bus/peers.h"
#include "secure.h"

enum { NODES = 3, CLUSTER = 77 };

struct node {
    struct nodes *all;
    struct pr_bus_ctx *ctx;
    struct pr_peers *peers;
    struct pr_bus *bulk_router;
    struct pr_key_pair keys;
    char name[8], address[128], bulk[128];
    uint64_t id;
    unsigned n[PR_PEER_CHANNEL_NR];
    uint64_t bytes, last_from;
    uint32_t last_shard;
    uint32_t last_generations;
    struct pr_buf last;
    unsigned next; /* of numbered frames */
    bool disorder;
    unsigned others, notices;
};

struct nodes {
    struct test_loop loop;
    char dir[32];
    struct node node[NODES];
    bool secured;
};

static void on_frame(void *data, struct pr_peer_frame *f)
{
    struct node *n = data;
    unsigned number;
    n->n[f->channel]++;
    n->bytes += f->bytes.len;
    n->last_from = f->from;
    n->last_generations = f->from_generation * 100 + f->to_generation;
    n->last_shard = f->shard;
    if (f->bytes.len == sizeof number) {
        memcpy(&number, f->bytes.ptr, sizeof number);
        n->disorder = n->disorder || number != n->next++;
    }
    pr_buf_clear(&n->last);
    pr_buf_add(&n->last, pr_slice_head(f->bytes, 64));
    pr_peer_frame_free(f);
}

static void on_bulk(void *data, struct pr_bus *bus, struct pr_bus_msg *m)
{
    struct node *n = data;
    (void)bus;
    if (pr_peers_take(n->peers, m))
        return;
    n->others++;
    pr_bus_msg_free(m);
}

static void on_notice(void *data, const char *text)
{
    struct node *n = data;
    assert_non_null(text);
    n->notices++;
}

static struct pr_security *node_security(const struct nodes *all, const struct node *n)
{
    struct pr_security *s = security_of(&n->keys);
    pr_security_endpoint(s, n->address, n->keys.public_key, ROLES_PEERS);
    pr_security_endpoint(s, n->bulk, n->keys.public_key, ROLES_LANES | ROLES_PEERS);
    for (size_t i = 0; i < NODES; i++)
        allow(s, &all->node[i].keys);
    return s;
}

static bool try_peers(struct node *n, uv_loop_t *loop)
{
    const struct pr_peers_options o = {
        .ctx = n->ctx, .address = n->address, .feature_level = (uint32_t)n->id + 10, .on_frame = on_frame, .on_notice = on_notice, .data = n};
    char *text = NULL;
    int rc = pr_peers_new(loop, &o, &n->peers, &text);
    pr_free(text);
    return rc == 0;
}

static bool try_bulk(struct node *n, uv_loop_t *loop)
{
    char *text = NULL;
    int rc = pr_bus_bind(n->ctx, loop, n->bulk, on_bulk, n, &n->bulk_router, &text);
    pr_free(text);
    return rc == 0;
}

/* ZeroMQ closes former sockets in a thread of its own, a little later. */
static void open_node(struct nodes *all, struct node *n)
{
    RUN_UNTIL(&all->loop, try_peers(n, &all->loop.uv));
    RUN_UNTIL(&all->loop, try_bulk(n, &all->loop.uv));
}

static struct pr_peer peer_of(const struct nodes *all, const struct node *n)
{
    return (struct pr_peer){.id = n->id,
                            .name = n->name,
                            .address = n->address,
                            .bulk_address = n->bulk,
                            .key = all->secured ? n->keys.public_key : n->id == 1 ? NULL : ""};
}

/* All the others. */
static void set_list(struct nodes *all, struct node *n)
{
    struct pr_peer list[NODES];
    size_t count = 0;
    for (size_t i = 0; i < NODES; i++)
        if (&all->node[i] != n)
            list[count++] = peer_of(all, &all->node[i]);
    pr_peers_set(n->peers, CLUSTER, n->id, list, count);
}

static void start(struct nodes *all, bool secured)
{
    *all = (struct nodes){.dir = "/tmp/pr-peers-XXXXXX", .secured = secured};
    assert_non_null(mkdtemp(all->dir));
    loop_start(&all->loop);
    for (size_t i = 0; i < NODES; i++) {
        struct node *n = &all->node[i];
        n->all = all;
        n->id = i + 1;
        (void)snprintf(n->name, sizeof n->name, "q%zu", i + 1);
        (void)snprintf(n->address, sizeof n->address, "ipc://%s/peer%zu", all->dir, i);
        (void)snprintf(n->bulk, sizeof n->bulk, "ipc://%s/bulk%zu", all->dir, i);
        n->keys = make_keys(PR_ROLE_SCHEDULER, n->name);
    }
    for (size_t i = 0; i < NODES; i++) {
        all->node[i].ctx = pr_bus_ctx_new(1);
        if (secured)
            assert_int_equal(pr_bus_ctx_secure(all->node[i].ctx, node_security(all, &all->node[i])), 0);
        open_node(all, &all->node[i]);
        set_list(all, &all->node[i]);
    }
}

static void on_closed(void *data)
{
    *(bool *)data = true;
}

static void close_node(struct nodes *all, struct node *n)
{
    bool peers_closed = false, bulk_closed = false;
    pr_peers_close(n->peers, on_closed, &peers_closed);
    pr_bus_close(n->bulk_router, on_closed, &bulk_closed);
    RUN_UNTIL(&all->loop, peers_closed && bulk_closed);
    n->peers = NULL;
}

static void end(struct nodes *all)
{
    for (size_t i = 0; i < NODES; i++)
        if (all->node[i].peers != NULL)
            close_node(all, &all->node[i]);
    loop_end(&all->loop);
    for (size_t i = 0; i < NODES; i++) {
        struct node *n = &all->node[i];
        pr_bus_ctx_free(n->ctx);
        pr_buf_fini(&n->last);
        (void)remove(n->address + 6);
        (void)remove(n->bulk + 6);
    }
    (void)remove(all->dir);
}

static void send_text(struct node *from, const struct node *to, enum pr_peer_channel channel, const char *text)
{
    pr_peers_send(from->peers, to->id, channel, 5, pr_slice_str(text));
}

/* For retries. A send wakes the loop, which without the pause would flood ZeroMQ's thread. */
static void send_paced(struct node *from, const struct node *to, enum pr_peer_channel channel, const char *text)
{
    uv_sleep(5);
    send_text(from, to, channel, text);
}

static struct pr_peers_counts counts_of(struct node *n)
{
    struct pr_peers_counts c;
    pr_peers_count(n->peers, &c);
    return c;
}

/* Frames are dropped until the lane is connected. Exactly one arrives, so that no late one disturbs what follows. */
static void deliver_one(struct node *from, const struct node *to, enum pr_peer_channel channel, const char *text)
{
    uint64_t sent = counts_of(from).sent;
    unsigned before = to->n[channel];
    RUN_UNTIL(&from->all->loop, counts_of(from).sent > sent || (send_paced(from, to, channel, text), false));
    RUN_UNTIL(&from->all->loop, to->n[channel] > before);
    assert_int_equal(counts_of(from).sent, sent + 1);
}

static void test_each_to_each(void **state)
{
    const bool secured = *(const bool *)*state;
    struct nodes all;
    start(&all, secured);
    for (size_t i = 0; i < NODES; i++)
        for (size_t j = 0; j < NODES; j++) {
            struct node *from = &all.node[i], *to = &all.node[j];
            for (unsigned c = 0; i != j && c < PR_PEER_CHANNEL_NR; c++) {
                deliver_one(from, to, (enum pr_peer_channel)c, "frame");
                assert_int_equal(to->last_from, from->id);
                assert_int_equal(to->last_shard, 5);
                assert_true(pr_slice_eq_str(pr_buf_slice(&to->last), "frame"));
            }
        }
    for (size_t i = 0; i < NODES; i++)
        RUN_UNTIL(&all.loop, counts_of(&all.node[i]).queued_bytes == 0);
    pr_peers_send_as(all.node[0].peers, 7, (uint64_t)9 << 32 | all.node[1].id, PR_PEER_RAFT, 5, PR_SLICE_LIT("between replicas"));
    RUN_UNTIL(&all.loop, all.node[1].last_generations == 709);
    assert_int_equal(all.node[1].last_from, all.node[0].id);
    struct pr_buf text = {0};
    pr_buf_str(&text, "for both");
    struct pr_shared *shared = pr_shared_of_buf(&text);
    for (size_t i = 1; i < NODES; i++) {
        pr_peers_share(all.node[0].peers, 0, all.node[i].id, 5, shared);
        RUN_UNTIL(&all.loop, pr_slice_eq(pr_buf_slice(&all.node[i].last), shared->bytes));
    }
    RUN_UNTIL(&all.loop, atomic_load(&shared->refs) == 1);
    pr_shared_unref(shared);
    /* Each has told the others what it can do. */
    for (size_t i = 0; i < NODES; i++)
        for (size_t j = 0; j < NODES; j++)
            assert_int_equal(pr_peers_level(all.node[i].peers, all.node[j].id), i == j ? 0 : all.node[j].id + 10);
    end(&all);
}

static void test_refused_peer(void **state)
{
    struct nodes all;
    start(&all, *(const bool *)*state);
    struct node *a = &all.node[0], *b = &all.node[1];
    struct pr_peer peer = peer_of(&all, b);
    peer.refused = true;
    pr_peers_set(a->peers, CLUSTER, a->id, &peer, 1);
    pr_peers_send(a->peers, b->id, PR_PEER_RAFT, 0, PR_SLICE_LIT("not sent"));
    assert_int_equal(counts_of(a).dropped[PR_PEER_DROP_VERSION], 1);
    unsigned before = a->n[PR_PEER_RAFT];
    RUN_UNTIL(&all.loop, (pr_peers_send(b->peers, a->id, PR_PEER_RAFT, 0, PR_SLICE_LIT("not accepted")),
                          counts_of(a).dropped[PR_PEER_DROP_VERSION] > 1));
    assert_int_equal(a->n[PR_PEER_RAFT], before);
    set_list(&all, a);
    pr_peers_send(b->peers, a->id, PR_PEER_RAFT, 0, PR_SLICE_LIT("upgraded"));
    RUN_UNTIL(&all.loop, pr_slice_eq_str(pr_buf_slice(&a->last), "upgraded"));
    end(&all);
}

static void test_order_and_size(void **state)
{
    const bool secured = *(const bool *)*state;
    enum { MANY = 2000, BIG = 36 * 1024 * 1024 };
    struct nodes all;
    start(&all, secured);
    struct node *a = &all.node[0], *b = &all.node[1];
    deliver_one(a, b, PR_PEER_RAFT, "connected?");
    RUN_UNTIL(&all.loop, counts_of(a).queued_bytes == 0);
    unsigned before = b->n[PR_PEER_RAFT];
    for (unsigned i = 0; i < MANY; i++)
        pr_peers_send(a->peers, b->id, PR_PEER_RAFT, 0, pr_slice(&i, sizeof i));
    RUN_UNTIL(&all.loop, b->n[PR_PEER_RAFT] >= before + MANY && b->next == MANY);
    assert_false(b->disorder);
    struct pr_buf big = {0};
    memset(pr_buf_reserve(&big, BIG), 'y', BIG);
    big.len = BIG;
    uint64_t had = b->bytes;
    pr_peers_send(a->peers, b->id, PR_PEER_RAFT, 0, pr_buf_slice(&big));
    RUN_UNTIL(&all.loop, b->bytes == had + BIG);
    /* Above the limit nothing is sent. */
    pr_peers_send(a->peers, b->id, PR_PEER_BULK, 0, pr_buf_slice(&big));
    pr_peers_send(a->peers, b->id, PR_PEER_RAFT, 0, (struct pr_slice){NULL, 0});
    assert_int_equal(counts_of(a).dropped[PR_PEER_DROP_MALFORMED], 2);
    pr_buf_fini(&big);
    RUN_UNTIL(&all.loop, counts_of(a).queued_bytes == 0);
    end(&all);
}

/* A frame whose release holds up ZeroMQ's thread. */
struct plug {
    struct pr_shared shared;
    pthread_t test;
    atomic_bool released, holds, pulled;
};

static void release_plug(struct pr_shared *shared)
{
    struct plug *p = pr_container_of(shared, struct plug, shared);
    p->holds = !pthread_equal(p->test, pthread_self());
    p->released = true;
    while (p->holds && !p->pulled)
        (void)usleep(1000);
    p->holds = false;
}

static void stop_zeromq(struct nodes *all, struct node *from, const struct node *to, struct plug *p)
{
    while (!p->holds) {
        p->released = false;
        pr_shared_init(&p->shared, PR_SLICE_LIT("plug"), release_plug);
        pr_peers_share(from->peers, 0, to->id, 0, &p->shared);
        pr_shared_unref(&p->shared);
        RUN_UNTIL(&all->loop, p->released);
    }
}

static void test_absent_and_full(void **state)
{
    const bool secured = *(const bool *)*state;
    struct nodes all;
    start(&all, secured);
    struct node *a = &all.node[0], *b = &all.node[1];
    close_node(&all, b);
    /* Nobody is there: nothing is kept. */
    RUN_UNTIL(&all.loop, (send_paced(a, b, PR_PEER_RAFT, "gone"), counts_of(a).dropped[PR_PEER_DROP_NOT_CONNECTED] > 0));
    RUN_UNTIL(&all.loop, counts_of(a).queued_bytes == 0);
    pr_peers_send(a->peers, 99, PR_PEER_RAFT, 0, PR_SLICE_LIT("to nobody"));
    assert_int_equal(counts_of(a).dropped[PR_PEER_DROP_UNKNOWN], 1);
    /* The account is full before ZeroMQ has had its turn. */
    struct plug plug = {.test = pthread_self()};
    deliver_one(a, &all.node[2], PR_PEER_RAFT, "connected");
    stop_zeromq(&all, a, &all.node[2], &plug);
    struct pr_buf block = {0};
    size_t size = 9 << 20;
    memset(pr_buf_reserve(&block, size), 'z', size);
    block.len = size;
    for (unsigned i = 0; i < 10; i++)
        pr_peers_send(a->peers, all.node[2].id, PR_PEER_RAFT, 0, pr_buf_slice(&block));
    assert_int_equal(counts_of(a).dropped[PR_PEER_DROP_FULL], 3);
    assert_true(counts_of(a).queued_bytes <= 64u << 20);
    plug.pulled = true;
    RUN_UNTIL(&all.loop, !plug.holds && counts_of(a).queued_bytes == 0);
    pr_buf_fini(&block);
    /* It is back, with what it had before. */
    open_node(&all, b);
    set_list(&all, b);
    unsigned before = b->n[PR_PEER_RAFT];
    RUN_UNTIL(&all.loop, (send_paced(a, b, PR_PEER_RAFT, "back"), b->n[PR_PEER_RAFT] > before));
    end(&all);
}

static void test_list_changes(void **state)
{
    const bool secured = *(const bool *)*state;
    struct nodes all;
    start(&all, secured);
    struct node *a = &all.node[0], *b = &all.node[1], *c = &all.node[2];
    deliver_one(a, b, PR_PEER_RAFT, "1");
    /* b leaves the list of a: neither to it nor from it. */
    struct pr_peer list[2] = {peer_of(&all, c)};
    pr_peers_set(a->peers, CLUSTER, a->id, list, 1);
    uint64_t unknown = counts_of(a).dropped[PR_PEER_DROP_UNKNOWN];
    send_text(a, b, PR_PEER_RAFT, "2");
    assert_int_equal(counts_of(a).dropped[PR_PEER_DROP_UNKNOWN], unknown + 1);
    RUN_UNTIL(&all.loop, (send_paced(b, a, PR_PEER_RAFT, "3"), counts_of(a).dropped[PR_PEER_DROP_UNKNOWN] > unknown + 1));
    assert_int_equal(a->n[PR_PEER_RAFT], 0);
    /* It comes back under a new id, at another address. */
    close_node(&all, b);
    b->id = 9;
    (void)remove(b->address + 6);
    (void)snprintf(b->address, sizeof b->address, "ipc://%s/moved", all.dir);
    if (secured)
        assert_int_equal(pr_bus_ctx_secure(b->ctx, node_security(&all, b)), 0);
    open_node(&all, b);
    set_list(&all, b);
    list[1] = peer_of(&all, b);
    pr_peers_set(a->peers, CLUSTER, a->id, list, 2);
    unsigned before = b->n[PR_PEER_RAFT];
    RUN_UNTIL(&all.loop, (send_paced(a, b, PR_PEER_RAFT, "4"), b->n[PR_PEER_RAFT] > before));
    RUN_UNTIL(&all.loop, (send_paced(b, a, PR_PEER_RAFT, "5"), a->last_from == 9));
    /* A lane that cannot be opened is told of. */
    list[1].address = "tcp://bad address:1";
    pr_peers_set(a->peers, CLUSTER, a->id, list, 2);
    assert_int_equal(a->notices, 1);
    end(&all);
}

static void test_other_cluster(void **state)
{
    const bool secured = *(const bool *)*state;
    struct nodes all;
    start(&all, secured);
    struct node *a = &all.node[0], *b = &all.node[1];
    struct pr_peer list[2] = {peer_of(&all, a), peer_of(&all, &all.node[2])};
    pr_peers_set(b->peers, CLUSTER + 1, b->id, list, 2);
    RUN_UNTIL(&all.loop, (send_paced(a, b, PR_PEER_RAFT, "x"), counts_of(b).dropped[PR_PEER_DROP_CLUSTER] > 0));
    RUN_UNTIL(&all.loop, (send_paced(a, b, PR_PEER_BULK, "x"), counts_of(b).dropped[PR_PEER_DROP_CLUSTER] > 1));
    RUN_UNTIL(&all.loop, (send_paced(b, a, PR_PEER_RAFT, "x"), counts_of(a).dropped[PR_PEER_DROP_CLUSTER] > 0));
    /* Not yet somebody: says nothing. */
    pr_peers_set(b->peers, CLUSTER, 0, list, 2);
    uint64_t sent = counts_of(b).sent;
    send_text(b, a, PR_PEER_RAFT, "x");
    assert_int_equal(counts_of(b).sent, sent);
    assert_int_equal(a->n[PR_PEER_RAFT] + b->n[PR_PEER_RAFT], 0);
    end(&all);
}

/* b has its own key, but claims to be c. */
static void test_spoofed(void **state)
{
    (void)state;
    struct nodes all;
    uint64_t refused[PR_BUS_REFUSED_NR];
    start(&all, true);
    struct node *a = &all.node[0], *b = &all.node[1], *c = &all.node[2];
    struct pr_peer list[1] = {peer_of(&all, a)};
    pr_peers_set(b->peers, CLUSTER, c->id, list, 1);
    for (unsigned channel = 0; channel < PR_PEER_CHANNEL_NR; channel++)
        RUN_UNTIL(&all.loop, (send_paced(b, a, (enum pr_peer_channel)channel, "i am c"),
                              counts_of(a).dropped[PR_PEER_DROP_SPOOFED] > channel * 5));
    RUN_UNTIL(&all.loop, (send_paced(c, a, PR_PEER_RAFT, "no, me"), a->n[PR_PEER_RAFT] > 0));
    assert_true(pr_slice_eq_str(pr_buf_slice(&a->last), "no, me"));
    pr_bus_ctx_refused(a->ctx, refused);
    assert_true(refused[PR_BUS_REFUSED_SPOOFED] > 0);
    assert_int_equal(refused[PR_BUS_REFUSED_SPOOFED], counts_of(a).dropped[PR_PEER_DROP_SPOOFED]);
    end(&all);
}

/* A message that is no peer's frame stays with the owner of the bulk socket; one that only looks like a frame does not. */
static void on_nothing(void *data, struct pr_bus *bus, struct pr_bus_msg *m)
{
    (void)data;
    (void)bus;
    pr_bus_msg_free(m);
}

static void test_bulk_socket_is_shared(void **state)
{
    (void)state;
    struct nodes all;
    struct pr_bus *lane = NULL;
    struct pr_buf payload = {0};
    char *text = NULL;
    bool closed = false;
    start(&all, false);
    struct node *a = &all.node[0];
    assert_int_equal(pr_bus_connect(a->ctx, &all.loop.uv, a->bulk, PR_SLICE_LIT("lane"), on_nothing, NULL, &lane, &text), 0);
    RUN_UNTIL(&all.loop, pr_bus_send(lane, (struct pr_slice){0}, PR_SLICE_LIT("\x0a\x02hi"), NULL) == 0);
    RUN_UNTIL(&all.loop, a->others == 1);
    static const char *const bad[] = {"\0P", "\0P\x01\x01", "\0P\x01\x01" "000000000000000000000000000000001",
                                      "\0P\x01\x00" "00000000000000000000000000000000"};
    static const size_t lengths[] = {2, 4, 37, 36};
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++) {
        pr_buf_str(&payload, "payload");
        assert_int_equal(pr_bus_send(lane, (struct pr_slice){0}, pr_slice(bad[i], lengths[i]), &payload), 0);
    }
    RUN_UNTIL(&all.loop, counts_of(a).dropped[PR_PEER_DROP_MALFORMED] == PR_ARRAY_LEN(bad));
    assert_int_equal(pr_bus_send(lane, (struct pr_slice){0}, pr_slice("\0P\x02", 3), NULL), 0);
    RUN_UNTIL(&all.loop, counts_of(a).dropped[PR_PEER_DROP_VERSION] == 1);
    assert_int_equal(a->others, 1);
    pr_bus_close(lane, on_closed, &closed);
    RUN_UNTIL(&all.loop, closed);
    end(&all);
}

/* --- other threads send --- */

enum { THREADS = 4, EACH = 500 };

static void *run_sender(void *arg)
{
    struct node *n = arg;
    for (unsigned i = 0; i < EACH; i++)
        send_text(n, &n->all->node[1], PR_PEER_RAFT, "from a thread");
    return NULL;
}

static void test_threads(void **state)
{
    const bool secured = *(const bool *)*state;
    struct nodes all;
    pthread_t threads[THREADS];
    start(&all, secured);
    struct node *a = &all.node[0], *b = &all.node[1];
    deliver_one(a, b, PR_PEER_RAFT, "x");
    RUN_UNTIL(&all.loop, counts_of(a).queued_bytes == 0);
    uint64_t sent = counts_of(a).sent;
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, run_sender, a), 0);
    RUN_UNTIL(&all.loop, counts_of(a).sent == sent + (uint64_t)THREADS * EACH);
    for (size_t i = 0; i < THREADS; i++)
        (void)pthread_join(threads[i], NULL);
    RUN_UNTIL(&all.loop, counts_of(b).received == counts_of(a).sent);
    end(&all);
}

int main(void)
{
    static const bool plain = false, curve = true;
#define BOTH(test)                                                                                                       \
    {.name = #test " plain", .test_func = test, .initial_state = (void *)(uintptr_t)&plain},                              \
    {                                                                                                                     \
        .name = #test " curve", .test_func = test, .initial_state = (void *)(uintptr_t)&curve                             \
    }
    const struct CMUnitTest tests[] = {
        BOTH(test_each_to_each),   BOTH(test_order_and_size), BOTH(test_absent_and_full),       BOTH(test_list_changes),
        BOTH(test_refused_peer),
        BOTH(test_other_cluster),  BOTH(test_threads),        cmocka_unit_test(test_spoofed),   cmocka_unit_test(test_bulk_socket_is_shared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
