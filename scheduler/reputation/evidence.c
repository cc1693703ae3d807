/* One pass over the totals of all tenants finds the suspects; only their details are read. For what was
 * resumed within the window, the time since then is read again. */
#include "scheduler/reputation/evidence.h"

#include "common/base/array.h"
#include "common/sys/clock.h"
#include "scheduler/stats/core/figures.h"
#include "scheduler/stats/snapshot.h"

/* Such a window begins at a full hour, which saves reading up to 60 segments. */
enum { LONG_WINDOW_S = 12 * 3600 };
enum { VOLUMES = 1 << 17 };

struct account {
    struct guard_case c;
    size_t cap;
    bool suspect;
};

struct gathering {
    struct evidence *e;
    const struct ledger *ledger;
    struct stats_snapshot *snapshot;
    uint64_t now_s, from_s, to_s;
    struct pr_slice *suspects;
    struct pr_buf name;
    /* Finished recipients by a hash of the campaign, so that the many that are too small to judge take no memory. */
    uint64_t *volumes, min_volume;
};

static void add(struct guard_counts *c, struct pr_slice figures)
{
    /* Our address, or the other side, is at fault for these. */
    static const enum pr_failure excused[] = {PR_FAILURE_BLOCKED, PR_FAILURE_RATE, PR_FAILURE_NETWORK, PR_FAILURE_TLS,
                                              PR_FAILURE_SYSTEM};
    struct stats_figures f = {0};
    sched_stats_figures_add(&f, figures);
    uint64_t bounces = f.of[STATS_BOUNCED] + f.of[STATS_BOUNCED_LATER];
    for (size_t i = 0; bounces > 0 && i < PR_ARRAY_LEN(excused); i++)
        bounces -= PR_MIN(bounces, f.of[sched_stats_bounce_figure(excused[i])]);
    c->of[GUARD_DELIVERED] += f.of[STATS_DELIVERED];
    c->of[GUARD_FINISHED] += f.of[STATS_DELIVERED] + f.of[STATS_BOUNCED];
    c->of[GUARD_BOUNCED] += bounces;
    c->of[GUARD_COMPLAINED] += f.of[STATS_COMPLAINED];
}

static void on_tenant(void *data, const struct stats_names *names, struct pr_slice figures)
{
    struct evidence *e = ((struct gathering *)data)->e;
    struct account *a = pr_map_get_str(&e->tenants, names->of[STATS_TENANT]);
    if (a == NULL) {
        a = pr_arena_zalloc(&e->arena, sizeof *a);
        a->c.tenant.name = pr_arena_dup(&e->arena, names->of[STATS_TENANT]);
        (void)pr_map_put_str(&e->tenants, a->c.tenant.name, a);
    }
    add(&a->c.tenant.counts, figures);
}

static void on_class(void *data, const struct stats_names *names, struct pr_slice figures)
{
    const struct gathering *g = data;
    if (!pr_slice_eq_str(names->of[STATS_CLASS], pr_mail_class_names[MAIL_CLASS_TRANSACTIONAL]))
        return;
    struct account *a = pr_map_get_str(&g->e->tenants, names->of[STATS_TENANT]);
    if (a != NULL)
        add(&a->c.transactional, figures);
}

static void on_domain(void *data, const struct stats_names *names, struct pr_slice figures)
{
    const struct gathering *g = data;
    struct account *a =
        names->of[STATS_DOMAIN].len > 0 ? NULL : pr_map_get_str(&g->e->tenants, names->of[STATS_TENANT]);
    if (a != NULL)
        add(&a->c.null_sender, figures);
}

static uint64_t *volume_of(const struct gathering *g, const struct stats_names *names)
{
    return &g->volumes[pr_hash(names->of[STATS_CAMPAIGN], pr_hash(names->of[STATS_TENANT], 0)) % VOLUMES];
}

static void on_volume(void *data, const struct stats_names *names, struct pr_slice figures)
{
    *volume_of(data, names) += sched_stats_figures_weight(figures, 1U << STATS_DELIVERED | 1U << STATS_BOUNCED);
}

