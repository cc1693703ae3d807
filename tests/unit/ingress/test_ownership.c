/* Which domains a header names, and whether its tenant may send as them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/buf.h"
#include "ingress/core/ownership.h"

static void note(void *data, enum ing_party_field field, struct pr_slice domain)
{
    pr_buf_printf(data, "%s%.*s ", field == ING_FIELD_SENDER ? "sender:" : "", PR_SLICE_ARG(domain));
}

static void test_authors(void **state)
{
    static const struct {
        const char *header, *domains; /* NULL: malformed */
    } rows[] = {
        {"From: a@one.example\r\n\r\nFrom: b@body.example\r\n", "one.example "},
        {"From: Doe, John <a@one.example>\r\n", "one.example "},
        {"FROM : \"b@quoted.example\" (c@comment.example (nested))\r\n <a@one.example>\r\n", "one.example "},
        {"From: b@name.example <a@one.example>\r\n", "name.example one.example "},
        {"From: a@one.example, b@two.example\r\n", "one.example two.example "},
        {"From: Board: a@one.example;\r\nTo: r@to.example\r\nfrom: b@two.example\r\n", "one.example two.example "},
        {"Sender: s@two.example\r\nFrom: a@one.example\r\n", "sender:two.example one.example "},
        {"From: We :-( <a@one.example>\r\n", "one.example "},
        {"From: \"open <b@two.example> <a@one.example>\r\n", "two.example one.example "},
        {"From: a@one.example (x) .two.example\r\n", NULL},
        {"From: a@one.example@two.example\r\n", NULL},
        {"From: <@one.example:a@two.example>\r\n", NULL},
        {"From: a@ one.example\r\n", NULL},
        {"From: a\\\"<b@two.example>\" <a@one.example>\r\n", NULL},
        {"From: a@one.example\r\nSubject: x\nFrom: b@two.example\r\n", NULL},
        {"From: a@one.example\r\nFrom: nobody\r\n", NULL},
        {"From: a@one.example\r\nSender: nobody\r\n", NULL},
        {"Subject: none\r\n", NULL},
        {"\r\nFrom: a@one.example\r\n", NULL},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf found = {0};
        const char *why = ing_authors_read(pr_slice_str(rows[i].header), note, &found);
        if ((why == NULL) != (rows[i].domains != NULL))
            fail_msg("%s: %s", rows[i].header, why == NULL ? "taken" : why);
        if (why == NULL)
            assert_string_equal(pr_buf_cstr(&found), rows[i].domains);
        pr_buf_fini(&found);
    }
}

#define OBJECT(kind_, name_, tenant_) .kind = (kind_), .name = PR_SLICE_LIT(name_), .tenant = PR_SLICE_LIT(tenant_)

static const struct cust_object objects[] = {
    {OBJECT(CUST_TENANT, "shop", "shop"), .as_tenant.pool[MAIL_CLASS_BULK] = PR_SLICE_LIT("slow")},
    {OBJECT(CUST_CREDENTIAL, "sends", "shop"), .as_credential.may_send = true},
    {OBJECT(CUST_CREDENTIAL, "manages", "shop")},
    {OBJECT(CUST_CREDENTIAL, "renewed", "shop"), .as_credential = {.may_send = true, .hash = {1}}},
    {OBJECT(CUST_CREDENTIAL, "banks", "bank"), .as_credential.may_send = true},
    {OBJECT(CUST_DOMAIN, "shop.example", "shop"), .as_domain.state = CUST_DOMAIN_VERIFIED},
    {OBJECT(CUST_DOMAIN, "new.shop.example", "shop"), .as_domain.state = CUST_DOMAIN_PENDING},
    {OBJECT(CUST_DOMAIN, "let.shop.example", "bank"), .as_domain.state = CUST_DOMAIN_VERIFIED},
    {OBJECT(CUST_DOMAIN, "claimed.shop.example", "bank"), .as_domain.state = CUST_DOMAIN_PENDING},
    {OBJECT(CUST_DOMAIN, "xn--bcher-kva.example", "shop"), .as_domain.state = CUST_DOMAIN_BROKEN},
    {OBJECT(CUST_DOMAIN, "new.example", "shop"), .as_domain.state = CUST_DOMAIN_PENDING},
    {OBJECT(CUST_DOMAIN, "bank.example", "bank"), .as_domain.state = CUST_DOMAIN_VERIFIED},
    {OBJECT(CUST_DOMAIN, "file.example", "file"), .as_domain.state = CUST_DOMAIN_VERIFIED},
};

static void answer(struct ing_ownership *o)
{
    enum cust_kind kind;
    struct pr_slice name;
    while (ing_ownership_next(o, &kind, &name)) {
        const struct cust_object *found = NULL;
        for (size_t i = 0; i < PR_ARRAY_LEN(objects); i++)
            if (objects[i].kind == kind && pr_slice_eq(objects[i].name, name))
                found = &objects[i];
        enum cust_answer none = pr_slice_starts(name, PR_SLICE_LIT("silent")) ? CUST_UNKNOWN : CUST_NONE;
        ing_ownership_answer(o, found != NULL ? CUST_FOUND : none, found);
    }
}

struct row {
    const char *tenant, *credential, *from, *sender;
    enum ing_owned verdict;
    const char *text; /* YES: the signer; NO: a part of the reason */
    bool returned;
};

