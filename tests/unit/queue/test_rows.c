/* The stored form of replicated rows, which other versions read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "scheduler/storage/queue/rows.h"
#include "tests/unit/queue/fsm_fixture.h"

#define S PR_SLICE_LIT
#define LE(octet) octet "\0\0\0\0\0\0\0"

static void test_keys(void **state)
{
    static const char *const keys[ROW_UNKNOWN + 1] = {"cluster",
                                                      "members",
                                                      "outages",
                                                      "nothing",
                                                      "quarantine/1",
                                                      "suspend-tenant/t",
                                                      "limits/d",
                                                      "stops-tag",
                                                      "announced/t",
                                                      "deleting/t",
                                                      "deleting-done/t/1",
                                                      "former/t",
                                                      "former-all",
                                                      "holders/x",
                                                      "master-key-saved/1",
                                                      "journal-runs",
                                                      "journal-epoch",
                                                      "journal-fence",
                                                      "silence/d",
                                                      "lift/d",
                                                      "probe/d",
                                                      "home/1/stops/0",
                                                      "copied",
                                                      "copied/suspend/d",
                                                      "copied-all",
                                                      "copied-in-force",
                                                      "suppression/confirmed",
                                                      "erasure/t/1",
                                                      "erasing/t/1",
                                                      "erased/t/1",
                                                      "erasure-key",
                                                      "suppression/indexed",
                                                      "held",
                                                      "held/1",
                                                      "learned/d",
                                                      "keeper/1",
                                                      "budget/t",
                                                      "warmup/s/b",
                                                      "warmup-copy/s/b",
                                                      "warmup-by-volume",
                                                      "backlog/1",
                                                      "lent/1",
                                                      "stored-tenants",
                                                      "indexed",
                                                      "queued/1",
                                                      "balance/1/0",
                                                      "position/c",
                                                      "events-gone",
                                                      "webhooks/position",
                                                      "waiting/1",
                                                      "notified",
                                                      "objective",
                                                      "audit/1",
                                                      "guard/t",
                                                      "campaigns-counted",
                                                      "campaign-submitted/1",
                                                      "campaign-hours/t",
                                                      "readers-since",
                                                      "readers-lost",
                                                      "\377am",
                                                      "\377at",
                                                      "\377c",
                                                      "\377ga",
                                                      "\377gp",
                                                      "\377gt",
                                                      "\377hm",
                                                      "\377he",
                                                      "\377j",
                                                      "\377k",
                                                      "\377m",
                                                      "\377ld",
                                                      "\377lw",
                                                      "\377lc",
                                                      "\377lr",
                                                      "\377n",
                                                      "\377u",
                                                      "\377oo",
                                                      "\377ot",
                                                      "\377on",
                                                      "\377oc",
                                                      "\377or",
                                                      "\377sa",
                                                      "\377sc",
                                                      "\377st",
                                                      "\377su",
                                                      "\377z",
                                                      "held-later"};
    (void)state;
    for (unsigned kind = 0; kind <= ROW_UNKNOWN; kind++) {
        bool gate = pr_row_family(kind) == KV_GATE;
        assert_int_equal(pr_row_at(pr_slice_str(keys[kind]), S("")).kind, gate ? kind : ROW_UNKNOWN);
        assert_true(gate || pr_slice_eq_str(pr_row_prefix(kind), keys[kind]));
    }
}

static void test_no_two_kinds_collide(void **state)
{
    static const char *const patterns[] = {
#define ROW(kind, family, key, ...) key,
#include "scheduler/storage/queue/rows.inc"
    };
    (void)state;
    for (unsigned a = 0; a < ROW_UNKNOWN; a++) {
        struct pr_slice prefix = pr_row_prefix(a);
        bool named = patterns[a][prefix.len] == '*';
        /* The other keys of dedup are indexes of the log. */
        assert_true(pr_row_family(a) == KV_GATE || (pr_slice_starts(prefix, S("\377")) && !pr_row_is_copied(a)));
        for (unsigned b = 0; b < ROW_UNKNOWN; b++)
            if (a != b && pr_row_family(a) == pr_row_family(b))
                assert_false(named ? pr_slice_starts(pr_row_prefix(b), prefix) : pr_slice_eq(pr_row_prefix(b), prefix));
    }
}

