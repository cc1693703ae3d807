/* A node's bus against wrong lanes: another protocol version, another role, another lane's name. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/unit/net/loop.h"
#include "tests/unit/net/secure.h"

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/wire/messages.h"
#include "common/wire/version.h"
#include "scheduler/bus/bus_server.h"
#include "scheduler/state/metrics.h"

enum { LANES = 8 };

struct bench {
    struct test_loop loop;
    char dir[32], control[64], bulk[64];
    struct pr_config *config;
    struct pr_bus_ctx *ctx, *lane_ctx;
    struct pr_metrics *metrics;
    struct bus_server *_Atomic server;
    struct pr_key_pair node, ingress, deliverer;
    unsigned greetings;
    const struct pr_bus *bulk_lane; /* greetings that come there count by themselves */
    unsigned bulk_greetings;
    bool bulk_unknown;
    uint32_t last_version, last_level;
    size_t last_leading; /* shards */
    size_t last_homes, last_further;
    unsigned not_leader;
    _Atomic unsigned told[WIRE_SHARDS_MAX]; /* of lanes */
};

enum { FURTHER = 200, ABSENT = 201 };

static int to_shard(void *data, uint32_t shard, struct sched_shard_post *item)
{
    struct bench *b = data;
    if (shard == ABSENT)
        return PR_ECLOSED;
    b->told[shard] += item->kind == SHARD_POST_LANE_UP;
    sched_shard_post_free(item);
    return 0;
}

static void on_greeting(void *data, struct pr_bus *bus, struct pr_bus_msg *msg)
{
    struct bench *b = data;
    struct pr_arena arena;
    struct wire_msg m;
    pr_arena_init(&arena);
    assert_int_equal(pr_wire_decode(pr_bus_msg_header(msg), pr_bus_msg_payload(msg), &arena, &m), 0);
    if (m.type == WIRE_HELLO_OK && bus == b->bulk_lane) {
        b->bulk_greetings++;
        b->bulk_unknown = m.hello_ok.unknown;
    } else if (m.type == WIRE_HELLO_OK) {
        b->greetings++;
        b->last_version = m.hello_ok.version;
        b->last_level = m.hello_ok.feature_level;
        b->last_leading = 0;
        for (size_t i = 0; i < m.hello_ok.n_shards; i++)
            b->last_leading += m.hello_ok.shards[i].leader;
        b->last_homes = m.hello_ok.n_shards;
        b->last_further = m.hello_ok.n_further;
    } else if (m.type == WIRE_ENQUEUE_ACK) {
        b->not_leader += m.enqueue_ack.shard == ABSENT && m.enqueue_ack.items[0].status == WIRE_ACK_NOT_LEADER;
    }
    pr_arena_fini(&arena);
    pr_bus_msg_free(msg);
}

static struct pr_security *security(struct bench *b, const struct pr_key_pair *own)
{
    struct pr_security *s = security_of(own);
    pr_security_endpoint(s, b->control, b->node.public_key, ROLES_LANES);
    pr_security_endpoint(s, b->bulk, b->node.public_key, ROLES_LANES | ROLES_PEERS);
    allow(s, &b->ingress);
    allow(s, &b->deliverer);
    return s;
}

/* secured: lanes have the key of a deliverer. */
static void start(struct bench *b, bool secured)
{
    struct pr_buf yaml = {0};
    *b = (struct bench){.dir = "/tmp/pr-bus-server-XXXXXX",
                        .node = make_keys(PR_ROLE_SCHEDULER, "q1"),
                        .ingress = make_keys(PR_ROLE_INGRESS, "edge-1"),
                        .deliverer = make_keys(PR_ROLE_DELIVERER, "out-1")};
    assert_non_null(mkdtemp(b->dir));
    (void)snprintf(b->control, sizeof b->control, "ipc://%s/c", b->dir);
    (void)snprintf(b->bulk, sizeof b->bulk, "ipc://%s/b", b->dir);
    pr_buf_printf(&yaml, "hostname: mx.test.example\nbus: {address: \"%s\", bulk_address: \"%s\"}\n", b->control, b->bulk);
    assert_int_equal(pr_config_parse(pr_buf_slice(&yaml), "test", &b->config, NULL), 0);
    pr_buf_fini(&yaml);
    b->ctx = pr_bus_ctx_new(1);
    b->lane_ctx = pr_bus_ctx_new(1);
    if (secured) {
        assert_int_equal(pr_bus_ctx_secure(b->ctx, security(b, &b->node)), 0);
        assert_int_equal(pr_bus_ctx_secure(b->lane_ctx, security(b, &b->deliverer)), 0);
    }
    b->metrics = sched_sm_metrics_new();
    const struct bus_server_options o = {.ctx = b->ctx,
                                         .config = b->config,
                                         .metrics = b->metrics,
                                         .node_id = PR_SLICE_LIT("q1"),
                                         .boot_id = 5,
                                         .to_shard = to_shard,
                                         .data = b};
    assert_int_equal(sched_bus_server_start(&o, &b->server), 0);
    loop_start(&b->loop);
}

