/* check.c - checks that involve several items, or facts outside the file. */
#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/conf/feedback.h"
#include "common/conf/forwarding.h"
#include "common/conf/consumers.h"
#include "common/conf/impl.h"
#include "common/conf/reports.h"
#include "common/conf/schema/schema.h"
#include "common/conf/parse/value.h"
#include "common/mailauth/dkim/key.h"
#include "common/mail/address.h"

struct check {
    const struct pr_config *c;
    struct pr_conf_report *report;
};

/* The place where the file sets the item, or none if it has its default. */
static struct conf_mark place(const struct check *k, const char *path, const void *element)
{
    const struct conf_origin *o =
        pr_conf_origin_find(&conf_impl(k->c)->origins, pr_conf_schema_find(&pr_conf_schema, path), element);
    return o == NULL ? CONF_NO_MARK : o->mark;
}

static struct conf_mark member_place(const struct check *k, const char *path, const void *element, size_t i)
{
    const struct conf_origin *o =
        pr_conf_origin_find(&conf_impl(k->c)->origins, pr_conf_schema_find(&pr_conf_schema, path), element);
    return o == NULL || o->member_marks == NULL ? CONF_NO_MARK : o->member_marks[i];
}

#define error_at(k, mark, hint, ...) conf_error((k)->report, mark, hint, __VA_ARGS__)
#define warn_at(k, mark, hint, ...) conf_warning((k)->report, mark, hint, __VA_ARGS__)

static void check_hostname(const struct check *k)
{
    struct conf_mark at = place(k, "hostname", NULL);
    /* After an error in the file the name may only be a placeholder. */
    if (strchr(k->c->hostname, '.') == NULL && (at.line != 0 || k->report->errors->n_errors == 0))
        warn_at(k, at, "hostname: mail.example.com",
                "the host name \"%s\" is not fully qualified: other servers may refuse our mail", k->c->hostname);
}

static void check_readable(const struct check *k, const char *item, const void *element, const char *path)
{
    if (conf_is_path(path) && access(path, R_OK) != 0)
        pr_conf_report(k->report, pr_conf_missing_file(k->c, path), place(k, item, element), NULL, "%s cannot be read",
                       path);
}

static bool has_dovecot(const struct pr_config *c)
{
    return c->ingress.auth.dovecot.host != NULL || c->ingress.auth.dovecot.unix_path != NULL;
}

static void check_certificate_names(const struct check *k, const struct pr_conf_listener *l)
{
    for (size_t i = 0; i < l->n_tls_certificates; i++) {
        bool found = false;
        for (size_t j = 0; j < k->c->ingress.n_certificates && !found; j++)
            found = k->c->ingress.certificates[j].name != NULL &&
                    strcmp(k->c->ingress.certificates[j].name, l->tls_certificates[i]) == 0;
        if (!found)
            error_at(k, member_place(k, "ingress.listeners[].tls.certificates", l, i), "name it in ingress.certificates",
                     "there is no certificate \"%s\"", l->tls_certificates[i]);
    }
}

static void check_listener_tls(const struct check *k, const struct pr_conf_listener *l)
{
    struct pr_conf_certificate any;
    enum pr_listener_tls tls = pr_conf_listener_tls(k->c, l);
    const char *item = l->implicit_tls                            ? "ingress.listeners[].implicit_tls"
                       : l->tls_mode == PR_LISTENER_TLS_AUTO ? "ingress.listeners[].kind"
                                                             : "ingress.listeners[].tls.mode";
    bool has = pr_conf_listener_certificate(k->c, l, 0, &any);
    check_certificate_names(k, l);
    if (l->implicit_tls && l->tls_mode != PR_LISTENER_TLS_AUTO && l->tls_mode != PR_LISTENER_TLS_IMPLICIT)
        error_at(k, place(k, "ingress.listeners[].tls.mode", l), "remove implicit_tls", "implicit_tls says something else");
    if (tls != PR_LISTENER_TLS_NONE && !has)
        error_at(k, place(k, item, l), "add tls: {certificate: ..., key: ...}, or ingress.certificates", "%s needs a certificate",
                 tls == PR_LISTENER_TLS_IMPLICIT ? "implicit TLS" : "TLS");
    check_readable(k, "ingress.listeners[].tls.certificate", l, l->tls_certificate);
    check_readable(k, "ingress.listeners[].tls.key", l, l->tls_key);
    check_readable(k, "ingress.listeners[].tls.client_ca", l, l->tls_client_ca);
}

