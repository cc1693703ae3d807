/* A shard lives a random life, is saved at some point and lost later. The lost one is the oracle for the restored one.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>

#include "common/mail/rcpt_set.h"
#include "common/mail/suppression.h"
#include "common/wire/customer.h"
#include "scheduler/journal/replay.h"
#include "scheduler/storage/queue/event_read.h"
#include "tests/unit/journal/journal_fixture.h"

enum { SEEDS = 150, STEPS = 400, OBJECTS_MAX = STEPS + 8, PLENTY = 1 << 30 };

struct object {
    const char *name;
    struct pr_slice bytes;
};

struct life {
    struct world *lost, *backup;
    bool saved;
    uint64_t saved_ms, term, attempt;
    struct pr_rng rng;
    struct pr_arena arena;
    uint64_t ids[STEPS];
    size_t n_ids, n_saved;
    struct object objects[OBJECTS_MAX];
    size_t n_objects;
    struct journal_gaps gaps;
    struct replay replay;
};

static uint32_t below(struct life *l, uint32_t n) { return (uint32_t)pr_rng_below(&l->rng, n); }

static void commit(struct life *l, const struct cmd *c)
{
    struct world *w = l->lost;
    world_add(w, c);
    struct pr_slice entry = pr_cmd_batch_finish(&w->batch, (pr_wall){w->now += 10});
    assert_int_equal(pr_fsm_apply(w->fsm, ++w->index, l->term, entry, &w->effects), 0);
    if (!l->saved)
        assert_int_equal(pr_fsm_apply(l->backup->fsm, w->index, l->term, entry, NULL), 0);
    pr_cmd_batch_clear(&w->batch);
}

/* ---- what can happen ---- */

/* Mostly a recent one. */
static uint64_t any_id(struct life *l)
{
    size_t back = below(l, below(l, 2) == 0 ? 5 : STEPS);
    return l->n_ids == 0 ? 1 : l->ids[l->n_ids - 1 - back % l->n_ids];
}

static void accept_mail(struct life *l)
{
    struct mail m;
    mail_init(&m, l->lost, 1 + below(l, 2), 1 + below(l, 3));
    mail_name(&m, below(l, 2) == 0 ? "shop" : "bank", pr_arena_printf(&l->arena, "m%zu", l->n_ids), &l->arena);
    l->ids[l->n_ids++] = m.cmd.enqueue.msg_id;
    commit(l, &m.cmd);
}

static void attempt(struct life *l)
{
    static const enum mail_outcome outcomes[] = {MAIL_OUTCOME_DELIVERED, MAIL_OUTCOME_PERM, MAIL_OUTCOME_TEMP};
    struct cmd c = issue_of(l->lost, any_id(l), (uint16_t)below(l, 3), ++l->attempt);
    struct pr_qread_lease lease = {.attempt_id = c.issue.attempt_id};
    struct cmd_rcpt_result rcpts[3];
    if (pr_qread_lease(pr_fsm_stage(l->lost->fsm), c.issue.msg_id, c.issue.group, &l->arena, &lease) != 0)
        commit(l, &c);
    for (uint32_t i = 0; i < PR_ARRAY_LEN(rcpts); i++)
        rcpts[i] = (struct cmd_rcpt_result){i, outcomes[below(l, 3)], below(l, 2) == 0, .code = 550};
    if (below(l, 4) > 0) /* else it runs on */
        commit(l, &(struct cmd){.type = CMD_RESULT,
                                .result = {{c.issue.msg_id, c.issue.group, lease.attempt_id}, rcpts, .n_rcpts = 3}});
}

static void operate(struct life *l)
{
    static const enum cmd_type types[] = {CMD_HOLD, CMD_HOLD, CMD_UNHOLD, CMD_UNHOLD, CMD_DELETE};
    struct pr_buf only = {0};
    if (below(l, 2) == 0)
        pr_rcpt_set_add(&only, 0, below(l, 3));
    commit(l, &(struct cmd){.type = types[below(l, PR_ARRAY_LEN(types))],
                            .admin = {.msg_id = any_id(l), .only = pr_buf_slice(&only)}});
    pr_buf_fini(&only);
}

