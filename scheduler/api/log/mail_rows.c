#include "scheduler/api/log/mail_rows.h"

#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/mail/suppression.h"
#include "scheduler/api/names/terms.h"
#include "scheduler/events/event_traits.h"
#include "scheduler/storage/event_index/walk.h"
#include "scheduler/storage/queue/queue_read.h"

enum { READ_MAX = 200000 /* events for one row */ };

/* An outcome after HELD gives way only to a later one of this list. */
enum outcome {
    QUEUED,
    HELD,
    UNKNOWN,
    REFUSED,
    SUPPRESSED,
    DELETED,
    EXPIRED,
    FILTERED,
    DELIVERED,
    BOUNCED,
    COMPLAINED,
    NR
};
static const char *const names[NR] = {"queued",  "held",     "unknown",   "refused", "suppressed", "deleted",
                                      "expired", "filtered", "delivered", "bounced", "complained"};

struct fate {
    const struct event *first;
    enum outcome outcome;
    uint64_t at_ms;
    struct pr_buf detail;
    bool requeued; /* so a later row stands for it */
};

bool sched_mail_search_read(struct node *n, const struct pr_http_request *req, struct mail_search *ret,
                            struct pr_http_response *out)
{
    struct sched_api_caller c;
    sched_api_caller(n, req, &c);
    bool rights_known = c.by_cluster || pr_http_header(req, "X-Postrider-By") == NULL;
    *ret = (struct mail_search){pr_slice_str(pr_http_query(req, "outcome")), c.content && rights_known};
    sched_api_caller_fini(&c);
    const struct pr_slice recipient = sched_term_address(pr_slice_str(pr_http_query(req, "recipient")));
    bool by_domain =
        recipient.len > 0 ? sched_term_is_domain(recipient) : pr_slice_str(pr_http_query(req, "domain")).len > 0;
    if (!by_domain && !pr_mail_suppression_address_valid(recipient))
        pr_http_error(out, 400, "bad_query", "name a recipient like ann@example.com, or a domain like example.com");
    else
        return true;
    return false;
}

/* NR: the event does not change it. */
static enum outcome outcome_of(const struct event *e)
{
    static const enum outcome usual[] = {[MAIL_EVENT_BOUNCED] = BOUNCED,
                                         [MAIL_EVENT_EXPIRED] = EXPIRED,
                                         [MAIL_EVENT_HELD] = HELD,
                                         [MAIL_EVENT_BOUNCED_LATER] = BOUNCED};
    if (e->kind == MAIL_EVENT_DELIVERED)
        return sched_event_content_filter(e).len > 0 ? FILTERED : DELIVERED;
    if (e->kind == MAIL_EVENT_DELETED)
        return pr_mail_cause_of_text(e->reason) != MAIL_CAUSE_NR ? SUPPRESSED : DELETED;
    if (e->kind == MAIL_EVENT_REFUSED)
        return pr_slice_eq_str(e->reason, "suppressed") ? SUPPRESSED : REFUSED;
    if (e->kind > MAIL_EVENT_BOUNCED_LATER)
        return pr_event_is_complaint(e) ? COMPLAINED : NR;
    return usual[e->kind];
}

static bool on_event(void *data, const struct event *e)
{
    struct fate *f = data;
    enum outcome outcome = outcome_of(e);
    if (e->group != f->first->group || e->index != f->first->index) {
        f->requeued =
            f->outcome == DELETED && e->kind == MAIL_EVENT_ACCEPTED && pr_slice_eq(e->recipient, f->first->recipient);
    } else if (outcome != NR && (outcome >= f->outcome || (f->outcome == HELD && e->kind == MAIL_EVENT_RELEASED))) {
        f->outcome = outcome;
        f->at_ms = e->time_ms;
        pr_buf_clear(&f->detail);
        pr_buf_add(&f->detail, e->diagnostic.len > 0 ? e->diagnostic : e->reason);
        if (f->detail.len == 0 && e->code != 0)
            pr_buf_printf(&f->detail, "%u %.*s", e->code, PR_SLICE_ARG(e->enhanced));
        if (e->remote.len > 0)
            pr_buf_printf(&f->detail, " (%.*s)", PR_SLICE_ARG(e->remote));
    }
    return !f->requeued;
}

/* A restore or a repair ends recipients without an event. */
static bool has_left_queue(struct shard *s, const struct event *e)
{
    struct pr_arena arena = {0};
    struct pr_qread_group g;
    const int rc = pr_qread_group(sched_shard_stage(s), e->msg_id, (uint16_t)e->group, &arena, &g);
    const bool ended =
        rc == 0 && g.rcpts != NULL && e->index < g.n_rcpts && g.rcpts[e->index].status != MAIL_RCPT_PENDING;
    pr_arena_fini(&arena);
    return ended || rc == PR_ENOTFOUND;
}

static void follow(struct shard *s, struct fate *f)
{
    const bool left = has_left_queue(s, f->first); /* first, so that the log has the event if there is one */
    struct event_query q = {.from = f->first->number + 1, .msg_id = f->first->msg_id};
    struct index_walk walk = {.index = sched_shard_event_index(s),
                              .query.keys = {{pr_index_key_of_number(INDEX_QUEUE_ID, q.msg_id)}, 1}};
    if ((pr_index_walk_read(&walk, sched_shard_stage(s), &q, READ_MAX, on_event, f) != 0 || q.more) &&
        f->outcome <= HELD)
        f->outcome = UNKNOWN;
    if (left && f->outcome <= HELD) {
        f->outcome = UNKNOWN;
        pr_buf_clear(&f->detail);
        pr_buf_str(&f->detail, "finished, but the event log lacks how, as after a restore");
    }
}

bool sched_mail_row(const struct mail_search *q, struct shard *s, uint32_t shard, const struct event *e,
                    struct pr_buf *out)
{
    const struct mail_envelope *v = e->envelope;
    struct fate f = {.first = e};
    char id[WIRE_QUEUE_ID_LEN + 1];
    (void)on_event(&f, e);
    if (e->msg_id != 0)
        follow(s, &f);
    pr_wire_queue_id_format(shard, e->msg_id, id);
    bool wanted = !f.requeued && (q->outcome.len == 0 || pr_slice_eq_str(q->outcome, names[f.outcome]));
    if (wanted)
        pr_json(out,
                J_OBJECT(NULL, J_UINT("at_ms", e->time_ms), J_OR_NULL(e->msg_id != 0, J_STR("id", id)),
                         J_SLICE("tenant", v->tenant), J_SLICE("sender", v->sender), J_SLICE("recipient", e->recipient),
                         J_OR_NULL(q->subjects && v->subject.len > 0, J_SLICE("subject", v->subject)),
                         J_STR("class", pr_mail_class_names[v->class_]), J_STR("outcome", names[f.outcome]),
                         J_UINT("outcome_ms", f.at_ms), J_SLICE_IF("reason", e->reason),
                         J_SLICE("detail", pr_buf_slice(&f.detail))));
    pr_buf_fini(&f.detail);
    return wanted;
}
