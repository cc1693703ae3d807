/* Transports: what the values of tables mean, which conditions choose one, and what the check says. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/route_options.h"
#include "common/conf/delivery/transport.h"
#include "load_fixture.h"

#define TABLES "routing: {recipient_tables: [t]}\ntables: [{name: t, entries: [\"a.example mx\"]}]\n"

static void test_values_of_tables(void **state)
{
    static const struct {
        const char *value, *transport; /* NULL: refused */
    } rows[] = {
        {"slow", "transport:slow"},
        {"slow:", "transport:slow"},
        {"transport:slow", "transport:slow"},
        {"slow:[other.example]", "[other.example]:25"},
        {"dovecot:anything", "transport:dovecot"},
        {"smtp:", "mx"},
        {"mx", "mx"},
        {"smtp:[Host.example]", "[host.example]:25"},
        {":[host.example]:25", "[host.example]:25"},
        {"smtp:Domain.example", "domain.example"},
        {"domain.example:25", "domain.example"},
        {"relay:bücher.example:submission", "xn--bcher-kva.example:587"},
        {"[limited.example]:25", "[limited.example]"},
        {"smtps:[host.example]", "[host.example]:465"},
        {"smtps:[host.example]:2465", "smtps:[host.example]:2465"},
        {"[2001:db8::1]:2525", "[2001:db8::1]:2525"},
        {"lmtp:inet:box.example", "lmtp:[box.example]:24"},
        {"lmtp:[192.0.2.1]", "lmtp:[192.0.2.1]:24"},
        {"lmtp:unix:/run/dovecot/lmtp", "lmtp:unix:/run/dovecot/lmtp"},
        {"error:No such user", "error:5.1.1 No such user"},
        {"error:450 Later", "error:4.3.0 Later"},
        {"error:550 5.7.1 Go\taway", "error:5.7.1 Go?away"},
        {"retry:5.2.2 Full", "error:4.2.2 Full"},
        {"discard:", "discard:"},
        {"DUNNO", ""},
        {":", ""},
        {"", NULL},
        {"virtual", "virtual:"},
        {"local:", "local:"},
        {"lmtp:unix:private/dovecot-lmtp", "lmtp:unix:/var/spool/postfix/private/dovecot-lmtp"},
        {"local:mail.example", "local:"},
        {"uucp:", NULL},
        {"smtp:[a.example], [b.example]", "[a.example]:25,[b.example]:25"},
        {"smtp:192.0.2.1:26", "[192.0.2.1]:26"},
        {"program:/bin/sh", NULL},
        {"smtp:maildir:/etc", NULL},
        {"https://app.example/", NULL},
    };
    struct pr_config *c = load(TABLES "limits: [{destination: \"[limited.example]\", connections: 2}]\n"
                                      "routes:\n"
                                      "  - {domain: \"transport:slow\", via: mx}\n"
                                      "  - {domain: \"transport:dovecot\", via: \"lmtp:unix:/run/lmtp\"}\n");
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf out = {0};
        int rc = pr_config_transport_read(c, pr_slice_str(rows[i].value), &out);
        if ((rc == 0) != (rows[i].transport != NULL) || (rc == 0 && !pr_slice_eq_str(pr_buf_slice(&out), rows[i].transport)))
            fail_msg("%s: %d, %s", rows[i].value, rc, pr_buf_cstr(&out));
        pr_buf_fini(&out);
    }
    assert_int_equal(pr_config_limit(c, pr_config_destination(c, PR_SLICE_LIT("a.example [limited.example]")))->connections, 2);
    assert_true(pr_slice_eq_str(pr_config_destination(c, PR_SLICE_LIT("a.example transport:slow")), "a.example"));
    assert_false(pr_route_kind(pr_config_route(c, PR_SLICE_LIT("a.example program:/bin/sh")))->agent);
    pr_config_unref(c);
}

