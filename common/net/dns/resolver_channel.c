/* resolver_channel.c - the resolver's side of c-ares: its sockets on the loop, its options, and the system's list of name servers. */
#include "common/net/dns/resolver_internal.h"

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/sys/clock.h"

enum {
    LOOK_MS = 200, /* how often the system's list of name servers is checked while there are questions */
};

struct watch {
    uv_poll_t poll;
    struct pr_resolver *resolver;
    struct pr_list link;
    ares_socket_t fd;
    int events;
};

void pr_resolver_handle_closed(struct pr_resolver *r)
{
    if (--r->handles > 0)
        return;
    if (r->on_closed != NULL)
        r->on_closed(r->on_closed_data);
    pr_free(r->resolv_conf);
    pr_free(r);
}

static void on_watch_closed(uv_handle_t *h)
{
    struct watch *w = h->data;
    struct pr_resolver *r = w->resolver;
    pr_free(w);
    pr_resolver_handle_closed(r);
}

static void on_socket_event(uv_poll_t *h, int status, int events)
{
    struct watch *w = h->data;
    bool readable = status < 0 || (events & UV_READABLE) != 0, writable = status < 0 || (events & UV_WRITABLE) != 0;
    ares_process_fd(w->resolver->channel, readable ? w->fd : ARES_SOCKET_BAD, writable ? w->fd : ARES_SOCKET_BAD);
    /* After an error (the server is restarting) libuv has stopped the handle, but c-ares keeps the socket open and
     * waits for answers on it. */
    if (pr_list_linked(&w->link) && !uv_is_active((uv_handle_t *)h))
        uv_poll_start(h, w->events, on_socket_event);
}

static struct watch *find_watch(struct pr_resolver *r, ares_socket_t fd)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &r->watches)
        if (pr_list_entry(it, struct watch, link)->fd == fd)
            return pr_list_entry(it, struct watch, link);
    return NULL;
}

static void on_socket_state(void *data, ares_socket_t fd, int readable, int writable)
{
    struct pr_resolver *r = data;
    struct watch *w = find_watch(r, fd);
    if (w == NULL && !readable && !writable)
        return;
    if (w == NULL) {
        w = pr_new(struct watch);
        w->fd = fd;
        w->resolver = r;
        if (uv_poll_init(r->loop, &w->poll, fd) != 0) {
            pr_free(w); /* the question will time out */
            return;
        }
        w->poll.data = w;
        r->handles++;
        pr_list_push_back(&r->watches, &w->link);
    }
    if (readable || writable) {
        w->events = (readable ? UV_READABLE : 0) | (writable ? UV_WRITABLE : 0);
        uv_poll_start(&w->poll, w->events, on_socket_event);
        return;
    }
    /* c-ares closes the descriptor right after this call. */
    pr_list_remove(&w->link);
    uv_poll_stop(&w->poll);
    uv_close((uv_handle_t *)&w->poll, on_watch_closed);
}

static int set_servers(ares_channel channel, const struct pr_resolver_options *o)
{
    if (o->n_servers == 0)
        return ARES_SUCCESS;
    struct pr_buf b;
    pr_buf_init(&b);
    for (size_t i = 0; i < o->n_servers; i++) {
        if (i > 0)
            pr_buf_char(&b, ',');
        pr_buf_str(&b, o->servers[i]);
    }
    int rc = ares_set_servers_ports_csv(channel, pr_buf_cstr(&b));
    pr_buf_fini(&b);
    return rc;
}

/* From version 1.31 on, c-ares has a cache, which knows nothing of our limits for TTLs. This option with the value 0 turns it off. The
 * library may be newer than its header, so the options are followed by zeros; older versions ignore the bit. */
enum { OPT_QUERY_CACHE = 1 << 21 };

static int init_options(ares_channel *ret, const struct ares_options *a, int mask)
{
    struct ares_options padded[2];
    memset(padded, 0, sizeof padded);
    memcpy(padded, a, sizeof *a);
    return ares_init_options(ret, padded, mask | OPT_QUERY_CACHE);
}

static int init_channel(struct pr_resolver *r, int flags)
{
    const struct pr_resolver_options *o = &r->o;
    struct ares_options a = {
        .flags = flags,
        .timeout = (int)o->timeout_ms,
        .tries = 1, /* resolver_direct.c repeats them */
        .ednspsz = EDNS_BYTES,
        .socket_receive_buffer_size = RECEIVE_BYTES, /* the system may give less */
        .sock_state_cb = on_socket_state,
        .sock_state_cb_data = r,
        .resolvconf_path = r->resolv_conf,
        .udp_port = o->port,
        .tcp_port = o->port,
    };
    int mask = ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_EDNSPSZ | ARES_OPT_SOCK_RCVBUF |
               ARES_OPT_SOCK_STATE_CB |
               (r->resolv_conf == NULL ? 0 : ARES_OPT_RESOLVCONF) | (o->port == 0 ? 0 : ARES_OPT_UDP_PORT | ARES_OPT_TCP_PORT);
    int rc = init_options(&r->channel, &a, mask);
    if (rc != ARES_SUCCESS)
        return rc;
    rc = set_servers(r->channel, o);
    if (rc != ARES_SUCCESS)
        ares_destroy(r->channel);
    return rc;
}

/* If a server fails (SERVFAIL), c-ares asks the next one and drops the reply. With a single server that would only
 * repeat the question and lose the reason, so the replies are not checked then. */
int pr_resolver_open_channel(struct pr_resolver *r)
{
    pr_resolver_denials_reset(r);
    int rc = init_channel(r, ARES_FLAG_EDNS);
    if (rc != ARES_SUCCESS)
        return rc;
    r->first = (struct first_server){0};
    r->n_servers = pr_resolver_ares_servers(r, r->servers);
    if (r->n_servers != 1)
        return rc;
    ares_destroy(r->channel);
    return init_channel(r, ARES_FLAG_EDNS | ARES_FLAG_NOCHECKRESP);
}

/* False: the file is missing, or empty because it is just being written. Then keep the servers that were read last. */
static bool read_stamp(const struct pr_resolver *r, struct stamp *ret)
{
    struct stat st;
    if (stat(r->resolv_conf, &st) != 0 || st.st_size == 0)
        return false;
    *ret = (struct stamp){st.st_mtim, st.st_ino, st.st_size};
    return true;
}

void pr_resolver_note_servers(struct pr_resolver *r)
{
    (void)read_stamp(r, &r->stamp);
    r->looked_ms = pr_clock_now().mono.ms;
}

void pr_resolver_look_for_servers(struct pr_resolver *r)
{
    uint64_t now_ms = pr_clock_now().mono.ms;
    struct stamp s;
    if (r->resolv_conf == NULL || now_ms - r->looked_ms < LOOK_MS)
        return;
    r->looked_ms = now_ms;
    if (!read_stamp(r, &s) || (s.changed.tv_sec == r->stamp.changed.tv_sec && s.changed.tv_nsec == r->stamp.changed.tv_nsec &&
                               s.inode == r->stamp.inode && s.size == r->stamp.size))
        return;
    ares_channel before = r->channel;
    if (pr_resolver_open_channel(r) != ARES_SUCCESS) {
        r->channel = before;
        return;
    }
    r->stamp = s;
    ares_destroy(before); /* pr_resolver_ares_done sends its questions again on the new channel */
}
