/* The spool client against simulated scheduler nodes: batches, repeated messages with the same token, parts of a large
 * body, restarts of a node, another node that takes over. The second node runs only in tests that start it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/conf/load.h"
#include "common/link/link.h"
#include "common/sys/clock.h"
#include "common/link/customers_lane.h"
#include "ingress/shell/spool/shares.h"
#include "ingress/shell/spool/spool.h"
#include "ingress/shell/stages/kept.h"
#include "tests/unit/ingress/fake_node.h"
#include "tests/unit/pack/letters.h"

enum { MESSAGES_MAX = 200, DEADLINE_MS = 20000, NODES = 2 };

struct client {
    const char *tenant; /* NULL: default */
    struct pr_slice import_key;
    struct upload *upload;
    unsigned committed, spaces, losts;
    enum ing_spool_status status;
    char id[32];
};

struct bench {
    char dir[64], address[NODES][96], bulk[NODES][96];
    uv_loop_t loop;
    uv_timer_t tick;
    uv_prepare_t prepare;
    struct pr_bus_ctx *ctx;
    struct fake_node *node, *second; /* of all, the first and the second */
    struct budget budget;
    struct im_table *table;
    struct pr_config *config;
    struct spool *spool;
    enum ing_intake intake;
    bool spool_closed;
    unsigned node_sockets[NODES];
    struct client clients[MESSAGES_MAX];
};

static void on_space(void *owner)
{
    ((struct client *)owner)->spaces++;
}

static void on_lost(void *owner, enum ing_spool_status status)
{
    struct client *c = owner;
    c->losts++;
    c->status = status;
    ing_upload_abort(c->upload);
    c->upload = NULL;
}

static void on_committed(void *owner, enum ing_spool_status status, struct pr_slice id)
{
    struct client *c = owner;
    c->upload = NULL;
    c->committed++;
    c->status = status;
    memcpy(c->id, id.ptr, id.len);
}

static const struct spool_owner owner_ops = {.space = on_space, .lost = on_lost, .committed = on_committed};

static void on_intake(void *data, enum ing_intake intake)
{
    ((struct bench *)data)->intake = intake;
}

static void on_tick(uv_timer_t *t)
{
    struct bench *b = t->data;
    if (b->spool != NULL)
        ing_spool_tick(b->spool);
}

static void on_prepare(uv_prepare_t *p)
{
    struct bench *b = p->data;
    if (b->spool != NULL)
        ing_spool_flush(b->spool);
}

