/* Metadata, tags, the placeholder and the lifetime of requests by HTTP. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/sender_data.h"
#include "ingress/inject/inject_request.h"

/* Of a request with these members, in which ' stands for ": the data of its first message, or its error. */
static void expect(const char *members, bool links, const char *want)
{
    const struct inject_limits limits = {.message_size_max = 1 << 20, .recipients_max = 5, .links = links};
    struct inject_request r;
    struct mail_envelope e = {0};
    struct pr_buf text = {0};
    struct pr_buf room = {0};
    pr_buf_printf(&text, "{'from':'a@b.test','html':'x',%s}", members);
    for (size_t i = 0; i < text.len; i++)
        if (text.ptr[i] == '\'')
            text.ptr[i] = '"';
    bool ok = ing_inject_read_json(&r, &limits, pr_buf_slice(&text)) && ing_inject_check(&r, 0) &&
              ing_inject_data(&r, 0, &room, &e);
    pr_buf_clear(&text);
    if (ok)
        pr_buf_printf(&text, "%.*s|%.*s|%.*s|%u", PR_SLICE_ARG(e.data.metadata), PR_SLICE_ARG(e.data.tags),
                      PR_SLICE_ARG(e.placeholder), r.lifetime_s);
    else
        pr_buf_printf(&text, "%u %s", r.status, pr_buf_cstr(&r.error));
    if (!pr_slice_starts(pr_buf_slice(&text), pr_slice_str(want)))
        fail_msg("%.200s: %s", members, pr_buf_cstr(&text));
    ing_inject_request_fini(&r);
    pr_buf_fini(&text);
    pr_buf_fini(&room);
}

#define TO "'to':'c@d.test',"

static void test_members(void **state)
{
    static const char *const cases[][2] = {
        {TO "'metadata':{'b':[19.99,null],'a':'\\u00fc\\n\\u0085'}",
         "{\"a\":\"\xc3\xbc\\n\\u0085\",\"b\":[19.99,null]}|||0"},
        {TO "'metadata':{},'tags':[]", "|||0"},
        {"'metadata':{'a':1,'b':2},'tags':['x','y'],"
         "'recipients':[{'to':'c@d.test','metadata':{'b':3},'tags':['y','z']}]",
         "{\"a\":1,\"b\":3}|x,y,z||0"},
        {"'recipients':[{'address':'c@d.test','metadata':{'b':3}}]", "{\"b\":3}|||0"},
        {TO "'metadata':'text'", "422 metadata must be a JSON object"},
        {TO "'metadata':{'a':[[[[[[[1]]]]]]]}", "{\"a\":[[[[[[[1]]]]]]]}"},
        {TO "'metadata':{'a':[[[[[[[[1]]]]]]]]}", "422 metadata must be nested at most 8 deep"},
        {"'recipients':[{'to':'c@d.test','tags':[1]}]", "422 tags must be a list"},
        {TO "'text':'{{ unsubscribe_url }}'", "||{{unsubscribe_url}}|0"},
        {TO "'text':'{{unsubscribe_url}}','substitutions':{'a':1}", "||{{unsubscribe_url}}|0"},
        {TO "'text':'{{unsubscribe_url}}','substitutions':{'unsubscribe_url':'own'}", "|||0"},
        {TO "'subject':'{{unsubscribe_url}}','substitutions':{'a':1}", "422 subject: there is no substitution"},
        {TO "'text':'{{a}}','substitutions':{'a':'{{ unsubscribe_url }}'}", "||{{unsubscribe_url}}|0"},
        {TO "'text':'unused','substitutions':{'a':'{{unsubscribe_url}}'}", "|||0"},
        {TO "'lifetime':600", "|||600"},
        {TO "'lifetime':'1h30m'", "|||5400"},
        {TO "'lifetime':0", "422 lifetime"},
        {TO "'lifetime':-1", "422 lifetime"},
        {TO "'lifetime':'101d'", "422 lifetime"},
        {TO "'lifetime':'soon'", "422 lifetime"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++)
        expect(cases[i][0], true, cases[i][1]);
    expect(TO "'text':'{{unsubscribe_url}}'", false, "422 the unsubscribe placeholder cannot be replaced");
    expect(TO "'text':'{{unsubscribe_url}}','substitutions':{'a':1}", false, "422 text: there is no substitution");
}

static void expect_with_size(int octets, const char *rest, const char *want)
{
    struct pr_buf members = {0};
    pr_buf_printf(&members, "'metadata':{'a':'%0*d'},%s", octets - (int)sizeof "{'a':''}" + 1, 0, rest);
    expect(pr_buf_cstr(&members), true, want);
    pr_buf_fini(&members);
}

static void test_size(void **state)
{
    (void)state;
    expect_with_size(MAIL_METADATA_MAX, "'to':'c@d.test'", "{\"a\":\"000");
    expect_with_size(MAIL_METADATA_MAX + 1, "'to':'c@d.test'", "422 metadata must be at most 12288");
    expect_with_size(MAIL_METADATA_MAX, "'recipients':[{'to':'c@d.test','metadata':{'b':1}}]",
                     "422 metadata must be at");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_members), cmocka_unit_test(test_size)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
