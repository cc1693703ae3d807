/* The texts that operators see: effective values that can be loaded again, differences, schema and reference. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/conf/schema/schema.h"

static struct pr_config *load(struct pr_slice yaml)
{
    struct pr_config *c = NULL;
    struct pr_conf_errors *e = NULL;
    int rc = pr_config_parse(yaml, "t.yaml", &c, &e);
    struct pr_buf b = {0};
    pr_conf_errors_render(e, &b);
    if (rc != PR_OK)
        fail_msg("%.*s\n%s", PR_SLICE_ARG(yaml), pr_buf_cstr(&b));
    pr_buf_fini(&b);
    pr_conf_errors_free(e);
    return c;
}

#define LOAD(text) load(PR_SLICE_LIT(text))

static const char rich[] = "hostname: mail.example.com\n"
                           "data_dir: \"/var/lib/mail # one\"\n"
                           "runtime_dir: /run/p\n"
                           "ingress:\n"
                           "  banner: \"mail.example.com $${not} \\\"quoted\\\" \xc3\xa9: #\"\n"
                           "  trusted_networks: [\"::1/128\", 10.0.0.0/8]\n"
                           "  own_domains: [a.example, .b.example]\n"
                           "  min_rate: 1KiB/s\n"
                           "  listeners:\n"
                           "    - {name: \"25\", address: \"[::1]:2525\", line_endings: normalize, dsn: no}\n"
                           "queue: {retry: [1s, 2m], retry_jitter: 10%, delay_warning: 0}\n"
                           "delivery: {tls: verified, dns: {servers: [\"::1\"]}, refused_networks: []}\n"
                           "cluster: {node: q.b, nodes: [{name: q.a, address: \"tcp://127.0.0.1:1\"}, {name: q.b, address: "
                           "\"ipc:///x\"}]}\n"
                           "routes: [{domain: \"*\", via: \"[::1]:2500\"}]\n"
                           "sources: [{name: out1, ipv4: 192.0.2.1}, {name: out2, ipv4: 192.0.2.2, proxy: {address: 192.0.2.9:1080}}]\n"
                           "limits: [{destination: \"*\", rate: 20/min}]\n";

/* `config diff` loads what the scheduler shows. */
static void test_rules_and_webhooks_load_again(void **state)
{
    struct pr_buf b = {0};
    (void)state;
    struct pr_config *c = load(PR_SLICE_LIT(
        "hostname: a.example\n"
        "ingress: {dnsbl: [{zone: l.example, weight: 2}],\n"
        "  restrictions: {rcpt: [{if: trusted_network}, {if: dnsbl, score: 2, code: 450}, {if: spf, results: [softfail]}, {if: any, then: warn}]}}\n"
        "events: {consumers: [{name: a, type: webhook, webhook: {url: \"https://a.example/\", secret: what nobody can guess}}]}\n"));
    pr_config_show(c, PR_CONF_SHOW_MARKS, &b);
    struct pr_config *again = load(pr_buf_slice(&b));
    struct pr_conf_diff *d = pr_config_diff(c, again);
    for (size_t j = 0; j < d->n; j++)
        if (strstr(d->items[j].path, "webhook") == NULL)
            fail_msg("%s: %s -> %s", d->items[j].path, d->items[j].old_value, d->items[j].new_value);
    pr_conf_diff_free(d);
    pr_config_unref(again);
    pr_config_unref(c);
    pr_buf_fini(&b);
}

static void test_show_loads_again(void **state)
{
    (void)state;
    struct pr_config *c = load(pr_slice_str(rich));
    /* JSON is for programs: ${ stands there as it is. */
    static const unsigned flags[] = {0, PR_CONF_SHOW_NON_DEFAULT};
    for (size_t i = 0; i < PR_ARRAY_LEN(flags); i++) {
        struct pr_buf b = {0};
        pr_config_show(c, flags[i], &b);
        struct pr_config *again = load(pr_buf_slice(&b));
        struct pr_conf_diff *d = pr_config_diff(c, again);
        for (size_t j = 0; j < d->n; j++)
            fail_msg("%s: %s -> %s", d->items[j].path, d->items[j].old_value, d->items[j].new_value);
        pr_conf_diff_free(d);
        pr_config_unref(again);
        pr_buf_fini(&b);
    }
    pr_config_unref(c);
}

