/* verify.c - is the message of a stranger from whom it says? The check at the end of the data (common/mailauth), and what
 * ingress.mailauth makes of its result:
 *
 *   1. The upload keeps the content (upload_kept.c), because the result is written at its top.
 *   2. At the end of the data a thread of libuv's pool hashes the body and verifies signatures. What it does not know
 * of the DNS it notes, the loop asks for that, and the thread goes on. After ingress.mailauth.timeout it gets no more
 * answers.
 *   3. The verdict: accepted with a field that has the results, kept on hold, or refused.
 *
 * If the client goes away meanwhile, the thread ends its step, and then everything is freed. */
#include <uv.h>

#include "common/net/dns/answers.h"
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mailauth/mailauth.h"
#include "common/sys/clock.h"
#include "ingress/shell/worker_internal.h"
#include "ingress/shell/stages/kept.h"

/* Of one message. It may outlive the connection, so the state of the check is only a pointer to it. */
struct verify {
    struct check_context *x; /* NULL: nobody waits any more */
    struct lookups *lookups; /* also keep the worker until all is freed */
    struct budget *budget;
    struct mailauth *mail;
    struct pr_answers *answers;
    uv_work_t work;
    uv_timer_t timer;
    bool timed, working, late, begun, done;
    struct kept *content;
    struct pr_buf rest, header; /* rest: the end of the content, which is not in `content` yet */
    struct pr_buf text;
    struct mail_reply reply;
};

static void verify_destroy(struct verify *v);

static void on_closed(uv_handle_t *h) { verify_destroy(h->data); }

static void verify_destroy(struct verify *v)
{
    if (v->timed) {
        v->timed = false;
        uv_close((uv_handle_t *)&v->timer, on_closed);
        return;
    }
    pr_answers_free(v->answers);
    pr_mailauth_free(v->mail);
    ing_kept_unref(v->content);
    ing_lookups_unref(v->lookups);
    budget_give(v->budget, v->rest.cap);
    pr_buf_fini(&v->rest);
    pr_buf_fini(&v->header);
    pr_buf_fini(&v->text);
    pr_free(v);
}

static void forget(struct check_context *x)
{
    struct verify **slot = x->state, *v = *slot;
    *slot = NULL;
    if (v == NULL)
        return;
    v->x = NULL;
    if (!v->working)
        verify_destroy(v);
}

static bool open_content(struct check_context *x, bool own_report)
{
    (void)own_report;
    forget(x);
    if (!x->client->has_addr || ing_session_submits(x->session))
        return true;
    if (!ing_upload_keep(x->upload))
        return false;
    if (x->policy->config->dkim.forwarding.seal_as != NULL)
        ing_upload_hash(x->upload, (enum dkim_canon)x->policy->config->dkim.body_canon);
    struct verify *v = pr_new(struct verify);
    *(struct verify **)x->state = v;
    v->x = x;
    v->lookups = ing_lookups_ref(x->lookups);
    v->budget = (struct budget *)(uintptr_t)&x->worker->shared->budget;
    return true;
}

/* ---- on a thread of the pool ---- */

/* The header without our own Received field. */
static void take_header(struct verify *v, size_t end)
{
    size_t ours = PR_MIN(pr_mail_field_len(pr_buf_slice(&v->header)), end);
    pr_mailauth_header(v->mail, pr_slice_from(pr_slice_head(pr_buf_slice(&v->header), end), ours));
}

static void take_piece(struct verify *v, struct pr_slice piece, bool *in_body)
{
    enum { STEP = 4096 };
    while (!*in_body && piece.len > 0) {
        size_t from = v->header.len > 3 ? v->header.len - 3 : 0; /* the empty line may be cut in two */
        struct pr_slice part = pr_slice_head(piece, STEP);
        pr_buf_add(&v->header, part);
        piece = pr_slice_from(piece, part.len);
        size_t end = pr_slice_find_slice(pr_slice_from(pr_buf_slice(&v->header), from), PR_SLICE_LIT("\r\n\r\n"));
        if (end == SIZE_MAX)
            continue;
        *in_body = true;
        end += from + 4;
        take_header(v, end);
        pr_mailauth_body(v->mail, pr_slice_from(pr_buf_slice(&v->header), end));
    }
    pr_mailauth_body(v->mail, piece);
}

