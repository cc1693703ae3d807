/* The table of operations is consistent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <jansson.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/net/client/call.h"
#include "scheduler/api/api.h"
#include "scheduler/api/routes/routes.h"

static void check_references(const json_t *components, json_t *value)
{
    const char *key;
    json_t *part;
    size_t i;
    struct pr_slice ref = pr_slice_str(pr_tree_text(value, "$ref"));
    struct pr_slice name, kind = pr_slice_cut(pr_slice_from(ref, PR_MIN(ref.len, strlen("#/components/"))), '/', &name);
    if (kind.len > 0 && json_object_getn(json_object_getn(components, kind.ptr, kind.len), name.ptr, name.len) == NULL)
        fail_msg("%s is not in schemas.json", pr_tree_text(value, "$ref"));
    json_object_foreach(value, key, part) check_references(components, part);
    json_array_foreach(value, i, part) check_references(components, part);
}

static void test_document(void **state)
{
    (void)state;
    struct pr_buf text = {0};
    sched_openapi_write(&text);
    json_t *doc = pr_tree_parse(pr_buf_slice(&text)), *components = json_object_get(doc, "components"), *ids = json_object();
    assert_non_null(doc);
    check_references(components, doc);
    for (size_t i = 0; i < sched_node_n_routes; i++) {
        const struct api_operation *op = sched_operation_of(&sched_node_routes[i]);
        assert_int_equal(op->merge != NULL, op->scope >= API_NODES);
        assert_true(op->takes == NULL || json_object_get(json_object_get(components, "schemas"), op->takes) != NULL);
        if (op->id == NULL || pr_slice_starts(pr_slice_str(op->path), PR_SLICE_LIT(API_V1)))
            continue;
        assert_null(json_object_get(ids, op->id));
        pr_tree_put(ids, op->id, json_true());
    }
    json_decref(ids);
    json_decref(doc);
    pr_buf_fini(&text);
}

/* While the log is being replayed, no request may be told that the queue is empty. */
static void test_not_yet(void **state)
{
    static const struct {
        const char *method, *path;
    } asked[] = {{"GET", "/api/v1/messages"}, {"GET", "/api/v1/shape"}, {"GET", "/api/v1/destinations"}, {"POST", "/api/v1/actions"},
                 {"GET", "/api/v2/messages"}, {"POST", "/api/v2/actions"}};
    struct node *n = pr_new(struct node);
    char path[64], *error = NULL;
    (void)state;
    (void)pthread_mutex_init(&n->lock, NULL);
    n->node_id = pr_strdup("queue-1");
    assert_int_equal(pr_config_parse(PR_SLICE_LIT("hostname: mx.example.com\n"), "t.yaml", &n->config, NULL), 0);
    (void)snprintf(path, sizeof path, "/tmp/test_api_routes.%d", (int)getpid());
    const struct pr_http_options o = {.unix_path = path, .guard = sched_api_guard};
    struct pr_http *http;
    if (pr_http_start(&o, sched_node_routes, sched_node_n_routes, n, &http, &error) != 0)
        fail_msg("%s", error);
    for (size_t i = 0; i < PR_ARRAY_LEN(asked); i++) {
        const struct pr_http_call call = {
            .to.path = path, .method = pr_slice_str(asked[i].method), .target = pr_slice_str(asked[i].path), .deadline_ms = UINT64_MAX};
        struct http_answer a;
        const char *why;
        assert_int_equal(pr_http_call(&call, &a, &why), 0);
        assert_int_equal(a.status, 503);
        assert_non_null(strstr(pr_buf_cstr(&a.body), "\"starting\""));
        pr_buf_fini(&a.body);
    }
    pr_http_stop(http);
    pr_config_unref(n->config);
    pr_free(n->node_id);
    pr_free(n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_document), cmocka_unit_test(test_not_yet)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
