/* Requests that applications post by HTTP: limits and messages that the fuzz target's properties do not cover. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "common/base/alloc.h"
#include "ingress/inject/inject_request.h"

static const struct inject_limits limits = {.message_size_max = 1 << 20, .recipients_max = 5, .hops_max = 100};

static const struct inject_param envelope[] = {{"from", "a@b.test"}, {"to", "c@d.test"}};

static void add(struct pr_buf *b, const char *text, size_t times)
{
    while (times-- > 0)
        pr_buf_str(b, text);
}

/* The body is freed. */
static void refused(struct pr_buf *body, unsigned status, const char *words)
{
    struct inject_request r;
    assert_false(ing_inject_read_json(&r, &limits, pr_buf_slice(body)));
    assert_int_equal(r.status, status);
    assert_non_null(strstr(pr_buf_cstr(&r.error), words));
    ing_inject_request_fini(&r);
    pr_buf_fini(body);
}

/* A refusal without a status was answered 200. */
static void test_long_address_list(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    pr_buf_str(&b, "{\"from\":\"a@b.test\",\"text\":\"x\",\"to\":\"");
    add(&b, "c@d.test, ", 501);
    pr_buf_str(&b, "\"}");
    refused(&b, 422, "to is too long");
}

/* Two octets are an array, which takes a hundred in memory. */
static void test_many_values(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    pr_buf_str(&b, "{\"from\":\"a@b.test\",\"to\":\"c@d.test\",\"text\":\"\\\"[[[\",\"headers\":[");
    add(&b, "[],", 10000);
    pr_buf_str(&b, "[]]}");
    refused(&b, 413, "values");
}

/* Commas in a text are none. */
static void test_text_is_one_value(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    struct inject_request r;
    pr_buf_str(&b, "{\"from\":\"a@b.test\",\"to\":\"c@d.test\",\"text\":\"");
    add(&b, "\\\",[{\\\\", 10000);
    pr_buf_str(&b, "\"}");
    assert_true(ing_inject_read_json(&r, &limits, pr_buf_slice(&b)));
    ing_inject_request_fini(&r);
    pr_buf_fini(&b);
}

/* If a token allows only some senders, a From that mail programs could read differently must be refused. */
static void test_from(void **state)
{
    (void)state;
    static const struct {
        const char *header, *from;
    } rows[] = {
        {"From: A <a@b.test>\n", "a@b.test"},
        {"from : a@b.test\n", "a@b.test"},
        {"From: a@b.test, c@d.test\n", ""},
        {"From: a@b.test\nX: y\nFrom: c@d.test\n", ""},
        {"From: a@b.test, \"boss <c@d.test>\n", ""},
        {"From: a@b.test\nFrom: \"boss <c@d.test>\n", ""},
        {"From: A <a@b.test> B <c@d.test>\n", ""},
        {"To: x@y.test\n", "a@b.test"}, /* it will be the sender */
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct inject_request r;
        struct pr_buf b = {0};
        pr_buf_printf(&b, "%s\nbody\n", rows[i].header);
        assert_true(ing_inject_read_raw(&r, &limits, pr_buf_slice(&b), envelope, 2));
        assert_true(pr_slice_eq_str(r.from, rows[i].from));
        ing_inject_request_fini(&r);
        pr_buf_fini(&b);
    }
}

static void test_raw_begins_with_its_header(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        bool good;
    } rows[] = {{"Subject: x\n\nbody\n", true},  {"\nbody\n", true},        {"Dear Ann,\n\nbody\n", false},
                {"Dear Ann: hello\n\nb\n", false}, {" Subject: x\n\nb\n", false}, {"Subject\n: x\n\nb\n", false}};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct inject_request r;
        assert_int_equal(ing_inject_read_raw(&r, &limits, pr_slice_str(rows[i].text), envelope, 2), rows[i].good);
        assert_int_equal(r.status, rows[i].good ? 0 : 422);
        ing_inject_request_fini(&r);
    }
}

/* Recipients of the only message, with blanks; or the error. */
static void say(bool ok, const struct inject_request *r, struct pr_buf *out)
{
    pr_buf_clear(out);
    if (!ok)
        pr_buf_add(out, pr_buf_slice(&r->error));
    for (size_t i = 0; ok && i < r->messages[0].n_rcpts; i++)
        pr_buf_printf(out, "%s%.*s", i > 0 ? " " : "", PR_SLICE_ARG(r->messages[0].rcpts[i].address));
}

