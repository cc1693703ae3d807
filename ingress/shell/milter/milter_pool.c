/* The connections to one milter.
 *
 *   opening --> idle <--> lent to a call --> closing
 *
 * A milter that does not answer must not hold up mail: after silence or a refused connection, calls fail at once for a
 * moment; then one of them tries again, and the others follow when it is answered. */
#include "ingress/shell/milter/milter_pool.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/failures.h"
#include "common/net/host_lookup.h"
#include "common/sys/clock.h"
#include "ingress/core/delegation.h"
#include "ingress/shell/milter/programs.h"
#include "ingress/shell/worker_internal.h"

enum {
    ADDRESSES_MAX = 4,
    REFUSED_MS = 1000, /* pause after a refused connection */
    SILENT_MS = 10000, /* and after silence */
    IDLE_MS = 30000,
    FULL = 256 * 1024,
    VERSION_WITH_REUSE = 6,
};

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct milter_pool {
    struct pr_list link; /* in worker.milter_pools */
    unsigned refs;
    struct worker *worker;
    struct pr_config *config;
    const struct pr_conf_milter *conf;
    bool delegates; /* a policy server */
    unsigned label;
    struct pr_list queue; /* calls without a connection */
    struct pr_list calls; /* calls with one, longest unused first */
    struct pr_list idle;  /* connections without a call, longest unused first */
    struct pr_list opening;
    size_t n_lines, n_opening;
    bool dirty; /* there may be a connection for a call in the queue */
    uint32_t version, wishes;
    union address addresses[ADDRESSES_MAX];
    size_t n_addresses;
    pr_mono resolved_at;
    struct programs programs;
    bool looking;
    bool down, shy;            /* shy: calls fail at once until retry_at, and while `trial` waits */
    pr_mono retry_at;
    struct milter_call *trial;
};

struct milter_line {
    struct pr_list link; /* in idle or opening */
    struct milter_pool *pool;
    struct milter_call *call;
    struct pr_stream *stream;
    struct ing_milter_options options;
    struct pr_buf in;
    pid_t pid;      /* of a program; 0: none */
    size_t address; /* index of the one being tried */
    bool open, closing;
    bool used;     /* a former call has used it */
    bool heard;    /* the milter has answered this call */
    pr_mono until; /* opening: give up; idle: close */
};

/* ---- health ---- */

static void went_down(struct milter_pool *p, const char *why, uint64_t pause_ms)
{
    p->retry_at = pr_mono_add(pr_clock_now().mono, pause_ms);
    p->shy = pause_ms > 0;
    if (p->config == p->worker->policy->config) /* a reload may have removed it */
        pr_server_failed(p->worker->shared->log, p->delegates ? "policy service" : "milter", p->conf->name, pr_slice_str(why));
    if (p->down)
        return;
    p->down = true;
    ing_milter_board_set(p->worker->shared->milters, p->worker->index, p->conf->name, why);
    if (p->delegates)
        pr_error(p->worker->shared->log, "policy_service_down", PR_S("service", p->conf->name),
                 PR_S("address", p->conf->n_command > 0 ? p->conf->command[0] : p->conf->address), PR_S("error", why));
    else
        pr_error(p->worker->shared->log, "milter_down", PR_S("milter", p->conf->name), PR_S("address", p->conf->address), PR_S("error", why));
}

static void came_up(struct milter_pool *p)
{
    p->trial = NULL;
    pr_server_works(p->worker->shared->log, p->delegates ? "policy service" : "milter", p->conf->name);
    if (!p->down)
        return;
    p->down = p->shy = false;
    ing_milter_board_set(p->worker->shared->milters, p->worker->index, p->conf->name, NULL);
    if (p->delegates)
        pr_info(p->worker->shared->log, "policy_service_up", PR_S("service", p->conf->name));
    else
        pr_info(p->worker->shared->log, "milter_up", PR_S("milter", p->conf->name));
}

/* ---- calls ---- */

static void leave(struct milter_call *c)
{
    pr_list_remove(&c->link);
    c->line = NULL;
    c->waits = false;
    if (c->pool->trial == c)
        c->pool->trial = NULL;
}

static void lose(struct milter_call *c, const char *why)
{
    bool waited = c->waits;
    leave(c);
    if (waited)
        c->ops->lost(c, why);
}

