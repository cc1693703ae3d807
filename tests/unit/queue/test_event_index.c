/* The index finds what a scan finds, with less reading; whatever happens to its files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/sys/file.h"
#include "scheduler/storage/event_index/walk.h"
#include "scheduler/storage/queue/erasure_rows.h"
#include "scheduler/storage/queue/event_jump.h"
#include "tests/unit/queue/fsm_fixture.h"

enum { RCPTS = 100, EVENTS = 67000 };

struct rig {
    struct world *w;
    struct event_index *index;
    char dir[32], file[64];
};

/* Event N accepts NAMEN@bücher.example. */
static void fill(struct world *w, const char *name, unsigned events)
{
    struct pr_buf group = {0};
    for (unsigned n = 1; n <= events;) {
        char addresses[RCPTS][48];
        struct mail_rcpt to[RCPTS] = {0};
        struct mail m;
        mail_init(&m, w, 1, RCPTS);
        for (unsigned i = 0; i < RCPTS; i++) {
            (void)snprintf(addresses[i], sizeof addresses[i], "%.8s%u@xn--bcher-kva.example", name, n++);
            to[i].address = pr_slice_str(addresses[i]);
        }
        pr_buf_clear(&group);
        pr_wire_group_encode(&(struct mail_group){m.groups[0].domain, to, RCPTS}, &group);
        m.groups[0].encoded = pr_buf_slice(&group);
        world_do(w, &m.cmd);
    }
    pr_buf_fini(&group);
}

static struct world *filled(const char *name, uint64_t now)
{
    struct world *w = world_new(true);
    w->now = now;
    world_do(w, &(struct cmd){.type = CMD_EVENTS, .events = {.op = CMD_EVENTS_ON}});
    fill(w, name, EVENTS);
    return w;
}

static void restart(struct rig *r)
{
    pr_event_index_free(r->index);
    r->index = pr_event_index_new(r->dir, pr_fsm_stage(r->w->fsm));
}

static void catch_up(struct rig *r)
{
    for (bool more = true; more;)
        assert_int_equal(pr_event_index_extend(r->index, &more), 0);
}

struct seen {
    uint64_t wanted, hits, read;
};

static bool on_event(void *data, const struct event *e)
{
    struct seen *s = data;
    s->hits += e->number == s->wanted;
    s->read++;
    return true;
}

/* It must be found in both directions. True: the index has spared most of the reading. */
static bool finds_quickly(struct rig *r, const char *name, unsigned number)
{
    struct index_walk walk = {.index = r->index, .query.kinds = 1U << MAIL_EVENT_ACCEPTED | 1U << MAIL_EVENT_HELD};
    struct pr_buf address = {0}, scratch = {0};
    struct event_query q = {.more = true};
    struct seen seen = {.wanted = number};
    pr_buf_printf(&address, "%s%u@Bücher.example", name, number);
    pr_index_keys_add(&walk.query.keys, INDEX_RECIPIENT, pr_buf_slice(&address), &scratch);
    while (q.more)
        assert_int_equal(pr_index_walk_read(&walk, pr_fsm_stage(r->w->fsm), &q, 333, on_event, &seen), 0);
    assert_int_equal(seen.hits, 1);
    assert_true(pr_index_walk_back(&walk, false, 1, PR_MIN(number + 1000, EVENTS + 1U)) > number);
    pr_buf_fini(&address);
    pr_buf_fini(&scratch);
    return seen.read <= 2 * INDEX_RUN;
}

static void test_before_and_after_indexing(void **state)
{
    static const unsigned edges[] = {1, 255, 256, 30000, 65535, 65536, 66815, 66816, EVENTS};
    struct rig *r = *state;
    assert_false(finds_quickly(r, "ann", 30000));
    for (unsigned start = 0; start < 2; start++) {
        restart(r);
        catch_up(r);
        for (size_t i = 0; i < PR_ARRAY_LEN(edges); i++)
            assert_true(finds_quickly(r, "ANN", edges[i]));
    }
}

static void test_a_damaged_file_is_built_again(void **state)
{
    struct rig *r = *state;
    catch_up(r);
    assert_true(truncate(r->file, 3100) == 0 && truncate(r->file, 1 << 20) == 0);
    assert_false(finds_quickly(r, "ann", 30000));
    catch_up(r);
    assert_true(finds_quickly(r, "ann", 30000));
}

static void test_a_folder_that_cannot_be_written(void **state)
{
    struct rig *r = *state;
    bool more;
    assert_int_equal(pr_file_replace(r->dir, "event-index", 0600, PR_SLICE_LIT("in the way")), 0);
    assert_int_not_equal(pr_event_index_extend(r->index, &more), 0);
    assert_false(finds_quickly(r, "ann", 30000));
    *strrchr(r->file, '/') = '\0';
    assert_int_equal(unlink(r->file), 0);
    catch_up(r);
    assert_true(finds_quickly(r, "ann", 30000));
}

static void test_files_of_another_log_are_not_used(void **state)
{
    struct rig *r = *state;
    catch_up(r);
    world_free(r->w);
    r->w = filled("bob", NOW0 + 1);
    restart(r);
    catch_up(r);
    assert_true(finds_quickly(r, "bob", 30000));
}

static void test_a_file_goes_with_its_last_event(void **state)
{
    struct rig *r = *state;
    for (unsigned first = 65501; first <= 65601; first += RCPTS) {
        world_do(r->w, &(struct cmd){.type = CMD_EVENTS, .events = {CMD_EVENTS_DROP, first, 0}});
        catch_up(r);
        assert_true(finds_quickly(r, "ann", first));
        assert_int_equal(access(r->file, F_OK) == 0, first < INDEX_SEGMENT);
    }
}

