/* Handles messages from a scheduler node. A leader that speaks for the first time gets the waiting results and then the
 * inventory. */
#include "common/base/alloc.h"
#include "common/wire/stand_in.h"
#include "deliverer/core/stand_in.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/notes.h"
#include "deliverer/shell/link/silences.h"
#include "deliverer/shell/link/sites.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/message/body.h"

static void hear(struct dlv_worker *w, const struct pr_link *l, const struct wire_shard_state *s, pr_mono now)
{
    bool first = dlv_lane_hears(w->lane, l->node, s->shard, s->term, s->leader, now);
    if (s->shard < w->links->n_homes && dlv_lane_leader(w->lane, s->shard) == l->node)
        dlv_lane_gate_epoch(w->lane, s->shard, s->term, now);
    if (!first)
        return;
    pr_bits_add(&w->links->owed, s->shard);
    dlv_fetch_again(w, s->shard, now);
}

/* A retired shard has no mail left, and nobody who would acknowledge a result. */
static void drop_results(struct dlv_worker *w, uint32_t shard)
{
    for (struct dlv_job *job = dlv_lane_shard_next(w->lane, shard, NULL), *next; job != NULL; job = next) {
        struct wire_attempt_ref ref = {job->ref.msg_id, job->ref.group, job->ref.attempt_id};
        next = dlv_lane_shard_next(w->lane, shard, job);
        dlv_jobs_acknowledged(w, &(struct wire_refs){.shard = shard, .items = &ref, .n = 1});
    }
}

void dlv_link_on_shards(void *data, struct pr_link *l, const struct wire_hello_ok *h)
{
    struct dlv_worker *w = data;
    struct pr_bits unlisted = w->links->further;
    pr_mono now = pr_clock_now().mono;
    if (h->n_shards > 0) /* a node that is starting knows none */
        w->links->n_homes = (uint32_t)h->n_shards;
    dlv_lane_gates(w->lane, (uint32_t)h->n_shards, pr_wire_gate_shard);
    for (size_t i = 0; i < h->n_shards; i++)
        hear(w, l, &h->shards[i], now);
    for (size_t i = 0; i < h->n_further; i++) {
        hear(w, l, &h->further[i], now);
        pr_bits_add(&w->links->further, h->further[i].shard);
        pr_bits_remove(&unlisted, h->further[i].shard);
    }
    PR_BITS_EACH(shard, &unlisted)
        hear(w, l, &(struct wire_shard_state){.shard = shard}, now);
    PR_BITS_EACH(shard, &h->layout.retired) {
        drop_results(w, shard);
        pr_bits_remove(&w->links->further, shard);
    }
}

/* Requests for contents that were sent before the node knew the bulk socket are sent again. */
void dlv_link_on_bulk(void *data, struct pr_link *l)
{
    struct dlv_worker *w = data;
    for (uint32_t s = 0; l->bulk_up && s < WIRE_SHARDS_MAX; s++)
        if (dlv_lane_leader(w->lane, s) == l->node)
            dlv_fetch_again(w, s, pr_clock_now().mono);
}

static void on_demand(struct dlv_worker *w, const struct wire_demand *d, pr_mono now)
{
    dlv_lane_contact(w->lane, d->shard, d->term, now);
    for (size_t i = 0; i < d->n; i++) {
        const struct wire_demand_item *it = &d->items[i];
        dlv_lane_demand(w->lane, d->shard, d->term, it->destination, it->pool, it->backlog, it->weight, now);
        dlv_lane_demand_marks(w->lane, d->shard, it->destination, it->pool, it->urgent, it->asks_why, now);
        dlv_lane_demand_mailing(w->lane, it->destination, it->pool, it->mailing);
    }
    dlv_sites_find(w, d);
    dlv_silences_told(w, d);
}