static void check_listener_auth(const struct check *k, const struct pr_conf_listener *l)
{
    enum pr_listener_auth auth = pr_conf_listener_auth(l);
    struct conf_mark at = place(k, l->auth == PR_LISTENER_AUTH_AUTO ? "ingress.listeners[].kind" : "ingress.listeners[].auth", l);
    if (auth == PR_LISTENER_AUTH_OFF)
        return;
    if (k->c->ingress.auth.users == NULL && !has_dovecot(k->c) && k->c->ingress.auth.n_tables == 0)
        error_at(k, at, "add ingress.auth.users (see postrider passwd), ingress.auth.dovecot or ingress.auth.tables", "AUTH, but no users");
    if (pr_conf_listener_tls(k->c, l) == PR_LISTENER_TLS_NONE && !l->auth_in_clear)
        error_at(k, at, "add a certificate", "AUTH is not offered in clear, and this listener has no TLS");
    if (l->auth_in_clear)
        warn_at(k, place(k, "ingress.listeners[].auth_in_clear", l), "offer TLS instead",
                "passwords may cross the network in clear");
}

/* An address, @domain, or "*"; "*@domain" would match nobody. */
static bool is_sender(struct pr_slice s)
{
    struct mail_address a;
    struct pr_slice rest;
    if (pr_slice_eq_str(s, "*"))
        return true;
    if (s.len > 0 && s.ptr[0] == '@')
        return pr_mail_domain_valid(pr_slice_from(s, 1), true) || pr_mail_literal_valid(pr_slice_from(s, 1));
    return pr_mail_address_parse(s, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0 &&
           a.kind != MAIL_ADDRESS_LOCAL && !pr_slice_eq_str(a.local, "*");
}

static void check_auth(const struct check *k)
{
    const struct pr_config *c = k->c;
    if (c->ingress.auth.users != NULL && has_dovecot(c))
        error_at(k, place(k, "ingress.auth.dovecot", NULL), "one of them", "users in a file, and in Dovecot");
    struct in6_addr a;
    if (c->ingress.auth.dovecot.host != NULL && !pr_conf_parse_address(pr_slice_str(c->ingress.auth.dovecot.host), &a))
        error_at(k, place(k, "ingress.auth.dovecot", NULL), "unix:/run/dovecot/auth-client, or an IP address and port",
                 "Dovecot's auth server needs a path or an IP address");
    if (c->ingress.auth.n_tables > 0 && (c->ingress.auth.users != NULL || has_dovecot(c)))
        error_at(k, place(k, "ingress.auth.tables", NULL), "one of them", "users in tables, and in a file or Dovecot");
    if (c->ingress.auth.n_mechanisms == 0)
        error_at(k, place(k, "ingress.auth.mechanisms", NULL), "like [PLAIN, LOGIN]", "no mechanism");
    for (size_t i = 0; i < c->ingress.auth.n_logins; i++) {
        const struct pr_conf_login *l = &c->ingress.auth.logins[i];
        for (size_t j = 0; j < l->n_senders; j++)
            if (!is_sender(pr_slice_str(l->senders[j])))
                pr_conf_report(k->report, strchr(l->senders[j], '@') == NULL ? PR_CONF_ERROR : PR_CONF_FAULT,
                               member_place(k, "ingress.auth.logins[].senders", l, j),
                               "user@example.com, @example.com or \"*\"", "%s is not an address", l->senders[j]);
    }
    check_readable(k, "ingress.auth.users", NULL, c->ingress.auth.users);
}

static void check_certificates(const struct check *k)
{
    for (size_t i = 0; i < k->c->ingress.n_certificates; i++) {
        const struct pr_conf_certificate *c = &k->c->ingress.certificates[i];
        check_readable(k, "ingress.certificates[].certificate", c, c->certificate);
        check_readable(k, "ingress.certificates[].key", c, c->key);
    }
}

static void check_listener(const struct check *k, const struct pr_conf_listener *l)
{
    struct in6_addr a;
    struct conf_mark at = place(k, "ingress.listeners[].address", l);
    const struct pr_conf_listener *local = k->c->ingress.local;
    if (local != NULL && l->name != NULL && strcmp(l->name, local->name) == 0)
        error_at(k, place(k, "ingress.listeners[].name", l), "another name, or sendmail: {enabled: false}",
                 "%s is the listener of the sendmail command", l->name);
    if (l->address.unix_path != NULL ||
        (l->address.host != NULL && !pr_conf_parse_address(pr_slice_str(l->address.host), &a)))
        error_at(k, at, "an IP address and port: 127.0.0.1:2525, 0.0.0.0:2525, [::]:2525",
                 "a listener needs an IP address");
    if (l->tls_certificate != NULL && l->tls_key == NULL)
        error_at(k, place(k, "ingress.listeners[].tls.certificate", l), "add key: under tls", "a certificate without its key");
    if (l->tls_key != NULL && l->tls_certificate == NULL)
        error_at(k, place(k, "ingress.listeners[].tls.key", l), "add certificate: under tls", "a key without its certificate");
    check_listener_tls(k, l);
    check_listener_auth(k, l);
    if (l->kind == PR_LISTENER_PRIVATE &&
        (l->trusted_networks == NULL ? k->c->ingress.n_trusted_networks : l->n_trusted_networks) == 0)
        warn_at(k, place(k, "ingress.listeners[].kind", l), "add trusted_networks",
            "there are no trusted networks: all clients are refused");
    if (l->max_connections_per_client > l->max_connections)
        warn_at(k, place(k, "ingress.listeners[].max_connections_per_client", l), NULL,
                "more connections per client than max_connections (%u)", l->max_connections);
}

static bool same_hostport(const struct pr_hostport *a, const struct pr_hostport *b)
{
    struct in6_addr x, y;
    if (a->host == NULL || b->host == NULL || a->port != b->port)
        return false;
    return pr_conf_parse_address(pr_slice_str(a->host), &x) && pr_conf_parse_address(pr_slice_str(b->host), &y) &&
           memcmp(&x, &y, sizeof x) == 0;
}

static void check_listeners(const struct check *k)
{
    const struct pr_conf_listener *l = k->c->ingress.listeners;
    for (size_t i = 0; i < k->c->ingress.n_listeners; i++) {
        check_listener(k, &l[i]);
        for (size_t j = 0; j < i; j++)
            if (same_hostport(&l[i].address, &l[j].address))
                error_at(k, place(k, "ingress.listeners[].address", &l[i]), "one listener per address and port",
                         "the listener %s has this address already", l[j].name == NULL ? "above" : l[j].name);
    }
}

static void check_http(const struct check *k)
{
    const struct pr_config *c = k->c;
    struct in6_addr a;
    bool on = c->ingress.http.address.host != NULL || c->ingress.http.address.unix_path != NULL;
    struct conf_mark at = place(k, "ingress.http.address", NULL);
    if (c->ingress.http.address.host != NULL && !pr_conf_parse_address(pr_slice_str(c->ingress.http.address.host), &a))
        error_at(k, at, "127.0.0.1:8025, or unix:/path", "a listener needs an IP address");
    if (on && c->ingress.http.tokens == NULL)
        error_at(k, at, "add tokens: FILE and see postrider token", "messages by HTTP, but nobody may send them");
    if ((c->ingress.http.certificate == NULL) != (c->ingress.http.key == NULL))
        error_at(k, place(k, c->ingress.http.key == NULL ? "ingress.http.certificate" : "ingress.http.key", NULL),
                 "a certificate and its key", "one of certificate and key is missing");
    if (c->ingress.http.address.host != NULL && c->ingress.http.certificate == NULL &&
        !pr_conf_host_is_loopback(pr_slice_str(c->ingress.http.address.host)))
        warn_at(k, at, "add certificate and key, or 127.0.0.1 behind a proxy with TLS", "tokens cross the network in clear");
    check_readable(k, "ingress.http.certificate", NULL, c->ingress.http.certificate);
    check_readable(k, "ingress.http.key", NULL, c->ingress.http.key);
    check_readable(k, "ingress.http.tokens", NULL, c->ingress.http.tokens);
}

struct network {
    uint8_t bytes[16];
    unsigned prefix;
};

#define V4(a, b, c, d) {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, a, b, c, d}
/* Networks that never contain a stranger's address: RFC 1918, loopback, link-local, RFC 6598, unique local. */
static const struct network private_networks[] = {
    {V4(10, 0, 0, 0), 104},    {V4(172, 16, 0, 0), 108}, {V4(192, 168, 0, 0), 112},
    {V4(127, 0, 0, 0), 104},   {V4(169, 254, 0, 0), 112}, {V4(100, 64, 0, 0), 106},
    {{0xfc}, 7},               {{0xfe, 0x80}, 10},        {{[15] = 1}, 128},
};

bool pr_conf_is_private(const struct pr_cidr *c)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(private_networks); i++) {
        struct pr_cidr p = {.prefix = private_networks[i].prefix};
        memcpy(&p.net, private_networks[i].bytes, sizeof p.net);
        if (c->prefix >= p.prefix && pr_cidr_contains(&p, &c->net))
            return true;
    }
    return false;
}

