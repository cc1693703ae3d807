/* Rules about content: which text is compared with which file, and what each action does. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/filter/content/checks.h"

struct fixture {
    struct pr_checks_rules *rules;
    struct pr_table_notes notes;
    int rc;
};

/* rules: one text for each part; NULL: not set. */
static struct fixture load(const char *const rules[PR_CHECKS_PART_NR], bool outgoing)
{
    struct fixture f = {.rules = NULL};
    struct pr_conf_checks conf = {.header_max = 1024, .body_max = 100};
    char paths[PR_CHECKS_PART_NR][32], *names[PR_CHECKS_PART_NR];
    for (unsigned i = 0; i < PR_CHECKS_PART_NR; i++) {
        if (rules[i] == NULL)
            continue;
        (void)snprintf(paths[i], sizeof paths[i], "/tmp/pr-checks-XXXXXX");
        int fd = mkstemp(paths[i]);
        assert_int_equal(write(fd, rules[i], strlen(rules[i])), strlen(rules[i]));
        (void)close(fd);
        names[i] = paths[i];
        conf.of[i].files = &names[i];
        conf.of[i].n = 1;
    }
    f.rc = pr_checks_load(&conf, outgoing, &f.rules, &f.notes);
    for (unsigned i = 0; i < PR_CHECKS_PART_NR; i++)
        if (rules[i] != NULL)
            (void)unlink(paths[i]);
    return f;
}

static void done(struct fixture *f)
{
    pr_checks_unref(f->rules);
    pr_table_notes_fini(&f->notes);
}

/* Feeds the message in pieces of `step` octets. */
static struct pr_checks *run(const struct fixture *f, const char *message, size_t step, struct pr_buf *out)
{
    struct pr_checks *c = pr_checks_new(f->rules);
    struct pr_slice rest = pr_slice_str(message);
    while (rest.len > 0) {
        /* A copy, so that reading past a piece is seen. */
        struct pr_buf piece = {NULL, 0, 0};
        pr_buf_add(&piece, pr_slice_head(rest, step));
        pr_checks_feed(c, pr_buf_slice(&piece), out);
        rest = pr_slice_from(rest, piece.len);
        pr_buf_fini(&piece);
    }
    pr_checks_end(c, out);
    return c;
}

/* Whole and byte by byte. */
static void becomes(const char *header_rules, const char *body_rules, const char *message, const char *expected)
{
    struct fixture f = load((const char *const[]){header_rules, NULL, NULL, body_rules}, false);
    assert_int_equal(f.rc, 0);
    for (size_t step = 1; step < 5000; step = step * 3 + 1) {
        struct pr_buf out = {NULL, 0, 0};
        struct pr_checks *c = run(&f, message, step, &out);
        assert_string_equal(pr_buf_cstr(&out), expected);
        pr_checks_free(c);
        pr_buf_fini(&out);
    }
    done(&f);
}

static struct pr_checks *judge(const char *header_rules, const char *body_rules, const char *message)
{
    struct fixture f = load((const char *const[]){header_rules, NULL, NULL, body_rules}, false);
    struct pr_buf out = {NULL, 0, 0};
    struct pr_checks *c = run(&f, message, 7, &out);
    pr_buf_fini(&out);
    done(&f);
    return c;
}

#define MAIL "Received: ours\r\nSubject: hello\r\n world\r\nFrom: a@b.example\r\n\r\nfirst\r\nsecond\r\n"

static void lines_change(void **state)
{
    (void)state;
    becomes("/nothing/ REJECT", "/nothing/ REJECT", MAIL, MAIL);
    becomes("/^Received:/ IGNORE", NULL, MAIL, "Subject: hello\r\n world\r\nFrom: a@b.example\r\n\r\nfirst\r\nsecond\r\n");
    becomes("/^Subject: (.*)\\n world/ REPLACE Subject: $1 all", NULL, MAIL,
            "Received: ours\r\nSubject: hello all\r\nFrom: a@b.example\r\n\r\nfirst\r\nsecond\r\n");
    becomes("/^Subject:(.*)/ REPLACE X-Subject:$1", NULL, MAIL,
            "Received: ours\r\nX-Subject: hello\r\n world\r\nFrom: a@b.example\r\n\r\nfirst\r\nsecond\r\n");
    becomes("/^From: (.*)/ PREPEND X-From: <$1>", "/^(sec)ond/ REPLACE $1ret\n/first/ PREPEND zeroth", MAIL,
            "Received: ours\r\nSubject: hello\r\n world\r\nX-From: <a@b.example>\r\nFrom: a@b.example\r\n\r\nzeroth\r\nfirst\r\nsecret\r\n");
    /* What would break the header stays out of it. */
    becomes("/^From:/ PREPEND no field\n/^Subject:/ REPLACE neither", NULL, MAIL, MAIL);
}

