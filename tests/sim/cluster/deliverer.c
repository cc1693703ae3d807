/* A deliverer: the real book of a lane (deliverer/core/lane) and the real journal records, and a link to each node that does
 * what common/link/link.c does (link.c). Its connections: attempts.c. */
#include "deliverer.h"

#include "bystander.h"

/* --- links --- */

static void on_hello_ok(struct link *k, const struct wire_hello_ok *h)
{
    struct lane *l = k->lane;
    pr_mono now = now_of(l);
    if (k->registered && h->boot_id != k->boot) {
        lane_link_begin_anew(k, now); /* the node has restarted and does not know this lane */
        return;
    }
    if (h->unknown) { /* the node has given this lane up; if the lane was still registered, it must connect again */
        k->broken = k->broken || k->registered;
        return;
    }
    if (!k->registered) {
        trace("registered at node %u", k->node);
        k->received = h->frames;
    }
    k->registered = true;
    bool lost = h->frames != 0 && h->frames != k->received;
    k->received++;
    if (lost) {
        trace("frames of node %u are lost", k->node);
        k->broken = true;
        return;
    }
    k->boot = h->boot_id;
    pr_wire_detour_node(&k->detour, h->boot_id, h->feature_level);
    k->heard = now;
    dlv_lane_gates(l->core, (uint32_t)h->n_shards, pr_wire_gate_shard);
    for (size_t i = 0; i < h->n_shards; i++) {
        const struct wire_shard_state *s = &h->shards[i];
        bool first = dlv_lane_hears(l->core, k->node, s->shard, s->term, s->leader, now);
        if (first)
            k->owed |= 1ULL << s->shard;
        if (dlv_lane_leader(l->core, s->shard) == k->node)
            dlv_lane_gate_epoch(l->core, s->shard, s->term, now);
    }
}

static void give_back(struct lane *l, const struct wire_jobs *jobs, const struct wire_job *in, enum wire_return_reason why)
{
    struct wire_attempt_ref ref = {in->msg_id, in->group, in->attempt_id};
    struct wire_msg m = {.type = WIRE_RETURN, .return_ = {jobs->shard, jobs->term, why, &ref, 1}};
    lane_shard_send(l, jobs->shard, &m);
}

static void on_job(struct lane *l, const struct wire_jobs *jobs, const struct wire_job *in)
{
    struct lane_job *j = lane_job_new();
    j->core.ref = (struct dlv_ref){in->msg_id, in->group, in->attempt_id};
    j->core.shard = jobs->shard;
    j->core.term = jobs->term;
    if (l->w->mutation == MUT_STALE_JOBS)
        j->core.term = PR_MAX(jobs->term, dlv_lane_term(l->core, jobs->shard));
    j->attempt = in->attempt;
    j->site = pr_arena_dup(&j->arena, in->site);
    struct pr_slice recipients = pr_arena_dup(&j->arena, in->recipients);
    if (pr_wire_group_decode(recipients, &j->arena, &j->group) != 0 || j->group.n_rcpts > PR_ARRAY_LEN(j->results))
        broken("a job cannot be decoded");
    enum dlv_admit admit = dlv_lane_add(l->core, &j->core, in->destination, in->pool, now_of(l));
    if (l->w->bystander != NULL)
        lane_job_traits(j, in->envelope);
    if (l->w->strict != NULL) {
        struct mail_envelope e;
        if (pr_wire_envelope_decode(pr_arena_dup(&j->arena, in->envelope), &j->arena, &e) != 0)
            broken("an envelope cannot be decoded");
        j->tenant = e.tenant.len == 2 ? (unsigned)(e.tenant.ptr[1] - '0') : 0;
    }
    trace("job %" PRIx64 " of shard %u, message %" PRIx64 ".%u: %s", in->attempt_id, jobs->shard, in->msg_id, in->group,
          admit == DLV_ADMIT_OK ? "taken" : admit == DLV_ADMIT_STALE ? "stale" : "not taken");
    if (admit == DLV_ADMIT_OK) {
        lane_content_begin(l, j, in);
        if (lane_must_wait(l, j))
            lane_put_off(l, j);
        return;
    }
    if (admit == DLV_ADMIT_STALE)
        give_back(l, jobs, in, WIRE_RETURN_STALE_TERM);
    else if (admit == DLV_ADMIT_REFUSED)
        give_back(l, jobs, in, WIRE_RETURN_NO_SLOT);
    lane_job_free(l, j);
}

