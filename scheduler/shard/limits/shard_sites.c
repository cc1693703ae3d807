/* Which destination the mail of a domain belongs to. That may depend on its mail exchangers (common/conf/delivery/site.h), which
 * deliverers look up (core/site_book.h). Until there is an answer, the domain's demand is told to nobody, so no lane sends
 * mail for it.
 *
 * A domain that an operator has suspended, or given other limits for a time, has a destination of its own, so that the
 * others of its site go on. If this node cannot read the shard that would have such a row, the demand is withheld as well, until
 * the replica is rebuilt or another member leads (shard_cluster.c). */
#include "scheduler/shard/limits/shard_sites.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/local.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/site.h"
#include "common/mail/address.h"
#include "common/mail/routing_key.h"
#include "scheduler/shard/limits/site_requests.h"
#include "scheduler/shard/mail/shard_admission.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/stop_book.h"

/* Earlier versions stored domains as the sender wrote them. Normalise them, so that they do not become separate
 * destinations. */
static struct pr_slice normal(struct pr_slice domain, struct pr_buf *scratch)
{
    if (pr_is_ascii(domain))
        return domain;
    pr_mail_domain_normalize(domain, scratch);
    return pr_buf_slice(scratch);
}

void sched_shard_site_leave(struct shard *s, struct flow_entry *f)
{
    if (f->home == NULL)
        return;
    pr_list_remove(&f->of_home);
    sched_sites_leave(&s->sites->book, f->home);
    f->home = NULL;
}

static void settle(struct shard *s, struct flow_entry *f, struct pr_slice domain)
{
    if (!pr_config_by_site(s->config, f->domain)) {
        sched_shard_site_leave(s, f);
    } else if (f->home == NULL) {
        f->home = sched_sites_join(&s->sites->book, domain);
        pr_list_push_back(&f->home->flows, &f->of_home);
    }
}

static bool has_unread_rows(const struct shard *s, struct pr_slice domain)
{
    return (sched_stop_book_unread(s->o.stops) >> pr_wire_gate_shard(domain, s->o.n_homes) & 1) != 0;
}

char *sched_shard_destination(struct shard *s, struct flow_entry *f)
{
    struct pr_buf scratch = {0}, name = {0};
    struct pr_slice domain = normal(pr_mail_key_domain(f->domain), &scratch);
    settle(s, f, domain);
    const struct site *site = f->home == NULL ? NULL : f->home->site;
    bool withheld = site != NULL && has_unread_rows(s, domain);
    f->by_site = site != NULL && !withheld && !sched_stop_book_has_destination(s->o.stops, domain);
    if (f->home != NULL)
        f->home->withheld = withheld;
    if (pr_conf_is_user(pr_mail_key_transport(f->domain)) && sched_stop_book_has_destination(s->o.stops, PR_SLICE_LIT(PR_LOCAL_HOP)))
        pr_buf_str(&name, PR_LOCAL_HOP); /* the operator means all users */
    else if (!f->by_site)
        pr_buf_add(&name, pr_config_destination(s->config, pr_mail_key_transport(f->domain).len > 0 ? f->domain : domain));
    else
        sched_site_destination(s->config, f->home, &name);
    char *copy = pr_strndup(name.ptr, name.len);
    pr_buf_fini(&scratch);
    pr_buf_fini(&name);
    return copy;
}

/* A tenant's transactional mail has a turn of its own: after a restart, all domains of its mailing are asked for. */
void sched_shard_site_use(struct shard *s, const struct flow_entry *f)
{
    if (f == NULL || f->home == NULL)
        return;
    struct pr_slice turn = pr_mail_tenant_of(f->tenant);
    if (f->class_ == MAIL_CLASS_TRANSACTIONAL && !f->home->known)
        turn = pr_slice_str(pr_arena_printf(&s->turn, "%.*s\n", PR_SLICE_ARG(turn)));
    sched_sites_use(&s->sites->book, f->home, turn, sched_shard_now(s).mono);
}

struct pr_slice sched_shard_site_of(const struct flow_entry *f)
{
    if (f == NULL || f->home == NULL || f->home->unsteady || f->refusing != NULL)
        return PR_SLICE_LIT("");
    if (!f->by_site && f->home->site != NULL)
        return PR_SLICE_LIT(""); /* an operator has given it a destination of its own, wherever its exchangers are */
    return f->by_site ? pr_slice_str(f->home->site->name) : PR_SLICE_LIT(WIRE_NO_SITE);
}

