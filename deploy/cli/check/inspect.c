#include "deploy/cli/check/inspect.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/files.h"
#include "deploy/cli/base/daemons.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/check/check_files.h"

enum { TEXT_MAX = 4 << 20 };

/* ---- as whom ---- */

static void take_passwd(const struct passwd *pw, struct cli_node_user *ret)
{
    if (pw != NULL && pw->pw_uid != 0)
        *ret = (struct cli_node_user){pw->pw_uid, pw->pw_gid, pr_strdup(pw->pw_name)};
}

int cli_daemons_user(const struct cli *c, const struct pr_config *config, struct cli_node_user *ret)
{
    struct stat st;
    *ret = (struct cli_node_user){0};
    if (cli_has(c, CLI_USER))
        return cli_node_user(c->values[CLI_USER], ret);
    if (geteuid() != 0)
        return CLI_OK;
    if (config != NULL && stat(config->data_dir, &st) == 0)
        take_passwd(getpwuid(st.st_uid), ret);
    else
        take_passwd(getpwnam("postrider"), ret);
    return CLI_OK;
}

int cli_as_daemons(const struct cli *c, const struct pr_config *config, int (*fn)(const char *user, void *data), void *data)
{
    struct cli_node_user user;
    int code = cli_daemons_user(c, config, &user), status = 0;
    if (code != CLI_OK)
        return code;
    if (user.uid == 0)
        return fn(NULL, data);
    (void)fflush(NULL);
    pid_t pid = fork();
    if (pid == 0) {
        if (initgroups(user.name, user.gid) != 0 || setgid(user.gid) != 0 || setuid(user.uid) != 0)
            _exit(cli_fail(CLI_FAILED, "cannot become user %s: %s", user.name, strerrordesc_np(errno)));
        code = fn(user.name, data);
        (void)fflush(NULL);
        _exit(code);
    }
    if (pid < 0 || waitpid(pid, &status, 0) != pid || !WIFEXITED(status))
        code = cli_fail(CLI_FAILED, "cannot check as user %s", user.name);
    else
        code = WEXITSTATUS(status);
    cli_node_user_fini(&user);
    return code;
}

/* ---- the whole ---- */

struct inspecting {
    const struct cli_inspection *what;
    struct pr_slice text;
    int rc; /* result of loading the file as the present user */
    struct pr_config *config;
    struct pr_conf_errors *errors;
};

static void check_access(const struct inspecting *i, const char *user, struct pr_conf_errors *e)
{
    struct pr_buf text = {0};
    if (i->what->in_use && i->what->file != NULL && access(i->what->file, R_OK) != 0) {
        pr_buf_printf(&text, "user %s, who runs the daemons, cannot read this file", user);
        pr_conf_errors_add(e, PR_CONF_ERROR, i->what->file, 0, pr_buf_slice(&text));
    }
    if (i->config != NULL && access(i->config->data_dir, F_OK) == 0 && access(i->config->data_dir, W_OK | X_OK) != 0) {
        pr_buf_clear(&text);
        pr_buf_printf(&text, "user %s, who runs the daemons, cannot write into data_dir, %s", user, i->config->data_dir);
        pr_conf_errors_add(e, PR_CONF_ERROR, i->what->file, 0, pr_buf_slice(&text));
    }
    pr_buf_fini(&text);
}

static int parse(const struct cli_inspection *what, struct pr_slice text, struct pr_config **ret, struct pr_conf_errors **reterr)
{
    if (what->part != NULL)
        return pr_config_load_draft(what->file, &(struct pr_conf_draft){what->part, text}, ret, reterr);
    return pr_config_parse(text, what->file, ret, reterr);
}

static int inspect_look(const char *user, void *data)
{
    struct inspecting *i = data;
    struct pr_config *config = i->config == NULL ? NULL : pr_config_ref(i->config);
    struct pr_conf_errors *own = NULL, *e = i->errors;
    if (user != NULL && i->rc == PR_OK) {
        pr_config_unref(config);
        config = NULL;
        if (parse(i->what, i->text, &config, &own) != 0)
            config = NULL; /* `own` says why */
        e = own;
        check_access(i, user, e);
    }
    if (config != NULL)
        cli_check_files(config, i->what->offline ? CLI_CHECK_OFFLINE : i->what->errors_only ? CLI_CHECK_ERRORS : CLI_CHECK_ALL, e);
    pr_conf_errors_raise(e);
    int code = i->what->tell(e, user, i->what->data);
    pr_conf_errors_free(own);
    pr_config_unref(config);
    return code;
}

int cli_inspect(const struct cli *c, const struct cli_inspection *what)
{
    struct inspecting i = {.what = what, .text = what->text};
    struct pr_buf text = {0};
    if (what->text.ptr != NULL)
        i.rc = parse(what, what->text, &i.config, &i.errors);
    else
        i.rc = pr_config_load(what->file, &i.config, &i.errors);
    if (what->text.ptr == NULL && what->file != NULL && i.rc == PR_OK && cli_read_file(what->file, TEXT_MAX, &text, NULL) == 0)
        i.text = pr_buf_slice(&text);
    int code = cli_as_daemons(c, i.config, inspect_look, &i);
    pr_conf_errors_free(i.errors);
    pr_config_unref(i.config);
    pr_buf_wipe(&text);
    return code;
}

static int tell_unusable(const struct pr_conf_errors *e, const char *user, void *data)
{
    (void)data;
    if (user != NULL && e->n_errors > 0) {
        cli_print_errors(e);
        cli_note("correct this before the start. The daemons run as %s: a copied key needs `chown %s FILE`, and "
                 "certbot needs `--deploy-hook postrider-certbot-hook`", user, user);
    }
    return CLI_OK;
}

void cli_warn_of_unusable_files(const struct cli *c, const char *file)
{
    (void)cli_inspect(c, &(struct cli_inspection){.file = file, .in_use = true, .offline = true, .tell = tell_unusable});
}
