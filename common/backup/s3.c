/* s3.c - objects in a bucket, each by one request. libcurl signs them. Before version 8.1 it neither sorts nor encodes
 * a query for that, so queries are written here in their canonical form. */
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <poll.h>
#include <stdio.h>

#include "common/backup/medium.h"
#include "common/backup/s3_identity.h"
#include "common/backup/s3_text.h"
#include "common/base/array.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/scan.h"
#include "common/net/client/libcurl.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"

enum { CONNECT_MS = 10000, STALL_S = 30, STALL_BYTES_PER_S = 1024 };
enum { TRIES = 8, TRIES_UNANSWERED = 3, AGAIN_MS = 200, AGAIN_MAX_MS = 20000, NAP_MS = 50 };
enum { CREDENTIALS_MAX = 16 << 10, REGION_MAX = 64, PAGES_MAX = 10000 };

struct s3 {
    struct pr_libcurl lib;
    CURL *easy;
    const _Atomic bool *stop;
    struct pr_arena arena;
    struct bucket {
        const char *url, *list_url, *prefix /* empty, or with its slash */, *region, *credentials_file;
        struct pr_expiring *identity; /* instead of the file */
    } bucket;
    bool is_duplicate; /* it borrows the bucket */
    bool versioned;    /* an answer has shown it */

    /* Of the last request. */
    struct pr_buf answer;
    uint64_t retry_after_s;
    char region[REGION_MAX];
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

static size_t on_header(char *bytes, size_t size, size_t n, void *data)
{
    struct s3 *s = data;
    struct pr_slice value, name = pr_slice_cut(pr_slice(bytes, size * n), ':', &value);
    value = pr_slice_strip(value);
    if (pr_slice_ieq_str(name, "Retry-After"))
        (void)!pr_parse_u64(value, UINT32_MAX, &s->retry_after_s);
    else if (pr_slice_ieq_str(name, "x-amz-bucket-region") && value.len > 0 && pr_all_alnum(value, "-_"))
        (void)snprintf(s->region, sizeof s->region, "%.*s", PR_SLICE_ARG(value));
    else if (pr_slice_ieq_str(name, "x-amz-version-id") && value.len > 0 && !pr_slice_eq_str(value, "null"))
        s->versioned = true;
    return size * n;
}

static void close_bucket(void *self)
{
    struct s3 *s = self;
    if (s->easy != NULL)
        s->lib.curl_easy_cleanup(s->easy);
    if (!s->is_duplicate)
        pr_expiring_free(s->bucket.identity);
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

static int make_handle(struct s3 *s, struct pr_buf *why)
{
    s->easy = pr_curl_new(&s->lib, &(struct pr_curl_options){.stop = s->stop, .on_answer = on_answer, .data = s});
    const char *signing = pr_arena_printf(&s->arena, "aws:amz:%s:s3", s->bucket.region);
    if (s->easy == NULL || s->lib.curl_easy_setopt(s->easy, CURLOPT_AWS_SIGV4, signing) != CURLE_OK) {
        pr_buf_str(why, "this libcurl cannot sign requests for S3");
        return PR_EIO;
    }
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_LOW_SPEED_TIME, (long)STALL_S);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_LOW_SPEED_LIMIT, (long)STALL_BYTES_PER_S);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_ERRORBUFFER, s->error);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_HEADERFUNCTION, on_header);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_HEADERDATA, s);
    return 0;
}

