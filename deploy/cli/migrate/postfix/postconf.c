/* postconf.c - the reading half of postconf(1), for scripts: Postfix's parameters with the values of our settings. */
#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/conf/parse/value.h"
#include "common/conf/receiving/virtual.h"
#include "common/json/read.h"
#include "common/mail/rewrite/rewrite.h"
#include "deploy/cli/migrate/migration.h"
#include "deploy/cli/migrate/postfix/cf.h"
#include "deploy/cli/sendmail/sendmail.h"

enum form { PLAIN, INVERSE, BYTES, TABLES, NETWORKS, ADDRESSES, RELAY, LEVEL };

static const struct {
    const char *name, *path;
    enum form form;
} answers[] = {
    {"alias_database", "rewrite.aliases", TABLES},
    {"alias_maps", "rewrite.aliases", TABLES},
    {"always_bcc", "rewrite.always_bcc", PLAIN},
    {"body_checks", "ingress.checks.body", PLAIN},
    {"bounce_queue_lifetime", "queue.bounce_lifetime", PLAIN},
    {"canonical_maps", "rewrite.canonical", TABLES},
    {"content_filter", "ingress.content_filter", PLAIN},
    {"data_directory", "data_dir", PLAIN},
    {"delay_warning_time", "queue.delay_warning", PLAIN},
    {"disable_vrfy_command", "ingress.vrfy", INVERSE},
    {"header_checks", "ingress.checks.header", PLAIN},
    {"home_mailbox", "local.home_mailbox", PLAIN},
    {"local_recipient_maps", "ingress.own_recipients", TABLES},
    {"mail_name", "ingress.mail_name", PLAIN},
    {"mail_spool_directory", "local.spool_directory", PLAIN},
    {"mailbox_command", "local.mailbox_command", PLAIN},
    {"mailbox_size_limit", "local.mailbox_size", BYTES},
    {"mailbox_transport", "local.mailbox_transport", PLAIN},
    {"maximal_queue_lifetime", "queue.lifetime", PLAIN},
    {"message_size_limit", "ingress.limits.message_size", BYTES},
    {"mydestination", "ingress.own_domains", PLAIN},
    {"myhostname", "hostname", PLAIN},
    {"mynetworks", "ingress.trusted_networks", NETWORKS},
    {"queue_directory", "data_dir", PLAIN},
    {"recipient_canonical_maps", "rewrite.recipient_canonical", TABLES},
    {"recipient_delimiter", "rewrite.recipient_delimiter", PLAIN},
    {"relay_domains", "ingress.relay_domains", PLAIN},
    {"relay_recipient_maps", "ingress.relay_recipients", TABLES},
    {"relayhost", "routes", RELAY},
    {"sender_canonical_maps", "rewrite.sender_canonical", TABLES},
    {"smtp_generic_maps", "rewrite.generic", TABLES},
    {"smtp_sasl_password_maps", "delivery.credentials_table", TABLES},
    {"smtp_tls_policy_maps", "delivery.tls_table", TABLES},
    {"smtp_tls_security_level", "delivery.tls", LEVEL},
    {"smtpd_banner", "ingress.banner", PLAIN},
    {"smtpd_milters", "ingress.milters", ADDRESSES},
    {"smtpd_recipient_limit", "ingress.limits.recipients", PLAIN},
    {"soft_bounce", "soft_bounce", PLAIN},
    {"transport_maps", "routing.recipient_tables", TABLES},
    {"virtual_alias_domains", "rewrite.virtual_domains", PLAIN},
    {"virtual_alias_maps", "rewrite.virtual_aliases", TABLES},
    {"virtual_mailbox_base", "local.virtual.base", PLAIN},
    {"virtual_mailbox_domains", "ingress.hosted.tables", TABLES},
    {"virtual_mailbox_maps", "local.virtual.mailboxes", TABLES},
};

