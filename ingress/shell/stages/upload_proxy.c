/* upload_proxy.c - a content filter before the queue (Postfix: smtpd_proxy_filter): the client's answer is the filter's.
 *
 *   1. The content stays here until it is complete, so a slow client occupies no process of the filter.
 *   2. The filter gets it by SMTP, on a connection of its own, with the client's address (XFORWARD). It hands on what it accepts
 *      to a listener with `filtered`, and only then answers.
 *   3. Accepted for all: the upload ends here. Refused for all: the client hears why. If the filter takes it for some recipients
 *      only, the client cannot be told; the queue gets the message for the others, tries the filter again, and reports.
 *   4. A filter that does not answer, or not in the manner of SMTP: ingress.proxy_filter.default_action.
 *
 * The SMTP client is that of the deliverer. If the client goes away meanwhile, the connection is closed, and then all is freed. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/receiving/marks.h"
#include "common/link/customers.h"
#include "common/net/failures.h"
#include "common/sys/clock.h"
#include "common/mail/mime/signers.h"
#include "common/net/stream.h"
#include "common/mail/client/client.h"
#include "common/mail/gather.h"
#include "ingress/shell/stages/pieces.h"
#include "ingress/shell/worker_internal.h"

enum { ANSWERS = 3, OUTPUT_MAX = 512 * 1024, GOODBYE_MS = 1000 };

struct upload_proxy {
    struct upload *upload;   /* NULL: nobody waits any more */
    struct lookups *lookups; /* also keep the worker until all is freed */
    const char *filter;      /* filter:NAME */
    struct pieces pieces;
    struct pr_arena arena;
    struct mail_rcpt *rcpts;
    size_t n, next;          /* next: the first recipient that the filter has not heard of */
    struct mail_group group; /* those of the transaction under way */
    struct dlv_mail mail;
    struct dlv_client *client;
    struct pr_stream *stream;
    struct pr_buf send, marks; /* marks: header fields for the listener behind the filter */
    size_t chunk;
    bool wants;              /* a chunk, as soon as there is room for it */
    uv_getaddrinfo_t lookup;
    uv_timer_t timer;
    pr_mono until;
    unsigned open;           /* look-up, timer and stream: end before the memory is freed */
    bool ended;
    size_t accepted, n_left;
    struct mail_rcpt *left;  /* recipients whose mail it has not taken */
    uint16_t code;           /* of its first refusal; 0: there was none */
    struct pr_slice enhanced, text, id; /* id: where the message is now */
};

uint64_t ing_proxy_filter_ms(const struct pr_config *c, const struct pr_conf_listener *l)
{
    return l->proxy_filter == NULL ? 0 : ANSWERS * c->ingress.proxy_filter.timeout_ms;
}

/* ---- life ---- */

static void maybe_free(struct upload_proxy *p)
{
    if (p->open > 0 || p->upload != NULL)
        return;
    dlv_client_free(p->client);
    pr_arena_fini(&p->arena);
    pr_buf_fini(&p->send);
    pr_buf_fini(&p->marks);
    ing_lookups_unref(p->lookups);
    pr_free(p);
}

static void on_timer_closed(uv_handle_t *h)
{
    struct upload_proxy *p = h->data;
    p->open--;
    maybe_free(p);
}

/* The conversation is over, whatever the filter still says. */
static void hang_up(struct upload_proxy *p)
{
    if (p->ended)
        return;
    p->ended = true;
    uv_close((uv_handle_t *)&p->timer, on_timer_closed);
    if (p->stream == NULL)
        return;
    bool rests = p->client != NULL && dlv_client_was_ready(p->client) && !dlv_client_closed(p->client) && dlv_client_idle(p->client);
    pr_stream_write(p->stream, rests ? PR_SLICE_LIT("QUIT\r\n") : pr_slice("", 0));
    pr_stream_close(p->stream, rests ? GOODBYE_MS : 0);
}

static struct upload_proxy *of(struct stage *s) { return pr_container_of(s, struct upload_proxy, pieces.stage); }

static void on_free(struct stage *s)
{
    struct upload_proxy *p = of(s);
    p->upload = NULL;
    ing_pieces_fini(&p->pieces);
    if (p->until.ms > 0)
        hang_up(p);
    maybe_free(p);
}

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    if (origin->proxy_filter == NULL || origin->unchecked)
        return true;
    if (!ing_upload_reserve(u))
        return false;
    struct upload_proxy *p = pr_new(struct upload_proxy);
    p->upload = u;
    p->lookups = ing_lookups_ref(origin->lookups);
    p->filter = origin->proxy_filter;
    ing_pieces_join(&p->pieces, u, &ing_stage_proxy);
    return true;
}

