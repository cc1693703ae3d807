#include "tests/sim/receivers/sender.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/map.h"
#include "common/base/timerq.h"
#include "common/conf/load.h"
#include "common/delivery/replies/replies.h"
#include "common/delivery/replies/treatment.h"
#include "deliverer/core/reach.h"
#include "scheduler/gate/gate.h"

enum {
    CEILING = 50,
    BACKLOG = 100000,
    LEASE_MS = 30000,
    GREETING_TIMEOUT_MS = 5 * MINUTE_MS,
    RETRY_MS = 5 * MINUTE_MS,
    LANES_OF_MANY_SOURCES = 3
};
#define SITE PR_SLICE_LIT("mx.example")
#define REPLY PR_SLICE_LIT("421 no more")

struct lane {
    struct dlv_lane *core;
    struct pr_timer timer;
    struct pr_list conns;
    struct pr_lru records;
    uint64_t boot_id;
    uint64_t sent[SOURCES_MAX];
    uint64_t allowed; /* by the last credit */
    uint32_t backlog; /* as it was last told, */
    bool urgent;      /* and whether a code was among it */
};

struct job {
    struct dlv_job core;
    struct host_mail mail;
    struct pr_list link; /* while it is back in the queue */
    uint64_t submitted_ms, due_ms;
    uint32_t deferrals;
    bool delivered;
};

struct conn {
    struct dlv_conn core;
    struct pr_list link;
    struct pr_timer timer;
    struct lane *lane;
    struct dlv_job *job;
    struct host_reply reply;
    uint32_t source, carried, mails, mails_max;
    bool accepted;
};

struct sender {
    struct host *host;
    struct gate *gate;
    struct pr_replies *rules;
    struct pr_map causes; /* by the address of the text: classifying takes longer than all the rest */
    bool traces, retries;
    uint64_t queued;              /* with those that are `due` */
    struct pr_list deferred, due; /* codes come first in the latter */
    struct sender_codes codes;
    struct pr_now now;
    uint64_t epoch, ids, gate_due_ms;
    struct pr_timerq of_lanes, of_conns;
    uint32_t n_lanes, open[SOURCES_MAX];
    struct lane lanes[DELIVERERS_MAX];
    char names[SOURCES_MAX][12];
    struct pr_map rows; /* key -> struct learned_rows with that one row */
    struct dlv_want told[SOURCES_MAX];
    struct gate_want wants[SOURCES_MAX];
};

static uint32_t source_of(struct pr_slice pool)
{
    uint64_t n = 0;
    pr_assert(pr_parse_u64(pool, SOURCES_MAX - 1, &n) == 0);
    return (uint32_t)n;
}

static double seconds_of(const struct sender *s) { return (double)(s->now.mono.ms % (UINT64_C(24) * HOUR_MS)) / 1000; }

static void wake(struct sender *s, struct lane *l) { pr_timerq_set(&s->of_lanes, &l->timer, s->now.mono.ms); }

/* ---- the gate ---- */

static void on_limit(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret)
{
    const struct sender *s = data;
    (void)destination;
    (void)pool;
    *ret = (struct gate_limit){.connections = CEILING,
                               .all_connections = CEILING * s->host->sources,
                               .messages_per_connection = OUR_PER_CONNECTION};
}

static void on_grant(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n)
{
    struct sender *s = data;
    struct dlv_grant grants[GATE_GRANT_BATCH];
    for (size_t i = 0; i < n; i++)
        grants[i] = (struct dlv_grant){.destination = items[i].destination,
                                       .pool = items[i].pool,
                                       .seq = items[i].seq,
                                       .slots = items[i].slots,
                                       .mails_per_connection = items[i].messages_per_connection,
                                       .rate_count = items[i].rate_count,
                                       .rate_per_ms = items[i].rate_per_ms,
                                       .others_work = items[i].others_work,
                                       .groups = items[i].groups,
                                       .standing = items[i].standing};
    (void)dlv_lane_gate_grant(s->lanes[holder - 1].core, 0, s->epoch, t_seq, LEASE_MS, n == 0 ? NULL : grants, n,
                              s->now.mono);
    wake(s, &s->lanes[holder - 1]);
}

