/* The HTTP server for mail. Checks the token, and whether the request can be served now (connections, requests of this
 * token under way, memory, the queue). inject_delivery.c handles the request. */
#include "common/base/alloc.h"
#include "common/base/embedded.h"
#include "common/base/scan.h"
#include "common/sys/clock.h"
#include "common/net/stream.h"
#include "ingress/dialects/sendgrid/calls.h"
#include "ingress/shell/http/bearer.h"
#include "ingress/shell/http/http_door.h"
#include "ingress/shell/http/inject_answers.h"
#include "ingress/shell/http/inject_internal.h"

enum { TOKENS_RETRY_S = 30 }; /* while the file of tokens cannot be read */
enum { STREAMS_PER_TOKEN = 4, CALLS_PER_CREDENTIAL = 4 };

/* ---- limit per token ---- */

static bool enter(struct inject *in, struct pr_slice name, unsigned max)
{
    pthread_mutex_lock(&in->lock);
    uintptr_t n = (uintptr_t)pr_map_get_str(&in->busy, name);
    bool fits = n < max;
    if (fits)
        (void)pr_map_put_str(&in->busy, name, (void *)(n + 1));
    pthread_mutex_unlock(&in->lock);
    return fits;
}

static void leave(struct inject *in, struct pr_slice name)
{
    pthread_mutex_lock(&in->lock);
    uintptr_t n = (uintptr_t)pr_map_get_str(&in->busy, name);
    if (n > 1)
        (void)pr_map_put_str(&in->busy, name, (void *)(n - 1));
    else
        (void)pr_map_del_str(&in->busy, name);
    pthread_mutex_unlock(&in->lock);
}

static struct policy *take_policy(struct inject *in)
{
    pthread_mutex_lock(&in->lock);
    struct policy *p = ing_policy_ref(in->policy);
    pthread_mutex_unlock(&in->lock);
    return p;
}

static const struct principal *find_token(const struct inject *in, const struct policy *p,
                                          const struct pr_http_request *req)
{
    static const struct principal administrator = {.source = PRINCIPAL_TOKEN,
                                                   .name = PR_SLICE_LIT("localhost"),
                                                   .marks.of[MAIL_MARK_TENANT] = PR_SLICE_LIT("default"),
                                                   .rules = true,
                                                   .may = (1U << MAIL_MARK_NR) - 1};
    if (in->local)
        return &administrator;
    struct pr_slice secret = ing_bearer_secret(req);
    return p->tokens == NULL || secret.len == 0 ? NULL : pr_tokens_find(p->tokens, secret);
}

/* ---- connections ---- */

/* The name under which connections are counted; no listener can have it. */
static const char limits_name[] = "/http";

enum { ORIGINS_MAX = 4096 };

struct origin {
    uint64_t tenant; /* a hash of the first */
    bool shared;
};

static void note_origin(struct inject *in, const struct pr_http_request *req, struct pr_slice tenant)
{
    char client[PR_HTTP_CLIENT_LEN];
    pr_http_client(req, client);
    pthread_mutex_lock(&in->lock);
    struct origin *o = pr_lru_get(&in->origins, pr_slice_str(client));
    if (o == NULL) {
        pr_lru_trim(&in->origins, ORIGINS_MAX, NULL);
        o = pr_lru_add(&in->origins, pr_slice_str(client), sizeof *o);
        o->tenant = pr_hash(tenant, 0);
    }
    o->shared |= o->tenant != pr_hash(tenant, 0);
    pthread_mutex_unlock(&in->lock);
}

/* Without a configured limit, an address that several tenants use counts as a proxy too. */
static bool is_proxy(struct inject *in, const struct pr_config *c, const struct in6_addr *client)
{
    char text[INET6_ADDRSTRLEN];
    pr_addr_plain(client, text);
    pthread_mutex_lock(&in->lock);
    const struct origin *o = pr_lru_peek(&in->origins, pr_slice_str(text));
    bool shared = o != NULL && o->shared && c->ingress.http.max_connections_per_client == 0;
    pthread_mutex_unlock(&in->lock);
    return shared || pr_cidrs_contain(c->ingress.http.proxy_networks, c->ingress.http.n_proxy_networks, client);
}

