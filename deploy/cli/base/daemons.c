#include "deploy/cli/base/daemons.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/joined.h"
#include "common/daemon/resources.h"
#include "common/join/token.h"
#include "common/sys/file.h"
#include "common/sys/spawn.h"
#include "deploy/cli/base/maildrop.h"

int cli_node_user(const char *name, struct cli_node_user *ret)
{
    *ret = (struct cli_node_user){0};
    if (geteuid() != 0)
        return name == NULL ? CLI_OK : cli_fail(CLI_USAGE, "only root can run the daemons as another user");
    const struct passwd *pw = getpwnam(name != NULL ? name : "postrider");
    if (pw == NULL && name == NULL)
        pw = getpwnam("nobody");
    if (pw == NULL)
        return cli_fail(CLI_FAILED, "there is no user %s", name != NULL ? name : "nobody");
    if (pw->pw_uid == 0)
        return cli_fail(CLI_USAGE, "the daemons do not run as root");
    *ret = (struct cli_node_user){pw->pw_uid, pw->pw_gid, pr_strdup(pw->pw_name)};
    return CLI_OK;
}

void cli_node_user_fini(struct cli_node_user *u)
{
    pr_free(u->name);
    u->name = NULL;
}

bool cli_node_make_dir(const char *path, const struct cli_node_user *u)
{
    struct pr_slice rest = pr_slice_str(path);
    struct pr_buf sofar = {0};
    bool ok = true;
    while (ok && rest.ptr != NULL) {
        struct pr_slice part = pr_slice_cut(rest, '/', &rest);
        pr_buf_add(&sofar, part);
        if (part.len > 0 && mkdir(pr_buf_cstr(&sofar), rest.ptr == NULL ? 0750 : 0755) != 0)
            ok = errno == EEXIST || errno == EROFS;
        pr_buf_char(&sofar, '/');
    }
    pr_buf_fini(&sofar);
    struct stat st;
    if (!ok || stat(path, &st) != 0)
        return false;
    if (!S_ISDIR(st.st_mode)) {
        errno = ENOTDIR;
        return false;
    }
    /* Change the owner only of folders owned by root; any other owner was set on purpose. */
    return u->uid == 0 || st.st_uid != 0 || chown(path, u->uid, u->gid) == 0;
}

int cli_node_create_file(const char *path, struct pr_slice text, mode_t mode, const struct cli_node_user *user)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return cli_fail(errno == EEXIST ? CLI_REFUSED : CLI_FAILED, "%s: %s", path,
                        errno == EEXIST ? "is there already, and may be in use" : strerrordesc_np(errno));
    bool fine = fchmod(fd, mode) == 0 && write(fd, text.ptr, text.len) == (ssize_t)text.len && fsync(fd) == 0;
    if (fine && user->uid != 0)
        fine = fchown(fd, user->uid, user->gid) == 0;
    int error = errno;
    (void)close(fd);
    if (fine)
        return CLI_OK;
    (void)unlink(path);
    return cli_fail(CLI_FAILED, "%s: %s", path, strerrordesc_np(error));
}

/* Tests in a child process, as the user, whether it can use the folders and read the file. Returns the index of the
 * first that fails, or n. */
static size_t first_unusable(const struct cli_node_user *u, const char *const *paths, const int *modes, size_t n)
{
    pid_t pid = fork();
    if (pid == 0) {
        if (u->uid != 0 && (initgroups(u->name, u->gid) != 0 || setgid(u->gid) != 0 || setuid(u->uid) != 0))
            _exit(0);
        size_t i = 0;
        while (i < n && (paths[i] == NULL || access(paths[i], modes[i]) == 0))
            i++;
        _exit((int)i);
    }
    int status = 0;
    if (pid < 0 || waitpid(pid, &status, 0) != pid || !WIFEXITED(status))
        return 0;
    return (size_t)WEXITSTATUS(status);
}

/* sendmail is disabled: closes the folder, because mail that users leave there would never be sent. Reports mail that
 * is waiting already. */
