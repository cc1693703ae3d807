/* Tables on other servers: their settings, files in the form of Postfix, netstrings; and what happens when no server is there. */
#include "tests/unit/table/fixture.h"

#include "common/table/netstring.h"
#include "common/table/remote.h"

/* Reads a file with these lines. Returns what is wrong, or "". */
static const char *read_cf(const char *text, struct pr_arena *arena, struct remote_settings *ret, char room[512])
{
    struct world w;
    char path[128];
    struct pr_table_notes notes = {0};
    world_dir(&w);
    world_write(&w, "cf", text);
    (void)snprintf(path, sizeof path, "%s/cf", w.dir);
    struct pr_conf_table conf = {.name = (char *)(uintptr_t)"t", .type = PR_TABLE_MYSQL, .file = path, .timeout_ms = 5000, .connections = 1};
    (void)pr_remote_settings(&conf, arena, ret, &notes);
    const char *said = strstr(pr_buf_cstr(&notes.text), "/cf");
    (void)snprintf(room, 512, "%s", said == NULL ? "" : said + 3);
    pr_table_notes_fini(&notes);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(w.dir), 0);
    return room;
}

static void test_files_of_postfix(void **state)
{
    (void)state;
    struct pr_arena a = {0};
    struct remote_settings s;
    char said[512];
    assert_string_equal(read_cf("# comment\n hosts = lost\nhosts = inet:db1:3307, db2 [2001:db8::1]:5 unix:/run/x\n\tunix:/run/y\n\nuser=me\n"
                                "password = a = b # c\ndbname =x\nquery = SELECT 1\n  FROM t\n# between\n  WHERE a='%s'\ntimeout = 2\n"
                                "domain = a.test, b.test\nexpansion_limit = 3",
                                &a, &s, said), "");
    assert_int_equal(s.n_servers, 5);
    assert_string_equal(s.servers[0].host, "db1");
    assert_int_equal(s.servers[0].port, 3307);
    assert_string_equal(s.servers[1].host, "db2");
    assert_string_equal(s.servers[2].host, "2001:db8::1");
    assert_int_equal(s.servers[2].port, 5);
    assert_string_equal(s.servers[4].path, "/run/y");
    assert_string_equal(s.password, "a = b # c");
    assert_string_equal(s.query, "SELECT 1  FROM t  WHERE a='%s'");
    assert_int_equal(s.timeout_ms, 2000);
    assert_int_equal(s.domains.n, 2);
    assert_int_equal(s.expansion_limit, 3);
    assert_string_equal(read_cf("query = x\ntls_ciphers = y\n", &a, &s, said), ":2: warning: tls_ciphers: is not known");
    assert_string_equal(s.servers[0].host, "localhost");
    assert_string_equal(read_cf("scope = all\n", &a, &s, said), ":1: scope: sub, one or base");
    assert_string_equal(read_cf("hosts\n", &a, &s, said), ":1: hosts: has no value");
    assert_string_equal(read_cf("result_format = %x\n", &a, &s, said),
                        ": result_format: after % only s, u, d, S, U, D, 1 to 9 and % have a meaning; write %% for a percent sign");
    pr_arena_fini(&a);
}

static void test_netstrings(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int rc;
    } rows[] = {{"", PR_EAGAIN},   {"5", PR_EAGAIN},     {"5:hel", PR_EAGAIN},  {"5:hello", PR_EAGAIN}, {"5:hello,", 0}, {"0:,", 0},
                {"x", PR_EPARSE},  {":,", PR_EPARSE},    {"5:hello;", PR_EPARSE}, {"5:hello,x", PR_EPARSE}, {"11:hello", PR_EPARSE},
                {"-1:", PR_EPARSE}, {"99999999999", PR_EPARSE}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct pr_slice got;
        if (pr_netstring_parse(pr_slice_str(rows[i].text), 10, &got) != rows[i].rc)
            fail_msg("%s", rows[i].text);
    }
    struct pr_buf b = {0};
    pr_netstring_add(PR_SLICE_LIT("a b"), &b);
    assert_string_equal(pr_buf_cstr(&b), "3:a b,");
    pr_buf_fini(&b);
}

/* A socketmap needs no library. Nobody listens there. */
static void test_no_server(void **state)
{
    (void)state;
    struct world w;
    world_dir(&w);
    world_start(&w, "  - {name: a, type: socketmap, servers: ['unix:%s/none'], query: x, timeout: 300ms}\n"
                    "  - {name: b, type: socketmap, servers: ['unix:%s/none'], query: x, timeout: 5m}\n");
    /* While the outage is young, the look-up waits for its end; later ones have the reason at once. */
    const char *said = look(&w, "a", "key");
    assert_true(said[0] == '!');
    while (strcmp(said, "!no answer in time") == 0)
        said = look(&w, "a", "key");
    assert_non_null(strstr(said, "/none: No such file or directory"));
    /* Closing does not wait for look-ups under way, and their callbacks are not called. */
    struct answer pending[100] = {0};
    for (size_t i = 0; i < 100; i++)
        assert_true(pr_table_find(w.tables, PR_SLICE_LIT("b"), PR_SLICE_LIT("key"), on_found, &pending[i]) != 0);
    world_end(&w);
    for (size_t i = 0; i < 100; i++)
        assert_int_equal(pending[i].n, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_files_of_postfix), cmocka_unit_test(test_netstrings), cmocka_unit_test(test_no_server)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
