/* side_queue.c - a listener whose cleanup service feeds a second queue manager, with a local_transport of its own. */
#include "deploy/cli/migrate/postfix/convert.h"

static struct pf_view follow(struct pf_view v, const char *name)
{
    return pf_as(v, v.service != NULL && pf_overridden(v, name) ? cli_pf_service(v, cli_pf_peek(v, name)) : NULL);
}

void cli_pf_side_queue(struct pf_view listener)
{
    struct pf_view cleanup = follow(pf_top(listener), "cleanup_service_name");
    struct pf_view manager = follow(cleanup, "queue_service_name"), resolver = follow(manager, "rewrite_service_name");
    if (!pf_overridden(resolver, "local_transport"))
        return;
    cli_pf_set(cleanup, "queue_service_name", "routes[].listeners", NULL);
    cli_pf_set(manager, "rewrite_service_name", "routes[].listeners", NULL);
    const char *transport = cli_pf_take(resolver, "local_transport", "routes[].via"),
               *name = pf_text(listener.map, "name");
    json_t *domains = cli_migration_get(resolver.map, "ingress.own_domains");
    if (json_array_size(domains) == 0)
        return;
    json_t *route =
        cli_pf_route(resolver, "local_transport", PF_FORMAT(listener, "transport:local-%s", name), transport);
    json_object_set_new(route, "listeners", json_pack("[s]", name));
    json_object_set_new(route, "recipient_domains", json_deep_copy(domains));
}
