/* Rows of what is suspended, as they are stored, and the limits that follow from them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "tests/support/kv_mem.h"
#include "scheduler/api/destinations/why.h"

static const uint64_t hour = 3600 * 1000;

static const struct {
    struct suspension x;
    const char *key;
} rows[] = {
    {{SUSPENSION_OF_MAIL, SUSPENSION_DESTINATION, PR_SLICE_LIT("a.example"), 1, 2, PR_SLICE_LIT("uid 0"), PR_SLICE_LIT(""), PR_SLICE_LIT("")},
     "suspend/a.example"},
    {{SUSPENSION_OF_MAIL, SUSPENSION_TENANT, PR_SLICE_LIT("a/b"), 1, UINT64_MAX, PR_SLICE_LIT(""), PR_SLICE_LIT("x"), PR_SLICE_LIT("")},
     "suspend-tenant/a/b"},
    {{SUSPENSION_OF_MAIL, SUSPENSION_CAMPAIGN, PR_SLICE_LIT("shop\x1espring sale"), 1, 2, PR_SLICE_LIT(""), PR_SLICE_LIT(""), PR_SLICE_LIT("")},
     "suspend-campaign/shop\x1espring sale"},
    {{SUSPENSION_OF_LIMITS, SUSPENSION_DESTINATION, PR_SLICE_LIT("[mx.example]:25"), 5, 6, PR_SLICE_LIT("me"), PR_SLICE_LIT("why"),
      PR_SLICE_LIT("connections=2 rate=10/min")},
     "limits/[mx.example]:25"},
    {{SUSPENSION_OF_LIMITS, SUSPENSION_PROVIDER, PR_SLICE_LIT("big"), 5, 6, PR_SLICE_LIT("me"), PR_SLICE_LIT(""), PR_SLICE_LIT("rate=unlimited")},
     "limits-provider/big"},
};

static void test_rows(void **state)
{
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        const struct suspension *x = &rows[i].x;
        struct pr_buf key = {0}, value = {0};
        struct suspension got;
        sched_suspension_key(x->of, x->scope, x->name, &key);
        assert_string_equal(pr_buf_cstr(&key), rows[i].key);
        sched_suspension_encode(x, &value);
        assert_int_equal(sched_suspension_decode(pr_buf_slice(&key), pr_buf_slice(&value), &got), 0);
        assert_true(got.of == x->of && got.scope == x->scope && got.since_ms == x->since_ms && got.until_ms == x->until_ms);
        assert_true(pr_slice_eq(got.name, x->name) && pr_slice_eq(got.by, x->by) && pr_slice_eq(got.reason, x->reason) && pr_slice_eq(got.limits, x->limits));
        for (size_t n = 0; n < value.len; n++)
            assert_int_not_equal(sched_suspension_decode(pr_buf_slice(&key), pr_slice(value.ptr, n), &got), 0);
        pr_buf_char(&value, 'x');
        assert_int_equal(sched_suspension_decode(pr_buf_slice(&key), pr_buf_slice(&value), &got), PR_EPARSE);
        value.ptr[0] = 9;
        assert_int_equal(sched_suspension_decode(pr_buf_slice(&key), pr_buf_slice(&value), &got), PR_EVERSION);
        pr_buf_fini(&key);
        pr_buf_fini(&value);
    }
}

/* What version 0.1.0 has written stays readable. */
static void test_stored_before(void **state)
{
    static const char value[] = "\1\0\0\0" "\1\0\0\0\0\0\0\0" "\2\0\0\0\0\0\0\0" "\2\0\0\0me" "\3\0\0\0why";
    struct suspension x;
    (void)state;
    assert_int_equal(
        sched_suspension_decode(PR_SLICE_LIT("suspend-source/out1"), pr_slice(value, sizeof value - 1), &x), 0);
    assert_true(x.of == SUSPENSION_OF_MAIL && x.scope == SUSPENSION_SOURCE && x.since_ms == 1 && x.until_ms == 2);
    assert_int_equal(sched_suspension_decode(PR_SLICE_LIT("members"), pr_slice(value, sizeof value - 1), &x),
                     PR_EPARSE);
    assert_int_equal(sched_suspension_decode(PR_SLICE_LIT("suspend-nobody/x"), pr_slice(value, sizeof value - 1), &x),
                     PR_EPARSE);
    assert_int_equal(
        sched_suspension_decode(PR_SLICE_LIT("suspend-source/out1"), pr_slice(value, sizeof value - 1), &x), 0);
    assert_true(pr_slice_eq_str(x.by, "me") && pr_slice_eq_str(x.reason, "why") && x.limits.len == 0);
}

