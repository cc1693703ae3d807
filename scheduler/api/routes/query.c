/* Checks the query against table.inc, so that handlers need not. A misspelt filter would list everything. */
#include "common/base/scan.h"
#include "scheduler/api/routes/routes.h"

struct check {
    const struct api_operation *op;
    struct pr_http_response *out;
    bool forwarded;
};

static void check_value(const struct api_param *p, const char *value, struct pr_http_response *out)
{
    const char *words = p->type == API_BOOLEAN ? "true false" : p->words;
    uint64_t n, most = p->most == 0 ? INT64_MAX : p->most;
    if (words != NULL && !pr_has_word(pr_slice_str(words), pr_slice_str(value)))
        pr_http_error(out, 400, "bad_query", "%s must be one of: %s", p->name, words);
    if (p->type == API_NUMBER && (pr_parse_u64(pr_slice_str(value), most, &n) != 0 || n < p->least))
        pr_http_error(out, 400, "bad_query", "%s must be a number from %u to %llu", p->name, p->least,
                      (unsigned long long)most);
}

static void check_param(void *data, const char *name, const char *value)
{
    const struct check *c = data;
    const struct api_param *found = NULL;
    struct pr_buf known = {0};
    if (c->out->status == 400 || strcmp(name, "node") == 0)
        return;
    API_PARAMS_EACH (p, c->op) {
        if (p->type == API_PATH || p->type == API_HEADER || (p->type == API_INTERNAL && !c->forwarded))
            continue;
        pr_buf_printf(&known, "%s ", p->name);
        found = strcmp(p->name, name) == 0 ? p : found;
    }
    if (found == NULL)
        pr_http_error(c->out, 400, "unknown_parameter", "unknown parameter \"%.63s\"; valid ones are: %snode", name,
                      pr_buf_cstr(&known));
    else
        check_value(found, value, c->out);
    pr_buf_fini(&known);
}

bool sched_operation_refuse_query(const struct pr_http_request *req, const struct pr_http_route *route,
                                  struct pr_http_response *out)
{
    struct check c = {sched_operation_of(route), out, pr_http_header(req, PR_HTTP_FOR_NODE) != NULL};
    if (pr_slice_starts(pr_slice_str(route->path), PR_SLICE_LIT("/api/")))
        pr_http_params(req, check_param, &c);
    return out->status == 400;
}
