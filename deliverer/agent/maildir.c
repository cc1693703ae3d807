/* Delivers to a Maildir: the file is written in tmp, synced and renamed into new, which is synced too. A quota in the file maildirsize
 * (Maildir++, as Dovecot and maildrop keep it) is honoured and counted. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/parse/value.h"
#include "common/sys/file.h"
#include "deliverer/agent/delivery.h"
#include "deliverer/agent/quota.h"

/* An address must not lead out of the tree, nor into the folders of another mailbox. */
static bool names_are_safe(const struct agent_delivery *d)
{
    struct pr_slice path = pr_slice_str(d->o->target);
    struct pr_buf value = {0};
    bool safe = true;
    for (size_t i = 0; i + 1 < path.len; i++) {
        if (path.ptr[i] != '%')
            continue;
        pr_buf_clear(&value);
        dlv_agent_value(d, path.ptr[++i], &value);
        safe = safe && value.len > 0 && value.len <= NAME_MAX && value.ptr[0] != '.' && value.ptr[0] != '"' &&
               pr_slice_find(pr_buf_slice(&value), '/') == SIZE_MAX;
    }
    pr_buf_fini(&value);
    return safe;
}

static bool is_empty(const char *folder) { return pr_file_dir_empty(folder, true) != ENOTEMPTY; }

static bool check(const struct agent_delivery *d, struct pr_buf *out)
{
    struct pr_buf path = {0}, base = {0};
    struct stat st;
    size_t said = out->len;
    dlv_agent_fill(d, pr_slice_str(d->o->target), &path);
    pr_buf_add(&base, pr_conf_maildir_base(pr_slice_str(d->o->target)));
    if (!names_are_safe(d)) {
        dlv_agent_say(out, "5.1.3", "This address cannot name a mailbox");
    } else if (!d->o->create && stat(pr_buf_cstr(&path), &st) != 0) {
        /* Without any mailbox the disk is probably not mounted. */
        if (errno == ENOENT && !is_empty(pr_buf_cstr(&base)))
            dlv_agent_say(out, "5.1.1", "No such mailbox");
        else
            dlv_agent_say(out, "4.3.5", "The folder of the mailboxes is empty, or cannot be read");
    }
    pr_buf_fini(&path);
    pr_buf_fini(&base);
    return out->len == said;
}

/* Opens a folder in another one, and makes it if need be. Returns -1 with errno. */
static int enter(int parent, const char *name)
{
    struct stat st;
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0 || errno != ENOENT)
        return fd;
    if (fstat(parent, &st) != 0 || (mkdirat(parent, name, 0700 | (st.st_mode & 0070)) != 0 && errno != EEXIST) || fsync(parent) != 0)
        return -1;
    return openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void drop(int fd)
{
    int error = errno;
    if (fd >= 0)
        (void)close(fd);
    errno = error;
}

/* The folder above all mailboxes must exist. */
static int open_mailbox(struct pr_slice base, struct pr_slice below)
{
    struct pr_buf name = {0};
    pr_buf_add(&name, base);
    int fd = open(pr_buf_cstr(&name), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    for (struct pr_slice rest = below; fd >= 0 && rest.len > 0;) {
        pr_buf_clear(&name);
        pr_buf_add(&name, pr_slice_cut(rest, '/', &rest));
        if (name.len == 0)
            continue;
        int parent = fd;
        fd = enter(parent, pr_buf_cstr(&name));
        drop(parent);
    }
    int error = errno;
    pr_buf_fini(&name);
    errno = error;
    return fd;
}

static void unique_name(const struct agent_delivery *d, char *out, size_t size)
{
    struct timespec now;
    uint64_t luck = 0;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (getrandom(&luck, sizeof luck, 0) != sizeof luck)
        luck = (uint64_t)now.tv_nsec;
    (void)snprintf(out, size, "%lld.M%06ldP%ldR%016llx.%.100s", (long long)now.tv_sec, now.tv_nsec / 1000, (long)getpid(),
                   (unsigned long long)luck, d->o->hostname);
}

/* Returns 0 or an errno. */
static int store(const struct agent_delivery *d, int tmp, int new, int box)
{
    char name[200], final[sizeof name + 32];
    struct stat st;
    unique_name(d, name, sizeof name);
    int fd = fstat(tmp, &st) != 0 ? -1 : openat(tmp, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600 | (st.st_mode & 0060));
    if (fd < 0)
        return errno;
    int error = dlv_agent_write_message(d, AGENT_FORM_MAILDIR, fd);
    if (error == 0 && (fsync(fd) != 0 || fstat(fd, &st) != 0))
        error = errno;
    if (close(fd) != 0 && error == 0)
        error = errno;
    (void)snprintf(final, sizeof final, "%s,S=%lld", name, (long long)st.st_size);
    if (error == 0 && renameat(tmp, name, new, final) != 0)
        error = errno;
    if (error != 0) {
        (void)unlinkat(tmp, name, 0);
        return error;
    }
    if (fsync(new) != 0) {
        error = errno;
        (void)unlinkat(new, final, 0);
    } else {
        dlv_quota_add(box, (uint64_t)st.st_size);
    }
    return error;
}

void dlv_agent_say_stored(struct pr_buf *out, const char *noun, int error)
{
    if (error == 0)
        dlv_agent_say(out, "2.0.0", "Delivered to the %s", noun);
    else if (error == EDQUOT || error == EFBIG)
        dlv_agent_say(out, "4.2.2", "The mailbox is over its quota");
    else if (error == ENOSPC)
        dlv_agent_say(out, "4.3.1", "The disk of the mailbox is full");
    else
        dlv_agent_say(out, "4.2.0", "The %s cannot be written: %s", noun, strerror(error));
}

void dlv_agent_to_maildir(const struct agent_delivery *d, struct pr_slice base, struct pr_slice below, struct pr_buf *out)
{
    int box = open_mailbox(base, below);
    int cur = box < 0 ? -1 : enter(box, "cur");
    int new = cur < 0 ? -1 : enter(box, "new");
    int tmp = new < 0 ? -1 : enter(box, "tmp");
    int error = tmp < 0 ? errno : 0;
    if (error == 0)
        error = dlv_quota_exceeded(box, d->size) ? EDQUOT : store(d, tmp, new, box);
    dlv_agent_say_stored(out, "Maildir", error);
    const int all[] = {tmp, new, cur, box};
    for (size_t i = 0; i < PR_ARRAY_LEN(all); i++)
        drop(all[i]);
}

static void deliver(const struct agent_delivery *d, struct pr_buf *out)
{
    struct pr_slice target = pr_slice_str(d->o->target), base = pr_conf_maildir_base(target);
    struct pr_buf below = {0};
    dlv_agent_fill(d, pr_slice_from(target, base.len), &below);
    dlv_agent_to_maildir(d, base, pr_buf_slice(&below), out);
    pr_buf_fini(&below);
}

const struct agent_ops dlv_agent_maildir = {.check = check, .deliver = deliver};
