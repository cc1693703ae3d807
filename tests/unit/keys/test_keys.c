/* Key files and allow-lists: new files can be read back, files that other users can read are refused, and nothing is overwritten. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/bus/keys.h"

struct dir {
    char path[32], file[64];
    struct pr_buf why;
};

static void dir_make(struct dir *d)
{
    *d = (struct dir){.path = "/tmp/pr-keys-XXXXXX"};
    assert_non_null(mkdtemp(d->path));
}

static const char *in(struct dir *d, const char *name)
{
    (void)snprintf(d->file, sizeof d->file, "%s/%s", d->path, name);
    return d->file;
}

static void dir_end(struct dir *d)
{
    static const char *const names[] = {"scheduler.key", "ingress.key", "deliverer.key", "admin.key", "allowed"};
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++)
        (void)unlink(in(d, names[i]));
    assert_int_equal(rmdir(d->path), 0);
    pr_buf_fini(&d->why);
}

static void write_text(struct dir *d, const char *name, const char *text)
{
    FILE *f = fopen(in(d, name), "w");
    assert_non_null(f);
    (void)fputs(text, f);
    (void)fclose(f);
    (void)chmod(in(d, name), 0600);
}

static void has(struct dir *d, const char *part)
{
    if (pr_slice_find_slice(pr_buf_slice(&d->why), pr_slice_str(part)) == SIZE_MAX)
        fail_msg("no \"%s\" in: %s", part, pr_buf_cstr(&d->why));
    pr_buf_clear(&d->why);
}

static struct pr_key_pair make(enum pr_role role, const char *node)
{
    struct pr_key_pair k;
    assert_int_equal(pr_key_pair_make(role, pr_slice_str(node), &k), 0);
    return k;
}

static void test_make(void **state)
{
    (void)state;
    struct pr_key_pair a = make(PR_ROLE_INGRESS, "edge-1"), b = make(PR_ROLE_INGRESS, "edge-1"), bad;
    assert_true(pr_key_valid(pr_slice_str(a.public_key)));
    assert_string_not_equal(a.public_key, b.public_key);
    static const char *const names[] = {"", "a b", "a/b", "a\n", "x123456789012345678901234567890123456789012345678901234567890123"};
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++)
        assert_int_equal(pr_key_pair_make(PR_ROLE_INGRESS, pr_slice_str(names[i]), &bad), PR_EINVAL);
    /* Keys that a configuration, a command line or the list would misread are never generated. */
    for (unsigned i = 0; i < 300; i++) {
        struct pr_key_pair k = make(PR_ROLE_ADMIN, "x");
        assert_null(strstr(k.public_key, "${"));
        assert_true(k.public_key[0] != '-' && k.public_key[0] != '#');
    }
}