static void end(struct bench *b)
{
    loop_end(&b->loop);
    sched_bus_server_stop(b->server);
    sched_bus_server_join(b->server);
    pr_bus_ctx_free(b->lane_ctx);
    pr_bus_ctx_free(b->ctx);
    pr_metrics_free(b->metrics);
    pr_config_unref(b->config);
    (void)unlink(b->control + 6);
    (void)unlink(b->bulk + 6);
    assert_int_equal(rmdir(b->dir), 0);
}

static struct pr_bus *connect_to(struct bench *b, const char *address, const char *identity)
{
    struct pr_bus *lane = NULL;
    char *text = NULL;
    if (pr_bus_connect(b->lane_ctx, &b->loop.uv, address, pr_slice_str(identity), on_greeting, b, &lane, &text) != 0)
        fail_msg("%s", text);
    return lane;
}

static struct pr_bus *connect_lane(struct bench *b, const char *identity)
{
    return connect_to(b, b->control, identity);
}

static void on_closed(void *data)
{
    *(bool *)data = true;
}

static void close_lane(struct bench *b, struct pr_bus *lane)
{
    bool closed = false;
    pr_bus_close(lane, on_closed, &closed);
    RUN_UNTIL(&b->loop, closed);
}

static bool say(struct pr_bus *lane, const struct wire_msg *m)
{
    struct pr_buf header = {0};
    pr_wire_encode(m, &header, NULL);
    int rc = pr_bus_send(lane, (struct pr_slice){0}, pr_buf_slice(&header), NULL);
    pr_buf_fini(&header);
    return rc == 0;
}

static struct wire_msg hello(enum wire_role role, const char *node, uint32_t version)
{
    return (struct wire_msg){
        .type = WIRE_HELLO, .hello = {.role = role, .node_id = pr_slice_str(node), .boot_id = 9, .version = version}};
}

static size_t lanes(struct bench *b)
{
    struct bus_lane_view views[LANES];
    return sched_bus_server_lanes(b->server, views, LANES);
}

static int64_t dropped(struct bench *b, enum sm_drop why)
{
    return pr_metric_get(b->metrics, SM_BUS_DROPPED, why, 0, 0);
}

static uint64_t refused(struct bench *b, enum pr_bus_refused why)
{
    uint64_t counts[PR_BUS_REFUSED_NR];
    pr_bus_ctx_refused(b->ctx, counts);
    return counts[why];
}

static void test_versions(void **state)
{
    (void)state;
    struct bench b;
    start(&b, false);
    struct pr_bus *lane = connect_lane(&b, "lane");
    struct wire_msg m = hello(WIRE_ROLE_INGRESS, "edge", WIRE_VERSION + 1);
    RUN_UNTIL(&b.loop, say(lane, &m));
    /* The peer gets our version and feature level, but does not become a lane. */
    RUN_UNTIL(&b.loop, b.greetings > 0);
    assert_int_equal(b.last_version, WIRE_VERSION);
    assert_int_equal(b.last_level, WIRE_FEATURE_LEVEL);
    assert_int_equal(dropped(&b, SM_DROP_VERSION), 1);
    assert_int_equal(lanes(&b), 0);
    m = hello(WIRE_ROLE_INGRESS, "edge", WIRE_VERSION);
    assert_true(say(lane, &m));
    RUN_UNTIL(&b.loop, lanes(&b) == 1);
    assert_int_equal(dropped(&b, SM_DROP_VERSION), 1);
    close_lane(&b, lane);
    end(&b);
}

