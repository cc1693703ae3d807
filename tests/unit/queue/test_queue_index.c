/* The index of the queue never rules out a message that matches, and rules out nearly all others. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/scan.h"
#include "scheduler/storage/queue_index/queue_index.h"
#include "tests/unit/queue/fsm_fixture.h"

enum { MESSAGES_MAX = 40000, DOMAINS = 3000, CAMPAIGN_SIZE = 700 };

struct known {
    uint64_t id; /* 0: it has left */
    unsigned reader, campaign, groups;
    bool held;
};

struct scene {
    struct world *w;
    struct queue_index *index;
    struct known *mail;
    size_t n;
    struct pr_arena arena;
};

static struct pr_slice domain_of(struct scene *s, unsigned reader)
{
    return pr_arena_format(&s->arena, "d%u.example", reader % DOMAINS);
}

static struct pr_slice address_of(struct scene *s, unsigned reader)
{
    return pr_arena_format(&s->arena, "reader%u@d%u.example", reader, reader % DOMAINS);
}

static struct pr_slice campaign_of(struct scene *s, unsigned number)
{
    return pr_arena_format(&s->arena, "issue-%u", number);
}

static void compose(struct scene *s, struct mail *m, struct pr_slice from, struct pr_slice to, unsigned campaign)
{
    struct pr_buf bytes = {0};
    mail_init(m, s->w, 1, 1);
    pr_wire_envelope_encode(&(struct mail_envelope){.sender = from, .campaign = campaign_of(s, campaign)}, &bytes);
    m->cmd.enqueue.envelope = pr_arena_take(&s->arena, &bytes);
    m->groups[0].domain = pr_domain_of(to);
    pr_wire_group_encode(&(struct mail_group){m->groups[0].domain, &(struct mail_rcpt){.address = to}, 1}, &bytes);
    m->groups[0].encoded = pr_arena_take(&s->arena, &bytes);
}

static uint64_t submit(struct scene *s, struct pr_slice from, struct pr_slice to, unsigned campaign)
{
    struct mail m;
    compose(s, &m, from, to, campaign);
    world_do(s->w, &m.cmd);
    assert_int_equal(status_of(s->w, FSM_MSG_STORED), FSM_OK);
    return m.cmd.enqueue.msg_id;
}

static void add(struct scene *s, size_t count)
{
    for (; count > 0; count--, s->n++) {
        struct known *k = &s->mail[s->n];
        *k = (struct known){.reader = (unsigned)s->n, .campaign = (unsigned)s->n / CAMPAIGN_SIZE, .groups = 1};
        k->id = submit(s, PR_SLICE_LIT("news@shop.example"), address_of(s, k->reader), k->campaign);
    }
}

static void redirect(struct scene *s, struct known *k, unsigned reader)
{
    struct mail by;
    compose(s, &by, PR_SLICE_LIT("news@shop.example"), address_of(s, reader), k->campaign);
    by.cmd.enqueue.msg_id = k->id;
    by.cmd.enqueue.body = PR_SLICE_LIT("");
    world_do(s->w, &(struct cmd){.type = CMD_REPLACE, .replace = {k->groups++, 1, .by = &by.cmd.enqueue}});
    assert_int_equal(status_of(s->w, FSM_ADMIN_DONE), FSM_OK);
    k->reader = reader;
    k->held = false;
}

static void drop(struct scene *s, struct known *k)
{
    assert_int_equal(do_admin(s->w, CMD_DELETE, k->id, 0), FSM_OK);
    k->id = 0;
}

static bool step(struct scene *s)
{
    return pr_queue_index_step(s->index, pr_fsm_last_id(s->w->fsm), pr_fsm_counters(s->w->fsm)->messages);
}

static void catch_up(struct scene *s)
{
    for (unsigned steps = 0; step(s); steps++)
        assert_true(steps < MESSAGES_MAX / QUEUE_INDEX_BLOCK * 4);
}

static bool may_match(struct scene *s, struct queue_terms terms, uint64_t id)
{
    const struct index_keys keys = pr_queue_index_keys(&terms);
    return pr_queue_index_next(s->index, &keys, id - 1).after == id - 1;
}

static bool pass(void *data, const struct qread_msg *m)
{
    (void)data;
    (void)m;
    return true;
}

static uint64_t rows_of_search(struct scene *s, struct queue_terms terms)
{
    struct stage *stage = pr_fsm_stage(s->w->fsm);
    const struct index_keys keys = pr_queue_index_keys(&terms);
    const uint64_t before = pr_stage_rows_read(stage);
    for (struct id_range r = {0}; r.last != UINT64_MAX;) {
        r = pr_queue_index_next(s->index, &keys, r.last);
        assert_int_equal(pr_qread_messages_between(stage, r.after, r.last, pass, NULL), 0);
    }
    return pr_stage_rows_read(stage) - before;
}

static int set_up(void **state)
{
    struct scene *s = *state = pr_new(struct scene);
    s->w = world_new(false);
    s->mail = pr_calloc(MESSAGES_MAX, sizeof *s->mail);
    s->index = pr_queue_index_new(pr_fsm_stage(s->w->fsm));
    pr_fsm_watch_edits(s->w->fsm, pr_queue_index_note, s->index);
    return 0;
}

static int tear_down(void **state)
{
    struct scene *s = *state;
    pr_queue_index_free(s->index);
    world_free(s->w);
    pr_arena_fini(&s->arena);
    pr_free(s->mail);
    pr_free(s);
    return 0;
}

