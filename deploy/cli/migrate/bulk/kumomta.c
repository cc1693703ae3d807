/* kumomta.c - migrate kumomta: the TOML files of its helpers for sources, queues and DKIM. Their tables have different
 * names, so all files are read into one tree. */
#include <glob.h>
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/migrate/bulk/sending.h"

enum { RETRY_STEPS = 8, WEIGHT_MAX = 1000 };

static const struct advice kumomta_advice[] = {
    {"max_ready refresh_* system_shutdown_timeout strategy reap_interval ttl tls_prefer_openssl", MIGRATION_NOT_NEEDED,
     "Postrider manages this itself"},
    {"consecutive_connection_failures_before_delay", MIGRATION_NOT_NEEDED,
     "a destination that fails is backed off automatically"},
    {"remember_broken_tls opportunistic_tls_reconnect_*", MIGRATION_NOT_NEEDED,
     "opportunistic TLS falls back by itself"},
    {"algo", MIGRATION_NOT_NEEDED, "the key decides"},
    {"_replace_base replace_base", MIGRATION_NOT_POSSIBLE, "the files were merged: remove what you do not want"},
    {"sources", MIGRATION_NOT_POSSIBLE,
     "a destination has the same limits for all sources: choose one value, or slow a source with its warmup"},
    {"*source_selection_rate*", MIGRATION_NOT_POSSIBLE, "not converted: see sources[].warmup"},
    {"*_timeout", MIGRATION_NOT_POSSIBLE, "not converted: see limits[].timeouts, where all commands share one"},
    {"enable_mta_sts enable_dane", MIGRATION_NOT_POSSIBLE,
     "not converted: set mta_sts or mode in delivery.tls_policies"},
    {"*max_message_rate", MIGRATION_NOT_POSSIBLE, "not converted: see `limits` and `tenants`"},
    {"scheduling_header", MIGRATION_NOT_POSSIBLE, "schedule by HTTP, or with FUTURERELEASE"},
    {"remove_*_header", MIGRATION_NOT_POSSIBLE, "the fields in ingress.header_fields are always removed"},
    {"require_authz", MIGRATION_NOT_POSSIBLE, "not converted: give each login its tenant in ingress.auth.logins"},
    {"smtp_auth_* smtp_port protocol routing_domain", MIGRATION_NOT_POSSIBLE,
     "not converted: see `routes` and delivery.credentials"},
    {"socks5_proxy_*", MIGRATION_NOT_POSSIBLE, "not converted: see sources[].proxy"},
    {"relay_* log_oob log_arf", MIGRATION_NOT_POSSIBLE,
     "not converted: see ingress.own_domains, ingress.trusted_networks and `feedback`"},
    {"vault_*", MIGRATION_NOT_POSSIBLE, "save the keys as files, and name them in dkim.keys"},
    {"headers over_sign expiration *_canonicalization policy", MIGRATION_NOT_POSSIBLE,
     "not converted: the settings in `dkim` hold for all keys"},
    {0},
};

static bool carry(struct sending *s, const struct directive *table, const char *name, json_t *entry,
                  const char *setting)
{
    struct directive *d = cli_directive_find(table, name);
    if (d == NULL || d->kind != DIRECTIVE_LIST)
        return d != NULL && cli_sending_set(s, d, entry, setting, d->value);
    DIRECTIVES_EACH (member, d, NULL)
        (void)cli_sending_set(s, d, entry, setting, member->value);
    return true;
}

static void convert_source(struct sending *s, struct directive *table)
{
    static const char *const names[] = {"ha_proxy_source_address", "socks5_proxy_source_address", "source_address"};
    struct directive *address = NULL;
    for (size_t i = 0; i < PR_ARRAY_LEN(names) && address == NULL; i++)
        address = cli_directive_find(table, names[i]);
    json_t *source = address == NULL ? NULL : cli_sending_source(s, address, table->name, address->value);
    if (source == NULL) {
        NOT_POSSIBLE(s, table,
                     "a source needs a valid name and address; mail without a pool leaves from the system's address");
        return;
    }
    (void)carry(s, table, "ehlo_domain", source, "sources[].ehlo");
    if (carry(s, table, "ha_proxy_server", source, "sources[].proxy.address"))
        cli_migration_set(source, "proxy.protocol", json_string("proxy_v2"), NULL);
    else if (carry(s, table, "socks5_proxy_server", source, "sources[].proxy.address"))
        cli_migration_step(
            &s->m,
            "Postrider does not tell a SOCKS5 proxy the source address: give each source a proxy port of its own.");
}