static void on_learned(void *data, struct learned_rows *rows)
{
    struct sender *s = data;
    for (size_t i = 0; i < rows->n; i++) {
        struct learned_rows *row = pr_map_get_str(&s->rows, rows->items[i].key);
        if (row == NULL) {
            row = pr_new(struct learned_rows);
            (void)pr_map_put_str(&s->rows, rows->items[i].key, row);
        }
        sched_learned_rows_fini(row);
        if (!rows->items[i].gone)
            sched_learned_rows_add(row, rows->items[i]);
    }
}

static void on_changed(void *data, struct pr_slice destination, struct pr_slice pool, const char *limit,
                       const char *group, uint32_t from, uint32_t to, const char *reason)
{
    const struct sender *s = data;
    (void)destination;
    if (s->traces && source_of(pool) == 0)
        printf("  %.1f %s from %u to %u: %s\n", seconds_of(s), group != NULL ? group : limit, from, to, reason);
}

static void ask_gate(struct sender *s, struct lane *l)
{
    uint64_t epoch, t_seq;
    bool full;
    size_t n = dlv_lane_gate_request(l->core, 0, s->told, SOURCES_MAX, &epoch, &t_seq, &full, s->now.mono);
    for (size_t i = 0; i < n; i++) {
        const struct dlv_want *w = &s->told[i];
        s->wants[i] = (struct gate_want){.destination = w->destination,
                                         .pool = w->pool,
                                         .open = w->open,
                                         .wants = w->wants,
                                         .acked_seq = w->acked_seq,
                                         .ok = w->ok,
                                         .site_failures = w->site_failures,
                                         .last_error = w->last_error,
                                         .accepted = w->accepted,
                                         .urgent = w->urgent,
                                         .pushback = w->pushback};
    }
    sched_gate_request(s->gate, s->now, (uint64_t)(l - s->lanes) + 1, l->boot_id, epoch, t_seq, full, s->wants, n);
}

void sender_kill_gate(struct sender *s)
{
    static const struct gate_actions actions = {
        .limit = on_limit, .grant = on_grant, .learned = on_learned, .changed = on_changed};
    struct gate_config config;
    uint64_t members[DELIVERERS_MAX] = {0};
    sched_gate_config_default(&config);
    sched_gate_free(s->gate);
    s->epoch++;
    for (uint32_t i = 0; i < s->n_lanes; i++) {
        members[i] = i + 1;
        dlv_lane_gate_epoch(s->lanes[i].core, 0, s->epoch, s->now.mono);
        wake(s, &s->lanes[i]);
    }
    s->gate = sched_gate_new(&config, &actions, s, s->now, s->epoch, members, s->n_lanes, true);
    struct learned_rows all = {0};
    size_t it = 0;
    for (const struct learned_rows *row; (row = pr_map_next(&s->rows, &it, NULL)) != NULL;)
        if (row->n > 0)
            sched_learned_rows_add(&all, row->items[0]);
    sched_gate_recall(s->gate, s->now, &all);
    sched_learned_rows_fini(&all);
}

/* ---- connections ---- */

static void after(struct sender *s, struct conn *c, uint64_t ms)
{
    pr_timerq_set(&s->of_conns, &c->timer, s->now.mono.ms + ms);
}