static void test_the_first_entry_whose_conditions_hold(void **state)
{
    static const struct {
        const char *sender, *login, *tenant, *name; /* NULL: none */
    } rows[] = {
        {"a@shop.example", "", "acme", "both"}, {"a@shop.example", "", "other", "shop"}, {"a@shop.example", "Crm", "other", "login"},
        {"a@eu.shop.example", "", "", NULL},    {"a@x.below.example", "", "", "shop"},   {"a@below.example", "", "", NULL},
        {"", "", "", "shop"},                   {"a@else.example", "", "acme", NULL},
    };
    struct pr_config *c = load("routes:\n"
                               "  - {domain: \"transport:both\", via: mx, senders: [shop.example], tenants: [acme]}\n"
                               "  - {domain: \"transport:login\", via: mx, logins: [crm]}\n"
                               "  - {domain: \"transport:shop\", via: mx, senders: [\"@Shop.example\", .below.example, \"<>\"]}\n");
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_transport_ask ask = {pr_slice_str(rows[i].sender), pr_slice_str(rows[i].login), pr_slice_str(rows[i].tenant), PR_SLICE_LIT("main"), {0}, {0}};
        const struct pr_conf_route *r = pr_config_transport_for(c, &ask);
        if (!pr_slice_eq_str(pr_slice_str(r == NULL ? NULL : r->domain + strlen(PR_TRANSPORT_PREFIX)), rows[i].name))
            fail_msg("row %zu: %s", i, r == NULL ? "none" : r->domain);
    }
    pr_config_unref(c);
}

