#include <inttypes.h>

#include "common/base/json.h"
#include "common/base/map.h"
#include "common/conf/feedback.h"
#include "common/delivery/feedback/relay_mark.h"
#include "common/delivery/formats/reported.h"
#include "common/delivery/formats/signature.h"
#include "common/json/tree.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/readers/visit.h"

enum { REMEMBERED_MS = 3 * 24 * 3600 * 1000, PROBLEM_MS = 3600 * 1000, EVENTS_AT_ONCE = 256 };

struct report {
    const struct visit *v;
    const struct pr_conf_feedback_relay *relay;
    struct verp_rules rules;
    struct pr_arena arena;
    struct pr_map names; /* of the events so far */
    struct visit_event events[EVENTS_AT_ONCE];
    size_t n, learned, repeated, foreign;
};

const struct pr_conf_feedback_relay *ing_relay_of(const struct pr_config *c, const struct pr_http_request *req)
{
    struct pr_slice query, path = pr_slice_cut(pr_http_target(req), '?', &query);
    const struct pr_conf_feedback_relay *found = NULL;
    struct verp_rules rules;
    struct pr_buf expected = {0};
    path = pr_slice_from(path, pr_slice_rfind(path, '/') + 1);
    if (!pr_slice_starts(path, PR_SLICE_LIT("relay.")))
        return NULL;
    pr_config_verp_rules(c, &rules);
    for (size_t i = 0; i < c->feedback.n_relays * rules.keys.n; i++) {
        const struct pr_conf_feedback_relay *r = &c->feedback.relays[i / rules.keys.n];
        pr_buf_clear(&expected);
        if (pr_relay_path(rules.keys.secrets[i % rules.keys.n], pr_slice_str(r->source), &expected) &&
            pr_slice_eq(path, pr_buf_slice(&expected)))
            found = r;
    }
    pr_buf_fini(&expected);
    return found;
}

/* Old events are not refused: they come late, and a repeat changes nothing. */
static bool is_signed(const struct report *r, const json_t *body)
{
    const struct pr_http_request *req = r->v->req;
    const json_t *proof = json_object_get(body, "signature");
    struct pr_slice key = pr_slice_str(r->relay->key);
    struct pr_buf text = {0};
    bool good;
    if (r->relay->service == RELAY_MAILGUN) {
        pr_buf_printf(&text, "%s%s", pr_tree_text(proof, "timestamp"), pr_tree_text(proof, "token"));
        good = pr_mailgun_verify(key, pr_buf_slice(&text), pr_slice_str(pr_tree_text(proof, "signature")));
    } else {
        pr_buf_add(&text, pr_slice_str(pr_http_header(req, "X-Twilio-Email-Event-Webhook-Timestamp")));
        pr_buf_add(&text, pr_http_body(req));
        good = pr_sendgrid_verify(key, pr_buf_slice(&text),
                                  pr_slice_str(pr_http_header(req, "X-Twilio-Email-Event-Webhook-Signature")));
    }
    pr_buf_fini(&text);
    return good;
}

/* The shard's log adds the rest, if it still has the message. */
static void name_message(struct visit_event *e, const struct unsubscribe_wish *w, uint32_t index,
                         struct pr_arena *arena)
{
    struct mail_heard *h = &e->heard;
    h->tenant = pr_arena_dup(arena, w->tenant);
    h->class_ = w->class_;
    h->link_msg_id = w->msg_id;
    if (h->kind == MAIL_EVENT_SUPPRESSED)
        return;
    e->shard = w->shard;
    h->msg_id = w->msg_id;
    h->group = w->group;
    h->index = index;
    h->campaign = pr_arena_dup(arena, w->campaign);
    h->look_up = h->kind != MAIL_EVENT_UNSUBSCRIBED;
    if (h->look_up)
        h->list = pr_arena_dup(arena, w->list);
}