/* Limits connections per client, so that strangers cannot hold all of them. Proxies are exempt, because they carry many
 * clients. */
static enum pr_http_door on_enter(void *data, const struct in6_addr *client)
{
    struct inject *in = data;
    struct policy *p = take_policy(in);
    const struct pr_config *c = p->config;
    struct pr_conf_listener at = {.name = (char *)(uintptr_t)limits_name,
                                  .max_connections = c->ingress.http.max_connections,
                                  .max_connections_per_client = c->ingress.http.max_connections_per_client};
    enum pr_http_door door = PR_HTTP_OPEN;
    if (!is_proxy(in, c, client))
        door = ing_limits_enter(in->shared->limits, &at, client) ? PR_HTTP_COUNTED : PR_HTTP_SHUT;
    ing_policy_unref(p);
    if (door == PR_HTTP_SHUT) {
        char text[INET6_ADDRSTRLEN];
        ing_limits_leave(in->shared->limits, limits_name, client);
        pr_addr_plain(client, text);
        pr_info(in->shared->log, "inject_refused", PR_S("client", text), PR_S("reason", "connections"));
    }
    return door;
}

static void on_leave(void *data, const struct in6_addr *client)
{
    const struct inject *in = data;
    ing_limits_leave(in->shared->limits, limits_name, client);
}

static bool has_leader(const struct inject *in)
{
    bool open = false;
    for (unsigned i = 0; i < in->n_workers; i++)
        open |= atomic_load(&ing_worker_state(in->workers[i])->intake) == ING_INTAKE_OPEN;
    return open;
}

/* Refuses a request that could only wait: at once, or at that time. */
static bool queue_open(struct inject *in, pr_mono until, struct pr_http_response *out)
{
    bool open = has_leader(in);
    while (!open && ing_inject_wait(in, until))
        open = has_leader(in);
    enum ing_spool_status s = !open || atomic_load(&in->draining)  ? ING_SPOOL_UNAVAILABLE
                              : budget_full(&in->shared->budget) ? ING_SPOOL_MEMORY
                                                                   : ING_SPOOL_OK;
    if (s == ING_SPOOL_OK)
        return true;
    pr_http_error(out, ing_inject_outcomes[s].status, ing_inject_outcomes[s].code, "%s", ing_inject_outcomes[s].text);
    out->retry_after_s = 5;
    return false;
}

/* Other words are ignored, because some libraries put the charset there. */
static bool has_foreign_encoding(const struct pr_http_request *req)
{
    static const char *const names[] = {"deflate", "br", "zstd", "compress"};
    struct pr_slice encoding = pr_slice_str(pr_http_header(req, "Content-Encoding"));
    return ing_dialect_asked(req) == ING_DIALECT_NR &&
           pr_name_index(encoding, names, PR_ARRAY_LEN(names)) < PR_ARRAY_LEN(names);
}

/* Finds the token and counts the request. False: the refusal is in *out. Call end_request in both cases.
 * b: NULL if it shows no credential. Of *d only `use` is set. */
static bool begin_request(struct inject *in, const struct pr_http_request *req, const struct bearer *b, struct delivery *d,
                          pr_mono until, struct pr_http_response *out)
{
    enum holder_access access = b == NULL ? HOLDER_STRANGER : b->holder.access;
    *d = (struct delivery){.in = in, .policy = take_policy(in), .use = d->use};
    d->latest = ing_policy_ref(d->policy);
    pr_http_client(req, d->client);
    const struct principal *token = find_token(in, d->policy, req);
    if (token == NULL && access == HOLDER_SENDS)
        token = &b->holder.principal;
    if (token == NULL && access == HOLDER_BARRED) {
        pr_http_error(out, 403, "forbidden", "this credential may not send (may_send)");
        pr_info(in->shared->log, "inject_refused", PR_S("client", d->client), PR_S("reason", "token"));
    } else if (token == NULL && (access == HOLDER_UNKNOWN || (d->policy->tokens_unknown && pr_http_header(req, "Authorization") != NULL))) {
        pr_http_error(out, 503, "unavailable", "tokens cannot be checked now");
        out->retry_after_s = access == HOLDER_UNKNOWN ? 5 : TOKENS_RETRY_S;
        pr_info(in->shared->log, "inject_refused", PR_S("client", d->client), PR_S("reason", "tokens_unknown"));
    } else if (token == NULL) {
        pr_http_error(out, 401, "unauthorized", "send a token: Authorization: Bearer ...");
        pr_info(in->shared->log, "inject_refused", PR_S("client", d->client), PR_S("reason", "token"));
    } else if (has_foreign_encoding(req)) {
        pr_http_error(out, 400, "bad_request", "Content-Encoding: send the body plain, or compressed with gzip");
    } else if (!enter(in, token->name, in->per_token)) {
        pr_http_error(out, 429, "too_many_requests", "%u requests of this token are under way", in->per_token);
        out->retry_after_s = 1;
    } else {
        d->token = token;
    }
    return d->token != NULL && queue_open(in, until, out);
}

