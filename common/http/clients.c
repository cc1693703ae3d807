#include "common/http/clients.h"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/shares/fair.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"

enum { IDLE_MIN_MS = 1000, SILENT_MS = HTTP_SILENT_S * 1000, SWEEP_MS = 1000, FULL_LOOK_MS = 100 };
enum { PATIENCE_MS = IDLE_MIN_MS * 3 / 2 }; /* after it, the largest tenant is evidently using its connections */

struct http_client {
    struct pr_list link;
    struct http_clients *all;
    int fd;
    struct in6_addr address;
    enum http_client_state state;
    pr_mono heard, progress;
    char *tenant; /* or NULL */
    bool closing, over_share;
};

struct http_clients {
    struct http_clients_options o;
    pthread_t thread;
    bool running;
    int wake_fd;
    int awaited_fd;       /* epoll */
    pthread_mutex_t lock; /* for the rest, and for the clients; static functions expect it to be held */
    pthread_cond_t entered;
    struct pr_list open;        /* oldest progress first */
    struct pr_fair tenants;     /* without those that are closing */
    unsigned n_open, n_closing; /* without those that count apart */
    bool room_wanted;           /* a new client waits, and no connection is idle long enough */
    pr_mono wanted_since;
    bool entering, stopping;
};

static bool counts_apart(const struct http_client *c) { return c->tenant != NULL && c->all->o.limit_of_tenants > 0; }

static void close_client(struct http_client *c)
{
    c->all->n_closing += !c->closing && !counts_apart(c);
    if (c->tenant != NULL && !c->closing)
        pr_fair_return(&c->all->tenants, pr_slice_str(c->tenant), 1);
    c->closing = true;
    (void)shutdown(c->fd, SHUT_RDWR);
}

/* With unread input, it is the client that waits for us. */
static bool is_awaited(const struct http_client *c)
{
    int unread = 0;
    return !c->closing && c->state != HTTP_CLIENT_SERVED && (ioctl(c->fd, FIONREAD, &unread) != 0 || unread == 0);
}

/* address: NULL for any. */
static struct http_client *idlest(struct http_clients *all, const struct in6_addr *address)
{
    for (struct pr_list *l = all->open.next; l != &all->open; l = l->next) {
        struct http_client *c = pr_list_entry(l, struct http_client, link);
        if (c->state == HTTP_CLIENT_IDLE && !counts_apart(c) &&
            (address == NULL || IN6_ARE_ADDR_EQUAL(&c->address, address)) && is_awaited(c))
            return c;
    }
    return NULL;
}

static void limit_address(struct http_clients *all, struct http_client *newest)
{
    unsigned n = 0;
    for (struct pr_list *l = all->open.next; l != &all->open; l = l->next) {
        const struct http_client *c = pr_list_entry(l, struct http_client, link);
        n += !c->closing && !counts_apart(c) && IN6_ARE_ADDR_EQUAL(&c->address, &newest->address);
    }
    if (n <= all->o.limit_of_address)
        return;
    struct http_client *idle = idlest(all, &newest->address);
    pr_http_errors_full(all->o.errors, all->o.limit_of_address);
    close_client(idle != NULL ? idle : newest);
}

static void name_client(struct http_client *c, struct pr_slice tenant)
{
    if (c->tenant != NULL)
        pr_fair_return(&c->all->tenants, pr_slice_str(c->tenant), !c->closing);
    pr_free(c->tenant);
    c->tenant = tenant.len == 0 ? NULL : pr_strndup(tenant.ptr, tenant.len);
    if (c->tenant != NULL)
        pr_fair_take(&c->all->tenants, tenant, 1);
}

static void count_client(struct http_client *c, struct pr_slice tenant)
{
    name_client(c, tenant);
    if (!counts_apart(c) && ++c->all->n_open >= c->all->o.limit)
        (void)eventfd_write(c->all->wake_fd, 1);
}

static void uncount_client(struct http_client *c)
{
    struct http_clients *all = c->all;
    bool apart = counts_apart(c);
    name_client(c, PR_SLICE_LIT(""));
    if (apart)
        return;
    all->n_closing -= c->closing;
    all->room_wanted = false;
    if (all->n_open-- >= all->o.limit)
        (void)eventfd_write(all->wake_fd, 1);
}

struct http_client *pr_http_client_new(struct http_clients *all, int fd, const struct in6_addr *address)
{
    struct http_client *c = pr_new(struct http_client);
    pr_mono now = pr_clock_now().mono;
    *c = (struct http_client){.all = all, .fd = fd, .address = *address, .heard = now, .progress = now};
    pr_list_init(&c->link);
    pthread_mutex_lock(&all->lock);
    pr_list_push_back(&all->open, &c->link);
    count_client(c, PR_SLICE_LIT(""));
    if (all->o.limit_of_address > 0)
        limit_address(all, c);
    all->entering = false;
    pthread_cond_signal(&all->entered);
    pthread_mutex_unlock(&all->lock);
    return c;
}

