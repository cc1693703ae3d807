/* Merges the answers of several nodes into one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "deploy/cli/client/fanout.h"

/* must come after the headers that it needs */
#include <cmocka.h>

static json_t *parse(const char *text)
{
    json_error_t error;
    json_t *o = json_loads(text, 0, &error);
    if (o == NULL)
        fail_msg("%s: %s", error.text, text);
    return o;
}

/* Merges the second answer into the first, and compares. */
static void expect(api_merge_fn merge, const char *first, const char *second, const char *wanted)
{
    json_t *into = parse(first), *more = parse(second), *want = parse(wanted);
    merge(into, more);
    if (!json_equal(into, want))
        fail_msg("got %s", json_dumps(into, JSON_SORT_KEYS));
    json_decref(into);
    json_decref(more);
    json_decref(want);
}

static void test_sum(void **state)
{
    (void)state;
    expect(cli_api_merge_sum, "{\"matched\":2,\"changed\":1,\"sample\":[\"a\"],\"action\":\"hold\"}",
           "{\"matched\":3,\"changed\":3,\"sample\":[\"b\",\"c\"],\"action\":\"hold\",\"more\":1}",
           "{\"matched\":5,\"changed\":4,\"sample\":[\"a\",\"b\",\"c\"],\"action\":\"hold\",\"more\":1}");
    expect(cli_api_merge_sum, "{\"queue\":{\"ready\":1}}", "{\"queue\":{\"ready\":2,\"held\":1}}", "{\"queue\":{\"ready\":3,\"held\":1}}");
}

static void test_shape(void **state)
{
    (void)state;
    expect(cli_api_merge_shape,
           "{\"destinations\":[{\"destination\":\"a\",\"total\":5,\"ages\":[{\"le_min\":5,\"count\":5}]},"
           "{\"destination\":\"b\",\"total\":1,\"ages\":[{\"le_min\":5,\"count\":1}]}],"
           "\"all\":{\"destination\":\"\",\"total\":6,\"ages\":[{\"le_min\":5,\"count\":6}]}}",
           "{\"destinations\":[{\"destination\":\"b\",\"total\":9,\"ages\":[{\"le_min\":5,\"count\":9}]},"
           "{\"destination\":\"c\",\"total\":7,\"ages\":[{\"le_min\":5,\"count\":7}]}],"
           "\"all\":{\"destination\":\"\",\"total\":16,\"ages\":[{\"le_min\":5,\"count\":16}]}}",
           "{\"destinations\":[{\"destination\":\"b\",\"total\":10,\"ages\":[{\"le_min\":5,\"count\":10}]},"
           "{\"destination\":\"c\",\"total\":7,\"ages\":[{\"le_min\":5,\"count\":7}]},"
           "{\"destination\":\"a\",\"total\":5,\"ages\":[{\"le_min\":5,\"count\":5}]}],"
           "\"all\":{\"destination\":\"\",\"total\":22,\"ages\":[{\"le_min\":5,\"count\":22}]}}");
}