static void conn_open(struct sender *s, struct lane *l, struct dlv_dest *d)
{
    struct conn *c = pr_new(struct conn);
    *c = (struct conn){.lane = l, .source = source_of(dlv_dest_pool(d)), .mails_max = dlv_dest_mails_max(d)};
    pr_timer_init(&c->timer);
    pr_list_push_back(&l->conns, &c->link);
    dlv_lane_open(l->core, &c->core, d, s->now.mono);
    dlv_lane_answered(&c->core);
    s->open[c->source]++;
    pr_assert(s->open[c->source] <= CEILING);
    c->accepted = host_connect(s->host, c->source, s->now.mono.ms);
    if (c->accepted || s->host->manner > BY_SILENCE)
        after(s, c, host_setup_ms(s->host));
    else
        after(s, c, s->host->manner == BY_SILENCE ? GREETING_TIMEOUT_MS : 2 * (uint64_t)s->host->rtt_ms);
}

static void conn_free(struct sender *s, struct conn *c)
{
    if (c->job != NULL)
        dlv_lane_done(c->lane->core, c->job, DLV_SITE_UNTOUCHED, REPLY);
    if (c->accepted)
        host_close(s->host, c->source);
    s->open[c->source]--;
    dlv_lane_closed(c->lane->core, &c->core, s->now.mono);
    pr_timerq_cancel(&s->of_conns, &c->timer);
    pr_list_remove(&c->link);
    pr_free(c);
}

/* The host frees the place a round trip before the next connection reaches it. */
static void conn_quit(struct sender *s, struct conn *c)
{
    if (c->accepted)
        host_close(s->host, c->source);
    c->accepted = false;
    dlv_lane_closing(c->lane->core, &c->core);
    after(s, c, s->host->rtt_ms);
}

static void conn_fail(struct sender *s, struct conn *c)
{
    struct dlv_lane *l = c->lane->core;
    struct pr_slice error = s->host->manner == BY_SILENCE ? PR_SLICE_LIT("no greeting") : REPLY;
    struct dlv_job *job =
        dlv_lane_refused(l, &c->core, error, s->now.mono) ? NULL : dlv_lane_failed(l, &c->core, s->now.mono);
    if (job != NULL)
        dlv_lane_done(l, job, DLV_SITE_FAILED, error);
    conn_free(s, c);
}

static struct dlv_trait_names names_of(const struct dlv_job *job)
{
    const struct host_mail *m = &((const struct job *)job)->mail;
    const struct pr_slice tenant = pr_slice(&"abcd"[m->tenant], 1);
    return (struct dlv_trait_names){{[TRAIT_SENDER_DOMAIN] = tenant, [TRAIT_TENANT] = tenant}};
}

static struct dlv_subject subject_of(struct sender *s, const struct conn *c)
{
    struct dlv_subject m = {.names = names_of(c->job)};
    m.traits = dlv_traits_hash(&m.names);
    m.traits.of[TRAIT_RECIPIENT] = ((const struct job *)c->job)->mail.recipient;
    m.traits.of[TRAIT_SOURCE] = c->source;
    m.traits.of[TRAIT_DELIVERER] = c->lane->boot_id;
    m.record = dlv_records_open(&c->lane->records, &m.traits, s->now.mono);
    return m;
}

static struct dlv_reply classify(struct sender *s, const struct conn *c)
{
    struct pr_refusal r = {c->reply.stage, .remote = SITE, .reply = pr_slice_str(c->reply.text)};
    struct pr_slice text;
    pr_assert(pr_reply_parse(r.reply, &r.code, &text));
    uintptr_t key = (uintptr_t)c->reply.text;
    if (pr_map_get(&s->causes, key) == NULL)
        (void)pr_map_put(&s->causes, key, (void *)((uintptr_t)pr_refusal_cause(s->rules, &r) + 1));
    enum refusal_cause cause = (enum refusal_cause)((uintptr_t)pr_map_get(&s->causes, key) - 1);
    pr_assert(cause < REFUSAL_ADDRESS); /* none of these replies may stop the source */
    return (struct dlv_reply){r.code == 250   ? DLV_SIGN_DELIVERED
                              : r.code == 421 ? DLV_SIGN_CLOSED
                                              : DLV_SIGN_DEFERRED,
                              cause,
                              r.reply,
                              subject_of(s, c),
                              ((const struct job *)c->job)->deferrals > 0,
                              .before_rcpt = r.stage < MAIL_STAGE_RCPT};
}