bool sched_shard_site_awaited(struct shard *s, struct pr_slice destination)
{
    struct site_domain *d = sched_sites_find(&s->sites->book, destination);
    if (d == NULL || pr_list_empty(&d->flows) || (d->known && !d->withheld))
        return false;
    for (const struct pr_list *it = d->flows.next; it != &d->flows; it = it->next)
        sched_shard_site_use(s, pr_list_entry(it, const struct flow_entry, of_home));
    return true;
}

/* The domain's site is known now, or has changed. */
static void arrange(struct shard *s, struct site_domain *d)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &d->flows) {
        struct flow_entry *f = pr_list_entry(it, struct flow_entry, of_home);
        if (!sched_shard_flow_arrange(s, f))
            sched_demand_repeat(s->sched, sched_shard_now(s), pr_slice_str(f->destination), pr_slice_str(f->source));
        if (d->known)
            sched_flow_site_known(s->sched, sched_shard_now(s), f->flow_id);
    }
}

static void learn(struct shard *s, struct site_domain *d, const struct wire_site *in)
{
    bool before = d->site != NULL;
    bool news = sched_sites_answer(&s->sites->book, d, in->hosts, in->n_hosts, (uint64_t)in->ttl_s * 1000, sched_shard_now(s).mono);
    pr_metric_inc1(s->o.metrics, SM_SITE_LOOKUPS, in->n_hosts == 0 ? SM_SITE_NONE : news && before ? SM_SITE_MOVED : SM_SITE_FOUND);
    if (in->n_hosts > 0 && sched_sites_provider(d, in->provider))
        news = true;
    if (news)
        arrange(s, d);
}

static void on_credit(struct shard *s, const struct peer *from, const struct wire_credit *m)
{
    (void)from;
    for (size_t i = 0; i < m->n_sites; i++) {
        const struct wire_site *in = &m->sites[i];
        struct pr_buf scratch = {0};
        struct site_domain *d = sched_sites_find(&s->sites->book, normal(in->domain, &scratch));
        pr_buf_fini(&scratch);
        if (d != NULL)
            learn(s, d, in);
    }
}

void sched_shard_sites_rearrange(struct shard *s)
{
    if (pr_map_count(&s->sites->book.domains) == 0 && !pr_config_has_local(s->config) && !pr_config_has_pool_relays(s->config))
        return;
    size_t it = 0;
    for (struct site_domain *d; (d = pr_map_next(&s->sites->book.domains, &it, NULL)) != NULL;)
        if (sched_stop_book_has_destination(s->o.stops, d->name))
            arrange(s, d); /* its demand may have been withheld, and its flows do not move */
    sched_shard_flows_configure(s);
}

const struct site_domain *sched_shard_site_domain(struct shard *s, struct pr_slice domain)
{
    const struct site_domain *d = sched_sites_find(&s->sites->book, domain);
    const struct pr_list *first = d == NULL || pr_list_empty(&d->flows) ? NULL : d->flows.next;
    return first != NULL && pr_list_entry(first, const struct flow_entry, of_home)->by_site ? d : NULL;
}

uint64_t sched_shard_site_flush(struct shard *s, const struct site_domain *d, bool dry_run)
{
    uint64_t n = 0;
    for (const struct pr_list *it = d->flows.next; it != &d->flows; it = it->next) {
        const struct flow_entry *f = pr_list_entry(it, const struct flow_entry, of_home);
        n += sched_flow_waiting(s->sched, f->flow_id);
        if (!dry_run)
            sched_flush_flow(s->sched, sched_shard_now(s), f->flow_id);
    }
    return n;
}

void sched_shard_sites_list(struct shard *s, struct admin_request *r)
{
    size_t it = 0;
    r->sites = pr_arena_zalloc(&r->edit_arena, (pr_map_count(&s->sites->book.domains) + 1) * sizeof *r->sites);
    for (const struct site_domain *d; (d = pr_map_next(&s->sites->book.domains, &it, NULL)) != NULL;) {
        if (pr_list_empty(&d->flows))
            continue;
        const struct flow_entry *f = pr_list_entry(d->flows.next, const struct flow_entry, of_home);
        r->sites[r->n_sites++] = (struct admin_site){pr_arena_dup(&r->edit_arena, d->name),
                                                     pr_arena_dup(&r->edit_arena, pr_slice_str(sched_shard_flow_receiver(f)))};
    }
    sched_shard_admin_finish(r, 0);
}

