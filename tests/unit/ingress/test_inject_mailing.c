/* Mailings by HTTP: streams of lines, bad recipients, substitutions in header fields. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ingress/inject/inject_lines.h"

static const struct inject_limits limits = {.message_size_max = 1 << 20, .recipients_max = 5, .hops_max = 100};

#define HEAD "{\"from\":\"a@b.test\",\"subject\":\"{{n}}\",\"text\":\"x\"}"
#define ANN "{\"to\":\"ann@d.test\",\"substitutions\":{\"n\":1}}"

/* For each message: its line, and its address or the field of its fault. */
static void describe(struct inject_request *r, struct pr_buf *out)
{
    for (size_t i = 0; i < r->n_messages; i++) {
        const struct inject_message *m = &r->messages[i];
        bool ok = ing_inject_check(r, i);
        pr_buf_printf(out, "%zu%s%.*s ", m->line, ok ? "=" : "!",
                      PR_SLICE_ARG(ok ? m->rcpts[0].address : m->fault.field));
    }
}

static void read_in_pieces(struct pr_slice text, size_t size, struct pr_buf *out)
{
    struct inject_request r;
    struct inject_lines l;
    enum inject_step step = INJECT_MORE;
    ing_inject_lines_init(&l, &r, &limits, 1000);
    for (bool last = false; !last && step != INJECT_FAILED;) {
        last = text.len == 0;
        struct pr_slice piece = last ? PR_SLICE_LIT("\n") : pr_slice_head(text, size);
        text = pr_slice_from(text, last ? 0 : piece.len);
        while (piece.len > 0 && step != INJECT_FAILED) {
            step = ing_inject_lines_read(&l, &piece);
            if (step == INJECT_FULL) {
                describe(&r, out);
                ing_inject_lines_clear(&l);
            }
        }
    }
    if (step == INJECT_FAILED)
        pr_buf_add(out, pr_buf_slice(&r.error));
    else
        describe(&r, out);
    ing_inject_lines_fini(&l);
}

static void reads_as(struct pr_slice text, const char *want)
{
    static const size_t sizes[] = {1, 7, SIZE_MAX};
    for (size_t i = text.len > INJECT_LINE_MAX; i < 3; i++) {
        struct pr_buf got = {0};
        read_in_pieces(text, sizes[i], &got);
        assert_string_equal(pr_buf_cstr(&got), want);
        pr_buf_fini(&got);
    }
}

static void test_line_ends(void **state)
{
    (void)state;
    reads_as(PR_SLICE_LIT(HEAD "\n" ANN ",\n" ANN "\n"), "2=ann@d.test 3=ann@d.test ");
    reads_as(PR_SLICE_LIT("\xef\xbb\xbf" HEAD "\r\n" ANN "\r\xef\xbb\xbf" ANN), "2=ann@d.test 3=ann@d.test ");
    reads_as(PR_SLICE_LIT("\r\n" HEAD "\r\n \r\n\n" ANN " \r\n\r\n"), "5=ann@d.test ");
}

static void test_a_bad_line_costs_one_line(void **state)
{
    struct pr_buf text = {0};
    (void)state;
    reads_as(PR_SLICE_LIT(HEAD "\n{\"to\":\n{\"to\":\"nobody\"}\n\"bob@d.test\"\n{\"to\":\"c@d.test\",\"subs\":1}\n"
                               "{\"to\":\"c@d.test\",\"substitutions\":{\"n\":{}}}\n{\"to\":\"c@d.test\","
                               "\"substitutions\":{\"n\":\"\\n\"}}\n"
                               "\"a@d.test, b@d.test\"\nnull\n{}\n" ANN),
             "2! 3!to 4!substitutions.n 5!subs 6!substitutions.n 7!substitutions.n 8!to 9!to 10!to 11=ann@d.test ");
    pr_buf_printf(&text, HEAD "\n" ANN "%*s\n" ANN, INJECT_LINE_MAX, "x");
    reads_as(pr_buf_slice(&text), "2! 3=ann@d.test ");
    pr_buf_fini(&text);
}

static void test_a_bad_first_line_costs_all(void **state)
{
    (void)state;
    reads_as(PR_SLICE_LIT("\n\"ann@d.test\"\n" ANN), "line 2: the first line is the message, a JSON object");
    reads_as(PR_SLICE_LIT("\xff\xfe{\0}\0\n\0"), "line 1: the text is UTF-16 or UTF-32: save it as UTF-8");
    reads_as(PR_SLICE_LIT("{\"from\":\"{{n}}@b.test\",\"text\":\"x\"}\n" ANN),
             "line 1: the address of from is the same for all recipients: it cannot have a substitution");
}

static void test_many_batches(void **state)
{
    struct pr_buf text = {0}, want = {0};
    (void)state;
    pr_buf_str(&text, "{\"from\":\"a@b.test\",\"text\":\"{{n}}\",\"substitutions\":{\"n\":1.5}}\n");
    for (unsigned i = 2; i < 2 * INJECT_BATCH + 10; i++) {
        pr_buf_printf(&text, "\"u%u@d.test\"\n", i);
        pr_buf_printf(&want, "%u=u%u@d.test ", i, i);
    }
    reads_as(pr_buf_slice(&text), pr_buf_cstr(&want));
    pr_buf_fini(&text);
    pr_buf_fini(&want);
}

