#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/backup/s3_identity.h"

/* These are only texts: nothing is asked. */
static void only_an_agent_is_asked_without_tls(void **state)
{
    static const struct {
        const char *relative, *full, *url;
    } cases[] = {
        {"/v2/credentials/1", "https://agent.example/", "http://169.254.170.2/v2/credentials/1"},
        {NULL, "http://169.254.170.23/v1/credentials", "http://169.254.170.23/v1/credentials"},
        {NULL, "http://[fd00:ec2::23]/v1/credentials", "http://[fd00:ec2::23]/v1/credentials"},
        {NULL, "http://127.0.0.1:81/", "http://127.0.0.1:81/"},
        {NULL, "https://agent.example/", "https://agent.example/"},
        {"@agent.example/", NULL, NULL},
        {NULL, "http://agent.example/", NULL},
        {NULL, "http://127.0.0.1@agent.example/", NULL},
        {NULL, "http://169.254.170.234/", NULL},
        {NULL, "file:///token", NULL},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct pr_buf url = {0};
        assert_int_equal(pr_s3_agent_url(cases[i].relative, cases[i].full, &url), cases[i].url != NULL);
        if (cases[i].url != NULL)
            assert_string_equal(pr_buf_cstr(&url), cases[i].url);
        pr_buf_fini(&url);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_an_agent_is_asked_without_tls)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