/* What comes on a bulk socket before its HELLO is dropped, and its sender is told so. */
static void test_unknown_bulk(void **state)
{
    (void)state;
    struct bench b;
    start(&b, false);
    struct pr_bus *lane = connect_lane(&b, "lane"), *bulk = connect_to(&b, b.bulk, "lane:bulk");
    struct wire_msg m = hello(WIRE_ROLE_INGRESS, "edge", WIRE_VERSION);
    const struct wire_msg request = {.type = WIRE_BODY_GET, .body_get = {.msg_id = 1, .body_id = 1}};
    b.bulk_lane = bulk;
    RUN_UNTIL(&b.loop, say(lane, &m));
    RUN_UNTIL(&b.loop, lanes(&b) == 1);
    RUN_UNTIL(&b.loop, say(bulk, &request));
    RUN_UNTIL(&b.loop, b.bulk_greetings == 1);
    assert_true(b.bulk_unknown);
    m.hello.bulk = true;
    assert_true(say(bulk, &m));
    RUN_UNTIL(&b.loop, b.bulk_greetings == 2);
    assert_false(b.bulk_unknown);
    close_lane(&b, bulk);
    close_lane(&b, lane);
    end(&b);
}

static void test_names_and_roles(void **state)
{
    (void)state;
    struct bench b;
    static const struct {
        enum wire_role role;
        const char *node;
        bool good;
    } rows[] = {
        {WIRE_ROLE_INGRESS, "out-1", false},
        {WIRE_ROLE_DELIVERER, "out-2", false},
        {WIRE_ROLE_DELIVERER, "out-11", false},
        {WIRE_ROLE_DELIVERER, "edge-1", false},
        {WIRE_ROLE_DELIVERER, "/out-1", false},
        {WIRE_ROLE_DELIVERER, "out-1", true},
        {WIRE_ROLE_DELIVERER, "out-1/machine/1", true},
    };
    start(&b, true);
    struct pr_bus *lane = connect_lane(&b, "lane");
    uint64_t spoofed = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct wire_msg m = hello(rows[i].role, rows[i].node, 0);
        unsigned before = b.greetings;
        RUN_UNTIL(&b.loop, say(lane, &m));
        RUN_UNTIL(&b.loop, rows[i].good ? b.greetings > before : refused(&b, PR_BUS_REFUSED_SPOOFED) == spoofed + 1);
        spoofed += !rows[i].good;
        assert_int_equal(lanes(&b), rows[i].good ? 1 : 0);
    }
    assert_int_equal(refused(&b, PR_BUS_REFUSED_SPOOFED), spoofed);
    close_lane(&b, lane);
    end(&b);
}

/* A peer can choose any routing id: if it takes that of another lane, it is still not treated as that lane. */
static void test_stolen_routing_id(void **state)
{
    (void)state;
    struct bench b;
    start(&b, true);
    struct pr_bus *lane = connect_lane(&b, "lane");
    struct wire_msg m = hello(WIRE_ROLE_DELIVERER, "out-1", 0);
    const struct wire_msg beat = {.type = WIRE_HEARTBEAT};
    RUN_UNTIL(&b.loop, say(lane, &m));
    RUN_UNTIL(&b.loop, lanes(&b) == 1);
    struct pr_bus_ctx *own = b.lane_ctx;
    b.lane_ctx = pr_bus_ctx_new(1);
    assert_int_equal(pr_bus_ctx_secure(b.lane_ctx, security(&b, &b.ingress)), 0);
    struct pr_bus *thief = connect_lane(&b, "lane");
    RUN_UNTIL(&b.loop, say(thief, &beat));
    RUN_UNTIL(&b.loop, refused(&b, PR_BUS_REFUSED_SPOOFED) == 1);
    close_lane(&b, lane);
    close_lane(&b, thief);
    pr_bus_ctx_free(own);
    end(&b);
}

static void post_shard(struct bench *b, enum bus_post_kind kind)
{
    struct bus_post *p = sched_bus_post_new(kind);
    p->shard = 1;
    p->state = (struct wire_shard_state){.term = 2, .leader = true};
    sched_bus_server_post(b->server, p);
}

