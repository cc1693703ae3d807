/* sending.c - checks the settings for outgoing mail: TLS policies, logins, sources, pools. */
#include <unistd.h>

#include "common/auth/login.h"
#include "common/conf/delivery/oauth2_file.h"
#include "common/conf/parse/value.h"
#include "common/conf/delivery/transport.h"
#include "common/conf/load/role_files.h"
#include "common/conf/networks.h"
#include "common/conf/validate/check.h"
#include "common/conf/delivery/policy.h"
#include "common/mail/address.h"
#include "common/mail/site.h"
#include "common/sys/broker.h"

/* Built here, because the indexes do not exist yet. */
struct hops {
    struct pr_map texts;  /* all next hops, by pr_conf_hop_key */
    struct pr_map hosts;  /* the same, by the host alone */
    struct pr_map routes; /* by domain */
    bool by_tables;       /* tables may name any other next hop */
};

/* True if the item was invalid, so errors that only follow from its absence are not reported. */
static bool refused(const struct conf_check *k, const char *path, const void *element)
{
    return pr_conf_was_refused(&conf_impl(k->c)->origins, pr_conf_report_item(k->report, path), element);
}

static void check_readable(const struct conf_check *k, const char *item, const void *element, const char *path)
{
    if (conf_is_path(path))
        pr_conf_report_file(k->report, NULL, pr_slice_str(path));
    pr_conf_check_readable(k, item, element, path);
}

/* The next hop to which a route sends the domain, or the pattern, of an entry. NULL: the mail goes to the domain's mail
 * exchangers, at least as a fallback. */
static const struct pr_conf_route *relay_of(const struct conf_check *k, const struct hops *h, const char *destination)
{
    const struct pr_conf_route *r = pr_conf_most_specific(&h->routes, pr_slice_str(destination));
    if (r == NULL || r->text == NULL || r->kind == PR_ROUTE_MX)
        return NULL;
    size_t n;
    const struct pr_conf_route *others = pr_config_fallback(k->c, r, &n);
    for (size_t i = 0; i < n; i++)
        if (others[i].kind == PR_ROUTE_MX)
            return NULL;
    return r;
}

static bool is_next_hop(const struct hops *h, const char *destination)
{
    struct pr_buf key = {0};
    pr_conf_hop_key(pr_slice_str(destination), &key);
    bool known = (h->by_tables && strpbrk(destination, "[:") != NULL) || pr_map_get_str(&h->texts, pr_buf_slice(&key)) != NULL;
    pr_buf_fini(&key);
    return known;
}

/* Entries for one next hop in two spellings: seen has those before, by pr_conf_hop_key. */
static void check_twice(const struct conf_check *k, struct pr_map *seen, const char *item, const void *element, const char *name)
{
    struct pr_buf key = {0};
    if (name == NULL || strpbrk(name, "[:/") == NULL)
        return;
    pr_conf_hop_key(pr_slice_str(name), &key);
    const char *other = pr_map_put_str(seen, pr_buf_slice(&key), (void *)(uintptr_t)name);
    if (other != NULL)
        warn_at(k, place(k, item, element), "keep one of them", "%s is the next hop %s, which has an entry already", name, other);
    pr_buf_fini(&key);
}

/* The host of a next hop without the brackets and the port means a domain, so such an entry would silently miss the next hop. */
static void check_host_alone(const struct conf_check *k, const struct hops *h, const char *item, const void *element, const char *name)
{
    const struct pr_conf_route *r = pr_map_get_str(&h->hosts, pr_slice_str(name));
    if (r != NULL && !is_next_hop(h, name) && relay_of(k, h, name) == NULL)
        warn_at(k, place(k, item, element), "write the next hop as in routes, if you mean that",
                "%s means mail for that domain, not the next hop %s", name, r->text);
}

/* If the mail of a domain uses a next hop, the domain's entry can only demand `required` or `verified` there; its other
 * settings have no effect. */
