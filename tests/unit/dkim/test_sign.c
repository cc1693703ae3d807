/* Our signatures can be verified in every combination; no line is too long; keys and key files. */
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/mailauth/dkim/ring.h"
#include "common/mailauth/dkim/sign.h"
#include "common/mailauth/dkim/verify.h"
#include "tests/unit/mail/exact.h"

struct keys {
    struct dkim_key *key[DKIM_ALGORITHM_NR];
    struct pr_buf pem[DKIM_ALGORITHM_NR], record[DKIM_ALGORITHM_NR];
};

static int make_keys(void **state)
{
    struct keys *k = pr_new(struct keys);
    const char *text;
    for (unsigned i = 0; i < DKIM_ALGORITHM_NR; i++) {
        if (pr_dkim_key_generate((enum dkim_algorithm)i, 2048, &k->pem[i]) != 0 ||
            pr_dkim_key_parse(pr_buf_slice(&k->pem[i]), &k->key[i], &text) != 0 ||
            pr_dkim_key_record(k->key[i], &k->record[i]) != 0)
            return -1;
        (void)pr_buf_cstr(&k->record[i]);
    }
    *state = k;
    return 0;
}

static int free_keys(void **state)
{
    struct keys *k = *state;
    for (unsigned i = 0; i < DKIM_ALGORITHM_NR; i++) {
        pr_dkim_key_free(k->key[i]);
        pr_dkim_key_wipe(&k->pem[i]);
        pr_buf_fini(&k->record[i]);
    }
    pr_free(k);
    return 0;
}

static const char *const names[] = {"Sender", "List-Unsubscribe", "List-Unsubscribe-Post", "Content-Type"};
static const char *const over[] = {"To", "Subject", "Date"};

static const char message[] = "Received: by x\r\n"
                              "From: \"Joe\" <joe@example.com>\r\n"
                              "To : a@b.example,\r\n\t c@d.example  \r\n"
                              "Subject: first\r\n"
                              "sUBJECT:  second \t line\r\n"
                              "List-Unsubscribe: <https://example.com/u>\r\n"
                              "LIST-UNSUBSCRIBE-POST: List-Unsubscribe=One-Click\r\n"
                              "X-Empty:\r\n"
                              "Content-Type: text/plain; charset=utf-8\r\n"
                              "\r\n"
                              "Hello  w\xc3\xb6rld \r\n.\r\n\r\n\r\n";

static struct dkim_verdict verify(struct pr_slice signed_, const char *record, uint64_t now_s)
{
    struct dkim_header h;
    struct dkim_signature s;
    struct dkim_record *r = NULL;
    struct dkim_verdict v = {DKIM_RESULT_NR, "?"};
    size_t end = pr_dkim_header_end(signed_);
    uint8_t hash[DKIM_HASH_LEN];
    assert_int_equal(pr_dkim_header_split(pr_slice_head(signed_, end), &h), 0);
    if (pr_dkim_signature_parse(&h.fields[0], &s, &v) && pr_dkim_record_parse(pr_slice_str(record), &s, &r, &v)) {
        assert_int_equal(pr_dkim_hash_of_body(s.body, pr_slice_from(signed_, end), hash), 0);
        v = pr_dkim_verify(&s, r, &h, hash, 0, now_s);
    }
    pr_dkim_record_free(r);
    pr_dkim_signature_fini(&s);
    pr_dkim_header_fini(&h);
    return v;
}

static int sign(const struct dkim_plan *p, const struct dkim_key *key, struct pr_slice text, struct pr_buf *out)
{
    struct dkim_header h;
    uint8_t hash[DKIM_HASH_LEN];
    size_t end = pr_dkim_header_end(text);
    struct dkim_signer signer = {key, PR_SLICE_LIT("example.com"), PR_SLICE_LIT("s1")};
    assert_int_equal(pr_dkim_header_split(pr_slice_head(text, end), &h), 0);
    assert_int_equal(pr_dkim_hash_of_body(p->body, pr_slice_from(text, end), hash), 0);
    int rc = pr_dkim_sign(p, p->body, hash, &h, &signer, 1000, out);
    pr_dkim_header_fini(&h);
    if (rc == 0)
        pr_buf_add(out, text);
    return rc;
}