static void expire(struct life *l)
{
    struct cmd_report_item item = {0, below(l, 3)};
    commit(l, &(struct cmd){.type = CMD_REPORT, .report = {any_id(l), CMD_REPORT_EXPIRE, &item, .n_items = 1}});
}

/* Appends a line for each recipient that waits, unless out is NULL. Returns their number. */
static uint32_t each_pending(struct life *l, struct world *w, uint64_t id, struct pr_buf *out)
{
    struct qread_msg msg;
    struct pr_qread_group g;
    struct mail_group names;
    uint32_t n = 0;
    if (pr_qread_message(pr_fsm_stage(w->fsm), id, &l->arena, &msg) != 0)
        return 0;
    for (uint32_t i = 0; i < msg.n_groups; i++) {
        if (!read_group(w, id, (uint16_t)i, &l->arena, &g))
            continue;
        assert_int_equal(pr_qread_group_decode(&g, &l->arena, &names), 0);
        for (size_t k = 0; k < names.n_rcpts; k++) {
            n += names.rcpts[k].status == MAIL_RCPT_PENDING;
            bool ends_in_restore =
                g.rcpts != NULL && g.rcpts[k].deleted && l->n_saved > 0 && id <= l->ids[l->n_saved - 1];
            if (names.rcpts[k].status == MAIL_RCPT_PENDING && out != NULL && !ends_in_restore)
                pr_buf_printf(out, "\"%.*s\"%s\n", PR_SLICE_ARG(names.rcpts[k].address),
                              msg.held || (g.rcpts != NULL && g.rcpts[k].held) ? " held" : "");
        }
    }
    return n;
}

static void redirect(struct life *l)
{
    struct mail m;
    struct qread_msg old;
    uint64_t id = any_id(l);
    if (pr_qread_message(pr_fsm_stage(l->lost->fsm), id, &l->arena, &old) != 0)
        return;
    mail_init(&m, l->lost, 1, 2);
    mail_name(&m, pr_arena_cstr(&l->arena, old.tenant), pr_arena_printf(&l->arena, "r%u", (unsigned)++l->attempt),
              &l->arena);
    m.cmd.enqueue.msg_id = id;
    m.cmd.enqueue.body.len = 0;
    commit(l, &(struct cmd){.type = CMD_REPLACE,
                            .replace = {old.n_groups, each_pending(l, l->lost, id, NULL), .by = &m.cmd.enqueue}});
}

static void hear(struct life *l)
{
    static const enum mail_event kinds[] = {MAIL_EVENT_SUPPRESSED, MAIL_EVENT_UNSUBSCRIBED, MAIL_EVENT_UNSUPPRESSED,
                                            MAIL_EVENT_REPLIED};
    struct pr_buf items = {0};
    for (unsigned i = 0; i < 2; i++)
        pr_mail_heard_encode(&(struct mail_heard){.kind = kinds[below(l, PR_ARRAY_LEN(kinds))],
                                                  .quiet = below(l, 2) == 0,
                                                  .time_ms = l->lost->now,
                                                  .recipient = pr_arena_format(&l->arena, "%u@x.example", below(l, 9)),
                                                  .tenant = PR_SLICE_LIT("shop")},
                             &items);
    commit(l, &(struct cmd){.type = CMD_HEARD, .heard = {{{(uint8_t)below(l, 64)}}, pr_arena_take(&l->arena, &items)}});
}

/* Some of them are refused. */
static void change_customer(struct life *l)
{
    struct pr_buf change = {0}, object = {0};
    struct wire_customer_head head = {.kind = below(l, 3) == 0 ? CUST_TENANT : CUST_CREDENTIAL,
                                      .tenant = pr_arena_format(&l->arena, "t%u", below(l, 2))};
    head.name = head.kind == CUST_TENANT ? head.tenant : pr_arena_format(&l->arena, "c%u", below(l, 4));
    pr_wire_customer_head_encode(&head, &object);
    pr_buf_u8(&change, below(l, 3) == 0 ? CUST_DELETE : CUST_PUT);
    pr_buf_u8(&change, 0);
    pr_buf_le64(&change, below(l, 4) == 0 ? CUST_ABSENT : CUST_ANY);
    pr_buf_len32(&change, pr_arena_take(&l->arena, &object));
    struct cmd c = {.type = CMD_CUSTOMERS,
                    .customers = {.wall_ms = l->lost->now, .changes = pr_arena_take(&l->arena, &change)}};
    memcpy(c.customers.token.bytes, &l->lost->index, sizeof l->lost->index);
    commit(l, &c);
}