static void on_refs(struct lane *l, const struct wire_msg *m)
{
    for (size_t i = 0; i < m->refs.n; i++) {
        struct dlv_ref ref = {m->refs.items[i].msg_id, m->refs.items[i].group, m->refs.items[i].attempt_id};
        if (m->type == WIRE_RESULT_ACK) {
            struct dlv_job *j = dlv_lane_ack(l->core, m->refs.shard, &ref);
            if (j != NULL)
                lane_job_free(l, job_of(j));
            continue;
        }
        struct dlv_job *j = dlv_lane_find(l->core, m->refs.shard, &ref);
        if (j != NULL && m->refs.unless_begun && j->phase != DLV_PHASE_READY)
            lane_shard_send(l, j->shard, &(struct wire_msg){.type = WIRE_RETURN,
                                               .return_ = {j->shard, j->term, WIRE_RETURN_BEGUN, &m->refs.items[i], 1}});
        if (j == NULL || !dlv_lane_cancel(l->core, j) || m->refs.unless_begun || j->conn == NULL || j->conn->dot)
            continue;
        lane_conn_abort(l, pr_container_of(j->conn, struct conn, core));
    }
}

static void on_grant(struct lane *l, const struct wire_gate_grant *g)
{
    struct dlv_grant items[64];
    pr_assert(g->n <= PR_ARRAY_LEN(items));
    for (size_t i = 0; i < g->n; i++) {
        const struct gate_slot *s = &g->items[i];
        items[i] = (struct dlv_grant){.destination = s->destination,
                                      .pool = s->pool,
                                      .seq = s->seq,
                                      .slots = s->slots,
                                      .mails_per_connection = s->messages_per_connection,
                                      .rcpts_per_mail = s->recipients_per_message,
                                      .standing = s->standing,
                                      .rate_count = s->rate_count,
                                      .rate_per_ms = s->rate_per_ms,
                                      .idle_ms = s->idle_ms,
                                      .withheld = s->withheld};
    }
    for (size_t i = 0; i < g->n; i++)
        trace("gate %u (%" PRIu64 "/%" PRIu64 ") grants %u of %.*s, seq %" PRIx64, g->shard, g->gate_epoch, g->t_seq,
              items[i].slots, PR_SLICE_ARG(items[i].destination), items[i].seq);
    (void)dlv_lane_gate_grant(l->core, g->shard, g->gate_epoch, g->t_seq, g->ttl_ms, items, g->n, now_of(l));
}

void lane_tell_site(struct lane *l, uint32_t shard, uint64_t term, struct pr_slice domain, bool failed)
{
    char host[64];
    (void)snprintf(host, sizeof host, "mx.%s", l->w->ledger->sinks[domain_sink(l->w, domain)].name);
    struct pr_slice hosts = pr_slice_str(host);
    struct wire_site site = {domain, &hosts, !failed, 1, {NULL, 0}};
    struct wire_msg m = {.type = WIRE_CREDIT, .credit = {.shard = shard, .term = term, .sites = &site, .n_sites = 1}};
    trace("%.*s has the exchanger %s", PR_SLICE_ARG(domain), failed ? "?" : host);
    lane_shard_send(l, shard, &m);
}

static void on_demand(struct lane *l, const struct wire_demand *d)
{
    dlv_lane_contact(l->core, d->shard, d->term, now_of(l));
    for (size_t i = 0; i < d->n; i++)
        dlv_lane_demand(l->core, d->shard, d->term, d->items[i].destination, d->items[i].pool, d->items[i].backlog,
                        d->items[i].weight, now_of(l));
    for (size_t i = 0; i < d->n; i++) {
        dlv_lane_demand_marks(l->core, d->shard, d->items[i].destination, d->items[i].pool, d->items[i].urgent,
                              d->items[i].asks_why, now_of(l));
        dlv_lane_demand_mailing(l->core, d->items[i].destination, d->items[i].pool, d->items[i].mailing);
    }
    lane_told_silences(l, d);
    for (size_t i = 0; i < d->n_find && l->ill != ILL_RESOLVER_SILENT; i++)
        if (!l->w->faults || !chance(l->w, 50000)) /* a lost answer is asked for again */
            lane_tell_site(l, d->shard, d->term, d->find[i],
                           l->ill == ILL_RESOLVER_REFUSES || l->ill == ILL_NO_FILES || (l->w->faults && chance(l->w, 100000)));
}

