/* bus_name.c - looks up the names of nodes. libzmq would do it in its I/O thread, and all connections of the process would stand
 * still until the name server has answered. So libzmq gets addresses only.
 *
 * While a socket has no connection, its name is looked up again every second, once for all sockets of the context. libzmq tries one
 * address by itself; the next one gets its turn after three seconds, or at once if the name no longer has the present one. */
#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/net/bus/bus_internal.h"
#include "common/sys/clock.h"

enum { FOUND_MS = 1000, FAILED_MS = 2000, ADDRESS_MS = 3000, HOSTS_MAX = 8, HOST_LEN = 64 };

/* What is known of a name, in the context. */
struct name {
    bool looking;
    uint64_t at_ms; /* of the answer; 0: none yet */
    size_t n;
    char hosts[HOSTS_MAX][HOST_LEN];
};

static bool all_of(struct pr_slice s, const char *others)
{
    for (size_t i = 0; i < s.len; i++)
        if (!pr_is_digit(s.ptr[i]) && (s.ptr[i] == '\0' || strchr(others, s.ptr[i]) == NULL))
            return false;
    return s.len > 0;
}

/* The host in "tcp://HOST:PORT", if it is a name. What is neither name nor address is left to libzmq, which refuses it at once. */
static struct pr_slice name_in(const char *address)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_";
    struct pr_slice s = pr_slice_str(address);
    if (!pr_slice_starts(s, PR_SLICE_LIT("tcp://")))
        return (struct pr_slice){NULL, 0};
    s = pr_slice_from(s, 6);
    size_t colon = PR_MIN(pr_slice_rfind(s, ':'), s.len);
    struct pr_slice host = pr_slice_head(s, colon);
    bool named = all_of(host, letters) && !all_of(host, ".") && colon < s.len && all_of(pr_slice_from(s, colon + 1), "");
    return named ? host : (struct pr_slice){NULL, 0};
}

bool pr_bus_has_name(const char *address) { return name_in(address).len > 0; }

void pr_bus_names_free(struct pr_bus_ctx *c)
{
    pr_map_fini_all(&c->names);
}

static struct name *name_of(struct pr_bus *b)
{
    struct pr_slice text = name_in(b->address);
    struct name *x = pr_map_get_str(&b->ctx->names, text);
    if (x == NULL) {
        x = pr_new(struct name);
        (void)pr_map_put_str(&b->ctx->names, text, x);
    }
    return x;
}

static void endpoint(const struct pr_bus *b, const char *host, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_printf(out, strchr(host, ':') != NULL ? "tcp://[%s]%s" : "tcp://%s%s", host, strrchr(b->address, ':'));
}

static void move_to(struct pr_bus *b, struct pr_buf *at)
{
    if (b->endpoint != NULL)
        (void)zmq_disconnect(b->socket, b->endpoint);
    pr_free(b->endpoint);
    b->endpoint = pr_buf_steal(at, NULL);
    b->moved_ms = pr_clock_now().mono.ms;
    pr_bus_connect_anew(b);
}

/* The address behind the present one, or the first. */
static void choose(struct pr_bus *b, const struct name *x)
{
    struct pr_buf at = {0};
    size_t next = 0;
    bool present = false;
    for (size_t i = 0; i < x->n && !present; i++) {
        endpoint(b, x->hosts[i], &at);
        present = b->endpoint != NULL && strcmp(pr_buf_cstr(&at), b->endpoint) == 0;
        next = present ? (i + 1) % x->n : 0;
    }
    bool stay = present && (x->n == 1 || pr_clock_now().mono.ms - b->moved_ms < ADDRESS_MS);
    if (x->n > 0 && !stay) {
        endpoint(b, x->hosts[next], &at);
        move_to(b, &at);
    }
    pr_buf_fini(&at);
}

static void note(struct name *x, const struct addrinfo *list)
{
    x->looking = false;
    x->at_ms = pr_clock_now().mono.ms;
    x->n = 0;
    for (const struct addrinfo *a = list; a != NULL && x->n < HOSTS_MAX; a = a->ai_next)
        x->n += getnameinfo(a->ai_addr, a->ai_addrlen, x->hosts[x->n], HOST_LEN, NULL, 0, NI_NUMERICHOST) == 0;
}

static void on_found(uv_getaddrinfo_t *r, int status, struct addrinfo *list)
{
    struct pr_bus *b = r->data;
    pthread_mutex_lock(&b->ctx->lock);
    struct name *x = name_of(b);
    note(x, status == 0 ? list : NULL);
    struct name found = *x;
    pthread_mutex_unlock(&b->ctx->lock);
    uv_freeaddrinfo(list);
    b->looking = false;
    pr_bus_enter(b);
    if (!b->closing && b->state != BUS_UP)
        choose(b, &found);
    pr_bus_leave(b);
    pr_bus_release(b);
}

static void ask(struct pr_bus *b)
{
    struct pr_slice name = name_in(b->address);
    /* A node binds "localhost" to the IPv4 address. */
    bool local = pr_slice_eq(name, PR_SLICE_LIT("localhost"));
    const struct addrinfo hints = {.ai_family = local ? AF_INET : AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    char *host = pr_strndup(name.ptr, name.len);
    b->lookup.data = b;
    b->looking = uv_getaddrinfo(b->idle.loop, &b->lookup, on_found, host, NULL, &hints) == 0;
    b->handles += b->looking;
    pr_free(host);
}

void pr_bus_look_up(struct pr_bus *b)
{
    if (b->looking || b->closing)
        return;
    pthread_mutex_lock(&b->ctx->lock);
    struct name *x = name_of(b);
    uint64_t age = pr_clock_now().mono.ms - x->at_ms;
    bool fresh = x->at_ms != 0 && age < (x->n > 0 ? FOUND_MS : FAILED_MS);
    if (!fresh && !x->looking) {
        ask(b);
        x->looking = b->looking;
    }
    struct name known = *x;
    pthread_mutex_unlock(&b->ctx->lock);
    if (fresh)
        choose(b, &known);
}