static int set_up(void **state)
{
    struct rig *r = *state = pr_new(struct rig);
    char dir[sizeof r->dir] = "/tmp/event-index-XXXXXX";
    assert_non_null(mkdtemp(dir));
    memcpy(r->dir, dir, sizeof dir);
    (void)snprintf(r->file, sizeof r->file, "%s/event-index/0", dir);
    r->w = filled("ann", NOW0);
    restart(r);
    return 0;
}

static int tear_down(void **state)
{
    struct rig *r = *state;
    int err = pr_file_remove_tree(r->dir);
    pr_event_index_free(r->index);
    world_free(r->w);
    pr_free(r);
    return err;
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

static void test_an_erased_address_leaves_the_index(void **state)
{
    struct rig *r = *state;
    struct pr_arena arena = {0};
    struct key key = pr_key_event(30000);
    struct wire_edit e = {.op = ERASE_ROW, .family = KV_EVENT, .key = key_slice(&key), .part = 29901};
    catch_up(r);
    assert_int_equal(pr_stage_peek(pr_fsm_stage(r->w->fsm), KV_EVENT, e.key, &e.value), 0);
    e.seen = pr_hash(e.value, 0);
    char *row = pr_arena_cstr(&arena, e.value);
    memset(row + pr_slice_find_slice(e.value, PR_SLICE_LIT("ann30000")), '*', 3);
    e.value.ptr = row;
    const struct cmd edit = pr_erasure_command(&e, &arena),
                     purge = pr_erasure_command(&(struct wire_edit){.op = ERASE_PURGE}, &arena);
    world_do(r->w, &edit);
    world_do(r->w, &edit);
    assert_int_equal(status_of(r->w, FSM_ADMIN_DONE), FSM_CONFLICT);
    world_do(r->w, &purge);
    catch_up(r);
    assert_true(finds_quickly(r, "***", 30000));
    pr_arena_fini(&arena);
}

static uint64_t jump(struct world *w, uint64_t now_ms)
{
    assert_int_equal(pr_events_jump(pr_fsm_stage(w->fsm), now_ms, &w->batch), 0);
    world_apply(w);
    world_reopen(w);
    return pr_fsm_events(w->fsm)->next;
}

static void test_a_jump_is_stepped_over(void **state)
{
    struct rig *r = *state;
    struct pr_buf scratch = {0};
    uint64_t first = jump(r->w, NOW0);
    restart(r);
    catch_up(r);
    fill(r->w, "bob", 2000);
    catch_up(r);
    assert_true(finds_quickly(r, "ann", EVENTS));
    struct index_walk walk = {.index = r->index};
    struct event_query q = {0};
    struct seen seen = {.wanted = first + 999};
    pr_index_keys_add(&walk.query.keys, INDEX_RECIPIENT, PR_SLICE_LIT("bob1000@bücher.example"), &scratch);
    assert_int_equal(pr_index_walk_read(&walk, pr_fsm_stage(r->w->fsm), &q, EVENTS, on_event, &seen), 0);
    assert_true(seen.hits == 1 && seen.read <= 2 * INDEX_RUN && q.missed == 0 && !q.more);
    assert_int_equal(pr_index_walk_back(&walk, false, 1, first + 1), 1);
    pr_buf_fini(&scratch);
}

/* A reader at any position gets each event once, and has missed only those that were dropped. */
static void test_many_jumps(void **state)
{
    struct world *w = ((struct rig *)*state)->w;
    uint64_t starts[EVENT_JUMPS_MAX + 2];
    for (unsigned i = 0; i < PR_ARRAY_LEN(starts); i++) {
        uint64_t before = pr_fsm_events(w->fsm)->next;
        w->now += 1000;
        starts[i] = jump(w, i == 5 ? NOW0 - 1 : w->now); /* once with a clock that is behind */
        assert_true(starts[i] > before + 100000 && starts[i] < UINT64_C(1) << 53);
        struct event_mark at;
        assert_int_equal(pr_events_mark(pr_fsm_stage(w->fsm), EVENT_BY_TIME, w->now - 1000, &at), 0);
        assert_int_equal(at.number, i == 0 ? 1 : starts[i - 1]);
        fill(w, "bob", RCPTS);
    }
    for (unsigned i = 2; i < PR_ARRAY_LEN(starts); i++) {
        struct event_query q = {.from = starts[i - 1] + RCPTS + 7, .max_bytes = 1, .more = true};
        struct seen seen = {.wanted = starts[i]};
        while (q.more)
            assert_int_equal(pr_events_read(pr_fsm_stage(w->fsm), &q, on_event, &seen), 0);
        assert_true(seen.hits == 1 && seen.read == (PR_ARRAY_LEN(starts) - i) * RCPTS && q.missed == 0);
    }
    struct event_query q = {.from = EVENTS - 9};
    assert_int_equal(pr_events_read(pr_fsm_stage(w->fsm), &q, on_event, &(struct seen){0}), 0);
    assert_int_equal(q.missed, 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(test_a_jump_is_stepped_over),
                                       TEST(test_many_jumps),
                                       TEST(test_before_and_after_indexing),
                                       TEST(test_a_damaged_file_is_built_again),
                                       TEST(test_an_erased_address_leaves_the_index),
                                       TEST(test_a_folder_that_cannot_be_written),
                                       TEST(test_files_of_another_log_are_not_used),
                                       TEST(test_a_file_goes_with_its_last_event)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