static void shows(const char *yaml, unsigned flags, const char *want)
{
    struct pr_config *c = load(pr_slice_str(yaml));
    struct pr_buf b = {0};
    pr_config_show(c, flags, &b);
    assert_string_equal(pr_buf_cstr(&b), want);
    pr_buf_fini(&b);
    pr_config_unref(c);
}

static void test_non_default(void **state)
{
    (void)state;
    shows("", PR_CONF_SHOW_NON_DEFAULT, "");
    shows("", PR_CONF_SHOW_NON_DEFAULT | PR_CONF_SHOW_JSON, "{}\n");
    /* The value was set, but equals the default in another form. */
    shows("hostname: a.example\nqueue: {lifetime: 120h, retry: [300s, 10m, 20m, 40m, 1h, 1h, 2h, 4h]}\n",
          PR_CONF_SHOW_NON_DEFAULT, "hostname: a.example\n");
    shows("hostname: a.example\nqueue: {lifetime: 4d}\nlimits:\n- {destination: \"*\", messages_per_connection: 100, rate: 5/s}\n",
          PR_CONF_SHOW_NON_DEFAULT,
          "hostname: a.example\nqueue:\n  lifetime: 4d\nlimits:\n  - destination: \"*\"\n    rate: 5/s\n");
    shows("hostname: a.example\nlog: {level: debug}\n", PR_CONF_SHOW_NON_DEFAULT | PR_CONF_SHOW_JSON,
          "{\n  \"hostname\": \"a.example\",\n  \"log\": {\n    \"level\": \"debug\"\n  }\n}\n");
}

static void changed(const struct pr_conf_diff *d, const char *path, const char *old, const char *new,
                    enum pr_conf_reload reload)
{
    for (size_t i = 0; i < d->n; i++) {
        const struct pr_conf_change *ch = &d->items[i];
        if (strcmp(ch->path, path) != 0)
            continue;
        assert_true(pr_slice_eq(pr_slice_str(ch->old_value), pr_slice_str(old)));
        assert_true(pr_slice_eq(pr_slice_str(ch->new_value), pr_slice_str(new)));
        assert_int_equal(ch->reload, reload);
        return;
    }
    fail_msg("%s has not changed", path);
}

static void test_diff(void **state)
{
    (void)state;
    struct pr_config *a = LOAD("hostname: a.example\nqueue: {lifetime: 4d}\n"
                               "routes: [{domain: x.example, via: mx}, {domain: y.example, via: mx}]\n");
    struct pr_config *b = LOAD("hostname: a.example\nqueue: {shards: 8, retry: [1m]}\n"
                               "routes: [{domain: z.example, via: mx}, {domain: x.example, via: \"[h.example]:25\"}]\n");
    struct pr_conf_diff *d = pr_config_diff(a, b);
    assert_int_equal(d->n, 6);
    assert_int_equal(d->n_restart, 1);
    changed(d, "queue.lifetime", "4d", "5d", PR_CONF_LIVE);
    changed(d, "queue.shards", "4", "8", PR_CONF_RESTART);
    changed(d, "queue.retry", "[5m, 10m, 20m, 40m, 1h, 1h, 2h, 4h]", "[1m]", PR_CONF_LIVE);
    changed(d, "routes[x.example].via", "mx", "[h.example]:25", PR_CONF_LIVE);
    changed(d, "routes[y.example].via", "mx", NULL, PR_CONF_LIVE);
    changed(d, "routes[z.example].via", NULL, "mx", PR_CONF_LIVE);
    pr_conf_diff_free(d);
    d = pr_config_diff(a, a);
    assert_int_equal(d->n, 0);
    pr_conf_diff_free(d);
    pr_config_unref(a);
    pr_config_unref(b);
}

