/* Canonical forms of fields and bodies, whole and octet by octet; the header as fields; author domains; tag lists. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/base64.h"
#include "common/base/rng.h"
#include "common/mailauth/dkim/author.h"
#include "common/mailauth/dkim/hash.h"
#include "common/mailauth/dkim/tags.h"
#include "tests/unit/mail/exact.h"

static void collect(void *data, const void *bytes, size_t n) { pr_buf_append(data, bytes, n); }

static void check_body(enum dkim_canon canon, struct pr_slice in, struct pr_slice expected, size_t step)
{
    struct dkim_body_canon c;
    struct pr_buf out = {0};
    pr_dkim_body_canon_init(&c, canon, collect, &out);
    for (size_t at = 0; at < in.len;) {
        struct pr_slice piece = exact(pr_slice_head(pr_slice_from(in, at), step));
        pr_dkim_body_canon_feed(&c, piece);
        at += piece.len;
        exact_free(piece);
    }
    pr_dkim_body_canon_finish(&c);
    assert_slice(pr_buf_slice(&out), expected);
    pr_buf_fini(&out);
}

static void bodies(void **state)
{
    (void)state;
#define ROW(in, simple, relaxed)                                                                                       \
    {                                                                                                                  \
        PR_SLICE_LIT(in), PR_SLICE_LIT(simple), PR_SLICE_LIT(relaxed)                                                  \
    }
    const struct {
        struct pr_slice in, simple, relaxed;
    } rows[] = {
        /* RFC 6376 3.4.5 */
        ROW(" C \r\nD \t E\r\n\r\n\r\n", " C \r\nD \t E\r\n", " C\r\nD E\r\n"),
        /* RFC 6376 3.4.3, 3.4.4: nothing, and nothing but line ends */
        ROW("", "\r\n", ""),
        ROW("\r\n", "\r\n", ""),
        ROW("\r\n\r\n\r\n", "\r\n", ""),
        ROW(" \t\r\n \r\n", " \t\r\n \r\n", ""),
        ROW(" ", " \r\n", ""),
        /* a missing end of line is added */
        ROW("a", "a\r\n", "a\r\n"),
        ROW("a \t", "a \t\r\n", "a\r\n"),
        ROW("a\r\n\r\nb", "a\r\n\r\nb\r\n", "a\r\n\r\nb\r\n"),
        ROW("\r\na\r\n", "\r\na\r\n", "\r\na\r\n"),
        ROW("a\r\n \r\nb\r\n", "a\r\n \r\nb\r\n", "a\r\n\r\nb\r\n"),
        ROW("\ta\r\n", "\ta\r\n", " a\r\n"),
        /* CR and LF alone are octets like others */
        ROW("a\rb\nc\r", "a\rb\nc\r\r\n", "a\rb\nc\r\r\n"),
        ROW("a \r b\r\r\n", "a \r b\r\r\n", "a \r b\r\r\n"),
        ROW("\r", "\r\r\n", "\r\r\n"),
        ROW("\n\r\n\r", "\n\r\n\r\r\n", "\n\r\n\r\r\n"),
        ROW("\0 \xff\x80 \r\n", "\0 \xff\x80 \r\n", "\0 \xff\x80\r\n"),
    };
#undef ROW
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        for (size_t step = 1; step <= 3; step++) {
            check_body(DKIM_SIMPLE, rows[i].in, rows[i].simple, step == 3 ? SIZE_MAX : step);
            check_body(DKIM_RELAXED, rows[i].in, rows[i].relaxed, step == 3 ? SIZE_MAX : step);
        }
}

/* Longer than the stage, so that it is flushed in all places. */
static void long_body(void **state)
{
    (void)state;
    struct pr_buf in = {0}, expected = {0};
    for (unsigned i = 0; i < 3000; i++) {
        pr_buf_printf(&in, "line%u  of \t words\t\r\n%s", i, i % 7 == 0 ? "\r\n  \r\n" : "");
        pr_buf_printf(&expected, "line%u of words\r\n%s", i, i % 7 == 0 && i != 2999 ? "\r\n\r\n" : "");
    }
    static const size_t steps[] = {1, 7, 2047, 2048, 2049, SIZE_MAX};
    for (size_t i = 0; i < PR_ARRAY_LEN(steps); i++)
        check_body(DKIM_RELAXED, pr_buf_slice(&in), pr_buf_slice(&expected), steps[i]);
    pr_buf_fini(&in);
    pr_buf_fini(&expected);
}

