/* listeners.c - checks listeners, the clients that they trust, and the other settings of the ingress. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/conf/receiving/domain_class.h"
#include "common/conf/networks.h"
#include "common/conf/validate/check.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"

static bool has_dovecot(const struct pr_config *c)
{
    return c->ingress.auth.dovecot.host != NULL || c->ingress.auth.dovecot.unix_path != NULL;
}

static void check_certificate_names(const struct conf_check *k, const struct pr_conf_listener *l)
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

static void check_listener_tls(const struct conf_check *k, const struct pr_conf_listener *l)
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
    pr_conf_check_readable(k, "ingress.listeners[].tls.certificate", l, l->tls_certificate);
    pr_conf_check_readable(k, "ingress.listeners[].tls.key", l, l->tls_key);
    pr_conf_check_readable(k, "ingress.listeners[].tls.client_ca", l, l->tls_client_ca);
    pr_conf_check_readable(k, "ingress.listeners[].tls.client_ca_dir", l, l->tls_client_ca_dir);
}

static void check_listener_auth(const struct conf_check *k, const struct pr_conf_listener *l)
{
    enum pr_listener_auth auth = pr_conf_listener_auth(l);
    struct conf_mark at = place(k, l->auth == PR_LISTENER_AUTH_AUTO ? "ingress.listeners[].kind" : "ingress.listeners[].auth", l);
    if (auth == PR_LISTENER_AUTH_OFF)
        return;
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

static void check_auth(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    if (c->ingress.auth.users != NULL && has_dovecot(c))
        error_at(k, place(k, "ingress.auth.dovecot", NULL), "one of them", "users in a file, and in Dovecot");
    if (c->ingress.auth.n_tables > 0 && (c->ingress.auth.users != NULL || has_dovecot(c)))
        error_at(k, place(k, "ingress.auth.tables", NULL), "one of them", "users in tables, and in a file or Dovecot");
    if (pr_conf_host_is_public(c->ingress.auth.dovecot.host))
        error_at(k, place(k, "ingress.auth.dovecot", NULL), "a unix socket, or a private address, as through a VPN",
                 "passwords would cross the internet in clear");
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
    pr_conf_check_readable(k, "ingress.auth.users", NULL, c->ingress.auth.users);
}

static void check_certificates(const struct conf_check *k)
{
    for (size_t i = 0; i < k->c->ingress.n_certificates; i++) {
        const struct pr_conf_certificate *c = &k->c->ingress.certificates[i];
        pr_conf_check_readable(k, "ingress.certificates[].certificate", c, c->certificate);
        pr_conf_check_readable(k, "ingress.certificates[].key", c, c->key);
    }
}

static void check_listener(const struct conf_check *k, const struct pr_conf_listener *l)
{
    struct in6_addr a;
    struct conf_mark at = place(k, "ingress.listeners[].address", l);
    const struct pr_conf_listener *local = k->c->ingress.local;
    if (local != NULL && l->name != NULL && strcmp(l->name, local->name) == 0)
        error_at(k, place(k, "ingress.listeners[].name", l), "another name, or sendmail: {enabled: false}",
                 "%s is the listener of the sendmail command", l->name);
    if ((l->address.unix_path != NULL && l->kind != PR_LISTENER_IMPORT) ||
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

static void check_listeners(const struct conf_check *k)
{
    const struct pr_conf_listener *l = k->c->ingress.listeners;
    for (size_t i = 0; i < k->c->ingress.n_listeners; i++) {
        check_listener(k, &l[i]);
        for (size_t j = 0; j < i; j++)
            if (pr_conf_same_hostport(&l[i].address, &l[j].address))
                error_at(k, place(k, "ingress.listeners[].address", &l[i]), "one listener per address and port",
                         "the listener %s has this address already", l[j].name == NULL ? "above" : l[j].name);
    }
}

static void check_http(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    struct in6_addr a;
    struct conf_mark at = place(k, "ingress.http.address", NULL);
    if (c->ingress.http.address.host != NULL && !pr_conf_parse_address(pr_slice_str(c->ingress.http.address.host), &a))
        error_at(k, at, "127.0.0.1:8025, or unix:/path", "a listener needs an IP address");
    if ((c->ingress.http.certificate == NULL) != (c->ingress.http.key == NULL))
        error_at(k, place(k, c->ingress.http.key == NULL ? "ingress.http.certificate" : "ingress.http.key", NULL),
                 "a certificate and its key", "one of certificate and key is missing");
    if (c->ingress.http.address.host != NULL && c->ingress.http.certificate == NULL &&
        !pr_conf_host_is_loopback(pr_slice_str(c->ingress.http.address.host)))
        warn_at(k, at, "add certificate and key, or 127.0.0.1 behind a proxy with TLS", "tokens cross the network in clear");
    pr_conf_check_readable(k, "ingress.http.certificate", NULL, c->ingress.http.certificate);
    pr_conf_check_readable(k, "ingress.http.key", NULL, c->ingress.http.key);
    pr_conf_check_readable(k, "ingress.http.tokens", NULL, c->ingress.http.tokens);
}

static const char trusted_hint[] = "list the hosts that send through us, like 192.0.2.10 or 10.1.2.0/24";

/* Warns about networks that are too large: an open relay on the Internet is found and abused within hours. */
static void check_trusted(const struct conf_check *k, const char *item, const void *element, const struct pr_cidr *list, size_t n)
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
            warn_at(k, at, trusted_hint, "%s contains other people's addresses, which may then send to any domain",
                    pr_buf_cstr(&text));
        pr_buf_fini(&text);
    }
}

