/* The calls of Mailgun and SendGrid about events, groups and suppressions. An ingress has none of these, so it asks a
 * scheduler's admin API, with the client's own credential: rights and shares are decided there, and the ingress needs
 * no token of its own. */

#include "common/base/array.h"
#include "common/json/tree.h"
#include "common/net/client/call.h"
#include "common/sys/clock.h"
#include "ingress/dialects/mailgun/events.h"
#include "ingress/dialects/sendgrid/calls.h"
#include "ingress/shell/http/ask_scheduler.h"
#include "ingress/shell/http/bearer.h"
#include "ingress/shell/http/inject_internal.h"

enum { PATIENCE_MS = 20000, CONNECT_MS = 1000, ANSWER_MAX = 16 << 20, RETRY_S = 5 };

struct asking {
    const struct inject *in;
    struct scheduler_call to;
    struct pr_http_response *out;
};

/* False: the refusal is in *out. */
static bool ask(struct asking *a, const char *method, struct pr_slice target, struct pr_slice body,
                struct pr_http_response *out)
{
    a->to.call.method = pr_slice_str(method);
    a->to.call.target = target;
    a->to.call.body = body;
    ing_ask_scheduler(&a->to);
    if (a->to.answer.status / 100 == 2)
        return true;
    json_t *refusal = pr_tree_parse(pr_buf_slice(&a->to.answer.body));
    const char *text = pr_tree_text(json_object_get(refusal, "error"), "message");
    if (text[0] == '\0')
        pr_warn(a->to.shared->log, "dialect_call_failed", PR_U("status", a->to.answer.status),
                PR_S("hint",
                     "for calls about events and suppressions, an ingress must reach admin.scheduler of a scheduler"));
    pr_http_error(out, text[0] == '\0' ? 503 : a->to.answer.status, "refused", "%s",
                  text[0] == '\0' ? "no scheduler answers now" : text);
    out->retry_after_s = out->status == 503 ? RETRY_S : a->to.answer.retry_after_s;
    json_decref(refusal);
    return false;
}

/* ---- the calls ---- */

struct parameters {
    struct ing_field *list;
    size_t n, cap;
};

static void on_parameter(void *data, const char *name, const char *value)
{
    struct parameters *p = data;
    PR_ARRAY_GROW(p->list, p->n, p->cap, 8);
    p->list[p->n++] = (struct ing_field){.name = pr_slice_str(name), .value = pr_slice_str(value)};
}

static void read_page(struct asking *a, struct ing_mailgun_poll *poll, struct pr_http_response *out)
{
    struct pr_buf target = {0};
    while (!poll->done && out->status < 400) {
        pr_buf_clear(&target);
        ing_mailgun_poll_target(poll, &target);
        if (ask(a, "GET", pr_buf_slice(&target), PR_SLICE_LIT(""), out) &&
            !ing_mailgun_poll_take(poll, pr_buf_slice(&a->to.answer.body))) {
            pr_http_error(out, 503, "unavailable", "%s", pr_buf_cstr(&poll->t.error));
            out->retry_after_s = RETRY_S;
        }
    }
    pr_buf_fini(&target);
}

/* rest: what follows /v3/DOMAIN/events/. */
static void list_events(struct asking *a, const struct pr_http_request *req, struct pr_slice rest,
                        struct pr_http_response *out)
{
    struct parameters given = {0};
    struct ing_mailgun_poll poll;
    struct pr_buf url = {0};
    bool secure = a->in->tls || pr_slice_ieq_str(pr_slice_str(pr_http_header(req, "X-Forwarded-Proto")), "https");
    pr_http_params(req, on_parameter, &given);
    if (ing_mailgun_poll_init(&poll, given.list, given.n, rest))
        read_page(a, &poll, out);
    else
        pr_http_error(out, 400, "invalid", "%s", pr_buf_cstr(&poll.t.error));
    pr_buf_printf(&url, "%s://%.*s/v3/%.*s/events", secure ? "https" : "http",
                  PR_SLICE_ARG(pr_slice_str(pr_http_header(req, "Host"))), PR_SLICE_ARG(pr_http_tail(req)));
    if (out->status < 400)
        ing_mailgun_poll_answer(&poll, pr_buf_slice(&url), &out->body);
    ing_mailgun_poll_fini(&poll);
    pr_buf_fini(&url);
    pr_free(given.list);
}

static void remove_address(struct asking *a, struct pr_slice list, struct pr_slice address,
                           struct pr_http_response *out)
{
    struct pr_buf body = {0};
    ing_mailgun_removal(list, address, &body);
    if (ask(a, "POST", PR_SLICE_LIT("/api/v1/suppressions"), pr_buf_slice(&body), out))
        out->status = ing_mailgun_removal_answer(pr_buf_slice(&a->to.answer.body), address, &out->body);
    pr_buf_fini(&body);
}

static json_t *ask_for_sendgrid(void *data, const char *method, struct pr_slice target, struct pr_slice body)
{
    struct asking *a = data;
    if (!ask(a, method, target, body, a->out))
        return NULL;
    json_t *answer = pr_tree_parse(pr_buf_slice(&a->to.answer.body));
    return answer != NULL ? answer : json_object();
}

static void call_sendgrid(struct asking *a, const struct pr_http_request *req, struct pr_slice tenant)
{
    struct parameters given = {0};
    pr_http_params(req, on_parameter, &given);
    struct ing_sendgrid_call call = {.method = pr_http_method(req),
                                     .path = pr_slice_from(pr_http_path(req), strlen("/v3/")),
                                     .body = pr_http_body(req),
                                     .tenant = tenant,
                                     .parameters = given.list,
                                     .n_parameters = given.n,
                                     .now = pr_clock_now().wall,
                                     .ask = ask_for_sendgrid,
                                     .data = a};
    unsigned status = ing_sendgrid_answer(&call, &a->out->body);
    if (call.fault != NULL)
        pr_http_error(a->out, status, "refused", "%s", call.fault);
    else if (status != 0)
        a->out->status = status;
    pr_free(given.list);
}

void ing_dialect_call(struct inject *in, const struct pr_config *c, const struct pr_http_request *req,
                      struct pr_slice tenant, struct pr_http_response *out)
{
    struct pr_buf headers = {0};
    struct pr_slice rest,
        name = pr_slice_cut(pr_slice_from(pr_http_path(req), strlen("/v3//") + pr_http_tail(req).len), '/', &rest);
    pr_buf_printf(&headers, "Authorization: Bearer %.*s\r\n", PR_SLICE_ARG(ing_bearer_secret(req)));
    struct asking a = {.in = in,
                       .to.shared = in->shared,
                       .to.config = c,
                       .out = out,
                       .to.call = {.headers = pr_buf_slice(&headers),
                                   .deadline_ms = pr_clock_now().mono.ms + PATIENCE_MS,
                                   .connect_ms = CONNECT_MS,
                                   .body_max = ANSWER_MAX}};
    if (ing_sendgrid_is_call(pr_http_target(req)))
        call_sendgrid(&a, req, tenant);
    else if (pr_slice_eq_str(name, "events"))
        list_events(&a, req, rest, out);
    else
        remove_address(&a, name, rest, out);
    pr_buf_fini(&a.to.answer.body);
    pr_buf_wipe(&headers);
}