static void the_first_match_counts(void **state)
{
    (void)state;
    becomes("/^subject/ DUNNO\n/./ IGNORE", NULL, MAIL, "Subject: hello\r\n world\r\n\r\nfirst\r\nsecond\r\n");
    becomes("/^subject/i IGNORE\n/^from/ IGNORE", NULL, MAIL, "Received: ours\r\nSubject: hello\r\n world\r\n\r\nfirst\r\nsecond\r\n");
    becomes("if /^Subject/\n/hello/ IGNORE\nendif\n!/Received/ IGNORE", NULL, MAIL, "Received: ours\r\n\r\nfirst\r\nsecond\r\n");
}

static const char parts[] = "Subject: s\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\nbefore\r\n--b\r\nContent-Type: text/plain\r\n"
                            "X-Part: 1\r\n\r\ntext\r\n--b\r\nContent-Type: message/rfc822\r\n\r\nSubject: inner\r\nContent-Type: "
                            "text/html\r\n\r\nbody\r\n--b--\r\nafter\r\n";

static void each_part_has_its_rules(void **state)
{
    static const struct {
        const char *rules[PR_CHECKS_PART_NR];
        size_t matches;
    } cases[] = {
        {{"/./ WARN", "", "", ""}, 1},
        {{"", "/./ WARN", "", ""}, 5},
        {{"", "", "/./ WARN", ""}, 1},
        {{"", "", "", "/./ WARN"}, 7}, /* before, text, body, after and three boundaries */
        {{"/./ WARN", NULL, NULL, NULL}, 7},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct fixture f = load(cases[i].rules, false);
        struct pr_buf out = {NULL, 0, 0};
        struct pr_checks *c = run(&f, parts, 5, &out);
        assert_string_equal(pr_buf_cstr(&out), parts);
        assert_int_equal(pr_checks_result(c)->n_events, cases[i].matches);
        pr_checks_free(c);
        pr_buf_fini(&out);
        done(&f);
    }
}

static void messages_are_judged(void **state)
{
    (void)state;
    struct pr_checks *c = judge("/hello/ REJECT", NULL, MAIL);
    const struct pr_checks_result *r = pr_checks_result(c);
    assert_true(r->refused && r->code == 550 && pr_slice_eq_str(r->enhanced, "5.7.1"));
    assert_true(pr_slice_eq_str(r->text, "Message content rejected"));
    pr_checks_free(c);
    c = judge(NULL, "/sec(.*)/ REJECT 4.7.9 not $1 now\n", MAIL);
    r = pr_checks_result(c);
    assert_true(r->refused && r->code == 451 && pr_slice_eq_str(r->enhanced, "4.7.9") && pr_slice_eq_str(r->text, "not ond now"));
    pr_checks_free(c);
    c = judge("/hello/ discard\n/^From/ REJECT", NULL, MAIL);
    assert_true(pr_checks_result(c)->discarded && !pr_checks_result(c)->refused);
    pr_checks_free(c);
    c = judge("/hello/ PASS\n/^From/ REJECT", "/first/ REJECT", MAIL);
    assert_true(pr_checks_result(c)->passed && !pr_checks_result(c)->refused);
    pr_checks_free(c);
    c = judge("/^Received/ HOLD look\n/hello/ HOLD\n/^From: (\\S+)/ REDIRECT $1", "/first/ BCC a@c.example\n/sec/ BCC a@c.example\n", MAIL);
    r = pr_checks_result(c);
    assert_true(pr_slice_eq_str(r->hold, "look") && pr_slice_eq_str(r->redirect, "a@b.example") && r->n_bcc == 1);
    pr_checks_free(c);
    c = judge("/^Received/ FILTER smtp:[127.0.0.1]:1\n/hello/ FILTER smtp:[127.0.0.1]:2", NULL, MAIL);
    assert_true(pr_slice_eq_str(pr_checks_result(c)->filter, "smtp:[127.0.0.1]:2"));
    pr_checks_free(c);
}