static void check_policy_counts(const struct conf_check *k, const struct pr_conf_tls *t, const struct hops *h)
{
    struct conf_mark at = place(k, "delivery.tls_policies[].destination", t);
    if (t->destination == NULL || strcmp(t->destination, "*") == 0 || is_next_hop(h, t->destination))
        return;
    if (strpbrk(t->destination, "[:/") != NULL) {
        warn_at(k, at, "write it exactly as in routes", "no route has the next hop %s: this policy has no effect", t->destination);
        return;
    }
    check_host_alone(k, h, "delivery.tls_policies[].destination", t, t->destination);
    const struct pr_conf_route *r = relay_of(k, h, t->destination);
    if (r == NULL)
        return;
    if (t->mode < PR_TLS_REQUIRED)
        warn_at(k, at, "name the next hop as destination", "mail for %s goes by %s, whose TLS policy applies: this one has no effect", t->destination, r->text);
    else if (t->n_names > 0)
        warn_at(k, place(k, "delivery.tls_policies[].names", t), "names in an entry for the next hop",
                "mail for %s goes by %s: these names are ignored; the next hop's TLS policy applies", t->destination, r->text);
}

static void check_dane(const struct conf_check *k, struct conf_mark at, enum pr_tls_mode mode)
{
    if ((mode == PR_TLS_DANE || mode == PR_TLS_DANE_ONLY) && !k->c->delivery.dns_trusted)
        error_at(k, at, "run a resolver such as unbound, name it in delivery.dns.servers, and set delivery.dns.trusted: true",
                 "DANE needs name servers that validate DNSSEC");
}

/* Does the server's text begin with an address of this machine? */
static bool is_loopback(const char *server)
{
    return strncmp(server, "127.", 4) == 0 || strncmp(server, "[::1]", 5) == 0 || strcmp(server, "::1") == 0;
}

static void check_published(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    check_dane(k, place(k, "delivery.tls", NULL), c->delivery.tls);
    for (size_t i = 0; c->delivery.dns_trusted && i < c->delivery.n_dns_servers; i++)
        if (c->delivery.dns_servers[i] != NULL && !is_loopback(c->delivery.dns_servers[i]))
            warn_at(k, place(k, "delivery.dns.trusted", NULL), "a resolver on this machine, unless the network to it is safe",
                    "whoever can forge answers of %s can switch DANE off", c->delivery.dns_servers[i]);
    if (c->delivery.tls_table != NULL && !pr_conf_table_named(c, c->delivery.tls_table))
        error_at(k, place(k, "delivery.tls_table", NULL), "name it in tables", "there is no table \"%s\"", c->delivery.tls_table);
}

static void check_tls_reports(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    struct conf_mark at = place(k, "delivery.tls_reports.from", NULL);
    struct mail_address from;
    struct pr_slice rest;
    if (c->delivery.tls_reports.from == NULL) {
        if (c->delivery.tls_reports.organization != NULL || c->delivery.tls_reports.contact != NULL)
            warn_at(k, place(k, c->delivery.tls_reports.contact != NULL ? "delivery.tls_reports.contact" : "delivery.tls_reports.organization", NULL),
                    "set delivery.tls_reports.from", "this has no effect: no reports are sent");
    } else if (pr_mail_address_parse(pr_slice_str(c->delivery.tls_reports.from), MAIL_ADDRESS_BARE, &from, &rest) != 0 ||
               from.kind != MAIL_ADDRESS_DOMAIN) {
        error_at(k, at, "like tls-reports@example.com", "this is not an ASCII mail address");
    }
}

static void check_tls_policies(const struct conf_check *k, const struct hops *h)
{
    struct pr_map seen;
    pr_map_init(&seen, 0);
    for (size_t i = 0; i < k->c->delivery.n_tls_policies; i++) {
        const struct pr_conf_tls *t = &k->c->delivery.tls_policies[i];
        if ((t->certificate == NULL) != (t->key == NULL))
            error_at(k, place(k, t->key == NULL ? "delivery.tls_policies[].certificate" : "delivery.tls_policies[].key", t),
                     "certificate and key go together", t->key == NULL ? "a certificate without its key" : "a key without its certificate");
        if (t->n_names > 0 && t->mode != PR_TLS_VERIFIED)
            warn_at(k, place(k, "delivery.tls_policies[].names", t), "mode: verified", "names are checked with verified only");
        check_dane(k, place(k, "delivery.tls_policies[].mode", t), t->mode);
        if (t->mta_sts && !pr_policy_by_sts(t) && is_written(k, "delivery.tls_policies[].mta_sts", t))
            warn_at(k, place(k, "delivery.tls_policies[].mta_sts", t), "another mode", "mta_sts has no effect with this mode");
        check_readable(k, "delivery.tls_policies[].certificate", t, t->certificate);
        if (t->ca_file != k->c->delivery.tls_ca_file)
            check_readable(k, "delivery.tls_policies[].ca_file", t, t->ca_file);
        check_policy_counts(k, t, h);
        check_twice(k, &seen, "delivery.tls_policies[].destination", t, t->destination);
    }
    pr_map_fini(&seen);
}

