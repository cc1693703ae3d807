/* The cache of sending domains' keys: what it keeps, what it forgets, and what a job still holds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "deliverer/shell/message/parsed_keys.h"

enum { KEYS_MAX = 2 };

struct world {
    struct dlv_parsed_keys cache;
    struct pr_buf pem;
    struct cust_object domain;
};

static int set_up(void **state)
{
    struct world *w = *state = test_calloc(1, sizeof *w);
    dlv_parsed_keys_init(&w->cache, 1);
    assert_int_equal(pr_dkim_key_generate(DKIM_ED25519_SHA256, 0, &w->pem), 0);
    w->domain = (struct cust_object){.kind = CUST_DOMAIN, .revision = 1, .as_domain.n_keys = 1};
    w->domain.as_domain.keys[0] = (struct cust_key){
        .state = CUST_KEY_SIGNING, .selector = PR_SLICE_LIT("one"), .private_key.bytes = pr_buf_slice(&w->pem)};
    return 0;
}

static int tear_down(void **state)
{
    struct world *w = *state;
    dlv_parsed_keys_fini(&w->cache);
    pr_buf_fini(&w->pem);
    test_free(w);
    return 0;
}

static const struct dlv_domain *get(struct world *w, const char *name)
{
    w->domain.name = pr_slice_str(name);
    return dlv_parsed_keys_get(&w->cache, &w->domain, KEYS_MAX);
}

static bool is_kept(struct world *w, const struct dlv_domain *held)
{
    w->domain.name = held->name;
    const struct dlv_domain *now = dlv_parsed_keys_get(&w->cache, &w->domain, KEYS_MAX);
    bool same = now == held;
    assert_non_null(now->key);
    dlv_domain_unref(now);
    return same;
}

static void test_the_oldest_goes_and_a_job_keeps_it(void **state)
{
    struct world *w = *state;
    const uint8_t digest[32] = {0};
    struct pr_buf signature = {0};
    const struct dlv_domain *a = get(w, "a.example");
    const struct dlv_domain *b = get(w, "b.example");
    assert_true(is_kept(w, a));
    dlv_domain_unref(get(w, "c.example"));
    assert_int_equal(pr_lru_count(&w->cache.by_name), KEYS_MAX);
    assert_true(is_kept(w, a));
    assert_false(is_kept(w, b));
    assert_int_equal(pr_dkim_key_sign(b->key, digest, &signature), 0);
    pr_buf_fini(&signature);
    dlv_domain_unref(a);
    dlv_domain_unref(b);
}

static void test_only_another_key_is_parsed_again(void **state)
{
    struct world *w = *state;
    w->domain.as_domain.return_path = PR_SLICE_LIT("bounces.a.example");
    const struct dlv_domain *first = get(w, "a.example");
    w->domain.revision++;
    w->domain.as_domain.checks[CUST_RECORD_RETURN_PATH].finding = CUST_GOOD;
    const struct dlv_domain *checked = get(w, "a.example");
    w->domain.revision++;
    w->domain.as_domain.keys[0].selector = PR_SLICE_LIT("two");
    const struct dlv_domain *rotated = get(w, "a.example");
    assert_true(first->return_path.len == 0 && pr_slice_eq_str(checked->return_path, "bounces.a.example"));
    assert_ptr_equal(checked->key, first->key);
    assert_ptr_not_equal(rotated->key, first->key);
    assert_true(pr_slice_eq_str(first->selector, "one") && pr_slice_eq_str(rotated->selector, "two"));
    dlv_domain_unref(first);
    dlv_domain_unref(checked);
    dlv_domain_unref(rotated);
}

static void test_a_key_that_comes_later_is_used(void **state)
{
    struct world *w = *state;
    w->domain.as_domain.keys[0].private_key.bytes.len = 0;
    const struct dlv_domain *without = get(w, "a.example");
    assert_null(without->key);
    w->domain.as_domain.keys[0].private_key.bytes = pr_buf_slice(&w->pem);
    assert_false(is_kept(w, without));
    dlv_domain_unref(without);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_oldest_goes_and_a_job_keeps_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_only_another_key_is_parsed_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_key_that_comes_later_is_used, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
