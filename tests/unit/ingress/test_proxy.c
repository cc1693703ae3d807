/* PROXY headers: what the specification allows, byte by byte, and the forms that it does not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "ingress/protocol/proxy.h"

/* 0 or PR_EPARSE; every proper prefix of a good header asks for more. */
static int parse(struct pr_slice in, struct ing_proxy *ret, size_t *used)
{
    char *copy = pr_memdup(in.ptr, in.len);
    int rc = ing_proxy_parse(pr_slice(copy, in.len), ret, used);
    for (size_t n = 0; rc == 0 && n < *used; n++) {
        struct ing_proxy p;
        size_t u;
        assert_int_equal(ing_proxy_parse(pr_slice(copy, n), &p, &u), PR_EAGAIN);
    }
    pr_free(copy);
    return rc;
}

static void assert_address(const struct in6_addr *a, const char *text)
{
    struct in6_addr b = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
    if (inet_pton(AF_INET, text, &b.s6_addr[12]) != 1)
        assert_int_equal(inet_pton(AF_INET6, text, &b), 1);
    assert_memory_equal(a, &b, sizeof b);
}

static void version_1(void **state)
{
    (void)state;
    static const struct {
        const char *line, *client, *server;
        uint16_t client_port, server_port;
    } good[] = {
        {"TCP4 192.0.2.1 198.51.100.255 65535 25", "192.0.2.1", "198.51.100.255", 65535, 25},
        {"TCP4 0.0.0.0 255.255.255.255 0 0", "0.0.0.0", "255.255.255.255", 0, 0},
        {"TCP6 2001:db8::1 ::1 4711 587", "2001:db8::1", "::1", 4711, 587},
        {"TCP6 :: 1:2:3:4:5:6:7:8 1 2", "::", "1:2:3:4:5:6:7:8", 1, 2},
        {"TCP6 ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff 65535 65535",
         "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", 65535, 65535},
        {"TCP6 1:: fe80::a:B 1 2", "1::", "fe80::a:b", 1, 2},
        {"TCP6 ::ffff:192.0.2.1 ::ffff:127.0.0.1 1 2", "192.0.2.1", "127.0.0.1", 1, 2}, /* HAProxy, `bind :::25 v4v6` */
        {"TCP6 1:2:3:4:5:6:192.0.2.1 64:ff9b::192.0.2.1 1 2", "1:2:3:4:5:6:c000:201", "64:ff9b::c000:201", 1, 2},
        {"UNKNOWN", NULL, NULL, 0, 0},
        {"UNKNOWN ffff:f...f:ffff 65535 65535", NULL, NULL, 0, 0},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(good); i++) {
        struct pr_buf b = {NULL, 0, 0};
        struct ing_proxy p;
        size_t used;
        pr_buf_printf(&b, "PROXY %s\r\nEHLO x\r\n", good[i].line);
        assert_int_equal(parse(pr_buf_slice(&b), &p, &used), 0);
        assert_int_equal(used, strlen(good[i].line) + 8);
        assert_int_equal(p.has_client, good[i].client != NULL);
        if (p.has_client) {
            assert_address(&p.client, good[i].client);
            assert_address(&p.server, good[i].server);
            assert_int_equal(p.client_port, good[i].client_port);
            assert_int_equal(p.server_port, good[i].server_port);
        }
        pr_buf_fini(&b);
    }
}

