/* s3.c - objects in a bucket, each by one request. libcurl signs them. Before version 8.1 it neither sorts nor encodes
 * a query for that, so queries are written here in their canonical form. */
#include <openssl/sha.h>
#include <poll.h>

#include "common/backup/medium.h"
#include "common/backup/s3_text.h"
#include "common/base/hex.h"
#include "common/base/scan.h"
#include "common/net/client/libcurl.h"
#include "common/sys/file.h"

enum { CONNECT_MS = 10000, STALL_S = 30, STALL_BYTES_PER_S = 1024, TRIES = 3, AGAIN_MS = 300 };
enum { CREDENTIALS_MAX = 16 << 10, CODE_MAX = 64, PAGES_MAX = 10000 };

struct s3 {
    struct pr_libcurl lib;
    CURL *easy;
    const _Atomic bool *stop;
    struct pr_arena arena;
    const char *bucket_url, *prefix /* empty, or with its slash */, *credentials_file;
    struct pr_buf answer;
    char error[CURL_ERROR_SIZE];
};

static bool is_stopped(const struct s3 *s) { return s->stop != NULL && *s->stop; }

static size_t on_answer(char *bytes, size_t size, size_t n, void *data)
{
    struct s3 *s = data;
    if (s->answer.len + size * n > STORED_MAX)
        return 0;
    pr_buf_append(&s->answer, bytes, size * n);
    return size * n;
}

static int on_progress(void *data, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent)
{
    (void)to_get, (void)got, (void)to_send, (void)sent;
    return is_stopped(data);
}

static void close_bucket(void *self)
{
    struct s3 *s = self;
    if (s->easy != NULL)
        s->lib.curl_easy_cleanup(s->easy);
    pr_arena_fini(&s->arena);
    pr_buf_fini(&s->answer);
    pr_free(s);
}

static struct pr_slice without_slashes(struct pr_slice s)
{
    while (s.len > 0 && s.ptr[s.len - 1] == '/')
        s.len--;
    return s;
}

static int open_bucket(const struct pr_conf_backup *c, const _Atomic bool *stop, void **ret, struct pr_buf *why)
{
    struct pr_slice bucket, prefix;
    if (!pr_conf_split_bucket(c->to, &bucket, &prefix) || c->s3.credentials_file == NULL) {
        pr_buf_printf(why, "%s must be /DIRECTORY, or s3://BUCKET/PREFIX with backup.s3.credentials_file", c->to);
        return PR_EIO;
    }
    struct s3 *s = *ret = pr_new(struct s3);
    const char *endpoint = c->s3.endpoint;
    if (endpoint == NULL)
        endpoint = pr_arena_printf(&s->arena, "https://s3.%s.amazonaws.com", c->s3.region);
    struct pr_slice server = without_slashes(pr_slice_str(endpoint));
    s->stop = stop;
    s->bucket_url = pr_arena_printf(&s->arena, "%.*s/%.*s", PR_SLICE_ARG(server), PR_SLICE_ARG(bucket));
    s->prefix = pr_arena_printf(&s->arena, "%.*s%s", PR_SLICE_ARG(prefix), prefix.len > 0 ? "/" : "");
    s->credentials_file = pr_arena_cstr(&s->arena, pr_slice_str(c->s3.credentials_file));
    PR_TRY(pr_libcurl_load(&s->lib, why));
    s->easy = pr_curl_new(&s->lib, &(struct pr_curl_options){.on_answer = on_answer, .data = s});
    const char *signing = pr_arena_printf(&s->arena, "aws:amz:%s:s3", c->s3.region);
    if (s->easy == NULL || s->lib.curl_easy_setopt(s->easy, CURLOPT_AWS_SIGV4, signing) != CURLE_OK) {
        pr_buf_str(why, "this libcurl cannot sign requests for S3");
        return PR_EIO;
    }
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_LOW_SPEED_TIME, (long)STALL_S);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_LOW_SPEED_LIMIT, (long)STALL_BYTES_PER_S);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_XFERINFOFUNCTION, on_progress);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_XFERINFODATA, s);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_NOPROGRESS, 0L);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_ERRORBUFFER, s->error);
    return 0;
}

static void set_secret(struct s3 *s, CURLoption option, struct pr_slice value)
{
    char *text = pr_strndup(value.ptr, value.len);
    (void)s->lib.curl_easy_setopt(s->easy, option, text);
    pr_wipe(text, value.len);
    pr_free(text);
}

static void add_header(struct s3 *s, struct curl_slist **headers, const char *name, struct pr_slice value)
{
    struct pr_buf line = {0};
    pr_buf_printf(&line, "%s: %.*s", name, PR_SLICE_ARG(value));
    struct curl_slist *longer = s->lib.curl_slist_append(*headers, pr_buf_cstr(&line));
    *headers = longer != NULL ? longer : *headers;
    pr_buf_wipe(&line);
}

/* The file is read each time, because temporary credentials are replaced in it. */
static int authorize(struct s3 *s, struct curl_slist **headers, struct pr_buf *why)
{
    struct pr_buf text = {0};
    struct s3_credentials c;
    int err = pr_file_read(s->credentials_file, CREDENTIALS_MAX, &text);
    bool ok = err == 0 && pr_s3_credentials_parse(pr_buf_slice(&text), &c);
    if (ok) {
        set_secret(s, CURLOPT_USERNAME, c.id);
        set_secret(s, CURLOPT_PASSWORD, c.secret);
        if (c.token.len > 0)
            add_header(s, headers, "x-amz-security-token", c.token);
    } else {
        pr_buf_printf(why, "%s: %s", s->credentials_file,
                      err != 0 ? strerrordesc_np(err)
                               : "it needs the lines aws_access_key_id = ID and aws_secret_access_key = SECRET");
    }
    pr_buf_wipe(&text);
    return ok ? 0 : PR_EIO;
}

