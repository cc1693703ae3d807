/* cmd_token.c - token new, delete, list: the file of tokens for applications that send over HTTP. A line is added with a single
 * write, so the rest of the file cannot be damaged. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/auth/tokens.h"
#include "common/base/alloc.h"
#include "common/base/text.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/commands/secret_file.h"

static int load(const char *path, struct pr_tokens **ret)
{
    char *text = NULL;
    int code = CLI_OK;
    if (access(path, F_OK) != 0 && errno == ENOENT)
        (void)!pr_tokens_parse(pr_slice("", 0), ret, &text);
    else if (pr_tokens_load(path, ret, &text) != PR_OK)
        code = cli_fail(CLI_FAILED, "%s: %s", path, text);
    if (code == CLI_OK)
        cli_secret_file_notes(path, pr_tokens_notes(*ret));
    pr_free(text);
    return code;
}

static bool known(const struct pr_tokens *t, const char *name)
{
    for (size_t i = 0; i < pr_tokens_count(t); i++)
        if (pr_slice_eq_str(pr_tokens_at(t, i)->name, name))
            return true;
    return false;
}

/* Gives a new file to the owner of its folder, so that a daemon without root rights can read a file created by root. */
static void cmd_token_give(int fd, const char *path)
{
    struct stat st;
    size_t slash = pr_slice_rfind(pr_slice_str(path), '/');
    char *folder = slash == SIZE_MAX ? pr_strdup(".") : pr_strndup(path, slash == 0 ? 1 : slash);
    if (geteuid() == 0 && stat(folder, &st) == 0)
        (void)!fchown(fd, st.st_uid, st.st_gid);
    pr_free(folder);
}

/* What is appended is UTF-8, so a file in UTF-16 becomes UTF-8 first. */
static int make_utf8(const char *path)
{
    struct pr_buf text = {NULL, 0, 0};
    struct pr_text_fault fault;
    struct stat st;
    int err = cli_read_file(path, PR_TOKENS_FILE_MAX, &text, &st);
    size_t before = text.len;
    if (err == 0 && pr_text_open_buf(&text, &fault) == 0 && text.len != before)
        err = cli_replace_file(path, pr_buf_slice(&text), &st);
    pr_buf_fini(&text);
    return err == 0 || err == ENOENT ? CLI_OK : cli_fail(CLI_FAILED, "cannot write %s: %s", path, strerrordesc_np(err));
}

/* Adds a line end first if the last line lacks one, as after editing by hand. */
static int append(const char *path, struct pr_slice line)
{
    struct pr_buf text = {NULL, 0, 0};
    struct stat st;
    char last = '\n';
    int fd = open(path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0640);
    if (fd < 0 || fstat(fd, &st) != 0)
        return cli_fail(CLI_FAILED, "cannot write %s: %s", path, strerrordesc_np(errno));
    if (st.st_size == 0)
        cmd_token_give(fd, path);
    else
        (void)!pread(fd, &last, 1, st.st_size - 1);
    pr_buf_str(&text, last == '\n' ? "" : "\n");
    pr_buf_add(&text, line);
    bool ok = write(fd, text.ptr, text.len) == (ssize_t)text.len && fsync(fd) == 0;
    int err = errno;
    (void)close(fd);
    pr_buf_fini(&text);
    return ok ? CLI_OK : cli_fail(CLI_FAILED, "cannot write %s: %s", path, strerrordesc_np(err));
}

/* The new line, with the settings and senders of the command line. */
static int make_line(const struct cli *c, struct pr_buf *secret, struct pr_buf *line)
{
    bool tenant = c->n_args > 1 && strpbrk(c->args[1], "=@") == NULL;
    struct pr_tokens *parsed = NULL;
    char *error = NULL;
    int code = CLI_OK;
    if (pr_token_make(pr_slice_str(c->args[0]), pr_slice_str(tenant ? c->args[1] : "default"), secret, line) != PR_OK)
        return cli_fail(CLI_USAGE, "a name and a tenant are words of letters, digits, dots, hyphens and underscores");
    line->len--; /* the line end */
    for (unsigned i = tenant ? 2 : 1; i < c->n_args; i++)
        pr_buf_printf(line, " %s", c->args[i]);
    pr_buf_char(line, '\n');
    if (pr_tokens_parse(pr_buf_slice(line), &parsed, &error) != PR_OK)
        code = cli_fail(CLI_USAGE, "%s", error);
    else if (pr_tokens_count(parsed) != 1 || pr_tokens_notes(parsed)[0] != '\0')
        code = cli_fail(CLI_USAGE, "%s", pr_tokens_notes(parsed)[0] == '\0' ? "an argument contains a line break" : pr_tokens_notes(parsed) + strlen("line 1: "));
    pr_free(error);
    pr_tokens_unref(parsed);
    return code;
}

