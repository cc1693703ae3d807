/* Sends what is due to the scheduler nodes at the end of each turn: sites of domains, jobs given back, results, inventories, credits,
 * requests to the gates. Each goes to the leader of its shard, in this order. */
#include "common/base/alloc.h"
#include "deliverer/core/stand_in.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/silences.h"
#include "deliverer/shell/link/sites.h"
#include "deliverer/shell/link/link.h"

enum { BATCH = 256, GATE_ITEMS = WIRE_BATCH_MAX, BATCH_TEXT_MAX = 256 * 1024 /* with the rest, below WIRE_HEADER_MAX */ };

static struct wire_attempt_ref ref_of(const struct dlv_job *job)
{
    return (struct wire_attempt_ref){job->ref.msg_id, job->ref.group, job->ref.attempt_id};
}

static void flush_returns(struct dlv_worker *w)
{
    static const enum wire_return_reason reasons[] = {
        [DLV_RETURN_NO_SLOT] = WIRE_RETURN_NO_SLOT,
        [DLV_RETURN_DRAINING] = WIRE_RETURN_DRAINING,
        [DLV_RETURN_STALE_TERM] = WIRE_RETURN_STALE_TERM,
        [DLV_RETURN_CANCELLED] = WIRE_RETURN_NO_SLOT, /* a shard that takes a job back waits for this */
    };
    struct wire_attempt_ref refs[BATCH];
    struct wire_msg m = {.type = WIRE_RETURN, .return_ = {.items = refs}};
    struct wire_return *r = &m.return_;
    struct dlv_job *job;
    while ((job = dlv_lane_next_return(w->lane)) != NULL) {
        enum wire_return_reason reason = reasons[job->reason];
        bool same = r->shard == job->shard && r->term == job->term && r->reason == reason;
        if (r->n > 0 && (!same || r->n == BATCH)) {
            dlv_link_send(dlv_link_leader(w, r->shard), false, &m);
            r->n = 0;
        }
        r->shard = job->shard;
        r->term = job->term;
        r->reason = reason;
        refs[r->n++] = ref_of(job);
        dlv_job_free(w, job_of(job));
    }
    if (r->n > 0)
        dlv_link_send(dlv_link_leader(w, r->shard), false, &m);
}

/* Empty: there is no next attempt, or the queue has them already. */
static struct pr_slice signatures_to_keep(const struct job *job)
{
    for (size_t i = 0; job->signed_as.len > 0 && i < job->group.n_rcpts; i++) {
        const struct dlv_result *r = &job->mail.results[i];
        if (r->decided && r->outcome != MAIL_OUTCOME_DELIVERED && r->outcome != MAIL_OUTCOME_PERM)
            return pr_slice_eq(job->signed_as, job->signed_before) ? pr_slice(NULL, 0) : job->signed_as;
    }
    return pr_slice(NULL, 0);
}

static void put_result(struct pr_arena *arena, const struct job *job, struct wire_result *out)
{
    size_t n = 0;
    struct wire_rcpt_result *rcpts = pr_arena_alloc(arena, job->group.n_rcpts * sizeof *rcpts);
    for (size_t i = 0; i < job->group.n_rcpts; i++) {
        const struct dlv_result *r = &job->mail.results[i];
        if (!r->decided)
            continue;
        /* The host's reply to an accepted mail is needed only for a success report, and in its event. */
        bool text = job->for_events || r->outcome != MAIL_OUTCOME_DELIVERED || (job->group.rcpts[i].notify & MAIL_NOTIFY_SUCCESS) != 0;
        rcpts[n++] = (struct wire_rcpt_result){
            .index = (uint32_t)i,
            .outcome = r->outcome,
            .code = r->code,
            .enhanced = r->enhanced,
            .diagnostic = text ? r->diagnostic : (struct pr_slice){NULL, 0},
            .taken = r->taken,
        };
    }
    *out = (struct wire_result){
        .ref = ref_of(&job->core),
        .rcpts = rcpts,
        .n_rcpts = n,
        .scope = job->mail.scope,
        .stage = job->mail.stage,
        .remote = job->remote,
        .tls = job->tls,
        .source = job->source_name,
        .local = job->left_from,
        .signed_as = signatures_to_keep(job),
        .duration_ms = job->duration_ms,
        .hold = job->mail.hold,
        .source_refused = job->judged.source_refused,
        .source_slow = job->judged.source_slow,
        .again_ms = job->judged.again_ms,
    };
}

static size_t text_of(const struct wire_result *r)
{
    size_t bytes = r->signed_as.len;
    for (size_t i = 0; i < r->n_rcpts; i++)
        bytes += r->rcpts[i].enhanced.len + r->rcpts[i].diagnostic.len;
    return bytes;
}

static void flush_results(struct dlv_worker *w, pr_mono now)
{
    struct wire_result items[BATCH];
    struct wire_msg m = {.type = WIRE_RESULT, .results = {.items = items}};
    struct wire_results *r = &m.results;
    struct pr_arena arena;
    struct dlv_job *job;
    size_t text_bytes = 0;
    pr_arena_init(&arena);
    while ((job = dlv_lane_next_result(w->lane, now)) != NULL) {
        if (r->n > 0 && (r->shard != job->shard || r->term != job->term || r->n == BATCH || text_bytes > BATCH_TEXT_MAX)) {
            dlv_link_send(dlv_link_leader(w, r->shard), false, &m);
            r->n = text_bytes = 0;
        }
        r->shard = job->shard;
        r->term = job->term;
        put_result(&arena, job_of(job), &items[r->n]);
        text_bytes += text_of(&items[r->n++]);
    }
    if (r->n > 0)
        dlv_link_send(dlv_link_leader(w, r->shard), false, &m);
    pr_arena_fini(&arena);
}