/* Scripts compare mail_version to choose their syntax, so it is the version whose commands we follow. */
static const char version[] = "mail_version = 3.7.0\n";
static const char installation[] =
    "command_directory = /usr/sbin\ncompatibility_level = 3.6\ndefault_database_type = hash\n"
    "mailq_path = /usr/bin/mailq\nmulti_instance_directories =\nmulti_instance_name =\n"
    "newaliases_path = /usr/bin/newaliases\nsendmail_path = /usr/sbin/sendmail\nsyslog_name = postfix\nmail_owner = "
    "postrider\n";
static const char table_types[] =
    "btree\ncdb\ncidr\nhash\ninline\nldap\nlmdb\nmysql\npcre\npgsql\npipemap\nproxy\nrandmap\nregexp\nsocketmap\n"
    "sqlite\nstatic\ntcp\ntexthash\nunionmap\nunix\n";

struct request {
    const char *config;
    bool defaults, given_only, expand, values_only, names_only, types;
    bool ours; /* Postfix's defaults do not apply */
};

/* ---- our settings as a main.cf ---- */

static struct pr_slice field(const json_t *map, const char *key)
{
    return pr_slice_str(json_string_value(json_object_get(map, key)));
}

static void table_text(const json_t *tables, struct pr_slice name, struct pr_buf *out)
{
    for (size_t i = 0; i < json_array_size(tables); i++) {
        struct pr_slice type = field(json_array_get(tables, i), "type"),
                        file = field(json_array_get(tables, i), "file");
        if (!pr_slice_eq(field(json_array_get(tables, i), "name"), name))
            continue;
        if (pr_slice_eq_str(type, "passwd"))
            pr_buf_str(out, "unix:passwd.byname");
        else
            pr_buf_printf(out, "%s:%s", pr_slice_eq_str(type, "text") ? "hash" : type.ptr,
                          file.len > 0 ? file.ptr : name.ptr);
    }
}

static void member_text(const json_t *settings, const json_t *value, enum form form, struct pr_buf *out)
{
    struct pr_slice text = form == ADDRESSES ? field(value, "address") : pr_slice_str(json_string_value(value));
    struct conf_fault fault = {0};
    uint64_t bytes;
    if (json_is_boolean(value))
        pr_buf_str(out, json_is_true(value) != (form == INVERSE) ? "yes" : "no");
    else if (json_is_integer(value))
        pr_buf_u64(out, (uint64_t)json_integer_value(value));
    else if (form == BYTES && pr_conf_parse_size(text, &bytes, &fault) == 0)
        pr_buf_u64(out, bytes);
    else if (form == TABLES)
        table_text(json_object_get(settings, "tables"), text, out);
    else if (form == NETWORKS && pr_slice_find(text, ':') != SIZE_MAX)
        pr_buf_printf(out, "[%.*s]%s", (int)strcspn(text.ptr, "/"), text.ptr, strchrnul(text.ptr, '/'));
    else if (form == RELAY && pr_slice_eq_str(field(value, "domain"), "*") &&
             !pr_slice_eq_str(field(value, "via"), "mx"))
        pr_buf_add(out, field(value, "via"));
    else if (form == LEVEL && pr_slice_eq_str(text, "opportunistic"))
        pr_buf_str(out, "may");
    else if (form == LEVEL && (pr_slice_eq_str(text, "required") || pr_slice_eq_str(text, "verified")))
        pr_buf_str(out, pr_slice_eq_str(text, "required") ? "encrypt" : "verify");
    else
        pr_buf_add(out, text);
    pr_conf_fault_fini(&fault);
}

static json_t *settings_of(const struct pr_config *c, unsigned flags)
{
    struct pr_buf b = {0};
    pr_config_show(c, flags | PR_CONF_SHOW_JSON, &b);
    json_t *settings = pr_tree_read(pr_buf_slice(&b), 0, NULL);
    pr_buf_fini(&b);
    return settings;
}