static void check_credentials_table(const struct conf_check *k)
{
    const char *name = k->c->delivery.credentials_table;
    if (name != NULL && !pr_conf_table_named(k->c, name))
        error_at(k, place(k, "delivery.credentials_table", NULL), "name it in tables", "there is no table \"%s\"", name);
}

/* Connections and rates are limited for the next hop, whichever of its domains the mail is for. */
static void check_limits_count(const struct conf_check *k, const struct hops *h)
{
    struct pr_map seen;
    pr_map_init(&seen, 0);
    for (size_t i = 0; i < k->c->n_limits; i++) {
        const struct pr_conf_limit *l = &k->c->limits[i];
        check_twice(k, &seen, "limits[].destination", l, l->destination);
        if (l->destination == NULL || strcmp(l->destination, "*") == 0 || pr_mail_is_site(pr_slice_str(l->destination)) ||
            is_next_hop(h, l->destination) || pr_conf_is_transport(pr_slice_str(l->destination)))
            continue;
        if (strpbrk(l->destination, "[:/") != NULL) {
            warn_at(k, place(k, "limits[].destination", l), "write it exactly as in routes", "no route has the next hop %s", l->destination);
            continue;
        }
        check_host_alone(k, h, "limits[].destination", l, l->destination);
        const struct pr_conf_route *r = pr_conf_most_specific(&h->routes, pr_slice_str(l->destination));
        if (r != NULL && r->text != NULL && r->kind != PR_ROUTE_MX)
            warn_at(k, place(k, "limits[].destination", l), "name the next hop as destination",
                    "mail for %s goes by %s, whose limits apply: this entry has no effect", l->destination, r->text);
    }
    pr_map_fini(&seen);
}

/* The deliverer refuses such a file, and the mail for the next hop waits. */
static void check_password_file(const struct conf_check *k, const struct pr_conf_credentials *r)
{
    struct pr_login *login = NULL;
    const char *why = "";
    if (!conf_is_path(r->password_file) || !pr_conf_looks_at_files(k->report))
        return;
    pr_conf_report_file(k->report, NULL, pr_slice_str(r->password_file));
    if (pr_login_load(r->password_file, pr_slice_str(r->login), &login, &why) != 0) {
        bool missing = !pr_readable(r->password_file);
        pr_conf_report(k->report, missing ? pr_conf_missing_file(k->c, r->password_file) : PR_CONF_FAULT,
                       place(k, "delivery.credentials[].password_file", r),
                       "a file of mode 0600 whose first line is the password, or login:password",
                       missing ? "%s cannot be read: %s" : "%s: %s", r->password_file, why);
    }
    pr_login_unref(login);
}

static void check_oauth2_file(const struct conf_check *k, const struct pr_conf_credentials *r)
{
    const struct conf_mark at = place(k, "delivery.credentials[].oauth2_file", r);
    struct pr_buf why = {0};
    if (r->password_file != NULL)
        error_at(k, at, "remove one of them", "there is both an oauth2_file and a password_file");
    if (r->login == NULL)
        error_at(k, at, "add login, with the address of the mailbox", "XOAUTH2 needs a login");
    if (!conf_is_path(r->oauth2_file) || !pr_conf_looks_at_files(k->report))
        return;
    pr_conf_report_file(k->report, NULL, pr_slice_str(r->oauth2_file));
    json_decref(pr_oauth2_file_read(r->oauth2_file, &why));
    bool missing = !pr_readable(r->oauth2_file);
    if (why.len > 0)
        pr_conf_report(k->report, missing ? pr_conf_missing_file(k->c, r->oauth2_file) : PR_CONF_FAULT, at,
                       "a file of mode 0600, as in docs/send/oauth2.md", missing ? "%s cannot be read: %s" : "%s: %s",
                       r->oauth2_file, pr_buf_cstr(&why));
    pr_buf_fini(&why);
}