static int open_bucket(const struct pr_conf_backup *c, const _Atomic bool *stop, void **ret, struct pr_buf *why)
{
    struct pr_slice bucket, prefix;
    if (!pr_conf_split_bucket(c->to, &bucket, &prefix)) {
        pr_buf_printf(why, "%s must be /DIRECTORY or s3://BUCKET/PREFIX", c->to);
        return PR_EIO;
    }
    struct s3 *s = *ret = pr_new(struct s3);
    const char *endpoint = c->s3.endpoint;
    if (endpoint == NULL)
        endpoint = pr_arena_printf(&s->arena, "https://s3.%s.amazonaws.com", c->s3.region);
    struct pr_slice host, scheme = pr_slice_cut(without_slashes(pr_slice_str(endpoint)), '/', &host);
    (void)pr_slice_cut(host, '/', &host);
    const char *url = c->s3.path_style ? pr_arena_printf(&s->arena, "%.*s//%.*s/%.*s", PR_SLICE_ARG(scheme),
                                                         PR_SLICE_ARG(host), PR_SLICE_ARG(bucket))
                                       : pr_arena_printf(&s->arena, "%.*s//%.*s.%.*s", PR_SLICE_ARG(scheme),
                                                         PR_SLICE_ARG(bucket), PR_SLICE_ARG(host));
    char *region = pr_arena_cstr(&s->arena, pr_slice_str(c->s3.region));
    s->stop = stop;
    s->bucket =
        (struct bucket){.url = url,
                        .list_url = c->s3.path_style ? url : pr_arena_printf(&s->arena, "%s/", url),
                        .prefix = pr_arena_printf(&s->arena, "%.*s%s", PR_SLICE_ARG(prefix), prefix.len > 0 ? "/" : ""),
                        .region = region,
                        .credentials_file = pr_arena_cstr(&s->arena, pr_slice_str(c->s3.credentials_file))};
    if (c->s3.credentials_file == NULL)
        s->bucket.identity = pr_expiring_new(pr_s3_identity_renew, region);
    PR_TRY(pr_libcurl_load(&s->lib, why));
    return make_handle(s, why);
}