static void on_campaign(void *data, const struct stats_names *names, struct pr_slice figures)
{
    struct gathering *g = data;
    struct account *a = pr_map_get_str(&g->e->tenants, names->of[STATS_TENANT]);
    if (a == NULL || !a->suspect)
        return;
    pr_buf_clear(&g->name);
    pr_mail_flow_campaign(a->c.tenant.name, names->of[STATS_CAMPAIGN], &g->name);
    if (g->name.len == a->c.tenant.name.len || pr_slice_eq_str(names->of[STATS_CAMPAIGN], STATS_OTHER))
        return;
    if (*volume_of(g, names) < g->min_volume && pr_map_get_str(&g->ledger->entries, pr_buf_slice(&g->name)) == NULL)
        return;
    struct guard_subject *s = pr_map_get_str(&g->e->campaigns, pr_buf_slice(&g->name));
    if (s == NULL) {
        s = pr_arena_zalloc(&g->e->arena, sizeof *s);
        s->name = pr_arena_dup(&g->e->arena, pr_buf_slice(&g->name));
        (void)pr_map_put_str(&g->e->campaigns, s->name, s);
        PR_ARRAY_GROW(a->c.campaigns, a->c.n_campaigns, a->cap, 4);
        a->c.campaigns[a->c.n_campaigns++] = s;
    }
    add(&s->counts, figures);
}

static void on_fresh(void *data, const struct stats_names *names, struct pr_slice figures)
{
    (void)names;
    add(data, figures);
}

static unsigned cube_with(enum stats_dimension d)
{
    return sched_stats_cube_for(STATS_OF_MAIL, 1U << STATS_TENANT, 1U << d);
}

/* Without a filter it reads the suspects, once they are known. */
static int read_by(struct gathering *g, enum stats_dimension d, const struct stats_filter *filter, uint64_t from_s)
{
    static void (*const readers[])(void *data, const struct stats_names *names,
                                   struct pr_slice figures) = {[STATS_TENANT] = on_tenant,
                                                               [STATS_CLASS] = on_class,
                                                               [STATS_DOMAIN] = on_domain,
                                                               [STATS_CAMPAIGN] = on_campaign};
    const struct stats_scan scan = {.cube = cube_with(d),
                                    .filter = filter,
                                    .wanted = filter->dimensions == 0 ? g->suspects : NULL,
                                    .n_wanted = g->e->n,
                                    .on_cell = readers[d],
                                    .data = g};
    return sched_stats_snapshot_scan(g->snapshot, &scan, from_s, g->to_s);
}

/* Notes what the ledger has, and returns from when the subject's mail counts. */
static uint64_t look_up(const struct gathering *g, struct guard_subject *s, uint64_t from_s)
{
    const struct ledger_entry *e = pr_map_get_str(&g->ledger->entries, s->name);
    if (e == NULL)
        return from_s;
    s->in_force = e->in_force;
    s->spares_transactional = e->spares_transactional;
    s->resumed = e->resumed_s >= from_s;
    enum stats_tier tier = sched_stats_finest_tier(e->resumed_s, g->now_s);
    return s->resumed ? sched_stats_period_start(tier, e->resumed_s) + sched_stats_period_s(tier) : from_s;
}

static int read_since(struct gathering *g, struct guard_case *c, const struct stats_filter *tenant, uint64_t from_s)
{
    c->tenant.counts = c->transactional = c->null_sender = (struct guard_counts){0};
    for (size_t i = 0; i < c->n_campaigns; i++)
        c->campaigns[i]->counts = (struct guard_counts){0};
    PR_TRY(read_by(g, STATS_TENANT, tenant, from_s));
    PR_TRY(read_by(g, STATS_CLASS, tenant, from_s));
    PR_TRY(read_by(g, STATS_DOMAIN, tenant, from_s));
    return read_by(g, STATS_CAMPAIGN, tenant, from_s);
}

