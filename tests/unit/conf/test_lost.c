/* Values that cannot be read, in each setting: whoever needs the value refuses the configuration and says so; everybody
 * else goes on, and nobody can use what the value would have protected. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/conf/parse/lost.h"
#include "common/conf/schema/schema.h"

#define LOST "${file:/nonexistent/value}"
#define KEY "\"rq:rM>}U?@Lns47E1%kR.o@n%FcmmsX/@{H8]yEF\""

static const unsigned readers[] = {PR_CONF_BY_INGRESS, PR_CONF_BY_DELIVERER, PR_CONF_BY_SCHEDULER, PR_CONF_BY_COMMAND};

struct result {
    int rc;
    struct pr_config *c;
    struct pr_conf_errors *e;
    struct pr_buf text;
};

static struct result load(unsigned reader, const char *yaml)
{
    struct result r = {0};
    char path[] = "/tmp/pr-lost-XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, yaml, strlen(yaml)), strlen(yaml));
    (void)close(fd);
    r.rc = pr_config_load_by(reader, path, &r.c, &r.e);
    (void)unlink(path);
    pr_conf_errors_render(r.e, &r.text);
    return r;
}

static void done(struct result *r)
{
    pr_config_unref(r->c);
    pr_conf_errors_free(r->e);
    pr_buf_fini(&r->text);
}

static bool says(struct result *r, const char *text)
{
    return strstr(pr_buf_cstr(&r->text), text) != NULL;
}

/* ---- each setting ---- */

/* Values for what an entry must have beside the setting in question. */
static const struct {
    const char *path, *value;
} samples[] = {
    {"cluster.nodes[].address", "\"tcp://127.0.0.1:7000\""},
    {"cluster.join_secrets[].role", "ingress"},
    {"cluster.join_secrets[].secret", "0123456789abcdef0123456789abcdef"},
    {"admin.tokens[].token", "0123456789abcdef"},
    {"ingress.listeners[].address", "\"127.0.0.1:2525\""},
    {"ingress.certificates[].certificate", "/nonexistent/c"},
    {"ingress.certificates[].key", "/nonexistent/k"},
    {"ingress.dnsbl[].zone", "bl.example"},
    {"queue.lifetimes[].lifetime", "1h"},
    {"ingress.policy_services[].address", "\"inet:127.0.0.1:1\""},
    {"ingress.milters[].address", "\"inet:127.0.0.1:1\""},
    {"ingress.rates[].limit", "messages"},
    {"ingress.rates[].by", "client"},
    {"ingress.rates[].rate", "100/h"},
    {"dkim.keys[].key_file", "/nonexistent/k"},
    {"delivery.tls_policies[].mode", "required"},
    {"delivery.credentials[].password_file", "/nonexistent/p"},
    {"events.consumers[].type", "file"},
    {"keep.mail[].classes", "[bulk]"},
    {"keep.mail[].for", "1d"},
    {"feedback.relays[].service", "mailgun"},
    {"pools[].sources", "[]"},
    {"providers[].domains", "[a.example]"},
    {"routes[].via", "\"[relay.example]\""},
    {"replies[].about", "site"},
    {"replies[].then", "retry"},
    {"local.pipes[].argv", "[/bin/cat]"},
};

static const char *sample(const struct conf_item *item)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(samples); i++)
        if (strcmp(samples[i].path, item->path) == 0)
            return samples[i].value;
    return item->type == CONF_ENUM ? "trusted_network" : item->type == CONF_PATH ? "/nonexistent/file" : "a.example";
}

/* Settings that go together. */
static const struct {
    const char *path, *other, *value;
} pairs[] = {
    {"ingress.listeners[].tls.certificate", "ingress.listeners[].tls.key", "/nonexistent/k"},
    {"ingress.listeners[].tls.key", "ingress.listeners[].tls.certificate", "/nonexistent/c"},
    {"ingress.http.certificate", "ingress.http.key", "/nonexistent/k"},
    {"ingress.http.key", "ingress.http.certificate", "/nonexistent/c"},
    {"delivery.tls_policies[].certificate", "delivery.tls_policies[].key", "/nonexistent/k"},
    {"feedback.unsubscribe.certificate", "feedback.unsubscribe.key", "/nonexistent/k"},
    {"feedback.unsubscribe.key", "feedback.unsubscribe.certificate", "/nonexistent/c"},
    {"delivery.tls_certificate", "delivery.tls_key", "/nonexistent/k"},
    {"delivery.tls_key", "delivery.tls_certificate", "/nonexistent/c"},
    {"routes[].tls.certificate", "routes[].tls.key", "/nonexistent/k"},
    {"routes[].tls.key", "routes[].tls.certificate", "/nonexistent/c"},
    {"tables[].file", "tables[].type", "text"},
    {"delivery.credentials[].oauth2_file", "delivery.credentials[].login", "ann@a.example"},
    {"delivery.tls_policies[].key", "delivery.tls_policies[].certificate", "/nonexistent/c"},
};

