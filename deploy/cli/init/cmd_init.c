/* cmd_init.c - init: writes a first configuration with its secrets, and prints the DNS records that it needs. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/conf/load.h"
#include "common/delivery/sender/record_list.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/check/check_files.h"
#include "deploy/cli/check/inspect.h"
#include "deploy/cli/init/answers.h"
#include "deploy/cli/init/safe_start.h"
#include "deploy/cli/init/service.h"

#define USUAL_FILE "/etc/postrider/postrider.yaml"

struct init {
    const struct cli *c;
    struct pr_arena arena;
    struct init_answers answers;
    struct safe_start start;
    struct cli_node_user user;
    const char *file, *data_dir; /* absolute; data_dir NULL: the default */
};

static const char *absolute(struct init *i, const char *path)
{
    char *here = path[0] == '/' ? NULL : getcwd(NULL, 0);
    const char *whole = here == NULL ? path : pr_arena_printf(&i->arena, "%s/%s", here, path);
    pr_free(here);
    return whole;
}

static int find_places(struct init *i)
{
    const struct cli *c = i->c;
    const char *named = cli_has(c, CLI_CONFIG) ? c->values[CLI_CONFIG] : getenv("POSTRIDER_CONFIG");
    i->file = absolute(i, c->n_args > 0 ? c->args[0] : named != NULL && named[0] != '\0' ? named : USUAL_FILE);
    i->data_dir = cli_has(c, CLI_DATA_DIR) ? absolute(i, c->values[CLI_DATA_DIR]) : NULL;
    const char *slash = strrchr(i->file, '/');
    if (slash == NULL || slash[1] == '\0' || strstr(i->file, "${") != NULL)
        return cli_fail(CLI_USAGE, "FILE is the name of a new file, like " USUAL_FILE);
    if (access(i->file, F_OK) == 0)
        return cli_fail(CLI_REFUSED, "%s exists already. Name another file, and compare the two", i->file);
    i->start.dir = pr_arena_cstr(&i->arena, pr_slice(i->file, (size_t)(slash - i->file)));
    return cli_node_user(c->values[CLI_USER], &i->user);
}

static int make_folder(const struct init *i)
{
    const char *dir = i->start.dir[0] == '\0' ? "/" : i->start.dir;
    if ((access(dir, F_OK) == 0 || cli_node_make_dir(dir, &i->user)) && access(dir, W_OK) == 0)
        return CLI_OK;
    return cli_fail(CLI_FAILED, "cannot write in %s: %s. Use sudo, or name another file", dir, strerrordesc_np(errno));
}

static void own_settings(const struct init *i, struct pr_buf *out)
{
    const struct init_answers *a = &i->answers;
    pr_buf_printf(out,
                  "# Made by postrider init. `postrider config explain NAME` describes a setting, and\n"
                  "# `postrider config reference` all of them.\n"
                  "hostname: %s\n",
                  a->hostname);
    if (i->data_dir != NULL) {
        pr_buf_str(out, "data_dir: ");
        pr_buf_json(out, pr_slice_str(i->data_dir));
        pr_buf_char(out, '\n');
    }
    pr_buf_str(out, "\ningress:\n  listeners:\n    - name: smtp\n      address: ");
    pr_buf_json(out, pr_slice_str(a->listen));
    if (i->start.bulk != NULL)
        cli_service_listeners(a, out);
    pr_buf_str(
        out, "\n  # Clients that may send to any domain. Never list a proxy or a NAT gateway.\n  trusted_networks: [");
    for (struct pr_slice rest = pr_slice_str(a->networks); rest.len > 0;) {
        pr_buf_json(out, pr_slice_trim(pr_slice_cut(rest, ',', &rest)));
        pr_buf_str(out, rest.len > 0 ? ", " : "");
    }
    pr_buf_char(out, ']');
    if (i->start.service)
        cli_service_http(a, out);
    pr_buf_char(out, '\n');
}

/* Continues the section ingress. It names a file that the first check does not find yet. */
static void local_api_settings(const struct init *i, struct pr_buf *out)
{
    pr_buf_str(out, "  http: # for applications on this machine: postrider token new NAME\n    address: "
                    "127.0.0.1:8025\n    tokens: ");
    cli_safe_start_quote(&i->start, "", SAFE_START_HTTP_TOKENS, out);
    pr_buf_char(out, '\n');
}

