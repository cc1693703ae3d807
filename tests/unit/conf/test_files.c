/* A configuration of several files: which are read, how they are merged, and what a reload finds changed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/files.h"
#include "common/sys/file.h"

static int enter(void **state)
{
    char *dir = pr_strdup("/tmp/pr-files-XXXXXX");
    *state = dir;
    return mkdtemp(dir) == NULL || chdir(dir) != 0 || mkdir("d", 0700) != 0;
}

static int leave(void **state)
{
    int rc = chdir("/") != 0 || pr_file_remove_tree(*state) != 0;
    pr_free(*state);
    return rc;
}

static void put(const char *name, const char *text)
{
    assert_int_equal(pr_file_replace(".", name, 0600, pr_slice_str(text)), 0);
}

/* says: a part of the errors; NULL: there are none. */
static struct pr_config *load(const char *path, const char *says)
{
    struct pr_config *c = NULL;
    struct pr_conf_errors *e = NULL;
    struct pr_buf text = {0};
    int rc = pr_config_load(path, &c, &e);
    pr_conf_errors_render(e, &text);
    if (says == NULL ? rc != 0 : rc == 0 || strstr(pr_buf_cstr(&text), says) == NULL)
        fail_msg("wanted \"%s\", got: %s", says == NULL ? "" : says, pr_buf_cstr(&text));
    pr_conf_errors_free(e);
    pr_buf_fini(&text);
    return c;
}

static void test_merging(void **state)
{
    static const char *const ignored[] = {"d/a.yaml~", "d/.#a.yaml", "d/#a.yaml#", "d/a.yaml.dpkg-old", "d/README"};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(ignored); i++)
        put(ignored[i], "{nonsense");
    assert_int_equal(mkdir("d/..1", 0700) | symlink("..1", "d/..data") | symlink("..data/b.yml", "d/b.yml"), 0);
    assert_int_equal(symlink("a.yaml", "d/again.yaml") | mkdir("d/folder.yaml", 0700), 0);
    put("d/name", "mail.example.com\n");
    put("d/a.yaml", "hostname: ${file:name}\nqueue: {shards: 3}\npools: [{name: p, sources: [s]}]\n"
                    "ingress: {own_domains: [a.example]}\n");
    put("d/..1/b.yml", "\xef\xbb\xbfqueue:\r\n  lifetime: 1d\r\nsources: [{name: s, ipv4: 192.0.2.1}]\r\n"
                       "ingress: {own_domains: [b.example]}\r\n");
    put("d/c.yaml", "# nothing yet\n");
    put("main.yaml", "include: [d]\n");
    for (int i = 0; i < 2; i++) {
        struct pr_config *c = load(i == 0 ? "d" : "main.yaml", NULL);
        assert_string_equal(c->hostname, "mail.example.com");
        assert_true(c->queue.shards == 3 && c->queue.lifetime_ms == 86400000 && c->ingress.n_own_domains == 2);
        assert_string_equal(c->ingress.own_domains[1], "b.example");
        assert_string_equal(pr_config_file_of(c, "sources", &c->sources[0]), "d/b.yml");
        pr_config_unref(c);
    }
}

static void test_errors(void **state)
{
    static const char *const rows[][2] = {
        {"\nqueue: {shards: 3}", "d/b.yaml:2:9: error: queue.shards is already given in main.yaml:3"},
        {"tenants: [{name: t}]", "d/b.yaml:1:11: error: tenants already has an entry \"t\" in main.yaml:4"},
        {"queue:\n  lifetme: 1d", "d/b.yaml:2:3: error: unknown key \"lifetme\" in queue\n      lifetme: 1d"},
        {"tenants: {name: u}", "d/b.yaml:1:1: error: tenants is a list"},
        {"queue: 3", "d/b.yaml:1:1: error: queue is a group of keys"},
        {"- name: u", "d/b.yaml:1:1: error: the file is not a group of keys"},
        {"include: [main.yaml]", "d/b.yaml:1:1: error: an included file includes others"},
        {"a: b: c", "d/b.yaml:1:5: error: mapping values"},
        {"", "d/b.yaml: error: the file is empty"},
    };
    (void)state;
    load("d", "the directory has no file with settings");
    put("main.yaml", "hostname: mail.example.com\ninclude: [d]\nqueue: {shards: 3}\ntenants: [{name: t}]\n");
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        put("d/b.yaml", rows[i][0]);
        load("main.yaml", rows[i][1]);
    }
    assert_int_equal(unlink("d/b.yaml") | symlink("gone", "d/b.yaml") | mkfifo("d/c.yaml", 0600), 0);
    load("main.yaml", "main.yaml:2:11: error: cannot read d/b.yaml");
    load("main.yaml", "cannot read d/c.yaml: it is neither a file nor a directory");
}

static void test_moving_an_entry_is_no_change(void **state)
{
    (void)state;
    put("d/a.yaml", "hostname: mail.example.com\ntenants: [{name: t, rate: 1/s}, {name: u, rate: 2/s}]\n");
    struct pr_config *before = load("d", NULL);
    put("d/a.yaml", "hostname: mail.example.com\ntenants: [{name: u, rate: 3/s}]\n");
    put("d/b.yaml", "tenants: [{name: t, rate: 1/s}]\n");
    put("main.yaml", "include: [d/b.yaml, d/a.yaml]\n");
    struct pr_config *after = load("main.yaml", NULL);
    struct pr_conf_diff *d = pr_config_diff(before, after);
    assert_int_equal(d->n, 1);
    assert_string_equal(d->items[0].path, "tenants[u].rate");
    pr_conf_diff_free(d);
    pr_config_unref(before);
    pr_config_unref(after);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_merging, enter, leave),
        cmocka_unit_test_setup_teardown(test_errors, enter, leave),
        cmocka_unit_test_setup_teardown(test_moving_an_entry_is_no_change, enter, leave),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
