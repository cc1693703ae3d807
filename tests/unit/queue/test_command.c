/* Log entries: what is encoded comes back, limits are kept, and no changed byte is skipped over. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/mail/heard.h"
#include "scheduler/storage/queue/command.h"

static struct cmd_group groups[] = {
    {PR_SLICE_LIT("a.example"), PR_SLICE_LIT("one"), 3, 77, 0},
    {PR_SLICE_LIT("b.example"), PR_SLICE_LIT(""), 1, 0, 99},
};

static struct cmd_enqueue an_enqueue(void)
{
    return (struct cmd_enqueue){
        .msg_id = 1234567890123,
        .token = {{1, 2, 3}},
        .received_ms = 5,
        .expiry_ms = 6,
        .check_ms = 7,
        .class_ = MAIL_CLASS_BULK,
        .tenant = PR_SLICE_LIT("t"),
        .pool = PR_SLICE_LIT("p"),
        .envelope = PR_SLICE_LIT("envelope"),
        .size_bytes = 4,
        .body = PR_SLICE_LIT("body"),
        .groups = groups,
        .n_groups = 2,
        .issue_node = PR_SLICE_LIT("node"),
        .issue_boot_id = 8,
        .issue_lane = 9,
    };
}

static void assert_enqueue(const struct cmd_enqueue *e)
{
    assert_true(e->msg_id == 1234567890123 && e->token.bytes[2] == 3 && e->received_ms == 5 && e->expiry_ms == 6 &&
                e->check_ms == 7 && e->class_ == MAIL_CLASS_BULK && e->size_bytes == 4 && e->n_groups == 2 &&
                e->issue_boot_id == 8 && e->issue_lane == 9);
    assert_true(pr_slice_eq_str(e->tenant, "t") && pr_slice_eq_str(e->pool, "p") &&
                pr_slice_eq_str(e->envelope, "envelope") && pr_slice_eq_str(e->body, "body") &&
                pr_slice_eq_str(e->issue_node, "node"));
    assert_true(pr_slice_eq_str(e->groups[0].domain, "a.example") && pr_slice_eq_str(e->groups[0].encoded, "one") &&
                e->groups[0].n_rcpts == 3 && e->groups[0].due_ms == 77 && e->groups[1].attempt_id == 99);
}

/* One command of each type, in one entry. */
static int count_types(void)
{
    int n = 0;
    for (size_t i = 0; i < CMD_TYPE_NR; i++)
        n += i != CMD_NONE && pr_cmd_type_names[i] != NULL;
    return n;
}