static void note_result(struct sender *s, struct job *job, const struct dlv_reply *r)
{
    const struct dlv_dest *d = job->core.dest;
    uint64_t age_ms = s->now.mono.ms - job->submitted_ms;
    job->delivered = r->sign == DLV_SIGN_DELIVERED;
    if (job->delivered && job->core.urgent) {
        s->codes.waiting--;
        s->codes.late += age_ms > CODE_LATE_MS;
    }
    uint64_t ms = dlv_dest_early_retry_ms(d, ++job->deferrals, age_ms, s->now.mono);
    job->due_ms = s->now.mono.ms + (ms != 0 && dlv_dest_means_volume(d, r->cause, s->now.mono) ? ms : RETRY_MS);
}

static void conn_replied(struct sender *s, struct conn *c)
{
    struct dlv_lane *l = c->lane->core;
    const struct dlv_reply r = classify(s, c);
    bool spared = dlv_lane_replied(l, c->job, &r, s->now.mono), delivered = r.sign == DLV_SIGN_DELIVERED;
    bool again = spared || r.sign == DLV_SIGN_CLOSED;
    if (delivered)
        (void)dlv_record_add(r.mail.record, ENTRY_DELIVERED, &r.mail.traits, 0, s->now.mono);
    if (s->traces && s->retries && !delivered)
        printf("  %.1f %s: %s\n", seconds_of(s), c->job->urgent ? "code" : "bulk", c->reply.text);
    if (!again || !dlv_lane_requeue(l, c->job, spared || c->carried > 0, s->now.mono)) {
        note_result(s, (struct job *)c->job, &r);
        dlv_lane_done(l, c->job, delivered ? DLV_SITE_OK : c->accepted ? DLV_SITE_UNTOUCHED : DLV_SITE_FAILED, r.text);
    }
    c->job = NULL;
    c->carried += delivered;
    if (r.sign == DLV_SIGN_CLOSED)
        conn_free(s, c);
    else if (++c->mails >= c->mails_max || c->core.draining)
        conn_quit(s, c);
    else
        dlv_lane_idle(l, &c->core, s->now.mono);
}

static void conn_due(struct sender *s, struct conn *c)
{
    wake(s, c->lane);
    if (c->job != NULL)
        conn_replied(s, c);
    else if (c->core.state == DLV_CONN_CLOSING)
        conn_free(s, c);
    else if (c->accepted || s->host->manner > BY_SILENCE)
        dlv_lane_ready(c->lane->core, &c->core, s->now.mono);
    else
        conn_fail(s, c);
}

/* ---- lanes ---- */

static void perform(struct sender *s, struct lane *l, const struct dlv_lane_action *a)
{
    struct conn *c = (struct conn *)a->conn;
    if (a->type == DLV_LANE_OPEN) {
        conn_open(s, l, a->dest);
    } else if (a->type == DLV_LANE_GIVE) {
        c->job = a->job;
        c->reply =
            host_message(s->host, c->source, &((struct job *)c->job)->mail, c->accepted, c->mails, s->now.mono.ms);
        after(s, c, c->reply.ms);
    } else if (a->type == DLV_LANE_ABORT) {
        (c->core.aborted ? conn_free : conn_fail)(s, c);
    } else if (c->job == NULL) {
        conn_quit(s, c);
    }
}

static struct job *job_at(struct pr_list *link) { return pr_list_entry(link, struct job, link); }

static void make_due(struct sender *s, struct job *job)
{
    struct pr_list *next = job->core.urgent ? s->due.next : &s->due;
    while (next != &s->due && job_at(next)->core.urgent && job_at(next)->submitted_ms < job->submitted_ms)
        next = next->next;
    pr_list_push_back(next, &job->link);
    s->queued++;
}