static void source_settings(const struct init_answers *a, struct pr_buf *out)
{
    char today[sizeof "2027-01-04"] = "";
    time_t now = (time_t)(cli_wall_ms() / 1000);
    struct tm date;
    (void)strftime(today, sizeof today, "%F", gmtime_r(&now, &date));
    pr_buf_printf(out,
                  "\nsources:\n  - {name: out1, ipv4: %s%s%s, warmup: {start: \"%s\"}}\n"
                  "pools:\n  - {name: default, sources: [out1]}\n",
                  a->source, a->bind != NULL ? ", bind_ipv4: " : "", a->bind != NULL ? a->bind : "", today);
}

/* A host name that is not below the domain may be a mail domain itself, with other people's mailboxes. */
static void system_mail_settings(const struct init_answers *a, struct pr_buf *out)
{
    const char *parent = strchr(a->hostname, '.');
    while (parent != NULL && strcmp(parent + 1, a->domain) != 0)
        parent = strchr(parent + 1, '.');
    pr_buf_printf(out,
                  "\n# Who gets this machine's own mail, such as cron's. Remove this if it has mailboxes.\n"
                  "tables:\n"
                  "  - {name: system-mail, entries: [\"%s@%s postmaster@%s\"]}\n"
                  "rewrite:\n"
                  "  virtual_aliases: [system-mail]\n",
                  parent != NULL ? "" : "root", a->hostname, a->domain);
}

static void relay_settings(const struct init *i, struct pr_buf *out)
{
    const struct init_answers *a = &i->answers;
    if (i->start.relayed)
        pr_buf_printf(out, "\nroutes:\n  - {domain: \"*\", via: \"%s\"}\n", a->relay);
    if (!i->start.logs_in)
        return;
    pr_buf_printf(out, "delivery:\n  credentials:\n    - next_hop: \"%s\"\n      login: ", a->relay);
    pr_buf_json(out, pr_slice_str(a->relay_login));
    pr_buf_str(out, "\n      password_file: ");
    cli_safe_start_quote(&i->start, "", SAFE_START_PASSWORD, out);
    pr_buf_char(out, '\n');
}

static void admin_settings(const struct init *i, struct pr_buf *out)
{
    pr_buf_str(out, "\nadmin:\n  dashboard: 127.0.0.1:8080\n");
    if (cli_has(i->c, CLI_MAILINGS))
        pr_buf_str(out, "  deliverer: 127.0.0.1:7106 # metrics\n  ingress: 127.0.0.1:7107\n");
    if (i->start.bulk == NULL)
        return;
    pr_buf_str(out, "  tokens:\n    - name: operator\n      role: admin\n      token: ");
    cli_safe_start_quote(&i->start, "file:", SAFE_START_TOKEN, out);
    pr_buf_char(out, '\n');
}

/* A warning, such as that of an open relay, refuses the text too. */
static int check(const struct init *i, struct pr_slice text)
{
    struct pr_config *config = NULL;
    struct pr_conf_errors *e = NULL;
    bool good = pr_config_parse(text, i->file, &config, &e) == 0 && (e == NULL || e->n_warnings == 0);
    if (good && e != NULL && i->start.bulk != NULL) {
        cli_check_certificates(config, e);
        good = e->n_errors == 0;
    }
    if (!good)
        cli_print_errors(e);
    pr_conf_errors_free(e);
    pr_config_unref(config);
    return good ? CLI_OK : cli_fail(CLI_USAGE, "%s was not written", i->file);
}

static int write_files(const struct init *i)
{
    struct pr_buf text = {0};
    own_settings(i, &text);
    int code = check(i, pr_buf_slice(&text));
    if (code == CLI_OK)
        code = make_folder(i);
    if (code == CLI_OK)
        code = cli_safe_start_secrets(&i->start, &i->user);
    if (i->start.bulk != NULL && !i->start.service)
        local_api_settings(i, &text);
    if (i->answers.source != NULL)
        source_settings(&i->answers, &text);
    relay_settings(i, &text);
    system_mail_settings(&i->answers, &text);
    admin_settings(i, &text);
    cli_safe_start_settings(&i->start, &text);
    if (i->start.service)
        cli_service_customers(&text);
    if (code == CLI_OK)
        code = check(i, pr_buf_slice(&text));
    if (code == CLI_OK)
        code = cli_node_create_file(i->file, pr_buf_slice(&text), 0644, &(struct cli_node_user){0});
    pr_buf_fini(&text);
    return code;
}

