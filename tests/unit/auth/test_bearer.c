/* Messages of clients with tokens (RFC 7628, XOAUTH2), and what tokens say (RFC 7519, RFC 7662). */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "common/auth/bearer.h"
#include "common/auth/claims.h"
#include "common/auth/jwks.h"
#include "common/base/alloc.h"

static void test_messages(void **state)
{
    (void)state;
    static const struct {
        const char *mechanism, *message, *login, *token; /* token NULL: malformed */
    } rows[] = {
        {"OAUTHBEARER", "n,a=user@example.com,\1host=h\1port=587\1auth=Bearer ab.c-_~+/=\1\1", "user@example.com", "ab.c-_~+/="},
        {"OAUTHBEARER", "n,,\1auth=bearer x\1\1", "", "x"},
        {"oauthbearer", "y,a=a=2Cb=3Dc,\1auth=Bearer x\1\1", "a,b=c", "x"},
        {"OAUTHBEARER", "p=tls-exporter,,\1auth=Bearer x\1\1", "", NULL},
        {"OAUTHBEARER", "n,a=a=2cb,\1auth=Bearer x\1\1", "", NULL},
        {"OAUTHBEARER", "n,,\1auth=Basic x\1\1", "", NULL},
        {"OAUTHBEARER", "n,,\1auth=Bearer x y\1\1", "", NULL},
        {"OAUTHBEARER", "n,,\1auth=Bearer x\1", "", NULL},
        {"OAUTHBEARER", "n,,\1auth=Bearer x\1\1more", "", NULL},
        {"OAUTHBEARER", "n,,\1\1", "", NULL},
        {"OAUTHBEARER", "", "", NULL},
        {"XOAUTH2", "user=a@b.example\1auth=Bearer x\1\1", "a@b.example", "x"},
        {"XOAUTH2", "auth=Bearer x\1\1", "", NULL},
        {"XOAUTH2", "user=a\nb\1auth=Bearer x\1\1", "", NULL},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf room = {0};
        struct pr_bearer b;
        int rc = pr_bearer_parse(pr_slice_str(rows[i].mechanism), pr_slice_str(rows[i].message), &room, &b);
        if ((rc == 0) != (rows[i].token != NULL))
            fail_msg("%s: %s", rows[i].mechanism, rows[i].message);
        if (rc == 0) {
            assert_true(pr_slice_eq_str(b.login, rows[i].login));
            assert_true(pr_slice_eq_str(b.token, rows[i].token));
        }
        pr_buf_fini(&room);
    }
}