static void store(struct stage *stage, enum suspension_of of, enum suspension_scope scope, const char *name, uint64_t until_ms,
                  const char *limits)
{
    struct suspension x = {of, scope, pr_slice_str(name), 100 * hour, until_ms, PR_SLICE_LIT("me"), PR_SLICE_LIT("slow down"),
                           pr_slice_str(limits)};
    struct pr_buf key = {0}, value = {0};
    sched_suspension_key(of, scope, x.name, &key);
    sched_suspension_encode(&x, &value);
    pr_stage_lock(stage);
    pr_stage_put(stage, KV_GATE, pr_buf_slice(&key), pr_buf_slice(&value));
    pr_stage_unlock(stage);
    pr_buf_fini(&key);
    pr_buf_fini(&value);
}

static void expect(const struct suspensions *l, const struct pr_config *c, const char *destination, unsigned connections,
                   uint64_t rate, const char *connections_by)
{
    struct pr_conf_limit limit;
    const struct suspension *by = sched_suspensions_limit_by(l, c, pr_slice_str(destination), "connections");
    sched_suspensions_limits(l, c, pr_slice_str(destination), &limit);
    assert_int_equal(limit.connections, connections);
    assert_int_equal(limit.rate.count, rate);
    assert_int_equal(limit.messages_per_connection, 50);
    assert_true(connections_by == NULL ? by == NULL : by != NULL && pr_slice_eq_str(by->name, connections_by));
}

static void expect_why(const struct suspensions *l, const struct pr_config *c, const char *destination, const char *want)
{
    const struct why w = {.config = c, .destination = pr_slice_str(destination), .now_ms = l->now_ms, .state = "normal", .ready = 9,
                          .connections = 2, .limit = 2, .window = 2, .limits = l};
    struct pr_buf out = {0};
    sched_why_write(&w, &out);
    assert_string_equal(pr_buf_cstr(&out), want);
    pr_buf_fini(&out);
}

/* A limit for the destination itself overrides the provider's, setting by setting; everything else comes from the
 * configuration. Each ends at its time, by the reader's clock. */
static void test_limits(void **state)
{
    static const char text[] = "hostname: mx.example.com\n"
                               "limits: [{destination: \"*\", connections: 7, rate: 30/min, messages_per_connection: 50}]\n"
                               "providers: [{name: big, domains: [big.example, mail.example]}]\n";
    struct kv *kv = pr_kv_mem_new();
    struct stage *stage = NULL;
    struct pr_config *c = NULL;
    struct suspensions l = {.of = SUSPENSION_OF_LIMITS, .now_ms = 5000};
    (void)state;
    assert_int_equal(pr_config_parse(PR_SLICE_LIT(text), "t.yaml", &c, NULL), 0);
    assert_int_equal(pr_stage_open(kv, &stage), 0);
    store(stage, SUSPENSION_OF_MAIL, SUSPENSION_DESTINATION, "other.example", UINT64_MAX, "");
    store(stage, SUSPENSION_OF_LIMITS, SUSPENSION_DESTINATION, "gone.example", 101 * hour, "connections=1");
    store(stage, SUSPENSION_OF_LIMITS, SUSPENSION_DESTINATION, "big.example", 103 * hour, "connections=2");
    store(stage, SUSPENSION_OF_LIMITS, SUSPENSION_PROVIDER, "big", 104 * hour, "connections=3 rate=unlimited");
    assert_int_equal(sched_suspensions_read(&l, stage, 102 * hour), 0);
    assert_int_equal(l.n, 2);
    expect(&l, c, "other.example", 7, 30, NULL);
    expect(&l, c, "gone.example", 7, 30, NULL);
    expect(&l, c, "big.example", 2, 0, "big.example");
    expect(&l, c, "mail.example", 3, 0, "big");
    expect_why(&l, c, "big.example", "All 2 allowed connections (set by me until 01:00 UTC: slow down) are in use.");
    expect_why(&l, c, "mail.example", "All 2 allowed connections (set by me for the provider big until 02:00 UTC: slow down) are in "
                                      "use.");
    expect_why(&l, c, "other.example", "All 2 allowed connections (limits[].connections, t.yaml:2) are in use.");
    assert_int_equal(sched_suspensions_next(&l), 5000 + hour);
    l.now_ms = 5000 + hour;
    expect(&l, c, "big.example", 3, 0, "big");
    l.now_ms = sched_suspensions_next(&l);
    expect(&l, c, "big.example", 7, 30, NULL);
    assert_true(sched_suspensions_next(&l) == UINT64_MAX);
    sched_suspensions_fini(&l);
    pr_config_unref(c);
    pr_stage_free(stage);
    kv_close(kv);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rows),
        cmocka_unit_test(test_stored_before),
        cmocka_unit_test(test_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