static void test_query(void **state)
{
    (void)state;
    static const struct {
        struct inject_param list[4];
        const char *want;
    } rows[] = {
        {{{"from", ""}, {"to", "a@b.test,c@d.test"}}, "a@b.test c@d.test"},
        {{{"to", "a@b.test"}, {"from", "Shop <s@b.test>"}, {"to", "c@d.test"}}, "a@b.test c@d.test"},
        {{{"from", ""}, {"to", "a@b.test"}, {"cc", "c@d.test"}, {"bcc", "e@f.test"}}, "a@b.test c@d.test e@f.test"},
        {{{"from", ""}, {"bcc", "e@f.test"}}, "e@f.test"},
        {{{"from", ""}, {"to", "a@b.test"}, {"bbc", "c@d.test"}}, "there is no query parameter \"bbc\": did you mean \"bcc\"?"},
        {{{"from", ""}, {"to", "a@b.test"}, {"html", "x"}}, "there is no query parameter \"html\""},
        {{{"from", ""}, {"to", "a@b.test"}, {"from", "s@b.test"}}, "from appears twice in the query"},
        {{{"from", "a@b.test, c@d.test"}, {"to", "a@b.test"}}, "from must be one address"},
        {{{"from", ""}, {"to", "ann shop@b.test"}}, "to: \"ann shop@b.test\" is not an address (in a query + is a space: write %2B for it)"},
        {{{"to", "a@b.test"}}, "the envelope is missing: ?from=a@example.com&to=b@example.com,c@example.com, or ?envelope=header"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct inject_request r;
        struct pr_buf got = {0};
        size_t n = 0;
        while (n < 4 && rows[i].list[n].name != NULL)
            n++;
        say(ing_inject_read_raw(&r, &limits, PR_SLICE_LIT("Subject: x\n\nx\n"), rows[i].list, n), &r, &got);
        assert_string_equal(pr_buf_cstr(&got), rows[i].want);
        ing_inject_request_fini(&r);
        pr_buf_fini(&got);
    }
}

/* Members of a request with from, text and " for '; what is sent first, or what is wrong. */
static const struct {
    const char *more, *want; /* want: a part of the message, or of the error */
} members[] = {
    /* All recipients, though a comma is missing. */
    {"'to':'Ann <a@b.test> Bob <c@d.test>'", "To: Ann <a@b.test>, Bob <c@d.test>\r\n"},
    /* Characters that nobody sees. */
    {"'to':'\xe2\x80\x8b" "a@b.test\xc2\xa0'", "To: a@b.test\r\n"},
    {"'to':'a@b\xc2\xa0.test'", "character 4: U+00A0 (no-break space)"},
    {"'to':'a@b.test','subject':'\xef\xbb\xbfHi'", "Subject: Hi\r\n"},
    /* What does not exist is an error at any depth. */
    {"'to':{'email':'a@b.test'}", "to: unknown field \"email\""},
    {"'to':'a@b.test','attachments':[{'content':'','name':'x'}]", "attachments: unknown field \"name\": did you mean \"filename\"?"},
    {"'recipients':[{'to':'a@b.test','values':{'name':'Ann'}}]", "recipients: unknown field \"values\""},
    {"'recipients':[{'to':{'address':'a@b.test','substitutions':{}}}]", "recipients: to: unknown field \"substitutions\""},
    {"'recipients':[{'address':'a@b.test','name':'Ann','substitutions':{'n':1}}]", "To: Ann <a@b.test>\r\n"},
    /* null is what programs write for nothing. */
    {"'to':'a@b.test','cc':null,'bcc':null,'reply_to':null,'recipients':null,'envelope_from':null,'subject':null,'html':null,"
     "'headers':null,'tags':null,'attachments':null,'class':null,'substitutions':null", "To: a@b.test\r\n"},
    {"'to':{'address':'a@b.test','name':null},'headers':{'X-A':null,'X-B':1.50},"
     "'attachments':[{'content':'','filename':null,'type':null,'content_id':null}]", "X-B: 1.5\r\n"},
    /* Values. */
    {"'to':'a@b.test','subject':'{{n}} {{price}} {{big}} {{z}}','substitutions':{'n':3,'price':19.99,'big':1e30,'z':-0.1}",
     "Subject: 3 19.99 1e+30 -0.1\r\n"},
    {"'to':'a@b.test','subject':'{{n}}','substitutions':{'n':{}}", "\"n\" is neither a string nor a number"},
    {"'to':'a@b.test','subject':'{{n}}','substitutions':{'n':null}", "there is no substitution for {{n}}"},
    {"'recipients':[{'to':'a@b.test','substitutions':{'n':'1'}},'c@d.test'],'subject':'{{n}}'", "there is no substitution for {{n}}"},
    {"'recipients':[{'to':'a@b.test','substitutions':{'n':null}}],'subject':'{{n}}','substitutions':{'n':'us'}", "Subject: us\r\n"},
    {"'recipients':['a@b.test'],'subject':'{{n}}'", "Subject: {{n}}\r\n"}, /* no template */
    {"'to':'a@b.test','subject':'Hi {{n}}','substitutions':{'n':'v\\r\\nBcc: x@x.test'}", "subject: a substitution contains a line break"},
    /* Fields. */
    {"'to':'a@b.test','headers':{'X-Postrider-Tags':'x'}", "not a field that can be added"},
    {"'to':'a@b.test','headers':{'List-Unsubscribe':'<https://x.test/\u00fc>'}", "List-Unsubscribe is a structured field"},
    {"'to':'a@b.test','headers':{'List-Id':'Caf\u00e9 <cafe.b.test>'}", "List-Id: =?utf-8?B?Q2Fmw6k=?= <cafe.b.test>\r\n"},
    {"'to':'a@b.test','headers':{'Disposition-Notification-To':'J\u00f6rg <j@b.test>'}",
     "Disposition-Notification-To: =?utf-8?B?SsO2cmc=?= <j@b.test>\r\n"},
    {"'to':'a@b.test','headers':{'X-Place':'K\u00f6ln'}", "X-Place: =?utf-8?B?S8O2bG4=?=\r\n"},
    /* Base64 as programs write it. */
    {"'to':'a@b.test','attachments':[{'content':'_-8\\r\\n'}]", "\r\n/+8=\r\n"},
    {"'to':'a@b.test','attachments':[{'content':'data:image/png;base64,QQ'}]", "\r\nQQ==\r\n"},
    {"'to':'a@b.test','attachments':[{'content':'QQQQQ'}]", "content is not base64"},
    {"'to':'a@b.test','attachments':[{'content':'QQ!='}]", "content is not base64"},
    {"'to':'a@b.test','attachments':[{'content':'','type':'message/partial'}]", "other message/ types"},
    {"'to':'a@b.test','attachments':[{'content':'YQBi','type':'message/rfc822'}]", "has a NUL"},
};

static void test_members(void **state)
{
    (void)state;
    const struct inject_stamp stamp = {{0}, PR_SLICE_LIT("id"), PR_SLICE_LIT("mx.test")};
    for (size_t i = 0; i < PR_ARRAY_LEN(members); i++) {
        struct inject_request r;
        struct pr_buf b = {0}, got = {0};
        pr_buf_printf(&b, "{'from':'s@b.test','text':'x',%s}", members[i].more);
        for (size_t k = 0; k < b.len; k++)
            if (b.ptr[k] == '\'')
                b.ptr[k] = '"';
        bool ok = ing_inject_read_json(&r, &limits, pr_buf_slice(&b));
        for (size_t k = 0; ok && k < r.n_messages; k++)
            ok = ing_inject_check(&r, k);
        if (!ok || !ing_inject_render(&r, 0, &stamp, &got))
            pr_buf_add(&got, pr_buf_slice(&r.error));
        if (strstr(pr_buf_cstr(&got), members[i].want) == NULL)
            fail_msg("%s\nhas no \"%s\":\n%s", members[i].more, members[i].want, pr_buf_cstr(&got));
        ing_inject_request_fini(&r);
        pr_buf_fini(&b);
        pr_buf_fini(&got);
    }
}

/* Windows programs put a byte-order mark in front. */
static void test_marks(void **state)
{
    (void)state;
    struct inject_request r;
    assert_true(ing_inject_read_json(&r, &limits, PR_SLICE_LIT("\xef\xbb\xbf{\"from\":\"a@b.test\",\"to\":\"c@d.test\",\"text\":\"x\"}")));
    ing_inject_request_fini(&r);
    assert_true(ing_inject_read_raw(&r, &limits, PR_SLICE_LIT("\xef\xbb\xbfSubject: x\n\nx\n"), envelope, 2));
    assert_true(pr_slice_starts(pr_buf_slice(&r.raw), PR_SLICE_LIT("Subject: x\r\n")));
    ing_inject_request_fini(&r);
}

static void test_envelope_from(void **state)
{
    (void)state;
    static const char *const rows[][2] = {{"b@b.test", "b@b.test"}, {"Bounces <b@b.test>", "b@b.test"}, {"", ""}, {"<>", ""}};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct inject_request r;
        struct pr_buf b = {0};
        pr_buf_printf(&b, "{\"from\":\"a@b.test\",\"to\":\"c@d.test\",\"text\":\"x\",\"envelope_from\":\"%s\"}", rows[i][0]);
        assert_true(ing_inject_read_json(&r, &limits, pr_buf_slice(&b)));
        assert_true(pr_slice_eq_str(r.sender, rows[i][1]));
        ing_inject_request_fini(&r);
        pr_buf_fini(&b);
    }
}

