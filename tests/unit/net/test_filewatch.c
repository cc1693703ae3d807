/* Files that change in the ways that administrators, certbot and Kubernetes change them. */
#include "loop.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/filewatch.h"

struct env {
    struct test_loop loop;
    struct pr_filewatch *watch;
    unsigned changes;
    char dir[40], a[80], b[80];
};

static void on_change(void *data)
{
    ((struct env *)data)->changes++;
}

static void write_text(const char *path, const char *text)
{
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    (void)fputs(text, f);
    (void)fclose(f);
}

static void start(struct env *e, uint64_t poll_ms)
{
    *e = (struct env){.changes = 0};
    loop_start(&e->loop);
    memcpy(e->dir, "/tmp/pr-watch-XXXXXX", 21);
    assert_non_null(mkdtemp(e->dir));
    (void)snprintf(e->a, sizeof e->a, "%s/tls.crt", e->dir);
    (void)snprintf(e->b, sizeof e->b, "%s/tls.key", e->dir);
    e->watch = pr_filewatch_new(&e->loop.uv, poll_ms, on_change, e);
}

static void watch_both(struct env *e)
{
    const char *paths[] = {e->a, e->b};
    pr_filewatch_set(e->watch, paths, 2);
}

static void end(struct env *e)
{
    char command[80];
    pr_filewatch_stop(e->watch);
    loop_end(&e->loop);
    (void)snprintf(command, sizeof command, "rm -rf %s", e->dir);
    assert_int_equal(system(command), 0);
}

/* The changes so far must not be reported: the next reported change is number n. */
static void expect_only(struct env *e, unsigned n)
{
    write_text(e->b, n % 2 == 0 ? "even" : "odd");
    RUN_UNTIL(&e->loop, e->changes >= n);
    assert_int_equal(e->changes, n);
}

static void in_place_and_by_rename(void **state)
{
    (void)state;
    struct env e;
    char other[80];
    start(&e, 3600000);
    write_text(e.a, "one");
    write_text(e.b, "key");
    watch_both(&e);
    write_text(e.a, "two");
    RUN_UNTIL(&e.loop, e.changes == 1);
    (void)snprintf(other, sizeof other, "%s/new", e.dir);
    write_text(other, "three");
    assert_int_equal(rename(other, e.a), 0);
    RUN_UNTIL(&e.loop, e.changes == 2);
    /* The same content is not a change, and neither is another file in the folder. */
    write_text(e.a, "three");
    write_text(other, "x");
    expect_only(&e, 3);
    end(&e);
}

/* A log in the same folder that is written all the time must not delay anything. */
static void in_a_busy_folder(void **state)
{
    (void)state;
    struct env e;
    char log[80];
    start(&e, 3600000);
    (void)snprintf(log, sizeof log, "%s/log", e.dir);
    write_text(e.a, "one");
    watch_both(&e);
    write_text(e.a, "two");
    uint64_t until = pr_clock_now().mono.ms + WAIT_MS;
    while (e.changes == 0 && pr_clock_now().mono.ms < until) {
        write_text(log, "line");
        (void)uv_run(&e.loop.uv, UV_RUN_ONCE);
    }
    assert_int_equal(e.changes, 1);
    end(&e);
}

static void comes_and_goes(void **state)
{
    (void)state;
    struct env e;
    start(&e, 3600000);
    watch_both(&e);
    write_text(e.a, "one");
    RUN_UNTIL(&e.loop, e.changes == 1);
    assert_int_equal(unlink(e.a), 0);
    RUN_UNTIL(&e.loop, e.changes == 2);
    end(&e);
}

static void swap_data(struct env *e, const char *version, const char *text)
{
    char path[120], link[120];
    (void)snprintf(path, sizeof path, "%s/..%s", e->dir, version);
    assert_int_equal(mkdir(path, 0755), 0);
    (void)snprintf(path, sizeof path, "%s/..%s/tls.crt", e->dir, version);
    write_text(path, text);
    (void)snprintf(path, sizeof path, "%s/..%s/tls.key", e->dir, version);
    write_text(path, text);
    (void)snprintf(path, sizeof path, "..%s", version);
    (void)snprintf(link, sizeof link, "%s/..tmp", e->dir);
    assert_int_equal(symlink(path, link), 0);
    (void)snprintf(path, sizeof path, "%s/..data", e->dir);
    assert_int_equal(rename(link, path), 0);
}

