/* powermta_domains.c - <domain> blocks: macros, shared queues, next hops, limits and back-off. */
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/migrate/bulk/powermta.h"
#include "deploy/cli/migrate/bulk/powermta_nested.h"

enum { EXPANSIONS_MAX = 5000 };

static const struct limit_name powermta_limits[] = {
    {"max-smtp-out", "connections_per_source"},
    {"max-smtp-out-per-source-ip", "connections_per_source"},
    {"max-msg-rate", "rate_per_source"},
    {"source-ip-max-msg-rate", "rate_per_source"},
    {"max-msg-per-connection", "messages_per_connection"},
    {"max-rcpt-per-message", "recipients_per_message"},
    {"max-rcpt-per-transaction", "recipients_per_message"},
    {"max-connect-rate", "connection_rate"},
    {"connect-timeout", "timeouts.connect"},
    {"smtp-greeting-timeout", "timeouts.greeting"},
    {"data-send-timeout", "timeouts.block"},
    {"smtp-data-termination-timeout", "timeouts.dot"},
    {0},
};

static bool is(const struct directive *d, const char *name) { return strcmp(d->name, name) == 0; }

static struct directive *top_named(struct sending *s, const char *kind, struct pr_slice name)
{
    DIRECTIVES_EACH (d, &s->root, kind)
        if (pr_slice_ieq(pr_slice(d->value, strcspn(d->value, " \t")), name))
            return d;
    return NULL;
}

/* ---- which domains ---- */

struct expansion {
    struct sending *s;
    struct directive *d;
    json_t *domains;
    unsigned steps;
};

static void add_domain(struct expansion *x, const char *pattern)
{
    if (strncmp(pattern, "[*.]", 4) == 0 && pattern[4] != '[') {
        add_domain(x, pattern + 4);
        pattern = TEXT(x->s, ".%s", pattern + 4);
    }
    const char *domain = cli_sending_value(x->s, x->d, "routes[].domain", pattern + (strncmp(pattern, "*.", 2) == 0));
    if (domain != NULL)
        (void)json_array_append_new(x->domains, json_string(domain));
}

static void expand(struct expansion *x, const char *pattern, unsigned depth)
{
    const char *dollar = strchr(pattern, '$');
    if (++x->steps > EXPANSIONS_MAX || depth > DIRECTIVE_DEPTH_MAX) {
        NOT_POSSIBLE(x->s, x->d, "its macros stand for too many domains, or for themselves");
        return;
    }
    if (dollar == NULL) {
        add_domain(x, pattern);
        return;
    }
    struct pr_slice name = pr_slice(dollar + 1, strcspn(dollar + 1, ".$"));
    struct directive *macro = top_named(x->s, "domain-macro", name);
    struct pr_slice rest = pr_slice_str(macro == NULL ? "" : macro->value + name.len);
    if (rest.len == 0)
        NOT_POSSIBLE(x->s, x->d, "no domain-macro gives domains for %.*s", PR_SLICE_ARG(name));
    else
        CARRIED(x->s, macro, "written out where it is used");
    for (struct pr_slice word; x->steps <= EXPANSIONS_MAX && (word = pr_take_word(&rest, ", \t")).len > 0;)
        expand(x, TEXT(x->s, "%.*s%.*s%s", (int)(dollar - pattern), pattern, PR_SLICE_ARG(word), name.ptr + name.len),
               depth + 1);
}

json_t *cli_powermta_domains_of(struct sending *s, struct directive *d, const char *pattern)
{
    struct expansion x = {s, d, json_array(), 0};
    expand(&x, pattern, 0);
    return x.domains;
}

static bool is_made_up(const char *queue)
{
    return queue[0] == '{' || pr_slice_iends(pr_slice_str(queue), PR_SLICE_LIT(".queue")) ||
           pr_slice_iends(pr_slice_str(queue), PR_SLICE_LIT(".rollup"));
}

struct directive *cli_powermta_hops(const struct directive *block)
{
    struct directive *d = cli_directive_find(block, "smtp-hosts");
    return d != NULL ? d : cli_directive_find(block, "route");
}

static void add_members(struct sending *s, struct directive *d, const char *queue, const char *prefix,
                        const char *pattern)
{
    json_t *members = cli_powermta_domains_of(s, d, pattern);
    const char *member;
    STRINGS_EACH (member, i, members)
        (void)cli_sending_provider(s, d, queue, TEXT(s, "%s%s", prefix, member));
    json_decref(members);
}