static void take_back_jobs(struct sender *s, struct lane *l)
{
    struct job *job;
    while ((job = (struct job *)dlv_lane_next_return(l->core)) != NULL) {
        if (s->retries) {
            make_due(s, job);
        } else {
            s->queued++;
            pr_free(job);
        }
    }
    while ((job = (struct job *)dlv_lane_next_result(l->core, s->now.mono)) != NULL) {
        job = (struct job *)dlv_lane_ack(l->core, 0, &job->core.ref);
        if (s->retries && !job->delivered)
            pr_list_push_back(&s->deferred, &job->link);
        else
            pr_free(job);
    }
}

/* Tenant 0 always has mail, and the others send in bursts. While it is limited, so does tenant 1. */
static struct dlv_job *job_new(struct sender *s)
{
    struct host *h = s->host;
    struct job *job = pr_new(struct job);
    pr_list_init(&job->link);
    job->submitted_ms = s->now.mono.ms;
    uint32_t tenant = (uint32_t)pr_rng_below(&h->rng, h->tenants);
    bool sends =
        pr_hash_u64(s->now.mono.ms / MINUTE_MS / 2 * h->tenants + tenant) % 2 == 0 || (h->limits_tenant && tenant == 1);
    job->mail.tenant = sends ? tenant : 0;
    job->mail.recipient =
        pr_rng_below(&h->rng, 1000) < h->busy_permille ? s->ids % BUSY_MAILBOXES : s->ids + BUSY_MAILBOXES;
    return &job->core;
}

static void send_jobs(struct sender *s, struct lane *l, const struct dlv_credit *credit)
{
    l->allowed = credit->jobs_allowed;
    for (uint64_t *sent = &l->sent[source_of(credit->pool)]; *sent < l->allowed && s->queued > 0; ++*sent) {
        s->queued--;
        struct dlv_job *job = pr_list_empty(&s->due) ? job_new(s) : &job_at(pr_list_pop_front(&s->due))->core;
        const struct dlv_trait_names names = names_of(job);
        const char *group;
        job->ref.msg_id = job->ref.attempt_id = ++s->ids;
        job->term = 1;
        pr_assert(dlv_lane_add(l->core, job, SITE, credit->pool, s->now.mono) == DLV_ADMIT_OK);
        uint64_t wait_ms = dlv_lane_wait_ms(job, &names, s->now.mono, &group);
        if (wait_ms > 0) {
            ((struct job *)job)->due_ms = s->now.mono.ms + wait_ms;
            dlv_lane_begin(l->core, job);
            dlv_lane_done(l->core, job, DLV_SITE_UNTOUCHED, REPLY);
            if (!pr_timer_armed(&l->timer)) /* the queue has no end, so time must pass */
                pr_timerq_set(&s->of_lanes, &l->timer, s->now.mono.ms + 100);
        } else {
            wake(s, l);
        }
    }
}

static uint32_t backlog_of(const struct sender *s) { return (uint32_t)PR_MIN(s->queued, (uint64_t)BACKLOG); }

/* Mail goes to lanes that have credit left, and all lanes hear of the rest. */
static void offer_queue(struct sender *s)
{
    const struct pr_slice pool = pr_slice_str(s->names[0]);
    for (struct lane *l = s->lanes; l < s->lanes + s->n_lanes; l++)
        send_jobs(s, l, &(struct dlv_credit){.pool = pool, .jobs_allowed = l->allowed});
    for (struct lane *l = s->lanes; l < s->lanes + s->n_lanes; l++) {
        bool urgent = !pr_list_empty(&s->due) && job_at(s->due.next)->core.urgent;
        if (l->backlog == backlog_of(s) && l->urgent == urgent)
            continue;
        l->backlog = backlog_of(s);
        l->urgent = urgent;
        dlv_lane_demand(l->core, 0, 1, SITE, pool, l->backlog, 1, s->now.mono);
        dlv_lane_demand_marks(l->core, 0, SITE, pool, urgent, false, s->now.mono);
        wake(s, l);
    }
}