static void take(struct report *r, const json_t *event)
{
    bool by_mailgun = r->relay->service == RELAY_MAILGUN;
    const char *mark = pr_tree_text(by_mailgun ? json_object_get(event, "user-variables") : event, RELAY_MARK);
    struct visit_event e = {0};
    struct unsubscribe_wish w;
    struct pr_buf room = {0};
    uint32_t index;
    if (!(by_mailgun ? pr_reported_by_mailgun : pr_reported_by_sendgrid)(event, &r->arena, &e.heard))
        return;
    if (pr_relay_mark_read(&r->rules.keys, pr_slice_str(mark), e.heard.recipient, &room, &w, &index)) {
        const uint64_t same[] = {w.shard, w.msg_id, w.group, index, e.heard.kind, e.heard.time_ms};
        name_message(&e, &w, index, &r->arena);
        e.name = pr_hash(pr_slice(same, sizeof same), pr_hash(e.heard.list, 0)) | 1;
        e.heard.time_ms = PR_MIN(e.heard.time_ms, pr_clock_now().wall.ms);
        if (pr_map_put(&r->names, e.name, r) == NULL)
            r->events[r->n++] = e;
        else
            r->repeated++;
    } else {
        r->foreign++;
    }
    pr_buf_fini(&room);
}

static bool commit(struct report *r)
{
    struct errand_note *notes = pr_arena_zalloc(&r->arena, r->n * sizeof *notes);
    size_t n = 0;
    for (size_t i = 0; i < r->n; i++)
        notes[i].key = pr_arena_format(&r->arena, "relay/%016" PRIx64, r->events[i].name);
    ing_errand_ask_notes(r->v->worker, notes, r->n, &r->arena);
    for (size_t i = 0; i < r->n; i++) {
        if (notes[i].value.len > 0)
            continue;
        notes[n] = notes[i];
        r->events[n++] = r->events[i];
    }
    r->repeated += r->n - n;
    r->n = 0;
    if (!ing_visit_commit(r->v, r->events, n))
        return false;
    for (size_t i = 0; i < n; i++)
        ing_errand_learn_note(r->v->worker, notes[i].key, PR_SLICE_LIT("heard"), REMEMBERED_MS);
    r->learned += n;
    return true;
}

static bool take_all(struct report *r, const json_t *body)
{
    if (r->relay->service == RELAY_MAILGUN)
        take(r, json_object_get(body, "event-data"));
    for (size_t i = 0; i < json_array_size(body); i++) {
        take(r, json_array_get(body, i));
        if (r->n == EVENTS_AT_ONCE && !commit(r))
            return false;
    }
    return commit(r);
}

void ing_relay_webhook(const struct visit *v, const struct pr_conf_feedback_relay *relay, struct pr_http_response *out)
{
    struct report *r = pr_new(struct report);
    json_t *body = pr_tree_parse(pr_http_body(v->req));
    r->v = v;
    r->relay = relay;
    pr_map_init(&r->names, 0);
    pr_config_verp_rules(v->config, &r->rules);
    if (!pr_slice_eq_str(pr_http_method(v->req), "POST")) {
        pr_http_error(out, 405, "method_not_allowed", "this is the webhook of a relay: enter its URL at the service");
    } else if (!is_signed(r, body)) {
        pr_http_error(out, 403, "bad_signature", "the signature is missing, or does not fit feedback.relays[].key");
        pr_problem(v->shared->log, PR_PROBLEM_RELAY_EVENTS_REFUSED, pr_slice_str(relay->source), PROBLEM_MS,
                   "Events of this relay are refused, because their signature is missing or does not fit its key in "
                   "feedback.relays. Its bounces, complaints and unsubscribes suppress nobody.");
    } else if (body == NULL) {
        pr_http_error(out, 400, "bad_json", "the body is not JSON");
    } else if (!take_all(r, body)) {
        pr_http_error(out, 503, "unavailable", "the queue does not answer: try again");
        out->retry_after_s = VISIT_RETRY_S;
    } else {
        pr_problem_end(v->shared->log, PR_PROBLEM_RELAY_EVENTS_REFUSED, pr_slice_str(relay->source));
        pr_json(&out->body,
                J_OBJECT(NULL, J_UINT("learned", r->learned), J_UINT("repeated", r->repeated),
                         J_UINT("foreign", r->foreign)),
                J_END_LINE);
    }
    json_decref(body);
    pr_map_fini(&r->names);
    pr_arena_fini(&r->arena);
    pr_free(r);
}
