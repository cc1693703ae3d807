/* attempts.c - what a deliverer does with its jobs: the journal, and connections that behave as the seed decides. */
#include "deliverer.h"

#include "bystander.h"
#include "common/mail/smtp/blame.h"

/* --- journal --- */

static void journal_put(struct lane *l, struct lane_job *j)
{
    struct dlv_journal_record r = {
        .ref = j->core.ref, .term = j->core.term, .shard = j->core.shard, .n_rcpts = (uint8_t)j->group.n_rcpts};
    for (size_t i = 0; i < j->group.n_rcpts; i++) {
        const struct dlv_result *x = &j->results[i];
        dlv_journal_mark(r.delivered, i, x->decided && x->outcome == MAIL_OUTCOME_DELIVERED);
        dlv_journal_mark(r.doubt, i, x->in_doubt || (x->decided && x->outcome == MAIL_OUTCOME_UNKNOWN));
    }
    for (uint32_t i = 0; j->slot == NO_SLOT && i < SLOTS; i++)
        if (!l->journal[i].used)
            j->slot = i;
    pr_assert(j->slot != NO_SLOT);
    l->journal[j->slot].used = true;
    dlv_journal_encode(&r, l->journal[j->slot].bytes);
    for (size_t i = 0; i < PR_MIN(j->group.n_rcpts, (size_t)MAIL_RCPTS_MAX); i++)
        (void)snprintf(l->journal[j->slot].who[i], sizeof l->journal[j->slot].who[i], "%.*s",
                       PR_SLICE_ARG(j->group.rcpts[i].address));
}

static void journal_drop(struct lane *l, struct lane_job *j)
{
    if (j->slot != NO_SLOT)
        l->journal[j->slot].used = false;
    j->slot = NO_SLOT;
}

/* --- jobs --- */

void lane_job_free(struct lane *l, struct lane_job *j)
{
    if (j->running)
        attempt_ended(l->w, j->core.shard, j->core.ref.msg_id, j->core.ref.group);
    journal_drop(l, j);
    pr_arena_fini(&j->arena);
    pr_free(j);
}

struct lane_job *lane_job_new(void)
{
    struct lane_job *j = pr_new(struct lane_job);
    pr_arena_init(&j->arena);
    j->slot = NO_SLOT;
    j->scope = MAIL_SCOPE_MESSAGE;
    return j;
}

static bool open_rcpt(const struct lane_job *j, size_t i)
{
    return j->group.rcpts[i].status == MAIL_RCPT_PENDING && !j->results[i].decided;
}

void lane_decide(struct lane_job *j, size_t i, enum mail_outcome outcome, uint16_t code, const char *enhanced)
{
    if (!open_rcpt(j, i))
        return;
    j->results[i] = (struct dlv_result){.decided = true,
                                        .outcome = outcome,
                                        .code = code,
                                        .enhanced = pr_slice_str(enhanced),
                                        .diagnostic = pr_slice_str(code == 0 ? "no reply" : "as simulated")};
}

static void decide_all(struct lane_job *j, enum mail_outcome outcome, uint16_t code, const char *enhanced)
{
    for (size_t i = 0; i < j->group.n_rcpts; i++)
        lane_decide(j, i, outcome, code, enhanced);
}

static void job_began(struct lane *l, struct lane_job *j)
{
    j->running = true;
    j->started = now_of(l);
    attempt_began(l->w, j->core.shard, j->core.ref.msg_id, j->core.ref.group, l->index);
}

static void job_done(struct lane *l, struct lane_job *j)
{
    bool delivered = false, aborted = true;
    for (size_t i = 0; i < j->group.n_rcpts; i++) {
        if (!j->results[i].decided)
            continue;
        delivered = delivered || j->results[i].outcome == MAIL_OUTCOME_DELIVERED;
        aborted = aborted && j->results[i].outcome == MAIL_OUTCOME_ABORTED;
    }
    if (j->running)
        attempt_ended(l->w, j->core.shard, j->core.ref.msg_id, j->core.ref.group);
    j->running = false;
    if (j->slot != NO_SLOT)
        journal_put(l, j);
    trace("job %" PRIx64 " of shard %u done: %s", j->core.ref.attempt_id, j->core.shard,
          delivered ? "delivered" : aborted ? "aborted" : "not delivered");
    bool own = lane_charge(l, j);
    enum dlv_site site = aborted || own || j->again_ms > 0 ? DLV_SITE_UNTOUCHED
                         : j->scope == MAIL_SCOPE_SITE && !delivered ? DLV_SITE_FAILED : DLV_SITE_OK;
    dlv_lane_done(l->core, &j->core, site, PR_SLICE_LIT("simulated"));
}

void lane_put_off(struct lane *l, struct lane_job *j)
{
    dlv_lane_begin(l->core, &j->core);
    decide_all(j, MAIL_OUTCOME_TEMP, 0, "4.7.0");
    job_done(l, j);
}

