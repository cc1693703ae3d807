/* The sentence that explains why mail waits: each cause has its own text, which names the setting if it comes from the configuration. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "scheduler/api/destinations/why.h"

static const char text[] = "hostname: mx.example.com\n"
                           "queue:\n"
                           "  retry: [5m, 1h]\n"
                           "limits:\n"
                           "  - destination: \"*\"\n"
                           "    connections: 7\n"
                           "  - destination: slow.example\n"
                           "    rate: 30/min\n"
                           "  - {destination: each.example, connections: 7, connections_per_source: 2, rate: 9/s, rate_per_source: 1/s}\n";

static const uint64_t now = 1797520000000; /* 15:06:40 UTC */

static const struct pr_conf_source ours = {.name = (char *)"out1"}, far = {.name = (char *)"out2", .proxy.text = "socks5 192.0.2.9:1080"};

#define OUT1(...) .ready = 9, .limit = 7, .path = &(const struct gate_path_info){.pool = {"out1", 4}, __VA_ARGS__}

static const struct {
    struct why w;
    const char *want;
} cases[] = {
    {{.state = "normal"}, "Nothing waits."},
    {{.state = "normal", .connections = 2, OUT1(.bound = GATE_BOUND_LEARNING, .open = 2, .window = 2)},
     "Mail is being delivered, over 2 connections; more are added step by step while the destination accepts them."},
    {{.state = "throttled", .n_alike = 2, .n_paths = 3, OUT1(.bound = GATE_BOUND_LEARNED_CONNECTIONS, .learned = {{1, .evidence = {"421 no", 6}}})},
     "The learned limit of 1 connection from the source out1 is reached; 2 of 3 sources are at such a limit; evidence: 421 no."},
    {{.state = "normal", .rated = true, .destination = PR_SLICE_LIT("slow.example"), OUT1(.bound = GATE_BOUND_LEARNED_RATE, .learned[GATE_LESSON_RATE].level = 60)},
     "The learned limit of 60 messages per hour from the source out1 is reached."},
    {{.state = "normal", OUT1(.bound = GATE_BOUND_LEARNED_NETWORK, .learned[GATE_LESSON_NETWORK].level = 5)},
     "The learned limit of 5 connections from all sources together is reached."},
    {{.state = "slow", .some_normal = true, .connections = 2, .window = 4, OUT1(.bound = GATE_BOUND_NONE)}, "Mail is being delivered, over 2 of 7 connections."},
    {{.state = "normal", .connections = 3, .n_alike = 1, .n_paths = 4, .destination = PR_SLICE_LIT("each.example"), OUT1(.bound = GATE_BOUND_CONNECTIONS, .open = 2, .limit = 2)},
     "The ceiling of 2 connections from the source out1 (limits[].connections_per_source, t.yaml:9) is reached; 1 of 4 sources is at the ceiling."},
    {{.state = "normal", .rated = true, .n_paths = 4, .destination = PR_SLICE_LIT("each.example"), OUT1(.bound = GATE_BOUND_RATE)},
     "Only 1 message may be sent in 1 s from each source (limits[].rate_per_source, t.yaml:9)."},
    {{.state = "normal", .on_hold = true}, "Nothing waits; mail on hold is in `postrider queue list --state held`."},
    {{.state = "normal", .limited = 3, .limited_tenant = "shop", .limited_unanswered = true},
     "The shard that keeps the limits of the tenant shop does not answer (`postrider status`)."},
    {{.state = "normal", .held = 2}, "The deliverer that has this mail is not responding; another takes over after queue.hold_time, the default."},
    {{.state = "normal", .ready = 1, .no_deliverer = true},
     "No deliverer is connected to the scheduler: is postrider-deliverer running?"},
    {{.state = "normal", .ready = 1, .lost = &ours}, "No deliverer has the address of the source out1 (`postrider sources`)."},
    {{.state = "suspended", .ready = 1, .lost = &far}, "No deliverer reaches the proxy of the source out2 (`postrider sources`)."},
    {{.state = "normal", .ready = 9, .connections = 7, .limit = 7, .window = 7},
     "All 7 allowed connections (limits[].connections, t.yaml:6) are in use."},
    {{.state = "normal", .ready = 9, .connections = 2, .limit = 7, .window = 7, .destination = PR_SLICE_LIT("slow.example")},
     "Mail is being delivered, over 2 of 7 connections."},
    {{.state = "normal", .ready = 9, .connections = 2, .limit = 7, .window = 7, .rated = true, .destination = PR_SLICE_LIT("slow.example")},
     "Only 30 messages may be sent in 60 s (limits[].rate, t.yaml:8)."},
    {{.state = "normal", .ready = 9, .connections = 2, .limit = 7, .window = 7}, "Mail is being delivered, over 2 of 7 connections."},
    {{.state = "normal", .ready = 9, .limit = 7, .window = 7}, "Mail is being delivered."},
    {{.state = "normal", .inflight = 1, .unproven = true, .last_error = PR_SLICE_LIT("timed out")}, "Delivery is being attempted; last reply: timed out."},
    /* What lanes know of other nodes' mail. */
    {{.state = "normal", .more = 9, .connections = 7, .limit = 7, .window = 7},
     "All 7 allowed connections (limits[].connections, t.yaml:6) are in use."},
    {{.state = "normal", .more = 9, .connections = 2, .limit = 7, .window = 7}, "Mail is being delivered, over 2 of 7 connections."},
    {{.state = "normal", .scheduled = 3, .more = 9, .connections = 2, .limit = 7, .window = 7},
     "Deferred mail will be retried (queue.retry, t.yaml:3)."},
    {{.state = "throttled", .ready = 9, .connections = 2, .limit = 7, .window = 3, .last_error = PR_SLICE_LIT("421 busy")},
     "After failures only 3 of the 7 connections (limits[].connections, t.yaml:6) are used for now; last reply: 421 busy."},
    {{.state = "suspended", .ready = 9, .limit = 7, .state_until_ms = 1797523600000, .last_error = PR_SLICE_LIT("refused")},
     "The destination is not accepting mail, so delivery is paused until 16:06 UTC; last reply: refused."},
    {{.state = "suspended", .ready = 9, .limit = 7, .state_until_ms = 1797523600000, .source = "out1"},
     "The destination is not accepting mail from the source out1, so delivery from that source is paused until 16:06 UTC."},
    {{.state = "normal", .ready = 9, .connections = 2, .limit = 7, .window = 7, .apart = "out1", .apart_ready = 3,
      .apart_until_ms = 1797523600000, .apart_error = PR_SLICE_LIT("421 no")},
     "Mail is being delivered, over 2 of 7 connections. 3 more wait: the destination is not accepting mail from the source out1, so "
     "delivery from that source is paused until 16:06 UTC; last reply: 421 no."},
    {{.state = "normal", .apart = "out1", .apart_ready = 3},
     "3 wait: the destination is not accepting mail from the source out1, so delivery from that source is paused."},
    {{.state = "normal", .apart = "out1"},
     "Nothing waits. The destination is not accepting mail from the source out1, so delivery from that source is paused."},
    {{.state = "probe", .ready = 9, .limit = 7}, "A single delivery is testing whether the destination accepts mail again."},
    {{.state = "normal", .scheduled = 3, .next_due_ms = 1797620000000},
     "Deferred mail will be retried, starting at 2026-12-18 18:53 UTC (queue.retry, t.yaml:3)."},
};