static void convert_pool(struct sending *s, struct directive *table)
{
    DIRECTIVES_EACH (d, table, NULL) {
        uint32_t weight;
        if (d->kind != DIRECTIVE_BLOCK)
            continue;
        if (cli_sending_entry(s, NULL, "sources[].name", d->name) == NULL)
            NOT_POSSIBLE(s, d, "this source was not carried over");
        else if (pr_parse_u32(pr_slice_str(cli_directive_value(d, "weight", "1")), WEIGHT_MAX, &weight) != 0)
            NOT_POSSIBLE(s, d, "a weight is a number up to %d", WEIGHT_MAX);
        else if (weight == 0)
            NOT_NEEDED(s, d, "its weight is 0");
        else if (cli_sending_set(s, d, cli_sending_entry(s, d, "pools[].name", table->name), "pools[].sources",
                                 weight == 1 ? d->name : TEXT(s, "%s:%u", d->name, weight)))
            CARRIED(s, cli_directive_find(d, "weight"), "pools[].sources");
    }
}

/* KumoMTA doubles the interval with each attempt. */
static void convert_retry(struct sending *s, struct directive *d, const struct scope *scope)
{
    struct directive *longest = cli_directive_find(d->parent, "max_retry_interval");
    uint64_t ms = cli_sending_duration_ms(d->value),
             most = longest == NULL ? 0 : cli_sending_duration_ms(longest->value);
    const char *intervals = d->value;
    for (unsigned i = 1; i < RETRY_STEPS && ms > 0 && (most == 0 || ms < most); i++) {
        ms = most == 0 ? 2 * ms : PR_MIN(2 * ms, most);
        intervals = TEXT(s, "%s,%llus", intervals, (unsigned long long)(ms + 999) / 1000);
    }
    cli_sending_retry(s, d, scope, intervals);
    CARRIED(s, most > 0 ? longest : NULL, "no retry interval is longer");
}

static void convert_queue(struct sending *s, struct directive *table, const char *domain)
{
    struct scope scope = {json_pack("[s]", domain), json_pack("[s]", domain)};
    DIRECTIVES_EACH (d, table, "max_age")
        cli_sending_lifetime(s, d, &scope);
    DIRECTIVES_EACH (d, table, "retry_interval")
        convert_retry(s, d, &scope);
    struct directive *pool = cli_directive_find(table, "egress_pool");
    if (cli_scope_is_all(&scope)) {
        cli_sending_default_pool(s, pool);
    } else if (cli_sending_pool(s, pool) != NULL) {
        json_t *route = cli_sending_entry(s, pool, "routes[].domain", domain);
        (void)cli_sending_set(s, pool, route, "routes[].pool", pool->value);
        (void)cli_sending_set(s, pool, route, "routes[].via", "mx");
    }
    cli_scope_fini(&scope);
}

static void convert_tenant(struct sending *s, struct directive *table, const char *name)
{
    struct directive *pool = cli_directive_find(table, "egress_pool"), *age = cli_directive_find(table, "max_age");
    (void)cli_sending_set(s, pool, cli_sending_pool(s, pool), "pools[].tenants", name);
    if (age != NULL && cli_sending_value(s, age, "queue.lifetimes[].lifetime", age->value) != NULL)
        (void)carry(s, table, "max_age", cli_sending_entry(s, age, "queue.lifetimes[].tenant", name),
                    "queue.lifetimes[].lifetime");
}

static void convert_queues_and_tenants(struct sending *s)
{
    struct directive *queues = cli_directive_find(&s->root, "queue"), *tenants = cli_directive_find(&s->root, "tenant");
    convert_queue(s, cli_directive_find(queues, "default"), "*");
    DIRECTIVES_EACH (table, queues, NULL)
        if (strcmp(table->name, "default") != 0)
            convert_queue(s, table, table->name);
    DIRECTIVES_EACH (table, tenants, NULL)
        convert_tenant(s, table, table->name);
    DIRECTIVES_EACH (d, &s->root, "default_tenant") {
        convert_tenant(s, cli_directive_find(tenants, d->value), "default");
        CARRIED(s, d, "mail without a tenant has its pool and lifetime, under the name default");
    }
    (void)carry(s, &s->root, "tenant_header", NULL, "ingress.header_fields.tenant");
    (void)carry(s, &s->root, "campaign_header", NULL, "ingress.header_fields.campaign");
}

