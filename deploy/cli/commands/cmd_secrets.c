/* cmd_secrets.c - the master keys. Export and import use this machine's files, so that no request can read a key. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/customers/master/master_file.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/request.h"

#define KEYS_PATH "/api/v2/master-keys"
#define COUNT_PATH KEYS_PATH "?count"

enum { LOOK_MS = 500, STANDSTILL_MS = 90000, TELL_MS = 3000 };

/* ---- status ---- */

static void from_cell(const json_t *supplied, struct pr_buf *out)
{
    pr_buf_str(out, json_is_true(supplied) ? "master_key_file" : "cluster");
}

static void nodes_cell(const json_t *nodes, struct pr_buf *out) { cli_join(nodes, ",", "-", out); }

static const struct cli_column columns[] = {
    {"MASTER KEY", "id", cli_as_text}, {"STATE", "state", cli_as_text},  {">SECRETS", "secrets", cli_as_number},
    {"FROM", "supplied", from_cell},   {"NOT ON", "not_on", nodes_cell}, {0},
};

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
    const struct cli_view v = {.path = COUNT_PATH,
                               .rows = "keys",
                               .name = "id",
                               .columns = columns,
                               .none =
                                   "there is no master key yet: it is made with the first sending domain or webhook",
                               .verdict = judge_keys};
    return cli_view(c, &v);
}

/* ---- rotate and remove ---- */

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
        uint64_t left =
            cli_api_one(a, "GET", COUNT_PATH, NULL, &answer) == CLI_OK ? secrets_left(answer, id) : UINT64_MAX;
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

static int report_rotation(const struct cli *c, struct api *a, const json_t *o)
{
    struct pr_buf out = {0};
    bool waits = !cli_has(c, CLI_NO_WAIT);
    if (waits)
        PR_TRY(await_rotation(a, c, cli_api_str(o, "id")));
    pr_buf_printf(&out, "the stored secrets %s encrypted with the new master key %s\n", waits ? "are" : "will be",
                  cli_api_str(o, "id"));
    int code = cli_print(&out);
    if (a->config->backup.to == NULL)
        cli_note("backups from now on need this key: keep a copy apart from them (postrider secrets export)");
    return code;
}

int cli_cmd_secrets_rotate(struct cli *c)
{
    return cli_post(c, KEYS_PATH, json_pack("{s:s}", "action", "rotate"), report_rotation);
}

static int report_removal(const struct cli *c, struct api *a, const json_t *o)
{
    (void)a, (void)o;
    cli_note("the schedulers forget the master key %s: older backups now need your copy of it", c->args[0]);
    return CLI_OK;
}

int cli_cmd_secrets_remove(struct cli *c)
{
    json_t *body = json_pack("{s:s, s:o*}", "action", "remove", "id", json_string(c->args[0]));
    return cli_post(c, KEYS_PATH, body, report_removal);
}

/* ---- export and import ---- */

static void free_keys(struct master_list *l)
{
    pr_wipe(l, sizeof *l);
    pr_free(l);
}

/* Ends the warning that a key exists nowhere else. The export must work without a running scheduler too. */
static void tell_saved(const struct cli *c, const struct master_list *l)
{
    struct api a;
    int code = cli_api_init(&a, c);
    a.quiet = true;
    a.timeout_ms = TELL_MS;
    for (size_t i = 0; code == CLI_OK && i < l->n; i++) {
        if (!l->keys[i].has_bytes)
            continue;
        json_t *answer = NULL, *body = json_pack("{s:s, s:o}", "action", "saved", "id",
                                                 json_sprintf("%016llx", (unsigned long long)l->keys[i].id));
        code = cli_api_one(&a, "POST", KEYS_PATH, body, &answer);
        json_decref(body);
        json_decref(answer);
    }
    cli_api_fini(&a);
}

static int export_keys(const struct cli *c, const struct pr_config *config)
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
    if (code == CLI_OK)
        tell_saved(c, l);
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
        code = export_keys(c, config);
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