/* ---- the end ---- */

static void store(struct upload_proxy *p)
{
    ing_stage_agreed(p->upload);
    ing_pieces_go_on(&p->pieces);
}

/* The filter has not done its part. */
static void fall_back(struct upload_proxy *p, const char *why)
{
    static const char *const names[] = {"accept", "tempfail", "reject", "queue"};
    enum pr_filter_default action = p->lookups->config->ingress.proxy_filter.default_action;
    pr_warn(p->pieces.stage.context->log, "proxy_filter_failed", PR_SL("upload", ing_upload_token(p->upload)),
            PR_S("filter", p->filter + sizeof PR_FILTER_PREFIX - 1), PR_S("action", names[action]), PR_S("error", why));
    if (p->lookups == p->lookups->worker->lookups) /* a reload may have removed the filter */
        pr_server_failed(p->pieces.stage.context->log, "proxy filter", p->filter + sizeof PR_FILTER_PREFIX - 1, pr_slice_str(why));
    if (action == PR_FILTER_TEMPFAIL) {
        ing_upload_refuse_with(p->upload, "proxy_filter", 451, PR_SLICE_LIT("4.3.0"), PR_SLICE_LIT("Our content filter does not answer, try again later"));
        return;
    }
    if (action == PR_FILTER_REJECT) {
        ing_upload_refuse_with(p->upload, "proxy_filter", 550, PR_SLICE_LIT("5.7.1"), PR_SLICE_LIT("Our content filter does not answer"));
        return;
    }
    if (action == PR_FILTER_QUEUE)
        ing_upload_filter(p->upload, p->filter);
    store(p);
}

/* The filter has answered for all recipients, or ended the conversation. */
static void conclude(struct upload_proxy *p, const char *why)
{
    if (p->ended)
        return;
    hang_up(p);
    if (p->upload == NULL)
        return;
    for (; p->next < p->n; p->next++)
        p->left[p->n_left++] = p->rcpts[p->next];
    if (p->accepted > 0 || p->code != 0)
        pr_server_works(p->pieces.stage.context->log, "proxy filter", p->filter + sizeof PR_FILTER_PREFIX - 1);
    if (p->accepted == 0 && p->code == 0) {
        fall_back(p, why);
    } else if (p->accepted == 0) {
        ing_upload_refuse_with(p->upload, "proxy_filter", p->code, p->enhanced, p->text);
    } else if (p->n_left == 0) {
        ing_upload_accept(p->upload, p->id);
    } else {
        pr_mail_envelope_group(&p->pieces.envelope, p->left, p->n_left, pr_slice_str(p->lookups->config->hostname), &p->arena);
        ing_upload_filter(p->upload, p->filter);
        store(p);
    }
}

/* ---- the conversation ---- */

/* The queue id that the listener behind the filter gave, which most filters repeat. */
static struct pr_slice find_id(struct pr_slice reply)
{
    static const struct pr_slice queued = PR_SLICE_LIT("queued as ");
    size_t at = pr_slice_find_slice(reply, queued), n = 0;
    if (at == SIZE_MAX)
        return pr_slice("", 0);
    reply = pr_slice_from(reply, at + queued.len);
    while (n < reply.len && pr_is_alnum(reply.ptr[n]))
        n++;
    return pr_slice_head(reply, PR_MIN(n, (size_t)WIRE_QUEUE_ID_LEN));
}

static void take_results(struct upload_proxy *p)
{
    for (size_t i = 0; i < p->group.n_rcpts; i++) {
        const struct dlv_result *r = &p->mail.results[i];
        if (r->decided && r->outcome == MAIL_OUTCOME_DELIVERED) {
            p->accepted++;
            p->id = p->id.len > 0 ? p->id : find_id(r->diagnostic);
            continue;
        }
        p->left[p->n_left++] = p->group.rcpts[i];
        if (p->code == 0 && r->code >= 400) {
            size_t skip = r->diagnostic.len > 4 && pr_is_digit(r->diagnostic.ptr[0]) ? 4 : 0; /* "550 " */
            p->code = r->code;
            p->enhanced = r->enhanced;
            p->text = pr_slice_from(r->diagnostic, skip);
            p->text = pr_slice_trim(pr_slice_from(p->text, pr_mail_enhanced_status(r->code, p->text)));
        }
    }
}