/* Turns the loop until cond holds; fails after the deadline. */
#define WAIT(b, cond)                                                      \
    do {                                                                   \
        uint64_t end = pr_clock_now().mono.ms + DEADLINE_MS;               \
        while (!(cond)) {                                                  \
            if (pr_clock_now().mono.ms > end)                              \
                fail_msg("waited in vain for: %s", #cond);                 \
            uv_run(&(b)->loop, UV_RUN_ONCE);                               \
        }                                                                  \
    } while (0)

static void on_node_socket_closed(void *data)
{
    --*(unsigned *)data;
}

static struct fake_node *node_at(struct bench *b, unsigned i)
{
    return i == 0 ? b->node : b->second;
}

static void start_node_at(struct bench *b, unsigned i, uint64_t boot_id)
{
    struct fake_node *f = node_at(b, i);
    f->boot_id = boot_id;
    assert_int_equal(fake_start(f, b->ctx, &b->loop, b->address[i], b->bulk[i]), 0);
    b->node_sockets[i] = 2;
}

static void stop_node_at(struct bench *b, unsigned i)
{
    pr_bus_close(node_at(b, i)->control, on_node_socket_closed, &b->node_sockets[i]);
    pr_bus_close(node_at(b, i)->bulk, on_node_socket_closed, &b->node_sockets[i]);
    WAIT(b, b->node_sockets[i] == 0);
}

static void start_node(struct bench *b, uint64_t boot_id)
{
    start_node_at(b, 0, boot_id);
}

static void stop_node(struct bench *b)
{
    stop_node_at(b, 0);
}

static int setup(void **state)
{
    struct bench *b = pr_new(struct bench);
    struct pr_conf_errors *errors = NULL;
    (void)snprintf(b->dir, sizeof b->dir, "/tmp/pr-spool-XXXXXX");
    assert_non_null(mkdtemp(b->dir));
    struct pr_conf_node nodes[NODES];
    char first[] = "first", second[] = "second";
    for (unsigned i = 0; i < NODES; i++) {
        (void)snprintf(b->address[i], sizeof b->address[i], "ipc://%s/c%u", b->dir, i);
        (void)snprintf(b->bulk[i], sizeof b->bulk[i], "ipc://%s/b%u", b->dir, i);
        nodes[i] = (struct pr_conf_node){.name = i == 0 ? first : second, .address = b->address[i], .bulk_address = b->bulk[i]};
    }
    uv_loop_init(&b->loop);
    uv_timer_init(&b->loop, &b->tick);
    uv_prepare_init(&b->loop, &b->prepare);
    b->tick.data = b->prepare.data = b;
    uv_timer_start(&b->tick, on_tick, 0, 20);
    uv_prepare_start(&b->prepare, on_prepare);
    assert_int_equal(pr_config_load(NULL, &b->config, &errors), 0);
    pr_conf_errors_free(errors);
    b->table = ing_im_table_new(b->config);
    b->ctx = pr_bus_ctx_new(1);
    pr_links_prepare(b->ctx);
    b->node = pr_new(struct fake_node);
    b->second = pr_new(struct fake_node);
    b->node->keep = b->second->keep = true;
    b->intake = ING_INTAKE_NO_LEADER;
    budget_set_limit(&b->budget, 64u << 20);
    struct spool_options o = {
        .ctx = b->ctx,
        .nodes = nodes,
        .n_nodes = NODES,
        .node_id = PR_SLICE_LIT("test.example/ingress"),
        .boot_id = 7,
        .budget = &b->budget,
        .metrics = ing_im_metrics(b->table),
        .owner = &owner_ops,
        .on_intake = on_intake,
        .data = b,
    };
    assert_int_equal(ing_spool_new(&b->loop, &o, &b->spool), 0);
    *state = b;
    return 0;
}

static void on_spool_closed(void *data)
{
    ((struct bench *)data)->spool_closed = true;
}

static int teardown(void **state)
{
    struct bench *b = *state;
    struct spool *sp = b->spool;
    b->spool = NULL;
    for (size_t i = 0; i < MESSAGES_MAX; i++)
        if (b->clients[i].upload != NULL)
            ing_upload_abort(b->clients[i].upload);
    assert_int_equal(budget_used(&b->budget), 0);
    struct pr_customers *customers = ing_spool_customers(sp); /* they outlive the spool */
    ing_spool_close(sp, on_spool_closed, b);
    WAIT(b, b->spool_closed);
    for (unsigned i = 0; i < NODES; i++)
        if (b->node_sockets[i] > 0)
            stop_node_at(b, i);
    uv_close((uv_handle_t *)&b->tick, NULL);
    uv_close((uv_handle_t *)&b->prepare, NULL);
    uv_run(&b->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&b->loop), 0);
    pr_bus_ctx_free(b->ctx);
    fake_forget(b->node);
    fake_forget(b->second);
    pr_free(b->node);
    pr_free(b->second);
    ing_im_table_free(b->table);
    pr_config_unref(b->config);
    for (unsigned i = 0; i < NODES; i++) {
        (void)unlink(b->address[i] + strlen("ipc://"));
        (void)unlink(b->bulk[i] + strlen("ipc://"));
    }
    assert_int_equal(rmdir(b->dir), 0);
    pr_free(b);
    pr_customers_free(customers);
    return 0;
}

static void commit(struct bench *b, size_t i, struct pr_buf *last)
{
    struct client *c = &b->clients[i];
    struct mail_rcpt rcpt = {.address = PR_SLICE_LIT("u@dest.example")};
    struct mail_group group = {.domain = PR_SLICE_LIT("dest.example"), .rcpts = &rcpt, .n_rcpts = 1};
    struct mail_envelope e = {.sender = PR_SLICE_LIT("a@b.example"),
                              .tenant = pr_slice_str(c->tenant != NULL ? c->tenant : "default"),
                              .class_ = MAIL_CLASS_NORMAL,
                              .pool = PR_SLICE_LIT("default"),
                              .protocol = PR_SLICE_LIT("ESMTP"),
                              .imported = {.key = c->import_key},
                              .size_bytes = last->len,
                              .groups = &group,
                              .n_groups = 1};
    ing_upload_commit(c->upload, &e, last);
}

static void submit(struct bench *b, size_t i)
{
    struct pr_buf body = {NULL, 0, 0};
    pr_buf_printf(&body, "message %zu\r\n", i);
    b->clients[i].upload = ing_upload_open(b->spool, &b->clients[i], 0);
    commit(b, i, &body);
}