static void lose_queue(struct milter_pool *p, const char *why)
{
    size_t n = 0;
    for (const struct pr_list *it = p->queue.next; it != &p->queue; it = it->next)
        n++;
    for (; n > 0 && !pr_list_empty(&p->queue); n--) /* those that begin again meanwhile come behind */
        lose(pr_list_entry(p->queue.next, struct milter_call, link), why);
}

static void lend(struct milter_line *line, struct milter_call *c)
{
    pr_list_remove(&line->link);
    pr_list_remove(&c->link);
    pr_list_push_back(&line->pool->calls, &c->link);
    line->call = c;
    line->heard = false;
    c->line = line;
    c->waits = false;
}

/* ---- connections ---- */

static void close_line(struct milter_line *line)
{
    if (line->closing)
        return;
    line->closing = true;
    pr_list_remove(&line->link);
    if (line->open && !line->pool->delegates) {
        struct pr_buf quit = {NULL, 0, 0};
        ing_milter_packet(&quit, ING_MILTER_QUIT, pr_slice("", 0));
        pr_stream_write(line->stream, pr_buf_slice(&quit));
        pr_stream_flush(line->stream);
        pr_buf_fini(&quit);
    }
    pr_stream_close(line->stream, 0);
}

/* After a connection has failed: tells the call that had it. If no attempt to connect succeeds, all calls fail. */
static void after_failure(struct milter_line *line, const char *why, uint64_t pause_ms)
{
    struct milter_pool *p = line->pool;
    struct milter_call *c = line->call;
    line->call = NULL;
    p->dirty = true;
    if (c != NULL && c->waits && line->used && !line->heard) {
        /* It takes one client for each connection, or closed this one meanwhile. */
        leave(c);
        c->waits = true;
        pr_list_push_front(&p->queue, &c->link);
        return;
    }
    if (!line->open || (c != NULL && c->waits))
        went_down(p, why, pause_ms);
    if (c != NULL)
        lose(c, why);
    if (!line->open && p->n_lines == p->n_opening)
        lose_queue(p, why);
}

static void fail(struct milter_line *line, const char *why, uint64_t pause_ms)
{
    if (line->closing)
        return;
    close_line(line);
    after_failure(line, why, pause_ms);
}

static void on_connect(struct pr_stream *s, int status)
{
    struct milter_line *line = pr_stream_data(s);
    if (status != 0)
        return; /* on_close follows */
    line->open = true;
    line->pool->n_opening--;
    line->pool->dirty = true;
    line->until = pr_mono_add(pr_clock_now().mono, IDLE_MS);
    pr_list_remove(&line->link);
    pr_list_push_back(&line->pool->idle, &line->link);
}

static const char *reason_of(int rc)
{
    return rc == PR_ETOOBIG   ? "it sent too much"
           : rc == PR_ENOMEM   ? "there is no memory for the body that it sends"
           : rc == PR_EVERSION ? "it speaks another version of the protocol"
                               : "it sent something that it may not say";
}

static void on_data(struct pr_stream *s, struct pr_slice data)
{
    struct milter_line *line = pr_stream_data(s);
    struct milter_pool *p = line->pool;
    struct pr_slice packet, rest;
    size_t used;
    pr_buf_add(&line->in, data);
    for (rest = pr_buf_slice(&line->in); !line->closing; rest = pr_slice_from(rest, used)) {
        int rc = p->delegates ? ing_delegation_take(rest, &packet, &used) : ing_milter_packet_take(rest, &packet, &used);
        if (rc == 0 && used == 0)
            break;
        line->heard = true;
        if (rc == 0)
            rc = line->call == NULL ? PR_EPARSE : line->call->ops->packet(line->call, packet);
        if (rc != 0) {
            fail(line, reason_of(rc), 0);
            return;
        }
        came_up(p);
        p->version = line->options.version;
        p->wishes = line->options.steps;
    }
    pr_buf_consume(&line->in, line->in.len - rest.len);
}

static void on_eof(struct pr_stream *s)
{
    fail(pr_stream_data(s), "it closed the connection", 0);
}

static void on_drain(struct pr_stream *s)
{
    const struct milter_line *line = pr_stream_data(s);
    if (line->call != NULL)
        line->call->ops->drained(line->call);
}

