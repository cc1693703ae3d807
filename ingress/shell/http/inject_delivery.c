/* From a request to its answer:
 *   1. inject_request.c parses the request.
 *   2. The messages are made one after the other and given to one worker, as many at a time as the window allows. Each
 *      takes its memory from the budget first.
 *   3. When the queue has committed all of them, the answer lists their ids. Otherwise it says what happened to each.
 *
 * With an Idempotency-Key the token of each message in the queue is derived from the key, so the same request sent
 * again finds the messages that the first one stored. The queue also has a fingerprint of the request, and refuses the
 * messages of another one. So that nothing of that is sent, messages go one by one until one is stored. */

#include "common/base/array.h"
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/mail/mime/header.h"
#include "common/sys/clock.h"
#include "ingress/shell/http/inject_internal.h"
#include "ingress/inject/marks.h"
#include "ingress/shell/checks/rates.h"
#include "ingress/shell/stages/signers.h"

enum { WINDOW_BYTES = 4 << 20, WINDOW_MESSAGES = 256, KEY_MAX = 255, ID_LEN = 32 };

/* Runs on the worker's thread. */
static void on_done(struct injection *i)
{
    struct delivery *d = i->data;
    pthread_mutex_lock(&d->lock);
    d->under_way--;
    d->bytes -= d->sizes[i - d->list];
    pthread_cond_signal(&d->changed);
    pthread_mutex_unlock(&d->lock);
}

static void wait_for(struct delivery *d, size_t messages, size_t bytes)
{
    pthread_mutex_lock(&d->lock);
    while (d->under_way > messages || d->bytes > bytes)
        pthread_cond_wait(&d->changed, &d->lock);
    pthread_mutex_unlock(&d->lock);
}

/* Makes the message's token and id, for the queue (idempotent requests), its Received field and its Message-ID. */
static void make_name(const struct delivery *d, size_t i, struct wire_token *ret, char ret_text[ID_LEN + 1])
{
    unsigned char hash[PR_TOKEN_HASH_LEN];
    pr_random_bytes(ret->bytes, sizeof ret->bytes);
    if (d->key.len > 0 && pr_token_derive(d->token, d->key, i, hash))
        memcpy(ret->bytes, hash, sizeof ret->bytes);
    pr_hex_write(ret->bytes, sizeof ret->bytes, ret_text);
    ret_text[2 * sizeof ret->bytes] = '\0';
}

static bool make_content(struct delivery *d, size_t i, struct pr_slice id, struct pr_buf *out)
{
    const struct inject_message *m = &d->request.messages[i];
    pr_wall now = pr_clock_now().wall;
    struct pr_slice hostname = pr_slice_str(d->policy->config->hostname);
    struct mail_received trace = {.helo = d->token->name,
                                  .client_name = pr_slice("", 0),
                                  .client_address = pr_slice_str(d->client),
                                  .by = hostname,
                                  .with = d->in->tls ? PR_SLICE_LIT("HTTPS") : PR_SLICE_LIT("HTTP"),
                                  .id = id,
                                  .for_ = m->n_rcpts == 1 ? m->rcpts[0].address : pr_slice("", 0),
                                  .date = now,
                                  .priority = d->request.timing.priority};
    struct inject_stamp stamp = {now, id, hostname};
    pr_mail_received_format(&trace, out);
    return ing_inject_render(&d->request, i, &stamp, out);
}

static struct mail_envelope make_envelope(const struct delivery *d, const struct pr_buf *body)
{
    const struct inject_request *r = &d->request;
    struct pr_mail_line_check check;
    pr_mail_line_check_init(&check);
    pr_mail_line_check(&check, pr_buf_slice(body));
    return (struct mail_envelope){.sender = r->sender,
                                .envid = r->envid,
                                .ret = r->ret,
                                .body = check.eight_bit ? MAIL_BODY_8BITMIME : MAIL_BODY_7BIT,
                                .smtputf8 = r->utf8,
                                .tls_optional = pr_slice_ieq_str(pr_mail_header_value(pr_buf_slice(body), "TLS-Required"), "no"),
                                .tenant = d->marked.marks.of[MAIL_MARK_TENANT],
                                .sharer = d->token->name,
                                .campaign = d->marked.marks.of[MAIL_MARK_CAMPAIGN],
                                .list = r->list,
                                .class_ = d->marked.class_,
                                .pool = d->marked.marks.of[MAIL_MARK_POOL],
                                .client_address = pr_slice_str(d->client),
                                .helo = d->token->name,
                                .protocol = d->in->tls ? PR_SLICE_LIT("HTTPS") : PR_SLICE_LIT("HTTP"),
                                .arrival = pr_clock_now().wall,
                                .size_bytes = body->len,
                                .timing = r->timing,
                                .signers = pr_buf_slice(&d->signers),
                                .submitted = true};
}

