/* GET /api/v1/messages, /api/v1/messages/ID. */
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/conf/suppression.h"
#include "common/mail/options.h"
#include "common/mail/sender_data.h"
#include "common/mail/routing_key.h"
#include "common/sys/clock.h"
#include "scheduler/api/customers/life.h"
#include "scheduler/state/stop_book.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/api/api.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/queue/filter.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/storage/queue/kept/kept_rows.h"
#include "scheduler/storage/queue/suppress_read.h"
#include "scheduler/shard/reports/shard_list.h"

enum { LIMIT_DEFAULT = 50, SCAN_MAX = 100000 };

static const char *const status_names[MAIL_RCPT_STATUS_NR] = {"pending", "delivered", "failed", "expired"};
static const char *const notify_names[] = {"never", "success", "failure", "delay"};

/* The cause for which the next attempt would drop the recipient; NULL: it would not. */
static const char *find_cause(struct node *n, const struct pr_config *c, const struct mail_envelope *e,
                              const struct mail_rcpt *r)
{
    const struct mail_suppress_rules rules = pr_conf_suppression_rules(c);
    bool applies = pr_conf_suppression_on(c) && pr_mail_is_suppressible(e);
    if (!applies || r->status != MAIL_RCPT_PENDING)
        return NULL;
    const struct list_facts list = sched_list_facts(&n->replicas);
    if (!sched_list_usable(&list) || !sched_replicas_has(&n->replicas, 0))
        return "unknown";
    struct shard *zero = n->replicas.of[0];
    const struct suppress_source in = {sched_shard_stage(zero), NULL, true, sched_shard_stored_now_ms(zero)};
    struct mail_suppress_query q = pr_mail_suppress_query_of(e);
    enum mail_cause cause;
    q.address = r->address;
    q.own = pr_conf_own_tenants(c);
    int rc = pr_suppress_find(&in, &q, &rules, &cause);
    return rc == 0 ? pr_mail_cause_names[cause] : rc == PR_ENOTFOUND ? NULL : "unknown";
}

const char *sched_api_why_suppressed(struct node *n, const struct mail_envelope *e, const struct mail_rcpt *r)
{
    struct pr_config *c = sched_node_config(n);
    const char *cause = find_cause(n, c, e, r);
    pr_config_unref(c);
    return cause;
}

/* The store counts a recipient that was not sent to as failed. */
static const char *status_of(const struct mail_rcpt *r)
{
    if (r->status == MAIL_RCPT_FAILED && r->code == 0 && pr_mail_cause_of_text(r->diagnostic) != MAIL_CAUSE_NR)
        return "suppressed";
    bool deleted = r->status == MAIL_RCPT_FAILED && pr_slice_eq_str(r->diagnostic, CMD_DELETED_TEXT);
    return deleted ? "deleted" : status_names[r->status];
}

/* The caller closes the object. */
static void write_recipient(struct pr_buf *b, const struct mail_rcpt *r, struct pr_slice transport,
                            const char *suppressed)
{
    pr_json(b, J_OPEN_OBJECT(NULL), J_SLICE("address", r->address), J_STR("status", status_of(r)), J_SLICE_IF("orcpt", r->orcpt),
            J_SLICE_IF("transport", transport), J_SLICE_IF("suppressed", pr_slice_str(suppressed)));
    if (r->notify != 0) {
        pr_json(b, J_OPEN_ARRAY("notify"));
        for (size_t i = 0; i < PR_ARRAY_LEN(notify_names); i++)
            if ((r->notify & 1u << i) != 0)
                pr_json(b, J_STR(NULL, notify_names[i]));
        pr_json(b, J_CLOSE_ARRAY);
    }
    pr_json(b, J_UINT("code", r->code), J_SLICE("enhanced", r->enhanced), J_SLICE("diagnostic", r->diagnostic), J_SLICE("remote", r->remote));
}

/* For mail in quarantine, and mail that began on hold. */
static void write_reason(struct pr_buf *b, const struct node *n, const struct api_row *row)
{
    struct pr_buf reason = {0};
    if (row->state != API_HELD)
        return;
    pr_json(b, J_SLICE_IF("hold", row->envelope.hold));
    if (sched_quarantine_reason(sched_shard_stage(n->replicas.of[row->shard]), row->msg.msg_id, &reason) == 0)
        pr_json(b, J_SLICE("quarantine", pr_buf_slice(&reason)));
    pr_buf_fini(&reason);
}