static void on_grant(struct dlv_worker *w, const struct wire_gate_grant *g, pr_mono now)
{
    struct dlv_grant items[64];
    size_t at = 0;
    do {
        size_t n = PR_MIN(g->n - at, PR_ARRAY_LEN(items));
        for (size_t i = 0; i < n; i++) {
            const struct gate_slot *s = &g->items[at + i];
            items[i] = (struct dlv_grant){
                .destination = s->destination,
                .pool = s->pool,
                .seq = s->seq,
                .slots = s->slots,
                .mails_per_connection = s->messages_per_connection,
                .rcpts_per_mail = s->recipients_per_message,
                .standing = s->standing,
                .rate_count = s->rate_count,
                .rate_per_ms = s->rate_per_ms,
                .idle_ms = s->idle_ms,
                .withheld = s->withheld,
                .others_work = s->others_work,
                .openings = s->openings,
                .groups = s->groups,
            };
        }
        (void)dlv_lane_gate_grant(w->lane, g->shard, g->gate_epoch, g->t_seq, g->ttl_ms, items, n, now);
        at += n;
    } while (at < g->n);
}

/* A grant counts only from the gate that the lane asks now. */
static void on_gate(struct dlv_worker *w, const struct pr_link *l, const struct wire_gate_grant *g, pr_mono now)
{
    uint32_t node;
    uint64_t stand_in = pr_wire_is_stand_in(g->gate_epoch) ? g->gate_epoch : 0;
    if (stand_in != 0 && g->t_seq == 0 && g->ttl_ms > 0 && l->up)
        dlv_lane_stand_in(w->lane, g->shard, l->node, stand_in, now);
    else if (stand_in != 0 && g->t_seq == 0)
        dlv_lane_stand_in_ends(w->lane, g->shard, l->node, now);
    else if (stand_in == dlv_lane_stand_in_of(w->lane, g->shard, &node))
        on_grant(w, g, now);
}

static void unexpected(struct dlv_worker *w)
{
    pr_metric_inc1(w->node->metrics, DM_BUS_DROPPED, DM_DROP_UNEXPECTED);
}

static void on_cancel(struct dlv_worker *w, const struct wire_refs *refs)
{
    /* Ignore a former leader: its successor may still want the jobs. */
    if (refs->term >= dlv_lane_term(w->lane, refs->shard))
        dlv_jobs_cancelled(w, refs);
}

static void dispatch_control(struct dlv_worker *w, const struct pr_link *l, const struct wire_msg *m, pr_mono now)
{
    switch (m->type) {
    case WIRE_DEMAND:
        on_demand(w, &m->demand, now);
        break;
    case WIRE_RESULT_ACK:
        dlv_lane_contact(w->lane, m->refs.shard, m->refs.term, now);
        dlv_jobs_acknowledged(w, &m->refs);
        if (m->refs.goodbye)
            dlv_lane_released(w->lane, m->refs.shard, m->refs.term);
        break;
    case WIRE_CANCEL:
        on_cancel(w, &m->refs);
        break;
    case WIRE_GATE_GRANT:
        on_gate(w, l, &m->gate_grant, now);
        break;
    case WIRE_NOTES:
        dlv_notes_answers(w->notes, &m->notes);
        break;
    case WIRE_NONE:
    case WIRE_HELLO:
    case WIRE_HELLO_OK:
    case WIRE_HEARTBEAT:
    case WIRE_ENQUEUE:
    case WIRE_ENQUEUE_ACK:
    case WIRE_PART:
    case WIRE_PART_ACK:
    case WIRE_CREDIT:
    case WIRE_JOB:
    case WIRE_RETURN:
    case WIRE_RESULT:
    case WIRE_INVENTORY:
    case WIRE_BODY_GET:
    case WIRE_BODY_CHUNK:
    case WIRE_GATE_REQ:
    case WIRE_RATE_REQ:
    case WIRE_RATE_GRANT:
    case WIRE_NOTES_REQ:
    case WIRE_JOIN:
    case WIRE_JOIN_OK:
    case WIRE_CUSTOMERS_REQ:
    case WIRE_CUSTOMERS:
    case WIRE_TYPE_NR:
        unexpected(w);
        break;
    }
}

void dlv_link_on_message(void *data, struct pr_link *l, bool bulk, const struct wire_msg *m, struct pr_bus_msg *frame)
{
    if (m->type == WIRE_BODY_CHUNK && bulk) {
        dlv_fetch_arrived(l, frame, &m->body_chunk);
    } else if (m->type == WIRE_JOB && !bulk) {
        dlv_jobs_received(l, frame, &m->jobs);
    } else {
        dispatch_control(data, l, m, pr_clock_now().mono);
        pr_bus_msg_free(frame);
    }
}
