/* Freed memory goes back to the system, even if what is still used lies above it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/sys/heap.h"

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define OWN_ALLOCATOR 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define OWN_ALLOCATOR 1
#endif
#endif
#ifndef OWN_ALLOCATOR
#define OWN_ALLOCATOR 0
#endif

enum { PIECES = 1000, PIECE = 100 * 1024 };

static void test_given_back(void **state)
{
    static char *pieces[PIECES];
    size_t kept = 0;
    (void)state;
    (void)pr_heap_look(&kept);
    for (size_t i = 0; i < PIECES; i++) {
        pieces[i] = pr_malloc(PIECE);
        memset(pieces[i], 1, PIECE);
    }
    for (size_t i = 0; i < PIECES - 1; i++)
        pr_free(pieces[i]);
    size_t back = pr_heap_look(&kept);
    assert_true(OWN_ALLOCATOR || back > (size_t)PIECES * PIECE / 2);
    assert_int_equal(pr_heap_look(&kept), 0); /* nothing has grown */
    pr_free(pieces[PIECES - 1]);
}

static void test_a_busy_process_keeps_its_memory_for_a_while(void **state)
{
    struct pr_heap_pace pace = {0};
    uint64_t used_ms = 0;
    (void)state;
    for (unsigned i = 1; i <= 25; i++)
        assert_int_equal(pr_heap_look_is_due(&pace, used_ms += 1500), i % 10 == 0);
    assert_true(pr_heap_look_is_due(&pace, used_ms + 300));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_given_back),
        cmocka_unit_test(test_a_busy_process_keeps_its_memory_for_a_while),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
