/* Three key rings whose frames the test carries: when a key may be used, and what a secret is bound to. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/sys/file.h"
#include "scheduler/state/keyring.h"
#include "scheduler/state/seal.h"

enum { NODES = 3 };

struct ring_node {
    struct world *world;
    struct keyring *ring;
    char dir[32];
    uint64_t id;
    bool cut_off;
};
struct world {
    struct ring_node nodes[NODES];
    struct wire_member members[NODES];
    struct pr_log log;
    struct pr_arena arena;
    pr_mono now;
};

static const struct cust_object owner = {.kind = CUST_DOMAIN, .name = {"a.example", 9}, .tenant = {"acme", 4}};

static void drop_line(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    (void)log;
    (void)level;
    (void)event;
    (void)fields;
}

static int set_up(void **state)
{
    struct world *w = *state = pr_new(struct world);
    w->log.emit = drop_line;
    w->now.ms = 100000;
    for (size_t i = 0; i < NODES; i++) {
        struct ring_node *n = &w->nodes[i];
        *n = (struct ring_node){.world = w, .dir = "/tmp/keyring-XXXXXX", .id = i + 1};
        assert_non_null(mkdtemp(n->dir));
        n->ring = sched_keyring_new(n->dir, NULL, &w->log);
        w->members[i] = (struct wire_member){.id = n->id, .voter = true};
    }
    return 0;
}

static int tear_down(void **state)
{
    struct world *w = *state;
    for (size_t i = 0; i < NODES; i++) {
        sched_keyring_free(w->nodes[i].ring);
        (void)pr_file_remove_tree(w->nodes[i].dir);
    }
    pr_arena_fini(&w->arena);
    pr_free(w);
    return 0;
}

static void carry(void *data, uint64_t member, struct pr_slice frame)
{
    const struct ring_node *from = data, *to = &from->world->nodes[member - 1];
    if (!from->cut_off && !to->cut_off)
        sched_keyring_hear(to->ring, from->id, frame, from->world->now);
}

static void run_for(struct world *w, unsigned seconds)
{
    const struct wire_cluster record = {.members = w->members, .n = NODES};
    for (; seconds > 0; seconds--) {
        w->now.ms += 1000;
        for (struct ring_node *n = w->nodes; n < w->nodes + NODES; n++)
            sched_keyring_step(n->ring, &(struct keyring_cluster){&record, n->id, carry, n}, w->now);
    }
}

static int seal_on(struct world *w, size_t node, struct cust_secret *ret)
{
    *ret = (struct cust_secret){.bytes = PR_SLICE_LIT("a private key")};
    return sched_seal(w->nodes[node].ring, &owner, ret, 0, &w->arena);
}

static int open_on(struct world *w, size_t node, const struct cust_object *o, const struct cust_secret *secret)
{
    struct pr_slice clear;
    PR_TRY(sched_unseal(w->nodes[node].ring, o, secret, &w->arena, &clear));
    assert_true(pr_slice_eq_str(clear, "a private key"));
    return 0;
}

static struct cust_secret first_secret(struct world *w)
{
    struct cust_secret secret;
    assert_int_equal(seal_on(w, 0, &secret), PR_EUNAVAIL);
    run_for(w, 6);
    assert_int_equal(seal_on(w, 0, &secret), 0);
    return secret;
}

static void test_a_secret_is_bound_to_its_object(void **state)
{
    struct world *w = *state;
    struct cust_secret secret = first_secret(w);
    struct cust_object others[] = {owner, owner, owner};
    others[0].kind = CUST_WEBHOOK;
    others[1].name = PR_SLICE_LIT("b.example");
    others[2].tenant = PR_SLICE_LIT("other");
    for (size_t i = 0; i < NODES; i++) {
        assert_int_equal(open_on(w, i, &owner, &secret), 0);
        assert_int_equal(open_on(w, i, &others[i], &secret), PR_ECORRUPT);
    }
    for (size_t at = 0; at < secret.bytes.len; at++) {
        char *copy = pr_arena_cstr(&w->arena, secret.bytes);
        copy[at] ^= 1;
        const struct cust_secret damaged = {secret.master, pr_slice(copy, secret.bytes.len)};
        assert_int_equal(open_on(w, 0, &owner, &damaged), PR_ECORRUPT);
    }
}

static void test_no_key_is_used_that_a_majority_has_not_stored(void **state)
{
    struct world *w = *state;
    struct cust_secret secret;
    w->nodes[2].cut_off = true;
    assert_int_equal(pr_file_remove_tree(w->nodes[1].dir), 0); /* it answers, but cannot store */
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(seal_on(w, 0, &secret), PR_EUNAVAIL);
        run_for(w, 1);
    }
    w->nodes[2].cut_off = false;
    run_for(w, 4);
    assert_int_equal(seal_on(w, 0, &secret), 0);
    assert_int_equal(open_on(w, 2, &owner, &secret), 0);
}

static void test_two_nodes_make_the_first_key_at_once(void **state)
{
    struct world *w = *state;
    struct cust_secret secrets[NODES];
    run_for(w, 2);
    for (unsigned round = 0; round < 6; round++) {
        bool sealed[NODES];
        for (size_t i = 0; i < NODES; i++)
            sealed[i] = seal_on(w, i, &secrets[i]) == 0;
        run_for(w, 1);
        for (size_t i = 0; i < NODES; i++)
            assert_true(!sealed[i] || open_on(w, (i + 1) % NODES, &owner, &secrets[i]) == 0);
    }
    assert_true(secrets[0].master != 0 && secrets[0].master == secrets[1].master);
    assert_true(secrets[1].master == secrets[2].master);
}

static void test_a_node_that_was_away_does_not_bring_a_removed_key_back(void **state)
{
    struct world *w = *state;
    struct cust_secret old = first_secret(w), secret;
    struct pr_buf why = {0};
    uint64_t id = 0;
    w->nodes[2].cut_off = true;
    assert_int_equal(sched_keyring_rotate(w->nodes[0].ring, &id, &why), 0);
    run_for(w, 10);
    assert_int_equal(seal_on(w, 2, &secret), PR_EUNAVAIL);
    assert_int_equal(seal_on(w, 1, &secret), 0);
    assert_true(secret.master == id);

    sched_keyring_free(w->nodes[0].ring);
    w->nodes[0].ring = sched_keyring_new(w->nodes[0].dir, NULL, &w->log);
    assert_int_equal(sched_keyring_remove(w->nodes[0].ring, id, &why), PR_ECONFLICT);
    assert_int_equal(sched_keyring_remove(w->nodes[0].ring, old.master, &why), 0);
    w->nodes[2].cut_off = false;
    run_for(w, 4);
    for (size_t i = 0; i < NODES; i++) {
        assert_int_equal(open_on(w, i, &owner, &secret), 0);
        assert_int_equal(open_on(w, i, &owner, &old), PR_ENOTFOUND);
    }
    pr_buf_fini(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_secret_is_bound_to_its_object, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_no_key_is_used_that_a_majority_has_not_stored, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_two_nodes_make_the_first_key_at_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_node_that_was_away_does_not_bring_a_removed_key_back, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