static void send_inventory(struct dlv_worker *w, struct pr_link *l, uint32_t shard)
{
    static const enum wire_phase phases[] = {
        [DLV_PHASE_READY] = WIRE_PHASE_QUEUED,
        [DLV_PHASE_STARTED] = WIRE_PHASE_STARTED,
        [DLV_PHASE_DOT] = WIRE_PHASE_DOT,
        [DLV_PHASE_DONE] = WIRE_PHASE_DONE,
    };
    struct wire_inventory_item items[BATCH];
    struct wire_msg m = {.type = WIRE_INVENTORY,
                         .inventory = {.shard = shard,
                                       .term = dlv_lane_term(w->lane, shard),
                                       .boot_id = w->node->boot_id,
                                       .items = items,
                                       .goodbye = w->links->leaving}};
    struct dlv_job *job = NULL;
    while ((job = dlv_lane_shard_next(w->lane, shard, job)) != NULL) {
        if (m.inventory.n == BATCH) {
            dlv_link_send(l, false, &m);
            m.inventory.n = 0;
        }
        items[m.inventory.n++] = (struct wire_inventory_item){ref_of(job), phases[job->phase]};
    }
    m.inventory.last = true;
    dlv_link_send(l, false, &m);
}

static void flush_inventories(struct dlv_worker *w)
{
    PR_BITS_EACH(shard, &w->links->owed) {
        if (dlv_link_leader(w, shard) != NULL)
            send_inventory(w, dlv_link_leader(w, shard), shard);
        pr_bits_remove(&w->links->owed, shard);
    }
}

/* Sends those for the shard and term of the first. Returns how many others are left. */
static size_t send_credits(struct dlv_worker *w, struct dlv_credit *credits, size_t n)
{
    struct wire_credit_item items[BATCH];
    struct wire_msg m = {.type = WIRE_CREDIT,
                         .credit = {.shard = credits->shard, .term = credits->term, .items = items}};
    size_t left = 0;
    for (const struct dlv_credit *c = credits; c < credits + n; c++)
        if (c->shard == m.credit.shard && c->term == m.credit.term)
            items[m.credit.n++] = (struct wire_credit_item){c->destination, c->pool,     c->jobs_allowed,
                                                            c->explained,   c->declined, c->has_rate};
        else
            credits[left++] = *c;
    dlv_link_send(dlv_link_leader(w, m.credit.shard), false, &m);
    return left;
}

/* A destination has credit for each shard, so those of one shard seldom follow each other. */
static void flush_credits(struct dlv_worker *w)
{
    struct dlv_credit credits[BATCH];
    for (bool more = true; more;) {
        size_t n = 0;
        while (n < BATCH && dlv_lane_next_credit(w->lane, &credits[n]))
            n++;
        more = n == BATCH;
        while (n > 0)
            n = send_credits(w, credits, n);
    }
}

static void ask_gate(struct dlv_worker *w, uint32_t shard, pr_mono now)
{
    struct dlv_want *wants = pr_malloc(GATE_ITEMS * sizeof *wants); /* not cleared: most requests use one or two */
    struct wire_msg m = {.type = WIRE_GATE_REQ, .gate_req = {.shard = shard}};
    struct wire_gate_req *r = &m.gate_req;
    r->n = dlv_lane_gate_request(w->lane, shard, wants, GATE_ITEMS, &r->gate_epoch, &r->t_seq, &r->full, now);
    struct gate_want *items = pr_calloc(r->n, sizeof *items);
    r->items = items;
    for (size_t i = 0; i < r->n; i++)
        items[i] = (struct gate_want){
            .destination = wants[i].destination,
            .pool = wants[i].pool,
            .open = wants[i].open,
            .wants = wants[i].wants,
            .acked_seq = wants[i].acked_seq,
            .ok = wants[i].ok,
            .site_failures = wants[i].site_failures,
            .last_error = wants[i].last_error,
            .silence_ms = wants[i].silence_ms,
            .reach = wants[i].reach,
            .silence_all = wants[i].silence_all,
            .urgent = wants[i].urgent,
            .openings = wants[i].openings,
            .accepted = wants[i].accepted,
            .pushback = wants[i].pushback,
        };
    uint32_t node;
    bool stands_in = dlv_lane_stand_in_of(w->lane, shard, &node) != 0;
    dlv_link_send(stands_in ? &w->links->nodes.links[node] : dlv_link_leader(w, shard), false, &m);
    pr_free(items);
    pr_free(wants);
}

static void flush_gates(struct dlv_worker *w, pr_mono now)
{
    for (uint32_t shard = 0; shard < w->links->n_homes; shard++)
        if (dlv_lane_gate_due(w->lane, shard, now))
            ask_gate(w, shard, now);
}

void dlv_links_flush(struct dlv_worker *w, pr_mono now)
{
    dlv_sites_flush(w);
    dlv_silences_flush(w, now);
    flush_returns(w);
    flush_results(w, now);
    flush_inventories(w);
    flush_credits(w);
    flush_gates(w, now);
}

void dlv_links_say_goodbye(struct dlv_worker *w, pr_mono now)
{
    if (w->links->leaving)
        return;
    w->links->leaving = true;
    for (uint32_t shard = 0; shard < WIRE_SHARDS_MAX; shard++)
        pr_bits_add(&w->links->owed, shard);
    dlv_links_flush(w, now);
}
