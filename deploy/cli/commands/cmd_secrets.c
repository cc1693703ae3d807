/* cmd_secrets.c - the master keys. Export and import use this machine's files, so that no request can read a key. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/customers/master/master_file.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/request.h"

#define KEYS_PATH "/api/v1/master-keys"

enum { LOOK_MS = 500, STANDSTILL_MS = 90000 };

/* ---- status ---- */

static int fetch_keys(struct api *a, const struct cli *c, json_t **ret)
{
    (void)c;
    return cli_api_one(a, "GET", KEYS_PATH "?count", NULL, ret);
}

static void print_keys(const struct cli *c, const json_t *o, struct pr_buf *out)
{
    static const char *const headers[] = {"MASTER KEY", "STATE", ">SECRETS", "FROM", "NOT ON", NULL};
    struct cli_table t;
    json_t *key;
    size_t i;
    if (json_array_size(json_object_get(o, "keys")) == 0) {
        cli_note("there is no master key yet: it is made with the first sending domain or webhook");
        return;
    }
    cli_table_init(&t, headers, !cli_has(c, CLI_NO_HEADERS));
    json_array_foreach (json_object_get(o, "keys"), i, key) {
        const json_t *lacking = json_object_get(key, "not_on");
        struct pr_buf nodes = {0};
        for (size_t k = 0; k < json_array_size(lacking); k++)
            pr_buf_printf(&nodes, "%s%s", k == 0 ? "" : ",", json_string_value(json_array_get(lacking, k)));
        cli_table_row(&t);
        cli_table_cell(&t, "%s", cli_api_str(key, "id"));
        cli_table_cell(&t, "%s", cli_api_str(key, "state"));
        cli_table_cell(&t, "%llu", (unsigned long long)cli_api_num(key, "secrets"));
        cli_table_cell(&t, "%s", cli_api_bool(key, "supplied") ? "master_key_file" : "cluster");
        cli_table_cell(&t, "%s", nodes.len == 0 ? "-" : pr_buf_cstr(&nodes));
        pr_buf_fini(&nodes);
    }
    cli_table_end(&t, out);
}

static int judge_keys(const struct cli *c, const json_t *o)
{
    const json_t *missing = cli_api_find(json_object_get(o, "keys"), "state", "missing");
    (void)c;
    return missing == NULL ? CLI_OK
                           : cli_fail(CLI_FAILED,
                                      "the master key %s is missing, so mail and webhooks that need it wait: "
                                      "postrider secrets import FILE",
                                      cli_api_str(missing, "id"));
}

int cli_cmd_secrets_status(struct cli *c)
{
    const struct cli_view v = {
        .fetch = fetch_keys, .rows = "keys", .name = "id", .print = print_keys, .verdict = judge_keys};
    return cli_view(c, &v);
}

/* ---- rotate and remove ---- */

static int ask_for_change(struct api *a, const struct cli *c, const char *action, json_t **ret)
{
    json_t *body = json_pack("{s:s}", "action", action);
    if (c->n_args > 0)
        (void)json_object_set_new(body, "id", json_string(c->args[0]));
    cli_api_add_wishes(c, body);
    int code = cli_api_one(a, "POST", KEYS_PATH, body, ret);
    json_decref(body);
    return code;
}

/* The secrets that still have an old key; UINT64_MAX while the new one is not in use. */
static uint64_t secrets_left(const json_t *answer, const char *id)
{
    const json_t *keys = json_object_get(answer, "keys"), *key;
    const char *state = cli_api_str(cli_api_find(keys, "id", id), "state");
    uint64_t left = 0;
    size_t i;
    json_array_foreach (keys, i, key)
        left += strcmp(cli_api_str(key, "state"), "old") == 0 ? cli_api_num(key, "secrets") : 0;
    return strcmp(state, "current") == 0 || strcmp(state, "old") == 0 ? left : UINT64_MAX;
}

static int await_rotation(struct api *a, const struct cli *c, const char *id)
{
    const uint64_t patience_ms = c->timeout_ms != 0 ? c->timeout_ms : STANDSTILL_MS;
    uint64_t least = UINT64_MAX, until_ms = cli_now_ms() + patience_ms;
    a->quiet = true;
    while (least > 0 && cli_now_ms() < until_ms) {
        json_t *answer = NULL;
        uint64_t began_ms = cli_now_ms();
        uint64_t left = fetch_keys(a, c, &answer) == CLI_OK ? secrets_left(answer, id) : UINT64_MAX;
        json_decref(answer);
        if (left < least)
            until_ms = cli_now_ms() + patience_ms;
        least = PR_MIN(least, left);
        if (least > 0) /* counting many secrets takes time from encrypting them */
            cli_sleep_ms(LOOK_MS + 3 * (cli_now_ms() - began_ms));
    }
    if (least == 0)
        return CLI_OK;
    return least == UINT64_MAX
               ? cli_fail(CLI_TIMEOUT, "too few schedulers have stored the master key %s: see postrider secrets status",
                          id)
               : cli_fail(CLI_TIMEOUT, "%llu secrets still have an old key; the cluster keeps trying",
                          (unsigned long long)least);
}

