/* Writes JSON values as YAML and checks the text. The end-to-end tests check that other programs read it correctly. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/yaml.h"

static void test_forms(void **state)
{
    (void)state;
    static const struct {
        const char *json, *yaml;
    } rows[] = {
        {"{}", "{}\n"},
        {"[]", "[]\n"},
        {"{\"a\": 1, \"b\": null, \"c\": true, \"d\": 1.5, \"e\": -3}", "a: 1\nb: null\nc: true\nd: 1.5\ne: -3\n"},
        {"{\"a\": {\"b\": {\"c\": \"x\"}}, \"d\": []}", "a:\n  b:\n    c: x\nd: []\n"},
        {"[{\"a\": 1, \"b\": [2, {\"c\": 3}]}, {}]", "- a: 1\n  b:\n    - 2\n    - c: 3\n- {}\n"},
        {"[[1, 2], [[3]]]", "- - 1\n  - 2\n- - - 3\n"},
        /* Text that YAML would read as another type is quoted, also in keys. */
        {"[\"yes\", \"NULL\", \"1\", \"\", \"a b\", \"a:\", \"# no\", \"- x\", \"a\\nb\", \"a@b.example\"]",
         "- \"yes\"\n- \"NULL\"\n- \"1\"\n- \"\"\n- \"a b\"\n- \"a:\"\n- \"# no\"\n- \"- x\"\n- \"a\\u000ab\"\n- a@b.example\n"},
        {"{\"no\": 1, \"1\": 2, \"*\": 3}", "\"no\": 1\n\"1\": 2\n\"*\": 3\n"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf out = {0};
        json_t *v = json_loads(rows[i].json, 0, NULL);
        assert_non_null(v);
        cli_yaml(v, &out);
        assert_string_equal(pr_buf_cstr(&out), rows[i].yaml);
        json_decref(v);
        pr_buf_fini(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_forms)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