static void dispatch(struct link *k, const struct wire_msg *m)
{
    struct lane *l = k->lane;
    if (m->type == WIRE_HELLO_OK) {
        on_hello_ok(k, &m->hello_ok);
    } else if (m->type == WIRE_JOB) {
        dlv_lane_contact(l->core, m->jobs.shard, m->jobs.term, now_of(l));
        for (size_t i = 0; i < m->jobs.n; i++)
            on_job(l, &m->jobs, &m->jobs.items[i]);
    } else if (m->type == WIRE_RESULT_ACK || m->type == WIRE_CANCEL) {
        if (m->type == WIRE_RESULT_ACK)
            dlv_lane_contact(l->core, m->refs.shard, m->refs.term, now_of(l));
        on_refs(l, m);
    } else if (m->type == WIRE_BODY_CHUNK) {
        lane_content_arrives(l, &m->body_chunk);
    } else if (m->type == WIRE_DEMAND) {
        on_demand(l, &m->demand);
    } else if (m->type == WIRE_GATE_GRANT) {
        on_grant(l, &m->gate_grant);
    } else {
        broken("a %s for a deliverer", pr_wire_type_names[m->type]);
    }
}

void lane_on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *msg)
{
    struct link *k = data;
    struct pr_arena arena;
    struct wire_msg m;
    pr_arena_init(&arena);
    if (pr_wire_decode(pr_bus_msg_header(msg), pr_bus_msg_payload(msg), &arena, &m) != 0)
        broken("a frame for a deliverer cannot be decoded");
    if (k->scout == bus && m.type == WIRE_HELLO_OK)
        pr_wire_detour_scout_answered(&k->detour, m.hello_ok.boot_id, now_of(k->lane));
    if (k->bus == bus) {
        pr_wire_detour_heard(&k->detour, now_of(k->lane));
        k->received += m.type != WIRE_HELLO_OK; /* HELLO_OK is counted where it is processed */
        dispatch(k, &m);
    }
    pr_arena_fini(&arena);
    pr_bus_msg_free(msg);
    lane_turn(k->lane);
}

/* --- what goes out --- */

static struct wire_attempt_ref ref_of(const struct dlv_job *j)
{
    return (struct wire_attempt_ref){j->ref.msg_id, j->ref.group, j->ref.attempt_id};
}

static void flush_returns(struct lane *l)
{
    static const enum wire_return_reason reasons[] = {[DLV_RETURN_NO_SLOT] = WIRE_RETURN_NO_SLOT,
                                                      [DLV_RETURN_DRAINING] = WIRE_RETURN_DRAINING,
                                                      [DLV_RETURN_STALE_TERM] = WIRE_RETURN_STALE_TERM,
                                                      [DLV_RETURN_CANCELLED] = WIRE_RETURN_NO_SLOT};
    struct dlv_job *j;
    while ((j = dlv_lane_next_return(l->core)) != NULL) {
        struct wire_attempt_ref ref = ref_of(j);
        struct wire_msg m = {.type = WIRE_RETURN, .return_ = {j->shard, j->term, reasons[j->reason], &ref, 1}};
        trace("job %" PRIx64 " of shard %u goes back", j->ref.attempt_id, j->shard);
        lane_shard_send(l, j->shard, &m);
        lane_job_free(l, job_of(j));
    }
}

static void flush_results(struct lane *l)
{
    struct dlv_job *core;
    while ((core = dlv_lane_next_result(l->core, now_of(l))) != NULL) {
        struct lane_job *j = job_of(core);
        struct wire_rcpt_result rcpts[PR_ARRAY_LEN(j->results)];
        size_t n = 0;
        for (size_t i = 0; i < j->group.n_rcpts; i++)
            if (j->results[i].decided)
                rcpts[n++] = (struct wire_rcpt_result){(uint32_t)i, j->results[i].outcome, j->results[i].code,
                                                       j->results[i].enhanced, j->results[i].diagnostic, MAIL_TAKEN_OVER};
        struct wire_result item = {.ref = ref_of(core),
                                   .rcpts = rcpts,
                                   .n_rcpts = n,
                                   .scope = j->scope,
                                   .stage = j->stage,
                                   .remote = PR_SLICE_LIT("sink [192.0.2.1]"),
                                   .again_ms = j->again_ms};
        trace("result of job %" PRIx64 " of shard %u goes out", core->ref.attempt_id, core->shard);
        struct wire_msg m = {.type = WIRE_RESULT, .results = {core->shard, core->term, &item, 1}};
        lane_shard_send(l, core->shard, &m);
    }
}

