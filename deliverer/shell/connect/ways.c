/* Which messages may share a connection: those whose way has the same number (deliverer/core/way.c).
 *
 * The number is a hash of all settings that decide where a connection leads and how it is used: source, EHLO name, next
 * hop, fallbacks, TLS policies, logins. It depends on their values only, so a reload that does not change them keeps
 * the connections, and any other ends them. */
#include "common/base/alloc.h"
#include "common/conf/delivery/policy.h"
#include "common/conf/delivery/route_options.h"
#include "common/conf/networks.h"
#include "common/conf/receiving/domain_class.h"
#include "common/conf/suppression.h"
#include "common/mail/mime/signers.h"
#include "common/mail/routing_key.h"
#include "common/mail/site.h"
#include "deliverer/core/way.h"
#include "deliverer/nexthop/sts_cache.h"
#include "deliverer/nexthop/tls_table.h"
#include "common/delivery/replies/replies.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/connect/next_hop.h"
#include "deliverer/shell/connect/policy_wait.h"
#include "deliverer/shell/connect/sources.h"
#include "deliverer/shell/connect/ways.h"
#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* The lowest bits of a way. The second is never set, so no way equals DLV_WAY_UNDECIDED. */
enum { WAY_PUBLIC_ONLY = 1, WAY_FLAG_BITS = 2 };

struct sharing {
    struct pr_slice site;
    bool no_policy;  /* the domain is known to have no MTA-STS policy */
    bool would_help; /* result: with that knowledge, the way would be shared with other domains */
};

struct ways {
    struct dlv_worker *worker;
    struct settings *set;
    uint64_t table; /* hash of the logins in tables */
    uint64_t general; /* of the settings for all next hops */
    struct pr_map mixed; /* next hops, as written, that occur in routes with different fallbacks */
    uint64_t logins; /* hash of all of them */
};

static void add_u64(uint64_t *h, uint64_t v) { *h = pr_hash_u64(*h ^ v); }

/* NULL and the empty text give different hashes. */
static void add_text(uint64_t *h, const char *s)
{
    *h = s == NULL ? pr_hash_u64(*h + 1) : pr_hash(pr_slice_str(s), *h);
}

static void add_texts(uint64_t *h, char *const *list, size_t n)
{
    add_u64(h, n);
    for (size_t i = 0; i < n; i++)
        add_text(h, list[i]);
}

static void add_tls(uint64_t *h, const struct pr_conf_tls *t)
{
    add_u64(h, (uint64_t)t->mode << 2 | (uint64_t)t->mta_sts << 1 | t->tls_1_3);
    add_texts(h, t->names, t->n_names);
    add_text(h, t->ca_file);
    add_text(h, t->certificate);
    add_text(h, t->key);
    add_text(h, t->ciphers);
    add_u64(h, t->own_version);
}

static void add_login(uint64_t *h, const struct settings *s, const struct pr_conf_credentials *c)
{
    const struct pr_login *l = pr_map_get_str(&s->logins, pr_slice_str(c->next_hop));
    add_u64(h, c->in_clear);
    add_texts(h, c->mechanisms, c->n_mechanisms);
    add_u64(h, l == NULL ? 0 : pr_login_mark(l));
    if (c->oauth2_file != NULL)
        add_texts(h, (char *[]){c->login, c->oauth2_file}, 2);
}

static void add_options(uint64_t *h, const struct pr_conf_route_options *o)
{
    const char *const texts[] = {o->ehlo, o->credentials_table, o->tls.ciphers, o->tls.ca_file, o->tls.certificate, o->tls.key};
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        add_text(h, texts[i]);
    add_u64(h, o->tls.mode << 5 | o->tls.min_version << 3 | (unsigned)o->ip_version << 1 | o->auth);
    *h = pr_hash(pr_slice(&o->prepend, sizeof o->prepend), *h);
}