static void stored_as(struct world *w, struct pr_row row, struct pr_slice value)
{
    struct pr_arena arena = {0};
    struct pr_row read = {row.kind, .name = row.name};
    struct cmd c = pr_row_command(&row, &arena);
    assert_true(pr_slice_eq(c.gate.value, value));
    world_do(w, &c);
    assert_int_equal(pr_row_read(pr_fsm_stage(w->fsm), &read, &arena), 0);
    assert_true(pr_slice_eq(pr_row_command(&read, &arena).gate.value, value));
    row.gone = true;
    c = pr_row_command(&row, &arena);
    world_do(w, &c);
    assert_int_equal(pr_row_read(pr_fsm_stage(w->fsm), &read, &arena), PR_ENOTFOUND);
    assert_int_equal(read.bytes.len, 0);
    pr_arena_fini(&arena);
}

static void test_values(void **state)
{
    struct world *w = *state;
    const uint64_t times[] = {1, 2, 3, 4};
    const struct mail_learned learned = {.written_ms = 1,
                                         .evidence_ms = 2,
                                         .connections = 3,
                                         .tries = 4,
                                         .hold_ms = 5,
                                         .owed = 6,
                                         .by_delay = 7,
                                         .per_connection = 8,
                                         .per_hour = 9,
                                         .span_ms = 10,
                                         .network = 11,
                                         .punished = 12,
                                         .dip = 13,
                                         .evidence = S("x"),
                                         .failed_rises = 2};
    stored_as(w, (struct pr_row){ROW_TENANTS, .bytes = S("1")}, S("1"));
    stored_as(w,
              (struct pr_row){ROW_ERASURE, S("t/1"),
                              .erasure = {S("#"), S("t"), 1, 2, 3, 4, 5, {1, times}, {1, times + 1}, {1, times + 2}}},
              S("\12\1#\22\1t\30\1\40\2\50\3\60\4\70\5\102\1\1\112\1\2\122\1\3"));
    stored_as(w, (struct pr_row){ROW_KEEPER, S("1"), .number = 7}, S(LE("\7")));
    stored_as(w, (struct pr_row){ROW_BUDGET, S("t"), .budget = {.budget_ms = 1, .period = 2, .spent = 3}},
              S(LE("\1") LE("\2") LE("\3")));
    stored_as(w, (struct pr_row){ROW_GUARD, S("t"), .guard = {.told_ms = 1, .resumed_s = 2}}, S(LE("\1") LE("\2")));
    struct pr_arena arena = {0};
    const struct wire_campaign campaign = {1, 2, 3, 4, 5, 6, 7, 8};
    assert_true(pr_slice_eq(pr_wire_row_encode(&pr_wire_row_campaign, &campaign, &arena),
                            S("\10\1\20\2\30\3\40\4\50\5\60\6\70\7\100\10")));
    pr_arena_fini(&arena);
    stored_as(w, (struct pr_row){.kind = ROW_IN_FORCE}, S(""));
    stored_as(w, (struct pr_row){ROW_IN_FORCE, .in_force = {.kind = 1, .home = 2, .home_index = 3, .zero_index = 4}},
              S("\10\1\20\2\30\3\40\4"));
    stored_as(w, (struct pr_row){ROW_QUEUED, S("1"), .queued_page = {{1, times}, {1, times + 1}, {1, times + 2}}},
              S("\12\1\1\22\1\2\32\1\3"));
    stored_as(w, (struct pr_row){ROW_OUTAGES, .outages = {.from_ms = {2, times}, .to_ms = {2, times + 2}}},
              S("\12\2\1\2\22\2\3\4"));
    stored_as(w, (struct pr_row){ROW_WAITING, S("1"), .waiting = {.counted_s = 1, .page = S("x")}}, S("\10\1\22\1x"));
    stored_as(w, (struct pr_row){ROW_LEARNED, S("p\0d"), .learned = learned},
              S("\10\1\20\2\30\3\40\4\50\5\60\6\70\7\100\10\110\11\120\12\130\13\140\14\150\15\162\1x\300\1\2"));
}