/* Warns about large proxy networks, because every client there could claim to be a trusted one. */
static void check_proxies(const struct conf_check *k, const struct pr_conf_listener *l, const char *path, const struct pr_cidr *networks, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct pr_cidr *c = &networks[i];
        struct pr_buf text = {0};
        pr_conf_cidr_text(c, &text);
        if (c->prefix < (IN6_IS_ADDR_V4MAPPED(&c->net) ? 120U : 48U) && !pr_conf_is_private(c))
            warn_at(k, member_place(k, path, l, i), "list the load balancers, like 10.0.0.5",
                    "open relay: anyone in %s can claim to be a trusted client", pr_buf_cstr(&text));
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

static void check_domains(const struct conf_check *k, const char *item, char *const *domains, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (domains[i] != NULL && is_public_suffix(pr_slice_str(domains[i])))
            warn_at(k, member_place(k, item, NULL, i), "list the domains whose mail is for us, like example.com or .example.com",
                    "open relay: everybody may send to all domains below %s", domains[i]);
}

static void check_recipients(const struct conf_check *k, const char *path, char *const *tables, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!pr_conf_table_named(k->c, tables[i]))
            error_at(k, place(k, path, NULL), "name one of `tables`", "there is no table \"%s\"", tables[i]);
}

static void check_ingress(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    enum { RECIPIENTS_MIN = 100 };
    if (c->ingress.recipients_max < RECIPIENTS_MIN)
        warn_at(k, place(k, "ingress.limits.recipients", NULL), "RFC 5321 4.5.3.1.8", "clients may expect at least 100");
    if (c->ingress.command_filter != NULL && pr_conf_table_type(c, c->ingress.command_filter) != PR_TABLE_PCRE && pr_conf_table_type(c, c->ingress.command_filter) != PR_TABLE_REGEXP)
        error_at(k, place(k, "ingress.command_filter", NULL), "name one of `tables` with type pcre or regexp", "there is no table of patterns \"%s\"", c->ingress.command_filter);
    if (c->ingress.errors_soft >= c->ingress.errors_hard)
        warn_at(k, place(k, "ingress.limits.soft_errors", NULL), NULL, "soft_errors is not below hard_errors (%u)",
                c->ingress.errors_hard);
    struct pr_slice banner = pr_slice_str(c->ingress.banner);
    if (banner.len > 0 && !pr_slice_istarts(banner, pr_slice_str(c->hostname)))
        warn_at(k, place(k, "ingress.banner", NULL), "RFC 5321 4.2", "the banner does not begin with our name, %s",
                c->hostname);
}

