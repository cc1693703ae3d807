#include "deliverer/shell/connect/family.h"

#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/silences.h"

enum { REFUSED_MS = 10 * 60 * 1000 };

static struct dlv_quiet_of address_of(const struct conn *c, bool v4, struct pr_arena *arena)
{
    struct pr_slice source = dlv_dest_pool(c->core.dest);
    return (struct dlv_quiet_of){
        MAIL_SILENCE_SOURCE,
        pr_arena_format(arena, "%.*s%sipv%d", PR_SLICE_ARG(source), source.len > 0 ? "/" : "", v4 ? 4 : 6),
        dlv_dest_name(c->core.dest)};
}

static bool is_refused(const struct conn *c, bool v4)
{
    struct pr_arena arena = {0};
    const struct dlv_quiet_of of = address_of(c, v4, &arena);
    (void)pthread_mutex_lock(&c->w->node->quiet_lock);
    bool refused = dlv_quiet_get(c->w->node->quiet, &of, pr_clock_now().mono) != NULL;
    (void)pthread_mutex_unlock(&c->w->node->quiet_lock);
    pr_arena_fini(&arena);
    return refused;
}

void dlv_family_choose(struct conn *c, struct dlv_route *r, size_t first)
{
    size_t n_v4 = 0, n = first;
    for (size_t i = 0; i < r->n_targets; i++)
        n_v4 += dlv_addr_is_v4(&r->targets[i].addr);
    if (n_v4 == 0 || n_v4 == r->n_targets)
        return;
    bool use_v4 = is_refused(c, false);
    if (!use_v4 && !is_refused(c, true))
        return;
    for (size_t i = first; i < r->n_targets; i++)
        if (dlv_addr_is_v4(&r->targets[i].addr) == use_v4)
            r->targets[n++] = r->targets[i];
    r->n_targets = n;
}

/* IPv6 is tried first, so if this machine has no route for it, one of those addresses has just failed. */
void dlv_family_connected(struct conn *c, const struct dlv_route *r)
{
    bool v4 = dlv_addr_is_v4(&c->target.addr), found = false, failed = false;
    for (const struct dlv_target *t = r->targets; c->has_target && t < r->targets + r->n_targets; t++) {
        if (dlv_addr_is_v4(&t->addr) == v4)
            continue;
        found = true;
        failed = failed || (v4 && dlv_dead_has(dlv_conn_dead(c), &t->addr, t->port, pr_clock_now().mono));
    }
    c->other_family = found && !failed;
    if (c->other_family)
        (void)dlv_conn_left_from(c); /* the socket may be closed by the time of a refusal */
}

bool dlv_family_refused(struct conn *c, struct pr_slice rule, uint64_t for_ms, struct pr_slice reply)
{
    struct pr_arena arena = {0};
    bool v4 = dlv_addr_is_v4(&c->target.addr);
    if (!c->other_family || is_refused(c, !v4))
        return false;
    const struct dlv_backoff b = {address_of(c, v4, &arena), .rule = rule, .for_ms = for_ms > 0 ? for_ms : REFUSED_MS};
    dlv_back_off(c->w, c->core.dest, &b,
                 pr_arena_format(&arena, "%.*s (our address: %s)", PR_SLICE_ARG(pr_slice_head(reply, 400)),
                                 dlv_conn_left_from(c)));
    pr_arena_fini(&arena);
    return true;
}
