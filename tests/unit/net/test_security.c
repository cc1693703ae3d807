/* The table made from the configuration and its keys: which roles each socket accepts, and which combinations are refused. */
#include "loop.h"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/conf/load.h"
#include "secure.h"

struct bench {
    char dir[32];
    struct pr_key_pair q1, q2, edge;
    struct pr_config *config;
    struct pr_buf why;
};

static void load_config(struct bench *b, const char *key_1)
{
    struct pr_buf yaml = {0};
    pr_config_unref(b->config);
    b->config = NULL;
    pr_buf_printf(&yaml,
                  "hostname: mx.test.example\ncluster:\n  node: q1\n  keys: %s\n  nodes:\n"
                  "    - {name: q1, address: \"tcp://127.0.0.1:7101\", key: \"%s\"}\n"
                  "    - {name: q2, address: \"tcp://127.0.0.1:7201\", key: \"%s\"}\n",
                  b->dir, key_1, b->q2.public_key);
    assert_int_equal(pr_config_parse(pr_buf_slice(&yaml), "test", &b->config, NULL), 0);
    pr_buf_fini(&yaml);
}

static void start(struct bench *b)
{
    *b = (struct bench){.dir = "/tmp/pr-security-XXXXXX",
                        .q1 = make_keys(PR_ROLE_SCHEDULER, "q1"),
                        .q2 = make_keys(PR_ROLE_SCHEDULER, "q2"),
                        .edge = make_keys(PR_ROLE_INGRESS, "edge")};
    assert_non_null(mkdtemp(b->dir));
    assert_int_equal(pr_key_pair_write(b->dir, &b->q1, &b->why), 0);
    assert_int_equal(pr_key_pair_write(b->dir, &b->edge, &b->why), 0);
    struct pr_allowed a = allowed(&b->edge);
    assert_int_equal(pr_allow_list_add(b->dir, &a, &b->why), 0);
    load_config(b, b->q1.public_key);
}

static void remove_file(struct bench *b, const char *name)
{
    char path[64];
    (void)snprintf(path, sizeof path, "%s/%s", b->dir, name);
    (void)unlink(path);
}

static void end(struct bench *b)
{
    remove_file(b, "scheduler.key");
    remove_file(b, "ingress.key");
    remove_file(b, "allowed");
    assert_int_equal(rmdir(b->dir), 0);
    pr_config_unref(b->config);
    pr_buf_fini(&b->why);
}

static int load(struct bench *b, enum pr_role role, struct pr_security **ret)
{
    pr_buf_clear(&b->why);
    int rc = pr_security_load(b->config, role, ret, &b->why);
    assert_true((rc == 0) == (*ret != NULL));
    assert_true((rc == 0) == (b->why.len == 0));
    return rc;
}

static unsigned roles_at(const struct pr_security *s, const char *address, const char *key)
{
    const struct pr_secured_endpoint *e = pr_map_get_str(&s->endpoints, pr_slice_str(address));
    assert_non_null(e);
    assert_string_equal(e->key, key);
    return e->roles;
}

static void test_tables(void **state)
{
    (void)state;
    struct bench b;
    struct pr_security *s;
    start(&b);
    assert_int_equal(load(&b, PR_ROLE_SCHEDULER, &s), 0);
    assert_int_equal(roles_at(s, "tcp://127.0.0.1:7101", b.q1.public_key), ROLES_LANES | ROLES_PEERS);
    assert_int_equal(roles_at(s, "tcp://127.0.0.1:7102", b.q1.public_key), ROLES_LANES | ROLES_PEERS);
    assert_int_equal(roles_at(s, "tcp://127.0.0.1:7103", b.q1.public_key), ROLES_PEERS);
    assert_int_equal(roles_at(s, "tcp://127.0.0.1:7203", b.q2.public_key), ROLES_PEERS);
    assert_int_equal(pr_map_count(&s->endpoints), 6);
    assert_int_equal(pr_map_count(&s->allowed), 3); /* the nodes and the list */
    const struct pr_allowed *a = pr_map_get_str(&s->allowed, pr_slice_str(b.q2.public_key));
    assert_int_equal(a->role, PR_ROLE_SCHEDULER);
    assert_string_equal(a->node, "q2");
    assert_string_equal(s->own.secret_key, b.q1.secret_key);
    pr_security_free(s);
    /* Others need to know nobody but the nodes. */
    assert_int_equal(load(&b, PR_ROLE_INGRESS, &s), 0);
    assert_int_equal(pr_map_count(&s->allowed), 2);
    pr_security_free(s);
    end(&b);
}

static void test_misfits(void **state)
{
    (void)state;
    struct bench b;
    struct pr_security *s;
    start(&b);
    assert_int_equal(load(&b, PR_ROLE_DELIVERER, &s), PR_ENOTFOUND);
    /* The list of nodes knows us by another key. */
    load_config(&b, make_keys(PR_ROLE_SCHEDULER, "q1").public_key);
    assert_int_equal(load(&b, PR_ROLE_SCHEDULER, &s), PR_ECONFLICT);
    load_config(&b, b.q1.public_key);
    /* A scheduler's key is listed as somebody else's. */
    struct pr_allowed a = allowed(&b.q2);
    a.role = PR_ROLE_INGRESS;
    assert_int_equal(pr_allow_list_add(b.dir, &a, &b.why), 0);
    assert_int_equal(load(&b, PR_ROLE_SCHEDULER, &s), PR_ECONFLICT);
    assert_int_equal(load(&b, PR_ROLE_INGRESS, &s), 0);
    pr_security_free(s);
    assert_int_equal(pr_allow_list_remove(b.dir, pr_slice_str(a.key), &b.why), 0);
    assert_int_equal(load(&b, PR_ROLE_SCHEDULER, &s), 0);
    pr_security_free(s);
    end(&b);
}

static void test_no_keys(void **state)
{
    (void)state;
    struct pr_config *c = NULL;
    struct pr_security *s = (void *)&c;
    struct pr_buf why = {0};
    assert_int_equal(pr_config_load(NULL, &c, NULL), 0);
    assert_int_equal(pr_security_load(c, PR_ROLE_SCHEDULER, &s, &why), 0);
    assert_null(s);
    pr_config_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tables),
        cmocka_unit_test(test_misfits),
        cmocka_unit_test(test_no_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