static void end_request(struct delivery *d)
{
    if (d->token != NULL)
        leave(d->in, d->token->name);
    ing_policy_unref(d->latest);
    ing_policy_unref(d->policy);
}

/* ---- streams ---- */

static const char messages_path[] = "/api/v1/messages";

/* Of a request for messages, from its header on. */
struct reading {
    struct bearer *bearer; /* NULL: it shows no credential */
    bool known;            /* its token or credential may send */
    struct application application;
    struct share_use use;
    bool collects; /* on_body gets the body, not the server */
    struct pr_buf body;
    size_t body_max, seen;
    struct delivery d;
    const struct pr_http_request *req;
    struct inject_stream *stream; /* NULL: it is none */
    struct pr_http_response out;
    struct pr_buf counted; /* the name under which the streams of its token are counted; empty: it is not */
};

static bool same_rights(const struct principal *a, const struct principal *b)
{
    bool same = pr_slice_eq(a->name, b->name) && pr_slice_eq(a->senders, b->senders) && a->rules == b->rules && a->may == b->may;
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        same = same && pr_slice_eq(a->marks.of[i], b->marks.of[i]);
    return same;
}

static bool keeps_rights(const struct reading *x)
{
    if (x->d.token->source == PRINCIPAL_CREDENTIAL)
        return ing_bearer_holds(x->bearer);
    const struct principal *now = find_token(x->d.in, x->d.latest, x->req);
    return now != NULL && same_rights(now, x->d.token);
}

/* What the token may do was checked with the first line, so the stream cannot go on under other rights. */
static bool on_piece(void *data, struct pr_slice piece)
{
    struct reading *x = data;
    ing_policy_unref(x->d.latest);
    x->d.latest = take_policy(x->d.in);
    if (x->d.token != NULL && !keeps_rights(x))
        ing_inject_stream_revoke(x->stream);
    return ing_inject_stream_take(x->stream, piece);
}

static void on_read_end(void *data)
{
    struct reading *x = data;
    if (x->stream != NULL)
        ing_inject_stream_free(x->stream);
    if (x->counted.len > 0)
        leave(x->d.in, pr_buf_slice(&x->counted));
    end_request(&x->d);
    ing_share_end(&x->use);
    budget_give(budget_of(x->d.in), x->body.len);
    pr_buf_fini(&x->body);
    pr_buf_fini(&x->counted);
    pr_buf_fini(&x->out.body);
    pr_free(x->bearer);
    pr_free(x);
}

/* A tenant's body that is refused, or whose size is not announced. */
static bool on_body(void *data, struct pr_slice piece)
{
    struct reading *x = data;
    const struct inject_outcome *full = &ing_inject_outcomes[ING_SPOOL_MEMORY];
    x->seen += piece.len;
    if (x->seen > x->body_max)
        pr_http_error(&x->out, 413, "too_large", "the body may have at most %zu bytes" INJECT_STREAM_HINT, x->body_max);
    if (x->out.status != 0 || !ing_inject_take_room(x->d.in, &x->use, x->seen, &x->out))
        return x->seen / 2 <= x->body_max && ing_inject_skip(&x->use);
    if (budget_take(budget_of(x->d.in), piece.len, false)) {
        pr_buf_add(&x->body, piece);
    } else {
        pr_http_error(&x->out, full->status, full->code, "%s", full->text);
        x->out.retry_after_s = 2;
    }
    return true;
}