static void maybe_free(struct milter_pool *p)
{
    struct worker *w = p->worker;
    if (p->refs > 0 || p->n_lines > 0)
        return;
    if (p->down)
        ing_milter_board_set(w->shared->milters, w->index, p->conf->name, NULL);
    pr_list_remove(&p->link);
    ing_programs_fini(&p->programs);
    pr_config_unref(p->config);
    pr_free(p);
    w->released(w);
}

static void connect_line(struct milter_line *line);

static void on_close(struct pr_stream *s, int reason)
{
    struct milter_line *line = pr_stream_data(s);
    struct milter_pool *p = line->pool;
    const char *why = pr_stream_error_text(s);
    if (!line->open && !line->closing && line->address + 1 < p->n_addresses) {
        line->address++;
        connect_line(line);
        return;
    }
    p->refs++;
    if (!line->closing) {
        pr_list_remove(&line->link);
        line->closing = true;
        after_failure(line, why[0] != '\0' ? why : pr_strerror(reason), line->open ? 0 : REFUSED_MS);
    }
    p->n_opening -= !line->open;
    p->n_lines--;
    p->dirty = true;
    if (line->pid > 0)
        ing_programs_end(&p->programs, line->pid, pr_clock_now().mono);
    ing_milter_options_fini(&line->options);
    pr_buf_fini(&line->in);
    pr_free(line);
    ing_milter_pool_unref(p);
}

static const struct pr_stream_ops stream_ops = {
    .on_connect = on_connect, .on_data = on_data, .on_eof = on_eof, .on_drain = on_drain, .on_close = on_close};

static void connect_line(struct milter_line *line)
{
    struct milter_pool *p = line->pool;
    const char *path = p->conf->at.unix_path;
    line->stream = path != NULL ? pr_stream_connect_unix(p->worker->loop, path, &stream_ops, line)
                                : pr_stream_connect(p->worker->loop, &p->addresses[line->address].any, NULL, &stream_ops, line);
}

/* False: that has failed, and the line is freed. */
static bool start_program(struct milter_line *line)
{
    struct milter_pool *p = line->pool;
    int fd, error = ing_programs_start(p->conf, &fd, &line->pid);
    if (error == 0 && (line->stream = pr_stream_adopt(p->worker->loop, fd, &stream_ops, line)) != NULL)
        return true;
    const char *why = uv_strerror(error != 0 ? -error : UV_EIO);
    if (error == 0)
        ing_programs_end(&p->programs, line->pid, pr_clock_now().mono);
    pr_free(line);
    went_down(p, why, REFUSED_MS);
    lose_queue(p, why);
    return false;
}

static void open_line(struct milter_pool *p)
{
    struct milter_line *line = pr_new(struct milter_line);
    line->pool = p;
    if (p->conf->n_command > 0 && !start_program(line))
        return;
    line->until = pr_mono_add(pr_clock_now().mono, p->conf->connect_timeout_ms);
    pr_list_init(&line->link);
    pr_list_push_back(&p->opening, &line->link);
    p->n_lines++;
    p->n_opening++;
    if (line->pid > 0)
        on_connect(line->stream, 0);
    else
        connect_line(line);
}

/* ---- addresses ---- */

static void add_address(struct milter_pool *p, const struct sockaddr *a)
{
    union address *to = &p->addresses[p->n_addresses];
    if (p->n_addresses == ADDRESSES_MAX || (a->sa_family != AF_INET && a->sa_family != AF_INET6))
        return;
    memcpy(to, a, a->sa_family == AF_INET ? sizeof to->v4 : sizeof to->v6);
    p->n_addresses++;
}

static void on_found(void *data, const struct addrinfo *list)
{
    struct milter_pool *p = data;
    p->looking = false;
    if (list != NULL)
        p->n_addresses = 0;
    for (const struct addrinfo *a = list; a != NULL; a = a->ai_next)
        add_address(p, a->ai_addr);
    p->resolved_at = pr_clock_now().mono;
    p->dirty = true;
    if (p->n_addresses == 0) {
        went_down(p, "its name has no address", REFUSED_MS);
        lose_queue(p, "its name has no address");
    }
    ing_milter_pool_unref(p);
}