static size_t answered(const struct bench *b)
{
    size_t n = 0;
    for (size_t i = 0; i < MESSAGES_MAX; i++)
        n += b->clients[i].committed;
    return n;
}

static void only_wake(uv_timer_t *t) { (void)t; }

static void a_dead_node_is_noticed_without_a_heartbeat(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    uv_timer_start(&b->tick, only_wake, 20, 20);
    stop_node(b);
    WAIT(b, b->intake == ING_INTAKE_NO_LEADER);
}

static void connects_and_batches(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    for (size_t i = 0; i < MESSAGES_MAX; i++)
        submit(b, i);
    WAIT(b, answered(b) == MESSAGES_MAX);
    /* One turn: one message per shard. */
    assert_true(b->node->n_frames <= FAKE_SHARDS);
    assert_int_equal(b->node->n_messages, MESSAGES_MAX);
    for (size_t i = 0; i < MESSAGES_MAX; i++) {
        assert_int_equal(b->clients[i].status, ING_SPOOL_OK);
        assert_int_equal(strlen(b->clients[i].id), WIRE_QUEUE_ID_LEN);
    }
}

/* A node with another protocol version gets nothing, whatever it answers; after its upgrade it does. */
static void another_version_gets_nothing(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    b->node->version = 99;
    start_node_at(b, 1, 2);
    for (uint32_t i = 0; i < FAKE_SHARDS; i++) {
        b->node->shards[i].term = 9;
        b->second->shards[i].term = 1;
    }
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    submit(b, 0);
    WAIT(b, answered(b) == 1);
    assert_int_equal(b->node->n_messages, 0);
    assert_int_equal(b->second->n_messages, 1);
    b->node->version = 0;
    stop_node_at(b, 1);
    for (size_t i = 1; i < MESSAGES_MAX && b->node->n_messages == 0; i++) {
        submit(b, i);
        WAIT(b, answered(b) == i + 1);
    }
    assert_true(b->node->n_messages > 0);
}

/* The window bounds what is on its way; the rest follows with the answers. */
static void keeps_the_window(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    for (uint32_t i = 0; i < FAKE_SHARDS; i++)
        b->node->shards[i].window_bytes = 64;
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    for (size_t i = 0; i < 100; i++)
        submit(b, i);
    WAIT(b, answered(b) == 100);
    /* 12 to 14 octets each: at most five in a window. */
    assert_true(b->node->n_frames >= 20);
}

static void repeats_the_token(enum wire_ack_status answer, void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    b->node->answer = answer;
    b->node->answers_left = 1;
    submit(b, 0);
    WAIT(b, answered(b) == 1);
    assert_int_equal(b->clients[0].status, ING_SPOOL_OK);
    assert_int_equal(b->node->n_messages, 1);
    /* UNKNOWN had stored it: the second hand-over came to the same shard with the same token. */
    assert_int_equal(b->node->messages[0].copies, answer == WIRE_ACK_UNKNOWN ? 2 : 1);
}

static void repeats_after_unknown(void **state)
{
    repeats_the_token(WIRE_ACK_UNKNOWN, state);
}

static void an_import_is_not_known_from_its_own_first_try(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    for (uint64_t hours_ago = 0; hours_ago < 2; hours_ago++) {
        b->node->answer = WIRE_ACK_UNKNOWN;
        b->node->answers_left = 1;
        b->node->next_id = (pr_clock_now().wall.ms - hours_ago * 3600 * 1000) << 22;
        b->clients[hours_ago].import_key = PR_SLICE_LIT("a key");
        submit(b, hours_ago);
        WAIT(b, answered(b) == hours_ago + 1);
        assert_int_equal(b->clients[hours_ago].status, hours_ago == 0 ? ING_SPOOL_OK : ING_SPOOL_KNOWN);
    }
}

static void repeats_after_not_leader(void **state)
{
    repeats_the_token(WIRE_ACK_NOT_LEADER, state);
}

static void refusals_reach_the_owner(void **state)
{
    static const struct {
        enum wire_ack_status answer;
        enum ing_spool_status status;
    } cases[] = {
        {WIRE_ACK_BUSY, ING_SPOOL_UNAVAILABLE}, {WIRE_ACK_FULL, ING_SPOOL_DISK_FULL}, {WIRE_ACK_INVALID, ING_SPOOL_INVALID}};
    struct bench *b = *state;
    start_node(b, 1);
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        WAIT(b, b->intake == ING_INTAKE_OPEN);
        b->node->answer = cases[i].answer;
        submit(b, i);
        WAIT(b, answered(b) == i + 1);
        assert_int_equal(b->clients[i].status, cases[i].status);
    }
    assert_int_equal(b->node->n_messages, 0);
}