static void suspend(struct life *l)
{
    const struct pr_row row = {ROW_SUSPENSION, pr_arena_format(&l->arena, "/d%u.example", below(l, 4)),
                               .gone = below(l, 2) == 0, .bytes = pr_arena_format(&l->arena, "%u", below(l, 99))};
    const struct cmd c = pr_row_command(&row, &l->arena);
    commit(l, &c);
}

static void change_leader(struct life *l)
{
    l->term++;
    world_reopen(l->lost);
}

static void store(struct life *l, bool drops)
{
    struct segment s = {0};
    struct pr_buf b = {0};
    if (sched_segment_take(pr_fsm_stage(l->lost->fsm), l->lost->now, &s) != 0)
        return;
    const struct segment_name name = sched_segment_name(&s, 1, 0, l->lost->now);
    struct object o = {.name = pr_arena_cstr(&l->arena, pr_slice_str(sched_segment_name_format(&name, &b)))};
    sched_segment_encode(&s, &b);
    o.bytes = pr_arena_take(&l->arena, &b);
    size_t i = 0;
    while (i < l->n_objects && strcmp(l->objects[i].name, o.name) != 0)
        i++;
    l->objects[i] = o;
    l->n_objects += i == l->n_objects;
    const struct cmd drop = sched_segment_drop(&s);
    if (drops)
        commit(l, &drop);
    pr_buf_fini(&s.rows);
}

/* A leader may fall between the upload and its commit. */
static void upload(struct life *l) { store(l, below(l, 3) > 0); }

static void live(struct life *l, unsigned steps, bool uploads)
{
    static void (*const acts[])(struct life *) = {upload,  accept_mail,   accept_mail,    attempt,  attempt,
                                                  attempt, operate,       expire,         redirect, hear,
                                                  suspend, change_leader, change_customer};
    for (unsigned i = 0; i < steps; i++)
        acts[!uploads + below(l, PR_ARRAY_LEN(acts) - !uploads)](l);
}

/* ---- before and after ---- */

static struct life *begin(uint64_t seed, uint64_t max_bytes)
{
    struct life *l = pr_new(struct life);
    pr_rng_init(&l->rng, seed);
    l->lost = world_new(seed % 2 == 0);
    l->backup = world_new(seed % 3 == 0);
    l->term = 1;
    const struct cmd on = journal_on(max_bytes);
    commit(l, &(struct cmd){.type = CMD_EVENTS, .events = {.op = seed % 4 < 2 ? CMD_EVENTS_ON : CMD_EVENTS_OFF}});
    if (max_bytes > 0)
        commit(l, &on);
    live(l, STEPS / 4, true);
    l->saved = true;
    l->saved_ms = l->lost->now;
    l->n_saved = l->n_ids;
    return l;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct object *)a)->name, ((const struct object *)b)->name);
}

/* One in so many segments is missing; 0: none. */
static void restore(struct life *l, uint32_t missing)
{
    struct segment s = {0};
    struct segment_name name;
    for (unsigned i = 0; i < 3; i++) /* the rows, the end of an overflow, and nothing */
        store(l, true);
    qsort(l->objects, l->n_objects, sizeof *l->objects, by_name);
    l->replay = (struct replay){.fsm = l->backup->fsm, .began_ms = l->saved_ms, .gaps = &l->gaps};
    assert_int_equal(sched_replay_begin(&l->replay), 0);
    for (const struct object *o = l->objects; o < l->objects + l->n_objects; o++) {
        assert_true(sched_segment_name_parse(o->name, &name));
        if (!sched_replay_wants(&l->replay, &name) || (missing > 0 && !name.idle && below(l, missing) == 0))
            continue;
        assert_int_equal(sched_segment_decode(o->bytes, &s), 0);
        assert_int_equal(sched_replay_segment(&l->replay, &s), 0);
    }
    sched_replay_end(&l->replay);
    pr_buf_fini(&s.rows);
}