/* False: the look-up is under way. A service may move, so names are looked up again after a while. */
static bool has_address(struct milter_pool *p)
{
    enum { KEEP_MS = 30000 };
    union address a;
    const char *host = p->conf->at.host;
    if (host == NULL || (p->n_addresses > 0 && pr_mono_since(pr_clock_now().mono, p->resolved_at) < KEEP_MS))
        return true;
    if (uv_ip4_addr(host, p->conf->at.port, &a.v4) == 0 || uv_ip6_addr(host, p->conf->at.port, &a.v6) == 0) {
        p->n_addresses = 0;
        p->resolved_at = pr_clock_now().mono;
        add_address(p, &a.any);
        return true;
    }
    if (!p->looking) {
        (void)pr_host_lookup(p->worker->loop, host, p->conf->at.port, on_found, p);
        p->looking = true;
        p->refs++;
    }
    return p->n_addresses > 0; /* the old ones do until then */
}

/* ---- sharing ---- */

/* Frees a connection whose call waits only for its client. False: there is none. */
static bool take_away(struct milter_pool *p)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &p->calls) {
        struct milter_call *c = pr_list_entry(it, struct milter_call, link);
        if (!c->waits && p->delegates) {
            ing_milter_call_end(c, true);
            return true;
        }
        if (!c->waits) {
            struct milter_line *line = c->line;
            leave(c);
            line->call = NULL;
            close_line(line);
            return true;
        }
    }
    return false;
}

static bool more_than(const struct pr_list *l, size_t n)
{
    const struct pr_list *it = l->next;
    while (it != l && n-- > 0)
        it = it->next;
    return it != l;
}

static void lend_idle(struct milter_pool *p)
{
    for (bool first = true; !pr_list_empty(&p->queue); first = false) {
        if (pr_list_empty(&p->idle) && p->n_lines >= p->conf->connections_max && (first || p->delegates))
            (void)take_away(p);
        if (pr_list_empty(&p->idle))
            return;
        struct milter_call *c = pr_list_entry(p->queue.next, struct milter_call, link);
        lend(pr_list_entry(p->idle.prev, struct milter_line, link), c);
        c->ops->began(c);
    }
}

void ing_milter_pool_flush(struct milter_pool *p)
{
    if (!p->dirty)
        return;
    p->dirty = false;
    p->refs++;
    lend_idle(p);
    while (more_than(&p->queue, p->n_opening) && p->n_lines < p->conf->connections_max && has_address(p)) {
        open_line(p);
        if (!pr_list_empty(&p->idle)) /* a program is connected at once */
            lend_idle(p);
    }
    ing_milter_pool_unref(p);
}

void ing_milter_pool_tick(struct milter_pool *p, pr_mono now)
{
    struct pr_list *it, *tmp;
    p->refs++;
    pr_list_foreach(it, tmp, &p->idle) {
        struct milter_line *line = pr_list_entry(it, struct milter_line, link);
        if (now.ms >= line->until.ms)
            close_line(line);
    }
    pr_list_foreach(it, tmp, &p->opening) {
        struct milter_line *line = pr_list_entry(it, struct milter_line, link);
        if (now.ms >= line->until.ms)
            fail(line, "it does not answer", SILENT_MS);
    }
    ing_programs_tick(&p->programs, now);
    for (bool again = true; again;) { /* callbacks may change the lists */
        again = false;
        pr_list_foreach(it, tmp, &p->calls) {
            const struct milter_call *c = pr_list_entry(it, struct milter_call, link);
            if (c->waits && now.ms >= c->until.ms) {
                fail(c->line, "it does not answer", SILENT_MS);
                again = true;
                break;
            }
        }
    }
    /* All in the queue wait equally long, so the first is the oldest. */
    for (struct pr_list *first; (first = pr_list_first(&p->queue)) != NULL;) {
        struct milter_call *c = pr_list_entry(first, struct milter_call, link);
        if (now.ms < c->until.ms)
            break;
        if (p->n_lines == p->n_opening)
            went_down(p, "it does not answer", SILENT_MS);
        lose(c, p->n_lines == p->n_opening ? "it does not answer" : "all connections to it are in use");
    }
    p->dirty = p->dirty || !pr_list_empty(&p->queue);
    ing_milter_pool_unref(p);
}

/* ---- for the users ---- */

void ing_milter_call_init(struct milter_call *c, struct milter_pool *p, const struct milter_call_ops *ops)
{
    *c = (struct milter_call){.ops = ops, .pool = p};
    pr_list_init(&c->link);
}

