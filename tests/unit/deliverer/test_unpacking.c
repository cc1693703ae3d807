/* A packed content between its job's arrival and a connection. Whatever is missing or damaged, the job gets the
 * original. */
#include "lane_world.h"

#include "common/net/bus/bus_internal.h"
#include "common/pack/pack.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/message/contents.h"
#include "deliverer/shell/message/unpacking.h"

#define ID PR_SLICE_LIT("0123456789abcdef")
#define DICTIONARY PR_SLICE_LIT("Subject: news\r\n\r\nDear Ann, here is what has happened this week.\r\n")
#define ORIGINAL PR_SLICE_LIT("Subject: news\r\n\r\nDear Bob, here is what has happened this week.\r\n")

struct bench {
    struct dlv_worker w; /* first */
    struct world world;
    struct dlv_node node;
    struct settings set;
    struct pr_link link;
    struct pr_buf dictionary, packed;
    struct job job;
    unsigned dictionary_requests, packed_requests, plain_requests;
};

/* These two take the place of the link. */
struct pr_link *dlv_link_leader(const struct dlv_worker *w, uint32_t shard)
{
    (void)shard;
    return &((struct bench *)(uintptr_t)w)->link;
}

void dlv_link_send(struct pr_link *l, bool bulk, const struct wire_msg *m)
{
    struct bench *b = pr_container_of(l, struct bench, link);
    assert_true(bulk && m->type == WIRE_BODY_GET && m->body_get.body_id == b->job.body_id);
    if (m->body_get.dictionary.len > 0)
        b->dictionary_requests++;
    else if (m->body_get.as_stored)
        b->packed_requests++;
    else
        b->plain_requests++;
}

static struct pr_bus_msg *empty_frame(void)
{
    struct pr_bus_msg *m = pr_new(struct pr_bus_msg);
    assert_int_equal(zmq_msg_init(&m->peer) | zmq_msg_init(&m->frames[0]) | zmq_msg_init(&m->frames[1]), 0);
    return m;
}

static int setup(void **state)
{
    struct bench *b = *state = pr_new(struct bench);
    struct packer *packer = pr_packer_new();
    struct pack_dictionary *d = pr_pack_dictionary_new(DICTIONARY);
    assert_true(pr_pack(packer, NULL, DICTIONARY, PACK_PACKED_MAX, &b->dictionary));
    assert_true(pr_pack(packer, d, ORIGINAL, PACK_PACKED_MAX, &b->packed));
    pr_pack_dictionary_free(d);
    pr_packer_free(packer);
    world_open(&b->world, 1);
    b->node.metrics = dlv_dm_metrics_new();
    b->set.shares.kept_bytes = 1 << 20;
    b->w = (struct dlv_worker){.node = &b->node, .set = &b->set, .lane = b->world.lane, .closing = true};
    b->w.contents = dlv_contents_new();
    b->w.unpacking = dlv_unpacking_new(&b->w);
    return 0;
}

static int teardown(void **state)
{
    struct bench *b = *state;
    struct dlv_job *job = &b->job.core;
    job_finish(&b->world, job);
    assert_ptr_equal(dlv_lane_ack(b->w.lane, job->shard, &job->ref), job);
    dlv_contents_release(&b->w, &b->job);
    world_end(&b->world);
    dlv_unpacking_free(b->w.unpacking);
    pr_free(b->w.contents);
    pr_metrics_free(b->node.metrics);
    pr_buf_fini(&b->dictionary);
    pr_buf_fini(&b->packed);
    pr_free(b);
    return 0;
}

static void job_comes(struct bench *b, struct pr_slice packed, size_t size)
{
    struct job *job = &b->job;
    struct batch *batch = dlv_batch_new(&b->w, empty_frame());
    *job = (struct job){.core = {.ref.msg_id = 1, .term = 5}, .body_id = 1, .packing.with = ID};
    job->mail.size_bytes = size;
    job->mail.complete = true;
    pr_list_init(&job->in_line);
    pr_list_init(&job->packing.watcher);
    assert_int_equal(job_arrives(&b->world, &job->core), DLV_ADMIT_OK);
    if (packed.len > 0)
        dlv_contents_hold(&b->w, job, batch, packed, true);
    else
        dlv_lane_lacks(&job->core);
    dlv_unpacking_expect(&b->w, job);
    dlv_contents_wait(&b->w, job);
    dlv_batch_unref(&b->w, batch);
}

