/* The name servers, in place of the sockets of c-ares. */
#include "common/net/dns/resolver_internal.h"
#include "world.h"

enum { HEADER_BYTES = 12, OPT_BYTES = 11, POINTER_TO_QUESTION = 0xc00c, TTL_S = 300, QUESTIONS_MAX = 64 };

static struct question *asked[QUESTIONS_MAX];
static size_t n_asked;

void pr_resolver_ares_send(struct question *q, struct pr_slice packet)
{
    pr_assert(n_asked < QUESTIONS_MAX);
    asked[n_asked++] = q;
}

bool pr_resolver_direct_ask(struct question *q) { return false; }

static size_t records_of(const struct question *q, struct pr_slice ret[2])
{
    bool first = q->key_len > 1 && q->key[1] == 'a';
    if (q->type == PR_DNS_MX) {
        ret[0] = PR_SLICE_LIT("\0\12\1a\2mx\7example\0");
        ret[1] = PR_SLICE_LIT("\0\24\1b\2mx\7example\0");
        return 2;
    }
    if (q->type == PR_DNS_A)
        ret[0] = first ? PR_SLICE_LIT("\306\63\144\1") : PR_SLICE_LIT("\306\63\144\2");
    else
        ret[0] = PR_SLICE_LIT("\40\1\15\270\0\0\0\0\0\0\0\0\0\0\0\1");
    return q->type == PR_DNS_A || (q->type == PR_DNS_AAAA && first);
}

bool dns_step(void)
{
    if (n_asked == 0)
        return false;
    struct question *q = asked[--n_asked];
    struct pr_buf packet = {0};
    struct pr_slice records[2];
    size_t n = records_of(q, records);
    pr_resolver_write_packet(q, q->id, &packet);
    const uint8_t flags_and_counts[HEADER_BYTES - 2] = {0x81, 0x80, 0, 1, 0, (uint8_t)n};
    memcpy(packet.ptr + 2, flags_and_counts, sizeof flags_and_counts);
    packet.len -= OPT_BYTES;
    for (size_t i = 0; i < n; i++) {
        const uint16_t head[] = {POINTER_TO_QUESTION, (uint16_t)q->type, 1, 0, TTL_S, (uint16_t)records[i].len};
        for (size_t k = 0; k < PR_ARRAY_LEN(head); k++)
            pr_buf_be16(&packet, head[k]);
        pr_buf_add(&packet, records[i]);
    }
    pr_resolver_ares_done(q, ARES_SUCCESS, pr_buf_slice(&packet));
    pr_buf_fini(&packet);
    return true;
}