/* tls.crt -> ..data/tls.crt, ..data -> ..VERSION: the link in the middle is swapped, then the old version goes. */
static void kubernetes_swaps_twice(void **state)
{
    (void)state;
    struct env e;
    char command[120];
    start(&e, 3600000);
    swap_data(&e, "v1", "one");
    assert_int_equal(symlink("..data/tls.crt", e.a), 0);
    assert_int_equal(symlink("..data/tls.key", e.b), 0);
    watch_both(&e);
    swap_data(&e, "v2", "two");
    RUN_UNTIL(&e.loop, e.changes == 1);
    (void)snprintf(command, sizeof command, "rm -rf %s/..v1", e.dir);
    assert_int_equal(system(command), 0);
    swap_data(&e, "v3", "three");
    RUN_UNTIL(&e.loop, e.changes == 2);
    swap_data(&e, "v4", "four");
    RUN_UNTIL(&e.loop, e.changes == 3);
    end(&e);
}

/* etc/file -> DIR/tls.crt -> ..data/tls.crt, and ..data is a link too. */
static void behind_links(void **state)
{
    (void)state;
    struct env e;
    char file[80];
    start(&e, 3600000);
    swap_data(&e, "v1", "one");
    assert_int_equal(symlink("..data/tls.crt", e.a), 0);
    (void)snprintf(file, sizeof file, "%s/etc", e.dir);
    assert_int_equal(mkdir(file, 0755), 0);
    (void)snprintf(file, sizeof file, "%s/etc/file", e.dir);
    assert_int_equal(symlink(e.a, file), 0);
    pr_filewatch_set(e.watch, (const char *const[]){file}, 1);
    write_text(file, "edited");
    RUN_UNTIL(&e.loop, e.changes == 1);
    swap_data(&e, "v2", "two");
    RUN_UNTIL(&e.loop, e.changes == 2);
    write_text(file, "edited at the new target");
    RUN_UNTIL(&e.loop, e.changes == 3);
    assert_int_equal(unlink(e.a), 0);
    assert_int_equal(symlink(file, e.a), 0); /* a loop */
    RUN_UNTIL(&e.loop, e.changes == 4);
    end(&e);
}

/* No event tells of these. */
static void poll_finds_the_rest(void **state)
{
    (void)state;
    struct env e;
    char other[80], moved[80], inner[100];
    start(&e, 30);
    (void)snprintf(other, sizeof other, "%s/other", e.dir);
    assert_int_equal(mkdir(other, 0755), 0);
    (void)snprintf(inner, sizeof inner, "%s/target", other);
    write_text(inner, "one");
    assert_int_equal(link(inner, e.a), 0);
    watch_both(&e);
    write_text(inner, "two"); /* in a folder that is not watched */
    RUN_UNTIL(&e.loop, e.changes == 1);
    const char *paths[] = {inner};
    pr_filewatch_set(e.watch, paths, 1);
    (void)snprintf(moved, sizeof moved, "%s/moved", e.dir);
    assert_int_equal(rename(other, moved), 0);
    RUN_UNTIL(&e.loop, e.changes == 2);
    assert_int_equal(mkdir(other, 0755), 0);
    write_text(inner, "three");
    RUN_UNTIL(&e.loop, e.changes == 3);
    write_text(inner, "four");
    RUN_UNTIL(&e.loop, e.changes == 4);
    end(&e);
}

static void stops_at_once(void **state)
{
    (void)state;
    struct env e;
    start(&e, 3600000);
    write_text(e.a, "one");
    watch_both(&e);
    write_text(e.a, "two");
    (void)uv_run(&e.loop.uv, UV_RUN_NOWAIT);
    end(&e);
    assert_int_equal(e.changes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(in_place_and_by_rename), cmocka_unit_test(in_a_busy_folder), cmocka_unit_test(comes_and_goes),
        cmocka_unit_test(kubernetes_swaps_twice), cmocka_unit_test(poll_finds_the_rest),
        cmocka_unit_test(stops_at_once), cmocka_unit_test(behind_links),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