static void put_raw(struct world *w, const char *key, struct pr_slice value)
{
    world_do(w, &(struct cmd){.type = CMD_GATE_PUT, .gate = {pr_slice_str(key), value}});
}

static bool list(void *out, const struct pr_row *row)
{
    pr_buf_printf(out, "%.*s=%u%s ", PR_SLICE_ARG(row->name), (unsigned)row->learned.connections,
                  row->malformed ? "?" : "");
    return true;
}

static void test_rows_of_other_versions(void **state)
{
    struct world *w = *state;
    struct stage *stage = pr_fsm_stage(w->fsm);
    struct pr_buf found = {0};
    put_raw(w, "learned/earlier", S("\0\0" LE("\1") LE("\2") LE("\3")));
    put_raw(w, "learned/later", S("\30\3\370\1\1"));
    put_raw(w, "held", S("\1"));
    assert_int_equal(pr_rows_each(stage, ROW_LEARNED, "", list, &found), 0);
    assert_string_equal(pr_buf_cstr(&found), "earlier=0? later=3 ");
    assert_int_equal(pr_row_number(stage, ROW_HELD_TERM), 0);
    assert_false(pr_rows_any_timed(stage));
    put_raw(w, "invented", S(""));
    assert_true(pr_rows_any_timed(stage));
    pr_buf_fini(&found);
}

static size_t copy_once(struct world *from, struct world *to, enum pr_row_kind kind)
{
    struct pr_arena arena = {0};
    struct pr_row_changes c = {.n = 0};
    assert_int_equal(pr_rows_compare(pr_fsm_stage(from->fsm), pr_fsm_stage(to->fsm), kind, &arena, &c), 0);
    for (size_t i = 0; i < c.n; i++)
        world_do(to, &(struct cmd){.type = c.gone[i] ? CMD_GATE_DEL : CMD_GATE_PUT, .gate = c.of[i]});
    pr_arena_fini(&arena);
    return c.n;
}

static void test_copies_converge(void **state)
{
    struct world *zero = *state, *other = world_new(false);
    struct pr_buf found = {0};
    put_raw(zero, "learned/changed", S("\30\3\370\1\1"));
    put_raw(zero, "learned/empty", S(""));
    put_raw(other, "learned/changed", S("\30\2"));
    put_raw(other, "learned/deleted", S(""));
    assert_int_equal(copy_once(zero, other, ROW_LEARNED), 3);
    assert_int_equal(copy_once(zero, other, ROW_LEARNED), 0);
    assert_int_equal(pr_rows_each(pr_fsm_stage(other->fsm), ROW_LEARNED, "", list, &found), 0);
    assert_string_equal(pr_buf_cstr(&found), "changed=3 empty=0 ");
    for (unsigned i = 0; i <= ROW_CHANGES_MAX; i++) {
        pr_buf_clear(&found);
        pr_buf_printf(&found, "held/%u", i);
        put_raw(zero, pr_buf_cstr(&found), S("x"));
    }
    assert_int_equal(copy_once(zero, other, ROW_HELD_TERM), 0);
    assert_int_equal(copy_once(zero, other, ROW_HELD), ROW_CHANGES_MAX);
    assert_int_equal(copy_once(zero, other, ROW_HELD), 1);
    pr_buf_fini(&found);
    world_free(other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_keys),
        cmocka_unit_test(test_no_two_kinds_collide),
        cmocka_unit_test_setup_teardown(test_copies_converge, setup, teardown),
        cmocka_unit_test_setup_teardown(test_values, setup, teardown),
        cmocka_unit_test_setup_teardown(test_rows_of_other_versions, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