static void dictionary_comes(struct bench *b)
{
    dlv_unpacking_arrived(
        &b->w, &(struct wire_body_chunk){.found = true, .bytes = pr_buf_slice(&b->dictionary), .dictionary = ID});
}

/* A connection is ready, and the lane wants the content. */
static void is_fetched(struct bench *b, struct pr_slice answer, struct pr_slice packed_with)
{
    struct wire_body_chunk chunk = {
        .msg_id = 1, .body_id = 1, .found = true, .bytes = answer, .packed_with = packed_with};
    turn(&b->world);
    assert_int_equal(b->world.fetches, 1);
    dlv_contents_ask(&b->w, &b->job);
    assert_true(dlv_contents_arrived(&b->w, empty_frame(), &chunk));
}

static void assert_sent(struct bench *b, unsigned packed_requests, unsigned plain_requests, int64_t failures)
{
    turn(&b->world);
    assert_true(b->job.core.phase == DLV_PHASE_STARTED && b->job.core.sessions == 1);
    assert_true(dlv_contents_open(&b->w, &b->job, b->world.now) && pr_slice_eq(b->job.mail.content, ORIGINAL));
    assert_true(b->job.held >= ORIGINAL.len);
    assert_true(b->packed_requests == packed_requests && b->plain_requests == plain_requests);
    assert_int_equal(pr_metric_get(b->node.metrics, DM_UNPACKED, DM_UNPACKED_FAILED, 0, 0), failures);
}

static void waits_packed(void **state)
{
    struct bench *b = *state;
    job_comes(b, pr_buf_slice(&b->packed), ORIGINAL.len);
    assert_int_equal(dlv_unpacking_look(&b->w, &b->job).len, 0);
    dictionary_comes(b);
    assert_true(pr_slice_eq(dlv_unpacking_look(&b->w, &b->job), ORIGINAL));
    assert_true(b->job.held == b->packed.len && b->dictionary_requests == 1);
    assert_sent(b, 0, 0, 0);
}

static void is_fetched_packed(void **state)
{
    struct bench *b = *state;
    job_comes(b, PR_SLICE_LIT(""), ORIGINAL.len);
    dictionary_comes(b);
    is_fetched(b, pr_buf_slice(&b->packed), ID);
    assert_sent(b, 1, 0, 0);
}

static void dictionary_does_not_come(void **state)
{
    struct bench *b = *state;
    job_comes(b, pr_buf_slice(&b->packed), ORIGINAL.len);
    is_fetched(b, ORIGINAL, PR_SLICE_LIT(""));
    assert_int_equal(b->dictionary_requests, 1);
    assert_sent(b, 0, 1, 0);
}

static void dictionary_is_damaged(void **state)
{
    struct bench *b = *state;
    b->dictionary.ptr[b->dictionary.len - 1] ^= 1;
    job_comes(b, pr_buf_slice(&b->packed), ORIGINAL.len);
    dictionary_comes(b);
    is_fetched(b, ORIGINAL, PR_SLICE_LIT(""));
    assert_sent(b, 0, 1, 1);
}

static void content_is_damaged(void **state)
{
    struct bench *b = *state;
    b->packed.ptr[b->packed.len - 1] ^= 1;
    job_comes(b, pr_buf_slice(&b->packed), ORIGINAL.len);
    dictionary_comes(b);
    turn(&b->world);
    struct dlv_conn *conn = b->job.core.conn;
    assert_false(dlv_contents_open(&b->w, &b->job, b->world.now));
    assert_int_equal(b->dictionary_requests, 2);
    dictionary_comes(b);
    dlv_lane_idle(b->w.lane, conn, b->world.now);
    is_fetched(b, ORIGINAL, PR_SLICE_LIT(""));
    assert_sent(b, 0, 1, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(waits_packed, setup, teardown),
        cmocka_unit_test_setup_teardown(is_fetched_packed, setup, teardown),
        cmocka_unit_test_setup_teardown(dictionary_does_not_come, setup, teardown),
        cmocka_unit_test_setup_teardown(dictionary_is_damaged, setup, teardown),
        cmocka_unit_test_setup_teardown(content_is_damaged, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