void sender_empty_queue(struct sender *s) { s->queued = 0; }

void sender_retry_mail(struct sender *s) { s->retries = true; }

void sender_submit(struct sender *s, uint32_t messages)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &s->deferred) {
        if (job_at(it)->due_ms > s->now.mono.ms)
            continue;
        pr_list_remove(it);
        make_due(s, job_at(it));
    }
    s->queued += messages;
    offer_queue(s);
}

void sender_submit_code(struct sender *s)
{
    struct job *job = (struct job *)job_new(s);
    job->mail.recipient = ++s->ids + BUSY_MAILBOXES;
    job->core.urgent = true;
    s->codes.waiting++;
    make_due(s, job);
    offer_queue(s);
}

struct sender_codes sender_codes(const struct sender *s) { return s->codes; }

static void lane_turn(struct sender *s, struct lane *l)
{
    struct dlv_lane_action action;
    struct dlv_credit credit;
    dlv_lane_contact(l->core, 0, 1, s->now.mono);
    dlv_lane_tick(l->core, s->now.mono);
    while (dlv_lane_next(l->core, &action, s->now.mono))
        perform(s, l, &action);
    take_back_jobs(s, l);
    while (dlv_lane_next_credit(l->core, &credit))
        send_jobs(s, l, &credit);
    if (l->backlog != backlog_of(s))
        offer_queue(s);
    if (dlv_lane_gate_due(l->core, 0, s->now.mono))
        ask_gate(s, l);
    if (!pr_timer_armed(&l->timer))
        pr_timerq_set(&s->of_lanes, &l->timer, PR_MAX(dlv_lane_deadline(l->core).ms, s->now.mono.ms + 1));
}

static void lane_start(struct sender *s, uint32_t number)
{
    struct lane *l = &s->lanes[number];
    struct dlv_lane_options o = dlv_lane_defaults;
    o.jobs_max = o.connections_max = BACKLOG;
    *l = (struct lane){.core = dlv_lane_new(&o, s->now.mono), .boot_id = ++s->ids, .backlog = backlog_of(s)};
    pr_timer_init(&l->timer);
    pr_list_init(&l->conns);
    dlv_records_init(&l->records);
    (void)dlv_lane_hears(l->core, 0, 0, 1, true, s->now.mono);
    dlv_lane_gate_epoch(l->core, 0, s->epoch, s->now.mono);
    for (uint32_t i = 0; i < s->host->sources; i++)
        if (s->host->sources <= LANES_OF_MANY_SOURCES || (i + number) % s->n_lanes < LANES_OF_MANY_SOURCES)
            dlv_lane_demand(l->core, 0, 1, SITE, pr_slice_str(s->names[i]), l->backlog, 1, s->now.mono);
    wake(s, l);
}

static void lane_stop(struct sender *s, struct lane *l)
{
    dlv_lane_drain(l->core);
    for (struct pr_list *n; (n = pr_list_first(&l->conns)) != NULL;)
        conn_free(s, pr_list_entry(n, struct conn, link));
    take_back_jobs(s, l);
    pr_timerq_cancel(&s->of_lanes, &l->timer);
    dlv_lane_free(l->core);
    pr_lru_clear(&l->records);
}

void sender_kill_deliverer(struct sender *s, uint32_t number)
{
    lane_stop(s, &s->lanes[number]);
    lane_start(s, number);
    sched_gate_lane_up(s->gate, s->now, number + 1, s->lanes[number].boot_id);
}

/* ---- all of it ---- */

