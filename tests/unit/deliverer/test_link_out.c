/* Results leave in frames that a scheduler can read. One that it cannot would be repeated for ever. */
#include "lane_world.h"

#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/link/silences.h"
#include "deliverer/shell/link/sites.h"

enum { JOBS = 300, REPLY_LEN = 200 };

struct bench {
    struct dlv_worker w; /* first */
    struct world world;
    struct dlv_links links;
    struct pr_link link;
    size_t results;
};

/* These take the place of the rest of the link. */
struct pr_link *dlv_link_leader(const struct dlv_worker *w, uint32_t shard)
{
    (void)shard;
    return &((struct bench *)(uintptr_t)w)->link;
}

void dlv_link_send(struct pr_link *l, bool bulk, const struct wire_msg *m)
{
    struct bench *b = pr_container_of(l, struct bench, link);
    struct pr_buf header = {0}, payload = {0};
    struct pr_arena arena = {0};
    struct wire_msg read;
    (void)bulk;
    if (m->type != WIRE_RESULT)
        return;
    pr_wire_encode(m, &header, &payload);
    assert_int_equal(pr_wire_decode(pr_buf_slice(&header), pr_buf_slice(&payload), &arena, &read), 0);
    b->results += read.results.n;
    pr_arena_fini(&arena);
    pr_buf_fini(&header);
    pr_buf_fini(&payload);
}

void dlv_sites_flush(struct dlv_worker *w) { (void)w; }

void dlv_silences_flush(struct dlv_worker *w, pr_mono now)
{
    (void)w;
    (void)now;
}

void dlv_job_free(struct dlv_worker *w, struct job *job)
{
    (void)w;
    pr_free(job);
}

/* So they pile up while a shard has no leader. */
static void test_many_long_results(void **state)
{
    struct bench *b = pr_new(struct bench);
    struct pr_arena arena = {0};
    struct mail_rcpt rcpts[MAIL_GROUP_RCPTS_MAX] = {0};
    char reply[REPLY_LEN];
    const struct dlv_verdict later = {
        .outcome = MAIL_OUTCOME_TEMP, .code = 451, .text = pr_slice(memset(reply, 'x', sizeof reply), sizeof reply)};
    (void)state;
    world_open(&b->world, 1);
    b->w = (struct dlv_worker){.lane = b->world.lane, .links = &b->links};
    for (uint64_t i = 1; i <= JOBS; i++) {
        struct job *job = pr_new(struct job);
        job->core = (struct dlv_job){.ref = {.msg_id = i, .attempt_id = i}, .term = 5};
        job->group = (struct mail_group){.rcpts = rcpts, .n_rcpts = PR_ARRAY_LEN(rcpts)};
        dlv_mail_init(&job->mail, &job->envelope, &job->group, &arena);
        dlv_mail_decide_rest(&job->mail, &later);
        dlv_lane_add_done(b->w.lane, &job->core);
    }
    dlv_links_flush(&b->w, b->world.now);
    assert_int_equal(b->results, JOBS);
    world_end(&b->world);
    pr_arena_fini(&arena);
    pr_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_many_long_results)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
