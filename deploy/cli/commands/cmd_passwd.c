/* cmd_passwd.c - passwd set, delete, verify, list: the file of users of the ingress.
 *
 * A password comes from the terminal, without echo and twice, or is the first line of standard input; never from the
 * command line, which every process of the machine can read. The new file is checked first and then replaces the old
 * one in one step, so readers see either the old or the new one. A lock on the folder makes other writers wait. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "common/auth/password.h"
#include "common/auth/users.h"
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/text.h"
#include "common/mail/address.h"
#include "common/sys/file.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/base/table.h"

/* ---- the file ---- */

/* The file given by --file or the configuration; the caller frees the name. Links are resolved, so that their target is
 * replaced. */
static int users_path(const struct cli *c, char **ret)
{
    struct pr_config *config = NULL;
    const char *path = c->values[CLI_FILE];
    int code = CLI_OK;
    if (path == NULL) {
        code = cli_load_config(c, false, &config);
        path = code == CLI_OK ? config->ingress.auth.users : NULL;
        if (code == CLI_OK && path == NULL)
            code = cli_fail(CLI_USAGE, "which file? The configuration names none: set ingress.auth.users, or use --file FILE");
    }
    if (code == CLI_OK) {
        char *real = realpath(path, NULL);
        *ret = pr_strdup(real == NULL ? path : real);
        pr_free(real);
    }
    pr_config_unref(config);
    return code;
}

/* ---- passwords ---- */

/* Reads one line, at most one octet longer than a password may be; false: there is none. */
static bool read_line(struct pr_buf *out)
{
    char ch;
    ssize_t n;
    pr_buf_clear(out);
    (void)pr_buf_reserve(out, PR_PASSWORD_MAX + 2);
    while ((n = read(STDIN_FILENO, &ch, 1)) == 1 && ch != '\n')
        if (out->len <= PR_PASSWORD_MAX)
            pr_buf_char(out, ch);
    /* Files and programs from Windows end a line with CR LF and may begin with a byte-order mark. */
    if (!isatty(STDIN_FILENO)) {
        if (out->len > 0 && out->ptr[out->len - 1] == '\r')
            out->len--;
        if (pr_slice_starts(pr_buf_slice(out), PR_SLICE_LIT("\xef\xbb\xbf")))
            pr_buf_consume(out, 3);
    }
    return n == 1 || out->len > 0;
}

static bool ask(const char *prompt, struct pr_buf *out)
{
    struct termios old, quiet;
    bool terminal = tcgetattr(STDIN_FILENO, &old) == 0;
    if (terminal) {
        quiet = old;
        quiet.c_lflag &= ~(tcflag_t)ECHO;
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &quiet);
        (void)fputs(prompt, stderr);
    }
    bool ok = read_line(out);
    if (terminal) {
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &old);
        (void)fputc('\n', stderr);
    }
    return ok;
}

static int get_password(bool twice, struct pr_buf *out)
{
    struct pr_buf again = {NULL, 0, 0};
    int code = CLI_OK;
    if (!ask("Password: ", out))
        code = cli_fail(CLI_USAGE, "no password on standard input");
    else if (!pr_password_usable(pr_buf_slice(out)))
        code = cli_fail(CLI_USAGE, "a password has 1 to %d octets, none of them NUL", PR_PASSWORD_MAX);
    else if (twice && isatty(STDIN_FILENO) &&
             (!ask("Again: ", &again) || !pr_slice_eq(pr_buf_slice(out), pr_buf_slice(&again))))
        code = cli_fail(CLI_USAGE, "the passwords differ; nothing was changed");
    pr_buf_wipe(&again);
    return code;
}

/* ---- changing ---- */

/* Another spelling of the domain is the same user, whose old password must not stay. */
static bool is_same_user(struct pr_slice a, struct pr_slice b)
{
    size_t at = pr_slice_rfind(a, '@');
    if (at == SIZE_MAX || at != pr_slice_rfind(b, '@'))
        return pr_slice_eq(a, b);
    return pr_slice_eq(pr_slice_head(a, at), pr_slice_head(b, at)) && pr_mail_domain_eq(pr_slice_from(a, at + 1), pr_slice_from(b, at + 1));
}

/* Replaces the line of login by `line`, appends it if there was none, or removes it if `line` is empty. True if there
 * was one. */
