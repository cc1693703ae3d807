#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "ingress/shell/shares/shares.h"

enum { MIB = 1 << 20, GREEDY = 100, USES = 3000 };

struct scene {
    struct budget budget;
    struct shares *shares;
    struct share_use greedy[USES], modest[4];
};

static struct scene *scene_new(unsigned tenants)
{
    struct scene *s = pr_new(struct scene);
    budget_set_limit(&s->budget, UINT64_C(128) * MIB);
    s->shares = ing_shares_new(&s->budget, NULL, 1);
    for (unsigned i = 0; i < USES; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "t%u", i % tenants);
        ing_share_begin(&s->greedy[i], s->shares, pr_slice_str(name));
    }
    for (size_t i = 0; tenants > 1 && i < PR_ARRAY_LEN(s->modest); i++)
        ing_share_begin(&s->modest[i], s->shares, PR_SLICE_LIT("modest"));
    return s;
}

static void scene_free(struct scene *s)
{
    for (size_t i = 0; i < USES; i++)
        ing_share_end(&s->greedy[i]);
    for (size_t i = 0; i < PR_ARRAY_LEN(s->modest); i++)
        ing_share_end(&s->modest[i]);
    ing_shares_free(s->shares);
    pr_free(s);
}

static void test_a_single_tenant_gets_all(void **state)
{
    struct scene *s = scene_new(1);
    (void)state;
    for (struct share_use *u = s->greedy; u < s->greedy + USES; u++)
        assert_true(ing_share_memory(u, MIB) && ing_share_request(u, 128) && ing_share_slots(u, 256, MIB));
    scene_free(s);
}

static void test_many_greedy_tenants_leave_room(void **state)
{
    struct scene *s = scene_new(GREEDY);
    struct pr_buf evicted = {0};
    uint64_t bytes = 0, requests = 0, slots = 0, left = 2048;
    (void)state;
    for (struct share_use *u = s->greedy; u < s->greedy + USES; u++) {
        if (ing_share_memory(u, UINT64_C(4) * MIB) || ing_share_memory(u, 20000))
            bytes += u->held[SHARE_MEMORY];
        requests += ing_share_request(u, 128);
        slots += ing_share_slots(u, 16, 0) ? 16 : 0;
        left -= ing_share_connection(u, left, 2048, &evicted);
    }
    assert_true(bytes + MIB < budget_ceiling(&s->budget, false) && requests < 224 && slots <= 1024 && left > 128);
    assert_true(ing_share_request(s->modest, 128));
    for (size_t i = 0; i < PR_ARRAY_LEN(s->modest); i++)
        assert_true(ing_share_memory(&s->modest[i], 40000) && ing_share_connection(&s->modest[i], 128, 2048, &evicted));
    assert_true(evicted.len > 0);
    pr_buf_fini(&evicted);
    scene_free(s);
}

static void test_processor_time(void **state)
{
    struct scene *s = scene_new(2);
    (void)state;
    assert_false(ing_share_time(s->greedy, SHARE_SMTP_TIME, 1000000));
    assert_true(ing_share_time(s->modest, SHARE_SMTP_TIME, 5000));
    scene_free(s);
}

static bool may_go_on(struct shares *s, const char *tenant, uint64_t spent_us)
{
    struct share_use u = {0};
    ing_share_begin(&u, s, pr_slice_str(tenant));
    bool admitted = ing_share_time(&u, SHARE_SMTP_TIME, spent_us);
    ing_share_end(&u);
    return admitted;
}

static void test_the_only_sender_gets_all_until_another_comes(void **state)
{
    struct shares *s = ing_shares_new(NULL, NULL, 1);
    (void)state;
    ing_shares_expect_several(s);
    assert_true(may_go_on(s, "large", 1000000));
    assert_true(may_go_on(s, "small", 100));
    assert_false(may_go_on(s, "large", 1000000));
    ing_shares_free(s);
}

static void test_a_slow_queue_leaves_less(void **state)
{
    struct shares *s = ing_shares_new(NULL, NULL, 1);
    (void)state;
    assert_true(may_go_on(s, "small", 100));
    assert_true(may_go_on(s, "large", 50000));
    ing_shares_slow_down(s, PR_MONO_NEVER);
    assert_false(may_go_on(s, "large", 50000));
    ing_shares_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_only_sender_gets_all_until_another_comes),
        cmocka_unit_test(test_a_slow_queue_leaves_less),
        cmocka_unit_test(test_a_single_tenant_gets_all),
        cmocka_unit_test(test_many_greedy_tenants_leave_room),
        cmocka_unit_test(test_processor_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
