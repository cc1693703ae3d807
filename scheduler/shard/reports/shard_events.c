/* The leader's part of the event log (scheduler/storage/queue/README.md): turns it on and off as the settings say, commits what ingress nodes have heard,
 * and commands that other threads have made. */
#include "common/mail/evidence.h"
#include "common/base/alloc.h"
#include "scheduler/storage/queue/event_read.h"
#include "common/wire/version.h"
#include "scheduler/shard/shard_internal.h"

void sched_shard_events_configure(struct shard *s)
{
    bool wanted = pr_config_events_on(s->config);
    if (s->events_switching || wanted == pr_fsm_events(s->fsm)->on || !sched_shard_may_use(s, WIRE_LEVEL_EVENTS))
        return;
    const struct cmd c = {.type = CMD_EVENTS, .events = {.op = wanted ? CMD_EVENTS_ON : CMD_EVENTS_OFF}};
    s->events_switching = sched_shard_propose(s, &c, &(struct waiter){.kind = WAIT_SWITCH}) == 0;
}

/* ---- what was heard ---- */

struct filling {
    struct mail_heard *h;
    struct pr_arena *arena;
};

static bool on_origin(void *data, const struct event *e)
{
    struct filling *f = data;
    f->h->recipient = pr_arena_dup(f->arena, e->recipient);
    f->h->orcpt = pr_arena_dup(f->arena, e->orcpt);
    f->h->sender = pr_arena_dup(f->arena, e->envelope->sender);
    f->h->tenant = pr_arena_dup(f->arena, e->envelope->tenant);
    f->h->campaign = pr_arena_dup(f->arena, e->envelope->campaign);
    f->h->list = pr_arena_dup(f->arena, e->envelope->list);
    f->h->message_id = pr_arena_dup(f->arena, e->envelope->message_id);
    f->h->class_ = e->envelope->class_;
    return false;
}

/* What a stranger's report says about the recipient is not believed: the names that an ingress gives are from our own signed link. */
static void look_up(struct shard *s, struct mail_heard *h)
{
    struct filling f = {h, &s->turn};
    struct pr_slice failed = h->orcpt.len > 0 ? h->orcpt : h->reason;
    h->orcpt = pr_slice(NULL, 0);
    (void)!pr_events_origin(s->stage, h->msg_id, h->group, h->index, on_origin, &f);
    if (h->kind != MAIL_EVENT_BOUNCED_LATER || h->recipient.len == 0)
        return;
    h->reason = pr_slice(NULL, 0);
    if (failed.len > 0 && !pr_mail_same_mailbox(failed, h->recipient))
        h->diagnostic = pr_mail_note_other(h->diagnostic, failed, &s->turn);
}

int sched_shard_propose_heard(struct shard *s, const struct cmd_token *token, struct pr_slice items, struct waiter *w)
{
    struct pr_buf whole = {0};
    struct mail_heard h;
    if (!sched_shard_may_use(s, WIRE_LEVEL_EVENTS))
        return PR_EVERSION;
    while (items.len > 0 && pr_mail_heard_next(&items, &h) == 0) {
        if (h.look_up)
            look_up(s, &h);
        if (h.time_ms == 0)
            h.time_ms = sched_shard_now(s).wall.ms;
        sched_shard_suppress_prepare(s, &h);
        pr_mail_heard_encode(&h, &whole);
    }
    const struct cmd c = {.type = CMD_HEARD, .heard = {*token, pr_buf_slice(&whole)}};
    w->key = whole.ptr;
    w->seq = (uint32_t)whole.len;
    int rc = items.len > 0 ? PR_EPARSE : sched_shard_propose(s, &c, w);
    if (rc != 0)
        pr_buf_fini(&whole);
    return rc;
}

/* While new settings spread, an ingress may take reports before the log is on. They would leave no event, so their senders must come again. */
void sched_shard_take_heard(struct shard *s, const struct peer *from, const struct wire_enqueue_item *it)
{
    struct waiter w = {.kind = WAIT_HEARD, .peer = *from, .token = it->token, .size_bytes = it->size_bytes};
    struct cmd_token token;
    bool logs = pr_fsm_events(s->fsm)->on != s->events_switching;
    memcpy(token.bytes, it->token.bytes, sizeof token.bytes);
    int rc = logs ? sched_shard_propose_heard(s, &token, it->heard, &w) : PR_EAGAIN;
    if (rc != 0)
        sched_shard_enqueue_done(s, &w, rc == PR_EAGAIN || rc == PR_EVERSION ? WIRE_ACK_BUSY : WIRE_ACK_INVALID, 0);
}

/* ---- commands of other threads ---- */

void sched_shard_write(struct shard *s, struct admin_request *r)
{
    const struct cmd *c = r->command;
    struct waiter w = {.kind = WAIT_WRITE, .admin = sched_admin_request_ref(r)};
    int rc = c->type == CMD_HEARD                         ? sched_shard_propose_heard(s, &c->heard.token, c->heard.items, &w)
             : !sched_shard_may_use(s, WIRE_LEVEL_EVENTS) ? PR_EVERSION
                                                          : sched_shard_propose(s, c, &w);
    if (rc == 0)
        return;
    sched_admin_request_unref(r);
    sched_shard_admin_finish(r, rc);
}

void sched_shard_written(struct shard *s, struct waiter *w, int status)
{
    if (status == 0 && w->key != NULL)
        sched_shard_suppress_heard(s, pr_slice(w->key, w->seq));
    if (w->admin != NULL)
        sched_shard_admin_finish(w->admin, status);
    if (status == 0 && w->kind == WAIT_HEARD)
        sched_shard_enqueue_done(s, w, WIRE_ACK_OK, 0);
}