void pr_http_client_free(struct http_client *c)
{
    struct http_clients *all = c->all;
    pthread_mutex_lock(&all->lock);
    pr_list_remove(&c->link);
    uncount_client(c);
    pthread_mutex_unlock(&all->lock);
    pr_free(c);
}

void pr_http_client_await(struct http_clients *all, int fd, const struct in6_addr *address)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = pr_http_client_new(all, fd, address)};
    if (epoll_ctl(all->awaited_fd, EPOLL_CTL_ADD, fd, &event) == 0)
        return;
    pr_http_client_free(event.data.ptr);
    (void)close(fd);
}

void pr_http_client_refuse(struct http_client *c)
{
    pthread_mutex_lock(&c->all->lock);
    close_client(c);
    pthread_mutex_unlock(&c->all->lock);
}

/* The idlest connection of the tenants that have at least so many. */
static struct http_client *idlest_of_large(struct http_clients *all, uint64_t connections)
{
    for (struct pr_list *l = all->open.next; l != &all->open; l = l->next) {
        struct http_client *c = pr_list_entry(l, struct http_client, link);
        if (c->state == HTTP_CLIENT_IDLE && c->tenant != NULL &&
            pr_fair_used(&all->tenants, pr_slice_str(c->tenant)) >= connections && is_awaited(c))
            return c;
    }
    return NULL;
}

static bool finds_room(struct http_clients *all, struct pr_slice tenant)
{
    bool within_share = pr_fair_admits(&all->tenants, tenant, 1, all->o.limit_of_tenants);
    if (within_share && pr_fair_total(&all->tenants) < all->o.limit_of_tenants)
        return true;
    struct http_client *c = idlest_of_large(all, pr_fair_used(&all->tenants, tenant));
    if (c != NULL)
        close_client(c);
    return c != NULL;
}

bool pr_http_client_assign(struct http_client *c, struct pr_slice tenant)
{
    pthread_mutex_lock(&c->all->lock);
    if (!c->closing && c->all->o.limit_of_tenants == 0) {
        name_client(c, tenant);
    } else if (!c->closing && (c->tenant != NULL || tenant.len > 0)) {
        uncount_client(c);
        c->over_share = tenant.len > 0 && !finds_room(c->all, tenant);
        count_client(c, c->over_share ? PR_SLICE_LIT("") : tenant);
    }
    bool admitted = !c->over_share;
    pthread_mutex_unlock(&c->all->lock);
    return admitted;
}

bool pr_http_client_set(struct http_client *c, enum http_client_state state, bool progress)
{
    pthread_mutex_lock(&c->all->lock);
    c->state = state;
    c->heard = pr_clock_now().mono;
    if (progress) {
        c->progress = c->heard;
        pr_list_remove(&c->link);
        pr_list_push_back(&c->all->open, &c->link);
    }
    bool open = !c->closing;
    pthread_mutex_unlock(&c->all->lock);
    return open;
}

bool pr_http_client_gives_way(struct http_client *c)
{
    pthread_mutex_lock(&c->all->lock);
    bool wanted = !counts_apart(c) && (c->all->room_wanted || c->over_share);
    if (wanted)
        c->all->room_wanted = false;
    pthread_mutex_unlock(&c->all->lock);
    return wanted;
}

/* ---- the thread ---- */

static void close_silent(struct http_clients *all, pr_mono now)
{
    for (struct pr_list *l = all->open.next; l != &all->open; l = l->next) {
        struct http_client *c = pr_list_entry(l, struct http_client, link);
        if (pr_mono_since(now, c->heard) >= SILENT_MS && is_awaited(c))
            close_client(c);
    }
}

/* Connections without a tenant count as those of one more. */
static struct http_client *idlest_of_largest(struct http_clients *all)
{
    if (all->o.limit_of_tenants > 0)
        return NULL;
    uint64_t most = pr_fair_used(&all->tenants, pr_fair_largest(&all->tenants));
    return most > 1 && most > all->n_open - pr_fair_total(&all->tenants) ? idlest_of_large(all, most) : NULL;
}

static void make_room(struct http_clients *all)
{
    if (!all->room_wanted)
        all->wanted_since = pr_clock_now().mono;
    bool patient = pr_mono_since(pr_clock_now().mono, all->wanted_since) < PATIENCE_MS;
    struct http_client *c = all->n_closing == 0 && patient ? idlest_of_largest(all) : NULL;
    if (c != NULL)
        pr_problem_over_share(all->o.log, pr_slice_str(c->tenant), "HTTP connections");
    else if (all->n_closing == 0)
        c = idlest(all, NULL);
    pr_http_errors_full(all->o.errors, all->o.limit);
    if (c != NULL && pr_mono_since(pr_clock_now().mono, c->progress) >= IDLE_MIN_MS)
        close_client(c);
    all->room_wanted = all->n_closing == 0;
}