static const char trusted_hint[] = "list the hosts that send through us, like 192.0.2.10 or 10.1.2.0/24";

/* On Kubernetes: the address of our pod or of its node (the chart passes both), if it is in the network. */
static const char *shared_address(const struct pr_cidr *c)
{
    static const char *const names[] = {"POSTRIDER_POD_IP", "POSTRIDER_NODE_IP"};
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++) {
        const char *text = getenv(names[i]);
        struct in6_addr a;
        if (text != NULL && pr_conf_parse_address(pr_slice_str(text), &a) && pr_cidr_contains(c, &a))
            return text;
    }
    return NULL;
}

/* Warns about networks that are too large: an open relay on the Internet is found and abused within hours. */
static void check_trusted(const struct check *k, const char *item, const void *element, const struct pr_cidr *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct pr_cidr *c = &list[i];
        struct conf_mark at = member_place(k, item, element, i);
        bool v4 = IN6_IS_ADDR_V4MAPPED(&c->net);
        unsigned prefix = v4 ? c->prefix - 96 : c->prefix;
        struct pr_buf text = {0};
        pr_conf_cidr_text(c, &text);
        if (prefix == 0)
            warn_at(k, at, trusted_hint, "open relay: %s lets everybody send to any domain", pr_buf_cstr(&text));
        else if (prefix < (v4 ? 8U : 16U) && !pr_conf_is_private(c))
            warn_at(k, at, trusted_hint, "open relay: %s is a large part of the Internet", pr_buf_cstr(&text));
        else if (prefix < (v4 ? 24U : 48U) && !pr_conf_is_private(c))
            warn_at(k, at, trusted_hint, "%s holds addresses of strangers, who may then send to any domain",
                    pr_buf_cstr(&text));
        else if (shared_address(c) != NULL)
            warn_at(k, at, "trust logins instead, or see to it that clients keep their own addresses (ingress.exposure of the chart)",
                    "%s contains pods or nodes, like %s: a client whose own address is replaced on the way looks like one of them, and "
                    "may send to any domain",
                    pr_buf_cstr(&text), shared_address(c));
        pr_buf_fini(&text);
    }
}

