/* cmd_app.c - app add: runs init, config set and tenant add for an application of the operator's own. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/delivery/local.h"
#include "common/conf/member_admin.h"
#include "common/conf/parse/value.h"
#include "common/conf/suppression.h"
#include "common/mail/address.h"
#include "common/mail/mime/compose.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/daemons.h"
#include "deploy/cli/commands/app/given.h"
#include "deploy/cli/customers/print.h"

enum { START_MS = 30000, STEP_MS = 100, HTTPS_PORT = 443 };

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
    struct app_http http; /* its address lasts only until the configuration is loaded again */
    bool proxied;         /* the application cannot use the HTTP API without a proxy that adds TLS */
    struct pr_arena arena;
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

/* 0: there is none. */
static unsigned submission_port(const struct pr_config *config)
{
    for (size_t i = 0; i < config->ingress.n_listeners; i++)
        if (config->ingress.listeners[i].kind == PR_LISTENER_SUBMISSION)
            return config->ingress.listeners[i].address.port;
    return 0;
}

/* Finds where the application will connect, before anything is changed. */
static int plan_port(struct app *a)
{
    const struct pr_config *config = a->to.api.config;
    bool by_http = a->kind->dialect != NULL;
    bool takes_url = strstr(a->kind->lines, "{{url}}") != NULL; /* the other libraries always use HTTPS */
    PR_TRY(cli_app_plan_http(a->c, config, by_http, &a->arena, &a->http));
    if (!by_http && submission_port(config) == 0)
        return cli_fail(CLI_REFUSED, "%s sends by SMTP: first add a listener of the kind submission", a->kind->name);
    a->proxied = by_http && !a->http.has_tls && (!takes_url || a->http.address.host == NULL);
    if (a->proxied && config->feedback.unsubscribe.address.port == HTTPS_PORT)
        return cli_fail(CLI_USAGE, "%s needs the HTTP API with TLS: give --http-api, --tls-cert and --tls-key",
                        a->kind->name);
    return CLI_OK;
}

static int change_http(const struct app *a)
{
    const char *const *values = a->c->values;
    struct pr_buf address = {0};
    pr_conf_hostport_text(&a->http.address, &address);
    int code = a->http.new_certificate
                   ? SET(a, "ingress.http.address", pr_buf_cstr(&address), "ingress.http.certificate",
                         values[CLI_TLS_CERT], "ingress.http.key", values[CLI_TLS_KEY])
                   : SET(a, "ingress.http.address", pr_buf_cstr(&address));
    if (code == CLI_OK && pr_hostport_is_set(&a->to.api.config->ingress.http.address))
        cli_note("this changes the HTTP API for its other clients too");
    pr_buf_fini(&address);
    return code;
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
    int code = a->http.changes ? change_http(a) : CLI_OK;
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

/* A certificate is for the host name. Without one, the address itself is what surely works. */
static json_t *url_of(const struct app *a, unsigned port)
{
    const struct pr_config *config = a->to.api.config;
    struct pr_buf address = {0};
    if (a->http.has_tls || a->proxied)
        return json_sprintf("https://%s:%u", config->hostname, port);
    pr_config_http_address(config, &config->ingress.http.address, &address);
    json_t *url = json_sprintf("http://%s", pr_buf_cstr(&address));
    pr_buf_fini(&address);
    return url;
}

static int print(struct app *a)
{
    const struct pr_config *config = a->to.api.config;
    const json_t *credentials = json_object_get(a->tenant, "credentials");
    bool by_http = a->kind->dialect != NULL;
    unsigned port = !by_http ? submission_port(config) : a->proxied ? HTTPS_PORT : config->ingress.http.address.port;
    struct pr_buf lines = {0};
    struct pr_slice missing;
    json_t *values = json_pack("{s:s, s:s, s:s, s:o, s:o}", "tenant", a->name, "domain", pr_buf_cstr(&a->domain),
                               "host", config->hostname, "port", json_sprintf("%u", port), "url", url_of(a, port));
    for (size_t i = 0; i < json_array_size(credentials); i++)
        (void)json_object_set(values, cli_api_str(json_array_get(credentials, i), "label"),
                              json_object_get(json_array_get(credentials, i), "secret"));
    pr_buf_char(&lines, '\n');
    (void)!pr_mail_substitute(pr_slice_str(a->kind->lines), false, UINT16_MAX, value_of, values, &lines, &missing);
    (void)json_object_set_new(a->tenant, "lines", json_string(pr_buf_cstr(&lines) + 1));
    int code = cli_customer_print(a->c, CUST_TENANT, a->tenant);
    if (code == CLI_OK && a->c->output == CLI_TABLE)
        code = cli_print(&lines);
    if (a->proxied)
        cli_note("ingress.http has no certificate, so these lines are for a proxy with TLS on port 443");
    else if (by_http && !a->http.has_tls)
        cli_note("this URL has no TLS. An application on another machine needs the URL of your proxy, or "
                 "ingress.http.address with a certificate and key");
    if (!a->own_domain && !a->verified)
        cli_note("publish the DNS records %s, and run: postrider domain verify %s",
                 a->shared_domain ? "that `postrider domain show` prints" : "above", a->domain.ptr);
    if (a->first || a->http.changes)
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
    if (code == CLI_OK && !a.first)
        code = cli_app_check_options(c, a.to.api.config);
    if (code == CLI_OK)
        code = plan_port(&a);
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
    pr_arena_fini(&a.arena);
    json_decref(a.tenant);
    cli_api_fini(&a.to.api);
    pr_buf_fini(&scratch);
    return code;
}