static int duplicate(const void *self, void **ret, struct pr_buf *why)
{
    const struct s3 *first = self;
    struct s3 *s = *ret = pr_new(struct s3);
    *s = (struct s3){.lib = first->lib, .stop = first->stop, .bucket = first->bucket, .is_duplicate = true};
    return make_handle(s, why);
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
static int read_credentials(const struct s3 *s, struct pr_buf *text, struct s3_credentials *ret, struct pr_buf *why)
{
    if (s->bucket.identity != NULL) {
        PR_TRY(pr_expiring_wait(s->bucket.identity, s->stop, text, why));
        return pr_s3_credentials_parse(pr_buf_slice(text), ret) ? 0 : PR_EIO;
    }
    const char *path = s->bucket.credentials_file;
    struct pr_text_fault fault;
    int err = pr_file_read_text(path, CREDENTIALS_MAX, text, &fault);
    if (err == 0 && pr_s3_credentials_parse(pr_buf_slice(text), ret))
        return 0;
    pr_buf_printf(why, "%s: %s", path,
                  err != 0 ? strerrordesc_np(err)
                           : "it needs the lines aws_access_key_id = ID and aws_secret_access_key = SECRET");
    return PR_EIO;
}

/* Object Lock needs one. All servers know MD5, but OpenSSL lacks it in FIPS mode. */
static void add_checksum(struct s3 *s, struct pr_slice body, struct pr_slice sha256, struct curl_slist **headers)
{
    unsigned char md5[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    struct pr_buf text = {0};
    bool has_md5 = EVP_Digest(body.ptr, body.len, md5, &len, EVP_md5(), NULL) == 1;
    pr_mail_base64_encode(has_md5 ? pr_slice(md5, len) : sha256, &text);
    add_header(s, headers, has_md5 ? "Content-MD5" : "x-amz-checksum-sha256", pr_buf_slice(&text));
    pr_buf_fini(&text);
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
    if (body.len == 0) {
        (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_HTTPGET, 1L);
        return;
    }
    add_header(s, headers, "Content-Type", PR_SLICE_LIT("application/octet-stream"));
    add_checksum(s, body, pr_slice(hash, sizeof hash), headers);
}

static int judge(struct s3 *s, CURLcode result, long status, const struct s3_credentials *c, struct pr_buf *why)
{
    const struct pr_slice xml = pr_buf_slice(&s->answer);
    if (result == CURLE_OK && status / 100 == 2)
        return 0;
    if (is_stopped(s))
        return PR_ECLOSED;
    if (result != CURLE_OK) {
        pr_buf_str(why, s->error[0] != '\0' ? s->error : s->lib.curl_easy_strerror(result));
        return PR_EIO;
    }
    if (status == 404 && pr_slice_eq_str(pr_s3_first(xml, "Code"), "NoSuchKey"))
        return PR_ENOTFOUND;
    pr_buf_printf(why, "the server answers HTTP %ld", status);
    pr_s3_error_text(xml, c, why);
    if (s->region[0] != '\0' && strcmp(s->region, s->bucket.region) != 0)
        pr_buf_printf(why, " (set backup.s3.region to %s)", s->region);
    else if (status / 100 == 3)
        pr_buf_str(why, " (check backup.s3.region, backup.s3.endpoint and backup.s3.path_style)");
    else if (status == 403)
        pr_buf_printf(why, " (check %s, backup.s3.region and this machine's clock)",
                      s->bucket.identity != NULL ? "the role's permissions" : "backup.s3.credentials_file");
    if (s->bucket.identity != NULL &&
        pr_has_word(PR_SLICE_LIT("ExpiredToken InvalidToken InvalidAccessKeyId"), pr_s3_first(xml, "Code")))
        pr_expiring_renew_now(s->bucket.identity);
    return PR_EIO;
}

/* A daemon soon tries again by itself, so it has less patience than a command with a server that is down. */
static unsigned tries_for(const struct s3 *s, CURLcode result, long status)
{
    if (result != CURLE_OK)
        return s->stop != NULL || result == CURLE_OPERATION_TIMEDOUT ? TRIES_UNANSWERED : 2 * TRIES_UNANSWERED;
    const bool temporary = (status >= 500 && status != 501) || status == 429 || status == 408 ||
                           (status / 100 == 4 && pr_has_word(PR_SLICE_LIT("RequestTimeout BadDigest OperationAborted"),
                                                             pr_s3_first(pr_buf_slice(&s->answer), "Code")));
    return temporary ? TRIES : 1;
}

static void back_off(const struct s3 *s, unsigned tried)
{
    const uint64_t least_ms = (uint64_t)AGAIN_MS << (tried - 1), drawn_ms = least_ms + pr_random_seed() % least_ms / 2;
    const uint64_t wait_ms = PR_MAX(drawn_ms, s->retry_after_s * 1000);
    for (uint64_t ms = 0; ms < wait_ms && ms < AGAIN_MAX_MS && !is_stopped(s); ms += NAP_MS)
        (void)poll(NULL, 0, NAP_MS);
}

static int perform(struct s3 *s, const struct s3_credentials *c, struct pr_buf *why)
{
    set_secret(s, CURLOPT_USERNAME, c->id);
    set_secret(s, CURLOPT_PASSWORD, c->secret);
    for (unsigned tried = 1; !is_stopped(s); tried++) {
        long status = 0;
        pr_buf_clear(&s->answer);
        s->retry_after_s = 0;
        s->region[0] = '\0';
        CURLcode result = s->lib.curl_easy_perform(s->easy);
        (void)s->lib.curl_easy_getinfo(s->easy, CURLINFO_RESPONSE_CODE, &status);
        if (tried >= tries_for(s, result, status))
            return judge(s, result, status, c, why);
        back_off(s, tried);
    }
    return PR_ECLOSED;
}

static int request(struct s3 *s, const char *method, const char *url, struct pr_slice body, struct pr_buf *why)
{
    struct curl_slist *headers = NULL;
    struct s3_credentials c = {0};
    struct pr_buf secrets = {0};
    int rc = read_credentials(s, &secrets, &c, why);
    set_body(s, body, &headers);
    if (c.token.len > 0)
        add_header(s, &headers, "x-amz-security-token", c.token);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_URL, url);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_CUSTOMREQUEST, method);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_HTTPHEADER, headers);
    if (rc == 0)
        rc = perform(s, &c, why);
    (void)s->lib.curl_easy_setopt(s->easy, CURLOPT_HTTPHEADER, (struct curl_slist *)NULL);
    s->lib.curl_slist_free_all(headers);
    pr_buf_wipe(&secrets);
    return rc;
}