static void one_tenant_is_refused(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    b->clients[0].tenant = b->clients[1].tenant = "trial";
    b->node->answer = WIRE_ACK_SLOW_DOWN;
    submit(b, 0);
    WAIT(b, answered(b) == 1);
    assert_true(b->clients[0].status == ING_SPOOL_OVER_SHARE && b->intake == ING_INTAKE_OPEN);
    assert_int_equal(ing_spool_refuses(b->spool, PR_SLICE_LIT("bank"), MAIL_CLASS_NORMAL), ING_SPOOL_OK);
    b->node->answers_left = 3;
    submit(b, 1);
    WAIT(b, answered(b) == 2);
    assert_int_equal(b->clients[1].status, ING_SPOOL_OK);
}

static void a_small_tenant_overtakes(void **state)
{
    enum { FLOOD = 50 };
    struct bench *b = *state;
    start_node(b, 1);
    for (uint32_t i = 0; i < FAKE_SHARDS; i++)
        b->node->shards[i].window_bytes = 64;
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    for (size_t i = 0; i < FLOOD; i++) {
        struct pr_buf body = {0};
        pr_buf_printf(&body, "%4000zu\r\n", i);
        b->clients[i].upload = ing_upload_open(b->spool, &b->clients[i], 0);
        commit(b, i, &body);
    }
    b->clients[FLOOD].tenant = "bank";
    submit(b, FLOOD);
    WAIT(b, answered(b) == FLOOD + 1);
    for (size_t i = FAKE_SHARDS; i <= FLOOD; i++)
        assert_true(b->node->messages[i].size_bytes > 4000);
}

static void another_shard_when_busy(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    b->node->answer = WIRE_ACK_BUSY;
    b->node->answers_left = 1;
    submit(b, 0);
    WAIT(b, answered(b) == 1);
    assert_int_equal(b->clients[0].status, ING_SPOOL_OK);
}

static void admission_is_heeded(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    b->node->shards[0].admission = 4;
    b->node->shards[1].admission = 4;
    WAIT(b, b->intake == ING_INTAKE_DISK_FULL);
    b->node->shards[0].admission = 3;
    WAIT(b, b->intake == ING_INTAKE_REFUSED);
    b->node->shards[0].admission = 0;
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    for (size_t i = 0; i < 20; i++)
        submit(b, i);
    WAIT(b, answered(b) == 20);
    for (size_t i = 0; i < 20; i++)
        assert_int_equal(b->node->messages[i].shard, 0);
    b->node->shards[0].leader = b->node->shards[1].leader = false;
    WAIT(b, b->intake == ING_INTAKE_NO_LEADER);
}

/* The node dies with hand-overs that it had stored, and comes back. */
static void restart_of_the_node(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    b->node->hold = true;
    for (size_t i = 0; i < 10; i++)
        submit(b, i);
    WAIT(b, b->node->n_messages == 10);
    stop_node(b);
    WAIT(b, b->intake == ING_INTAKE_NO_LEADER);
    assert_int_equal(answered(b), 0);
    b->node->hold = false;
    start_node(b, 2);
    WAIT(b, answered(b) == 10);
    assert_int_equal(b->node->n_messages, 10);
    for (size_t i = 0; i < 10; i++)
        assert_int_equal(b->node->messages[i].copies, 2);
}

static void abort_forgets(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    b->node->hold = true;
    submit(b, 0);
    WAIT(b, b->node->n_messages == 1);
    ing_upload_abort(b->clients[0].upload);
    b->clients[0].upload = NULL;
    b->node->hold = false;
    submit(b, 1);
    WAIT(b, b->clients[1].committed == 1);
    assert_int_equal(b->clients[0].committed, 0);
    assert_int_equal(budget_used(&b->budget), 0);
}

static void submit_shared(struct bench *b, size_t i, struct pr_buf *ret_want)
{
    struct pr_buf body = {0};
    while (body.len < 100000)
        pr_buf_printf(&body, "line %zu of message %zu\r\n", body.len, i);
    pr_buf_add(ret_want, pr_buf_slice(&body));
    b->clients[i].upload = ing_upload_open(b->spool, &b->clients[i], 0);
    commit(b, i, &body);
}