/* Single octets take another way through the code than longer pieces. */
static void pieces_are_as_single_octets(void **state)
{
    static const char *const parts[] = {" ", "\t", "\r\n", "\r", "\n", "a", "\xc3\xbc", "a_word_of_more_than_a_block", "                   "};
    struct pr_rng rng;
    (void)state;
    pr_rng_init(&rng, 1);
    for (unsigned round = 0; round < 2000; round++) {
        enum dkim_canon canon = round % 4 == 0 ? DKIM_SIMPLE : DKIM_RELAXED;
        struct pr_buf in = {0}, expected = {0};
        struct dkim_body_canon c;
        for (uint64_t n = pr_rng_below(&rng, round % 50 == 1 ? 3000 : 40); n > 0; n--)
            pr_buf_str(&in, parts[pr_rng_below(&rng, PR_ARRAY_LEN(parts))]);
        pr_dkim_body_canon_init(&c, canon, collect, &expected);
        for (size_t i = 0; i < in.len; i++)
            pr_dkim_body_canon_feed(&c, pr_slice(in.ptr + i, 1));
        pr_dkim_body_canon_finish(&c);
        check_body(canon, pr_buf_slice(&in), pr_buf_slice(&expected), SIZE_MAX);
        check_body(canon, pr_buf_slice(&in), pr_buf_slice(&expected), 2 + (size_t)pr_rng_below(&rng, 60));
        pr_buf_fini(&in);
        pr_buf_fini(&expected);
    }
}

static void hash_text(enum dkim_canon canon, uint64_t limit, struct pr_slice message, size_t step, const char *expected)
{
    struct dkim_hash *h;
    uint8_t hash[DKIM_HASH_LEN];
    struct pr_buf text = {0};
    assert_int_equal(pr_dkim_hash_new(canon, limit, &h), 0);
    for (size_t at = 0; at < message.len; at += step)
        pr_dkim_hash_message(h, pr_slice_head(pr_slice_from(message, at), step));
    assert_int_equal(pr_dkim_hash_finish(h, hash, NULL), 0);
    pr_dkim_hash_free(h);
    pr_mail_base64_encode(pr_slice(hash, sizeof hash), &text);
    assert_string_equal(pr_buf_cstr(&text), expected);
    pr_buf_fini(&text);
}

static void hashes(void **state)
{
    (void)state;
    /* RFC 6376 3.4.3, 3.4.4: of the empty body */
    static const char simple[] = "frcCV1k9oG9oKj3dpUqdJg1PxRT2RSN/XKdLCPjaYaY=";
    static const char relaxed[] = "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=";
    static const char game[] = "2jUSOH9NhtVGCQWNr9BrIAPreKQjO6Sn7XIkfJVOzv8=";
    static const struct pr_slice empty[] = {PR_SLICE_LIT("A: b\r\n\r\n"), PR_SLICE_LIT("A: b\r\n"),
                                            PR_SLICE_LIT("\r\n"), PR_SLICE_LIT("\r\n\r\n"),
                                            PR_SLICE_LIT("A: b\r\n\r\n\r\n\r\n")};
    const struct pr_slice lost =
        PR_SLICE_LIT("A: b\r\r\n\r\r\n\r\nHi.\r\n\r\nWe lost the game.  Are you hungry yet?\r\n\r\n"
                     "Joe.\r\n\r\n");
    for (size_t i = 0; i < PR_ARRAY_LEN(empty); i++)
        for (size_t step = 1; step < 9; step++) {
            hash_text(DKIM_SIMPLE, DKIM_NO_LIMIT, empty[i], step, simple);
            hash_text(DKIM_RELAXED, DKIM_NO_LIMIT, empty[i], step, relaxed);
        }
    for (size_t step = 1; step < 9; step++) {
        hash_text(DKIM_RELAXED, DKIM_NO_LIMIT, lost, step, game); /* RFC 8463 A.3 */
        hash_text(DKIM_RELAXED, 0, lost, step, relaxed);
        hash_text(DKIM_SIMPLE, 2, PR_SLICE_LIT("\r\n\r\nxyz"), step, simple);
    }
}

