#include "common/sys/clock.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/smtp/screen.h"

const struct ing_options *ing_stress_options(const struct connection *c)
{
    const struct policy_listener *l = c->listener;
    if (c->client.trusted)
        return &l->trusted_options;
    if (ing_screen_is_lenient(&c->client))
        return &l->screened_options;
    return ing_worker_stressed(c->worker, l) ? &l->stressed_options : &l->options;
}

/* Applies the new options to every client of the listener at once, mainly because of the idle ones. */
static void change(struct worker *w, const struct policy_listener *l, size_t count)
{
    const struct shared *sh = w->shared;
    struct pr_list *it, *tmp;
    w->stressed ^= UINT64_C(1) << l->label;
    bool on = ing_worker_stressed(w, l);
    pr_list_foreach(it, tmp, &w->connections) {
        struct connection *c = pr_list_entry(it, struct connection, link);
        if (c->session == NULL || c->closing || c->listener->label != l->label)
            continue;
        ing_session_use(c->session, ing_stress_options(c), pr_clock_now().mono);
        ing_connection_set_timer(c);
    }
    if (w->index != 0)
        return; /* every thread notices it; log it once */
    pr_metric_set(sh->metrics, IM_STRESS, l->label, 0, 0, on);
    if (on)
        pr_warn(sh->log, "stress", PR_S("listener", l->conf->name), PR_U("connections", count),
                PR_U("max_connections", l->conf->max_connections));
    else
        pr_info(sh->log, "stress_over", PR_S("listener", l->conf->name), PR_U("connections", count));
}

void ing_stress_tick(struct worker *w)
{
    const struct policy *p = w->policy;
    unsigned percent = p->config->ingress.stress.share_percent;
    for (size_t i = 0; i < p->n_listeners; i++) {
        const struct policy_listener *l = &p->listeners[i];
        uint64_t begins = (uint64_t)ing_limits_most(l->conf) * percent / 100;
        size_t count = ing_limits_count(w->shared->limits, l->conf->name, NULL);
        bool on = ing_worker_stressed(w, l);
        bool should = percent > 0 && begins > 0 && (on ? count * 10 > begins * 9 : count >= begins);
        if (on != should)
            change(w, l, count);
    }
}
