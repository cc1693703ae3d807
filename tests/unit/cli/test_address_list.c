/* Lists of addresses as people save them. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "deploy/cli/lists/entry.h"

/* Each record as its fields with bars between them, or the number of a bad line. */
static void check(const char *file, struct pr_slice text, const char *expected)
{
    struct cli_list list;
    struct cli_entry l = {0};
    struct pr_buf got = {0};
    if (cli_list_init(&list, &(struct cli){0}, file, CLI_LIST_TO_SUPPRESS, text) != CLI_OK)
        pr_buf_str(&got, "refused");
    else while (cli_entry_next(&l, &list)) {
        if (l.fault != NULL)
            pr_buf_printf(&got, "!%zu", list.rows.line);
        for (unsigned k = 0; l.fault == NULL && k < CLI_COLUMN_NR; k++)
            if (l.of[k].len > 0)
                pr_buf_printf(&got, "%s%.*s", k == 0 ? "" : "|", PR_SLICE_ARG(l.of[k]));
        if (l.fault == NULL && (l.says.harmless || l.says.cause != MAIL_CAUSE_NR))
            pr_buf_printf(&got, "~%s", l.says.harmless ? "harmless" : pr_mail_cause_names[l.says.cause]);
        if (l.says.tags.len > 0)
            pr_buf_printf(&got, ":%.*s", PR_SLICE_ARG(l.says.tags));
        pr_buf_char(&got, ' ');
    }
    assert_string_equal(pr_buf_cstr(&got), expected);
    pr_buf_fini(&got);
    pr_buf_fini(&l.reason);
    cli_list_fini(&list);
}
#define CHECK(text, expected) check("", PR_SLICE_LIT(text), expected)

static void test_plain_lines(void **state)
{
    (void)state;
    CHECK("", "");
    CHECK("a@x.example\n\n# b@x.example\n  c@x.example  \r\nd@x.example\re@x.example", "a@x.example c@x.example d@x.example e@x.example ");
    CHECK("\xef\xbb\xbf" "a@x.example\r\n\xef\xbb\xbf" "b@x.example\r\n", "a@x.example b@x.example ");
    CHECK("Ann <a@x.example>\n\"Doe, J\" <j@x.example>\nmailto:m@x.example\nDoe, K <k@x.example>\n", "a@x.example j@x.example m@x.example k@x.example ");
    CHECK("7;k@x.example;late\n8;l@x.example\n", "k@x.example l@x.example ");
    CHECK("id,email\n#N/A,a@x.example\n#12,b@x.example\n# a note, too\n#Cleo,c@x.example\n", "a@x.example b@x.example !5 ");
}

static void test_header_rows(void **state)
{
    (void)state;
    CHECK("Email\na@x.example\n", "a@x.example ");
    CHECK("sep=;\nName;Address;E-Mail;Reason\nAnn;1, High St;a@x.example;\"said \"\"no\"\"; twice\"\n;;;\n", "a@x.example|said \"no\"; twice ");
    CHECK("sender\trecipient\tcause\ttenant\tlist\ns@x.example\tr@x.example\tBounce\tshop\tnews\n", "r@x.example|shop|news|Bounce ");
    CHECK("Bounces, May\nList\n\nemail;tenant\na@x.example;shop\n", "a@x.example|shop ");
    CHECK("id,who\n1,a@x.example\n", "a@x.example ");
}

static void test_a_bad_line_costs_one_line(void **state)
{
    (void)state;
    CHECK("email,cause\n\"a@x.example,\nb@x.example\nnobody\nc@x.example,whim\nd\0@x.example\n\xfc@x.example\ne@x.example,manual\n",
          "!2 b@x.example !4 !5 !6 !7 e@x.example|manual ");
    CHECK("email,tenant\na@x.example,*\n,shop\n", "!2 !3 ");
}

static void test_fields_of_several_lines(void **state)
{
    (void)state;
    CHECK("address,error,day\r\na@x.example,\"gone, try\r\nat help@x.example, \"\"now\"\"\",1\r\nnobody,,\r\n",
          "a@x.example|gone, try at help@x.example, \"now\" !4 ");
    CHECK("error;email\n\"one\n\n# two\";a@x.example\n", "a@x.example|one  # two ");
    CHECK("a@x.example,\"see\nhelp@x.example\"\nb@x.example,5\" disk\n", "a@x.example b@x.example ");
    CHECK("email,note\na@x.example,\"open\nb@x.example,\"closed\"\nc@x.example,\n", "!2 b@x.example c@x.example ");
    CHECK("email,error,day\na@x.example,\"cut off, try\nhelp@x.example, or", "!2 !3 ");
    CHECK("email,name\na@x.example,\"Ann\nb@x.example,Bob\"\n", "refused");
    CHECK("name,email\n\"Ann,a@x.example\nBob\",b@x.example\n", "refused");
    CHECK("\"a b\"@x.example\n", "\"a b\"@x.example ");
}

