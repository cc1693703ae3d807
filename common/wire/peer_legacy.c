/* The frames of peer.h in a cluster below WIRE_LEVEL_TYPED_FRAMES. Integers are little-endian.
 *
 *   WIRE_LEVEL_CAMPAIGN    'Q', 1, type u8 (ask 1, grant 2), keeper u32, shard u32, epoch u64, session u64, seq u64, count u32, items
 *                          without classes, reserves or calendars. 0.2.0 also asks for warm-up budgets with 'W', and gets no answer.
 *   WIRE_LEVEL_ISOLATION   'Q', 2, relayed u8, then the same with more in each item, and at the end the time u64 and an ask's complaint
 *                          'C', wall clock u64, lacks_rows u8 */
#include "common/wire/peer.h"

enum { QUOTA_FRAME_MARK = 'Q', WARMUP_MARK = 'W', CLOCK_MARK = 'C' };
enum { OLD_VERSION = 1, VERSION = 2, ASK = 1, GRANT = 2, ASK_ITEM_MIN = 2 + 1 + 3 * 4 + 3 * 8 + 4 + 4 * 8, GRANT_ITEM_MIN = 16 };

bool pr_wire_peer_is_legacy(struct pr_slice frame)
{
    return frame.len > 0 && (frame.ptr[0] == QUOTA_FRAME_MARK || frame.ptr[0] == WARMUP_MARK || frame.ptr[0] == CLOCK_MARK);
}

static void put_head(struct pr_buf *out, const struct wire_peer_msg *f, bool old, const struct quota_ask *h)
{
    pr_buf_char(out, QUOTA_FRAME_MARK);
    pr_buf_char(out, old ? OLD_VERSION : VERSION);
    if (!old)
        pr_buf_char(out, f->relayed);
    pr_buf_char(out, f->type == WIRE_PEER_QUOTA_ASK ? ASK : GRANT);
    pr_buf_le32(out, h->keeper);
    pr_buf_le32(out, h->shard);
    pr_buf_le64(out, h->epoch);
    pr_buf_le64(out, h->session);
    pr_buf_le64(out, h->seq);
    pr_buf_le32(out, (uint32_t)h->n);
}

static void put_ask_item(struct pr_buf *out, const struct quota_ask_item *it, bool old)
{
    pr_buf_len16(out, it->name);
    pr_buf_char(out, it->gone);
    pr_buf_le64(out, it->serial);
    pr_buf_le32(out, it->busy);
    pr_buf_le32(out, it->spare);
    pr_buf_le32(out, it->want);
    pr_buf_le64(out, it->seen);
    pr_buf_le64(out, it->back);
    pr_buf_le32(out, it->limit.connections);
    pr_buf_le64(out, it->limit.rate_count);
    pr_buf_le64(out, it->limit.rate_per_ms);
    pr_buf_le64(out, it->limit.budget);
    pr_buf_le64(out, it->limit.budget_ms);
    if (old)
        return;
    pr_buf_le64(out, it->limit.reserve);
    pr_buf_char(out, it->limit.calendar);
    pr_buf_char(out, (char)it->class_);
    pr_buf_char(out, it->empty);
}

static void put_grant_item(struct pr_buf *out, const struct quota_grant_item *it, bool old)
{
    pr_buf_le64(out, it->serial);
    pr_buf_le64(out, it->total);
    if (old)
        return;
    pr_buf_le32(out, it->use_ms);
    pr_buf_char(out, it->empty);
    pr_buf_char(out, it->recall);
}

void pr_wire_peer_legacy_encode(const struct wire_peer_msg *f, struct pr_buf *out)
{
    if (f->type == WIRE_PEER_CLOCK) {
        pr_buf_char(out, CLOCK_MARK);
        pr_buf_le64(out, f->clock.wall.ms);
        pr_buf_char(out, f->clock.lacks_rows);
        return;
    }
    bool asks = f->type == WIRE_PEER_QUOTA_ASK, old = f->level < WIRE_LEVEL_ISOLATION;
    const struct quota_grant *g = &f->grant;
    const struct quota_ask h =
        asks ? f->ask
             : (struct quota_ask){.keeper = g->keeper, .epoch = g->epoch, .shard = g->shard, .session = g->session, .seq = g->seq, .n = g->n, .sent = g->asked};
    put_head(out, f, old, &h);
    for (size_t i = 0; i < h.n; i++) {
        if (asks)
            put_ask_item(out, &h.items[i], old);
        else
            put_grant_item(out, &g->items[i], old);
    }
    if (!old)
        pr_buf_le64(out, h.sent.ms);
    if (!old && asks)
        pr_buf_len16(out, h.complaint);
}

