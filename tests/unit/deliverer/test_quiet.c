/* Mail that a destination does not want for a while. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "deliverer/core/quiet.h"

#define S(x) PR_SLICE_LIT(x)

static struct dlv_quiet_of sender(const char *domain) { return (struct dlv_quiet_of){MAIL_SILENCE_SENDER, pr_slice_str(domain), S("gmail.example")}; }

static void test_quiet(void **state)
{
    struct dlv_quiet *q = pr_new(struct dlv_quiet);
    pr_mono now = {1000}, later = {61000};
    struct dlv_quiet_of shop = sender("Shop.example"), same = sender("shop.example"), other = sender("other.example"),
                        elsewhere = {MAIL_SILENCE_SENDER, S("shop.example"), S("yahoo.example")},
                        tenant = {MAIL_SILENCE_TENANT, S("shop.example"), S("gmail.example")};
    assert_true(dlv_quiet_put(q, &shop, S("gmail-domain-rate"), now, later));
    assert_string_equal(dlv_quiet_get(q, &same, now)->rule, "gmail-domain-rate");
    assert_null(dlv_quiet_get(q, &other, now));
    assert_null(dlv_quiet_get(q, &elsewhere, now));
    assert_null(dlv_quiet_get(q, &tenant, now));
    assert_null(dlv_quiet_get(q, &same, later));
    assert_false(dlv_quiet_put(q, &same, S(""), now, now));
    assert_null(dlv_quiet_get(q, &same, now));
    pr_free(q);
    (void)state;
}

/* Mail that was on its way is refused as well: it prolongs the silence, and nobody needs to hear of it. */
static void test_burst(void **state)
{
    struct dlv_quiet *q = pr_new(struct dlv_quiet);
    struct dlv_quiet_of of = {MAIL_SILENCE_SOURCE, S(""), S("gmail.example")};
    assert_true(dlv_quiet_put(q, &of, S("r"), (pr_mono){1000}, (pr_mono){601000}));
    assert_false(dlv_quiet_put(q, &of, S("r"), (pr_mono){3000}, (pr_mono){603000}));
    assert_non_null(dlv_quiet_get(q, &of, (pr_mono){602000}));
    assert_false(dlv_quiet_put(q, &of, S("r"), (pr_mono){3000}, (pr_mono){5000}));
    assert_non_null(dlv_quiet_get(q, &of, (pr_mono){602000}));
    assert_true(dlv_quiet_put(q, &of, S("r"), (pr_mono){602500}, (pr_mono){1202500}));
    assert_true(dlv_quiet_put(q, &of, S("r"), (pr_mono){2000000}, (pr_mono){2001000}));
    pr_free(q);
    (void)state;
}

/* Far more senders than it has room for: what is asked for is true or forgotten, and the latest is there. */
static void test_many(void **state)
{
    struct dlv_quiet *q = pr_new(struct dlv_quiet);
    char name[40];
    unsigned found = 0;
    for (unsigned i = 0; i < 10 * DLV_QUIET_MAX; i++) {
        (void)snprintf(name, sizeof name, "d%u.example", i);
        struct dlv_quiet_of of = sender(name);
        assert_true(dlv_quiet_put(q, &of, S("r"), (pr_mono){10}, (pr_mono){1000 + i}));
        assert_non_null(dlv_quiet_get(q, &of, (pr_mono){10}));
    }
    for (unsigned i = 0; i < 10 * DLV_QUIET_MAX; i++) {
        (void)snprintf(name, sizeof name, "d%u.example", i);
        struct dlv_quiet_of of = sender(name);
        found += dlv_quiet_get(q, &of, (pr_mono){10}) != NULL;
    }
    assert_in_range(found, DLV_QUIET_MAX / 2, DLV_QUIET_MAX);
    pr_free(q);
    (void)state;
}

/* One message asks each millisecond, for ten seconds. */
static void test_rate(void **state)
{
    struct dlv_quiet *q = pr_new(struct dlv_quiet);
    struct dlv_quiet_of of = sender("shop.example"), other = sender("calm.example");
    uint64_t again_ms = 0, went = 0;
    assert_true(dlv_quiet_slow(q, &of, S("r"), (pr_mono){1000}, (pr_mono){11000}, 100000, false));
    assert_false(dlv_quiet_slow(q, &of, S("r"), (pr_mono){1000}, (pr_mono){11000}, 200000, true)); /* its part of the rate */
    assert_null(dlv_quiet_get(q, &of, (pr_mono){1000}));
    assert_null(dlv_quiet_turn(q, &other, (pr_mono){1000}, true, &again_ms));
    for (uint64_t turn = 0; turn < 3; turn++) {
        assert_non_null(dlv_quiet_turn(q, &of, (pr_mono){1000}, false, &again_ms));
        assert_int_equal(again_ms, 101 + 200 * turn);
    }
    for (uint64_t ms = 1000; ms < 11000; ms++) {
        went += dlv_quiet_turn(q, &of, (pr_mono){ms}, true, &again_ms) == NULL;
        assert_true(ms + again_ms <= 11002);
    }
    assert_int_equal(went, 50);
    assert_null(dlv_quiet_turn(q, &of, (pr_mono){11000}, true, &again_ms));
    pr_free(q);
    (void)state;
}

static void test_destinations_with_similar_names(void **state)
{
    struct dlv_quiet *q = pr_new(struct dlv_quiet);
    const struct dlv_quiet_of of = {MAIL_SILENCE_SENDER, S("shop.example"), S("[mailout1.example.net]:587")};
    assert_true(dlv_quiet_put(q, &of, S("r"), (pr_mono){1000}, (pr_mono){2000}));
    for (size_t at = 0; at < of.destination.len; at++) {
        for (int bits = 1; bits < 32; bits++) {
            char name[32];
            memcpy(name, of.destination.ptr, of.destination.len);
            name[at] = (char)(name[at] ^ bits);
            struct dlv_quiet_of other = {0, of.name, pr_slice(name, of.destination.len)};
            for (; other.about < MAIL_SILENCE_NR; other.about++)
                assert_null(dlv_quiet_get(q, &other, (pr_mono){1000}));
        }
    }
    pr_free(q);
    (void)state;
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_quiet), cmocka_unit_test(test_burst), cmocka_unit_test(test_many), cmocka_unit_test(test_rate),
                                       cmocka_unit_test(test_destinations_with_similar_names)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
