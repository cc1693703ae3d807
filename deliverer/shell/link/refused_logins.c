#include "deliverer/shell/link/refused_logins.h"

#include "common/base/alloc.h"
#include "deliverer/core/refusal.h"
#include "deliverer/shell/connect/ways.h"
#include "deliverer/shell/link/link.h"

enum {
    REFUSALS_MAX = 1024,
    SETTLE_MS = 1000, /* by then the shards have heard of the refusal, and there is a pause to end */
    STARTING_MS = 30000,
};

struct refusal {
    uint64_t logins; /* dlv_ways_logins; 0: they were not the present ones */
    pr_mono at;
    char destination[];
};

struct dlv_refused_logins {
    struct pr_map by_destination;
    pr_mono started;
};

struct dlv_refused_logins *dlv_refused_logins_new(pr_mono now)
{
    struct dlv_refused_logins *all = pr_new(struct dlv_refused_logins);
    pr_map_init(&all->by_destination, 0);
    all->started = now;
    return all;
}

void dlv_refused_logins_free(struct dlv_refused_logins *all)
{
    if (all != NULL)
        pr_map_fini_all(&all->by_destination);
    pr_free(all);
}

void dlv_refused_logins_note(struct dlv_worker *w, struct pr_slice destination, bool outdated)
{
    struct pr_map *map = &w->refused_logins->by_destination;
    if (pr_map_count(map) >= REFUSALS_MAX && pr_map_get_str(map, destination) == NULL)
        return;
    struct refusal *r = pr_calloc(1, sizeof *r + destination.len + 1);
    r->logins = outdated ? 0 : dlv_ways_logins(w);
    r->at = pr_clock_now().mono;
    memcpy(r->destination, destination.ptr, destination.len);
    pr_free(pr_map_put_str(map, destination, r));
}

void dlv_refused_logins_told(struct dlv_worker *w, const struct wire_silence *s)
{
    const pr_mono started = w->refused_logins->started;
    const uint64_t age_ms = pr_mono_since(pr_clock_now().mono, started);
    bool predates_us = s->left_ms + age_ms < DLV_RELAY_LOGIN_MS;
    if (age_ms < STARTING_MS && predates_us && s->left_ms > DLV_RELAY_DOWN_MS &&
        pr_slice_eq_str(s->rule, DLV_RULE_RELAY_DOWN))
        dlv_refused_logins_note(w, s->destination, true);
}

static void tell_shard(struct dlv_worker *w, uint32_t shard, struct pr_slice destination)
{
    struct wire_silence over = {.about = MAIL_SILENCE_SITE, .destination = destination};
    const struct wire_msg m = {
        .type = WIRE_CREDIT,
        .credit = {.shard = shard, .term = dlv_lane_term(w->lane, shard), .silences = &over, .n_silences = 1}};
    dlv_link_send(dlv_link_leader(w, shard), false, &m);
}

void dlv_refused_logins_tick(struct dlv_worker *w, pr_mono now)
{
    struct pr_map *map = &w->refused_logins->by_destination;
    size_t it = 0;
    for (struct refusal *r; (r = pr_map_next(map, &it, NULL)) != NULL;) {
        const struct pr_slice destination = pr_slice_str(r->destination);
        if (r->logins == dlv_ways_logins(w) || pr_mono_since(now, r->at) < SETTLE_MS)
            continue;
        for (uint32_t shard = 0; shard < w->links->n_homes; shard++)
            tell_shard(w, shard, destination);
        PR_BITS_EACH(shard, &w->links->further)
        tell_shard(w, shard, destination);
        pr_free(pr_map_del_str(map, destination));
    }
}