/* The TLS policy that names the next hop, in any spelling, or the domain; NULL: none. */
static const struct pr_conf_tls *policy_of(const struct pr_map *policies, const char *next_hop)
{
    struct pr_buf key = {0};
    pr_conf_hop_key(pr_slice_str(next_hop), &key);
    const struct pr_conf_tls *t = strpbrk(next_hop, "[:/") != NULL ? pr_map_get_str(policies, pr_buf_slice(&key))
                                                                  : pr_conf_most_specific(policies, pr_slice_str(next_hop));
    pr_buf_fini(&key);
    return t == NULL || strcmp(t->destination, "*") == 0 ? NULL : t;
}

static void check_credentials(const struct conf_check *k, const struct hops *h)
{
    struct pr_buf key = {0};
    struct pr_map policies, seen;
    pr_map_init(&policies, 0);
    pr_map_init(&seen, 0);
    for (size_t i = 0; i < k->c->delivery.n_tls_policies; i++)
        if (k->c->delivery.tls_policies[i].destination != NULL) {
            pr_conf_hop_key(pr_slice_str(k->c->delivery.tls_policies[i].destination), &key);
            pr_map_put_str(&policies, pr_buf_slice(&key), &k->c->delivery.tls_policies[i]);
        }
    pr_buf_fini(&key);
    for (size_t i = 0; i < k->c->delivery.n_credentials; i++) {
        const struct pr_conf_credentials *r = &k->c->delivery.credentials[i];
        if (!is_written(k, "delivery.credentials[].password_file", r) && !is_written(k, "delivery.credentials[].oauth2_file", r))
            error_at(k, place(k, "delivery.credentials[].next_hop", r), "add it, or oauth2_file", "password_file is missing");
        if (r->next_hop == NULL || (r->password_file == NULL && r->oauth2_file == NULL))
            continue; /* reported already */
        const struct pr_conf_tls *policy = policy_of(&policies, r->next_hop);
        /* A domain means its mail exchangers, unless a route sends its mail elsewhere. */
        if (!is_next_hop(h, r->next_hop) && (strpbrk(r->next_hop, "[:/*") != NULL || relay_of(k, h, r->next_hop) != NULL))
            warn_at(k, place(k, "delivery.credentials[].next_hop", r), "write it exactly as in routes",
                    "no route has the next hop %s", r->next_hop);
        else
            check_host_alone(k, h, "delivery.credentials[].next_hop", r, r->next_hop);
        check_twice(k, &seen, "delivery.credentials[].next_hop", r, r->next_hop);
        (r->oauth2_file != NULL ? check_oauth2_file : check_password_file)(k, r);
        if (r->in_clear)
            warn_at(k, place(k, "delivery.credentials[].in_clear", r), "use TLS instead", "the password may cross the network in clear");
        else if (policy != NULL && policy->mode == PR_TLS_NONE)
            error_at(k, place(k, "delivery.credentials[].next_hop", r), "mode: verified in delivery.tls_policies",
                     "a login, but no TLS with %s", r->next_hop);
    }
    pr_map_fini(&seen);
    pr_map_fini(&policies);
}

static void check_source_address(const struct conf_check *k, const char *item, const struct pr_conf_source *s, const char *text, bool v4)
{
    struct in6_addr a;
    if (text != NULL && (!pr_conf_parse_address(pr_slice_str(text), &a) || IN6_IS_ADDR_V4MAPPED(&a) != v4))
        error_at(k, place(k, item, s), v4 ? "like 192.0.2.10" : "like 2001:db8::10", "\"%s\" is not an %s address", text,
                 v4 ? "IPv4" : "IPv6");
}

