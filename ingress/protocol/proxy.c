#include "ingress/protocol/proxy.h"

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/crc32c.h"

/* ---- addresses as text ---- */

/* dotted-quad without leading zeroes */
static bool parse_v4(struct pr_slice text, struct in6_addr *ret)
{
    *ret = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
    for (unsigned i = 0; i < 4; i++) {
        struct pr_slice rest;
        struct pr_slice part = pr_slice_cut(text, '.', &rest);
        uint32_t v;
        if (part.len > 3 || (part.len > 1 && part.ptr[0] == '0') || pr_parse_u32(part, 255, &v) != 0 ||
            (rest.ptr == NULL) != (i == 3))
            return false;
        ret->s6_addr[12 + i] = (uint8_t)v;
        text = rest;
    }
    return true;
}

static bool parse_group(struct pr_slice text, uint16_t *ret)
{
    uint64_t v;
    if (text.len > 4 || pr_parse_hex64(text, &v) != 0)
        return false;
    *ret = (uint16_t)v;
    return true;
}

/* Parses the groups between colons on one side of "::", or of the whole address. last: this part ends the address and
 * may end in an IPv4 address, which counts as two groups. */
static bool parse_groups(struct pr_slice text, bool last, uint16_t *groups, size_t max, size_t *ret_n)
{
    size_t n = 0;
    bool more = text.len > 0;
    while (more) {
        struct pr_slice rest;
        struct pr_slice group = pr_slice_cut(text, ':', &rest);
        struct in6_addr v4;
        more = rest.ptr != NULL;
        if (last && !more && n + 2 <= max && parse_v4(group, &v4)) {
            groups[n++] = (uint16_t)(v4.s6_addr[12] << 8 | v4.s6_addr[13]);
            groups[n++] = (uint16_t)(v4.s6_addr[14] << 8 | v4.s6_addr[15]);
        } else if (n == max || !parse_group(group, &groups[n++])) {
            return false;
        }
        text = rest;
    }
    *ret_n = n;
    return true;
}

/* RFC 4291 2.2. HAProxy writes ::ffff:192.0.2.1 for IPv4 clients of an IPv6 socket. */
static bool parse_v6(struct pr_slice text, struct in6_addr *ret)
{
    enum { GROUPS = 8 };
    uint16_t head[GROUPS], tail[GROUPS];
    size_t n_head = 0, n_tail = 0;
    size_t gap = pr_slice_find_slice(text, PR_SLICE_LIT("::"));
    bool has_gap = gap != SIZE_MAX;
    if (!parse_groups(pr_slice_head(text, has_gap ? gap : text.len), !has_gap, head, GROUPS, &n_head) ||
        (has_gap && !parse_groups(pr_slice_from(text, gap + 2), true, tail, GROUPS, &n_tail)) ||
        (has_gap ? n_head + n_tail >= GROUPS : n_head != GROUPS))
        return false;
    *ret = (struct in6_addr){.s6_addr = {0}};
    for (size_t i = 0; i < n_head; i++) {
        ret->s6_addr[2 * i] = (uint8_t)(head[i] >> 8);
        ret->s6_addr[2 * i + 1] = (uint8_t)head[i];
    }
    for (size_t i = 0; i < n_tail; i++) {
        size_t at = 2 * (GROUPS - n_tail + i);
        ret->s6_addr[at] = (uint8_t)(tail[i] >> 8);
        ret->s6_addr[at + 1] = (uint8_t)tail[i];
    }
    return true;
}

static bool parse_port(struct pr_slice text, uint16_t *ret)
{
    uint32_t v;
    if (text.len > 5 || (text.len > 1 && text.ptr[0] == '0') || pr_parse_u32(text, 65535, &v) != 0)
        return false;
    *ret = (uint16_t)v;
    return true;
}

/* ---- version 1 ---- */

/* "TCP4 src dst sport dport", behind "PROXY " and without CRLF. */
static int parse_v1_line(struct pr_slice line, struct ing_proxy *ret)
{
    struct pr_slice word[5];
    struct ing_proxy p = {.has_client = true};
    for (size_t i = 0; i < PR_ARRAY_LEN(word); i++) {
        struct pr_slice rest;
        word[i] = pr_slice_cut(line, ' ', &rest);
        line = rest;
        if (i == 0 && pr_slice_eq_str(word[0], "UNKNOWN")) {
            *ret = (struct ing_proxy){.has_client = false};
            return 0; /* ignore the rest of the line */
        }
    }
    bool v4 = pr_slice_eq_str(word[0], "TCP4");
    bool (*address)(struct pr_slice, struct in6_addr *) = v4 ? parse_v4 : parse_v6;
    if (line.ptr != NULL || (!v4 && !pr_slice_eq_str(word[0], "TCP6")) || !address(word[1], &p.client) ||
        !address(word[2], &p.server) || !parse_port(word[3], &p.client_port) || !parse_port(word[4], &p.server_port))
        return PR_EPARSE;
    *ret = p;
    return 0;
}

static int parse_v1(struct pr_slice in, struct ing_proxy *ret, size_t *ret_used)
{
    static const char prefix[] = "PROXY ";
    struct pr_slice window = pr_slice_head(in, ING_PROXY_V1_MAX);
    size_t end = pr_slice_find(window, '\n');
    if (end == SIZE_MAX)
        return in.len >= ING_PROXY_V1_MAX ? PR_EPARSE : PR_EAGAIN;
    /* The first LF ends the line or makes it invalid, so the verdict does not depend on later input. */
    if (end < sizeof prefix || in.ptr[end - 1] != '\r')
        return PR_EPARSE;
    *ret_used = end + 1;
    return parse_v1_line(pr_slice_from(pr_slice_head(in, end - 1), sizeof prefix - 1), ret);
}

