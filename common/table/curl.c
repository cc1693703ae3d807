#include "common/table/curl.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/client/libcurl.h"

struct connection {
    CURL *curl;
    struct curl_slist *headers;
};

void pr_curl_release(void *prepared) { pr_free(prepared); }

int pr_curl_prepare(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    struct pr_libcurl *lib = pr_new(struct pr_libcurl);
    int rc = 0;
    for (size_t i = 0; i < s->n_servers; i++) {
        struct pr_slice url = pr_slice_str(s->servers[i].text);
        if (!pr_slice_istarts(url, PR_SLICE_LIT("http://")) && !pr_slice_istarts(url, PR_SLICE_LIT("https://")))
            rc = PR_EPARSE;
    }
    if (rc != 0)
        pr_buf_str(reterr_why, "a server is a URL here: https://directory.example.com/...");
    else
        rc = pr_libcurl_load(lib, reterr_why);
    if (rc != 0)
        pr_curl_release(lib);
    else
        *ret = lib;
    return rc;
}

void pr_curl_disconnect(struct remote_link *l)
{
    const struct pr_libcurl *lib = l->prepared;
    struct connection *c = l->handle;
    lib->curl_easy_cleanup(c->curl);
    lib->curl_slist_free_all(c->headers);
    pr_free(c);
}

static size_t on_body(char *data, size_t size, size_t n, void *out)
{
    struct pr_buf *body = out;
    if (body->len + size * n > PR_TABLE_VALUE_MAX)
        return 0; /* ends the transfer */
    pr_buf_append(body, data, size * n);
    return size * n;
}

/* A password without a user is a bearer token (RFC 6750 2.1). */
static void set_login(const struct pr_libcurl *lib, struct connection *c, const struct remote_settings *s)
{
    if (s->user != NULL) {
        (void)lib->curl_easy_setopt(c->curl, CURLOPT_USERNAME, s->user);
        (void)lib->curl_easy_setopt(c->curl, CURLOPT_PASSWORD, s->password == NULL ? "" : s->password);
    } else if (s->password != NULL) {
        struct pr_buf header = {0};
        pr_buf_printf(&header, "Authorization: Bearer %s", s->password);
        c->headers = lib->curl_slist_append(NULL, pr_buf_cstr(&header));
        pr_buf_wipe(&header);
        (void)lib->curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, c->headers);
    }
}

/* The library connects with the first request, and keeps the connection. */
bool pr_curl_connect(struct remote_link *l, struct pr_buf *reterr_why)
{
    const struct pr_libcurl *lib = l->prepared;
    struct connection *c = pr_new(struct connection);
    (void)reterr_why;
    c->curl = pr_curl_new(lib, &(struct pr_curl_options){.ca_file = l->set->tls_ca, .on_answer = on_body});
    pr_assert(c->curl != NULL);
    set_login(lib, c, l->set);
    l->handle = c;
    return true;
}

long pr_curl_ask(struct remote_link *l, const char *url, const char *form, struct pr_buf *out)
{
    const struct pr_libcurl *lib = l->prepared;
    const struct connection *c = l->handle;
    long code = CURL_FAILED;
    (void)lib->curl_easy_setopt(c->curl, CURLOPT_URL, url);
    (void)lib->curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, out);
    (void)lib->curl_easy_setopt(c->curl, CURLOPT_TIMEOUT_MS, (long)PR_MAX(pr_remote_left_ms(l->deadline_ms), (uint64_t)1));
    if (form != NULL)
        (void)lib->curl_easy_setopt(c->curl, CURLOPT_COPYPOSTFIELDS, form);
    CURLcode rc = lib->curl_easy_perform(c->curl);
    (void)lib->curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &code);
    l->lost = (rc != CURLE_OK && rc != CURLE_WRITE_ERROR) || code == 502 || code == 503 || code == 504;
    if (rc == CURLE_OK)
        return code;
    pr_buf_clear(out);
    pr_buf_str(out, rc == CURLE_WRITE_ERROR ? "the answer is too long" : lib->curl_easy_strerror(rc));
    return CURL_FAILED;
}
