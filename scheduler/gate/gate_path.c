/* Paths (destination x pool): their registry and limits. */
#include <string.h>

#include "scheduler/gate/gate_internal.h"
#include "scheduler/gate/gate_spacing.h"
#include "scheduler/gate/path_key.h"

struct path *sched_path_find(const struct gate *g, struct pr_slice destination, struct pr_slice pool)
{
    char buf[PATH_KEY_MAX];
    struct pr_slice key;
    return sched_path_key(buf, destination, pool, &key) ? pr_map_get_str(&g->paths, key) : NULL;
}

static uint32_t id_alloc(struct gate *g)
{
    if (g->live_ids < g->n_ids)
        return g->free_ids[g->n_ids - g->live_ids - 1];
    if (g->n_ids == g->cap_ids) {
        g->cap_ids = g->cap_ids == 0 ? 64 : g->cap_ids * 2;
        g->by_id = pr_realloc(g->by_id, g->cap_ids * sizeof *g->by_id);
        g->free_ids = pr_realloc(g->free_ids, g->cap_ids * sizeof *g->free_ids);
    }
    return (uint32_t)g->n_ids++;
}

static void lower_to_learned(struct path *p, uint32_t least, pr_mono now)
{
    struct gate_limit *l = &p->limit;
    struct control_window *w = &p->control.window;
    if (l->fixed) {
        p->control = (struct control){0};
        sched_window_init(w, p->state == GATE_NORMAL ? l->connections : 1, now);
    }
    uint32_t per_connection = sched_control_per_connection(&p->control);
    uint32_t size = PR_MIN(PR_MAX(w->size, least), l->connections);
    if (size != w->size)
        sched_window_move(w, w->state, size, "the ceiling has changed", now);
    if (per_connection != 0 && (l->messages_per_connection == 0 || per_connection < l->messages_per_connection))
        l->messages_per_connection = per_connection;
}

void sched_path_limit(struct gate *g, struct path *p)
{
    bool at_ceiling = p->control.window.size == p->limit.connections && p->state == GATE_NORMAL;
    p->limit = (struct gate_limit){.connections = 1};
    g->act->limit(g->data, p->destination, p->pool, &p->limit);
    pr_assert(p->limit.connections >= 1 && p->limit.provider.len <= GATE_PROVIDER_MAX);
    memset(p->provider, 0, sizeof p->provider);
    if (p->limit.provider.len > 0)
        memcpy(p->provider, p->limit.provider.ptr, p->limit.provider.len);
    p->limit.provider = (struct pr_slice){NULL, 0}; /* borrowed */
    sched_path_stop(g, p);
    p->site->connections = p->limit.all_connections == 0 ? p->limit.connections : p->limit.all_connections;
    p->site->rate = p->limit.all_rate_count;
    lower_to_learned(p, at_ceiling ? g->cfg.first_window : 1, g->now.mono);
    if (p->limit.fixed)
        sched_network_drop(&p->site->network);
}

/* A returned share of a rate rests for the time of one message before it is given out again, because the lane may have used it just now, and
 * the next lane starts by sending one. Without this rest, mail that comes singly, each over a new connection, would exceed the rate. */
void sched_path_rest(struct gate *g, struct path *p, uint64_t rate)
{
    if (rate == 0 || p->limit.rate_count == 0)
        return;
    uint64_t now = g->now.mono.ms, left = pr_timer_armed(&p->rested) && p->rested.due_ms > now ? p->rested.due_ms - now : 0;
    uint64_t owed = p->resting * left + p->limit.rate_per_ms; /* one message more; at a rate of 1 that takes rate_per_ms */
    p->resting += rate;
    pr_timerq_set(&g->rests, &p->rested, now + (owed + p->resting - 1) / p->resting);
}

