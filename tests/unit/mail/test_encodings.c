/* The encodings that go through a text in blocks, against plain loops over its octets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/rng.h"
#include "common/mail/mime/mime.h"
#include "common/mail/mime/word_decode.h"

enum { ROUNDS = 10000 };

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* Has no room behind it, so that the sanitizer notices a read there. */
static struct pr_slice make_text(unsigned seed, const char *usual, const char *odd)
{
    struct pr_rng rng;
    pr_rng_init(&rng, seed);
    size_t len = pr_rng_below(&rng, 300), rarity = (size_t)2 << pr_rng_below(&rng, 9);
    char *text = pr_malloc(len);
    for (size_t i = 0; i < len; i++) {
        const char *from = pr_rng_below(&rng, rarity) == 0 ? odd : usual;
        text[i] = from[pr_rng_below(&rng, strlen(from))];
        if (pr_rng_below(&rng, 4 * rarity) == 0)
            pr_rng_fill(&rng, &text[i], 1);
    }
    return pr_slice(text, len);
}

static void compare(unsigned seed, struct pr_slice text, struct pr_buf *ours, struct pr_buf *wanted)
{
    if (!pr_slice_eq(pr_buf_slice(ours), pr_buf_slice(wanted)))
        fail_msg("seed %u: %s instead of %s", seed, pr_buf_cstr(ours), pr_buf_cstr(wanted));
    pr_free((void *)(uintptr_t)text.ptr);
    pr_buf_fini(ours);
    pr_buf_fini(wanted);
}

static void quote_by_octet(struct pr_slice s, struct pr_buf *out)
{
    size_t column = 0;
    for (size_t i = 0; i < s.len; i++) {
        char c = s.ptr[i], next = (char)(i + 1 < s.len ? s.ptr[i + 1] : '\r');
        if (c == '\r' || c == '\n') {
            i += c == '\r' && next == '\n';
            pr_buf_str(out, "\r\n");
            column = 0;
            continue;
        }
        bool plain = pr_is_blank(c) ? next != '\r' && next != '\n' : c > ' ' && c <= '~' && c != '=';
        plain = plain && (column > 0 || (c != '.' && c != 'F'));
        if (column + (plain ? 1 : 3) > 75) {
            pr_buf_str(out, "=\r\n");
            column = 0;
        }
        pr_buf_printf(out, plain ? "%c" : "=%02X", (unsigned char)c);
        column += plain ? 1 : 3;
    }
    pr_buf_str(out, column > 0 ? "\r\n" : "");
}

static void quoted_printable(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < ROUNDS; seed++) {
        struct pr_buf ours = {0}, wanted = {0};
        struct pr_slice text = make_text(seed, "abc~! .F", "\r\n\n\t =\x7f\xc3");
        pr_mail_quoted_printable(text, &ours);
        quote_by_octet(text, &wanted);
        compare(seed, text, &ours, &wanted);
    }
}

static void base64_digits(void **state)
{
    (void)state;
    for (unsigned c = 0; c < 256; c++) {
        const char *found = c == 0 ? NULL : strchr(digits, (int)c);
        assert_int_equal(pr_base64_digit((char)c), found == NULL ? -1 : found - digits);
        for (size_t at = 0; at < 40; at++) {
            char text[40];
            memset(text, 'A', sizeof text);
            text[at] = (char)c;
            assert_int_equal(pr_base64_digits(pr_slice(text, sizeof text)), found == NULL ? at : sizeof text);
        }
    }
}

static void base64_bits(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < ROUNDS; seed++) {
        struct pr_buf ours = {0}, wanted = {0};
        struct pr_slice octets = make_text(seed, "abc", "\xff\xfb");
        pr_mail_base64_encode(octets, &ours);
        for (size_t bit = 0; bit < 8 * octets.len; bit += 6) {
            unsigned next = bit / 8 + 1 < octets.len ? (unsigned char)octets.ptr[bit / 8 + 1] : 0;
            unsigned two = (unsigned)(unsigned char)octets.ptr[bit / 8] << 8 | next;
            pr_buf_char(&wanted, digits[two >> (10 - bit % 8) & 63]);
        }
        while (wanted.len % 4 != 0)
            pr_buf_char(&wanted, '=');
        compare(seed, octets, &ours, &wanted);
    }
}

static void base64_is_wrapped_as_if_encoded_in_lines(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < ROUNDS; seed++) {
        struct pr_buf encoded = {0}, ours = {0}, wanted = {0};
        struct pr_slice octets = make_text(seed, "abc", "\xff\xfb");
        pr_mail_base64_encode(octets, &encoded);
        pr_mail_base64_wrap(pr_buf_slice(&encoded), &ours);
        pr_mail_base64_lines(octets, &wanted);
        assert_int_equal(pr_mail_base64_wrapped_len(encoded.len), wanted.len);
        pr_buf_fini(&encoded);
        compare(seed, octets, &ours, &wanted);
    }
}

static void percent_escapes(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < ROUNDS; seed++) {
        struct pr_buf ours = {0}, wanted = {0};
        struct pr_slice text = make_text(seed, "09afAF%+", "/:@G`g");
        pr_mail_unescape(text, '%', '+', &ours);
        for (size_t i = 0; i < text.len; i++) {
            uint64_t octet = text.ptr[i] == '+' ? ' ' : (unsigned char)text.ptr[i];
            if (octet == '%' && i + 2 < text.len && pr_parse_hex64(pr_slice(text.ptr + i + 1, 2), &octet) == 0)
                i += 2;
            pr_buf_char(&wanted, (char)octet);
        }
        compare(seed, text, &ours, &wanted);
    }
}

static void utf8(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < ROUNDS; seed++) {
        struct pr_slice text = make_text(seed, "abc\x7f", "\xc3\xa9"), rest = text;
        uint32_t code;
        for (size_t n; (n = pr_utf8_first(rest, &code)) > 0;)
            rest = pr_slice_from(rest, n);
        if (pr_utf8_valid(text) != (rest.len == 0))
            fail_msg("seed %u", seed);
        pr_free((void *)(uintptr_t)text.ptr);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quoted_printable), cmocka_unit_test(base64_digits),
        cmocka_unit_test(base64_bits),      cmocka_unit_test(base64_is_wrapped_as_if_encoded_in_lines),
        cmocka_unit_test(percent_escapes),  cmocka_unit_test(utf8)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