/* The next recipients, as many as a transaction may have. False: there are none. */
static bool next_mail(struct upload_proxy *p)
{
    size_t n = PR_MIN(p->n - p->next, (size_t)MAIL_GROUP_RCPTS_MAX);
    p->group = (struct mail_group){.domain = pr_slice_str(p->filter), .rcpts = p->rcpts + p->next, .n_rcpts = n};
    p->next += n;
    p->chunk = 0;
    p->mail = (struct dlv_mail){.fit = 0};
    dlv_mail_init(&p->mail, &p->pieces.envelope, &p->group, &p->arena);
    p->mail.ident = ing_upload_token(p->upload);
    p->mail.prefix = pr_buf_slice(&p->marks);
    p->mail.size_bytes = 0;
    for (size_t i = 0; i < p->pieces.content->n; i++)
        p->mail.size_bytes += p->pieces.content->pieces[i].len;
    return n > 0;
}

static void say(struct upload_proxy *p, const struct dlv_client_event *first);

static void give_chunk(struct upload_proxy *p)
{
    const struct kept *k = p->pieces.content;
    if (!p->wants || p->upload == NULL || pr_stream_queued(p->stream) > OUTPUT_MAX)
        return;
    p->wants = false;
    struct pr_slice bytes = pr_buf_slice(&k->pieces[p->chunk++]);
    const struct dlv_client_event ev = {.type = DLV_EV_CHUNK, .mail = &p->mail, .bytes = bytes, .last = p->chunk == k->n};
    say(p, &ev);
}

/* What the client wants after a step; false: nothing. */
static bool act(struct upload_proxy *p, const struct dlv_client_action *a, struct dlv_client_event *ret)
{
    switch (a->type) {
    case DLV_DO_READY:
        *ret = (struct dlv_client_event){.type = DLV_EV_MAIL, .mail = &p->mail};
        return next_mail(p);
    case DLV_DO_REPORT:
        take_results(p);
        if (p->next == p->n || p->accepted == 0)
            conclude(p, "");
        else if (dlv_client_can_take(p->client) && next_mail(p))
            *ret = (struct dlv_client_event){.type = DLV_EV_MAIL, .mail = &p->mail};
        else
            conclude(p, "");
        return !p->ended;
    case DLV_DO_WANT_CHUNK:
        p->wants = true;
        return false;
    case DLV_DO_REQUEUE:
    case DLV_DO_CLOSE: {
        struct pr_buf why = {NULL, 0, 0};
        pr_buf_add(&why, dlv_client_verdict(p->client)->text);
        conclude(p, pr_buf_cstr(&why));
        pr_buf_fini(&why);
        return false;
    }
    case DLV_DO_DOT:
    case DLV_DO_START_TLS:
        return false;
    }
    pr_unreachable();
}

static void say(struct upload_proxy *p, const struct dlv_client_event *first)
{
    struct dlv_client_event ev = *first;
    bool more = true;
    while (more && !p->ended && p->client != NULL) {
        struct dlv_client_out out = {.send = &p->send};
        ev.now = pr_clock_now().mono;
        dlv_client_step(p->client, &ev, &out);
        pr_stream_write(p->stream, pr_buf_slice(&p->send));
        pr_buf_clear(&p->send);
        more = false;
        for (size_t i = 0; i < out.n && !p->ended && !more; i++)
            more = act(p, &out.actions[i], &ev);
    }
    if (!p->ended)
        give_chunk(p);
}

static void on_connect(struct pr_stream *s, int status)
{
    struct upload_proxy *p = pr_stream_data(s);
    const struct pr_config *c = p->lookups->config;
    uint64_t ms = c->ingress.proxy_filter.timeout_ms;
    struct dlv_client_options o = {.name = pr_slice_str(c->hostname), .lmtp = pr_route_kind(pr_config_route(c, pr_slice_str(p->filter)))->final,
                                   .greeting_ms = ms, .command_ms = ms, .tls_ms = ms, .data_ms = ms, .block_ms = ms, .dot_ms = ANSWERS * ms, .quit_ms = ms};
    if (status != 0 || p->ended)
        return; /* on_close follows */
    p->client = dlv_client_new(&o);
    say(p, &(struct dlv_client_event){.type = DLV_EV_CONNECTED});
}

