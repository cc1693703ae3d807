/* quota_purse.c - queues and jobs whose mail needs tickets (quota.h).
 *
 * Such a queue has a wallet with up to five purses: for its slowed tenant or campaign, for its tenant at this
 * destination, for its tenant everywhere, for all mail to a group of destinations, and for its new source. When its
 * turn comes and a purse has no ticket, the queue is parked there: it leaves the ring of its class, so all others go
 * on, and the lanes give their credit to them. A ticket brings it back.
 *
 * Other queues have no wallet, and cost one look at a pointer. */
#include "scheduler/core/quota_purse.h"

#include <string.h>

enum {
    WALLET_MAX = 5,
    WANT_MAX = 1000,
    NAME_MARK = QUOTA_NAME_MARK,
    SLOWED_MARK = 0x1c, /* ends the name of a slowed tenant or campaign */
    TOLD_EACH = 8,
    SOON_MS = 5000,
    UNANSWERED_MS = 3000,
    AHEAD_MIN = 4,
    KEPT_MS = 10000,
    KEPT_MAX = 4096, /* purses */
};

/* Shared by a queue and its jobs on their way, which keep it when their flow moves. */
struct wallet {
    uint32_t refs, n;
    struct purse *purses[WALLET_MAX];
    struct line *line; /* NULL: none; otherwise only its jobs have this wallet */
};

/* ---- purses ---- */

static void touch(struct sched *s, struct purse *p, bool urgent)
{
    struct quota_session *x = &s->quotas->sessions[p->keeper];
    x->urgent = x->urgent || urgent;
    if (!pr_list_linked(&p->dirty))
        pr_list_push_back(&x->dirty, &p->dirty);
}

void sched_purse_touch(struct sched *s, struct purse *p) { touch(s, p, true); }
void sched_purse_touch_later(struct sched *s, struct purse *p) { touch(s, p, !p->plenty); }

uint32_t sched_purse_ahead(const struct sched *s, const struct purse *p)
{
    if (p->want == 0 && (p->used.ms == 0 || pr_mono_since(s->now.mono, p->used) >= KEPT_MS))
        return 0;
    return PR_MIN(AHEAD_MIN + 2 * PR_MAX(p->uses[0], p->uses[1]), (uint32_t)WANT_MAX);
}

static void note_use(struct sched *s, struct purse *p)
{
    uint64_t seconds = s->now.mono.ms / 1000 - p->used.ms / 1000;
    if (seconds > 0) {
        p->uses[1] = seconds == 1 ? p->uses[0] : 0;
        p->uses[0] = 0;
    }
    p->uses[0]++;
    p->used = s->now.mono;
}

void sched_purse_run_short(struct sched *s, struct purse *p)
{
    if (!p->plenty)
        return;
    p->plenty = false;
    sched_purse_return_spares(s, p);
    sched_purse_touch(s, p);
}

void sched_purse_return_spares(struct sched *s, struct purse *p)
{
    if (p->spare == 0)
        return;
    p->back += p->spare;
    p->spare = 0;
    pr_list_remove(&p->spares);
    sched_purse_touch_later(s, p);
}

static struct purse *purse_new(struct sched *s, struct pr_slice key, uint32_t keeper, enum mail_class class_)
{
    struct purse *p = pr_calloc(1, sizeof *p + key.len);
    p->key = pr_slice(memcpy(p + 1, key.ptr, key.len), key.len);
    p->name = pr_slice_head(p->key, key.len - 1);
    p->class_ = class_;
    p->serial = ++s->quotas->serials;
    p->keeper = keeper;
    pr_list_init(&p->parked);
    pr_list_init(&p->lines);
    pr_list_init(&p->dirty);
    pr_list_init(&p->spares);
    pr_list_init(&p->unused);
    pr_list_init(&p->of_calendars);
    (void)pr_map_put_str(&s->quotas->purses, p->key, p);
    (void)pr_map_put(&s->quotas->by_serial, p->serial, p);
    s->quotas->sessions[keeper].n_purses++;
    s->quotas->active = true;
    return p;
}

