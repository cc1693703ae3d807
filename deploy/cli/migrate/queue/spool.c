#include "deploy/cli/migrate/queue/spool.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/sys/file.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/sendmail/queue_file.h"

enum { READ = O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, HASHED_PATH_MAX = 64, PROGRESS_MS = 2000 };

static void close_quietly(int fd)
{
    int saved = errno;
    if (fd >= 0)
        (void)close(fd);
    errno = saved;
}

int cli_spool_open(struct postfix_spool *s, const char *path, bool lock)
{
    *s = (struct postfix_spool){.path = path, .fd = open(path, O_RDONLY | O_CLOEXEC | O_DIRECTORY), .master_fd = -1};
    if (s->fd < 0)
        return cli_fail(CLI_FAILED, "cannot open %s: %s", path, strerrordesc_np(errno));
    if (!lock)
        return CLI_OK;
    if (flock(s->fd, LOCK_EX | LOCK_NB) != 0)
        return cli_fail(CLI_REFUSED, "another import or export is using %s", path);
    s->master_fd = openat(s->fd, "pid/master.pid", READ);
    if (s->master_fd < 0 && errno != ENOENT)
        return cli_fail(CLI_FAILED, "cannot open %s/pid/master.pid: %s; run this as root", path,
                        strerrordesc_np(errno));
    if (s->master_fd >= 0 && flock(s->master_fd, LOCK_EX | LOCK_NB) != 0)
        return cli_fail(
            CLI_REFUSED,
            "Postfix is running on %s. Let its deliveries finish and stop it first (see postrider help migrate queue)",
            path);
    return CLI_OK;
}

void cli_spool_close(struct postfix_spool *s)
{
    close_quietly(s->fd);
    close_quietly(s->master_fd);
    pr_arena_fini(&s->arena);
}

int cli_spool_dir(const struct postfix_spool *s, const char *dir, bool create)
{
    struct pr_buf name = {0};
    int fd = openat(s->fd, ".", READ);
    for (struct pr_slice rest = pr_slice_str(dir); rest.len > 0 && fd >= 0;) {
        int parent = fd;
        pr_buf_clear(&name);
        pr_buf_add(&name, pr_slice_cut(rest, '/', &rest));
        fd = openat(parent, pr_buf_cstr(&name), READ | O_DIRECTORY);
        if (fd < 0 && create && (mkdirat(parent, name.ptr, 0700) == 0 || errno == EEXIST))
            fd = openat(parent, name.ptr, READ | O_DIRECTORY);
        close_quietly(parent);
    }
    pr_buf_fini(&name);
    return fd;
}

static void add_entry(struct postfix_spool *s, const char *dir, const char *name, struct spool_list *list)
{
    struct pr_slice rest;
    struct pr_slice id = pr_slice_str(name);
    struct pr_slice queue = pr_slice_cut(pr_slice_str(dir), '/', &rest);
    if (pr_slice_eq_str(queue, "postrider"))
        id = pr_slice_cut(id, '.', &queue);
    PR_ARRAY_GROW(list->items, list->n, list->cap, 64);
    list->items[list->n++] = (struct spool_entry){dir, pr_arena_cstr(&s->arena, pr_slice_str(name)),
                                                  pr_arena_cstr(&s->arena, id), pr_arena_cstr(&s->arena, queue)};
}

int cli_spool_list(struct postfix_spool *s, const char *dir, struct spool_list *list)
{
    int fd = cli_spool_dir(s, dir, false);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    if (d == NULL) {
        close_quietly(fd);
        return errno == ENOENT ? CLI_OK
                               : cli_fail(CLI_FAILED, "cannot read %s/%s: %s", s->path, dir, strerrordesc_np(errno));
    }
    int code = CLI_OK;
    for (const struct dirent *e; code == CLI_OK && (e = readdir(d)) != NULL;) {
        struct stat st;
        if (e->d_name[0] == '.')
            continue;
        if (e->d_type == DT_REG || strlen(dir) > HASHED_PATH_MAX ||
            fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISDIR(st.st_mode)) {
            add_entry(s, dir, e->d_name, list);
            continue;
        }
        code = cli_spool_list(s, pr_arena_printf(&s->arena, "%s/%s", dir, e->d_name), list);
    }
    (void)closedir(d);
    return code;
}

int cli_spool_read(const struct postfix_spool *s, const struct spool_entry *e, struct pr_buf *out, struct stat *ret)
{
    int dir = cli_spool_dir(s, e->dir, false);
    int fd = dir < 0 ? -1 : openat(dir, e->name, READ);
    /* In a dry run Postfix may be running, and our lock would be in its way. */
    bool opened = fd >= 0 && (s->master_fd < 0 || flock(fd, LOCK_EX | LOCK_NB) == 0) && fstat(fd, ret) == 0;
    int err = opened ? pr_file_read_fd(fd, QUEUE_FILE_MAX, out) : errno;
    close_quietly(fd);
    close_quietly(dir);
    return err;
}

int cli_spool_move(const struct postfix_spool *s, const struct spool_entry *from, const char *dir, const char *name)
{
    int old_dir = cli_spool_dir(s, from->dir, false);
    int new_dir = old_dir < 0 ? -1 : cli_spool_dir(s, dir, true);
    int err = new_dir >= 0 && renameat2(old_dir, from->name, new_dir, name, RENAME_NOREPLACE) == 0 ? 0 : errno;
    if (err == EINVAL && faccessat(new_dir, name, F_OK, 0) != 0) /* NFS does not have the flag */
        err = renameat(old_dir, from->name, new_dir, name) == 0 ? 0 : errno;
    close_quietly(old_dir);
    close_quietly(new_dir);
    return err;
}

void cli_spool_progress(size_t done, size_t total, uint64_t *next_ms)
{
    if (cli_now_ms() < *next_ms)
        return;
    if (*next_ms != 0)
        cli_note("%zu of %zu messages (%zu%%)", done, total, done * 100 / PR_MAX(total, (size_t)1));
    *next_ms = cli_now_ms() + PROGRESS_MS;
}