static struct reading *new_reading(struct inject *in, const struct pr_http_request *req)
{
    struct reading *x = pr_new(struct reading);
    struct policy *p = take_policy(in);
    const struct principal *token = find_token(in, p, req);
    x->bearer = ing_bearer_new(in, req);
    x->d = (struct delivery){.in = in, .use = &x->use};
    x->body_max = inject_body_max(p->config);
    if (token == NULL && x->bearer != NULL && x->bearer->holder.access == HOLDER_SENDS)
        token = &x->bearer->holder.principal;
    x->known = token != NULL;
    bool barred = x->bearer != NULL && x->bearer->holder.access == HOLDER_BARRED;
    x->application = ing_inject_application(in, p->config, req, barred ? &x->bearer->holder.principal : token);
    if (x->known)
        ing_share_begin(&x->use, in->shared->shares, token->marks.of[MAIL_MARK_TENANT]);
    if (x->use.shares != NULL)
        note_origin(in, req, x->use.tenant);
    if (ing_share_applies(&x->use))
        pr_http_name_tenant(req, x->use.tenant);
    ing_policy_unref(p);
    return x;
}

/* True if the server can collect the body, or will refuse it as too large. */
static bool expect_body(struct reading *x, const struct pr_http_request *req)
{
    uint64_t bytes;
    if (pr_http_header(req, "Transfer-Encoding") != NULL)
        return !ing_share_applies(&x->use);
    return pr_parse_u64(pr_slice_str(pr_http_header(req, "Content-Length")), x->body_max, &bytes) != 0 ||
           ing_inject_take_room(x->d.in, &x->use, bytes, &x->out);
}

static void on_read(void *data, const struct pr_http_request *req, struct pr_http_reader *ret)
{
    struct inject *in = data;
    struct pr_slice query;
    bool native = pr_slice_eq_str(pr_slice_cut(pr_http_target(req), '?', &query), messages_path);
    if (!pr_slice_eq_str(pr_http_method(req), "POST") || (!native && ing_dialect_asked(req) == ING_DIALECT_NR))
        return;
    struct reading *x = new_reading(in, req);
    bool streams = native && ing_inject_is_stream(req);
    x->collects = !streams && !expect_body(x, req);
    *ret = (struct pr_http_reader){streams ? on_piece : x->collects ? on_body : NULL, on_read_end, x};
    if (!streams)
        return;
    if (begin_request(in, req, x->bearer, &x->d, (pr_mono){0}, &x->out) && ing_inject_take_turn(in, &x->use, &x->out))
        pr_buf_printf(&x->counted, "%.*s streams", PR_SLICE_ARG(x->d.token->name));
    if (x->counted.len > 0 && !enter(data, pr_buf_slice(&x->counted), STREAMS_PER_TOKEN)) {
        pr_buf_clear(&x->counted);
        pr_http_error(&x->out, 429, "too_many_requests", "%d streams of this token are under way", STREAMS_PER_TOKEN);
        x->out.retry_after_s = 5;
    }
    x->req = req;
    x->stream = ing_inject_stream_new(&x->d, req, &x->out);
}

/* Refuses a request without a valid token before its body is stored. */
static bool admit(void *data, const struct pr_http_request *req)
{
    const struct reading *x = pr_http_reader_data(req);
    if (x == NULL && ing_sendgrid_is_call(pr_http_target(req))) {
        struct bearer *b = ing_bearer_new(data, req);
        bool known = b != NULL && (b->holder.access == HOLDER_SENDS || b->holder.access == HOLDER_BARRED);
        pr_free(b);
        return known;
    }
    return x != NULL && x->known && !x->collects && x->out.status == 0;
}

