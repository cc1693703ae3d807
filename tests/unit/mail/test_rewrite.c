/* What becomes of addresses, told as tables and results. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/rewrite/rewrite.h"

/* A row of a table; the table is named after the map. */
struct row {
    const char *table, *key, *value; /* value NULL: the table fails */
};

static const struct row rows[] = {
    {"recipient_canonical", "old@own.test", "new@own.test"},
    {"canonical", "jd@own.test", "john.doe@own.test"},
    {"sender_canonical", "www", "web@own.test"},
    {"sender_canonical", "job@h1.mask.test", "job@h2.mask.test"},
    {"sender_canonical", "two@own.test", "a@own.test, b@own.test"},
    {"virtual_aliases", "info@shop.test", "alice@own.test, bob@other.test"},
    {"virtual_aliases", "all@shop.test", "info@shop.test,\tcarol@other.test , alice@OWN.test"},
    {"virtual_aliases", "@shop.test", "rest"},
    {"virtual_aliases", "@moved.test", "@new.test"},
    {"virtual_aliases", "copy@own.test", "copy@own.test, archive@other.test"},
    {"virtual_aliases", "copy@xn--bcher-kva.test", "copy@b\xc3\xbc" "cher.test, archive@other.test"},
    {"virtual_aliases", "to@own.test", "Joe@b\xc3\xbc" "cher.test, joe@XN--bcher-kva.test"},
    {"virtual_aliases", "a@loop.test", "b@loop.test"},
    {"virtual_aliases", "b@loop.test", "c@loop.test"},
    {"virtual_aliases", "c@loop.test", "a@loop.test"},
    {"virtual_aliases", "ring@loop.test", "left@loop.test, right@loop.test"},
    {"virtual_aliases", "left@loop.test", "right@loop.test"},
    {"virtual_aliases", "right@loop.test", "left@loop.test"},
    {"virtual_aliases", "x@pair.test", "x@pair.test y@pair.test"},
    {"virtual_aliases", "y@pair.test", "x@pair.test"},
    {"virtual_aliases", "down@virt.test", NULL},
    {"virtual_aliases", "stale@virt.test", "gone@virt.test"},
    {"virtual_aliases", "half@virt.test", "gone@virt.test, alice@own.test"},
    {"virtual_aliases", "tag+x@virt.test", "exact@other.test"},
    {"virtual_aliases", "tag@virt.test", "base@other.test"},
    {"virtual_aliases", "bad@virt.test", "a b@@c"},
    {"virtual_aliases", "empty@virt.test", " , "},
    {"virtual_aliases", "utf8@virt.test", "b\xc3\xbcro@other.test"},
    {"virtual_aliases", "many@virt.test",
     "1@o.test 2@o.test 3@o.test 4@o.test 5@o.test 6@o.test 7@o.test 8@o.test 9@o.test"},
    {"virtual_aliases", "deep0@virt.test", "deep1@virt.test"},
    {"virtual_aliases", "deep1@virt.test", "deep2@virt.test"},
    {"virtual_aliases", "deep2@virt.test", "deep3@virt.test"},
    {"virtual_aliases", "deep3@virt.test", "deep4@virt.test"},
    {"virtual_aliases", "deep4@virt.test", "end@other.test"},
    {"aliases", "root", "alice, \\root, ops@shop.test"},
    {"aliases", "postmaster", "root"},
    {"aliases", "list", "\"|/usr/bin/list\""},
    {"aliases", "dave", "erin"},
    {"aliases", "joe", "joe, archive@other.test"},
    {"aliases", "bob", "\\bob archive@other.test"},
    {"aliases", "names",
     "Anna Smith <anna@other.test>, \"B, C\" <c@other.test> (<x@y>), (D) d@other.test (D (d))e@other.test"},
    {"aliases", "spaced", "a@other.test b@other.test Cem <c@other.test> d@other.test<e@other.test>"},
    {"aliases", "unnamed", "a@other.test <a@other.test>, \"b@other.test\" <c@other.test>, D @ Shop <d@other.test>"},
    {"aliases", "noted", "anna@other.test   # since 2019"},
    {"aliases", "vacation", "\\vacation, \"|/usr/bin/vacation -a \\\"x\\\" vacation\", /var/mail/x, :include:/etc/x"},
    {"aliases", "null", "/dev/null"},
    {"aliases", "hidden",
     "anna@oth\xc2\xa0"
     "er.test"},
    {"aliases", "trimmed", "anna@other.test\xc2\xa0"},
    {"aliases", "half", "Anna <anna@other.test"},
    {"virtual_aliases", "parts@virt.test", "part1@virt.test, part2@virt.test"},
    {"virtual_aliases", "part1@virt.test", "1@o.test 2@o.test 3@o.test 4@o.test"},
    {"virtual_aliases", "part2@virt.test", "5@o.test 6@o.test 7@o.test 8@o.test"},
    {"generic", "alice@own.test", "sales@public.test"},
    {"generic", "@own.test", "@public.test"},
};

