/* The addresses that mail leaves from. To find out whether this machine has an address, the lane binds a socket to it.
 * That gives the right answer for floating addresses, for whole networks on loopback, and for anything else the system
 * allows. */
#include <arpa/inet.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/parse/lost.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/connect/sources.h"

enum { SOURCES_EVERY_MS = 5000, SOURCES_AT_ONCE = 500 };

const struct sockaddr *dlv_socket_address(const struct in6_addr *addr, uint16_t port, struct sockaddr_storage *out)
{
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = *addr};
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    memcpy(&v4.sin_addr, addr->s6_addr + 12, 4);
    memset(out, 0, sizeof *out);
    memcpy(out, dlv_addr_is_v4(addr) ? (const void *)&v4 : (const void *)&v6, dlv_addr_is_v4(addr) ? sizeof v4 : sizeof v6);
    return (const struct sockaddr *)out;
}

static bool can_bind(const struct in6_addr *addr)
{
    struct sockaddr_storage at;
    bool is_v4 = dlv_addr_is_v4(addr);
    int fd = socket(is_v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    int rc = bind(fd, dlv_socket_address(addr, 0, &at), is_v4 ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6));
    (void)close(fd);
    return rc == 0;
}

static bool is_allowed(const struct pr_conf_source *s, struct pr_slice hostname)
{
    for (size_t i = 0; i < s->n_deliverers; i++)
        if (pr_slice_ieq_str(hostname, s->deliverers[i]))
            return true;
    return s->n_deliverers == 0;
}

void dlv_sources_make(struct settings *s)
{
    const struct pr_config *c = s->config;
    s->sources = pr_calloc(c->n_sources + 1, sizeof *s->sources);
    for (size_t i = 0; i < c->n_sources; i++) {
        struct source *x = &s->sources[i];
        x->conf = &c->sources[i];
        if (pr_config_lacks(c, x->conf))
            continue;
        if (x->conf->gateway) {
            /* The address is unspecified: the system chooses one of this machine's. */
            x->v4.s6_addr[10] = x->v4.s6_addr[11] = 0xff;
            continue;
        }
        if (x->conf->ipv4 != NULL)
            (void)!dlv_addr_parse(pr_slice_str(x->conf->bind_ipv4 != NULL ? x->conf->bind_ipv4 : x->conf->ipv4), &x->v4);
        if (x->conf->ipv6 != NULL)
            (void)!dlv_addr_parse(pr_slice_str(x->conf->ipv6), &x->v6);
        x->proxy = dlv_proxy_new(s, x);
    }
}

const struct source *dlv_source_find(const struct settings *s, struct pr_slice name)
{
    const struct pr_conf_source *conf = pr_config_source_named(s->config, name);
    return conf == NULL || conf->nobody ? NULL : &s->sources[conf - s->config->sources];
}

const struct source *dlv_source_to_bind(const struct settings *s, struct pr_slice name)
{
    const struct source *source = dlv_source_find(s, name);
    return source != NULL && pr_source_is_relay(source->conf) && !pr_source_has_address(source->conf) ? NULL : source;
}

static bool has_source(void *data, struct pr_slice pool)
{
    const struct dlv_worker *w = data;
    const struct source *s = dlv_source_find(w->set, pool);
    return pool.len == 0 || (s != NULL && s->has);
}

static bool has_addresses(const struct source *s)
{
    return (s->conf->ipv4 == NULL || can_bind(&s->v4)) && (s->conf->ipv6 == NULL || can_bind(&s->v6));
}

bool dlv_source_is_here(const struct settings *set, const struct source *s)
{
    return !pr_config_lacks(set->config, s->conf) && is_allowed(s->conf, pr_slice_str(set->config->hostname)) &&
           (s->proxy != NULL || has_addresses(s));
}

static void set_usable(struct settings *set, struct source *s, bool has)
{
    if (has != s->has) {
        set->n_usable = has ? set->n_usable + 1 : set->n_usable - 1;
        set->usable_digest ^= pr_hash(pr_slice_str(s->conf->name), 0);
    }
    s->has = has;
}

static void sources_look(struct dlv_worker *w, struct source *s, pr_mono now)
{
    bool had = s->has;
    bool allowed = dlv_source_is_here(w->set, s);
    if (s->proxy != NULL) {
        set_usable(w->set, s, allowed && !w->closing && dlv_proxy_check(s->proxy, w, now));
        return;
    }
    set_usable(w->set, s, allowed);
    if (s->has && !had && w->index == 0)
        pr_problem_end(w->node->log, PR_PROBLEM_DELIVERER_FAILING, pr_slice_str(s->conf->name));
    if (had && !s->has && w->index == 0) /* only for a while: the address may have moved on purpose */
        pr_problem(w->node->log, PR_PROBLEM_DELIVERER_FAILING, pr_slice_str(s->conf->name), 2 * 60 * 1000,
                   "This machine no longer has the address of this source. Other deliverers or sources send its mail.");
    if (had && !s->has && w->index == 0)
        pr_warn(w->node->log, EV_SOURCE_LOST, PR_S("source", s->conf->name),
                PR_S("hint", "this machine no longer has the address: other deliverers or sources take over its mail"));
}

static void check_range(struct dlv_worker *w, size_t first, size_t end, pr_mono now)
{
    for (size_t i = first; i < end; i++)
        sources_look(w, &w->set->sources[i], now);
}

void dlv_sources_check(struct dlv_worker *w, pr_mono now)
{
    w->set->next_sources = pr_mono_add(now, SOURCES_EVERY_MS);
    check_range(w, 0, w->set->config->n_sources, now);
    dlv_lane_sources(w->lane, has_source, w);
}

/* The lane looks at all its destinations, which may be a million. */
static void check_again(struct dlv_worker *w, size_t first, size_t end, pr_mono now)
{
    uint64_t before = w->set->usable_digest;
    check_range(w, first, end, now);
    if (w->set->usable_digest != before)
        dlv_lane_sources(w->lane, has_source, w);
}

void dlv_sources_check_some(struct dlv_worker *w, pr_mono now)
{
    struct settings *set = w->set;
    size_t n = set->config->n_sources, first = set->next_source, end = PR_MIN(n, first + SOURCES_AT_ONCE);
    set->next_source = end < n ? end : 0;
    set->next_sources = pr_mono_add(now, end < n ? 0 : SOURCES_EVERY_MS);
    check_again(w, first, end, now);
}

void dlv_source_check(struct dlv_worker *w, const char *name)
{
    const struct source *s = dlv_source_find(w->set, pr_slice_str(name));
    if (s != NULL)
        check_again(w, (size_t)(s - w->set->sources), (size_t)(s - w->set->sources) + 1, pr_clock_now().mono);
}