static void close_spool(const char *dir)
{
    struct stat st;
    char **names = NULL;
    size_t n = 0;
    if (stat(dir, &st) != 0 || !S_ISDIR(st.st_mode))
        return;
    if ((st.st_mode & (S_IWGRP | S_IWOTH)) != 0 && chmod(dir, 0700) != 0)
        cli_note("cannot close the folder %s: %s (sendmail.enabled is false)", dir, strerrordesc_np(errno));
    if (cli_maildrop_list(dir, 10000, &names, &n) != PR_OK)
        return;
    if (n > 0)
        cli_note("%zu message%s in %s until sendmail.enabled is true again, or `postrider postsuper -d ID` deletes %s", n,
                 n == 1 ? " waits" : "s wait", dir, n == 1 ? "it" : "them");
    cli_maildrop_list_free(names, n);
}

/* Makes the folder of the sendmail command. The daemons work without it, so a failure is only reported. */
static void make_spool(const struct pr_config *config, const struct cli_node_user *u)
{
    const char *dir = config->sendmail.spool;
    struct stat st;
    if (!config->sendmail.enabled) {
        close_spool(dir);
        return;
    }
    bool made = cli_node_make_dir(dir, u) && stat(dir, &st) == 0;
    if (!made || ((st.st_mode & 07777) != MAILDROP_MODE && chmod(dir, MAILDROP_MODE) != 0))
        cli_note("the sendmail command will not work: cannot use the folder %s: %s (sendmail.spool)", dir, strerrordesc_np(errno));
}

int cli_node_prepare(const struct pr_config *config, const char *file, const struct cli_node_user *u)
{
    const char *const paths[] = {config->data_dir, config->runtime_dir, file};
    const int modes[] = {R_OK | W_OK | X_OK, R_OK | W_OK | X_OK, R_OK};
    for (size_t i = 0; i < 2; i++)
        if (!cli_node_make_dir(paths[i], u))
            return cli_fail(CLI_FAILED, "cannot use the folder %s: %s", paths[i], strerrordesc_np(errno));
    make_spool(config, u);
    struct pr_arena arena = {0};
    const char *copy = pr_joined_copy_dir(config, &arena);
    if (copy != NULL && access(copy, F_OK) != 0) /* the scheduler fills it, or says that it cannot */
        (void)cli_node_make_dir(copy, u);
    pr_arena_fini(&arena);
    size_t bad = first_unusable(u, paths, modes, PR_ARRAY_LEN(paths));
    if (bad < PR_ARRAY_LEN(paths))
        return cli_fail(CLI_FAILED, "user %s has no access to %s%s", u->name == NULL ? "" : u->name, paths[bad],
                        bad < 2 ? ": choose another place, or change its owner with chown" : "");
    return CLI_OK;
}

int cli_node_lock(const struct pr_config *config)
{
    struct pr_buf path = {0}, pid = {0};
    pr_buf_printf(&path, "%s/run.lock", config->runtime_dir);
    int fd = open(pr_buf_cstr(&path), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
    if (fd < 0) {
        fd = -cli_fail(CLI_FAILED, "cannot write %s: %s", pr_buf_cstr(&path), strerrordesc_np(errno));
    } else if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        ssize_t n = read(fd, pr_buf_reserve(&pid, 32), 32);
        pid.len = n > 0 ? (size_t)n : 0;
        struct pr_slice digits = pr_slice_head(pr_buf_slice(&pid), pr_slice_find(pr_buf_slice(&pid), '\n'));
        (void)close(fd);
        fd = -cli_fail(CLI_REFUSED, "already running on %s, as process %.*s", config->data_dir, PR_SLICE_ARG(digits));
    } else {
        pr_buf_printf(&pid, "%d\n", (int)getpid());
        if (ftruncate(fd, 0) != 0 || write(fd, pid.ptr, pid.len) != (ssize_t)pid.len)
            (void)cli_fail(CLI_FAILED, "cannot write %s", pr_buf_cstr(&path));
    }
    pr_buf_fini(&path);
    pr_buf_fini(&pid);
    return fd;
}