static void test_why(void **state)
{
    (void)state;
    struct pr_config *c = NULL;
    struct pr_buf out = {0};
    assert_int_equal(pr_config_parse(PR_SLICE_LIT(text), "t.yaml", &c, NULL), 0);
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct why w = cases[i].w;
        w.config = c;
        w.now_ms = now;
        pr_buf_clear(&out);
        sched_why_write(&w, &out);
        assert_string_equal(pr_buf_cstr(&out), cases[i].want);
    }
    pr_buf_fini(&out);
    pr_config_unref(c);
}

static const struct suspension dest = {.name = PR_SLICE_LIT("a.example"), .until_ms = UINT64_MAX, .by = PR_SLICE_LIT("ops"),
                                       .reason = PR_SLICE_LIT("they asked us to")};
static const struct suspension provider = {.scope = SUSPENSION_PROVIDER, .name = PR_SLICE_LIT("big"), .until_ms = UINT64_MAX,
                                           .by = PR_SLICE_LIT("ops")};
static const struct suspension tenant = {.scope = SUSPENSION_TENANT, .name = PR_SLICE_LIT("acme"), .until_ms = 1797523600000,
                                         .by = PR_SLICE_LIT("ops"), .reason = PR_SLICE_LIT("spam")};

/* What stops a destination is the only reason; what stops a part of its mail is one beside that of the rest. */
static void test_suspended(void **state)
{
    static const struct {
        struct why w;
        const char *want;
    } rows[] = {
        {{.state = "normal", .suspension = &dest, .stopped = 3, .stop = &tenant}, "Suspended by ops until it is resumed: they asked us to."},
        {{.state = "normal", .ready = 1, .suspension = &provider}, "The provider big is suspended by ops until it is resumed."},
        {{.state = "normal", .stopped = 3, .stop = &tenant}, "The tenant acme is suspended by ops until 16:06 UTC: spam."},
        {{.state = "normal", .ready = 9, .connections = 2, .limit = 7, .window = 7, .stopped = 3, .stop = &tenant},
         "Mail is being delivered, over 2 of 7 connections. 3 more wait: the tenant acme is suspended by ops until 16:06 UTC: spam."},
    };
    struct pr_config *c = NULL;
    struct pr_buf out = {0};
    (void)state;
    assert_int_equal(pr_config_parse(PR_SLICE_LIT(text), "t.yaml", &c, NULL), 0);
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct why w = rows[i].w;
        w.config = c;
        w.now_ms = now;
        pr_buf_clear(&out);
        sched_why_write(&w, &out);
        assert_string_equal(pr_buf_cstr(&out), rows[i].want);
    }
    pr_buf_fini(&out);
    pr_config_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_why), cmocka_unit_test(test_suspended)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