void sched_purse_free(struct sched *s, struct purse *p)
{
    s->quotas->sessions[p->keeper].n_purses--;
    (void)pr_map_del(&s->quotas->by_serial, p->serial);
    (void)pr_map_del_str(&s->quotas->purses, p->key);
    pr_list_remove(&p->dirty);
    pr_list_remove(&p->spares);
    pr_list_remove(&p->unused);
    pr_list_remove(&p->of_calendars);
    pr_free(p);
}

static bool same_limit(const struct sched_quota *a, const struct sched_quota *b)
{
    return a->connections == b->connections && a->rate_count == b->rate_count && a->rate_per_ms == b->rate_per_ms &&
           a->budget == b->budget && a->budget_ms == b->budget_ms && a->reserve == b->reserve &&
           a->reserve_if_used == b->reserve_if_used;
}

bool sched_quota_spent(const struct sched *s, struct pr_slice name, enum mail_class class_)
{
    struct pr_buf key = {0};
    pr_buf_add(&key, name);
    pr_buf_char(&key, (char)class_);
    const struct purse *p = pr_map_get_str(&s->quotas->purses, pr_buf_slice(&key));
    pr_buf_fini(&key);
    return p != NULL && p->spent;
}

/* ---- wallets ---- */

static uint32_t keeper_of(const struct sched *s, const struct pr_buf *name)
{
    return (uint32_t)(pr_hash(pr_buf_slice(name), 0) % s->cfg.n_shards);
}

/* Clears the name. */
static void wallet_add(struct sched *s, struct wallet *w, struct pr_buf *name, uint32_t keeper, enum mail_class class_,
                       const struct sched_quota *limit)
{
    pr_buf_char(name, (char)class_);
    struct purse *p = pr_map_get_str(&s->quotas->purses, pr_buf_slice(name));
    if (p == NULL)
        p = purse_new(s, pr_buf_slice(name), keeper, class_);
    pr_buf_clear(name);
    if (!same_limit(&p->limit, limit)) {
        sched_purse_run_short(s, p);
        sched_lines_close(p);
        sched_purse_touch(s, p);
    }
    if (limit->calendar && !pr_list_linked(&p->of_calendars))
        pr_list_push_back(&s->quotas->calendars, &p->of_calendars);
    p->limit = *limit;
    p->refs++;
    pr_list_remove(&p->unused);
    w->purses[w->n++] = p;
}

/* NULL: such mail needs no tickets. The scarcest purse comes first, because its ticket is held while the others are
 * asked for. */
static struct wallet *wallet_new(struct sched *s, const struct queue *q, const struct dest *d)
{
    struct pr_slice tenant = pr_slice(q->tenant->whole->name, q->tenant->whole->name_len);
    const struct pr_slice places[] = {d->ref.destination, PR_SLICE_LIT("")};
    enum mail_class class_ = (enum mail_class)q->class_;
    struct wallet w = {.refs = 1};
    struct pr_buf name = {0};
    uint32_t keeper;
    const struct tenant_stop *stop = sched_tenant_stop(q->tenant, class_);
    if (stop != NULL && stop->leeway.rate_count != 0) {
        pr_buf_printf(&name, "%s%c%c", stop->tenant, NAME_MARK, SLOWED_MARK);
        wallet_add(
            s, &w, &name, keeper_of(s, &name), class_,
            &(struct sched_quota){.rate_count = stop->leeway.rate_count, .rate_per_ms = stop->leeway.rate_per_ms});
    }
    for (size_t i = 0; s->act->quota != NULL && i < PR_ARRAY_LEN(places); i++) {
        struct sched_quota limit = {0};
        if (!s->act->quota(s->data, tenant, places[i], &limit))
            continue;
        pr_buf_add(&name, tenant);
        pr_buf_char(&name, NAME_MARK);
        pr_buf_add(&name, places[i]);
        wallet_add(s, &w, &name, keeper_of(s, &name), class_, &limit);
    }
    struct sched_quota shared = {0};
    pr_buf_char(&name, NAME_MARK); /* it has no tenant */
    if (s->act->shared_quota != NULL && s->act->shared_quota(s->data, d->ref.destination, &name, &shared))
        wallet_add(s, &w, &name, keeper_of(s, &name), class_, &shared);
    pr_buf_clear(&name);
    if (!q->counted && s->act->warmup != NULL && s->act->warmup(s->data, &d->ref, &name, &keeper))
        wallet_add(s, &w, &name, keeper, class_, &(struct sched_quota){.budget_ms = warmup_day_ms, .calendar = true});
    pr_buf_fini(&name);
    return w.n == 0 ? NULL : pr_memdup(&w, sizeof w);
}

