#include "common/net/client/call.h"
#include "common/sys/clock.h"
#include "operator.h"
#include "system.h"

enum { TIMEOUT_MS = 60000, INSIST_S = 300, HANDOVER_MS = 200 };

static const char *with_quotes(const char *words)
{
    char *copy = pr_arena_cstr(&the_world()->texts, pr_slice_str(words));
    for (char *c = copy; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    return copy;
}

bool answer_has(const struct answer *a, const char *words) { return strstr(a->body, with_quotes(words)) != NULL; }

static bool lists(const json_t *o, const char *key) { return json_array_size(json_object_get(o, key)) > 0; }

struct answer api_ask(struct world *w, unsigned node, const char *request, const char *body)
{
    struct pr_slice path, method = pr_slice_cut(pr_slice_str(request), ' ', &path);
    const struct pr_http_call call = {.to.path = format(ROOT "/queue-%u.http", node + 1),
                                      .method = method,
                                      .target =
                                          pr_slice_str(format("%s%s", path.ptr[0] == '/' ? "" : "/api/v2/", path.ptr)),
                                      .body = pr_slice_str(with_quotes(body)),
                                      .deadline_ms = pr_clock_now().mono.ms + TIMEOUT_MS};
    struct http_answer got = {0};
    const char *why;
    trace("asks queue-%u: %s %.200s", node + 1, request, call.body.ptr);
    (void)!pr_http_call(&call, &got, &why);
    struct answer a = {.status = got.status, .body = pr_arena_cstr(&w->texts, pr_buf_slice(&got.body))};
    bool is_json = got.body.len > 0 && strcmp(got.type, "application/json") == 0;
    trace("answer to %s: %u (%s) %.*s", request, a.status, got.unconfirmed,
          (int)PR_MIN(strcspn(a.body, "\n"), (size_t)900), a.body);
    a.json = is_json ? pr_tree_parse(pr_buf_slice(&got.body)) : NULL;
    keep_reachable(a.json);
    pr_buf_fini(&got.body);
    if (a.status == 500 || (is_json && a.json == NULL))
        broken("%s: %u %s", request, a.status, a.body);
    a.confirmed = a.status / 100 == 2 && got.unconfirmed[0] == '\0' && !lists(a.json, "missing_shards") &&
                  !lists(a.json, "missing_nodes") && !json_is_true(json_object_get(a.json, "behind"));
    w->n.operations++;
    return a;
}

struct answer api_ask_any(struct world *w, const char *request, const char *body)
{
    return api_ask(w, (unsigned)between(w, 0, w->plan.nodes - 1), request, body);
}

json_t *api_confirmed(struct world *w, const char *request, const char *body)
{
    const uint64_t leaders = w->n.leaders;
    struct answer a = api_ask_any(w, request, body);
    if (!a.confirmed) {
        pass_ms(HANDOVER_MS);
        if (w->n.leaders != leaders)
            a = api_ask_any(w, request, body);
    }
    if (!a.confirmed)
        broken("%s is not confirmed: %u %s", request, a.status, a.body);
    return a.json;
}

struct answer api_insist(struct world *w, const char *request, const char *body)
{
    for (uint64_t limit_us = w->us + (uint64_t)INSIST_S * SECOND_US;; pass_ms(1000)) {
        struct answer a = api_ask_any(w, request, body);
        if (a.confirmed)
            return a;
        if (w->us > limit_us)
            broken("%s is never confirmed: %u %s", request, a.status, a.body);
    }
}
