#include "common/net/bus/peers_header.h"

enum { MAGIC_0 = 0, MAGIC_1 = 'P' };

bool pr_peers_header_is(struct pr_slice s) { return s.len >= 2 && s.ptr[0] == MAGIC_0 && s.ptr[1] == MAGIC_1; }

void pr_peers_header_encode(const struct peers_header *h, struct pr_buf *out)
{
    pr_buf_char(out, MAGIC_0);
    pr_buf_char(out, MAGIC_1);
    pr_buf_char(out, PEERS_HEADER_VERSION);
    pr_buf_char(out, (char)h->channel);
    pr_buf_le64(out, h->cluster_id);
    pr_buf_le32(out, h->shard);
    pr_buf_le64(out, h->from);
    pr_buf_le64(out, h->to);
    pr_buf_le32(out, h->level);
}

int pr_peers_header_decode(struct pr_slice s, struct peers_header *ret)
{
    struct peers_header h;
    if (!pr_peers_header_is(s))
        return PR_EPARSE;
    s = pr_slice_from(s, 2);
    if (pr_get_u8(&s, &h.version) != 0)
        return PR_EPARSE;
    /* Check the version first, because a later header may be longer. */
    if (h.version != PEERS_HEADER_VERSION)
        return PR_EVERSION;
    if (s.len != PEERS_HEADER_BYTES - 3 || pr_get_u8(&s, &h.channel) != 0 || pr_get_le64(&s, &h.cluster_id) != 0 ||
        pr_get_le32(&s, &h.shard) != 0 || pr_get_le64(&s, &h.from) != 0 || pr_get_le64(&s, &h.to) != 0 ||
        pr_get_le32(&s, &h.level) != 0)
        return PR_EPARSE;
    *ret = h;
    return 0;
}