/* Shows that a secret has changed, also by different marks for the two values, but reveals nothing about either. */
static void test_secrets(void **state)
{
    static const char text[] = "hostname: a.example\nadmin: {tokens: [{name: ops, token: %s-secret-secret}]}\n";
    struct pr_config *c[2], *again[2];
    (void)state;
    for (int i = 0; i < 2; i++) {
        struct pr_buf yaml = {0}, shown = {0};
        pr_buf_printf(&yaml, text, i == 0 ? "first" : "second");
        c[i] = load(pr_buf_slice(&yaml));
        pr_config_show(c[i], 0, &shown);
        assert_true(pr_slice_find_slice(pr_buf_slice(&shown), PR_SLICE_LIT("(redacted)")) != SIZE_MAX);
        pr_buf_clear(&shown);
        pr_config_show(c[i], PR_CONF_SHOW_MARKS, &shown);
        assert_true(pr_slice_find_slice(pr_buf_slice(&shown), PR_SLICE_LIT("secret-secret")) == SIZE_MAX);
        again[i] = load(pr_buf_slice(&shown));
        pr_buf_fini(&yaml);
        pr_buf_fini(&shown);
    }
    struct pr_config *const pairs[][2] = {{c[0], c[1]}, {again[0], again[1]}};
    for (size_t i = 0; i < PR_ARRAY_LEN(pairs); i++) {
        struct pr_conf_diff *d = pr_config_diff(pairs[i][0], pairs[i][1]);
        assert_int_equal(d->n, 1);
        changed(d, "admin.tokens[ops].token", "(secret)", "(changed)", PR_CONF_LIVE);
        pr_conf_diff_free(d);
        d = pr_config_diff(pairs[i][0], pairs[i][0]);
        assert_int_equal(d->n, 0);
        pr_conf_diff_free(d);
    }
    for (int i = 0; i < 2; i++) {
        pr_config_unref(c[i]);
        pr_config_unref(again[i]);
    }
}

static void lacks(struct pr_buf *text, const char *secret)
{
    if (pr_slice_find_slice(pr_buf_slice(text), pr_slice_str(secret)) != SIZE_MAX)
        fail_msg("%s stands in\n%s", secret, pr_buf_cstr(text));
}

/* The entries of the table that credentials_table names are logins. */
static void test_table_of_logins(void **state)
{
    static const char text[] = "hostname: a.example\ndelivery: {credentials_table: pw}\ntables:\n"
                               "  - {name: pw, entries: [\"relay.example app:%s-word\", \"app:%s-word relay.example\"]}\n"
                               "  - {name: other, entries: [\"joe ann:other\"]}\n";
    struct pr_config *c[2], *again[2];
    (void)state;
    for (int i = 0; i < 2; i++) {
        static const unsigned ways[] = {0, PR_CONF_SHOW_JSON, PR_CONF_SHOW_NON_DEFAULT, PR_CONF_SHOW_MARKS};
        struct pr_buf yaml = {0}, shown = {0};
        pr_buf_printf(&yaml, text, i == 0 ? "first" : "second", i == 0 ? "first" : "second");
        c[i] = load(pr_buf_slice(&yaml));
        for (size_t w = 0; w < PR_ARRAY_LEN(ways); w++) {
            pr_buf_clear(&shown);
            pr_config_show(c[i], ways[w], &shown);
            lacks(&shown, "-word");
            assert_true(pr_slice_find_slice(pr_buf_slice(&shown), PR_SLICE_LIT("relay.example (redacted")) != SIZE_MAX);
            assert_true(pr_slice_find_slice(pr_buf_slice(&shown), PR_SLICE_LIT("joe ann:other")) != SIZE_MAX);
        }
        again[i] = load(pr_buf_slice(&shown));
        pr_buf_clear(&shown);
        pr_config_hide_secrets(c[i], pr_buf_slice(&yaml), &shown);
        lacks(&shown, "-word");
        pr_buf_fini(&yaml);
        pr_buf_fini(&shown);
    }
    struct pr_config *const pairs[][2] = {{c[0], c[1]}, {again[0], again[1]}, {c[0], again[1]}};
    for (size_t i = 0; i < PR_ARRAY_LEN(pairs); i++) {
        struct pr_conf_diff *d = pr_config_diff(pairs[i][0], pairs[i][1]);
        assert_int_equal(d->n, 1);
        changed(d, "tables[pw].entries", "(secret)", "(changed)", PR_CONF_LIVE);
        pr_conf_diff_free(d);
    }
    struct pr_conf_diff *d = pr_config_diff(c[0], again[0]);
    assert_int_equal(d->n, 0);
    pr_conf_diff_free(d);
    for (int i = 0; i < 2; i++) {
        pr_config_unref(c[i]);
        pr_config_unref(again[i]);
    }
}

