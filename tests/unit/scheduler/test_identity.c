/* The identity of a data directory: kept as it was written, and never read when it was damaged. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/wire/version.h"
#include "scheduler/member/identity.h"

#include <cmocka.h>

struct dir {
    char path[64], file[96];
};

static int begin(void **state)
{
    struct dir *d = pr_new(struct dir);
    (void)snprintf(d->path, sizeof d->path, "/tmp/pr-identity-XXXXXX");
    assert_non_null(mkdtemp(d->path));
    (void)snprintf(d->file, sizeof d->file, "%s/identity", d->path);
    *state = d;
    return 0;
}

static int end(void **state)
{
    struct dir *d = *state;
    (void)unlink(d->file);
    (void)rmdir(d->path);
    pr_free(d);
    return 0;
}

static void save(const struct dir *d, const struct identity *id)
{
    struct pr_buf error = {0};
    assert_int_equal(sched_identity_save(d->path, id, &error), 0);
    pr_buf_fini(&error);
}

static int load(const struct dir *d, struct identity *ret)
{
    struct pr_buf error = {0};
    int rc = sched_identity_load(d->path, ret, &error);
    assert_true(rc == 0 || rc == PR_ENOTFOUND || error.len > 0);
    pr_buf_fini(&error);
    return rc;
}

static void test_round_trip(void **state)
{
    const struct dir *d = *state;
    struct identity in = {.incarnation = 0xfedcba9876543210, .name = NULL}, out;
    assert_int_equal(load(d, &out), PR_ENOTFOUND);
    save(d, &in);
    assert_int_equal(load(d, &out), 0);
    assert_true(out.incarnation == in.incarnation && out.id == 0 && !out.added && !out.started);
    sched_identity_fini(&out);
    in.cluster_id = 1;
    in.id = 7;
    in.added = in.started = true;
    in.name = pr_strdup("queue-2");
    pr_buf_add(&in.founding, pr_slice("\0\xff\n", 3));
    save(d, &in);
    assert_int_equal(load(d, &out), 0);
    assert_true(out.id == 7 && out.cluster_id == 1 && out.added && out.started);
    assert_string_equal(out.name, "queue-2");
    assert_true(pr_slice_eq(pr_buf_slice(&out.founding), pr_buf_slice(&in.founding)));
    sched_identity_fini(&out);
    in.level = WIRE_FEATURE_LEVEL;
    save(d, &in);
    assert_int_equal(load(d, &out), 0);
    assert_int_equal(out.level, WIRE_FEATURE_LEVEL);
    sched_identity_fini(&out);
    in.level++;
    save(d, &in);
    assert_int_equal(load(d, &out), PR_EVERSION);
    sched_identity_fini(&in);
}

static void write_text(const struct dir *d, const char *text, size_t len)
{
    FILE *f = fopen(d->file, "wb");
    assert_non_null(f);
    assert_int_equal(fwrite(text, 1, len, f), len);
    assert_int_equal(fclose(f), 0);
}

/* Any one bit, and any cut. */
static void test_damage(void **state)
{
    const struct dir *d = *state;
    struct identity in = {.incarnation = 3, .cluster_id = 9, .id = 2}, out;
    char text[1024], bad[1024];
    in.name = pr_strdup("a");
    pr_buf_str(&in.founding, "xy");
    save(d, &in);
    sched_identity_fini(&in);
    FILE *f = fopen(d->file, "rb");
    assert_non_null(f);
    size_t len = fread(text, 1, sizeof text, f);
    (void)fclose(f);
    assert_true(len > 100 && len < sizeof text);
    for (size_t i = 0; i < len; i++) {
        memcpy(bad, text, len);
        bad[i] = (char)(bad[i] ^ (1 << i % 7));
        write_text(d, bad, len);
        assert_int_not_equal(load(d, &out), 0);
        write_text(d, text, i);
        assert_int_not_equal(load(d, &out), 0);
    }
    write_text(d, text, len);
    assert_int_equal(load(d, &out), 0);
    sched_identity_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_round_trip, begin, end),
        cmocka_unit_test_setup_teardown(test_damage, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