static void all_types(struct cmd_batch *b)
{
    struct cmd_enqueue nested = an_enqueue(), named = an_enqueue();
    named.request = 0x8000000000000001;
    named.packed_with = PR_SLICE_LIT("0123456789abcdef");
    struct cmd_rcpt_result rcpts[] = {
        {.index = 2, .outcome = MAIL_OUTCOME_PERM, .no_report = true, .code = 550, .enhanced = PR_SLICE_LIT("5.1.1"),
         .diagnostic = PR_SLICE_LIT("no such user")},
        {.index = 0, .outcome = MAIL_OUTCOME_DELIVERED, .code = 250},
    };
    struct cmd_report_item items[] = {{1, 2}, {3, 4}};
    struct cmd_note notes[] = {{PR_SLICE_LIT("a"), PR_SLICE_LIT(""), 1, 0}, {PR_SLICE_LIT("k"), PR_SLICE_LIT("v"), 2, 3}};
    struct pr_buf heard = {0};
    pr_mail_heard_encode(&(struct mail_heard){.kind = MAIL_EVENT_COMPLAINED, .reason = PR_SLICE_LIT("abuse")}, &heard);
    const struct cmd commands[] = {
        {.type = CMD_ENQUEUE, .enqueue = named},
        {.type = CMD_PART, .part = {.body_id = 3, .seq = 4, .reap_ms = 5, .bytes = PR_SLICE_LIT("chunk"),
                                    .packed_with = PR_SLICE_LIT("fedcba9876543210")}},
        {.type = CMD_ISSUE,
         .issue = {.msg_id = 1, .group = 2, .due_ms = 3, .attempt = 4, .attempt_id = 5, .node_id = PR_SLICE_LIT("n"),
                   .boot_id = 6, .lane = 7, .issued_ms = 8}},
        {.type = CMD_RELEASE_LEASE, .release = {9, 10, 11}},
        {.type = CMD_RESULT,
         .result = {.ref = {1, 2, 3}, .rcpts = rcpts, .n_rcpts = 2, .remote = PR_SLICE_LIT("mx"), .next_due_ms = 4,
                    .bounce = &nested, .for_events = true, .local = PR_SLICE_LIT("::1"), .pool = PR_SLICE_LIT("p"),
                    .signed_as = PR_SLICE_LIT("b=")}},
        {.type = CMD_REPORT,
         .report = {.msg_id = 1, .kind = CMD_REPORT_EXPIRE, .items = items, .n_items = 2, .dsn = &nested,
                    .next_check_ms = 9}},
        {.type = CMD_HOLD, .admin = {.msg_id = 1, .due_ms = 0}},
        {.type = CMD_UNHOLD, .admin = {.msg_id = 2, .due_ms = 3}},
        {.type = CMD_DELETE, .admin = {.msg_id = 4, .only = PR_SLICE_LIT("\1\0\2\0"), .lets_finish = true}},
        {.type = CMD_RETRY, .admin = {.msg_id = 5, .due_ms = 6}},
        {.type = CMD_GATE_PUT, .gate = {PR_SLICE_LIT("k"), PR_SLICE_LIT("v")}},
        {.type = CMD_GATE_DEL, .gate = {.key = PR_SLICE_LIT("k")}},
        {.type = CMD_EPOCH, .epoch = {7, 8}},
        {.type = CMD_BODY_REAP, .body_id = 12},
        {.type = CMD_FLOW_DROP, .flow_id = 13},
        {.type = CMD_REPLACE, .replace = {14, 15, .by = &nested}},
        {.type = CMD_NOTES, .notes = {16, notes, 2}},
        {.type = CMD_EVENTS, .events = {CMD_EVENTS_DROP, 17, 18}},
        {.type = CMD_HEARD, .heard = {{{19}}, pr_buf_slice(&heard)}},
        {.type = CMD_DICTIONARY, .dictionary = {PR_SLICE_LIT("0123456789abcdef"), PR_SLICE_LIT("packed"), 20}},
        {.type = CMD_DICTIONARY_REAP, .dictionary.id = PR_SLICE_LIT("fedcba9876543210")},
        {.type = CMD_CUSTOMERS, .customers = {.token = {{21}}, .wall_ms = 22, .heard = pr_buf_slice(&heard)}},
        {.type = CMD_STATS, .stats = {CMD_STATS_EDIT, 23, 24, 25, 26, .bytes = PR_SLICE_LIT("cells")}},
        {.type = CMD_INDEX, .n_messages = 27},
        {.type = CMD_ERASE, .erase = PR_SLICE_LIT("edit")},
        {.type = CMD_JOURNAL, .journal = {CMD_JOURNAL_FINISH, 1, 2, 3, 4, 5, 6, .event = MAIL_EVENT_BOUNCED}},
        {.type = CMD_READERS, .readers = {CMD_READERS_RESTORE, PR_SLICE_LIT("key"), 28, 29}},
        {.type = CMD_KEPT, .kept = {CMD_KEPT_YIELD, PR_SLICE_LIT("12345678")}},
    };
    assert_int_equal(PR_ARRAY_LEN(commands), count_types());
    for (size_t i = 0; i < PR_ARRAY_LEN(commands); i++) {
        assert_true(i == 0 || commands[i].type > commands[i - 1].type);
        assert_int_equal(pr_cmd_batch_add(b, &commands[i]), 0);
        assert_int_equal(cmd_batch_last(b), i);
    }
    pr_buf_fini(&heard);
}

