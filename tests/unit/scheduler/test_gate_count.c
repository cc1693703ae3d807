/* The gauges of destinations come from a count that goes on a part each second, so that it cannot hold up the bus. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/wire/messages.h"
#include "scheduler/bus/gate_set.h"
#include "scheduler/state/metrics.h"

enum { DESTS = 40000, TERM = 5 };

static void want(struct gate_set *gates, const struct lane_facts *lane, struct pr_now now)
{
    struct bus_post *out = sched_bus_post_new(BUS_POST_SEND);
    struct gate_want *items = pr_calloc(DESTS, sizeof *items);
    char (*names)[16] = pr_calloc(DESTS, sizeof *names);
    for (size_t i = 0; i < DESTS; i++) {
        (void)snprintf(names[i], sizeof names[i], "d%zu.example", i);
        items[i] = (struct gate_want){.destination = pr_slice_str(names[i]), .wants = 1};
    }
    const struct wire_gate_req req = {.gate_epoch = TERM, .t_seq = 1, .full = true, .items = items, .n = DESTS};
    assert_int_equal(sched_gate_set_request(gates, lane, &req, now, out), 0);
    sched_bus_post_free(out);
    pr_free(names);
    pr_free(items);
}

static void test_in_parts(void **state)
{
    const struct lane_facts lane = {.lane_id = 1, .role = WIRE_ROLE_DELIVERER, .boot_id = 1, .node_len = 1, .node = "d"};
    struct pr_config *config;
    struct pr_now now = {{100000}, {1700000000000}};
    struct pr_metrics *m = sched_sm_metrics_new();
    size_t rounds = 0;
    (void)state;
    assert_int_equal(pr_config_parse(PR_SLICE_LIT("hostname: mx.test.example\n"), "test", &config, NULL), 0);
    const struct bus_server_options o = {.config = config, .metrics = m};
    struct gate_set *gates = sched_gate_set_new(&o);
    sched_gate_set_shards(gates, 1);
    const struct bus_post lead = {.kind = BUS_POST_LEAD, .term = TERM};
    sched_gate_set_lead(gates, &lead, now);
    assert_true(sched_gate_set_lane_up(gates, 0, TERM, &lane, now));
    want(gates, &lane, now);
    for (; pr_metric_get(m, SM_QUEUE_DESTINATIONS, 0, 0, 0) == 0; rounds++) {
        struct bus_post *out = sched_bus_post_new(BUS_POST_SEND);
        now.mono.ms += 1000;
        assert_true(rounds < 10);
        sched_gate_set_tick(gates, now, out);
        sched_bus_post_free(out);
    }
    assert_int_equal(pr_metric_get(m, SM_QUEUE_DESTINATIONS, 0, 0, 0), DESTS);
    assert_in_range(rounds, 2, 5);
    sched_gate_set_free(gates);
    pr_config_unref(config);
    pr_metrics_free(m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_in_parts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
