/* A daemon's budget: who shares it, and how the daemon learns that it is nearly used up. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>

#include <cmocka.h>

#include "common/conf/parse/lost.h"
#include "common/daemon/resources.h"
#include "common/sys/heap.h"

#define MIB (UINT64_C(1) << 20)

static void discard(struct pr_log *log, enum pr_log_level level, const char *event, const struct pr_log_field *fields)
{
    (void)log;
    (void)level;
    (void)event;
    (void)fields;
}

static uint64_t sum_of_daemons(const struct pr_config *c, bool seated)
{
    static const unsigned daemons[] = {PR_CONF_BY_SCHEDULER, PR_CONF_BY_INGRESS, PR_CONF_BY_DELIVERER};
    struct pr_log log = {.emit_fields = discard};
    struct pr_resources r;
    uint64_t sum = 0;
    for (size_t i = 0; i < 3; i++) {
        pr_resources_init(&r, c, daemons[i], seated, &log);
        sum += r.budget.memory_bytes;
    }
    return sum;
}

static void test_who_shares(void **state)
{
    const struct pr_config c = {.memory_bytes = 1000 * MIB};
    (void)state;
    assert_int_equal(unsetenv(PR_TOGETHER_VARIABLE), 0);
    assert_int_equal(sum_of_daemons(&c, false), 3000 * MIB);
    assert_int_equal(sum_of_daemons(&c, true), 1000 * MIB);
    assert_int_equal(setenv(PR_TOGETHER_VARIABLE, "1", 1), 0);
    assert_int_equal(sum_of_daemons(&c, false), 1000 * MIB);
    assert_int_equal(unsetenv(PR_TOGETHER_VARIABLE), 0);
}

static bool is_low_at_next_look(struct pr_resources *r, uv_loop_t *loop)
{
    (void)uv_run(loop, UV_RUN_ONCE);
    return r->memory_low;
}

static void test_low_and_relieved(void **state)
{
    const size_t mail = 2 * pr_heap_used() + 64 * MIB;
    const struct pr_config c = {.memory_bytes = mail};
    struct pr_log log = {.emit_fields = discard};
    struct pr_resources r;
    uv_loop_t loop;
    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    pr_resources_init(&r, &c, PR_CONF_BY_SCHEDULER, false, &log);
    pr_resources_watch(&r, &loop);
    assert_false(is_low_at_next_look(&r, &loop));
    void *held = mmap(NULL, mail, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
    assert_true(held != MAP_FAILED);
    assert_true(is_low_at_next_look(&r, &loop));
    assert_int_equal(munmap(held, mail), 0);
    assert_false(is_low_at_next_look(&r, &loop));
    pr_resources_close(&r);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_who_shares),
        cmocka_unit_test(test_low_and_relieved),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
