/* A lane's cache of customers: how old an answer may be, whom it believes, and how much it keeps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/link/customer_book.h"

enum { BYTES_MAX = 64 << 10 };

struct lane {
    struct customer_book *book;
    pr_mono now;
    struct cust_ask ask;
    unsigned questions, answered;
    uint32_t asked_node;
    uint64_t asked_ms, asked_revision;
};

static void on_send(void *data, uint32_t node, const struct wire_customers *m)
{
    struct lane *l = data;
    l->questions += (unsigned)m->n;
    l->asked_node = node;
    l->asked_ms = m->asked_ms;
    l->asked_revision = m->items[0].revision;
}

static void on_answer(struct cust_ask *ask) { ((struct lane *)ask->owner)->answered++; }

static int setup(void **state)
{
    struct lane *l = pr_new(struct lane);
    l->book = pr_customer_book_new(
        &(struct customer_book_options){.bytes_max = BYTES_MAX, .signs = true, .send = on_send, .data = l});
    l->now.ms = 100000;
    l->ask = (struct cust_ask){.answered = on_answer, .owner = l};
    *state = l;
    return 0;
}

static int teardown(void **state)
{
    struct lane *l = *state;
    pr_customer_book_free(l->book);
    pr_free(l);
    return 0;
}

static struct wire_customers_state at(uint64_t revision)
{
    return (struct wire_customers_state){true, true, revision == 0 ? 0 : 1U << CUST_DOMAIN, revision};
}

static void hear(struct lane *l, uint32_t node, uint64_t revision)
{
    const struct wire_customers_state state = at(revision);
    pr_customer_nodes_hear(pr_customer_book_nodes(l->book), node, 1, &state, l->now);
}

static enum cust_answer ask(struct lane *l, const char *name)
{
    enum cust_answer a = pr_customer_book_ask(l->book, CUST_DOMAIN, pr_slice_str(name), &l->ask, l->now);
    pr_customer_book_flush(l->book, l->now);
    return a;
}

/* revision 0: there is no such domain. key NULL: the lane has that revision. */
static void answer(struct lane *l, uint64_t as_of, const char *name, uint64_t revision, const char *key)
{
    struct cust_object o = {.kind = CUST_DOMAIN, .name = pr_slice_str(name), .revision = revision};
    o.as_domain = (struct cust_domain){
        .n_keys = 1, .keys[0] = {.state = CUST_KEY_SIGNING, .private_key.bytes = pr_slice_str(key ? key : "")}};
    struct wire_customer item = {CUST_DOMAIN, o.name, revision, key == NULL ? NULL : &o};
    pr_customer_book_answers(
        l->book, &(struct wire_customers){.asked_ms = l->asked_ms, .state = at(as_of), .items = &item, .n = 1});
}

static void pass(struct lane *l, uint64_t ms)
{
    l->now.ms += ms;
    pr_customer_book_tick(l->book, l->now);
    pr_customer_book_flush(l->book, l->now);
}

static void test_a_cluster_without_objects_costs_nothing(void **state)
{
    struct lane *l = *state;
    assert_int_equal(ask(l, "a"), CUST_WAIT);
    hear(l, 0, 0);
    pass(l, 1);
    assert_true(l->answered == 1 && l->ask.state == CUST_NONE);
    size_t bytes = pr_customer_book_counts(l->book).bytes;
    pr_customer_nodes_lose(pr_customer_book_nodes(l->book), 0);
    assert_int_equal(ask(l, "b"), CUST_NONE);
    assert_true(l->questions == 0 && pr_customer_book_counts(l->book).bytes == bytes);
}

static void test_an_answer_is_used_for_a_second_after_a_change(void **state)
{
    struct lane *l = *state;
    hear(l, 0, 5);
    assert_int_equal(ask(l, "a"), CUST_WAIT);
    answer(l, 5, "a", 3, "key");
    assert_true(l->answered == 1 && l->ask.state == CUST_FOUND && l->ask.object->revision == 3);
    pass(l, 60000);
    hear(l, 0, 5);
    assert_true(ask(l, "a") == CUST_FOUND && l->questions == 1);
    hear(l, 0, 6);
    assert_true(ask(l, "a") == CUST_WAIT && l->asked_revision == 3);
    answer(l, 6, "a", 3, NULL);
    assert_int_equal(l->ask.state, CUST_FOUND);
    hear(l, 0, 7);
    pass(l, CUSTOMER_FRESH_MS - 1);
    assert_true(ask(l, "a") == CUST_FOUND && l->questions == 3); /* it is refreshed ahead */
    pass(l, 1);
    assert_int_equal(ask(l, "a"), CUST_WAIT);
    answer(l, 7, "a", 0, NULL);
    assert_int_equal(l->ask.state, CUST_NONE);
}