static void on_data(struct pr_stream *s, struct pr_slice data)
{
    say(pr_stream_data(s), &(struct dlv_client_event){.type = DLV_EV_BYTES, .bytes = data});
}

static void on_eof(struct pr_stream *s) { say(pr_stream_data(s), &(struct dlv_client_event){.type = DLV_EV_EOF}); }

static void on_drain(struct pr_stream *s)
{
    struct upload_proxy *p = pr_stream_data(s);
    if (!p->ended)
        give_chunk(p);
}

static void on_close(struct pr_stream *s, int reason)
{
    struct upload_proxy *p = pr_stream_data(s);
    const char *why = pr_stream_error_text(s);
    p->stream = NULL;
    conclude(p, why[0] != '\0' ? why : pr_strerror(reason));
    p->open--;
    maybe_free(p);
}

static void on_tls(struct pr_stream *s, const struct pr_tls_info *info, const char *error_text)
{
    (void)s, (void)info, (void)error_text; /* never begun */
}

/* The filter may have passed the message on already. */
static bool on_silent(struct pr_stream *s)
{
    (void)s;
    return true;
}

static const struct pr_stream_ops stream_ops = {
    .on_silent = on_silent,
    .on_connect = on_connect, .on_data = on_data, .on_eof = on_eof, .on_tls = on_tls, .on_drain = on_drain, .on_close = on_close};

static void on_tick(uv_timer_t *t)
{
    struct upload_proxy *p = t->data;
    pr_mono now = pr_clock_now().mono;
    if (now.ms >= p->until.ms)
        conclude(p, "it takes too long");
    else if (p->client != NULL && now.ms >= dlv_client_deadline(p->client).ms)
        say(p, &(struct dlv_client_event){.type = DLV_EV_TIME});
}

/* ---- connecting ---- */

static void on_found(uv_getaddrinfo_t *r, int status, struct addrinfo *list)
{
    struct upload_proxy *p = r->data;
    p->open--;
    if (!p->ended && status == 0 && list != NULL) {
        p->open++;
        p->stream = pr_stream_connect(p->lookups->worker->loop, list->ai_addr, NULL, &stream_ops, p);
    } else {
        conclude(p, "its host is not found");
    }
    uv_freeaddrinfo(list);
    maybe_free(p);
}

static void connect_filter(struct upload_proxy *p)
{
    const struct pr_conf_route *hop = pr_config_route(p->lookups->config, pr_slice_str(p->filter));
    uv_loop_t *loop = p->lookups->worker->loop;
    p->open++;
    if (hop->next_hop.unix_path != NULL) {
        p->stream = pr_stream_connect_unix(loop, hop->next_hop.unix_path, &stream_ops, p);
        return;
    }
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    char port[8];
    (void)snprintf(port, sizeof port, "%u", hop->next_hop.port);
    p->lookup.data = p;
    int rc = uv_getaddrinfo(loop, &p->lookup, on_found, hop->next_hop.host, port, &hints);
    pr_assert(rc == 0);
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    enum { TICK_MS = 250 };
    struct upload_proxy *p = of(s);
    ing_pieces_complete(&p->pieces, envelope, last);
    if (envelope->hold.len > 0) { /* the filter gets it when it is released */
        ing_upload_filter(s->upload, p->filter);
        ing_pieces_go_on(&p->pieces);
        return;
    }
    p->rcpts = pr_mail_envelope_rcpts(envelope, 0, &p->arena, &p->n);
    p->left = pr_arena_alloc(&p->arena, (p->n + 1) * sizeof *p->left);
    pr_conf_marks_header(p->lookups->config, envelope, !pr_customers_has_none(p->lookups->worker->customers, CUST_DOMAIN), &p->marks);
    if (envelope->submitted && !pr_slice_eq_str(envelope->tenant, "default"))
        pr_buf_str(&p->marks, MAIL_NEW_FIELD ": yes\r\n");
    p->until = pr_mono_add(pr_clock_now().mono, ANSWERS * p->lookups->config->ingress.proxy_filter.timeout_ms);
    (void)uv_timer_init(p->lookups->worker->loop, &p->timer);
    p->timer.data = p;
    p->open++;
    (void)uv_timer_start(&p->timer, on_tick, TICK_MS, TICK_MS);
    connect_filter(p);
}

const struct stage_type ing_stage_proxy = {STAGE_PROXY, on_open, ing_pieces_keep, on_finish, on_free};
