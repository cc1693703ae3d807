/* cmd_objects.c - tenants and their objects: list, show, add, set, move, verify, rotate and delete. */
#include <string.h>

#include "common/base/base64.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/conf/delivery/local.h"
#include "common/conf/parse/yaml_tree.h"
#include "common/customers/credential.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/customers/print.h"
#include "deploy/cli/customers/values.h"

struct act {
    const struct cli *c;
    enum cust_kind kind;
    struct customer_api to;
    struct pr_buf name, path;
    json_t *body, *answer;
};

static int run(const struct cli *c, int (*verb)(struct act *a))
{
    struct act a = {.c = c, .to.reason = c->values[CLI_REASON], .body = json_object()};
    struct pr_slice name = pr_slice_str(c->n_args > 0 ? c->args[0] : "");
    struct pr_slice id;
    a.to.claimant = c->values[CLI_TENANT];
    a.kind = (enum cust_kind)pr_name_index(pr_slice_str(c->command->noun), pr_cust_kind_names, CUST_KIND_NR);
    /* A secret that has leaked names its credential, and must not get into a path. */
    pr_buf_add(&a.name, pr_credential_split(name, &id) ? id : name);
    cli_customer_path(a.kind, pr_buf_cstr(&a.name), &a.path);
    int code = cli_api_init(&a.to.api, c);
    if (code == CLI_OK && c->n_args > 0 && (name.len == 0 || !pr_utf8_valid(name)))
        code = cli_fail(CLI_USAGE, "the name is empty, or not UTF-8");
    if (code == CLI_OK)
        code = verb(&a);
    json_decref(a.body);
    json_decref(a.answer);
    pr_buf_fini(&a.name);
    pr_buf_fini(&a.path);
    cli_api_fini(&a.to.api);
    return code;
}

/* Several tenants may claim one domain. */
static void end_path(struct act *a, const char *action)
{
    pr_buf_str(&a->path, action);
    if (a->to.claimant == NULL)
        return;
    pr_buf_str(&a->path, "?tenant=");
    pr_percent_encode(pr_slice_str(a->to.claimant), &a->path);
}

/* ---- reading ---- */

static int list(struct act *a)
{
    struct customer_filter f = {.state = a->c->values[CLI_STATE],
                                .tenant = a->c->values[CLI_TENANT],
                                .prefix = a->c->n_args > 0 ? a->c->args[0] : NULL,
                                .limit = a->c->limit};
    a->answer = json_array();
    int code = cli_customers_list(&a->to, a->kind, &f, a->answer);
    if (code == CLI_OK)
        code = cli_customers_print(a->c, a->kind, a->answer);
    if (code == CLI_OK && f.more)
        cli_note("there may be more: --limit 0 lists all");
    return code;
}

static int show(struct act *a)
{
    end_path(a, "");
    int code = cli_api_one(&a->to.api, "GET", pr_buf_cstr(&a->path), NULL, &a->answer);
    return code == CLI_OK ? cli_customer_print(a->c, a->kind, a->answer) : code;
}

static int status(struct act *a)
{
    end_path(a, "/status");
    int code = cli_api_one(&a->to.api, "GET", pr_buf_cstr(&a->path), NULL, &a->answer);
    return code == CLI_OK ? cli_webhook_status_print(a->c, a->answer) : code;
}

/* ---- changing ---- */

static int send_body(struct act *a, const char *method)
{
    cli_api_add_wishes(a->c, a->body);
    int code = cli_customers_send(&a->to, method, pr_buf_cstr(&a->path), a->body, &a->answer, NULL);
    if (code != CLI_OK)
        return code;
    if (json_is_array(json_object_get(a->answer, "changes")))
        return cli_changes_print(a->c, json_object_get(a->answer, "changes"), false);
    return cli_customer_print(a->c, a->kind, a->answer);
}

