/* The cache of dictionaries: one request at a time, bounded, and its watchers always know whether theirs is there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/pack/pack.h"
#include "deliverer/shell/message/dictionaries.h"

enum { SIZE = 10000, ROOM_FOR_TWO = 25000 };

struct watcher {
    struct pr_list link;
    bool present;
};

static void on_change(void *data, struct pr_list *link, bool present)
{
    (void)data;
    struct watcher *w = pr_list_entry(link, struct watcher, link);
    assert_int_not_equal(w->present, present);
    w->present = present;
}

static struct pr_slice id(unsigned char n)
{
    static struct pack_id ids[256];
    ids[n].bytes[PACK_ID_LEN - 1] = (char)n;
    return pr_slice(ids[n].bytes, PACK_ID_LEN);
}

static void put(struct dlv_dictionaries *d, unsigned char n, size_t limit, pr_mono now)
{
    char content[SIZE] = {(char)n};
    dlv_dictionaries_put(d, id(n), pr_slice(content, sizeof content), limit, now);
}

static bool has(struct dlv_dictionaries *d, unsigned char n, pr_mono now)
{
    struct pr_slice content = dlv_dictionaries_find(d, id(n), now);
    return content.len == SIZE && content.ptr[0] == (char)n;
}

static void watch(struct dlv_dictionaries *d, unsigned char n, struct watcher *w)
{
    pr_list_init(&w->link);
    dlv_dictionaries_watch(d, id(n), &w->link);
}

static void one_request_until_it_is_lost(void **state)
{
    (void)state;
    struct dlv_dictionaries *d = dlv_dictionaries_new(1, on_change, NULL);
    pr_mono now = {1000};
    assert_true(dlv_dictionaries_want(d, id(1), now));
    dlv_dictionaries_tick(d, pr_mono_add(now, DLV_DICTIONARY_ANSWER_MS - 1));
    assert_false(dlv_dictionaries_want(d, id(1), now));
    now = pr_mono_add(now, DLV_DICTIONARY_ANSWER_MS);
    dlv_dictionaries_tick(d, now);
    assert_true(dlv_dictionaries_want(d, id(1), now));
    put(d, 1, ROOM_FOR_TWO, now);
    put(d, 1, ROOM_FOR_TWO, now); /* the first answer was only late */
    assert_false(dlv_dictionaries_want(d, id(1), now));
    dlv_dictionaries_drop(d, id(1));
    assert_false(has(d, 1, now));
    assert_true(dlv_dictionaries_want(d, id(1), now));
    dlv_dictionaries_free(d);
}

static void requests_are_bounded(void **state)
{
    (void)state;
    struct dlv_dictionaries *d = dlv_dictionaries_new(1, on_change, NULL);
    pr_mono now = {1000};
    for (unsigned n = 1; n <= DLV_DICTIONARIES_ASKED_MAX; n++)
        assert_true(dlv_dictionaries_want(d, id((unsigned char)n), now));
    assert_false(dlv_dictionaries_want(d, id(200), now));
    put(d, 1, ROOM_FOR_TWO, now);
    assert_true(dlv_dictionaries_want(d, id(200), now));
    assert_false(dlv_dictionaries_want(d, id(201), now));
    dlv_dictionaries_tick(d, pr_mono_add(now, DLV_DICTIONARY_ANSWER_MS));
    assert_true(dlv_dictionaries_want(d, id(201), now));
    dlv_dictionaries_free(d);
}

static void least_recently_used_makes_room(void **state)
{
    (void)state;
    struct dlv_dictionaries *d = dlv_dictionaries_new(1, on_change, NULL);
    struct watcher w = {.present = false};
    pr_mono now = {1000};
    watch(d, 2, &w);
    put(d, 1, ROOM_FOR_TWO, now);
    put(d, 2, ROOM_FOR_TWO, now);
    assert_true(w.present && has(d, 1, now));
    put(d, 3, ROOM_FOR_TWO, now);
    assert_false(w.present || has(d, 2, now));
    put(d, 4, SIZE / 2, now); /* it can never fit, so nothing gives way */
    assert_true(!has(d, 4, now) && has(d, 1, now) && has(d, 3, now));
    dlv_dictionaries_tick(d, pr_mono_add(now, DLV_DICTIONARY_ANSWER_MS));
    put(d, 2, ROOM_FOR_TWO, now);
    assert_true(w.present && !has(d, 1, now));
    pr_list_remove(&w.link);
    dlv_dictionaries_free(d);
}

static void unused_is_forgotten(void **state)
{
    (void)state;
    struct dlv_dictionaries *d = dlv_dictionaries_new(1, on_change, NULL);
    struct watcher w = {.present = false};
    pr_mono now = {1000};
    watch(d, 1, &w);
    put(d, 1, ROOM_FOR_TWO, now);
    put(d, 2, ROOM_FOR_TWO, now);
    now = pr_mono_add(now, DLV_DICTIONARY_UNUSED_MS);
    dlv_dictionaries_tick(d, now);
    assert_true(w.present && has(d, 1, now) && !has(d, 2, now));
    pr_list_remove(&w.link);
    dlv_dictionaries_free(d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_request_until_it_is_lost),
        cmocka_unit_test(requests_are_bounded),
        cmocka_unit_test(least_recently_used_makes_room),
        cmocka_unit_test(unused_is_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