static void fields(void **state)
{
    (void)state;
    struct dkim_header h;
    struct pr_buf out = {0};
    /* RFC 6376 3.4.5, and worse */
    const struct pr_slice in = PR_SLICE_LIT("A: X\r\nB : Y\t\r\n\tZ  \r\njunk\r\n more junk\r\nb:\r\n\r\nC: body\r\n");
    assert_int_equal(pr_dkim_header_end(in), in.len - 9);
    assert_int_equal(pr_dkim_header_end(PR_SLICE_LIT("\r\nbody")), 2);
    assert_true(pr_dkim_header_end(PR_SLICE_LIT("A: b\r\n")) == SIZE_MAX);
    assert_int_equal(pr_dkim_header_split(in, &h), 0);
    assert_int_equal(h.n, 3);
    for (size_t i = 0; i < h.n; i++) {
        pr_dkim_canon_field(DKIM_RELAXED, &h.fields[i], &out);
        pr_buf_char(&out, '|');
        pr_dkim_canon_field(DKIM_SIMPLE, &h.fields[i], &out);
        pr_buf_char(&out, '|');
    }
    assert_string_equal(pr_buf_cstr(&out), "a:X|A: X|b:Y Z|B : Y\t\r\n\tZ  |b:|b:|");
    assert_int_equal(pr_dkim_header_count(&h, PR_SLICE_LIT("B")), 2);
    assert_ptr_equal(pr_dkim_header_first(&h, PR_SLICE_LIT("b")), &h.fields[1]);
    assert_ptr_equal(pr_dkim_header_from_bottom(&h, PR_SLICE_LIT("b"), 0), &h.fields[2]);
    assert_ptr_equal(pr_dkim_header_from_bottom(&h, PR_SLICE_LIT("b"), 1), &h.fields[1]);
    assert_null(pr_dkim_header_from_bottom(&h, PR_SLICE_LIT("b"), 2));
    pr_dkim_header_fini(&h);
    pr_buf_clear(&out);
    for (unsigned i = 0; i < 10 * DKIM_FIELDS_MAX; i++)
        pr_buf_str(&out, "a:b\r\n");
    assert_int_equal(pr_dkim_header_split(pr_buf_slice(&out), &h), PR_ETOOBIG);
    assert_int_equal(pr_dkim_header_split(pr_slice_head(pr_buf_slice(&out), 5 * (DKIM_FIELDS_MAX + 1)), &h), PR_ETOOBIG);
    assert_int_equal(pr_dkim_header_split(pr_slice_head(pr_buf_slice(&out), 5 * DKIM_FIELDS_MAX), &h), 0);
    pr_dkim_header_fini(&h);
    pr_buf_clear(&out);
    pr_buf_str(&out, "a:");
    memset(pr_buf_reserve(&out, 10 * DKIM_HEADER_MAX), 'b', 10 * DKIM_HEADER_MAX);
    out.len += 10 * DKIM_HEADER_MAX;
    assert_int_equal(pr_dkim_header_split(pr_buf_slice(&out), &h), PR_ETOOBIG);
    assert_int_equal(pr_dkim_header_split(pr_slice_head(pr_buf_slice(&out), DKIM_HEADER_MAX), &h), 0);
    pr_dkim_header_fini(&h);
    pr_buf_fini(&out);
}

static void authors(void **state)
{
    (void)state;
    static const struct {
        const char *value, *domain; /* NULL: malformed */
    } rows[] = {
        {" joe@example.com", "example.com"},
        {" Joe <joe@Example.COM>", "example.com"},
        {" \"Joe @evil.example, Jr.\" <joe@example.com>", "example.com"},
        {" \"a\\\"@evil.example\" <joe@example.com>", "example.com"},
        {" (joe@evil.example (nested) \\)) joe(x)@(y)example.com(z)", "example.com"},
        {"\r\n Joe\r\n\t<joe@example.com>\r\n", "example.com"},
        {" a@first.example, b@second.example", "first.example"},
        {" Friends: a@first.example, b@second.example;", "first.example"},
        {" , ,a@first.example", "first.example"},
        {" <@route.example,@other.example:joe@example.com>", "example.com"},
        {" \"odd local\"@example.com", "example.com"},
        {" joe@example.com.", "example.com"},
        {" J\xc3\xb6rg <j\xc3\xb6rg@b\xc3\xbc"
         "cher.example>",
         "xn--bcher-kva.example"},
        {" joe @ example . com", "example.com"},
        {" Doe, John <joe@example.com>", "example.com"},
        {" We <3 \"you :-( <joe@example.com>", "example.com"},
        {"", NULL},
        {" joe", NULL},
        {" @example.com", NULL},
        {" Joe <joe@example.com", NULL},
        {" Joe <joe@<b@example.com>", NULL},
        {" joe@example.com>", NULL},
        {" (joe@example.com", NULL},
        {" \"joe@example.com", NULL},
        {" joe@[192.0.2.1]", NULL},
        {" joe@exa mple..com", NULL},
        {" joe@-bad-.example", NULL},
        {" Group:;", NULL},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf out = {0};
        struct pr_slice value = exact(pr_slice_str(rows[i].value));
        int rc = pr_dkim_address_domain(value, &out);
        if (rc != (rows[i].domain == NULL ? PR_EPARSE : 0))
            fail_msg("%s: %d", rows[i].value, rc);
        if (rc == 0)
            assert_string_equal(pr_buf_cstr(&out), rows[i].domain);
        exact_free(value);
        pr_buf_fini(&out);
    }
}