static void assert_command(const struct cmd *c)
{
    switch (c->type) {
    case CMD_ENQUEUE:
        assert_enqueue(&c->enqueue);
        assert_true(c->enqueue.request == 0x8000000000000001 && pr_slice_eq_str(c->enqueue.packed_with, "0123456789abcdef"));
        break;
    case CMD_PART:
        assert_true(c->part.body_id == 3 && c->part.seq == 4 && c->part.reap_ms == 5 &&
                    pr_slice_eq_str(c->part.bytes, "chunk") && pr_slice_eq_str(c->part.packed_with, "fedcba9876543210"));
        break;
    case CMD_ISSUE:
        assert_true(c->issue.msg_id == 1 && c->issue.group == 2 && c->issue.due_ms == 3 && c->issue.attempt == 4 &&
                    c->issue.attempt_id == 5 && pr_slice_eq_str(c->issue.node_id, "n") && c->issue.boot_id == 6 &&
                    c->issue.lane == 7 && c->issue.issued_ms == 8);
        break;
    case CMD_RELEASE_LEASE:
        assert_true(c->release.msg_id == 9 && c->release.group == 10 && c->release.attempt_id == 11);
        break;
    case CMD_RESULT:
        assert_true(c->result.ref.attempt_id == 3 && c->result.n_rcpts == 2 && c->result.next_due_ms == 4 &&
                    pr_slice_eq_str(c->result.remote, "mx") && c->result.rcpts[0].index == 2 &&
                    c->result.rcpts[0].outcome == MAIL_OUTCOME_PERM && c->result.rcpts[0].no_report &&
                    pr_slice_eq_str(c->result.rcpts[0].enhanced, "5.1.1") && !c->result.rcpts[1].no_report &&
                    c->result.rcpts[1].code == 250);
        assert_enqueue(c->result.bounce);
        assert_true(c->result.source.len == 0 && pr_slice_eq_str(c->result.local, "::1"));
        assert_true(c->result.for_events && pr_slice_eq_str(c->result.pool, "p") && pr_slice_eq_str(c->result.signed_as, "b="));
        break;
    case CMD_REPORT:
        assert_true(c->report.kind == CMD_REPORT_EXPIRE && c->report.n_items == 2 && c->report.items[1].group == 3 &&
                    c->report.items[1].index == 4 && c->report.next_check_ms == 9);
        assert_enqueue(c->report.dsn);
        break;
    case CMD_HOLD:
        assert_true(c->admin.msg_id == 1);
        break;
    case CMD_UNHOLD:
        assert_true(c->admin.msg_id == 2 && c->admin.due_ms == 3);
        break;
    case CMD_DELETE:
        assert_true(c->admin.msg_id == 4 && c->admin.lets_finish && c->admin.only.len == 4);
        break;
    case CMD_RETRY:
        assert_true(c->admin.msg_id == 5 && c->admin.due_ms == 6);
        break;
    case CMD_GATE_PUT:
        assert_true(pr_slice_eq_str(c->gate.key, "k") && pr_slice_eq_str(c->gate.value, "v"));
        break;
    case CMD_GATE_DEL:
        assert_true(pr_slice_eq_str(c->gate.key, "k"));
        break;
    case CMD_EPOCH:
        assert_true(c->epoch.term == 7 && c->epoch.ahead_ms == 8);
        break;
    case CMD_JOURNAL:
        assert_true(c->journal.op == CMD_JOURNAL_FINISH && c->journal.from == 1 && c->journal.to == 2 && c->journal.bytes == 3 &&
                    c->journal.msg_id == 4 && c->journal.group == 5 && c->journal.index == 6 && c->journal.event == MAIL_EVENT_BOUNCED);
        break;
    case CMD_READERS:
        assert_true(c->readers.op == CMD_READERS_RESTORE && pr_slice_eq_str(c->readers.key, "key") &&
                    c->readers.time_ms == 28 && c->readers.msg_id == 29);
        break;
    case CMD_INDEX:
        assert_true(c->n_messages == 27);
        break;
    case CMD_BODY_REAP:
        assert_true(c->body_id == 12);
        break;
    case CMD_FLOW_DROP:
        assert_true(c->flow_id == 13);
        break;
    case CMD_REPLACE:
        assert_true(c->replace.seen_groups == 14 && c->replace.seen_pending == 15);
        assert_enqueue(c->replace.by);
        break;
    case CMD_NOTES:
        assert_true(c->notes.keep == 16 && c->notes.n == 2 && c->notes.items[0].value.len == 0);
        assert_true(pr_slice_eq_str(c->notes.items[1].key, "k") && pr_slice_eq_str(c->notes.items[1].value, "v") &&
                    c->notes.items[1].written_ms == 2 && c->notes.items[1].until_ms == 3);
        break;
    case CMD_EVENTS:
        assert_true(c->events.op == CMD_EVENTS_DROP && c->events.first == 17 && c->events.dropped == 18);
        break;
    case CMD_HEARD:
        assert_true(c->heard.token.bytes[0] == 19 && pr_slice_iends(c->heard.items, PR_SLICE_LIT("abuse")));
        break;
    case CMD_DICTIONARY:
        assert_true(pr_slice_eq_str(c->dictionary.id, "0123456789abcdef") && pr_slice_eq_str(c->dictionary.packed, "packed"));
        assert_true(c->dictionary.body_id == 20);
        break;
    case CMD_DICTIONARY_REAP:
        assert_true(pr_slice_eq_str(c->dictionary.id, "fedcba9876543210"));
        break;
    case CMD_ERASE:
        assert_true(pr_slice_eq_str(c->erase, "edit"));
        break;
    case CMD_STATS:
        assert_true(c->stats.op == CMD_STATS_EDIT && c->stats.shard == 23 && c->stats.from == 24 && c->stats.to == 25);
        assert_true(c->stats.missed == 26 && pr_slice_eq_str(c->stats.bytes, "cells"));
        break;
    case CMD_CUSTOMERS:
        assert_true(c->customers.token.bytes[0] == 21 && c->customers.wall_ms == 22);
        assert_true(pr_slice_iends(c->customers.heard, PR_SLICE_LIT("abuse")));
        break;
    case CMD_KEPT:
        assert_true(c->kept.op == CMD_KEPT_YIELD && pr_slice_eq_str(c->kept.ids, "12345678"));
        break;
    case CMD_NONE:
    case CMD_TYPE_NR:
        fail();
    }
}

