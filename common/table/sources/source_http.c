/* source_http.c - look-ups by HTTP: GET on a URL with parts of the key in it. 200: the body has the values, one a line; a key without
 * a value has an empty body. 404 and 204: not found. Everything else is a failure. */
#include "common/base/hex.h"
#include "common/base/text.h"
#include "common/table/curl.h"
#include "common/table/template.h"

static const char *check(const struct remote_settings *s)
{
    for (size_t i = 0; i < s->n_servers; i++) {
        struct pr_slice url = pr_slice_str(s->servers[i].text);
        const char *why = pr_template_fault(url);
        if (why != NULL)
            return why;
        if (!pr_template_varies(url))
            return "the URL does not use the key: write %s into it";
    }
    return NULL;
}

static int prepare(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    const char *why = check(s);
    if (why == NULL)
        return pr_curl_prepare(s, ret, reterr_why);
    pr_buf_str(reterr_why, why);
    return PR_EPARSE;
}

static enum pr_table_status read_body(struct remote_values *v, struct pr_slice body, struct pr_slice *ret_value)
{
    struct pr_slice line;
    while (pr_text_line(&body, &line))
        if (!pr_remote_value(v, pr_slice_trim(line)))
            return pr_remote_too_many(v, ret_value);
    (void)pr_remote_found(v, ret_value);
    return PR_TABLE_FOUND;
}

/* A key like ".." would lead to another page, whose 200 would mean that the key exists. */
static bool leaves_path(struct pr_slice url)
{
    struct pr_slice rest = pr_slice_head(url, pr_slice_find(url, '?'));
    while (rest.len > 0) {
        struct pr_slice segment = pr_slice_cut(rest, '/', &rest);
        if (pr_slice_eq_str(segment, ".") || pr_slice_eq_str(segment, ".."))
            return true;
    }
    return false;
}

static enum pr_table_status find(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    struct remote_values v = {.set = l->set, .key = ask->key, .out = scratch};
    struct pr_buf url = {0}, body = {0};
    enum pr_table_status status = PR_TABLE_NOT_FOUND;
    struct pr_slice written = pr_slice_str(l->set->servers[l->server].text);
    if (pr_template_fill(written, ask->key, pr_percent_encode, &url) && (!leaves_path(pr_buf_slice(&url)) || leaves_path(written))) {
        long code = pr_curl_ask(l, pr_buf_cstr(&url), NULL, &body);
        if (code == CURL_FAILED)
            status = pr_table_failed(scratch, ret_value, "%s", pr_buf_cstr(&body));
        else if (code == 200)
            status = read_body(&v, pr_buf_slice(&body), ret_value);
        else if (code != 404 && code != 204)
            status = pr_table_failed(scratch, ret_value, "HTTP status %ld", code);
    }
    pr_buf_fini(&url);
    pr_buf_fini(&body);
    return status;
}

static const struct remote_type type = {.prepare = prepare, .release = pr_curl_release, .connect = pr_curl_connect, .find = find,
                                        .disconnect = pr_curl_disconnect};

const struct table_ops pr_table_http_ops = {.folds = true, .remote = &type};
