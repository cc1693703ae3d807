/* Exchanges of PLAIN, LOGIN and SCRAM; the client's side of SCRAM is computed here from RFC 5802 3. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/auth/sasl.h"
#include "common/base/alloc.h"
#include "common/base/base64.h"

#define YESCRYPT_X "$y$j9T$F5Jx5fExrKuPp53xLKQ..1$6foLM1JhGupouWKMU70wxK61Kw9ZnecbACjJwRadqM2" /* of "x" */

static struct pr_users *users(void)
{
    struct pr_buf text = {NULL, 0, 0};
    struct pr_scram_keys k;
    struct pr_users *u = NULL;
    char *error = NULL;
    pr_scram_derive(PR_SLICE_LIT("pencil"), PR_SLICE_LIT("0123456789abcdef"), 4096, &k);
    pr_user_format(PR_SLICE_LIT("alice"), YESCRYPT_X, NULL, &text);
    pr_user_format(PR_SLICE_LIT("user"), YESCRYPT_X, &k, &text);
    pr_user_format(PR_SLICE_LIT("a,b=c"), YESCRYPT_X, &k, &text);
    assert_int_equal(pr_users_parse(pr_buf_slice(&text), &u, &error), 0);
    pr_buf_fini(&text);
    return u;
}

static struct pr_sasl *make(enum pr_sasl_mechanism m, const char *exporter, bool plus)
{
    struct pr_users *u = users();
    struct pr_sasl *s = pr_sasl_new(&(struct pr_sasl_options){
        .mechanism = m, .users = u, .plus_offered = plus, .tls_exporter = pr_slice_str(exporter)});
    pr_users_unref(u);
    return s;
}

static enum pr_sasl_result finish(struct pr_sasl *s, enum pr_sasl_result r)
{
    if (r == PR_SASL_VERIFY)
        r = pr_sasl_verify(s);
    pr_sasl_free(s);
    return r;
}

static void plain(void **state)
{
    (void)state;
    static const struct {
        struct pr_slice message;
        enum pr_sasl_result result;
    } rows[] = {
        {PR_SLICE_LIT("\0alice\0x"), PR_SASL_OK},
        {PR_SLICE_LIT("alice\0alice\0x"), PR_SASL_OK},
        {PR_SLICE_LIT("ALICE\0alice\0x"), PR_SASL_OK},
        {PR_SLICE_LIT("user\0alice\0x"), PR_SASL_FAILED},
        {PR_SLICE_LIT("\0alice\0y"), PR_SASL_FAILED},
        {PR_SLICE_LIT("\0alicf\0x"), PR_SASL_FAILED},
        {PR_SLICE_LIT("\0Alice\0x"), PR_SASL_OK},
        {PR_SLICE_LIT("\0alice\0"), PR_SASL_MALFORMED},
        {PR_SLICE_LIT("\0\0x"), PR_SASL_MALFORMED},
        {PR_SLICE_LIT("\0alice"), PR_SASL_MALFORMED},
        {PR_SLICE_LIT("alice"), PR_SASL_MALFORMED},
        {PR_SLICE_LIT(""), PR_SASL_MALFORMED},
        {PR_SLICE_LIT("\0alice\0x\0"), PR_SASL_MALFORMED},
        {PR_SLICE_LIT("\0ali\rce\0x"), PR_SASL_MALFORMED},
        {PR_SLICE_LIT("\n\0alice\0x"), PR_SASL_MALFORMED},
        {PR_SLICE_LIT("\0al\xffice\0x"), PR_SASL_MALFORMED},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_sasl *s = make(PR_SASL_PLAIN, "", false);
        struct pr_buf out = {NULL, 0, 0};
        assert_int_equal(pr_sasl_start(s, pr_slice(NULL, 0), &out), PR_SASL_CHALLENGE);
        assert_int_equal(out.len, 0);
        assert_int_equal(finish(s, pr_sasl_respond(s, rows[i].message, &out)), rows[i].result);
        s = make(PR_SASL_PLAIN, "", false);
        assert_int_equal(finish(s, pr_sasl_start(s, rows[i].message, &out)), rows[i].result);
        pr_buf_fini(&out);
    }
}

static void too_long(void **state)
{
    (void)state;
    char long_text[4200];
    struct pr_buf out = {NULL, 0, 0};
    memset(long_text, 'a', sizeof long_text);
    for (unsigned m = 0; m < PR_SASL_MECHANISM_NR; m++) {
        struct pr_sasl *s = make((enum pr_sasl_mechanism)m, "", false);
        assert_int_equal(finish(s, pr_sasl_start(s, pr_slice(long_text, sizeof long_text), &out)), PR_SASL_MALFORMED);
    }
    struct pr_sasl *s = make(PR_SASL_LOGIN, "", false);
    assert_int_equal(finish(s, pr_sasl_start(s, pr_slice(long_text, 256), &out)), PR_SASL_MALFORMED);
    pr_buf_fini(&out);
}

