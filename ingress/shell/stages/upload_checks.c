/* upload_checks.c - rules about content (common/filter/content), applied while a message arrives.
 *
 *   1. Octets wait here while a thread of libuv's pool compares them, because a pattern may take long. Then they go on, so
 *      nothing is kept of a large message. Once no rule can apply any more, octets pass without a thread.
 *   2. A refusal counts at the end of the message; until then the rest is dropped.
 *   3. What concerns the whole message (hold, copies, another recipient) is added to its envelope.
 *
 * If the client goes away meanwhile, the thread ends its step, and then everything is freed. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/filter/content/checks.h"
#include "ingress/core/refusals.h"
#include "ingress/shell/lookups.h"
#include "ingress/shell/stages/pieces.h"
#include "ingress/shell/stages/upload_checks.h"
#include "ingress/shell/stages/upload_copies.h"
#include "ingress/shell/worker_internal.h"

struct upload_checks {
    struct upload *upload;   /* NULL: nobody waits any more */
    struct lookups *lookups; /* also keep the worker until all is freed */
    struct budget *budget;
    struct pr_checks *run;
    uv_work_t work;
    bool working, last;             /* last: the envelope has come */
    struct pr_buf in, out, waiting; /* the first two are the thread's while it works */
    bool ends;                      /* what it works on is all */
    size_t held;
    size_t logged; /* events in the log */
    char client[64];
    struct mail_envelope envelope;
    struct pieces pieces;
};

void ing_upload_check(struct upload *u, struct lookups *lookups, struct pr_checks_rules *rules, struct pr_slice client)
{
    pr_assert(u->state == UPLOAD_OPEN && u->next_seq == 0 && u->checks == NULL);
    if (rules == NULL)
        return;
    struct upload_checks *c = pr_new(struct upload_checks);
    c->upload = u;
    c->lookups = ing_lookups_ref(lookups);
    c->budget = u->spool->o.budget;
    c->run = pr_checks_new(rules);
    (void)snprintf(c->client, sizeof c->client, "%.*s", PR_SLICE_ARG(client));
    u->checks = c;
}

static void destroy(struct upload_checks *c)
{
    budget_give(c->budget, c->held);
    pr_buf_fini(&c->in);
    pr_buf_fini(&c->out);
    pr_buf_fini(&c->waiting);
    pr_checks_free(c->run);
    ing_lookups_unref(c->lookups);
    pr_free(c);
}

void ing_upload_checks_free(struct upload *u)
{
    struct upload_checks *c = u->checks;
    if (c == NULL)
        return;
    u->checks = NULL;
    c->upload = NULL;
    ing_pieces_fini(&c->pieces);
    if (!c->working)
        destroy(c);
}

/* What is here now counts against the memory of all. */
static void count(struct upload_checks *c)
{
    size_t now = c->in.cap + c->out.cap + c->waiting.cap;
    budget_give(c->budget, c->held);
    budget_force(c->budget, now);
    c->held = now;
}

/* ---- the result ---- */

static void log_events(struct upload_checks *c)
{
    const struct pr_checks_result *r = pr_checks_result(c->run);
    const struct spool_options *o = &c->upload->spool->o;
    for (; c->logged < r->n_events; c->logged++) {
        const struct pr_checks_event *e = &r->events[c->logged];
        pr_metric_inc1(o->metrics, IM_CHECKS, (unsigned)e->act);
        pr_info(o->log, "content_check", PR_SL("upload", ing_upload_token(c->upload)), PR_S("client", c->client),
                PR_S("action", pr_checks_act_names[e->act]), PR_S("where", pr_checks_part_names[e->part]), PR_SL("line", e->line),
                PR_SL_IF("text", e->text));
    }
}

static bool is_over(const struct upload_checks *c)
{
    const struct pr_checks_result *r = pr_checks_result(c->run);
    return r->refused || r->discarded;
}

static void tell(struct upload *u)
{
    const struct pr_checks_result *r = pr_checks_result(u->checks->run);
    struct pr_buf text = {NULL, 0, 0}, status = {NULL, 0, 0};
    if (r->discarded) {
        ing_upload_discard(u);
        return;
    }
    pr_buf_add(&text, r->text);
    pr_buf_add(&status, r->enhanced);
    const struct mail_reply reply = {(uint16_t)r->code, pr_buf_cstr(&status), pr_buf_cstr(&text)};
    const struct ing_verdict v = {.reply = &reply, .reason = ING_WHY_POLICY, .rule = PR_SLICE_LIT("content")};
    ing_upload_refuse(u, &v);
    pr_buf_fini(&text);
    pr_buf_fini(&status);
}

static void change_envelope(struct upload_checks *c)
{
    const struct pr_checks_result *r = pr_checks_result(c->run);
    struct mail_envelope *e = &c->envelope;
    if (r->hold.len > 0 && e->hold.len == 0)
        e->hold = r->hold;
    if (r->eight_bit && e->body == MAIL_BODY_7BIT)
        e->body = MAIL_BODY_8BITMIME;
    for (size_t i = 0; i < r->n_bcc; i++)
        ing_upload_copy_to(c->upload, c->lookups, r->bcc[i]);
    if (r->redirect.len > 0) { /* Postfix: this overrides any filter */
        ing_upload_redirect(c->upload, c->lookups, r->redirect);
        ing_upload_filter(c->upload, NULL);
    }
}

