/* Text tables: what is read, parsed and shared, and the search that needs no index. */
#include "tests/unit/table/fixture.h"

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/conf/parse/lost.h"
#include "common/conf/receiving/domain_class.h"
#include "common/conf/receiving/virtual.h"
#include "common/table/ask.h"

#define TABLE "  - {name: t, type: text, file: %s/t}\n"

static const char *const keys[] = {"ann",
                                   "Ann",
                                   "anna",
                                   "ann@shop.example",
                                   "ann@shop.example.",
                                   "ann@b\303\274cher.example",
                                   "ann@xn--bcher-kva.example",
                                   "a b",
                                   "\"a b\"",
                                   "\"a b\"@shop.example",
                                   "a\"b c\"",
                                   "::1"};

static void random_text(struct pr_rng *rng, struct pr_buf *out)
{
    static const char *const before[] = {"", "", "", "", "", " ", "\t", "#", "\f", "\"", "\302\240", "\342\200\213"};
    static const char *const between[] = {" ", " ", "\t", ": ", ":", " : ", "\n ", "\" ", "\n#\n\t", "\001", "\377"};
    static const char *const ends[] = {"\n", "\n", "\r\n", "\r", "\n\n", "\n more\n"};
    pr_buf_clear(out);
    for (unsigned line = 0; line < 12; line++) {
        pr_buf_str(out, before[pr_rng_below(rng, PR_ARRAY_LEN(before))]);
        pr_buf_str(out, keys[pr_rng_below(rng, PR_ARRAY_LEN(keys))]);
        pr_buf_printf(out, "%sv%u", between[pr_rng_below(rng, PR_ARRAY_LEN(between))], line);
        pr_buf_str(out, ends[pr_rng_below(rng, PR_ARRAY_LEN(ends))]);
    }
}

static void test_a_scan_answers_like_the_index(void **state)
{
    (void)state;
    struct world w;
    struct pr_rng rng;
    struct pr_buf text = {0}, indexed = {0}, scanned = {0};
    unsigned found = 0;
    pr_rng_init(&rng, 101);
    world_dir(&w);
    world_write(&w, "t", "");
    world_start(&w, TABLE);
    for (unsigned round = 0; round < 300; round++) {
        random_text(&rng, &text);
        world_write(&w, "t", pr_buf_cstr(&text));
        struct pr_table_reader *r = pr_table_reader_new(w.config);
        for (size_t i = 0; i < PR_ARRAY_LEN(keys); i++) {
            enum pr_table_status status = pr_table_ask(r, PR_SLICE_LIT("t"), pr_slice_str(keys[i]), &indexed);
            if (pr_table_scan(&w.config->tables[0], pr_slice_str(keys[i]), &scanned) != status ||
                !pr_slice_eq(pr_buf_slice(&scanned), pr_buf_slice(&indexed)))
                fail_msg("round %u, key %s:\n%s", round, keys[i], pr_buf_cstr(&text));
            found += status == PR_TABLE_FOUND;
        }
        pr_table_reader_free(r);
    }
    assert_in_range(found, 500, 3000);
    pr_buf_fini(&text);
    pr_buf_fini(&indexed);
    pr_buf_fini(&scanned);
    world_end(&w);
}

static void on_value(void *data, enum pr_table_status status, struct pr_slice value)
{
    assert_int_equal(status, PR_TABLE_FOUND);
    *(struct pr_slice *)data = value;
}

static void on_entry(void *data, unsigned line, struct pr_slice key, struct pr_slice value)
{
    (void)line;
    (void)key;
    *(const char **)data = value.ptr;
}

static void test_the_same_text_is_parsed_once(void **state)
{
    (void)state;
    struct world w;
    struct pr_table_notes notes = {0};
    struct pr_slice first = {0};
    const char *second = NULL;
    world_dir(&w);
    world_write(&w, "t", "ann one\nann two\n");
    world_start(&w, TABLE);
    assert_int_equal(pr_table_find(w.tables, PR_SLICE_LIT("t"), PR_SLICE_LIT("ann"), on_value, &first), 0);
    pr_table_each(&w.config->tables[0], on_entry, (void *)&second);
    assert_ptr_equal(second, first.ptr);
    assert_int_equal(pr_table_check(&w.config->tables[0], &notes), 0);
    assert_int_equal(notes.warnings, 1);
    assert_non_null(strstr(pr_buf_cstr(&notes.text), "t:2: warning: ann is already defined in line 1"));

    world_write(&w, "t", "ann six\nann two\n");
    pr_table_each(&w.config->tables[0], on_entry, (void *)&second);
    assert_ptr_not_equal(second, first.ptr);
    assert_true(pr_slice_eq_str(first, "one"));
    pr_table_notes_fini(&notes);
    world_end(&w);
}

static void test_a_command_reads_aliases_only_if_it_asks(void **state)
{
    (void)state;
    struct world w;
    struct pr_buf text = {0}, path = {0};
    struct pr_config *c = NULL;
    world_dir(&w);
    world_write(&w, "t", "shop.example anything\n");
    world_start(&w, TABLE);
    pr_buf_printf(&text,
                  "hostname: mx.example.com\ntables:\n" TABLE "rewrite: {virtual_aliases: [t]}\n"
                  "forwarding: {srs: {domain: shop.example, secret: an invented secret}}\n",
                  w.dir);
    world_write(&w, "c.yaml", pr_buf_cstr(&text));
    pr_buf_printf(&path, "%s/c.yaml", w.dir);
    assert_int_equal(pr_config_load_by(PR_CONF_BY_COMMAND, pr_buf_cstr(&path), &c, NULL), 0);
    assert_int_equal(c->rewrite.n_virtual_domains, 0);
    pr_virtual_complete(c);
    assert_int_equal(c->rewrite.n_virtual_domains, 1);
    assert_int_equal(pr_conf_domain_class(c, NULL, PR_SLICE_LIT("Shop.example.")), PR_DOMAIN_ALIAS);
    assert_int_equal(pr_conf_domain_class(c, NULL, PR_SLICE_LIT("a.shop.example")), PR_DOMAIN_FOREIGN);
    pr_config_unref(c);
    pr_buf_fini(&text);
    pr_buf_fini(&path);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_scan_answers_like_the_index),
                                       cmocka_unit_test(test_the_same_text_is_parsed_once),
                                       cmocka_unit_test(test_a_command_reads_aliases_only_if_it_asks)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