/* Takes memory from the budget. If there is none, waits until this request's own messages under way have freed theirs,
 * then tries again. */
static bool take_memory(struct delivery *d, size_t bytes)
{
    if (budget_take(budget_of(d->in), bytes, false))
        return true;
    wait_for(d, 0, 0);
    return budget_take(budget_of(d->in), bytes, false);
}

static void inject_delivery_give(struct delivery *d, size_t i, struct worker *w)
{
    struct injection *one = &d->list[i];
    pthread_mutex_lock(&d->lock);
    d->under_way++;
    d->bytes += d->sizes[i];
    pthread_mutex_unlock(&d->lock);
    if (ing_worker_inject(w, one))
        return;
    budget_give(budget_of(d->in), one->held);
    pr_buf_fini(&one->body);
    one->status = ING_SPOOL_UNAVAILABLE;
    on_done(one);
}

/* False: the message could not be made; the request holds the error. */
static bool send_one(struct delivery *d, size_t i, struct worker *w)
{
    struct injection *one = &d->list[i];
    char id[ID_LEN + 1];
    *one = (struct injection){.has_token = d->key.len > 0,
                              .request = d->fingerprint,
                              .timeout_ms = d->policy->config->ingress.commit_timeout_ms,
                              .done = on_done,
                              .data = d,
                              .status = ING_SPOOL_MEMORY};
    make_name(d, i, &one->token, id);
    d->n_given++;
    if (!make_content(d, i, pr_slice(id, ID_LEN), &one->body)) {
        pr_buf_fini(&one->body);
        one->status = ING_SPOOL_INVALID;
        return false;
    }
    enum pr_fault_then then = ing_inject_faults(d, i);
    if (then == PR_FAULT_REFUSE) {
        pr_buf_fini(&one->body);
        one->status = ING_SPOOL_INVALID;
        one->trouble = INJECTION_FAULTY;
        return true;
    }
    d->sizes[i] = one->body.len;
    one->body.ptr = pr_realloc(one->body.ptr, one->body.len);
    one->body.cap = one->body.len;
    if (!take_memory(d, one->body.cap)) {
        pr_buf_fini(&one->body);
        return true;
    }
    one->held = one->body.cap;
    one->envelope = make_envelope(d, &one->body);
    if (then == PR_FAULT_HOLD)
        one->envelope.hold = pr_buf_slice(&d->fault);
    one->rcpts = d->request.messages[i].rcpts;
    one->n_rcpts = d->request.messages[i].n_rcpts;
    wait_for(d, WINDOW_MESSAGES, WINDOW_BYTES);
    inject_delivery_give(d, i, w);
    return true;
}

/* Runs on the worker's thread. */
static void on_limits(struct rates_bulk *b)
{
    struct delivery *d = b->data;
    pthread_mutex_lock(&d->lock);
    d->under_way--;
    pthread_cond_signal(&d->changed);
    pthread_mutex_unlock(&d->lock);
}

/* Returns NULL, or why the request exceeds a rate now. Counts each message as large as the request that describes it. */
static const char *beyond_limits(struct delivery *d, struct worker *w)
{
    const struct inject_request *r = &d->request;
    struct rates_bulk b = {.policy = d->policy,
                           .sender = r->sender,
                           .login = d->token->name,
                           .tenant = d->token->tenant,
                           .messages = r->n_messages,
                           .recipients = r->n_rcpts,
                           .bytes = d->octets * r->n_messages,
                           .done = on_limits,
                           .data = d};
    if (d->policy->config->ingress.rates_of == 0)
        return NULL;
    d->under_way = 1;
    if (!ing_worker_take_rates(w, &b))
        d->under_way = 0; /* the worker is stopping: it refuses the messages too, and the answer reports that */
    wait_for(d, 0, 0);
    return b.refusal;
}