/* Reads a whole entry; the number of commands, or the error. */
static int read_all(struct pr_slice entry, bool check)
{
    struct cmd_reader r;
    struct pr_arena arena = {0};
    int n = 0, err = pr_cmd_reader_init(&r, entry);
    for (bool more = true; err == 0 && more;) {
        struct cmd c;
        err = pr_cmd_reader_next(&r, &arena, &c, &more);
        if (err == 0 && more) {
            n++;
            if (check)
                assert_command(&c);
        }
    }
    pr_arena_fini(&arena);
    return err != 0 ? err : n;
}

static void test_round_trip(void **state)
{
    (void)state;
    struct cmd_batch b = {0};
    struct cmd_reader r;
    all_types(&b);
    struct pr_slice entry = pr_cmd_batch_finish(&b, (pr_wall){4711});
    assert_int_equal(entry.len % 8, 0);
    assert_int_equal(pr_cmd_reader_init(&r, entry), 0);
    assert_true(r.now.ms == 4711);
    assert_int_equal(read_all(entry, true), count_types());
    pr_cmd_entry_set_acked(b.buf.ptr, entry.len, 0x1122334455);
    assert_true(pr_cmd_entry_acked(entry) == 0x1122334455);
    assert_int_equal(read_all(entry, true), count_types());
    pr_cmd_batch_clear(&b);
    all_types(&b); /* used again */
    assert_int_equal(read_all(pr_cmd_batch_finish(&b, (pr_wall){1}), true), count_types());
    pr_buf_fini(&b.buf);
}

static void test_an_interim_result_needs_no_other_flag(void **state)
{
    (void)state;
    struct cmd_rcpt_result rcpt = {.outcome = MAIL_OUTCOME_TEMP, .code = 451};
    for (unsigned i = 0; i < 4; i++) {
        const struct cmd in = {.type = CMD_RESULT, .result = {.rcpts = &rcpt, .n_rcpts = 1, .interim = i % 2, .for_events = i / 2}};
        struct cmd_batch b = {0};
        struct pr_arena arena = {0};
        struct cmd_reader r;
        struct cmd out;
        bool more;
        assert_int_equal(pr_cmd_batch_add(&b, &in), 0);
        assert_int_equal(pr_cmd_reader_init(&r, pr_cmd_batch_finish(&b, (pr_wall){1})), 0);
        assert_int_equal(pr_cmd_reader_next(&r, &arena, &out, &more), 0);
        assert_true(out.result.interim == in.result.interim && out.result.for_events == in.result.for_events);
        pr_arena_fini(&arena);
        pr_buf_fini(&b.buf);
    }
}

