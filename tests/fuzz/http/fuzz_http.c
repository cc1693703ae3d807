/* Any bytes as a connection to our HTTP server, with the real libmicrohttpd. A handler gets only what its route and the
 * limits allow, nobody passes the guard without the token, and no client can add a header field to a response. */
#include "client.h"
#include "common/http/exposition.h"
#include "common/http/probes.h"
#include "common/http/route.h"

enum { BODY_MAX = 64, MEMORY_MAX = 48 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static _Atomic size_t memory_bytes;
static _Atomic unsigned guarded_calls;

static bool has_token(void *data, const struct pr_http_request *req)
{
    return pr_slice_eq_str(pr_slice_str(pr_http_header(req, "Authorization")), "Bearer secret");
}

static void on_param(void *data, const char *name, const char *value)
{
    const char *first = pr_http_query(data, name);
    pr_assert(first != NULL);
}

/* Both decoders must agree, because routes use one and queries the other. */
static void check_decoding(const struct pr_http_request *req)
{
    struct pr_buf copy = {0};
    pr_buf_add(&copy, pr_slice_head(pr_http_target(req), pr_slice_find(pr_http_target(req), '?')));
    (void)pr_buf_cstr(&copy);
    copy.len = pr_http_unescape_in_place(copy.ptr);
    pr_assert(pr_slice_eq(pr_buf_slice(&copy), pr_http_path(req)));
    pr_assert(pr_slice_find(pr_http_path(req), '\0') == SIZE_MAX);
    pr_buf_fini(&copy);
}

static void on_item(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    char client[PR_HTTP_CLIENT_LEN];
    uint64_t after;
    guarded_calls++;
    check_decoding(req);
    pr_assert(pr_slice_starts(pr_http_path(req), PR_SLICE_LIT("/api/")) && pr_http_tail(req).len > 0);
    pr_assert(pr_http_body(req).len <= MEMORY_MAX);
    pr_http_client(req, client);
    pr_assert(client[0] == '\0');
    pr_http_params(req, on_param, (void *)(uintptr_t)req);
    pr_http_add_items(req, "X-Items", pr_slice_str(pr_http_query(req, "items")));
    if (pr_http_reads_on(req, &after, out))
        pr_http_error(out, 404, "not_found", "there is no %.*s", PR_SLICE_ARG(pr_http_tail(req)));
}

static void on_probe(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    static const struct pr_http_check checks[] = {{"alive", NULL, "1 of 1"}, {"ready", "not_ready", NULL}};
    pr_assert(pr_slice_eq_str(pr_http_path(req), "/readyz"));
    (void)pr_http_metrics_format(req);
    pr_http_probe(req, checks, PR_ARRAY_LEN(checks), out);
}

static bool guard(void *data, const struct pr_http_request *req, const struct pr_http_route *route,
                  struct pr_http_response *out)
{
    if (route->handler == on_probe || has_token(data, req))
        return true;
    pr_http_error(out, 401, "unauthorized", "a token is needed");
    return false;
}

static bool take_memory(void *data, size_t bytes)
{
    bool fits = memory_bytes + bytes <= MEMORY_MAX;
    memory_bytes += fits ? bytes : 0;
    return fits;
}

static void give_memory(void *data, size_t bytes)
{
    pr_assert(bytes <= memory_bytes);
    memory_bytes -= bytes;
}

static void identify(void *data, const struct pr_http_request *req, struct pr_http_caller *ret)
{
    pr_buf_str(&ret->tenant, pr_http_header(req, "X-Tenant") != NULL ? "acme" : "");
}

static void listen_at(const char *path)
{
    static const struct pr_http_route routes[] = {{"GET", "/readyz", on_probe},
                                                  {"GET", "/api/items/*", on_item},
                                                  {"POST", "/api/items/*/hold", on_item},
                                                  {"PUT", "/api/files/**", on_item}};
    static struct pr_http_budget budget = {.us_per_ms = 1000, .unlimited = true};
    static struct pr_http *server;
    const struct pr_http_options o = {.name = "fuzz",
                                      .unix_path = path,
                                      .workers = 1,
                                      .body_max = BODY_MAX,
                                      .admit = has_token,
                                      .identify = identify,
                                      .tenant_connections = 100,
                                      .tenant_budget = &budget,
                                      .take_memory = take_memory,
                                      .give_memory = give_memory,
                                      .guard = guard};
    int rc = pr_http_start(&o, routes, PR_ARRAY_LEN(routes), NULL, &server, &(char *){NULL});
    pr_assert(rc == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_buf said = {0};
    if (server_address.sun_path[0] == '\0')
        start_server(listen_at);
    guarded_calls = 0;
    exchange(pr_slice(data, size), &said);
    pr_assert(said.len == 0 || pr_slice_starts(pr_buf_slice(&said), PR_SLICE_LIT("HTTP/1.")));
    pr_assert(guarded_calls == 0 || pr_slice_find_slice(pr_slice(data, size), PR_SLICE_LIT("secret")) != SIZE_MAX);
    pr_assert(!has(&said, "\r\nSet-Cookie:"));
    pr_buf_fini(&said);
    return 0;
}
