#include "scheduler/events/closed_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include "common/base/alloc.h"
#include "common/base/clock.h"
#include "common/sys/file.h"

enum { PIECE = 256 << 10, GZIP_WINDOW = 15 + 16, MEMORY_LEVEL = 8 };
#define STAMP "-00000000T000000000Z."

/* ---- names ---- */

static bool exists(int dir, const char *name, const char *suffix)
{
    struct pr_buf b = {0};
    pr_buf_printf(&b, "%s%s", name, suffix);
    bool found = faccessat(dir, pr_buf_cstr(&b), F_OK, 0) == 0;
    pr_buf_fini(&b);
    return found;
}

int sched_closed_files_add(struct closed_files *c, int dir, const char *current, uint64_t written_ms)
{
    struct pr_buf name = {0};
    do {
        c->latest_ms = PR_MAX(c->latest_ms + 1, written_ms);
        struct pr_civil t = pr_civil_utc((pr_wall){c->latest_ms});
        pr_buf_clear(&name);
        pr_buf_printf(&name, "%s-%04d%02d%02dT%02d%02d%02d%03dZ.%s", c->name, t.year, t.month, t.day, t.hour, t.minute, t.second, t.ms, c->extension);
    } while (exists(dir, pr_buf_cstr(&name), "") || exists(dir, pr_buf_cstr(&name), ".gz"));
    int rc = renameat(dir, current, dir, pr_buf_cstr(&name)) == 0 && fsync(dir) == 0 ? 0 : errno;
    pr_buf_fini(&name);
    return rc;
}

/* Length of the name without .gz; 0: the file is somebody else's. */
static size_t stem_of(const struct closed_files *c, struct pr_slice file)
{
    size_t front = strlen(c->name), stem = front + strlen(STAMP) + strlen(c->extension);
    if (file.len < stem || !pr_slice_starts(file, pr_slice_str(c->name)))
        return 0;
    for (size_t i = 0; i < strlen(STAMP); i++)
        if (STAMP[i] == '0' ? !pr_is_digit(file.ptr[front + i]) : file.ptr[front + i] != STAMP[i])
            return 0;
    bool ours = pr_slice_starts(pr_slice_from(file, front + strlen(STAMP)), pr_slice_str(c->extension));
    return ours && (file.len == stem || pr_slice_eq_str(pr_slice_from(file, stem), ".gz")) ? stem : 0;
}

struct names {
    char **items; /* without .gz, each once, the oldest first */
    size_t n, cap;
};

static int by_name(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

static int list(const struct closed_files *c, int dir, struct names *l)
{
    int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    if (d == NULL) {
        int rc = errno;
        if (fd >= 0)
            (void)close(fd);
        return rc;
    }
    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        size_t stem = stem_of(c, pr_slice_str(e->d_name));
        if (stem == 0)
            continue;
        if (l->n == l->cap)
            l->items = pr_realloc(l->items, (l->cap = l->cap * 2 + 16) * sizeof *l->items);
        l->items[l->n++] = pr_strndup(e->d_name, stem);
    }
    (void)closedir(d);
    if (l->n > 1)
        qsort(l->items, l->n, sizeof *l->items, by_name);
    size_t kept = 0;
    for (size_t i = 0; i < l->n; i++)
        if (kept > 0 && strcmp(l->items[kept - 1], l->items[i]) == 0)
            pr_free(l->items[i]);
        else
            l->items[kept++] = l->items[i];
    l->n = kept;
    return 0;
}

/* ---- gzip ---- */

