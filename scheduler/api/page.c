#include "scheduler/api/page.h"

#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/embedded.h"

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

static const struct pr_embedded *file_at(struct pr_slice wanted)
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
            if (pr_slice_eq_str(wanted, path))
                return *f;
        }
    return NULL;
}

/* The dashboard loads nothing from other servers. */
void sched_api_page(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    static const struct pr_http_header_line headers[] = {
        {"Content-Security-Policy", "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
        {"Referrer-Policy", "no-referrer"},
        {"Cross-Origin-Opener-Policy", "same-origin"},
        {NULL, NULL},
    };
    /* It has no origin and no access, and passes this policy on to the letter. */
    static const struct pr_http_header_line of_frame[] = {
        {"Content-Security-Policy",
         "sandbox allow-scripts; default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
         "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'self'"},
        {"Referrer-Policy", "no-referrer"},
        {"X-DNS-Prefetch-Control", "off"},
        {NULL, NULL},
    };
    const struct pr_embedded *f = file_at(pr_http_path(req));
    (void)data;
    if (f == NULL) {
        pr_http_error(out, 404, "not_found", "no such path");
        return;
    }
    out->content_type = type_of(f->name);
    out->headers = strcmp(f->name, "frame.html") == 0 ? of_frame : headers;
    pr_buf_append(&out->body, f->bytes, f->len);
}