static void set_body(struct s3 *s, struct pr_slice body, struct curl_slist **headers)
{
    unsigned char hash[SHA256_DIGEST_LENGTH];
    char hex[2 * sizeof hash];
    (void)SHA256((const unsigned char *)(body.len > 0 ? body.ptr : ""), body.len, hash);
    pr_hex_write(hash, sizeof hash, hex);
    add_header(s, headers, "x-amz-content-sha256", pr_slice(hex, sizeof hex));
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body.len);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_POSTFIELDS, body.ptr);
    if (body.len > 0)
        add_header(s, headers, "Content-Type", PR_SLICE_LIT("application/octet-stream"));
    else
        (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_HTTPGET, 1L);
}

/* Of the server's text only the code is shown: the rest may quote the request. */
static int judge(struct s3 *s, CURLcode result, long status, struct pr_buf *why)
{
    struct pr_slice xml = pr_buf_slice(&s->answer);
    if (result == CURLE_OK && status / 100 == 2)
        return 0;
    if (is_stopped(s))
        return PR_ECLOSED;
    if (result != CURLE_OK) {
        pr_buf_str(why, s->error[0] != '\0' ? s->error : s->lib.curl_easy_strerror(result));
        return PR_EIO;
    }
    struct pr_slice code = pr_slice_head(pr_s3_element(&xml, "Code"), CODE_MAX);
    if (status == 404 && pr_slice_eq_str(code, "NoSuchKey"))
        return PR_ENOTFOUND;
    pr_buf_printf(why, "the server answers HTTP %ld", status);
    if (code.len > 0 && pr_all_alnum(code, ""))
        pr_buf_printf(why, " %.*s", PR_SLICE_ARG(code));
    if (status == 403)
        pr_buf_str(why, " (check backup.s3.credentials_file, backup.s3.region and this machine's clock)");
    return PR_EIO;
}

static int request(struct s3 *s, const char *method, const char *url, struct pr_slice body, struct pr_buf *why)
{
    struct curl_slist *headers = NULL;
    CURLcode result = CURLE_OK;
    long status = 0;
    set_body(s, body, &headers);
    int rc = is_stopped(s) ? PR_ECLOSED : authorize(s, &headers, why);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_URL, url);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_CUSTOMREQUEST, method);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_HTTPHEADER, headers);
    for (int tried = 1; rc == 0; tried++) {
        pr_buf_clear(&s->answer);
        result = s->lib.curl_easy_perform(s->easy);
        (void)s->lib.curl_easy_getinfo(s->easy, CURLINFO_RESPONSE_CODE, &status);
        if (tried == TRIES || is_stopped(s) || (result == CURLE_OK && status < 500 && status != 429))
            break;
        (void)poll(NULL, 0, tried * AGAIN_MS);
    }
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_HTTPHEADER, (struct curl_slist *)NULL);
    s->lib.curl_slist_free_all(headers);
    return rc != 0 ? rc : judge(s, result, status, why);
}

static int request_object(struct s3 *s, const char *method, const char *name, struct pr_slice body, struct pr_buf *why)
{
    char *url = pr_strdup_printf("%s/%s%s", s->bucket_url, s->prefix, name);
    int rc = request(s, method, url, body, why);
    pr_free(url);
    return rc;
}

static int put_object(void *self, const char *name, struct pr_slice stored, struct pr_buf *why)
{
    return request_object(self, "PUT", name, stored, why);
}

static int get_object(void *self, const char *name, struct pr_buf *out, struct pr_buf *why)
{
    struct s3 *s = self;
    PR_TRY(request_object(s, "GET", name, (struct pr_slice){0}, why));
    pr_buf_add(out, pr_buf_slice(&s->answer));
    return 0;
}

static int remove_object(void *self, const char *name, struct pr_buf *why)
{
    int rc = request_object(self, "DELETE", name, (struct pr_slice){0}, why);
    return rc == PR_ENOTFOUND ? 0 : rc;
}

static int list_objects(void *self, const char *folder, struct storage_names *out, struct pr_buf *why)
{
    struct s3 *s = self;
    struct pr_buf url = {0};
    struct pr_slice next = {0};
    int rc = 0;
    for (unsigned page = 0; rc == 0 && (page == 0 || next.len > 0); page++) {
        pr_buf_clear(&url);
        pr_buf_printf(&url, "%s?%s", s->bucket_url, page > 0 ? "continuation-token=" : "");
        pr_percent_encode(next, &url);
        pr_buf_printf(&url, "%slist-type=2&prefix=", page > 0 ? "&" : "");
        pr_percent_encode(pr_slice_str(s->prefix), &url);
        pr_percent_encode(pr_slice_str(folder), &url);
        rc = page == PAGES_MAX ? PR_ETOOBIG : request(s, "GET", pr_buf_cstr(&url), (struct pr_slice){0}, why);
        if (rc == 0 && pr_s3_page_parse(pr_buf_slice(&s->answer), s->prefix, folder, out, &next) != 0) {
            pr_buf_str(why, "the answer is not a list of objects: check backup.s3.endpoint");
            rc = PR_EIO;
        }
    }
    pr_buf_fini(&url);
    return rc;
}

const struct medium pr_medium_s3 = {open_bucket, close_bucket, put_object, get_object, remove_object, list_objects};
