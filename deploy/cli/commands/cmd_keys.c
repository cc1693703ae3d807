/* cmd_keys.c - keys new, show, allow, deny, list, check. They never print secrets. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/json.h"
#include "common/net/bus/keys.h"
#include "common/conf/parse/lost.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/check/inspect.h"

static const char default_dir[] = "/etc/postrider/keys";

/* --dir, or the folder in the configuration, if there is one. */
static const char *keys_dir(const struct cli *c, struct pr_buf *scratch)
{
    struct pr_config *config = NULL;
    struct pr_buf path = {0};
    if (cli_has(c, CLI_DIR))
        return c->values[CLI_DIR];
    if (pr_config_load_by(PR_CONF_BY_ALL, cli_config_path(c, false, &path), &config, NULL) == 0 && config->cluster.keys != NULL)
        pr_buf_str(scratch, config->cluster.keys);
    else
        pr_buf_str(scratch, default_dir);
    pr_config_unref(config);
    pr_buf_fini(&path);
    return pr_buf_cstr(scratch);
}

static int exit_of(int rc)
{
    switch (rc) {
    case 0: return CLI_OK;
    case PR_ENOTFOUND: return CLI_NOTHING;
    case PR_EEXIST: return CLI_REFUSED;
    default: return CLI_FAILED;
    }
}

static int cmd_keys_refuse(int rc, struct pr_buf *why)
{
    return cli_fail(exit_of(rc), "%s", why->len > 0 ? pr_buf_cstr(why) : pr_strerror(rc));
}

static bool take_role(const char *text, enum pr_role *ret)
{
    if (text != NULL && pr_role_parse(pr_slice_str(text), ret))
        return true;
    (void)cli_fail(CLI_USAGE, "the role must be scheduler, ingress, deliverer or admin");
    return false;
}

/* Root makes keys for daemons that are not root: a new folder, and so what is put into it, is theirs. */
static void make_folder(const struct cli *c, const char *dir)
{
    struct pr_buf path = {0};
    struct pr_config *config = NULL;
    struct cli_node_user user;
    if (geteuid() != 0 || mkdir(dir, 0700) != 0)
        return; /* it is there, or writing the key says why it cannot be made */
    if (pr_config_load_by(PR_CONF_BY_ALL, cli_config_path(c, false, &path), &config, NULL) != 0)
        config = NULL;
    if (cli_daemons_user(c, config, &user) == CLI_OK && user.uid != 0 && chown(dir, user.uid, user.gid) != 0)
        cli_note("%s: cannot give it to user %s: %s", dir, user.name, strerrordesc_np(errno));
    cli_node_user_fini(&user);
    pr_config_unref(config);
    pr_buf_fini(&path);
}

int cli_cmd_keys_new(struct cli *c)
{
    struct pr_buf scratch = {0}, why = {0}, out = {0};
    struct pr_key_pair k = {0};
    enum pr_role role;
    if (!take_role(c->values[CLI_ROLE], &role))
        return CLI_USAGE;
    if (!cli_has(c, CLI_NODE) || !pr_key_node_valid(pr_slice_str(c->values[CLI_NODE])))
        return cli_fail(CLI_USAGE, "--node NAME: 1 to %d letters, digits, hyphens, dots", PR_KEY_NODE_MAX);
    const char *dir = keys_dir(c, &scratch);
    int code, rc = pr_key_pair_make(role, pr_slice_str(c->values[CLI_NODE]), &k);
    if (rc == 0)
        make_folder(c, dir);
    if (rc == 0)
        rc = pr_key_pair_write(dir, &k, &why);
    if (rc == 0) {
        (void)fprintf(stderr, "postrider: %s/%s.key\n", dir, pr_role_names[role]);
        if (c->output == CLI_JSON || c->output == CLI_JSONL)
            pr_json_spaced(&out, J_OBJECT(NULL, J_STR("role", pr_role_names[role]), J_STR("node", k.node), J_STR("key", k.public_key)),
                           J_END_LINE);
        else
            pr_buf_printf(&out, "%s %s %s\n", k.public_key, pr_role_names[role], k.node);
        code = cli_print(&out);
    } else {
        code = cmd_keys_refuse(rc, &why);
    }
    pr_key_pair_clear(&k);
    pr_buf_fini(&scratch);
    pr_buf_fini(&why);
    return code;
}

static int print_list(const struct cli *c, const struct pr_allowed *items, size_t n)
{
    static const char *const headers[] = {"KEY", "ROLE", "NODE", NULL};
    struct cli_table t;
    struct pr_buf out = {0};
    cli_table_init(&t, headers, !cli_has(c, CLI_NO_HEADERS));
    for (size_t i = 0; i < n; i++) {
        const struct pr_allowed *a = &items[i];
        if (c->output == CLI_NAME) {
            pr_buf_printf(&out, "%s\n", a->key);
            continue;
        }
        if (c->output != CLI_TABLE) {
            cli_json_next_row(c, &out);
            pr_json_spaced(&out, J_OBJECT(NULL, J_STR("key", a->key), J_STR("role", pr_role_names[a->role]), J_STR("node", a->node)));
            continue;
        }
        cli_table_row(&t);
        cli_table_cell(&t, "%s", a->key);
        cli_table_cell(&t, "%s", pr_role_names[a->role]);
        cli_table_cell(&t, "%s", a->node);
    }
    cli_json_end_rows(c, &out);
    if (c->output == CLI_TABLE)
        cli_table_print(&t, &out);
    cli_table_fini(&t);
    return cli_print(&out);
}