static void send_inventory(struct link *k, uint32_t shard)
{
    struct lane *l = k->lane;
    struct wire_inventory_item items[BATCH];
    struct wire_msg m = {.type = WIRE_INVENTORY,
                         .inventory = {shard, dlv_lane_term(l->core, shard), l->boot, true, items, 0}};
    struct dlv_job *j = NULL;
    while (l->w->mutation != MUT_NO_INVENTORY && (j = dlv_lane_shard_next(l->core, shard, j)) != NULL) {
        pr_assert(m.inventory.n < BATCH);
        items[m.inventory.n++] =
            (struct wire_inventory_item){ref_of(j), j->phase == DLV_PHASE_DONE ? WIRE_PHASE_DONE : WIRE_PHASE_STARTED};
    }
    trace("inventory of shard %u: %zu jobs", shard, m.inventory.n);
    lane_link_send(k, &m);
}

static void flush_inventories(struct lane *l)
{
    for (unsigned n = 0; n < l->w->plan.nodes; n++) {
        struct link *k = &l->links[n];
        for (uint32_t shard = 0; k->owed != 0; shard++, k->owed >>= 1)
            if ((k->owed & 1) != 0 && dlv_lane_leader(l->core, shard) == n)
                send_inventory(k, shard);
    }
}

static void flush_credits(struct lane *l)
{
    struct dlv_credit c;
    while (dlv_lane_next_credit(l->core, &c)) {
        struct wire_credit_item item = {c.destination, c.pool, c.jobs_allowed, c.explained, c.declined};
        struct wire_msg m = {.type = WIRE_CREDIT, .credit = {.shard = c.shard, .term = c.term, .items = &item, .n = 1}};
        lane_shard_send(l, c.shard, &m);
    }
}

static void flush_gate(struct lane *l, uint32_t shard)
{
    struct dlv_want wants[64];
    struct gate_want items[64];
    struct wire_msg m = {.type = WIRE_GATE_REQ, .gate_req = {.shard = shard, .items = items}};
    if (lane_link_to(l, shard) == NULL || !dlv_lane_gate_due(l->core, shard, now_of(l)))
        return;
    struct wire_gate_req *r = &m.gate_req;
    r->n = dlv_lane_gate_request(l->core, shard, wants, PR_ARRAY_LEN(wants), &r->gate_epoch, &r->t_seq, &r->full, now_of(l));
    for (size_t i = 0; i < r->n; i++)
        trace("asks gate %u (%" PRIu64 "/%" PRIu64 "%s) for %.*s: %u open, wants %u, acks %" PRIx64, shard, r->gate_epoch,
              r->t_seq, r->full ? ", all" : "", PR_SLICE_ARG(wants[i].destination), wants[i].open, wants[i].wants,
              wants[i].acked_seq);
    for (size_t i = 0; i < r->n; i++)
        items[i] = (struct gate_want){.destination = wants[i].destination,
                                           .pool = wants[i].pool,
                                           .open = wants[i].open,
                                           .accepted = wants[i].accepted,
                                           .wants = wants[i].wants,
                                           .acked_seq = wants[i].acked_seq,
                                           .ok = wants[i].ok,
                                           .site_failures = wants[i].site_failures,
                                           .last_error = wants[i].last_error,
                                           .reach = wants[i].reach,
                                           .silence_ms = wants[i].silence_ms,
                                           .silence_all = wants[i].silence_all,
                                           .urgent = wants[i].urgent};
    lane_shard_send(l, shard, &m);
}

/* --- turns --- */

