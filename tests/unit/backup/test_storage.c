#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "common/backup/cipher.h"
#include "common/backup/s3_text.h"
#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/sys/file.h"

#define KEY "0123456789abcdefghijklmnopqrstuv"

struct place {
    char top[64];
    struct pr_arena arena;
    struct pr_conf_backup conf;
    struct pr_storage *s;
    struct pr_buf got, why;
};

static char *path_of(struct place *p, const char *name) { return pr_arena_printf(&p->arena, "%s/%s", p->top, name); }

static int reopen(struct place *p, const char *key)
{
    pr_storage_close(p->s);
    p->s = NULL;
    assert_int_equal(pr_file_replace(p->top, "key", 0600, pr_slice_str(key)), 0);
    return pr_storage_open(&p->conf, NULL, &p->s, &p->why);
}

static int set_up(void **state)
{
    struct place *p = *state = pr_new(struct place);
    (void)snprintf(p->top, sizeof p->top, "/tmp/postrider-storage-XXXXXX");
    assert_non_null(mkdtemp(p->top));
    p->conf = (struct pr_conf_backup){.to = path_of(p, "to"), .key_file = path_of(p, "key")};
    assert_int_equal(mkdir(p->conf.to, 0700), 0);
    return reopen(p, KEY);
}

static int tear_down(void **state)
{
    struct place *p = *state;
    int err = pr_file_remove_tree(p->top);
    pr_storage_close(p->s);
    pr_buf_fini(&p->got);
    pr_buf_fini(&p->why);
    pr_arena_fini(&p->arena);
    pr_free(p);
    return err;
}

static int put(struct place *p, const char *name, const char *text)
{
    return pr_storage_put(p->s, name, pr_slice_str(text), &p->why);
}

static int get(struct place *p, const char *name) { return pr_storage_get(p->s, name, &p->got, &p->why); }

static const char *listed(struct place *p, const char *folder)
{
    struct storage_names l = {0};
    assert_int_equal(pr_storage_list(p->s, folder, &l, &p->why), 0);
    pr_buf_clear(&p->got);
    for (size_t i = 0; i < l.n; i++)
        pr_buf_printf(&p->got, "%s ", l.names[i]);
    pr_storage_names_fini(&l);
    return pr_buf_cstr(&p->got);
}

static void objects_come_and_go(void **state)
{
    struct place *p = *state;
    assert_int_equal(put(p, "a/z", "old") + put(p, "a/z", "new") + put(p, "a/b/c", "") + put(p, "ab/c", "x"), 0);
    assert_int_equal(get(p, "a/z"), 0);
    assert_string_equal(pr_buf_cstr(&p->got), "new");
    assert_int_equal(get(p, "a/b/c"), 0);
    assert_int_equal(p->got.len, 0);
    assert_string_equal(listed(p, "a/"), "a/b/c a/z ");
    struct storage_names l = {0};
    assert_int_equal(pr_storage_list(p->s, "a/", &l, &p->why), 0);
    assert_int_equal(pr_storage_delete_all(p->s, &l, &p->why), 0);
    pr_storage_names_fini(&l);
    assert_int_equal(pr_storage_delete(p->s, "a/z", &p->why), 0);
    assert_int_equal(get(p, "a/z"), PR_ENOTFOUND);
    assert_int_not_equal(access(path_of(p, "to/a"), F_OK), 0);
    assert_string_equal(listed(p, "a/"), "");
    assert_string_equal(listed(p, "ab/"), "ab/c ");
}

static void names_and_links_stay_inside(void **state)
{
    static const char *const bad[] = {"", "/a", "a/", "a//b", "../a", "a/../b", "a b", ".partial/x"};
    struct place *p = *state;
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++)
        assert_int_equal(put(p, bad[i], "x"), PR_EINVAL);
    assert_int_equal(symlink(p->top, path_of(p, "to/link")), 0);
    assert_int_equal(put(p, "link/key", "x"), PR_EIO);
    assert_int_equal(pr_storage_delete(p->s, "link/key", &p->why), PR_EIO);
}