static uint64_t mark_general(const struct pr_config *c)
{
    const char *const texts[] = {c->delivery.ehlo != NULL ? c->delivery.ehlo : c->hostname, c->delivery.tls_ca_dir, c->delivery.tls_certificate,
                                 c->delivery.tls_key, c->delivery.tls_ciphers, c->delivery.tls_mandatory_ciphers, c->delivery.tls_curves};
    const bool flags[] = {c->delivery.tls_1_3, c->delivery.tls_mandatory_1_3, c->delivery.tls_1_2, c->delivery.native_hosts,
                          c->delivery.dane_unsigned_mx};
    uint64_t h = pr_hash(pr_slice(flags, sizeof flags), 0);
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        add_text(&h, texts[i]);
    return h;
}

static void on_table(void *data) { (void)data; }

/* Mail shares connections with that of other domains only if the table says at once that it has no entry. */
static void add_table(uint64_t *h, const struct ways *w, const struct pr_conf_route *hop, struct pr_slice domain)
{
    struct dlv_tls_table t = {.tables = w->worker->tables, .config = w->set->config, .domain = domain, .hop = hop, .done = on_table};
    if (t.tables != NULL)
        dlv_tls_table_ask(&t);
    if (!t.ended || t.failure != NULL || t.found.of_domain != NULL)
        *h = pr_hash(domain, *h);
    if (t.found.of_domain != NULL)
        add_tls(h, t.found.of_domain);
    add_u64(h, t.failure != NULL);
    if (t.found.of_hop != NULL)
        add_tls(h, t.found.of_hop);
    dlv_tls_table_fini(&t);
}

/* Adds one next hop. The policies and logins of mail exchangers belong to the domain. Domains of one site (the same
 * exchangers) without any of their own share connections, unless what each of them publishes counts. */
static void add_hop(uint64_t *h, const struct ways *w, const struct pr_conf_route *hop, struct pr_slice domain, struct sharing *sharing)
{
    const struct settings *s = w->set;
    struct pr_slice name = pr_config_hop_name(hop, domain);
    const struct pr_conf_credentials *credentials = pr_config_credentials(s->config, name);
    bool named;
    const struct pr_conf_tls *tls = pr_config_tls(s->config, name, &named);
    const struct pr_conf_tls used = hop->has_own ? pr_config_hop_policy(s->config, name, hop, PR_HOP_NO_LOGIN).tls : *tls;
    bool alike = hop->kind == PR_ROUTE_MX && credentials == NULL && !named && pr_mail_is_site(sharing->site) &&
                 !pr_policy_by_dane(&used);
    bool shared = alike && (sharing->no_policy || !pr_policy_by_sts(&used));
    sharing->would_help = sharing->would_help || (alike && !shared);
    *h = pr_hash(shared ? sharing->site : name, *h);
    add_u64(h, (uint64_t)hop->kind << 1 | hop->implicit_tls);
    add_tls(h, tls);
    add_u64(h, named);
    if (s->config->delivery.tls_table != NULL)
        add_table(h, w, hop, domain);
    if (credentials != NULL)
        add_login(h, s, credentials);
    if (hop->has_own)
        add_options(h, &hop->own);
    if (pr_route_login_table(s->config, hop) != NULL)
        add_u64(h, w->table); /* the table may have a login for this hop */
}

static void add_source(uint64_t *h, const struct pr_conf_source *s)
{
    const char *const texts[] = {s->ipv4, s->bind_ipv4, s->ipv6, s->ehlo, s->proxy.text, s->proxy.login, s->proxy.password};
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        add_text(h, texts[i]);
    add_u64(h, s->gateway);
}

static void add_agent(uint64_t *h, const struct pr_config *c, const struct pr_conf_route *hop)
{
    const char *const texts[] = {hop->token, c->rewrite.recipient_delimiter, c->delivery.tls_ca_file};
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        add_text(h, texts[i]);
    add_texts(h, hop->arguments.names, hop->arguments.n);
    add_u64(h, hop->timeout_ms << 1 | hop->create);
    add_u64(h, hop->memory_bytes);
}

/* A customer chooses the recipients, and may run their DNS. Our own domains take mail from anybody. */
static bool is_public_only(const struct pr_config *c, const struct job *job)
{
    return pr_mail_signers_stored(job->envelope.signers).len > 0 &&
           !pr_own_tenants_have(pr_conf_own_tenants(c), job->envelope.tenant) &&
           pr_conf_domain_class(c, NULL, job->group.domain) == PR_DOMAIN_FOREIGN;
}

