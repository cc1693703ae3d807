#include "common/wire/detour.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/base/map.h"

enum {
    QUIET_MS = WIRE_DETOUR_QUIET_MS,
    DIRECT_FIRST_MS = 60,  /* a node that was busy answers on both ways at about the same time */
    RESTARTED_MS = 1500,   /* a node that has started is found within a second on the direct link too */
    NEXT_HELPER_MS = 3000, /* the helper's own link to the node may be the one that is down */
    GIVE_UP_MS = 2000,
    PROBATION_MS = 1000,
    PADDING_BYTES = 10000,
    LASTS_MS = 3000,
    PING_FIRST_MS = 20,
    PING_MS = 250,
    NODES = 32,
    ID_LEN = 1 + 16 + 16,
};

void pr_wire_detour_pad(struct pr_buf *payload) { pr_buf_printf(payload, "%*s", PADDING_BYTES, ""); }

void pr_wire_detour_scout_answered(struct wire_detour *d, uint64_t boot_id, pr_mono now)
{
    if (d->switch_at.ms != 0)
        return;
    if (!d->taken)
        d->switch_at = pr_mono_add(now, boot_id == d->node_boot ? DIRECT_FIRST_MS : RESTARTED_MS);
    else if (pr_probation_lasts(&d->direct, now))
        d->since = now; /* the link is not reported as down while it answers */
    else
        d->switch_at = now;
}

static bool is_heard(const struct wire_detour *d, pr_mono now)
{
    return d->heard.ms != 0 && pr_mono_since(now, d->heard) < QUIET_MS;
}

bool pr_wire_detour_can_help(const struct wire_detour *d, pr_mono now)
{
    return !d->taken && d->node_boot != 0 && is_heard(d, now);
}

bool pr_wire_detour_lasts(const struct wire_detour *d, pr_mono now)
{
    return d->taken && is_heard(d, now) && pr_mono_since(now, d->since) >= LASTS_MS;
}

static enum wire_detour_step end_scout(struct wire_detour *d, enum wire_detour_step step)
{
    d->scouting = false;
    d->switch_at = (pr_mono){0};
    return step;
}

static enum wire_detour_step scout(struct wire_detour *d, pr_mono now)
{
    if (!d->scouting) {
        d->scouting = true;
        d->since = d->next_ping = now;
        return WIRE_DETOUR_OPEN;
    }
    if (d->switch_at.ms != 0 && now.ms >= d->switch_at.ms) {
        d->taken = !d->taken;
        if (d->taken)
            pr_probation_fail(&d->direct, PROBATION_MS, now);
        d->heard = now;
        return end_scout(d, WIRE_DETOUR_SWITCH);
    }
    if (now.ms < d->next_ping.ms)
        return WIRE_DETOUR_NOTHING;
    bool urgent = !d->taken && pr_mono_since(now, d->heard) < GIVE_UP_MS;
    d->next_ping = pr_mono_add(now, urgent ? PING_FIRST_MS : PING_MS);
    return WIRE_DETOUR_PING;
}

static uint32_t next_helper(uint32_t after, uint32_t helpers)
{
    uint32_t node = after;
    do
        node = (node + 1) % NODES;
    while ((helpers >> node & 1) == 0);
    return node;
}

enum wire_detour_step pr_wire_detour_next(struct wire_detour *d, uint32_t helpers, pr_mono now)
{
    if (d->taken) {
        if (pr_mono_since(now, d->heard) < ((helpers >> d->via & 1) != 0 ? GIVE_UP_MS : QUIET_MS))
            return scout(d, now);
        d->taken = false;
        return end_scout(d, WIRE_DETOUR_LEAVE);
    }
    d->noticed = helpers == 0 || !is_heard(d, now);
    if (d->since.ms == 0)
        d->since = now; /* a lane that has just started gives the direct link its time */
    bool young = d->heard.ms == 0 && !d->scouting && pr_mono_since(now, d->since) < QUIET_MS;
    if (young || is_heard(d, now) || helpers == 0)
        return d->scouting ? end_scout(d, WIRE_DETOUR_CLOSE) : WIRE_DETOUR_NOTHING;
    if (!d->scouting) {
        d->via = next_helper(d->via, helpers);
        return scout(d, now);
    }
    bool in_vain = d->switch_at.ms == 0 && pr_mono_since(now, d->since) >= NEXT_HELPER_MS;
    if ((helpers >> d->via & 1) == 0 || (in_vain && next_helper(d->via, helpers) != d->via))
        return end_scout(d, WIRE_DETOUR_CLOSE);
    return scout(d, now);
}

pr_mono pr_wire_detour_deadline(const struct wire_detour *d)
{
    if (!d->scouting)
        return d->heard.ms == 0 || d->noticed ? PR_MONO_NEVER : pr_mono_add(d->heard, QUIET_MS);
    return (pr_mono){d->switch_at.ms == 0 ? d->next_ping.ms : PR_MIN(d->switch_at.ms, d->next_ping.ms)};
}

void pr_wire_detour_identity(const char *target, uint64_t random, struct pr_buf *out)
{
    if (target == NULL)
        pr_buf_printf(out, "s:%016" PRIx64, random);
    else
        pr_buf_printf(out, "v%016" PRIx64 "%016" PRIx64, pr_hash(pr_slice_str(target), 0), random);
}

bool pr_wire_detour_is_wanted(struct pr_slice identity) { return identity.len == ID_LEN && identity.ptr[0] == 'v'; }

bool pr_wire_detour_leads_to(struct pr_slice identity, const char *target)
{
    struct pr_buf id = {0};
    pr_wire_detour_identity(target, 0, &id);
    bool same = pr_slice_starts(identity, pr_slice_head(pr_buf_slice(&id), 1 + 16));
    pr_buf_fini(&id);
    return same;
}
