#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/mentions.h"
#include "common/mail/suppression.h"

static bool is_ann(void *data, struct pr_slice address)
{
    struct pr_buf plain = {0};
    (void)data;
    pr_mail_suppression_address(address, &plain);
    bool is = pr_slice_eq_str(pr_buf_slice(&plain), "ann@a.example") ||
              pr_slice_eq_str(pr_buf_slice(&plain), "a+b@xn--bcher-kva.example");
    pr_buf_fini(&plain);
    return is;
}

static const struct {
    const char *text, *masked; /* NULL: unchanged */
} cases[] = {
    {"ann@a.example", "***@a.example"},
    {"550 <ANN@A.Example>: no ann@a.example.", "550 <***@A.Example>: no ***@a.example."},
    {"ann@a.example...User unknown", "***@a.example...User unknown"},
    {"rfc822;\"ann\"@a.example", "rfc822;*****@a.example"},
    {"{\"to\":\"ann@a.example\"} 'ann@a.example'", "{\"to\":\"***@a.example\"} '***@a.example'"},
    {"to “ann@a.example”, «ann@a.example»", "to “***@a.example”, «***@a.example»"},
    {"https://x.example/u?e=ann%40a.example&f=3Dann@a.example",
     "https://x.example/u?e=***%40a.example&f=3D***@a.example"},
    {"a+b@bücher.example a%2Bb%40xn--bcher-kva.example", "***@bücher.example *****%40xn--bcher-kva.example"},
    {"list-7-ann=a.example@x.example", "list-7-***=a.example@x.example"},
    {"joann@a.example o'ann@a.example mary-ann@a.example jo.ann@a.example éann@a.example", NULL},
    {"ann@a.example.org ann@b.a.example ann=a.example", NULL},
    {"x=ann@a.example", NULL},
    {"\"@ @ \"@a @[ %4", NULL},
};

static void test_masks(void **state)
{
    const struct mail_mentions m = {is_ann, NULL, true};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        char *text = pr_strdup(cases[i].text);
        assert_int_equal(pr_mail_mask(&m, pr_slice_str(text)), pr_mail_mentions(&m, pr_slice_str(cases[i].text)));
        assert_string_equal(text, cases[i].masked != NULL ? cases[i].masked : cases[i].text);
        pr_free(text);
    }
}

/* For the sanitizers. */
static void test_every_part(void **state)
{
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++)
        for (const char *from = cases[i].text; *from != '\0'; from++)
            for (size_t n = 1; n <= strlen(from); n++) {
                char *part = pr_memdup(from, n);
                (void)pr_mail_mask(&(struct mail_mentions){is_ann, NULL, true}, pr_slice(part, n));
                pr_free(part);
            }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_masks), cmocka_unit_test(test_every_part)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
