/* How large a configuration may be: the limits themselves pass, ten times as much is refused at once and takes no memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/conf/parse/yaml_tree.h"
#include "common/conf/schema/schema.h"

enum { RSS_MAX_KB = 1500 * 1024 /* with what the sanitizer keeps */ };

#define HOST "hostname: mail.example.com\n"

/* n times `each`, with the number of each in the place of %u. */
static void repeat(struct pr_buf *out, const char *before, const char *each, const char *after, unsigned n)
{
    pr_buf_str(out, before);
    for (unsigned i = 0; i < n; i++) {
        const char *rest = each;
        for (const char *at; (at = strstr(rest, "%u")) != NULL; rest = at + 2) {
            pr_buf_add(out, pr_slice(rest, (size_t)(at - rest)));
            pr_buf_u64(out, i);
        }
        pr_buf_str(out, rest);
    }
    pr_buf_str(out, after);
}

static const struct row {
    const char *before, *each, *after;
    unsigned most;
    const char *refusal;
} rows[] = {
    {HOST "routes:\n", "  - {domain: d%u.example, via: mx}\n", "", 20000, "larger than 4194304 bytes"},
    {HOST "provider_file: none\nlimits:\n", "  - {destination: d%u.example, connections: 3}\n", "", 20000, "larger than 4194304 bytes"},
    {HOST "tables:\n", "  - {name: t%u, type: inline, entries: []}\n", "", 1000, "tables has 10000 entries; it takes"},
    {HOST "sources:\n", "  - {name: s%u, ipv4: 192.0.2.1}\n", "", 10000, "sources has 100000 entries; it takes"},
    {HOST "ingress:\n  listeners:\n", "    - {name: l%u, address: \"127.0.0.%u:25\"}\n", "", 16, "ingress.listeners has 160 entries"},
    {HOST "ingress: {auth: {logins: [", "{login: l%u, senders: [\"*\"]}, ", "]}}\n", 100000, "larger than 4194304 bytes"},
    {HOST "cluster:\n  nodes:\n", "    - {name: n%u.example.com, address: \"tcp://127.0.0.1:2%u0\"}\n", "", 32, "cluster.nodes has 320 entries"},
    {HOST "ingress:\n  dnsbl:\n", "    - {zone: z%u.example}\n", "", 64, "ingress.dnsbl has 640 entries"},
    {HOST "provider_file: none\nproviders:\n", "  - {name: p%u, domains: [d%u.example]}\n", "", 32, "providers has 320 entries"},
    {HOST "ingress:\n  certificates:\n", "    - {name: c%u, certificate: /dev/null, key: /dev/null}\n", "", 64, "ingress.certificates has 640 entries"},
    {HOST "admin:\n  tokens:\n", "    - {name: t%u, role: viewer, token: \"%u-0123456789012345678901234567890123456789\"}\n", "", 1000,
     "admin.tokens has 10000 entries"},
    {HOST "sources: [{name: s, ipv4: 192.0.2.1}]\npools:\n", "  - {name: p%u, sources: [s]}\n", "", 10000, "pools has 100000 entries"},
    {HOST "tables: [{name: t, type: inline, entries: [", "a b,", "]}]\n", CONF_NODES_MAX - 100, "larger than"},
    {HOST "# ", "a remark of ten or more octets ", "\n", (CONF_FILE_MAX - 100) / 31, "larger than 4194304 bytes"},
};

/* As `config check` judges it. */
static bool load(const struct row *r, unsigned n, struct pr_buf *said)
{
    struct pr_buf yaml = {0};
    struct pr_config *c = NULL;
    struct pr_conf_errors *e = NULL;
    repeat(&yaml, r->before, r->each, r->after, n);
    int rc = pr_config_parse(pr_buf_slice(&yaml), "t.yaml", &c, &e);
    pr_conf_errors_raise(e);
    bool good = rc == PR_OK && e->n_errors == 0;
    pr_conf_errors_render(e, said);
    pr_conf_errors_free(e);
    pr_config_unref(c);
    pr_buf_fini(&yaml);
    return good;
}

static void test_rows(void **state)
{
    struct rusage use;
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf said = {0};
        if (!load(&rows[i], rows[i].most, &said))
            fail_msg("%u of %s: %.*s", rows[i].most, rows[i].each, (int)PR_MIN(said.len, (size_t)1000), said.ptr);
        pr_buf_clear(&said);
        if (rows[i].refusal != NULL &&
            (load(&rows[i], rows[i].most * 10, &said) || strstr(pr_buf_cstr(&said), rows[i].refusal) == NULL))
            fail_msg("%u of %s: no \"%s\" in %.*s", rows[i].most * 10, rows[i].each, rows[i].refusal, (int)PR_MIN(said.len, (size_t)1000),
                     said.ptr);
        pr_buf_fini(&said);
    }
    assert_int_equal(getrusage(RUSAGE_SELF, &use), 0);
    assert_true(use.ru_maxrss < RSS_MAX_KB);
}

/* What ${file:...} names. Entries of a table may be almost as long. */
static void test_value_file(void **state)
{
    static const struct {
        unsigned octets, files;
        const char *says; /* NULL: taken */
    } cases[] = {{60000, 1, NULL}, {600000, 1, "a readable text file of at most 64 KiB"}, {60000, 2, "longer than 64 KiB"}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        char path[] = "/tmp/pr-limits-XXXXXX";
        struct pr_buf value = {0}, said = {0};
        int fd = mkstemp(path);
        assert_true(fd >= 0);
        repeat(&value, "", "0123456789", "", cases[i].octets / 10);
        assert_int_equal(write(fd, value.ptr, value.len), value.len);
        assert_int_equal(close(fd), 0);
        pr_buf_clear(&value);
        pr_buf_str(&value, HOST "tables: [{name: t, type: inline, entries: [\"a ");
        for (unsigned k = 0; k < cases[i].files; k++)
            pr_buf_printf(&value, "${file:%s}", path);
        pr_buf_str(&value, "\"]}]\n");
        struct row r = {pr_buf_cstr(&value), "", "", 0, NULL};
        assert_int_equal(load(&r, 0, &said), cases[i].says == NULL);
        assert_true(cases[i].says == NULL || strstr(pr_buf_cstr(&said), cases[i].says) != NULL);
        assert_int_equal(unlink(path), 0);
        pr_buf_fini(&value);
        pr_buf_fini(&said);
    }
}

/* A number has its largest value in the schema. */
static void test_shards(void **state)
{
    (void)state;
    struct pr_buf said = {0};
    assert_true(load(&(struct row){HOST "queue: {shards: 64}\n", "", "", 0, NULL}, 0, &said));
    assert_false(load(&(struct row){HOST "queue: {shards: 640}\n", "", "", 0, NULL}, 0, &said));
    assert_non_null(strstr(pr_buf_cstr(&said), "640 is too large for shards"));
    pr_buf_fini(&said);
}

static void test_each_setting_is_found_below_its_parent(void **state)
{
    const struct pr_conf_schema *s = &pr_conf_schema;
    (void)state;
    for (const struct conf_item *parent = s->items; parent < s->items + s->n; parent++)
        for (const struct conf_item *item = s->items; item < s->items + s->n; item++)
            if (pr_conf_item_is_child(item, parent) && pr_conf_schema_child(s, parent, pr_slice_str(pr_conf_item_key(item))) != item)
                fail_msg("%s is apart from %s", item->path, parent->path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rows), cmocka_unit_test(test_value_file), cmocka_unit_test(test_shards),
                                       cmocka_unit_test(test_each_setting_is_found_below_its_parent)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
