/* powermta.c - migrate powermta: virtual MTAs, their pools and DKIM keys, and what is said about all that is not
 * converted. */
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/sys/file.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/migrate/bulk/powermta.h"

static const struct advice powermta_advice[] = {
    {"log-*", MIGRATION_NOT_NEEDED, "see `log`; `postrider trace` shows sessions"},
    {"spool sync-msg-* min-free-space", MIGRATION_NOT_NEEDED, "the queue is in data_dir, and always synced"},
    {"run-as-root total-max-file thread-* reuse-ssl-session", MIGRATION_NOT_NEEDED, "Postrider manages this itself"},
    {"http-*", MIGRATION_NOT_NEEDED, "for the dashboard and the admin API, see `admin`"},
    {"dk-*", MIGRATION_NOT_NEEDED, "DomainKeys is obsolete"},
    {"smtp-pattern-list", MIGRATION_NOT_NEEDED, "no domain that was carried over uses it"},
    {"bounce-category-patterns", MIGRATION_NOT_POSSIBLE,
     "the classes of failures are built in: try `postrider reply explain`"},
    {"total-max-smtp-in", MIGRATION_NOT_POSSIBLE, "not converted: set max_connections of the listeners"},
    {"always-allow-relaying smtp-service require-auth process-x-virtual-mta process-x-job default-virtual-mta",
     MIGRATION_NOT_NEEDED, "no listener, login or network that may relay has this source"},
    {"allow-unencrypted-plain-auth allow-starttls smtp-server-tls-*", MIGRATION_NOT_POSSIBLE,
     "only that of a whole listener is converted: check its tls, auth and auth_in_clear"},
    {"retain-x-* jobid-header", MIGRATION_NOT_POSSIBLE, "not converted: see ingress.header_fields"},
    {"process-x-envid", MIGRATION_NOT_POSSIBLE, "use ENVID= of MAIL, or envid by HTTP"},
    {"max-message-size", MIGRATION_NOT_POSSIBLE, "not converted: set ingress.limits.message_size"},
    {"remove-header remove-received-headers hide-message-source", MIGRATION_NOT_POSSIBLE,
     "not converted: remove fields with ingress.checks"},
    {"relay-domain relay-address postmaster", MIGRATION_NOT_POSSIBLE,
     "not converted: see ingress.own_domains and rewrite.virtual_aliases"},
    {"acct-file", MIGRATION_NOT_POSSIBLE,
     "not converted: add a file with format: csv to events.consumers; its columns are fixed"},
    {"bounce-processor feedback-loop-processor verp-default", MIGRATION_NOT_POSSIBLE, "not converted: see `feedback`"},
    {"pickup* always-allow-api-submission allow-mailmerge", MIGRATION_NOT_POSSIBLE,
     "submit by HTTP (ingress.http) or with sendmail"},
    {"pattern-list", MIGRATION_NOT_POSSIBLE,
     "not converted: pools[].senders and routes[].pool choose a pool by domain"},
    {"*cold-virtual-mta*", MIGRATION_NOT_POSSIBLE, "not converted: give the new source a calendar in sources[].warmup"},
    {"backoff-to-normal-after-delivery", MIGRATION_NOT_POSSIBLE,
     "a back-off ends by time, or with `postrider backoff clear`"},
    {"backoff-notify", MIGRATION_NOT_POSSIBLE, "use the alert PostriderSourceBlocked"},
    {"backoff-*", MIGRATION_NOT_POSSIBLE,
     "not used: a rule in `replies` needs a pattern, and either pauses mail or lowers its rate"},
    {"file-* command", MIGRATION_NOT_POSSIBLE,
     "this mail waits: give its entry in `routes` a via of program: or maildir:"},
    {"mx-connection-attempts max-errors-per-connection smtp-421-*", MIGRATION_NOT_POSSIBLE,
     "Postrider decides when to try another connection or MX host; remove it"},
    {"bounce-upon-no-mx", MIGRATION_NOT_POSSIBLE,
     "a domain without MX records is tried at its own address: to refuse one, give it via: error in `routes`"},
    {"assume-delivery-*", MIGRATION_NOT_POSSIBLE,
     "such mail is tried again; a longer limits[].timeouts.dot makes that rarer"},
    {"dummy-smtp-*", MIGRATION_NOT_POSSIBLE, "run `postrider sink` instead"},
    {"dkim-*", MIGRATION_NOT_POSSIBLE, "not converted: the settings in `dkim` hold for all mail, so check those"},
    {0},
};

/* It becomes a pool as well, for x-virtual-mta. */
static void convert_virtual_mta(struct sending *s, struct directive *block, const char *name)
{
    struct directive *host_name = cli_directive_find(block, "host-name");
    DIRECTIVES_EACH (d, block, NULL) {
        if (strcmp(d->name, "smtp-source-host") != 0 && strcmp(d->name, "smtp-source-ip") != 0)
            continue;
        struct pr_slice rest = pr_slice_str(d->value), address = pr_take_word(&rest, " \t");
        const char *own = name, *ehlo = TEXT_OF(s, pr_slice_trim(rest));
        for (unsigned n = 2; cli_sending_entry(s, NULL, "sources[].name", own) != NULL; n++)
            own = TEXT(s, "%s-%u", name, n);
        json_t *source = cli_sending_source(s, d, own, TEXT_OF(s, address));
        if (source == NULL)
            continue;
        (void)cli_sending_set(s, ehlo[0] != '\0' ? d : host_name, source, "sources[].ehlo",
                              ehlo[0] != '\0' ? ehlo : cli_directive_value(block, "host-name", ""));
        (void)cli_sending_set(s, d, cli_sending_entry(s, d, "pools[].name", name), "pools[].sources", own);
        NOT_NEEDED(s, host_name, "smtp-source-host has the name");
    }
    if (block != &s->root && cli_sending_entry(s, NULL, "pools[].name", name) == NULL)
        cli_migration_step(
            &s->m, "The virtual MTA %s has no source: add it to sources and pools if applications name it.", name);
}