/* One node keeps the limits of a destination, so its state counts; the numbers of all nodes are added up. */
static void test_destinations(void **state)
{
    (void)state;
    expect(cli_api_merge_destinations,
           "[{\"destination\":\"a\",\"ready\":1,\"scheduled\":2,\"inflight\":0,\"connections\":0,\"limit\":0,\"state\":\"normal\"}]",
           "[{\"destination\":\"a\",\"ready\":2,\"scheduled\":0,\"inflight\":4,\"connections\":3,\"limit\":20,"
           "\"state\":\"throttled\",\"last_error\":\"421\"},{\"destination\":\"b\",\"ready\":1}]",
           "[{\"destination\":\"a\",\"ready\":3,\"scheduled\":2,\"inflight\":4,\"connections\":3,\"limit\":20,"
           "\"state\":\"throttled\",\"last_error\":\"421\"},{\"destination\":\"b\",\"ready\":1}]");
    expect(cli_api_merge_destinations,
           "[{\"destination\":\"a\",\"ready\":1,\"scheduled\":0,\"inflight\":0,\"limit\":20,\"state\":\"suspended\"}]",
           "[{\"destination\":\"a\",\"ready\":1,\"scheduled\":0,\"inflight\":0,\"limit\":0,\"state\":\"normal\"}]",
           "[{\"destination\":\"a\",\"ready\":2,\"scheduled\":0,\"inflight\":0,\"limit\":20,\"state\":\"suspended\"}]");
    /* Attempts are added up, the earliest next attempt counts, and a node without failures does not hide the failure of another. */
    expect(cli_api_merge_destinations, "[{\"destination\":\"a\",\"limit\":0,\"next_due_ms\":7,\"last_error\":\"421\",\"outcomes\":\"tt\"}]",
           "[{\"destination\":\"a\",\"limit\":20,\"next_due_ms\":5,\"last_error\":\"\",\"outcomes\":\"d\"}]",
           "[{\"destination\":\"a\",\"limit\":20,\"next_due_ms\":5,\"last_error\":\"421\",\"outcomes\":\"ttd\"}]");
    /* The same reply from several nodes is listed once. */
    expect(cli_api_merge_destination, "{\"replies\":[{\"at_ms\":9,\"count\":2,\"outcome\":\"temp\",\"code\":452,\"text\":\"452 full\"},"
           "{\"at_ms\":5,\"count\":7,\"outcome\":\"delivered\",\"code\":250,\"text\":\"\"}]}",
           "{\"replies\":[{\"at_ms\":8,\"count\":1,\"outcome\":\"temp\",\"code\":421,\"text\":\"421 busy\"},"
           "{\"at_ms\":7,\"count\":3,\"outcome\":\"delivered\",\"code\":250,\"text\":\"\"}]}",
           "{\"replies\":[{\"at_ms\":9,\"count\":2,\"outcome\":\"temp\",\"code\":452,\"text\":\"452 full\"},"
           "{\"at_ms\":8,\"count\":1,\"outcome\":\"temp\",\"code\":421,\"text\":\"421 busy\"},"
           "{\"at_ms\":7,\"count\":10,\"outcome\":\"delivered\",\"code\":250,\"text\":\"\"}]}");
    /* The reason comes from the node with the limits, unless nothing waits there. */
    expect(cli_api_merge_destinations, "[{\"destination\":\"a\",\"held\":1,\"limit\":20,\"why\":\"Nothing waits.\"}]",
           "[{\"destination\":\"a\",\"held\":2,\"limit\":0,\"why\":\"Put off.\"}]",
           "[{\"destination\":\"a\",\"held\":3,\"limit\":20,\"why\":\"Put off.\"}]");
    expect(cli_api_merge_destinations, "[{\"destination\":\"a\",\"limit\":20,\"why\":\"All in use.\"}]",
           "[{\"destination\":\"a\",\"limit\":0,\"why\":\"Put off.\"}]",
           "[{\"destination\":\"a\",\"limit\":20,\"why\":\"All in use.\"}]");
}

static void test_status(void **state)
{
    (void)state;
    json_t *into = parse("{\"node\":\"n1\",\"ready\":true,\"queue\":{\"ready\":1,\"messages\":1}}");
    json_t *second = parse("{\"node\":\"n2\",\"ready\":true,\"queue\":{\"ready\":2,\"messages\":5}}");
    json_t *third = parse("{\"node\":\"n3\",\"ready\":false,\"queue\":{\"ready\":0,\"messages\":0}}");
    cli_api_merge_status(into, second);
    assert_true(cli_api_bool(into, "ready"));
    cli_api_merge_status(into, third);
    assert_false(cli_api_bool(into, "ready"));
    assert_int_equal(json_array_size(json_object_get(into, "nodes")), 3);
    assert_int_equal(cli_api_num(json_object_get(into, "queue"), "messages"), 6);
    /* The separate answers of the nodes are unchanged. */
    assert_int_equal(cli_api_num(json_object_get(json_array_get(json_object_get(into, "nodes"), 0), "queue"), "messages"), 1);
    assert_string_equal(cli_api_str(json_array_get(json_object_get(into, "nodes"), 2), "node"), "n3");
    json_decref(into);
    json_decref(second);
    json_decref(third);
}

static void test_end(void **state)
{
    (void)state;
    struct api all = {0}, some = {.missing = 1};
    assert_int_equal(cli_api_end(&all, CLI_OK), CLI_OK);
    assert_int_equal(cli_api_end(&some, CLI_OK), CLI_PARTIAL);
    assert_int_equal(cli_api_end(&some, CLI_REFUSED), CLI_REFUSED);
    /* If some nodes did not answer, "not found" does not prove that the message does not exist. */
    assert_int_equal(cli_api_end(&all, CLI_NOTHING), CLI_NOTHING);
    assert_int_equal(cli_api_end(&some, CLI_NOTHING), CLI_PARTIAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sum),          cmocka_unit_test(test_shape), cmocka_unit_test(test_destinations),
        cmocka_unit_test(test_status), cmocka_unit_test(test_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
