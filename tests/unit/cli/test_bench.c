/* The parts of `postrider bench`: its SMTP client, the sink's counts, percentiles, the sink's refusals; and all of them
 * together over real connections. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/net.h"
#include "deploy/cli/trial/bench.h"
#include "deploy/cli/trial/load_client.h"
#include "tests/unit/cli/sink_fixture.h"

/* ---- percentiles ---- */

static void test_percentiles(void **state)
{
    (void)state;
    struct percentiles p = {0};
    assert_int_equal(cli_percentiles_get(&p, 99), 0);
    for (uint64_t v = 1; v <= 100000; v++)
        cli_percentiles_add(&p, v);
    for (unsigned percent = 1; percent <= 100; percent++) {
        uint64_t got = cli_percentiles_get(&p, percent), exact = (uint64_t)percent * 1000;
        assert_true(got >= exact && got <= exact + exact / 32 + 1);
    }
    struct percentiles wide = {0};
    cli_percentiles_add(&wide, 0);
    cli_percentiles_add(&wide, UINT64_MAX);
    assert_int_equal(cli_percentiles_get(&wide, 50), 0);
    assert_int_equal(wide.max, UINT64_MAX);
}

/* ---- tally ---- */

static void note(struct tally *t, uint64_t run, uint64_t serial, bool report)
{
    struct pr_buf address = {0};
    cli_tally_sender(run, serial, &address);
    struct pr_slice ours = pr_buf_slice(&address), other = PR_SLICE_LIT("user1@bench.example");
    cli_tally_note(t, report ? PR_SLICE_LIT("") : ours, report ? ours : other, 7);
    pr_buf_fini(&address);
}

static void test_tally(void **state)
{
    (void)state;
    struct tally *t = cli_tally_new();
    struct tally_count n;
    assert_false(cli_tally_begin(t, 1, 0));
    assert_false(cli_tally_begin(t, 1, TALLY_MESSAGES_MAX + 1));
    assert_false(cli_tally_get(t, 1, &n));
    assert_true(cli_tally_begin(t, 1, 10));
    note(t, 1, 0, false);
    note(t, 1, 1, false);
    note(t, 1, 1, false); /* a copy */
    note(t, 1, 2, true);  /* came back */
    note(t, 1, 3, true);  /* a report says that it failed, but it arrives after all */
    note(t, 1, 3, false);
    note(t, 1, 0, true);   /* it arrived, but a report says that it failed */
    note(t, 1, 10, false); /* there is no such message */
    note(t, 2, 0, false);  /* nor such a run */
    cli_tally_note(t, PR_SLICE_LIT("a@b.example"), PR_SLICE_LIT("c@d.example"), 7);
    cli_tally_note(t, PR_SLICE_LIT(""), PR_SLICE_LIT(""), 7);
    cli_tally_note(t, PR_SLICE_LIT("0000000000000001.x@bench.example"), PR_SLICE_LIT("c@d.example"), 7);
    assert_true(cli_tally_get(t, 1, &n));
    assert_int_equal(n.messages, 10);
    assert_int_equal(n.arrived, 3);
    assert_int_equal(n.again, 1);
    assert_int_equal(n.returned, 1);
    assert_int_equal(n.last_ms, 7);
    for (uint64_t run = 2; run < 2 + TALLY_RUNS_MAX; run++)
        assert_true(cli_tally_begin(t, run, 1));
    assert_false(cli_tally_get(t, 1, &n)); /* made room */
    assert_true(cli_tally_get(t, 2, &n));
    cli_tally_free(t);
}

/* ---- manners ---- */

static unsigned ask(struct manners *m, enum ing_stage stage, const char *sender, const char *recipient, uint64_t now_ms)
{
    struct mail_to to = {.path.text = pr_slice_str(recipient)};
    struct ing_question q = {.stage = stage, .sender = pr_slice_str(sender), .to = &to};
    const struct manner_client client = {.address = PR_SLICE_LIT("192.0.2.1")};
    const struct ing_verdict *v = cli_manners_judge(m, &q, &client, now_ms);
    return v->reply == NULL ? 250 : v->reply->code;
}

static unsigned refused_of(struct manners *m, enum manner manner, const char *sender, unsigned n)
{
    unsigned refused = 0;
    atomic_store(&m->now, manner);
    for (unsigned i = 0; i < n; i++) {
        char to[32];
        (void)snprintf(to, sizeof to, "user%u@example.com", i);
        unsigned code = ask(m, ING_AT_RCPT, sender, to, 1000);
        refused += code != 250;
        assert_int_equal(ask(m, ING_AT_RCPT, sender, to, 1000), code); /* they are the same ones each time */
    }
    return refused;
}