/* All messages of a request go to one worker, because what arrives in one turn of its loop goes to the queue together.
 * The same key always leads to the same worker, which notices a request still under way. */
static struct worker *choose_worker(const struct delivery *d)
{
    struct inject *in = d->in;
    uint64_t n = d->key.len > 0 ? pr_hash(d->key, 0) : atomic_fetch_add(&in->turn, 1);
    return in->workers[n % in->n_workers];
}

/* ---- answers ---- */

const struct inject_outcome ing_inject_outcomes[ING_SPOOL_STATUS_NR] = {
    [ING_SPOOL_OK] = {200, "ok", "queued"},
    [ING_SPOOL_MEMORY] = {503, "memory", "no memory for this message now"},
    [ING_SPOOL_DISK_FULL] = {503, "disk_full", "the disk of the queue is full"},
    [ING_SPOOL_UNAVAILABLE] = {503, "unavailable", "the queue cannot take mail now"},
    [ING_SPOOL_UNKNOWN] = {503, "unknown", "the queue has not answered: it may have the message"},
    [ING_SPOOL_INVALID] = {500, "invalid", "the queue does not take this message"},
    [ING_SPOOL_HEADER] = {413, "header", "the header is too large"},
    [ING_SPOOL_LOOKUP] = {503, "lookup", "addresses of the header cannot be looked up"},
    [ING_SPOOL_REFUSED] = {422, "refused", "a mail filter refuses this message"},
    [ING_SPOOL_TAKEN] = {422, "key_used", "another request has used this Idempotency-Key, so this was not sent"},
};

static const struct inject_outcome troubles[] = {
    [INJECTION_IN_PROGRESS] = {409, "in_progress", "a request with this key is under way"},
    [INJECTION_NO_USER] = {422, "unknown_recipient", "a domain of ours has no such user"},
    [INJECTION_FAULTY] = {422, "sender_fault", "large receivers would refuse this message"},
    [INJECTION_SUPPRESSED] = {422, "suppressed", "every recipient is on the suppression list"},
    [INJECTION_LOOKUP] = {503, "lookup", "a recipient cannot be looked up now"},
    [INJECTION_REFUSED] = {422, "refused", "a mail filter refuses this message"},
    [INJECTION_DEFERRED] = {503, "deferred", "a mail filter does not take this message now"},
};

static unsigned status_of(const struct injection *one)
{
    return one->trouble != INJECTION_OK ? troubles[one->trouble].status : ing_inject_outcomes[one->status].status;
}

static const char *code_of(const struct injection *one)
{
    return one->trouble != INJECTION_OK ? troubles[one->trouble].code : ing_inject_outcomes[one->status].code;
}

static void add_message(const struct delivery *d, size_t i, struct pr_buf *out)
{
    const struct injection *one = &d->list[i];
    const struct inject_message *m = &d->request.messages[i];
    pr_json(out, J_OPEN_OBJECT(NULL), one->status == ING_SPOOL_OK ? J_STR("id", one->id) : J_STR("error", code_of(one)),
            J_IF(one->suppressed.len > 0, J_ARRAY("suppressed", J_RAW(NULL, pr_buf_slice(&one->suppressed)))), J_OPEN_ARRAY("recipients"));
    for (size_t k = 0; k < m->n_rcpts; k++)
        pr_json(out, J_SLICE(NULL, m->rcpts[k].address));
    pr_json(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT);
}

/* The failure that decides the status: one that another try may mend comes first. A permanent failure counts only if no
 * message was stored. */
static const struct injection *worst(const struct delivery *d, size_t stored)
{
    const struct injection *bad = NULL;
    for (size_t i = 0; i < d->n_given; i++) {
        const struct injection *one = &d->list[i];
        bool later = one->status != ING_SPOOL_OK && (status_of(one) == 503 || status_of(one) == 409);
        if (later)
            return one;
        if (one->status != ING_SPOOL_OK && stored == 0)
            bad = one;
    }
    return bad;
}