static void version_1_refused(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "EHLO x\r\n", "PROXI", "proxy TCP4 1.2.3.4 1.2.3.4 1 2\r\n", "PROXY \r\n", "PROXY TCP4\r\n", "PROXY  TCP4 1.2.3.4 1.2.3.4 1 2\r\n",
        "PROXY TCP4 1.2.3.4 1.2.3.4 1 65536\r\n", "PROXY TCP4 1.2.3.4 1.2.3.4 1 02\r\n", "PROXY TCP4 1.2.3.4 1.2.3.4 1 2 \r\n",
        "PROXY TCP4 1.2.3.4 1.2.3.4 1\r\n", "PROXY TCP4 1.2.3.4 1.2.3.256 1 2\r\n", "PROXY TCP4 1.2.3.4 1.2.3 1 2\r\n",
        "PROXY TCP4 1.2.3.4 1.2.3.4.5 1 2\r\n", "PROXY TCP4 01.2.3.4 1.2.3.4 1 2\r\n", "PROXY TCP4 ::1 ::1 1 2\r\n",
        "PROXY TCP6 1.2.3.4 1.2.3.4 1 2\r\n", "PROXY TCP6 1.2.3.4:: ::1 1 2\r\n", "PROXY TCP6 ::1.2.3.4:1 ::1 1 2\r\n",
        "PROXY TCP6 ::ffff:1.2.3 ::1 1 2\r\n", "PROXY TCP6 ::ffff:01.2.3.4 ::1 1 2\r\n", "PROXY TCP6 1:2:3:4:5:6:7:1.2.3.4 ::1 1 2\r\n",
        "PROXY TCP6 1:2:3:4:5:1.2.3.4 ::1 1 2\r\n", "PROXY TCP6 1:2:3:4:5:6:7 ::1 1 2\r\n",
        "PROXY TCP6 1::2::3 ::1 1 2\r\n", "PROXY TCP6 12345:: ::1 1 2\r\n", "PROXY TCP6 1:2:3:4:5:6:7:8:9 ::1 1 2\r\n",
        "PROXY TCP6 1:2:3:4::5:6:7:8 ::1 1 2\r\n", "PROXY TCP6 :1 ::1 1 2\r\n", "PROXY TCP6 1: ::1 1 2\r\n", "PROXY TCP6 ::1%lo ::1 1 2\r\n",
        "PROXY UDP4 1.2.3.4 1.2.3.4 1 2\r\n", "PROXY TCP4 1.2.3.4 1.2.3.4 1 2\n", "PROXY TCP4 1.2.3.4 1.2.3.4 +1 2\r\n",
        "PROXY UNKNOWNx\r\n", "PROXY UNKNOWN a\nb\r\n", "PROXY TCP4 1.2.3.4 1.2.3.4 1 2\n\r\n",
    };
    struct ing_proxy p;
    size_t used;
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++)
        if (parse(pr_slice_str(bad[i]), &p, &used) != PR_EPARSE)
            fail_msg("taken: %s", bad[i]);
    /* 107 octets with CRLF are the most there are. */
    struct pr_buf b = {NULL, 0, 0};
    pr_buf_printf(&b, "PROXY UNKNOWN %*s\r\n", 91, "x");
    assert_int_equal(b.len, 107);
    assert_int_equal(parse(pr_buf_slice(&b), &p, &used), 0);
    pr_buf_clear(&b);
    pr_buf_printf(&b, "PROXY UNKNOWN %*s\r\n", 92, "x");
    assert_int_equal(parse(pr_buf_slice(&b), &p, &used), PR_EPARSE);
    assert_int_equal(parse(pr_slice_head(pr_buf_slice(&b), 107), &p, &used), PR_EPARSE);
    pr_buf_fini(&b);
}

#define SIGNATURE "\r\n\r\n\0\r\nQUIT\n"
#define V2(s) {PR_SLICE_LIT(SIGNATURE s)}
#define CRC "\xa0\x77\x76\xf8"
#define V4_BODY "\xc0\x00\x02\x01\xc6\x33\x64\x02\x12\x67\x02\x4b"