/* A link in a field is of use only as it is. */
static void test_long_link(void **state)
{
    (void)state;
    static const size_t letters[] = {960, 990};
    const struct inject_stamp stamp = {{0}, PR_SLICE_LIT("id"), PR_SLICE_LIT("mx.test")};
    for (size_t i = 0; i < 2; i++) {
        struct inject_request r;
        struct pr_buf b = {0}, got = {0}, link = {0};
        pr_buf_str(&link, "<https://b.test/");
        add(&link, "u", letters[i] - link.len);
        pr_buf_char(&link, '>');
        pr_buf_printf(&b, "{\"from\":\"s@b.test\",\"to\":\"a@b.test\",\"text\":\"x\",\"headers\":{\"List-Unsubscribe\":\"%s\"}}",
                      pr_buf_cstr(&link));
        assert_int_equal(ing_inject_read_json(&r, &limits, pr_buf_slice(&b)), i == 0);
        if (i == 0) {
            assert_true(ing_inject_render(&r, 0, &stamp, &got));
            assert_non_null(strstr(pr_buf_cstr(&got), pr_buf_cstr(&link)));
        }
        ing_inject_request_fini(&r);
        pr_buf_fini(&b);
        pr_buf_fini(&got);
        pr_buf_fini(&link);
    }
}

