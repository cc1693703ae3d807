/* From a request to its answer:
 *   1. inject_request.c parses the request.
 *   2. The messages are made one after the other and given to one worker, as many at a time as the window allows. Each
 *      takes its memory from the budget first.
 *   3. When the queue has committed all of them, the answer lists their ids. Otherwise it says what happened to each.
 *
 * With an Idempotency-Key the token of each message in the queue is derived from the key, so the same request sent
 * again finds the messages that the first one stored. The queue also has a fingerprint of the request, and refuses the
 * messages of another one. So that nothing of that is sent, messages go one by one until one is stored. So do
 * those of a whole batch: the queue admits all of it with its first message. */

#include "common/base/array.h"
#include "common/base/hex.h"
#include "common/conf/feedback.h"
#include "common/mail/mime/header.h"
#include "common/sys/clock.h"
#include "ingress/dialects/gzip.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/http/inject_internal.h"
#include "ingress/inject/marks.h"
#include "ingress/shell/checks/rates.h"
#include "ingress/shell/stages/signers.h"

enum { WINDOW_BYTES = 4 << 20, WINDOW_MESSAGES = 256, YIELD_MESSAGES = 50, KEY_MAX = 255, ID_LEN = 32 };

/* Runs on the worker's thread. */
static void on_done(struct injection *i)
{
    struct delivery *d = i->data;
    budget_give(budget_of(d->in), i->room.cap);
    pr_buf_fini(&i->room);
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
    struct wire_token name;
    pr_random_bytes(name.bytes, sizeof name.bytes);
    *ret = d->tokens != NULL && d->tokens[i].wanted ? d->tokens[i].token : name;
    /* A dialect's batch and a campaign have the same tokens when they are sent again on another day. */
    if (d->manner == NULL && d->key_life != WIRE_KEY_READER)
        name = *ret;
    pr_hex_write(name.bytes, sizeof name.bytes, ret_text);
    ret_text[2 * sizeof ret->bytes] = '\0';
}

