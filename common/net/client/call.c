#include "common/net/client/call.h"

#include <errno.h>
#include <openssl/x509.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/base/assert.h"
#include "common/net/client/libcurl.h"
#include "common/sys/clock.h"

struct exchange {
    const struct pr_http_call *call;
    struct pr_libcurl lib;
    CURL *curl;
    struct curl_slist *headers, *connect_to;
    int unix_fd;
    struct pr_admin_tls tls;
    bool has_head;
    struct http_answer answer;
};

bool pr_http_method_has_body(struct pr_slice method)
{
    return pr_slice_eq_str(method, "POST") || pr_slice_eq_str(method, "PUT") || pr_slice_eq_str(method, "PATCH");
}

bool pr_http_method_changes(struct pr_slice method)
{
    return pr_http_method_has_body(method) || pr_slice_eq_str(method, "DELETE");
}

/* ---- the answer ---- */

void pr_http_answer_shards(struct pr_slice value, struct http_answer *r)
{
    struct pr_slice of, mask = pr_slice_cut(pr_slice_trim(value), '/', &of);
    uint32_t n;
    if (pr_bits_parse(mask, &r->shards) == PR_OK && pr_parse_u32(of, PR_BITS_MAX, &n) == PR_OK)
        r->n_shards = n;
}

void pr_http_answer_field(struct pr_slice name, struct pr_slice value, struct http_answer *r)
{
    if (pr_slice_ieq_str(name, "postrider-shards") || pr_slice_ieq_str(name, "postrider-leads"))
        pr_http_answer_shards(value, r);
    if (pr_slice_ieq_str(name, "retry-after"))
        (void)!pr_parse_u32(value, UINT32_MAX, &r->retry_after_s);
    if (pr_slice_ieq_str(name, "content-type"))
        (void)snprintf(r->type, sizeof r->type, "%.*s", PR_SLICE_ARG(value));
    if (pr_slice_ieq_str(name, PR_HTTP_UNCONFIRMED))
        (void)snprintf(r->unconfirmed, sizeof r->unconfirmed, "%.*s", PR_SLICE_ARG(value));
}

/* Takes the first line from *text, and returns it without its end. */
static struct pr_slice take_line(struct pr_slice *text)
{
    struct pr_slice line = pr_slice_cut(*text, '\n', text);
    return pr_slice_head(line, pr_slice_find(line, '\r'));
}

static size_t on_header(char *bytes, size_t size, size_t n, void *data)
{
    struct exchange *x = data;
    struct pr_slice text = pr_slice(bytes, size * n), line = take_line(&text);
    struct pr_slice value, name = pr_slice_cut(line, ':', &value);
    pr_http_answer_field(name, pr_slice_trim(value), &x->answer);
    x->has_head = x->has_head || line.len == 0;
    return size * n;
}

static size_t on_body(char *bytes, size_t size, size_t n, void *data)
{
    struct exchange *x = data;
    if (x->answer.body.len + size * n > (x->call->body_max != 0 ? x->call->body_max : HTTP_BODY_MAX))
        return 0;
    pr_buf_append(&x->answer.body, bytes, size * n);
    return size * n;
}

static int fail(int rc, const char *text, const char **reterr_text)
{
    *reterr_text = text;
    return rc;
}