static bool get_bool(struct pr_slice *in, bool *ret)
{
    uint8_t octet = 0;
    if (pr_get_u8(in, &octet) != 0 || octet > 1)
        return false;
    *ret = octet != 0;
    return true;
}

static bool get_ask_item(struct pr_slice *in, bool old, struct quota_ask_item *it)
{
    uint8_t class_ = MAIL_CLASS_NORMAL;
    if (pr_get_len16(in, &it->name) != 0 || !get_bool(in, &it->gone) || pr_get_le64(in, &it->serial) != 0 ||
        pr_get_le32(in, &it->busy) != 0 || pr_get_le32(in, &it->spare) != 0 || pr_get_le32(in, &it->want) != 0 ||
        pr_get_le64(in, &it->seen) != 0 || pr_get_le64(in, &it->back) != 0 || pr_get_le32(in, &it->limit.connections) != 0 ||
        pr_get_le64(in, &it->limit.rate_count) != 0 || pr_get_le64(in, &it->limit.rate_per_ms) != 0 ||
        pr_get_le64(in, &it->limit.budget) != 0 || pr_get_le64(in, &it->limit.budget_ms) != 0)
        return false;
    if (!old && (pr_get_le64(in, &it->limit.reserve) != 0 || !get_bool(in, &it->limit.calendar) || pr_get_u8(in, &class_) != 0 ||
                 class_ >= MAIL_CLASS_NR || !get_bool(in, &it->empty)))
        return false;
    it->class_ = (enum mail_class)class_;
    return true;
}

static bool get_grant_item(struct pr_slice *in, bool old, struct quota_grant_item *it)
{
    it->use_ms = QUOTA_USE_MS;
    return pr_get_le64(in, &it->serial) == 0 && pr_get_le64(in, &it->total) == 0 &&
           (old || (pr_get_le32(in, &it->use_ms) == 0 && get_bool(in, &it->empty) && get_bool(in, &it->recall)));
}

int pr_wire_peer_legacy_decode(struct pr_slice in, struct pr_arena *arena, struct wire_peer_msg *ret)
{
    uint8_t mark, version, type;
    uint32_t n;
    struct quota_ask head = {0}, *h = &head;
    *ret = (struct wire_peer_msg){.type = WIRE_PEER_CLOCK, .level = WIRE_LEVEL_ISOLATION};
    PR_TRY(pr_get_u8(&in, &mark));
    if (mark == CLOCK_MARK)
        return pr_get_le64(&in, &ret->clock.wall.ms) == 0 && get_bool(&in, &ret->clock.lacks_rows) && in.len == 0 ? 0 : PR_EPARSE;
    if (pr_get_u8(&in, &version) != 0)
        return PR_EPARSE;
    if (mark != QUOTA_FRAME_MARK || (version != VERSION && version != OLD_VERSION))
        return PR_EVERSION;
    bool old = version == OLD_VERSION;
    if ((!old && !get_bool(&in, &ret->relayed)) || pr_get_u8(&in, &type) != 0 || (type != ASK && type != GRANT) ||
        pr_get_le32(&in, &h->keeper) != 0 || pr_get_le32(&in, &h->shard) != 0 || pr_get_le64(&in, &h->epoch) != 0 ||
        pr_get_le64(&in, &h->session) != 0 || pr_get_le64(&in, &h->seq) != 0 || pr_get_le32(&in, &n) != 0 ||
        n > in.len / (type == ASK ? ASK_ITEM_MIN : GRANT_ITEM_MIN))
        return PR_EPARSE;
    ret->type = type == ASK ? WIRE_PEER_QUOTA_ASK : WIRE_PEER_QUOTA_GRANT;
    ret->level = old ? WIRE_LEVEL_CAMPAIGN : WIRE_LEVEL_ISOLATION;
    struct quota_ask_item *asks = type == ASK ? pr_arena_zalloc(arena, (n + 1) * sizeof *asks) : NULL;
    struct quota_grant_item *grants = type == ASK ? NULL : pr_arena_zalloc(arena, (n + 1) * sizeof *grants);
    for (uint32_t i = 0; i < n; i++)
        if (type == ASK ? !get_ask_item(&in, old, &asks[i]) : !get_grant_item(&in, old, &grants[i]))
            return PR_EPARSE;
    if (!old && (pr_get_le64(&in, &h->sent.ms) != 0 || (type == ASK && pr_get_len16(&in, &h->complaint) != 0)))
        return PR_EPARSE;
    h->items = asks;
    h->n = n;
    if (type == ASK)
        ret->ask = head;
    else
        ret->grant = (struct quota_grant){h->keeper, h->epoch, h->shard, h->session, h->seq, grants, n, h->sent};
    return in.len == 0 ? 0 : PR_EPARSE;
}