static void test_each_cut_is_refused(void **state)
{
    (void)state;
    struct cmd_batch b = {0};
    all_types(&b);
    struct pr_slice entry = pr_cmd_batch_finish(&b, (pr_wall){1});
    for (size_t n = 0; n + 8 <= entry.len; n++) {
        char *exact = pr_memdup(entry.ptr, n == 0 ? 1 : n); /* so that a sanitizer sees a read behind it */
        assert_true(read_all(pr_slice(exact, n), false) < 0);
        pr_free(exact);
    }
    pr_buf_fini(&b.buf);
}

static void test_foreign_entries(void **state)
{
    (void)state;
    const struct {
        size_t at;
        char value;
        int err;
    } changes[] = {
        {0, 2, PR_EVERSION},         /* version */
        {0, 0, PR_EVERSION},
        {1, 1, PR_EVERSION},         /* flags */
        {2, 0, PR_EPARSE},           /* no command */
        {2, 2, PR_EPARSE},           /* more than there are: the padding is no command header */
        {5, 1, PR_EVERSION},         /* reserved */
        {24, CMD_TYPE_NR, PR_EVERSION},
        {24, CMD_NOTES - 1, PR_EVERSION}, /* no command has this number */
        {24, CMD_NONE, PR_EVERSION},
        {25, 7, PR_EPARSE},          /* length */
        {25, 9, PR_EPARSE},
        {24, CMD_FLOW_DROP, PR_EPARSE}, /* bytes left over */
        {39, 1, PR_EPARSE},          /* padding that is not zero */
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(changes); i++) {
        struct cmd_batch b = {0};
        struct cmd c = {.type = CMD_BODY_REAP, .body_id = 1};
        assert_int_equal(pr_cmd_batch_add(&b, &c), 0);
        struct pr_slice entry = pr_cmd_batch_finish(&b, (pr_wall){1});
        assert_int_equal(entry.len, 40);
        assert_int_equal(read_all(entry, false), 1);
        b.buf.ptr[changes[i].at] = changes[i].value;
        int err = read_all(entry, false);
        if (err != changes[i].err && !(changes[i].at == 2 && err < 0))
            fail_msg("change %zu: %d", i, err);
        pr_buf_fini(&b.buf);
    }
}