static const char *key_record(struct init *i)
{
    struct pr_buf path = {0}, text = {0};
    struct dkim_key *key = NULL;
    const char *why = "it has no public key", *record = NULL;
    cli_safe_start_path(&i->start, SAFE_START_KEY, &path);
    if (pr_dkim_key_load(pr_buf_cstr(&path), &key, &why) == 0 && pr_dkim_key_record(key, &text) == 0)
        record = pr_arena_cstr(&i->arena, pr_buf_slice(&text));
    else
        cli_note("%s: %s", path.ptr, why);
    pr_dkim_key_free(key);
    pr_buf_fini(&text);
    pr_buf_fini(&path);
    return record;
}

static void add_record(const struct init *i, const struct sender_record *r, struct pr_buf *out)
{
    if (i->c->output == CLI_JSON || i->c->output == CLI_JSONL) {
        pr_json(out, J_OBJECT(NULL, J_STR("name", r->name), J_STR("type", r->type), J_STR("value", r->value),
                              J_STR("purpose", r->purpose)));
        return;
    }
    pr_buf_printf(out, "; %s\n", r->purpose);
    pr_sender_record_line(r, out);
    pr_buf_char(out, '\n');
}

static int print_records(struct init *i)
{
    const struct init_answers *a = &i->answers;
    struct sender_record records[1 + SENDER_RECORD_NR] = {
        {pr_arena_printf(&i->arena, "%s._domainkey.%s", a->selector, a->domain), "TXT", key_record(i), "DKIM"}};
    struct pr_config *config = NULL;
    if (records[0].value == NULL ||
        cli_load_config(&(struct cli){.values[CLI_CONFIG] = i->file}, false, &config) != CLI_OK)
        return CLI_FAILED;
    const struct sender_plan plan = pr_sender_own_plan(config, a->domain, i->start.relayed);
    pr_sender_records(config, &plan, &i->arena, records + 1);
    struct pr_buf out = {0};
    bool json = i->c->output == CLI_JSON || i->c->output == CLI_JSONL;
    if (json)
        pr_json(&out, J_OPEN_OBJECT(NULL), J_STR("file", i->file), J_OPEN_ARRAY("records"));
    else
        cli_note("wrote %s. Publish these records:", i->file);
    for (size_t k = 0; k < PR_ARRAY_LEN(records); k++)
        if (records[k].name != NULL)
            add_record(i, &records[k], &out);
    pr_config_unref(config);
    if (json)
        pr_json(&out, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    int code = cli_print(&out);
    const char *next = "Start Postrider, then check all of it: postrider doctor";
    if (!cli_has(i->c, CLI_MAILINGS))
        next = pr_arena_printf(&i->arena, "%s --domain %s", next, a->domain);
    if (!json && plan.relayed)
        cli_note("Also publish the SPF record that the operator of the relay names.\n%s", next);
    else if (!json)
        cli_note("%s also needs an address record, and that address a PTR record with this name.\n%s", a->hostname,
                 next);
    if (!json && i->start.service && i->c->command->run == cli_cmd_init)
        cli_service_explain(a);
    return code;
}

int cli_cmd_init(struct cli *c)
{
    struct init i = {.c = c, .start = {.algorithm = DKIM_RSA_SHA256}};
    int code = find_places(&i);
    if (code == CLI_OK)
        code = cli_init_ask(c, i.start.dir, &i.arena, &i.answers);
    i.start.service = cli_has(c, CLI_SERVICE);
    i.start.bulk = i.start.service || cli_has(c, CLI_MAILINGS) ? &i.answers : NULL;
    i.start.relayed = pr_slice_str(i.answers.relay).len > 0;
    i.start.logs_in = pr_slice_str(i.answers.relay_login).len > 0;
    i.start.domain = i.answers.domain;
    i.start.selector = i.answers.selector;
    if (code == CLI_OK)
        code = write_files(&i);
    if (code == CLI_OK)
        code = print_records(&i);
    if (code == CLI_OK && i.start.bulk != NULL)
        cli_warn_of_unusable_files(c, i.file);
    cli_node_user_fini(&i.user);
    pr_arena_fini(&i.arena);
    return code;
}
