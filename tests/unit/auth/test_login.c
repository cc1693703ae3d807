/* The client's side of a login, against the server's side in common/auth and against dishonest servers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/auth/login.h"
#include "common/auth/scram.h"
#include "common/base/alloc.h"
#include "common/base/base64.h"

static struct pr_login *make(const char *name, const char *password)
{
    return pr_login_new(pr_slice_str(name), pr_slice_str(password));
}

static void plain(void **state)
{
    (void)state;
    struct pr_login *l = make("user", "pass word");
    struct pr_exchange *d = pr_exchange_new(l);
    struct pr_buf out = {0};
    /* After a mechanism that the server does not know. */
    assert_true(pr_exchange_respond(d, PR_SASL_SCRAM_SHA_256, pr_slice(NULL, 0), &out));
    pr_buf_clear(&out);
    assert_true(pr_exchange_respond(d, PR_SASL_PLAIN, pr_slice(NULL, 0), &out));
    assert_true(pr_slice_eq(pr_buf_slice(&out), PR_SLICE_LIT("\0user\0pass word")));
    assert_true(pr_exchange_accept(d, PR_SASL_PLAIN));
    assert_false(pr_exchange_respond(d, PR_SASL_PLAIN, PR_SLICE_LIT("more?"), &out));
    pr_exchange_free(d);
    pr_login_unref(l);
    pr_buf_fini(&out);
}

static void login(void **state)
{
    (void)state;
    static const char *const answers[] = {"", "user", "pass"};
    struct pr_login *l = make("user", "pass");
    struct pr_exchange *d = pr_exchange_new(l);
    for (size_t i = 0; i < PR_ARRAY_LEN(answers); i++) {
        struct pr_buf out = {0};
        assert_true(pr_exchange_respond(d, PR_SASL_LOGIN, i == 0 ? pr_slice(NULL, 0) : PR_SLICE_LIT("?"), &out));
        assert_true(pr_slice_eq_str(pr_buf_slice(&out), answers[i]));
        pr_buf_fini(&out);
    }
    struct pr_buf out = {0};
    assert_false(pr_exchange_respond(d, PR_SASL_LOGIN, PR_SLICE_LIT("?"), &out));
    pr_buf_fini(&out);
    pr_exchange_free(d);
    pr_login_unref(l);
}

/* The server's side, from the password that it has stored. */
static struct pr_sasl *server(const char *name, const char *password)
{
    struct pr_buf text = {0};
    struct pr_scram_keys k;
    struct pr_users *u = NULL;
    char *error = NULL;
    pr_scram_derive(pr_slice_str(password), PR_SLICE_LIT("0123456789abcdef"), 4096, &k);
    pr_user_format(pr_slice_str(name), "$y$j9T$F5Jx5fExrKuPp53xLKQ..1$6foLM1JhGupouWKMU70wxK61Kw9ZnecbACjJwRadqM2", &k, &text);
    assert_int_equal(pr_users_parse(pr_buf_slice(&text), &u, &error), 0);
    struct pr_sasl *s = pr_sasl_new(&(struct pr_sasl_options){.mechanism = PR_SASL_SCRAM_SHA_256, .users = u});
    pr_users_unref(u);
    pr_buf_fini(&text);
    return s;
}

static void scram(void **state)
{
    static const struct {
        const char *name, *password, *stored;
        enum pr_sasl_result result;
    } rows[] = {
        {"user", "pencil", "pencil", PR_SASL_CHALLENGE},
        {"a,b=c", "p\xc3\xa4ss", "p\xc3\xa4ss", PR_SASL_CHALLENGE},
        {"user", "pencil", "other", PR_SASL_FAILED},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_login *l = make(rows[i].name, rows[i].password);
        /* The second login reuses the keys that the first one computed. */
        for (int again = 0; again < 2; again++) {
            struct pr_sasl *s = server(rows[i].name, rows[i].stored);
            struct pr_exchange *d = pr_exchange_new(l);
            struct pr_buf first = {0}, challenge = {0}, final = {0}, proof = {0}, last = {0};
            assert_true(pr_exchange_respond(d, PR_SASL_SCRAM_SHA_256, pr_slice(NULL, 0), &first));
            assert_int_equal(pr_sasl_start(s, pr_buf_slice(&first), &challenge), PR_SASL_CHALLENGE);
            assert_true(pr_exchange_respond(d, PR_SASL_SCRAM_SHA_256, pr_buf_slice(&challenge), &final));
            enum pr_sasl_result r = pr_sasl_respond(s, pr_buf_slice(&final), &proof);
            if (r == PR_SASL_VERIFY)
                r = pr_sasl_verify(s);
            assert_int_equal(r, rows[i].result);
            assert_false(pr_exchange_accept(d, PR_SASL_SCRAM_SHA_256));
            if (r == PR_SASL_CHALLENGE) {
                assert_true(pr_exchange_respond(d, PR_SASL_SCRAM_SHA_256, pr_buf_slice(&proof), &last));
                assert_int_equal(last.len, 0);
                assert_true(pr_exchange_accept(d, PR_SASL_SCRAM_SHA_256));
                assert_int_equal(pr_sasl_respond(s, PR_SLICE_LIT(""), &last), PR_SASL_OK);
            }
            pr_buf_fini(&first);
            pr_buf_fini(&challenge);
            pr_buf_fini(&final);
            pr_buf_fini(&proof);
            pr_buf_fini(&last);
            pr_exchange_free(d);
            pr_sasl_free(s);
        }
        pr_login_unref(l);
    }
}

