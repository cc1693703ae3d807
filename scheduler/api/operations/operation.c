#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/scan.h"
#include "common/http/route.h"
#include "common/wire/cluster.h"
#include "scheduler/api/operations/survey.h"

/* clang-format off */
#define PLAIN(id, path, ...) ROW(id, "GET", path, __VA_ARGS__)
#define OP(id, method, path, ...) ROW(id, method, API_V1 path, __VA_ARGS__) ROW(id, method, API_V2 path, __VA_ARGS__)
#define ROW(name, verb, pattern, handler, least_role, its_scope, ...) \
    {.id = name, .method = verb, .path = pattern, .role = API_##least_role, .scope = API_##its_scope, \
     .summary = __VA_ARGS__},
const struct api_operation sched_operations[] = {
#include "scheduler/api/operations/table.inc"
};
/* clang-format on */

const struct api_operation *sched_operation_find(struct pr_slice method, struct pr_slice target)
{
    struct pr_slice rest, path = pr_slice_cut(target, '?', &rest);
    for (const struct api_operation *op = sched_operations; op < sched_operations + PR_ARRAY_LEN(sched_operations);
         op++)
        if (pr_http_route_find(&(struct pr_http_route){.method = op->method, .path = op->path}, 1, path, method,
                               &rest) != NULL)
            return op;
    return NULL;
}

void sched_operation_target(struct pr_slice target, bool as_v1, const char *parameter, const char *value,
                            struct pr_buf *out)
{
    struct pr_slice query, old, path = pr_slice_cut(target, '?', &query);
    as_v1 = as_v1 && pr_slice_starts(path, PR_SLICE_LIT(API_V2));
    char before = parameter == NULL ? '?' : '&';
    pr_buf_str(out, as_v1 ? API_V1 : "");
    pr_buf_add(out, pr_slice_from(path, as_v1 ? strlen(API_V2) : 0));
    if (parameter != NULL) {
        pr_buf_printf(out, "?%s=", parameter);
        pr_percent_encode(pr_slice_str(value), out);
    }
    while (query.len > 0) {
        struct pr_slice one = pr_slice_cut(query, '&', &query), name = pr_slice_cut(one, '=', &old);
        if (one.len == 0 || pr_slice_eq_str(name, "node") || (parameter != NULL && pr_slice_eq_str(name, parameter)))
            continue;
        pr_buf_char(out, before);
        pr_buf_add(out, one);
        before = '&';
    }
}

int sched_api_cursor_parse(const char *text, struct api_cursor *ret)
{
    struct pr_slice id, shard = pr_slice_cut(pr_slice_str(text), '.', &id);
    *ret = (struct api_cursor){0};
    return pr_parse_u32(shard, WIRE_SHARDS_MAX - 1, &ret->shard) != 0 || pr_parse_hex64(id, &ret->msg_id) != 0
               ? PR_EPARSE
               : 0;
}