static void assert_all_found(struct scene *s)
{
    for (const struct known *k = s->mail; k < s->mail + s->n; k++) {
        const struct queue_terms terms = {.recipient = address_of(s, k->reader),
                                          .domain = domain_of(s, k->reader),
                                          .sender = PR_SLICE_LIT("news@shop.example"),
                                          .campaign = campaign_of(s, k->campaign),
                                          .held = k->held};
        assert_true(k->id == 0 || may_match(s, terms, k->id));
    }
}

static void change_one(struct scene *s, struct pr_rng *rng, unsigned kind)
{
    struct known *k = &s->mail[pr_rng_below(rng, s->n)];
    if (k->id == 0)
        return;
    if (kind == 0) {
        redirect(s, k, MESSAGES_MAX + (unsigned)pr_rng_below(rng, MESSAGES_MAX));
    } else if (kind == 1) {
        (void)do_admin(s->w, k->held ? CMD_UNHOLD : CMD_HOLD, k->id, 0);
        k->held = !k->held;
    } else {
        drop(s, k);
    }
}

static void test_no_message_is_missed_while_the_queue_changes(void **state)
{
    struct scene *s = *state;
    struct pr_rng rng;
    pr_rng_init(&rng, 1);
    for (unsigned round = 0; round < 120; round++) {
        add(s, 1 + pr_rng_below(&rng, round % 30 < 10 ? 400 : 4));
        for (uint64_t i = pr_rng_below(&rng, 6); i > 0; i--)
            change_one(s, &rng, i % 2);
        for (uint64_t i = pr_rng_below(&rng, round % 30 < 20 ? 10 : s->n / 2); i > 0; i--)
            change_one(s, &rng, 2);
        for (uint64_t i = pr_rng_below(&rng, 12); i > 0; i--)
            (void)step(s);
        if (round % 7 == 0)
            assert_int_equal(pr_fsm_spill(s->w->fsm), 0);
        assert_all_found(s);
    }
}

static void test_a_search_reads_as_little_in_a_deep_queue(void **state)
{
    struct scene *s = *state;
    for (size_t depth = MESSAGES_MAX / 40; depth <= MESSAGES_MAX; depth *= 40) {
        add(s, depth - s->n);
        catch_up(s);
        (void)do_admin(s->w, CMD_HOLD, s->mail[500].id, 0);
        assert_in_range(rows_of_search(s, (struct queue_terms){.recipient = address_of(s, 77)}), 1,
                        2 * QUEUE_INDEX_BLOCK);
        assert_in_range(rows_of_search(s, (struct queue_terms){.held = true}), 1, 2 * QUEUE_INDEX_BLOCK);
        assert_in_range(rows_of_search(s, (struct queue_terms){.campaign = campaign_of(s, 0)}), CAMPAIGN_SIZE,
                        CAMPAIGN_SIZE + 2 * QUEUE_INDEX_BLOCK);
        assert_in_range(rows_of_search(s, (struct queue_terms){.sender = PR_SLICE_LIT("<>")}), 0, QUEUE_INDEX_BLOCK);
    }
}

static void test_it_forgets_mail_that_has_left_or_was_redirected(void **state)
{
    struct scene *s = *state;
    const struct queue_terms absent = {.recipient = PR_SLICE_LIT("nobody@elsewhere.example")};
    const struct index_keys any =
        pr_queue_index_keys(&(struct queue_terms){.sender_domain = PR_SLICE_LIT("shop.example")});
    add(s, 10000);
    catch_up(s);
    redirect(s, &s->mail[5000], MESSAGES_MAX);
    assert_true(may_match(s, absent, s->mail[5000].id));
    catch_up(s);
    assert_false(may_match(s, absent, s->mail[5000].id));
    for (size_t i = 0; i < s->n; i++)
        if (i % 100 != 0)
            drop(s, &s->mail[i]);
    catch_up(s);
    assert_true(pr_queue_index_next(s->index, &any, 0).last >= s->mail[9900].id); /* one block has all that is left */
    assert_all_found(s);
}

static void test_spellings_of_an_address(void **state)
{
    struct scene *s = *state;
    uint64_t id = submit(s, PR_SLICE_LIT(""), PR_SLICE_LIT("Ann@xn--bcher-kva.example"), 0);
    catch_up(s);
    assert_true(may_match(s,
                          (struct queue_terms){.recipient = PR_SLICE_LIT("aNN@B\xc3\xbc"
                                                                         "cher.Example.")},
                          id));
    assert_true(may_match(s,
                          (struct queue_terms){.domain = PR_SLICE_LIT("b\xc3\xbc"
                                                                      "cher.example")},
                          id));
    assert_true(may_match(s, (struct queue_terms){.sender = PR_SLICE_LIT("<>")}, id));
    assert_false(may_match(s, (struct queue_terms){.recipient = PR_SLICE_LIT("ann@bucher.example")}, id));
}

static void test_rows_that_cannot_be_decoded_are_left_to_the_search(void **state)
{
    struct scene *s = *state;
    uint64_t id = put_mail(s->w, 1, 1);
    catch_up(s);
    assert_true(may_match(s, (struct queue_terms){.recipient = PR_SLICE_LIT("ann@example.org")}, id));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_no_message_is_missed_while_the_queue_changes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_search_reads_as_little_in_a_deep_queue, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_it_forgets_mail_that_has_left_or_was_redirected, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_spellings_of_an_address, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_rows_that_cannot_be_decoded_are_left_to_the_search, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