void sched_shard_site_find(struct shard *s, struct admin_request *r)
{
    sched_site_requests_add(&s->sites->requests, r, sched_shard_now(s).mono);
}

/* Each question goes to one deliverer, in turn; NULL: there is none. */
static const struct lane_facts *next_lane(struct shard *s)
{
    const struct lane_facts *first = NULL, *l;
    size_t it = 0, turn = s->sites->turn, n = 0;
    while ((l = sched_shard_next_deliverer(s, &it)) != NULL) {
        first = first == NULL ? l : first;
        if (n++ == turn) {
            s->sites->turn++;
            return l;
        }
    }
    s->sites->turn = 1;
    return first;
}

/* The resolver of the deliverer that was asked may be dead. */
static void ask_others(struct shard *s, pr_mono now)
{
    enum { OTHERS = 3 };
    const struct site_domain *late[WIRE_BATCH_MAX];
    struct pr_slice names[WIRE_BATCH_MAX];
    size_t n = 0, it = 0, asked = 0;
    while (n < WIRE_BATCH_MAX && (late[n] = sched_sites_late(&s->sites->book, now)) != NULL)
        n++;
    for (const struct lane_facts *l; n > 0 && asked < OTHERS && (l = pr_map_next(&s->lanes, &it, NULL)) != NULL;) {
        struct wire_msg m = {.type = WIRE_DEMAND, .demand = {.shard = s->o.id, .term = s->term, .find = names}};
        for (size_t i = 0; l->role == WIRE_ROLE_DELIVERER && l->lane == 0 && i < n; i++)
            if (late[i]->asked_of != l->boot_id)
                names[m.demand.n_find++] = late[i]->name;
        asked += m.demand.n_find > 0;
        if (m.demand.n_find > 0)
            sched_bus_post_add(sched_shard_out(s), &l->control, &m);
    }
}

static void send_questions(struct shard *s)
{
    struct pr_slice names[WIRE_BATCH_MAX];
    struct site_domain *d;
    pr_mono now = sched_shard_now(s).mono;
    sched_sites_prefetch(&s->sites->book, now);
    if (s->sites->book.questions.waiting == 0 && pr_list_empty(&s->sites->book.asked))
        return;
    s->sites->book.shared = sched_shard_is_shared(s);
    while ((d = sched_sites_given_up(&s->sites->book, now)) != NULL) {
        pr_metric_inc1(s->o.metrics, SM_SITE_LOOKUPS, SM_SITE_UNANSWERED);
        arrange(s, d);
    }
    ask_others(s, now);
    const struct lane_facts *lane = next_lane(s);
    struct wire_msg m = {.type = WIRE_DEMAND, .demand = {.shard = s->o.id, .term = s->term, .find = names}};
    while (lane != NULL && m.demand.n_find < WIRE_BATCH_MAX && (d = sched_sites_next(&s->sites->book, now)) != NULL) {
        names[m.demand.n_find++] = d->name;
        d->asked_of = lane->boot_id;
    }
    if (m.demand.n_find > 0)
        sched_bus_post_add(sched_shard_out(s), &lane->control, &m);
}

static void end_turn(struct shard *s)
{
    send_questions(s);
    if (pr_list_empty(&s->sites->requests.waiting))
        return;
    bool can_ask = sched_shard_next_deliverer(s, &(size_t){0}) != NULL;
    sched_site_requests_answer(&s->sites->requests, s->config, can_ask, sched_shard_now(s).mono);
}

static void init(struct shard *s)
{
    sched_sites_init(&s->sites->book);
    sched_site_requests_init(&s->sites->requests, &s->sites->book);
}

static void step_down(struct shard *s) { sched_site_requests_cancel(&s->sites->requests); }

static void fini(struct shard *s)
{
    step_down(s);
    sched_sites_fini(&s->sites->book);
}

static pr_mono deadline(const struct shard *s)
{
    pr_mono question = sched_sites_deadline(&s->sites->book), request = sched_site_requests_deadline(&s->sites->requests);
    return question.ms < request.ms ? question : request;
}

const struct shard_part sched_shard_sites_part = {
    SHARD_STATE(sites),
    .init = init,
    .fini = fini,
    .step_down = step_down,
    .turn = end_turn,
    .deadline = deadline,
    .credit = on_credit,
};
