#include "scheduler/api/page.h"

#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"

extern const struct pr_embedded *const sched_page_files[], *const sched_deliverability_files[];

static const char *type_of(const char *name)
{
    static const char *const types[][2] = {
        {".html", "text/html; charset=utf-8"}, {".css", "text/css; charset=utf-8"}, {".svg", "image/svg+xml"}};
    for (size_t i = 0; i < PR_ARRAY_LEN(types); i++)
        if (strstr(name, types[i][0]) != NULL)
            return types[i][1];
    return "text/javascript; charset=utf-8";
}

void sched_page_each(void (*each)(void *data, const struct page_file *f), void *data)
{
    static const struct {
        const char *path;
        const struct pr_embedded *const *files;
    } folders[] = {{"/", sched_page_files}, {"/deliverability/", sched_deliverability_files}};
    char path[128];
    for (size_t i = 0; i < PR_ARRAY_LEN(folders); i++)
        for (const struct pr_embedded *const *f = folders[i].files; *f != NULL; f++) {
            (void)snprintf(path, sizeof path, "%s%s", folders[i].path,
                           strcmp((*f)->name, "index.html") == 0 ? "" : (*f)->name);
            each(data, &(struct page_file){path, type_of((*f)->name), *f});
        }
}

struct wanted {
    struct pr_slice path;
    struct pr_http_response *out;
};

/* The dashboard loads nothing from other servers. */
static void serve(void *data, const struct page_file *f)
{
    static const struct pr_http_header_line headers[] = {
        {"Content-Security-Policy", "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
        {"Referrer-Policy", "no-referrer"},
        {"Cross-Origin-Opener-Policy", "same-origin"},
        {NULL, NULL},
    };
    const struct wanted *w = data;
    if (!pr_slice_eq_str(w->path, f->path))
        return;
    w->out->content_type = f->type;
    w->out->headers = headers;
    pr_buf_append(&w->out->body, f->content->bytes, f->content->len);
}

void sched_api_page(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    (void)data;
    sched_page_each(serve, &(struct wanted){pr_http_path(req), out});
    if (out->content_type == NULL)
        pr_http_error(out, 404, "not_found", "no such path");
}
