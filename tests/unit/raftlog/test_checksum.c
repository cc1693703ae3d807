/* A log that one processor wrote is read by another. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <xxhash.h>

#include "common/base/rng.h"
#include "scheduler/storage/raftlog/checksum.h"

static void test_same_as_the_library(void **state)
{
    char bytes[5000];
    struct pr_rng rng;
    (void)state;
    pr_rng_init(&rng, 1);
    pr_rng_fill(&rng, bytes, sizeof bytes);
    for (size_t n = 0; n + 64 < sizeof bytes; n++) {
        const char *p = bytes + n % 64;
        assert_int_equal(pr_disk_checksum(p, n, 0), XXH3_64bits(p, n));
        assert_int_equal(pr_disk_checksum(p, n, n * 0x9e3779b97f4a7c15), XXH3_64bits_withSeed(p, n, n * 0x9e3779b97f4a7c15));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_same_as_the_library)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