/* The pool that the message was given, without its source; pools of routes follow behind a comma. */
static struct pr_slice pool_of(const struct api_row *row)
{
    struct pr_slice rest, pool = pr_slice_cut(pr_slice_cut(row->msg.pool, ',', &rest), '/', &rest);
    return pool.len > 0 ? pool : PR_SLICE_LIT("default");
}

static void write_timing(struct pr_buf *b, const struct mail_timing *t)
{
    if (t->release.ms != 0)
        pr_json(b, J_UINT("release_ms", t->release.ms));
    if (t->by_mode != MAIL_BY_NONE)
        pr_json(b, J_UINT("deliver_by_ms", t->by.ms), J_STR("if_late", t->by_mode == MAIL_BY_RETURN ? "return" : "notify"));
    if (t->priority != 0)
        pr_json(b, J_INT("priority", t->priority));
}

/* Why another MTA could not take the message over as it is stored; NULL: it could. */
static const char *why_not_exportable(const struct api_row *row)
{
    const struct mail_envelope *e = &row->envelope;
    if (row->leased || row->msg.groups_unreported > 0 || e->kind != MAIL_KIND_MESSAGE)
        return "a delivery or a bounce is in progress";
    if (row->msg.n_held > 0 && row->state != API_HELD)
        return "only some of its recipients are on hold";
    if (row->n_groups > 0 && pr_conf_is_filter(row->groups[0].domain))
        return "it has yet to pass a content filter";
    for (size_t g = 0; g < row->n_groups; g++)
        if (row->groups[g].rcpts[0].owner.len > 0)
            return "the owner of an alias replaces its sender";
    if (e->requiretls || e->body == MAIL_BODY_BINARYMIME)
        return "it needs REQUIRETLS or BINARYMIME";
    if (e->timing.by_mode == MAIL_BY_RETURN || (e->timing.release.ms != 0 && row->attempts == 0))
        return "it has a release time or a deadline";
    return pr_mail_has_own_links(e) ? "its links are made on delivery" : NULL;
}

static bool waits_at_suspended(const struct node *n, const struct api_row *row)
{
    struct pr_config *c = sched_node_config((struct node *)(uintptr_t)n);
    struct pr_buf scratch = {0};
    bool stopped = false;
    for (size_t g = 0; g < row->n_groups && !stopped; g++)
        for (size_t i = 0; i < row->groups[g].n_rcpts && !stopped; i++)
            stopped = row->groups[g].rcpts[i].status == MAIL_RCPT_PENDING &&
                      sched_stop_book_has(n->stops, c, sched_api_destination_of(c, row->groups[g].domain, &scratch), PR_SLICE_LIT(""));
    pr_buf_fini(&scratch);
    pr_config_unref(c);
    return stopped;
}

/* The caller closes the object. f: the filter that has found it; NULL: it was asked for. */
static void write_row(struct pr_buf *b, struct node *n, const struct api_row *row, const struct api_filter *f)
{
    const struct mail_envelope *e = &row->envelope;
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(row->shard, row->msg.msg_id, id);
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("id", id), J_SLICE("sender", e->sender), J_UINT("size", row->msg.size_bytes),
            J_UINT("arrival_ms", row->arrival_ms), J_UINT("expiry_ms", row->msg.expiry_ms), J_STR("state", sched_api_state_names[row->state]));
    write_reason(b, n, row);
    pr_json(b, J_IF(waits_at_suspended(n, row), J_BOOL("destination_suspended", true)));
    sched_tenant_write_message_state(n->replicas.of[row->shard], e, b);
    pr_json(b, J_IF(row->due_ms != UINT64_MAX, J_UINT("due_ms", row->due_ms)), J_UINT("attempts", row->attempts),
            J_STR("class", pr_mail_class_names[row->msg.class_]), J_SLICE("tenant", pr_mail_tenant_of(row->msg.tenant)),
            J_SLICE("campaign", e->campaign), J_SLICE("pool", pool_of(row)), J_SLICE("client_address", e->client_address),
            J_SLICE("client_name", e->client_name), J_SLICE("helo", e->helo), J_SLICE("protocol", e->protocol), J_SLICE_IF("envid", e->envid));
    pr_json(b, J_IF(e->ret != MAIL_RET_DEFAULT, J_STR("ret", e->ret == MAIL_RET_FULL ? "full" : "hdrs")), J_BOOL("smtputf8", e->smtputf8),
            J_BOOL("submitted", e->submitted), J_BOOL("delay_warned", row->msg.delay_warned || e->imported.warned),
            J_SLICE_IF("not_exportable", pr_slice_str(why_not_exportable(row))));
    write_timing(b, &e->timing);
    pr_mail_sender_data_json(&e->data, b);
    pr_json(b, J_OPEN_ARRAY("recipients"));
    for (size_t g = 0; g < row->n_groups; g++)
        for (size_t i = 0; i < row->groups[g].n_rcpts; i++) {
            const struct api_recipient *r = &row->recipients[g][i];
            write_recipient(b, &row->groups[g].rcpts[i], pr_mail_key_transport(row->groups[g].domain),
                            f == NULL ? sched_api_why_suppressed(n, e, &row->groups[g].rcpts[i]) : NULL);
            if (f != NULL && sched_api_names_recipients(f))
                pr_json(b, J_BOOL("selected", sched_api_selects(f, row, g, i)));
            pr_json(b, J_IF(r->held, J_BOOL("held", true)), J_IF(r->deleted, J_BOOL("ending", true)), J_CLOSE_OBJECT);
        }
    pr_json(b, J_CLOSE_ARRAY);
}