enum milter_call_state ing_milter_call_begin(struct milter_call *c)
{
    struct milter_pool *p = c->pool;
    pr_mono now = pr_clock_now().mono;
    pr_assert(c->line == NULL && !pr_list_linked(&c->link));
    if (pr_list_empty(&p->queue) && !pr_list_empty(&p->idle)) {
        lend(pr_list_entry(p->idle.prev, struct milter_line, link), c);
        return ING_MILTER_CALL_READY;
    }
    if (p->shy && (now.ms < p->retry_at.ms || p->trial != NULL))
        return ING_MILTER_CALL_FAILED;
    if (p->shy)
        p->trial = c;
    c->waits = true;
    c->until = pr_mono_add(now, p->conf->connect_timeout_ms);
    pr_list_push_back(&p->queue, &c->link);
    p->dirty = true;
    return ING_MILTER_CALL_WAIT;
}

void ing_milter_call_send(struct milter_call *c, struct pr_slice bytes, uint64_t timeout_ms)
{
    if (c->pool->delegates && c->line->heard) { /* the server may close after each answer */
        c->line->used = true;
        c->line->heard = false;
    }
    pr_stream_write(c->line->stream, bytes);
    c->waits = timeout_ms > 0;
    if (c->waits)
        c->until = pr_mono_add(pr_clock_now().mono, timeout_ms);
}

void ing_milter_call_rest(struct milter_call *c)
{
    c->waits = false;
    c->pool->dirty |= c->pool->delegates && !pr_list_empty(&c->pool->queue);
    pr_list_remove(&c->link);
    pr_list_push_back(&c->pool->calls, &c->link);
}

bool ing_milter_call_full(struct milter_call *c)
{
    return pr_stream_queued(c->line->stream) > FULL;
}

struct ing_milter_options *ing_milter_call_options(const struct milter_call *c)
{
    return &c->line->options;
}

void ing_milter_call_end(struct milter_call *c, bool reusable)
{
    struct milter_line *line = c->line;
    struct milter_pool *p = c->pool;
    bool waits = c->waits;
    leave(c);
    if (line == NULL)
        return;
    line->call = NULL;
    p->dirty = true;
    if (waits || !reusable || line->closing || (!p->delegates && line->options.version < VERSION_WITH_REUSE)) {
        close_line(line);
        return;
    }
    if (!p->delegates) {
        struct pr_buf next = {NULL, 0, 0};
        ing_milter_packet(&next, ING_MILTER_QUIT_NEXT, pr_slice("", 0));
        pr_stream_write(line->stream, pr_buf_slice(&next));
        pr_buf_fini(&next);
    }
    line->used = true;
    line->until = pr_mono_add(pr_clock_now().mono, IDLE_MS);
    pr_list_push_back(&p->idle, &line->link);
}

/* ---- life ---- */

struct milter_pool *ing_milter_pool_new(struct worker *w, struct pr_config *config, const struct pr_conf_milter *conf, bool delegates)
{
    struct milter_pool *p = pr_new(struct milter_pool);
    p->refs = 1;
    p->worker = w;
    p->config = pr_config_ref(config);
    p->conf = conf;
    p->delegates = delegates;
    p->label = delegates ? 0 : pr_metric_label(w->shared->metrics, "milter", pr_slice_str(conf->name));
    pr_list_init(&p->queue);
    pr_list_init(&p->calls);
    pr_list_init(&p->idle);
    pr_list_init(&p->opening);
    pr_list_init(&p->link);
    pr_list_push_back(&w->milter_pools, &p->link);
    return p;
}

struct milter_pool *ing_milter_pool_ref(struct milter_pool *p)
{
    p->refs++;
    return p;
}

void ing_milter_pool_unref(struct milter_pool *p)
{
    struct pr_list *it, *tmp;
    if (--p->refs > 0)
        return;
    pr_list_foreach(it, tmp, &p->idle)
        close_line(pr_list_entry(it, struct milter_line, link));
    maybe_free(p);
}

struct milter_pool *ing_milter_pool_of(struct pr_list *link)
{
    return pr_list_entry(link, struct milter_pool, link);
}

const struct pr_conf_milter *ing_milter_pool_conf(const struct milter_pool *p)
{
    return p->conf;
}

uint32_t ing_milter_pool_wishes(const struct milter_pool *p, uint32_t *ret_version)
{
    *ret_version = p->version;
    return p->wishes;
}

unsigned ing_milter_pool_label(const struct milter_pool *p)
{
    return p->label;
}
