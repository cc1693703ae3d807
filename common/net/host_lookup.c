#include "common/net/host_lookup.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"

struct pr_host_lookup {
    uv_getaddrinfo_t request;
    pr_host_fn fn; /* NULL: cancelled */
    void *data;
};

static void on_found(uv_getaddrinfo_t *request, int status, struct addrinfo *list)
{
    struct pr_host_lookup *l = request->data;
    if (l->fn != NULL)
        l->fn(l->data, status == 0 ? list : NULL);
    uv_freeaddrinfo(list);
    pr_free(l);
}

struct pr_host_lookup *pr_host_lookup(uv_loop_t *loop, const char *host, uint16_t port, pr_host_fn fn, void *data)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct pr_host_lookup *l = pr_new(struct pr_host_lookup);
    char service[8];
    (void)snprintf(service, sizeof service, "%u", port);
    *l = (struct pr_host_lookup){.request.data = l, .fn = fn, .data = data};
    int rc = uv_getaddrinfo(loop, &l->request, on_found, host, service, &hints);
    pr_assert(rc == 0); /* the configuration's parser has checked the name */
    return l;
}

void pr_host_lookup_cancel(struct pr_host_lookup *l)
{
    if (l == NULL)
        return;
    l->fn = NULL;
    (void)uv_cancel((uv_req_t *)&l->request);
}
