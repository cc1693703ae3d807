#include "deliverer/shell/link/own_faults.h"

#include <stdio.h>

#include "common/mail/site.h"
#include "common/net/problems.h"
#include "common/net/stream_unacked.h"
#include "deliverer/core/results/record.h"
#include "deliverer/shell/connect/attempt_internal.h"
#include "deliverer/shell/connect/sources.h"
#include "deliverer/shell/link/dead_sources.h"
#include "deliverer/shell/link/link.h"

enum { PROBLEM_MS = 5 * 60 * 1000, WITHDRAWN_MS = 2000, UNACKED_LOOK_MS = 1000 };

void dlv_attempt_route(struct conn *c, const struct job *first, struct pr_slice *ret_key, struct pr_slice *ret_site)
{
    struct pr_buf *route = &c->attempt->route;
    if (c->core.probe) {
        pr_buf_add(route, dlv_dest_route(c->core.dest));
    } else {
        pr_buf_add(route, first == NULL ? PR_SLICE_LIT("") : first->site);
        pr_buf_char(route, '\0');
        pr_buf_add(route, first == NULL ? dlv_dest_name(c->core.dest) : first->key);
    }
    *ret_site = pr_slice_cut(pr_buf_slice(route), '\0', ret_key);
}

static bool has_proxy(const struct conn *c) { return c->source != NULL && c->source->proxy != NULL; }

static void note_try(struct conn *c)
{
    const struct attempt *a = c->attempt;
    struct pr_slice host = c->has_target ? pr_slice(&c->target.addr, sizeof c->target.addr) : pr_buf_slice(&a->domain);
    const struct dlv_try t = {.host = dlv_trait_hash(host),
                              .one_domain = !c->has_target && pr_mail_is_site(pr_buf_slice(&a->site)),
                              .route = pr_buf_slice(&a->route),
                              .looks_up = !c->has_target,
                              .by_mx = c->hop->kind == PR_ROUTE_MX,
                              .by_proxy = has_proxy(c)};
    dlv_lane_tries(c->w->lane, &c->core, &t, pr_clock_now().mono);
}

/* Not for a second host of a mail that the first one has answered. */
static bool is_judged(const struct conn *c) { return c->other_host == NULL && c->core.state == DLV_CONN_OPENING; }

void dlv_attempt_tries(struct conn *c)
{
    if (is_judged(c) && !c->core.answered)
        note_try(c);
}

static bool is_unreached(const struct dlv_verdict *v)
{
    bool early = v->stage == MAIL_STAGE_DNS || v->stage == MAIL_STAGE_CONNECT || v->stage == MAIL_STAGE_GREETING;
    return early && v->code == 0 && v->outcome == MAIL_OUTCOME_TEMP && v->scope == MAIL_SCOPE_SITE;
}

enum dlv_fault dlv_attempt_fault(struct conn *c, const struct dlv_verdict *v)
{
    bool unreached = is_judged(c) && is_unreached(v);
    if (unreached && has_proxy(c) && !c->proxy_failed && !c->core.probe) /* a proxy that is down has its own probes */
        dlv_lane_suspect_source(c->w->lane, c->core.dest, v->text, pr_clock_now().mono);
    if (!unreached || has_proxy(c))
        return c->core.probe ? DLV_FAULT_UNKNOWN : DLV_FAULT_SITE;
    if (!c->has_target)
        note_try(c); /* a local socket or an agent fails without having waited */
    bool local = c->attempt->lacks_means || (v->stage == MAIL_STAGE_DNS && c->w->resolver_watch.dead);
    return dlv_lane_unreached(c->w->lane, &c->core, local, v->text, pr_clock_now().mono);
}

void dlv_probe_timeout(struct conn *c)
{
    const struct pr_slice error = PR_SLICE_LIT("the name servers gave no answer in time");
    (void)dlv_lane_unreached(c->w->lane, &c->core, c->w->resolver_watch.dead, error, pr_clock_now().mono);
    dlv_conn_over(c);
}

static bool withdraws(const struct dlv_worker *w, pr_mono now)
{
    return now.ms < __atomic_load_n(&w->node->withdrawn_until_ms, __ATOMIC_RELAXED);
}