static void test_claims(void **state)
{
    (void)state;
    static const char *const logins[] = {"email", "sub"};
    static const struct {
        const char *json;
        bool introspected;
        const char *login; /* NULL: refused */
    } rows[] = {
        {"{\"iss\":\"i\",\"aud\":\"a\",\"scope\":\"x smtp\",\"exp\":2000,\"email\":\"e@x.test\"}", false, "e@x.test"},
        {"{\"iss\":\"i\",\"aud\":[\"b\",\"a\"],\"scp\":[\"smtp\"],\"exp\":2000,\"sub\":\"s\"}", false, "s"},
        {"{\"iss\":\"i\",\"aud\":\"a\",\"scope\":\"smtp\",\"exp\":2000,\"email\":\"e@x.test\",\"email_verified\":false,\"sub\":\"s\"}", false, "s"},
        {"{\"iss\":\"i\",\"aud\":\"a\",\"scope\":\"smtp\",\"exp\":2000,\"email\":\"e@x.test\",\"email_verified\":\"false\",\"sub\":\"s\"}", false, "s"},
        {"{\"iss\":\"i\",\"aud\":\"a\",\"scope\":\"smtp\",\"email\":\"e@x.test\"}", false, NULL}, /* no end */
        {"{\"iss\":\"i\",\"aud\":\"a\",\"scope\":\"smtp\",\"email\":\"e@x.test\"}", true, NULL}, /* not active */
        {"{\"active\":true,\"iss\":\"i\",\"aud\":\"a\",\"scope\":\"smtp\",\"email\":\"e@x.test\"}", true, "e@x.test"},
        {"{\"active\":true,\"iss\":\"i\",\"aud\":\"a\",\"scope\":\"smtp\",\"email\":\"e@x.test\",\"exp\":900}", true, NULL},
        {"{\"iss\":\"j\",\"aud\":\"a\",\"scope\":\"smtp\",\"exp\":2000,\"email\":\"e@x.test\"}", false, NULL},
        {"{\"iss\":\"i\",\"aud\":\"ab\",\"scope\":\"smtp\",\"exp\":2000,\"email\":\"e@x.test\"}", false, NULL},
        {"{\"iss\":\"i\",\"aud\":\"a\",\"scope\":\"smtps\",\"exp\":2000,\"email\":\"e@x.test\"}", false, NULL},
        {"{\"iss\":\"i\",\"aud\":\"a\",\"scope\":\"smtp\",\"exp\":2000,\"nbf\":1500,\"email\":\"e@x.test\"}", false, NULL},
        {"{\"iss\":\"i\",\"aud\":\"a\",\"scope\":\"smtp\",\"exp\":2000,\"email\":\"a b:c\"}", false, NULL},
        {"{\"iss\":\"i\",\"iss\":\"j\"}", false, NULL},
        {"[]", false, NULL},
        {"", false, NULL},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_claims_rules r = {logins, 2, "i", "a", "smtp", false, rows[i].introspected, false};
        struct pr_buf login = {0};
        const char *why = pr_claims_login(pr_slice_str(rows[i].json), &r, (pr_wall){1000 * 1000}, &login);
        if ((why == NULL) != (rows[i].login != NULL))
            fail_msg("%s: %s", rows[i].json, why == NULL ? "good" : why);
        if (why == NULL)
            assert_string_equal(pr_buf_cstr(&login), rows[i].login);
        pr_buf_fini(&login);
    }
}

static void test_a_name_that_is_only_shown(void **state)
{
    static const char *const names[] = {"email", "name", "sub"};
    static const char json[] = "{\"exp\":9,\"email\":\"\",\"name\":\"a\\nb\",\"sub\":\"system:Ann Example\"}";
    struct pr_claims_rules r = {.login = names, .n_login = 2, .only_shown = true};
    struct pr_buf name = {0};
    (void)state;
    assert_non_null(pr_claims_login(pr_slice_str(json), &r, (pr_wall){0}, &name));
    r.n_login = 3;
    assert_null(pr_claims_login(pr_slice_str(json), &r, (pr_wall){0}, &name));
    assert_string_equal(pr_buf_cstr(&name), "system:Ann Example");
    pr_buf_fini(&name);
}

/* The key and signature of RFC 8037 A.2 and A.4. */
static void test_rfc8037(void **state)
{
    (void)state;
    static const char jwks[] = "{\"keys\":[{\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"x\":\"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo\"}]}";
    static const char token[] = "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc."
                                "hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg";
    struct pr_jwks *k = NULL;
    struct pr_buf claims = {0};
    const char *why;
    assert_int_equal(pr_jwks_parse(pr_slice_str(jwks), &k, &why), 0);
    assert_null(pr_jwks_open(k, pr_slice_str(token), &claims));
    assert_string_equal(pr_buf_cstr(&claims), "Example of Ed25519 signing");
    char other[sizeof token];
    for (size_t i = 0; i < sizeof token - 1; i++) {
        memcpy(other, token, sizeof token);
        other[i] = other[i] == 'A' ? 'B' : 'A';
        assert_non_null(pr_jwks_open(k, pr_slice_str(other), &claims));
    }
    pr_jwks_free(k);
    pr_buf_fini(&claims);
    assert_int_not_equal(pr_jwks_parse(PR_SLICE_LIT("{\"keys\":[{\"kty\":\"oct\",\"k\":\"AA\"}]}"), &k, &why), 0);
    assert_int_not_equal(pr_jwks_parse(PR_SLICE_LIT("x"), &k, &why), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_messages), cmocka_unit_test(test_claims),
        cmocka_unit_test(test_a_name_that_is_only_shown), cmocka_unit_test(test_rfc8037)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