static void a_missing_directory_is_not_an_empty_one(void **state)
{
    struct place *p = *state;
    struct storage_names l = {0};
    assert_int_equal(rmdir(p->conf.to), 0);
    assert_int_equal(put(p, "a", "x"), PR_EIO);
    assert_int_equal(get(p, "a"), PR_EIO);
    assert_int_equal(pr_storage_list(p->s, "a/", &l, &p->why), PR_EIO);
}

static void abandoned_files_are_removed(void **state)
{
    struct place *p = *state;
    assert_int_equal(put(p, "a", "x"), 0);
    assert_int_equal(pr_file_replace(path_of(p, "to/.partial"), "old", 0600, PR_SLICE_LIT("x")), 0);
    assert_int_equal(pr_file_replace(path_of(p, "to/.partial"), "new", 0600, PR_SLICE_LIT("x")), 0);
    assert_int_equal(utimes(path_of(p, "to/.partial/old"), (struct timeval[2]){{0}}), 0);
    assert_int_equal(put(p, "a", "x"), 0);
    assert_int_not_equal(access(path_of(p, "to/.partial/old"), F_OK), 0);
    assert_int_equal(access(path_of(p, "to/.partial/new"), F_OK), 0);
}

static void only_the_key_and_the_name_open_an_object(void **state)
{
    struct place *p = *state;
    assert_int_equal(put(p, "a", "x") + put(p, "b", "y"), 0);
    assert_int_equal(rename(path_of(p, "to/b"), path_of(p, "to/c")), 0);
    assert_int_equal(get(p, "c"), PR_ECORRUPT);
    assert_int_equal(reopen(p, " " KEY "\r\n") + get(p, "a"), 0);
    assert_int_equal(reopen(p, KEY "w") + get(p, "a"), PR_EDENIED);
    assert_int_equal(reopen(p, &KEY[1]), PR_EIO);
}

static void a_byte_order_mark_makes_no_other_key(void **state)
{
    struct place *p = *state;
    struct recovery_key of_0_4;
    assert_true(pr_recovery_key_derive(PR_SLICE_LIT("\xef\xbb\xbf" KEY), &of_0_4));
    pr_object_encrypt(&of_0_4, "old", PR_SLICE_LIT("x"), &p->got);
    assert_int_equal(pr_file_replace(p->conf.to, "old", 0600, pr_buf_slice(&p->got)), 0);
    assert_int_equal(put(p, "new", "x") + get(p, "old"), 0);
    assert_int_equal(reopen(p, "\xef\xbb\xbf" KEY), 0);
    assert_int_equal(get(p, "old") + get(p, "new"), 0);
}

static void every_changed_or_missing_octet_is_noticed(void **state)
{
    struct recovery_key key;
    struct pr_buf stored = {0}, got = {0};
    (void)state;
    assert_true(pr_recovery_key_derive(PR_SLICE_LIT(KEY), &key));
    pr_object_encrypt(&key, "a", PR_SLICE_LIT("a secret text"), &stored);
    assert_int_equal(pr_slice_find_slice(pr_buf_slice(&stored), PR_SLICE_LIT("secret")), SIZE_MAX);
    for (size_t i = 0; i < stored.len; i++) {
        assert_int_not_equal(pr_object_decrypt(&key, "a", pr_slice(stored.ptr, i), &got), 0);
        stored.ptr[i] ^= 1;
        assert_int_not_equal(pr_object_decrypt(&key, "a", pr_buf_slice(&stored), &got), 0);
        assert_int_equal(got.len, 0);
        stored.ptr[i] ^= 1;
    }
    assert_int_equal(pr_object_decrypt(&key, "a", pr_buf_slice(&stored), &got), 0);
    pr_buf_fini(&stored);
    pr_buf_fini(&got);
}