/* The fastest level: the others cost more than everything else that is done for an event. */
static int deflate_all(int from, int to, const _Atomic bool *interrupt)
{
    z_stream z = {.next_in = NULL};
    if (deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, GZIP_WINDOW, MEMORY_LEVEL, Z_DEFAULT_STRATEGY) != Z_OK)
        return ENOMEM;
    unsigned char *in = pr_malloc(2 * PIECE), *out = in + PIECE;
    int rc = 0;
    for (ssize_t n = 1; rc == 0 && n != 0;) {
        n = read(from, in, PIECE);
        rc = n < 0 ? errno : atomic_load(interrupt) ? ECANCELED : 0;
        z.next_in = in;
        z.avail_in = n < 0 ? 0 : (uInt)n;
        for (z.avail_out = 0; rc == 0 && z.avail_out == 0;) {
            z.next_out = out;
            z.avail_out = PIECE;
            (void)deflate(&z, n == 0 ? Z_FINISH : Z_NO_FLUSH);
            rc = pr_file_write(to, pr_slice(out, PIECE - z.avail_out));
        }
    }
    (void)deflateEnd(&z);
    pr_free(in);
    return rc;
}

/* The plain file is deleted only when the compressed one is on the disk under its name. */
static int compress_file(const struct closed_files *c, int dir, const char *name, const _Atomic bool *interrupt)
{
    struct pr_buf half = {0}, whole = {0};
    pr_buf_printf(&half, ".%s.part", c->name);
    pr_buf_printf(&whole, "%s.gz", name);
    int from = openat(dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    int to = from < 0 ? -1 : openat(dir, pr_buf_cstr(&half), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0640);
    int rc = to < 0 ? errno : deflate_all(from, to, interrupt);
    if (rc == 0 && (fsync(to) != 0 || renameat(dir, pr_buf_cstr(&half), dir, pr_buf_cstr(&whole)) != 0 || fsync(dir) != 0 || unlinkat(dir, name, 0) != 0))
        rc = errno;
    if (rc != 0)
        (void)unlinkat(dir, pr_buf_cstr(&half), 0);
    if (from >= 0)
        (void)close(from);
    if (to >= 0)
        (void)close(to);
    pr_buf_fini(&half);
    pr_buf_fini(&whole);
    return rc;
}

static int delete_file(int dir, const char *name)
{
    struct pr_buf packed = {0};
    pr_buf_printf(&packed, "%s.gz", name);
    int rc = (unlinkat(dir, name, 0) == 0 || errno == ENOENT) && (unlinkat(dir, pr_buf_cstr(&packed), 0) == 0 || errno == ENOENT) ? 0 : errno;
    pr_buf_fini(&packed);
    return rc;
}

int sched_closed_files_tidy(const struct closed_files *c, int dir, const _Atomic bool *interrupt, bool *ret_more)
{
    struct names l = {.n = 0};
    size_t plain = 0;
    int rc = list(c, dir, &l);
    for (size_t i = 0; i < l.n; i++) {
        if (rc == 0 && c->keep != 0 && l.n - i > c->keep)
            rc = delete_file(dir, l.items[i]);
        else if (rc == 0 && c->compress && plain < 2 && exists(dir, l.items[i], "") && plain++ == 0)
            rc = compress_file(c, dir, l.items[i], interrupt);
        pr_free(l.items[i]);
    }
    pr_free(l.items);
    *ret_more = plain > 1;
    return rc;
}

static uint64_t bytes_of(int dir, const char *name)
{
    struct pr_buf packed = {0};
    struct stat st;
    pr_buf_printf(&packed, "%s.gz", name);
    bool found = fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 ||
                 fstatat(dir, pr_buf_cstr(&packed), &st, AT_SYMLINK_NOFOLLOW) == 0;
    pr_buf_fini(&packed);
    return found ? (uint64_t)st.st_blocks * S_BLKSIZE : 0;
}

bool sched_closed_files_yield(const struct closed_files *c, int dir, uint64_t needed, uint64_t wanted)
{
    struct names l = {.n = 0};
    uint64_t total = 0, freed = 0;
    (void)list(c, dir, &l);
    for (size_t i = 0; i < l.n && total < needed; i++)
        total += bytes_of(dir, l.items[i]);
    for (size_t i = 0; i < l.n; i++) {
        uint64_t bytes = total >= needed && freed < wanted ? bytes_of(dir, l.items[i]) : 0;
        if (bytes > 0 && delete_file(dir, l.items[i]) == 0)
            freed += bytes;
        pr_free(l.items[i]);
    }
    pr_free(l.items);
    return freed > 0;
}