static int leave_out_resumed(struct gathering *g, struct guard_case *c)
{
    struct stats_filter filter = {0};
    uint64_t from_s = look_up(g, &c->tenant, g->from_s);
    stats_filter_by(&filter, STATS_TENANT, c->tenant.name);
    if (c->tenant.resumed)
        PR_TRY(read_since(g, c, &filter, from_s));
    for (size_t i = 0; i < c->n_campaigns; i++) {
        struct guard_subject *s = c->campaigns[i];
        uint64_t own_s = look_up(g, s, from_s);
        stats_filter_by(&filter, STATS_CAMPAIGN, pr_mail_campaign_of(s->name));
        const struct stats_scan scan = {
            .cube = cube_with(STATS_CAMPAIGN), .filter = &filter, .on_cell = on_fresh, .data = &s->fresh};
        if (s->resumed)
            PR_TRY(sched_stats_snapshot_scan(g->snapshot, &scan, own_s, g->to_s));
        else
            s->fresh = s->counts;
    }
    return 0;
}

static void choose_suspects(struct gathering *g, const struct pr_conf_guard *rules)
{
    struct evidence *e = g->e;
    size_t it = 0, most = pr_map_count(&e->tenants) + 1;
    g->suspects = pr_arena_alloc(&e->arena, most * sizeof *g->suspects);
    e->cases = pr_arena_alloc(&e->arena, most * sizeof(struct guard_case *));
    for (struct account *a; (a = pr_map_next(&e->tenants, &it, NULL)) != NULL;) {
        const struct guard_subject *t = &a->c.tenant;
        a->suspect = !pr_slice_eq_str(t->name, STATS_OTHER) && sched_guard_suspects(rules, t->name, &t->counts);
        if (a->suspect) {
            g->suspects[e->n] = t->name;
            e->cases[e->n++] = &a->c;
        }
    }
}

static int gather(struct gathering *g, const struct pr_conf_guard *rules)
{
    const struct stats_filter all = {0};
    g->from_s = sched_stats_snapshot_covers(g->snapshot).from_s;
    g->to_s = sched_stats_snapshot_covers(g->snapshot).to_s;
    PR_TRY(read_by(g, STATS_TENANT, &all, g->from_s));
    choose_suspects(g, rules);
    if (g->e->n == 0)
        return 0;
    PR_TRY(read_by(g, STATS_CLASS, &all, g->from_s));
    PR_TRY(read_by(g, STATS_DOMAIN, &all, g->from_s));
    const struct stats_scan volumes = {cube_with(STATS_CAMPAIGN), &all, g->suspects, g->e->n, on_volume, g};
    g->volumes = pr_arena_zalloc(&g->e->arena, VOLUMES * sizeof *g->volumes);
    g->min_volume = rules->min_recipients;
    PR_TRY(sched_stats_snapshot_scan(g->snapshot, &volumes, g->from_s, g->to_s));
    PR_TRY(read_by(g, STATS_CAMPAIGN, &all, g->from_s));
    for (size_t i = 0; i < g->e->n; i++)
        PR_TRY(leave_out_resumed(g, g->e->cases[i]));
    return 0;
}

int sched_evidence_gather(struct evidence *e, const struct ledger *l, const struct pr_conf_guard *g, uint64_t now_s)
{
    uint64_t window_s = g->window_ms / 1000;
    const struct stats_selection window = {.from_s = now_s - window_s, .now_s = now_s};
    struct gathering x = {.e = e, .ledger = l, .now_s = now_s};
    pr_map_init(&e->tenants, pr_random_seed());
    pr_map_init(&e->campaigns, pr_random_seed());
    int rc = sched_stats_snapshot_open(sched_shard_stage(l->zero), &window,
                                       window_s >= LONG_WINDOW_S ? STATS_HOUR : STATS_MINUTE, &x.snapshot);
    if (rc == 0)
        rc = gather(&x, g);
    pr_buf_fini(&x.name);
    return sched_stats_snapshot_close(x.snapshot, rc);
}

void sched_evidence_fini(struct evidence *e)
{
    for (size_t i = 0; i < e->n; i++)
        pr_free(e->cases[i]->campaigns);
    pr_map_fini(&e->tenants);
    pr_map_fini(&e->campaigns);
    pr_arena_fini(&e->arena);
}
