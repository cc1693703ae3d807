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
#include "ingress/shell/stages/pieces.h"
#include "ingress/shell/worker_internal.h"

struct upload_checks {
    struct stage stage;      /* its upload is NULL when nobody waits any more */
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
    struct pieces pieces; /* has the envelope */
};

static struct upload_checks *of(struct stage *s) { return pr_container_of(s, struct upload_checks, stage); }

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    if (origin->checks == NULL || origin->unchecked)
        return true;
    struct upload_checks *c = pr_new(struct upload_checks);
    ing_stage_join(&c->stage, u, &ing_stage_checks);
    c->lookups = ing_lookups_ref(origin->lookups);
    c->budget = c->stage.context->budget;
    c->run = pr_checks_new(origin->checks);
    (void)snprintf(c->client, sizeof c->client, "%.*s", PR_SLICE_ARG(origin->client));
    return true;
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

static void on_free(struct stage *s)
{
    struct upload_checks *c = of(s);
    c->stage.upload = NULL;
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
    const struct stage_context *o = c->stage.context;
    for (; c->logged < r->n_events; c->logged++) {
        const struct pr_checks_event *e = &r->events[c->logged];
        pr_metric_inc1(o->metrics, IM_CHECKS, (unsigned)e->act);
        pr_info(o->log, "content_check", PR_SL("upload", ing_upload_token(c->stage.upload)), PR_S("client", c->client),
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
    const struct pr_checks_result *r = pr_checks_result(of(ing_stage_find(u, STAGE_CHECKS))->run);
    if (r->discarded)
        ing_upload_discard(u);
    else
        ing_upload_refuse_with(u, "content", (uint16_t)r->code, r->enhanced, r->text);
}

static void change_envelope(struct upload_checks *c)
{
    const struct pr_checks_result *r = pr_checks_result(c->run);
    struct mail_envelope *e = &c->pieces.envelope;
    if (r->hold.len > 0 && e->hold.len == 0)
        e->hold = r->hold;
    if (r->eight_bit && e->body == MAIL_BODY_7BIT)
        e->body = MAIL_BODY_8BITMIME;
    for (size_t i = 0; i < r->n_bcc; i++)
        ing_upload_copy_to(c->stage.upload, c->lookups, r->bcc[i]);
    if (r->redirect.len > 0) { /* Postfix: this overrides any filter */
        ing_upload_redirect(c->stage.upload, c->lookups, r->redirect);
        ing_upload_filter(c->stage.upload, NULL);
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
        pr_error(c->stage.context->log, "filter_unknown", PR_SL("upload", ing_upload_token(c->stage.upload)), PR_SL("filter", r->filter),
                 PR_S("hint", "add it to routes: domain: filter:NAME"));
    ing_upload_filter(c->stage.upload, route);
    return route != NULL;
}

/* ---- the way on ---- */

/* All that is left goes on with the envelope. */
static void finish(struct upload_checks *c, struct pr_buf *rest)
{
    c->stage.context->grown += (int64_t)rest->len;
    change_envelope(c);
    if (!find_filter(c)) {
        ing_upload_fail(c->stage.upload, ING_SPOOL_UNAVAILABLE);
        pr_buf_fini(rest);
    } else if (rest->len <= WIRE_CHUNK_MAX) {
        ing_stage_pass_last(&c->stage, &c->pieces.envelope, rest);
    } else {
        ing_pieces_init(&c->pieces, &c->stage);
        ing_pieces_append(&c->pieces, 0, pr_buf_slice(rest));
        pr_buf_fini(rest);
        ing_pieces_go_on(&c->pieces);
    }
}

static void work(struct upload_checks *c);

/* The thread has compared what it had. */
static void go_on(struct upload_checks *c)
{
    const struct pr_checks_result *r = pr_checks_result(c->run);
    struct upload *u = c->stage.upload;
    struct pr_buf part = {NULL, 0, 0};
    c->stage.context->trace_gone = r->first_gone;
    c->stage.context->exempt = r->passed;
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
    c->stage.context->grown += (int64_t)part.len;
    if (is_over(c) || part.len == 0 || ing_stage_pass(&c->stage, &part))
        ing_stage_space(u);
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
    if (c->stage.upload == NULL) {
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

/* With an envelope the octets are the last. */
static bool take(struct upload_checks *c, const struct mail_envelope *envelope, struct pr_buf *chunk)
{
    c->stage.context->grown -= (int64_t)chunk->len;
    c->last = envelope != NULL;
    if (c->last)
        c->pieces.envelope = *envelope;
    if (c->working) { /* the stage before has cut its last piece in two */
        pr_buf_add(&c->waiting, pr_buf_slice(chunk));
        pr_buf_fini(chunk);
        return false;
    }
    if (is_over(c)) {
        pr_buf_fini(chunk);
        if (c->last)
            ing_upload_later(c->stage.upload, tell);
        return true;
    }
    if (c->out.len == 0 && pr_checks_idle(c->run)) {
        if (c->last) {
            finish(c, chunk);
            return true;
        }
        c->stage.context->grown += (int64_t)chunk->len;
        return ing_stage_pass(&c->stage, chunk);
    }
    c->waiting = *chunk;
    pr_buf_init(chunk);
    work(c);
    return false;
}

static bool on_take(struct stage *s, struct pr_buf *chunk) { return take(of(s), NULL, chunk); }

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last) { (void)take(of(s), envelope, last); }

const struct stage_type ing_stage_checks = {STAGE_CHECKS, on_open, on_take, on_finish, on_free};
