#include "deploy/cli/commands/dkim_rotation.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/delivery/sender/sender.h"
#include "deploy/cli/commands/dkim_records.h"
#include "deploy/cli/dns.h"
#include "deploy/cli/file.h"

enum { PROGRESS_MAX = 64 * 1024, LOOK_UP_MS = 5000, PROGRAM_MS = 120000 };

const char *cli_rotation_text(struct rotation *r, const char *fmt, ...)
{
    struct pr_buf b = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&b, fmt, ap);
    va_end(ap);
    const char *text = pr_arena_cstr(&r->arena, pr_buf_slice(&b));
    pr_buf_fini(&b);
    return text;
}

const char *cli_rotation_name(struct rotation *r, const struct rotation_key *k)
{
    return cli_rotation_text(r, "%s._domainkey.%s", k->selector, r->domain);
}

/* ---- the progress ---- */

#define KEY_FORM "{s:s, s:s, s:s}"
#define PROGRESS_FORM "{s:" KEY_FORM ", s:" KEY_FORM ", s:i, s:b, s:I, s:I}"

static void keep_key(struct rotation *r, const struct rotation_key *from, struct rotation_key *to)
{
    *to = (struct rotation_key){cli_rotation_text(r, "%s", from->selector), cli_rotation_text(r, "%s", from->file),
                                cli_rotation_text(r, "%s", from->record)};
}

int cli_rotation_load(struct rotation *r)
{
    struct pr_buf text = {0};
    struct rotation_key a, b;
    json_int_t seen = 0, switched = 0;
    int bits = 0, published = 0, code = CLI_OK, err = cli_read_file(r->path, PROGRESS_MAX, &text, NULL);
    json_t *o = err != 0 ? NULL : json_loads(pr_buf_cstr(&text), 0, NULL);
    if (err != 0) {
        code = err == ENOENT ? CLI_NOTHING : cli_fail(CLI_FAILED, "%s: %s", r->path, strerrordesc_np(err));
    } else if (o == NULL || json_unpack(o, PROGRESS_FORM, "old", "selector", &a.selector, "key_file", &a.file, "record", &a.record, "new",
                                        "selector", &b.selector, "key_file", &b.file, "record", &b.record, "bits", &bits, "published",
                                        &published, "seen_ms", &seen, "switched_ms", &switched) != 0) {
        code = cli_fail(CLI_FAILED, "%s is damaged: remove it to begin again", r->path);
    } else {
        keep_key(r, &a, &r->old);
        keep_key(r, &b, &r->new_);
        r->bits = (unsigned)bits;
        r->published = published != 0;
        r->seen_ms = (uint64_t)seen;
        r->switched_ms = (uint64_t)switched;
    }
    json_decref(o);
    pr_buf_fini(&text);
    return code;
}

int cli_rotation_save(const struct rotation *r)
{
    const struct rotation_key *a = &r->old, *b = &r->new_;
    json_t *o = json_pack(PROGRESS_FORM, "old", "selector", a->selector, "key_file", a->file, "record", a->record, "new", "selector",
                          b->selector, "key_file", b->file, "record", b->record, "bits", (int)r->bits, "published", (int)r->published,
                          "seen_ms", (json_int_t)r->seen_ms, "switched_ms", (json_int_t)r->switched_ms);
    char *text = o == NULL ? NULL : json_dumps(o, JSON_INDENT(2));
    int err = text == NULL ? EILSEQ : cli_replace_file(r->path, pr_slice_str(text), NULL);
    free(text);
    json_decref(o);
    return err == 0 ? CLI_OK : cli_fail(CLI_FAILED, "cannot write %s: %s", r->path, strerrordesc_np(err));
}

/* ---- asking the DNS ---- */

static enum rotation_seen ask_server(const char *server, const char *name, const char *record, const char **ret_why)
{
    struct pr_buf found = {0};
    const char *why = "another key is published";
    int rc = cli_dns_txt(server, name, LOOK_UP_MS, &found, &why);
    bool same = rc == 0 && cli_dkim_same_key(pr_slice_str(record), pr_buf_slice(&found));
    pr_buf_fini(&found);
    if (!same)
        *ret_why = rc == 0 ? "another key is published" : why;
    return same ? ROTATION_EVERYWHERE : rc == 0 || rc == PR_ENOTFOUND ? ROTATION_NOWHERE : ROTATION_UNSURE;
}