/* A shard may lead before the node can serve it. An ingress that learned of it too early would send mail and wait for
 * an answer until its timeout: ten seconds after a restart under load. */
static void test_leads_when_open(void **state)
{
    (void)state;
    struct bench b;
    start(&b, false);
    struct pr_bus *lane = connect_lane(&b, "lane");
    const struct wire_msg m = hello(WIRE_ROLE_INGRESS, "edge", WIRE_VERSION);
    post_shard(&b, BUS_POST_SHARDS);
    post_shard(&b, BUS_POST_STATE);
    RUN_UNTIL(&b.loop, say(lane, &m));
    RUN_UNTIL(&b.loop, b.greetings > 0);
    assert_int_equal(b.last_leading, 0);
    post_shard(&b, BUS_POST_OPEN);
    RUN_UNTIL(&b.loop, b.last_leading == 1);
    close_lane(&b, lane);
    end(&b);
}

static void post_further(struct bench *b, enum bus_post_kind kind)
{
    struct bus_post *p = sched_bus_post_new(kind);
    p->shard = FURTHER;
    p->state = (struct wire_shard_state){.shard = FURTHER, .term = 2, .leader = true};
    sched_bus_server_post(b->server, p);
}

static struct pr_bus *lane_beside_further_shard(struct bench *b)
{
    start(b, false);
    struct pr_bus *lane = connect_lane(b, "lane");
    const struct wire_msg m = hello(WIRE_ROLE_INGRESS, "edge", WIRE_VERSION);
    post_shard(b, BUS_POST_SHARDS);
    post_further(b, BUS_POST_LEAD);
    post_further(b, BUS_POST_STATE);
    post_shard(b, BUS_POST_STATE);
    post_shard(b, BUS_POST_OPEN);
    RUN_UNTIL(&b->loop, say(lane, &m));
    RUN_UNTIL(&b->loop, b->last_leading == 1);
    assert_int_equal(b->last_homes, 1);
    assert_int_equal(b->told[0], 1);
    return lane;
}

static void test_replicas_come_and_go(void **state)
{
    (void)state;
    struct bench b;
    struct pr_bus *lane = lane_beside_further_shard(&b);
    assert_int_equal(b.last_further, 1);
    post_further(&b, BUS_POST_REPLICA_GONE);
    RUN_UNTIL(&b.loop, b.last_further == 0);
    post_further(&b, BUS_POST_REPLICA);
    RUN_UNTIL(&b.loop, b.told[FURTHER] == 2);
    struct wire_enqueue_item item = {.only_asks = true};
    assert_true(say(lane, &(struct wire_msg){.type = WIRE_ENQUEUE, .enqueue = {ABSENT, &item, 1}}));
    RUN_UNTIL(&b.loop, b.not_leader == 1);
    close_lane(&b, lane);
    end(&b);
}

static void test_old_lane_is_refused(void **state)
{
    (void)state;
    struct bench b;
    start(&b, false);
    struct pr_bus *lane = connect_lane(&b, "lane");
    struct wire_msg m = hello(WIRE_ROLE_DELIVERER, "out-1", WIRE_VERSION);
    m.hello.feature_level = WIRE_LEVEL_OLDEST - 1;
    RUN_UNTIL(&b.loop, say(lane, &m));
    assert_true(say(lane, &(struct wire_msg){.type = WIRE_HEARTBEAT})); /* its answer shows that HELLO was read */
    RUN_UNTIL(&b.loop, b.greetings > 0);
    assert_int_equal(lanes(&b), 0);
    m.hello.feature_level = WIRE_LEVEL_OLDEST;
    assert_true(say(lane, &m));
    RUN_UNTIL(&b.loop, lanes(&b) == 1);
    close_lane(&b, lane);
    end(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_versions),
        cmocka_unit_test(test_unknown_bulk),
        cmocka_unit_test(test_names_and_roles),
        cmocka_unit_test(test_stolen_routing_id),
        cmocka_unit_test(test_leads_when_open),
        cmocka_unit_test(test_replicas_come_and_go),
        cmocka_unit_test(test_old_lane_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