static void only_one_author(void **state)
{
    (void)state;
    struct dkim_header h;
    struct pr_buf out = {0};
    assert_int_equal(pr_dkim_header_split(PR_SLICE_LIT("From: a@x.example\r\nfrom: b@y.example\r\n"), &h), 0);
    assert_int_equal(pr_dkim_author_domain(&h, &out), PR_EPARSE);
    pr_dkim_header_fini(&h);
    assert_int_equal(pr_dkim_header_split(PR_SLICE_LIT("Subject: a@x.example\r\n"), &h), 0);
    assert_int_equal(pr_dkim_author_domain(&h, &out), PR_ENOTFOUND);
    pr_dkim_header_fini(&h);
    pr_buf_fini(&out);
}

static void tag_lists(void **state)
{
    (void)state;
    struct dkim_tags t;
    static const char *const bad[] = {"",     " ",     ";",          "a",      "=b",     "a=b;;c=d", "a=1; b=2; a=3",
                                      "1a=b", "a b=c", "a=b;\x01=c", "a=\x7f", "a=b;; ", ";a=b"};
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++)
        if (pr_dkim_tags_parse(pr_slice_str(bad[i]), &t) == 0)
            fail_msg("taken: %s", bad[i]);
    assert_int_equal(pr_dkim_tags_parse(PR_SLICE_LIT(" v = 1 ;\r\n\ta=x y\r\n z; b_1=; c== ; "), &t), 0);
    assert_int_equal(t.n, 4);
    assert_slice_str(pr_dkim_tags_find(&t, "v")->value, "1");
    assert_slice_str(pr_dkim_tags_find(&t, "a")->value, "x y\r\n z");
    assert_slice_str(pr_dkim_tags_find(&t, "b_1")->value, "");
    assert_slice_str(pr_dkim_tags_find(&t, "c")->value, "=");
    assert_null(pr_dkim_tags_find(&t, "V"));
    assert_true(pr_dkim_colon_has(PR_SLICE_LIT("sha1 :\r\n sha256"), "sha256"));
    assert_false(pr_dkim_colon_has(PR_SLICE_LIT("sha1:sha2567"), "sha256"));
}

static void base64(void **state)
{
    (void)state;
    static const struct {
        const char *text, *bytes; /* NULL: malformed */
    } rows[] = {
        {"", ""},
        {"Zg==", "f"},
        {"Zm8=", "fo"},
        {"Zm9v", "foo"},
        {" Zm\r\n\t9vYg = =", "foob"},
        {"Zm9vYmFy", "foobar"},
        {"Zg", NULL},
        {"Zg=", NULL},
        {"Zh==", NULL},
        {"Zm9=", NULL},
        {"Zg==Zg==", NULL},
        {"=Zg=", NULL},
        {"Z===", NULL},
        {"Zm9v=", NULL},
        {"Zm-_", NULL},
        {"Zm9v\x80", NULL},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf out = {0}, again = {0};
        int rc = pr_dkim_base64_decode(pr_slice_str(rows[i].text), &out);
        if (rc != (rows[i].bytes == NULL ? PR_EPARSE : 0))
            fail_msg("%s: %d", rows[i].text, rc);
        if (rc == 0) {
            assert_string_equal(pr_buf_cstr(&out), rows[i].bytes);
            pr_mail_base64_encode(pr_slice(out.ptr, out.len), &again);
            pr_buf_clear(&out);
            assert_int_equal(pr_dkim_base64_decode(pr_buf_slice(&again), &out), 0);
            assert_string_equal(pr_buf_cstr(&out), rows[i].bytes);
        }
        pr_buf_fini(&out);
        pr_buf_fini(&again);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bodies),    cmocka_unit_test(long_body), cmocka_unit_test(hashes),
        cmocka_unit_test(fields),    cmocka_unit_test(authors),   cmocka_unit_test(only_one_author),
        cmocka_unit_test(tag_lists), cmocka_unit_test(base64),    cmocka_unit_test(pieces_are_as_single_octets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