static int add_file(struct act *a, const char *field, const char *path)
{
    struct pr_buf text = {0};
    struct pr_text_fault fault;
    int err = cli_read_file(path, a->kind == CUST_TEMPLATE ? 4 * CUST_TEMPLATE_MAX : CONF_VALUE_FILE_MAX, &text, NULL);
    int code = CLI_OK;
    if (err != 0)
        code = cli_fail(CLI_FAILED, "cannot read %s: %s", path, strerrordesc_np(err));
    else if (pr_text_open_buf(&text, &fault) != 0 || pr_text_check_utf8(pr_buf_slice(&text), &fault) != 0)
        code = cli_fail(CLI_USAGE, "%s is not a text file%s", path,
                        a->kind == CUST_DOMAIN ? ": a key must be PEM" : ": save it as UTF-8");
    struct pr_slice content = a->kind == CUST_TEMPLATE ? pr_buf_slice(&text) : pr_text_trim(pr_buf_slice(&text));
    if (code == CLI_OK && content.len == 0)
        code = cli_fail(CLI_USAGE, "%s is empty", path);
    if (code == CLI_OK)
        (void)json_object_set_new(a->body, field, json_stringn(content.ptr, content.len));
    pr_buf_wipe(&text);
    return code;
}

static int add_logo(struct act *a, const char *path)
{
    static const char *const ends[][2] = {{".png", "png"}, {".jpg", "jpeg"},  {".jpeg", "jpeg"},
                                          {".gif", "gif"}, {".webp", "webp"}, {".svg", "svg+xml"}};
    struct pr_buf picture = {0}, url = {0};
    for (size_t i = 0; i < PR_ARRAY_LEN(ends); i++)
        if (pr_slice_iends(pr_slice_str(path), pr_slice_str(ends[i][0])))
            pr_buf_printf(&url, "data:image/%s;base64,", ends[i][1]);
    if (url.len == 0)
        return cli_fail(CLI_USAGE, "the name of the logo must end in .png, .jpg, .gif, .webp or .svg");
    int err = cli_read_file(path, CUST_LOGO_MAX, &picture, NULL);
    int code = err == 0 ? CLI_OK
                        : cli_fail(CLI_FAILED, "cannot read %s, which may have %d KiB: %s", path, CUST_LOGO_MAX >> 10,
                                   strerrordesc_np(err));
    pr_mail_base64_encode(pr_buf_slice(&picture), &url);
    (void)json_object_set_new(a->body, "logo", json_string(pr_buf_cstr(&url)));
    pr_buf_fini(&picture);
    pr_buf_fini(&url);
    return code;
}

/* The words after the name, and --file. */
static int add_settings(struct act *a)
{
    static const char *const from_files[] = {"basic_auth", "token"};
    static const char *const bodies[] = {"text", "html"};
    int code = CLI_OK;
    for (unsigned i = 1; code == CLI_OK && i < a->c->n_args; i++)
        code = cli_customer_setting(a->c->args[i], a->body);
    for (size_t i = 0; code == CLI_OK && a->kind == CUST_WEBHOOK && i < PR_ARRAY_LEN(from_files); i++) {
        const char *given = json_string_value(json_object_get(a->body, from_files[i]));
        if (given != NULL && given[0] != '@')
            code = cli_fail(CLI_USAGE, "other users can read a command line: write %s=@FILE, or @- for standard input",
                            from_files[i]);
        else if (given != NULL)
            code = add_file(a, from_files[i], given + 1);
    }
    for (size_t i = 0; code == CLI_OK && a->kind == CUST_TEMPLATE && i < PR_ARRAY_LEN(bodies); i++) {
        const char *given = cli_api_str(a->body, bodies[i]);
        if (given[0] == '@')
            code = add_file(a, bodies[i], given + 1);
        else if (given[0] != '\0') /* or a forgotten @ would mail the name of the file */
            code = cli_fail(CLI_USAGE, "write %s=@FILE, or @- for standard input", bodies[i]);
    }
    if (code == CLI_OK && a->kind == CUST_LIST && cli_api_str(a->body, "logo")[0] == '@')
        code = add_logo(a, cli_api_str(a->body, "logo") + 1);
    const char *field = a->kind == CUST_DOMAIN ? "private_key" : "secret";
    return code == CLI_OK && cli_has(a->c, CLI_FILE) ? add_file(a, field, a->c->values[CLI_FILE]) : code;
}