/* Warns about large proxy networks, because every client there could claim to be a trusted one. */
static void check_proxies(const struct check *k, const struct pr_conf_listener *l, const char *path, const struct pr_cidr *networks, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct pr_cidr *c = &networks[i];
        struct pr_buf text = {0};
        pr_conf_cidr_text(c, &text);
        if (c->prefix < (IN6_IS_ADDR_V4MAPPED(&c->net) ? 120U : 48U) && !pr_conf_is_private(c))
            warn_at(k, member_place(k, path, l, i), "list the load balancers, like 10.0.0.5",
                    "open relay: strangers in %s may say that they are a trusted client", pr_buf_cstr(&text));
        pr_buf_fini(&text);
    }
}

/* .com, .co.uk: domains that belong to everybody. There is no complete list here, but nearly all have one of these
 * forms. */
static bool is_public_suffix(struct pr_slice domain)
{
    static const char *const second[] = {"ac", "co", "com", "edu", "go", "gov", "ne", "net", "or", "org"};
    struct pr_slice country;
    if (domain.len == 0 || domain.ptr[0] != '.')
        return false;
    struct pr_slice label = pr_slice_cut(pr_slice_from(domain, 1), '.', &country);
    bool known = country.ptr == NULL;
    for (size_t i = 0; i < PR_ARRAY_LEN(second) && country.len == 2; i++)
        known |= pr_slice_ieq_str(label, second[i]);
    return known;
}

