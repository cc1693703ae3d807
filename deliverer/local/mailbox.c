/* Writes to a Maildir or an mbox file (RFC 4155) as its owner. After a failed write the file is cut to its old size. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "deliverer/local/job.h"

enum { LOCK_WAIT_MS = 20 * 1000, LOOK_MS = 20, STALE_LOCK_S = 500 };

struct mbox {
    const char *path, *dotlock;
    bool in_spool, dotlocked;
    int fd;
    struct stat st;
};

/* The functions for an mbox return 0 or an errno; EAGAIN: somebody else has it. */
static int take_dotlock(struct mbox *m, bool only_lock)
{
    struct stat st;
    int fd = open(m->dotlock, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    m->dotlocked = fd >= 0;
    if (fd >= 0)
        return close(fd) == 0 ? 0 : errno;
    if (errno != EEXIST) /* the user may have a file in a folder of somebody else */
        return errno == EACCES && !only_lock ? 0 : errno;
    if (lstat(m->dotlock, &st) == 0 && time(NULL) - st.st_mtime > STALE_LOCK_S)
        (void)unlink(m->dotlock);
    return EAGAIN;
}

static int open_locked(struct mbox *m, const struct pr_conf_names *locks)
{
    struct stat named;
    if (pr_conf_names_have(locks, "dotlock"))
        PR_TRY(take_dotlock(m, locks->n == 1));
    m->fd =
        open(m->path, O_RDWR | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY | O_CLOEXEC | (m->in_spool ? O_NOFOLLOW : 0),
             0600);
    if (m->fd < 0)
        return errno;
    if (pr_conf_names_have(locks, "fcntl") && fcntl(m->fd, F_SETLK, &(struct flock){.l_type = F_WRLCK}) != 0)
        return errno == EACCES ? EAGAIN : errno;
    if ((pr_conf_names_have(locks, "flock") && flock(m->fd, LOCK_EX | LOCK_NB) != 0) || fstat(m->fd, &m->st) != 0)
        return errno;
    /* A reader may have replaced the file before we had the lock. */
    return stat(m->path, &named) == 0 && named.st_ino == m->st.st_ino ? 0 : EAGAIN;
}

static void release(struct mbox *m)
{
    if (m->fd >= 0)
        (void)close(m->fd);
    if (m->dotlocked)
        (void)unlink(m->dotlock);
    m->fd = -1;
    m->dotlocked = false;
}

static int append(const struct mbox *m, const struct agent_delivery *d)
{
    /* After a crash the last message may lack its end, and would swallow this one. */
    char end[2] = {'\n', '\n'};
    if (m->st.st_size >= 2 && pread(m->fd, end, 2, m->st.st_size - 2) != 2)
        return EIO;
    int error = pr_file_write(m->fd, pr_slice("\n\n", end[1] != '\n' ? 2 : end[0] != '\n'));
    error = error != 0 ? error : dlv_agent_write_message(d, AGENT_FORM_MBOX, m->fd);
    if (error == 0 && fsync(m->fd) != 0)
        error = errno;
    if (error != 0)
        (void)!ftruncate(m->fd, m->st.st_size);
    /* Shells see new mail by a file that has not been read since its last change. */
    (void)futimens(m->fd, (const struct timespec[]){m->st.st_atim, {.tv_nsec = UTIME_OMIT}});
    if (m->st.st_size == 0) {
        char *folder = pr_file_dir_of(m->path);
        (void)pr_file_sync_dir(folder);
        pr_free(folder);
    }
    return error;
}

static void to_mbox(struct local_job *j, const char *path, bool in_spool, struct pr_buf *out)
{
    struct mbox m = {
        .path = path, .dotlock = pr_arena_printf(&j->arena, "%s.lock", path), .in_spool = in_spool, .fd = -1};
    uint64_t soon = pr_clock_now().mono.ms + LOCK_WAIT_MS, until = PR_MIN(soon, j->deadline_ms);
    int error;
    while ((error = open_locked(&m, &j->conf->locks)) == EAGAIN && pr_clock_now().mono.ms < until) {
        release(&m);
        (void)poll(NULL, 0, LOOK_MS);
    }
    if (error == EAGAIN)
        dlv_agent_say(out, "4.2.0", "The mailbox is locked by another program");
    else if (error == 0 && (!S_ISREG(m.st.st_mode) || m.st.st_nlink != 1 ||
                            (in_spool ? m.st.st_uid != getuid() : (m.st.st_mode & 0111) != 0)))
        dlv_agent_say(out, "4.2.0", "The mailbox must be a regular file with one name that %s",
                      in_spool ? "belongs to its user" : "is not executable");
    else
        dlv_agent_say_stored(out, "mailbox", error != 0 ? error : append(&m, &j->order.d));
    release(&m);
}

static void store(struct local_job *j, const void *data, struct pr_buf *out)
{
    const struct local_mailbox *box = data;
    const char *path = pr_arena_printf(&j->arena, "%s/%s", box->base, box->name);
    struct stat st;
    if (box->limit_bytes > 0)
        (void)setrlimit(RLIMIT_FSIZE, &(struct rlimit){box->limit_bytes, box->limit_bytes});
    if (path[strlen(path) - 1] != '/')
        to_mbox(j, path, box->in_spool, out);
    else if (stat(path, &st) != 0)
        dlv_agent_to_maildir(&j->order.d, pr_slice_str(box->base), pr_slice_str(box->name), out);
    else if (box->in_spool && st.st_uid != getuid())
        dlv_agent_say(out, "4.2.0", "The Maildir belongs to another user");
    else /* the folders above it need not be readable */
        dlv_agent_to_maildir(&j->order.d, pr_slice_str(path), PR_SLICE_LIT(""), out);
}

void dlv_local_store(struct local_job *j, struct account as, struct local_mailbox box)
{
    struct stat spool, st;
    const char *path = pr_arena_printf(&j->arena, "%s/%s", box.base, box.name);
    uint64_t step = dlv_local_step(j, "mailbox", pr_slice_str(path));
    /* Not for a Maildir that exists: its user could have put links into it. */
    if (box.in_spool && stat(box.base, &spool) == 0 && (spool.st_mode & S_IWGRP) != 0 &&
        (stat(path, &st) != 0 || !S_ISDIR(st.st_mode)))
        as.spool_group = spool.st_gid;
    if (step != 0 && dlv_local_may_deliver(j, &as))
        dlv_local_step_ended(j, step, dlv_local_run(j, &as, store, &box, false));
}