int cli_cmd_token_new(struct cli *c)
{
    struct pr_buf secret = {NULL, 0, 0}, line = {NULL, 0, 0};
    struct pr_tokens *tokens = NULL;
    char *path = NULL;
    int code = cli_secret_file_path(c, PRINCIPAL_TOKEN, &path);
    int lock = code == CLI_OK ? cli_secret_file_lock(path) : -1; /* against token delete; appending works without it */
    if (code == CLI_OK)
        code = load(path, &tokens);
    if (code == CLI_OK && known(tokens, c->args[0]))
        code = cli_fail(CLI_REFUSED, "%s already exists in %s: choose another name, or delete it first", c->args[0], path);
    if (code == CLI_OK)
        code = make_line(c, &secret, &line);
    if (code == CLI_OK)
        code = make_utf8(path);
    if (code == CLI_OK)
        code = append(path, pr_buf_slice(&line));
    if (code == CLI_OK) {
        pr_buf_char(&secret, '\n');
        code = cli_print(&secret);
    }
    if (lock >= 0)
        (void)close(lock);
    pr_buf_wipe(&secret);
    pr_buf_fini(&line);
    pr_tokens_unref(tokens);
    pr_free(path);
    return code;
}

int cli_cmd_token_delete(struct cli *c)
{
    bool found = false;
    int code = cli_secret_file_change(c, PRINCIPAL_TOKEN, pr_slice_str(c->args[0]), pr_slice("", 0), &found);
    return code == CLI_OK && !found ? cli_fail(CLI_NOTHING, "there is no token of this name: see postrider token list") : code;
}

/* As they are in the file. */
static void add_settings(const struct principal *one, struct pr_buf *out)
{
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        if (i != MAIL_MARK_TENANT && one->marks.of[i].len > 0)
            pr_buf_printf(out, "%s%s=%.*s", out->len > 0 ? " " : "", pr_mail_mark_names[i], PR_SLICE_ARG(one->marks.of[i]));
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        if ((one->may >> i & 1) != 0)
            pr_buf_printf(out, "%smay_set=%s", out->len > 0 ? " " : "", pr_mail_mark_names[i]);
    if (one->rules && one->may == 0)
        pr_buf_printf(out, "%smay_set=none", out->len > 0 ? " " : "");
}

static void print_token(const struct cli *c, const struct principal *one, struct cli_table *t, struct pr_buf *out)
{
    struct pr_slice senders = one->senders.len > 0 ? one->senders : PR_SLICE_LIT("*");
    struct pr_slice tenant = one->marks.of[MAIL_MARK_TENANT];
    struct pr_buf settings = {0};
    add_settings(one, &settings);
    json_t *o;
    switch (c->output) {
    case CLI_JSON:
    case CLI_JSONL:
        o = json_pack("{s:s%, s:s%, s:s%, s:s}", "name", one->name.ptr, one->name.len, "tenant", tenant.ptr, tenant.len,
                      "senders", senders.ptr, senders.len, "settings", pr_buf_cstr(&settings));
        cli_api_dump(o, true, out);
        json_decref(o);
        break;
    case CLI_NAME:
        pr_buf_printf(out, "%.*s\n", PR_SLICE_ARG(one->name));
        break;
    case CLI_TABLE:
        cli_table_row(t);
        cli_table_cell(t, "%.*s", PR_SLICE_ARG(one->name));
        cli_table_cell(t, "%.*s", PR_SLICE_ARG(tenant));
        cli_table_cell(t, "%.*s", PR_SLICE_ARG(senders));
        cli_table_cell(t, "%s", pr_buf_cstr(&settings));
        break;
    }
    pr_buf_fini(&settings);
}

int cli_cmd_token_list(struct cli *c)
{
    static const char *const headers[] = {"NAME", "TENANT", "SENDERS", "SETTINGS", NULL};
    struct pr_tokens *tokens = NULL;
    struct pr_buf out = {NULL, 0, 0};
    struct cli_table t;
    char *path = NULL;
    int code = cli_secret_file_path(c, PRINCIPAL_TOKEN, &path);
    if (code == CLI_OK)
        code = load(path, &tokens);
    if (code == CLI_OK && access(path, F_OK) != 0)
        cli_note("there is no %s yet: postrider token new makes it", path);
    cli_table_init(&t, headers, !cli_has(c, CLI_NO_HEADERS));
    for (size_t i = 0; code == CLI_OK && i < pr_tokens_count(tokens); i++) {
        if (c->output == CLI_JSON)
            pr_buf_char(&out, i == 0 ? '[' : ',');
        print_token(c, pr_tokens_at(tokens, i), &t, &out);
    }
    if (code == CLI_OK && c->output == CLI_TABLE)
        cli_table_print(&t, &out);
    else if (code == CLI_OK && c->output == CLI_JSON)
        pr_buf_str(&out, out.len == 0 ? "[]\n" : "]\n");
    if (code == CLI_OK)
        code = cli_print(&out);
    cli_table_fini(&t);
    pr_buf_fini(&out);
    pr_tokens_unref(tokens);
    pr_free(path);
    return code;
}