static void begin(struct verify *v)
{
    bool in_body = false;
    for (size_t i = 0; i < v->content->n; i++)
        take_piece(v, pr_buf_slice(&v->content->pieces[i]), &in_body);
    take_piece(v, pr_buf_slice(&v->rest), &in_body);
    if (!in_body)
        take_header(v, v->header.len);
    v->begun = true;
}

static void on_work(uv_work_t *w)
{
    struct verify *v = w->data;
    if (!v->begun)
        begin(v);
    v->done = pr_mailauth_judge(v->mail, pr_answers_ask, v->answers);
}

/* ---- the verdict ---- */

static bool is_exempt(const struct pr_config *c, const struct client *client, const struct mailauth_results *r)
{
    for (size_t i = 0; i < c->ingress.mailauth.n_exempt_domains && !r->dmarc.several; i++)
        if (pr_mail_domain_match(r->dmarc.author, pr_slice_str(c->ingress.mailauth.exempt_domains[i])))
            return true;
    return pr_cidrs_contain(c->ingress.mailauth.exempt_networks, c->ingress.mailauth.n_exempt_networks, &client->addr) ||
           pr_mailauth_vouched(r, (const char *const *)c->ingress.mailauth.trusted_sealers,
                               c->ingress.mailauth.n_trusted_sealers);
}

/* What the author's domain asks for, at most what the configuration allows. */
static enum pr_mailauth_policy wanted(const struct check_context *x, const struct mailauth_results *r)
{
    const struct pr_config *config = x->policy->config;
    enum pr_mailauth_policy most = config->ingress.mailauth.policy;
    if (r->dmarc.result != DMARC_IS_FAIL || r->dmarc.policy <= DMARC_NO_ACTION || most <= PR_MAILAUTH_MARK ||
        is_exempt(config, x->client, r))
        return PR_MAILAUTH_MARK;
    return r->dmarc.policy == DMARC_REJECT ? most : PR_MAILAUTH_QUARANTINE;
}

static void mark(struct check_context *x, const struct mailauth_results *r)
{
    const struct pr_config *config = x->policy->config;
    struct pr_slice name =
        pr_slice_str(config->ingress.mailauth.name == NULL ? config->hostname : config->ingress.mailauth.name);
    struct pr_buf field = {NULL, 0, 0};
    if (config->ingress.mailauth.policy == PR_MAILAUTH_OFF || x->upload == NULL)
        return;
    pr_mailauth_field(r, name, &field);
    /* A seal that says "fail" would end for good a chain that only could not be checked. */
    ing_upload_head(x->upload, &field, name, config->dkim.forwarding.seal_as != NULL && r->arc.result != ARC_TEMPERROR);
}

static void log_failure(const struct check_context *x, const struct mailauth_results *r, enum pr_mailauth_policy action)
{
    static const char *const actions[] = {"off", "marked", "held", "refused"};
    if (r->dmarc.result == DMARC_IS_FAIL)
        pr_info(x->worker->shared->log, "dmarc_failed", PR_U("session", x->client->id), PR_S("client", x->client->addr_text),
                PR_SL("domain", r->dmarc.author), PR_S("policy", pr_dmarc_policy_names[r->dmarc.policy]),
                PR_S("spf", pr_spf_result_names[r->spf.result]), PR_S("arc", pr_arc_result_names[r->arc.result]),
                PR_S("action", actions[action]));
}