static void check_overrides(const struct conf_check *k, const struct pr_conf_listener *l)
{
    for (size_t i = 0; i < l->sender_owners.n; i++)
        if (!pr_conf_table_named(k->c, l->sender_owners.names[i]))
            error_at(k, place(k, "ingress.listeners[].sender_owners", l), "name one of `tables`", "there is no table \"%s\"",
                     l->sender_owners.names[i]);
    if (l->message_size_max > k->c->ingress.message_size_max)
        error_at(k, place(k, "ingress.listeners[].message_size", l), "raise that, and set the lower limit in the other listeners",
                 "this is more than ingress.limits.message_size");
}

static void check_client_certificate(const struct conf_check *k, const struct pr_conf_listener *l)
{
    if (l->client_certificate != PR_CLIENT_CERTIFICATE_REQUIRE)
        return;
    struct conf_mark at = place(k, "ingress.listeners[].tls.client_certificate", l);
    enum pr_listener_tls tls = pr_conf_listener_tls(k->c, l);
    if (l->tls_client_ca == NULL && l->tls_client_ca_dir == NULL)
        error_at(k, at, "set tls.client_ca", "no client certificate can be verified");
    if (tls != PR_LISTENER_TLS_REQUIRED && tls != PR_LISTENER_TLS_IMPLICIT)
        error_at(k, at, "tls.mode: required", "clients without TLS would need no certificate");
}

void pr_conf_listeners_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    check_listeners(k);
    check_trusted(k, "ingress.trusted_networks", NULL, c->ingress.trusted_networks, c->ingress.n_trusted_networks);
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &c->ingress.listeners[i];
        check_trusted(k, "ingress.listeners[].trusted_networks", l, l->trusted_networks, l->n_trusted_networks);
        check_proxies(k, l, "ingress.listeners[].proxy_networks", l->proxy_networks, l->n_proxy_networks);
        check_proxies(k, l, "ingress.listeners[].xclient_networks", l->xclient_networks, l->n_xclient_networks);
        check_overrides(k, l);
        check_client_certificate(k, l);
    }
    check_domains(k, "ingress.own_domains", c->ingress.own_domains, c->ingress.n_own_domains);
    check_domains(k, "ingress.relay_domains", c->ingress.relay_domains, c->ingress.n_relay_domains);
    check_certificates(k);
    check_auth(k);
}

void pr_conf_ingress_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    check_recipients(k, "ingress.own_recipients", c->ingress.own_recipients, c->ingress.n_own_recipients);
    check_recipients(k, "ingress.auth.tables", c->ingress.auth.tables, c->ingress.auth.n_tables);
    check_recipients(k, "ingress.hosted.tables", c->ingress.hosted.tables, c->ingress.hosted.n_tables);
    check_recipients(k, "ingress.relay_domain_tables", c->ingress.relay_domain_tables.names, c->ingress.relay_domain_tables.n);
    check_recipients(k, "ingress.alias_domain_tables", c->ingress.alias_domain_tables.names, c->ingress.alias_domain_tables.n);
    check_recipients(k, "ingress.trusted_certificates", c->ingress.trusted_certificates.names, c->ingress.trusted_certificates.n);
    check_recipients(k, "ingress.auth.sender_owners", c->ingress.auth.sender_owners.names, c->ingress.auth.sender_owners.n);
    check_recipients(k, "ingress.relay_recipients", c->ingress.relay_recipients, c->ingress.n_relay_recipients);
    check_http(k);
    check_ingress(k);
}