static void check_shared(const struct bench *b, size_t i, const struct pr_buf *want)
{
    assert_true(pr_slice_eq(pr_slice(b->node->messages[i].body, b->node->messages[i].body_len), pr_buf_slice(want)));
}

/* The bus sends the upload's own memory: it must stay for another hand-over, and after the upload has ended. */
static void shares_a_content_with_the_bus(void **state)
{
    struct bench *b = *state;
    struct pr_buf first = {0}, second = {0};
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    b->node->answer = WIRE_ACK_UNKNOWN;
    b->node->answers_left = 1;
    submit_shared(b, 0, &first);
    WAIT(b, answered(b) == 1);
    assert_int_equal(b->node->messages[0].copies, 2);
    check_shared(b, 0, &first);
    b->node->hold = true;
    submit_shared(b, 1, &second);
    ing_spool_flush(b->spool);
    ing_upload_abort(b->clients[1].upload);
    b->clients[1].upload = NULL;
    WAIT(b, b->node->n_messages == 2);
    check_shared(b, 1, &second);
    assert_int_equal(budget_used(&b->budget), 0);
    pr_buf_fini(&first);
    pr_buf_fini(&second);
}

/* ---- large bodies ---- */

enum { CHUNK = 64 * 1024, CHUNKS = 12 };

static void make_chunk(struct pr_buf *out, unsigned n, size_t size)
{
    memset(pr_buf_reserve(out, size), (int)('a' + n % 26), size);
    out->len = size;
}

/* Gives all chunks as fast as the spool takes them, then commits. */
static void upload_large(struct bench *b)
{
    struct client *c = &b->clients[0];
    struct pr_buf chunk = {NULL, 0, 0};
    c->upload = ing_upload_open(b->spool, c, 0);
    for (unsigned n = 0; n < CHUNKS && c->losts == 0; n++) {
        unsigned before = c->spaces;
        make_chunk(&chunk, n, CHUNK);
        if (!ing_upload_append(c->upload, &chunk))
            WAIT(b, c->spaces > before || c->losts > 0);
        assert_true(budget_used(&b->budget) < 7u * CHUNK);
    }
    if (c->losts > 0)
        return;
    make_chunk(&chunk, CHUNKS, 100);
    commit(b, 0, &chunk);
    WAIT(b, c->committed == 1);
}

static void check_large(const struct bench *b)
{
    const struct fake_message *m = &b->node->messages[0];
    unsigned found = 0;
    assert_int_equal(b->node->n_messages, 1);
    assert_int_equal(m->n_chunks, CHUNKS + 1);
    assert_int_equal(m->body_len, 0);
    for (size_t i = 0; i < b->node->n_parts; i++) {
        const struct fake_part *p = &b->node->parts[i];
        if (p->body_id != m->body_id)
            continue;
        assert_int_equal(p->seq, found);
        assert_int_equal(p->len, found == CHUNKS ? 100 : CHUNK);
        assert_int_equal(p->bytes[0], 'a' + (int)found % 26);
        found++;
    }
    assert_int_equal(found, CHUNKS + 1);
}

static void large_body(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    upload_large(b);
    assert_int_equal(b->clients[0].status, ING_SPOOL_OK);
    check_large(b);
}

/* The bulk socket may connect, and be known, later than control. */
static void large_body_waits_for_the_bulk_lane(void **state)
{
    struct bench *b = *state;
    b->node->bulk_deaf = 5;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    upload_large(b);
    assert_int_equal(b->clients[0].status, ING_SPOOL_OK);
    assert_int_equal(b->node->bulk_dropped, 0);
    check_large(b);
}

static void large_body_with_refusals(void **state)
{
    static const enum wire_ack_status answers[] = {WIRE_ACK_BUSY, WIRE_ACK_NOT_LEADER, WIRE_ACK_UNKNOWN};
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    for (size_t i = 0; i < PR_ARRAY_LEN(answers); i++) {
        fake_forget(b->node);
        b->clients[0] = (struct client){.upload = NULL};
        b->node->part_answer = answers[i];
        b->node->part_answers_left = 2;
        upload_large(b);
        assert_int_equal(b->clients[0].status, ING_SPOOL_OK);
        check_large(b);
    }
}

static void large_body_without_room(void **state)
{
    struct bench *b = *state;
    start_node(b, 1);
    WAIT(b, b->intake == ING_INTAKE_OPEN);
    b->node->part_answer = WIRE_ACK_FULL;
    upload_large(b);
    assert_int_equal(b->clients[0].losts, 1);
    assert_int_equal(b->clients[0].status, ING_SPOOL_DISK_FULL);
    assert_int_equal(budget_used(&b->budget), 0);
}