/* The sink has the mail, but the record of that is lost, so another copy is excused. */
void lane_excuse(struct lane *l, const struct lane_job *j)
{
    for (size_t i = 0; i < j->group.n_rcpts; i++)
        if (j->taken ? j->results[i].in_doubt
                     : j->results[i].decided && j->results[i].outcome == MAIL_OUTCOME_DELIVERED)
            sink_excuse(l->w, j->group.rcpts[i].address);
}

/* --- connections --- */

static void on_conn(struct world *w, void *ptr, uint64_t value);

/* The event of a connection's step: both in one number. */
static void conn_after(struct lane *l, struct conn *c, uint64_t delay_us)
{
    c->step++;
    after(l->w, l->proc, delay_us, on_conn, l, c->id << 16 | (c->step & 0xffff));
}

static struct conn *conn_by(struct lane *l, uint64_t value)
{
    for (struct pr_list *it = l->conns.next; it != &l->conns; it = it->next) {
        struct conn *c = pr_list_entry(it, struct conn, link);
        if (c->id == value >> 16)
            return (c->step & 0xffff) == (value & 0xffff) ? c : NULL;
    }
    return NULL;
}

static void conn_free(struct lane *l, struct conn *c)
{
    if (c->at_sink)
        sink_closed(l->w, c->sink);
    pr_list_remove(&c->link);
    pr_free(c);
}

void lane_conn_gone(struct lane *l, struct conn *c)
{
    dlv_lane_closed(l->core, &c->core, now_of(l));
    conn_free(l, c);
}

static uint64_t pace(struct world *w, unsigned sink)
{
    switch (w->ledger->sinks[sink].kind) {
    case SINK_SLOW:
        return chance(w, w->faults ? 50000 : 0) ? between(w, 5000, 40000) * 1000 : between(w, 300, 3000) * 1000;
    case SINK_SILENT:
        return between(w, 1000, 8000) * 1000;
    case SINK_FAST:
    case SINK_REFUSING:
    case SINK_FLAPPING:
    case SINK_GREY:
    case SINK_NR:
        break;
    }
    return between(w, 5, 120) * 1000;
}

/* The domain has other exchangers than the queue believes: its jobs go back (deliverer/shell/link/sites.c). */
static bool moved(struct lane *l, const struct dlv_dest *dest, const struct lane_job *first)
{
    char site[80];
    if (first == NULL || first->site.len == 0 || l->w->mutation == MUT_NO_SITE_CHECK)
        return false;
    (void)snprintf(site, sizeof site, "mx:mx.%s", l->w->ledger->sinks[domain_sink(l->w, first->group.domain)].name);
    if (pr_slice_eq_str(first->site, site))
        return false;
    struct pr_buf domain = {0};
    pr_buf_add(&domain, first->group.domain);
    for (uint32_t shard = 0; shard < l->w->plan.shards; shard++) {
        struct dlv_job *j = dlv_lane_shard_next(l->core, shard, NULL), *next;
        bool told = false;
        for (; j != NULL; j = next) {
            next = dlv_lane_shard_next(l->core, shard, j);
            if (j->phase != DLV_PHASE_READY || j->dest != dest || !pr_slice_eq(job_of(j)->group.domain, pr_buf_slice(&domain)))
                continue;
            if (!told)
                lane_tell_site(l, shard, j->term, pr_buf_slice(&domain), false);
            told = true;
            dlv_lane_give_back(l->core, j);
        }
    }
    pr_buf_fini(&domain);
    return true;
}

void lane_conn_open(struct lane *l, struct dlv_dest *dest)
{
    struct conn *c = pr_new(struct conn);
    struct dlv_job *first = dlv_dest_peek(dest);
    unsigned sink = sink_named(l->w, dlv_dest_name(dest));
    dlv_lane_open(l->core, &c->core, dest, now_of(l));
    first = c->core.probe ? NULL : first;
    if (l->w->plan.sites && first != NULL)
        sink = domain_sink(l->w, job_of(first)->group.domain);
    bool resolves = l->ill != ILL_RESOLVER_SILENT && l->ill != ILL_RESOLVER_REFUSES && l->ill != ILL_NO_FILES;
    bool astray = c->core.probe && l->w->plan.sites && !pr_slice_starts(dlv_dest_name(dest), PR_SLICE_LIT("mx:"));
    if (resolves && (astray || moved(l, dest, first == NULL ? NULL : job_of(first)))) {
        dlv_lane_closed(l->core, &c->core, now_of(l));
        pr_free(c);
        return;
    }
    c->id = ++l->next_conn;
    c->sink = sink;
    c->phase = CONN_OPENING;
    pr_list_init(&c->link);
    pr_list_push_back(&l->conns, &c->link);
    trace("opens a connection to %.*s", PR_SLICE_ARG(dlv_dest_name(dest)));
    const struct sink *s = &l->w->ledger->sinks[sink];
    struct pr_slice host = resolves || first == NULL ? pr_slice_str(s->name) : job_of(first)->group.domain;
    struct dlv_try t = {.host = pr_blame_value(host), .one_domain = !resolves && l->w->plan.sites};
    dlv_lane_tries(l->core, &c->core, &t, now_of(l));
    c->at_sink = l->ill == ILL_NONE;
    if (!c->at_sink) {
        conn_after(l, c, l->ill == ILL_PORT_DROPS ? 30000000 : l->ill == ILL_RESOLVER_SILENT ? 14000000 : 500);
        return;
    }
    if (s->up)
        dlv_lane_answered(&c->core);
    sink_opened(l->w, c->sink);
    conn_after(l, c, pace(l->w, c->sink));
}

