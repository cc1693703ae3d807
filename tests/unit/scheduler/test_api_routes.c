/* The API's own description lists every path with the permission that it needs, and no other path. */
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
#include "scheduler/api/page.h"

/* "/a/ * /b" is "/a/{id}/b" there. */
static bool same_path(const char *route, const char *path)
{
    for (; *route != '\0' && *path != '\0'; route++, path++) {
        if (strcmp(route, "**") == 0)
            return *path == '{' && path[strlen(path) - 1] == '}';
        if (*route == '*' && *path == '{')
            while (*path != '}')
                path++;
        else if (*route != *path)
            return false;
    }
    return *route == *path;
}

static json_t *find(json_t *paths, const struct pr_http_route *r)
{
    const char *path;
    json_t *item;
    char method[8] = "";
    for (size_t i = 0; r->method[i] != '\0'; i++)
        method[i] = pr_lower(r->method[i]);
    json_object_foreach(paths, path, item)
        if (same_path(r->path, path))
            return json_object_get(item, method);
    return NULL;
}

static void test_document(void **state)
{
    static const char *const roles[] = {NULL, "viewer", "operator", "admin"};
    (void)state;
    json_error_t error;
    json_t *doc = json_loadb((const char *)sched_page_openapi_json.bytes, sched_page_openapi_json.len,
                             JSON_REJECT_DUPLICATES, &error);
    json_t *paths = json_object_get(doc, "paths"), *item;
    const char *path;
    size_t operations = 0;
    assert_non_null(doc);
    for (size_t i = 0; i < sched_node_n_routes; i++) {
        json_t *op = find(paths, &sched_node_routes[i]);
        if (op == NULL)
            fail_msg("%s %s is not in the document", sched_node_routes[i].method, sched_node_routes[i].path);
        const char *role = json_string_value(json_object_get(op, "x-role")), *want = roles[sched_api_rights[i].role];
        if ((role == NULL) != (want == NULL) || (role != NULL && strcmp(role, want) != 0))
            fail_msg("%s %s has another role in the document", sched_node_routes[i].method, sched_node_routes[i].path);
        assert_int_equal(json_is_true(json_object_get(op, "x-content")), sched_api_rights[i].content);
        if (json_is_true(json_object_get(op, "x-tenant")) != (sched_api_rights[i].tenants == API_OWN_TENANT))
            fail_msg("%s %s has another x-tenant in the document", sched_node_routes[i].method, sched_node_routes[i].path);
    }
    json_object_foreach(paths, path, item)
        operations += json_object_size(item);
    assert_int_equal(operations, sched_node_n_routes);
    json_decref(doc);
}

/* While the log is being replayed, no request may be told that the queue is empty. */
static void test_not_yet(void **state)
{
    static const struct {
        const char *method, *path;
    } asked[] = {{"GET", "/api/v1/messages"}, {"GET", "/api/v1/shape"}, {"GET", "/api/v1/destinations"}, {"POST", "/api/v1/actions"}};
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