/* ---- two nodes ---- */

static void lead(struct fake_node *f, uint32_t shard, uint64_t term)
{
    f->shards[shard].leader = term > 0;
    f->shards[shard].term = term;
}

/* One shard each. */
static void start_two(struct bench *b)
{
    start_node_at(b, 0, 1);
    start_node_at(b, 1, 2);
    lead(b->node, 0, 5);
    lead(b->node, 1, 0);
    lead(b->second, 0, 0);
    lead(b->second, 1, 5);
    size_t shards = 0;
    WAIT(b, ing_spool_writable(b->spool, &shards) == 2 && shards == 2);
}

static void each_shard_at_its_leader(void **state)
{
    struct bench *b = *state;
    start_two(b);
    for (size_t i = 0; i < 100; i++)
        submit(b, i);
    WAIT(b, answered(b) == 100);
    assert_int_equal(b->node->n_messages + b->second->n_messages, 100);
    assert_true(b->node->n_messages > 20 && b->second->n_messages > 20);
    for (size_t i = 0; i < b->node->n_messages; i++)
        assert_int_equal(b->node->messages[i].shard, 0);
    for (size_t i = 0; i < b->second->n_messages; i++)
        assert_int_equal(b->second->messages[i].shard, 1);
}

/* The leader of a shard stops answering. Its successor gets the unanswered mail exactly once, and no other mail waits. */
static void successor_gets_what_was_unanswered(void **state)
{
    struct bench *b = *state;
    size_t shards;
    start_two(b);
    b->node->silent = true;
    for (size_t i = 0; i < 40; i++)
        submit(b, i);
    WAIT(b, answered(b) == b->second->n_messages && b->second->n_messages > 0);
    size_t before = b->second->n_messages;
    assert_true(before < 40);
    /* The mail for its shard waits for it; new mail does not. */
    WAIT(b, ing_spool_oldest_us(b->spool) > 600000);
    assert_int_equal(ing_spool_quickest_us(b->spool), 0);
    for (size_t i = 40; i < 50; i++)
        submit(b, i);
    WAIT(b, answered(b) == before + 10);
    for (size_t i = 0; i < b->second->n_messages; i++)
        assert_int_equal(b->second->messages[i].shard, 1);
    lead(b->second, 0, 6);
    WAIT(b, answered(b) == 50);
    assert_int_equal(b->second->n_messages, 50);
    /* The old leader sends again, with its old term, and is ignored. */
    b->node->silent = false;
    WAIT(b, ing_spool_writable(b->spool, &shards) == 2);
    for (size_t i = 50; i < 80; i++)
        submit(b, i);
    WAIT(b, answered(b) == 80);
    assert_int_equal(b->second->n_messages, 80);
    assert_int_equal(b->node->n_messages, 0);
    for (size_t i = 0; i < 80; i++)
        assert_int_equal(b->clients[i].status, ING_SPOOL_OK);
}

static void a_dead_node_stops_nobody(void **state)
{
    struct bench *b = *state;
    size_t shards;
    start_two(b);
    stop_node(b);
    WAIT(b, ing_spool_writable(b->spool, &shards) == 1);
    assert_int_equal(shards, 2);
    assert_int_equal(b->intake, ING_INTAKE_OPEN);
    for (size_t i = 0; i < 50; i++)
        submit(b, i);
    WAIT(b, answered(b) == 50);
    assert_int_equal(b->second->n_messages, 50);
}

/* The leader is lost in the middle of a large body. The other node has the parts that were acknowledged, and gets the rest. */
static void large_body_over_a_leader_change(void **state)
{
    struct bench *b = *state;
    struct client *c = &b->clients[0];
    struct pr_buf chunk = {NULL, 0, 0};
    start_two(b);
    lead(b->second, 1, 0);
    size_t shards;
    WAIT(b, ing_spool_writable(b->spool, &shards) == 1);
    c->upload = ing_upload_open(b->spool, c, 0);
    for (unsigned n = 0; n < CHUNKS; n++) {
        unsigned before = c->spaces;
        if (n == CHUNKS / 2) {
            WAIT(b, b->node->n_parts == n);
            for (size_t i = 0; i < b->node->n_parts; i++) {
                const struct fake_part *p = &b->node->parts[i];
                b->second->parts[i] = (struct fake_part){p->body_id, p->seq, pr_strndup(p->bytes, p->len), p->len};
            }
            b->second->n_parts = b->node->n_parts;
            b->node->silent = true;
            lead(b->second, 0, 6);
        }
        make_chunk(&chunk, n, CHUNK);
        if (!ing_upload_append(c->upload, &chunk))
            WAIT(b, c->spaces > before || c->losts > 0);
    }
    make_chunk(&chunk, CHUNKS, 100);
    commit(b, 0, &chunk);
    WAIT(b, c->committed == 1);
    assert_int_equal(c->status, ING_SPOOL_OK);
    assert_int_equal(b->node->n_messages, 0);
    struct fake_node *first = b->node;
    b->node = b->second;
    check_large(b);
    b->node = first;
}

