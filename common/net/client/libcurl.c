#include "common/net/client/libcurl.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/client/library.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"
#include "common/sys/tcp.h"

#define SYMBOL(f) {#f, offsetof(struct pr_libcurl, f)},
static const struct library_symbol symbols[] = {PR_LIBCURL_FUNCTIONS(SYMBOL)};

static void start(const void *functions)
{
    const struct pr_libcurl *lib = functions;
    (void)lib->curl_global_init(CURL_GLOBAL_DEFAULT);
}

int pr_libcurl_load(struct pr_libcurl *ret, struct pr_buf *reterr_why)
{
    static const struct library library = {"libcurl.so.4", "libcurl4", symbols, PR_ARRAY_LEN(symbols), start};
    return pr_library_load(&library, ret, reterr_why);
}

/* libcurl cannot ask the broker for the file. */
static void trust_content(const struct pr_libcurl *lib, CURL *e, const char *ca_file)
{
    enum { CA_FILE_MAX = 16 << 20 };
    struct pr_buf pem = {0};
    if (pr_brokered() && access(ca_file, R_OK) != 0 && pr_file_read(ca_file, CA_FILE_MAX, &pem) == 0)
        (void)lib->curl_easy_setopt(e, CURLOPT_CAINFO_BLOB, &(struct curl_blob){pem.ptr, pem.len, CURL_BLOB_COPY});
    pr_buf_fini(&pem);
}

/* libcurl has a directory of authorities beside the file, which would count as well. Also, it keeps the authorities of a file only if
 * it has no directory: reading the system's for each request takes 60 ms and a megabyte. */
static void trust(const struct pr_libcurl *lib, CURL *e, const char *ca_file, bool bundle_only)
{
    char *of_system = NULL;
#if CURL_AT_LEAST_VERSION(7, 87, 0)
    (void)lib->curl_easy_setopt(e, CURLOPT_CA_CACHE_TIMEOUT, 60L); /* a changed file would otherwise count after a day */
    (void)lib->curl_easy_getinfo(e, CURLINFO_CAINFO, &of_system);
#endif
    if (ca_file != NULL) {
        (void)lib->curl_easy_setopt(e, CURLOPT_CAINFO, ca_file);
        trust_content(lib, e, ca_file);
    }
    if (ca_file != NULL || (bundle_only && of_system != NULL))
        (void)lib->curl_easy_setopt(e, CURLOPT_CAPATH, (char *)NULL);
}

static int on_socket(void *data, curl_socket_t fd, curlsocktype purpose)
{
    (void)data, (void)purpose;
    pr_tcp_watch(fd, 0);
    return CURL_SOCKOPT_OK;
}

static int on_progress(void *stop, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent)
{
    (void)to_get, (void)got, (void)to_send, (void)sent;
    return *(const _Atomic bool *)stop;
}

CURL *pr_curl_new(const struct pr_libcurl *lib, const struct pr_curl_options *o)
{
    const char *proxy = o->no_proxy ? NULL : getenv("POSTRIDER_HTTP_PROXY");
    CURL *e = lib->curl_easy_init();
    if (e == NULL)
        return NULL;
    (void)lib->curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L);
    (void)lib->curl_easy_setopt(e, CURLOPT_SOCKOPTFUNCTION, on_socket);
    (void)lib->curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR, o->https_only ? "https" : "http,https");
    (void)lib->curl_easy_setopt(e, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    (void)lib->curl_easy_setopt(e, CURLOPT_URL, o->url);
    (void)lib->curl_easy_setopt(e, CURLOPT_TIMEOUT_MS, (long)o->timeout_ms);
    (void)lib->curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, o->on_answer);
    (void)lib->curl_easy_setopt(e, CURLOPT_WRITEDATA, o->data);
    (void)lib->curl_easy_setopt(e, CURLOPT_USERAGENT, "postrider");
    /* http_proxy and the like are often set for a whole machine, and that proxy would get tokens and mail. */
    (void)lib->curl_easy_setopt(e, CURLOPT_PROXY, proxy == NULL ? "" : proxy);
    trust(lib, e, o->ca_file, o->bundle_only);
    if (o->stop != NULL) {
        (void)lib->curl_easy_setopt(e, CURLOPT_XFERINFOFUNCTION, on_progress);
        (void)lib->curl_easy_setopt(e, CURLOPT_XFERINFODATA, o->stop);
        (void)lib->curl_easy_setopt(e, CURLOPT_NOPROGRESS, 0L);
    }
    return e;
}
