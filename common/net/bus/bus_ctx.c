/* bus_ctx.c - the context: its keys, the accepted peers, and counts of refusals. */
#include <errno.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/bus/bus_internal.h"
#include "common/sys/clock.h"

/* A deliverer has several sockets for each thread and node: 64 threads and 5 nodes need more than the library's default of 1,023. */
enum { REPORT_EVERY_MS = 1000, SOCKETS_MAX = 60000 };

const char *const pr_bus_refused_names[PR_BUS_REFUSED_NR + 1] = {
    "none", "handshake", "unknown_key", "wrong_role", "revoked", "spoofed", "flood", "by_node", NULL};

static void *new_zmq(unsigned io_threads)
{
    void *zmq = zmq_ctx_new();
    pr_assert(zmq != NULL);
    int rc = zmq_ctx_set(zmq, ZMQ_IO_THREADS, (int)(io_threads == 0 ? 1 : io_threads));
    pr_assert(rc == 0);
    rc = zmq_ctx_set(zmq, ZMQ_MAX_SOCKETS, SOCKETS_MAX);
    pr_assert(rc == 0);
    return zmq;
}

static void end_zmq(void *zmq)
{
    while (zmq_ctx_term(zmq) != 0 && errno == EINTR)
        continue;
}

static struct pr_bus_ctx *new_ctx(void *zmq, struct pr_bus_hub *hub)
{
    struct pr_bus_ctx *c = pr_new(struct pr_bus_ctx);
    c->zmq = zmq;
    c->hub = hub;
    int rc = pthread_mutex_init(&c->lock, NULL);
    pr_assert(rc == 0);
    pr_map_init(&c->peers, 0);
    pr_map_init(&c->names, 0);
    pr_learned_init(&c->learned);
    return c;
}

struct pr_bus_ctx *pr_bus_ctx_new(unsigned io_threads) { return new_ctx(new_zmq(io_threads), NULL); }

struct pr_bus_ctx *pr_bus_ctx_new_in(struct pr_bus_hub *h) { return new_ctx(h->zmq, h); }

struct pr_bus_hub *pr_bus_hub_new(void)
{
    struct pr_bus_hub *h = pr_new(struct pr_bus_hub);
    h->zmq = new_zmq(1);
    int rc = pthread_mutex_init(&h->lock, NULL);
    pr_assert(rc == 0);
    pr_map_init(&h->bound, 0);
    return h;
}

void pr_bus_hub_free(struct pr_bus_hub *h)
{
    end_zmq(h->zmq);
    pr_map_fini(&h->bound);
    (void)pthread_mutex_destroy(&h->lock);
    pr_free(h);
}

void pr_bus_hub_bound(struct pr_bus_hub *h, const char *address)
{
    pthread_mutex_lock(&h->lock);
    (void)pr_map_put_str(&h->bound, pr_slice_str(address), h);
    pthread_mutex_unlock(&h->lock);
}

void pr_bus_hub_way(struct pr_bus_hub *h, const char *address, struct pr_buf *out)
{
    bool here = false;
    if (h != NULL) {
        pthread_mutex_lock(&h->lock);
        here = pr_map_get_str(&h->bound, pr_slice_str(address)) != NULL;
        pthread_mutex_unlock(&h->lock);
    }
    pr_buf_printf(out, "%s%s", here ? "inproc://" : "", address);
}

static void clear_peers(struct pr_bus_ctx *c)
{
    pr_map_fini_all(&c->peers);
    pr_map_init(&c->peers, 0);
}

void pr_bus_ctx_free(struct pr_bus_ctx *c)
{
    if (c == NULL)
        return;
    if (c->learned.stop != NULL)
        c->learned.stop(c->learned.stop_data);
    if (c->hub == NULL)
        end_zmq(c->zmq);
    pr_zap_join(c->zap);
    clear_peers(c);
    pr_bus_names_free(c);
    pr_learned_fini(&c->learned);
    pr_security_free(c->security);
    if (c->attached != NULL)
        c->free_attached(c->attached);
    (void)pthread_mutex_destroy(&c->lock);
    pr_free(c);
}

int pr_bus_ctx_secure(struct pr_bus_ctx *c, struct pr_security *s)
{
    /* The contexts of a hub can have only one such thread, and only a scheduler binds. */
    if (c->zap == NULL && (c->hub == NULL || s->own.role == PR_ROLE_SCHEDULER)) {
        int rc = pr_zap_start(c, &c->zap);
        if (rc != 0) {
            pr_security_free(s);
            return rc;
        }
    }
    pthread_mutex_lock(&c->lock);
    struct pr_security *old = c->security;
    c->security = s;
    pthread_mutex_unlock(&c->lock);
    pr_security_free(old);
    (void)atomic_fetch_add(&c->generation, 1);
    return 0;
}