static void expect(struct dkim_verdict v, enum dkim_result result)
{
    if (v.result != result)
        fail_msg("%s (%s) instead of %s", pr_dkim_result_names[v.result], v.why, pr_dkim_result_names[result]);
}

/* RFC 5322 2.1.1: 78 octets in a line, and nothing but CRLF ends one. */
static void check_lines(struct pr_slice field)
{
    while (field.len > 0) {
        size_t n = pr_slice_find_slice(field, PR_SLICE_LIT("\r\n"));
        assert_true(n != SIZE_MAX && n > 1 && n <= DKIM_COLUMNS);
        field = pr_slice_from(field, n + 2);
        if (field.len > 0 && field.ptr[0] != ' ')
            break;
    }
}

enum { THREADS = 4, EACH = 20 };

struct signer_thread {
    pthread_t thread;
    const struct dkim_key *key;
    struct pr_buf first;
    bool same;
};

/* Both algorithms are deterministic: what has been signed before gets the same octets. */
static void *sign_again(void *data)
{
    struct signer_thread *t = data;
    struct dkim_plan p;
    struct pr_buf out = {0};
    pr_dkim_plan_init(&p, names, PR_ARRAY_LEN(names), over, PR_ARRAY_LEN(over));
    t->same = sign(&p, t->key, PR_SLICE_LIT(message), &t->first) == 0;
    for (unsigned i = 0; i < EACH; i++) {
        pr_buf_clear(&out);
        t->same = t->same && sign(&p, t->key, PR_SLICE_LIT(message), &out) == 0 &&
                  pr_slice_eq(pr_buf_slice(&out), pr_buf_slice(&t->first));
    }
    pr_buf_fini(&out);
    pr_dkim_plan_fini(&p);
    return NULL;
}

static void threads_share_a_key(void **state)
{
    const struct keys *k = *state;
    for (unsigned a = 0; a < DKIM_ALGORITHM_NR; a++) {
        struct signer_thread t[THREADS] = {{0}};
        for (unsigned i = 0; i < THREADS; i++) {
            t[i].key = k->key[a];
            assert_int_equal(pthread_create(&t[i].thread, NULL, sign_again, &t[i]), 0);
        }
        for (unsigned i = 0; i < THREADS; i++)
            assert_int_equal(pthread_join(t[i].thread, NULL), 0);
        expect(verify(pr_buf_slice(&t[0].first), k->record[a].ptr, 2000), DKIM_PASS);
        for (unsigned i = 0; i < THREADS; i++) {
            assert_true(t[i].same && pr_slice_eq(pr_buf_slice(&t[i].first), pr_buf_slice(&t[0].first)));
            if (i > 0)
                pr_buf_fini(&t[i].first);
        }
        pr_buf_fini(&t[0].first);
    }
}