static void check_domains(const struct check *k, const char *item, char *const *domains, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (domains[i] != NULL && is_public_suffix(pr_slice_str(domains[i])))
            warn_at(k, member_place(k, item, NULL, i), "list the domains whose mail is for us, like example.com or .example.com",
                    "open relay: everybody may send to all domains below %s", domains[i]);
}

static void check_recipients(const struct check *k, const char *path, char *const *tables, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!pr_conf_table_named(k->c, tables[i]))
            error_at(k, place(k, path, NULL), "name one of `tables`", "there is no table \"%s\"", tables[i]);
}

static void check_ingress(const struct check *k)
{
    const struct pr_config *c = k->c;
    if (c->ingress.errors_soft >= c->ingress.errors_hard)
        warn_at(k, place(k, "ingress.limits.soft_errors", NULL), NULL, "soft_errors is not below hard_errors (%u)",
                c->ingress.errors_hard);
    struct pr_slice banner = pr_slice_str(c->ingress.banner);
    if (banner.len > 0 && !pr_slice_istarts(banner, pr_slice_str(c->hostname)))
        warn_at(k, place(k, "ingress.banner", NULL), "RFC 5321 4.2", "the banner does not begin with our name, %s",
                c->hostname);
}

/* The databases of the queue write at most this much before they free any space (scheduler/storage/store/kv_rocks_open.c:
 * max_compaction_bytes). */
enum { CLEAN_UP_BYTES = 64 * 1024 * 1024 };

static void check_retry(const struct check *k)
{
    const struct pr_config *c = k->c;
    if (c->queue.n_retry == 0)
        error_at(k, place(k, "queue.retry", NULL), "like [5m, 10m, 20m, 40m, 1h, 1h, 2h, 4h]", "no pause between attempts");
    for (size_t i = 1; i < c->queue.n_retry; i++)
        if (c->queue.retry_ms[i] < c->queue.retry_ms[i - 1])
            warn_at(k, member_place(k, "queue.retry", NULL, i), "pauses usually grow", "this pause is shorter than the one before");
    if (c->queue.n_retry > 0 && c->queue.retry_ms[0] >= c->queue.lifetime_ms)
        warn_at(k, place(k, "queue.retry", NULL), NULL, "the first pause is not shorter than lifetime: one attempt only");
}

static void check_queue(const struct check *k)
{
    const struct pr_config *c = k->c;
    check_retry(k);
    if (c->queue.delay_warning_ms >= c->queue.lifetime_ms && c->queue.delay_warning_ms != 0)
        warn_at(k, place(k, "queue.delay_warning", NULL), "0 turns it off", "no warning is sent: lifetime ends earlier");
    if (c->queue.free_space_floor >= c->queue.free_space_low)
        error_at(k, place(k, "queue.free_space.floor", NULL), "mail is refused below low, we stop below floor",
                 "floor is not below low");
    else if (c->queue.free_space_low - c->queue.free_space_floor < CLEAN_UP_BYTES)
        conf_fault_at(k->report, place(k, "queue.free_space.low", NULL), "the space between them is needed to clean up the databases",
                 "low is less than 64MiB above floor");
    if (c->memory_bytes > 0 && c->memory_bytes < 64 * 1024 * 1024)
        error_at(k, place(k, "memory", NULL), "like 2GiB, or 0 for the limit of the cgroup", "memory is less than 64MiB");
    if (c->queue.trailing_bytes > c->queue.snapshot_bytes)
        warn_at(k, place(k, "queue.trailing", NULL), "half of snapshot is usual",
                "more log is kept after a cut than is written between two cuts");
    if (c->queue.hold_time_ms < c->delivery.dot_timeout_ms)
        warn_at(k, place(k, "queue.hold_time", NULL), "longer than delivery.timeouts.dot",
                "hold_time is shorter than a transaction may take: mail may be sent twice");
}

static void check_delivery(const struct check *k)
{
    const struct pr_config *c = k->c;
    if (!c->delivery.ipv4 && !c->delivery.ipv6)
        error_at(k, place(k, "delivery.ipv6", NULL), NULL, "neither IPv4 nor IPv6: nothing can be delivered");
    if (c->delivery.dns_ttl_min_ms > c->delivery.dns_ttl_max_ms)
        error_at(k, place(k, "delivery.dns.ttl_min", NULL), NULL, "ttl_min is above ttl_max");
    check_readable(k, "delivery.tls_ca_file", NULL, c->delivery.tls_ca_file);
}