/* Returns when the connection is counted. The wait is limited, because the library drops it if it lacks memory. */
static bool let_in(struct http_clients *all)
{
    all->entering = true;
    pthread_mutex_unlock(&all->lock);
    bool comes = all->o.accept(all->o.data);
    pthread_mutex_lock(&all->lock);
    struct timespec until = pr_cond_deadline(SWEEP_MS);
    while (comes && all->entering)
        comes = pthread_cond_timedwait(&all->entered, &all->lock, &until) == 0;
    return comes;
}

/* Without the lock. A socket that we have shut down is readable too. */
static void pass_on_heard(struct http_clients *all)
{
    struct epoll_event event;
    while (epoll_wait(all->awaited_fd, &event, 1, 0) == 1) {
        struct http_client *c = event.data.ptr;
        int fd = c->fd;
        bool open = pr_http_client_set(c, HTTP_CLIENT_IDLE, false);
        (void)epoll_ctl(all->awaited_fd, EPOLL_CTL_DEL, fd, NULL);
        pr_http_client_free(c);
        if (open)
            all->o.heard(all->o.data, fd);
        else
            (void)close(fd);
    }
}

/* True: a new client is in the listen queue. */
static bool wait_for_news(struct http_clients *all, bool listens, int timeout_ms)
{
    struct pollfd p[] = {
        {all->wake_fd, POLLIN, 0}, {listens ? all->o.listen_fd : -1, POLLIN, 0}, {all->awaited_fd, POLLIN, 0}};
    eventfd_t wakes;
    pthread_mutex_unlock(&all->lock);
    if (poll(p, PR_ARRAY_LEN(p), timeout_ms) > 0 && p[0].revents != 0)
        (void)eventfd_read(all->wake_fd, &wakes);
    if (p[2].revents != 0)
        pass_on_heard(all);
    pthread_mutex_lock(&all->lock);
    return p[1].revents != 0;
}

static void *tend_clients(void *data)
{
    struct http_clients *all = data;
    pr_mono swept = {0};
    pthread_mutex_lock(&all->lock);
    while (!all->stopping) {
        bool queued = wait_for_news(all, all->o.accept != NULL || all->n_open >= all->o.limit,
                                    all->n_open > all->o.limit ? 0 : SWEEP_MS);
        if (all->n_open + queued > all->o.limit) {
            make_room(all);
            (void)wait_for_news(all, false, FULL_LOOK_MS);
        } else if (queued && all->o.accept != NULL && !let_in(all)) {
            (void)wait_for_news(all, false, FULL_LOOK_MS); /* without descriptors the client stays in the queue */
        }
        pr_mono now = pr_clock_now().mono;
        if (pr_mono_since(now, swept) >= SWEEP_MS) {
            swept = now;
            close_silent(all, now);
        }
    }
    pthread_mutex_unlock(&all->lock);
    return NULL;
}

struct http_clients *pr_http_clients_new(const struct http_clients_options *o)
{
    struct http_clients *all = pr_new(struct http_clients);
    all->o = *o;
    all->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    all->awaited_fd = o->heard == NULL ? -1 : epoll_create1(EPOLL_CLOEXEC);
    pthread_mutex_init(&all->lock, NULL);
    pr_cond_init(&all->entered);
    pr_list_init(&all->open);
    pr_fair_init(&all->tenants, 0);
    return all;
}

bool pr_http_clients_start(struct http_clients *all)
{
    all->running = all->wake_fd >= 0 && (all->o.heard == NULL || all->awaited_fd >= 0) &&
                   pr_thread_start(&all->thread, NULL, tend_clients, all) == 0;
    return all->running;
}

void pr_http_clients_stop(struct http_clients *all)
{
    if (!all->running)
        return;
    pthread_mutex_lock(&all->lock);
    all->stopping = true;
    pthread_mutex_unlock(&all->lock);
    (void)eventfd_write(all->wake_fd, 1);
    pthread_join(all->thread, NULL);
}

void pr_http_clients_free(struct http_clients *all)
{
    while (!pr_list_empty(&all->open)) { /* the library has ended all but the awaited ones */
        struct http_client *c = pr_list_entry(all->open.next, struct http_client, link);
        int fd = c->fd;
        pr_http_client_free(c);
        (void)close(fd);
    }
    if (all->awaited_fd >= 0)
        (void)close(all->awaited_fd);
    if (all->wake_fd >= 0)
        (void)close(all->wake_fd);
    pr_fair_fini(&all->tenants);
    pthread_cond_destroy(&all->entered);
    pthread_mutex_destroy(&all->lock);
    pr_free(all);
}