static void write_derived(const struct pr_config *c, struct pr_buf *out)
{
    struct mail_rewrite_rules rules;
    bool outside = false;
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const char *host = c->ingress.listeners[i].address.host;
        outside = outside || (host != NULL && !pr_conf_host_is_loopback(pr_slice_str(host)));
    }
    pr_config_rewrite_rules(c, &rules);
    pr_buf_printf(out, "myorigin = %s\ninet_interfaces = %s\ninet_protocols = %s\n", rules.origin,
                  outside ? "all" : "loopback-only",
                  !c->delivery.ipv6   ? "ipv4"
                  : !c->delivery.ipv4 ? "ipv6"
                                      : "all");
    if (c->ingress.n_certificates > 0)
        pr_buf_printf(out, "smtpd_tls_cert_file = %s\nsmtpd_tls_key_file = %s\n",
                      c->ingress.certificates[0].certificate, c->ingress.certificates[0].key);
}

static bool read_ours(const struct request *r, struct pf_config *cf)
{
    struct pr_config *c = NULL;
    struct pr_buf text = {0};
    if (cli_sendmail_config(r->config, &c) != 0)
        return false;
    pr_virtual_complete(c);
    json_t *settings = settings_of(c, 0), *changed = settings_of(c, PR_CONF_SHOW_NON_DEFAULT);
    for (size_t i = 0; i < PR_ARRAY_LEN(answers); i++) {
        bool on_delivery = c->local.aliases.n > 0 && strcmp(answers[i].path, "rewrite.aliases") == 0;
        const char *path = on_delivery ? "local.aliases" : answers[i].path;
        json_t *value = cli_migration_get(settings, path);
        if (r->given_only && cli_migration_get(changed, path) == NULL)
            continue;
        pr_buf_printf(&text, "%s = ", answers[i].name);
        for (size_t k = 0; k < (json_is_array(value) ? json_array_size(value) : 1); k++) {
            pr_buf_str(&text, k == 0 || answers[i].form == RELAY ? "" : answers[i].form == NETWORKS ? " " : ", ");
            member_text(settings, json_is_array(value) ? json_array_get(value, k) : value, answers[i].form, &text);
        }
        pr_buf_char(&text, '\n');
    }
    write_derived(c, &text);
    if (!r->given_only)
        pr_buf_printf(&text, "%s%s", version, installation);
    cli_pf_parse_main(cf, pr_buf_slice(&text));
    json_decref(settings);
    json_decref(changed);
    pr_buf_fini(&text);
    pr_config_unref(c);
    return true;
}

/* ---- the command ---- */

static bool print_parameter(const struct request *r, struct pf_config *cf, const char *name, struct pr_buf *out)
{
    struct pr_buf advice = {0};
    bool given = cli_pf_entry(cf, NULL, name) != NULL, known = pr_conf_postfix_advice(pr_slice_str(name), &advice);
    const char *value = cli_pf_raw(cf, NULL, name);
    pr_buf_fini(&advice);
    if (r->given_only && !given)
        return true;
    if (!given && (r->ours ? value == NULL || cli_pf_default(name) != NULL : value == NULL && !known)) {
        (void)cli_sendmail_fail("postconf", 0, "warning: %s: unknown parameter%s", name,
                                known ? "; try `postrider config explain`" : "");
        return true;
    }
    if (r->expand && !r->ours && (value = cli_pf_expand(cf, NULL, name, false)) == NULL)
        return cli_sendmail_fail("postconf", 1, "fatal: %s: a $ expression is malformed or refers to itself", name) ==
               0;
    if (!r->values_only)
        pr_buf_printf(out, "%s%s", name, r->names_only ? "" : " =");
    for (bool first = r->values_only; !r->names_only && value != NULL && *(value += strspn(value, " \t")) != '\0';
         first = false) {
        pr_buf_printf(out, "%s%.*s", first ? "" : " ", (int)strcspn(value, " \t"), value);
        value += strcspn(value, " \t");
    }
    pr_buf_char(out, '\n');
    return true;
}