struct path *sched_path_get(struct gate *g, struct pr_slice destination, struct pr_slice pool)
{
    char buf[PATH_KEY_MAX];
    struct pr_slice key;
    if (!sched_path_key(buf, destination, pool, &key))
        return NULL;
    struct path *p = pr_map_get_str(&g->paths, key);
    if (p != NULL)
        return p;
    p = pr_new(struct path);
    const char *copy = pr_memdup(key.ptr, key.len);
    p->pool = pr_slice(copy, pool.len);
    p->destination = pr_slice(copy + pool.len + 1, destination.len);
    p->id = id_alloc(g);
    sched_window_init(&p->control.window, g->cfg.first_window, g->now.mono);
    pr_list_init(&p->entries);
    pr_list_init(&p->flag_link);
    pr_timer_init(&p->timer);
    pr_timer_init(&p->rested);
    g->by_id[p->id] = p;
    g->live_ids++;
    (void)pr_map_put_str(&g->paths, key, p);
    sched_site_join(g, p);
    p->place = pool.len == 0 ? p->site->place : sched_held_place(key);
    sched_path_limit(g, p);
    p->logged_window = p->control.window.size;
    sched_path_recall(g, p);
    return p;
}

void sched_path_destroy(struct gate *g, struct path *p)
{
    (void)pr_map_del_str(&g->paths, path_key_of(p));
    pr_timerq_cancel(&g->timers, &p->timer);
    pr_timerq_cancel(&g->rests, &p->rested);
    pr_list_remove(&p->flag_link);
    sched_learned_drop(g, p);
    sched_spacing_forget(g, p);
    sched_site_leave(g, p);
    g->by_id[p->id] = NULL;
    g->free_ids[g->n_ids - g->live_ids--] = p->id;
    pr_free((void *)(uintptr_t)p->pool.ptr);
    pr_free(p->error);
    pr_free(p);
}

/* Marks this path as changed, and the others of its destination if they must share its limits. */
void sched_path_flag(struct gate *g, struct path *p)
{
    struct pr_list *it, *tmp;
    struct site *s = p->site;
    uint32_t window = p->n_entries == 0 ? 0 : sched_path_allows(p);
    s->windows = s->windows - p->in_windows + window;
    p->in_windows = window;
    sched_network_count(p, g->now.mono);
    if ((!s->tight && sched_site_is_roomy(s)) || sched_site_postpone(g, p) || s->all_flagged) {
        if (!pr_list_linked(&p->flag_link))
            pr_list_push_back(&g->flagged, &p->flag_link);
        return;
    }
    s->all_flagged = true;
    s->kept_until = (pr_mono){0};
    pr_list_foreach(it, tmp, &s->paths) {
        struct path *q = pr_list_entry(it, struct path, of_site);
        if (!pr_list_linked(&q->flag_link))
            pr_list_push_back(&g->flagged, &q->flag_link);
    }
}

uint64_t sched_path_wants(const struct path *p)
{
    struct pr_list *it, *tmp;
    uint64_t n = 0;
    pr_list_foreach(it, tmp, (struct pr_list *)(uintptr_t)&p->entries)
        n += sched_entry_wants(pr_list_entry(it, struct entry, of_path));
    return n;
}

bool sched_path_mail_waits(const struct path *p)
{
    enum { JUST_ARRIVED = 3 };
    for (const struct pr_list *it = p->entries.next; it != &p->entries; it = it->next) {
        const struct entry *e = pr_list_entry(it, const struct entry, of_path);
        if (sched_entry_wants(e) > (uint64_t)e->open + JUST_ARRIVED)
            return true;
    }
    return false;
}

uint32_t sched_path_lent(const struct path *p)
{
    uint32_t n = 0;
    for (const struct pr_list *it = p->entries.next; it != &p->entries; it = it->next) {
        const struct entry *e = pr_list_entry(it, const struct entry, of_path);
        n += e->lane->silent || e->reach.yields ? 0 : e->charged;
    }
    return n;
}

uint32_t sched_path_allows(const struct path *p)
{
    if (p->stopped)
        return 0;
    switch (p->state) {
    case GATE_SUSPENDED:
        return 0;
    case GATE_PROBE:
        return 1;
    case GATE_NORMAL:
    case GATE_THROTTLED:
    case GATE_SLOW:
    case GATE_STATE_NR:
        break;
    }
    return p->control.window.size;
}
