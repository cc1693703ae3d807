/* destinations.c - providers, and what can be set for a destination: limits, retries, lifetime and TLS. */
#include "common/base/alloc.h"
#include "common/conf/parse/value.h"
#include "common/mail/site.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/migrate/bulk/sending.h"

bool cli_scope_is_all(const struct scope *scope)
{
    return pr_slice_eq_str(pr_slice_str(json_string_value(json_array_get(scope->domains, 0))), "*");
}

void cli_scope_fini(struct scope *scope)
{
    json_decref(scope->destinations);
    json_decref(scope->domains);
}

/* A provider's name is a destination, so it must look like a host name and not like a domain. */
static const char *provider_name(struct sending *s, const char *theirs)
{
    char *name = TEXT_OF(s, pr_slice_str(theirs));
    size_t n = 0;
    for (const char *c = theirs; *c != '\0'; c++)
        if (pr_is_alnum(*c) || (n > 0 && pr_is_alnum(c[1])))
            name[n++] = (char)(pr_is_alnum(*c) ? pr_lower(*c) : '-');
    name[n] = '\0';
    return strcmp(name, "other") == 0 || strspn(name, "0123456789") == n ? TEXT(s, "provider%s", name) : name;
}

json_t *cli_sending_provider(struct sending *s, struct directive *d, const char *name, const char *member)
{
    name = provider_name(s, name);
    json_t *provider = cli_sending_entry(s, NULL, "providers[].name", name);
    if (d == NULL || (member = cli_sending_value(s, d, "providers[].domains", member)) == NULL)
        return provider;
    const char *key = TEXT(s, "provider-of %s", member);
    const json_t *owner = json_object_get(s->entries, key);
    if (owner != NULL && owner != provider) {
        NOT_POSSIBLE(s, d, "%s stays with the provider %s", member, cli_api_str(owner, "name"));
        return provider;
    }
    provider = cli_sending_entry(s, d, "providers[].name", name);
    if (cli_sending_set(s, d, provider, "providers[].domains", member))
        (void)json_object_set(s->entries, key, provider);
    return provider;
}

static size_t count_sources(struct sending *s) { return json_array_size(cli_migration_get(s->m.config, "sources")); }

/* Orders numbers, rates and durations, each among their own kind. */
static double magnitude(const char *text)
{
    struct conf_fault fault = {0};
    struct pr_rate rate;
    bool is_rate = pr_conf_parse_rate(pr_slice_str(text), &rate, &fault) == 0;
    pr_conf_fault_fini(&fault);
    return !is_rate          ? (double)cli_sending_duration_ms(text)
           : rate.count == 0 ? 1e18
                             : (double)rate.count / (double)rate.per_ms;
}

static void set_limit(struct sending *s, struct directive *d, const struct scope *scope, const char *key,
                      const char *value)
{
    const char *setting = TEXT(s, "limits[].%s", key), *destination;
    if ((value = cli_sending_value(s, d, setting, value)) == NULL)
        return;
    STRINGS_EACH (destination, i, scope->destinations) {
        json_t *entry = cli_sending_entry(s, d, "limits[].destination", destination),
               *old = cli_migration_get(entry, key);
        const char *before =
            json_is_integer(old) ? TEXT(s, "%lld", (long long)json_integer_value(old)) : json_string_value(old);
        if (before != NULL && strcmp(before, value) != 0)
            CARRIED(s, d, "%s; %s also has %s, and gets the lower value", setting, destination, before);
        if (before == NULL || magnitude(value) <= magnitude(before))
            (void)cli_sending_set(s, d, entry, setting, value);
    }
}

void cli_sending_limit(struct sending *s, struct directive *d, const struct scope *scope,
                       const struct limit_name *names)
{
    while (names->theirs != NULL && strcmp(names->theirs, d->name) != 0)
        names++;
    if (names->theirs == NULL)
        return;
    struct pr_slice ours = pr_slice_str(names->ours);
    const char *key = count_sources(s) > 0
                          ? ours.ptr
                          : TEXT_OF(s, pr_slice_head(ours, pr_slice_find_slice(ours, PR_SLICE_LIT("_per_source"))));
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, TEXT(s, "limits[].%s", key));
    const char *value = d->value;
    uint64_t n;
    if (item->type == CONF_UINT && (strcmp(value, "unlimited") == 0 ||
                                    (pr_parse_u64(pr_slice_str(value), UINT64_MAX, &n) == 0 && n > item->max))) {
        value = TEXT(s, "%llu", (unsigned long long)item->max);
        CARRIED(s, d, "%s, lowered to its maximum of %s", item->path, value);
    }
    if (strcmp(key, "connection_rate") == 0 && count_sources(s) > 1)
        CARRIED(s, d, "%s, now for all sources together", item->path);
    set_limit(s, d, scope, key, value);
}

