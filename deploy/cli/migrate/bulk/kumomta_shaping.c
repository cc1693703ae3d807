/* kumomta_shaping.c - shaping.toml: providers, limits and automation. */
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/migrate/bulk/sending.h"

static const struct limit_name kumomta_limits[] = {
    {"connection_limit", "connections_per_source"},
    {"provider_connection_limit", "connections_per_source"},
    {"max_message_rate", "rate_per_source"},
    {"provider_max_message_rate", "rate_per_source"},
    {"max_connection_rate", "connection_rate"},
    {"max_deliveries_per_connection", "messages_per_connection"},
    {"max_recipients_per_batch", "recipients_per_message"},
    {"connect_timeout", "timeouts.connect"},
    {"banner_timeout", "timeouts.greeting"},
    {"rcpt_to_timeout", "timeouts.command"},
    {"data_timeout", "timeouts.data"},
    {"data_dot_timeout", "timeouts.dot"},
    {"idle_timeout", "timeouts.idle"},
    {0},
};

/* A value that may be one or a list of them. */
static struct directive *next_of(struct directive *d, const struct directive *last)
{
    if (d == NULL || d->kind != DIRECTIVE_LIST)
        return last == NULL ? d : NULL;
    return last == NULL ? d->first : last->next;
}

/* `then` is NULL if there is none like it. */
static struct reaction reaction_of(struct sending *s, struct directive *d, const struct directive *action)
{
    static const char *const suspends[] = {"Suspend", "SuspendTenant", "SuspendCampaign"}, *const abouts[] = {
                                                                                               NULL, "tenant",
                                                                                               "campaign"};
    size_t i = pr_name_index(pr_slice_str(action->value), suspends, PR_ARRAY_LEN(suspends));
    if (i < PR_ARRAY_LEN(suspends))
        return (struct reaction){.about = abouts[i], .then = "wait"};
    const struct directive *of_domain = cli_directive_find(action, "SetDomainConfig"),
                           *set = of_domain != NULL ? of_domain : cli_directive_find(action, "SetConfig");
    bool slows = strcmp(cli_directive_value(set, "name", ""), "max_message_rate") == 0;
    const char *rate = slows ? cli_sending_value(s, d, "replies[].rate", cli_directive_value(set, "value", "")) : NULL;
    return (struct reaction){.about = of_domain != NULL ? "domain" : NULL,
                             .then = rate != NULL && pr_is_digit(rate[0]) ? "slow" : NULL,
                             .rate = rate};
}

static void convert_automation(struct sending *s, struct directive *table, const struct scope *scope)
{
    struct directive *actions = cli_directive_find(table, "action"), *patterns = cli_directive_find(table, "regex");
    struct directive *duration = cli_directive_find(table, "duration"), *trigger = cli_directive_find(table, "trigger");
    struct reaction r = {0};
    unsigned n = 0;
    for (struct directive *a = NULL; (a = next_of(actions, a)) != NULL; n++)
        r = r.then != NULL ? r : reaction_of(s, actions, a);
    if (r.then == NULL || patterns == NULL || duration == NULL) {
        NOT_POSSIBLE(s, table, "only a suspension or a lower message rate is converted: write a rule in `replies`");
        return;
    }
    if (n > 1)
        NOT_POSSIBLE(s, actions, "a rule has one action: only the %s is in `replies`",
                     r.rate != NULL ? "message rate" : "suspension");
    const char *threshold = cli_directive_value(trigger, "Threshold", NULL);
    r.duration = cli_sending_value(s, duration, "replies[].for", duration->value);
    if (threshold != NULL)
        r.threshold = cli_sending_value(s, trigger, "replies[].threshold",
                                        TEXT_OF(s, pr_slice(threshold, strcspn(threshold, "/"))));
    if (r.duration == NULL || (threshold != NULL && r.threshold == NULL)) {
        NOT_POSSIBLE(s, table, "its duration or trigger does not fit: write a rule in `replies`");
        return;
    }
    for (struct directive *p = NULL; (p = next_of(patterns, p)) != NULL;)
        cli_sending_rule(s, patterns, scope, p->value, r);
    CARRIED(s, actions, "replies[].then: %s", r.then);
    CARRIED(s, duration, "replies[].for");
    CARRIED(s, trigger, "replies[].threshold, counted within the rule's duration");
}

static void convert_tls(struct sending *s, struct directive *table, const json_t *domains)
{
    static const char *const theirs[] = {"Opportunistic", "OpportunisticInsecure", "Required", "RequiredInsecure",
                                         "Disabled"};
    static const char *const ours[] = {"opportunistic", "opportunistic", "verified", "required", "none"};
    DIRECTIVES_EACH (d, table, "enable_tls") {
        size_t i = pr_name_index(pr_slice_str(d->value), theirs, PR_ARRAY_LEN(theirs));
        const char *domain;
        if (i >= PR_ARRAY_LEN(theirs)) {
            NOT_POSSIBLE(s, d, "the value is unknown: see delivery.tls_policies");
            continue;
        }
        STRINGS_EACH (domain, k, domains)
            cli_sending_tls(s, d, domain, ours[i]);
    }
}