static bool same_purses(const struct wallet *a, const struct wallet *b)
{
    return a != NULL && b != NULL && a->n == b->n && memcmp(a->purses, b->purses, a->n * sizeof a->purses[0]) == 0;
}

/* A line of the purse that the queue's next job could join; NULL: none. */
static struct line *line_for(const struct sched *s, const struct purse *p, const struct queue *q, bool with_credit)
{
    struct line *l = sched_line_with_room(s, p, q->dest, with_credit);
    return l != NULL && same_purses(sched_line_wallet(l), q->wallet) ? l : NULL;
}

static bool is_kept(const struct sched *s, const struct purse *p)
{
    return p->plenty && sched_purse_ahead(s, p) > 0 && pr_map_count(&s->quotas->purses) <= KEPT_MAX;
}

void sched_purses_age(struct sched *s)
{
    for (struct pr_list *n; (n = pr_list_first(&s->quotas->kept)) != NULL;) {
        if (is_kept(s, pr_list_entry(n, struct purse, unused)))
            return;
        pr_list_remove(n);
        pr_list_push_back(&s->quotas->unused, n);
    }
}

static void wallet_unref(struct sched *s, struct wallet *w)
{
    if (w == NULL || --w->refs > 0)
        return;
    sched_line_free(w->line);
    for (uint32_t i = 0; i < w->n; i++)
        if (--w->purses[i]->refs == 0)
            pr_list_push_back(is_kept(s, w->purses[i]) ? &s->quotas->kept : &s->quotas->unused, &w->purses[i]->unused);
    pr_free(w);
}

/* The job may have had no wallet, because a retry on the same day needs no ticket. */
void sched_quota_accepted(struct sched *s, struct pr_slice name, uint32_t keeper, enum mail_class class_)
{
    struct wallet *w = pr_new(struct wallet);
    struct pr_buf key = {0};
    pr_buf_add(&key, name);
    w->refs = 1;
    wallet_add(s, w, &key, keeper, class_, &(struct sched_quota){.budget_ms = warmup_day_ms, .calendar = true});
    w->purses[0]->accepted++;
    sched_purse_touch_later(s, w->purses[0]);
    wallet_unref(s, w);
    pr_buf_fini(&key);
}

/* ---- queues ---- */

/* Lanes are told of no more than the quota lets pass soon, so that they keep their connections for others. But the gate
 * opens fewer connections than there are messages, and some for lanes that have none of the tenant's: so of several for
 * each. */
static uint64_t useful(const struct sched_quota *l)
{
    uint64_t n = l->connections == 0 ? UINT64_MAX : TOLD_EACH * (uint64_t)l->connections;
    return l->rate_count == 0 ? n : PR_MIN(n, 1 + l->rate_count * SOON_MS / l->rate_per_ms);
}

/* While all that a tenant may have are on their way, lanes go on to hear of more, or those would share fewer
 * connections. */
static bool comes_soon(const struct purse *p) { return p->limit.connections != 0 || p->limit.calendar; }

void sched_queue_tell(struct sched *s, struct queue *q)
{
    uint64_t backlog = q->parked_at == NULL || comes_soon(q->parked_at) ? q->backlog : 0;
    for (uint32_t i = 0; q->wallet != NULL && i < q->wallet->n; i++)
        backlog = PR_MIN(backlog, useful(&q->wallet->purses[i]->limit));
    backlog = PR_MIN(backlog, (uint64_t)UINT32_MAX);
    if (backlog == q->told)
        return;
    q->dest->backlog += backlog - q->told;
    q->dest->group->backlog += backlog - q->told;
    q->told = (uint32_t)backlog;
    sched_dest_touch(s, q->dest);
}

void sched_quota_open(struct sched *s, struct queue *q) { q->wallet = wallet_new(s, q, q->dest); }