void lane_conn_give(struct lane *l, struct conn *c, struct lane_job *j)
{
    while (lane_must_wait(l, j)) {
        decide_all(j, MAIL_OUTCOME_TEMP, 0, "4.7.0");
        job_done(l, j);
        struct dlv_job *next = dlv_lane_take(l->core, &c->core, now_of(l));
        if (next == NULL) {
            dlv_lane_idle(l->core, &c->core, now_of(l));
            return;
        }
        j = job_of(next);
    }
    c->job = j;
    c->mails++;
    l->begun++;
    c->phase = CONN_ENVELOPE;
    trace("job %" PRIx64 " of shard %u starts", j->core.ref.attempt_id, j->core.shard);
    sink_begun(l->w, c->sink);
    job_began(l, j);
    conn_after(l, c, pace(l->w, c->sink));
}

void lane_conn_close(struct lane *l, struct conn *c)
{
    dlv_lane_closing(l->core, &c->core);
    c->phase = CONN_CLOSING;
    conn_after(l, c, between(l->w, 1, 300) * 1000);
}

static void conn_next(struct lane *l, struct conn *c)
{
    unsigned most = dlv_dest_mails_max(c->core.dest);
    c->job = NULL;
    c->phase = CONN_READY;
    if (c->quit || (most > 0 && c->mails >= most)) {
        lane_conn_close(l, c);
        return;
    }
    struct dlv_job *j = dlv_lane_take(l->core, &c->core, now_of(l));
    if (j != NULL)
        lane_conn_give(l, c, job_of(j));
    else
        dlv_lane_idle(l->core, &c->core, now_of(l));
}

static void on_opened(struct lane *l, struct conn *c)
{
    const struct sink *s = &l->w->ledger->sinks[c->sink];
    if (c->at_sink && s->up && !(s->kind == SINK_FLAPPING && chance(l->w, l->w->faults ? 100000 : 0))) {
        c->phase = CONN_READY;
        dlv_lane_ready(l->core, &c->core, now_of(l));
        if (c->quit)
            lane_conn_close(l, c);
        return;
    }
    enum dlv_fault fault = dlv_lane_unreached(l->core, &c->core, l->ill == ILL_NO_FILES, PR_SLICE_LIT("simulated"), now_of(l));
    struct dlv_job *payer = fault == DLV_FAULT_UNKNOWN ? NULL : dlv_lane_failed(l->core, &c->core, now_of(l));
    if (payer != NULL) {
        struct lane_job *j = job_of(payer);
        job_began(l, j);
        j->scope = fault == DLV_FAULT_OWN ? MAIL_SCOPE_MESSAGE : MAIL_SCOPE_SITE;
        j->again_ms = fault == DLV_FAULT_OWN ? DLV_OWN_FAULT_AGAIN_MS : 0;
        j->stage = MAIL_STAGE_CONNECT;
        decide_all(j, MAIL_OUTCOME_TEMP, 0, "4.4.1");
        job_done(l, j);
    }
    lane_conn_gone(l, c);
}