/* of: the domain whose mail it signs. */
static json_t *convert_signer(struct sending *s, struct directive *table, const char *domain, const char *of)
{
    const char *selector = cli_directive_value(
        table, "selector", cli_directive_value(cli_directive_find(&s->root, "base"), "selector", ""));
    json_t *key = cli_sending_key(
        s, table, of, selector,
        cli_directive_value(table, "filename", TEXT(s, "/opt/kumomta/etc/dkim/%s/%s.key", domain, selector)));
    static const char *const used[] = {"selector", "filename", "domain", "policy"};
    for (size_t i = 0; key != NULL && i < PR_ARRAY_LEN(used); i++)
        CARRIED(s, cli_directive_find(table, used[i]), "dkim.keys");
    return key;
}

static void convert_signature(struct sending *s, struct directive *list, struct directive *table)
{
    const char *domain = cli_directive_value(table, "domain", "");
    bool always = strcmp(cli_directive_value(table, "policy", "Always"), "Always") == 0;
    if (table == NULL || (always && cli_migration_get(s->m.config, "dkim.also_sign_as") != NULL)) {
        NOT_POSSIBLE(s, table == NULL ? list : table, "dkim.also_sign_as takes one signature, which must be defined");
        return;
    }
    json_t *key = convert_signer(s, table, domain, always ? domain : "*");
    if (key != NULL)
        (void)cli_sending_set(s, list, key, always ? "dkim.also_sign_as" : "dkim.keys[].signing_domain", domain);
    else
        NOT_POSSIBLE(s, list, "the key of %s was not carried over", table->name);
}

static void convert_dkim(struct sending *s)
{
    struct directive *base = cli_directive_find(&s->root, "base"),
                     *signatures = cli_directive_find(&s->root, "signature");
    DIRECTIVES_EACH (table, cli_directive_find(&s->root, "domain"), NULL) {
        if (cli_directive_find(table, "selector") != NULL || base != NULL)
            (void)convert_signer(s, table, table->name, table->name);
        else
            NOT_POSSIBLE(s, table, "[domain.NAME] is for DKIM and needs a selector; limits belong under [\"%s\"]",
                         table->name);
    }
    DIRECTIVES_EACH (name, cli_directive_find(base, "additional_signatures"), NULL)
        convert_signature(s, name->parent, cli_directive_find(signatures, name->value));
    DIRECTIVES_EACH (table, signatures, NULL)
        NOT_NEEDED(s, table, "additional_signatures does not name it");
    CARRIED(s, cli_directive_find(base, "selector"), "dkim.keys[].selector");
    (void)carry(s, base, "headers", NULL, "dkim.headers");
    (void)carry(s, base, "expiration", NULL, "dkim.expire");
}

/* Returns NULL, or why a file cannot be read. */
static const char *read_toml(struct sending *s, const char *path, bool alone)
{
    struct pr_slice text;
    struct stat st;
    glob_t found = {0};
    const char *why = NULL;
    bool dir = stat(path, &st) == 0 && S_ISDIR(st.st_mode);
    if (dir && glob(TEXT(s, "%s/*.toml", path), 0, NULL, &found) != 0) /* NOLINT(concurrency-mt-unsafe): one thread */
        why = TEXT(s, "%s has no TOML files", path);
    for (size_t i = 0; why == NULL && i < (dir ? found.gl_pathc : 1); i++) {
        const char *file = dir ? found.gl_pathv[i] : path;
        why = cli_directives_read_file(&s->m, file, &text);
        cli_toml_parse(&s->m, &s->root, alone ? basename(file) : file, text);
    }
    globfree(&found);
    return why;
}

int cli_cmd_migrate_kumomta(struct cli *c)
{
    struct sending s;
    cli_sending_init(&s, c, "KumoMTA", c->n_args > 0 ? c->args[0] : "/opt/kumomta/etc/policy");
    const char *why = read_toml(&s, s.m.source, c->n_args <= 1);
    for (size_t i = 1; i < c->n_args && why == NULL; i++)
        why = read_toml(&s, c->args[i], false);
    DIRECTIVES_EACH (table, cli_directive_find(&s.root, "source"), NULL)
        convert_source(&s, table);
    DIRECTIVES_EACH (table, cli_directive_find(&s.root, "pool"), NULL)
        convert_pool(&s, table);
    convert_dkim(&s);
    convert_queues_and_tenants(&s);
    cli_kumomta_shaping(&s);
    cli_migration_step(&s.m, "Go through init.lua: Lua is not read, nor are files that it loads unless you name them.");
    int code = why != NULL ? cli_fail(CLI_FAILED, "%s; name KumoMTA's TOML files, or their directory", why)
                           : cli_sending_finish(&s, kumomta_advice);
    cli_sending_fini(&s);
    return code;
}
