/* cmd_migrate_postfix.c - migrate postfix. */
#include <limits.h>
#include <stdlib.h>
#include <sys/utsname.h>

#include "deploy/cli/base/commands.h"
#include "deploy/cli/migrate/postfix/convert.h"

/* Mail from sendmail and from a filter passes no restrictions, so it is kept from leaving instead. */
static void close_listeners(struct pf_view v)
{
    json_t *listeners = cli_migration_get(v.map, "ingress.listeners"), *names = json_array();
    for (size_t i = 0; i < json_array_size(listeners); i++) {
        json_t *listener = json_array_get(listeners, i);
        bool closed = json_object_get(v.x->closed, "*") != NULL ||
                      json_object_get(v.x->closed, pf_text(listener, "name")) != NULL;
        if (closed && json_object_get(listener, "filtered") == NULL)
            json_array_append(names, json_object_get(listener, "name"));
        else if (closed)
            v.x->m.holds_mail = true;
    }
    v.x->m.holds_mail |= json_object_get(v.x->closed, "*") != NULL;
    if (json_array_size(names) > 0) {
        cli_migration_append(v.map, "ingress.restrictions.rcpt", NULL, NULL);
        json_array_insert_new(
            cli_migration_get(v.map, "ingress.restrictions.rcpt"), 0,
            json_pack("{sssssOss}", "if", "any", "then", "defer", "listeners", names, "#", MIGRATION_MARK));
        PF_STEP(v, "The first rule of ingress.restrictions.rcpt defers all mail of its listeners. Remove it when you "
                   "have settled the cause.");
    }
    json_decref(names);
}

static void order_sections(struct pf_view v)
{
    for (const char **key =
             pf_words(v, "ingress sendmail rewrite local routing routes delivery limits queue reports tables");
         *key != NULL; key++) {
        json_t *section = json_incref(json_object_get(v.map, *key));
        if (json_object_del(v.map, *key) == 0)
            json_object_set_new(v.map, *key, section);
    }
}

static void convert(struct pf_view v)
{
    const char *filter;
    json_t *unused;
    cli_pf_general(v);
    cli_pf_delivery(v);
    cli_pf_domains(v);
    cli_pf_sendmail_content(v);
    cli_pf_restriction_classes(v);
    cli_pf_listeners(v);
    cli_pf_spawn_services(v);
    cli_pf_notice_content(v);
    json_object_foreach (v.x->filters, filter, unused) {
        (void)cli_pf_filter(v, "FILTER", filter);
    }
    cli_pf_report(v);
    close_listeners(v);
    order_sections(v);
    PF_STEP(v, "Let the daemons' user read the keys and tables that the file names (for Debian's /etc/ssl/private: "
               "usermod -aG ssl-cert postrider). They stay where they are, so do "
               "not purge Postfix's package.");
    PF_STEP(
        v,
        "To take over the waiting mail, see `postrider migrate queue --help` and moving-the-queue.md in the manual.");
}

int cli_cmd_migrate_postfix(struct cli *c)
{
    char directory[PATH_MAX];
    struct utsname machine;
    const char *given = c->n_args > 0 ? c->args[0] : "/etc/postfix";
    struct pf_conversion x = {.named = json_object(), .closed = json_object(), .filters = json_object()};
    int code = CLI_FAILED;
    x.cf.directory = realpath(given, directory) != NULL ? directory : given;
    x.cf.machine = uname(&machine) == 0 ? machine.nodename : "localhost";
    cli_migration_init(&x.m, c, "Postfix", x.cf.directory);
    if (cli_pf_read(&x.cf, true)) {
        convert((struct pf_view){&x, NULL, x.m.config, ""});
        code = cli_migration_finish(&x.m);
    }
    cli_migration_fini(&x.m);
    cli_pf_config_fini(&x.cf);
    json_decref(x.named);
    json_decref(x.closed);
    json_decref(x.filters);
    return code;
}
