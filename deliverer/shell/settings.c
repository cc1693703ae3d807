#include "common/base/alloc.h"
#include "common/delivery/replies/replies.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/message/rules.h"
#include "deliverer/shell/message/signing.h"
#include "deliverer/shell/settings.h"

enum { TLS_HANDSHAKE_MS = 60000, PREFETCH = 2, JOBS_MAX = 32768, OPENS_PER_TURN = 128 };

struct dlv_client_options dlv_settings_client(const struct settings *s, const struct pr_conf_timeouts *t)
{
    const struct pr_config *c = s->config;
    return (struct dlv_client_options){
        .name = pr_slice_str(c->delivery.ehlo != NULL ? c->delivery.ehlo : c->hostname),
        .greeting_ms = t->greeting_ms,
        .command_ms = t->command_ms,
        .tls_ms = PR_MIN(t->command_ms, (uint64_t)TLS_HANDSHAKE_MS),
        .data_ms = t->data_ms,
        .block_ms = t->block_ms,
        .dot_ms = t->dot_ms,
        .quit_ms = t->quit_ms,
    };
}

static void on_rule_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text)
{
    (void)rule;
    pr_error(data, EV_REPLY_RULE, PR_S("file", file == NULL ? "" : file), PR_S("reason", text));
}

int dlv_settings_new(struct pr_config *c, struct dlv_signing *signing, struct dlv_rules *rules, unsigned lanes, struct pr_log *log,
                     struct settings **ret)
{
    struct settings *s = pr_new(struct settings);
    s->refs = 1;
    s->config = pr_config_ref(c);
    s->signing = dlv_signing_ref(signing);
    s->rules = dlv_rules_ref(rules);
    dlv_route_options_make(c, &s->arena, &s->route);
    dlv_sources_make(s);
    s->lane = dlv_lane_defaults;
    s->lane.seed = pr_random_seed();
    s->lane.jobs_max = JOBS_MAX;
    s->lane.prefetch = PREFETCH;
    s->shares = pr_shares_of_lane(c, lanes);
    s->lane.connections_max = s->shares.connections;
    s->lane.openings_max = s->shares.openings;
    s->lane.opens_per_turn = OPENS_PER_TURN;
    s->lane.idle_ms = c->delivery.idle_timeout_ms;
    s->replies = pr_replies_new(c, on_rule_fault, log);
    int rc = dlv_hop_security_make(s, log);
    if (rc != 0) {
        dlv_settings_unref(s);
        return rc;
    }
    *ret = s;
    return 0;
}

struct settings *dlv_settings_ref(struct settings *s)
{
    s->refs++;
    return s;
}

void dlv_settings_unref(struct settings *s)
{
    if (s == NULL || --s->refs > 0)
        return;
    dlv_hop_security_free(s);
    pr_replies_free(s->replies);
    for (size_t i = 0; i < s->config->n_sources; i++)
        dlv_proxy_free(s->sources[i].proxy);
    dlv_signing_unref(s->signing);
    dlv_rules_unref(s->rules);
    pr_config_unref(s->config);
    pr_arena_fini(&s->arena);
    pr_free(s->sources);
    pr_free(s);
}
