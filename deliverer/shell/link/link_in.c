/* Handles messages from a scheduler node. A leader that speaks for the first time gets the waiting results and then the
 * inventory. */
#include "common/base/alloc.h"
#include "common/wire/version.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/notes.h"
#include "deliverer/shell/link/silences.h"
#include "deliverer/shell/link/sites.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/message/body.h"

enum { VERSION_LOG_EVERY_MS = 10000 };

/* The versions do not fit: the node refuses this one too, or will, so none of its reports count. */
static void refuse_version(struct link *l, const struct wire_hello_ok *h, pr_mono now)
{
    if (now.ms >= l->next_version_log.ms) {
        l->next_version_log = pr_mono_add(now, VERSION_LOG_EVERY_MS);
        pr_warn(l->w->node->log, EV_VERSION_REFUSED, PR_S("node", l->name), PR_U("version", h->version),
                PR_U("oldest", WIRE_VERSION_OLDEST), PR_U("newest", WIRE_VERSION));
    }
    if (l->registered)
        dlv_link_begin_anew(l, now);
}

static void on_hello_ok(struct link *l, const struct wire_hello_ok *h, pr_mono now)
{
    struct dlv_worker *w = l->w;
    if (!pr_wire_version_supported(h->version)) {
        refuse_version(l, h, now);
        return;
    }
    if (l->registered && h->boot_id != l->node_boot) {
        /* The node was restarted and knows nothing about this lane. */
        dlv_link_begin_anew(l, now);
        return;
    }
    if (h->unknown) {
        /* The node has dropped this lane, or our HELLO is still on its way. */
        if (l->registered)
            dlv_link_lost(l);
        return;
    }
    if (!l->registered) {
        dlv_link_registered(l, h->boot_id, now);
        l->received = h->frames;
    }
    bool lost = h->frames != 0 && h->frames != l->received;
    l->received++;
    if (lost) {
        pr_metric_inc1(w->node->metrics, DM_BUS_DROPPED, DM_DROP_LOST);
        dlv_link_lost(l);
        return;
    }
    l->heard = now;
    l->level = h->feature_level;
    pr_wire_detour_node(&l->detour, h->boot_id, h->feature_level);
    w->n_shards = (uint32_t)h->n_shards;
    dlv_lane_gates(w->lane, (uint32_t)h->n_shards, pr_wire_gate_shard);
    for (size_t i = 0; i < h->n_shards; i++) {
        const struct wire_shard_state *s = &h->shards[i];
        bool first = dlv_lane_hears(w->lane, l->node, s->shard, s->term, s->leader, now);
        if (dlv_lane_leader(w->lane, s->shard) == l->node)
            dlv_lane_gate_epoch(w->lane, s->shard, s->term, now);
        if (!first)
            continue;
        l->owed |= 1ULL << s->shard;
        dlv_fetch_again(w, s->shard, now);
    }
}

/* Comes in answer to our HELLO, or to a message that the node dropped because it does not know this socket. Requests
 * for contents that were sent too early are sent again. */
static void on_bulk_hello_ok(struct link *l, const struct wire_hello_ok *h, pr_mono now)
{
    bool news = l->registered && h->boot_id == l->node_boot && l->bulk_up == h->unknown;
    if (!news)
        return;
    l->bulk_up = !h->unknown;
    if (h->unknown)
        l->next_bulk_hello = now;
    for (uint32_t s = 0; l->bulk_up && s < h->n_shards; s++)
        if (dlv_lane_leader(l->w->lane, s) == l->node)
            dlv_fetch_again(l->w, s, now);
}

static void on_demand(struct dlv_worker *w, const struct wire_demand *d, pr_mono now)
{
    dlv_lane_contact(w->lane, d->shard, d->term, now);
    for (size_t i = 0; i < d->n; i++) {
        const struct wire_demand_item *it = &d->items[i];
        dlv_lane_demand(w->lane, d->shard, d->term, it->destination, it->pool, it->backlog, it->weight, now);
        dlv_lane_demand_marks(w->lane, d->shard, it->destination, it->pool, it->urgent, it->asks_why, now);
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
            const struct wire_gate_slot *s = &g->items[at + i];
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
            };
        }
        (void)dlv_lane_gate_grant(w->lane, g->shard, g->gate_epoch, g->t_seq, g->ttl_ms, items, n, now);
        at += n;
    } while (at < g->n);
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

static void dispatch_control(struct dlv_worker *w, const struct wire_msg *m, pr_mono now)
{
    switch (m->type) {
    case WIRE_DEMAND:
        on_demand(w, &m->demand, now);
        break;
    case WIRE_RESULT_ACK:
        dlv_lane_contact(w->lane, m->refs.shard, m->refs.term, now);
        dlv_jobs_acknowledged(w, &m->refs);
        break;
    case WIRE_CANCEL:
        on_cancel(w, &m->refs);
        break;
    case WIRE_GATE_GRANT:
        on_grant(w, &m->gate_grant, now);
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
    case WIRE_TYPE_NR:
        unexpected(w);
        break;
    }
}

void dlv_link_on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *msg)
{
    struct link *l = data;
    struct dlv_worker *w = l->w;
    struct pr_arena arena;
    struct wire_msg m;
    pr_mono now = pr_clock_now().mono;
    if (w->closing || (bus != l->control && bus != l->bulk && bus != l->scout)) {
        pr_bus_msg_free(msg);
        return;
    }
    pr_arena_init(&arena);
    if (pr_wire_decode(pr_bus_msg_header(msg), pr_bus_msg_payload(msg), &arena, &m) != 0) {
        pr_metric_inc1(w->node->metrics, DM_BUS_DROPPED, DM_DROP_DECODE);
        l->received += bus == l->control;
        pr_bus_msg_free(msg);
        pr_arena_fini(&arena);
        return;
    }
    pr_metric_inc2(w->node->metrics, DM_BUS_MESSAGES, 0, m.type);
    if (bus == l->control)
        pr_wire_detour_heard(&l->detour, now);
    if (bus == l->control && m.type != WIRE_HELLO_OK)
        l->received++; /* on_hello_ok counts those itself */
    if (bus == l->scout) {
        if (m.type == WIRE_HELLO_OK)
            pr_wire_detour_scout_answered(&l->detour, m.hello_ok.boot_id, now);
        pr_bus_msg_free(msg);
    } else if (m.type == WIRE_BODY_CHUNK && bus == l->bulk) {
        dlv_fetch_arrived(l, msg, &m.body_chunk);
    } else if (m.type == WIRE_JOB && bus == l->control) {
        dlv_jobs_received(l, msg, &m.jobs);
    } else {
        if (m.type == WIRE_HELLO_OK && bus == l->control)
            on_hello_ok(l, &m.hello_ok, now);
        else if (m.type == WIRE_HELLO_OK)
            on_bulk_hello_ok(l, &m.hello_ok, now);
        else
            dispatch_control(w, &m, now);
        pr_bus_msg_free(msg);
    }
    pr_arena_fini(&arena);
    dlv_worker_touch(w);
}