static const char *partner(const struct conf_item *lost, const struct conf_item *item)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(pairs); i++)
        if (strcmp(pairs[i].path, lost->path) == 0 && strcmp(pairs[i].other, item->path) == 0)
            return pairs[i].value;
    return NULL;
}

static bool contains(const struct conf_item *group, const struct conf_item *item)
{
    size_t n = strlen(group->path);
    return strncmp(group->path, item->path, n) == 0 && (item->path[n] == '.' || item->path[n] == '[');
}

static void write_group(const struct conf_item *parent, const struct conf_item *lost, struct pr_buf *out)
{
    const char *comma = "";
    for (size_t i = 0; i < pr_conf_schema.n; i++) {
        const struct conf_item *item = &pr_conf_schema.items[i];
        bool leads = contains(item, lost);
        bool required = parent != NULL && conf_item_is_required(item);
        required |= strcmp(item->path, "ingress.policy_services[].address") == 0 && strcmp(pr_conf_item_key(lost), "command") != 0;
        required |= strcmp(item->path, "delivery.credentials[].password_file") == 0 && strcmp(pr_conf_item_key(lost), "oauth2_file") != 0;
        const char *given = partner(lost, item);
        if (!pr_conf_item_is_child(item, parent) || (item != lost && !leads && !required && given == NULL))
            continue;
        pr_buf_printf(out, "%s%s: ", comma, pr_conf_item_key(item));
        comma = ", ";
        if (leads) {
            pr_buf_str(out, item->type == CONF_ENTRIES ? "[{" : "{");
            write_group(item, lost, out);
            pr_buf_str(out, item->type == CONF_ENTRIES ? "}]" : "}");
        } else if (item == lost) {
            pr_buf_str(out, item->flags & CONF_F_LIST ? "[\"" LOST "\"]" : "\"" LOST "\"");
        } else {
            pr_buf_str(out, given != NULL ? given : sample(item));
        }
    }
}

static void try_item(const struct conf_item *item, unsigned reader)
{
    struct pr_buf yaml = {0};
    write_group(NULL, item, &yaml);
    pr_buf_char(&yaml, '\n');
    if (item->type == CONF_SECRET) /* or a role would not miss the secrets of others */
        pr_buf_str(&yaml, "separate_users: false\n");
    struct result r = load(reader, pr_buf_cstr(&yaml));
    bool needed = (pr_conf_lost_rule(item->path)->needed_by & reader) != 0;
    if (!says(&r, "cannot read \"/nonexistent/value\": not found") || (r.rc == PR_OK) == needed)
        fail_msg("%s for %u: %s%s", item->path, reader, pr_buf_cstr(&yaml), pr_buf_cstr(&r.text));
    if (r.rc == PR_OK) {
        assert_string_equal(pr_config_lost(r.c)->setting, item->path);
        assert_true(r.e->n_faults > 0); /* for config check an error */
    }
    done(&r);
    pr_buf_fini(&yaml);
}

static void test_each_setting(void **state)
{
    (void)state;
    for (size_t i = 0; i < pr_conf_schema.n; i++)
        for (size_t k = 0; k < PR_ARRAY_LEN(readers); k++)
            if (pr_conf_schema.items[i].type != CONF_SECTION && pr_conf_schema.items[i].type != CONF_ENTRIES)
                try_item(&pr_conf_schema.items[i], readers[k]);
}

/* ---- secrets ---- */