/* Whatever is wrong, the messages quote no secret. */
static void test_messages_without_secrets(void **state)
{
    static const char *const files[] = {
        "admin: {tokens: [{name: ops, token: hunter2-hunter2, rol: x}]}\n",
        "sources: [{name: s, ipv4: 192.0.2.1, proxy: {address: \"[::1\", login: l, password: hunter2}}]\n",
        "sources:\n  - name: s\n    ipv4: 192.0.2.1\n    proxy: {address: a.example:1080, login: l, pasword: hunter2}\n",
        "sources:\n  - name: s\n    proxy:\n      password: \"hunter2\n",
        "routes: [{domain: x.example, via: \"smtp://app:hunter2@relay.example\"}]\n",
        "delivery: {credentials_table: pw}\ntables: [{name: pw, entrys: [\"relay.example app:hunter2\"]}]\n",
        "delivery: {credentials_table: pw}\ntables: [{name: pw, type: text, entries: [\"relay.example app:hunter2\"]}]\n",
        "delivery: {credentials_table: pw}\ntables:\n  - name: pw\n    entries:\n      - relay.example app:hunter2: x: y\n",
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(files); i++) {
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        struct pr_buf text = {0};
        assert_int_equal(pr_config_parse(pr_slice_str(files[i]), "t.yaml", &c, &e), PR_EPARSE);
        pr_conf_errors_render(e, &text);
        lacks(&text, "hunter2");
        assert_true(text.len > 0);
        pr_conf_errors_free(e);
        pr_buf_fini(&text);
    }
}

static void test_order_of_entries_is_no_change(void **state)
{
    (void)state;
    struct pr_config *a = LOAD("hostname: a.example\nlimits: [{destination: x.example}, {destination: y.example}]\n");
    struct pr_config *b = LOAD("hostname: a.example\nlimits: [{destination: y.example}, {destination: x.example}]\n");
    struct pr_conf_diff *d = pr_config_diff(a, b);
    assert_int_equal(d->n, 0);
    pr_conf_diff_free(d);
    pr_config_unref(a);
    pr_config_unref(b);
}

/* Every item of the table is in both. */
static void test_schema_and_reference_are_complete(void **state)
{
    (void)state;
    struct pr_buf schema = {0}, page = {0};
    pr_conf_json_schema(&schema);
    pr_conf_reference(&page);
    for (size_t i = 0; i < pr_conf_schema.n; i++) {
        const struct conf_item *item = &pr_conf_schema.items[i];
        struct pr_buf in_schema = {0}, in_page = {0};
        pr_buf_printf(&in_schema, "\n\"%s\": {\"description\": ", pr_conf_item_key(item));
        bool heading = item->type == CONF_SECTION || item->type == CONF_ENTRIES;
        pr_buf_printf(&in_page, heading ? "\n## %s\n" : "\n| `%s` |", heading ? item->path : pr_conf_item_key(item));
        if (pr_slice_find_slice(pr_buf_slice(&schema), pr_buf_slice(&in_schema)) == SIZE_MAX)
            fail_msg("%s is not in the JSON Schema", item->path);
        if (pr_slice_find_slice(pr_buf_slice(&page), pr_buf_slice(&in_page)) == SIZE_MAX)
            fail_msg("%s is not in the reference", item->path);
        pr_buf_fini(&in_schema);
        pr_buf_fini(&in_page);
    }
    pr_buf_fini(&schema);
    pr_buf_fini(&page);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_show_loads_again),
        cmocka_unit_test(test_rules_and_webhooks_load_again),
        cmocka_unit_test(test_non_default),
        cmocka_unit_test(test_diff),
        cmocka_unit_test(test_secrets),
        cmocka_unit_test(test_table_of_logins),
        cmocka_unit_test(test_messages_without_secrets),
        cmocka_unit_test(test_order_of_entries_is_no_change),
        cmocka_unit_test(test_schema_and_reference_are_complete),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