int cli_cmd_keys_show(struct cli *c)
{
    struct pr_buf scratch = {0}, why = {0};
    struct pr_allowed ours[PR_ROLE_NR] = {0};
    size_t n = 0;
    int code = CLI_OK;
    const char *dir = keys_dir(c, &scratch);
    for (unsigned r = 0; r < PR_ROLE_NR; r++) {
        struct pr_key_pair k = {0};
        pr_buf_clear(&why);
        int rc = pr_key_pair_read(dir, (enum pr_role)r, &k, &why);
        if (rc == 0) {
            ours[n].role = k.role;
            memcpy(ours[n].node, k.node, sizeof k.node);
            memcpy(ours[n++].key, k.public_key, sizeof k.public_key);
        } else if (rc != PR_ENOTFOUND) {
            code = cmd_keys_refuse(rc, &why);
        }
        pr_key_pair_clear(&k);
    }
    if (n == 0 && code == CLI_OK)
        code = cli_fail(CLI_NOTHING, "no keys in %s (postrider keys new makes one)", dir);
    else if (n > 0 && print_list(c, ours, n) != CLI_OK)
        code = CLI_FAILED;
    pr_buf_fini(&scratch);
    pr_buf_fini(&why);
    return code;
}

int cli_cmd_keys_allow(struct cli *c)
{
    struct pr_buf scratch = {0}, why = {0}, line = {0};
    struct pr_allowed a;
    enum pr_role role;
    int code = CLI_USAGE;
    pr_buf_printf(&line, "%s %s %s", c->args[0], c->args[1], c->args[2]);
    if (!pr_key_valid(pr_slice_str(c->args[0])))
        (void)cli_fail(CLI_USAGE, "a public key has 40 characters; quote it, because some are special to the shell");
    else if (!take_role(c->args[1], &role))
        code = CLI_USAGE;
    else if (pr_allowed_parse(pr_buf_slice(&line), &a) != 0)
        (void)cli_fail(CLI_USAGE, "a node is 1 to %d letters, digits, hyphens, dots", PR_KEY_NODE_MAX);
    else {
        int rc = pr_allow_list_add(keys_dir(c, &scratch), &a, &why);
        code = rc == 0 ? CLI_OK : cmd_keys_refuse(rc, &why);
    }
    pr_buf_fini(&scratch);
    pr_buf_fini(&why);
    pr_buf_fini(&line);
    return code;
}

int cli_cmd_keys_deny(struct cli *c)
{
    struct pr_buf scratch = {0}, why = {0};
    int rc = pr_allow_list_remove(keys_dir(c, &scratch), pr_slice_str(c->args[0]), &why);
    int code = rc == 0 ? CLI_OK : cmd_keys_refuse(rc, &why);
    pr_buf_fini(&scratch);
    pr_buf_fini(&why);
    return code;
}

int cli_cmd_keys_list(struct cli *c)
{
    struct pr_buf scratch = {0}, why = {0};
    struct pr_allow_list l = {0};
    int rc = pr_allow_list_read(keys_dir(c, &scratch), &l, &why);
    int code = rc == 0 ? print_list(c, l.items, l.n) : cmd_keys_refuse(rc, &why);
    pr_allow_list_fini(&l);
    pr_buf_fini(&scratch);
    pr_buf_fini(&why);
    return code;
}

static int check_as(const char *user, void *data)
{
    const char *dir = data;
    struct pr_buf why = {0};
    int code = CLI_OK;
    if (pr_keys_check(dir, &why) != 0) {
        struct pr_slice rest = pr_buf_slice(&why);
        while (rest.len > 0) {
            struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
            if (line.len > 0)
                code = cli_fail(CLI_FAILED, "%.*s%s%s", PR_SLICE_ARG(line), user == NULL ? "" : ", for user ", user == NULL ? "" : user);
        }
    } else {
        cli_note("%s: no problems found%s%s", dir, user == NULL ? "" : " for user ", user == NULL ? "" : user);
    }
    pr_buf_fini(&why);
    return code;
}

/* Checks with the daemons' rights, because they must read the keys. */
int cli_cmd_keys_check(struct cli *c)
{
    struct pr_buf scratch = {0}, path = {0};
    struct pr_config *config = NULL;
    const char *dir = keys_dir(c, &scratch);
    if (pr_config_load_by(PR_CONF_BY_ALL, cli_config_path(c, false, &path), &config, NULL) != 0)
        config = NULL;
    int code = cli_as_daemons(c, config, check_as, (void *)(uintptr_t)dir);
    pr_config_unref(config);
    pr_buf_fini(&scratch);
    pr_buf_fini(&path);
    return code;
}