static void login(void **state)
{
    (void)state;
    struct pr_buf out = {NULL, 0, 0};
    struct pr_sasl *s = make(PR_SASL_LOGIN, "", false);
    assert_int_equal(pr_sasl_start(s, pr_slice(NULL, 0), &out), PR_SASL_CHALLENGE);
    assert_true(pr_slice_eq_str(pr_buf_slice(&out), "Username:"));
    pr_buf_clear(&out);
    assert_int_equal(pr_sasl_respond(s, PR_SLICE_LIT("alice"), &out), PR_SASL_CHALLENGE);
    assert_true(pr_slice_eq_str(pr_buf_slice(&out), "Password:"));
    assert_int_equal(pr_sasl_respond(s, PR_SLICE_LIT("x"), &out), PR_SASL_VERIFY);
    assert_true(pr_slice_eq_str(pr_sasl_login(s), "alice"));
    assert_int_equal(finish(s, PR_SASL_VERIFY), PR_SASL_OK);
    s = make(PR_SASL_LOGIN, "", false);
    assert_int_equal(pr_sasl_start(s, PR_SLICE_LIT("alice"), &out), PR_SASL_CHALLENGE);
    assert_int_equal(finish(s, pr_sasl_respond(s, PR_SLICE_LIT("X"), &out)), PR_SASL_FAILED);
    s = make(PR_SASL_LOGIN, "", false);
    assert_int_equal(pr_sasl_start(s, PR_SLICE_LIT("nobody"), &out), PR_SASL_CHALLENGE);
    assert_int_equal(finish(s, pr_sasl_respond(s, PR_SLICE_LIT("x"), &out)), PR_SASL_FAILED);
    pr_buf_fini(&out);
}

/* A password that was right once is not hashed again; other passwords and users gain nothing by that. */
static void proven_before(void **state)
{
    (void)state;
    static const struct {
        enum pr_sasl_mechanism m;
        struct pr_slice initial;
        enum pr_sasl_result result;
    } rows[] = {
        {PR_SASL_PLAIN, PR_SLICE_LIT("\0alice\0y"), PR_SASL_VERIFY},
        {PR_SASL_PLAIN, PR_SLICE_LIT("\0alice\0y"), PR_SASL_VERIFY}, /* a wrong password is not remembered */
        {PR_SASL_PLAIN, PR_SLICE_LIT("\0alice\0x"), PR_SASL_VERIFY},
        {PR_SASL_PLAIN, PR_SLICE_LIT("\0alice\0x"), PR_SASL_OK},
        {PR_SASL_PLAIN, PR_SLICE_LIT("\0alice\0y"), PR_SASL_VERIFY},
        {PR_SASL_PLAIN, PR_SLICE_LIT("\0user\0x"), PR_SASL_VERIFY},
        {PR_SASL_PLAIN, PR_SLICE_LIT("user\0alice\0x"), PR_SASL_VERIFY}, /* for another */
        {PR_SASL_LOGIN, PR_SLICE_LIT("alice"), PR_SASL_OK},
    };
    struct pr_users *u = users();
    struct pr_buf out = {NULL, 0, 0};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_sasl *s = pr_sasl_new(&(struct pr_sasl_options){.mechanism = rows[i].m, .users = u});
        enum pr_sasl_result r = pr_sasl_start(s, rows[i].initial, &out);
        if (r == PR_SASL_CHALLENGE)
            r = pr_sasl_respond(s, PR_SLICE_LIT("x"), &out);
        assert_int_equal(r, rows[i].result);
        (void)finish(s, r);
    }
    pr_buf_fini(&out);
    pr_users_unref(u);
}

/* ---- SCRAM ---- */

static void hmac(const char *key, size_t n, struct pr_slice data, char out[32])
{
    unsigned len = 32;
    assert_non_null(HMAC(EVP_sha256(), key, (int)n, (const unsigned char *)data.ptr, data.len, (unsigned char *)out, &len));
}

/* Uses the salt and iterations of users(). */
static void prove(const char *password, struct pr_slice auth_message, char proof[32])
{
    char salted[32], client[32], stored[32], signature[32];
    PKCS5_PBKDF2_HMAC(password, (int)strlen(password), (const unsigned char *)"0123456789abcdef", 16, 4096, EVP_sha256(), 32,
                      (unsigned char *)salted);
    hmac(salted, 32, PR_SLICE_LIT("Client Key"), client);
    EVP_Digest(client, 32, (unsigned char *)stored, NULL, EVP_sha256(), NULL);
    hmac(stored, 32, auth_message, signature);
    for (size_t i = 0; i < 32; i++)
        proof[i] = (char)(client[i] ^ signature[i]);
}