static bool replace_line(struct pr_slice text, struct pr_slice login, struct pr_slice line, struct pr_buf *out)
{
    bool found = false;
    while (text.len > 0) {
        struct pr_slice old;
        (void)pr_text_line(&text, &old);
        if (!is_same_user(pr_user_line_login(old), login)) {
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

/* Prints one line for each line that is ignored; the others are used. */
static void say_notes(const char *path, const struct pr_users *users)
{
    struct pr_slice rest = pr_slice_str(pr_users_notes(users)), line;
    while (pr_text_line(&rest, &line))
        cli_note("%s: %.*s", path, PR_SLICE_ARG(line));
}

static int loads(const char *path, struct pr_slice text)
{
    struct pr_users *users = NULL;
    char *error = NULL;
    int code = CLI_OK;
    if (pr_users_parse(text, &users, &error) != PR_OK)
        code = cli_fail(CLI_FAILED, "%s: %s; nothing is changed", path, error);
    else
        say_notes(path, users);
    pr_free(error);
    pr_users_unref(users);
    return code;
}

/* Call this with the folder locked. line empty: delete. */
static int change_locked(const char *path, struct pr_slice login, struct pr_slice line, bool *ret_found)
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
        *ret_found = replace_line(pr_buf_slice(&old), login, line, &now);
        code = loads(path, pr_buf_slice(&now));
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

static int change(const struct cli *c, struct pr_slice login, struct pr_slice line, bool *ret_found)
{
    char *path = NULL;
    int code = users_path(c, &path);
    if (code != CLI_OK)
        return code;
    char *folder = pr_file_dir_of(path);
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_EX) != 0)
        code = cli_fail(CLI_FAILED, "cannot lock %s: %s", folder, strerrordesc_np(errno));
    if (code == CLI_OK)
        code = change_locked(path, login, line, ret_found);
    if (code == CLI_OK)
        (void)fsync(fd);
    if (fd >= 0)
        (void)close(fd);
    pr_free(folder);
    pr_free(path);
    return code;
}

/* ---- commands ---- */

static int check_login(struct pr_slice login)
{
    if (pr_login_valid(login))
        return CLI_OK;
    return cli_fail(CLI_USAGE, "a login has 1 to %d octets of UTF-8 without spaces and colons, and does not begin with #", PR_LOGIN_MAX);
}

static int make_line(const struct cli *c, struct pr_slice login, struct pr_slice password, struct pr_buf *line)
{
    struct pr_scram_keys keys;
    char *hash = NULL;
    bool scram = !cli_has(c, CLI_NO_SCRAM);
    if (pr_password_hash(password, &hash) != PR_OK || (scram && pr_scram_make(password, &keys) != PR_OK))
        return cli_fail(CLI_FAILED, "cannot get random numbers");
    pr_user_format(login, hash, scram ? &keys : NULL, line);
    pr_wipe(&keys, sizeof keys);
    pr_free(hash);
    return CLI_OK;
}

int cli_cmd_passwd_set(struct cli *c)
{
    struct pr_slice login = pr_slice_str(c->args[0]);
    struct pr_buf password = {NULL, 0, 0}, line = {NULL, 0, 0};
    bool found = false;
    int code = check_login(login);
    if (code == CLI_OK)
        code = get_password(true, &password);
    if (code == CLI_OK)
        code = make_line(c, login, pr_buf_slice(&password), &line);
    if (code == CLI_OK)
        code = change(c, login, pr_buf_slice(&line), &found);
    if (code == CLI_OK)
        (void)fprintf(stderr, "%s %s\n", c->args[0], found ? "has a new password" : "is added");
    pr_buf_wipe(&password);
    pr_buf_wipe(&line);
    return code;
}

int cli_cmd_passwd_delete(struct cli *c)
{
    bool found = false;
    int code = change(c, pr_slice_str(c->args[0]), pr_slice("", 0), &found);
    if (code == CLI_OK && !found)
        return cli_fail(CLI_NOTHING, "there is no login %s", c->args[0]);
    return code;
}

static int load(const struct cli *c, struct pr_users **ret)
{
    char *path = NULL, *error = NULL;
    int code = users_path(c, &path);
    if (code == CLI_OK && pr_users_load(path, ret, &error) != PR_OK)
        code = cli_fail(CLI_FAILED, "%s: %s", path, error);
    if (code == CLI_OK)
        say_notes(path, *ret);
    pr_free(error);
    pr_free(path);
    return code;
}

static bool scram_fits(const struct pr_user *u, struct pr_slice password)
{
    struct pr_scram_keys k;
    pr_scram_derive(password, pr_slice(u->scram.salt, u->scram.salt_len), u->scram.iterations, &k);
    bool fits = pr_slice_eq_secret(pr_slice(k.stored, sizeof k.stored), pr_slice(u->scram.stored, sizeof k.stored));
    pr_wipe(&k, sizeof k);
    return fits;
}

int cli_cmd_passwd_verify(struct cli *c)
{
    struct pr_users *users = NULL;
    struct pr_buf password = {NULL, 0, 0};
    const struct pr_user *u = NULL;
    int code = load(c, &users);
    if (code == CLI_OK) {
        u = pr_users_find(users, pr_slice_str(c->args[0]));
        code = u == NULL ? cli_fail(CLI_NOTHING, "there is no login %s", c->args[0]) : get_password(false, &password);
    }
    if (code == CLI_OK && !pr_password_verify(u->hash, pr_buf_slice(&password)))
        code = cli_fail(CLI_AUTH, "not the password of %s", c->args[0]);
    if (code == CLI_OK && u->has_scram && !scram_fits(u, pr_buf_slice(&password)))
        code = cli_fail(CLI_AUTH, "the SCRAM keys of %s are of another password: set it again", c->args[0]);
    if (code == CLI_OK)
        (void)fprintf(stderr, "the password of %s\n", c->args[0]);
    pr_buf_wipe(&password);
    pr_users_unref(users);
    return code;
}

int cli_cmd_passwd_list(struct cli *c)
{
    struct pr_users *users = NULL;
    struct pr_buf out = {NULL, 0, 0};
    int code = load(c, &users);
    bool json = c->output == CLI_JSON || c->output == CLI_JSONL;
    for (size_t i = 0; code == CLI_OK && i < pr_users_count(users); i++) {
        const struct pr_user *u = pr_users_at(users, i);
        cli_json_next_row(c, &out);
        if (json)
            pr_json_spaced(&out, J_OBJECT(NULL, J_SLICE("login", u->login), J_BOOL("scram", u->has_scram)));
        else
            pr_buf_printf(&out, "%.*s%s\n", PR_SLICE_ARG(u->login), c->output == CLI_NAME || u->has_scram ? "" : "  (no SCRAM keys)");
    }
    cli_json_end_rows(c, &out);
    if (code == CLI_OK)
        code = cli_print(&out);
    pr_buf_fini(&out);
    pr_users_unref(users);
    return code;
}