static void check_routes(const struct check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->n_routes; i++) {
        const struct pr_conf_route *r = &c->routes[i];
        if (r->text == NULL)
            continue;
        bool reports = r->domain != NULL && strcmp(r->domain, PR_FILTER_PREFIX "reports") == 0; /* they are meant to come back */
        for (size_t j = 0; r->kind == PR_ROUTE_HOST && !reports && j < c->ingress.n_listeners; j++)
            if (same_hostport(&r->next_hop, &c->ingress.listeners[j].address))
                warn_at(k, place(k, "routes[].via", r), NULL, "mail loop: this is our own listener %s",
                        c->ingress.listeners[j].name == NULL ? "" : c->ingress.listeners[j].name);
        /* Only programs that use the pod's search domains can resolve such a name. */
        if (r->next_hop.host != NULL && pr_slice_iends(pr_slice_str(r->next_hop.host), PR_SLICE_LIT(".svc")))
            warn_at(k, place(k, "routes[].via", r), "write the whole name of the Service, like dovecot.mail.svc.cluster.local",
                    "%s is looked up without search domains, and will not be found", r->next_hop.host);
    }
}

/* RFC 6376 3.1: a selector is one or more labels. */
static bool selector_valid(struct pr_slice s)
{
    while (s.ptr != NULL) {
        struct pr_slice label = pr_slice_cut(s, '.', &s);
        if (label.len == 0 || label.len > MAIL_LABEL_MAX || label.ptr[0] == '-' || label.ptr[label.len - 1] == '-')
            return false;
        for (size_t i = 0; i < label.len; i++)
            if (!pr_is_alnum(label.ptr[i]) && label.ptr[i] != '-' && label.ptr[i] != '_')
                return false;
    }
    return true;
}

/* The scheduler and the ingress need not be able to read keys, so this is only a warning; the deliverer must. */
static void check_dkim_file(const struct check *k, const struct pr_conf_dkim_key *key)
{
    struct conf_mark at = place(k, "dkim.keys[].key_file", key);
    const char *why = "";
    struct dkim_key *loaded = NULL;
    if (!conf_is_path(key->key_file))
        return;
    pr_conf_report_file(k->report, NULL, pr_slice_str(key->key_file));
    int rc = pr_dkim_key_load(key->key_file, &loaded, &why);
    if (rc == PR_ENOTFOUND || rc == PR_EIO)
        pr_conf_report(k->report, pr_conf_missing_file(k->c, key->key_file), at, "postrider dkim new makes a key",
                       "%s cannot be read: %s", key->key_file, why);
    else if (rc != 0)
        pr_conf_report(k->report, PR_CONF_FAULT, at, "postrider dkim new makes a key", "%s: %s", key->key_file, why);
    else if ((key->algorithm == PR_DKIM_RSA && pr_dkim_key_algorithm(loaded) != DKIM_RSA_SHA256) ||
             (key->algorithm == PR_DKIM_ED25519 && pr_dkim_key_algorithm(loaded) != DKIM_ED25519_SHA256))
        pr_conf_report(k->report, PR_CONF_FAULT, place(k, "dkim.keys[].algorithm", key), NULL, "the key is of type %s",
                       pr_dkim_key_types[pr_dkim_key_algorithm(loaded)]);
    pr_dkim_key_free(loaded);
}

static void check_field_names(const struct check *k, const char *item, char *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        for (const char *c = names[i]; *c != '\0'; c++)
            if (*c <= ' ' || *c > '~' || *c == ':' || *c == ';') {
                error_at(k, member_place(k, item, NULL, i), "a name alone, like List-Unsubscribe", "\"%s\" is no field name",
                         names[i]);
                break;
            }
}

