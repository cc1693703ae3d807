/* Hashes, keys and the file of users. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/auth/password.h"
#include "common/auth/users.h"
#include "common/base/alloc.h"

/* Made by crypt(3) of "x". */
#define YESCRYPT "$y$j9T$F5Jx5fExrKuPp53xLKQ..1$6foLM1JhGupouWKMU70wxK61Kw9ZnecbACjJwRadqM2"
#define KEYS "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="

static void hash_and_verify(void **state)
{
    (void)state;
    char *hash = NULL, *other = NULL;
    assert_int_equal(pr_password_hash(PR_SLICE_LIT("correct horse"), &hash), 0);
    assert_int_equal(pr_password_hash(PR_SLICE_LIT("correct horse"), &other), 0);
    assert_true(pr_password_hash_valid(hash));
    assert_memory_equal(hash, "$y$", 3);
    assert_string_not_equal(hash, other); /* salted */
    assert_true(pr_password_verify(hash, PR_SLICE_LIT("correct horse")));
    assert_false(pr_password_verify(hash, PR_SLICE_LIT("correct horsf")));
    assert_false(pr_password_verify(hash, PR_SLICE_LIT("correct hors")));
    assert_false(pr_password_verify(hash, PR_SLICE_LIT("")));
    assert_false(pr_password_verify(hash, pr_slice("correct horse\0", 14)));
    assert_true(pr_password_verify(YESCRYPT, PR_SLICE_LIT("x")));
    pr_free(hash);
    pr_free(other);
    char *none = NULL;
    assert_int_equal(pr_password_hash(PR_SLICE_LIT(""), &none), PR_EINVAL);
    assert_null(none);
}

static void hash_kinds(void **state)
{
    (void)state;
    assert_true(pr_password_hash_valid("$6$saltsalt$qFmFH.bQmmtXzyBY0s9v7Oicd2z4XSIecDzlB5KiA2/jctKu9YterLp8wwnSq.qc.eoxqOmSuNp2xS0ktL3nh/"));
    assert_true(pr_password_hash_valid("$2b$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"));
    static const char *const weak[] = {"", "x", "*", "!", "secret", "ab1234567890.", "$9$abc", "$y$", "{PLAIN}secret"};
    for (size_t i = 0; i < PR_ARRAY_LEN(weak); i++)
        assert_false(pr_password_hash_valid(weak[i]));
}

/* The password of RFC 7677's example. */
static void scram_keys(void **state)
{
    (void)state;
    struct pr_scram_keys k, parsed, fake, again;
    struct pr_buf b = {NULL, 0, 0};
    assert_int_equal(pr_scram_parse(PR_SLICE_LIT(KEYS), &parsed), 0);
    pr_scram_derive(PR_SLICE_LIT("pencil"), pr_slice(parsed.salt, parsed.salt_len), 4096, &k);
    pr_scram_format(&k, &b);
    assert_true(pr_slice_eq_str(pr_buf_slice(&b), KEYS));
    pr_scram_fake(PR_SLICE_LIT("s"), PR_SLICE_LIT("bob"), &fake);
    pr_scram_fake(PR_SLICE_LIT("s"), PR_SLICE_LIT("bob"), &again);
    assert_memory_equal(fake.salt, again.salt, fake.salt_len);
    pr_scram_fake(PR_SLICE_LIT("s"), PR_SLICE_LIT("bobby"), &again);
    assert_memory_not_equal(fake.salt, again.salt, fake.salt_len);
    static const char *const bad[] = {
        "SCRAM-SHA-256$", "SCRAM-SHA-1$4096:W22Z$WG5d:wfPL", "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d:wfPL",
        "SCRAM-SHA-256$1:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=",
        KEYS "=", KEYS ":x"};
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++)
        assert_int_equal(pr_scram_parse(pr_slice_str(bad[i]), &k), PR_EPARSE);
    pr_buf_fini(&b);
}

static struct pr_users *parse(const char *text)
{
    struct pr_users *u = NULL;
    char *error = NULL;
    if (pr_users_parse(pr_slice_str(text), &u, &error) != 0)
        fail_msg("%s", error);
    return u;
}

static void file(void **state)
{
    (void)state;
    struct pr_users *u = parse("# people\n\nalice:" YESCRYPT "\nbob@x.example:" YESCRYPT ":" KEYS "\nc\xc3\xa9line:" YESCRYPT);
    assert_int_equal(pr_users_count(u), 3);
    assert_false(pr_users_find(u, PR_SLICE_LIT("alice"))->has_scram);
    assert_false(pr_users_all_scram(u));
    assert_true(pr_users_find(u, PR_SLICE_LIT("bob@x.example"))->has_scram);
    assert_non_null(pr_users_find(u, PR_SLICE_LIT("c\xc3\xa9line")));
    /* Phones write the first letter as a capital. */
    assert_ptr_equal(pr_users_find(u, PR_SLICE_LIT("Alice")), pr_users_find(u, PR_SLICE_LIT("alice")));
    assert_ptr_equal(pr_users_find(u, PR_SLICE_LIT("Bob@X.example")), pr_users_find(u, PR_SLICE_LIT("bob@x.example")));
    assert_null(pr_users_find(u, PR_SLICE_LIT("alic")));
    assert_null(pr_users_find(u, PR_SLICE_LIT("")));
    assert_string_equal(pr_users_dummy_hash(u), YESCRYPT);
    pr_users_unref(u);
    u = parse("j\xc3\xb6rg@b\xc3\xbc""cher.example:" YESCRYPT "\nann@xn--bcher-kva.example:" YESCRYPT "\n");
    assert_non_null(pr_users_find(u, PR_SLICE_LIT("j\xc3\xb6rg@xn--bcher-kva.example")));
    assert_non_null(pr_users_find(u, PR_SLICE_LIT("Ann@B\xc3\x9c""CHER.example")));
    pr_users_unref(u);
    u = parse("Eve:" YESCRYPT "\neve:" YESCRYPT "\n");
    assert_true(pr_slice_eq_str(pr_users_find(u, PR_SLICE_LIT("eve"))->login, "eve"));
    assert_true(pr_slice_eq_str(pr_users_find(u, PR_SLICE_LIT("Eve"))->login, "Eve"));
    assert_null(pr_users_find(u, PR_SLICE_LIT("EVE")));
    pr_users_unref(u);
    u = parse("");
    assert_int_equal(pr_users_count(u), 0);
    assert_true(pr_password_hash_valid(pr_users_dummy_hash(u)));
    pr_users_unref(u);
}