static void act(struct lane *l)
{
    struct dlv_lane_action a;
    while (dlv_lane_next(l->core, &a, now_of(l))) {
        struct conn *c = a.conn == NULL ? NULL : pr_container_of(a.conn, struct conn, core);
        switch (a.type) {
        case DLV_LANE_OPEN:
            lane_conn_open(l, a.dest);
            break;
        case DLV_LANE_GIVE:
            lane_conn_give(l, c, job_of(a.job));
            break;
        case DLV_LANE_FETCH: /* no content is dropped here */
            break;
        case DLV_LANE_QUIT:
            c->quit = true;
            if (c->phase == CONN_READY)
                lane_conn_close(l, c);
            break;
        case DLV_LANE_ABORT:
            lane_conn_abort(l, c);
            break;
        }
    }
}

static void on_wake(struct world *w, void *ptr, uint64_t value)
{
    struct lane *l = ptr;
    (void)w;
    if (value == l->wake_us)
        lane_turn(l);
}

static void set_wake(struct lane *l)
{
    pr_mono due = dlv_lane_deadline(l->core);
    for (unsigned n = 0; n < l->w->plan.nodes; n++) {
        const struct link *k = &l->links[n];
        due.ms = PR_MIN(due.ms, k->registered && !k->broken ? k->next_beat.ms : k->next_hello.ms);
        due.ms = PR_MIN(due.ms, pr_wire_detour_deadline(&k->detour).ms);
    }
    uint64_t at = proc_when(l->proc, due.ms);
    at = PR_MAX(at, l->w->us + 1000);
    if (l->wake_us > l->w->us && l->wake_us <= at)
        return;
    l->wake_us = at;
    after(l->w, l->proc, at - l->w->us, on_wake, l, at);
}

static void note_trouble(struct lane *l)
{
    struct dlv_trouble t;
    if (!dlv_lane_next_trouble(l->core, &t))
        return;
    l->troubled = t.extent != DLV_TROUBLE_OVER;
    trace("%s at %.*s", l->troubled ? "is in trouble" : "is well again", PR_SLICE_ARG(t.destination));
    if (l->troubled)
        bystander_named(l->w, PR_PROBLEM_DELIVERER_FAILING);
}

bool lane_is_troubled(const struct world *w, unsigned index) { return w->lanes[index]->troubled; }

uint64_t lane_begun(const struct world *w, unsigned index) { return w->lanes[index]->begun; }

void lane_turn(struct lane *l)
{
    if (l->in_turn)
        return;
    l->in_turn = true;
    for (unsigned n = 0; n < l->w->plan.nodes; n++)
        lane_link_tick(&l->links[n], now_of(l));
    dlv_lane_tick(l->core, now_of(l));
    act(l);
    note_trouble(l);
    flush_returns(l);
    flush_results(l);
    flush_inventories(l);
    flush_credits(l);
    lane_report_silences(l);
    for (uint32_t s = 0; s < l->w->plan.shards; s++)
        flush_gate(l, s);
    set_wake(l);
    l->in_turn = false;
}

/* --- life --- */

static void take_journal(struct lane *l)
{
    for (uint32_t i = 0; i < SLOTS; i++) {
        struct dlv_journal_record r;
        if (!l->journal[i].used || dlv_journal_decode(l->journal[i].bytes, &r) != 0)
            continue;
        struct lane_job *j = lane_job_new();
        j->core.ref = r.ref;
        j->core.shard = r.shard;
        j->core.term = r.term;
        j->slot = i;
        j->stage = MAIL_STAGE_BODY;
        j->group.n_rcpts = r.n_rcpts;
        j->group.rcpts = pr_arena_zalloc(&j->arena, r.n_rcpts * sizeof *j->group.rcpts);
        for (size_t k = 0; k < r.n_rcpts; k++) {
            enum mail_outcome o = dlv_journal_outcome(&r, k);
            j->group.rcpts[k].address = pr_arena_dup(&j->arena, pr_slice_str(l->journal[i].who[k]));
            lane_decide(j, k, o, 0, o == MAIL_OUTCOME_DELIVERED ? "2.0.0" : "4.3.2");
        }
        trace("the journal has job %" PRIx64 " of shard %u", r.ref.attempt_id, r.shard);
        dlv_lane_add_done(l->core, &j->core);
    }
}

void lane_new(struct world *w, unsigned index)
{
    struct lane *l = w->lanes[index] = pr_new(struct lane);
    l->w = w;
    l->index = index;
    l->proc = &w->procs[PROC_LANE + index];
    pr_list_init(&l->conns);
}

