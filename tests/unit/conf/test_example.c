/* The example file and the schema next to it match the program. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <glob.h>
#include <stdio.h>

#include "common/conf/load.h"
#include "common/conf/schema/schema.h"

#define EXAMPLES TEST_SOURCE_DIR "/../deploy/examples/"

static void read_file(const char *path, struct pr_buf *out)
{
    FILE *f = fopen(path, "rb");
    assert_non_null(f);
    for (size_t n; (n = fread(pr_buf_reserve(out, 4096), 1, 4096, f)) > 0;)
        out->len += n;
    (void)fclose(f);
}

static struct pr_config *load_clean(struct pr_slice text)
{
    struct pr_config *c = NULL;
    struct pr_conf_errors *e = NULL;
    int rc = pr_config_parse(text, "example", &c, &e);
    struct pr_buf b = {0};
    pr_conf_errors_render(e, &b);
    if (rc != PR_OK || e->n > 0)
        print_error("%s", pr_buf_cstr(&b));
    assert_int_equal(rc, PR_OK);
    assert_int_equal(e->n, 0);
    pr_buf_fini(&b);
    pr_conf_errors_free(e);
    return c;
}

static void test_example_is_clean(void **state)
{
    (void)state;
    struct pr_buf text = {0};
    read_file(EXAMPLES "single.yaml", &text);
    assert_true(pr_slice_starts(pr_buf_slice(&text), PR_SLICE_LIT("# yaml-language-server: $schema=")));
    struct pr_config *c = load_clean(pr_buf_slice(&text));
    assert_string_equal(c->hostname, "mail.example.com");
    pr_config_unref(c);
    pr_buf_clear(&text);
    read_file(EXAMPLES "cluster.yaml", &text);
    c = load_clean(pr_buf_slice(&text));
    assert_int_equal(c->cluster.n_nodes, 3);
    assert_string_equal(c->cluster.nodes[2].peer_address, "tcp://10.0.0.3:7103");
    pr_config_unref(c);
    pr_buf_clear(&text);
    read_file(EXAMPLES "aliases.yaml", &text);
    c = load_clean(pr_buf_slice(&text));
    assert_int_equal(c->n_tables, 5);
    pr_config_unref(c);
    pr_buf_clear(&text);
    read_file(EXAMPLES "rates.yaml", &text);
    c = load_clean(pr_buf_slice(&text));
    assert_int_equal(c->ingress.rates_of, 15);
    pr_config_unref(c);
    pr_buf_clear(&text);
    read_file(EXAMPLES "tenants.yaml", &text);
    c = load_clean(pr_buf_slice(&text));
    assert_int_equal(c->ingress.listeners[1].marks.n_may_set, 1);
    pr_config_unref(c);
    pr_buf_fini(&text);
}

/* "# key: value", "#   - item", "# - key: value": what a reader would uncomment. */
static bool is_setting(struct pr_slice s)
{
    while (s.len > 0 && s.ptr[0] == ' ')
        s = pr_slice_from(s, 1);
    if (pr_slice_starts(s, PR_SLICE_LIT("- ")))
        return true;
    size_t n = 0;
    while (n < s.len && ((s.ptr[n] >= 'a' && s.ptr[n] <= 'z') || s.ptr[n] == '_'))
        n++;
    return n > 0 && n < s.len && s.ptr[n] == ':' && (n + 1 == s.len || s.ptr[n + 1] == ' ');
}

static void uncomment(struct pr_slice text, struct pr_buf *out)
{
    for (unsigned line_nr = 0; text.len > 0; line_nr++) {
        struct pr_slice line = pr_slice_cut(text, '\n', &text), rest = line;
        size_t blanks = 0;
        while (blanks < line.len && line.ptr[blanks] == ' ')
            blanks++;
        rest = pr_slice_from(line, blanks);
        if (line_nr > 0 && pr_slice_starts(rest, PR_SLICE_LIT("# ")) && is_setting(pr_slice_from(rest, 2))) {
            pr_buf_add(out, pr_slice_head(line, blanks));
            pr_buf_add(out, pr_slice_from(rest, 2));
        } else {
            pr_buf_add(out, line);
        }
        pr_buf_char(out, '\n');
    }
}