void pr_bus_ctx_peers(struct pr_bus_ctx *c, const struct pr_allowed *list, size_t n)
{
    pthread_mutex_lock(&c->lock);
    clear_peers(c);
    for (size_t i = 0; i < n; i++)
        pr_free(pr_map_put_str(&c->peers, pr_slice_str(list[i].key), pr_memdup(&list[i], sizeof list[i])));
    pthread_mutex_unlock(&c->lock);
    (void)atomic_fetch_add(&c->generation, 1);
}

void pr_bus_ctx_on_lost(struct pr_bus_ctx *c, void (*on_lost)(void *data, struct pr_bus *bus)) { c->on_lost = on_lost; }

void pr_bus_ctx_attach(struct pr_bus_ctx *c, void *data, void (*free_data)(void *data))
{
    c->attached = data;
    c->free_attached = free_data;
}

void *pr_bus_ctx_attached(const struct pr_bus_ctx *c) { return c->attached; }

void pr_bus_ctx_watch(struct pr_bus_ctx *c, pr_bus_refused_fn on_refused, void *data)
{
    pthread_mutex_lock(&c->lock);
    c->on_refused = on_refused;
    c->on_refused_data = data;
    pthread_mutex_unlock(&c->lock);
}

void pr_bus_ctx_refused(const struct pr_bus_ctx *c, uint64_t ret[PR_BUS_REFUSED_NR])
{
    for (unsigned i = 0; i < PR_BUS_REFUSED_NR; i++)
        ret[i] = atomic_load_explicit(&c->refused[i], memory_order_relaxed);
}

uint64_t pr_bus_ctx_denied(const struct pr_bus_ctx *c) { return atomic_load(&c->denied); }

enum pr_bus_refused pr_ctx_admit(struct pr_bus_ctx *c, const char *key, unsigned roles, struct pr_allowed *ret)
{
    struct pr_slice k = pr_slice_str(key);
    pthread_mutex_lock(&c->lock);
    const struct pr_allowed *a = c->security == NULL ? NULL : pr_map_get_str(&c->security->allowed, k);
    if (a == NULL)
        a = pr_map_get_str(&c->peers, k);
    if (a != NULL)
        *ret = *a;
    bool known = a != NULL || pr_learned_key(&c->learned, key, ret);
    pthread_mutex_unlock(&c->lock);
    if (!known)
        return PR_BUS_REFUSED_UNKNOWN_KEY;
    return (PR_ROLE_BIT(ret->role) & roles) != 0 ? PR_BUS_ADMITTED : PR_BUS_REFUSED_ROLE;
}

void pr_ctx_refuse(struct pr_bus_ctx *c, enum pr_bus_refused why, const char *where, const struct pr_allowed *a)
{
    uint64_t now = pr_clock_now().mono.ms;
    if (why == PR_BUS_REFUSED_UNKNOWN_KEY && now < c->learned.keys_due_ms)
        return;
    (void)atomic_fetch_add_explicit(&c->refused[why], 1, memory_order_relaxed);
    pthread_mutex_lock(&c->lock);
    bool quiet = c->on_refused == NULL || (c->last_report_ms != 0 && now - c->last_report_ms < REPORT_EVERY_MS);
    struct pr_bus_refusal r = {.why = why, .where = where, .unreported = c->unreported};
    if (a != NULL)
        r.role = pr_role_names[a->role], r.node = a->node;
    c->unreported = quiet ? c->unreported + 1 : 0;
    if (!quiet) {
        c->last_report_ms = now;
        c->on_refused(c->on_refused_data, &r);
    }
    pthread_mutex_unlock(&c->lock);
}

bool pr_ctx_secured(struct pr_bus_ctx *c)
{
    pthread_mutex_lock(&c->lock);
    bool secured = c->security != NULL;
    pthread_mutex_unlock(&c->lock);
    return secured;
}

bool pr_ctx_endpoint(struct pr_bus_ctx *c, const char *address, struct pr_key_pair *ret_own,
                     struct pr_secured_endpoint *ret)
{
    pthread_mutex_lock(&c->lock);
    const struct pr_secured_endpoint *e =
        c->security == NULL ? NULL : pr_map_get_str(&c->security->endpoints, pr_slice_str(address));
    if (c->security != NULL)
        *ret_own = c->security->own;
    if (e != NULL)
        *ret = *e;
    bool known = ((e == NULL || e->barred) && pr_learned_endpoint(&c->learned, address, ret)) || e != NULL;
    pthread_mutex_unlock(&c->lock);
    return known;
}

uint32_t pr_ctx_frames_per_s(struct pr_bus_ctx *c)
{
    pthread_mutex_lock(&c->lock);
    uint32_t n = c->security == NULL ? 0 : c->security->frames_per_s;
    pthread_mutex_unlock(&c->lock);
    return n;
}
