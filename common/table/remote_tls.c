/* remote_tls.c - what the connection to each server of a table must prove. */
#include <stdlib.h>

#include "common/conf/parse/value.h"
#include "common/table/remote.h"

static bool has_scheme(const struct remote_server *to, const char *scheme)
{
    return pr_slice_istarts(pr_slice_str(to->text), pr_slice_str(scheme));
}

static bool is_local(const struct remote_server *to)
{
    if (to->path != NULL || has_scheme(to, "ldapi://"))
        return true;
    if (to->host != NULL)
        return pr_conf_host_is_loopback(pr_slice_str(to->host));
    const char *after = strstr(to->text, "://") + strlen("://");
    struct pr_slice rest, server = pr_slice(after, strcspn(after, "/?#"));
    /* A URL of PostgreSQL can list hosts, and name them in parameters. */
    if (pr_slice_find(server, ',') != SIZE_MAX || strstr(after, "hostaddr=") != NULL)
        return false;
    if (strstr(after, "host=") != NULL)
        return strstr(after, "host=/") != NULL;
    bool brackets = pr_slice_starts(server, PR_SLICE_LIT("["));
    struct pr_slice host = pr_slice_cut(pr_slice_from(server, brackets), brackets ? ']' : ':', &rest);
    return host.len == 0 || pr_slice_istarts(host, PR_SLICE_LIT("%2f")) || pr_conf_host_is_loopback(host);
}

/* The libraries of MySQL and PostgreSQL also find passwords in files of their own. */
static bool gets_secrets(enum pr_table_type type, const struct remote_settings *s)
{
    return s->password != NULL || type == PR_TABLE_MYSQL || type == PR_TABLE_PGSQL || type == PR_TABLE_LDAP_LOGIN ||
           type == PR_TABLE_OAUTH || type == PR_TABLE_SASLAUTHD;
}

static bool can_encrypt(enum pr_table_type type, const struct remote_server *to)
{
    if (type == PR_TABLE_HTTP || type == PR_TABLE_OAUTH)
        return has_scheme(to, "https://");
    return type != PR_TABLE_REDIS && type != PR_TABLE_SOCKETMAP && type != PR_TABLE_TCP && type != PR_TABLE_SASLAUTHD;
}

const char *pr_remote_secure(const struct pr_conf_table *conf, const struct remote_settings *s,
                             struct remote_server *to)
{
    bool wants_tls = s->tls != PR_TABLE_TLS_AUTO || has_scheme(to, "ldaps://");
    bool has_own_mode = conf->type == PR_TABLE_PGSQL && strstr(to->text, "sslmode=") != NULL;
    to->tls = s->tls;
    to->raised = conf->tls == PR_TABLE_TLS_AUTO && s->tls != PR_TABLE_TLS_VERIFIED && gets_secrets(conf->type, s) &&
                 to->path == NULL && !has_own_mode && (wants_tls || !is_local(to));
    if (to->raised)
        to->tls = PR_TABLE_TLS_VERIFIED;
    if (to->tls == PR_TABLE_TLS_AUTO || to->path != NULL || can_encrypt(conf->type, to))
        return NULL;
    return to->raised ? "it would get a password or token in clear: use https://, a unix socket or a tunnel on "
                        "loopback; if the network is encrypted otherwise, set tls: none"
                      : "tls is set, but this server would be asked in clear: use https://, a unix socket, or a "
                        "tunnel without tls";
}

const char *pr_remote_authorities(const struct remote_link *l)
{
    const char *named = getenv("SSL_CERT_FILE"); /* as OpenSSL does for SMTP */
    if (l->set->tls_ca != NULL || l->set->servers[l->server].tls != PR_TABLE_TLS_VERIFIED)
        return l->set->tls_ca;
    return named != NULL && named[0] != '\0' ? named : "/etc/ssl/certs/ca-certificates.crt";
}