static void round_trips(void **state)
{
    const struct keys *k = *state;
    struct dkim_plan p;
    struct pr_buf out = {0};
    pr_dkim_plan_init(&p, names, PR_ARRAY_LEN(names), over, PR_ARRAY_LEN(over));
    for (unsigned mode = 0; mode < 8; mode++) {
        enum dkim_algorithm a = (mode & 4) != 0 ? DKIM_RSA_SHA256 : DKIM_ED25519_SHA256;
        p.header = (mode & 1) != 0 ? DKIM_RELAXED : DKIM_SIMPLE;
        p.body = (mode & 2) != 0 ? DKIM_RELAXED : DKIM_SIMPLE;
        pr_buf_clear(&out);
        assert_int_equal(sign(&p, k->key[a], PR_SLICE_LIT(message), &out), 0);
        check_lines(pr_buf_slice(&out));
        expect(verify(pr_buf_slice(&out), k->record[a].ptr, 2000), DKIM_PASS);
        /* Any octet of the signed fields or of the body: every change is found, or is none under relaxed. */
        size_t from = pr_slice_find_slice(pr_buf_slice(&out), PR_SLICE_LIT("From: \""));
        for (size_t at = from + 7; at < out.len; at += a == DKIM_RSA_SHA256 ? 11 : 1) {
            char was = out.ptr[at];
            size_t line = pr_slice_rfind(pr_slice_head(pr_buf_slice(&out), at), '\n');
            if (was <= ' ' || was == ':' ||
                pr_slice_starts(pr_slice_from(pr_buf_slice(&out), line + 1), PR_SLICE_LIT("X-")))
                continue;
            out.ptr[at] = was == 'q' ? 'r' : 'q';
            if (verify(pr_buf_slice(&out), k->record[a].ptr, 2000).result == DKIM_PASS)
                fail_msg("mode %u, octet %zu: a change is not found", mode, at);
            out.ptr[at] = was;
        }
    }
    pr_buf_fini(&out);
    pr_dkim_plan_fini(&p);
}

static bool has(struct pr_slice text, const char *needle)
{
    return pr_slice_find_slice(text, pr_slice_str(needle)) != SIZE_MAX;
}

static void covers(void **state)
{
    const struct keys *k = *state;
    struct dkim_plan p;
    struct pr_buf out = {0}, flat = {0};
    pr_dkim_plan_init(&p, names, PR_ARRAY_LEN(names), over, PR_ARRAY_LEN(over));
    p.expire_s = 500;
    assert_int_equal(sign(&p, k->key[DKIM_ED25519_SHA256], PR_SLICE_LIT(message), &out), 0);
    size_t end = pr_slice_find_slice(pr_buf_slice(&out), PR_SLICE_LIT("\r\nReceived"));
    for (size_t i = 0; i < end; i++)
        if (out.ptr[i] != '\r' && out.ptr[i] != '\n' && out.ptr[i] != ' ')
            pr_buf_char(&flat, out.ptr[i]);
    /* From, To, Subject once more than they are there; Date though it is not; List-Unsubscribe(-Post) (RFC 8058 4). */
    assert_true(has(pr_buf_slice(&flat),
                    ";h=From:From:To:To:Subject:Subject:Subject:Date:List-Unsubscribe:List-Unsubscribe-Post:"
                    "Content-Type;"));
    assert_true(has(pr_buf_slice(&flat), ";t=1000;x=1500;"));
    assert_false(has(pr_buf_slice(&flat), ";l="));
    expect(verify(pr_buf_slice(&out), k->record[DKIM_ED25519_SHA256].ptr, 1500), DKIM_PASS);
    expect(verify(pr_buf_slice(&out), k->record[DKIM_ED25519_SHA256].ptr, 1501), DKIM_FAIL);
    pr_buf_fini(&out);
    pr_buf_fini(&flat);
    pr_dkim_plan_fini(&p);
}

/* Two fields of each name, one above and one below: oversigning finds an addition in either place. */
static void additions(void **state)
{
    const struct keys *k = *state;
    static const char *const added[] = {"From: eve@evil.example\r\n", "To: x@y.example\r\n", "Subject: other\r\n",
                                        "Date: Sat, 21 Nov 2026 00:00:00 +0000\r\n"};
    struct dkim_plan p;
    struct pr_buf out = {0}, text = {0};
    pr_dkim_plan_init(&p, names, PR_ARRAY_LEN(names), over, PR_ARRAY_LEN(over));
    assert_int_equal(sign(&p, k->key[DKIM_ED25519_SHA256], PR_SLICE_LIT(message), &out), 0);
    size_t top = pr_slice_find_slice(pr_buf_slice(&out), PR_SLICE_LIT("Received: by x"));
    size_t bottom = pr_slice_find_slice(pr_buf_slice(&out), PR_SLICE_LIT("Content-Type: text"));
    for (size_t i = 0; i < 2 * PR_ARRAY_LEN(added); i++) {
        size_t at = i % 2 == 0 ? top : bottom;
        pr_buf_clear(&text);
        pr_buf_append(&text, out.ptr, at);
        pr_buf_str(&text, added[i / 2]);
        pr_buf_append(&text, out.ptr + at, out.len - at);
        expect(verify(pr_buf_slice(&text), k->record[DKIM_ED25519_SHA256].ptr, 2000), DKIM_FAIL);
    }
    pr_buf_fini(&out);
    pr_buf_fini(&text);
    pr_dkim_plan_fini(&p);
}