/* Domains that share a queue become a provider. */
static void convert_queues(struct sending *s)
{
    DIRECTIVES_EACH (list, &s->root, "mx-rollup-list") {
        DIRECTIVES_EACH (d, list, "mx") {
            struct pr_slice rest = pr_slice_str(d->value), host = pr_take_word(&rest, " \t");
            add_members(s, d, TEXT_OF(s, pr_slice_trim(rest)), "mx:", TEXT_OF(s, host));
        }
    }
    DIRECTIVES_EACH (block, &s->root, "domain") {
        struct directive *d = cli_directive_find(block, "queue-to");
        if (d != NULL && strcmp(block->value, "*") != 0 && strchr(d->value, '/') == NULL) {
            add_members(s, d, d->value, "", block->value);
            if (!is_made_up(d->value))
                add_members(s, d, d->value, "", d->value);
        }
    }
}

static struct scope scope_of(struct sending *s, struct directive *block)
{
    json_t *provider = strpbrk(block->value, "*$") != NULL ? NULL : cli_sending_provider(s, NULL, block->value, NULL);
    if (provider != NULL)
        return (struct scope){json_pack("[s]", cli_api_str(provider, "name")),
                              json_copy(json_object_get(provider, "domains"))};
    if (is_made_up(block->value)) {
        NOT_POSSIBLE(s, block, "no queue-to or MX roll-up that was carried over leads here");
        return (struct scope){NULL, NULL};
    }
    json_t *domains = cli_powermta_domains_of(s, block, block->value);
    return (struct scope){json_copy(domains), domains};
}

/* ---- next hops ---- */

static const char *mx_domain_of(const struct directive *d, const char *hop)
{
    if (strncmp(hop, "lookup-mx:", 10) == 0)
        return hop + 10;
    return is(d, "route") && hop[0] != '[' && hop[strspn(hop, "0123456789.:")] != '\0' ? hop : NULL;
}

static const char *next_hop(struct sending *s, struct directive *d, const char *theirs)
{
    const char *hop = mx_domain_of(d, theirs);
    int len = (int)strcspn(theirs, ":");
    hop = hop != NULL ? hop : theirs[0] == '[' ? theirs : TEXT(s, "[%.*s]%s", len, theirs, theirs + len);
    const char *port = strrchr(hop, ':');
    if (port == NULL || strchr(port, ']') != NULL)
        hop = TEXT(s, "%s:25", hop);
    if (pr_all_alnum(pr_slice_str(hop), "-.:[]")) /* so it can name no program or file */
        return cli_sending_value(s, d, "routes[].via", hop);
    NOT_POSSIBLE(s, d, "\"%s\" is not a host, and is left out: check its entry in `routes`", theirs);
    return NULL;
}

static void convert_login(struct sending *s, struct directive *block, const char *hop)
{
    struct directive *name = cli_directive_find(block, "auth-username"),
                     *password = cli_directive_find(block, "auth-password");
    if (name == NULL || password == NULL || password->value[0] == '\0' ||
        cli_sending_value(s, name, "delivery.credentials[].login", name->value) == NULL) {
        NOT_POSSIBLE(s, name != NULL ? name : password, "a login needs name and password: see delivery.credentials");
        return;
    }
    json_t *entry = cli_sending_entry(s, name, "delivery.credentials[].next_hop", hop);
    const char *key = TEXT(s, "login-of %s", hop), *both = TEXT(s, "%s\n%s", name->value, password->value);
    if (json_object_get(s->entries, key) == NULL)
        (void)json_object_set_new(s->entries, key, json_string_nocheck(both));
    if (strcmp(cli_api_str(s->entries, key), both) != 0) {
        NOT_POSSIBLE(s, name, "%s keeps its first login in delivery.credentials", hop);
        NOT_POSSIBLE(s, password, "%s keeps its first password", hop);
        return;
    }
    if (cli_sending_set(s, name, entry, "delivery.credentials[].login", name->value))
        (void)cli_sending_set(
            s, password, entry, "delivery.credentials[].password_file",
            cli_migration_file(&s->m, "relay.password", pr_slice_str(TEXT(s, "%s\n", password->value)), true));
}

static bool leads_to_own_mx(const struct directive *d, const struct scope *scope)
{
    const char *named = mx_domain_of(d, d->value), *domain;
    STRINGS_EACH (domain, i, scope->domains)
        if (named != NULL && (strncmp(domain, "mx:", 3) == 0 || pr_slice_ieq_str(pr_slice_str(domain), named)))
            return true;
    return false;
}

const char *cli_powermta_set_hops(struct sending *s, struct directive *block, json_t *route)
{
    struct directive *d = cli_powermta_hops(block);
    const char *first = NULL;
    for (struct pr_slice rest = pr_slice_str(d->value), word; (word = pr_take_word(&rest, ", \t")).len > 0;) {
        const char *hop = next_hop(s, d, TEXT_OF(s, word));
        if (hop == NULL)
            continue;
        (void)cli_sending_set(s, d, route, first == NULL ? "routes[].via" : "routes[].fallback", hop);
        convert_login(s, block, hop);
        first = first == NULL ? hop : first;
    }
    return first;
}