void sched_quota_unpark(struct sched *s, struct queue *q)
{
    if (q->parked_at == NULL)
        return;
    q->parked_at->want -= q->want;
    sched_purse_touch(s, q->parked_at);
    q->parked_at = NULL;
    pr_list_remove(&q->link);
}

void sched_quota_close(struct sched *s, struct queue *q)
{
    sched_quota_unpark(s, q);
    wallet_unref(s, q->wallet);
    q->wallet = NULL;
}

/* The purse to wait for; NULL: each has a ticket. A budget that is used up comes first, so that no other ticket is
 * asked for. */
static struct purse *lacking(struct sched *s, const struct queue *q)
{
    const struct wallet *w = q->wallet;
    struct purse *first = NULL;
    for (uint32_t i = 0; i < w->n; i++) {
        struct purse *p = w->purses[i];
        if (s->now.mono.ms >= p->spare_until.ms)
            sched_purse_return_spares(s, p);
        if (p->spare == 0 && (first == NULL || (p->empty && !first->empty)) && line_for(s, p, q, true) == NULL)
            first = p;
    }
    return first;
}

bool sched_quota_has_plenty(struct sched *s, const struct queue *q)
{
    for (uint32_t i = 0; q->wallet != NULL && i < q->wallet->n; i++)
        if (!q->wallet->purses[i]->plenty || q->wallet->purses[i]->spare == 0)
            return false;
    return q->wallet == NULL || lacking(s, q) == NULL;
}

bool sched_quota_may(struct sched *s, struct queue *q)
{
    struct purse *p = lacking(s, q);
    if (p == NULL)
        return true;
    uint64_t want = PR_MIN(q->backlog, q->dest->avail);
    q->want = want == 0 ? 1 : want > WANT_MAX ? WANT_MAX : (uint16_t)want;
    q->parked_at = p;
    p->want += q->want;
    sched_purse_touch(s, p);
    pr_list_remove(&q->link);
    pr_list_push_back(&p->parked, &q->link);
    sched_queue_tell(s, q);
    return false;
}

void sched_purse_wake(struct sched *s, struct purse *p)
{
    size_t n = 0;
    for (const struct pr_list *it = p->parked.next; it != &p->parked && n < p->spare; it = it->next)
        n++;
    for (; n > 0 && p->spare > 0 && !pr_list_empty(&p->parked); n--) {
        struct queue *q = pr_list_entry(p->parked.next, struct queue, link);
        sched_quota_unpark(s, q);
        sched_queue_join(q);
        sched_queue_tell(s, q);
        sched_dispatch(s, q->dest);
    }
}

struct credit *sched_quota_credit(struct sched *s, const struct queue *q, struct credit *c)
{
    struct line **l = &s->quotas->joined;
    for (uint32_t i = 0; *l == NULL && i < q->wallet->n; i++)
        if (q->wallet->purses[i]->spare == 0)
            *l = line_for(s, q->wallet->purses[i], q, true);
    return *l == NULL ? c : sched_pick_credit(q->dest, sched_line_connection(*l));
}

void sched_quota_refill(struct sched *s, struct queue *q)
{
    if (q->parked_at == NULL || line_for(s, q->parked_at, q, false) == NULL)
        return;
    sched_quota_unpark(s, q);
    sched_queue_join(q);
    sched_queue_tell(s, q);
}

/* ---- jobs ---- */

static void count(struct sched *s, const struct wallet *w, int by)
{
    for (uint32_t i = 0; w != NULL && i < w->n; i++) {
        w->purses[i]->busy += (uint32_t)sched_line_count(s, w->line, w->purses[i], by);
        sched_purse_touch_later(s, w->purses[i]);
    }
}

/* The one whose connections are scarce; NULL: none. A line would bunch up what a rate has spread. */
static struct purse *purse_for_line(const struct wallet *w)
{
    struct purse *found = NULL;
    for (struct purse *const *p = w->purses; p < w->purses + w->n; p++) {
        if ((*p)->limit.rate_count != 0 || (found != NULL && (*p)->limit.connections != 0))
            return NULL;
        found = (*p)->limit.connections != 0 ? *p : found;
    }
    return found != NULL && !found->plenty && found->limit.budget_ms == 0 ? found : NULL;
}