/* Frees the scope. */
static void convert_table(struct sending *s, struct directive *table, struct scope scope)
{
    DIRECTIVES_EACH (d, table, NULL)
        cli_sending_limit(s, d, &scope, kumomta_limits);
    convert_tls(s, table, scope.domains);
    DIRECTIVES_EACH (rule, cli_directive_find(table, "automation"), NULL) {
        rule->parent->whole = false;
        if (cli_sending_knows_hosts(s, rule, &scope))
            convert_automation(s, rule, &scope);
    }
    cli_scope_fini(&scope);
}

static void add_match(struct sending *s, struct directive *list, const struct directive *d)
{
    struct pr_slice name = pr_slice_str(d->value);
    bool by_domain = strcmp(d->name, "DomainSuffix") == 0, suffix = by_domain || strcmp(d->name, "MXSuffix") == 0;
    name.len -= pr_slice_iends(name, PR_SLICE_LIT("."));
    if (!suffix && strcmp(d->name, "HostName") != 0) {
        NOT_POSSIBLE(s, list, "%s is unknown: see providers[].domains", d->name);
        return;
    }
    (void)cli_sending_provider(s, list, list->parent->name,
                               TEXT(s, "%s%.*s", by_domain ? "" : "mx:", PR_SLICE_ARG(name)));
    if (suffix && d->value[0] != '.')
        (void)cli_sending_provider(s, list, list->parent->name,
                                   TEXT(s, "%s.%.*s", by_domain ? "" : "mx:", PR_SLICE_ARG(name)));
}

static void convert_provider(struct sending *s, struct directive *table)
{
    DIRECTIVES_EACH (match, cli_directive_find(table, "match"), NULL) {
        DIRECTIVES_EACH (d, match, NULL)
            add_match(s, match->parent, d);
    }
    json_t *provider = cli_sending_provider(s, NULL, table->name, NULL);
    if (provider == NULL)
        NOT_POSSIBLE(s, table, "no `match` says what belongs to this provider: also name the file that has it");
    else
        convert_table(s, table,
                      (struct scope){json_pack("[s]", cli_api_str(provider, "name")),
                                     json_copy(json_object_get(provider, "domains"))});
}

static void convert_site(struct sending *s, struct directive *table)
{
    static const char alone[] =
        "A domain in `limits` counts alone. To include others with its MX hosts, make it an entry of `providers`.";
    struct directive *rollup = cli_directive_find(table, "mx_rollup");
    if (strstr(table->name, "://") != NULL ||
        pr_slice_iends(pr_slice_str(table->name), PR_SLICE_LIT(".kumomta.internal"))) {
        NOT_NEEDED(s, table, "it is one of KumoMTA's internal queues");
        return;
    }
    const char *domain = cli_sending_value(s, table, "providers[].domains", table->name);
    if (domain == NULL)
        return;
    convert_table(s, table, (struct scope){json_pack("[s]", domain), json_pack("[s]", domain)});
    if (rollup == NULL && cli_sending_entry(s, NULL, "limits[].destination", domain) != NULL)
        cli_migration_step(&s->m, "%s", alone);
    cli_directive_settle(&s->m, rollup, cli_directive_is_true(rollup) ? MIGRATION_NOT_POSSIBLE : MIGRATION_NOT_NEEDED,
                         "%s", alone);
}

void cli_kumomta_shaping(struct sending *s)
{
    struct directive *sts = cli_directive_find(cli_directive_find(&s->root, "default"), "enable_mta_sts");
    NOT_NEEDED(s, sts, "MTA-STS policies are always followed");
    convert_table(s, cli_directive_find(&s->root, "default"),
                  (struct scope){json_pack("[s]", "*"), json_pack("[s]", "*")});
    cli_sending_count_by_site(s);
    DIRECTIVES_EACH (table, cli_directive_find(&s->root, "provider"), NULL)
        convert_provider(s, table);
    /* One that needed no policy may now be covered by that of a later, wider one. */
    DIRECTIVES_EACH (table, cli_directive_find(&s->root, "provider"), NULL)
        convert_tls(s, table, json_object_get(cli_sending_provider(s, NULL, table->name, NULL), "domains"));
    DIRECTIVES_EACH (table, &s->root, NULL)
        if (table->kind == DIRECTIVE_BLOCK && strchr(table->name, '.') != NULL)
            convert_site(s, table);
}
