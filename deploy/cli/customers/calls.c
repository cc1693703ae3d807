#include "deploy/cli/customers/calls.h"

#include "common/base/alloc.h"
#include "common/json/read.h"
#include "deploy/cli/client/request.h"

enum { PAGE_MAX = 1000 };

void cli_customer_path(enum cust_kind kind, const char *name, struct pr_buf *out)
{
    struct pr_slice label = {NULL, 0};
    struct pr_slice first = pr_slice_str(name);
    if (cust_has_label(kind))
        first = pr_slice_cut(first, '/', &label);
    pr_buf_printf(out, "/api/v2/%ss/", pr_cust_kind_names[kind]);
    pr_percent_encode(first, out);
    if (label.ptr != NULL)
        pr_buf_char(out, '/');
    pr_percent_encode(label, out);
}

void cli_customer_title(enum cust_kind kind, const json_t *object, struct pr_buf *out)
{
    if (kind == CUST_CREDENTIAL && !cli_api_bool(object, "read_only"))
        pr_buf_printf(out, "%s/%s", cli_api_str(object, "tenant"), cli_api_str(object, "label"));
    else
        pr_buf_str(out, cli_api_str(object, kind == CUST_CREDENTIAL ? "id" : "name"));
}

static bool take_error(const struct http_answer *r, json_t **reterr)
{
    if (reterr == NULL || (r->status != 400 && r->status != 404 && r->status != 409) || r->body.len == 0)
        return false;
    json_t *whole = pr_tree_read(pr_buf_slice(&r->body), 0, NULL);
    *reterr = json_incref(json_object_get(whole, "error"));
    json_decref(whole);
    return *reterr != NULL;
}

int cli_customers_send(struct customer_api *a, const char *method, const char *path, json_t *body, json_t **ret,
                       json_t **reterr)
{
    char *text = body == NULL ? NULL : json_dumps(body, JSON_COMPACT);
    struct http_answer r;
    if (a->node.at == NULL)
        a->node = cli_api_choose(&a->api, "/api/v2/tenants?limit=1");
    int code = cli_api_try(&a->api, &a->node, method, path, pr_slice_str(text), &r);
    pr_free(text);
    *ret = NULL;
    cli_api_note_unconfirmed(&a->api, code == CLI_OK && strcmp(method, "GET") != 0 ? r.unconfirmed : "");
    if (code == CLI_OK && r.status / 100 != 2)
        code = take_error(&r, reterr) ? cli_api_exit_code(r.status) : cli_api_report_error(&r);
    else if (code == CLI_OK && r.status != 204)
        code = cli_api_parse(&r, ret);
    pr_buf_wipe(&r.body);
    return code;
}

int cli_customers_delete(struct customer_api *a, enum cust_kind kind, const char *name, const char *query, json_t **ret)
{
    struct pr_buf path = {0};
    cli_customer_path(kind, name, &path);
    pr_buf_printf(&path, "?%s", query);
    cli_http_parameter("tenant", a->claimant, &path);
    cli_http_parameter("reason", a->reason, &path);
    int code = cli_customers_send(a, "DELETE", pr_buf_cstr(&path), NULL, ret, NULL);
    pr_buf_fini(&path);
    return code;
}

int cli_customers_list(struct customer_api *a, enum cust_kind kind, struct customer_filter *f, json_t *into)
{
    struct pr_buf path = {0};
    struct pr_buf plural = {0};
    json_t *page = NULL;
    uint64_t left = f->limit == 0 ? UINT64_MAX : f->limit;
    int code = CLI_OK;
    pr_buf_printf(&plural, "%ss", pr_cust_kind_names[kind]);
    for (f->more = true; code == CLI_OK && f->more && left > 0;) {
        pr_buf_clear(&path);
        pr_buf_printf(&path, "/api/v2/%s?limit=%u", pr_buf_cstr(&plural), (unsigned)PR_MIN(left, (uint64_t)PAGE_MAX));
        cli_http_parameter("tenant", f->tenant, &path);
        cli_http_parameter("state", f->state, &path);
        cli_http_parameter("prefix", f->prefix, &path);
        cli_http_parameter("applied_by", f->applied_by, &path);
        cli_http_parameter("cursor", json_string_value(json_object_get(page, "next")), &path);
        json_decref(page);
        page = NULL;
        code = cli_api_one(&a->api, "GET", pr_buf_cstr(&path), NULL, &page);
        json_t *items = json_object_get(page, pr_buf_cstr(&plural));
        (void)json_array_extend(into, items);
        left -= PR_MIN(left, (uint64_t)json_array_size(items));
        f->more = json_is_string(json_object_get(page, "next"));
    }
    if (cli_api_bool(page, "behind"))
        cli_note("no scheduler that answers has caught up with the cluster: recent changes may be missing");
    json_decref(page);
    pr_buf_fini(&plural);
    pr_buf_fini(&path);
    return code;
}