static void on_messages(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct reading *x = pr_http_reader_data(req);
    if (x->stream != NULL) {
        ing_inject_stream_end(x->stream);
    } else if (x->out.status != 0) {
        x->d.policy = take_policy(data);
        ing_inject_record_refused(&x->d, &x->out);
    }
    if (x->stream != NULL || x->out.status != 0) {
        *out = x->out;
        pr_buf_init(&x->out.body);
    } else {
        struct delivery d = {.use = &x->use};
        struct pr_slice body = x->collects ? pr_buf_slice(&x->body) : pr_http_body(req);
        bool native = ing_dialect_asked(req) == ING_DIALECT_NR;
        pr_mono until = native ? (pr_mono){0} : pr_mono_add(pr_clock_now().mono, INJECT_WAIT_MS);
        bool begun = begin_request(data, req, x->bearer, &d, until, out);
        if (begun && native)
            ing_inject_handle(&d, req, body, out);
        else if (begun)
            ing_dialect_send(&d, req, body, until, out);
        else
            ing_inject_record_refused(&d, out);
        end_request(&d);
    }
    ing_inject_delay_refusal(&x->use, out);
    if (out->status < 400)
        ing_inject_count_answer(data, &x->application, out);
}

/* Also for the refusals of the server itself, which reach no handler. */
static void on_error(const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct reading *x = pr_http_reader_data(req);
    if (x != NULL)
        ing_inject_count_answer(x->d.in, &x->application, out);
    ing_dialect_shape_error(req, out);
}

static void on_dialect(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct policy *p = take_policy(data);
    bool on = ing_dialect_is_on(p->config, ing_dialect_asked(req), out);
    ing_policy_unref(p);
    if (on)
        on_messages(data, req, out);
}

static void call_with_credential(struct inject *in, const struct policy *p, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct bearer *b = ing_bearer_new(in, req);
    struct pr_buf name = {0};
    pr_buf_printf(&name, "%s calls", b == NULL ? "" : b->holder.id);
    if (b == NULL && find_token(in, p, req) != NULL) {
        pr_http_error(out, 403, "forbidden", "events and suppressions need a tenant's credential, not a token");
    } else if (b == NULL || b->holder.access == HOLDER_STRANGER) {
        pr_http_error(out, 401, "unauthorized", "send a credential");
    } else if (b->holder.access == HOLDER_UNKNOWN) {
        pr_http_error(out, 503, "unavailable", "credentials cannot be checked now");
    } else if (!enter(in, pr_buf_slice(&name), CALLS_PER_CREDENTIAL)) {
        pr_http_error(out, 429, "too_many_requests", "%d calls of this credential are under way", CALLS_PER_CREDENTIAL);
        out->retry_after_s = 1;
    } else {
        ing_dialect_call(in, p->config, req, b->holder.principal.marks.of[MAIL_MARK_TENANT], out);
        leave(in, pr_buf_slice(&name));
    }
    pr_buf_fini(&name);
    pr_free(b);
}

static void on_call(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct policy *p = take_policy(data);
    if (ing_dialect_is_on(p->config, ing_sendgrid_is_call(pr_http_target(req)) ? ING_SENDGRID : ING_MAILGUN, out))
        call_with_credential(data, p, req, out);
    ing_policy_unref(p);
}

/* openapi.json in this folder; tests/e2e/receiving/test_inject.py compares it with real answers. */
extern const struct pr_embedded ing_inject_openapi_json;

static void on_openapi(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    (void)data;
    (void)req;
    pr_buf_append(&out->body, ing_inject_openapi_json.bytes, ing_inject_openapi_json.len);
}

#define ING_SEND_PATH(path) {"POST", path, on_dialect},
#define SEND_PATHS(id, name, prefix, paths) paths
static const struct pr_http_route routes[] = {
    {"POST", messages_path, on_messages},
    {"GET", "/api/v1/openapi.json", on_openapi},
    ING_DIALECTS(SEND_PATHS)
    {"GET", "/v3/asm/**", on_call},
    {"POST", "/v3/asm/**", on_call},
    {"PATCH", "/v3/asm/**", on_call},
    {"DELETE", "/v3/asm/**", on_call},
    {"GET", "/v3/suppression/**", on_call},
    {"DELETE", "/v3/suppression/**", on_call},
    {"GET", "/v3/*/events", on_call},
    {"GET", "/v3/*/events/*", on_call},
    {"DELETE", "/v3/*/bounces/*", on_call},
    {"DELETE", "/v3/*/complaints/*", on_call},
    {"DELETE", "/v3/*/unsubscribes/*", on_call},
};

/* ---- life ---- */

