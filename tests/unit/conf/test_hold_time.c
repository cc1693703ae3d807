/* queue.hold_time outlasts every transaction, unless it is given. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/conf/load.h"

#define HOST "hostname: mail.example.com\n"

static uint64_t minutes_with(const char *yaml)
{
    struct pr_config *c = NULL;
    assert_int_equal(pr_config_parse(pr_slice_str(yaml), "test.yaml", &c, NULL), 0);
    uint64_t minutes = c->queue.hold_time_ms / 60000;
    pr_config_unref(c);
    return minutes;
}

static void test_the_default_follows_the_timeouts(void **state)
{
    (void)state;
    assert_int_equal(minutes_with(HOST), 15);
    assert_int_equal(minutes_with(HOST "delivery: {timeouts: {dot: 1m}}\n"), 15);
    assert_int_equal(minutes_with(HOST "delivery: {timeouts: {dot: 20m}}\n"), 25);
    assert_int_equal(minutes_with(HOST "limits: [{destination: slow.example, timeouts: {dot: 1h}}]\n"), 65);
    assert_int_equal(minutes_with(HOST "delivery: {timeouts: {dot: 20m}}\nqueue: {hold_time: 21m}\n"), 21);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_default_follows_the_timeouts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
