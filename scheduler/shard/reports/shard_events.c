/* The leader's part of the event log (scheduler/storage/queue/README.md): turns it on and off as the settings say, commits what ingress nodes have heard,
 * and commands that other threads have made. */
#include "scheduler/shard/reports/shard_events.h"

#include "common/mail/evidence.h"
#include "common/mail/mentions.h"
#include "common/mail/mime/signers.h"
#include "common/mail/suppression.h"
#include "common/net/problems.h"
#include "common/wire/version.h"
#include "scheduler/shard/cluster/shard_life.h"
#include "scheduler/shard/limits/shard_notices.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/shard/limits/shard_zero.h"
#include "scheduler/shard/mail/shard_acks.h"
#include "scheduler/shard/reports/inbox.h"
#include "scheduler/shard/reports/shard_confirm.h"
#include "scheduler/shard/reports/shard_dsn.h"
#include "scheduler/shard/reports/shard_suppress.h"
#include "scheduler/shard/reports/shard_undo.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/storage/event_index/walk.h"
#include "scheduler/storage/queue/tombstone.h"

/* The search for a delivery runs on the shard's thread: so many events are read, among so many after the acceptance. */
enum { DELIVERY_READ = 16 * INDEX_RUN, DELIVERY_WITHIN = 32 * INDEX_SEGMENT };

struct shard_events {
    bool switching;
};

static void switch_ended(struct shard *s, void *data, int error)
{
    (void)data;
    (void)error;
    s->events->switching = false;
}

static void configure(struct shard *s)
{
    static const struct waiter_ops ops = {.ended = switch_ended};
    bool wanted = pr_config_events_on(s->config);
    if (s->events->switching || wanted == pr_fsm_events(s->fsm)->on)
        return;
    const struct cmd c = {.type = CMD_EVENTS, .events = {.op = wanted ? CMD_EVENTS_ON : CMD_EVENTS_OFF}};
    s->events->switching = sched_shard_propose(s, &c, &ops, NULL) == 0;
}

/* ---- what was heard ---- */

struct filling {
    struct mail_heard *h;
    struct pr_arena *arena;
    uint64_t origin; /* the number of the event that was found; 0: none */
    struct pr_slice envelope; /* of a later bounce's message, encoded; empty: the log has forgotten it */
    struct mail_rcpt rcpt;
};

static bool on_origin_data(void *data, const struct event *e)
{
    struct filling *f = data;
    f->origin = e->number;
    f->h->sender = pr_arena_dup(f->arena, e->envelope->sender);
    f->h->message_id = pr_arena_dup(f->arena, e->envelope->message_id);
    if (pr_mail_signers_stored(e->envelope->signers).len > 0)
        f->h->signers = pr_arena_dup(f->arena, e->envelope->signers);
    f->h->data.metadata = pr_arena_dup(f->arena, e->envelope->data.metadata);
    f->h->data.tags = pr_arena_dup(f->arena, e->envelope->data.tags);
    return false;
}

static bool on_origin(void *data, const struct event *e)
{
    struct filling *f = data;
    /* An erased address comes back only with a complaint, which must stop further mail. */
    if (f->h->recipient.len == 0 || !pr_mail_is_masked(e->recipient) || f->h->kind != MAIL_EVENT_COMPLAINED)
        f->h->recipient = pr_arena_dup(f->arena, e->recipient);
    f->h->orcpt = pr_arena_dup(f->arena, e->orcpt);
    f->h->tenant = pr_arena_dup(f->arena, e->envelope->tenant);
    f->h->campaign = pr_arena_dup(f->arena, e->envelope->campaign);
    f->h->list = pr_arena_dup(f->arena, e->envelope->list);
    f->h->class_ = e->envelope->class_;
    if (f->h->kind == MAIL_EVENT_BOUNCED_LATER) {
        struct pr_buf b = {0};
        pr_wire_envelope_encode(e->envelope, &b);
        f->envelope = pr_arena_take(f->arena, &b);
        f->rcpt = (struct mail_rcpt){.address = f->h->recipient, .orcpt = f->h->orcpt,
                                     .owner = pr_arena_dup(f->arena, e->owner), .notify = e->notify};
    }
    return on_origin_data(data, e);
}

static bool on_delivery(void *data, const struct event *e)
{
    struct filling *f = data;
    if (e->group != f->h->group || e->index != f->h->index)
        return true;
    f->h->source = pr_arena_dup(f->arena, e->source);
    f->h->delivered_to = pr_arena_dup(f->arena, e->remote);
    return false;
}

static void fill_from_log(struct shard *s, struct filling *f, event_fn take_origin)
{
    const struct mail_heard *h = f->h;
    if (pr_events_origin(s->stage, h->msg_id, h->group, h->index, take_origin, f) != 0)
        return;
    uint64_t until = f->origin + DELIVERY_WITHIN, after_jump = pr_events_from(pr_fsm_events(s->fsm), until);
    struct event_query q = {.from = f->origin, .until = after_jump == until ? until : after_jump + DELIVERY_WITHIN,
                            .kinds = 1U << MAIL_EVENT_DELIVERED, .msg_id = h->msg_id};
    struct index_walk walk = {.index = s->event_index, .query = {{{pr_index_key_of_number(INDEX_QUEUE_ID, h->msg_id)}, 1}, q.kinds}};
    (void)!pr_index_walk_read(&walk, s->stage, &q, DELIVERY_READ, on_delivery, f);
}