static bool take_bytes(void *data, size_t bytes)
{
    return budget_take(budget_of(data), bytes, false);
}

static void give_bytes(void *data, size_t bytes)
{
    budget_give(budget_of(data), bytes);
}

static int open_socket(struct inject *in, const struct pr_config *c, struct pr_http_options o)
{
    struct pr_buf path = {0};
    char *text = NULL;
    pr_buf_printf(&path, "%s/inject.http", c->runtime_dir);
    o.unix_path = pr_buf_cstr(&path);
    o.log = in->shared->log;
    o.name = "inject";
    int rc = pr_http_start(&o, routes, PR_ARRAY_LEN(routes), in, &in->door.http, &text);
    if (rc != 0)
        pr_warn(o.log, "inject_socket_failed", PR_S("error", text == NULL ? pr_strerror(rc) : text),
                PR_S("hint", "`postrider campaign send` needs --url on this machine"));
    pr_free(text);
    pr_buf_fini(&path);
    return rc;
}

static int start_server(struct inject *in, const struct pr_config *c)
{
    const struct pr_http_options o = {.thread_per_connection = true,
                                      .connections_max = c->ingress.http.max_connections,
                                      .body_max = inject_body_max(c),
                                      .body_hint = INJECT_STREAM_HINT,
                                      .read = on_read,
                                      .admit = admit,
                                      .shape_error = on_error,
                                      .enter = on_enter,
                                      .leave = on_leave,
                                      .take_memory = take_bytes,
                                      .give_memory = give_bytes};
    if (in->local)
        return open_socket(in, c, o);
    ing_http_door_init(&in->door, "http", c->ingress.http.certificate, c->ingress.http.key, in->shared->log);
    in->tls = in->door.certificate != NULL;
    return ing_http_door_open(&in->door, &c->ingress.http.address, o, routes, PR_ARRAY_LEN(routes), in);
}

int ing_inject_start(const struct shared *shared, struct policy *policy, struct worker *const *workers, unsigned n_workers,
                 bool local, struct inject **ret)
{
    const struct pr_config *c = policy->config;
    *ret = NULL;
    if (!local && c->ingress.http.address.host == NULL && c->ingress.http.address.unix_path == NULL)
        return 0;
    struct inject *in = pr_new(struct inject);
    in->shared = shared;
    in->local = local;
    in->workers = workers;
    in->n_workers = n_workers;
    in->policy = ing_policy_ref(policy);
    in->per_token = PR_MAX(c->ingress.http.max_connections / 2, 1U);
    pthread_mutex_init(&in->lock, NULL);
    pr_map_init(&in->busy, pr_random_seed());
    pr_lru_init(&in->failed_batches, pr_random_seed(), NULL);
    pr_lru_init(&in->answered_batches, pr_random_seed(), NULL);
    pr_lru_init(&in->origins, pr_random_seed(), NULL);
    pr_fair_init(&in->batches, 0);
    ing_inject_keys_init(&in->keys, pr_random_seed());
    int rc = start_server(in, c);
    if (rc != 0) {
        ing_inject_stop(in);
        return rc;
    }
    *ret = in;
    return 0;
}

void ing_inject_set_policy(struct inject *in, struct policy *policy)
{
    if (in == NULL)
        return;
    pthread_mutex_lock(&in->lock);
    struct policy *old = in->policy;
    in->policy = ing_policy_ref(policy);
    pthread_mutex_unlock(&in->lock);
    ing_policy_unref(old);
}

void ing_inject_drain(struct inject *in)
{
    if (in != NULL)
        atomic_store(&in->draining, true);
}

struct http_door *ing_inject_door(struct inject *in) { return in == NULL ? NULL : &in->door; }

void ing_inject_stop(struct inject *in)
{
    if (in == NULL)
        return;
    ing_http_door_fini(&in->door);
    ing_policy_unref(in->policy);
    pr_map_fini(&in->busy);
    pr_lru_clear(&in->failed_batches);
    pr_lru_clear(&in->answered_batches);
    pr_lru_clear(&in->origins);
    pr_fair_fini(&in->batches);
    ing_inject_keys_fini(&in->keys);
    pthread_mutex_destroy(&in->lock);
    pr_free(in);
}