static void test_what_the_check_says(void **state)
{
    static const struct {
        const char *route, *says;
    } rows[] = {
        {"{domain: a.example, via: mx, senders: [b.example]}", "error: senders, logins, tenants and listeners choose a transport"},
        {"{domain: \"transport:t\", via: mx}", "warning: no new mail takes transport:t"},
        {"{domain: \"transport:a b\", via: mx}", "is not a valid transport name"},
        {"{domain: \"transport:t\", via: mx, senders: [\"*@b.example\"]}", "is not a sender"},
        {"{domain: \"transport:t\", via: mx, listeners: [nobody]}", "there is no listener"},
        {"{domain: a.example, via: \"maildir:mail\"}", "is not an absolute path"},
        {"{domain: a.example, via: \"maildir:/mail/%x\"}", "stands for nothing"},
        {"{domain: a.example, via: \"maildir:/no/such/%u\"}", "warning: /no/such/ cannot be written"},
        {"{domain: a.example, via: \"program:/bin/cat -u\"}", "not the absolute path of a program alone"},
        {"{domain: a.example, via: \"program:/bin\"}", "warning: /bin cannot be run"},
        {"{domain: a.example, via: \"program:/bin/cat\", arguments: [\"50%\"]}", "stands for nothing"},
        {"{domain: a.example, via: \"https://me:secret@app.example/\"}", "the URL has a login"},
        {"{domain: a.example, via: \"http://app.example/\", token: abc}", "the token is sent in clear"},
        {"{domain: a.example, via: mx, timeout: 5s}", "timeout has no effect unless via is a program or a URL"},
        {"{domain: a.example, via: mx, fallback: [discard]}", "a fallback must be a mail server"},
        {"{domain: \"filter:f\", via: discard}", "a content filter speaks SMTP or LMTP"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf yaml = {0}, said = {0};
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        pr_buf_printf(&yaml, "routes: [%s]\n", rows[i].route);
        int rc = pr_config_parse(pr_buf_slice(&yaml), "t.yaml", &c, &e);
        pr_conf_errors_render(e, &said);
        if (strstr(pr_buf_cstr(&said), rows[i].says) == NULL || strstr(said.ptr, "me:secret") != NULL)
            fail_msg("%s: %d, %s", rows[i].route, rc, said.ptr);
        pr_conf_errors_free(e);
        pr_config_unref(c);
        pr_buf_fini(&yaml);
        pr_buf_fini(&said);
    }
}

static void test_hidden_by_earlier_ones(void **state)
{
    static const struct {
        const char *conditions[6], *says; /* about the last one; NULL: some mail reaches each */
    } rows[] = {
        {{"tenants: [a, b]", "tenants: [b]"}, "conditions of transport:t1 have no effect: transport:t0 takes this mail first"},
        {{"tenants: [a]", "tenants: [b]", "tenants: [a, b]"}, "conditions of transport:t2 have no effect: transport:t0 and transport:t1 take this"},
        {{"tenants: [a]", "tenants: [b]", "tenants: [a, b, c]"}, NULL},
        {{"logins: [Ann]", "tenants: [a]", "logins: [bob], tenants: [b]", "logins: [ann, bob], tenants: [a, b]"},
         "transport:t0, transport:t1 and transport:t2 take"},
        {{"logins: [ann]", "logins: [bob], tenants: [b]", "logins: [ann, bob], tenants: [a, b]"}, NULL},
        {{"logins: [a]", "logins: [b]", "logins: [c]", "logins: [d]", "logins: [a, b, c, d]"}, "transport:t1, transport:t2 and others take"},
        {{"senders: [.example], logins: [ann]", "senders: [X.example], logins: [bob]", "senders: [y.example, x.example], logins: [ann, bob]"},
         "the sender x.example has no effect in transport:t2: transport:t0 and transport:t1 take"},
        {{"senders: [\"<>\"], tenants: [a]", "tenants: [b]", "senders: [\"<>\"], tenants: [a, b]"}, "the sender <> has no effect"},
        /* A narrow one comes before the one that hides it. */
        {{"senders: [\"-@x.example\"]", "senders: [x.example]", "senders: [x.example], tenants: [a]"}, "transport:t2: transport:t1 takes"},
        {{"senders: [ann@x.example]", "senders: [bob@x.example]", "senders: [x.example]"}, NULL},
        {{"senders: [a.x.example]", "senders: [.a.x.example]", "senders: [.x.example]"}, NULL},
        {{"senders: [.x.example]", "senders: [x.example]"}, NULL},
        {{"senders: [x.example], tenants: [a]", "senders: [\"<>\"]", "tenants: [a]"}, NULL},
        {{"logins: [ann], tenants: [a]", "logins: [bob], tenants: [a]", "tenants: [a]"}, NULL},
        {{"logins: [\"*\"], tenants: [a]", "tenants: [a]"}, NULL},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf yaml = {0}, said = {0};
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        pr_buf_str(&yaml, "routes:\n");
        for (size_t k = 0; rows[i].conditions[k] != NULL; k++)
            pr_buf_printf(&yaml, "  - {domain: \"transport:t%zu\", via: mx, %s}\n", k, rows[i].conditions[k]);
        int rc = pr_config_parse(pr_buf_slice(&yaml), "t.yaml", &c, &e);
        if (e != NULL)
            pr_conf_errors_render(e, &said);
        const char *first = strstr(pr_buf_cstr(&said), "this mail first");
        bool once = first != NULL && strstr(first + 1, "this mail first") == NULL;
        if (rc != 0 || (rows[i].says == NULL ? first != NULL : !once || strstr(said.ptr, rows[i].says) == NULL))
            fail_msg("%s: %d, %s", pr_buf_cstr(&yaml), rc, said.ptr);
        pr_conf_errors_free(e);
        pr_config_unref(c);
        pr_buf_fini(&yaml);
        pr_buf_fini(&said);
    }
}

static void test_hosts_with_such_names_stay_hosts(void **state)
{
    struct pr_config *c = load("routes: [{domain: a.example, via: \"error:25\"}, {domain: b.example, via: program}]\n");
    (void)state;
    assert_true(c->routes[0].kind == PR_ROUTE_HOST && c->routes[1].kind == PR_ROUTE_HOST);
    pr_config_unref(c);
}

static bool finds_login(const char *via, const char *key)
{
    struct pr_buf text = {0}, keys = {0};
    bool found = false;
    pr_buf_str(&text, "delivery: {credentials_table: t}\ntables: [{name: t, entries: [\"a b:c\"]}]\n");
    pr_buf_printf(&text, "routes: [{domain: a.example, via: \"%s\"}]\n", via);
    struct pr_config *c = load(pr_buf_cstr(&text));
    pr_route_login_keys(c, &c->routes[0], PR_SLICE_LIT(""), &keys);
    for (struct pr_slice rest = pr_buf_slice(&keys); rest.len > 0 && !found;)
        found = pr_slice_eq_str(pr_slice_cut(rest, '\0', &rest), key);
    pr_config_unref(c);
    pr_buf_fini(&keys);
    pr_buf_fini(&text);
    return found;
}

static void test_a_login_is_found_in_any_spelling(void **state)
{
    static const struct {
        const char *via, *key;
    } rows[] = {
        {"[h.example]:25", "[h.example]"},   {"[h.example]:587", "[h.example]:submission"},
        {"[h.example]", "[h.example]:25"},  {"[h.example]:465", "[h.example]:ssmtp"},
        {"[192.0.2.1]:587", "192.0.2.1:587"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        assert_true(finds_login(rows[i].via, rows[i].key));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values_of_tables),
        cmocka_unit_test(test_the_first_entry_whose_conditions_hold),
        cmocka_unit_test(test_what_the_check_says),
        cmocka_unit_test(test_hidden_by_earlier_ones),
        cmocka_unit_test(test_hosts_with_such_names_stay_hosts),
        cmocka_unit_test(test_a_login_is_found_in_any_spelling),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