static void test_nothing_older_than_a_required_revision_is_used(void **state)
{
    struct lane *l = *state;
    hear(l, 0, 5);
    assert_int_equal(ask(l, "a"), CUST_WAIT);
    answer(l, 5, "a", 3, "key");
    hear(l, 1, 6);
    pr_customer_nodes_require(pr_customer_book_nodes(l->book), 6, l->now);
    assert_true(ask(l, "a") == CUST_WAIT && l->asked_node == 1);
    answer(l, 5, "a", 3, NULL);
    pass(l, 0);
    assert_true(l->answered == 1 && l->questions == 3);
    answer(l, 6, "a", 0, NULL);
    assert_true(l->answered == 2 && l->ask.state == CUST_NONE);
}

static void test_without_an_answer_the_result_is_unknown(void **state)
{
    struct lane *l = *state;
    hear(l, 0, 5);
    hear(l, 1, 5);
    assert_int_equal(ask(l, "a"), CUST_WAIT);
    uint32_t first = l->asked_node;
    pass(l, CUSTOMER_AGAIN_MS);
    assert_true(l->questions == 2 && l->asked_node != first);
    pass(l, CUSTOMER_WAIT_MS);
    assert_true(l->answered == 1 && l->ask.state == CUST_UNKNOWN);
    assert_int_equal(ask(l, "a"), CUST_WAIT);
    pr_customer_book_cancel(&l->ask);
    pass(l, CUSTOMER_WAIT_MS);
    assert_int_equal(l->answered, 1);
}

static void test_a_node_that_lacks_a_change_is_not_believed(void **state)
{
    struct lane *l = *state;
    for (int second = 0; second < 3; second++, pass(l, 1000)) {
        hear(l, 0, 9);
        hear(l, 1, 5);
    }
    pr_customer_nodes_lose(pr_customer_book_nodes(l->book), 0);
    assert_true(ask(l, "a") == CUST_WAIT && l->questions == 0);
    answer(l, 5, "a", 3, "key");
    assert_int_equal(l->answered, 0);
    pass(l, 5000); /* it still has a leader, so a backup was restored */
    hear(l, 1, 5);
    pass(l, 1);
    answer(l, 5, "a", 3, "key");
    assert_int_equal(l->ask.state, CUST_FOUND);
}

static void test_a_domain_without_its_key_is_asked_for_again(void **state)
{
    struct lane *l = *state;
    hear(l, 0, 5);
    assert_int_equal(ask(l, "a"), CUST_WAIT);
    answer(l, 5, "a", 3, "");
    pass(l, CUSTOMER_FRESH_MS);
    assert_true(ask(l, "a") == CUST_WAIT && l->asked_revision == 0);
    answer(l, 5, "a", 3, "key");
    assert_true(pr_slice_eq_str(l->ask.object->as_domain.keys[0].private_key.bytes, "key"));
}

static void test_memory_is_bounded_and_what_is_used_stays(void **state)
{
    struct lane *l = *state;
    char name[16];
    hear(l, 0, 5);
    for (unsigned i = 0; i < 5000; i++) {
        (void)snprintf(name, sizeof name, "d%u", i);
        assert_int_equal(ask(l, name), CUST_WAIT);
        answer(l, 5, name, 3, "key");
        assert_int_equal(ask(l, "d0"), CUST_FOUND);
        assert_true(pr_customer_book_counts(l->book).bytes <= BYTES_MAX);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_cluster_without_objects_costs_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_answer_is_used_for_a_second_after_a_change, setup, teardown),
        cmocka_unit_test_setup_teardown(test_nothing_older_than_a_required_revision_is_used, setup, teardown),
        cmocka_unit_test_setup_teardown(test_without_an_answer_the_result_is_unknown, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_node_that_lacks_a_change_is_not_believed, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_domain_without_its_key_is_asked_for_again, setup, teardown),
        cmocka_unit_test_setup_teardown(test_memory_is_bounded_and_what_is_used_stays, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