static void on_envelope(struct lane *l, struct conn *c)
{
    struct lane_job *j = c->job;
    bool any = false;
    if (!lane_content_ready(l, j)) {
        if (++j->waits > 20)
            lane_conn_abort(l, c);
        else
            conn_after(l, c, 250000);
        return;
    }
    j->stage = MAIL_STAGE_RCPT;
    j->scope = MAIL_SCOPE_RCPT;
    if (!l->w->ledger->sinks[c->sink].up || l->ill == ILL_PORT_REJECTS || l->ill == ILL_PORT_DROPS) { /* connections to a sink that is down break */
        if (dlv_lane_requeue(l->core, &j->core, l->ill != ILL_NONE, now_of(l))) {
            attempt_ended(l->w, j->core.shard, j->core.ref.msg_id, j->core.ref.group);
            j->running = false;
        } else {
            j->scope = MAIL_SCOPE_SITE;
            decide_all(j, MAIL_OUTCOME_TEMP, 0, "4.4.2");
            job_done(l, j);
        }
        c->job = NULL;
        lane_conn_gone(l, c);
        return;
    }
    if (lane_is_refused(l, c)) {
        j->scope = j->again_ms == 0 ? MAIL_SCOPE_SITE : MAIL_SCOPE_MESSAGE;
        decide_all(j, MAIL_OUTCOME_TEMP, 421, "4.7.28");
        job_done(l, j);
        c->job = NULL;
        lane_conn_gone(l, c);
        return;
    }
    for (size_t i = 0; i < j->group.n_rcpts; i++) {
        if (!open_rcpt(j, i))
            continue;
        unsigned code = bystander_blocks(l->w, c->sink, dlv_dest_pool(j->core.dest)) ? 421 : sink_answers(l->w, c->sink, j->group.rcpts[i].address, j->attempt);
        if (code == 250) {
            j->results[i].in_doubt = true;
            any = true;
        } else {
            lane_decide(j, i, code >= 500 ? MAIL_OUTCOME_PERM : MAIL_OUTCOME_TEMP, (uint16_t)code,
                   code >= 500 ? "5.1.1" : "4.2.0");
        }
    }
    if (!any) {
        job_done(l, j);
        conn_next(l, c);
        return;
    }
    c->phase = CONN_DOT;
    journal_put(l, j);
    dlv_lane_dot(l->core, &j->core);
    conn_after(l, c, pace(l->w, c->sink));
}

/* Between the final dot and the reply the connection may break. Then nobody knows whether the mail arrived, and another copy is allowed. */
static void in_doubt(struct lane *l, struct conn *c)
{
    struct lane_job *j = c->job;
    j->stage = MAIL_STAGE_BODY;
    j->scope = MAIL_SCOPE_SITE;
    if (j->taken)
        lane_excuse(l, j);
    j->taken = false;
    for (size_t i = 0; i < j->group.n_rcpts; i++)
        if (j->results[i].in_doubt) {
            j->results[i] = (struct dlv_result){0};
            lane_decide(j, i, MAIL_OUTCOME_UNKNOWN, 0, "4.4.2");
        }
    job_done(l, j);
    c->job = NULL;
    lane_conn_gone(l, c);
}

static void on_dot(struct lane *l, struct conn *c)
{
    struct lane_job *j = c->job;
    if (!l->w->ledger->sinks[c->sink].up || chance(l->w, l->w->faults ? 5000 : 0)) {
        in_doubt(l, c);
        return;
    }
    j->taken = true;
    for (size_t i = 0; i < j->group.n_rcpts; i++)
        if (j->results[i].in_doubt)
            sink_took(l->w, c->sink, j->group.rcpts[i].address, j->content);
    c->phase = CONN_REPLY;
    conn_after(l, c, pace(l->w, c->sink) / 4);
}

static void on_reply(struct lane *l, struct conn *c)
{
    struct lane_job *j = c->job;
    if (chance(l->w, l->w->faults ? 5000 : 0)) {
        in_doubt(l, c);
        return;
    }
    j->taken = false;
    for (size_t i = 0; i < j->group.n_rcpts; i++)
        if (j->results[i].in_doubt) {
            j->results[i] = (struct dlv_result){0};
            lane_decide(j, i, MAIL_OUTCOME_DELIVERED, 250, "2.0.0");
        }
    job_done(l, j);
    conn_next(l, c);
}

static void on_conn(struct world *w, void *ptr, uint64_t value)
{
    struct lane *l = ptr;
    struct conn *c = conn_by(l, value);
    (void)w;
    if (c == NULL)
        return;
    switch (c->phase) {
    case CONN_OPENING:
        on_opened(l, c);
        break;
    case CONN_ENVELOPE:
        on_envelope(l, c);
        break;
    case CONN_DOT:
        on_dot(l, c);
        break;
    case CONN_REPLY:
        on_reply(l, c);
        break;
    case CONN_CLOSING:
        lane_conn_gone(l, c);
        break;
    case CONN_READY:
        break;
    }
    lane_turn(l);
}

void lane_set_ill(struct world *w, unsigned index, enum lane_ill ill) { w->lanes[index]->ill = ill; }

void lane_conn_abort(struct lane *l, struct conn *c)
{
    pr_assert(c->phase != CONN_DOT && c->phase != CONN_REPLY);
    if (c->phase == CONN_OPENING && !c->core.aborted) { /* it has waited for long enough */
        if (!c->core.answered)
            conn_after(l, c, 1);
        return;
    }
    if (c->job != NULL) {
        decide_all(c->job, MAIL_OUTCOME_ABORTED, 0, "4.3.2");
        job_done(l, c->job);
        c->job = NULL;
    }
    lane_conn_gone(l, c);
}