static void add_error(struct delivery *d, const struct injection *bad, bool partial, struct pr_buf *out)
{
    struct pr_buf text = {0};
    pr_buf_str(&text,
               bad->trouble != INJECTION_OK ? troubles[bad->trouble].text : ing_inject_outcomes[bad->status].text);
    if (bad->why[0] != '\0')
        pr_buf_printf(&text, ": %s", bad->why);
    if (bad->trouble == INJECTION_NO_USER) {
        pr_buf_str(&text, ": ");
        pr_buf_add(&text, bad->rcpts[bad->wrong].address);
    }
    if (bad->trouble == INJECTION_FAULTY)
        pr_buf_printf(&text, ": %s", pr_buf_cstr(&d->fault));
    if (partial)
        pr_buf_str(&text, "; with an Idempotency-Key the request can be sent again as it is");
    pr_json(out, J_OBJECT("error", J_STR("code", partial ? "partial" : code_of(bad)), J_SLICE("message", pr_buf_slice(&text))));
    pr_buf_fini(&text);
}

static void answer(struct delivery *d, struct pr_http_response *out)
{
    size_t stored = 0, n = d->n_given;
    for (size_t i = 0; i < n; i++)
        stored += d->list[i].status == ING_SPOOL_OK;
    const struct injection *bad = worst(d, stored);
    pr_json(&out->body, J_OPEN_OBJECT(NULL));
    if (bad != NULL) {
        out->status = status_of(bad);
        out->retry_after_s = out->status == 503 ? 5 : out->status == 409 ? 1 : 0;
        add_error(d, bad, stored > 0, &out->body);
    }
    pr_json(&out->body, J_UINT("accepted", stored), J_OPEN_ARRAY("messages"));
    for (size_t i = 0; i < n; i++)
        add_message(d, i, &out->body);
    pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}

static void note(const struct delivery *d, uint64_t since_ms)
{
    const struct shared *sh = d->in->shared;
    const struct mail_marks *is = &d->marked.marks;
    for (size_t i = 0; i < d->n_given; i++) {
        const struct injection *one = &d->list[i];
        const struct inject_message *m = &d->request.messages[i];
        if (one->status != ING_SPOOL_OK)
            continue;
        pr_metric_inc2(sh->metrics, IM_ACCEPTED, ing_im_listener(sh->table, "http"), IM_AUTH_API);
        pr_metric_observe(sh->metrics, IM_MESSAGE_SIZE, 0, 0, 0, d->sizes[i]);
        pr_info(sh->log, "accepted", PR_S("id", one->id), PR_S("client", d->client), PR_SL("login", d->token->name),
                PR_SL("from", d->request.sender), PR_SL("to", m->rcpts[0].address), PR_U("rcpts", m->n_rcpts),
                PR_U("size", d->sizes[i]), PR_U("duration_ms", pr_clock_now().mono.ms - since_ms),
                PR_SL("tenant", is->of[MAIL_MARK_TENANT]), PR_S("class", pr_mail_class_names[d->marked.class_]),
                PR_SL_IF("campaign", is->of[MAIL_MARK_CAMPAIGN]));
        for (unsigned k = 0; k < MAIL_MARK_NR; k++)
            if (d->marked.why[k] != NULL)
                ing_marks_warn(sh->log, pr_slice_str(one->id), d->client, d->token->name, (enum mail_mark)k, d->marked.passed_over[k],
                               d->marked.why[k]);
    }
}

/* ---- the request ---- */

struct params {
    struct inject_param *list;
    size_t n, cap;
};

static void on_param(void *data, const char *name, const char *value)
{
    struct params *p = data;
    PR_ARRAY_GROW(p->list, p->n, p->cap, 8);
    p->list[p->n++] = (struct inject_param){name, value};
}