/* other: as cli_powermta_other_route. The limits of routed mail are those of its next hop. */
static void convert_route(struct sending *s, struct directive *block, struct scope *scope, struct directive *d,
                          const char *other)
{
    const char *first = NULL, *domain;
    STRINGS_EACH (domain, i, scope->domains) {
        json_t *route = cli_sending_entry(s, d, "routes[].domain", domain);
        if (other != NULL || (first = cli_powermta_set_hops(s, block, route)) == NULL)
            (void)cli_sending_set(s, d, route, "routes[].via", other != NULL ? other : POWERMTA_WAITS);
    }
    if (first != NULL && !cli_scope_is_all(scope) && json_array_clear(scope->destinations) == 0)
        (void)json_array_append_new(scope->destinations, json_string(first));
}

/* ---- back-off ---- */

static struct directive *inherited(struct sending *s, const struct directive *block, const char *name)
{
    struct directive *d = cli_directive_find(block, name);
    DIRECTIVES_EACH (all, d == NULL ? &s->root : NULL, "domain")
        if (d == NULL && strcmp(all->value, "*") == 0)
            d = cli_directive_find(all, name);
    return d;
}

static const char *rule_value(struct sending *s, struct directive *d, const char *setting, const char *otherwise)
{
    const char *value =
        d == NULL ? NULL : cli_sending_value(s, d, setting, TEXT_OF(s, pr_slice(d->value, strcspn(d->value, ","))));
    CARRIED(s, d, "%s", setting);
    return value == NULL || strcmp(value, "unlimited") == 0 ? otherwise : value;
}

static struct reaction backoff_of(struct sending *s, const struct directive *block)
{
    struct directive *limit = inherited(s, block, "backoff-max-msg-rate");
    bool stops = limit != NULL && strncmp(limit->value, "0/", 2) == 0;
    const char *rate = rule_value(s, stops ? NULL : limit, "replies[].rate", NULL);
    CARRIED(s, limit, "replies[].then: wait");
    struct directive *period =
        inherited(s, block, rate != NULL || stops ? "backoff-to-normal-after" : "backoff-retry-after");
    return (struct reaction){
        .then = rate != NULL ? "slow" : "wait", .rate = rate, .duration = rule_value(s, period, "replies[].for", "1h")};
}

static void convert_reply(struct sending *s, struct directive *d, const struct scope *scope, struct reaction backoff)
{
    const char *end = strrchr(d->value, '/');
    if (d->value[0] != '/' || end == d->value) {
        NOT_POSSIBLE(s, d, "the pattern is not between slashes");
        return;
    }
    const char *pattern = TEXT_OF(s, pr_slice(d->value + 1, (size_t)(end - d->value) - 1));
    struct pr_slice rest = pr_slice_str(end + 1), action = pr_take_word(&rest, ", \t"), option = pr_slice_trim(rest),
                    after = PR_SLICE_LIT("reenable-after=");
    const char *period =
        pr_slice_starts(option, after) ? cli_sending_value(s, d, "replies[].for", option.ptr + after.len) : NULL;
    if (pr_slice_ieq_str(action, "mode=backoff"))
        cli_sending_rule(s, d, scope, pattern, backoff);
    else if (pr_slice_ieq_str(action, "bounce-rcpt"))
        cli_sending_rule(s, d, scope, pattern, (struct reaction){.about = "recipient", .then = "bounce"});
    else if (pr_slice_ieq_str(action, "disable-source-ip"))
        cli_sending_rule(
            s, d, scope, pattern,
            (struct reaction){.about = "source", .then = "other_source", .duration = period != NULL ? period : "1h"});
    else
        NOT_POSSIBLE(s, d, "`replies` has no action like \"%.*s\"", PR_SLICE_ARG(action));
    if (option.len > 0 && period == NULL)
        NOT_POSSIBLE(s, d, "only its first action is in `replies`");
}

static void convert_backoff(struct sending *s, struct directive *block, const struct scope *scope)
{
    bool own = false;
    DIRECTIVES_EACH (d, block, NULL)
        if (is(d, "smtp-pattern-list") || strncmp(d->name, "backoff-", 8) == 0)
            own = cli_sending_knows_hosts(s, d, scope);
    struct directive *names = own ? inherited(s, block, "smtp-pattern-list") : NULL;
    for (struct pr_slice rest = pr_slice_str(names == NULL ? "" : names->value), name;
         (name = pr_take_word(&rest, ", \t")).len > 0;) {
        struct directive *list = top_named(s, "smtp-pattern-list", name);
        if (list == NULL) {
            NOT_POSSIBLE(s, names, "there is no such list");
            continue;
        }
        struct reaction backoff = backoff_of(s, block);
        CARRIED(s, names, "replies");
        CARRIED(s, list, "replies");
        DIRECTIVES_EACH (d, list, "reply")
            convert_reply(s, d, scope, backoff);
    }
}

