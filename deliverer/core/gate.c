/* The lane's side of the gates: reports what the lane wants and uses, and keeps the slots it was lent. The leader of
 * each shard runs the gate for the destinations that hash to the shard.
 *
 * There is one lease for each gate: any answer renews all slots that it lent. The lease counts from the time the
 * request was sent, so clocks need only run at the same rate. The lane sends a request soon after a change that the
 * gate should know (it wants more, or nothing any more; a reduction took effect; a failure), and every second with all
 * changes, which renews the lease. Other changes wait for that one: a domain with one message is often done by then, and is reported
 * once. The first request of an epoch has the whole table, and so has one after requests without an answer.
 * Feedback (ok, failures) is in one request at a time and is subtracted when that request is answered, so nothing is
 * counted twice. */
#include "common/base/assert.h"
#include "common/base/tick/tick.h"
#include "deliverer/core/lane_internal.h"
#include "deliverer/core/stand_in.h"

/* NULL: out of range. */
static struct dlv_gate *dlv_gate_get(struct dlv_lane *l, uint32_t shard)
{
    if (shard >= DLV_GATES_MAX)
        return NULL;
    if (l->gates[shard] == NULL) {
        struct dlv_gate *g = pr_new(struct dlv_gate);
        g->shard = shard;
        pr_list_init(&g->news);
        pr_list_init(&g->later);
        l->gates[shard] = g;
    }
    return l->gates[shard];
}

void dlv_gate_join(struct dlv_lane *l, struct dlv_dest *d)
{
    uint32_t shard = l->gate_of == NULL ? 0 : l->gate_of(dlv_dest_name(d), l->n_gates);
    d->gate = dlv_gate_get(l, shard);
    pr_assert(d->gate != NULL);
    d->gate->n_dests++;
}

uint32_t dlv_dest_gate(const struct dlv_dest *d) { return d->gate->shard; }

void dlv_gate_leave(struct dlv_dest *d)
{
    pr_list_remove(&d->news);
    d->gate->n_dests--;
    d->gate = NULL;
}

static void give_up_slots(struct dlv_lane *l, struct dlv_dest *d)
{
    d->slots = 0;
    d->seq = d->acked_seq = d->told_ack = d->told_seq = 0;
    d->told_wants = 0;
    dlv_dest_touch(l, d);
}

void dlv_lane_gates(struct dlv_lane *l, uint32_t n_shards, dlv_gate_of_fn gate_of)
{
    struct pr_list *it, *tmp;
    if (n_shards == 0 || n_shards > DLV_GATES_MAX || n_shards == l->n_gates)
        return;
    l->n_gates = n_shards;
    l->gate_of = gate_of;
    pr_list_foreach(it, tmp, &l->all)
    {
        struct dlv_dest *d = pr_list_entry(it, struct dlv_dest, all);
        dlv_gate_leave(d);
        dlv_gate_join(l, d);
        give_up_slots(l, d);
    }
}

uint32_t dlv_gate_wants(const struct dlv_lane *l, const struct dlv_dest *d)
{
    if (l->drained || d->barred)
        return 0;
    uint64_t need = (uint64_t)d->n_ready + d->n_running + (lane_clogged(l) ? 0 : dlv_credit_backlog(d));
    if (d->held_up)
        need *= 2; /* the gate lends one connection for two jobs */
    need = dlv_admission_wants(l, d, need);
    /* For a single job the gate lends only one message of the rate, and may not know that the lane has used it. */
    if (need == 1 && d->rate_bound)
        need = 2;
    need = dlv_reach_wants(l, d, need);
    /* An idle connection keeps its slot until it is closed. */
    need = PR_MAX(need, (uint64_t)dest_staying(d));
    return (uint32_t)PR_MIN(need, (uint64_t)l->o.connections_max);
}

static void note(struct dlv_dest *d, bool soon)
{
    if (soon || !pr_list_linked(&d->news)) {
        pr_list_remove(&d->news);
        pr_list_push_back(soon ? &d->gate->news : &d->gate->later, &d->news);
    }
    d->gate->soon = d->gate->soon || soon;
}

void dlv_gate_ask(struct dlv_dest *d) { note(d, true); }

static bool has_bad_news(const struct dlv_dest *d)
{
    return d->failures > 0 || d->silence_new || d->error_new || d->pushback.news.refused > 0;
}

static bool has_feedback(const struct dlv_dest *d)
{
    return d->ok > 0 || has_bad_news(d) || (d->pushback.news.answered > 0 && d->rate.count != 0);
}

static bool urgent_waits(const struct dlv_dest *d) { return dlv_credit_urgent(d) || dlv_pushback_holds_urgent(d); }