bool dlv_ways_allow_target(struct conn *c, struct dlv_verdict *ret)
{
    const struct in6_addr *to = &c->target.addr;
    /* For loopback, delivery.refused_networks decides. */
    if (c->hop->kind != PR_ROUTE_MX || (dlv_way_of_conn(&c->core) & WAY_PUBLIC_ONLY) == 0 ||
        pr_address_is_public(to) || pr_address_is_loopback(to))
        return true;
    c->remote[0] = '\0'; /* the address may come from an internal name server */
    *ret = dlv_verdict_own(MAIL_OUTCOME_PERM, MAIL_SCOPE_MESSAGE, MAIL_STAGE_CONNECT, "5.4.4",
                           "the domain's host is in a private network, which this tenant's mail may not enter");
    return false;
}

static uint64_t way_of(const struct ways *w, const struct job *job, struct sharing *sharing)
{
    const struct mail_envelope *envelope = &job->envelope;
    const struct dlv_dest *dest = job->core.dest;
    struct pr_slice key = job->key;
    enum dlv_wish wish = dlv_wish_of(w->set->config, envelope);
    struct pr_slice domain = pr_mail_key_domain(key);
    const struct settings *s = w->set;
    const struct pr_config *c = s->config;
    const struct source *source = dlv_source_find(s, dlv_dest_pool(dest));
    const struct pr_conf_tls *own = pr_config_domain_policy(c, domain);
    size_t n;
    const struct pr_conf_route *others, *route = dlv_hops_of(c, key, dest, &others, &n);
    uint64_t h = w->general;
    bool by_mx = route->kind == PR_ROUTE_MX, relayed = !by_mx;
    bool logs_in = pr_route_login_table(c, route) != NULL;
    add_u64(&h, pr_replies_mark(s->replies));
    if (source != NULL)
        add_source(&h, source->conf);
    add_u64(&h, (uint64_t)c->delivery.smtp_port << 2 | (uint64_t)c->delivery.ipv4 << 1 | c->delivery.ipv6);
    add_hop(&h, w, route, domain, sharing);
    if (pr_route_kind(route)->agent)
        add_agent(&h, c, route);
    for (size_t i = 0; i < n; i++) {
        add_hop(&h, w, &others[i], domain, sharing);
        by_mx = by_mx || others[i].kind == PR_ROUTE_MX;
        relayed = relayed || others[i].kind != PR_ROUTE_MX;
        logs_in = logs_in || pr_route_login_table(c, &others[i]) != NULL;
    }
    if (logs_in && c->delivery.credentials_by_sender && !pr_conf_is_filter(domain))
        h = pr_hash(envelope->sender, h + 1);
    if (relayed && own != NULL && own->mode >= PR_TLS_REQUIRED)
        add_u64(&h, (uint64_t)own->mode << 1 | own->tls_1_3);
    if (wish != DLV_WISH_NOTHING)
        add_u64(&h, wish);
    if (wish >= DLV_WISH_VERIFIED && pr_mail_is_site(job->site))
        h = pr_hash(domain, h); /* each domain must vouch for the host */
    return h << WAY_FLAG_BITS | (by_mx && is_public_only(c, job) ? WAY_PUBLIC_ONLY : 0);
}

/* A hash of the table of logins. Tables in the configuration are hashed by their lines; others may have changed with
 * any reload. */
static uint64_t mark_table(const struct pr_config *c)
{
    uint64_t h = c->delivery.credentials_tls;
    add_texts(&h, c->delivery.credentials_mechanisms.names, c->delivery.credentials_mechanisms.n);
    for (size_t i = 0; i < c->n_tables; i++) {
        const struct pr_conf_table *t = &c->tables[i];
        if (!pr_config_is_login_table(c, t))
            continue;
        if (t->type != PR_TABLE_INLINE)
            return pr_random_seed();
        add_texts(&h, t->entries, t->n_entries);
    }
    return h;
}

