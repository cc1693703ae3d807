#include <errno.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/sys/rights.h"

static void *do_nothing(void *data) { return data; }

static void test_rights_are_given_up_only_before_the_first_thread(void **state)
{
    pthread_t thread;
    (void)state;
    assert_true(pr_rights_keep(PR_RIGHT_LOW_PORTS));
    assert_false(pr_rights_held(PR_RIGHT_CHANGE_USER));

    assert_int_equal(pthread_create(&thread, NULL, do_nothing, NULL), 0);
    assert_false(pr_rights_keep(0));
    assert_int_equal(errno, EBUSY);
    assert_int_equal(pthread_join(thread, NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rights_are_given_up_only_before_the_first_thread)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