static int judge(struct exchange *x, CURLcode code, const char **reterr_text)
{
    long number = 0;
    if (code == CURLE_OK && !x->has_head) /* libcurl accepts a header that is cut off */
        code = CURLE_PARTIAL_FILE;
    if (!x->tls.on && (code == CURLE_SSL_CONNECT_ERROR || code == CURLE_PEER_FAILED_VERIFICATION))
        return fail(PR_EINVAL, "it does not prove the key that this machine knows for it", reterr_text);
    switch ((int)code) {
    case CURLE_OK:
        (void)x->lib.curl_easy_getinfo(x->curl, CURLINFO_RESPONSE_CODE, &number);
        x->answer.status = (unsigned)number;
        return PR_OK;
    case CURLE_OPERATION_TIMEDOUT:
        return fail(PR_ETIMEOUT, "no answer in time", reterr_text);
    case CURLE_COULDNT_RESOLVE_HOST:
        return fail(PR_EUNAVAIL,
                    x->call->to.path != NULL ? "the path of the socket is too long" : "its name cannot be resolved",
                    reterr_text);
    case CURLE_COULDNT_CONNECT:
        (void)x->lib.curl_easy_getinfo(x->curl, CURLINFO_OS_ERRNO, &number);
        return fail(number == EACCES || number == EPERM ? PR_EDENIED : PR_EUNAVAIL, strerrordesc_np((int)number),
                    reterr_text);
    case CURLE_ABORTED_BY_CALLBACK:
        return fail(PR_EUNAVAIL, "another user listens there", reterr_text);
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_GOT_NOTHING:
    case CURLE_PARTIAL_FILE:
        return fail(PR_ECLOSED, "the server closed the connection", reterr_text);
    case CURLE_WRITE_ERROR:
        return fail(PR_ETOOBIG, "the answer is too large", reterr_text);
    case CURLE_SSL_CONNECT_ERROR:
        return fail(PR_EINVAL, "it has no certificate, or does not speak TLS", reterr_text);
    case CURLE_SSL_CACERT_BADFILE:
        return fail(PR_EINVAL, "admin.tls.ca_file has no certificate, or cannot be read", reterr_text);
    case CURLE_PEER_FAILED_VERIFICATION:
        (void)x->lib.curl_easy_getinfo(x->curl, CURLINFO_SSL_VERIFYRESULT, &number);
        return fail(PR_EINVAL, X509_verify_cert_error_string(number), reterr_text);
    default:
        return fail(PR_EPARSE, x->lib.curl_easy_strerror(code), reterr_text);
    }
}

/* ---- the connection ---- */

static int on_unix_socket(void *data, curl_socket_t fd, curlsocktype purpose)
{
    struct exchange *x = data;
    (void)purpose;
    x->unix_fd = fd;
    return CURL_SOCKOPT_OK;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl fixes the signature */
static int check_listener(void *data, char *peer, char *local, int peer_port, int local_port)
{
    const struct exchange *x = data;
    (void)peer, (void)local, (void)peer_port, (void)local_port;
    return pr_socket_is_trusted(x->call->to, x->unix_fd) ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
}

static void set_unix_socket(struct exchange *x)
{
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_UNIX_SOCKET_PATH, x->call->to.path);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_SOCKOPTFUNCTION, on_unix_socket);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_SOCKOPTDATA, x);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_PREREQFUNCTION, check_listener);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_PREREQDATA, x);
}

static const char *in_url(const char *host, struct pr_arena *arena)
{
    return strchr(host, ':') != NULL ? pr_arena_printf(arena, "[%s]", host) : host;
}

static void set_address(struct exchange *x, struct pr_arena *arena)
{
    const struct pr_socket_address *to = &x->call->to;
    bool any = to->host == NULL || strcmp(to->host, "*") == 0 || (to->ours && strcmp(to->host, "::") == 0);
    const char *host = any ? "localhost" /* both loopback addresses */ : in_url(to->host, arena);
    x->connect_to = x->lib.curl_slist_append(NULL, pr_arena_printf(arena, "::%s:%u", host, (unsigned)to->port));
    pr_assert(x->connect_to != NULL);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_CONNECT_TO, x->connect_to);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_CONNECTTIMEOUT_MS, (long)x->call->connect_ms);
}

static CURLcode on_tls(CURL *curl, void *context, void *tls)
{
    (void)curl;
    return pr_admin_tls_expect(tls, context) ? CURLE_OK : CURLE_SSL_CONNECT_ERROR;
}

/* admin_tls.h checks the name, and supplies the system's authorities. With a pre-shared key libcurl must not expect a certificate. */
static void set_tls(struct exchange *x)
{
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_SSL_CTX_FUNCTION, on_tls);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_SSL_CTX_DATA, &x->tls);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_SSL_VERIFYHOST, 0L);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_SSL_VERIFYPEER, (long)x->tls.on);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_CAINFO, x->tls.ca_file);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_CAPATH, (char *)NULL);
}

/* ---- the request ---- */