static void bounds(void **state)
{
    const struct keys *k = *state;
    struct dkim_plan p;
    struct pr_buf text = {0}, out = {0};
    pr_dkim_plan_init(&p, names, PR_ARRAY_LEN(names), over, PR_ARRAY_LEN(over));
    for (unsigned i = 0; i < DKIM_SIGNED_MAX; i++)
        pr_buf_str(&text, "Subject: x\r\n");
    pr_buf_str(&text, "\r\nbody\r\n");
    assert_int_equal(sign(&p, k->key[DKIM_ED25519_SHA256], pr_buf_slice(&text), &out), PR_ETOOBIG);
    assert_int_equal(out.len, 0);
    /* As many as may be, and a field of a hundred thousand octets. */
    pr_buf_clear(&text);
    pr_buf_str(&text, "From: a@example.com\r\nTo: ");
    for (unsigned i = 0; i < 10000; i++)
        pr_buf_str(&text, "a@b.example,\r\n ");
    pr_buf_str(&text, "c@d.example\r\n");
    for (unsigned i = 0; i < DKIM_SIGNED_MAX - 6; i++)
        pr_buf_str(&text, "Subject: x\r\n");
    pr_buf_str(&text, "\r\nbody\r\n");
    assert_int_equal(sign(&p, k->key[DKIM_ED25519_SHA256], pr_buf_slice(&text), &out), 0);
    check_lines(pr_buf_slice(&out));
    expect(verify(pr_buf_slice(&out), k->record[DKIM_ED25519_SHA256].ptr, 2000), DKIM_PASS);
    pr_buf_fini(&text);
    pr_buf_fini(&out);
    pr_dkim_plan_fini(&p);
}

/* --- keys --- */

static const char rsa_1024[] = "-----BEGIN PRIVATE KEY-----\n"
                               "MIICdwIBADANBgkqhkiG9w0BAQEFAASCAmEwggJdAgEAAoGBAOQeU5CgFPNZGIaz\n"
                               "-----END PRIVATE KEY-----\n";

static void put_file(const char *path, struct pr_slice text, mode_t mode)
{
    (void)chmod(path, 0600); /* it may be read-only by now */
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text.ptr, text.len), (ssize_t)text.len);
    assert_int_equal(fchmod(fd, mode), 0);
    assert_int_equal(close(fd), 0);
}

static void files(void **state)
{
    const struct keys *k = *state;
    char path[] = "/tmp/dkim-test-XXXXXX";
    struct dkim_key *key = NULL;
    const char *text = "";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    (void)close(fd);
    static const struct {
        mode_t mode;
        int rc;
    } modes[] = {{0600, 0},          {0400, 0},          {0640, 0},         {0644, PR_EDENIED},
                 {0604, PR_EDENIED}, {0602, PR_EDENIED}, {0660, PR_EDENIED}};
    for (size_t i = 0; i < PR_ARRAY_LEN(modes); i++) {
        put_file(path, pr_buf_slice(&k->pem[DKIM_ED25519_SHA256]), modes[i].mode);
        assert_int_equal(pr_dkim_key_load(path, &key, &text), modes[i].rc);
        if (modes[i].rc == 0) {
            assert_int_equal(pr_dkim_key_algorithm(key), DKIM_ED25519_SHA256);
            pr_dkim_key_free(key);
        }
    }
    put_file(path, PR_SLICE_LIT("no key\n"), 0600);
    assert_int_equal(pr_dkim_key_load(path, &key, &text), PR_EPARSE);
    put_file(path, PR_SLICE_LIT(rsa_1024), 0600);
    assert_int_equal(pr_dkim_key_load(path, &key, &text), PR_EPARSE);
    put_file(path, PR_SLICE_LIT(""), 0600);
    assert_int_equal(pr_dkim_key_load(path, &key, &text), PR_EPARSE);
    (void)unlink(path);
    assert_int_equal(pr_dkim_key_load(path, &key, &text), PR_ENOTFOUND);
    assert_int_equal(pr_dkim_key_load("/dev/zero", &key, &text), PR_EIO);
}