/* Finds the first invalid setting of the proxy, and the reason. */
static void check_proxy(const struct conf_check *k, const struct pr_conf_source *s)
{
    const struct pr_conf_proxy *p = &s->proxy;
    if (refused(k, "sources[].proxy.address", s) || refused(k, "sources[].proxy.login", s) || refused(k, "sources[].proxy.password", s))
        return;
    if (s->gateway && p->address.host != NULL)
        error_at(k, place(k, "sources[].gateway", s), "leave out one of them", "the source %s has a gateway and a proxy", s->name);
    if (p->address.unix_path != NULL)
        error_at(k, place(k, "sources[].proxy.address", s), "like 192.0.2.9:1080", "a proxy can only be reached over TCP");
    else if (p->address.host == NULL && (p->login != NULL || p->password != NULL || p->protocol != PR_PROXY_SOCKS5))
        error_at(k, place(k, "sources", s), "add proxy.address", "the proxy of the source %s has no address", s->name);
    else if (p->address.host == NULL && origin(k, "sources[].proxy.protocol", s) != NULL)
        warn_at(k, place(k, "sources[].proxy.protocol", s), "add proxy.address", "the source %s has no proxy: it would need an address", s->name);
    else if (p->address.host != NULL && strpbrk(p->address.host, ".:") == NULL)
        warn_at(k, place(k, "sources[].proxy.address", s), "write the whole name: proxy.mail.svc.cluster.local",
                "\"%s\" is looked up without search domains", p->address.host);
    if ((p->login == NULL) != (p->password == NULL))
        error_at(k, place(k, p->login == NULL ? "sources[].proxy.password" : "sources[].proxy.login", s),
                 "login and password go together", p->login == NULL ? "a password without its login" : "a login without its password");
    else if (p->login != NULL && p->protocol == PR_PROXY_V2)
        error_at(k, place(k, "sources[].proxy.login", s), "leave it out, and let the proxy take connections from deliverers alone",
                 "the PROXY protocol has no login");
    else if (p->login != NULL && pr_conf_host_is_public(p->address.host))
        error_at(k, place(k, "sources[].proxy.login", s), "reach the proxy at a private address, as through a VPN, or admit deliverers by address",
                 "SOCKS5 has no encryption, so the password would cross the internet in clear");
    if (p->password != NULL && (p->password[0] == '\0' || strlen(p->password) > PR_PROXY_PASSWORD_MAX))
        error_at(k, place(k, "sources[].proxy.password", s), NULL, "a password has 1 to %d octets", PR_PROXY_PASSWORD_MAX);
}

static void check_sources(const struct conf_check *k)
{
    for (size_t i = 0; i < k->c->n_sources; i++) {
        const struct pr_conf_source *s = &k->c->sources[i];
        if (s->name != NULL && !pr_conf_is_name(s->name))
            error_at(k, place(k, "sources[].name", s), "like ip-1", "\"%s\" is not a valid source name", s->name);
        if (pr_config_lacks(k->c, s))
            continue;
        if (s->name != NULL && s->ipv4 == NULL && s->ipv6 == NULL && s->via.text == NULL && !refused(k, "sources[].via", s))
            error_at(k, place(k, "sources", s), "add ipv4 or ipv6", "the source %s has no address", s->name);
        check_source_address(k, "sources[].ipv4", s, s->ipv4, true);
        check_source_address(k, "sources[].ipv6", s, s->ipv6, false);
        check_source_address(k, "sources[].bind_ipv4", s, s->bind_ipv4, true);
        if (s->bind_ipv4 != NULL && (s->ipv4 == NULL || s->gateway || s->proxy.address.host != NULL))
            error_at(k, place(k, "sources[].bind_ipv4", s), NULL,
                     "bind_ipv4 needs the public address in ipv4, and neither gateway nor proxy");
        if (s->name != NULL)
            check_proxy(k, s);
    }
}

static void check_pool(const struct conf_check *k, const struct pr_conf_pool *p, const struct pr_map *sources)
{
    if (p->name != NULL && !pr_conf_is_name(p->name))
        error_at(k, place(k, "pools[].name", p), "like newsletters", "\"%s\" is not a valid pool name", p->name);
    if (p->name != NULL && p->n_sources == 0 && !refused(k, "pools[].sources", p))
        warn_at(k, place(k, "pools[].sources", p), "name one of `sources`", "the pool %s has no sources: its mail waits", p->name);
    for (size_t i = 0, overflow = 0; i < p->n_sources; i++) {
        struct pr_slice name;
        unsigned weight;
        if (!pr_conf_pool_member(pr_slice_str(p->sources[i]), &name, &weight))
            error_at(k, member_place(k, "pools[].sources", p, i), "NAME, or NAME:WEIGHT with a weight of 0 to 1000",
                     "\"%s\" is not a source with a valid weight", p->sources[i]);
        else if (pr_map_get_str(sources, name) == NULL)
            error_at(k, member_place(k, "pools[].sources", p, i), "name it in sources", "there is no source \"%.*s\"",
                     PR_SLICE_ARG(name));
        else if (weight == 0 && ++overflow == p->n_sources)
            error_at(k, member_place(k, "pools[].sources", p, i), "give one of them a weight of 1 to 1000",
                     "all sources of this pool have weight 0, which is for the overflow of others");
    }
}

