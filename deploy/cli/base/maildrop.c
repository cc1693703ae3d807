#include "deploy/cli/base/maildrop.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/sys/file.h"
#include "deploy/cli/base/cli.h"

enum {
    WRITING = 0600,
    WHOLE = 0640, /* readable for the daemons' group: marks a complete file */
    STALE_MS = 86400000,
    ENVELOPE_MAX = 64 << 20,
    RCPTS_MAX = 100000,
};
static const char magic[] = "postrider-maildrop 1";

/* ---- writing ---- */

static void new_path(const char *dir, uint64_t since_ms, struct pr_buf *out)
{
    uint64_t luck = 0;
    (void)!getrandom(&luck, sizeof luck, 0);
    pr_buf_clear(out);
    pr_buf_printf(out, "%s/%013llx.%016llx", dir, (unsigned long long)since_ms, (unsigned long long)luck);
}

static int error_of(int err)
{
    if (err == ENOSPC || err == EDQUOT)
        return PR_ENOSPC;
    return err == EACCES || err == EPERM || err == ENOENT || err == EROFS ? PR_EDENIED : PR_EIO;
}

int cli_maildrop_add(const char *dir, const char *mail, const char *const *rcpts, size_t n_rcpts,
                     struct pr_slice content, uint64_t since_ms)
{
    const struct timespec since = {(time_t)(since_ms / 1000), 0};
    struct pr_buf path = {0}, head = {0};
    pr_buf_printf(&head, "%s\n%s\n", magic, mail);
    for (size_t i = 0; i < n_rcpts; i++)
        pr_buf_printf(&head, "%s\n", rcpts[i]);
    pr_buf_char(&head, '\n');
    new_path(dir, since_ms, &path);
    int fd = open(pr_buf_cstr(&path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, WRITING);
    bool ok = fd >= 0 && pr_file_write(fd, pr_buf_slice(&head)) == 0 && pr_file_write(fd, content) == 0 && fsync(fd) == 0 &&
              futimens(fd, (const struct timespec[]){since, since}) == 0 && fchmod(fd, WHOLE) == 0 && fsync(fd) == 0;
    int err = errno;
    if (fd >= 0)
        (void)close(fd);
    if (ok)
        (void)pr_file_sync_dir(dir); /* without the right to read it, journaling file systems store the name with the file */
    else if (fd >= 0)
        (void)unlink(pr_buf_cstr(&path));
    pr_buf_fini(&path);
    pr_buf_fini(&head);
    errno = err;
    return ok ? PR_OK : error_of(err);
}

/* ---- reading ---- */

/* PR_ECORRUPT: the file is shorter than that. */
static int read_all(int fd, size_t size, struct pr_buf *out)
{
    (void)pr_buf_reserve(out, size + 1);
    while (out->len < size) {
        ssize_t n = read(fd, out->ptr + out->len, size - out->len);
        if (n == 0)
            return PR_ECORRUPT;
        if (n < 0 && errno != EINTR)
            return PR_EAGAIN;
        out->len += n > 0 ? (size_t)n : 0;
    }
    return PR_OK;
}

/* Error of open: a link or a socket will never become readable; after other errors, such as a lack of memory or
 * descriptors, try again later. */
static int unopened(int err)
{
    return err == ENOENT ? PR_ENOTFOUND : err == ELOOP || err == ENXIO ? PR_ECORRUPT : PR_EAGAIN;
}

/* Takes a line without control characters and ends it with a NUL; NULL: invalid. */
static char *take_line(struct pr_slice *s)
{
    struct pr_slice line = pr_slice_cut(*s, '\n', s);
    if (s->ptr == NULL)
        return NULL;
    for (size_t i = 0; i < line.len; i++)
        if (pr_is_ctl(line.ptr[i]))
            return NULL;
    char *text = (char *)(uintptr_t)line.ptr;
    text[line.len] = '\0';
    return text;
}

static bool begins(const char *line, const char *with)
{
    return line != NULL && pr_slice_starts(pr_slice_str(line), pr_slice_str(with));
}

static bool parse(struct maildrop_file *f)
{
    struct pr_slice rest = pr_buf_slice(&f->bytes);
    const char *first = take_line(&rest);
    if (first == NULL || strcmp(first, magic) != 0)
        return false;
    f->mail = take_line(&rest);
    if (!begins(f->mail, "MAIL FROM:<"))
        return false;
    char *line;
    size_t cap = 0;
    while ((line = take_line(&rest)) != NULL && line[0] != '\0') {
        if (!begins(line, "RCPT TO:<") || f->n_rcpts == RCPTS_MAX)
            return false;
        PR_ARRAY_GROW(f->rcpts, f->n_rcpts, cap, 4);
        f->rcpts[f->n_rcpts++] = line;
    }
    f->content = rest;
    return line != NULL && f->n_rcpts > 0;
}

int cli_maildrop_open(const char *dir, const char *name, uint64_t message_max, struct maildrop_file *ret)
{
    struct maildrop_file f = {.fd = -1};
    struct pr_buf path = {0};
    struct stat st;
    int rc = PR_OK;
    pr_buf_printf(&path, "%s/%s", dir, name);
    f.path = pr_buf_steal(&path, NULL);
    /* Every user can create files here. So do not follow links, do not wait for pipes, and do not read files with
     * several names. */
    f.fd = open(f.path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (f.fd < 0)
        rc = unopened(errno);
    else if (fstat(f.fd, &st) != 0 || !S_ISREG(st.st_mode) || st.st_nlink > 1 ||
             (uint64_t)st.st_size > 2 * message_max + ENVELOPE_MAX)
        rc = PR_ECORRUPT;
    else if ((st.st_mode & 0777) != WHOLE || flock(f.fd, LOCK_EX | LOCK_NB) != 0)
        rc = PR_EAGAIN;
    else if (fstat(f.fd, &st) != 0 || st.st_nlink != 1)
        rc = PR_ENOTFOUND; /* another process has delivered it */
    else
        rc = read_all(f.fd, (size_t)st.st_size, &f.bytes);
    if (rc == PR_OK && !parse(&f))
        rc = PR_ECORRUPT;
    if (rc == PR_ECORRUPT) {
        cli_maildrop_set_aside(&f);
        return rc;
    }
    if (rc != PR_OK) {
        cli_maildrop_close(&f, false);
        return rc;
    }
    f.since_ms = (uint64_t)st.st_mtim.tv_sec * 1000;
    f.uid = st.st_uid;
    *ret = f;
    return PR_OK;
}

void cli_maildrop_close(struct maildrop_file *f, bool remove)
{
    if (remove)
        (void)unlink(f->path);
    if (f->fd >= 0)
        (void)close(f->fd);
    pr_free(f->path);
    pr_free(f->rcpts);
    pr_buf_fini(&f->bytes);
    *f = (struct maildrop_file){.fd = -1};
}

void cli_maildrop_set_aside(struct maildrop_file *f)
{
    struct pr_buf to = {0};
    pr_buf_printf(&to, "%s.refused", f->path);
    (void)rename(f->path, pr_buf_cstr(&to));
    pr_buf_fini(&to);
    cli_maildrop_close(f, false);
}

/* ---- listing ---- */

struct pr_slice cli_maildrop_address(const char *command)
{
    struct pr_slice s = pr_slice_str(command), rest;
    (void)pr_slice_cut(s, '<', &rest);
    size_t end = pr_slice_rfind(pr_slice_head(rest, pr_slice_find(rest, ' ')), '>');
    return pr_slice_head(rest, end == SIZE_MAX ? 0 : end);
}

/* True for names in the form of new_path. */
bool cli_maildrop_is_name(struct pr_slice s)
{
    enum { TIME = 13, LUCK = 16 };
    uint64_t v;
    return s.len == TIME + 1 + LUCK && s.ptr[TIME] == '.' && pr_parse_hex64(pr_slice_head(s, TIME), &v) == 0 &&
           pr_parse_hex64(pr_slice_from(s, TIME + 1), &v) == 0;
}

static void remove_half(int dir_fd, const char *name)
{
    struct stat st;
    if (fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) && (st.st_mode & 0777) == WRITING &&
        (uint64_t)st.st_mtim.tv_sec * 1000 + STALE_MS < cli_wall_ms())
        (void)unlinkat(dir_fd, name, 0);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

int cli_maildrop_list(const char *dir, size_t max, char ***ret_names, size_t *ret_n)
{
    DIR *d = opendir(dir);
    if (d == NULL)
        return errno == ENOENT ? PR_ENOTFOUND : errno == EACCES ? PR_EDENIED : PR_EIO;
    char **names = pr_calloc(max, sizeof *names);
    size_t n = 0;
    for (const struct dirent *e; n < max && (e = readdir(d)) != NULL;) {
        if (!cli_maildrop_is_name(pr_slice_str(e->d_name)))
            continue;
        remove_half(dirfd(d), e->d_name);
        names[n++] = pr_strdup(e->d_name);
    }
    (void)closedir(d);
    qsort(names, n, sizeof *names, by_name);
    *ret_names = names;
    *ret_n = n;
    return PR_OK;
}

void cli_maildrop_list_free(char **names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        pr_free(names[i]);
    pr_free(names);
}
