/* outlet_file.c - appends batches to NAME.jsonl or NAME.csv, and rotates that.
 *
 * Nothing stays open between batches, and all that matters is read from the disk each time. So a crash, a file that somebody moves
 * away, and another node that writes to the same folder need no cases of their own. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/consumers.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/events/closed_files.h"
#include "scheduler/events/event_csv.h"
#include "scheduler/events/outlet.h"

enum { LOOK_MS = 1000, AFTER_FAILURE_MS = 30000, TAIL = 4096 };

struct files {
    struct outlet_setup s;
    struct pr_buf directory, name, lock_name;
    struct pr_slice header;
    struct closed_files closed;
    bool repaired, untidy;
    pr_mono next_look, next_yield;
};

/* What is open during one call. */
struct held {
    int dir, lock, file;
    uint64_t size, written_ms;
};

static void release(const struct held *h)
{
    const int fds[] = {h->file, h->lock, h->dir};
    for (size_t i = 0; i < PR_ARRAY_LEN(fds); i++)
        if (fds[i] >= 0)
            (void)close(fds[i]);
}

static int make_directory(struct files *f)
{
    struct pr_buf parent = {0};
    if (mkdir(pr_buf_cstr(&f->directory), 0750) != 0)
        return errno == EEXIST ? 0 : errno;
    pr_buf_printf(&parent, "%s/..", pr_buf_cstr(&f->directory));
    (void)pr_file_sync_dir(pr_buf_cstr(&parent));
    pr_buf_fini(&parent);
    return 0;
}