/* The files that it names do not exist on this machine; there must be no other error. */
static void test_submission_example(void **state)
{
    (void)state;
    struct pr_buf text = {0};
    struct pr_config *c = NULL;
    struct pr_conf_errors *e = NULL;
    read_file(EXAMPLES "submission.yaml", &text);
    int rc = pr_config_parse(pr_buf_slice(&text), "submission.yaml", &c, &e);
    for (size_t i = 0; i < e->n; i++)
        if (strstr(e->items[i].message, "cannot be read") == NULL)
            fail_msg("line %u: %s", e->items[i].line, e->items[i].message);
    assert_int_equal(rc, PR_OK);
    pr_conf_errors_free(e);
    const struct pr_conf_listener *l = c->ingress.listeners;
    struct in6_addr machine = {.s6_addr = {[10] = 0xff, [11] = 0xff, 10, 1, 2, 3}};
    assert_int_equal(pr_conf_listener_tls(c, &l[0]), PR_LISTENER_TLS_REQUIRED);
    assert_int_equal(pr_conf_listener_auth(&l[0]), PR_LISTENER_AUTH_REQUIRED);
    assert_int_equal(pr_conf_listener_tls(c, &l[1]), PR_LISTENER_TLS_IMPLICIT);
    assert_int_equal(pr_conf_listener_tls(c, &l[3]), PR_LISTENER_TLS_NONE);
    assert_int_equal(pr_conf_listener_auth(&l[3]), PR_LISTENER_AUTH_OFF);
    assert_true(pr_conf_listener_trusts(c, &l[3], &machine));
    assert_false(pr_conf_listener_trusts(c, &l[0], &machine));
    struct pr_conf_certificate cert;
    assert_true(pr_conf_listener_certificate(c, &l[0], 1, &cert));
    assert_string_equal(cert.name, "shop");
    assert_true(pr_conf_listener_certificate(c, &l[2], 0, &cert));
    assert_false(pr_conf_listener_certificate(c, &l[2], 1, &cert));
    assert_string_equal(pr_config_login(c, PR_SLICE_LIT("shop"))->marks.tenant, "shop");
    assert_null(pr_config_login(c, PR_SLICE_LIT("bob")));
    pr_config_unref(c);
    pr_buf_fini(&text);
}

static void test_sending_examples(void **state)
{
    static const char *const files[] = {EXAMPLES "smarthost.yaml", EXAMPLES "sources.yaml"};
    (void)state;
    for (size_t f = 0; f < 2; f++) {
        struct pr_buf text = {0};
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        read_file(files[f], &text);
        assert_int_equal(pr_config_parse(pr_buf_slice(&text), files[f], &c, &e), PR_OK);
        for (size_t i = 0; i < e->n; i++)
            if (strstr(e->items[i].message, "cannot be read") == NULL)
                fail_msg("%s line %u: %s", files[f], e->items[i].line, e->items[i].message);
        pr_conf_errors_free(e);
        pr_config_unref(c);
        pr_buf_fini(&text);
    }
}

static void test_restrictions_example(void **state)
{
    (void)state;
    struct pr_buf text = {0};
    read_file(EXAMPLES "restrictions.yaml", &text);
    struct pr_config *c = load_clean(pr_buf_slice(&text));
    assert_true(pr_conf_warns_only(c, PR_ACCESS_HELO) && !pr_conf_warns_only(c, PR_ACCESS_RCPT));
    assert_false(pr_conf_rules_check_relay(c, &c->ingress.listeners[0]));
    pr_config_unref(c);
    pr_buf_fini(&text);
}

/* Settings that have no default to show, and entries that are added. */
static bool is_sample(const char *path)
{
    static const char *const samples[] = {"ingress.listeners[smtp].tls.", "ingress.banner", "delivery.ehlo",
                                          "delivery.tls_ca_file", "delivery.dns.servers", "admin.inbox", "dkim.keys[", "routes[", "limits[",
                                          "dkim.rotation.program", "dkim.rotation.preamble", "sendmail.mailq_users",
                                          "statistics.time_zone", "admin.notify_url"};
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++)
        if (pr_slice_starts(pr_slice_str(path), pr_slice_str(samples[i])))
            return true;
    return false;
}

static void test_comments_show_the_defaults(void **state)
{
    (void)state;
    struct pr_buf text = {0}, full = {0};
    read_file(EXAMPLES "single.yaml", &text);
    uncomment(pr_buf_slice(&text), &full);
    struct pr_config *as_is = load_clean(pr_buf_slice(&text)), *all = NULL;
    struct pr_conf_errors *e = NULL;
    int rc = pr_config_parse(pr_buf_slice(&full), "uncommented", &all, &e);
    for (size_t i = 0; i < e->n; i++) {
        /* The certificates and programs of the example are not on this machine. */
        if (strstr(e->items[i].message, "cannot be read") == NULL && strstr(e->items[i].message, "cannot be run") == NULL)
            fail_msg("line %u: %s", e->items[i].line, e->items[i].message);
    }
    assert_int_equal(rc, PR_OK);
    struct pr_conf_diff *d = pr_config_diff(as_is, all);
    for (size_t i = 0; i < d->n; i++)
        if (!is_sample(d->items[i].path))
            fail_msg("%s: the default is %s, the example says %s", d->items[i].path, d->items[i].old_value,
                     d->items[i].new_value);
    pr_conf_diff_free(d);
    pr_conf_errors_free(e);
    pr_config_unref(as_is);
    pr_config_unref(all);
    pr_buf_fini(&text);
    pr_buf_fini(&full);
}