static void test_manners(void **state)
{
    (void)state;
    struct manners *m = pr_new(struct manners);
    assert_int_equal(refused_of(m, MANNER_GOOD, "a@b.example", 1000), 0);
    unsigned bounced = refused_of(m, MANNER_BOUNCE, "a@b.example", 10000),
             full = refused_of(m, MANNER_FULL, "a@b.example", 10000);
    assert_in_range(bounced, 50, 200);
    assert_in_range(full, 800, 1200);
    assert_int_equal(refused_of(m, MANNER_BOUNCE, "", 1000), 0); /* reports arrive */

    atomic_store(&m->now, MANNER_GREYLIST);
    assert_int_equal(ask(m, ING_AT_RCPT, "a@b.example", "c@d.example", 10000), 450);
    assert_int_equal(ask(m, ING_AT_RCPT, "a@b.example", "c@d.example", 12999), 450);
    assert_int_equal(ask(m, ING_AT_RCPT, "other@b.example", "c@d.example", 13000), 450);
    assert_int_equal(ask(m, ING_AT_RCPT, "a@b.example", "c@d.example", 13000), 250);

    atomic_store(&m->now, MANNER_THROTTLE);
    m->open = 3;
    assert_int_equal(ask(m, ING_AT_CONNECT, "", "", 1), 250);
    m->open = 4;
    assert_int_equal(ask(m, ING_AT_CONNECT, "", "", 1), 421);

    atomic_store(&m->now, MANNER_STRICT);
    const struct ing_question greeting = {.stage = ING_AT_CONNECT};
    m->open = 100; /* other addresses do not count */
    assert_null(cli_manners_judge(m, &greeting, &(struct manner_client){.open = 6}, 1)->reply);
    assert_int_equal(cli_manners_judge(m, &greeting, &(struct manner_client){.open = 7}, 1)->reply->code, 421);
    assert_int_equal(cli_manners_reply_ms(m), 500);

    atomic_store(&m->now, MANNER_BUSY);
    unsigned taken = 0;
    for (unsigned i = 0; i < 100; i++)
        taken += ask(m, ING_AT_CONNECT, "", "", 1) == 250;
    assert_int_equal(taken, 20);
    pr_free(m);

    for (unsigned i = 0; i < MANNER_NR; i++)
        assert_int_equal(cli_manner_find(cli_manner_infos[i].name), i);
    assert_int_equal(cli_manner_find("polite"), MANNER_NR);
}

/* ---- the SMTP client ---- */

struct talk {
    const char *server; /* all that it says, ; for CRLF */
    const char *client; /* all that we say */
    enum load_result end;
};
static const struct talk talks[] = {
    {"220 hi;250-me;250 PIPELINING;250 ok;250 ok;354 go;250 queued;",
     "EHLO c;MAIL FROM:<a@b>;RCPT TO:<c@d>;DATA;X: y;;body;.;", LOAD_TAKEN},
    {"220-hi;220 there;250 me;250 ok;250 ok;354 go;250 queued;",
     "EHLO c;MAIL FROM:<a@b>;RCPT TO:<c@d>;DATA;X: y;;body;.;", LOAD_TAKEN},
    {"220 hi;250 me;250 ok;550 who;", "EHLO c;MAIL FROM:<a@b>;RCPT TO:<c@d>;", LOAD_REFUSED},
    {"220 hi;250 me;250 ok;250 ok;354 go;451 later;", "EHLO c;MAIL FROM:<a@b>;RCPT TO:<c@d>;DATA;X: y;;body;.;",
     LOAD_LATER},
    {"421 busy;", "", LOAD_LATER},
    {"554 no;", "", LOAD_REFUSED},
    {"HTTP/1.1 400 no;", "", LOAD_LATER},
    /* After DATA only a 354 means that the server will read the message; a 250 does not. */
    {"220 hi;250 me;250 ok;250 ok;250 ok;", "EHLO c;MAIL FROM:<a@b>;RCPT TO:<c@d>;DATA;", LOAD_LATER},
};

static void crlf(const char *text, struct pr_buf *out)
{
    for (; *text != '\0'; text++)
        if (*text == ';')
            pr_buf_str(out, "\r\n");
        else
            pr_buf_char(out, *text);
}

