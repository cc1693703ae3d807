/* cmd_passwd.c - passwd set, delete, verify, list: the file of users of the ingress.
 *
 * A password comes from the terminal, without echo and twice, or is the first line of standard input; never from the
 * command line, which every process of the machine can read. */
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "common/auth/password.h"
#include "common/auth/users.h"
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/commands/secret_file.h"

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

int cli_read_password(bool twice, struct pr_buf *out)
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
        code = cli_read_password(true, &password);
    if (code == CLI_OK)
        code = make_line(c, login, pr_buf_slice(&password), &line);
    if (code == CLI_OK)
        code = cli_secret_file_change(c, PRINCIPAL_USER, login, pr_buf_slice(&line), &found);
    if (code == CLI_OK)
        (void)fprintf(stderr, "%s %s\n", c->args[0], found ? "has a new password" : "is added");
    pr_buf_wipe(&password);
    pr_buf_wipe(&line);
    return code;
}

int cli_cmd_passwd_delete(struct cli *c)
{
    bool found = false;
    int code = cli_secret_file_change(c, PRINCIPAL_USER, pr_slice_str(c->args[0]), pr_slice("", 0), &found);
    if (code == CLI_OK && !found)
        return cli_fail(CLI_NOTHING, "there is no login %s", c->args[0]);
    return code;
}

static int load(const struct cli *c, struct pr_users **ret)
{
    char *path = NULL, *error = NULL;
    int code = cli_secret_file_path(c, PRINCIPAL_USER, &path);
    if (code == CLI_OK && pr_users_load(path, ret, &error) != PR_OK)
        code = cli_fail(CLI_FAILED, "%s: %s", path, error);
    if (code == CLI_OK)
        cli_secret_file_notes(path, pr_users_notes(*ret));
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
        code = u == NULL ? cli_fail(CLI_NOTHING, "there is no login %s", c->args[0]) : cli_read_password(false, &password);
    }
    if (code == CLI_OK && !pr_password_verify(u->hash, pr_buf_slice(&password)))
        code = cli_fail(CLI_AUTH, "wrong password for %s", c->args[0]);
    if (code == CLI_OK && u->has_scram && !scram_fits(u, pr_buf_slice(&password)))
        code = cli_fail(CLI_AUTH, "the SCRAM keys of %s belong to a different password: set it again", c->args[0]);
    if (code == CLI_OK)
        (void)fprintf(stderr, "correct password for %s\n", c->args[0]);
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