/* What a stranger's report says about the recipient is not believed: the names that an ingress gives are from our own tokens. */
static void look_up(struct shard *s, struct filling *f)
{
    struct mail_heard *h = f->h;
    struct pr_slice failed = h->orcpt.len > 0 ? h->orcpt : h->reason;
    h->orcpt = pr_slice(NULL, 0);
    if (h->former_shard == 0)
        fill_from_log(s, f, on_origin);
    if (h->kind != MAIL_EVENT_BOUNCED_LATER || h->recipient.len == 0)
        return;
    h->reason = pr_slice(NULL, 0);
    if (pr_mail_is_masked(h->recipient))
        h->diagnostic = pr_slice(NULL, 0);
    else if (failed.len > 0 && !pr_mail_same_mailbox(failed, h->recipient))
        h->diagnostic = pr_mail_note_other(h->diagnostic, failed, &s->turn);
}

/* The name may belong to somebody else by now. */
static bool is_about_deleted_tenant(struct shard *s, const struct mail_heard *h, bool *ret_own)
{
    struct shard_zero z;
    struct wire_tombstone t;
    uint64_t msg_id = h->link_msg_id != 0 ? h->link_msg_id : h->msg_id;
    if (msg_id == 0 || s->o.replicas == NULL || !sched_shard_zero_enter(s, &z))
        return false;
    bool deleted = pr_tombstone_read(z.stage, ROW_FORMER, h->tenant, &t);
    *ret_own = t.own != 0;
    return sched_shard_zero_leave(s, &z) && deleted && msg_id >> CMD_ID_TIME_SHIFT <= t.deleted_ms + REMOVAL_SETTLE_MS;
}

/* An unsubscribe from the mail of a name's earlier holder is that tenant's entry. */
static void date_unsubscribe(struct shard *s, struct mail_heard *h)
{
    uint64_t msg_id = h->link_msg_id != 0 ? h->link_msg_id : h->msg_id;
    if (h->kind != MAIL_EVENT_UNSUBSCRIBED || msg_id == 0)
        return;
    uint64_t start_ms = sched_tenure_start_ms(s->o.replicas, h->tenant);
    if (tenure_date_of_message(msg_id) < start_ms && h->time_ms >= start_ms)
        h->time_ms = tenure_date_before(start_ms);
}

static bool only_closes_balance(struct pr_slice items)
{
    struct mail_heard h;
    return pr_mail_heard_next(&items, &h) == 0 && items.len == 0 && h.kind == MAIL_EVENT_TENANT_DELETED && h.quiet;
}

struct heard_wait {
    struct admin_request *admin; /* a reference; NULL: an ingress waits */
    struct shard_asker asker;
    bool unsubscribes;
};

static void heard_ended(struct shard *s, void *data, int error)
{
    struct heard_wait *w = data;
    if (w->admin != NULL)
        sched_shard_admin_ended(s, &w->admin, error);
    else if (error != 0 || !w->unsubscribes || !sched_shard_confirm_awaits(s, &w->asker))
        sched_shard_acknowledge(s, &w->asker, error == 0 ? WIRE_ACK_OK : sched_shard_ack_of_error(error), 0);
}

/* Each entry of shard 0 goes to every node, and all leaders are asked about it. So unsubscribes wait for each other. */
static const struct waiter_ops *unsubscribe_ops(const struct shard *s)
{
    enum { FEW_MEMBERS = 9 };
    static const struct waiter_ops few = {.size = sizeof(struct heard_wait), .patient = true, .patience_ms = 50, .ended = heard_ended};
    static const struct waiter_ops many = {.size = sizeof(struct heard_wait), .patient = true, .patience_ms = 150, .ended = heard_ended};
    return s->map != NULL && s->map->c.n > FEW_MEMBERS ? &many : &few;
}

