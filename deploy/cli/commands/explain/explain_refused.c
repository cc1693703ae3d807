/* explain_refused.c - sources that a destination refuses, and what becomes of mail there (scheduler/shard/limits/shard_blocked.c). */
#include <string.h>

#include "common/base/scan.h"
#include "common/conf/delivery/pool_relay.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/commands/explain/explain.h"

static const json_t *silence_of(const json_t *destination, const char *source)
{
    size_t i;
    json_t *s;
    json_array_foreach(json_object_get(destination, "silences"), i, s) {
        if (strcmp(cli_api_str(s, "about"), "source") == 0 && strcmp(cli_api_str(s, "name"), source) == 0 && json_object_get(s, "rate") == NULL)
            return s;
    }
    return NULL;
}

static bool is_relayed(const struct pr_config *c, struct pr_slice class_, struct pr_slice domain)
{
    size_t n;
    (void)pr_config_when_blocked(c, pr_config_route(c, domain), &n);
    return n > 0 && pr_name_listed(class_, c->delivery.blocked_classes, c->delivery.n_blocked_classes);
}

void cli_explain_refused(const struct pr_config *c, const json_t *destination, const struct pr_conf_pool *pool, struct pr_slice domain,
                         struct pr_slice class_, void (*fn)(void *data, const char *text), void *data)
{
    size_t n = pool == NULL ? 1 : pool->n_members, refused = 0;
    for (size_t i = 0; i < n; i++)
        refused += silence_of(destination, pool == NULL ? "" : pool->members[i].source->name) != NULL;
    bool relays = pr_route_uses_pool_relays(pr_config_route(c, domain));
    for (size_t i = 0; pool != NULL && i < n; i++)
        refused += !relays && pr_source_is_relay(pool->members[i].source);
    const char *then = refused == n && is_relayed(c, class_, domain)                ? "this mail goes to when_blocked if that lasts"
                       : refused < n && pr_slice_eq_str(class_, "transactional") ? "this mail leaves from another source"
                                                                                    : "mail from there waits";
    for (size_t i = 0; i < n; i++) {
        const char *source = pool == NULL ? "" : pool->members[i].source->name;
        const json_t *s = silence_of(destination, source);
        struct pr_buf text = {0};
        if (s == NULL)
            continue;
        pr_buf_printf(&text, "%s%s until ", source[0] == '\0' ? "our address" : "source ", source);
        cli_format_time(cli_api_num(s, "until_ms"), &text);
        bool moves = refused < n && strcmp(cli_api_str(s, "then"), "other_source") == 0;
        pr_buf_printf(&text, " UTC, so %s: %s", moves ? "this mail leaves from another source" : then, cli_api_str(s, "reply"));
        fn(data, pr_buf_cstr(&text));
        pr_buf_fini(&text);
    }
}