/* Returns a reference: to a copy with a new line, if the job may begin one. */
static struct wallet *wallet_with_ticket(struct sched *s, struct wallet *w, const struct job *j)
{
    struct purse *p = sched_lines_are_useful(s) ? purse_for_line(w) : NULL;
    if (p == NULL) {
        w->refs++;
        return w;
    }
    struct wallet *own = pr_memdup(w, sizeof *w);
    own->refs = 1;
    own->line = sched_line_new(s, p, own, j);
    for (uint32_t i = 0; i < w->n; i++)
        w->purses[i]->refs++;
    return own;
}

static void use_ticket(struct sched *s, struct purse *p)
{
    note_use(s, p);
    if (--p->spare > 0)
        return;
    pr_list_remove(&p->spares);
    sched_purse_touch(s, p);
}

void sched_quota_job_begins(struct sched *s, struct job *j)
{
    const struct queue *q = j->flow->queue;
    struct line *joined = s->quotas->joined;
    if (pr_map_count(&s->quotas->purses) == 0)
        return;
    struct wallet *w = joined != NULL       ? sched_line_wallet(joined)
                       : q->dest == j->dest ? q->wallet
                                            : wallet_new(s, q, j->dest);
    if (w == NULL)
        return;
    s->quotas->joined = NULL;
    j->ticket = j->state == SCHED_ISSUING || j->state == SCHED_PROPOSED; /* others are on their way already */
    if (j->ticket && w == q->wallet)
        w = wallet_with_ticket(s, w, j);
    else
        w->refs += joined != NULL || w == q->wallet;
    j->wallet = w;
    j->unheard = j->deferred = false;
    count(s, w, 1);
    for (uint32_t i = 0; j->ticket && i < w->n; i++) {
        pr_assert(w->purses[i]->spare > 0 || joined != NULL);
        if (w->purses[i]->spare > 0)
            use_ticket(s, w->purses[i]);
    }
}

uint64_t sched_quota_line(const struct job *j) { return j->wallet == NULL ? 0 : sched_line_id(j->wallet->line); }

/* A tenant's quota counts a message when it is done. A warm-up budget counts it when the host has heard of it. */
static bool comes_back(const struct purse *p, const struct job *j)
{
    return j->unsent || (p->limit.calendar ? j->unheard : p->limit.budget != 0 && j->deferred);
}

void sched_quota_job_ends(struct sched *s, struct job *j)
{
    struct wallet *w = j->wallet;
    count(s, w, -1);
    for (uint32_t i = 0; j->ticket && i < w->n; i++)
        w->purses[i]->back += comes_back(w->purses[i], j);
    j->wallet = NULL;
    j->ticket = false;
    wallet_unref(s, w);
}

void sched_quota_lane_lost(struct sched *s, struct lane *l)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &l->held) {
        struct job *j = pr_list_entry(it, struct job, link);
        if (j->wallet != NULL)
            sched_quota_job_ends(s, j);
    }
}

/* ---- other limits apply ---- */

/* only NULL: of all tenants. */
static void recount(struct sched *s, const struct pr_list *jobs, const struct tenant *only)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, (struct pr_list *)(uintptr_t)jobs) {
        struct job *j = pr_list_entry(it, struct job, link);
        if (j->dest == NULL || (only != NULL && j->flow->tenant->whole != only))
            continue;
        struct wallet *w = wallet_new(s, j->flow->queue, j->dest);
        if (sched_quota_line(j) != 0 && (same_purses(w, j->wallet) || j->state == SCHED_ISSUING)) {
            wallet_unref(s, w); /* it must not leave without its line */
            continue;
        }
        j->ticket = j->ticket && same_purses(w, j->wallet);
        count(s, w, 1);
        count(s, j->wallet, -1);
        wallet_unref(s, j->wallet);
        j->wallet = w;
    }
}

static void recount_lanes(struct sched *s, const struct tenant *only)
{
    for (const struct pr_list *n = s->lanes.next; n != &s->lanes; n = n->next) {
        const struct lane *l = pr_list_entry(n, const struct lane, link);
        recount(s, &l->jobs, only);
        if (s->now.mono.ms < l->tickets_until.ms)
            recount(s, &l->held, only);
    }
}