struct dialogue {
    enum pr_sasl_mechanism mechanism;
    bool plus;
    const char *exporter;
    const char *gs2, *bare;     /* of the client's first message */
    const char *binding;        /* what the client binds to, behind gs2 */
    const char *password;
    const char *nonce_suffix;   /* the client's nonce at the end is wrong by this */
    enum pr_sasl_result first, final;
};

static void run(const struct dialogue *d)
{
    struct pr_sasl *s = make(d->mechanism, d->exporter == NULL ? "" : d->exporter, d->plus);
    struct pr_buf m = {NULL, 0, 0}, out = {NULL, 0, 0}, c = {NULL, 0, 0}, auth = {NULL, 0, 0};
    char proof[32];
    pr_buf_printf(&m, "%s%s", d->gs2, d->bare);
    enum pr_sasl_result r = pr_sasl_start(s, pr_buf_slice(&m), &out);
    if (r != d->first)
        fail_msg("%s%s: %d", d->gs2, d->bare, r);
    if (r == PR_SASL_CHALLENGE) {
        struct pr_slice rest, nonce = pr_slice_cut(pr_buf_slice(&out), ',', &rest);
        assert_true(pr_slice_starts(rest, PR_SLICE_LIT("s=")));
        pr_buf_printf(&c, "%s%s", d->gs2, d->binding == NULL ? "" : d->binding);
        pr_buf_clear(&m);
        pr_buf_str(&m, "c=");
        pr_mail_base64_encode(pr_buf_slice(&c), &m);
        pr_buf_printf(&m, ",%.*s%s", PR_SLICE_ARG(nonce), d->nonce_suffix == NULL ? "" : d->nonce_suffix);
        pr_buf_printf(&auth, "%s,%.*s,%.*s", d->bare, PR_SLICE_ARG(pr_buf_slice(&out)), PR_SLICE_ARG(pr_buf_slice(&m)));
        prove(d->password, pr_buf_slice(&auth), proof);
        pr_buf_str(&m, ",p=");
        pr_mail_base64_encode(pr_slice(proof, 32), &m);
        pr_buf_clear(&out);
        r = pr_sasl_respond(s, pr_buf_slice(&m), &out);
        if (r == PR_SASL_CHALLENGE) {
            assert_true(pr_slice_starts(pr_buf_slice(&out), PR_SLICE_LIT("v=")));
            r = pr_sasl_respond(s, pr_slice("", 0), &out);
        }
        if (r != d->final)
            fail_msg("%s%s: in the end %d", d->gs2, d->bare, r);
    }
    pr_sasl_free(s);
    pr_buf_fini(&m);
    pr_buf_fini(&out);
    pr_buf_fini(&c);
    pr_buf_fini(&auth);
}

#define SCRAM PR_SASL_SCRAM_SHA_256
#define PLUS PR_SASL_SCRAM_SHA_256_PLUS
#define GO PR_SASL_CHALLENGE
#define P "p=tls-exporter,,"