/* ---- packing ---- */

/* packing: bits of the shards that say so. Only shard 0 takes mail. */
static void start_packing(struct bench *b, unsigned packing)
{
    ing_spool_set_config(b->spool, b->config);
    start_node(b, 1);
    for (uint32_t i = 0; i < FAKE_SHARDS; i++) {
        b->node->shards[i].packs = (packing >> i & 1) != 0;
        b->node->shards[i].closed = i > 0;
    }
    WAIT(b, b->intake == ING_INTAKE_OPEN);
}

static void write_letter(struct pr_buf *out, size_t reader, size_t attached)
{
    letter_write(out, (struct letter){.reader = reader, .sections = attached > 0 ? 20 + reader * 3 : 30});
    if (attached > 0)
        letter_attach(out, 1, attached);
}

static void submit_letter(struct bench *b, size_t i, const char *scope, size_t attached)
{
    struct client *c = &b->clients[i];
    struct pr_buf content = {0}, piece = {0};
    write_letter(&content, i, attached);
    c->upload = ing_upload_open(b->spool, c, 0);
    struct pr_buf *told = ing_upload_scope(c->upload, content.len);
    if (told != NULL)
        pr_buf_str(told, scope);
    while (content.len > WIRE_CHUNK_MAX) {
        unsigned before = c->spaces;
        pr_buf_append(&piece, content.ptr, ing_upload_cut(c->upload, pr_slice(content.ptr, WIRE_CHUNK_MAX)));
        pr_buf_consume(&content, piece.len);
        if (!ing_upload_append(c->upload, &piece))
            WAIT(b, c->spaces > before);
    }
    commit(b, i, &content);
}

/* Sends letters up to number n, and compares what the node has with what was sent. */
static void send_letters(struct bench *b, size_t n, const char *scope, size_t attached)
{
    struct pr_buf sent = {0}, kept = {0};
    for (size_t i = answered(b); i < n; i++)
        submit_letter(b, i, scope, attached);
    WAIT(b, answered(b) == n);
    assert_int_equal(b->node->n_messages, n);
    for (size_t i = 0; i < n; i++) {
        const struct fake_message *m = &b->node->messages[i];
        assert_int_equal(b->clients[i].status, ING_SPOOL_OK);
        pr_buf_clear(&kept);
        pr_buf_append(&kept, m->body, m->body_len);
        for (size_t k = 0; k < b->node->n_parts; k++)
            if (b->node->parts[k].body_id == m->body_id)
                pr_buf_append(&kept, b->node->parts[k].bytes, b->node->parts[k].len);
        uint64_t reader;
        struct pr_slice id = pr_slice_from(pr_buf_slice(&kept), strlen("Message-ID: <"));
        assert_int_equal(pr_parse_u64(pr_slice_head(id, pr_slice_find(id, '@')), n, &reader), 0);
        write_letter(&sent, reader, attached);
        assert_true(pr_slice_eq(pr_buf_slice(&sent), pr_buf_slice(&kept)));
    }
    pr_buf_fini(&sent);
    pr_buf_fini(&kept);
}

static void a_burst_brings_its_dictionary_once(void **state)
{
    struct bench *b = *state;
    start_packing(b, 3);
    send_letters(b, 50, "a", 0);
    assert_int_equal(b->node->n_packed, 49);
    assert_int_equal(b->node->n_attached, b->node->n_dictionaries);
    assert_in_range(b->node->n_dictionaries, 1, 3);
    assert_int_equal(b->node->n_lacked, 0);
}

static void scopes_share_nothing(void **state)
{
    struct bench *b = *state;
    start_packing(b, 3);
    send_letters(b, 3, "a", 0);
    send_letters(b, 4, "b", 0);
    send_letters(b, 8, "", 0);
    assert_int_equal(b->node->n_packed, 2);
    send_letters(b, 9, "b", 0);
    assert_int_equal(b->node->n_packed, 3);
    assert_int_equal(b->node->n_dictionaries, 2);
}