/* The message for the value, or else the error, has these words. */
static void renders(const char *members, const char *value, const char *words)
{
    const struct inject_stamp stamp = {{0}, PR_SLICE_LIT("1"), PR_SLICE_LIT("mx.test")};
    struct inject_request r;
    struct pr_buf body = {0}, out = {0};
    pr_buf_printf(&body, "{\"to\":\"c@d.test\",\"text\":\"x\",\"substitutions\":{\"n\":\"%s\"},%s}", value, members);
    bool ok = ing_inject_read_json(&r, &limits, pr_buf_slice(&body)) && ing_inject_render(&r, 0, &stamp, &out);
    const char *got = pr_buf_cstr(ok ? &out : &r.error);
    if (strstr(got, words) == NULL)
        fail_msg("%s", got);
    ing_inject_request_fini(&r);
    pr_buf_fini(&body);
    pr_buf_fini(&out);
}

#define ON "\"substitute_headers\":true,\"from\":\"{{n}} <a@b.test>\","

static void test_header_fields(void **state)
{
    (void)state;
    renders("\"from\":\"a@b.test\",\"headers\":{\"X-A\":\"{{n}}\"}", "1", "\r\nX-A: {{n}}\r\n");
    renders(ON "\"headers\":{\"X-A\":\"{{n}}\"}", "\xc3\xbc", "\r\nX-A: =?utf-8?B?w7w=?=\r\n");
    renders(ON "\"subject\":\"\"", "x <e@vil.test>, y", "From: \"x <e@vil.test>, y\" <a@b.test>\r\n");
    renders(ON "\"subject\":\"\"", "x\\r\\nBcc: e@vil.test", "from: a substitution contains a line break");
    renders(ON "\"reply_to\":\"r+{{n}}@b.test\"", "7", "\r\nReply-To: r+7@b.test\r\n");
    renders(ON "\"reply_to\":\"r+{{n}}@b.test\"", "x@vil.test, y", "is not an address");
    renders(ON "\"headers\":{\"List-Unsubscribe\":\"<https://b.test/{{n}}>\"}", "7",
            "\r\nList-Unsubscribe: <https://b.test/7>\r\n");
    renders(ON "\"headers\":{\"List-Unsubscribe\":\"<https://b.test/{{n}}>\"}", ">, <https://vil.test",
            "must not contain");
    renders(ON "\"headers\":{\"List-Unsubscribe\":\"<https://b.test/{{n}}>\"}", "\xc3\xbc", "is a structured field");
    renders(ON "\"headers\":{\"References\":\"{{n}}\"}", "<1@b.test> <2@b.test>",
            "\r\nReferences: <1@b.test> <2@b.test>\r\n");
    renders(ON "\"headers\":{\"List-Id\":\"\xc3\xbc {{n}} <l.b.test>\"}", "a",
            "\r\nList-Id: =?utf-8?B?w7wgYQ==?= <l.b.test>\r\n");
}

#define LIST "\"from\":\"a@b.test\",\"text\":\"x\",\"recipients\":[\"\xc3\xbc@d.test\",\"nobody\",\"c@d.test\"]}"

static void test_a_list_is_lenient_only_on_request(void **state)
{
    struct inject_request r;
    (void)state;
    assert_false(ing_inject_read_json(&r, &limits, PR_SLICE_LIT("{" LIST)));
    ing_inject_request_fini(&r);
    assert_true(ing_inject_read_json(&r, &limits, PR_SLICE_LIT("{\"skip_invalid\":true," LIST)));
    assert_true(ing_inject_check(&r, 0) && !ing_inject_check(&r, 1) && ing_inject_check(&r, 2));
    assert_true(r.messages[0].utf8 && !r.messages[2].utf8 && !r.utf8);
    ing_inject_request_fini(&r);
}

/* Ingresses of different releases must agree on it. */
static void test_identity(void **state)
{
    struct inject_request r;
    struct pr_buf got = {0};
    (void)state;
    assert_true(ing_inject_read_json(
        &r, &limits,
        PR_SLICE_LIT("{\"from\":\"a@b.test\",\"text\":\"x\",\"recipients\":"
                     "[{\"to\":\"C <c@d.test>\",\"substitutions\":{\"b\":2,\"c\":null,\"a\":\"1\"}}]}")));
    ing_inject_identity(&r, 0, &got);
    assert_string_equal(pr_buf_cstr(&got), "c@d.test{\"a\":\"1\",\"b\":\"2\"}");
    ing_inject_request_fini(&r);
    pr_buf_fini(&got);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_line_ends),
        cmocka_unit_test(test_a_bad_line_costs_one_line),
        cmocka_unit_test(test_a_bad_first_line_costs_all),
        cmocka_unit_test(test_many_batches),
        cmocka_unit_test(test_header_fields),
        cmocka_unit_test(test_a_list_is_lenient_only_on_request),
        cmocka_unit_test(test_identity),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
