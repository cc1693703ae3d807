#include "common/conf/joined.h"
#include "common/conf/member_admin.h"
#include "common/conf/validate/check.h"

/* Returns the setting that puts an admin API on the network, or NULL. A cluster secures its own ports. */
static const char *on_network(const struct pr_config *c)
{
    if (pr_hostport_is_on_network(&c->admin.dashboard))
        return "admin.dashboard";
    return !pr_config_has_bus_keys(c) && pr_hostport_is_on_network(&c->admin.scheduler) ? "admin.scheduler" : NULL;
}

static void check_clear(const struct conf_check *k)
{
    const char *setting = on_network(k->c);
    if (setting == NULL || (!pr_config_admin_has_tokens(k->c) && k->c->cluster.token == NULL))
        return;
    warn_at(k, place(k, origin(k, setting, NULL) != NULL ? setting : "admin.tokens", NULL),
            "set admin.tls.certificate and admin.tls.key on every scheduler",
            "tokens of the admin API cross the network in clear");
}

void pr_conf_admin_tls_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    bool serves = !c->cluster.on || c->cluster.self != SIZE_MAX;
    if (!pr_config_admin_has_tls(c)) {
        check_clear(k);
        return;
    }
    pr_conf_check_readable(k, "admin.tls.ca_file", NULL, c->admin.tls.ca_file);
    if (!serves || pr_config_admin_tls_is_lost(c))
        return;
    if (c->admin.tls.certificate == NULL || c->admin.tls.key == NULL)
        error_at(k, place(k, "admin.tls", NULL), "set certificate and key",
                 "with admin.tls a scheduler needs a certificate and its key");
    pr_conf_check_readable(k, "admin.tls.certificate", NULL, c->admin.tls.certificate);
    pr_conf_check_readable(k, "admin.tls.key", NULL, c->admin.tls.key);
}