static bool read_body(struct delivery *d, struct pr_slice type, struct pr_slice body, const struct params *p)
{
    const struct pr_config *c = d->policy->config;
    struct inject_limits limits = {c->ingress.message_size_max, c->ingress.recipients_max, c->ingress.hops_max,
                                   &d->policy->mark_fields, {c->queue.timing.release_max_ms, c->queue.timing.deliver_by_min_ms},
                                   pr_clock_now().wall};
    struct inject_request *r = &d->request;
    if (pr_slice_ieq_str(type, "message/rfc822") || pr_slice_ieq_str(type, "message/global"))
        return ing_inject_read_raw(r, &limits, body, p->list, p->n);
    if (!pr_slice_ieq_str(type, "application/json")) {
        r->status = 415;
        struct pr_slice said = type.len == 0 ? PR_SLICE_LIT("missing") : pr_slice_head(type, 100);
        pr_buf_printf(&r->error, "Content-Type is %.*s: send application/json or message/rfc822, and say so there", PR_SLICE_ARG(said));
        return false;
    }
    if (p->n > 0) {
        r->status = 422;
        pr_buf_printf(&r->error, "the query has \"%.80s\", but only message/rfc822 has parameters there: write it into the body",
                      p->list[0].name);
        return false;
    }
    return ing_inject_read_json(r, &limits, body);
}

static bool read_request(struct delivery *d, const struct pr_http_request *req)
{
    struct params p = {.list = NULL};
    struct pr_slice rest, type = pr_slice_str(pr_http_header(req, "Content-Type"));
    pr_http_params(req, on_param, &p);
    bool ok = read_body(d, pr_slice_trim(pr_slice_cut(type, ';', &rest)), pr_http_body(req), &p);
    pr_free(p.list);
    return ok;
}

/* Checks both the envelope sender and the From field. False: out names the wrong address. */
static bool may_send(const struct delivery *d, struct pr_http_response *out)
{
    const struct inject_request *r = &d->request;
    bool from = pr_token_may_send(d->token, r->from);
    struct pr_slice wrong = from ? r->sender : r->from;
    if (from && (r->sender.len == 0 || pr_token_may_send(d->token, r->sender)))
        return true;
    if (wrong.len == 0)
        pr_http_error(out, 403, "sender_refused", "this token may send as %.*s only: the From field has to name one such address",
                      PR_SLICE_ARG(d->token->senders));
    else
        pr_http_error(out, 403, "sender_refused", "this token may not send as <%.*s>, which %s names; it may as %.*s", PR_SLICE_ARG(wrong),
                      from ? "the envelope" : "the From field", PR_SLICE_ARG(d->token->senders));
    return false;
}

static void say_error(struct inject_request *r, struct pr_http_response *out)
{
    const char *code = r->status == 400   ? "bad_request"
                       : r->status == 413 ? "too_large"
                       : r->status == 415 ? "unsupported_type"
                                          : "invalid";
    pr_http_error(out, r->status, code, "%s", pr_buf_cstr(&r->error));
}

/* Has the queue stored any of the messages, or may it have? */
static bool any_stored(const struct delivery *d)
{
    for (size_t i = 0; i < d->n_given; i++)
        if (d->list[i].status == ING_SPOOL_OK || d->list[i].status == ING_SPOOL_UNKNOWN)
            return true;
    return false;
}

static void say_key_used(struct pr_http_response *out)
{
    pr_http_error(out, 422, "key_used", "another request has used this Idempotency-Key, so nothing was sent: use a new key for each "
                                        "request");
}

/* The queue cannot take a message now, so the ones after it are not tried. */
static void postpone_rest(struct delivery *d, size_t i)
{
    const struct injection *last = &d->list[i];
    enum ing_spool_status status = last->status == ING_SPOOL_UNKNOWN ? ING_SPOOL_UNAVAILABLE : last->status;
    for (i++; i < d->request.n_messages; i++)
        d->list[i] = (struct injection){.status = status, .trouble = last->trouble};
    d->n_given = d->request.n_messages;
}

/* What the answer about a message under a key says of the key. */
enum key_state { KEY_OPEN, KEY_OURS, KEY_TAKEN, KEY_LATER };

static enum key_state key_after(const struct injection *one)
{
    if (one->status == ING_SPOOL_TAKEN)
        return KEY_TAKEN;
    if (one->status == ING_SPOOL_OK || one->trouble == INJECTION_LOOKUP) /* look-ups one by one would take too long */
        return KEY_OURS;
    return status_of(one) == 503 || status_of(one) == 409 ? KEY_LATER : KEY_OPEN;
}