static void check_talk(const struct talk *t, size_t step)
{
    struct load_client c;
    struct pr_buf server = {0}, client = {0}, said = {0};
    enum load_result end = LOAD_NOTHING;
    cli_load_client_init(&c);
    crlf(t->server, &server);
    crlf(t->client, &client);
    for (struct pr_slice left = pr_buf_slice(&server); left.len > 0 && end == LOAD_NOTHING;) {
        struct pr_slice piece = pr_slice_head(left, step);
        left = pr_slice_from(left, piece.len);
        while (piece.len > 0 && end == LOAD_NOTHING) {
            size_t used;
            end = cli_load_client_receive(&c, piece, "c", &used);
            piece = pr_slice_from(piece, used);
            if (c.stage == LOAD_IDLE && end == LOAD_NOTHING)
                cli_load_client_message(&c, "a@b", "c@d", PR_SLICE_LIT("X: y\r\n"), PR_SLICE_LIT("body\r\n"));
            cli_load_client_fill(&c);
            pr_buf_add(&said, pr_buf_slice(&c.out));
            pr_buf_clear(&c.out);
        }
    }
    assert_int_equal(end, t->end);
    assert_string_equal(pr_buf_cstr(&said), pr_buf_cstr(&client));
    cli_load_client_fini(&c);
    pr_buf_fini(&server);
    pr_buf_fini(&client);
    pr_buf_fini(&said);
}

static void test_client(void **state)
{
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(talks); i++) {
        check_talk(&talks[i], SIZE_MAX);
        check_talk(&talks[i], 1);
    }
}

static void test_sizes(void **state)
{
    (void)state;
    static const char *const bad[] = {"", "KiB", "-1", "1k", "1 KiB", "1.5MiB", "99999999999"};
    uint64_t n;
    assert_true(cli_parse_size("512", &n) && n == 512);
    assert_true(cli_parse_size("4KiB", &n) && n == 4096);
    assert_true(cli_parse_size("25MiB", &n) && n == 25 << 20);
    assert_true(cli_parse_size("1GiB", &n) && n == 1 << 30);
    assert_true(cli_parse_size("10MB", &n) && n == 10000000);
    assert_true(cli_parse_size("512B", &n) && n == 512);
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++)
        assert_false(cli_parse_size(bad[i], &n));
}

/* ---- over real connections ---- */

static void no_tick(void *data, const struct bench_result *sofar)
{
    (void)data;
    (void)sofar;
}

static void run_bench(struct server *s, uint64_t messages, unsigned connections, size_t size, struct bench_result *ret)
{
    struct bench_plan plan = {.to = &s->at,
                              .helo = "client.example",
                              .subject = "Test",
                              .run = 5,
                              .messages = messages,
                              .connections = connections,
                              .size_bytes = size,
                              .deadline_ms = cli_now_ms() + 60000,
                              .stop_fd = -1,
                              .tick = no_tick};
    assert_true(cli_tally_begin(s->parts.tally, 5, messages));
    cli_bench_send(&plan, ret);
}

static void test_all_arrive(void **state)
{
    struct server *s = *state;
    static const struct {
        uint64_t messages;
        unsigned connections;
        size_t size;
    } rows[] = {{1, 1, 0}, {200, 7, 100}, {20, 3, 1 << 20}};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct bench_result r;
        struct tally_count n;
        run_bench(s, rows[i].messages, rows[i].connections, rows[i].size, &r);
        assert_int_equal(r.taken, rows[i].messages);
        assert_int_equal(r.us.n, rows[i].messages);
        assert_int_equal(r.again, 0);
        assert_false(r.stopped);
        assert_true(cli_tally_get(s->parts.tally, 5, &n));
        assert_int_equal(n.arrived, rows[i].messages);
        assert_int_equal(n.again, 0);
        cli_bench_result_fini(&r);
    }
}

/* Refused connections are tried again, and each message arrives once. */
static void test_busy_server(void **state)
{
    struct server *s = *state;
    struct bench_result r;
    struct tally_count n;
    atomic_store(&s->parts.manners->now, MANNER_BUSY);
    run_bench(s, 50, 5, 100, &r);
    assert_int_equal(r.taken, 50);
    assert_true(cli_tally_get(s->parts.tally, 5, &n));
    assert_int_equal(n.arrived, 50);
    assert_int_equal(n.again, 0);
    cli_bench_result_fini(&r);
}

static void test_refusal_ends_it(void **state)
{
    struct server *s = *state;
    struct bench_result r;
    atomic_store(&s->parts.manners->now, MANNER_BOUNCE);
    run_bench(s, 1000, 5, 100, &r);
    assert_true(r.taken < 1000);
    assert_true(pr_slice_starts(pr_buf_slice(&r.refusal), PR_SLICE_LIT("550 5.1.1")));
    cli_bench_result_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_percentiles),
        cmocka_unit_test(test_tally),
        cmocka_unit_test(test_manners),
        cmocka_unit_test(test_client),
        cmocka_unit_test(test_sizes),
        cmocka_unit_test_setup_teardown(test_all_arrive, setup, teardown),
        cmocka_unit_test_setup_teardown(test_busy_server, setup, teardown),
        cmocka_unit_test_setup_teardown(test_refusal_ends_it, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