struct listing {
    struct node *node;
    const struct api_filter *filter;
    struct pr_buf *out;
    size_t n, limit;
};

static bool on_row(void *data, const struct api_row *row)
{
    struct listing *l = data;
    write_row(l->out, l->node, row, l->filter);
    pr_json(l->out, J_CLOSE_OBJECT);
    return ++l->n < l->limit;
}

static int read_query(const struct pr_http_request *req, struct api_filter *f, struct api_cursor *at)
{
    const char *state = pr_http_query(req, "state"), *cursor = pr_http_query(req, "cursor");
    *f = (struct api_filter){
        .domain = pr_slice_str(pr_http_query(req, "domain")),
        .destination = pr_slice_str(pr_http_query(req, "destination")),
        .sender = pr_slice_str(pr_http_query(req, "sender")),
        .recipient = pr_slice_str(pr_http_query(req, "recipient")),
        .tenant = sched_tenant_asked(req),
        .campaign = pr_slice_str(pr_http_query(req, "campaign")),
        .by_state = state != NULL,
        .at_ms = pr_clock_now().wall.ms,
    };
    if (state != NULL)
        PR_TRY(sched_api_state_parse(state, &f->state));
    f->older_than_ms = sched_api_number(req, "older_than_s", 0) * UINT64_C(1000);
    return cursor == NULL || cursor[0] == '\0' ? 0 : sched_api_cursor_parse(cursor, at);
}

static uint64_t total_messages(struct node *n)
{
    uint64_t total = 0;
    REPLICAS_EACH(i, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[i], &v);
        total += sched_api_holds(n, i) ? v.counters.messages : 0;
    }
    return total;
}

void sched_api_messages(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct api_filter f;
    struct api_cursor at = {0};
    struct listing l = {.node = n, .filter = &f, .out = &out->body};
    uint32_t limit = sched_api_number(req, "limit", LIMIT_DEFAULT);
    if (read_query(req, &f, &at) != 0 || (at.shard > 0 && at.shard >= n->replicas.end)) {
        pr_http_error(out, 400, "bad_query", "cursor is the \"next\" of an earlier answer");
        return;
    }
    struct filter_data *terms = sched_filter_open(n, &f);
    f.since_ms = sched_tenant_since_ms(n, req);
    l.limit = limit;
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("messages"));
    int rc = sched_api_scan(n, &at, &f, SCAN_MAX, on_row, &l);
    sched_filter_unref(terms);
    if (rc != 0) {
        pr_buf_clear(&out->body);
        sched_api_error_reply(out, rc);
        return;
    }
    pr_json(&out->body, J_CLOSE_ARRAY);
    if (at.end)
        pr_json(&out->body, J_NULL("next"));
    else
        pr_json_printf(&out->body, "next", "%u.%llx", at.shard, (unsigned long long)at.msg_id);
    pr_json(&out->body, J_IF(sched_api_tenant(req).len == 0, J_UINT("total", total_messages(n))), J_CLOSE_OBJECT, J_END_LINE);
}