static unsigned roles_of(const struct pr_config *config) { return config->cluster.joined != 0 ? config->cluster.joined : PR_JOIN_ROLES; }

/* By the process id: trying the lock could keep a supervisor from starting. */
bool cli_node_supervises(const struct pr_config *config, const char *role)
{
    struct pr_buf path = {0}, text = {0};
    struct pr_text_fault fault;
    struct pr_slice rest;
    uint64_t pid;
    pr_buf_printf(&path, "%s/run.lock", config->runtime_dir);
    bool runs = pr_file_read_text(pr_buf_cstr(&path), 32, &text, &fault) == 0 &&
                pr_parse_u64(pr_slice_cut(pr_buf_slice(&text), '\n', &rest), INT32_MAX, &pid) == 0 && getpgid((pid_t)pid) >= 0;
    pr_buf_fini(&path);
    pr_buf_fini(&text);
    return runs && (roles_of(config) & pr_join_roles_parse(pr_slice_str(role))) != 0;
}

int cli_node_add_daemon(struct supervisor *s, const char *role, const char *name, const char *file, uint64_t stop_ms)
{
    struct pr_buf path = {0};
    int code = CLI_OK;
    if (!pr_program_dir(&path))
        return cli_fail(CLI_FAILED, "cannot tell where this program is");
    pr_buf_printf(&path, "/postrider-%s", role);
    const char *const argv[] = {pr_buf_cstr(&path), file == NULL ? NULL : "-c", file, NULL};
    if (access(argv[0], X_OK) != 0)
        code = cli_fail(CLI_FAILED, "cannot find %s: %s", argv[0], strerrordesc_np(errno));
    else
        cli_supervisor_add(s, name, argv, stop_ms);
    if (code == CLI_OK)
        cli_supervisor_setenv(s, PR_TOGETHER_VARIABLE "=1");
    pr_buf_fini(&path);
    return code;
}

int cli_node_add_maildrop(struct supervisor *s, const struct pr_config *config, const char *file)
{
    struct pr_buf path = {0};
    if (!config->sendmail.enabled)
        return CLI_OK;
    if (!pr_program_dir(&path))
        return cli_fail(CLI_FAILED, "cannot tell where this program is");
    pr_buf_str(&path, "/postrider");
    const char *const argv[] = {pr_buf_cstr(&path), "sendmail", "-q5s", file == NULL ? NULL : "-C", file, NULL};
    cli_supervisor_add(s, "maildrop", argv, 10000);
    pr_buf_fini(&path);
    return CLI_OK;
}

int cli_node_add_daemons(struct supervisor *s, const struct pr_config *config, const char *file)
{
    /* The ingress and the deliverer stop first and finish the mail they are working on. The scheduler stops last, so
     * that it can still store the results. */
    static const struct {
        const char *role;
        uint64_t stop_ms;
    } daemons[] = {{"ingress", 60000}, {"deliverer", 60000}, {"scheduler", 30000}};
    int code = CLI_OK;
    unsigned roles = roles_of(config);
    if (config->one_process && roles == PR_JOIN_ROLES) {
        uint64_t stop_ms = config->ingress.shutdown_delay_ms;
        for (size_t i = 0; i < PR_ARRAY_LEN(daemons); i++)
            stop_ms += daemons[i].stop_ms;
        return cli_node_add_daemon(s, "node", "node", file, stop_ms);
    }
    for (size_t i = 0; code == CLI_OK && i < PR_ARRAY_LEN(daemons); i++)
        if ((roles & pr_join_roles_parse(pr_slice_str(daemons[i].role))) != 0)
            code = cli_node_add_daemon(s, daemons[i].role, daemons[i].role, file,
                                       daemons[i].stop_ms + (i == 0 ? config->ingress.shutdown_delay_ms : 0));
    return code;
}
