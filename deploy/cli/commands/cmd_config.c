/* cmd_config.c - config check, show, schema, reference, explain. */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/conf/parse/lost.h"
#include "common/json/read.h"
#include "common/sys/file.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/check/inspect.h"
#include "deploy/cli/client/api.h"

/* The file may also be given as an argument: `config check f.yaml`. */
static const char *file_of(const struct cli *c, struct pr_buf *scratch)
{
    return c->n_args > 0 ? c->args[0] : cli_config_path(c, true, scratch);
}

struct telling {
    const struct cli *c;
    const char *file;
};

static void messages_json(const struct pr_conf_errors *e, bool lines, struct pr_buf *out)
{
    if (!lines)
        pr_json_spaced(out, J_OPEN_OBJECT(NULL), J_UINT("errors", e->n_errors), J_UINT("warnings", e->n_warnings), J_OPEN_ARRAY("messages"));
    for (size_t i = 0; i < e->n; i++) {
        pr_json(out, J_IF(!lines, J_BREAK));
        pr_conf_message_json(&e->items[i], out);
        pr_json(out, J_IF(lines, J_END_LINE));
    }
    if (!lines)
        pr_json(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}

static int tell(const struct pr_conf_errors *e, const char *user, void *data)
{
    const struct telling *t = data;
    const struct cli *c = t->c;
    struct pr_buf out = {0};
    bool bad = e->n_errors > 0 || (cli_has(c, CLI_STRICT) && e->n_warnings > 0);
    if (c->output == CLI_JSON || c->output == CLI_JSONL) {
        messages_json(e, c->output == CLI_JSONL, &out);
    } else {
        pr_conf_errors_render(e, &out);
        pr_buf_printf(&out, "%s: ", t->file == NULL ? "(defaults)" : t->file);
        if (e->n_errors + e->n_warnings == 0)
            pr_buf_str(&out, "no errors, no warnings");
        else
            pr_buf_printf(&out, "%zu error%s, %zu warning%s", e->n_errors, e->n_errors == 1 ? "" : "s", e->n_warnings,
                          e->n_warnings == 1 ? "" : "s");
        if (user != NULL)
            pr_buf_printf(&out, " for user %s", user);
        pr_buf_char(&out, '\n');
    }
    int code = cli_print(&out);
    return bad ? CLI_FAILED : code;
}

/* Kubernetes mounts an optional Secret that does not exist as a folder with hidden files only. */
static bool is_in_empty_folder(const char *file)
{
    char *name = pr_file_dir_of(file);
    DIR *folder = opendir(name);
    bool empty = folder != NULL;
    for (const struct dirent *e; empty && (e = readdir(folder)) != NULL;)
        empty = e->d_name[0] == '.';
    if (folder != NULL)
        (void)closedir(folder);
    pr_free(name);
    return empty;
}

/* True if values are missing, and each of them can come with a Secret. Then *ret has the messages about the rest. */
static bool awaits_secrets(const char *file, struct pr_conf_errors **ret)
{
    struct pr_config *config = NULL;
    bool awaits = pr_config_load_by(PR_CONF_BY_COMMAND, file, &config, ret) == 0 && pr_config_lost(config) != NULL;
    for (const struct pr_conf_lost *l = awaits ? pr_config_lost(config) : NULL; l != NULL; l = l->next)
        awaits = awaits && !l->mistaken && (l->by_variable ? getenv(l->from) == NULL : is_in_empty_folder(l->from));
    pr_config_unref(config);
    return awaits;
}

int cli_cmd_config_check(struct cli *c)
{
    struct pr_buf path = {0};
    struct telling t = {c, file_of(c, &path)};
    struct cli_inspection what = {.file = t.file, .in_use = c->n_args == 0, .offline = cli_has(c, CLI_OFFLINE), .tell = tell, .data = &t};
    struct pr_conf_errors *e = NULL;
    int code = cli_has(c, CLI_SECRETS_PENDING) && awaits_secrets(t.file, &e) ? tell(e, NULL, &t) : cli_inspect(c, &what);
    pr_conf_errors_free(e);
    pr_buf_fini(&path);
    return code;
}

/* Users of postconf give the name of a setting here. */
static bool is_setting(const char *name)
{
    struct pr_buf text = {0};
    bool known = access(name, F_OK) != 0 && strchr(name, '/') == NULL && pr_conf_explain(pr_slice_str(name), &text);
    pr_buf_fini(&text);
    return known;
}

int cli_cmd_config_show(struct cli *c)
{
    if (c->n_args > 0 && is_setting(c->args[0])) {
        const char *dot = strrchr(c->args[0], '.');
        return cli_fail(CLI_USAGE, "%s is a setting, not a file: postrider config show | grep %s:, or postrider config explain %s", c->args[0],
                        dot == NULL ? c->args[0] : dot + 1, c->args[0]);
    }
    struct pr_buf path = {0}, out = {0};
    struct pr_config *config = NULL;
    struct pr_conf_errors *e = NULL;
    int code = CLI_FAILED;
    if (pr_config_load_by(PR_CONF_BY_ALL, file_of(c, &path), &config, &e) == PR_OK) {
        unsigned flags = cli_has(c, CLI_NON_DEFAULT) ? PR_CONF_SHOW_NON_DEFAULT : 0;
        if (c->output == CLI_JSON || c->output == CLI_JSONL)
            flags |= PR_CONF_SHOW_JSON;
        pr_config_show(config, flags, &out);
        if (c->output == CLI_JSONL) {
            json_t *o = pr_tree_read(pr_buf_slice(&out), 0, NULL);
            pr_buf_clear(&out);
            cli_api_dump(o, true, &out);
            json_decref(o);
        }
        code = cli_print(&out);
    } else {
        cli_print_errors(e);
    }
    pr_conf_errors_free(e);
    pr_config_unref(config);
    pr_buf_fini(&path);
    pr_buf_fini(&out);
    return code;
}

static int print_made(void (*make)(struct pr_buf *out))
{
    struct pr_buf out = {0};
    make(&out);
    return cli_print(&out);
}

int cli_cmd_config_schema(struct cli *c)
{
    (void)c;
    return print_made(pr_conf_json_schema);
}

int cli_cmd_config_reference(struct cli *c)
{
    (void)c;
    return print_made(pr_conf_reference);
}

int cli_cmd_config_explain(struct cli *c)
{
    if (c->n_args == 0)
        return print_made(pr_conf_postfix_names_print);
    struct pr_buf out = {0}, unused = {0}, near = {0};
    int code = CLI_OK;
    if (pr_conf_explain(pr_slice_str(c->args[0]), &out))
        code = cli_print(&out);
    else if (strchr(c->args[0], '[') == NULL && pr_config_edit(pr_slice("", 0), c->args[0], pr_slice("", 0), &unused, &near) != 0 &&
             strstr(pr_buf_cstr(&near), "did you mean") != NULL)
        code = cli_fail(CLI_NOTHING, "%s", pr_buf_cstr(&near));
    else
        code = cli_fail(CLI_NOTHING, "no setting is called %s, and no parameter of Postfix that we know; `postrider config "
                                     "reference` has all of ours", c->args[0]);
    pr_buf_fini(&near);
    pr_buf_fini(&unused);
    pr_buf_fini(&out);
    return code;
}