static const struct row rows[] = {
    {"shop", "", "a@shop.example", "b@shop.example", ING_OWNED_YES, "shop.example", false},
    {"shop", "sends", "a@News.SHOP.example", "", ING_OWNED_YES, "shop.example", false},
    {"shop", "", "a@new.shop.example", "", ING_OWNED_YES, "shop.example", false},
    {"shop", "", "a@claimed.shop.example", "", ING_OWNED_YES, "shop.example", false},
    {"shop", "", "a@b\u00fccher.example", "b@shop.example", ING_OWNED_YES, "xn--bcher-kva.example", false},
    {"shop", "", "a@let.shop.example", "", ING_OWNED_NO, "let.shop.example (in From) is not a verified", false},
    {"shop", "", "a@bank.example", "", ING_OWNED_NO, "bank.example (in From) is not a verified", false},
    {"shop", "", "a@myshop.example", "", ING_OWNED_NO, "myshop.example (in From) is not a verified", false},
    {"shop", "", "a@x.new.example", "", ING_OWNED_NO, "new.example (in From) is not verified", false},
    {"shop", "", "a@shop.example", "b@bank.example", ING_OWNED_NO, "(in the envelope sender)", false},
    {"shop", "", "a@shop.example", "root", ING_OWNED_NO, "no valid domain", false},
    {"shop", "", "a@shop.example, b@bank.example", "", ING_OWNED_NO, "bank.example (in From)", false},
    {"shop", "", "a@shop.example\r\nSender: b@bank.example", "", ING_OWNED_NO, "(in Sender)", false},
    {"shop", "", "a@[127.0.0.1]", "", ING_OWNED_NO, "no valid domain", false},
    {"shop", "", "a@1.2.3.4.5.6.7.8.9.a.b.c.d.e.f.shop.example", "", ING_OWNED_NO, "16 labels", false},
    {"shop", "", "a@a.x, a@b.x, a@c.x, a@d.x, a@e.x, a@f.x, a@g.x, a@h.x, a@i.x", "", ING_OWNED_NO, "8 domains", false},
    {"shop", "", "a@silent.shop.example", "", ING_OWNED_UNKNOWN, NULL, false},
    {"shop", "silent", "a@shop.example", "", ING_OWNED_UNKNOWN, NULL, false},
    {"silent", "", "a@shop.example", "", ING_OWNED_UNKNOWN, NULL, false},
    {"shop", "gone", "a@shop.example", "", ING_OWNED_REVOKED, NULL, false},
    {"shop", "manages", "a@shop.example", "", ING_OWNED_REVOKED, NULL, false},
    {"shop", "renewed", "a@shop.example", "", ING_OWNED_REVOKED, NULL, false},
    {"shop", "banks", "a@shop.example", "", ING_OWNED_REVOKED, NULL, false},
    {"nowhere", "", "a@shop.example", "", ING_OWNED_UNCONCERNED, NULL, false},
    {"nowhere", "", "a@shop.example", "", ING_OWNED_NO, "is not a verified", true},
    {"file", "", "a@file.example", "b@any.example", ING_OWNED_YES, "file.example", false},
    {"file", "", "a@shop.example", "b@file.example", ING_OWNED_UNCONCERNED, NULL, false},
    {"file", "", "nobody", "b@file.example", ING_OWNED_UNCONCERNED, NULL, false},
};

static void judge(const struct row *r, enum mail_class class_, struct ing_ownership *ret)
{
    static const unsigned char hash[CUST_HASH_LEN] = {0};
    struct pr_buf header = {0};
    pr_buf_printf(&header, "From: %s\r\n\r\n", r->from);
    ing_ownership_begin(ret, &(struct ing_ownership_case){.tenant = pr_slice_str(r->tenant),
                                                          .credential = pr_slice_str(r->credential),
                                                          .hash = pr_slice(hash, sizeof hash),
                                                          .class_ = class_,
                                                          .in_file = strcmp(r->tenant, "file") == 0,
                                                          .returned = r->returned});
    ing_ownership_header(ret, pr_buf_slice(&header));
    pr_buf_fini(&header);
    ing_ownership_sender(ret, pr_slice_str(r->sender));
    answer(ret);
}

static void test_verdicts(void **state)
{
    (void)state;
    for (const struct row *r = rows; r < rows + PR_ARRAY_LEN(rows); r++) {
        struct ing_ownership o;
        judge(r, MAIL_CLASS_NORMAL, &o);
        bool right = o.verdict == r->verdict && o.pool.len == 0 &&
                     (o.verdict != ING_OWNED_YES || pr_slice_eq_str(o.signer, r->text)) &&
                     (o.verdict != ING_OWNED_NO || strstr(o.why.ptr, r->text) != NULL);
        if (!right)
            fail_msg("%s as %s: %d %.*s %.*s", r->tenant, r->from, (int)o.verdict, PR_SLICE_ARG(o.signer),
                     PR_SLICE_ARG(o.why));
        ing_ownership_fini(&o);
    }
}

static void test_from_signs_wherever_sender_stands(void **state)
{
    struct ing_ownership o;
    (void)state;
    ing_ownership_begin(&o, &(struct ing_ownership_case){.tenant = PR_SLICE_LIT("shop"), .class_ = MAIL_CLASS_BULK});
    ing_ownership_header(&o, PR_SLICE_LIT("Sender: s@xn--bcher-kva.example\r\nFrom: a@shop.example\r\n"));
    answer(&o);
    assert_int_equal(o.verdict, ING_OWNED_YES);
    assert_true(pr_slice_eq_str(o.signer, "shop.example"));
    assert_true(pr_slice_eq_str(o.pool, "slow"));
    ing_ownership_fini(&o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_authors),
        cmocka_unit_test(test_verdicts),
        cmocka_unit_test(test_from_signs_wherever_sender_stands),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