static void test_secrets(void **state)
{
    static const struct {
        const char *token, *says;
    } rows[] = {
        {"\"file:/nonexistent/t\"", "cannot read \"/nonexistent/t\": not found, so nobody has access with this token"},
        {"\"${env:PR_TEST_UNSET}\"", "the environment variable PR_TEST_UNSET is not set, so nobody"},
        {"\"file:/dev/null\"", "so nobody has access with this token"},
        {"short", "the token can be guessed: it has fewer than 16 characters, so nobody has access with this token"},
        {"\"\"", "has no value"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf yaml = {0}, shown = {0};
        pr_buf_printf(&yaml, "admin: {tokens: [{name: a, token: %s}, {name: b, token: 0123456789abcdef}]}\n", rows[i].token);
        struct result r = load(PR_CONF_BY_SCHEDULER, pr_buf_cstr(&yaml));
        if (!says(&r, rows[i].says))
            fail_msg("%s: %s", pr_buf_cstr(&yaml), pr_buf_cstr(&r.text));
        if (r.rc == PR_OK) {
            /* The entry stays, so that access does not count as free of tokens. */
            assert_int_equal(r.c->admin.n_tokens, 2);
            assert_true(pr_config_lacks(r.c, &r.c->admin.tokens[0]));
            assert_false(pr_config_lacks(r.c, &r.c->admin.tokens[1]));
            pr_config_show(r.c, PR_CONF_SHOW_NON_DEFAULT, &shown);
            assert_non_null(strstr(pr_buf_cstr(&shown), "redacted"));
        }
        pr_buf_fini(&shown);
        pr_buf_fini(&yaml);
        done(&r);
    }
}

/* A file that a setting names by a value that is lost: the daemon goes on as if that file were missing. */
static void test_file_names(void **state)
{
    (void)state;
    struct result r = load(PR_CONF_BY_INGRESS, "ingress: {auth: {users: \"" LOST "\"}}\n");
    assert_int_equal(r.rc, PR_OK);
    assert_string_equal(r.c->ingress.auth.users, "/dev/null/" LOST);
    assert_int_not_equal(access(r.c->ingress.auth.users, F_OK), 0);
    done(&r);
}

static void test_lost_since(void **state)
{
    (void)state;
    const char *good = "admin: {tokens: [{name: a, token: 0123456789abcdef}]}\n";
    struct result was = load(PR_CONF_BY_INGRESS, good), now = load(PR_CONF_BY_INGRESS, "log: {level: \"" LOST "\"}\n");
    assert_null(pr_config_lost_since(was.c, was.c));
    assert_null(pr_config_lost_since(now.c, now.c));
    assert_null(pr_config_lost_since(was.c, now.c));
    assert_string_equal(pr_config_lost_since(now.c, was.c)->setting, "log.level");
    done(&was);
    done(&now);
}

/* A node whose key is lost stays a member of the list. */
static void test_key_of_a_node(void **state)
{
    (void)state;
    struct result r = load(PR_CONF_BY_DELIVERER, "cluster: {keys: /nonexistent/keys, node: a, nodes: ["
                                                 "{name: a, address: \"tcp://mail1.example:7101\", key: " KEY "}, "
                                                 "{name: b, address: \"tcp://mail2.example:7101\", key: \"" LOST "\"}]}\n");
    assert_int_equal(r.rc, PR_OK);
    assert_int_equal(r.c->cluster.n_nodes, 2);
    assert_null(r.c->cluster.nodes[1].key);
    assert_true(pr_config_lacks(r.c, &r.c->cluster.nodes[1]));
    done(&r);
}

/* ---- mistakes in the configuration itself ---- */

/* Its domain is still one with a key, so that no mail leaves without the signature. */
static void test_key_without_a_selector(void **state)
{
    (void)state;
    struct result r = load(PR_CONF_BY_DELIVERER | PR_CONF_AT_START, "dkim: {keys: [{domain: a.example, key_file: /dev/null}]}\n");
    assert_int_equal(r.rc, PR_OK);
    assert_int_equal(r.c->dkim.n_keys, 1);
    assert_string_equal(r.c->dkim.keys[0].domain, "a.example");
    assert_non_null(r.c->dkim.keys[0].selector);
    assert_int_not_equal(access(r.c->dkim.keys[0].key_file, F_OK), 0);
    done(&r);
}

static void test_mistakes(void **state)
{
    enum { I = PR_CONF_BY_INGRESS, D = PR_CONF_BY_DELIVERER, S = PR_CONF_BY_SCHEDULER, ALL = I | D | S };
    static const struct {
        const char *yaml;
        unsigned stops; /* these daemons */
        const char *says;
    } rows[] = {
        {"hostname: foo bar", 0, "so the machine's name is used"},
        {"hostname: [a.example]", 0, "so the machine's name is used"},
        {"log: {levl: debug}", 0, "unknown key \"levl\" in log, so the default applies"},
        {"ingress: {timeouts: {command: 5}}", 0, "so the default applies"},
        {"ingress: {listeners: [{name: a, address: \"mx.example:25\"}]}", 0, "so this listener is not opened"},
        {"ingress: {listeners: [{name: a, address: \"127.0.0.1:25\", tls: {mod: required}}]}", 0, "so this listener is not opened"},
        {"ingress: {listeners: [{name: a, address: \"127.0.0.1:25\", kind: submission}]}", 0, "so this listener is not opened"},
        {"ingress: {listeners: [{address: \"127.0.0.1:25\"}]}", I, "has no name"},
        {"ingress: {listeners: [a]}", I, "a group of keys"},
        {"ingress: {http: {address: \"localhost:8025\"}}", 0, "so nobody can send by HTTP"},
        {"ingress: {own_domains: [a..example]}", I, "so this program does without it"},
        {"ingress: {own_domains: [a.example]}\nrewrite: {virtual_domains: [a.example]}", I, "so this program does without it"},
        {"rewrite: {generic: [none]}", D, "so this program does without it"},
        {"admin: {tokens: [{name: a, rol: admin, token: 0123456789abcdef}]}", 0, "so nobody has access with this token"},
        {"admin: {tokens: {name: a}}", ALL, "tokens is a list"},
        {"sources: [{name: a}]", 0, "so the source is not used"},
        {"tables: [{name: a, type: hash}]", 0, "so look-ups in this table fail"},
        {"dkim: {keys: [{domain: a.example, selector: s}]}", 0, "has no key_file, so mail that this key signs waits"},
        {"dkim: {keys: [{domain: a.example, selector: s, key_file: }]}", 0, "key_file has no value, so nothing can be signed with this key"},
        {"dkim: {keys: [{domain: a.example, key_file: /nonexistent/k}]}", 0, "has no selector, so mail that this key signs waits"},
        {"dkim: {keys: [{domain: a.example, selector: a b, key_file: /nonexistent/k}]}", 0, "\"a b\" is not a selector, so mail that this key signs waits"},
        {"dkim: {keys: [{selector: s, key_file: /nonexistent/k}]}", I | D, "has no domain"},
        {"replies: [{name: a, match: \"(\", about: site, then: retry, sample: a}]", 0, "so this rule for replies is left out"},
        {"delivery: {tls_policies: [{destination: a.example, mode: requird}]}", D, "so this program does without it"},
        {"routes: [{domain: a..example, via: mx}]", D | S, "so this program does without it"},
        {"cluster: {keys: keys}", ALL, "is not an absolute path"},
        {"cluster: {nodes: [{name: a, address: \"tcp://192.0.2.1:7101\"}]}", ALL, "so it needs a key"},
        {"deliverey: {tls: required}", ALL, "unknown key"},
        {"data_dir: data", ALL, "is not an absolute path"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        bool said = false;
        for (unsigned reader = I; reader <= S; reader *= 2) {
            struct result start = load(reader | PR_CONF_AT_START, rows[i].yaml), later = load(reader, rows[i].yaml);
            if ((start.rc != PR_OK) != ((rows[i].stops & reader) != 0) || later.rc == PR_OK)
                fail_msg("%s for %u: %s", rows[i].yaml, reader, pr_buf_cstr(&start.text));
            assert_true(start.rc != PR_OK || (start.e->n_faults > 0 && pr_config_lost(start.c)->mistaken));
            said = said || says(&start, rows[i].says);
            done(&start);
            done(&later);
        }
        if (!said)
            fail_msg("%s: nobody says \"%s\"", rows[i].yaml, rows[i].says);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_setting), cmocka_unit_test(test_secrets),       cmocka_unit_test(test_file_names),
        cmocka_unit_test(test_lost_since),   cmocka_unit_test(test_key_of_a_node),
        cmocka_unit_test(test_mistakes),     cmocka_unit_test(test_key_without_a_selector),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