void dlv_gate_settle(struct dlv_lane *l, struct dlv_dest *d, pr_mono now)
{
    uint32_t wants = dlv_gate_wants(l, d);
    if (dest_open(d) <= d->slots)
        d->acked_seq = d->seq;
    bool more = wants > d->told_wants && (d->told_wants <= d->slots || wants / 2 >= d->told_wants);
    bool none = wants == 0 && d->told_wants > 0;
    bool reach = dlv_reach_state(l, d, wants) != d->reach.told;
    /* The slots of a lane that fails may be unused, and other deliverers wait for them. */
    bool shrunk = d->acked_seq != d->told_ack && (d->told_open > d->slots || d->reach.told != MAIL_REACH_FINE);
    /* A new gate lends nothing more, and only one message of a rate, until all lanes have acknowledged their grants. */
    bool awaited = d->acked_seq != d->told_ack && (now.ms < d->gate->new_until.ms || l->drained);
    bool feedback = d->told_seq == 0 && has_feedback(d);
    /* The gate lends more when the host has accepted all connections, and they have had successes or hang. */
    bool cramped = wants > d->slots && d->slots > 0 && d->pushback.accepted == d->slots;
    bool proven = cramped && (d->pushback.told_accepted < d->slots || (feedback && d->growing && d->ok > d->slots / 2));
    bool urgent = urgent_waits(d);
    bool opens = d->openings.wanted > 0 && d->openings.told == 0;
    if ((urgent && !d->told_urgent && d->slots == 0) || opens || more || none || reach || shrunk || awaited || proven || (feedback && has_bad_news(d)))
        note(d, true);
    else if (urgent != d->told_urgent || wants != d->told_wants || dest_open(d) != d->told_open || d->acked_seq != d->told_ack || feedback ||
             cramped || d->pushback.accepted != d->pushback.told_accepted || d->openings.wanted > 0 || d->openings.told > 0)
        note(d, false);
    /* The gate grants more slots after successes, so report them soon where more are wanted. */
    if (feedback && wants > d->slots)
        d->gate->period.ms = PR_MIN(d->gate->period.ms, pr_mono_add(now, GATE_FEEDBACK_MS).ms);
}

static uint64_t due_ms(const struct dlv_gate *g)
{
    if (g == NULL || !g->heard || (g->n_dests == 0 && !g->full))
        return UINT64_MAX;
    uint64_t soon = g->soon || g->full ? g->sent.ms + GATE_GAP_MS : UINT64_MAX;
    return PR_MIN(soon, g->period.ms);
}

pr_mono dlv_gate_next(const struct dlv_lane *l)
{
    uint64_t due = UINT64_MAX;
    for (unsigned i = 0; i < DLV_GATES_MAX; i++)
        due = PR_MIN(due, due_ms(l->gates[i]));
    return (pr_mono){due};
}

bool dlv_lane_gate_due(const struct dlv_lane *l, uint32_t shard, pr_mono now)
{
    return shard < DLV_GATES_MAX && now.ms >= due_ms(l->gates[shard]);
}

static void fill(const struct dlv_lane *l, struct dlv_dest *d, struct dlv_want *w, pr_mono now)
{
    d->told_wants = dlv_gate_wants(l, d);
    d->told_open = dest_open(d);
    d->told_ack = d->acked_seq;
    d->reach.told = dlv_reach_state(l, d, d->told_wants);
    d->told_urgent = urgent_waits(d);
    d->openings.told = d->openings.wanted;
    d->pushback.told_accepted = d->pushback.accepted;
    pr_list_remove(&d->news);
    *w = (struct dlv_want){
        .destination = dlv_dest_name(d),
        .pool = dlv_dest_pool(d),
        .open = d->told_open,
        .wants = d->told_wants,
        .acked_seq = d->acked_seq,
        .reach = d->reach.told,
        .urgent = d->told_urgent,
        .openings = d->openings.told,
        .accepted = d->pushback.accepted,
    };
    bool again = d->told_seq != 0 && pr_mono_since(now, d->told_at) >= GATE_REPORT_MS;
    if ((d->told_seq == 0 || again) && has_feedback(d)) {
        d->told_seq = d->gate->t_seq;
        d->told_at = now;
        d->growing = d->growing && d->ok <= d->slots / 2;
        w->ok = d->told_ok = d->ok;
        w->site_failures = d->told_failures = d->failures;
        if (has_bad_news(d))
            w->last_error = pr_buf_slice(&d->last_error);
        d->error_new = false;
        w->pushback = dlv_pushback_report(&d->pushback); /* only once: if it is lost, more refusals follow */
        if (d->silence_new && now.ms < d->silent_until.ms) {
            w->silence_ms = (uint32_t)PR_MIN(d->silent_until.ms - now.ms, (uint64_t)UINT32_MAX);
            w->silence_all = d->silent_all;
        }
    }
}

