/* dkim_bench.c - what signing costs one core, without network and queue.
 *
 *   dkim_bench [seconds=2] [bytes=10240]
 *
 * A message of that size (a header of twelve fields, lines of 72 octets) is signed again and again: header cut into
 * fields, author found, body hashed, signature made and written. Prints microseconds of processor time per message and
 * messages per second, and the rate of the body hash over large bodies. Not part of the test run. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/mailauth/dkim/author.h"
#include "common/mailauth/dkim/sign.h"

static double cpu_s(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

static void make_message(size_t size, struct pr_buf *out)
{
    pr_buf_str(
        out,
        "Received: from app.example.com (unknown [192.0.2.1])\r\n\tby mx.example.com with ESMTPSA\r\n\tid "
        "0006GZVK5;\r\n"
        "\tSat, 21 Nov 2026 10:00:00 +0000\r\n"
        "From: \"Example Shop\" <orders@example.com>\r\nTo: Customer <customer@example.net>\r\n"
        "Subject: Your order 4711 is on its way\r\nDate: Sat, 21 Nov 2026 10:00:00 +0000\r\n"
        "Message-ID: <4711.20261121@example.com>\r\nReply-To: <service@example.com>\r\nMIME-Version: 1.0\r\n"
        "Content-Type: text/html; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n"
        "List-Unsubscribe: <https://example.com/u/4711>\r\nList-Unsubscribe-Post: List-Unsubscribe=One-Click\r\n\r\n");
    while (out->len < size)
        pr_buf_str(out, "<p>Dear customer, thank you for your order; it has left our house.</p>\r\n");
}

static void sign(const struct dkim_plan *p, struct pr_slice message, struct dkim_key *const *keys, size_t n,
                 struct pr_buf *out)
{
    struct dkim_header h;
    struct pr_buf author = {0};
    uint8_t hash[DKIM_HASH_LEN];
    size_t end = pr_dkim_header_end(message);
    pr_buf_clear(out);
    bool fine = pr_dkim_header_split(pr_slice_head(message, end), &h) == 0 && pr_dkim_author_domain(&h, &author) == 0 &&
                pr_dkim_hash_of_body(p->body, pr_slice_from(message, end), hash) == 0;
    for (size_t i = 0; fine && i < n; i++) {
        struct dkim_signer s = {keys[i], pr_buf_slice(&author), PR_SLICE_LIT("s1")};
        fine = pr_dkim_sign(p, p->body, hash, &h, &s, 1700000000, out) == 0;
    }
    if (!fine)
        abort();
    pr_dkim_header_fini(&h);
    pr_buf_fini(&author);
}

static void measure(const char *name, const struct dkim_plan *p, struct pr_slice message, struct dkim_key *const *keys,
                    size_t n_keys, double seconds)
{
    struct pr_buf out = {0};
    size_t n = 0;
    double start = cpu_s(), now;
    do {
        for (unsigned i = 0; i < 50; i++, n++)
            sign(p, message, keys, n_keys, &out);
        now = cpu_s();
    } while (now - start < seconds);
    printf("%-28s %8.1f us/message %9.0f messages/s\n", name, (now - start) * 1e6 / (double)n,
           (double)n / (now - start));
    pr_buf_fini(&out);
}

static void measure_hash(enum dkim_canon canon, double seconds)
{
    struct pr_buf body = {0};
    uint8_t hash[DKIM_HASH_LEN];
    make_message(4 << 20, &body);
    uint64_t octets = 0;
    double start = cpu_s(), now;
    do {
        if (pr_dkim_hash_of_body(canon, pr_buf_slice(&body), hash) != 0)
            abort();
        octets += body.len;
        now = cpu_s();
    } while (now - start < seconds);
    printf("body hash, %-17s %8.0f MB/s\n", pr_dkim_canon_names[canon], (double)octets / (now - start) / 1e6);
    pr_buf_fini(&body);
}

static struct dkim_key *make_key(enum dkim_algorithm algorithm)
{
    struct pr_buf pem = {0};
    struct dkim_key *key = NULL;
    const char *why;
    if (pr_dkim_key_generate(algorithm, 2048, &pem) != 0 || pr_dkim_key_parse(pr_buf_slice(&pem), &key, &why) != 0)
        abort();
    pr_dkim_key_wipe(&pem);
    return key;
}

int main(int argc, char **argv)
{
    static const char *const names[] = {"Message-ID",       "MIME-Version",
                                        "Content-Type",     "Content-Transfer-Encoding",
                                        "List-Unsubscribe", "List-Unsubscribe-Post"};
    static const char *const over[] = {"From", "To", "Cc", "Reply-To", "Subject", "Date"};
    uint64_t seconds = 2, bytes = 10240;
    if ((argc > 1 && pr_parse_u64(pr_slice_str(argv[1]), 600, &seconds) != 0) ||
        (argc > 2 && pr_parse_u64(pr_slice_str(argv[2]), 1 << 28, &bytes) != 0))
        return 2;
    struct dkim_key *keys[] = {make_key(DKIM_RSA_SHA256), make_key(DKIM_ED25519_SHA256)};
    struct dkim_plan p;
    struct pr_buf message = {0};
    pr_dkim_plan_init(&p, names, PR_ARRAY_LEN(names), over, PR_ARRAY_LEN(over));
    make_message(bytes, &message);
    struct pr_slice m = pr_buf_slice(&message);
    printf("message of %zu octets, relaxed/relaxed, processor time of one core\n", m.len);
    measure("all but the signature", &p, m, keys, 0, (double)seconds);
    measure("RSA-2048", &p, m, keys, 1, (double)seconds);
    measure("Ed25519", &p, m, keys + 1, 1, (double)seconds);
    measure("RSA-2048 and Ed25519", &p, m, keys, 2, (double)seconds);
    measure_hash(DKIM_SIMPLE, (double)seconds);
    measure_hash(DKIM_RELAXED, (double)seconds);
    pr_dkim_plan_fini(&p);
    pr_dkim_key_free(keys[0]);
    pr_dkim_key_free(keys[1]);
    pr_buf_fini(&message);
    return 0;
}