static void test_only_the_recipient_is_taken(void **state)
{
    (void)state;
    CHECK("From Email,Email Type,Recipient Email,Type\ns@x.example,html,a@x.example,HardBounce\n", "a@x.example~bounce ");
    CHECK("Sender,Who\ns@x.example,a@x.example\ns@x.example,\n", "a@x.example !3 ");
    CHECK("Recipient,Email\nAnn,a@x.example\n", "a@x.example ");
    CHECK("one,two\ns@x.example,a@x.example\na@x.example,A@x.example\n", "refused");
    CHECK("one,two\na@x.example,A@x.example\n", "a@x.example ");
    CHECK("email,address\n,s@x.example\na@x.example,\n", "!2 a@x.example ");
    CHECK("s@x.example,a@x.example\ns@x.example,b@x.example\n", "refused");
    CHECK("Account,s@x.example\n\nName, first|E-Mail\nDoe, J|a@x.example\nName, first|E-Mail\n", "!1 a@x.example ");
    CHECK("email\nA <a@x.example> B <b@x.example>\n", "!2 ");
    CHECK("Doe, J <j@x.example>; a@x.example, b@x.example;\r\n \r\n", "j@x.example a@x.example b@x.example ");
}

static void test_json(void **state)
{
    (void)state;
    CHECK("[]", "");
    CHECK("// saved in May\n```json\n[\"a@x.example\"]\n```\n", "a@x.example ");
    CHECK("[\"a@x.example\", 7, \"b@x.example\"]", "a@x.example !1 b@x.example ");
    CHECK("{\"email\": \"owner@x.example\",\n \"items\": [{\"from\": \"s@x.example\", \"EmailAddress\": \"a@x.example\", \"Reason\": \"COMPLAINT\"}]}",
          "a@x.example|COMPLAINT~complaint ");
    CHECK("{\"data\": [{\"id\": 1, \"attributes\": {\"email\": \"a@x.example\"}}], \"links\": {}}", "a@x.example ");
    CHECK("{\"address\":\"a@x.example\",\"tenant\":\"shop\",\"tags\":[]}\n{\"address\":\n{\"who\":\"c@x.example\"}\n{\"address\":\"d@x.example\"}\n",
          "a@x.example|shop !2 !3 d@x.example ");
    CHECK("[{\"email\":\"a@x.example\"},{\"referrer\":{\"email\":\"s@x.example\"}}]", "a@x.example !1 ");
    CHECK("{\"email\":\"a@x.example\",\"friends\":[{\"email\":\"s@x.example\"}]}\n{\"friends\":[{\"email\":\"s@x.example\"}]}", "a@x.example !2 ");
    CHECK("{\n  \"items\": [\n    {\"email\": \"a@x.example\"},\n", "!1 ");
}

static void test_exports(void **state)
{
    static const char *const rows[][3] = {
        {"", "Email Address,UNSUB_TIME,TAGS\na@x.example,2026-05-01,vip", "a@x.example~unsubscribe "},
        {"", "Email Address,CLEAN_TIME\na@x.example,2026-05-01\nb@x.example,", "a@x.example~bounce b@x.example "},
        {"", "address,tags,created_at\na@x.example,*,1\nb@x.example,offers,1",
         "a@x.example~unsubscribe b@x.example~unsubscribe:offers "},
        {"", "[{\"address\":\"a@x.example\",\"tags\":[\"x\",\"y\"],\"created_at\":1}]", "a@x.example~unsubscribe:x,y "},
        {"", "email,address,tags,created_at\na@x.example,High St,vip,1", "a@x.example "},
        {"", "address,code,error\na@x.example,550,no such user\nb@x.example,552,mailbox full",
         "a@x.example|no such user~bounce b@x.example|mailbox full~harmless "},
        {"bounces.csv", "status,email,created\n5.1.1,a@x.example,1\n4.0.0,b@x.example,1\n5.7.1,c@x.example,1",
         "a@x.example~bounce b@x.example~harmless c@x.example~harmless "},
        {"suppression_blocks.csv", "email,created\na@x.example,1", "a@x.example~harmless "},
        {"bounces/spam_reports.json", "[{\"email\":\"a@x.example\",\"created\":1}]", "a@x.example~complaint "},
        {"bounces_and_unsubscribes.csv", "email,created\na@x.example,1", "a@x.example "},
        {"bounces.txt", "a@x.example", "a@x.example "},
        {"", "email,Opted out\na@x.example,TRUE\nb@x.example,FALSE", "a@x.example~unsubscribe b@x.example "},
        {"", "email,subscribed\na@x.example,no\nb@x.example,yes\nc@x.example,", "a@x.example~unsubscribe b@x.example c@x.example "},
        {"", "email,Bounced\na@x.example,1", "a@x.example "},
        {"", "email,event,type\na@x.example,bounce,blocked", "a@x.example~harmless "},
        {"", "email,status\na@x.example,blocked\nb@x.example,subscribed", "a@x.example b@x.example~harmless "},
        {"", "[{\"Email\":\"a@x.example\",\"Type\":\"HardBounce\",\"Inactive\":false}]", "a@x.example~harmless "},
        {"", "EmailAddress,SuppressionReason,Origin\na@x.example,ManualSuppression,Recipient",
         "a@x.example|ManualSuppression~unsubscribe "},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        check(rows[i][0], pr_slice_str(rows[i][1]), rows[i][2]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_plain_lines),
        cmocka_unit_test(test_header_rows),
        cmocka_unit_test(test_a_bad_line_costs_one_line),
        cmocka_unit_test(test_fields_of_several_lines),
        cmocka_unit_test(test_only_the_recipient_is_taken),
        cmocka_unit_test(test_json),
        cmocka_unit_test(test_exports),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
