/* cmd_app.c - app add: runs init, config set and tenant add for an application of the operator's own. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/delivery/local.h"
#include "common/conf/suppression.h"
#include "common/mail/address.h"
#include "common/mail/mime/compose.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/daemons.h"
#include "deploy/cli/customers/print.h"

enum { START_MS = 30000, STEP_MS = 100 };

static const struct kind {
    const char *name, *dialect, *lines;
} kinds[] = {
#define KIND(name, dialect, lines) {name, dialect, lines},
#include "deploy/cli/commands/app/kinds.inc"
#undef KIND
};

struct app {
    const struct cli *c;
    const struct kind *kind;
    struct customer_api to;
    json_t *tenant;
    const char *name;
    struct pr_buf domain;
    bool first;         /* there was no configuration */
    bool own_domain;    /* the configuration has the domain's key, so the tenant needs none */
    bool shared_domain; /* another application of the operator has it */
    bool verified;
    bool restart;
};

#define SET(a, ...) cli_config_set_together((a)->c, (const char *const[]){__VA_ARGS__, NULL})

/* Output for programs stays one document: what the other command prints then goes to standard error. */
static int run_step(struct cli step, int (*command)(struct cli *c))
{
    int output = step.output == CLI_TABLE ? -1 : dup(STDOUT_FILENO);
    step.n_args = 0;
    step.output = CLI_TABLE;
    if (output >= 0)
        (void)dup2(STDERR_FILENO, STDOUT_FILENO);
    int code = command(&step);
    if (output >= 0) {
        (void)dup2(output, STDOUT_FILENO);
        (void)close(output);
    }
    return code;
}

static int write_first(const struct app *a)
{
    struct cli init = *a->c;
    init.values[CLI_SERVICE] = init.values[CLI_YES] = "";
    int code = run_step(init, cli_cmd_init);
    return code != CLI_OK ? code : SET(a, "reputation.guard.exempt_transactional", "true");
}

/* 0: nothing listens for this kind of application. */
static unsigned port_of(const struct app *a)
{
    const struct pr_config *config = a->to.api.config;
    if (a->kind->dialect != NULL)
        return config->ingress.http.address.port;
    for (size_t i = 0; i < config->ingress.n_listeners; i++)
        if (config->ingress.listeners[i].kind == PR_LISTENER_SUBMISSION)
            return config->ingress.listeners[i].address.port;
    return 0;
}

static int open_port(struct app *a)
{
    const char *const *values = a->c->values;
    if (a->kind->dialect == NULL)
        return cli_fail(CLI_REFUSED, "%s sends by SMTP: first add a listener of the kind submission", a->kind->name);
    if (a->to.api.config->ingress.http.address.unix_path != NULL)
        return CLI_OK;
    if (values[CLI_TLS_CERT] == NULL || values[CLI_TLS_KEY] == NULL || values[CLI_TLS_CERT][0] != '/' ||
        values[CLI_TLS_KEY][0] != '/' || access(values[CLI_TLS_CERT], R_OK) != 0 ||
        access(values[CLI_TLS_KEY], R_OK) != 0)
        return cli_fail(CLI_USAGE,
                        "the HTTP API is off: give --tls-cert and --tls-key, as absolute paths of readable files");
    a->restart = true;
    return SET(a, "ingress.http.address", values[CLI_HTTP_API] != NULL ? values[CLI_HTTP_API] : "0.0.0.0:8443",
               "ingress.http.certificate", values[CLI_TLS_CERT], "ingress.http.key", values[CLI_TLS_KEY]);
}

static int extend(struct app *a, const char *setting, const struct pr_conf_names *present, const char *name)
{
    struct pr_buf list = {0};
    if (pr_conf_names_have(present, name))
        return CLI_OK;
    for (size_t i = 0; i < present->n; i++)
        pr_buf_printf(&list, "%s,", present->names[i]);
    pr_buf_str(&list, name);
    int code = SET(a, setting, pr_buf_cstr(&list));
    pr_buf_fini(&list);
    return code;
}