static void check_pools(const struct conf_check *k)
{
    struct pr_map sources, pools;
    pr_map_init(&sources, 0);
    pr_map_init(&pools, 0);
    for (size_t i = 0; i < k->c->n_sources; i++)
        if (k->c->sources[i].name != NULL)
            pr_map_put_str(&sources, pr_slice_str(k->c->sources[i].name), &k->c->sources[i]);
    for (size_t i = 0; i < k->c->n_pools; i++) {
        check_pool(k, &k->c->pools[i], &sources);
        if (k->c->pools[i].name != NULL)
            pr_map_put_str(&pools, pr_slice_str(k->c->pools[i].name), &k->c->pools[i]);
    }
    for (size_t i = 0; i < k->c->n_routes; i++)
        if (k->c->routes[i].pool != NULL && pr_map_get_str(&pools, pr_slice_str(k->c->routes[i].pool)) == NULL)
            error_at(k, place(k, "routes[].pool", &k->c->routes[i]), "name it in pools", "there is no pool \"%s\"",
                     k->c->routes[i].pool);
    pr_map_fini(&sources);
    pr_map_fini(&pools);
}

static void note_hops(struct hops *h, const struct pr_conf_route *list, size_t n)
{
    struct pr_buf key = {0};
    for (size_t i = 0; i < n; i++) {
        if (list[i].text == NULL)
            continue;
        pr_conf_hop_key(pr_slice_str(list[i].text), &key);
        pr_map_put_str(&h->texts, pr_buf_slice(&key), (void *)(uintptr_t)&list[i]);
        if (list[i].next_hop.host != NULL)
            pr_map_put_str(&h->hosts, pr_slice_str(list[i].next_hop.host), (void *)(uintptr_t)&list[i]);
    }
    pr_buf_fini(&key);
}

/* A fallback to MX would resend the mail to the host that blocked it. */
static void check_relays(const struct conf_check *k, const char *path, const void *element, const struct pr_conf_route *list, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (list[i].text != NULL && list[i].kind != PR_ROUTE_HOST)
            error_at(k, member_place(k, path, element, i), "like \"[smtp.example.com]:587\"", "\"%s\" is not a valid relay", list[i].text);
}

void pr_conf_sending_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    struct hops h = {.by_tables = c->routing.recipient_tables.n + c->routing.sender_tables.n > 0};
    pr_map_init(&h.texts, 0);
    pr_map_init(&h.hosts, 0);
    pr_map_init(&h.routes, 0);
    note_hops(&h, c->routes, c->n_routes);
    for (size_t i = 0; i < c->n_sources; i++)
        note_hops(&h, &c->sources[i].via, 1);
    note_hops(&h, c->delivery.fallback_relays, c->delivery.n_fallback_relays);
    note_hops(&h, c->delivery.when_blocked, c->delivery.n_when_blocked);
    for (size_t i = 0; i < c->n_routes; i++) {
        note_hops(&h, c->routes[i].fallback, c->routes[i].n_fallback);
        note_hops(&h, c->routes[i].when_blocked, c->routes[i].n_when_blocked);
        if (c->routes[i].domain != NULL)
            pr_map_put_str(&h.routes, pr_slice_str(c->routes[i].domain), &c->routes[i]);
    }
    check_relays(k, "delivery.when_blocked", NULL, c->delivery.when_blocked, c->delivery.n_when_blocked);
    for (size_t i = 0; i < c->n_routes; i++)
        check_relays(k, "routes[].when_blocked", &c->routes[i], c->routes[i].when_blocked, c->routes[i].n_when_blocked);
    check_tls_policies(k, &h);
    check_credentials(k, &h);
    check_credentials_table(k);
    check_published(k);
    check_tls_reports(k);
    check_limits_count(k, &h);
    check_sources(k);
    check_pools(k);
    pr_map_fini(&h.texts);
    pr_map_fini(&h.hosts);
    pr_map_fini(&h.routes);
}
