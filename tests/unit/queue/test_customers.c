/* Tenants, domains, credentials and webhooks as rows: commits, listings and the list of changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/endian.h"
#include "common/mail/heard.h"
#include "scheduler/storage/queue/customer_read.h"
#include "scheduler/storage/queue/customer_rows.h"
#include "tests/unit/queue/fsm_fixture.h"

static struct cust_change change(enum cust_op op, enum cust_kind kind, const char *name, const char *tenant,
                                 uint64_t expected)
{
    return (struct cust_change){.op = op,
                                .expected = expected,
                                .object = {.kind = kind, .name = pr_slice_str(name), .tenant = pr_slice_str(tenant)}};
}

#define TENANT(name, expected) change(CUST_PUT, CUST_TENANT, name, name, expected)
#define DOMAIN_OF(tenant, name) change(CUST_PUT, CUST_DOMAIN, name, tenant, CUST_ANY)
#define DELETE(kind, name) change(CUST_DELETE, kind, name, "", CUST_ANY)
#define COMMIT(w, ...)                                                                                                 \
    commit(w, (w)->index + 1, (struct cust_change[]){__VA_ARGS__},                                                     \
           sizeof((struct cust_change[]){__VA_ARGS__}) / sizeof(struct cust_change))

static struct cust_outcome commit(struct world *w, uint64_t token, const struct cust_change *changes, size_t n)
{
    struct pr_buf encoded = {0};
    struct cust_outcome outcome;
    for (size_t i = 0; i < n; i++)
        assert_int_equal(pr_wire_change_encode(&changes[i], &encoded), 0);
    struct cmd c = {.type = CMD_CUSTOMERS, .customers = {.wall_ms = w->now, .changes = pr_buf_slice(&encoded)}};
    pr_store_le(c.customers.token.bytes, token, sizeof token);
    world_do(w, &c);
    assert_int_equal(pr_customer_outcome(pr_fsm_stage(w->fsm), &c.customers.token, &outcome), 0);
    pr_buf_fini(&encoded);
    return outcome;
}

static struct cust_totals totals(struct world *w)
{
    struct cust_totals t;
    assert_int_equal(pr_customer_totals(pr_fsm_stage(w->fsm), &t), 0);
    return t;
}

static void assert_listed(struct world *w, const char *tenant, size_t limit, const char *expected)
{
    struct pr_arena arena = {0};
    struct pr_buf names = {0};
    struct cust_query q = {.kind = CUST_DOMAIN, .tenant = pr_slice_str(tenant), .limit = limit};
    for (struct cust_page page = {.more = true}; page.more; pr_buf_char(&names, '|')) {
        assert_int_equal(pr_customer_list(pr_fsm_stage(w->fsm), &q, &arena, &page), 0);
        for (size_t i = 0; i < page.n; i++) {
            q.after = page.items[i].name;
            pr_buf_printf(&names, "%.*s ", PR_SLICE_ARG(q.after));
        }
    }
    assert_string_equal(pr_buf_cstr(&names), expected);
    pr_buf_fini(&names);
    pr_arena_fini(&arena);
}

static void test_a_change_needs_the_revision_that_it_expects(void **state)
{
    struct world *w = *state;
    struct pr_arena arena = {0};
    struct cust_object o;
    assert_int_equal(COMMIT(w, TENANT("shop", 1)).verdict, CUST_GONE);
    assert_int_equal(COMMIT(w, TENANT("shop", CUST_ABSENT)).revision, 1);
    assert_int_equal(COMMIT(w, TENANT("shop", CUST_ABSENT)).verdict, CUST_EXISTS);
    w->now += 5;
    assert_int_equal(COMMIT(w, TENANT("shop", 1)).verdict, CUST_DONE);
    assert_int_equal(COMMIT(w, TENANT("shop", 1)).verdict, CUST_CHANGED);
    assert_int_equal(COMMIT(w, change(CUST_EXPECT, CUST_TENANT, "shop", "", 2)).revision, 2);
    world_reopen(w);
    assert_int_equal(pr_customer_read(pr_fsm_stage(w->fsm), CUST_TENANT, PR_SLICE_LIT("shop"), &arena, &o), 0);
    assert_true(o.revision == 2 && o.created.ms == NOW0 && o.changed.ms == NOW0 + 5);
    assert_int_equal(totals(w).count[CUST_TENANT], 1);
    pr_arena_fini(&arena);
}

static void test_a_commit_is_made_whole_or_not_at_all(void **state)
{
    struct world *w = *state;
    struct cust_change of_the_file = DOMAIN_OF("file", "f");
    of_the_file.tenant_in_file = true;
    struct cust_outcome o = COMMIT(w, TENANT("shop", CUST_ABSENT), DOMAIN_OF("shop", "a"), DOMAIN_OF("news", "b"));
    assert_true(o.verdict == CUST_NO_TENANT && o.index == 2 && totals(w).revision == 0);
    assert_listed(w, "", 9, "|");
    assert_int_equal(COMMIT(w, DOMAIN_OF("shop", "a"), TENANT("shop", CUST_ABSENT), of_the_file).verdict, CUST_DONE);
    assert_int_equal(COMMIT(w, DELETE(CUST_TENANT, "shop")).verdict, CUST_HAS_OBJECTS);
    o = COMMIT(w, DELETE(CUST_TENANT, "shop"), DELETE(CUST_DOMAIN, "a"), DOMAIN_OF("shop", "b"));
    assert_int_equal(o.verdict, CUST_NO_TENANT);
    assert_int_equal(COMMIT(w, DELETE(CUST_TENANT, "shop"), DELETE(CUST_DOMAIN, "a")).verdict, CUST_DONE);
    assert_true(totals(w).count[CUST_TENANT] == 0 && totals(w).count[CUST_DOMAIN] == 1);
    assert_listed(w, "shop", 9, "|");
}

static void test_a_repeated_commit_has_no_effect(void **state)
{
    struct world *w = *state;
    const struct cust_change put = TENANT("shop", CUST_ANY);
    assert_int_equal(commit(w, 1000, &put, 1).revision, 1);
    assert_int_equal(COMMIT(w, DELETE(CUST_TENANT, "shop")).revision, 2);
    world_reopen(w);
    assert_int_equal(commit(w, 1000, &put, 1).revision, 1);
    assert_int_equal(status_of(w, FSM_ADMIN_DONE), FSM_DUPLICATE);
    assert_int_equal(totals(w).count[CUST_TENANT], 0);
}

static void test_listings_keep_tenants_apart(void **state)
{
    struct world *w = *state;
    (void)COMMIT(w, TENANT("a", CUST_ANY), TENANT("ab", CUST_ANY), DOMAIN_OF("a", "x"), DOMAIN_OF("ab", "xy"),
                 DOMAIN_OF("a", "y"), DOMAIN_OF("a", "z"), change(CUST_PUT, CUST_CREDENTIAL, "c", "a", CUST_ANY));
    assert_listed(w, "", 2, "x xy |y z |");
    assert_listed(w, "a", 2, "x y |z |");
    (void)COMMIT(w, DOMAIN_OF("ab", "y"));
    assert_listed(w, "a", 9, "x z |");
    assert_listed(w, "ab", 1, "xy |y |");
}

static void test_changes_are_known_until_too_many_have_followed(void **state)
{
    enum { AT_ONCE = 512 };
    struct world *w = *state;
    struct pr_arena arena = {0};
    struct stage *stage = pr_fsm_stage(w->fsm);
    struct cust_change *many = pr_arena_alloc(&arena, AT_ONCE * sizeof *many);
    struct cust_news *news = NULL;
    size_t n = 0;
    (void)COMMIT(w, TENANT("shop", CUST_ANY), DOMAIN_OF("shop", "a"));
    (void)COMMIT(w, DELETE(CUST_DOMAIN, "a"), DELETE(CUST_DOMAIN, "never"));
    assert_int_equal(pr_customer_since(stage, 1, 9, &arena, &news, &n), 0);
    assert_true(n == 2 && !news[0].deleted && news[1].deleted && pr_slice_eq_str(news[1].name, "a"));
    assert_int_equal(pr_customer_since(stage, 4, 9, &arena, &news, &n), PR_ENOTFOUND);
    for (size_t i = 0; i < AT_ONCE; i++) {
        char *name = pr_arena_alloc(&arena, 8);
        (void)snprintf(name, 8, "t%zu", i);
        many[i] = TENANT(name, CUST_ANY);
    }
    while (totals(w).revision < CUST_NEWS_KEPT)
        (void)commit(w, w->index + 1, many, AT_ONCE);
    assert_int_equal(pr_customer_since(stage, 2, 1, &arena, &news, &n), PR_ENOTFOUND);
    assert_int_equal(pr_customer_since(stage, 3, 1, &arena, &news, &n), 0);
    assert_true(n == 1 && pr_slice_eq_str(news[0].name, "t0"));
    pr_arena_fini(&arena);
}

static void test_a_secret_in_clear_is_not_stored(void **state)
{
    struct pr_buf out = {0};
    struct cust_change key = DOMAIN_OF("shop", "a");
    struct cust_change hook = change(CUST_PUT, CUST_WEBHOOK, "shop/a", "shop", CUST_ANY);
    (void)state;
    key.object.as_domain = (struct cust_domain){.n_keys = 2, .keys[1].private_key.bytes = PR_SLICE_LIT("key")};
    hook.object.as_webhook = (struct cust_webhook){.previous_secret.bytes = PR_SLICE_LIT("secret")};
    assert_int_equal(pr_wire_change_encode(&key, &out), PR_EINVAL);
    assert_int_equal(pr_wire_change_encode(&hook, &out), PR_EINVAL);
    key.object.as_domain.keys[1].private_key.master = 7;
    assert_int_equal(pr_wire_change_encode(&key, &out), 0);
    pr_buf_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_a_change_needs_the_revision_that_it_expects),
        CASE(test_a_commit_is_made_whole_or_not_at_all),
        CASE(test_a_repeated_commit_has_no_effect),
        CASE(test_listings_keep_tenants_apart),
        cmocka_unit_test_setup_teardown(test_changes_are_known_until_too_many_have_followed, setup, teardown),
        cmocka_unit_test(test_a_secret_in_clear_is_not_stored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