/* ---- blocks ---- */

static void convert_domain(struct sending *s, struct directive *block, struct nested_domains *nested)
{
    struct scope scope = scope_of(s, block);
    if (json_array_size(scope.domains) > 0) {
        struct directive *hops = cli_powermta_hops(block);
        struct directive *by = NULL;
        const char *other = cli_powermta_other_route(s, block, &by);
        bool by_mx = other == NULL && (hops == NULL || leads_to_own_mx(hops, &scope));
        if (!by_mx && block->parent == &s->root)
            convert_route(s, block, &scope, other != NULL ? by : hops, other);
        cli_powermta_nested_add(s, nested, block, &scope, by_mx ? hops : NULL);
        convert_backoff(s, block, &scope);
        DIRECTIVES_EACH (d, block, NULL) {
            if (is(d, "max-msg-per-connection") && strcmp(d->value, "0") == 0)
                d->value = "unlimited";
            if (is(d, "retry-after"))
                cli_sending_retry(s, d, &scope, d->value);
            else if (is(d, "bounce-after"))
                cli_sending_lifetime(s, d, &scope);
            else
                cli_sending_limit(s, d, &scope, powermta_limits);
        }
    }
    cli_scope_fini(&scope);
}

static const char *key_of(struct sending *s, const struct directive *d)
{
    return TEXT(s, "%s %s %s", d->parent->value, d->name, d->value);
}

static void convert_inner_domain(struct sending *s, struct directive *block, const json_t *holders, size_t n)
{
    struct scope scope = scope_of(s, block);
    DIRECTIVES_EACH (d, block, NULL) {
        if (json_object_size(json_object_get(holders, key_of(s, d))) == n)
            cli_sending_limit(s, d, &scope, powermta_limits);
        if (d->text == NULL && strstr(d->name, "cold-") == NULL && strncmp(d->name, "dk", 2) != 0 &&
            strncmp(d->name, "log-", 4) != 0)
            NOT_POSSIBLE(s, d,
                         "a destination has the same settings for all sources: choose one value, or slow a source with "
                         "its warmup");
    }
    cli_scope_fini(&scope);
}

/* A limit inside a virtual MTA or pool is carried over if all sources have it. */
static void convert_inner_domains(struct sending *s, struct nested_domains *nested)
{
    json_t *holders = json_object();
    size_t n = 0;
    DIRECTIVES_EACH (mta, &s->root, "virtual-mta") {
        const char *number = TEXT(s, "%zu", n++);
        DIRECTIVES_EACH (block, mta, "domain") {
            DIRECTIVES_EACH (d, block, NULL) {
                const char *key = key_of(s, d);
                if (json_object_get(holders, key) == NULL)
                    (void)json_object_set_new(holders, key, json_object());
                (void)json_object_set(json_object_get(holders, key), number, json_true());
            }
        }
    }
    DIRECTIVES_EACH (mta, &s->root, "virtual-mta") {
        DIRECTIVES_EACH (block, mta, "domain")
            convert_inner_domain(s, block, holders, n);
    }
    DIRECTIVES_EACH (pool, &s->root, "virtual-mta-pool") {
        const json_t *sources = json_object_get(cli_sending_entry(s, NULL, "pools[].name", pool->value), "sources");
        DIRECTIVES_EACH (block, pool, "domain") {
            if (json_array_size(sources) == json_array_size(cli_migration_get(s->m.config, "sources")) &&
                cli_powermta_hops(block) == NULL)
                convert_domain(s, block, nested);
            else
                convert_inner_domain(s, block, NULL, SIZE_MAX);
        }
    }
    json_decref(holders);
}

void cli_powermta_domains(struct sending *s)
{
    struct nested_domains nested = {0};
    convert_queues(s);
    DIRECTIVES_EACH (block, &s->root, "domain")
        if (strcmp(block->value, "*") == 0)
            convert_domain(s, block, &nested);
    if (cli_migration_get(s->m.config, "providers") != NULL)
        cli_sending_count_by_site(s);
    DIRECTIVES_EACH (block, &s->root, "domain")
        if (strcmp(block->value, "*") != 0)
            convert_domain(s, block, &nested);
    cli_powermta_pool_routes(s);
    convert_inner_domains(s, &nested);
    cli_powermta_nested_finish(s, &nested);
    DIRECTIVES_EACH (d, &s->root, "domain-macro")
        NOT_NEEDED(s, d, "it is empty or unused");
}
