/* Files and lines of tables: as large as they may be they are read; ten times as large, a file changes nothing and a line costs itself
 * alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <fcntl.h>
#include <sys/resource.h>

#include "common/base/alloc.h"
#include "common/table/text.h"
#include "tests/unit/table/fixture.h"

enum { RSS_MAX_KB = 1500 * 1024 /* with what the sanitizer keeps */, PIECE = 1 << 20 };

static void on_size(void *data, enum pr_table_status status, struct pr_slice value)
{
    *(size_t *)data = status == PR_TABLE_FOUND ? value.len : 0;
}

static void test_file(void **state)
{
    (void)state;
    struct world w;
    struct rusage use;
    char path[128], fresh[128];
    char *remark = pr_malloc(PIECE);
    world_dir(&w);
    (void)snprintf(path, sizeof path, "%s/t", w.dir);
    (void)snprintf(fresh, sizeof fresh, "%s/fresh", w.dir);
    memset(remark, '#', PIECE);
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    assert_true(fd >= 0);
    for (off_t at = 0; at < TABLE_FILE_MAX; at += PIECE)
        assert_int_equal(pwrite(fd, remark, PIECE, at), PIECE);
    pr_free(remark);
    assert_int_equal(pwrite(fd, "\na b", 4, TABLE_FILE_MAX - 4), 4);
    world_start(&w, "  - {name: t, type: text, file: %s/t, timeout: 60s}\n");
    assert_string_equal(look(&w, "t", "a"), "b");
    assert_int_equal(w.failures, 0);
    assert_int_equal(close(fd), 0);
    fd = open(fresh, O_RDWR | O_CREAT, 0600);
    assert_true(fd >= 0);
    assert_int_equal(ftruncate(fd, (off_t)TABLE_FILE_MAX * 10), 0);
    assert_int_equal(close(fd), 0);
    assert_int_equal(rename(fresh, path), 0);
    RUN_UNTIL(&w.loop, w.failures > 0);
    assert_non_null(strstr(w.report, "the last good version stays"));
    assert_string_equal(look(&w, "t", "a"), "b");
    world_end(&w);
    assert_int_equal(getrusage(RUSAGE_SELF, &use), 0);
    assert_true(use.ru_maxrss < RSS_MAX_KB);
}

static void test_line(void **state)
{
    (void)state;
    for (size_t times = 1; times <= 10; times += 9) {
        struct world w;
        struct pr_buf text = {0};
        size_t len = TABLE_LINE_MAX * times - 5, got = SIZE_MAX;
        world_dir(&w);
        pr_buf_str(&text, "list ");
        memset(pr_buf_reserve(&text, len), 'm', len);
        text.len += len;
        pr_buf_str(&text, "\nnext b\n");
        world_write(&w, "t", pr_buf_cstr(&text));
        world_start(&w, "  - {name: t, type: text, file: %s/t}\n");
        assert_string_equal(look(&w, "t", "next"), "b");
        assert_int_equal(pr_table_find(w.tables, PR_SLICE_LIT("t"), PR_SLICE_LIT("list"), on_size, &got), 0);
        assert_int_equal(got, times == 1 ? len : 0);
        assert_int_equal(w.failures, times == 1 ? 0 : 1);
        assert_int_equal(strstr(w.report, "the line is longer") != NULL, times > 1);
        world_end(&w);
        pr_buf_fini(&text);
    }
}

static void test_key(void **state)
{
    (void)state;
    struct world w;
    struct pr_buf text = {0};
    size_t got = 0;
    world_dir(&w);
    memset(pr_buf_reserve(&text, PR_TABLE_KEY_MAX * 10), 'k', PR_TABLE_KEY_MAX * 10);
    text.len = PR_TABLE_KEY_MAX;
    pr_buf_str(&text, " value\n");
    world_write(&w, "t", pr_buf_cstr(&text));
    world_start(&w, "  - {name: t, type: text, file: %s/t}\n");
    memset(text.ptr, 'k', PR_TABLE_KEY_MAX * 10);
    assert_int_equal(pr_table_find(w.tables, PR_SLICE_LIT("t"), pr_slice(text.ptr, PR_TABLE_KEY_MAX), on_size, &got), 0);
    assert_int_equal(got, 5);
    assert_int_equal(pr_table_find(w.tables, PR_SLICE_LIT("t"), pr_slice(text.ptr, PR_TABLE_KEY_MAX * 10), on_size, &got), 0);
    assert_int_equal(got, 0);
    world_end(&w);
    pr_buf_fini(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_line), cmocka_unit_test(test_key), cmocka_unit_test(test_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
