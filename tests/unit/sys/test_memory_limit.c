/* The memory limit is found in cgroups of both versions, as a machine and as a container shows them. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "common/sys/memory_limit.h"

#define V2 "30 23 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
#define UNLIMITED "9223372036854771712\n"

static void put(const char *root, const char *name, const char *text)
{
    char path[256];
    (void)snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

static void expect(const char *root, uint64_t bytes, enum pr_memory_source source)
{
    struct pr_memory_limit l = pr_memory_limit(root);
    assert_int_equal(l.bytes, bytes);
    assert_int_equal(l.source, source);
}

static int setup(void **state)
{
    char *root = strdup("/tmp/pr-cgroup-XXXXXX");
    assert_non_null(mkdtemp(root));
    put(root, "proc/meminfo", "MemTotal:        1000 kB\nMemFree:          10 kB\n");
    *state = root;
    return 0;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    return remove(path);
}

static int teardown(void **state)
{
    int rc = nftw(*state, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    free(*state);
    return rc;
}

static void test_version_2(void **state)
{
    const char *root = *state;
    expect(root, 1024000, PR_MEMORY_OF_MACHINE);
    put(root, "proc/self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" V2);
    put(root, "proc/self/cgroup", "0::/mail.slice/a.service\n");
    put(root, "cg/mail.slice/a.service/memory.max", "max\n");
    expect(root, 1024000, PR_MEMORY_OF_MACHINE);
    put(root, "cg/mail.slice/memory.max", "900000\n");
    expect(root, 900000, PR_MEMORY_OF_PARENT_CGROUP);
    put(root, "cg/mail.slice/a.service/memory.max", "950000\n");
    expect(root, 900000, PR_MEMORY_OF_PARENT_CGROUP);
    put(root, "cg/mail.slice/a.service/memory.high", "800000\n");
    expect(root, 800000, PR_MEMORY_OF_CGROUP);
}

static void test_version_2_in_a_container(void **state)
{
    const char *root = *state;
    put(root, "proc/self/mountinfo", V2);
    put(root, "proc/self/cgroup", "0::/\n");
    put(root, "cg/memory.max", "500000\n");
    expect(root, 500000, PR_MEMORY_OF_CGROUP);
}

static void test_version_1_in_a_container(void **state)
{
    const char *root = *state;
    put(root, "proc/self/mountinfo",
        V2 "31 23 0:27 /pod/c /v1/cpu rw - cgroup cgroup rw,cpu\n"
           "32 23 0:28 /pod/c /v1/memory rw - cgroup cgroup rw,memory\n");
    put(root, "proc/self/cgroup", "5:cpu:/pod/c\n4:memory:/pod/c\n0::/\n");
    put(root, "v1/memory/memory.limit_in_bytes", UNLIMITED);
    expect(root, 1024000, PR_MEMORY_OF_MACHINE);
    put(root, "v1/memory/memory.stat", "rss 5\nhierarchical_memory_limit 700000\n");
    expect(root, 700000, PR_MEMORY_OF_PARENT_CGROUP);
    put(root, "v1/memory/memory.limit_in_bytes", "700000\n");
    expect(root, 700000, PR_MEMORY_OF_CGROUP);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_version_2, setup, teardown),
        cmocka_unit_test_setup_teardown(test_version_2_in_a_container, setup, teardown),
        cmocka_unit_test_setup_teardown(test_version_1_in_a_container, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