/* False: a rule names a filter that no route has. The message must not be delivered without it. */
static bool find_filter(struct upload_checks *c)
{
    const struct pr_checks_result *r = pr_checks_result(c->run);
    if (r->filter.len == 0 || r->redirect.len > 0)
        return true;
    const char *route = pr_config_filter(c->lookups->config, r->filter);
    if (route == NULL)
        pr_error(c->upload->spool->o.log, "filter_unknown", PR_SL("upload", ing_upload_token(c->upload)), PR_SL("filter", r->filter),
                 PR_S("hint", "add it to routes: domain: filter:NAME"));
    ing_upload_filter(c->upload, route);
    return route != NULL;
}

/* ---- the way on ---- */

static void tell_unavailable(struct upload *u) { ing_upload_finish(u, ING_SPOOL_UNAVAILABLE, 0); }

/* All that is left goes on with the envelope. */
static void finish(struct upload_checks *c, struct pr_buf *rest)
{
    struct upload *u = c->upload;
    u->grown += (int64_t)rest->len;
    change_envelope(c);
    if ((c->envelope.hold.len > 0 && !ing_spool_can_hold(u->spool)) || !find_filter(c)) {
        ing_upload_later(u, tell_unavailable);
        pr_buf_fini(rest);
    } else if (rest->len <= WIRE_CHUNK_MAX) {
        ing_upload_pass_last(u, UPLOAD_CHECKED, &c->envelope, rest);
    } else {
        ing_pieces_init(&c->pieces, u, UPLOAD_CHECKED);
        ing_pieces_append(&c->pieces, 0, pr_buf_slice(rest));
        pr_buf_fini(rest);
        ing_pieces_go_on(&c->pieces, &c->envelope);
    }
}

static void work(struct upload_checks *c);

/* The thread has compared what it had. */
static void go_on(struct upload_checks *c)
{
    const struct pr_checks_result *r = pr_checks_result(c->run);
    struct upload *u = c->upload;
    struct pr_buf part = {NULL, 0, 0};
    u->trace_gone = r->first_gone;
    u->exempt = r->passed;
    if (is_over(c) && c->last) {
        tell(u);
        return;
    }
    if (c->waiting.len > 0 || (c->last && !c->ends)) {
        work(c);
        return;
    }
    if (c->last || is_over(c) || c->out.len <= WIRE_CHUNK_MAX) {
        part = c->out;
        pr_buf_init(&c->out);
    } else {
        pr_buf_append(&part, c->out.ptr, WIRE_CHUNK_MAX);
        pr_buf_consume(&c->out, WIRE_CHUNK_MAX);
    }
    pr_buf_fini(&c->in);
    count(c);
    if (c->last) {
        finish(c, &part);
        return;
    }
    u->grown += (int64_t)part.len;
    if (is_over(c) || part.len == 0 || ing_upload_pass(u, UPLOAD_CHECKED, &part))
        u->ops->space(u->owner);
    pr_buf_fini(&part);
}

static void on_work(uv_work_t *w)
{
    struct upload_checks *c = w->data;
    pr_checks_feed(c->run, pr_buf_slice(&c->in), &c->out);
    if (c->ends)
        pr_checks_end(c->run, &c->out);
}

static void on_worked(uv_work_t *w, int status)
{
    struct upload_checks *c = w->data;
    (void)status; /* never cancelled */
    c->working = false;
    if (c->upload == NULL) {
        destroy(c);
        return;
    }
    log_events(c);
    go_on(c);
}

static void work(struct upload_checks *c)
{
    pr_buf_fini(&c->in);
    c->in = c->waiting;
    pr_buf_init(&c->waiting);
    c->ends = c->last;
    c->working = true;
    c->work.data = c;
    count(c);
    int rc = uv_queue_work(c->lookups->worker->loop, &c->work, on_work, on_worked);
    pr_assert(rc == 0);
}

bool ing_upload_checks_take(struct upload *u, struct pr_buf *chunk, const struct mail_envelope *envelope)
{
    struct upload_checks *c = u->checks;
    u->grown -= (int64_t)chunk->len;
    c->last = envelope != NULL;
    if (c->last)
        c->envelope = *envelope;
    if (c->working) { /* the stage before has cut its last piece in two */
        pr_buf_add(&c->waiting, pr_buf_slice(chunk));
        pr_buf_fini(chunk);
        return false;
    }
    if (is_over(c)) {
        pr_buf_fini(chunk);
        if (c->last)
            ing_upload_later(u, tell);
        return true;
    }
    if (c->out.len == 0 && pr_checks_idle(c->run)) {
        if (c->last) {
            finish(c, chunk);
            return true;
        }
        u->grown += (int64_t)chunk->len;
        return ing_upload_pass(u, UPLOAD_CHECKED, chunk);
    }
    c->waiting = *chunk;
    pr_buf_init(chunk);
    work(c);
    return false;
}