static char *tables[MAIL_MAP_NR];
static char *const masked[] = {(char *)(uintptr_t) "!lab.mask.test", (char *)(uintptr_t) "mask.test",
                               (char *)(uintptr_t) "xn--bcher-kva.mask.example"};
static char *const exceptions[] = {(char *)(uintptr_t) "root"};

static enum mail_domain_role role(const void *data, struct pr_slice domain)
{
    (void)data;
    if (pr_slice_eq_str(domain, "own.test") || pr_slice_eq_str(domain, "second.test"))
        return MAIL_DOMAIN_OWN;
    return pr_slice_eq_str(domain, "virt.test") || pr_slice_eq_str(domain, "shop.test") ? MAIL_DOMAIN_VIRTUAL
                                                                                        : MAIL_DOMAIN_OTHER;
}

static void answer(struct mail_rewrite *w, const struct mail_rewrite_question *q)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        if (pr_slice_eq_str(q->table, rows[i].table) && pr_slice_ieq_str(q->key, rows[i].key)) {
            if (rows[i].value == NULL)
                pr_mail_rewrite_failed(w, PR_SLICE_LIT("down"));
            else
                pr_mail_rewrite_found(w, pr_slice_str(rows[i].value));
            return;
        }
    pr_mail_rewrite_not_found(w);
}

static struct mail_rewrite *run_as(enum mail_rewrite_what what, const char *address, bool keeps_domain,
                                   enum mail_rewrite_state *ret)
{
    static struct mail_rewrite_rules rules;
    rules = (struct mail_rewrite_rules){.delimiters = "+",
                                        .origin = "own.test",
                                        .role = role,
                                        .keeps_domain = keeps_domain,
                                        .masquerade = {masked, PR_ARRAY_LEN(masked), exceptions, 1,
                                                       1u << MAIL_REWRITE_SENDER | 1u << MAIL_REWRITE_HEADER_SENDER},
                                        .expansion_max = 8,
                                        .depth_max = 4};
    for (unsigned i = 0; i < MAIL_MAP_NR; i++) {
        tables[i] = (char *)(uintptr_t)pr_mail_map_names[i];
        rules.maps[i].tables = &tables[i];
        rules.maps[i].n = 1;
    }
    assert_true(pr_mail_rewrite_needed(&rules, what));
    struct mail_rewrite *w = pr_mail_rewrite_new(&rules, what, pr_slice_str(address), false);
    struct mail_rewrite_question q;
    while ((*ret = pr_mail_rewrite_next(w, &q)) == MAIL_REWRITE_ASK)
        answer(w, &q);
    return w;
}

static struct mail_rewrite *run(enum mail_rewrite_what what, const char *address, enum mail_rewrite_state *ret)
{
    return run_as(what, address, false, ret);
}