bool dlv_gate_blank(const struct dlv_lane *l, const struct dlv_dest *d)
{
    return dlv_gate_wants(l, d) == 0 && dest_open(d) == 0 && d->slots == 0 && d->ok == 0 && d->failures == 0 && !d->silence_new &&
           !d->reach.failing && d->reach.told == MAIL_REACH_FINE;
}

bool dlv_gates_have_lent(const struct dlv_lane *l)
{
    for (unsigned i = 0; i < DLV_GATES_MAX; i++) {
        const struct dlv_gate *g = l->gates[i];
        if (g != NULL && g->heard && (g->full || g->answered < g->t_seq))
            return true;
    }
    for (const struct pr_list *it = l->awake.next; it != &l->awake; it = it->next) {
        const struct dlv_dest *d = pr_list_entry(it, const struct dlv_dest, awake);
        if (d->gate->heard && (d->slots > 0 || d->told_wants > 0 || d->acked_seq != d->told_ack))
            return true;
    }
    return false;
}

static size_t fill_table(struct dlv_lane *l, const struct dlv_gate *g, struct dlv_want *items, size_t max, pr_mono now)
{
    size_t n = 0;
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &l->awake)
    {
        struct dlv_dest *d = pr_list_entry(it, struct dlv_dest, awake);
        if (d->gate != g || dlv_gate_blank(l, d))
            continue;
        if (n < max)
            fill(l, d, &items[n++], now);
        else
            note(d, true); /* the rest follows in the next request */
    }
    return n;
}

static size_t fill_news(struct dlv_lane *l, struct dlv_gate *g, struct dlv_want *items, size_t max, pr_mono now)
{
    size_t n = 0;
    struct pr_list *node;
    while (n < max && (node = pr_list_first(&g->news)) != NULL)
        fill(l, pr_list_entry(node, struct dlv_dest, news), &items[n++], now);
    return n;
}

void dlv_lane_silence(struct dlv_lane *l, struct dlv_dest *d, uint64_t for_ms, bool all, pr_mono now)
{
    pr_mono until = pr_mono_add(now, for_ms);
    if (until.ms <= d->silent_until.ms)
        return;
    d->silent_until = until;
    d->silent_all = all;
    d->silence_new = true;
    d->told_seq = 0; /* tell the gate now, even if a report is under way */
    dlv_dest_touch(l, d);
}

size_t dlv_lane_gate_request(struct dlv_lane *l, uint32_t shard, struct dlv_want *items, size_t max,
                             uint64_t *ret_epoch, uint64_t *ret_t_seq, bool *ret_full, pr_mono now)
{
    struct dlv_gate *g = dlv_gate_get(l, shard);
    pr_assert(g != NULL);
    bool unanswered = g->answered < g->t_seq && pr_mono_since(now, g->waiting) >= GATE_REPORT_MS;
    *ret_full = g->full || unanswered;
    if (g->answered == g->t_seq || unanswered)
        g->waiting = now;
    g->t_seq++;
    /* With many deliverers each asks seldom, and half of its requests would be periodic ones. */
    if (now.ms >= g->period.ms || pr_mono_since(now, g->sent) >= GATE_PAUSE_MS) {
        for (struct pr_list *first; (first = pr_list_pop_front(&g->later)) != NULL;)
            note(pr_list_entry(first, struct dlv_dest, news), true);
        g->period = now.ms >= g->period.ms ? pr_tick_after(now, GATE_PERIOD_MS) : pr_mono_add(now, GATE_PERIOD_MS);
    }
    g->soon = g->full = false;
    size_t n = *ret_full ? fill_table(l, g, items, max, now) : fill_news(l, g, items, max, now);
    if (!pr_list_empty(&g->news) && n == max)
        g->soon = true;
    g->sent = now;
    g->times[g->t_seq % GATE_SENT_MAX].t_seq = g->t_seq;
    g->times[g->t_seq % GATE_SENT_MAX].at = now;
    *ret_epoch = g->stand_in != 0 ? g->stand_in : g->epoch;
    *ret_t_seq = g->t_seq;
    return n;
}

void dlv_lane_gate_epoch(struct dlv_lane *l, uint32_t shard, uint64_t epoch, pr_mono now)
{
    struct dlv_gate *g = dlv_gate_get(l, shard);
    if (g == NULL || epoch < g->epoch || g->stand_in != 0)
        return;
    g->heard = true;
    if (epoch == g->epoch)
        return;
    if (g->epoch != 0)
        g->new_until = pr_mono_add(now, GATE_NEW_MS);
    g->epoch = epoch;
    g->full = true;
    g->period = now;
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &l->all)
    {
        /* A new gate knows only the open connections. */
        struct dlv_dest *d = pr_list_entry(it, struct dlv_dest, all);
        if (d->gate != g)
            continue;
        d->slots = PR_MIN(d->slots, dest_open(d));
        d->told_seq = 0;
        d->openings.turns = 0;
        d->silence_new = now.ms < d->silent_until.ms;
        dlv_dest_touch(l, d);
    }
}

