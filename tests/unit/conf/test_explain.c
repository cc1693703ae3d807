/* Settings by their names and by Postfix's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "common/conf/load.h"
#include "common/conf/schema/postfix_names.h"
#include "common/conf/schema/schema.h"

static const char *explain(struct pr_buf *b, const char *name)
{
    pr_buf_clear(b);
    return pr_conf_explain(pr_slice_str(name), b) ? pr_buf_cstr(b) : NULL;
}

static void test_names(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    assert_non_null(strstr(explain(&b, "MyHostname"), "myhostname (Postfix): hostname\n  Name of this server in the banner"));
    assert_non_null(strstr(explain(&b, "queue.retry"), "Postfix: minimal_backoff_time, maximal_backoff_time"));
    assert_non_null(strstr(explain(&b, "smtp_bind_address"), "smtp_bind_address"));
    assert_non_null(strstr(explain(&b, "queue_run_delay"), "no queue runs"));
    assert_non_null(strstr(explain(&b, "reject_rbl_client"), "{if: dnsbl, zone: NAME}"));
    assert_non_null(strstr(explain(&b, "reject_unauth_pipelining"), "no such rule\n  Not needed"));
    assert_non_null(strstr(explain(&b, "check_sender_mx_access"), "{if: sender_table, table: NAME, lookup: mx}"));
    assert_non_null(strstr(explain(&b, "smtpd_restriction_classes"), "ingress.restrictions.classes"));
    assert_null(explain(&b, "check_thing"));
    assert_null(explain(&b, "no_such_thing"));
    assert_null(explain(&b, ""));
    pr_buf_fini(&b);
}

/* Whatever stands in a main.cf: all that `postconf -d` of Postfix 3.7 prints. */
static void test_all_of_postfix(void **state)
{
    struct pr_buf b = {0};
    char name[128];
    unsigned n = 0;
    FILE *f = fopen(TEST_SOURCE_DIR "/unit/conf/postfix-3.7.txt", "re");
    (void)state;
    assert_non_null(f);
    for (; fgets(name, sizeof name, f) != NULL; n++) {
        name[strcspn(name, "\n")] = '\0';
        if (explain(&b, name) == NULL)
            print_error("%s is not known\n", name);
        assert_non_null(explain(&b, name));
    }
    assert_int_equal(fclose(f), 0);
    assert_true(n > 900);
    for (size_t i = 0; i < pr_conf_n_postfix_names; i++) {
        const struct conf_postfix_name *p = &pr_conf_postfix_names[i];
        if (p->ours == NULL ? p->note == NULL : pr_conf_schema_find(&pr_conf_schema, p->ours) == NULL)
            fail_msg("%s: there is no setting %s", p->name, p->ours == NULL ? "and no word why" : p->ours);
    }
    assert_non_null(strstr(explain(&b, "lmtp_data_done_timeout"), "delivery.timeouts.dot"));
    assert_non_null(strstr(explain(&b, "relay_destination_concurrency_limit"), "limits[].connections"));
    pr_buf_fini(&b);
}

static void test_table(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    pr_conf_postfix_names_print(&b);
    size_t lines = 0;
    for (const char *p = pr_buf_cstr(&b); (p = strchr(p, '\n')) != NULL; p++)
        lines++;
    assert_true(lines > 70);
    assert_non_null(strstr(pr_buf_cstr(&b), "| `mynetworks` | `ingress.trusted_networks` |"));
    pr_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_names), cmocka_unit_test(test_all_of_postfix), cmocka_unit_test(test_table)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