/* Takes the value, which is NULL if the option is not UTF-8. */
static bool set_by_option(struct act *a, enum cli_option option, const char *field, json_t *value)
{
    if (cli_has(a->c, option))
        return json_object_set_new(a->body, field, value) == 0;
    json_decref(value);
    return true;
}

static int add(struct act *a)
{
    const char *const *values = a->c->values;
    struct pr_slice label = {NULL, 0};
    struct pr_slice name = pr_buf_slice(&a->name);
    bool by_label = cust_has_label(a->kind);
    if (by_label)
        name = pr_slice_cut(name, '/', &label);
    (void)json_object_set_new(a->body, by_label ? "tenant" : "name", json_stringn(name.ptr, name.len));
    if (label.ptr != NULL)
        (void)json_object_set_new(a->body, "label", json_stringn(label.ptr, label.len));
    else if (a->kind == CUST_TEMPLATE || a->kind == CUST_LIST)
        return cli_fail(CLI_USAGE, "name it TENANT/LABEL, or default/LABEL for mail without a tenant");
    if (a->kind == CUST_DOMAIN && !cli_has(a->c, CLI_TENANT))
        return cli_fail(CLI_USAGE, "--tenant is required");
    if (!set_by_option(a, CLI_TENANT, "tenant", json_string(values[CLI_TENANT])) ||
        !set_by_option(a, CLI_SELECTOR, "selector", json_string(values[CLI_SELECTOR])) ||
        !set_by_option(a, CLI_DOMAIN, "domains", cli_customer_words(pr_slice_str(values[CLI_DOMAIN]))) ||
        !set_by_option(a, CLI_CREDENTIAL, "credentials", json_pack("[{s:s}]", "label", values[CLI_CREDENTIAL])) ||
        !set_by_option(a, CLI_WEBHOOK, "webhooks", json_pack("[{s:s}]", "url", values[CLI_WEBHOOK])))
        return cli_fail(CLI_USAGE, "the value of an option is not UTF-8");
    pr_buf_clear(&a->path);
    pr_buf_printf(&a->path, "/api/v2/%ss", pr_cust_kind_names[a->kind]);
    int code = add_settings(a);
    return code == CLI_OK ? send_body(a, "POST") : code;
}

static int set(struct act *a)
{
    int code = add_settings(a);
    if (code == CLI_OK && json_object_size(a->body) == 0)
        code = cli_fail(CLI_USAGE, "nothing to change: give FIELD=VALUE; --help lists the fields");
    return code == CLI_OK ? send_body(a, "PATCH") : code;
}

static int move(struct act *a)
{
    if (json_object_set_new(a->body, "tenant", json_string(a->c->args[1])) != 0)
        return cli_fail(CLI_USAGE, "the tenant's name is not UTF-8");
    (void)json_object_set_new(a->body, "move", json_true());
    return send_body(a, "PATCH");
}

static int rotate(struct act *a)
{
    if (a->kind == CUST_DOMAIN)
        end_path(a, "/rotate");
    else
        (void)json_object_set_new(a->body, "new_secret", json_true());
    return send_body(a, a->kind == CUST_DOMAIN ? "POST" : "PATCH");
}

static int resend(struct act *a)
{
    (void)json_object_set_new(a->body, "resend", json_true());
    return send_body(a, "PATCH");
}

static int verify(struct act *a)
{
    end_path(a, "/verify");
    int code = send_body(a, "POST");
    if (code == CLI_OK && strcmp(cli_api_str(a->answer, "state"), "verified") != 0)
        return cli_fail(CLI_FAILED, "the domain is not verified: publish the required records, then try again");
    return code;
}

