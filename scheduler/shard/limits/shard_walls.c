/* A frame is the octet 'C', the sender's wall clock in milliseconds, little-endian, and an octet of flags. */
#include "scheduler/shard/limits/shard_walls.h"

#include "common/wire/version.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/stop_book.h"

enum { FRAME_MARK = 'C', FLAG_LACKS_ROWS = 1, TELL_MS = 900, FRESH_MS = 30 * 1000 };

struct member_wall {
    uint64_t member; /* 0: free */
    pr_wall wall;    /* 0: not heard */
    pr_mono heard, told;
    bool lacks_rows;
};
struct shard_walls {
    struct member_wall items[RAFT_MEMBERS_MAX];
};

/* A new member takes the place that was used least recently. */
static struct member_wall *place_of(struct shard *s, uint64_t member)
{
    struct member_wall *items = s->walls->items, *oldest = items;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (items[i].member == member)
            return &items[i];
        if (items[i].told.ms < oldest->told.ms)
            oldest = &items[i];
    }
    *oldest = (struct member_wall){.member = member};
    return oldest;
}

static void tell(struct shard *s, struct member_wall *w, pr_mono now)
{
    struct pr_buf frame = {0};
    if (w->told.ms != 0 && pr_mono_since(now, w->told) < TELL_MS)
        return;
    w->told = now;
    if (s->o.level(s->o.data, w->member) < WIRE_LEVEL_ISOLATION)
        return;
    pr_buf_char(&frame, FRAME_MARK);
    pr_buf_le64(&frame, pr_clock_now().wall.ms);
    pr_buf_char(&frame, sched_stop_book_unread(s->o.stops) != 0 ? FLAG_LACKS_ROWS : 0);
    s->o.to_peer(s->o.data, w->member, PR_PEER_RAFT, s->o.id, pr_buf_slice(&frame));
    pr_buf_fini(&frame);
}

bool sched_shard_walls_frame(struct shard *s, uint64_t from, struct pr_slice frame)
{
    struct member_wall *w = place_of(s, from);
    pr_mono now = pr_clock_boot();
    tell(s, w, now); /* so a candidate has the clocks of its voters before it leads */
    if (frame.len == 0 || frame.ptr[0] != FRAME_MARK)
        return false;
    struct pr_slice rest = pr_slice_from(frame, 1);
    if (pr_get_le64(&rest, &w->wall.ms) != 0)
        return true;
    w->heard = now;
    w->lacks_rows = rest.len > 0 && (rest.ptr[0] & FLAG_LACKS_ROWS) != 0;
    return true;
}

static void watch(struct shard *s)
{
    struct raft_members group;
    if (s->o.to_peer == NULL || s->raft == NULL)
        return;
    pr_raft_host_members(s->raft, &group);
    for (size_t i = 0; i < group.n; i++)
        if (!group.items[i].is_self)
            tell(s, place_of(s, group.items[i].node), pr_clock_boot());
}

size_t sched_shard_walls_now(const struct shard *s, pr_wall ret[RAFT_MEMBERS_MAX])
{
    pr_mono now = pr_clock_boot();
    size_t n = 0;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        const struct member_wall *w = &s->walls->items[i];
        if (w->wall.ms != 0 && pr_mono_since(now, w->heard) < FRESH_MS)
            ret[n++] = pr_wall_add(w->wall, pr_mono_since(now, w->heard));
    }
    return n;
}

bool sched_shard_walls_lacks_rows(const struct shard *s, uint64_t member)
{
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (s->walls->items[i].member == member)
            return s->walls->items[i].lacks_rows;
    return false;
}

const struct shard_part sched_shard_walls_part = {SHARD_STATE(walls), .watch = watch};