/* %s stands for our nonce. */
static void scram_cheats(void **state)
{
    static const char *const challenges[] = {
        "r=%s,s=c2FsdA==,i=4096",            /* the server has added nothing to the nonce */
        "r=x%s,s=c2FsdA==,i=4096",           /* not our nonce */
        "r=%sx,s=c2FsdA==,i=1",              /* so few iterations would make the keys easy to guess */
        "r=%sx,s=c2FsdA==,i=2000000000",     /* so many iterations would take for ever */
        "r=%sx,s=,i=4096",
        "r=%sx,s=c2F,i=4096",
        "m=ext,r=%sx,s=c2FsdA==,i=4096",     /* an extension that must be understood */
        "r=%sx,i=4096,s=c2FsdA==",
        "e=unknown-user",
        "",
    };
    (void)state;
    struct pr_login *l = make("user", "pencil");
    for (size_t i = 0; i < PR_ARRAY_LEN(challenges); i++) {
        struct pr_exchange *d = pr_exchange_new(l);
        struct pr_buf first = {0}, challenge = {0}, out = {0};
        assert_true(pr_exchange_respond(d, PR_SASL_SCRAM_SHA_256, pr_slice(NULL, 0), &first));
        size_t at = pr_slice_find_slice(pr_buf_slice(&first), PR_SLICE_LIT("r="));
        for (const char *c = challenges[i]; *c != '\0'; c++) {
            if (c[0] == '%' && c[1] == 's') {
                pr_buf_add(&challenge, pr_slice_from(pr_buf_slice(&first), at + 2));
                c++;
            } else {
                pr_buf_char(&challenge, *c);
            }
        }
        if (pr_exchange_respond(d, PR_SASL_SCRAM_SHA_256, challenge.len == 0 ? PR_SLICE_LIT("") : pr_buf_slice(&challenge), &out))
            fail_msg("taken: %s", challenges[i]);
        pr_buf_fini(&first);
        pr_buf_fini(&challenge);
        pr_buf_fini(&out);
        pr_exchange_free(d);
    }
    pr_login_unref(l);
}

static void files(void **state)
{
    static const struct {
        const char *text, *name;
        mode_t mode;
        int rc;
        const char *login;
    } rows[] = {
        {"user:pass:word\n", "", 0600, 0, "user"},
        {"pass:word\r\nsecond line\n", "user", 0640, 0, "user"},
        {"pass", "user", 0600, 0, "user"},
        {"pass", "user", 0644, PR_EIO, NULL},
        {"pass", "", 0600, PR_EPARSE, NULL},
        {"user:", "", 0600, PR_EPARSE, NULL},
        {":pass", "", 0600, PR_EPARSE, NULL},
        {"", "user", 0600, PR_EPARSE, NULL},
        {"pa\tss", "user", 0600, PR_EPARSE, NULL},
    };
    char path[] = "/tmp/pr-login-XXXXXX";
    int fd = mkstemp(path);
    (void)state;
    assert_true(fd >= 0);
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_login *l = NULL;
        const char *text = NULL;
        assert_int_equal(ftruncate(fd, 0), 0);
        assert_int_equal(pwrite(fd, rows[i].text, strlen(rows[i].text), 0), strlen(rows[i].text));
        assert_int_equal(fchmod(fd, rows[i].mode), 0);
        int rc = pr_login_load(path, pr_slice_str(rows[i].name), &l, &text);
        if (rc != rows[i].rc)
            fail_msg("row %zu: %d %s", i, rc, text == NULL ? "" : text);
        if (rc == 0)
            assert_true(pr_slice_eq_str(pr_login_name(l), rows[i].login));
        else
            assert_non_null(text);
        pr_login_unref(l);
    }
    assert_int_equal(close(fd), 0);
    assert_int_equal(unlink(path), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plain), cmocka_unit_test(login), cmocka_unit_test(scram), cmocka_unit_test(scram_cheats),
        cmocka_unit_test(files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