static void lengths(void **state)
{
    (void)state;
    struct pr_buf pem = {0};
    struct dkim_key *key = NULL;
    const char *text = "";
    assert_int_equal(pr_dkim_key_generate(DKIM_RSA_SHA256, 1024, &pem), 0);
    assert_int_equal(pr_dkim_key_parse(pr_buf_slice(&pem), &key, &text), PR_ERANGE);
    assert_non_null(strstr(text, "2048"));
    pr_dkim_key_wipe(&pem);
}

static void ring(void **state)
{
    const struct keys *k = *state;
    char path[] = "/tmp/dkim-test-XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    (void)close(fd);
    put_file(path, pr_buf_slice(&k->pem[DKIM_RSA_SHA256]), 0600);
    const struct dkim_ring_spec specs[] = {
        {.pattern = "example.com", .selector = "a", .key_file = path},
        {.pattern = "*", .selector = "b", .key_file = path},
        {.pattern = ".example.com", .selector = "c", .key_file = path, .typed = true, .algorithm = DKIM_RSA_SHA256},
        {.pattern = "example.com", .selector = "d", .key_file = "/nonexistent"},
        {.pattern = "example.com", .selector = "e", .key_file = path, .typed = true, .algorithm = DKIM_ED25519_SHA256},
        {.pattern = ".sub.example.com", .selector = "f", .key_file = path, .domain = "example.org"},
    };
    struct dkim_ring *r = pr_dkim_ring_new(specs, PR_ARRAY_LEN(specs), NULL);
    const struct dkim_ring_key *x = pr_dkim_ring_find(r, PR_SLICE_LIT("example.com"));
    assert_string_equal(x->selector, "a");
    assert_string_equal(x->domain, "example.com");
    assert_non_null(x->key);
    x = x->next;
    assert_string_equal(x->selector, "d");
    assert_null(x->key);
    assert_non_null(strstr(x->why, "no such file"));
    x = x->next;
    assert_null(x->key);
    assert_non_null(strstr(x->why, "algorithm"));
    assert_null(x->next);
    x = pr_dkim_ring_find(r, PR_SLICE_LIT("a.b.example.com"));
    assert_string_equal(x->selector, "c");
    assert_string_equal(x->domain, "example.com");
    x = pr_dkim_ring_find(r, PR_SLICE_LIT("a.sub.example.com"));
    assert_string_equal(x->selector, "f");
    assert_string_equal(x->domain, "example.org");
    x = pr_dkim_ring_find(r, PR_SLICE_LIT("notexample.com"));
    assert_string_equal(x->selector, "b");
    assert_null(x->domain);
    pr_dkim_ring_free(r);
    r = pr_dkim_ring_new(specs, 1, NULL);
    assert_null(pr_dkim_ring_find(r, PR_SLICE_LIT("www.example.com")));
    pr_dkim_ring_free(r);
    (void)unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(threads_share_a_key),
        cmocka_unit_test(round_trips), cmocka_unit_test(covers),  cmocka_unit_test(additions), cmocka_unit_test(bounds),
        cmocka_unit_test(files),       cmocka_unit_test(lengths), cmocka_unit_test(ring),
    };
    return cmocka_run_group_tests(tests, make_keys, free_keys);
}