static void a_lacking_dictionary_costs_no_message(void **state)
{
    struct bench *b = *state;
    start_packing(b, 3);
    send_letters(b, 3, "a", 0);
    fake_forget_dictionaries(b->node);
    send_letters(b, 6, "a", 0);
    assert_true(b->node->n_lacked > 0);
    assert_int_equal(b->node->n_packed - b->node->n_lacked, 5);
    fake_forget_dictionaries(b->node);
    b->node->rejects_dictionaries = true;
    send_letters(b, 9, "a", 0);
    assert_int_equal(b->node->n_packed - b->node->n_lacked, 5);
}

/* The node asserts that only a shard that says so gets packed mail. */
static void an_older_leader_gets_plain_mail(void **state)
{
    struct bench *b = *state;
    start_packing(b, 2);
    send_letters(b, 4, "a", 0);
    assert_int_equal(b->node->n_packed, 0);
}

static void packing_follows_the_configuration(void **state)
{
    struct bench *b = *state;
    start_packing(b, 3);
    send_letters(b, 3, "a", 0);
    b->config->queue.compression = false;
    ing_spool_set_config(b->spool, b->config);
    send_letters(b, 6, "a", 0);
    assert_int_equal(b->node->n_packed, 2);
    ing_spool_tick(b->spool);
    b->config->queue.compression = true;
    ing_spool_set_config(b->spool, b->config);
    send_letters(b, 9, "a", 0);
    assert_true(b->node->n_packed >= 4);
}

static void an_attachment_is_sent_once(void **state)
{
    enum { ATTACHED = 900 * 1000 };
    struct bench *b = *state;
    start_packing(b, 3);
    send_letters(b, 1, "a", ATTACHED);
    size_t parts = b->node->n_parts;
    send_letters(b, 4, "a", ATTACHED);
    assert_int_equal(b->node->n_packed, 3 * parts);
    assert_int_equal(b->node->n_attached, parts);
    fake_forget_dictionaries(b->node);
    send_letters(b, 5, "a", ATTACHED);
    assert_int_equal(b->node->n_packed - b->node->n_lacked, 4 * parts);
    fake_forget_dictionaries(b->node);
    b->node->rejects_dictionaries = true;
    send_letters(b, 6, "a", ATTACHED);
    assert_int_equal(b->node->n_packed - b->node->n_lacked, 4 * parts);
}

/* Or a message for which memory was reserved at its start would wait in vain for more before its end. */
static void cut_pieces_fit_what_was_reserved(void **state)
{
    enum { PIECES = 8, CUT = 160 * 1024 };
    struct bench *b = *state;
    struct client *c = &b->clients[0];
    c->upload = ing_upload_open(b->spool, c, PIECES * CUT);
    assert_true(ing_upload_keep(c->upload));
    uint64_t reserved = budget_used(&b->budget);
    for (int i = 0; i < PIECES; i++) {
        struct pr_buf piece = {pr_calloc(WIRE_CHUNK_MAX, 1), CUT, WIRE_CHUNK_MAX};
        assert_true(ing_upload_append(c->upload, &piece));
    }
    assert_int_equal(budget_used(&b->budget), reserved);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(connects_and_batches),
        T(another_version_gets_nothing),
        T(keeps_the_window),
        T(one_tenant_is_refused),
        T(a_small_tenant_overtakes),
        T(repeats_after_unknown),
        T(an_import_is_not_known_from_its_own_first_try),
        T(repeats_after_not_leader),
        T(refusals_reach_the_owner),
        T(another_shard_when_busy),
        T(admission_is_heeded),
        T(restart_of_the_node),
        T(abort_forgets),
        T(shares_a_content_with_the_bus),
        T(large_body),
        T(large_body_waits_for_the_bulk_lane),
        T(large_body_with_refusals),
        T(large_body_without_room),
        T(each_shard_at_its_leader),
        T(successor_gets_what_was_unanswered),
        T(a_dead_node_stops_nobody),
        T(a_dead_node_is_noticed_without_a_heartbeat),
        T(large_body_over_a_leader_change),
        T(a_burst_brings_its_dictionary_once),
        T(scopes_share_nothing),
        T(a_lacking_dictionary_costs_no_message),
        T(an_older_leader_gets_plain_mail),
        T(packing_follows_the_configuration),
        T(an_attachment_is_sent_once),
        T(cut_pieces_fit_what_was_reserved),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