void dlv_sources_offer(struct dlv_worker *w, struct wire_hello *h, struct pr_arena *arena)
{
    const struct settings *set = w->set;
    bool withdrawn = withdraws(w, pr_clock_now().mono);
    h->sources = pr_arena_alloc(arena, (set->n_usable + 1) * sizeof *h->sources);
    h->sources_digest = pr_hash_u64(set->usable_digest + withdrawn) | 1;
    for (size_t i = 0; i < set->config->n_sources; i++) {
        char marked[WIRE_SOURCE_NAME_MAX + 1];
        const char *name = set->sources[i].conf->name;
        if (!set->sources[i].has)
            continue;
        bool dead = dlv_dead_sources_has(w->node->dead_sources, name);
        if (dead)
            h->sources_digest = pr_hash(pr_slice_str(name), h->sources_digest) | 1;
        if (!withdrawn && !dead)
            h->sources[h->n_sources++] = pr_slice_str(name);
        else if (snprintf(marked, sizeof marked, "!%s", name) <= WIRE_SOURCE_NAME_MAX) /* else it is missed later */
            h->sources[h->n_sources++] = pr_arena_dup(arena, pr_slice_str(marked));
    }
}

static void withdraw_sources(struct dlv_worker *w, pr_mono now)
{
    if (!withdraws(w, now))
        pr_links_hello_again(&w->links->nodes, now);
    __atomic_store_n(&w->node->withdrawn_until_ms, now.ms + WITHDRAWN_MS, __ATOMIC_RELAXED);
}

/* One host that goes down explains all stuck connections that have delivered mail to it, so they count as one. */
static bool are_independent(const struct conn *a, const struct conn *b)
{
    return !a->proven || !b->proven || memcmp(&a->target.addr, &b->target.addr, sizeof a->target.addr) != 0;
}

/* For how long no mail has moved, while two connections wait for TCP's acknowledgements. */
static uint64_t unacked_ms(const struct dlv_worker *w, pr_mono now)
{
    uint64_t still_ms = pr_mono_since(now, dlv_lane_moved_at(w->lane)), oldest_ms = 0;
    const struct conn *first = NULL;
    bool several = false;
    for (const struct pr_list *it = w->conns.next; still_ms >= UNACKED_LOOK_MS && it != &w->conns; it = it->next) {
        const struct conn *c = pr_list_entry(it, const struct conn, link);
        bool in_use = c->phase == CONN_TALKING && c->stream != NULL && !c->core.stranded;
        uint64_t ms = in_use ? pr_stream_unacked_ms(c->stream) : 0;
        if (ms == 0)
            continue;
        oldest_ms = PR_MAX(oldest_ms, ms);
        if (first == NULL)
            first = c;
        else
            several = several || are_independent(first, c);
    }
    return several ? PR_MIN(oldest_ms, still_ms) : 0;
}

void dlv_own_faults_look(struct dlv_worker *w, pr_mono now)
{
    if (pr_mono_since(now, w->links->unacked_at) >= UNACKED_LOOK_MS) {
        w->links->unacked_at = now;
        w->links->nodes.unacked_ms = (uint32_t)unacked_ms(w, now);
    }
    dlv_lane_lacks_resolver(w->lane, dlv_resolver_watch_is_silent(&w->resolver_watch, now));
}

void dlv_own_faults_tell(struct dlv_worker *w, pr_mono now)
{
    if (dlv_lane_doubts_resolver(w->lane))
        dlv_resolver_watch_doubt(&w->resolver_watch, w->resolver, now);
    if (w->set->n_usable > 0 && dlv_lane_is_useless(w->lane, now))
        withdraw_sources(w, now);
    const struct pr_slice subject = PR_SLICE_LIT("outgoing connections");
    struct dlv_trouble t;
    if (!dlv_lane_next_trouble(w->lane, &t))
        return;
    if (t.extent == DLV_TROUBLE_OVER)
        pr_problem_end(w->node->log, PR_PROBLEM_DELIVERER_FAILING, subject);
    else if (t.extent == DLV_TROUBLE_HERE)
        pr_problem(
            w->node->log, PR_PROBLEM_DELIVERER_FAILING, subject, PROBLEM_MS,
            "This deliverer cannot reach %.*s, though others can (%.*s). They send that mail until a probe passes.",
            PR_SLICE_ARG(t.destination), PR_SLICE_ARG(t.error));
    else
        pr_problem(w->node->log, PR_PROBLEM_DELIVERER_FAILING, subject, PROBLEM_MS,
                   "This deliverer cannot reach any destination (%.*s: %.*s). Other deliverers, if there are any, send "
                   "the mail.",
                   PR_SLICE_ARG(t.destination), PR_SLICE_ARG(t.error));
}