static const char page[] = "<ListBucketResult><KeyCount>4</KeyCount><IsTruncated>true</IsTruncated>"
                           "<Contents><Key>p/a/1</Key></Contents><Contents><Key>p/a/x&amp;y</Key></Contents>"
                           "<Contents><Key>p/b/1</Key></Contents><Contents><Key>p/a/2</Key></Contents>"
                           "<NextContinuationToken>t+/=</NextContinuationToken></ListBucketResult>\n";

static void a_page_is_whole_or_refused(void **state)
{
    struct storage_names l = {0};
    struct pr_slice next;
    (void)state;
    for (size_t i = 0; i < sizeof page - 2; i++)
        assert_int_equal(pr_s3_page_parse(pr_slice(page, i), "p/", "a/", &l, &next), PR_EPARSE);
    assert_int_equal(pr_s3_page_parse(PR_SLICE_LIT(page), "p/", "a/", &l, &next), 0);
    assert_int_equal(l.n, 2);
    assert_string_equal(l.names[1], "a/2");
    assert_true(pr_slice_eq_str(next, "t+/="));
    pr_storage_names_fini(&l);
}

static void no_page_names_anything_outside_its_folder(void **state)
{
    static const char letters[] = "<>/.ap\n\0=[";
    struct pr_rng rng;
    (void)state;
    pr_rng_init(&rng, 1);
    for (int round = 0; round < 5000; round++) {
        struct storage_names l = {0};
        struct s3_credentials c;
        struct pr_slice next;
        char text[sizeof page - 1];
        memcpy(text, page, sizeof text);
        for (int i = 0; i < 6; i++)
            text[pr_rng_below(&rng, sizeof text)] = letters[pr_rng_below(&rng, sizeof letters)];
        (void)!pr_s3_page_parse(pr_slice(text, sizeof text), "p/", "a/", &l, &next);
        for (size_t i = 0; i < l.n; i++)
            assert_true(strncmp(l.names[i], "a/", 2) == 0 && strstr(l.names[i], "/.") == NULL);
        assert_false(pr_s3_credentials_parse(pr_slice(text, sizeof text), &c));
        pr_storage_names_fini(&l);
    }
}

static void credentials_are_read_in_both_forms(void **state)
{
    struct s3_credentials c;
    (void)state;
    assert_true(pr_s3_credentials_parse(
        PR_SLICE_LIT("[a]\r\naws_access_key_id = I\r\naws_secret_access_key = S=\r\n[b]\naws_access_key_id = J"), &c));
    assert_true(pr_slice_eq_str(c.id, "I") && pr_slice_eq_str(c.secret, "S=") && c.token.len == 0);
    assert_true(pr_s3_credentials_parse(
        PR_SLICE_LIT("AWS_ACCESS_KEY_ID=I\nAWS_SECRET_ACCESS_KEY=S\nAWS_SESSION_TOKEN=T\n"), &c));
    assert_true(pr_slice_eq_str(c.token, "T"));
    assert_true(
        pr_s3_credentials_parse(PR_SLICE_LIT("export AWS_ACCESS_KEY_ID='I'\nAWS_SECRET_ACCESS_KEY=S # ours"), &c));
    assert_true(pr_slice_eq_str(c.id, "I") && pr_slice_eq_str(c.secret, "S"));
    assert_false(pr_s3_credentials_parse(PR_SLICE_LIT("AWS_ACCESS_KEY_ID=I\n"), &c));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(objects_come_and_go, set_up, tear_down),
        cmocka_unit_test_setup_teardown(names_and_links_stay_inside, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_missing_directory_is_not_an_empty_one, set_up, tear_down),
        cmocka_unit_test_setup_teardown(abandoned_files_are_removed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_the_key_and_the_name_open_an_object, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_byte_order_mark_makes_no_other_key, set_up, tear_down),
        cmocka_unit_test(every_changed_or_missing_octet_is_noticed),
        cmocka_unit_test(a_page_is_whole_or_refused),
        cmocka_unit_test(no_page_names_anything_outside_its_folder),
        cmocka_unit_test(credentials_are_read_in_both_forms),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