/* ---- version 2 ---- */

static const char signature[12] = {'\r', '\n', '\r', '\n', '\0', '\r', '\n', 'Q', 'U', 'I', 'T', '\n'};

enum { V2_HEADER = 16, TLV_CRC32C = 0x03, CRC_BYTES = 4 };

/* CRC-32C, reflected; the four octets at `hole` count as zero. */
static uint32_t crc32c(struct pr_slice bytes, size_t hole)
{
    uint32_t crc = pr_crc32c(pr_crc32c(0, pr_slice_head(bytes, hole)), PR_SLICE_LIT("\0\0\0\0"));
    return pr_crc32c(crc, pr_slice_from(bytes, hole + CRC_BYTES));
}

/* The last TLV must end where the header ends, and a checksum must be right. */
static int check_tlvs(struct pr_slice header, struct pr_slice tlvs)
{
    while (tlvs.len > 0) {
        uint8_t type;
        uint16_t len;
        struct pr_slice value;
        if (pr_get_u8(&tlvs, &type) != 0 || pr_get_be16(&tlvs, &len) != 0 || pr_get_bytes(&tlvs, len, &value) != 0)
            return PR_EPARSE;
        if (type != TLV_CRC32C)
            continue;
        size_t hole = (size_t)(value.ptr - header.ptr);
        uint32_t crc;
        if (value.len != CRC_BYTES || pr_get_be32(&value, &crc) != 0 || crc != crc32c(header, hole))
            return PR_EPARSE;
    }
    return 0;
}

static void take_v4(struct pr_slice *s, struct in6_addr *ret)
{
    *ret = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
    memcpy(&ret->s6_addr[12], s->ptr, 4);
    *s = pr_slice_from(*s, 4);
}

static void take_v6(struct pr_slice *s, struct in6_addr *ret)
{
    memcpy(ret->s6_addr, s->ptr, sizeof ret->s6_addr);
    *s = pr_slice_from(*s, sizeof ret->s6_addr);
}

/* family: upper half AF (0 unspecified, 1 IPv4, 2 IPv6, 3 unix), lower half 0 unspecified, 1 stream, 2 datagram. */
static int parse_addresses(unsigned family, bool local, struct pr_slice *rest, struct ing_proxy *p)
{
    static const size_t lengths[] = {0, 12, 36, 216};
    unsigned af = family >> 4, kind = family & 15;
    if (af > 3 || kind > 2)
        return PR_EPARSE;
    /* "the receiver must ... discard the protocol block including the family which is ignored" (2.2, LOCAL) */
    if (local || af == 0 || kind == 0) {
        if (!local && rest->len < lengths[af])
            return PR_EPARSE;
        *rest = pr_slice_from(*rest, local ? rest->len : lengths[af]);
        return 0;
    }
    if (rest->len < lengths[af])
        return PR_EPARSE;
    if (af == 3 || kind != 1) {
        *rest = pr_slice_from(*rest, lengths[af]);
        return 0;
    }
    void (*take)(struct pr_slice *, struct in6_addr *) = af == 1 ? take_v4 : take_v6;
    take(rest, &p->client);
    take(rest, &p->server);
    p->has_client = true;
    return pr_get_be16(rest, &p->client_port) != 0 || pr_get_be16(rest, &p->server_port) != 0 ? PR_EPARSE : 0;
}

static int parse_v2(struct pr_slice in, struct ing_proxy *ret, size_t *ret_used)
{
    struct ing_proxy p = {.has_client = false};
    if (in.len < V2_HEADER)
        return PR_EAGAIN;
    unsigned version = (unsigned char)in.ptr[12] >> 4, command = (unsigned char)in.ptr[12] & 15;
    size_t len = (size_t)(unsigned char)in.ptr[14] << 8 | (unsigned char)in.ptr[15];
    if (version != 2 || command > 1 || V2_HEADER + len > ING_PROXY_MAX)
        return PR_EPARSE;
    if (in.len < V2_HEADER + len)
        return PR_EAGAIN;
    struct pr_slice header = pr_slice_head(in, V2_HEADER + len);
    struct pr_slice rest = pr_slice_from(header, V2_HEADER);
    int rc = parse_addresses((unsigned char)in.ptr[13], command == 0, &rest, &p);
    if (rc == 0)
        rc = check_tlvs(header, rest);
    if (rc != 0)
        return rc;
    *ret = p;
    *ret_used = header.len;
    return 0;
}

int ing_proxy_parse(struct pr_slice in, struct ing_proxy *ret, size_t *ret_used)
{
    struct pr_slice v1 = PR_SLICE_LIT("PROXY "), v2 = pr_slice(signature, sizeof signature);
    if (in.len == 0)
        return PR_EAGAIN;
    if (pr_slice_starts(in, v2))
        return parse_v2(in, ret, ret_used);
    if (pr_slice_starts(in, v1))
        return parse_v1(in, ret, ret_used);
    return pr_slice_starts(v1, in) || pr_slice_starts(v2, in) ? PR_EAGAIN : PR_EPARSE;
}
