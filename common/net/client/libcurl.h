/* libcurl.h - the functions of libcurl, which is loaded only when something needs it (library.h). Thread: any. */
#ifndef PR_TABLE_LIBCURL_H
#define PR_TABLE_LIBCURL_H

#include <curl/curl.h>

#include "common/base/buf.h"

#undef curl_easy_setopt /* macros that check types, by the name of the function */
#undef curl_easy_getinfo
#undef curl_multi_setopt

#define PR_LIBCURL_FUNCTIONS(X)                                                                                                  \
    X(curl_global_init) X(curl_easy_init) X(curl_easy_setopt) X(curl_easy_perform) X(curl_easy_getinfo) X(curl_easy_strerror)     \
    X(curl_easy_cleanup) X(curl_slist_append) X(curl_slist_free_all) X(curl_multi_init) X(curl_multi_add_handle)                 \
    X(curl_multi_remove_handle) X(curl_multi_perform) X(curl_multi_poll) X(curl_multi_wakeup) X(curl_multi_info_read)            \
    X(curl_multi_cleanup) X(curl_multi_setopt) X(curl_multi_assign) X(curl_multi_socket_action)
#define PR_LIBCURL_MEMBER(f) __typeof__(&(f)) f;

struct pr_libcurl {
    PR_LIBCURL_FUNCTIONS(PR_LIBCURL_MEMBER)
};

/* Loads and initializes the library. PR_EIO: it is missing or too old; the text names its package. */
int pr_libcurl_load(struct pr_libcurl *ret, struct pr_buf *reterr_why);

struct pr_curl_options {
    const char *url;     /* NULL: set for each request */
    const char *ca_file; /* the only authorities that are trusted; NULL: the system's */
    uint64_t timeout_ms; /* for a whole request; 0: none */
    const char *method, *body; /* of pr_curl_fetch; NULL: GET, none */
    uint64_t *retry_after_s;   /* pr_curl_fetch stores that header field here, or 0; may be NULL */
    bool https_only, no_proxy;
    bool bundle_only; /* for many connections to public servers: the system's file of authorities without its directory */
    const _Atomic bool *stop; /* ends a request within a second; may be NULL */
    curl_write_callback on_answer;
    void *data;
};
/* A handle for HTTP and HTTPS alone, with TLS 1.2 or later. It uses no proxy but the one in POSTRIDER_HTTP_PROXY. NULL: out of memory. */
CURL *pr_curl_new(const struct pr_libcurl *lib, const struct pr_curl_options *o);

#endif