static int hold(struct files *f, struct held *h)
{
    h->dir = open(pr_buf_cstr(&f->directory), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (h->dir >= 0)
        h->lock = openat(h->dir, pr_buf_cstr(&f->lock_name), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
    return h->lock >= 0 && flock(h->lock, LOCK_EX | LOCK_NB) == 0 ? 0 : errno;
}

/* Nodes that share a folder take turns. */
static int wait_to_hold(struct files *f, struct held *h)
{
    pr_mono until = pr_mono_add(pr_clock_now().mono, f->s.conf->timeout_ms);
    int rc = hold(f, h);
    if (rc == ENOENT && h->dir < 0 && (rc = make_directory(f)) == 0)
        rc = hold(f, h);
    while (rc == EWOULDBLOCK && pr_clock_now().mono.ms < until.ms) {
        if (atomic_load(f->s.interrupt))
            return ECANCELED;
        (void)poll(NULL, 0, 1 + (int)(pr_random_seed() % OUTLET_LOOK_MS));
        rc = flock(h->lock, LOCK_EX | LOCK_NB) == 0 ? 0 : errno;
    }
    return rc;
}

static uint64_t written_ms(const struct stat *st) { return (uint64_t)st->st_mtim.tv_sec * 1000 + (uint64_t)st->st_mtim.tv_nsec / 1000000; }

/* The position was not committed for a torn line, so its event comes again. */
static int cut_torn_line(struct held *h, const struct stat *st)
{
    char tail[TAIL];
    while (h->size > 0) {
        size_t n = (size_t)PR_MIN(h->size, sizeof tail);
        ssize_t got = pread(h->file, tail, n, (off_t)(h->size - n));
        if (got != (ssize_t)n)
            return got < 0 ? errno : EIO;
        size_t end = pr_slice_rfind(pr_slice(tail, n), '\n');
        h->size -= end == SIZE_MAX ? n : n - end - 1;
        if (end != SIZE_MAX)
            break;
    }
    if (h->size == (uint64_t)st->st_size)
        return 0;
    if (ftruncate(h->file, (off_t)h->size) != 0)
        return errno;
    (void)futimens(h->file, (const struct timespec[]){st->st_atim, st->st_mtim}); /* the time decides about rotation */
    return fsync(h->file) == 0 ? 0 : errno;
}

static int open_current(struct files *f, struct held *h, int create)
{
    struct stat st;
    h->file = openat(h->dir, pr_buf_cstr(&f->name), O_RDWR | O_APPEND | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | create, 0640);
    if (h->file < 0 || fstat(h->file, &st) != 0)
        return errno;
    h->size = (uint64_t)st.st_size;
    h->written_ms = written_ms(&st);
    return S_ISREG(st.st_mode) ? cut_torn_line(h, &st) : EINVAL;
}

static bool is_old(const struct files *f, uint64_t written)
{
    uint64_t every = f->s.conf->file.rotate_every_ms;
    return written / every < pr_clock_now().wall.ms / every;
}

/* Another version has begun the file, with other columns. */
static bool has_other_header(const struct files *f, const struct held *h)
{
    char head[TAIL];
    size_t n = PR_MIN(f->header.len, sizeof head);
    return n > 0 && h->size > 0 && (pread(h->file, head, n, 0) != (ssize_t)n || memcmp(head, f->header.ptr, n) != 0);
}

static int rotate(struct files *f, struct held *h)
{
    (void)close(h->file);
    h->file = -1;
    f->untidy = true;
    f->next_look = (pr_mono){0};
    return sched_closed_files_add(&f->closed, h->dir, pr_buf_cstr(&f->name), h->written_ms);
}

/* Files must not take the room without which the queue refuses mail. Returns how much of that is missing. */
static uint64_t queue_lacks(const struct files *f, int dir)
{
    struct stat ours, queue;
    struct statvfs v;
    uint64_t low = f->s.config->queue.free_space_low, room = low + low / 2;
    if (fstat(dir, &ours) != 0 || stat(f->s.config->data_dir, &queue) != 0 || ours.st_dev != queue.st_dev ||
        fstatvfs(dir, &v) != 0)
        return 0;
    return room - PR_MIN(room, (uint64_t)v.f_bavail * v.f_frsize);
}

/* Some file systems show freed space late, so the next deletion waits. */
static bool make_room(struct files *f, int dir)
{
    const pr_mono now = pr_clock_now().mono;
    const uint64_t lacks = queue_lacks(f, dir), spare = f->s.config->queue.free_space_low / 16;
    if (lacks == 0 || !f->s.config->events.yield_to_mail || now.ms < f->next_yield.ms ||
        !sched_closed_files_yield(&f->closed, dir, lacks, lacks + spare))
        return false;
    f->next_yield = pr_mono_add(now, AFTER_FAILURE_MS);
    return true;
}

/* Rotation compares the file's time with our clock, but a file server would set it by its own. */
static void stamp(int file)
{
    uint64_t ms = pr_clock_now().wall.ms;
    (void)futimens(file, (const struct timespec[]){{.tv_nsec = UTIME_OMIT}, {(time_t)(ms / 1000), (long)(ms % 1000) * 1000000}});
}

static int append(const struct files *f, const struct held *h, struct pr_slice lines)
{
    int rc = h->size == 0 ? pr_file_write(h->file, f->header) : 0;
    if (rc == 0)
        rc = pr_file_write(h->file, lines);
    if (rc == 0 && (fdatasync(h->file) != 0 || (h->size == 0 && fsync(h->dir) != 0)))
        rc = errno;
    if (rc != 0) /* after a failed fsync nobody knows what the disk has */
        (void)!ftruncate(h->file, (off_t)h->size);
    stamp(h->file);
    return rc;
}

static int explain(struct files *f, int error, struct pr_buf *why)
{
    if (error == 0 || error == ECANCELED)
        return error == 0 ? 0 : PR_ECLOSED;
    pr_buf_printf(why, "%s/%s: %s", pr_buf_cstr(&f->directory), pr_buf_cstr(&f->name),
                  error == EWOULDBLOCK ? "another process writes it" : error == EINVAL || error == ELOOP ? "it is not a regular file" : strerror(error));
    return PR_EIO;
}

static int send_batch(void *outlet, const struct outlet_batch *b, struct outlet_failure *reterr)
{
    struct files *f = outlet;
    struct held h = {.dir = -1, .lock = -1, .file = -1};
    int rc = wait_to_hold(f, &h);
    reterr->deleted = rc == 0 && make_room(f, h.dir);
    if (rc == 0 && queue_lacks(f, h.dir) > 0) {
        release(&h);
        pr_buf_printf(&reterr->why, "the queue needs the room that is left on the volume of %s: free some", pr_buf_cstr(&f->directory));
        return PR_ENOSPC;
    }
    if (rc == 0)
        rc = open_current(f, &h, O_CREAT);
    bool full = h.size > f->header.len && (h.size + b->lines.len > f->s.conf->file.rotate_bytes || is_old(f, h.written_ms));
    if (rc == 0 && (full || has_other_header(f, &h)) && (rc = rotate(f, &h)) == 0)
        rc = open_current(f, &h, O_CREAT);
    if (rc == 0)
        rc = append(f, &h, pr_buf_slice(&b->lines));
    release(&h);
    return explain(f, rc, &reterr->why);
}

static bool wants_care(struct files *f)
{
    struct pr_buf path = {0};
    struct stat st;
    pr_buf_printf(&path, "%s/%s", pr_buf_cstr(&f->directory), pr_buf_cstr(&f->name));
    bool due = stat(pr_buf_cstr(&path), &st) == 0 && (uint64_t)st.st_size > f->header.len && is_old(f, written_ms(&st));
    pr_buf_fini(&path);
    return due || f->untidy || !f->repaired;
}

/* A node where the consumer no longer runs closes its last file on time too. */
static int tend(void *outlet, bool running, struct pr_buf *reterr_why)
{
    struct files *f = outlet;
    struct held h = {.dir = -1, .lock = -1, .file = -1};
    pr_mono now = pr_clock_now().mono;
    (void)running;
    if (now.ms < f->next_look.ms)
        return 0;
    f->next_look = pr_mono_add(now, LOOK_MS);
    if (!wants_care(f))
        return 0;
    int rc = hold(f, &h);
    bool later = rc == EWOULDBLOCK || (rc == ENOENT && h.dir < 0);
    if (rc == 0 && (rc = open_current(f, &h, 0)) == 0 && h.size > f->header.len && is_old(f, h.written_ms))
        rc = rotate(f, &h);
    if (!later && (rc == 0 || rc == ENOENT)) {
        f->repaired = true;
        rc = sched_closed_files_tidy(&f->closed, h.dir, f->s.interrupt, &f->untidy);
    }
    release(&h);
    f->untidy = f->untidy || rc != 0;
    if (later)
        return 0;
    if (rc != ECANCELED)
        f->next_look = pr_mono_add(now, rc != 0 ? AFTER_FAILURE_MS : f->untidy ? 0 : LOOK_MS);
    return explain(f, rc, reterr_why);
}

/* Collectors take closed files only. If another node holds the lock, the last of them does it. */
static int retire(void *outlet, struct pr_buf *reterr_why)
{
    static const _Atomic bool never = false;
    struct files *f = outlet;
    struct held h = {.dir = -1, .lock = -1, .file = -1};
    int rc = hold(f, &h);
    if (rc == 0 && (rc = open_current(f, &h, 0)) == 0 && h.size > f->header.len)
        rc = rotate(f, &h);
    if (rc == ENOENT && h.lock >= 0)
        rc = 0;
    while (rc == 0 && f->untidy)
        rc = sched_closed_files_tidy(&f->closed, h.dir, &never, &f->untidy);
    release(&h);
    return explain(f, rc == ENOENT || rc == EWOULDBLOCK ? 0 : rc, reterr_why);
}

static void *open_files(const struct outlet_setup *s)
{
    struct files *f = pr_new(struct files);
    bool csv = s->conf->file.format == PR_CONSUMER_CSV;
    f->s = *s;
    f->header = pr_slice_str(csv ? sched_event_csv_header : "");
    f->closed = (struct closed_files){.name = s->conf->name, .extension = csv ? "csv" : "jsonl", .compress = s->conf->file.compress, .keep = s->conf->file.keep};
    pr_conf_consumer_directory(s->config, s->conf, &f->directory);
    pr_buf_printf(&f->name, "%s.%s", f->closed.name, f->closed.extension);
    pr_buf_printf(&f->lock_name, ".%s.lock", f->closed.name);
    return f;
}

static void close_files(void *outlet)
{
    struct files *f = outlet;
    pr_buf_fini(&f->directory);
    pr_buf_fini(&f->name);
    pr_buf_fini(&f->lock_name);
    pr_free(f);
}

const struct outlet_ops sched_outlet_file = {.open = open_files, .send = send_batch, .tend = tend, .retire = retire, .close = close_files};