void lane_print(struct world *w, unsigned index)
{
    struct lane *l = w->lanes[index];
    struct dlv_lane_counts c;
    struct proc *before = dlv_client_enter(l->proc);
    dlv_lane_count(l->core, &c);
    trace("%zu jobs: %zu ready, %zu started, %zu done; %zu connections, %zu slots; the leader of shard 0 is node %d",
          c.jobs, c.ready, c.started, c.done, c.connections, c.slots, (int)dlv_lane_leader(l->core, 0));
    leave(before);
}

void lane_start(struct world *w, unsigned index)
{
    struct lane *l = w->lanes[index];
    struct dlv_lane_options o = dlv_lane_defaults;
    l->proc->up = true;
    l->proc->life++;
    struct proc *before = dlv_client_enter(l->proc);
    l->boot = w->us / 1000 << 20 | pr_rng_next(&w->rng) >> 44 | 1;
    o.seed = pr_rng_next(&w->rng);
    o.jobs_max = 200;
    if (w->plan.pace != NULL)
        o.idle_ms = w->config->delivery.idle_timeout_ms;
    l->core = dlv_lane_new(&o, now_of(l));
    l->next_conn += 1;
    l->quiet = (struct dlv_quiet){.items = {{0}}};
    l->charges = dlv_charges_new();
    memset(l->heard, 0, sizeof l->heard);
    l->wake_us = 0;
    take_journal(l);
    for (unsigned n = 0; n < w->plan.nodes; n++) {
        l->links[n] = (struct link){.lane = l, .node = n, .heard = now_of(l)};
        lane_link_open(&l->links[n]);
    }
    lane_turn(l);
    leave(before);
}

/* Removes the jobs from the book without a result, because the process has lost its memory. */
static void forget_jobs(struct lane *l, bool with_host)
{
    for (uint32_t s = 0; s < l->w->plan.shards; s++) {
        struct dlv_job *core;
        while ((core = dlv_lane_shard_next(l->core, s, NULL)) != NULL) {
            struct lane_job *j = job_of(core);
            /* The journal has jobs in doubt and jobs that are done, unless it was lost with the machine. */
            bool noted = j->slot != NO_SLOT && !with_host;
            if (j->taken || (core->phase == DLV_PHASE_DONE && !noted))
                lane_excuse(l, j);
            if (l->w->bystander != NULL && core->phase != DLV_PHASE_READY) /* it may be in doubt, and then it is deferred */
                mail_for(l->w, j->group.rcpts[0].address)->related = true;
            uint32_t slot = j->slot;
            if (core->phase == DLV_PHASE_READY) {
                (void)dlv_lane_cancel(l->core, core);
                (void)dlv_lane_next_return(l->core);
            } else {
                if (core->phase != DLV_PHASE_DONE)
                    dlv_lane_done(l->core, core, DLV_SITE_UNTOUCHED, PR_SLICE_LIT(""));
                struct dlv_ref ref = core->ref;
                (void)dlv_lane_ack(l->core, s, &ref);
            }
            j->slot = NO_SLOT;
            lane_job_free(l, j);
            if (with_host && slot != NO_SLOT)
                l->journal[slot].used = false;
        }
    }
}

void lane_crash(struct world *w, unsigned index, bool with_host)
{
    struct lane *l = w->lanes[index];
    struct proc *before = dlv_client_enter(l->proc);
    trace("dies%s", with_host ? " with its machine" : "");
    for (unsigned n = 0; n < w->plan.nodes; n++)
        lane_link_close(&l->links[n]);
    l->troubled = false;
    flush_returns(l); /* clears the list: returns that were not sent are lost */
    forget_jobs(l, with_host);
    while (!pr_list_empty(&l->conns))
        lane_conn_gone(l, pr_list_entry(l->conns.next, struct conn, link));
    dlv_lane_free(l->core);
    dlv_charges_free(l->charges);
    lane_contents_forget(l);
    l->core = NULL;
    l->proc->up = false;
    l->proc->paused_us = 0;
    l->proc->life++;
    leave(before);
}

void lane_free(struct world *w, unsigned index)
{
    struct lane *l = w->lanes[index];
    if (l->proc->up)
        lane_crash(w, index, false);
    pr_free(l);
}
