#include "common/http/probes.h"

#include <string.h>

#include "common/base/json.h"

enum { NAME_SHOWN = 60 };

struct exclusion {
    const char *check;
    bool found;
};

static void on_param(void *data, const char *name, const char *value)
{
    struct exclusion *x = data;
    x->found = x->found || (strcmp(name, "exclude") == 0 && strcmp(value, x->check) == 0);
}

struct misspelling {
    const struct pr_http_check *checks;
    size_t n;
    struct pr_buf *out;
};

static void on_unknown(void *data, const char *name, const char *value)
{
    const struct misspelling *m = data;
    bool known = strcmp(name, "exclude") != 0;
    for (size_t i = 0; i < m->n && !known; i++)
        known = strcmp(value, m->checks[i].name) == 0;
    if (known)
        return;
    pr_buf_str(m->out, "there is no check ");
    pr_buf_json(m->out, pr_slice_head(pr_slice_str(value), NAME_SHOWN));
    pr_buf_str(m->out, " to exclude, but");
    for (size_t i = 0; i < m->n; i++)
        pr_buf_printf(m->out, "%s %s", i == 0 ? "" : ",", m->checks[i].name);
    pr_buf_char(m->out, '\n');
}

/* The parameter may come several times. */
static bool is_excluded(const struct pr_http_request *req, const struct pr_http_check *c)
{
    struct exclusion x = {.check = c->name};
    pr_http_params(req, on_param, &x);
    return x.found;
}

static void write_all(const struct pr_http_request *req, const struct pr_http_check *checks, size_t n, struct pr_buf *b)
{
    for (size_t i = 0; i < n; i++)
        pr_buf_printf(b, "[%c]%s %s%s%s%s\n", checks[i].reason == NULL ? '+' : '-', checks[i].name,
                      checks[i].reason == NULL ? "ok" : checks[i].reason, is_excluded(req, &checks[i]) ? " (excluded)" : "",
                      checks[i].text == NULL ? "" : ", ", checks[i].text == NULL ? "" : checks[i].text);
}

void pr_http_probe(const struct pr_http_request *req, const struct pr_http_check *checks, size_t n, struct pr_http_response *out)
{
    const struct pr_http_check *bad = NULL;
    for (size_t i = 0; i < n && bad == NULL; i++)
        if (checks[i].reason != NULL && !is_excluded(req, &checks[i]))
            bad = &checks[i];
    out->status = bad == NULL ? 200 : 503;
    if (bad == NULL || pr_http_query(req, "verbose") != NULL)
        out->content_type = "text/plain; charset=utf-8";
    if (pr_http_query(req, "verbose") != NULL) {
        write_all(req, checks, n, &out->body);
        pr_http_params(req, on_unknown, &(struct misspelling){checks, n, &out->body});
    } else if (bad == NULL) {
        pr_buf_str(&out->body, "ok\n");
        pr_http_params(req, on_unknown, &(struct misspelling){checks, n, &out->body});
    } else {
        pr_json(&out->body,
                J_OBJECT(NULL, J_STR("reason", bad->reason), J_STR("check", bad->name), J_IF(bad->text != NULL, J_STR("text", bad->text))),
                J_END_LINE);
    }
}