static void test_limits(void **state)
{
    (void)state;
    struct cmd_batch b = {0};
    char *big = pr_calloc(1, CMD_ENTRY_HARD_MAX);
    assert_int_equal(pr_cmd_batch_finish(&b, (pr_wall){1}).len, 0); /* nothing to propose */
    struct cmd c = {.type = CMD_PART, .part = {.bytes = pr_slice(big, CMD_BODY_CHUNK_MAX + 1)}};
    assert_int_equal(pr_cmd_batch_add(&b, &c), PR_ETOOBIG);
    c.part.bytes = PR_SLICE_LIT("");
    assert_int_equal(pr_cmd_batch_add(&b, &c), PR_ETOOBIG);
    c.part.bytes = pr_slice(big, CMD_BODY_CHUNK_MAX);
    for (int i = 0; i < 3; i++)
        assert_int_equal(pr_cmd_batch_add(&b, &c), 0);
    size_t before = cmd_batch_size(&b);
    assert_int_equal(pr_cmd_batch_add(&b, &c), PR_ETOOBIG); /* the entry is full */
    assert_true(cmd_batch_size(&b) == before && b.count == 3);
    struct cmd small = {.type = CMD_BODY_REAP, .body_id = 12};
    assert_int_equal(pr_cmd_batch_add(&b, &small), 0);
    assert_int_equal(read_all(pr_cmd_batch_finish(&b, (pr_wall){1}), false), 4);
    pr_cmd_batch_clear(&b);

    c = (struct cmd){.type = CMD_ENQUEUE, .enqueue = an_enqueue()};
    c.enqueue.tenant = pr_slice(big, CMD_NAME_MAX + 1);
    assert_int_equal(pr_cmd_batch_add(&b, &c), PR_ETOOBIG);
    c.enqueue = an_enqueue();
    c.enqueue.envelope = pr_slice(big, CMD_ENVELOPE_MAX + 1);
    assert_int_equal(pr_cmd_batch_add(&b, &c), PR_ETOOBIG);
    c = (struct cmd){.type = CMD_GATE_PUT, .gate = {PR_SLICE_LIT(""), PR_SLICE_LIT("v")}};
    assert_int_equal(pr_cmd_batch_add(&b, &c), PR_ETOOBIG);
    assert_int_equal(cmd_batch_size(&b), 0);
    c.type = CMD_NONE;
    assert_int_equal(pr_cmd_batch_add(&b, &c), PR_EINVAL);

    /* A diagnostic is cut, not refused: the remote chooses its length. */
    memset(big, 'x', 5000);
    struct cmd_rcpt_result rcpt = {.outcome = MAIL_OUTCOME_TEMP, .diagnostic = pr_slice(big, 5000)};
    c = (struct cmd){.type = CMD_RESULT, .result = {.rcpts = &rcpt, .n_rcpts = 1, .remote = pr_slice(big, 5000)}};
    assert_int_equal(pr_cmd_batch_add(&b, &c), 0);
    assert_true(cmd_batch_size(&b) < 2500);
    pr_buf_fini(&b.buf);
    pr_free(big);
}

/* Changed bytes are read without harm, and mostly refused. */
static void test_mutations(void **state)
{
    (void)state;
    struct cmd_batch b = {0};
    struct pr_rng rng;
    pr_rng_init(&rng, 3);
    all_types(&b);
    struct pr_slice entry = pr_cmd_batch_finish(&b, (pr_wall){1});
    char *copy = pr_malloc(entry.len);
    for (int i = 0; i < 20000; i++) {
        memcpy(copy, entry.ptr, entry.len);
        for (uint64_t k = 1 + pr_rng_below(&rng, 3); k > 0; k--)
            copy[pr_rng_below(&rng, entry.len)] = (char)pr_rng_below(&rng, 256);
        int n = read_all(pr_slice(copy, entry.len), false);
        assert_true(n <= count_types());
    }
    pr_free(copy);
    pr_buf_fini(&b.buf);
}

static void test_a_replay_has_a_valid_entry_without_another_replay(void **state)
{
    struct cmd_batch batches[3] = {0};
    struct pr_arena arena = {0};
    (void)state;
    for (size_t cut = 0; cut < 2; cut++) {
        struct cmd c = {.type = CMD_HOLD, .admin = {.msg_id = 7}};
        for (size_t depth = 0; depth < 3; depth++) {
            struct cmd_reader reader;
            bool more;
            assert_int_equal(pr_cmd_batch_add(&batches[depth], &c), 0);
            const struct pr_slice entry = pr_cmd_batch_finish(&batches[depth], (pr_wall){1});
            assert_int_equal(pr_cmd_reader_init(&reader, entry), 0);
            assert_int_equal(pr_cmd_reader_next(&reader, &arena, &c, &more), depth + cut < 2 ? 0 : PR_EPARSE);
            c = (struct cmd){CMD_JOURNAL, .journal = {CMD_JOURNAL_REPLAY, .entry = pr_slice_head(entry, entry.len - 8 * cut)}};
        }
        for (size_t depth = 0; depth < 3; depth++) {
            pr_buf_fini(&batches[depth].buf);
            batches[depth].count = 0;
        }
    }
    pr_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_replay_has_a_valid_entry_without_another_replay),
        cmocka_unit_test(test_round_trip),
        cmocka_unit_test(test_an_interim_result_needs_no_other_flag),
        cmocka_unit_test(test_each_cut_is_refused),
        cmocka_unit_test(test_foreign_entries),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_mutations),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