enum rotation_seen cli_rotation_look_up(struct rotation *r, const struct rotation_key *k, const char **ret_why)
{
    struct pr_buf servers = {0};
    const char *name = cli_rotation_name(r, k);
    enum rotation_seen all = ROTATION_UNSURE;
    *ret_why = "";
    if (cli_dkim_servers(r->c, &servers) == CLI_OK && servers.len == 0)
        all = ask_server("", name, k->record, ret_why);
    for (struct pr_slice rest = pr_buf_slice(&servers); rest.len > 0;) {
        bool first = rest.len == servers.len;
        enum rotation_seen one = ask_server(pr_arena_cstr(&r->arena, pr_slice_cut(rest, ',', &rest)), name, k->record, ret_why);
        all = first || one == all ? one : ROTATION_UNSURE;
    }
    pr_buf_fini(&servers);
    return all;
}

/* ---- changing it ---- */

static void write_commands(struct rotation *r, const struct rotation_key *k, bool add, struct pr_buf *out)
{
    const struct pr_conf_rotation *how = &r->config->dkim.rotation;
    const char *name = cli_rotation_name(r, k);
    struct pr_buf line = {0};
    for (size_t i = 0; i < how->n_preamble; i++)
        pr_buf_printf(out, "%s\n", how->preamble[i]);
    pr_sender_txt_line(name, pr_slice_str(k->record), &line);
    if (add)
        pr_buf_printf(out, "update add %s. %llu%s\n", name, (unsigned long long)(how->ttl_ms / 1000), pr_buf_cstr(&line) + strlen(name) + 1);
    else
        pr_buf_printf(out, "update delete %s. IN TXT\n", name);
    pr_buf_str(out, "send\n");
    pr_buf_fini(&line);
}

/* Ours, and what the commands say, for programs that are not nsupdate. */
static char **make_environment(struct rotation *r, const struct rotation_key *k, bool add)
{
    const char *const own[] = {cli_rotation_text(r, "POSTRIDER_DKIM_ACTION=%s", add ? "add" : "remove"),
                               cli_rotation_text(r, "POSTRIDER_DKIM_NAME=%s", cli_rotation_name(r, k)),
                               cli_rotation_text(r, "POSTRIDER_DKIM_RECORD=%s", k->record)};
    size_t n = 0, at = PR_ARRAY_LEN(own);
    while (environ[n] != NULL)
        n++;
    char **all = pr_arena_zalloc(&r->arena, (n + at + 1) * sizeof *all);
    memcpy(all, own, sizeof own);
    for (size_t i = 0; i < n; i++)
        if (!pr_slice_starts(pr_slice_str(environ[i]), PR_SLICE_LIT("POSTRIDER_DKIM_")))
            all[at++] = environ[i];
    return all;
}

/* Returns 0 or an errno. What the program prints goes to standard error, because our output may be JSON. */
static int start_program(char *const *argv, char *const *envp, struct pr_slice input, pid_t *ret)
{
    posix_spawn_file_actions_t actions;
    int fd = memfd_create("commands", MFD_CLOEXEC);
    if (fd < 0)
        return errno;
    int err = pwrite(fd, input.ptr, input.len, 0) == (ssize_t)input.len ? posix_spawn_file_actions_init(&actions) : EIO;
    if (err == 0) {
        (void)posix_spawn_file_actions_adddup2(&actions, fd, STDIN_FILENO);
        (void)posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
        err = posix_spawn(ret, argv[0], &actions, NULL, argv, envp);
        (void)posix_spawn_file_actions_destroy(&actions);
    }
    (void)close(fd);
    return err;
}

static int await_program(const char *program, pid_t pid)
{
    int status = 0;
    pid_t ended;
    for (uint64_t until = cli_now_ms() + PROGRAM_MS; (ended = waitpid(pid, &status, WNOHANG)) == 0; cli_sleep_ms(20))
        if (cli_now_ms() > until) {
            (void)kill(pid, SIGKILL);
            (void)waitpid(pid, &status, 0);
            return cli_fail(CLI_FAILED, "%s has not ended within %d seconds: run this command again", program, PROGRAM_MS / 1000);
        }
    if (ended == pid && WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return CLI_OK;
    return cli_fail(CLI_FAILED, "%s ended with %s %d: remove the cause, and run this command again", program,
                    WIFSIGNALED(status) ? "signal" : "exit code", WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
}

int cli_rotation_run_program(struct rotation *r, const struct rotation_key *k, bool add)
{
    const struct pr_conf_rotation *how = &r->config->dkim.rotation;
    char **argv = pr_arena_zalloc(&r->arena, (how->n_program + 1) * sizeof *argv);
    struct pr_buf commands = {0};
    pid_t pid = -1;
    memcpy(argv, how->program, how->n_program * sizeof *argv);
    write_commands(r, k, add, &commands);
    int err = start_program(argv, make_environment(r, k, add), pr_buf_slice(&commands), &pid);
    pr_buf_fini(&commands);
    return err == 0 ? await_program(argv[0], pid)
                    : cli_fail(CLI_FAILED, "cannot run %s (dkim.rotation.program): %s", argv[0], strerrordesc_np(err));
}