/* A wrong line disables only its own login, and no hash appears in a log. */
static void wrong_lines(void **state)
{
    (void)state;
    static const struct {
        const char *text, *note;
    } rows[] = {
        {"alice\n", "line 1: not login"},
        {"# x\nalice:secret\n", "line 2: not a hash"},
        {"zoe:" YESCRYPT "\nzoe:" YESCRYPT "\n", "line 2: duplicate login"},
        {":" YESCRYPT "\n", "line 1: not login"},
        {"a b:" YESCRYPT "\n", "line 1: not login"},
        {"a\x01:" YESCRYPT "\n", "line 1: U+0001"},
        {"al\xc2\xa0ice:" YESCRYPT "\n", "line 1: U+00A0"},
        {"old:$1$abcdefgh$Ln2ZIRGeNDHbb5lPUBLXn1\n", "line 1: not a hash"},
        {"alice:{SSHA512}c2FsdA==\n", "line 1: only crypt(3) schemes"},
        {"scram:" YESCRYPT ":SCRAM-SHA-256$x\n", "line 1: the SCRAM keys are malformed"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf b = {NULL, 0, 0};
        pr_buf_printf(&b, "%sdora:" YESCRYPT "\n", rows[i].text);
        struct pr_users *u = parse(pr_buf_cstr(&b));
        assert_memory_equal(pr_users_notes(u), rows[i].note, strlen(rows[i].note));
        assert_null(strstr(pr_users_notes(u), "$y$"));
        assert_non_null(pr_users_find(u, PR_SLICE_LIT("dora")));
        assert_null(pr_users_find(u, PR_SLICE_LIT("alice")));
        pr_users_unref(u);
        pr_buf_fini(&b);
    }
}

/* As editors and other programs write the file. */
static void forms(void **state)
{
    (void)state;
    static const char *const rows[] = {
        "\xef\xbb\xbf" "alice:" YESCRYPT "\n",
        "alice:" YESCRYPT "\r\n",
        "alice:" YESCRYPT "\r",
        " alice : " YESCRYPT " \t\n",
        "alice:" YESCRYPT "\xc2\xa0\n",
        "alice:{CRYPT}" YESCRYPT "\n",
        "alice:{SHA512-CRYPT}" YESCRYPT "::::::\n",
        "alice:" YESCRYPT ":19000:0:99999:7:::\n",
        "alice:{sha256-crypt}$5$abcdefgh$0123456789012345678901234567890123456789012\n",
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_users *u = parse(rows[i]);
        const struct pr_user *alice = pr_users_find(u, PR_SLICE_LIT("alice"));
        if (alice == NULL || pr_users_notes(u)[0] != '\0')
            fail_msg("%s: %s", rows[i], pr_users_notes(u));
        assert_int_equal(alice->hash[0], '$');
        assert_true(pr_slice_eq_str(pr_user_line_login(pr_slice_str(rows[i])), "alice"));
        pr_users_unref(u);
    }
}

static void missing_file(void **state)
{
    (void)state;
    struct pr_users *u = NULL;
    char *error = NULL;
    assert_int_equal(pr_users_load("/nonexistent/users", &u, &error), PR_EIO);
    assert_string_equal(error, "No such file or directory");
    pr_free(error);
}

static void print_and_parse(void **state)
{
    (void)state;
    struct pr_scram_keys k;
    struct pr_buf b = {NULL, 0, 0};
    assert_int_equal(pr_scram_make(PR_SLICE_LIT("pw"), &k), 0);
    pr_user_format(PR_SLICE_LIT("dora"), YESCRYPT, &k, &b);
    struct pr_users *u = parse(pr_buf_cstr(&b));
    const struct pr_user *dora = pr_users_find(u, PR_SLICE_LIT("dora"));
    assert_memory_equal(dora->scram.stored, k.stored, sizeof k.stored);
    assert_int_equal(dora->scram.iterations, PR_SCRAM_ITERATIONS);
    assert_true(pr_users_all_scram(u));
    assert_true(pr_slice_eq_str(pr_user_line_login(pr_buf_slice(&b)), "dora"));
    assert_int_equal(pr_user_line_login(PR_SLICE_LIT("#dora:x")).len, 0);
    pr_users_unref(u);
    pr_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hash_and_verify), cmocka_unit_test(hash_kinds),   cmocka_unit_test(scram_keys),
        cmocka_unit_test(file),            cmocka_unit_test(wrong_lines), cmocka_unit_test(forms), cmocka_unit_test(missing_file),
        cmocka_unit_test(print_and_parse),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