/* False: the first message could not be made, or (KEY_TAKEN) the queue has another request's messages under this key. */
static bool send_all(struct delivery *d, struct worker *w, enum key_state *ret_key)
{
    *ret_key = d->key.len > 0 ? KEY_OPEN : KEY_OURS;
    for (size_t i = 0; i < d->request.n_messages; i++) {
        if (!send_one(d, i, w) && i == 0)
            return false;
        if (*ret_key == KEY_OURS)
            continue;
        wait_for(d, 0, 0);
        *ret_key = key_after(&d->list[i]);
        if (*ret_key == KEY_TAKEN)
            return false;
        if (*ret_key == KEY_LATER) {
            postpone_rest(d, i);
            return true;
        }
    }
    return true;
}

/* Returns any_stored. */
static bool deliver(struct delivery *d, struct pr_http_response *out)
{
    struct inject_request *r = &d->request;
    struct worker *w = choose_worker(d);
    uint64_t since = pr_clock_now().mono.ms;
    const char *beyond = NULL;
    enum key_state key = KEY_OURS;
    bool ok = true;
    d->list = pr_calloc(r->n_messages, sizeof *d->list);
    d->sizes = pr_calloc(r->n_messages, sizeof *d->sizes);
    pthread_mutex_init(&d->lock, NULL);
    pthread_cond_init(&d->changed, NULL);
    /* Check all messages before sending the first. */
    for (size_t i = 0; i < r->n_messages && ok; i++)
        ok = ing_inject_check(r, i);
    if (ok)
        beyond = beyond_limits(d, w);
    if (ok && beyond == NULL)
        ok = send_all(d, w, &key);
    wait_for(d, 0, 0);
    note(d, since);
    if (beyond != NULL) {
        pr_http_error(out, 429, "rate_limited", "%s", beyond);
        out->retry_after_s = 30;
    } else if (key == KEY_TAKEN) {
        say_key_used(out);
    } else if (ok) {
        answer(d, out);
    } else {
        say_error(r, out);
    }
    bool stored = any_stored(d);
    pthread_cond_destroy(&d->changed);
    pthread_mutex_destroy(&d->lock);
    pr_buf_fini(&d->fault);
    for (size_t i = 0; i < d->n_given; i++)
        pr_buf_fini(&d->list[i].suppressed);
    pr_free(d->sizes);
    pr_free(d->list);
    return stored;
}

/* False: another request used this key, and the queue would take these messages for that one's. */
static bool begin_key(struct delivery *d, struct pr_http_response *out)
{
    unsigned char hash[PR_TOKEN_HASH_LEN];
    if (d->key.len == 0 || !pr_token_derive(d->token, d->key, UINT64_MAX, hash))
        return true;
    memcpy(&d->key_id, hash, sizeof d->key_id);
    d->fingerprint = ing_inject_request_hash(&d->request);
    pthread_mutex_lock(&d->in->lock);
    bool ok = ing_inject_keys_begin(&d->in->keys, d->key_id, d->fingerprint, pr_clock_now().mono.ms);
    pthread_mutex_unlock(&d->in->lock);
    if (!ok)
        say_key_used(out);
    return ok;
}

static void end_key(struct delivery *d, bool stored)
{
    if (d->key_id == 0)
        return;
    pthread_mutex_lock(&d->in->lock);
    ing_inject_keys_end(&d->in->keys, d->key_id, stored);
    pthread_mutex_unlock(&d->in->lock);
}

void ing_inject_handle(struct delivery *d, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct inject_request *r = &d->request;
    const char *key = pr_http_header(req, "Idempotency-Key");
    d->key = pr_slice_str(key);
    if (d->key.len > KEY_MAX) {
        pr_http_error(out, 400, "bad_request", "an Idempotency-Key has at most %d octets", KEY_MAX);
        return;
    }
    d->octets = pr_http_body(req).len;
    if (!read_request(d, req) || !ing_inject_decide_marks(r, d->token, d->policy->config, &d->marked))
        say_error(r, out);
    else if (may_send(d, out) && begin_key(d, out)) {
        ing_signers_of_token(d->token->senders, d->marked.marks.of[MAIL_MARK_TENANT], &d->signers);
        bool stored = deliver(d, out);
        pr_buf_fini(&d->signers);
        end_key(d, stored);
    }
    ing_inject_request_fini(r);
}