struct sender *sender_new(struct host *h, uint32_t deliverers, bool traces, uint64_t now_ms)
{
    struct sender *s = pr_new(struct sender);
    struct pr_config *config = NULL;
    struct pr_conf_errors *errors = NULL;
    pr_assert(pr_config_parse(PR_SLICE_LIT("{}"), "sim", &config, &errors) == 0);
    s->rules = pr_replies_new(config, NULL, NULL);
    pr_config_unref(config);
    pr_conf_errors_free(errors);
    s->host = h;
    s->queued = INT64_MAX;
    s->n_lanes = deliverers;
    s->traces = traces;
    pr_list_init(&s->deferred);
    pr_list_init(&s->due);
    pr_timerq_init(&s->of_lanes, now_ms);
    pr_timerq_init(&s->of_conns, now_ms);
    for (uint32_t i = 0; i < h->sources; i++)
        (void)snprintf(s->names[i], sizeof s->names[i], "%u", i);
    return s;
}

void sender_free(struct sender *s)
{
    size_t it = 0;
    for (struct learned_rows *row; (row = pr_map_next(&s->rows, &it, NULL)) != NULL;)
        sched_learned_rows_fini(row);
    pr_map_fini_all(&s->rows);
    while (!pr_list_empty(&s->deferred) || !pr_list_empty(&s->due))
        pr_free(job_at(pr_list_pop_front(pr_list_empty(&s->due) ? &s->deferred : &s->due)));
    sched_gate_free(s->gate);
    pr_replies_free(s->rules);
    pr_map_fini(&s->causes);
    pr_free(s);
}

void sender_start(struct sender *s, uint64_t now_ms)
{
    s->now = (struct pr_now){{now_ms}, {now_ms}};
    for (uint32_t i = 0; i < s->n_lanes; i++)
        lane_start(s, i);
    sender_kill_gate(s);
}

void sender_stop(struct sender *s)
{
    for (uint32_t i = 0; i < s->n_lanes; i++)
        lane_stop(s, &s->lanes[i]);
}

void sender_run(struct sender *s, uint64_t until_ms)
{
    enum { GATE_TICK_MS = 250 };
    struct pr_timer *t;
    while (s->now.mono.ms < until_ms) {
        uint64_t now_ms = s->now.mono.ms;
        if (now_ms >= s->gate_due_ms) {
            s->gate_due_ms = now_ms + GATE_TICK_MS;
            sched_gate_tick(s->gate, s->now);
        }
        while ((t = pr_timerq_pop(&s->of_conns, now_ms)) != NULL)
            conn_due(s, pr_container_of(t, struct conn, timer));
        while ((t = pr_timerq_pop(&s->of_lanes, now_ms)) != NULL)
            lane_turn(s, pr_container_of(t, struct lane, timer));
        now_ms = PR_MAX(PR_MIN(pr_timerq_next(&s->of_lanes), pr_timerq_next(&s->of_conns)), now_ms + 1);
        if (s->queued < BACKLOG) /* idle lanes may have no timer, and more mail may come */
            now_ms = PR_MIN(now_ms, until_ms);
        s->now = (struct pr_now){{now_ms}, {now_ms}};
    }
}

uint32_t sender_learned_rate(const struct sender *s)
{
    struct gate_path_info p;
    return sched_gate_path_get(s->gate, s->now, SITE, PR_SLICE_LIT("0"), &p) == 0 ? p.learned[GATE_LESSON_RATE].level
                                                                                  : 0;
}

void sender_trace(const struct sender *s)
{
    struct gate_path_info p;
    if (sched_gate_path_get(s->gate, s->now, SITE, PR_SLICE_LIT("0"), &p) == 0)
        printf("%s, window %u, open %u of %u; learned %u (%u tries), %u each, %u/h, network %u; %llu refusals\n",
               sched_gate_state_names[p.state], p.window, p.open, s->host->open,
               p.learned[GATE_LESSON_CONNECTIONS].level, p.refusals, p.learned[GATE_LESSON_PER_CONNECTION].level,
               p.learned[GATE_LESSON_RATE].level, p.learned[GATE_LESSON_NETWORK].level,
               (unsigned long long)s->host->refusals);
}