static void check_dkim(const struct check *k)
{
    const struct pr_config *c = k->c;
    check_field_names(k, "dkim.headers", c->dkim.headers, c->dkim.n_headers);
    check_field_names(k, "dkim.oversign", c->dkim.oversign, c->dkim.n_oversign);
    if (c->dkim.expire_ms != 0 && c->dkim.expire_ms < c->queue.lifetime_ms)
        warn_at(k, place(k, "dkim.expire", NULL), "7d, or 0", "signatures expire while mail may still wait at the next host");
    for (size_t i = 0; i < c->dkim.n_keys; i++) {
        const struct pr_conf_dkim_key *key = &c->dkim.keys[i];
        if (key->domain == NULL || key->selector == NULL || key->key_file == NULL)
            continue; /* reported already */
        if (!pr_is_ascii(pr_slice_str(key->domain)))
            error_at(k, place(k, "dkim.keys[].domain", key), "like xn--bcher-kva.example", "write the domain in its xn-- form");
        if (key->signing_domain != NULL && !pr_is_ascii(pr_slice_str(key->signing_domain)))
            error_at(k, place(k, "dkim.keys[].signing_domain", key), "like xn--bcher-kva.example",
                     "write the domain in its xn-- form");
        if (!selector_valid(pr_slice_str(key->selector)))
            error_at(k, place(k, "dkim.keys[].selector", key), "like 2026-11 or mail", "\"%s\" is no selector", key->selector);
        if (key->signing_domain != NULL && key->signing_domain[0] == '.')
            error_at(k, place(k, "dkim.keys[].signing_domain", key), "like example.com", "d= is one domain");
        check_dkim_file(k, key);
    }
}

static bool is_tcp(const struct pr_hostport *at)
{
    return at->host != NULL;
}

/* With a proxy on this machine, requests of strangers seem to come from here. */
static void check_loopback(const struct check *k)
{
    const struct pr_config *c = k->c;
    bool acts = c->admin.loopback == PR_ADMIN_OPERATOR || c->admin.loopback == PR_ADMIN_ADMIN;
    if (acts && c->admin.n_tokens == 0 && (is_tcp(&c->admin.scheduler) || is_tcp(&c->admin.dashboard)))
        warn_at(k, place(k, "admin.loopback", NULL), "tokens (admin.tokens), or viewer",
                "whoever reaches the admin API on this machine may change and delete mail, also through a proxy that runs here");
}

void pr_conf_check(const struct pr_config *c, struct pr_conf_report *report)
{
    struct check k = {c, report};
    check_loopback(&k);
    check_hostname(&k);
    pr_conf_addresses_check(c, report);
    pr_conf_cluster_check(c, report);
    pr_conf_tables_check(c, report);
    pr_conf_rates_check(c, report);
    pr_conf_milters_check(c, report);
    pr_conf_content_check(c, report);
    pr_conf_consumers_check(c, report);
    pr_conf_access_check(c, report);
    check_listeners(&k);
    check_trusted(&k, "ingress.trusted_networks", NULL, c->ingress.trusted_networks, c->ingress.n_trusted_networks);
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &c->ingress.listeners[i];
        check_trusted(&k, "ingress.listeners[].trusted_networks", l, l->trusted_networks, l->n_trusted_networks);
        check_proxies(&k, l, "ingress.listeners[].proxy_networks", l->proxy_networks, l->n_proxy_networks);
        check_proxies(&k, l, "ingress.listeners[].xclient_networks", l->xclient_networks, l->n_xclient_networks);
    }
    check_domains(&k, "ingress.own_domains", c->ingress.own_domains, c->ingress.n_own_domains);
    check_domains(&k, "ingress.relay_domains", c->ingress.relay_domains, c->ingress.n_relay_domains);
    check_certificates(&k);
    check_auth(&k);
    pr_conf_marks_check(c, report);
    pr_conf_screen_check(c, report);
    check_recipients(&k, "ingress.own_recipients", c->ingress.own_recipients, c->ingress.n_own_recipients);
    check_recipients(&k, "ingress.auth.tables", c->ingress.auth.tables, c->ingress.auth.n_tables);
    check_recipients(&k, "ingress.hosted.tables", c->ingress.hosted.tables, c->ingress.hosted.n_tables);
    check_recipients(&k, "ingress.relay_recipients", c->ingress.relay_recipients, c->ingress.n_relay_recipients);
    check_http(&k);
    check_ingress(&k);
    check_queue(&k);
    check_delivery(&k);
    check_dkim(&k);
    pr_conf_forwarding_check(c, report);
    pr_conf_feedback_check(c, report);
    pr_conf_reports_load(c, report);
    check_routes(&k);
    pr_conf_warmup_check(c, report);
    pr_conf_sending_check(c, report);
    pr_conf_transports_check(c, report);
    pr_conf_idle_check(c, report);
    pr_conf_providers_check(c, report);
    pr_conf_tenants_check(c, report);
    pr_conf_repeated_check(c, report);
}