/* The order of members does not matter. */
static void test_hash(void **state)
{
    (void)state;
    static const char *const texts[] = {"{\"from\":\"a@b.test\",\"to\":\"c@d.test\",\"text\":\"x\"}",
                                        "{ \"text\": \"x\", \"to\": \"c@d.test\", \"from\": \"a@b.test\" }",
                                        "{\"from\":\"a@b.test\",\"to\":\"c@d.test\",\"text\":\"y\"}"};
    uint64_t hash[3];
    for (size_t i = 0; i < 3; i++) {
        struct inject_request r;
        assert_true(ing_inject_read_json(&r, &limits, pr_slice_str(texts[i])));
        hash[i] = ing_inject_request_hash(&r);
        ing_inject_request_fini(&r);
    }
    assert_true(hash[0] == hash[1] && hash[0] != hash[2]);
}

/* The queue has stored such values of 0.6.0. */
static void test_hash_stays(void **state)
{
    (void)state;
    struct inject_request r;
    assert_true(ing_inject_read_json(&r, &limits, PR_SLICE_LIT("{\"to\":\"c@d.test\",\"from\":\"a@b.test\",\"text\":\"Zo\\u00eb \\\"x\\\"\\n\\u001f/\","
                                                               "\"substitutions\":{\"n\":2.5,\"k\":-7}}")));
    assert_int_equal(ing_inject_request_hash(&r), 0x63f32fee64fe1955);
    ing_inject_request_fini(&r);
}

static void test_attachment_is_neither_decoded_nor_copied(void **state)
{
    (void)state;
    struct inject_request r;
    assert_true(ing_inject_read_json(&r, &limits, PR_SLICE_LIT("{\"from\":\"a@b.test\",\"to\":\"c@d.test\",\"text\":\"x\","
                                                               "\"attachments\":[{\"content\":\"QUJD\"}]}")));
    const json_t *given = json_object_get(json_array_get(json_object_get(r.root, "attachments"), 0), "content");
    assert_ptr_equal(r.compose.attachments[0].content.ptr, json_string_value(given));
    ing_inject_request_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_long_address_list),
        cmocka_unit_test(test_many_values),
        cmocka_unit_test(test_text_is_one_value),
        cmocka_unit_test(test_from),
        cmocka_unit_test(test_raw_begins_with_its_header),
        cmocka_unit_test(test_query),
        cmocka_unit_test(test_members),
        cmocka_unit_test(test_marks),
        cmocka_unit_test(test_envelope_from),
        cmocka_unit_test(test_long_link),
        cmocka_unit_test(test_hash),
        cmocka_unit_test(test_hash_stays),
        cmocka_unit_test(test_attachment_is_neither_decoded_nor_copied),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