static void end(struct life *l)
{
    sched_replay_fini(&l->replay);
    world_free(l->lost);
    world_free(l->backup);
    pr_arena_fini(&l->arena);
    pr_free(l->gaps.of);
    pr_free(l);
}

static struct pr_slice rows_of(struct life *l, struct world *w, enum pr_row_kind kind)
{
    struct pr_buf all = {0}, upper = {0};
    struct stage_iter *it = pr_stage_iter_new(pr_fsm_stage(w->fsm), pr_row_family(kind), pr_row_prefix(kind),
                                              pr_row_keys_end(kind, &upper));
    for (; pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        pr_buf_len32(&all, pr_stage_iter_key(it));
        pr_buf_len32(&all, pr_stage_iter_value(it));
    }
    pr_stage_iter_free(it);
    pr_buf_fini(&upper);
    return pr_arena_take(&l->arena, &all);
}

static void assert_same_rows(struct life *l)
{
    static const enum pr_row_kind kinds[] = {ROW_SUPPRESSION, ROW_CUSTOMER, ROW_CUSTOMER_OWNED, ROW_SUSPENSION};
    for (size_t i = 0; i < PR_ARRAY_LEN(kinds); i++)
        assert_true(pr_slice_eq(rows_of(l, l->lost, kinds[i]), rows_of(l, l->backup, kinds[i])));
}

static const char *waiting(struct life *l, struct world *w, size_t from, size_t to)
{
    struct pr_buf out = {0};
    for (size_t i = from; i < to; i++)
        (void)each_pending(l, w, l->ids[i], &out);
    return pr_arena_take_cstr(&l->arena, &out);
}

static void assert_balanced(void *data, struct pr_slice tenant, const struct event_balance *b)
{
    (void)data;
    (void)tenant;
    assert_int_equal(pr_event_difference(b), 0);
}

static void assert_same_mail(struct life *l)
{
    struct match nobody = {0};
    struct pr_buf lines = {0};
    struct event_head head;
    uint64_t listed = 0;
    assert_string_equal(waiting(l, l->backup, 0, l->n_ids), waiting(l, l->lost, 0, l->n_saved));
    while (sched_lost_next(&l->replay.lost, 0, &nobody, &lines, &listed))
        continue;
    for (struct pr_slice rest = pr_slice_str(waiting(l, l->lost, l->n_saved, l->n_ids)), held; rest.len > 0; listed--)
        assert_true(pr_slice_find_slice(pr_buf_slice(&lines),
                                        pr_slice_cut(pr_slice_cut(rest, '\n', &rest), ' ', &held)) != SIZE_MAX);
    assert_int_equal(listed, 0);
    assert_int_equal(pr_events_balances(pr_fsm_stage(l->backup->fsm), &head, assert_balanced, NULL), 0);
    pr_buf_fini(&lines);
}

/* ---- tests ---- */

static void test_the_restored_shard_is_like_the_lost_one(void **state)
{
    uint64_t finished = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct life *l = begin(seed, PLENTY);
        uint64_t next_event = pr_fsm_events(l->backup->fsm)->next;
        live(l, STEPS / 2, true);
        restore(l, 0);
        assert_int_equal(l->gaps.n, 0);
        assert_true(l->replay.until_ms + 10 >= l->lost->now);
        assert_same_rows(l);
        assert_same_mail(l);
        assert_int_equal(pr_fsm_events(l->backup->fsm)->next, next_event);
        assert_int_equal(rows_of(l, l->lost, ROW_JOURNAL).len + rows_of(l, l->backup, ROW_JOURNAL).len, 0);
        finished += l->replay.finished;
        for (size_t i = 0; i < l->n_saved; i++)
            world_add(l->backup, &(struct cmd){.type = CMD_DELETE, .admin = {.msg_id = l->ids[i]}});
        l->backup->index = pr_fsm_applied(l->backup->fsm);
        world_apply(l->backup);
        assert_queue_empty(l->backup);
        end(l);
    }
    assert_true(finished > SEEDS);
}