static uint64_t way_of_job(void *data, const struct dlv_job *core)
{
    const struct job *job = pr_container_of(core, const struct job, core);
    const struct ways *w = data;
    bool may_ask = pr_mail_is_site(job->site) && pr_is_ascii(job->group.domain) && !w->worker->closing;
    enum dlv_sts_outlook outlook = may_ask ? dlv_sts_outlook(w->worker->sts, job->group.domain) : DLV_STS_SOME;
    struct sharing sharing = {.site = job->site, .no_policy = outlook == DLV_STS_NONE};
    uint64_t way = way_of(w, job, &sharing);
    if (!sharing.would_help || outlook == DLV_STS_SOME || core->phase != DLV_PHASE_READY)
        return way;
    dlv_policy_wait(w->worker, job, outlook == DLV_STS_STALLED);
    return DLV_WAY_UNDECIDED;
}

void dlv_ways_decide(struct dlv_worker *worker, struct job *job, bool no_policy)
{
    struct sharing sharing = {.site = job->site, .no_policy = no_policy};
    dlv_way_change(worker->lane, &job->core, way_of(dlv_lane_ways_data(worker->lane), job, &sharing));
    dlv_worker_touch(worker);
}

static uint64_t mark_fallbacks(const struct pr_config *c, const struct pr_conf_route *r)
{
    size_t n;
    const struct pr_conf_route *list = pr_config_fallback(c, r, &n);
    uint64_t h = n;
    for (size_t i = 0; i < n; i++)
        add_text(&h, list[i].text);
    return h | 1; /* stored as a pointer, which must not be NULL */
}

static void find_mixed(struct ways *w)
{
    const struct pr_config *c = w->set->config;
    struct pr_map first;
    pr_map_init(&first, 0);
    pr_map_init(&w->mixed, 0);
    for (size_t i = 0; i < c->n_routes; i++) {
        const struct pr_conf_route *r = &c->routes[i];
        void *mark = (void *)(uintptr_t)mark_fallbacks(c, r), *known = pr_map_get_str(&first, pr_slice_str(r->text));
        if (known == NULL)
            (void)pr_map_put_str(&first, pr_slice_str(r->text), mark);
        else if (known != mark)
            (void)pr_map_put_str(&w->mixed, pr_slice_str(r->text), mark);
    }
    pr_map_fini(&first);
}

bool dlv_ways_own_failure(const struct dlv_worker *worker, struct pr_slice domain, const struct pr_conf_route *hop, bool at_tls)
{
    const struct ways *w = dlv_lane_ways_data(worker->lane);
    const struct pr_conf_route *route = pr_config_route(w->set->config, domain);
    if (at_tls && pr_config_policy(w->set->config, domain, hop, PR_HOP_NO_LOGIN).by == PR_POLICY_BY_DOMAIN)
        return true;
    return route->kind != PR_ROUTE_MX && pr_map_get_str(&w->mixed, pr_slice_str(route->text)) != NULL;
}

static void forget(struct ways *w)
{
    if (w != NULL) {
        dlv_settings_unref(w->set);
        pr_map_fini(&w->mixed);
    }
    pr_free(w);
}

void dlv_ways_changed(struct dlv_worker *worker)
{
    struct ways *w = pr_new(struct ways);
    *w = (struct ways){worker, dlv_settings_ref(worker->set), mark_table(worker->set->config), mark_general(worker->set->config), {0}, 0};
    w->logins = w->table;
    for (size_t i = 0; i < w->set->config->delivery.n_credentials; i++)
        add_login(&w->logins, w->set, &w->set->config->delivery.credentials[i]);
    w->logins |= 1;
    find_mixed(w);
    forget(dlv_lane_ways(worker->lane, way_of_job, w));
}

uint64_t dlv_ways_logins(const struct dlv_worker *worker)
{
    const struct ways *w = dlv_lane_ways_data(worker->lane);
    return w->logins;
}

void dlv_ways_free(struct dlv_worker *worker)
{
    forget(dlv_lane_ways(worker->lane, NULL, NULL));
}