static bool make_content(struct delivery *d, size_t i, struct pr_slice id, struct pr_buf *out)
{
    const struct inject_message *m = &d->request.messages[i];
    pr_wall now = pr_clock_now().wall;
    struct pr_slice hostname = pr_slice_str(d->policy->config->hostname);
    bool is_customer = d->token->source == PRINCIPAL_CREDENTIAL;
    struct mail_received trace = {.helo = d->token->name,
                                  .client_name = pr_slice("", 0),
                                  .hides_client = is_customer && d->policy->config->customers.hide_client,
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
                                .audience = d->marked.audience,
                                .pool = d->marked.marks.of[MAIL_MARK_POOL],
                                .client_address = pr_slice_str(d->client),
                                .helo = d->token->name,
                                .protocol = d->in->tls ? PR_SLICE_LIT("HTTPS") : PR_SLICE_LIT("HTTP"),
                                .arrival = pr_clock_now().wall,
                                .size_bytes = body->len,
                                .timing = r->timing,
                                .lifetime_s = r->lifetime_s,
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

/* The window of a request shrinks to its tenant's share. False: that has no memory even for one message. */
static bool take_share(struct delivery *d, size_t bytes)
{
    while (d->use->shares != NULL) {
        pthread_mutex_lock(&d->lock);
        size_t n = d->under_way, all = d->bytes + bytes;
        pthread_mutex_unlock(&d->lock);
        if ((n == 0 || ing_share_slots(d->use, n, all)) && ing_share_memory(d->use, d->kept + all))
            break;
        if (n == 0) {
            ing_share_blame(d->use, SHARE_MEMORY);
            return false;
        }
        wait_for(d, n / 2, SIZE_MAX);
    }
    return true;
}

/* A small request can describe a large message, so the memory for making it is taken first. For a moment its texts
 * exist twice; that may exceed the budget, or a message that fits could not be made. */
static enum ing_spool_status make_in_budget(struct delivery *d, size_t i, struct pr_slice id, struct pr_buf *out)
{
    size_t bytes = d->request.messages[i].size_bytes > INJECT_SMALL_BYTES ? d->request.messages[i].size_bytes : 0;
    if (bytes == 0)
        return make_content(d, i, id, out) ? ING_SPOOL_OK : ING_SPOOL_INVALID;
    if (!take_share(d, bytes))
        return ING_SPOOL_OVER_SHARE;
    if (!take_memory(d, bytes))
        return ING_SPOOL_MEMORY;
    budget_force(budget_of(d->in), bytes);
    bool made = make_content(d, i, id, out);
    budget_give(budget_of(d->in), 2 * bytes);
    return made ? ING_SPOOL_OK : ING_SPOOL_INVALID;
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

/* Equal lines of a stream have one token, which cannot be under way twice. */
static void wait_for_twin(struct delivery *d, size_t i)
{
    for (size_t k = 0; k < i && d->request.streamed && d->key.len > 0; k++)
        if (memcmp(&d->list[k].token, &d->list[i].token, sizeof d->list[i].token) == 0)
            wait_for(d, 0, 0);
}

/* False: the message could not be made; the request holds the error. */
static bool send_one(struct delivery *d, size_t i, struct worker *w)
{
    struct injection *one = &d->list[i];
    char id[ID_LEN + 1];
    size_t followers = d->whole && !d->admitted ? d->request.n_messages - i - 1 + d->beside : 0;
    pr_buf_fini(&one->suppressed); /* of an earlier try */
    *one = (struct injection){.has_token = d->key.len > 0,
                              .composed = d->request.raw.ptr == NULL,
                              .holder = d->token->source == PRINCIPAL_CREDENTIAL ? d->token : NULL,
                              .request = d->fingerprint,
                              .key_life = d->key_life,
                              .lasting = d->manner != NULL && d->manner->by_address,
                              .keeps_suppressed = d->manner != NULL,
                              .followers = (uint32_t)followers,
                              .admitted = d->admitted,
                              .timeout_ms = d->policy->config->ingress.commit_timeout_ms,
                              .done = on_done,
                              .data = d,
                              .status = ING_SPOOL_MEMORY};
    d->n_given++;
    if (ing_inject_answer_repeat(d, i))
        return true;
    bool bad = d->request.messages[i].fault.status != 0;
    if (!bad)
        make_name(d, i, &one->token, id);
    enum ing_spool_status made = bad ? ING_SPOOL_INVALID : make_in_budget(d, i, pr_slice(id, ID_LEN), &one->body);
    if (made != ING_SPOOL_OK) {
        pr_buf_fini(&one->body);
        one->status = made;
        return made != ING_SPOOL_INVALID;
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
    one->envelope = make_envelope(d, &one->body);
    (void)ing_inject_data(&d->request, i, &one->room, &one->envelope); /* ing_inject_check has tried it */
    bool has_share = take_share(d, one->body.cap + one->room.cap);
    if (!has_share || !take_memory(d, one->body.cap + one->room.cap)) {
        one->status = has_share ? ING_SPOOL_MEMORY : ING_SPOOL_OVER_SHARE;
        pr_buf_fini(&one->body);
        pr_buf_fini(&one->room);
        return true;
    }
    one->held = one->body.cap;
    one->envelope.smtputf8 |= d->request.messages[i].utf8;
    one->envelope.timing = *ing_inject_timing(&d->request, i);
    if (then == PR_FAULT_HOLD)
        one->envelope.hold = pr_buf_slice(&d->fault);
    one->rcpts = d->request.messages[i].rcpts;
    one->n_rcpts = d->request.messages[i].n_rcpts;
    wait_for_twin(d, i);
    wait_for(d, WINDOW_MESSAGES, WINDOW_BYTES);
    inject_delivery_give(d, i, w);
    return true;
}

static size_t first_size(struct delivery *d)
{
    static const char id[ID_LEN + 1] = "00000000000000000000000000000000";
    struct pr_buf content = {0};
    const struct inject_message *first = &d->request.messages[0];
    enum ing_spool_status made = first->fault.status == 0 ? make_in_budget(d, 0, pr_slice_str(id), &content) : ING_SPOOL_INVALID;
    size_t size = made == ING_SPOOL_OK ? content.len : made == ING_SPOOL_INVALID ? 0 : first->size_bytes;
    pr_buf_fini(&content);
    pr_buf_clear(&d->request.error); /* sending finds it again */
    return size;
}

/* For ingress.rates each message counts as large as the request that describes it. */
struct ing_denial ing_inject_admit(struct delivery *d, size_t n, size_t n_rcpts)
{
    const struct pr_config *c = d->latest->config;
    struct pr_slice tenant = d->marked.marks.of[MAIL_MARK_TENANT];
    bool is_customer = d->token->source == PRINCIPAL_CREDENTIAL;
    bool may_be_stored =
        is_customer || (!pr_slice_eq_str(tenant, "default") && atomic_load(&ing_worker_state(d->worker)->has_domains));
    bool may_have_plan = may_be_stored && !d->no_plan;
    if (n == 0 || (!may_have_plan && c->ingress.rates_of == 0))
        return (struct ing_denial){0};
    const struct rates_bulk rates = {
        d->latest, d->request.sender, d->token->name, d->token->marks.of[MAIL_MARK_TENANT], n, n_rcpts, (d->octets + d->template_bytes) * n};
    struct intake in = {.worker = d->worker,
                        .config = c,
                        .tenant = may_have_plan ? tenant : PR_SLICE_LIT(""),
                        .credential = is_customer ? d->token : NULL,
                        .sender = d->request.sender,
                        .rates = c->ingress.rates_of != 0 ? &rates : NULL,
                        .recipients = n_rcpts,
                        .facts = {d->marked.class_, d->whole ? n : 0, .message_bytes = d->whole ? first_size(d) : 0}};
    ing_errand_intake(&in, &d->denial);
    d->no_plan = !in.limited;
    const char *rule = in.ask.by != NULL && in.ask.by->label != NULL ? in.ask.by->label : in.denial.rule;
    if (in.facts.exceeded != ING_LIMIT_NONE)
        pr_info(d->in->shared->log, "inject_refused", PR_SL("login", d->token->name), PR_S("reason", "rate"),
                PR_S("rule", rule));
    return in.denial;
}

/* All messages of a request go to one worker, because what arrives in one turn of its loop goes to the queue together.
 * The same key always leads to the same worker, which notices a request still under way. */
static struct worker *choose_worker(const struct delivery *d)
{
    struct inject *in = d->in;
    uint64_t n = d->key.len > 0 ? pr_hash(d->key, 0) : atomic_fetch_add(&in->turn, 1);
    return in->workers[n % in->n_workers];
}

static void note(const struct delivery *d, uint64_t since_ms)
{
    const struct shared *sh = d->in->shared;
    const struct mail_marks *is = &d->marked.marks;
    for (size_t i = 0; i < d->n_given; i++) {
        const struct injection *one = &d->list[i];
        const struct inject_message *m = &d->request.messages[i];
        if (one->status != ING_SPOOL_OK || ing_inject_is_repeat(d, i))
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

struct inject_limits ing_inject_limits(const struct delivery *d)
{
    const struct pr_config *c = d->policy->config;
    return (struct inject_limits){c->ingress.message_size_max, c->ingress.recipients_max, c->ingress.hops_max,
                                  &d->policy->mark_fields, {c->queue.timing.release_max_ms, c->queue.timing.deliver_by_min_ms},
                                  pr_clock_now().wall, pr_config_makes_links(c), ing_inject_load_template, c->keep.n_rules > 0};
}

static bool read_body(struct delivery *d, struct pr_slice type, struct pr_slice body, const struct params *p)
{
    struct inject_limits limits = ing_inject_limits(d);
    struct inject_request *r = &d->request;
    if (pr_slice_ieq_str(type, "message/rfc822") || pr_slice_ieq_str(type, "message/global"))
        return ing_inject_read_raw(r, &limits, body, p->list, p->n);
    if (!pr_slice_ieq_str(type, "application/json")) {
        r->status = 415;
        struct pr_slice said = type.len == 0 ? PR_SLICE_LIT("missing") : pr_slice_head(type, 100);
        pr_buf_printf(&r->error, "Content-Type is %.*s: send application/json or message/rfc822 instead" INJECT_STREAM_HINT,
                      PR_SLICE_ARG(said));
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

static bool read_request(struct delivery *d, const struct pr_http_request *req, struct pr_slice body)
{
    struct params p = {.list = NULL};
    struct pr_slice rest, type = pr_slice_str(pr_http_header(req, "Content-Type"));
    pr_http_params(req, on_param, &p);
    bool ok = read_body(d, pr_slice_trim(pr_slice_cut(type, ';', &rest)), body, &p);
    for (size_t i = 0; !ok && i < p.n; i++)
        ing_inject_note_field(d, pr_slice_str(p.list[i].name), pr_slice_str(p.list[i].value));
    pr_free(p.list);
    return ok;
}

/* Checks both the envelope sender and the From field. False: out names the wrong address. */
static bool may_send(const struct delivery *d, struct pr_http_response *out)
{
    const struct inject_request *r = &d->request;
    bool from = pr_principal_may_send(d->token, r->from, NULL);
    struct pr_slice wrong = from ? r->sender : r->from;
    if (from && (r->sender.len == 0 || pr_principal_may_send(d->token, r->sender, NULL)))
        return true;
    if (wrong.len == 0)
        pr_http_error(out, 403, "sender_refused", "this token may send as %.*s only: the From field has to name one such address",
                      PR_SLICE_ARG(d->token->senders));
    else
        pr_http_error(out, 403, "sender_refused", "this token may not send as <%.*s>, which %s names; it may send as %.*s", PR_SLICE_ARG(wrong),
                      from ? "the envelope" : "the From field", PR_SLICE_ARG(d->token->senders));
    return false;
}

void ing_inject_say_error(struct inject_request *r, struct pr_http_response *out)
{
    const char *code = r->status == 400   ? "bad_request"
                       : r->status == 413 ? "too_large"
                       : r->status == 415 ? "unsupported_type"
                       : r->status == 503 ? "unavailable"
                                          : "invalid";
    pr_http_error(out, r->status, code, "%s", pr_buf_cstr(&r->error));
    out->retry_after_s = r->status == 503 ? 5 : 0;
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

static enum key_state key_after(const struct delivery *d, const struct injection *one)
{
    if (one->status == ING_SPOOL_TAKEN)
        return KEY_TAKEN;
    /* Look-ups one by one would take too long. */
    if (one->status == ING_SPOOL_OK || (one->trouble == INJECTION_LOOKUP && !d->whole))
        return KEY_OURS;
    return ing_inject_may_retry(one) ? KEY_LATER : KEY_OPEN;
}

/* Without a key, a message that the queue may have must not be sent again. */
static bool is_worth_waiting(const struct delivery *d, const struct injection *one)
{
    if (one->status == ING_SPOOL_UNKNOWN && d->key.len == 0)
        return false;
    if (d->admitted)
        return ing_inject_may_retry(one);
    bool no_leader = one->status == ING_SPOOL_UNAVAILABLE || one->status == ING_SPOOL_UNKNOWN;
    return d->manner != NULL && (one->trouble == INJECTION_IN_PROGRESS || (one->trouble == INJECTION_OK && no_leader));
}

/* Waits for the answers. It sees a batch that is admitted, and clients that try only once, through the change of a
 * leader or a filter's restart. Only one message probes meanwhile. */
static void settle(struct delivery *d, pr_mono until)
{
    wait_for(d, 0, 0);
    for (size_t i = 0, n = d->n_given; i < n;) {
        if (!is_worth_waiting(d, &d->list[i])) {
            i++;
            continue;
        }
        if (!ing_inject_wait(d->in, until))
            return;
        (void)send_one(d, i, d->worker);
        wait_for(d, 0, 0);
        for (size_t k = i + 1; k < n && !is_worth_waiting(d, &d->list[i]); k++)
            if (is_worth_waiting(d, &d->list[k]))
                (void)send_one(d, k, d->worker);
        wait_for(d, 0, 0);
        d->n_given = n;
    }
}

/* False: the first message could not be made, or (KEY_TAKEN) the queue has another request's messages under this key. */
static bool send_all(struct delivery *d, struct worker *w, enum key_state *ret_key)
{
    pr_mono until = d->manner != NULL ? d->manner->until : pr_mono_add(pr_clock_now().mono, INJECT_WAIT_MS);
    /* The lines of a stream stand alone: the queue refuses each one that another message has used the key for. */
    *ret_key = d->whole || (d->key.len > 0 && !d->request.streamed && d->manner == NULL) ? KEY_OPEN : KEY_OURS;
    for (size_t i = 0; i < d->request.n_messages; i++) {
        ing_inject_pace(d->use);
        if (!send_one(d, i, w) && i == 0 && !d->request.lenient)
            return false;
        if (*ret_key == KEY_OURS)
            continue;
        settle(d, until);
        *ret_key = key_after(d, &d->list[i]);
        d->admitted = d->whole && *ret_key == KEY_OURS;
        if (*ret_key == KEY_TAKEN)
            return false;
        if (*ret_key == KEY_LATER) {
            postpone_rest(d, i);
            return true;
        }
    }
    settle(d, until);
    return true;
}

static void count_batch(struct delivery *d, void (*count)(struct pr_fair *, struct pr_slice, uint64_t))
{
    if (!d->whole)
        return;
    pthread_mutex_lock(&d->in->lock);
    d->beside = pr_fair_used(&d->in->batches, d->marked.marks.of[MAIL_MARK_TENANT]);
    count(&d->in->batches, d->marked.marks.of[MAIL_MARK_TENANT], d->request.n_messages);
    pthread_mutex_unlock(&d->in->lock);
}

bool ing_inject_send(struct delivery *d, struct pr_http_response *out)
{
    struct inject_request *r = &d->request;
    uint64_t since = pr_clock_now().mono.ms;
    enum key_state key = KEY_OURS;
    d->list = pr_calloc(r->n_messages, sizeof *d->list);
    d->sizes = pr_calloc(r->n_messages, sizeof *d->sizes);
    d->n_given = 0;
    bool yields = d->marked.class_ == MAIL_CLASS_BULK && r->n_messages >= YIELD_MESSAGES;
    const struct inject_work before = yields ? ing_inject_work() : (struct inject_work){0};
    count_batch(d, pr_fair_take);
    bool ok = send_all(d, d->worker, &key);
    count_batch(d, pr_fair_return);
    (void)ing_share_slots(d->use, 0, 0);
    note(d, since);
    ing_inject_results_add(d);
    if (key == KEY_TAKEN)
        say_key_used(out);
    else if (!ok)
        ing_inject_say_error(r, out);
    for (size_t i = 0; i < d->n_given; i++)
        pr_buf_fini(&d->list[i].suppressed);
    pr_free(d->sizes);
    pr_free(d->list);
    if (yields)
        ing_inject_yield(before);
    return ok;
}

void ing_inject_deliver(struct delivery *d, struct pr_http_response *out)
{
    struct inject_request *r = &d->request;
    size_t n = 0, n_rcpts = 0;
    if (r->n_messages > 1 && !ing_inject_take_turn(d->in, d->use, out))
        return;
    /* Check all messages before sending the first. */
    for (size_t i = 0; i < r->n_messages; i++) {
        ing_inject_pace(d->use);
        if (ing_inject_check(r, i)) {
            n++;
        } else if (!r->lenient) {
            ing_inject_say_error(r, out);
            return;
        }
    }
    if (d->manner != NULL && d->manner->test)
        return;
    d->whole = n > 1 && !pr_slice_eq_str(d->marked.marks.of[MAIL_MARK_TENANT], "default");
    const struct inject_outcome *trouble = ing_inject_find_repeats(d);
    if (trouble != NULL) {
        pr_http_error(out, trouble->status, trouble->code, "%s", trouble->text);
        out->retry_after_s = 5;
        return;
    }
    for (size_t i = 0; i < r->n_messages; i++) {
        if (ing_inject_is_repeat(d, i))
            n--;
        else if (r->messages[i].fault.status == 0)
            n_rcpts += r->messages[i].n_rcpts;
    }
    struct ing_denial refusal = ing_inject_admit(d, n, n_rcpts);
    if (refusal.status != 0) {
        pr_http_error(out, refusal.status, refusal.code, "%s", refusal.reply.text);
        out->retry_after_s = refusal.retry_after_s;
    } else if (ing_inject_send(d, out)) {
        ing_inject_results_answer(d, out);
    }
}

/* 0: it has none. */
static uint64_t key_id_of(const struct delivery *d)
{
    unsigned char hash[PR_TOKEN_HASH_LEN];
    uint64_t id = 0;
    if (d->key.len > 0 && pr_token_derive(d->token, d->key, UINT64_MAX, hash))
        memcpy(&id, hash, sizeof id);
    return id;
}

uint64_t ing_inject_key_age(const struct delivery *d)
{
    uint64_t id = key_id_of(d);
    pthread_mutex_lock(&d->in->lock);
    uint64_t age_ms = ing_inject_keys_age(&d->in->keys, id, pr_clock_now().mono.ms);
    pthread_mutex_unlock(&d->in->lock);
    return age_ms;
}

static bool use_campaign_as_key(struct delivery *d, struct pr_http_response *out)
{
    d->key = d->marked.marks.of[MAIL_MARK_CAMPAIGN];
    d->fingerprint = WIRE_KEY_READER_REQUEST;
    if (d->key.len == 0)
        pr_http_error(out, 422, "invalid", "once=true needs a campaign in the first line");
    return d->key.len > 0;
}

/* False: another request used this key, and the queue would take these messages for that one's. */
static bool begin_key(struct delivery *d, struct pr_http_response *out)
{
    if (d->key_life == WIRE_KEY_READER)
        return use_campaign_as_key(d, out);
    d->key_id = key_id_of(d);
    if (d->key_id == 0)
        return true;
    if (d->manner == NULL || d->manner->has_own_key)
        d->key_life = WIRE_KEY_MAILING;
    d->fingerprint = d->manner != NULL ? d->manner->fingerprint : ing_inject_request_hash(&d->request);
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

bool ing_inject_read_key(struct delivery *d, const struct pr_http_request *req, struct pr_http_response *out)
{
    d->key = pr_slice_str(pr_http_header(req, "Idempotency-Key"));
    if (d->key.len > KEY_MAX)
        pr_http_error(out, 400, "bad_request", "an Idempotency-Key has at most %d octets", KEY_MAX);
    return d->key.len <= KEY_MAX;
}

bool ing_inject_open(struct delivery *d, struct pr_http_response *out)
{
    d->parsed = true;
    if (!ing_inject_decide_marks(&d->request, d->token, d->policy->config, &d->marked)) {
        ing_inject_say_error(&d->request, out);
        return false;
    }
    if (!may_send(d, out) || !begin_key(d, out))
        return false;
    ing_signers_of(d->policy->config, d->token, d->marked.marks.of[MAIL_MARK_TENANT], pr_slice("", 0), &d->signers);
    pthread_mutex_init(&d->lock, NULL);
    pthread_cond_init(&d->changed, NULL);
    d->worker = choose_worker(d);
    return true;
}

void ing_inject_close(struct delivery *d)
{
    if (d->worker != NULL) {
        end_key(d, d->results.stored && !d->dry_run);
        pthread_cond_destroy(&d->changed);
        pthread_mutex_destroy(&d->lock);
    }
    d->worker = NULL;
    pr_free(d->tokens);
    d->tokens = NULL;
    json_decref(d->addressed);
    d->addressed = NULL;
    budget_give(budget_of(d->in), d->body_held);
    d->body_held = 0;
    pr_buf_fini(&d->unzipped);
    pr_buf_fini(&d->fault);
    pr_buf_fini(&d->denial);
    pr_buf_fini(&d->signers);
    pr_buf_fini(&d->results.list);
    pr_buf_fini(&d->results.text);
}

void ing_inject_handle(struct delivery *d, const struct pr_http_request *req, struct pr_slice body, struct pr_http_response *out)
{
    if (!ing_inject_read_key(d, req, out))
        return;
    d->octets = d->kept = body.len;
    ing_inject_pace(d->use);
    bool plain = !ing_gzip_begins(body) || ing_inject_take_body(d, &body, true, out);
    if (plain && !read_request(d, req, body))
        ing_inject_say_error(&d->request, out);
    else if (plain && ing_inject_open(d, out))
        ing_inject_deliver(d, out);
    ing_inject_record_refused(d, out);
    ing_inject_close(d);
    ing_inject_request_fini(&d->request);
}