void sched_quota_reopen(struct sched *s, struct queue *q)
{
    bool parked = q->parked_at != NULL;
    sched_quota_close(s, q);
    sched_quota_open(s, q);
    if (parked)
        sched_queue_join(q);
    sched_queue_tell(s, q);
}

void sched_quotas_configure(struct sched *s, struct pr_now now)
{
    size_t it = 0;
    sched_step_begin(s, now);
    for (struct queue *q; (q = pr_map_next(&s->queues, &it, NULL)) != NULL;)
        sched_quota_reopen(s, q);
    recount_lanes(s, NULL);
    for (size_t i = 0; i < s->n_dests; i++)
        if (s->dests[i] != NULL)
            sched_dispatch(s, s->dests[i]);
    sched_step_end(s);
}

void sched_quotas_configure_tenant(struct sched *s, struct pr_now now, struct pr_slice tenant)
{
    struct tenant *t = pr_map_get_str(&s->tenants, tenant);
    struct pr_list *it, *tmp;
    if (t == NULL)
        return;
    sched_step_begin(s, now);
    pr_list_foreach (it, tmp, &t->queues)
        sched_quota_reopen(s, pr_list_entry(it, struct queue, of_tenant));
    recount_lanes(s, t);
    pr_list_foreach (it, tmp, &t->queues)
        sched_dispatch(s, pr_list_entry(it, struct queue, of_tenant)->dest);
    sched_step_end(s);
}

/* ---- life ---- */

void sched_quotas_init(struct sched *s)
{
    struct quotas *q = s->quotas = pr_calloc(1, sizeof *q + s->cfg.n_shards * sizeof q->sessions[0]);
    pr_map_init(&q->purses, s->cfg.seed);
    pr_map_init(&q->by_serial, 0);
    pr_map_init(&q->found, 0);
    pr_list_init(&q->spares);
    pr_list_init(&q->unused);
    pr_list_init(&q->kept);
    pr_list_init(&q->calendars);
    for (uint32_t i = 0; i < s->cfg.n_shards; i++)
        pr_list_init(&q->sessions[i].dirty);
}

static void drop_wallets(struct sched *s, const struct pr_list *jobs)
{
    for (const struct pr_list *it = jobs->next; it != jobs; it = it->next)
        wallet_unref(s, pr_list_entry(it, const struct job, link)->wallet);
}

void sched_quotas_fini(struct sched *s)
{
    size_t it = 0;
    for (struct queue *q; (q = pr_map_next(&s->queues, &it, NULL)) != NULL;)
        wallet_unref(s, q->wallet);
    for (const struct pr_list *n = s->lanes.next; n != &s->lanes; n = n->next) {
        drop_wallets(s, &pr_list_entry(n, const struct lane, link)->jobs);
        drop_wallets(s, &pr_list_entry(n, const struct lane, link)->held);
    }
    drop_wallets(s, &s->refused);
    pr_map_fini_all(&s->quotas->purses);
    pr_map_fini(&s->quotas->by_serial);
    sched_found_fini(s);
    for (uint32_t i = 0; i < s->cfg.n_shards; i++)
        pr_free(s->quotas->sessions[i].gone);
    pr_free(s->quotas);
}

/* ---- looking in ---- */

bool sched_quota_alone(const struct queue *q)
{
    bool alone = false;
    for (uint32_t i = 0; q->wallet != NULL && i < q->wallet->n; i++)
        alone = alone || q->wallet->purses[i]->limit.connections != 0;
    return alone;
}

bool sched_quota_is_slowed(const struct queue *q)
{
    const struct purse *p = q->parked_at;
    return p != NULL && p->name.ptr[p->name.len - 1] == SLOWED_MARK;
}

bool sched_quota_waits(const struct sched *s, const struct queue *q, struct quota_wait *ret)
{
    const struct purse *p = q->parked_at;
    struct pr_slice destination;
    if (p == NULL || p->limit.calendar) /* such mail soon has a ticket, or another source */
        return false;
    ret->tenant = pr_slice_cut(p->name, NAME_MARK, &destination);
    ret->everywhere = destination.len == 0;
    ret->unanswered = sched_purse_unanswered_ms(s, p) >= UNANSWERED_MS;
    return true;
}