static int by_text(const void *a, const void *b) { return strcmp(*(const char *const *)a, *(const char *const *)b); }

static bool print_all(const struct request *r, struct pf_config *cf, struct pr_buf *out)
{
    const char **names = pr_arena_alloc(&cf->arena, (cf->n_entries + cli_pf_n_defaults + 3) * sizeof *names);
    size_t n = 0;
    bool good = true;
    names[n++] = "config_directory";
    names[n++] = "mydomain";
    names[n++] = "myhostname";
    for (size_t i = 0; i < cf->n_entries; i++)
        names[n++] = cf->entries[i]->name;
    for (size_t i = 0; i < cli_pf_n_defaults && !r->ours; i++)
        names[n++] = cli_pf_defaults[i].name;
    qsort(names, n, sizeof *names, by_text);
    for (size_t i = 0; i < n && good; i++)
        good = (i > 0 && strcmp(names[i - 1], names[i]) == 0) || print_parameter(r, cf, names[i], out);
    return good;
}

/* /etc/postfix stands for the running server, whatever old files are there. */
static bool load(struct request *r, struct pf_config *cf)
{
    struct pr_buf path = {0};
    if (r->config != NULL && (strcmp(r->config, "/etc/postfix") == 0 || strcmp(r->config, "/etc/postfix/") == 0))
        r->config = NULL;
    pr_buf_printf(&path, "%s/main.cf", r->config == NULL ? "" : r->config);
    r->ours = !r->defaults && (r->config == NULL || access(pr_buf_cstr(&path), F_OK) != 0);
    pr_buf_fini(&path);
    if (r->defaults)
        cli_pf_parse_main(cf, PR_SLICE_LIT(version));
    if (r->defaults || r->ours)
        return r->defaults || read_ours(r, cf);
    cf->directory = r->config;
    bool good = cli_pf_read(cf, false);
    for (size_t i = 0; i < cf->n_entries && good; i++)
        if (cf->entries[i]->fault != NULL)
            good = cli_sendmail_fail("postconf", 1, "fatal: %s/main.cf, line %u: %s", r->config, cf->entries[i]->line,
                                     cf->entries[i]->fault) == 0;
    return good;
}

static bool parse_options(int argc, char **argv, struct request *r)
{
    for (int option; (option = getopt(argc, argv, ":c:dfhHmnpqvx")) != -1;) {
        if (option == '?' || option == ':')
            return false;
        r->config = option == 'c' ? optarg : r->config;
        r->defaults |= option == 'd';
        r->values_only |= option == 'h';
        r->names_only |= option == 'H';
        r->types |= option == 'm';
        r->given_only |= option == 'n';
        r->expand |= option == 'x';
    }
    for (int i = optind; i < argc; i++)
        if (strchr(argv[i], '=') != NULL)
            return false;
    return true;
}

int cli_postconf_main(int argc, char **argv)
{
    struct request r = {0};
    struct utsname machine;
    struct pf_config cf = {.directory = "/etc/postfix",
                           .machine = uname(&machine) == 0 ? machine.nodename : "localhost"};
    struct pr_buf out = {0};
    if (!parse_options(argc, argv, &r))
        return cli_sendmail_fail(
            "postconf", 1,
            "fatal: Postrider's postconf only reads: postconf [-c FILE] [-dhHmnx] [NAME...]. To change a "
            "setting, use `postrider config explain NAME` and `postrider config set`");
    pr_buf_str(&out, r.types ? table_types : "");
    bool good = r.types || (load(&r, &cf) && (optind < argc || print_all(&r, &cf, &out)));
    for (int i = optind; good && !r.types && i < argc; i++)
        good = print_parameter(&r, &cf, argv[i], &out);
    cli_pf_config_fini(&cf);
    return cli_print(&out) == CLI_OK && good ? 0 : 1;
}
