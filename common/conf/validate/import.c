/* import.c - a listener of kind import relays without any check, so only the clients that it names itself may use it.
 */
#include "common/conf/validate/check.h"

static void check_clients(const struct conf_check *k, const struct pr_conf_listener *l)
{
    struct conf_mark at = place(k, "ingress.listeners[].kind", l);
    if (l->address.unix_path == NULL && l->n_trusted_networks == 0)
        error_at(k, at, "trusted_networks: [192.0.2.10] in this listener, or address: unix:/run/postrider/import",
                 "a listener of kind import must name the hosts that may use it");
    if (pr_conf_listener_auth(l) != PR_LISTENER_AUTH_OFF || l->n_xclient_networks > 0 || l->proxy_filter != NULL)
        error_at(k, at, "remove auth, xclient_networks and proxy_filter",
                 "a listener of kind import is only for the old mail server");
}

void pr_conf_import_check(const struct conf_check *k)
{
    for (size_t i = 0; i < k->c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &k->c->ingress.listeners[i];
        if (l->kind == PR_LISTENER_IMPORT)
            check_clients(k, l);
        else if (l->imports_submitted)
            warn_at(k, place(k, "ingress.listeners[].submitted", l), NULL, "this has an effect only with kind: import");
    }
}
