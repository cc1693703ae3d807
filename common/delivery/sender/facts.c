#include "common/delivery/sender/facts.h"

#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/parse/value.h"
#include "common/mailauth/dkim/key.h"
#include "common/mail/address.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"

enum { RECORD_MAX = 16 * 1024 };

struct gathering {
    const struct pr_config *c;
    const struct sender_mail *mail;
    struct pr_arena *arena;
    struct sender_source *sources;
    size_t n_sources, cap;
};

/* --- sources --- */

static void add_address(struct gathering *g, const struct pr_conf_source *s, const char *address)
{
    const struct pr_config *c = g->c;
    struct sender_source new = {s->name, address, s->ehlo, {{{0}}}, false};
    if (address == NULL || !pr_conf_parse_address(pr_slice_str(address), &new.addr))
        return;
    if (new.ehlo == NULL)
        new.ehlo = c->delivery.ehlo == NULL ? c->hostname : c->delivery.ehlo;
    for (size_t i = 0; i < g->n_sources; i++)
        if (memcmp(&g->sources[i].addr, &new.addr, sizeof new.addr) == 0)
            return;
    new.private = pr_conf_is_private(&(struct pr_cidr){.net = new.addr, .prefix = 128});
    if (g->n_sources == g->cap) {
        struct sender_source *more = pr_arena_alloc(g->arena, (g->cap == 0 ? 8 : g->cap * 2) * sizeof *more);
        for (size_t i = 0; i < g->n_sources; i++)
            more[i] = g->sources[i];
        g->cap = g->cap == 0 ? 8 : g->cap * 2;
        g->sources = more;
    }
    g->sources[g->n_sources++] = new;
}

static bool has_enough(const struct gathering *g) { return g->mail->sources_max != 0 && g->n_sources >= g->mail->sources_max; }

static void add_pool(struct gathering *g, struct pr_slice name)
{
    const struct pr_config *c = g->c;
    for (size_t i = 0; i < c->n_pools; i++)
        for (size_t j = 0; pr_slice_eq_str(name, c->pools[i].name) && j < c->pools[i].n_members && !has_enough(g); j++) {
            const struct pr_conf_source *s = c->pools[i].members[j].source;
            add_address(g, s, s->ipv4);
            add_address(g, s, s->ipv6);
        }
}

/* The pool that the domain's mail gets when this tenant submits it. */
static void add_drawn_pool(struct gathering *g, struct pr_slice tenant)
{
    struct pr_buf drawn = {0};
    struct pr_slice rest;
    pr_config_draw(g->c, &(struct pr_pool_ask){.pool = g->mail->pool, .sender_domain = g->mail->domain, .tenant = tenant}, &drawn);
    add_pool(g, pr_slice_cut(pr_slice_cut(pr_buf_slice(&drawn), ',', &rest), '/', &rest));
    pr_buf_fini(&drawn);
}

const char *pr_sender_relay(const struct pr_config *c)
{
    static const char *const domains[] = {"gmail.com", "yahoo.com", "outlook.com", "icloud.com"};
    const char *hop = NULL;
    for (size_t i = 0; i < PR_ARRAY_LEN(domains); i++) {
        const struct pr_conf_route *r = pr_config_route(c, pr_slice_str(domains[i]));
        if (r->kind == PR_ROUTE_MX)
            return NULL;
        hop = r->text;
    }
    return hop;
}

static void find_sources(struct gathering *g)
{
    const struct pr_config *c = g->c;
    add_drawn_pool(g, g->mail->tenant);
    for (size_t i = 0; i < c->n_pools && g->mail->all_pools; i++)
        add_pool(g, pr_slice_str(c->pools[i].name));
    for (size_t i = 0; i < c->n_pools && g->mail->tenant.len == 0; i++)
        for (size_t j = 0; j < c->pools[i].n_tenants; j++)
            add_drawn_pool(g, pr_slice_str(c->pools[i].tenants[j]));
    for (size_t i = 0; i < c->n_routes; i++)
        if (c->routes[i].pool != NULL && !pr_route_kind(&c->routes[i])->final)
            add_pool(g, pr_slice_str(c->routes[i].pool));
}

/* --- keys --- */

const char *pr_sender_signing_domain(const struct pr_conf_dkim_key *k, const char *asked)
{
    if (k->signing_domain != NULL)
        return k->signing_domain;
    return k->domain[0] == '.' ? k->domain + 1 : k->domain[0] == '*' ? asked : k->domain;
}