static void add_header(struct exchange *x, const char *line)
{
    x->headers = x->lib.curl_slist_append(x->headers, line);
    pr_assert(x->headers != NULL);
}

static void set_request(struct exchange *x, struct pr_arena *arena)
{
    const struct pr_http_call *c = x->call;
    add_header(x, "Host: localhost");
    add_header(x, "Connection: close");
    for (struct pr_slice rest = c->headers; rest.len > 0;) {
        struct pr_slice line = take_line(&rest), value, name = pr_slice_cut(line, ':', &value);
        bool empty = pr_slice_trim(value).len == 0; /* libcurl sends such a field only if it is written as NAME; */
        add_header(x, empty ? pr_arena_printf(arena, "%.*s;", PR_SLICE_ARG(name)) : pr_arena_cstr(arena, line));
    }
    if (c->body.len > 0 || pr_http_method_has_body(c->method)) {
        add_header(x, "Content-Type: application/json");
        add_header(x, "Expect:"); /* no wait for 100 Continue */
        (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)c->body.len);
        (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_POSTFIELDS, c->body.len > 0 ? c->body.ptr : "");
    }
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_NOBODY, (long)pr_slice_eq_str(c->method, "HEAD"));
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_CUSTOMREQUEST, pr_arena_cstr(arena, c->method));
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_REQUEST_TARGET, pr_arena_cstr(arena, c->target));
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_HTTPHEADER, x->headers);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_HEADERFUNCTION, on_header);
    (void)x->lib.curl_easy_setopt(x->curl, CURLOPT_HEADERDATA, x);
}

static int perform(struct exchange *x, const char **reterr_text)
{
    struct pr_arena arena = {0};
    uint64_t left_ms = pr_mono_since((pr_mono){x->call->deadline_ms}, pr_clock_now().mono);
    /* Its host is only the name for TLS. */
    const char *url =
        pr_admin_tls_is_used(&x->tls) ? pr_arena_printf(&arena, "https://%s/", in_url(x->tls.server_name, &arena)) : "http://localhost/";
    const struct pr_curl_options options = {.url = url,
                                            .ca_file = x->tls.ca_file,
                                            .timeout_ms = PR_MAX(PR_MIN(left_ms, (uint64_t)INT32_MAX), (uint64_t)1),
                                            .no_proxy = true,
                                            .on_answer = on_body,
                                            .data = x};
    CURLcode code = CURLE_OUT_OF_MEMORY;
    x->curl = pr_curl_new(&x->lib, &options);
    if (x->curl != NULL) {
        if (x->call->to.path != NULL)
            set_unix_socket(x);
        else
            set_address(x, &arena);
        set_tls(x);
        set_request(x, &arena);
        code = x->lib.curl_easy_perform(x->curl);
    }
    int rc = judge(x, code, reterr_text);
    x->lib.curl_easy_cleanup(x->curl);
    x->lib.curl_slist_free_all(x->headers);
    x->lib.curl_slist_free_all(x->connect_to);
    pr_arena_fini(&arena);
    return rc;
}

static int call_once(const struct pr_http_call *c, bool secured, struct http_answer *ret, const char **reterr_text)
{
    struct exchange x = {.call = c};
    struct pr_buf why = {0};
    if (secured && c->to.host != NULL && c->to.path == NULL) {
        x.tls = c->tls;
        x.tls.server_name = c->tls.server_name != NULL ? c->tls.server_name : c->to.host;
    }
    *reterr_text = "";
    int rc = pr_libcurl_load(&x.lib, &why) == 0
                 ? perform(&x, reterr_text)
                 : fail(PR_EIO, "libcurl cannot be loaded: install the package libcurl4", reterr_text);
    pr_buf_fini(&why);
    if (rc == PR_OK)
        *ret = x.answer;
    else
        pr_buf_fini(&x.answer.body);
    return rc;
}

int pr_http_call(const struct pr_http_call *c, struct http_answer *ret, const char **reterr_text)
{
    int rc = call_once(c, pr_admin_tls_is_used(&c->tls), ret, reterr_text);
    return rc == PR_EINVAL && !c->tls.on && c->tls.may_be_old ? call_once(c, false, ret, reterr_text) : rc;
}
