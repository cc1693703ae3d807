#include "scheduler/node/stateful_set.h"

#include <jansson.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/net/client/fetch.h"
#include "common/sys/file.h"
#include "scheduler/member/identity.h"

enum { TIMEOUT_MS = 3000, TOKEN_MAX = 16 * 1024 };

/* The token is read each time, because the kubelet renews it. NULL: there is none. */
static struct curl_slist *authorization(const struct pr_libcurl *lib, const char *dir, struct pr_buf *reterr)
{
    struct pr_buf token = {0}, line = {0};
    struct curl_slist *list = NULL;
    struct pr_slice rest;
    char *path = sched_path_in(dir, "token");
    int err = pr_file_read(path, TOKEN_MAX, &token);
    if (err == 0) {
        const struct pr_slice first = pr_slice_trim(pr_slice_cut(pr_buf_slice(&token), '\n', &rest));
        pr_buf_printf(&line, "Authorization: Bearer %.*s", PR_SLICE_ARG(first));
        list = lib->curl_slist_append(NULL, pr_buf_cstr(&line));
    } else {
        pr_buf_printf(reterr, "cannot read %s: %s", path, strerrordesc_np(err));
    }
    pr_buf_wipe(&line);
    pr_buf_wipe(&token);
    pr_free(path);
    return list;
}

/* Returns the HTTP status; 0: there is no answer. */
static long get(const struct pr_libcurl *lib, const struct pr_config *c, struct pr_buf *answer, struct pr_buf *reterr)
{
    char *ca_file = sched_path_in(c->cluster.service_account, "ca.crt");
    const struct pr_curl_options o = {.url = c->cluster.stateful_set,
                                      .ca_file = ca_file,
                                      .timeout_ms = TIMEOUT_MS,
                                      .https_only = true,
                                      .no_proxy = true};
    struct curl_slist *headers = authorization(lib, c->cluster.service_account, reterr);
    long status = headers == NULL ? 0 : pr_curl_fetch(lib, o, headers, answer, reterr);
    lib->curl_slist_free_all(headers);
    pr_free(ca_file);
    return status;
}

/* A Scale leaves out replicas that are 0. */
static bool read_scale(struct pr_slice text, uint32_t *ret)
{
    json_t *o = json_loadb(text.ptr, text.len, 0, NULL);
    const json_t *replicas = json_object_get(json_object_get(o, "spec"), "replicas");
    json_int_t n = json_integer_value(replicas);
    bool valid = pr_slice_eq_str(pr_slice_str(json_string_value(json_object_get(o, "kind"))), "Scale") &&
                 (replicas == NULL || json_is_integer(replicas)) && n >= 0 && n <= INT32_MAX;
    if (valid)
        *ret = (uint32_t)n;
    json_decref(o);
    return valid;
}

int sched_stateful_set_pods(const struct pr_libcurl *lib, const struct pr_config *c, uint32_t *ret,
                            struct pr_buf *reterr)
{
    struct pr_buf answer = {0};
    long status = get(lib, c, &answer, reterr);
    bool read = status == 200 && read_scale(pr_buf_slice(&answer), ret);
    pr_buf_fini(&answer);
    if (read)
        return 0;
    if (status == 200)
        pr_buf_str(reterr, "the answer is not the scale of a StatefulSet");
    else if (status != 0)
        pr_buf_printf(reterr, "the answer has the status %ld", status);
    return status == 401 || status == 403 || status == 404 ? PR_EDENIED : PR_EUNAVAIL;
}