/* The length of the pattern ("*" is the shortest); 0: it does not match. */
static size_t specific(const struct pr_conf_dkim_key *k, const char *domain)
{
    if (strcmp(k->domain, "*") == 0)
        return 1;
    return pr_mail_domain_match(pr_slice_str(domain), pr_slice_str(k->domain)) ? 2 + 2 * strlen(k->domain) + (k->domain[0] != '.') : 0;
}

static size_t most_specific(const struct pr_config *c, const char *domain)
{
    size_t most = 0;
    for (size_t i = 0; i < c->dkim.n_keys; i++)
        most = PR_MAX(most, specific(&c->dkim.keys[i], domain));
    return most;
}

bool pr_sender_signs(const struct pr_config *c, const struct pr_conf_dkim_key *k, const char *domain)
{
    size_t most = most_specific(c, domain);
    return most > 0 && specific(k, domain) == most;
}

/* An ingress that has a user of its own may not read the key, so its broker does. */
static bool read_record(const char *key_file, struct pr_buf *out)
{
    struct dkim_key *loaded = NULL;
    const char *why;
    int fd = pr_broker_ask(PR_BROKER_DKIM_RECORD, key_file, 0);
    bool known = fd >= 0 ? pr_file_read_fd(fd, RECORD_MAX, out) == 0
                         : pr_dkim_key_load(key_file, &loaded, &why) == 0 && pr_dkim_key_record(loaded, out) == 0;
    if (fd >= 0)
        (void)close(fd);
    pr_dkim_key_free(loaded);
    return known;
}

static struct sender_key read_key(const struct gathering *g, const struct pr_conf_dkim_key *k, const char *domain)
{
    struct sender_key key = {.selector = k->selector, .file = k->key_file, .domain = pr_sender_signing_domain(k, domain)};
    struct pr_buf record = {0};
    key.rsa = k->algorithm != PR_DKIM_ED25519;
    key.record = g->mail->keys_elsewhere ? "" : NULL;
    if (read_record(k->key_file, &record)) {
        key.record = pr_arena_cstr(g->arena, pr_buf_slice(&record));
        key.rsa = strstr(key.record, "; k=rsa;") != NULL;
    }
    pr_buf_fini(&record);
    return key;
}

static void find_keys(const struct gathering *g, struct sender_facts *ret)
{
    const struct pr_config *c = g->c;
    const char *domain = pr_arena_cstr(g->arena, g->mail->domain);
    struct pr_slice service = pr_slice_str(c->dkim.also_sign_as);
    ret->service_keys = service.len > 0 && most_specific(c, domain) == 0 &&
                        (pr_domain_within(g->mail->domain, service) || pr_domain_within(service, g->mail->domain));
    domain = ret->service_keys ? service.ptr : domain;
    size_t most = most_specific(c, domain), n = 0;
    for (size_t i = 0; i < c->dkim.n_keys; i++)
        n += most > 0 && specific(&c->dkim.keys[i], domain) == most;
    struct sender_key *keys = pr_arena_zalloc(g->arena, (n + 1) * sizeof *keys);
    for (size_t i = 0; i < c->dkim.n_keys && ret->n_keys < n; i++)
        if (specific(&c->dkim.keys[i], domain) == most)
            keys[ret->n_keys++] = read_key(g, &c->dkim.keys[i], domain);
    ret->keys = keys;
}

/* --- everything --- */

void pr_sender_sources(const struct pr_config *c, const struct sender_mail *mail, struct pr_arena *arena, struct sender_facts *ret)
{
    struct gathering g = {.c = c, .mail = mail, .arena = arena};
    *ret = (struct sender_facts){.domain = mail->domain,
                                 .hostname = c->hostname,
                                 .ehlo = c->delivery.ehlo == NULL ? c->hostname : c->delivery.ehlo,
                                 .relay = mail->direct ? NULL : pr_sender_relay(c)};
    if (ret->relay == NULL)
        find_sources(&g);
    ret->sources = g.sources;
    ret->n_sources = g.n_sources;
}

void pr_sender_facts(const struct pr_config *c, const struct sender_mail *mail, struct pr_arena *arena, struct sender_facts *ret)
{
    pr_sender_sources(c, mail, arena, ret);
    find_keys(&(struct gathering){.c = c, .mail = mail, .arena = arena}, ret);
}