static void test_pair_on_disk(void **state)
{
    (void)state;
    struct dir d;
    struct stat st;
    dir_make(&d);
    struct pr_key_pair k = make(PR_ROLE_SCHEDULER, "queue-1"), other = make(PR_ROLE_SCHEDULER, "queue-2"), r = {0};
    assert_int_equal(pr_key_pair_read(d.path, PR_ROLE_SCHEDULER, &r, &d.why), PR_ENOTFOUND);
    pr_buf_clear(&d.why);
    mode_t mask = umask(0);
    assert_int_equal(pr_key_pair_write(d.path, &k, &d.why), 0);
    (void)umask(mask);
    assert_int_equal(stat(in(&d, "scheduler.key"), &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_int_equal(pr_key_pair_write(d.path, &other, &d.why), PR_EEXIST);
    has(&d, "scheduler.key");
    assert_int_equal(pr_key_pair_read(d.path, PR_ROLE_SCHEDULER, &r, &d.why), 0);
    assert_memory_equal(&r, &k, sizeof r);
    static const struct {
        mode_t mode;
        int rc;
    } modes[] = {{0400, 0}, {0640, 0}, {0660, PR_EDENIED}, {0604, PR_EDENIED}, {0644, PR_EDENIED}, {0602, PR_EDENIED}};
    for (size_t i = 0; i < PR_ARRAY_LEN(modes); i++) {
        assert_int_equal(chmod(in(&d, "scheduler.key"), modes[i].mode), 0);
        assert_int_equal(pr_key_pair_read(d.path, PR_ROLE_SCHEDULER, &r, &d.why), modes[i].rc);
        assert_int_equal(pr_keys_check(d.path, &d.why), modes[i].rc);
        if (modes[i].rc != 0)
            has(&d, "chmod 600");
    }
    /* Never the secret, whatever is wrong. */
    assert_int_equal(chmod(in(&d, "scheduler.key"), 0600), 0);
    assert_int_equal(rename(in(&d, "scheduler.key"), "/tmp/pr-keys-moved"), 0);
    assert_int_equal(rename("/tmp/pr-keys-moved", in(&d, "ingress.key")), 0);
    assert_int_equal(pr_key_pair_read(d.path, PR_ROLE_INGRESS, &r, &d.why), PR_EPARSE);
    assert_int_equal(pr_slice_find_slice(pr_buf_slice(&d.why), pr_slice_str(k.secret_key)), SIZE_MAX);
    has(&d, "the key of another role");
    /* The folder itself. */
    assert_int_equal(chmod(d.path, 0777), 0);
    assert_int_equal(pr_keys_check(d.path, &d.why) != 0, 1);
    has(&d, "chmod 755");
    dir_end(&d);
}

static void test_pair_text(void **state)
{
    (void)state;
    struct pr_key_pair k = make(PR_ROLE_INGRESS, "e"), other = make(PR_ROLE_INGRESS, "e"), r;
    const struct {
        const char *fmt;
        const char *public_key;
        bool good;
    } rows[] = {
        {"node: e\nrole: ingress\npublic: %s\nsecret: %s\n", k.public_key, true},
        {"# c\n\n  secret:X\n", NULL, false},
        {"role: ingress\nnode: e \n public:%s\nsecret: %s", k.public_key, true},
        {"node: e\nrole: ingress\npublic: %s\nsecret: %s\n", other.public_key, false},
        {"node: e\nrole: king\npublic: %s\nsecret: %s\n", k.public_key, false},
        {"role: ingress\npublic: %s\nsecret: %s\n", k.public_key, false},
        {"node: e\nnode: e\nrole: ingress\npublic: %s\nsecret: %s\n", k.public_key, false},
        {"node: e\nrole: ingress\ncolour: red\npublic: %s\nsecret: %s\n", k.public_key, false},
        {"node: e f\nrole: ingress\npublic: %s\nsecret: %s\n", k.public_key, false},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf text = {0};
        /* The second conversion is the secret, where there are two. */
        struct pr_slice rest = pr_slice_str(rows[i].fmt);
        for (unsigned n = 0;; n++) {
            size_t at = pr_slice_find_slice(rest, PR_SLICE_LIT("%s"));
            pr_buf_add(&text, pr_slice_head(rest, at));
            if (at == SIZE_MAX)
                break;
            pr_buf_str(&text, n == 0 ? rows[i].public_key : k.secret_key);
            rest = pr_slice_from(rest, at + 2);
        }
        if ((pr_key_pair_parse(pr_buf_slice(&text), &r) == 0) != rows[i].good)
            fail_msg("row %zu", i);
        pr_buf_fini(&text);
    }
}

static struct pr_allowed entry(enum pr_role role, const char *node)
{
    struct pr_key_pair k = make(role, node);
    struct pr_allowed a = {.role = role};
    memcpy(a.node, k.node, sizeof a.node);
    memcpy(a.key, k.public_key, sizeof a.key);
    return a;
}

static void test_allow_list(void **state)
{
    (void)state;
    struct dir d;
    struct pr_allow_list l = {0};
    struct pr_buf text = {0};
    dir_make(&d);
    assert_int_equal(pr_allow_list_read(d.path, &l, &d.why), 0); /* none yet */
    assert_int_equal(l.n, 0);
    pr_allow_list_fini(&l);
    struct pr_allowed a = entry(PR_ROLE_INGRESS, "edge-1"), b = entry(PR_ROLE_DELIVERER, "out-1");
    assert_int_equal(pr_allow_list_add(d.path, &a, &d.why), 0);
    assert_int_equal(pr_allow_list_add(d.path, &a, &d.why), PR_EEXIST);
    has(&d, "listed already, for the ingress edge-1");
    /* Comments of people stay, a missing line break at the end is no matter. */
    pr_buf_printf(&text, "# ours\n%s ingress edge-1 # the first\n\n  %s\tdeliverer out-1", a.key, b.key);
    write_text(&d, "allowed", pr_buf_cstr(&text));
    struct pr_allowed c = entry(PR_ROLE_SCHEDULER, "queue-4");
    assert_int_equal(pr_allow_list_add(d.path, &c, &d.why), 0);
    assert_int_equal(pr_allow_list_read(d.path, &l, &d.why), 0);
    assert_int_equal(l.n, 3);
    assert_memory_equal(&l.items[1], &b, sizeof b);
    assert_memory_equal(&l.items[2], &c, sizeof c);
    pr_allow_list_fini(&l);
    assert_int_equal(pr_allow_list_remove(d.path, pr_slice_str(b.key), &d.why), 0);
    assert_int_equal(pr_allow_list_remove(d.path, pr_slice_str(b.key), &d.why), PR_ENOTFOUND);
    pr_buf_clear(&d.why);
    assert_int_equal(pr_allow_list_read(d.path, &l, &d.why), 0);
    assert_int_equal(l.n, 2);
    pr_allow_list_fini(&l);
    FILE *f = fopen(in(&d, "allowed"), "r");
    char first[16] = "";
    assert_non_null(fgets(first, sizeof first, f));
    (void)fclose(f);
    assert_string_equal(first, "# ours\n");
    /* Anyone who can write the list could add his own key. */
    assert_int_equal(chmod(in(&d, "allowed"), 0664), 0);
    assert_int_equal(pr_allow_list_read(d.path, &l, &d.why), PR_EDENIED);
    has(&d, "chmod 644");
    pr_buf_fini(&text);
    dir_end(&d);
}

/* A wrong line lets nobody in, and the good one behind it still counts. */
static void test_bad_lines(void **state)
{
    (void)state;
    struct pr_allowed a = entry(PR_ROLE_INGRESS, "edge-1"), good = entry(PR_ROLE_DELIVERER, "out-1");
    const struct {
        const char *before, *after, *line;
    } rows[] = {
        {"", " ingress", "1: "},      {"\n#\n", " king e", "3: "}, {"", " ingress e/f", "1: "},
        {"", " ingress e f", "1: "},  {"x", " ingress e", "1: "},  {"\r\n", "x ingress e", "2: "},
        {"ingress e ", "", "1: "},    {"", "\xc2\xa0ingress e", "1: "},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf text = {0};
        struct pr_allow_list l = {0};
        pr_buf_printf(&text, "%s%s%s\r\n%s deliverer out-1", rows[i].before, a.key, rows[i].after, good.key);
        assert_int_equal(pr_allow_list_parse(pr_buf_slice(&text), &l), 0);
        assert_true(pr_slice_starts(pr_buf_slice(&l.notes), pr_slice_str(rows[i].line)));
        assert_int_equal(l.n, 1);
        assert_string_equal(l.items[0].key, good.key);
        pr_allow_list_fini(&l);
        pr_buf_fini(&text);
    }
    struct pr_buf many = {0};
    struct pr_allow_list l = {0};
    pr_buf_printf(&many, "%s ingress e\n%s deliverer e\n", a.key, a.key);
    assert_int_equal(pr_allow_list_parse(pr_buf_slice(&many), &l), 0);
    assert_true(l.n == 1 && l.items[0].role == PR_ROLE_INGRESS && pr_slice_starts(pr_buf_slice(&l.notes), PR_SLICE_LIT("2: ")));
    pr_allow_list_fini(&l);
    pr_buf_clear(&many);
    for (unsigned i = 0; i <= PR_ALLOWED_MAX; i++) {
        struct pr_allowed e = entry(PR_ROLE_INGRESS, "e");
        pr_buf_printf(&many, "%s ingress e\n", e.key);
    }
    assert_int_equal(pr_allow_list_parse(pr_buf_slice(&many), &l), PR_ETOOBIG);
    pr_buf_fini(&many);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_make),       cmocka_unit_test(test_pair_on_disk), cmocka_unit_test(test_pair_text),
        cmocka_unit_test(test_allow_list), cmocka_unit_test(test_bad_lines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