/* Answers 404, and says how the message ended if that is known. */
static void write_ended(struct node *n, uint32_t shard, uint64_t id, struct pr_http_response *out)
{
    struct pr_buf text = {0};
    struct pr_arena arena = {0};
    struct kept_mail kept;
    enum sched_history_end how;
    if (sched_history_end(sched_shard_history(n->replicas.of[shard]), id, &how, &text))
        pr_http_error(out, 404, sched_history_end_names[how], "not in the queue any more: %s%s%s",
                      sched_history_end_names[how], text.len > 0 ? ": " : "", pr_buf_cstr(&text));
    else if (pr_kept_read(sched_shard_stage(n->replicas.of[shard]), id, &arena, &kept) == 0)
        pr_http_error(out, 404, "not_found", "not in the queue any more, but kept: see `postrider msg trace` and `msg cat`");
    else
        sched_api_error_reply(out, PR_ENOTFOUND);
    pr_arena_fini(&arena);
    pr_buf_fini(&text);
}

/* A tenant does not know the nodes, so its request is passed on. */
int sched_api_find_message(struct node *n, const struct pr_http_request *req, struct pr_http_response *out, uint32_t *ret_shard,
                        uint64_t *ret_id)
{
    if (sched_api_parse_id(n, pr_http_tail(req), ret_shard, ret_id, out) != 0)
        return PR_EPARSE;
    struct pr_slice tenant = sched_api_tenant(req);
    bool here = sched_api_holds(n, *ret_shard);
    if (here && sched_tenant_owns(n, tenant, *ret_shard, *ret_id))
        return 0;
    if (!here && tenant.len > 0)
        sched_forward_to_leader(n, *ret_shard, req, out);
    else if (!here)
        sched_api_say_leader(n, *ret_shard, out);
    return here ? PR_ENOTFOUND : PR_ENOTLEADER;
}

/* Where a destination refuses the message's source. Missing if the shard does not answer, since all else is known without it. */
static void write_ways(struct pr_buf *b, struct node *n, const struct api_row *row)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_WAYS);
    r->ids = pr_calloc(1, sizeof *r->ids);
    r->ids[r->n_ids++] = row->msg.msg_id;
    int rc = sched_admin_request_run(n->replicas.of[row->shard], r, API_TIMEOUT_MS);
    pr_json(b, J_OPEN_ARRAY("refused"));
    for (size_t i = 0; rc == 0 && i < r->n_ways; i++) {
        const struct admin_way *w = &r->ways[i];
        pr_json(b, J_OBJECT(NULL, J_BOOL("waits", w->waits), J_UINT("until_ms", w->refusal.until_ms),
                            J_SLICE("domain", pr_mail_key_domain(w->domain)), J_SLICE("destination", w->refusal.destination),
                            J_SLICE("source", w->refusal.name), J_SLICE("rule", w->refusal.rule), J_SLICE("reply", w->refusal.reply),
                            J_SLICE("leaves_from", w->source), J_SLICE("goes_to", w->relay)));
    }
    pr_json(b, J_CLOSE_ARRAY);
    sched_admin_request_unref(r);
}

void sched_api_message(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct pr_arena arena = {0};
    struct qread_msg msg;
    struct api_row row;
    uint32_t shard;
    uint64_t id;
    int rc = sched_api_find_message(n, req, out, &shard, &id);
    if (rc == PR_ENOTFOUND)
        sched_api_error_reply(out, rc);
    if (rc != 0)
        return;
    rc = pr_qread_message(sched_shard_stage(n->replicas.of[shard]), id, &arena, &msg);
    if (rc == 0)
        rc = sched_api_read_row(n->replicas.of[shard], &msg, &arena, &row);
    if (rc == 0) {
        write_row(&out->body, n, &row, NULL);
        if (sched_api_tenant(req).len == 0) /* the replies there may be about others' mail */
            write_ways(&out->body, n, &row);
        pr_json(&out->body, J_CLOSE_OBJECT, J_END_LINE);
    } else if (rc == PR_ENOTFOUND) {
        write_ended(n, shard, id, out);
    } else {
        sched_api_error_reply(out, rc);
    }
    pr_arena_fini(&arena);
}