void cli_sending_retry(struct sending *s, struct directive *d, const struct scope *scope, const char *intervals)
{
    const char *destination;
    bool all = cli_scope_is_all(scope);
    STRINGS_EACH (destination, i, scope->destinations) {
        json_t *entry = all ? cli_migration_get(s->m.config, "queue")
                            : cli_sending_entry(s, d, "limits[].destination", destination);
        if (json_object_del(entry, "retry") == 0)
            CARRIED(s, d, "it replaces the earlier retry intervals of %s", destination);
        for (struct pr_slice rest = pr_slice_str(intervals); rest.len > 0;)
            (void)cli_sending_set(s, d, entry, all ? "queue.retry" : "limits[].retry",
                                  TEXT_OF(s, pr_slice_trim(pr_slice_cut(rest, ',', &rest))));
    }
}

static const char *value_or_default(struct sending *s, const char *setting)
{
    const char *value = json_string_value(cli_migration_get(s->m.config, setting));
    return value != NULL ? value : pr_conf_schema_find(&pr_conf_schema, setting)->def;
}

void cli_sending_lifetime(struct sending *s, struct directive *d, const struct scope *scope)
{
    const char *of_all = value_or_default(s, "queue.lifetime");
    if (cli_scope_is_all(scope))
        (void)cli_sending_set(s, d, NULL, "queue.lifetime", d->value);
    else if (cli_sending_duration_ms(d->value) > cli_sending_duration_ms(of_all))
        NOT_POSSIBLE(s, d, "a destination can only shorten queue.lifetime, which is %s: raise that", of_all);
    else
        set_limit(s, d, scope, "lifetime", d->value);
}

json_t *cli_sending_covering(struct sending *s, const char *setting, const char *domain)
{
    json_t *entry = NULL;
    if (!pr_mail_is_site(pr_slice_str(domain)))
        for (const char *at = domain; entry == NULL && at != NULL && at[0] != '\0'; at = strchr(at + 1, '.'))
            entry = cli_sending_entry(s, NULL, setting, at);
    return entry != NULL ? entry : cli_sending_entry(s, NULL, setting, "*");
}

const char *cli_sending_tls_of(struct sending *s, const char *domain)
{
    const json_t *policy = cli_sending_covering(s, "delivery.tls_policies[].destination", domain);
    return policy != NULL ? cli_api_str(policy, "mode") : value_or_default(s, "delivery.tls");
}

void cli_sending_tls(struct sending *s, struct directive *d, const char *domain, const char *mode)
{
    if (strcmp(mode, "none") == 0 && strcmp(domain, "*") == 0)
        NOT_NEEDED(s, d, "TLS is used where it is offered: list exceptions in delivery.tls_policies");
    else if (strcmp(mode, cli_sending_tls_of(s, domain)) == 0)
        NOT_NEEDED(s, d, "TLS for %s is %s already", domain, mode);
    else if (strcmp(domain, "*") == 0)
        (void)cli_sending_set(s, d, NULL, "delivery.tls", mode);
    else if (pr_mail_is_site(pr_slice_str(domain)))
        NOT_POSSIBLE(s, d,
                     "TLS is set by domain, not by MX host: list the domains in delivery.tls_policies with mode: %s",
                     mode);
    else
        (void)cli_sending_set(s, d, cli_sending_entry(s, d, "delivery.tls_policies[].destination", domain),
                              "delivery.tls_policies[].mode", mode);
}

void cli_sending_count_by_site(struct sending *s)
{
    (void)cli_migration_append(s->m.config, "limits", json_pack("{s:s}", "destination", "mx:*"),
                               "domains with the same provider or MX hosts share their limits");
}

/* Our limit for all sources together must leave room for the limit of each. */
void cli_sending_complete_limits(struct sending *s)
{
    uint64_t most = pr_conf_schema_find(&pr_conf_schema, "limits[].connections")->max;
    json_t *entry;
    size_t i;
    json_array_foreach (cli_migration_get(s->m.config, "limits"), i, entry) {
        uint64_t all = cli_api_num(entry, "connections_per_source") * count_sources(s);
        if (all > 0 && json_object_get(entry, "connections") == NULL)
            cli_migration_set(entry, "connections", json_integer((json_int_t)PR_MIN(all, most)), NULL);
    }
    if (i > 0)
        cli_migration_step(&s->m, "Review `limits`: they hold for the whole cluster, not for each server.");
}