static void judge(struct verify *v)
{
    struct check_context *x = v->x;
    struct ing_verdict *verdict = &x->verdict;
    const struct mailauth_results *r = pr_mailauth_results(v->mail);
    enum pr_mailauth_policy action = wanted(x, r);
    if (x->policy->config->ingress.mailauth.policy != PR_MAILAUTH_OFF)
        log_failure(x, r, action);
    pr_buf_printf(&v->text, "DMARC: %.*s has not authenticated this message, and asks for %s",
                  PR_SLICE_ARG(r->dmarc.author), pr_dmarc_policy_names[r->dmarc.policy]);
    if (action == PR_MAILAUTH_REJECT) {
        v->reply = (struct mail_reply){550, "5.7.26", pr_buf_cstr(&v->text)};
        verdict->reply = &v->reply;
        verdict->reason = ING_WHY_POLICY;
        verdict->rule = PR_SLICE_LIT("dmarc");
        return;
    }
    x->found.mailauth = r;
    mark(x, r);
    if (action == PR_MAILAUTH_QUARANTINE)
        verdict->hold = pr_buf_slice(&v->text);
}

/* ---- on the loop ---- */

static void work(struct verify *v);

static void on_answers(void *data) { work(data); }

static void on_worked(uv_work_t *w, int status)
{
    struct verify *v = w->data;
    (void)status; /* never cancelled */
    v->working = false;
    if (v->x == NULL) {
        verify_destroy(v);
    } else if (v->done) {
        uv_timer_stop(&v->timer);
        ing_kept_unref(v->content);
        v->content = NULL;
        judge(v);
        v->x->resume(v->x);
    } else if (v->late) {
        pr_answers_give_up(v->answers);
        work(v);
    } else {
        pr_answers_fetch(v->answers, on_answers, v);
    }
}

static void work(struct verify *v)
{
    v->working = true;
    v->work.data = v;
    int rc = uv_queue_work(v->x->worker->loop, &v->work, on_work, on_worked);
    pr_assert(rc == 0);
}

static void on_late(uv_timer_t *t)
{
    struct verify *v = t->data;
    v->late = true;
    if (v->x != NULL && !v->working)
        pr_answers_give_up(v->answers);
}

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    return pr_conf_needs_mailauth(config, listener) ? 1u << ING_AT_EOD : 0;
}

static bool header_fits(const struct kept *content, struct pr_slice rest)
{
    size_t seen = 0;
    for (size_t i = 0; i <= content->n && seen <= KEPT_HEADER_MAX; i++) {
        struct pr_slice piece = i < content->n ? pr_buf_slice(&content->pieces[i]) : rest;
        if (pr_slice_find_slice(piece, PR_SLICE_LIT("\r\n\r\n")) != SIZE_MAX)
            return true;
        seen += piece.len;
    }
    return seen <= KEPT_HEADER_MAX;
}

static bool ask(struct check_context *x)
{
    const struct ing_question *q = x->question;
    struct verify *v = *(struct verify **)x->state;
    if (v == NULL)
        return true;
    struct mailauth_envelope e = {.has_client = true,
                                  .client = x->client->addr,
                                  .helo = q->helo,
                                  .sender = q->sender,
                                  .receiver = pr_slice_str(x->policy->config->hostname),
                                  .now_s = pr_clock_now().wall.ms / 1000};
    v->content = ing_kept_ref(ing_upload_kept(x->upload));
    if (!header_fits(v->content, q->rest)) {
        ing_verdict_refuse(&x->verdict, ING_R_HEADER, NULL);
        return true;
    }
    pr_buf_add(&v->rest, q->rest);
    budget_force(v->budget, v->rest.cap);
    v->mail = pr_mailauth_new(&e);
    v->answers = pr_answers_new(pr_access_resolver(x->lookups->access), ANSWERS_MAX);
    uv_timer_init(x->worker->loop, &v->timer);
    v->timer.data = v;
    v->timed = true;
    uv_timer_start(&v->timer, on_late, x->policy->config->ingress.mailauth.timeout_ms, 0);
    work(v);
    return false;
}

const struct check ing_check_verify = {
    .state_size = sizeof(struct verify *), .stages = stages, .ask = ask, .abort = forget, .open = open_content, .fini = forget};
