#include "scheduler/shard/limits/shard_walls.h"

#include "scheduler/shard/limits/shard_tenants.h"
#include "scheduler/shard/reports/shard_list.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/stop_book.h"

enum { TELL_MS = 900, TELL_PLACED_MS = 8000, PAUSE_MS = 700, FRESH_MS = 30 * 1000, ADMISSION_DISK_FULL = 4 };

struct member_wall {
    uint64_t member;                        /* 0: free */
    struct wire_peer_clock said, last_told; /* wall 0: nothing */
    pr_mono heard, told, spoke;             /* spoke: its last Raft frame */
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

bool sched_shard_lacks_rows(const struct shard *s)
{
    return sched_stop_book_unread(s->o.stops) != 0 || sched_shard_misses_list(s) || sched_shard_misses_tenants(s);
}

static struct wire_peer_clock own_state(const struct shard *s)
{
    return (struct wire_peer_clock){.wall = pr_clock_now().wall,
                                    .lacks_rows = sched_shard_lacks_rows(s),
                                    .disk_full = s->admission == ADMISSION_DISK_FULL,
                                    .counts_lanes = true,
                                    .lanes = (uint32_t)pr_map_count(&s->lanes)};
}

static bool is_news(const struct wire_peer_clock *now, const struct wire_peer_clock *told)
{
    return told->wall.ms == 0 || now->lacks_rows || told->lacks_rows || now->disk_full != told->disk_full ||
           now->lanes != told->lanes;
}

static void tell(struct shard *s, struct member_wall *w, pr_mono now, bool urgent)
{
    struct pr_buf frame = {0};
    if (w->told.ms != 0 && pr_mono_since(now, w->told) < TELL_MS)
        return;
    /* With places these frames would be a quarter of all that an idle node sends. */
    const struct wire_peer_clock own = own_state(s);
    bool placed = s->map != NULL && s->map->c.n_places > 0;
    if (placed && !urgent && !is_news(&own, &w->last_told) && pr_mono_since(now, w->told) < TELL_PLACED_MS)
        return;
    w->told = now;
    w->last_told = own;
    const struct wire_peer_msg m = {.type = WIRE_PEER_CLOCK, .clock = own};
    pr_wire_peer_encode(&m, &frame);
    s->o.to_peer(s->o.data, w->member, PR_PEER_RAFT, s->o.id, pr_buf_slice(&frame));
    pr_buf_fini(&frame);
}

/* One that speaks after a pause may have restarted, or stands for election. */
void sched_shard_walls_tell(struct shard *s, uint64_t member)
{
    struct member_wall *w = place_of(s, member);
    pr_mono now = pr_clock_boot();
    bool paused = pr_mono_since(now, w->spoke) >= PAUSE_MS;
    w->spoke = now;
    tell(s, w, now, paused);
}

void sched_shard_walls_heard(struct shard *s, uint64_t from, const struct wire_peer_clock *clock)
{
    struct member_wall *w = place_of(s, from);
    w->said = *clock;
    w->heard = pr_clock_boot();
}

static void watch(struct shard *s)
{
    struct raft_members group;
    if (s->o.to_peer == NULL || s->raft == NULL)
        return;
    pr_raft_host_members(s->raft, &group);
    for (size_t i = 0; i < group.n; i++)
        if (!group.items[i].is_self)
            tell(s, place_of(s, pr_wire_member_of(group.items[i].node)), pr_clock_boot(), false);
}

size_t sched_shard_walls_now(const struct shard *s, pr_wall ret[RAFT_MEMBERS_MAX])
{
    pr_mono now = pr_clock_boot();
    size_t n = 0;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        const struct member_wall *w = &s->walls->items[i];
        if (w->said.wall.ms != 0 && pr_mono_since(now, w->heard) < FRESH_MS)
            ret[n++] = pr_wall_add(w->said.wall, pr_mono_since(now, w->heard));
    }
    return n;
}

struct wire_peer_clock sched_shard_walls_of(const struct shard *s, uint64_t member)
{
    if (member == pr_wire_member_of(s->o.raft_id))
        return own_state(s);
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (s->walls->items[i].member == member)
            return s->walls->items[i].said;
    return (struct wire_peer_clock){0};
}

const struct shard_part sched_shard_walls_part = {SHARD_STATE(walls), .watch = watch};