static void scram(void **state)
{
    (void)state;
    static const struct dialogue rows[] = {
        {SCRAM, false, NULL, "n,,", "n=user,r=abc", NULL, "pencil", NULL, GO, PR_SASL_OK},
        {SCRAM, false, NULL, "y,,", "n=user,r=abc", NULL, "pencil", NULL, GO, PR_SASL_OK},
        {SCRAM, false, NULL, "n,a=user,", "n=user,r=abc", NULL, "pencil", NULL, GO, PR_SASL_OK},
        {SCRAM, false, NULL, "n,,", "n=user,r=abc,x=ext", NULL, "pencil", NULL, GO, PR_SASL_OK},
        {SCRAM, false, NULL, "n,,", "n=a=2Cb=3Dc,r=abc", NULL, "pencil", NULL, GO, PR_SASL_OK},
        {SCRAM, false, NULL, "n,,", "n=user,r=abc", NULL, "pencils", NULL, GO, PR_SASL_FAILED},
        {SCRAM, false, NULL, "n,,", "n=user,r=abc", NULL, "pencil", "x", GO, PR_SASL_FAILED},
        {SCRAM, false, NULL, "n,,", "n=user,r=abc", "bound", "pencil", NULL, GO, PR_SASL_FAILED},
        {SCRAM, false, NULL, "n,a=alice,", "n=user,r=abc", NULL, "pencil", NULL, GO, PR_SASL_FAILED},
        /* An unknown user and a user without keys get the same answers. */
        {SCRAM, false, NULL, "n,,", "n=nobody,r=abc", NULL, "pencil", NULL, GO, PR_SASL_FAILED},
        {SCRAM, false, NULL, "n,,", "n=alice,r=abc", NULL, "x", NULL, GO, PR_SASL_FAILED},
        /* The client believes that we cannot bind the channel, although we offered it: somebody has changed the offer. */
        {SCRAM, true, "tls", "y,,", "n=user,r=abc", NULL, "pencil", NULL, PR_SASL_FAILED, 0},
        {SCRAM, true, "tls", "n,,", "n=user,r=abc", NULL, "pencil", NULL, GO, PR_SASL_OK},
        {SCRAM, true, "tls", P, "n=user,r=abc", "tls", "pencil", NULL, PR_SASL_FAILED, 0},
        {PLUS, true, "tls", P, "n=user,r=abc", "tls", "pencil", NULL, GO, PR_SASL_OK},
        {PLUS, true, "tls", P, "n=user,r=abc", "tlt", "pencil", NULL, GO, PR_SASL_FAILED},
        {PLUS, true, "tls", P, "n=user,r=abc", NULL, "pencil", NULL, GO, PR_SASL_FAILED},
        {PLUS, true, "tls", "n,,", "n=user,r=abc", NULL, "pencil", NULL, PR_SASL_FAILED, 0},
        {PLUS, true, "tls", "p=tls-unique,,", "n=user,r=abc", "tls", "pencil", NULL, PR_SASL_FAILED, 0},
        /* Grammar. */
        {SCRAM, false, NULL, "", "n=user,r=abc", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "x,,", "n=user,r=abc", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "n,", "n=user,r=abc", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "n,user,", "n=user,r=abc", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "p=,,", "n=user,r=abc", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "n,,", "m=x,n=user,r=abc", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "n,,", "n=,r=abc", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "n,,", "n=us=2cer,r=abc", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "n,,", "n=us\ner,r=abc", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "n,,", "n=user,r=", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "n,,", "n=user,r=a b", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
        {SCRAM, false, NULL, "n,,", "n=user", NULL, "pencil", NULL, PR_SASL_MALFORMED, 0},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        run(&rows[i]);
}

static void scram_final_grammar(void **state)
{
    (void)state;
    static const char *const rows[] = {"", "c=biws", "c=biws,r=abc", "c=biws,r=abc,p=", "c=biws,r=abc,p=AAAA", "r=abc,c=biws,p=AAAA",
                                       "c=biws,p=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf out = {NULL, 0, 0};
        struct pr_sasl *s = make(SCRAM, "", false);
        assert_int_equal(pr_sasl_start(s, PR_SLICE_LIT("n,,n=user,r=abc"), &out), PR_SASL_CHALLENGE);
        assert_int_equal(finish(s, pr_sasl_respond(s, pr_slice_str(rows[i]), &out)), PR_SASL_MALFORMED);
        pr_buf_fini(&out);
    }
}

/* The dialogue of RFC 7677 3. */
static void rfc7677(void **state)
{
    (void)state;
    struct pr_scram_keys k;
    struct pr_scram_final f;
    char signature[32];
    struct pr_buf salt = {NULL, 0, 0}, v = {NULL, 0, 0};
    static const char auth[] =
        "n=user,r=rOprNGfwEbeRWgbNEkqO,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,"
        "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    assert_int_equal(pr_mail_base64_decode(PR_SLICE_LIT("W22ZaJ0SNY7soEsUEjb6gQ=="), &salt), 0);
    pr_scram_derive(PR_SLICE_LIT("pencil"), pr_buf_slice(&salt), 4096, &k);
    assert_int_equal(pr_scram_parse_final(PR_SLICE_LIT("c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
                                                       "p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="), &f), 0);
    assert_true(pr_scram_check(&k, pr_slice_str(auth), f.proof, signature));
    pr_mail_base64_encode(pr_slice(signature, 32), &v);
    assert_true(pr_slice_eq_str(pr_buf_slice(&v), "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
    f.proof[31] = (char)(f.proof[31] ^ 1);
    assert_false(pr_scram_check(&k, pr_slice_str(auth), f.proof, signature));
    pr_buf_fini(&salt);
    pr_buf_fini(&v);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plain), cmocka_unit_test(too_long),            cmocka_unit_test(login), cmocka_unit_test(proven_before),
        cmocka_unit_test(scram), cmocka_unit_test(scram_final_grammar), cmocka_unit_test(rfc7677),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