static int configure(struct app *a)
{
    const struct pr_config *config = a->to.api.config;
    int code = port_of(a) == 0 ? open_port(a) : CLI_OK;
    if (code == CLI_OK && a->kind->dialect != NULL)
        code = extend(a, "ingress.dialects", &config->ingress.dialects, a->kind->dialect);
    if (code == CLI_OK)
        code = extend(a, "customers.own_tenants", &config->customers.own_tenants, a->name);
    if (code == CLI_OK && !a->first)
        code = run_step(*a->c, cli_cmd_config_apply);
    if (code == CLI_OK && config->cluster.on)
        cli_note("each other machine with an ingress or scheduler needs the same settings");
    if (code != CLI_OK)
        return code;
    cli_api_fini(&a->to.api);
    a->to = (struct customer_api){0};
    return cli_api_init(&a->to.api, a->c);
}

static json_t *credential(const char *class_)
{
    return json_pack("{s:s, s:s, s:[s,s,s], s:[]}", "label", class_, "class", class_, "classes", "transactional",
                     "normal", "bulk", "protections");
}

static int add_tenant(struct app *a, bool dry_run)
{
    json_t *body = json_pack("{s:s, s:b, s:[s*], s:[o,o]}", "name", a->name, "dry_run", dry_run, "domains",
                             a->own_domain || a->shared_domain ? NULL : pr_buf_cstr(&a->domain), "credentials",
                             credential("transactional"), credential("bulk"));
    json_decref(a->tenant);
    int code = cli_customers_send(&a->to, "POST", "/api/v2/tenants", body, &a->tenant, NULL);
    json_decref(body);
    return code;
}

static int find_holder(struct app *a)
{
    struct pr_buf path = {0};
    json_t *domain = NULL, *error = NULL;
    cli_customer_path(CUST_DOMAIN, pr_buf_cstr(&a->domain), &path);
    int code = cli_customers_send(&a->to, "GET", pr_buf_cstr(&path), NULL, &domain, &error);
    const char *holder = cli_api_str(domain, "tenant");
    a->shared_domain = pr_own_tenants_have(pr_conf_own_tenants(a->to.api.config), pr_slice_str(holder));
    a->verified = a->shared_domain && strcmp(cli_api_str(domain, "state"), "pending") != 0;
    if (holder[0] != '\0' && !a->shared_domain)
        cli_note("the tenant %s has this domain. If that is your own application, list it in customers.own_tenants",
                 holder);
    if (error != NULL) /* nobody has it */
        code = CLI_OK;
    json_decref(domain);
    json_decref(error);
    pr_buf_fini(&path);
    return code;
}

static bool is_ready(struct api api)
{
    json_t *status = NULL;
    api.quiet = true;
    bool ready = cli_api_call(&api, "GET", "/api/v1/status", NULL, &status) == CLI_OK && cli_api_bool(status, "ready");
    json_decref(status);
    return ready;
}

/* Tenants are stored in the queue, so a scheduler runs for that long. It neither accepts nor sends mail. */
static int add_before_first_start(struct app *a, const char *file)
{
    struct cli_node_user user;
    struct supervisor *s = NULL;
    FILE *log = tmpfile();
    int code = cli_node_user(a->c->values[CLI_USER], &user);
    const struct supervisor_options o = {
        .uid = user.uid, .gid = user.gid, .user = user.name, .log_fd = log == NULL ? -1 : fileno(log), .quiet = true};
    if (code == CLI_OK)
        code = cli_node_prepare(a->to.api.config, file, &user);
    if (code == CLI_OK)
        code = cli_supervisor_new(&o, &s) == 0 ? cli_node_add_daemon(s, "scheduler", "scheduler", file, START_MS)
                                               : cli_fail(CLI_FAILED, "cannot take over signals");
    for (uint64_t until = cli_now_ms() + START_MS; code == CLI_OK && !is_ready(a->to.api);) {
        cli_supervisor_step(s, STEP_MS);
        if (cli_supervisor_failures(s) > 0 || cli_supervisor_stopping(s) || cli_now_ms() > until)
            code = cli_fail(CLI_UNAVAILABLE, "the scheduler did not start: see postrider config check");
    }
    if (code == CLI_OK)
        code = add_tenant(a, false);
    if (code != CLI_OK)
        cli_note("the configuration is written. Start Postrider, and run this command again");
    if (s != NULL && !cli_supervisor_stopping(s))
        cli_supervisor_stop(s);
    while (s != NULL && !cli_supervisor_stopped(s))
        cli_supervisor_step(s, STEP_MS);
    cli_supervisor_free(s);
    cli_node_user_fini(&user);
    if (log != NULL)
        (void)fclose(log);
    return code;
}

static struct pr_slice value_of(void *values, struct pr_slice name)
{
    return pr_slice_str(json_string_value(json_object_getn(values, name.ptr, name.len)));
}