int cli_cmd_secrets_rotate(struct cli *c)
{
    struct api a;
    json_t *made = NULL;
    struct pr_buf out = {0};
    bool waits = !cli_has(c, CLI_NO_WAIT);
    int code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = ask_for_change(&a, c, "rotate", &made);
    if (code == CLI_OK && waits)
        code = await_rotation(&a, c, cli_api_str(made, "id"));
    if (code == CLI_OK) {
        pr_buf_printf(&out, "the stored secrets %s encrypted with the new master key %s\n", waits ? "are" : "will be",
                      cli_api_str(made, "id"));
        code = cli_print(&out);
        cli_note("backups from now on need this key: keep a copy apart from them (postrider secrets export)");
    }
    json_decref(made);
    cli_api_fini(&a);
    return code;
}

int cli_cmd_secrets_remove(struct cli *c)
{
    struct api a;
    json_t *answer = NULL;
    int code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = ask_for_change(&a, c, "remove", &answer);
    if (code == CLI_OK)
        cli_note("the schedulers forget the master key %s: older backups now need your copy of it", c->args[0]);
    json_decref(answer);
    cli_api_fini(&a);
    return code;
}

/* ---- export and import ---- */

static void free_keys(struct master_list *l)
{
    pr_wipe(l, sizeof *l);
    pr_free(l);
}

static int export_keys(const struct pr_config *config)
{
    struct master_list *l = pr_new(struct master_list);
    struct pr_buf path = {0}, why = {0}, out = {0};
    pr_buf_printf(&path, "%s/" MASTER_FILE, config->data_dir);
    int rc = pr_master_file_read(pr_buf_cstr(&path), l, &why), code = CLI_OK;
    (void)pr_buf_reserve(&out, MASTER_TEXT_MAX);
    if (config->customers.master_key_file != NULL)
        cli_note("the keys that you supply are not exported: they are in %s", config->customers.master_key_file);
    if (rc != 0 && rc != PR_ENOTFOUND)
        code = cli_fail(CLI_FAILED, "%s", pr_buf_cstr(&why));
    else if (pr_masters_export(l, &out) == 0)
        code = cli_fail(CLI_NOTHING,
                        "there is no master key in %s: only schedulers have one, from the first sending "
                        "domain or webhook on",
                        config->data_dir);
    if (code == CLI_OK)
        code = cli_print(&out);
    pr_buf_wipe(&out);
    pr_buf_fini(&path);
    pr_buf_fini(&why);
    free_keys(l);
    return code;
}

int cli_cmd_secrets_export(struct cli *c)
{
    struct pr_config *config = NULL;
    int code = cli_load_config(c, true, &config);
    if (code == CLI_OK)
        code = export_keys(config);
    pr_config_unref(config);
    return code;
}

static int read_keys(const char *path, struct master_list *ret)
{
    struct pr_buf text = {0};
    int err = cli_read_file(path, MASTER_TEXT_MAX, &text, NULL);
    size_t bad = err == 0 ? pr_masters_parse(pr_buf_slice(&text), ret) : 0;
    pr_buf_wipe(&text);
    if (err != 0)
        return cli_fail(CLI_FAILED, "cannot read %s: %s", path, strerrordesc_np(err));
    if (bad != 0)
        return cli_fail(CLI_USAGE, "%s:%zu: a master key is 64 hexadecimal digits", path, bad);
    return pr_masters_newest(ret, MASTER_NEW) != NULL ? CLI_OK : cli_fail(CLI_USAGE, "%s has no master key", path);
}

struct import {
    struct master_list given, stored;
    size_t added;
};

static int add_given(void *data, struct master_list *l)
{
    struct import *x = data;
    return pr_masters_import(l, &x->given, &x->added);
}

static int store_keys(const struct pr_config *config, struct import *x)
{
    struct pr_buf why = {0};
    int code = CLI_OK;
    if (config->cluster.on && config->cluster.self == SIZE_MAX)
        return cli_fail(CLI_REFUSED, "only schedulers keep master keys: run this on one of them");
    if (access(config->data_dir, F_OK) != 0 && errno == ENOENT)
        return cli_fail(CLI_REFUSED, "there is no %s yet: restore the backup first", config->data_dir);
    int rc = pr_master_file_edit(config->data_dir, add_given, x, &x->stored, &why);
    if (rc != 0)
        code = cli_fail(CLI_FAILED, "%s", why.len > 0 ? pr_buf_cstr(&why) : "there are too many master keys");
    else if (x->added == 0)
        cli_note("this scheduler has these master keys already");
    else
        cli_note("master keys imported: %zu. The scheduler uses them within seconds, and passes them on to the others",
                 x->added);
    pr_buf_fini(&why);
    return code;
}

int cli_cmd_secrets_import(struct cli *c)
{
    struct pr_config *config = NULL;
    struct import *x = pr_new(struct import);
    int code = cli_load_config(c, true, &config);
    if (code == CLI_OK)
        code = read_keys(c->args[0], &x->given);
    if (code == CLI_OK)
        code = store_keys(config, x);
    pr_config_unref(config);
    pr_wipe(x, sizeof *x);
    pr_free(x);
    return code;
}