static void test_what_is_missing_is_a_gap(void **state)
{
    unsigned gaps = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct life *l = begin(seed, PLENTY);
        live(l, STEPS / 2, true);
        restore(l, 12);
        gaps += l->gaps.n > 0;
        if (l->gaps.n == 0) {
            assert_same_rows(l);
            assert_same_mail(l);
        }
        end(l);
    }
    assert_in_range(gaps, 1, SEEDS - 1);
}

/* The storage is away: mail gives way first, and the store stays bounded. */
static void test_a_full_journal(void **state)
{
    enum { ROOM = 12000 };
    unsigned only_mail = 0, all = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS / 3; seed++) {
        struct life *l = begin(seed, ROOM);
        struct journal_head head;
        live(l, (unsigned)(STEPS / 4 + seed * 4), false);
        assert_int_equal(pr_journal_head(pr_fsm_stage(l->lost->fsm), &head), 0);
        assert_true(head.bytes < ROOM + ROOM / 4 + 1000);
        restore(l, 0);
        assert_int_equal(l->gaps.n, head.loss);
        only_mail += head.loss == JOURNAL_LOSES_MAIL;
        all += head.loss == JOURNAL_LOSES_ALL;
        for (size_t i = 0; i < l->gaps.n; i++)
            assert_true(l->gaps.of[i].cause == GAP_OVERFLOW_MAIL + i && l->gaps.of[i].to_ms != 0);
        if (head.loss != JOURNAL_LOSES_ALL)
            assert_same_rows(l);
        end(l);
    }
    assert_true(only_mail > 0 && all > 0);
}

static void test_a_journal_that_was_off(void **state)
{
    const struct cmd on = journal_on(PLENTY), off = {.type = CMD_JOURNAL, .journal = {.op = CMD_JOURNAL_OFF}};
    (void)state;
    for (unsigned way = 0; way < 3; way++) { /* always; until after the backup; for a while */
        struct life *l = begin(way, way == 2 ? PLENTY : 0);
        if (way == 2)
            commit(l, &off);
        live(l, 50, true);
        assert_int_equal(rows_of(l, l->lost, ROW_JOURNAL).len, 0);
        if (way > 0)
            commit(l, &on);
        uint64_t on_ms = l->lost->now;
        live(l, 50, true);
        restore(l, 0);
        assert_true(l->gaps.n == 1 && l->gaps.of[0].cause == GAP_OFF && l->gaps.of[0].from_ms == l->saved_ms);
        assert_int_equal(l->gaps.of[0].to_ms, way == 0 ? 0 : on_ms);
        assert_int_equal(l->replay.changes > 0, way > 0);
        end(l);
    }
}

/* The shard goes on from an older replica, and uses the numbers of rows again. */
static void test_a_recovered_shard(void **state)
{
    struct life *l = begin(7, PLENTY), *older = begin(7, PLENTY);
    (void)state;
    live(l, 100, true);
    store(l, true);
    struct world *first = l->lost;
    l->lost = older->lost;
    older->lost = first;
    l->term += 1 << 16;
    l->lost->now = first->now;
    commit(l, &(struct cmd){.type = CMD_GATE_PUT, .gate = {PR_SLICE_LIT("suspend/later"), PR_SLICE_LIT("x")}});
    restore(l, 0);
    assert_int_equal(l->gaps.n, 0);
    assert_int_equal(pr_row_read(pr_fsm_stage(l->backup->fsm),
                                 &(struct pr_row){ROW_SUSPENSION, .name = PR_SLICE_LIT("/later")}, &l->arena),
                     0);
    assert_true(pr_slice_eq(rows_of(l, first, ROW_SUPPRESSION), rows_of(l, l->backup, ROW_SUPPRESSION)));
    end(l);
    end(older);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_restored_shard_is_like_the_lost_one),
        cmocka_unit_test(test_what_is_missing_is_a_gap),
        cmocka_unit_test(test_a_full_journal),
        cmocka_unit_test(test_a_journal_that_was_off),
        cmocka_unit_test(test_a_recovered_shard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