static int print(struct app *a)
{
    const struct pr_config *config = a->to.api.config;
    const json_t *credentials = json_object_get(a->tenant, "credentials");
    bool proxied = a->kind->dialect != NULL && (config->ingress.http.certificate == NULL || port_of(a) == 0);
    unsigned port = proxied ? 443 : port_of(a);
    struct pr_buf lines = {0};
    struct pr_slice missing;
    json_t *values = json_pack("{s:s, s:s, s:s, s:o, s:o}", "tenant", a->name, "domain", pr_buf_cstr(&a->domain),
                               "host", config->hostname, "port", json_sprintf("%u", port), "url",
                               json_sprintf("https://%s:%u", config->hostname, port));
    for (size_t i = 0; i < json_array_size(credentials); i++)
        (void)json_object_set(values, cli_api_str(json_array_get(credentials, i), "label"),
                              json_object_get(json_array_get(credentials, i), "secret"));
    pr_buf_char(&lines, '\n');
    (void)!pr_mail_substitute(pr_slice_str(a->kind->lines), false, UINT16_MAX, value_of, values, &lines, &missing);
    (void)json_object_set_new(a->tenant, "lines", json_string(pr_buf_cstr(&lines) + 1));
    int code = cli_customer_print(a->c, CUST_TENANT, a->tenant);
    if (code == CLI_OK && a->c->output == CLI_TABLE)
        code = cli_print(&lines);
    if (proxied)
        cli_note("ingress.http has no certificate, so these lines are for a proxy with TLS on port 443");
    if (!a->own_domain && !a->verified)
        cli_note("publish the DNS records %s, and run: postrider domain verify %s",
                 a->shared_domain ? "that `postrider domain show` prints" : "above", a->domain.ptr);
    if (a->first || a->restart)
        cli_note(a->first ? "now publish the DNS records, and start Postrider" : "now restart Postrider");
    pr_buf_wipe(&lines);
    json_decref(values);
    return code;
}

int cli_cmd_app_add(struct cli *c)
{
    struct app a = {.c = c, .kind = kinds};
    struct pr_buf scratch = {0};
    while (!pr_slice_ieq_str(pr_slice_str(c->args[0]), a.kind->name))
        if (++a.kind == kinds + PR_ARRAY_LEN(kinds))
            return cli_fail(CLI_USAGE, "unknown application \"%s\": --help lists them", c->args[0]);
    if (!cli_has(c, CLI_DOMAIN) || !pr_utf8_valid(pr_slice_str(c->values[CLI_DOMAIN])))
        return cli_fail(CLI_USAGE, "--domain must name the domain that the application sends from");
    a.name = c->n_args > 1 ? c->args[1] : a.kind->name;
    if (a.name[0] == '\0' || a.name[strspn(a.name, "abcdefghijklmnopqrstuvwxyz0123456789-_.")] != '\0')
        return cli_fail(CLI_USAGE, "NAME has lower-case letters, digits, hyphens, dots and underscores");
    pr_mail_domain_normalize(pr_slice_str(c->values[CLI_DOMAIN]), &a.domain);
    a.domain.len -= pr_slice_iends(pr_buf_slice(&a.domain), PR_SLICE_LIT("."));
    const char *file = cli_config_path(c, true, &scratch);
    a.first = file == NULL || access(file, F_OK) != 0;
    int code = a.first ? write_first(&a) : CLI_OK;
    if (code == CLI_OK)
        code = cli_api_init(&a.to.api, c);
    for (size_t i = 0; code == CLI_OK && i < a.to.api.config->dkim.n_keys; i++)
        a.own_domain |= pr_slice_ieq_str(pr_buf_slice(&a.domain), a.to.api.config->dkim.keys[i].domain);
    if (code == CLI_OK && !a.first && !a.own_domain)
        code = find_holder(&a);
    if (code == CLI_OK && !a.first)
        code = add_tenant(&a, true);
    if (code == CLI_OK)
        code = configure(&a);
    if (code == CLI_OK)
        code = a.first ? add_before_first_start(&a, cli_config_path(c, false, &scratch)) : add_tenant(&a, false);
    if (code == CLI_OK)
        code = print(&a);
    pr_buf_fini(&a.domain);
    json_decref(a.tenant);
    cli_api_fini(&a.to.api);
    pr_buf_fini(&scratch);
    return code;
}