static void test_schema_file_is_current(void **state)
{
    (void)state;
    struct pr_buf file = {0}, made = {0};
    read_file(EXAMPLES "postrider.schema.json", &file);
    pr_conf_json_schema(&made);
    if (!pr_slice_eq(pr_buf_slice(&file), pr_buf_slice(&made)))
        fail_msg("run: postrider config schema > deploy/examples/postrider.schema.json");
    pr_buf_fini(&file);
    pr_buf_fini(&made);
}

/* Every key of the schema stands in one of the examples. */
enum { DEPTH_MAX = 16 };

/* The keys that enclose a place in an example. Inside braces, the column counts on from that of the line's key. */
struct nesting {
    struct pr_slice keys[DEPTH_MAX];
    size_t columns[DEPTH_MAX], depth;
};

static void enter_key(struct nesting *n, size_t column, struct pr_slice key, struct pr_buf *paths)
{
    while (n->depth > 0 && n->columns[n->depth - 1] >= column)
        n->depth--;
    assert_true(n->depth < DEPTH_MAX);
    n->keys[n->depth] = key;
    n->columns[n->depth++] = column;
    for (size_t i = 0; i < n->depth; i++)
        pr_buf_printf(paths, "%.*s%c", PR_SLICE_ARG(n->keys[i]), i + 1 < n->depth ? '.' : '\n');
}

/* Appends a line with the whole path of each key. The text is not parsed, because comments show alternatives. */
static void add_paths(struct pr_slice text, struct pr_buf *paths)
{
    struct nesting n = {0};
    while (text.len > 0) {
        struct pr_slice line = pr_slice_cut(text, '\n', &text);
        size_t at = 0, column = 0, braces = 0;
        for (; at < line.len && strchr(" #-", line.ptr[at]) != NULL; at++)
            column += line.ptr[at] != '#' && (at == 0 || line.ptr[at - 1] != '#');
        column -= column > 0 && at < line.len && line.ptr[at] == '{'; /* an entry of a list, written in braces */
        for (size_t first = at, word = at; at < line.len; at++) {
            char c = line.ptr[at];
            if (c == ':' && at > word && (word == first || braces > 0) && (at + 1 == line.len || line.ptr[at + 1] == ' '))
                enter_key(&n, column + braces, pr_slice(line.ptr + word, at - word), paths);
            braces += (size_t)(c == '{') - (size_t)(c == '}' && braces > 0);
            word = (c >= 'a' && c <= 'z') || pr_is_digit(c) || c == '_' ? word : at + 1;
        }
    }
}

static bool is_shown(const struct conf_item *item, struct pr_slice paths)
{
    struct pr_buf line = {0};
    pr_buf_char(&line, '\n');
    for (const char *c = item->path; *c != '\0'; c++)
        if (*c != '[' && *c != ']')
            pr_buf_char(&line, *c);
    pr_buf_char(&line, '\n');
    bool shown = pr_slice_find_slice(paths, pr_buf_slice(&line)) != SIZE_MAX;
    pr_buf_fini(&line);
    return shown;
}

/* Settings with the same key and help, such as those of a rule in each restriction list, need one example. */
static bool has_example(const struct conf_item *item, struct pr_slice paths)
{
    for (const struct conf_item *o = pr_conf_schema.items; o < pr_conf_schema.items + pr_conf_schema.n; o++)
        if (strcmp(o->help, item->help) == 0 && strcmp(pr_conf_item_key(o), pr_conf_item_key(item)) == 0 && is_shown(o, paths))
            return true;
    return false;
}

static void test_example_is_complete(void **state)
{
    (void)state;
    struct pr_buf paths = {0}, missing = {0};
    glob_t files;
    assert_int_equal(glob(EXAMPLES "*.yaml", 0, NULL, &files), 0);
    pr_buf_char(&paths, '\n');
    for (size_t i = 0; i < files.gl_pathc; i++) {
        struct pr_buf text = {0};
        read_file(files.gl_pathv[i], &text);
        add_paths(pr_buf_slice(&text), &paths);
        pr_buf_fini(&text);
    }
    globfree(&files);
    for (size_t i = 0; i < pr_conf_schema.n; i++)
        if (!has_example(&pr_conf_schema.items[i], pr_buf_slice(&paths)))
            pr_buf_printf(&missing, " %s", pr_conf_schema.items[i].path);
    if (missing.len > 0)
        fail_msg("no file of deploy/examples shows%s", pr_buf_cstr(&missing));
    pr_buf_fini(&paths);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_example_is_clean),
        cmocka_unit_test(test_submission_example),
        cmocka_unit_test(test_sending_examples),
        cmocka_unit_test(test_restrictions_example),
        cmocka_unit_test(test_comments_show_the_defaults),
        cmocka_unit_test(test_example_is_complete),
        cmocka_unit_test(test_schema_file_is_current),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
