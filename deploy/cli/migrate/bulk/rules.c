/* rules.c - back-off patterns as reply rules. Theirs belong to a recipient's domain, ours to the host that replies. */
#include "common/base/assert.h"
#include "common/conf/load.h"
#include "common/delivery/replies/provider.h"
#include "common/mail/site.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/migrate/bulk/sending.h"

enum { MATCH_MAX = 900, GUESSES_MAX = 3 };

static const struct pr_conf_provider *shipped_provider(struct sending *s, const char *domain)
{
    if (s->shipped == NULL) {
        struct pr_config *config = NULL;
        struct pr_conf_errors *errors = NULL;
        int rc = pr_config_parse(PR_SLICE_LIT("{hostname: mx.example.com, provider_file: shipped}"), "shipped", &config,
                                 &errors);
        pr_assert(rc == 0);
        s->shipped = pr_replies_new(config, NULL, NULL);
        pr_conf_errors_free(errors);
        pr_config_unref(config);
    }
    return pr_config_provider_named(pr_replies_config(s->shipped),
                                    pr_provider_of_destination(s->shipped, pr_slice_str(domain)));
}

/* As the keys of an object. Guesses for a long list of domains would make thousands of rules. */
static json_t *hosts_of(struct sending *s, const struct scope *scope, bool *ret_guessed)
{
    json_t *known = json_object(), *guessed = json_object();
    const char *domain;
    STRINGS_EACH (domain, i, scope->domains) {
        const struct pr_conf_provider *p = NULL;
        if (strcmp(domain, "*") == 0 || pr_mail_is_site(pr_slice_str(domain)))
            (void)json_object_set(known, domain[0] == '*' ? domain : domain + strlen("mx:"), json_true());
        else if ((p = shipped_provider(s, domain)) == NULL)
            (void)json_object_set(guessed, domain[0] == '.' ? domain : TEXT(s, ".%s", domain), json_true());
        for (size_t k = 0; p != NULL && k < p->n_domains; k++)
            (void)json_object_set(known, p->domains[k] + strlen("mx:"), json_true());
    }
    *ret_guessed = json_object_size(guessed) > 0;
    if (json_object_size(guessed) <= GUESSES_MAX)
        (void)json_object_update(known, guessed);
    json_decref(guessed);
    return known;
}

bool cli_sending_knows_hosts(struct sending *s, struct directive *d, const struct scope *scope)
{
    bool guessed;
    json_t *hosts = hosts_of(s, scope, &guessed);
    bool knows = json_object_size(hosts) > 0;
    json_decref(hosts);
    if (!knows)
        NOT_POSSIBLE(
            s, d,
            "the MX hosts of these domains are not known, so only rules for all hosts apply: add others to `replies`");
    return knows;
}

static json_t *new_rule(struct sending *s, struct directive *d, const char *host, const struct reaction *r)
{
    size_t n = json_array_size(cli_migration_get(s->m.config, "replies")), at = n;
    json_t *rule = cli_sending_entry(s, d, "replies[].name", TEXT(s, "migrated-%zu", n + 1)),
           *rules = cli_migration_get(s->m.config, "replies");
    const char *const values[][2] = {{"host", host},       {"about", r->about}, {"then", r->then},
                                     {"for", r->duration}, {"rate", r->rate},   {"threshold", r->threshold}};
    if (rule == NULL)
        return NULL;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        if (values[i][1] != NULL)
            (void)cli_sending_set(s, d, rule, TEXT(s, "replies[].%s", values[i][0]), values[i][1]);
    /* The first rule that matches decides, so those for all hosts stay last. */
    while (host[0] != '*' && at > 0 && cli_api_str(json_array_get(rules, at - 1), "host")[0] == '*')
        at--;
    (void)json_array_remove(rules, n);
    (void)json_array_insert(rules, at, rule);
    return rule;
}

/* Patterns that follow each other with the same effect share a rule, unless groups could refer to each other. */
static void add_for_host(struct sending *s, struct directive *d, const char *host, const char *pattern,
                         const char *sample, const struct reaction *r)
{
    const char *effect = TEXT(s, "%s %s %s %s %s", r->about, r->then, r->duration ? r->duration : "",
                              r->rate ? r->rate : "", r->threshold ? r->threshold : "");
    const char *key = TEXT(s, "pattern %s %s", host, pattern), *last_key = TEXT(s, "last-rule %s", host);
    const char *earlier = cli_api_str(s->entries, key);
    if (earlier[0] != '\0' && strcmp(earlier, effect) != 0)
        cli_migration_step(&s->m,
                           "Domains with the MX hosts %s react differently to the same reply. Only the first reaction "
                           "is in `replies`.",
                           host);
    if (earlier[0] != '\0' || strcmp(cli_api_str(s->entries, TEXT(s, "pattern * %s", pattern)), effect) == 0)
        return;
    json_t *rule = json_object_get(json_object_get(s->entries, last_key), effect);
    const char *match = TEXT(s, "%s|%s", cli_api_str(rule, "match"), pattern);
    if (rule != NULL && strlen(match) <= MATCH_MAX && strchr(match, '(') == NULL) {
        cli_migration_set(rule, "match", json_string(match), NULL);
    } else if ((rule = new_rule(s, d, host, r)) != NULL) {
        cli_migration_set(rule, "match", json_string(pattern), NULL);
        cli_migration_set(rule, "sample", json_string(sample), NULL);
        (void)json_object_set_new(s->entries, last_key, json_pack("{s:O}", effect, rule));
    }
    (void)json_object_set_new(s->entries, key, json_string(effect));
}

void cli_sending_rule(struct sending *s, struct directive *d, const struct scope *scope, const char *pattern,
                      struct reaction r)
{
    struct pr_buf text = {0};
    const char *sample = cli_sample_reply(pattern, &text) ? TEXT_OF(s, pr_buf_slice(&text)) : NULL, *host;
    pr_buf_fini(&text);
    if (cli_sending_value(s, d, "replies[].match", pattern) == NULL || sample == NULL ||
        cli_sending_value(s, d, "replies[].sample", sample) == NULL) {
        NOT_POSSIBLE(s, d,
                     "no refusal that matches could be made up: add a rule to `replies`, with a sample from your log");
        return;
    }
    if (r.about == NULL)
        r.about = cli_migration_get(s->m.config, "sources") != NULL ? "source" : "site";
    bool guessed;
    json_t *hosts = hosts_of(s, scope, &guessed), *unused;
    CARRIED(s, d, "replies");
    json_object_foreach (hosts, host, unused)
        add_for_host(s, d, host, pattern, sample, &r);
    json_decref(hosts);
    cli_migration_step(
        &s->m,
        "Review `replies`. They come before the built-in rules, and a back-off also defers mail that got a 5xx reply.");
    if (guessed)
        cli_migration_step(&s->m, "Check each `host` in `replies`: unknown MX hosts are assumed to be below their "
                                  "domain, or those of the domains listed with it.");
}
