/* client_options.c - checks the TLS files and logins of `delivery`, and the options that routes have in their place. */
#include "common/base/alloc.h"
#include "common/conf/delivery/transport.h"
#include "common/conf/validate/check.h"

static void check_pair(const struct conf_check *k, const char *of_certificate, const char *of_key, const void *element)
{
    bool certificate = is_written(k, of_certificate, element), key = is_written(k, of_key, element);
    if (certificate != key)
        error_at(k, place(k, key ? of_key : of_certificate, element), "certificate and key go together",
                 key ? "a key without its certificate" : "a certificate without its key");
}

static void check_patterns(const struct conf_check *k, const char *path, const void *element,
                           struct pr_conf_names files)
{
    for (size_t i = 0; i < files.n; i++)
        pr_conf_check_readable(k, path, element, pr_conf_checks_path(files.names[i]));
}

static void check_route(const struct conf_check *k, const struct pr_conf_route *r)
{
    static const char *const checks[PR_CHECKS_PART_NR] = {"routes[].checks.header", "routes[].checks.mime_header",
                                                          "routes[].checks.nested_header", "routes[].checks.body"};
    const struct pr_conf_route_options *o = &r->own;
    if (o->tls.certificate != NULL || o->tls.key != NULL)
        check_pair(k, "routes[].tls.certificate", "routes[].tls.key", r);
    pr_conf_check_readable(k, "routes[].tls.certificate", r, o->tls.certificate);
    pr_conf_check_readable(k, "routes[].tls.ca_file", r, o->tls.ca_file);
    check_patterns(k, "routes[].status_filter", r, o->status_filter);
    if ((o->tls.mode == 1 + PR_TLS_DANE || o->tls.mode == 1 + PR_TLS_DANE_ONLY) && !k->c->delivery.dns_trusted)
        error_at(k, place(k, "routes[].tls.mode", r), "a validating resolver, and delivery.dns.trusted: true",
                 "DANE needs name servers that validate DNSSEC");
    if (o->credentials_table != NULL && !pr_conf_table_named(k->c, o->credentials_table))
        error_at(k, place(k, "routes[].credentials_table", r), "name it in tables", "there is no table \"%s\"",
                 o->credentials_table);
    for (size_t i = 0; i < PR_CHECKS_PART_NR; i++) {
        if (o->checks.of[i].n > 0 && pr_route_kind(r)->final)
            warn_at(k, place(k, checks[i], r), NULL, "checks have no effect unless the mail leaves by SMTP");
        for (size_t j = 0; j < o->checks.of[i].n; j++)
            pr_conf_check_readable(k, checks[i], r, pr_conf_checks_path(o->checks.of[i].files[j]));
    }
}

static bool has_route(const struct pr_config *c, const char *domain)
{
    for (size_t i = 0; i < c->n_routes; i++)
        if (pr_slice_eq_str(pr_slice_str(c->routes[i].domain), domain))
            return true;
    return false;
}

void pr_conf_client_options_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    bool has_table = c->delivery.credentials_table != NULL;
    check_pair(k, "delivery.tls_certificate", "delivery.tls_key", NULL);
    pr_conf_check_readable(k, "delivery.tls_certificate", NULL, c->delivery.tls_certificate);
    pr_conf_check_readable(k, "delivery.tls_ca_dir", NULL, c->delivery.tls_ca_dir);
    check_patterns(k, "delivery.status_filter", NULL, c->delivery.status_filter);
    for (size_t i = 0; i < c->n_routes; i++) {
        check_route(k, &c->routes[i]);
        has_table = has_table || c->routes[i].own.credentials_table != NULL;
    }
    if (c->delivery.credentials_by_sender && !has_table)
        warn_at(k, place(k, "delivery.credentials_by_sender", NULL), NULL,
                "this has no effect without credentials_table");
    if (c->delivery.credentials_tls == PR_CREDENTIALS_OPTIONAL)
        warn_at(k, place(k, "delivery.credentials_tls", NULL), "verified, or required",
                "passwords may cross the network in cleartext");
    if (c->delivery.tls_1_2 && (c->delivery.tls_1_3 || c->delivery.tls_mandatory_1_3))
        warn_at(k, place(k, "delivery.tls_max_version", NULL), NULL,
                "this has no effect where the lowest version is TLSv1.3");
    for (size_t i = 0; i < c->n_limits; i++) {
        const char *name = c->limits[i].destination;
        if (pr_conf_is_transport(pr_slice_str(name)) && !has_route(c, name))
            warn_at(k, place(k, "limits[].destination", &c->limits[i]), "write it exactly as in routes",
                    "routes has no %s", name);
    }
}