static void long_texts_have_limits(void **state)
{
    struct pr_buf mail = {NULL, 0, 0}, line = {NULL, 0, 0}, shorter = {NULL, 0, 0};
    (void)state;
    pr_buf_str(&mail, "X-Long: begins\r\n");
    for (unsigned i = 0; i < 100; i++)
        pr_buf_str(&mail, " another line of it\r\n");
    pr_buf_str(&mail, " END\r\nSubject: x\r\n\r\n");
    pr_buf_add(&shorter, pr_buf_slice(&mail));
    pr_buf_str(&shorter, "late\r\n");
    for (unsigned i = 0; i < 300; i++)
        pr_buf_str(&line, "0123456789");
    pr_buf_add(&mail, pr_buf_slice(&line));
    pr_buf_str(&mail, "\r\nlate\r\n");
    becomes("/END/ REJECT\n/^X-Long/ IGNORE", "/late/ REJECT", pr_buf_cstr(&mail), strstr(pr_buf_cstr(&mail), "Subject"));
    becomes("/nothing/ REJECT", "/0123/ IGNORE", pr_buf_cstr(&mail), pr_buf_cstr(&shorter));
    pr_buf_fini(&mail);
    pr_buf_fini(&shorter);
    pr_buf_fini(&line);
}

static void any_octets_can_be_matched(void **state)
{
    (void)state;
    becomes("/^Subject: [\\x80-\\xff]{3}$/ IGNORE", NULL, "Subject: \xe4\xf6\xfc\r\nFrom: x\r\n\r\n", "From: x\r\n\r\n");
}

static void a_slow_pattern_does_not_count(void **state)
{
    (void)state;
    struct pr_checks *c = judge("/^Subject: (a+)+$/ REJECT\n/^Subject/ HOLD", NULL, "Subject: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab\r\n\r\n");
    const struct pr_checks_result *r = pr_checks_result(c);
    assert_true(!r->refused && r->hold.len > 0 && r->n_events == 2 && r->events[0].act == PR_CHECKS_SLOW);
    pr_checks_free(c);
}

static void wrong_lines_are_reported(void **state)
{
    static const struct {
        const char *rule;
        bool outgoing, wrong;
    } cases[] = {
        {"/a/ REJECT", false, false},       {"/a/ REJECT", true, true},    {"/a/ EXPLODE", false, true},
        {"/a/ REDIRECT nobody", false, true}, {"/a/ BCC a@b.example", false, false}, {"/a/ FILTER nothing", false, true},
        {"/a/ REPLACE", false, true},       {"/(/ IGNORE", false, true},   {"/a/ IGNORE", true, false},
        {"/a/ PREPEND X: $1", false, true}, {"/a/ 550 no", false, true},   {"/(a)/ REDIRECT $1@b.example", false, false},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        struct fixture f = load((const char *const[]){cases[i].rule, NULL, NULL, NULL}, cases[i].outgoing);
        assert_int_equal(f.rc, 0);
        if ((f.notes.wrong > 0) != cases[i].wrong)
            fail_msg("%s: %s", cases[i].rule, pr_buf_cstr(&f.notes.text));
        done(&f);
    }
}

static void a_missing_file_is_an_error(void **state)
{
    (void)state;
    char name[] = "/nonexistent/checks", *names[] = {name};
    struct pr_conf_checks conf = {.of[PR_CHECKS_BODY] = {names, 1}};
    struct pr_table_notes notes = {0};
    struct pr_checks_rules *r;
    assert_int_equal(pr_checks_load(&conf, false, &r, &notes), PR_EIO);
    assert_true(r == NULL && notes.text.len > 0);
    pr_table_notes_fini(&notes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_change),
        cmocka_unit_test(the_first_match_counts),
        cmocka_unit_test(each_part_has_its_rules),
        cmocka_unit_test(messages_are_judged),
        cmocka_unit_test(long_texts_have_limits),
        cmocka_unit_test(any_octets_can_be_matched),
        cmocka_unit_test(a_slow_pattern_does_not_count),
        cmocka_unit_test(wrong_lines_are_reported),
        cmocka_unit_test(a_missing_file_is_an_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