static int request_object(struct s3 *s, const char *method, const char *name, struct pr_slice body, struct pr_buf *why)
{
    char *url = pr_strdup_printf("%s/%s%s", s->bucket.url, s->bucket.prefix, name);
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

/* Appends "name=value&", unless the value is empty. */
static void add_parameter(struct pr_buf *url, const char *name, const char *prefix, struct pr_slice value)
{
    if (value.len == 0)
        return;
    pr_buf_printf(url, "%s=", name);
    pr_percent_encode(pr_slice_str(prefix), url);
    pr_percent_encode(value, url);
    pr_buf_char(url, '&');
}

static int list_objects(void *self, const char *folder, struct storage_names *out, struct pr_buf *why)
{
    struct s3 *s = self;
    struct pr_buf url = {0};
    struct pr_slice token = {0}, after = {0};
    int rc = 0;
    for (unsigned page = 0; rc == 0 && (page == 0 || token.len > 0); page++) {
        const size_t before = out->n;
        pr_buf_clear(&url);
        pr_buf_printf(&url, "%s?", s->bucket.list_url);
        if (after.len == 0)
            add_parameter(&url, "continuation-token", "", token);
        pr_buf_str(&url, "list-type=2&");
        add_parameter(&url, "prefix", s->bucket.prefix, pr_slice_str(folder));
        add_parameter(&url, "start-after", s->bucket.prefix, after);
        url.len--;
        rc = page == PAGES_MAX ? PR_ETOOBIG : request(s, "GET", pr_buf_cstr(&url), (struct pr_slice){0}, why);
        if (rc == 0 && pr_s3_page_parse(pr_buf_slice(&s->answer), s->bucket.prefix, folder, out, &token) != 0) {
            pr_buf_str(why, "the answer is not a list of objects: check backup.s3.endpoint");
            rc = PR_EIO;
        }
        /* libcurl 8.14 signs an encoded plus sign as a blank. Amazon's tokens have them, and our names do not. */
        const bool by_name = rc == 0 && out->n > before && pr_slice_find(token, '+') != SIZE_MAX;
        after = pr_slice_str(by_name ? out->names[out->n - 1] : NULL);
    }
    pr_buf_fini(&url);
    return rc;
}

/* ---- versions ---- */

static bool has_versions(const void *self) { return ((const struct s3 *)self)->versioned; }

static int list_versions(void *self, const char *folder, struct storage_versions *out, struct pr_buf *why)
{
    struct s3 *s = self;
    const struct pr_slice under = pr_arena_format(&out->arena, "%s%s", s->bucket.prefix, folder);
    struct pr_slice page = {0};
    struct s3_version v;
    for (unsigned i = 0; i < PAGES_MAX && (i == 0 || pr_slice_eq_str(pr_s3_first(page, "IsTruncated"), "true")); i++) {
        struct pr_buf url = {0};
        pr_buf_printf(&url, "%s?", s->bucket.list_url);
        add_parameter(&url, "key-marker", "", pr_s3_first(page, "NextKeyMarker"));
        add_parameter(&url, "prefix", "", under);
        add_parameter(&url, "version-id-marker", "", pr_s3_first(page, "NextVersionIdMarker"));
        pr_buf_str(&url, "versions=");
        PR_TRY(request(s, "GET", pr_arena_take_cstr(&out->arena, &url), (struct pr_slice){0}, why));
        page = pr_buf_slice(&s->answer);
        for (struct pr_slice rest = page; pr_s3_version_next(&rest, &v);) {
            const bool wanted =
                under.ptr[under.len - 1] == '/' ? pr_slice_starts(v.key, under) : pr_slice_eq(v.key, under);
            if (v.id.len == 0 || !wanted || !pr_storage_is_name(pr_slice_from(v.key, strlen(s->bucket.prefix))))
                continue;
            PR_ARRAY_GROW(out->of, out->n, out->cap, 64);
            out->of[out->n++] = (struct storage_version){
                .name = pr_arena_cstr(&out->arena, pr_slice_from(v.key, strlen(s->bucket.prefix))),
                .id = pr_arena_cstr(&out->arena, v.id),
                .written_s = v.written_s,
                .latest = v.latest,
                .marker = v.marker};
        }
    }
    return 0;
}

static int remove_version(void *self, const struct storage_version *v, struct pr_buf *why)
{
    struct pr_buf name = {0};
    pr_buf_printf(&name, "%s?versionId=", v->name);
    pr_percent_encode(pr_slice_str(v->id), &name);
    int rc = remove_object(self, pr_buf_cstr(&name), why);
    pr_buf_fini(&name);
    return rc;
}

const struct medium pr_medium_s3 = {open_bucket,  close_bucket, put_object,   get_object,    remove_object,
                                    list_objects, duplicate,    has_versions, list_versions, remove_version};
