/* verify.c - the way of a check:
 *
 *   1. The upload keeps the content (upload_kept.c), because the result is written at its top.
 *   2. At the end of the data a thread of libuv's pool hashes the body and verifies signatures. What it does not know
 * of the DNS it notes, the loop asks for that, and the thread goes on. After ingress.mailauth.timeout it gets no more
 * answers.
 *   3. The verdict: accepted with a field that has the results, kept on hold, or refused.
 *
 * If the client goes away meanwhile, the thread ends its step, and then everything is freed. */
#include "ingress/shell/checks/verify.h"

#include <uv.h>

#include "common/net/dns/answers.h"
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/sys/clock.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/stages/kept.h"

struct verify {
    struct connection *c;    /* NULL: nobody waits any more */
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

void ing_verify_free(struct verify *v)
{
    if (v == NULL)
        return;
    v->c = NULL;
    if (!v->working)
        verify_destroy(v);
}

const struct mailauth_results *ing_verify_results(const struct verify *v)
{
    return v == NULL || !v->done ? NULL : pr_mailauth_results(v->mail);
}

bool ing_verify_open(struct connection *c)
{
    ing_verify_free(c->verify);
    c->verify = NULL;
    if (!c->has_addr || ing_session_submits(c->session) ||
        !pr_conf_needs_mailauth(c->policy->config, c->listener->conf))
        return true;
    if (!ing_upload_keep(c->upload))
        return false;
    if (c->policy->config->dkim.forwarding.seal_as != NULL)
        ing_upload_hash(c->upload, (enum dkim_canon)c->policy->config->dkim.body_canon);
    c->verify = pr_new(struct verify);
    c->verify->c = c;
    c->verify->lookups = ing_lookups_ref(c->lookups);
    c->verify->budget = (struct budget *)(uintptr_t)&c->worker->shared->budget;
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

static bool is_exempt(const struct pr_config *c, const struct connection *conn, const struct mailauth_results *r)
{
    for (size_t i = 0; i < c->ingress.mailauth.n_exempt_domains && !r->dmarc.several; i++)
        if (pr_mail_domain_match(r->dmarc.author, pr_slice_str(c->ingress.mailauth.exempt_domains[i])))
            return true;
    return pr_cidrs_contain(c->ingress.mailauth.exempt_networks, c->ingress.mailauth.n_exempt_networks, &conn->addr) ||
           pr_mailauth_vouched(r, (const char *const *)c->ingress.mailauth.trusted_sealers,
                               c->ingress.mailauth.n_trusted_sealers);
}

/* What the author's domain asks for, at most what the configuration allows. */
static enum pr_mailauth_policy wanted(const struct connection *c, const struct mailauth_results *r)
{
    const struct pr_config *config = c->policy->config;
    enum pr_mailauth_policy most = config->ingress.mailauth.policy;
    if (r->dmarc.result != DMARC_IS_FAIL || r->dmarc.policy <= DMARC_NO_ACTION || most <= PR_MAILAUTH_MARK ||
        is_exempt(config, c, r))
        return PR_MAILAUTH_MARK;
    return r->dmarc.policy == DMARC_REJECT ? most : PR_MAILAUTH_QUARANTINE;
}

static void mark(struct connection *c, const struct mailauth_results *r)
{
    const struct pr_config *config = c->policy->config;
    struct pr_slice name =
        pr_slice_str(config->ingress.mailauth.name == NULL ? config->hostname : config->ingress.mailauth.name);
    struct pr_buf field = {NULL, 0, 0};
    if (config->ingress.mailauth.policy == PR_MAILAUTH_OFF || c->upload == NULL)
        return;
    pr_mailauth_field(r, name, &field);
    /* A seal that says "fail" would end for good a chain that only could not be checked. */
    ing_upload_head(c->upload, &field, name, config->dkim.forwarding.seal_as != NULL && r->arc.result != ARC_TEMPERROR);
}

static void log_failure(const struct connection *c, const struct mailauth_results *r, enum pr_mailauth_policy action)
{
    static const char *const actions[] = {"off", "marked", "held", "refused"};
    if (r->dmarc.result == DMARC_IS_FAIL)
        pr_info(c->worker->shared->log, "dmarc_failed", PR_U("session", c->id), PR_S("client", c->addr_text),
                PR_SL("domain", r->dmarc.author), PR_S("policy", pr_dmarc_policy_names[r->dmarc.policy]),
                PR_S("spf", pr_spf_result_names[r->spf.result]), PR_S("arc", pr_arc_result_names[r->arc.result]),
                PR_S("action", actions[action]));
}

static enum check_answer judge(struct verify *v, struct ing_verdict *verdict)
{
    struct connection *c = v->c;
    const struct mailauth_results *r = pr_mailauth_results(v->mail);
    enum pr_mailauth_policy action = wanted(c, r);
    if (c->policy->config->ingress.mailauth.policy != PR_MAILAUTH_OFF)
        log_failure(c, r, action);
    pr_buf_printf(&v->text, "DMARC: %.*s has not authenticated this message, and asks for %s",
                  PR_SLICE_ARG(r->dmarc.author), pr_dmarc_policy_names[r->dmarc.policy]);
    if (action == PR_MAILAUTH_REJECT) {
        v->reply = (struct mail_reply){550, "5.7.26", pr_buf_cstr(&v->text)};
        verdict->reply = &v->reply;
        verdict->reason = ING_WHY_POLICY;
        verdict->rule = PR_SLICE_LIT("dmarc");
        return ING_CHECK_REFUSE;
    }
    mark(c, r);
    if (action == PR_MAILAUTH_QUARANTINE)
        verdict->hold = pr_buf_slice(&v->text);
    return ING_CHECK_ACCEPT;
}

/* ---- on the loop ---- */

static void work(struct verify *v);

static void on_answers(void *data) { work(data); }

static void on_worked(uv_work_t *w, int status)
{
    struct verify *v = w->data;
    (void)status; /* never cancelled */
    v->working = false;
    if (v->c == NULL) {
        verify_destroy(v);
    } else if (v->done) {
        struct connection *c = v->c;
        uv_timer_stop(&v->timer);
        ing_kept_unref(v->content);
        v->content = NULL;
        ing_checks_go_on(c, judge(v, &c->verdict));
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
    int rc = uv_queue_work(v->c->worker->loop, &v->work, on_work, on_worked);
    pr_assert(rc == 0);
}

static void on_late(uv_timer_t *t)
{
    struct verify *v = t->data;
    v->late = true;
    if (v->c != NULL && !v->working)
        pr_answers_give_up(v->answers);
}

unsigned ing_verify_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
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

enum check_answer ing_verify_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    static const struct mail_reply too_large = {552, "5.3.4", "Message header is larger than the limit"};
    struct verify *v = c->verify;
    if (v == NULL)
        return ING_CHECK_ACCEPT;
    struct mailauth_envelope e = {.has_client = true,
                                  .client = c->addr,
                                  .helo = q->helo,
                                  .sender = q->sender,
                                  .receiver = pr_slice_str(c->policy->config->hostname),
                                  .now_s = pr_clock_now().wall.ms / 1000};
    v->content = ing_kept_ref(ing_upload_kept(c->upload));
    if (!header_fits(v->content, q->rest)) {
        verdict->reply = &too_large;
        verdict->reason = ING_WHY_HEADER;
        return ING_CHECK_REFUSE;
    }
    pr_buf_add(&v->rest, q->rest);
    budget_force(v->budget, v->rest.cap);
    v->mail = pr_mailauth_new(&e);
    v->answers = pr_answers_new(pr_access_resolver(c->lookups->access), ANSWERS_MAX);
    uv_timer_init(c->worker->loop, &v->timer);
    v->timer.data = v;
    v->timed = true;
    uv_timer_start(&v->timer, on_late, c->policy->config->ingress.mailauth.timeout_ms, 0);
    work(v);
    return ING_CHECK_WAIT;
}

void ing_verify_abort(struct connection *c)
{
    ing_verify_free(c->verify);
    c->verify = NULL;
}