void dlv_lane_gate_lost(struct dlv_lane *l, uint32_t shard)
{
    if (shard >= DLV_GATES_MAX || l->gates[shard] == NULL || l->gates[shard]->stand_in != 0)
        return;
    l->gates[shard]->heard = false;
    l->gates[shard]->full = true;
}

/* Neither the lease nor a late answer of one gate may count for the slots of the other. */
static void change_gate(struct dlv_lane *l, struct dlv_gate *g, uint64_t stand_in, pr_mono now)
{
    struct pr_list *it, *tmp;
    g->stand_in = stand_in;
    g->heard = stand_in != 0;
    g->full = true;
    g->period = now;
    g->lease.ms = PR_MIN(g->lease.ms, now.ms);
    for (size_t i = 0; i < GATE_SENT_MAX; i++)
        g->times[i].t_seq = 0;
    pr_list_foreach(it, tmp, &l->all)
    {
        struct dlv_dest *d = pr_list_entry(it, struct dlv_dest, all);
        if (d->gate != g)
            continue;
        d->openings.turns = 0;
        d->silence_new = now.ms < d->silent_until.ms;
        give_up_slots(l, d);
    }
}

void dlv_lane_stand_in(struct dlv_lane *l, uint32_t shard, uint32_t node, uint64_t epoch, pr_mono now)
{
    struct dlv_gate *g = dlv_gate_get(l, shard);
    if (g == NULL || g->stand_in == epoch)
        return;
    g->stand_in_node = node;
    change_gate(l, g, epoch, now);
}

void dlv_lane_stand_in_ends(struct dlv_lane *l, uint32_t shard, uint32_t node, pr_mono now)
{
    uint32_t at = 0;
    if (dlv_lane_stand_in_of(l, shard, &at) != 0 && at == node)
        change_gate(l, l->gates[shard], 0, now);
}

uint64_t dlv_lane_stand_in_of(const struct dlv_lane *l, uint32_t shard, uint32_t *ret_node)
{
    const struct dlv_gate *g = shard < DLV_GATES_MAX ? l->gates[shard] : NULL;
    *ret_node = g == NULL ? 0 : g->stand_in_node;
    return g == NULL ? 0 : g->stand_in;
}

static void feedback_arrived(struct dlv_dest *d, uint64_t t_seq)
{
    if (d->told_seq == 0 || t_seq < d->told_seq)
        return;
    d->ok -= d->told_ok;
    d->failures -= d->told_failures;
    d->told_ok = d->told_failures = 0;
    d->told_seq = 0;
    d->silence_new = false;
}

static void apply(struct dlv_lane *l, const struct dlv_gate *from, const struct dlv_grant *g, uint64_t t_seq, pr_mono now)
{
    struct dlv_dest *d = dlv_dest_find(l, g->destination, g->pool);
    if (d == NULL || d->gate != from)
        return;
    feedback_arrived(d, t_seq);
    dlv_dest_touch(l, d);
    if (g->seq < d->seq)
        return;
    d->seq = g->seq;
    d->growing = d->growing || g->slots > d->slots;
    dlv_pushback_granted(d, g);
    dlv_admission_granted(l, d, g);
    d->slots = g->slots;
    if (g->slots > 0 && !d->silence_new)
        d->silent_until = (pr_mono){0}; /* the gate knew of the silence and has ended it */
    d->idle_ms = g->idle_ms;
    if (g->withheld)
        dlv_credit_explain(l, d);
    d->reach.standing = g->standing;
    d->mails_max = g->mails_per_connection;
    d->rcpts_max = g->rcpts_per_mail;
    dlv_gcra_set(&d->rate, g->rate_count, g->rate_per_ms, now);
    dlv_openings_granted(&d->openings, &g->openings, from->times[t_seq % GATE_SENT_MAX].at, now);
}

bool dlv_lane_gate_grant(struct dlv_lane *l, uint32_t shard, uint64_t epoch, uint64_t t_seq, uint32_t ttl_ms,
                         const struct dlv_grant *items, size_t n, pr_mono now)
{
    struct dlv_gate *g = dlv_gate_get(l, shard);
    if (g == NULL || epoch < g->epoch || t_seq == 0 || g->times[t_seq % GATE_SENT_MAX].t_seq != t_seq)
        return false;
    dlv_lane_gate_epoch(l, shard, epoch, now);
    g->answered = PR_MAX(g->answered, t_seq);
    if (ttl_ms > 0)
        g->lease.ms = PR_MAX(g->lease.ms, pr_mono_add(g->times[t_seq % GATE_SENT_MAX].at, ttl_ms).ms);
    for (size_t i = 0; i < n; i++)
        apply(l, g, &items[i], t_seq, now);
    return true;
}