static const struct {
    enum mail_rewrite_what what;
    const char *from, *to; /* results with blanks between them, or what the reason holds */
    enum mail_rewrite_state state;
} cases[] = {
    {MAIL_REWRITE_RECIPIENT, "x@other.test", "x@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "Jane.Doe@Other.TEST", "Jane.Doe@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "old@own.test", "new@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "\"jd\"@own.test", "john.doe@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "\"j d\"@own.test", "\"j d\"@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "jd+tag@own.test", "john.doe+tag@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "info@shop.test", "alice@own.test bob@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "all@shop.test", "carol@other.test alice@own.test bob@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "whoever@shop.test", "rest@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "Who+x@moved.test", "Who+x@new.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "copy@own.test", "copy@own.test archive@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "copy@xn--bcher-kva.test", "copy@xn--bcher-kva.test archive@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "to@own.test", "Joe@xn--bcher-kva.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "a@loop.test", "that back to it", MAIL_REWRITE_LOOP},
    {MAIL_REWRITE_RECIPIENT, "ring@loop.test", "lead only to each other", MAIL_REWRITE_LOOP},
    {MAIL_REWRITE_RECIPIENT, "x@pair.test", "x@pair.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "down@virt.test", "table virtual_aliases: down", MAIL_REWRITE_FAILED},
    {MAIL_REWRITE_RECIPIENT, "nobody@virt.test", "nobody@virt.test has no alias", MAIL_REWRITE_UNKNOWN},
    {MAIL_REWRITE_RECIPIENT, "stale@virt.test", "gone@virt.test has no alias", MAIL_REWRITE_UNKNOWN},
    {MAIL_REWRITE_RECIPIENT, "half@virt.test", "gone@virt.test alice@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "tag+x@virt.test", "exact@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "tag+y@virt.test", "base+y@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "bad@virt.test", "\"b@@c\" is not an address", MAIL_REWRITE_BAD},
    {MAIL_REWRITE_RECIPIENT, "empty@virt.test", "no address", MAIL_REWRITE_BAD},
    {MAIL_REWRITE_RECIPIENT, "utf8@virt.test", "needs SMTPUTF8", MAIL_REWRITE_BAD},
    {MAIL_REWRITE_RECIPIENT, "many@virt.test", "more than 8 addresses", MAIL_REWRITE_TOO_MANY},
    {MAIL_REWRITE_RECIPIENT, "deep0@virt.test", "more than 4 deep", MAIL_REWRITE_LOOP},
    {MAIL_REWRITE_RECIPIENT, "deep1@virt.test", "end@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "postmaster", "root@own.test alice@own.test rest@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "dave+x@second.test", "erin@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "joe@second.test", "joe@second.test archive@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "bob+x@second.test", "bob@second.test archive@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "names@own.test", "anna@other.test c@other.test d@other.test e@other.test",
     MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "noted@own.test", "anna@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "vacation@own.test", "vacation@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "null@own.test", "null@dev-null.invalid", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "hidden@own.test", "U+00A0 (no-break space)", MAIL_REWRITE_BAD},
    {MAIL_REWRITE_RECIPIENT, "trimmed@own.test", "anna@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "spaced@own.test", "a@other.test b@other.test c@other.test d@other.test e@other.test",
     MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "unnamed@own.test", "a@other.test c@other.test d@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "half@own.test", "is not an address", MAIL_REWRITE_BAD},
    {MAIL_REWRITE_RECIPIENT, "parts@virt.test",
     "1@o.test 2@o.test 3@o.test 4@o.test 5@o.test 6@o.test 7@o.test 8@o.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "dave@virt.test", "has no alias", MAIL_REWRITE_UNKNOWN},
    {MAIL_REWRITE_RECIPIENT, "list@own.test", "by a mailbox server", MAIL_REWRITE_BAD},
    {MAIL_REWRITE_RECIPIENT, "x@[192.0.2.1]", "x@[192.0.2.1]", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "www@own.test", "web@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "www@other.test", "www@other.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "jd@own.test", "john.doe@own.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "info@shop.test", "info@shop.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "two@own.test", "one address is needed", MAIL_REWRITE_BAD},
    {MAIL_REWRITE_SENDER, "a+x@h1.mask.test", "a+x@mask.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_HEADER_SENDER, "a@deep.H1.Mask.TEST", "a@mask.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "a@h.b\xc3\xbc" "cher.mask.example", "a@xn--bcher-kva.mask.example", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "a@mask.test", "a@mask.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "a@unmask.test", "a@unmask.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "a@lab.mask.test", "a@lab.mask.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "a@h.lab.mask.test", "a@h.lab.mask.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "Root@h1.mask.test", "Root@h1.mask.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_SENDER, "job@h1.mask.test", "job@mask.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_RECIPIENT, "a@h1.mask.test", "a@h1.mask.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_OUTGOING, "alice@own.test", "sales@public.test", MAIL_REWRITE_DONE},
    {MAIL_REWRITE_OUTGOING, "bob@own.test", "bob@public.test", MAIL_REWRITE_DONE},
};

static void test_cases(void **state)
{
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        enum mail_rewrite_state got;
        struct mail_rewrite *w = run(cases[i].what, cases[i].from, &got);
        struct pr_buf text = {0};
        size_t n;
        const struct pr_slice *r = pr_mail_rewrite_results(w, &n);
        if (got == MAIL_REWRITE_DONE)
            for (size_t j = 0; j < n; j++)
                pr_buf_printf(&text, "%s%.*s", j == 0 ? "" : " ", PR_SLICE_ARG(r[j]));
        else
            pr_buf_add(&text, pr_mail_rewrite_why(w));
        bool same = got == MAIL_REWRITE_DONE ? strcmp(pr_buf_cstr(&text), cases[i].to) == 0
                                             : strstr(pr_buf_cstr(&text), cases[i].to) != NULL;
        if (got != cases[i].state || !same)
            fail_msg("%s: state %d, %s", cases[i].from, (int)got, pr_buf_cstr(&text));
        pr_buf_fini(&text);
        pr_mail_rewrite_free(w);
    }
}

static void test_steps(void **state)
{
    (void)state;
    enum mail_rewrite_state got;
    struct mail_rewrite *w = run(MAIL_REWRITE_RECIPIENT, "x+y@shop.test", &got);
    size_t n;
    const struct mail_rewrite_step *s = pr_mail_rewrite_steps(w, &n);
    assert_int_equal(n, 1);
    assert_true(pr_slice_eq_str(s[0].address, "x+y@shop.test") && pr_slice_eq_str(s[0].key, "@shop.test"));
    assert_true(strcmp(s[0].setting, "virtual_aliases") == 0 && pr_slice_eq_str(s[0].value, "rest"));
    assert_true(pr_mail_rewrite_changed(w));
    pr_mail_rewrite_free(w);
    w = run(MAIL_REWRITE_RECIPIENT, "x@other.test", &got);
    assert_false(pr_mail_rewrite_changed(w));
    pr_mail_rewrite_free(w);
}

/* Without an origin of its own the domain stays; and what will not arrive is told. */
static void test_domain_and_warning(void **state)
{
    static const struct {
        const char *from, *to, *warning;
    } r[] = {
        {"dave@second.test", "erin@second.test", ""},
        {"half@virt.test", "gone@virt.test", "gone@virt.test has no alias, and its domain no mailboxes"},
        {"vacation@second.test", "vacation@second.test", "ignored"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(r); i++) {
        enum mail_rewrite_state got;
        size_t n;
        struct mail_rewrite *w = run_as(MAIL_REWRITE_RECIPIENT, r[i].from, true, &got);
        assert_int_equal(got, MAIL_REWRITE_DONE);
        assert_true(pr_slice_eq_str(pr_mail_rewrite_results(w, &n)[0], r[i].to));
        struct pr_slice warning = pr_mail_rewrite_warning(w);
        assert_int_equal(warning.len == 0, r[i].warning[0] == '\0');
        assert_true(pr_slice_find_slice(warning, pr_slice_str(r[i].warning)) != SIZE_MAX || warning.len == 0);
        pr_mail_rewrite_free(w);
    }
}

static void test_the_longest_list_with_each_member_twice(void **state)
{
    enum { MEMBERS = 10000 };
    char *table = (char *)(uintptr_t) "lists";
    struct mail_rewrite_rules rules = {.origin = "own.test", .expansion_max = MEMBERS, .depth_max = 4};
    struct mail_rewrite_question q;
    struct pr_buf list = {0};
    size_t n;
    (void)state;
    rules.maps[MAIL_MAP_VIRTUAL_ALIASES].tables = &table;
    rules.maps[MAIL_MAP_VIRTUAL_ALIASES].n = 1;
    for (unsigned i = 0; i < MEMBERS; i++)
        pr_buf_printf(&list, "m%u@other.test M%u@Other.test ", i, i / 2);
    struct mail_rewrite *w = pr_mail_rewrite_new(&rules, MAIL_REWRITE_RECIPIENT, PR_SLICE_LIT("all@own.test"), false);
    while (pr_mail_rewrite_next(w, &q) == MAIL_REWRITE_ASK)
        if (pr_slice_eq_str(q.key, "all@own.test"))
            pr_mail_rewrite_found(w, pr_buf_slice(&list));
        else
            pr_mail_rewrite_not_found(w);
    const struct pr_slice *results = pr_mail_rewrite_results(w, &n);
    assert_int_equal(n, MEMBERS);
    assert_true(pr_slice_eq_str(results[MEMBERS - 1], "m9999@other.test"));
    pr_mail_rewrite_free(w);
    pr_buf_fini(&list);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_cases), cmocka_unit_test(test_steps),
                                       cmocka_unit_test(test_domain_and_warning),
                                       cmocka_unit_test(test_the_longest_list_with_each_member_twice)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
