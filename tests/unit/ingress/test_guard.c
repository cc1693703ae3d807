/* Failed AUTHs per network: what fills the bucket, what does not, and that it drains even while the client keeps trying. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <arpa/inet.h>

#include "ingress/shell/auth/auth_failures.h"

static const struct pr_rate rate = {.count = 3, .per_ms = 30000}; /* one drains in 10 s */

static struct in6_addr at(const char *text)
{
    struct in6_addr a = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
    if (inet_pton(AF_INET, text, &a.s6_addr[12]) != 1)
        assert_int_equal(inet_pton(AF_INET6, text, &a), 1);
    return a;
}

static bool full(struct guard *g, const char *address, uint64_t ms)
{
    struct in6_addr a = at(address);
    return ing_guard_full(g, &a, &rate, (pr_mono){ms});
}

static void fail_at(struct guard *g, const char *address, uint64_t said, uint64_t ms)
{
    struct in6_addr a = at(address);
    ing_guard_failed(g, &a, &rate, said, (pr_mono){ms});
}

static void fills_and_drains(void **state)
{
    (void)state;
    struct guard *g = ing_guard_new(1);
    for (unsigned i = 0; i < 3; i++) {
        assert_false(full(g, "192.0.2.1", 1000));
        fail_at(g, "192.0.2.1", 0, 1000);
    }
    assert_true(full(g, "192.0.2.1", 1000));
    /* Refused attempts do not fill the bucket: after 10 s one attempt is allowed, however often the client has tried. */
    for (uint64_t ms = 1000; ms < 11000; ms += 100)
        assert_true(full(g, "192.0.2.1", ms));
    assert_false(full(g, "192.0.2.1", 11000));
    fail_at(g, "192.0.2.1", 0, 11000);
    assert_true(full(g, "192.0.2.1", 11000));
    assert_false(full(g, "192.0.2.1", 100000));
    /* All of it again after the whole time. */
    for (unsigned i = 0; i < 3; i++) {
        assert_false(full(g, "192.0.2.1", 100000));
        fail_at(g, "192.0.2.1", 0, 100000);
    }
    assert_true(full(g, "192.0.2.1", 100000));
    ing_guard_free(g);
}

static void networks(void **state)
{
    (void)state;
    struct guard *g = ing_guard_new(1);
    fail_at(g, "192.0.2.1", 0, 0);
    fail_at(g, "192.0.2.77", 0, 0);
    fail_at(g, "192.0.2.255", 0, 0);
    assert_true(full(g, "192.0.2.200", 0));
    assert_false(full(g, "192.0.3.1", 0));
    for (unsigned i = 0; i < 3; i++)
        fail_at(g, "2001:db8:1:2::1", 0, 0);
    assert_true(full(g, "2001:db8:1:2:ffff::", 0));
    assert_false(full(g, "2001:db8:1:3::1", 0));
    ing_guard_free(g);
}

static void the_same_again_does_not_count(void **state)
{
    (void)state;
    struct guard *g = ing_guard_new(1);
    for (unsigned i = 0; i < 100; i++)
        fail_at(g, "192.0.2.1", 7, i);
    assert_false(full(g, "192.0.2.1", 100));
    fail_at(g, "192.0.2.1", 8, 100);
    fail_at(g, "192.0.2.1", 9, 100);
    assert_true(full(g, "192.0.2.1", 100));
    /* Different passwords in turn count as guesses. */
    for (unsigned i = 0; i < 40; i++)
        fail_at(g, "198.51.100.1", 100 + i % 20, 0);
    assert_true(full(g, "198.51.100.1", 0));
    ing_guard_free(g);
}

static void unlimited(void **state)
{
    (void)state;
    static const struct pr_rate none = {.count = 0};
    struct guard *g = ing_guard_new(1);
    struct in6_addr a = at("192.0.2.1");
    for (unsigned i = 0; i < 1000; i++)
        ing_guard_failed(g, &a, &none, 0, (pr_mono){0});
    assert_false(ing_guard_full(g, &a, &none, (pr_mono){0}));
    ing_guard_free(g);
}

/* Memory is bounded, and a flood of networks pushes out the ones that were quiet longest. */
static void many(void **state)
{
    (void)state;
    struct guard *g = ing_guard_new(1);
    for (unsigned i = 0; i < 3; i++)
        fail_at(g, "192.0.2.1", 0, 0);
    for (unsigned i = 0; i < 65536; i++) {
        struct in6_addr a = {.s6_addr = {0x20, 1, [4] = (uint8_t)(i >> 8), [5] = (uint8_t)i}};
        ing_guard_failed(g, &a, &rate, 0, (pr_mono){0});
    }
    assert_false(full(g, "192.0.2.1", 0));
    ing_guard_free(g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fills_and_drains), cmocka_unit_test(networks), cmocka_unit_test(the_same_again_does_not_count),
        cmocka_unit_test(unlimited),        cmocka_unit_test(many),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