/* PR_EAGAIN, PR_EPARSE, PR_ETOOBIG. */
static int propose_heard(struct shard *s, const struct cmd_token *token, struct pr_slice items, struct heard_wait *w)
{
    static const struct waiter_ops ops = {.size = sizeof *w, .ended = heard_ended};
    struct mail_heard h;
    struct pr_buf prepared = {0};
    if (sched_shard_is_sealed(s) && !only_closes_balance(items))
        return PR_EAGAIN;
    while (items.len > 0 && pr_mail_heard_next(&items, &h) == 0) {
        struct filling f = {.h = &h, .arena = &s->turn};
        if (pr_mail_heard_is_undo(&h)) {
            sched_shard_undo_unsubscribe(s, &h, &prepared);
            w->unsubscribes = true;
            h = (struct mail_heard){.kind = MAIL_EVENT_REPLIED, .quiet = true};
        }
        if (h.look_up || (h.former_shard != 0 && h.kind == MAIL_EVENT_BOUNCED_LATER))
            look_up(s, &f);
        else if (h.kind == MAIL_EVENT_UNSUBSCRIBED && h.msg_id != 0 && h.former_shard == 0 && !h.quiet) /* the link has the other facts */
            fill_from_log(s, &f, on_origin_data);
        bool own = false, deleted = is_about_deleted_tenant(s, &h, &own);
        if (deleted && own && (h.kind == MAIL_EVENT_UNSUBSCRIBED || h.kind == MAIL_EVENT_COMPLAINED))
            h.tenant = PR_SLICE_LIT("default"); /* its suppression list is still in use */
        else if (deleted)
            h = (struct mail_heard){.kind = MAIL_EVENT_REPLIED, .quiet = true}; /* has no effect */
        else if (f.envelope.len > 0)
            sched_shard_pass_on_bounce(s, &h, f.envelope, f.rcpt);
        if (h.time_ms == 0)
            h.time_ms = sched_shard_now(s).wall.ms;
        sched_shard_suppress_prepare(s, &h);
        date_unsubscribe(s, &h);
        h.link_msg_id = 0;
        pr_mail_heard_encode(&h, &prepared);
        w->unsubscribes = w->unsubscribes || h.kind == MAIL_EVENT_UNSUBSCRIBED;
    }
    const struct cmd c = {.type = CMD_HEARD, .heard = {*token, pr_buf_slice(&prepared)}};
    int rc = items.len > 0 ? PR_EPARSE : sched_shard_propose(s, &c, w->unsubscribes ? unsubscribe_ops(s) : &ops, w);
    pr_buf_fini(&prepared);
    return rc;
}

static bool wants_refusals(struct shard *s, const struct mail_heard *first)
{
    if (first->kind == MAIL_EVENT_LIMIT_NEAR) {
        sched_shard_notice_hourly(s, first->kind, first->tenant, first->reason);
        return false;
    }
    if (pr_slice_eq_str(first->reason, "rate_limited") || pr_slice_eq_str(first->reason, "queue_limit") ||
        pr_slice_eq_str(first->reason, "over_share"))
        sched_shard_notice_hourly(s, MAIL_EVENT_LIMIT_REACHED, first->tenant, first->reason);
    bool fit = sched_shard_events_fit(s, first->tenant);
    if (!fit)
        pr_problem_over_share(s->o.log, first->tenant, "the event log");
    return fit;
}

static void take_reads(struct shard *s, struct pr_slice items)
{
    enum { PROBLEM_MS = 600000 };
    if (pr_fsm_events(s->fsm)->on && sched_shard_may_use(s, WIRE_LEVEL_0_7) && !sched_inbox_add(s->inbox, items))
        pr_problem(s->o.log, PR_PROBLEM_TRACKING_UNAVAILABLE, PR_SLICE_LIT("scheduler"), PROBLEM_MS,
                   "Some opens and clicks are not recorded, because they come too fast. The links still work.");
}

/* While new settings spread, an ingress may take reports before the log is on. They would leave no event, so their senders must come again. */
void sched_shard_take_heard(struct shard *s, const struct shard_asker *asker, struct pr_slice items)
{
    struct heard_wait w = {.asker = *asker};
    struct cmd_token token;
    bool logs = pr_fsm_events(s->fsm)->on != s->events->switching;
    struct mail_heard first;
    struct pr_slice rest = items;
    const bool has_first = pr_mail_heard_next(&rest, &first) == 0, is_read = has_first && pr_mail_event_is_read(first.kind);
    if (is_read)
        take_reads(s, items);
    if (is_read || (has_first && first.kind >= MAIL_EVENT_REFUSED && !wants_refusals(s, &first))) {
        sched_shard_acknowledge(s, asker, WIRE_ACK_OK, 0);
        return;
    }
    memcpy(token.bytes, asker->token.bytes, sizeof token.bytes);
    int rc = logs ? propose_heard(s, &token, items, &w) : PR_EAGAIN;
    if (rc != 0)
        sched_shard_acknowledge(s, asker, rc == PR_EAGAIN ? WIRE_ACK_BUSY : WIRE_ACK_INVALID, 0);
}

/* ---- commands of other threads ---- */

void sched_shard_commit(struct shard *s, struct admin_request *r)
{
    const struct cmd *c = r->command;
    static const struct waiter_ops ops = {.size = sizeof(struct admin_request *), .ended = sched_shard_admin_ended};
    struct heard_wait w = {.admin = sched_admin_request_ref(r)};
    int rc = c->type == CMD_HEARD ? propose_heard(s, &c->heard.token, c->heard.items, &w)
                                  : sched_shard_propose(s, c, &ops, &w.admin);
    if (rc != 0)
        sched_shard_admin_ended(s, &w.admin, rc);
}

const struct shard_part sched_shard_events_part = {
    SHARD_STATE(events),
    .take_over = configure,
    .configure = configure,
    .second = configure,
};
