/* The line of tenants' requests, with one processor on a virtual clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include "common/http/line.h"

#include <cmocka.h>

enum { START_MS = 1000000, LASTS_MS = 60000, US_PER_MS = 250, CALM_PAUSE_MS = 1000 };

struct client {
    struct http_job job; /* first */
    char tenant[16];
};

struct loops {
    unsigned tenants, connections;
    uint64_t cost_ms, calm_cost_ms;
    bool unlimited;
    uint64_t busy_ms, refused, calm_wait_ms; /* in the second half */
};

static void ask(struct http_line *l, struct client *c, uint64_t now_ms)
{
    c->job = (struct http_job){.tenant = pr_slice_str(c->tenant)};
    pr_http_line_add(l, &c->job, now_ms);
}

/* Each loop asks again at once. A calm tenant pauses between its requests. */
static struct loops run(struct loops x)
{
    struct pr_http_budget budget = {.us_per_ms = US_PER_MS, .unlimited = x.unlimited};
    unsigned n = x.tenants * x.connections;
    struct client *clients = pr_calloc(n + 1, sizeof *clients), *calm = &clients[n];
    struct http_line l;
    pr_http_line_init(&l, &budget);
    calm->tenant[0] = 'c';
    for (unsigned i = 0; i < n; i++) {
        (void)snprintf(clients[i].tenant, sizeof clients[i].tenant, "%u", i / x.connections);
        ask(&l, &clients[i], START_MS);
    }
    for (uint64_t now = START_MS, calm_due = now; now < START_MS + LASTS_MS;) {
        if (now >= calm_due) {
            ask(&l, calm, now);
            calm_due = UINT64_MAX;
        }
        struct client *c = (struct client *)pr_http_line_next(&l, false, now);
        if (c == NULL) {
            now += 10;
            continue;
        }
        pr_http_line_done(&l, &c->job);
        if (now < START_MS + LASTS_MS / 2)
            x.busy_ms = x.refused = x.calm_wait_ms = 0;
        if (c == calm) {
            assert_false(c->job.refused);
            pr_http_line_spend(&l, c->job.tenant, 500 + x.calm_cost_ms * 1000, now);
            x.calm_wait_ms = PR_MAX(x.calm_wait_ms, now - c->job.since_ms);
            calm_due = now + CALM_PAUSE_MS;
            continue;
        }
        if (c->job.refused) {
            assert_true(now >= c->job.since_ms + HTTP_REFUSAL_DELAY_MS);
            x.refused++;
        } else {
            pr_http_line_spend(&l, c->job.tenant, x.cost_ms * 1000, now += x.cost_ms);
            x.busy_ms += x.cost_ms;
        }
        ask(&l, c, now);
    }
    pr_http_line_fini(&l);
    pr_free(clients);
    return x;
}

static void test_loops_keep_to_the_budget(void **state)
{
    static const struct loops cases[] = {{.tenants = 1, .connections = 64, .cost_ms = 5},
                                         {.tenants = 3, .connections = 64, .cost_ms = 200},
                                         {.tenants = 100, .connections = 4, .cost_ms = 20},
                                         {.tenants = 100, .connections = 8, .cost_ms = 5, .calm_cost_ms = 15}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct loops x = run(cases[i]);
        assert_in_range(x.busy_ms * 100 / (LASTS_MS / 2), 15, 30);
        assert_in_range(x.calm_wait_ms, 0, 2000);
        assert_true(x.refused > 0);
    }
}

static void test_a_simple_loop_is_only_slowed_down(void **state)
{
    struct loops x = run((struct loops){.tenants = 1, .connections = 1, .cost_ms = 50});
    (void)state;
    assert_in_range(x.busy_ms * 100 / (LASTS_MS / 2), 20, 30);
    assert_int_equal(x.refused + x.calm_wait_ms, 0);
}

static void test_the_only_tenant_gets_everything(void **state)
{
    struct loops x = run((struct loops){.tenants = 1, .connections = 64, .cost_ms = 100, .unlimited = true});
    (void)state;
    assert_true(x.refused == 0 && x.busy_ms >= LASTS_MS / 2);
}

static void test_forwarded_requests_pass_those_that_wait_for_them(void **state)
{
    enum { EACH = 10 };
    struct pr_http_budget budget = {.us_per_ms = US_PER_MS};
    struct http_job jobs[PR_HTTP_HOP_NR][EACH];
    struct http_line l;
    (void)state;
    pr_http_line_init(&l, &budget);
    for (enum pr_http_hop hop = PR_HTTP_DIRECT; hop < PR_HTTP_HOP_NR; hop++) {
        unsigned started = 0;
        for (size_t i = 0; i < EACH; i++) {
            jobs[hop][i] = (struct http_job){.tenant = PR_SLICE_LIT("shop"), .hop = hop};
            pr_http_line_add(&l, &jobs[hop][i], START_MS);
            started += pr_http_line_next(&l, false, START_MS) == &jobs[hop][i];
        }
        assert_in_range(started, 1, HTTP_RUNNING_OF_TENANT);
    }
    pr_http_line_fini(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_loops_keep_to_the_budget),
        cmocka_unit_test(test_a_simple_loop_is_only_slowed_down),
        cmocka_unit_test(test_the_only_tenant_gets_everything),
        cmocka_unit_test(test_forwarded_requests_pass_those_that_wait_for_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
