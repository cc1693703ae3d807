#include "deploy/cli/commands/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/auth/tokens.h"
#include "common/auth/users.h"
#include "common/base/alloc.h"
#include "common/base/text.h"
#include "common/mail/address.h"
#include "common/sys/file.h"
#include "deploy/cli/base/file.h"

int cli_secret_file_path(const struct cli *c, enum principal_source of, char **ret)
{
    struct pr_config *config = NULL;
    const char *path = c->values[CLI_FILE];
    int code = CLI_OK;
    if (path == NULL) {
        code = cli_load_config(c, of == PRINCIPAL_TOKEN, &config);
        if (code == CLI_OK)
            path = of == PRINCIPAL_TOKEN ? config->ingress.http.tokens : config->ingress.auth.users;
        if (code == CLI_OK && path == NULL)
            code = cli_fail(CLI_USAGE, "no file is configured: set %s, or use --file FILE",
                            of == PRINCIPAL_TOKEN ? "ingress.http.tokens" : "ingress.auth.users");
    }
    if (code == CLI_OK) {
        char *real = realpath(path, NULL);
        *ret = pr_strdup(real == NULL ? path : real);
        pr_free(real);
    }
    pr_config_unref(config);
    return code;
}

/* Another spelling of the domain is the same user, whose old password must not stay. */
static bool is_same_user(struct pr_slice a, struct pr_slice b)
{
    size_t at = pr_slice_rfind(a, '@');
    if (at == SIZE_MAX || at != pr_slice_rfind(b, '@'))
        return pr_slice_eq(a, b);
    return pr_slice_eq(pr_slice_head(a, at), pr_slice_head(b, at)) &&
           pr_mail_domain_eq(pr_slice_from(a, at + 1), pr_slice_from(b, at + 1));
}

/* True if the name had a line. */
static bool replace_line(enum principal_source of, struct pr_slice text, struct pr_slice name, struct pr_slice line,
                         struct pr_buf *out)
{
    bool found = false;
    while (text.len > 0) {
        struct pr_slice old;
        (void)pr_text_line(&text, &old);
        if (name.len == 0 ||
            !is_same_user(of == PRINCIPAL_TOKEN ? pr_token_line_name(old) : pr_user_line_login(old), name)) {
            pr_buf_add(out, old);
            pr_buf_char(out, '\n');
        } else if (!found) {
            found = true;
            pr_buf_add(out, line);
        }
    }
    if (!found)
        pr_buf_add(out, line);
    return found;
}

void cli_secret_file_notes(const char *path, const char *notes)
{
    struct pr_slice rest = pr_slice_str(notes), line;
    while (pr_text_line(&rest, &line))
        cli_note("%s: %.*s", path, PR_SLICE_ARG(line));
}

static int check_users(const char *path, struct pr_slice text)
{
    struct pr_users *users = NULL;
    char *error = NULL;
    int code = CLI_OK;
    if (pr_users_parse(text, &users, &error) != PR_OK)
        code = cli_fail(CLI_FAILED, "%s: %s; nothing is changed", path, error);
    else
        cli_secret_file_notes(path, pr_users_notes(users));
    pr_free(error);
    pr_users_unref(users);
    return code;
}

/* Call this with the folder locked. line empty: delete. */
static int change_locked(enum principal_source of, const char *path, struct pr_slice name, struct pr_slice line,
                         bool *ret_found)
{
    struct pr_buf old = {NULL, 0, 0}, now = {NULL, 0, 0};
    struct stat st;
    struct pr_text_fault fault;
    int code = CLI_OK, err = cli_read_file(path, PR_USERS_FILE_MAX, &old, &st);
    bool is_new = err == ENOENT;
    if (err != 0 && !(is_new && line.len > 0))
        code = cli_fail(CLI_FAILED, "cannot read %s: %s", path, strerrordesc_np(err));
    if (code == CLI_OK && pr_text_open_buf(&old, &fault) != 0)
        code = cli_fail(CLI_FAILED, "%s: %s; nothing is changed", path, fault.text);
    if (code == CLI_OK) {
        *ret_found = replace_line(of, pr_buf_slice(&old), name, line, &now);
        code = of == PRINCIPAL_USER ? check_users(path, pr_buf_slice(&now)) : CLI_OK;
    }
    if (code == CLI_OK && (*ret_found || line.len > 0)) {
        err = cli_replace_file(path, pr_buf_slice(&now), is_new ? NULL : &st);
        if (err != 0)
            code = cli_fail(CLI_FAILED, "cannot write %s: %s", path, strerrordesc_np(err));
    }
    pr_buf_wipe(&old);
    pr_buf_wipe(&now);
    return code;
}

int cli_secret_file_lock(const char *path)
{
    char *folder = pr_file_dir_of(path);
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    pr_free(folder);
    if (fd < 0 || flock(fd, LOCK_EX) == 0)
        return fd;
    (void)close(fd);
    return -1;
}

int cli_secret_file_change(const struct cli *c, enum principal_source of, struct pr_slice name, struct pr_slice line,
                           bool *ret_found)
{
    char *path = NULL;
    int code = cli_secret_file_path(c, of, &path);
    if (code != CLI_OK)
        return code;
    int fd = cli_secret_file_lock(path);
    if (fd < 0)
        code = cli_fail(CLI_FAILED, "cannot lock the directory of %s: %s", path, strerrordesc_np(errno));
    if (code == CLI_OK)
        code = change_locked(of, path, name, line, ret_found);
    if (code == CLI_OK)
        (void)fsync(fd);
    if (fd >= 0)
        (void)close(fd);
    pr_free(path);
    return code;
}