static void convert_pools(struct sending *s)
{
    const char *source, *usual = NULL;
    bool same = true;
    DIRECTIVES_EACH (block, &s->root, "virtual-mta-pool") {
        DIRECTIVES_EACH (d, block, "virtual-mta") {
            const json_t *sources = json_object_get(cli_sending_pool(s, d), "sources");
            STRINGS_EACH (source, i, sources)
                (void)cli_sending_set(s, d, cli_sending_entry(s, d, "pools[].name", block->value), "pools[].sources",
                                      source);
        }
    }
    DIRECTIVES_EACH (block, &s->root, "source") {
        const char *own = cli_directive_value(block, "default-virtual-mta", usual);
        same = same && (usual == NULL || strcmp(own, usual) == 0);
        usual = own;
    }
    DIRECTIVES_EACH (block, &s->root, "source") {
        struct directive *d = cli_directive_find(block, "default-virtual-mta");
        if (same)
            cli_sending_default_pool(s, d);
        else if (pr_is_digit(block->value[0]) ||
                 strchr(block->value, ':') != NULL) /* a named one has a listener or login */
            NOT_POSSIBLE(s, d, "not converted, as it differs between clients: set `pool` for the listener or login");
    }
}

static bool signs_below(const struct directive *block)
{
    DIRECTIVES_EACH (d, block, NULL)
        if ((strcmp(d->name, "dkim-sign") == 0 && cli_directive_is_true(d)) || signs_below(d))
            return true;
    return false;
}

static void convert_key(struct sending *s, struct directive *d, const char *dir)
{
    struct pr_slice rest = pr_slice_str(d->value), selector = pr_take_word(&rest, ", \t"),
                    domain = pr_take_word(&rest, ", \t");
    const char *path = TEXT_OF(s, pr_slice_trim(pr_take_word(&rest, ",")));
    path = path[0] == '/' ? path : TEXT(s, "%s/%s", dir, path);
    json_t *key = cli_sending_key(s, d, TEXT_OF(s, domain), TEXT_OF(s, selector), path);
    if (key != NULL && !pr_slice_eq_str(domain, "*")) /* PowerMTA's key serves the subdomains too */
        (void)json_object_update_missing(
            cli_sending_entry(s, d, "dkim.keys[].domain", TEXT(s, ".%.*s", PR_SLICE_ARG(domain))), key);
}

static void convert_keys(struct sending *s, struct directive *block, const char *dir, bool signs)
{
    DIRECTIVES_EACH (d, block, NULL) {
        bool key = strcmp(d->name, "domain-key") == 0, switches = strcmp(d->name, "dkim-sign") == 0;
        if ((key || switches) && !signs)
            NOT_NEEDED(s, d, "no domain has dkim-sign yes");
        else if (key)
            convert_key(s, d, dir);
        else if (switches)
            cli_directive_settle(&s->m, d, cli_directive_is_true(d) ? MIGRATION_NOT_NEEDED : MIGRATION_NOT_POSSIBLE,
                                 "mail that has a key is signed for all destinations");
        convert_keys(s, d, dir, signs);
    }
}

int cli_cmd_migrate_powermta(struct cli *c)
{
    struct sending s;
    struct pr_slice text;
    struct stat st;
    const char *path = c->n_args > 0 ? c->args[0] : "/etc/pmta/config";
    cli_sending_init(&s, c, "PowerMTA", path);
    if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
        path = TEXT(&s, "%s/config", path);
    const char *why = cli_directives_read_file(&s.m, path, &text);
    char *dir = pr_file_dir_of(path);
    cli_powermta_parse(&s.m, &s.root, path, text);
    cli_powermta_include(&s.m, &s.root, dir);
    (void)cli_sending_set(&s, cli_directive_find(&s.root, "host-name"), NULL, "hostname",
                          cli_directive_value(&s.root, "host-name", ""));
    convert_virtual_mta(&s, &s.root, "default");
    DIRECTIVES_EACH (block, &s.root, "virtual-mta")
        convert_virtual_mta(&s, block, cli_powermta_mta_name(block));
    cli_powermta_routed_sources(&s);
    convert_pools(&s);
    convert_keys(&s, &s.root, dir, signs_below(&s.root));
    cli_powermta_domains(&s);
    cli_powermta_clients(&s, dir);
    int code = why != NULL ? cli_fail(CLI_FAILED, "%s; name PowerMTA's configuration file", why)
                           : cli_sending_finish(&s, powermta_advice);
    pr_free(dir);
    cli_sending_fini(&s);
    return code;
}