/* Keys cannot be brought back, so a tenant that still has objects and a domain need a confirmation. */
static int confirm(const struct act *a, const json_t *changes)
{
    struct pr_buf question = {0};
    size_t others = json_array_size(changes) - 1;
    if (cli_has(a->c, CLI_YES) || (a->kind != CUST_DOMAIN && others == 0))
        return CLI_OK;
    const json_t *mail = json_object_get(a->answer, "mail");
    if (others > 0)
        pr_buf_printf(&question, "delete the tenant with its domains, credentials, webhooks and templates (%zu)",
                      others);
    else
        pr_buf_str(&question, "delete the domain with its keys");
    if (cli_api_num(mail, "messages") > 0)
        pr_buf_printf(&question, " and %s its queued messages (%llu)", cli_api_str(mail, "action"),
                      (unsigned long long)cli_api_num(mail, "messages"));
    int code = cli_interactive() ? CLI_OK : cli_fail(CLI_USAGE, "add --yes to %s", pr_buf_cstr(&question));
    pr_buf_char(&question, '?');
    if (code == CLI_OK && !cli_confirm(pr_buf_cstr(&question)))
        code = cli_fail(CLI_REFUSED, "nothing was changed");
    pr_buf_fini(&question);
    return code;
}

static int send_deletion(struct act *a, bool real, json_t **ret)
{
    struct pr_buf query = {0};
    pr_buf_printf(&query, "dry_run=%s%s", real ? "false" : "true", cli_has(a->c, CLI_CASCADE) ? "&cascade=true" : "");
    if (cli_has(a->c, CLI_MAIL)) {
        pr_buf_str(&query, "&mail=");
        pr_percent_encode(pr_slice_str(a->c->values[CLI_MAIL]), &query);
    }
    int code = cli_customers_delete(&a->to, a->kind, pr_buf_cstr(&a->name), pr_buf_cstr(&query), ret);
    pr_buf_fini(&query);
    return code;
}

static int delete_one(struct act *a)
{
    bool real = !cli_has(a->c, CLI_DRY_RUN);
    json_t *done = NULL;
    int code = send_deletion(a, false, &a->answer);
    const json_t *changes = json_object_get(a->answer, "changes");
    if (code == CLI_OK && real)
        code = confirm(a, changes);
    if (code == CLI_OK && real)
        code = send_deletion(a, true, &done);
    if (code == CLI_OK && real && a->kind == CUST_TENANT &&
        pr_conf_names_have(&a->to.api.config->customers.own_tenants, pr_buf_cstr(&a->name)))
        cli_note("once `postrider tenant list --state deleted` no longer shows it, take it out of "
                 "customers.own_tenants: a new tenant of this name would count as yours");
    json_decref(done);
    (void)json_object_set(json_array_get(changes, json_array_size(changes) - 1), "mail",
                          json_object_get(a->answer, "mail"));
    return code == CLI_OK ? cli_changes_print(a->c, changes, real) : code;
}

int cli_cmd_customer_list(struct cli *c) { return run(c, list); }
int cli_cmd_customer_show(struct cli *c) { return run(c, show); }
int cli_cmd_customer_add(struct cli *c) { return run(c, add); }
int cli_cmd_customer_set(struct cli *c) { return run(c, set); }
int cli_cmd_customer_move(struct cli *c) { return run(c, move); }
int cli_cmd_customer_verify(struct cli *c) { return run(c, verify); }
int cli_cmd_customer_rotate(struct cli *c) { return run(c, rotate); }
int cli_cmd_customer_delete(struct cli *c) { return run(c, delete_one); }
int cli_cmd_webhook_status(struct cli *c) { return run(c, status); }
int cli_cmd_webhook_resend(struct cli *c) { return run(c, resend); }
