/* Gates that stand in for homes without a leader, while the members allow it (scheduler/state/leases.h).
 *
 *   none     -> lending    the node has sent the home's suspensions, overrides and silences, and has its lease
 *   lending  -> draining   the lease has ended, or the rows have stopped coming
 *   draining -> none       the lanes have given everything back, or it has expired
 *
 * Such a gate stores nothing and learns nothing from lanes: when it begins, nothing of another gate is in use. */
#include "common/base/alloc.h"
#include "common/wire/stand_in.h"
#include "scheduler/bus/bus_server_internal.h"
#include "scheduler/state/leases.h"

enum {
    ANNOUNCE_MS = 500,
    ROWS_MS = 10000,
    DRAIN_MIN_MS = 2000, /* turns of a connection rate lie ahead by less */
};

struct stand_in {
    uint64_t epoch;        /* 0: none */
    struct bus_post *rows; /* holds the suspensions that the gate has */
    pr_mono rows_came, announced;
    pr_mono draining; /* since then; 0: it lends */
};

struct stand_ins {
    struct stand_in of[WIRE_HOMES_MAX];
};

struct stand_ins *sched_bus_stand_ins_new(void) { return pr_new(struct stand_ins); }

void sched_bus_stand_ins_free(struct stand_ins *s)
{
    for (size_t home = 0; home < WIRE_HOMES_MAX; home++)
        sched_bus_post_free(s->of[home].rows);
    pr_free(s);
}

static void announce(struct bus_server *b, uint32_t home, bool ended, struct bus_post *out)
{
    const struct wire_msg m = {
        .type = WIRE_GATE_GRANT,
        .gate_grant = {.shard = home, .gate_epoch = b->stand_ins->of[home].epoch, .ttl_ms = ended ? 0 : ANNOUNCE_MS}};
    size_t it = 0;
    for (const struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        if (l->facts.role == WIRE_ROLE_DELIVERER)
            sched_bus_post_add(out, &l->facts.control, &m);
}

static bool has_suspension(const struct bus_post *p, const struct bus_suspend *x)
{
    for (const struct bus_suspend *y = p->suspends; y < p->suspends + p->n_suspends; y++)
        if (y->scope == x->scope && strcmp(y->name, x->name) == 0)
            return true;
    return false;
}

static void keep_rows(struct stand_in *s, const struct bus_post *p)
{
    sched_bus_post_free(s->rows);
    s->rows = sched_bus_post_new(BUS_POST_STAND_IN);
    s->rows->digest = p->digest;
    for (const struct bus_suspend *x = p->suspends; x < p->suspends + p->n_suspends; x++)
        if (x->until.ms != 0)
            sched_bus_post_suspend(s->rows, x->scope, pr_slice_str(x->name), x->until);
}

static void change_rows(struct bus_server *b, struct stand_in *s, struct bus_post *p, struct pr_now now,
                        struct bus_post *out)
{
    for (const struct bus_suspend *x = s->rows->suspends; x < s->rows->suspends + s->rows->n_suspends; x++)
        if (!has_suspension(p, x))
            sched_bus_post_suspend(p, x->scope, pr_slice_str(x->name), (pr_mono){0});
    p->kind = BUS_POST_SUSPEND;
    p->term = s->epoch;
    sched_gate_set_post(b->gates, p, now, out);
    keep_rows(s, p);
}

void sched_bus_stand_in_rows(struct bus_server *b, struct bus_post *p)
{
    struct stand_in *s = &b->stand_ins->of[p->shard];
    struct pr_now now = pr_clock_now();
    struct bus_post *out = sched_bus_post_new(BUS_POST_SEND);
    s->rows_came = now.mono;
    pthread_mutex_lock(&b->lock);
    if (s->epoch == 0 && sched_leases_may_stand_in(b->o.leases, p->shard, false, now.mono)) {
        p->term = s->epoch = pr_wire_stand_in_epoch(pr_random_seed());
        sched_gate_set_lead(b->gates, p, now);
        keep_rows(s, p);
        pr_warn(b->o.log, "gate_standing_in", PR_U("shard", p->shard));
    } else if (s->epoch != 0 && s->draining.ms == 0 && s->rows->digest != p->digest) {
        change_rows(b, s, p, now, out);
    }
    pthread_mutex_unlock(&b->lock);
    sched_bus_send_all(b, out);
}

static void check_lease(struct bus_server *b, uint32_t home, struct pr_now now, struct bus_post *out)
{
    struct stand_in *s = &b->stand_ins->of[home];
    if (s->draining.ms != 0 || (sched_leases_may_stand_in(b->o.leases, home, true, now.mono) &&
                                pr_mono_since(now.mono, s->rows_came) < ROWS_MS))
        return;
    s->draining = now.mono;
    sched_gate_set_drain(b->gates, home, now, out);
}

static void tick(struct bus_server *b, uint32_t home, struct pr_now now, struct bus_post *out)
{
    struct stand_in *s = &b->stand_ins->of[home];
    check_lease(b, home, now, out);
    uint64_t drained_ms = s->draining.ms == 0 ? 0 : pr_mono_since(now.mono, s->draining);
    if (drained_ms >= LEASES_LENT_MS ||
        (drained_ms >= DRAIN_MIN_MS && !sched_gate_set_stand_in_has_lent(b->gates, home))) {
        announce(b, home, true, out);
        sched_gate_set_end_stand_in(b->gates, home);
        sched_bus_post_free(s->rows);
        *s = (struct stand_in){0};
        pr_info(b->o.log, "gate_stood_in", PR_U("shard", home));
    } else if (pr_mono_since(now.mono, s->announced) >= ANNOUNCE_MS) {
        s->announced = now.mono;
        announce(b, home, false, out);
    }
}

void sched_bus_stand_ins_tick(struct bus_server *b, struct pr_now now)
{
    if (b->o.leases == NULL)
        return;
    struct bus_post *out = sched_bus_post_new(BUS_POST_SEND);
    pthread_mutex_lock(&b->lock);
    for (uint32_t home = 0; home < b->n_homes; home++) {
        if (b->stand_ins->of[home].epoch != 0)
            tick(b, home, now, out);
        else
            (void)sched_leases_may_stand_in(b->o.leases, home, false, now.mono);
    }
    pthread_mutex_unlock(&b->lock);
    sched_bus_send_all(b, out);
}

bool sched_bus_stand_in_hears(struct bus_server *b, const struct lane *l, const struct wire_gate_req *req,
                              struct pr_now now, struct bus_post *out)
{
    if (req->shard >= b->n_homes || req->gate_epoch != b->stand_ins->of[req->shard].epoch)
        return false;
    check_lease(b, req->shard, now, out);
    return sched_gate_set_lane_up(b->gates, req->shard, req->gate_epoch, &l->facts, now);
}
