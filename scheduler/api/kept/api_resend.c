/* POST messages/ID/resend. */
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/json/tree.h"
#include "common/mail/address.h"
#include "common/sys/clock.h"
#include "scheduler/api/kept/api_kept.h"
#include "scheduler/api/kept/letter.h"
#include "scheduler/state/readdress.h"

static bool may_read(struct node *n, const struct pr_http_request *req)
{
    struct sched_api_caller caller;
    sched_api_caller(n, req, &caller);
    const bool may = caller.content;
    sched_api_caller_fini(&caller);
    return may;
}

/* Empty: its own recipients. False after an error reply. */
static bool read_address(struct node *n, const struct pr_http_request *req, const json_t *body, struct pr_slice *ret,
                         struct pr_http_response *out)
{
    struct mail_address a;
    struct pr_slice rest;
    *ret = pr_slice_str(pr_tree_text(body, "to"));
    if (json_object_get(body, "to") == NULL)
        return true;
    if (pr_mail_address_parse(*ret, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) != 0 || rest.len > 0 ||
        a.kind == MAIL_ADDRESS_LOCAL || ret->len == 0)
        pr_http_error(out, 400, "bad_recipients", "to must be one address");
    else if (!may_read(n, req))
        pr_http_error(out, 403, "content",
                      "whoever gets it can read it, so another address needs a token with content: true");
    else
        return true;
    return false;
}

/* Leaves out the suppressed ones. False after an error reply. */
static bool choose_recipients(struct node *n, struct api_letter *l, struct pr_slice to, struct admin_request *r,
                              struct pr_http_response *out)
{
    struct mail_group all = {.rcpts = &(struct mail_rcpt){.address = pr_arena_dup(&r->edit_arena, to)}, .n_rcpts = 1};
    const char *cause = NULL;
    int rc =
        to.len > 0 ? 0 : pr_kept_recipients(sched_shard_stage(n->replicas.of[l->shard]), &l->msg, &r->edit_arena, &all);
    if (rc != 0) {
        sched_api_error_reply(out, rc);
        return false;
    }
    r->resend.rcpts = pr_arena_alloc(&r->edit_arena, all.n_rcpts * sizeof *all.rcpts);
    for (const struct mail_rcpt *x = all.rcpts; x < all.rcpts + all.n_rcpts; x++) {
        const char *stops = sched_api_why_suppressed(n, &l->envelope, x);
        if (stops != NULL && strcmp(stops, "unknown") != 0) {
            cause = stops;
            continue;
        }
        r->resend.rcpts[r->resend.n_rcpts++] =
            (struct mail_rcpt){.address = x->address, .orcpt = x->orcpt, .owner = x->owner, .notify = x->notify};
        sched_readdress_add_hosted(r->readdress, x->address);
        sched_readdress_add_transport(r->readdress, x->address);
    }
    if (r->resend.n_rcpts == 0)
        pr_http_error(out, 409, "suppressed", "the recipient is suppressed (%s): see `postrider suppress show`",
                      cause != NULL ? cause : "erased");
    return r->resend.n_rcpts > 0;
}

/* The request may outlive the letter. */
static int renew(const struct pr_config *c, const struct api_letter *l, struct pr_slice to, struct admin_request *r)
{
    struct pr_arena *arena = &r->edit_arena;
    struct mail_envelope *e = r->resend.envelope = pr_arena_alloc(arena, sizeof *e);
    struct pr_buf text = {0};
    char random[sizeof(struct wire_token)], id[WIRE_QUEUE_ID_LEN + 1];
    PR_TRY(pr_wire_envelope_decode(pr_arena_dup(arena, l->msg.envelope), arena, e));
    pr_random_bytes(random, sizeof random);
    pr_hex_encode(pr_slice(random, sizeof random), &text);
    const struct pr_slice domain = pr_domain_of(e->message_id);
    pr_buf_printf(&text, "@%.*s", PR_SLICE_ARG(domain.len > 0 ? domain : pr_slice_str(c->hostname)));
    e->message_id = pr_arena_take(arena, &text);
    e->arrival = pr_clock_now().wall;
    sched_letter_renew(pr_buf_slice(&l->content), e->message_id, e->arrival, to, &text);
    r->resend.content = pr_arena_take(arena, &text);
    r->resend.msg_id = l->id;
    pr_wire_queue_id_format(l->shard, l->id, id);
    e->resend_of = pr_arena_dup(arena, pr_slice_str(id));
    e->size_bytes = r->resend.content.len;
    e->timing = (struct mail_timing){.priority = e->timing.priority};
    e->imported = (struct mail_imported){0};
    e->hold.len = e->lifetime_s = 0;
    e->requeued = false;
    return 0;
}

static void answer(const struct api_letter *l, const struct admin_request *r, int rc, struct pr_http_response *out)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    if (rc == PR_ECONFLICT) {
        pr_http_error(out, 409, "refused", "it cannot be sent again: %s", r->resend.refusal);
    } else if (rc == PR_EAGAIN) {
        pr_http_error(out, 503, "busy", "the queue takes no mail now: see `postrider status`");
    } else if (rc != 0) {
        sched_api_error_reply(out, rc);
    } else {
        pr_wire_queue_id_format(l->shard, r->resend.new_id, id);
        pr_json(&out->body, J_OPEN_OBJECT(NULL), J_STR("id", id), J_SLICE("message_id", r->resend.envelope->message_id),
                J_OPEN_ARRAY("recipients"));
        for (size_t i = 0; i < r->resend.n_rcpts; i++)
            pr_json(&out->body, J_SLICE(NULL, r->resend.rcpts[i].address));
        pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    }
}

static void resend(struct node *n, struct api_letter *l, struct pr_slice to, struct pr_http_response *out)
{
    struct pr_config *c = sched_node_config(n);
    struct admin_request *r = sched_admin_request_new(ADMIN_RESEND);
    r->readdress = sched_readdress_new(c);
    sched_readdress_add_sender_transport(r->readdress, l->envelope.sender);
    if (l->kept.until_ms == 0) {
        pr_http_error(out, 409, "queued",
                      "the message is still queued: see `postrider msg why`, `retry` and `redirect`");
    } else if (choose_recipients(n, l, to, r, out)) {
        int rc = renew(c, l, to, r);
        answer(l, r, rc != 0 ? rc : sched_admin_request_run(n->replicas.of[l->shard], r, API_TIMEOUT_MS), out);
    }
    sched_admin_request_unref(r);
    pr_config_unref(c);
}

void sched_api_resend(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    json_t *body = sched_api_read_json(req, "to reason", out);
    struct api_letter l = {0};
    struct pr_slice to;
    if (body != NULL && read_address(data, req, body, &to, out) && sched_api_letter_open(data, req, &l, out)) {
        resend(data, &l, to, out);
        sched_api_audit(data, req, "resend",
                        pr_arena_format(&l.arena, "%.*s%s%.*s", PR_SLICE_ARG(pr_http_tail(req)),
                                        to.len > 0 ? " to " : "", PR_SLICE_ARG(to)),
                        pr_slice_str(pr_tree_text(body, "reason")), out->status);
    }
    sched_api_letter_fini(&l);
    json_decref(body);
}