static void version_2(void **state)
{
    (void)state;
    struct ing_proxy p;
    size_t used;
    assert_int_equal(parse(PR_SLICE_LIT(SIGNATURE "\x21\x11\x00\x0c" V4_BODY "EHLO"), &p, &used), 0);
    assert_int_equal(used, 28);
    assert_true(p.has_client);
    assert_address(&p.client, "192.0.2.1");
    assert_address(&p.server, "198.51.100.2");
    assert_int_equal(p.client_port, 0x1267);
    assert_int_equal(p.server_port, 587);
    assert_int_equal(parse(PR_SLICE_LIT(SIGNATURE "\x21\x21\x00\x24"
                                        "\x20\x01\x0d\xb8\0\0\0\0\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x01\x00\x01\x00\x02"),
                           &p, &used), 0);
    assert_address(&p.client, "2001:db8::1");
    assert_address(&p.server, "::1");
    /* A TLV that nobody knows, and one of no length. */
    assert_int_equal(parse(PR_SLICE_LIT(SIGNATURE "\x21\x11\x00\x13" V4_BODY "\xee\x00\x01x\xef\x00\x00"), &p, &used), 0);
    assert_true(p.has_client);
    static const struct {
        struct pr_slice header;
    } nobody[] = {
        V2("\x20\x00\x00\x00"),          /* LOCAL, as health checks */
        V2("\x20\x11\x00\x0c" V4_BODY),  /* LOCAL: addresses do not count */
        V2("\x20\x11\x00\x01x"),
        V2("\x21\x00\x00\x00"),          /* PROXY, unspecified */
        V2("\x21\x12\x00\x0c" V4_BODY),  /* UDP */
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(nobody); i++) {
        assert_int_equal(parse(nobody[i].header, &p, &used), 0);
        assert_int_equal(used, nobody[i].header.len);
        assert_false(p.has_client);
    }
}

static void version_2_refused(void **state)
{
    (void)state;
    static const struct {
        struct pr_slice header;
    } rows[] = {
        V2("\x11\x11\x00\x0c" V4_BODY), V2("\x31\x11\x00\x0c" V4_BODY), V2("\x22\x11\x00\x0c" V4_BODY),
        V2("\x21\x41\x00\x0c" V4_BODY), V2("\x21\x13\x00\x0c" V4_BODY), V2("\x21\x21\x00\x0c" V4_BODY),
        V2("\x21\x11\x00\x0b" V4_BODY), V2("\x21\x31\x00\x0c" V4_BODY), V2("\x21\x11\xff\xff" V4_BODY),
        V2("\x21\x11\x07\xf1" V4_BODY),                 /* 2049 octets */
        V2("\x21\x11\x00\x0d" V4_BODY "x"),             /* half a TLV */
        V2("\x21\x11\x00\x10" V4_BODY "\xee\x00\x02x"), /* a TLV beyond the header */
        V2("\x21\x11\x00\x10" V4_BODY "\x03\x00\x01x"), /* a checksum of one octet */
        {PR_SLICE_LIT("\r\n\r\n\0\r\nQUIX")},
    };
    struct ing_proxy p;
    size_t used;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        if (parse(rows[i].header, &p, &used) != PR_EPARSE)
            fail_msg("taken: row %zu", i);
}

/* The checksum counts itself as zero; every flipped bit is found. */
static void version_2_checksum(void **state)
{
    (void)state;
    /* computed over the header with the last four octets zero, by a program that gives e3069283 for "123456789" */
    static const char header[] = SIGNATURE "\x21\x11\x00\x13" V4_BODY "\x03\x00\x04" CRC;
    struct ing_proxy p;
    size_t used;
    char copy[sizeof header - 1];
    assert_int_equal(parse(PR_SLICE_LIT(SIGNATURE "\x21\x11\x00\x13" V4_BODY "\x03\x00\x04" CRC), &p, &used), 0);
    assert_true(p.has_client);
    for (size_t bit = 16 * 8; bit < sizeof copy * 8; bit++) {
        memcpy(copy, header, sizeof copy);
        copy[bit / 8] = (char)(copy[bit / 8] ^ 1 << bit % 8);
        if (bit / 8 >= 28 && bit / 8 < 31)
            continue; /* another type or length of the TLV */
        assert_int_equal(ing_proxy_parse(pr_slice(copy, sizeof copy), &p, &used), PR_EPARSE);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(version_1),         cmocka_unit_test(version_1_refused),  cmocka_unit_test(version_2),
        cmocka_unit_test(version_2_refused), cmocka_unit_test(version_2_checksum),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
