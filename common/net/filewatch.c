/* filewatch.c
 *   1. An event in a watched folder starts the timer `settle`, so that files that belong together can be replaced together.
 *   2. When it fires, and at each poll, a probe looks at the files' times on another thread. Every file that may have
 *      changed is then read and its digest compared. Its links are followed again first, because they may lead elsewhere now.
 *   3. After a poll, that begins all watches anew, which drops those that no link needs any more. */
#include "common/net/filewatch.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/buf.h"
#include "common/base/map.h"
#include "common/base/slice.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"
#include "common/sys/file_probe.h"
#include "common/sys/stamp.h"

enum { SETTLE_MS = 100, DIGEST_BYTES = 32, DIGEST_FILE_MAX = 16 << 20, LINKS_MAX = 40 };

enum { BROKERED_POLL_MS = 1000, BROKERED_FILE_MS = 20 };

struct file {
    char *path;
    uint64_t stamp;
    bool watched;
    unsigned char digest[DIGEST_BYTES]; /* zero if the file cannot be read */
};

struct folder {
    struct pr_filewatch *owner;
    struct folder *next;
    char *path;
    uv_fs_event_t *event; /* NULL: not watched; freed when its handle is closed */
    dev_t dev;
    ino_t ino;
};

struct pr_filewatch {
    uv_loop_t *loop;
    uv_timer_t settle, poll;
    uv_async_t probed;
    struct pr_file_probe *probe; /* NULL: none runs */
    uint64_t seen, seen_at_ms;   /* the probes' result, and since when */
    bool steady;                 /* the files were read when that was old enough to show every further change */
    bool probe_again, poll_is_due;
    void (*on_change)(void *data);
    void *data;
    struct file *files;
    size_t n_files;
    uint64_t poll_ms;
    struct folder *folders;
    struct pr_map folder_by_path;
    unsigned handles;
    bool by_stat;
    bool stopped;
};

/* ---- content ---- */

static bool digest_fd(int fd, unsigned char out[DIGEST_BYTES])
{
    char piece[16 * 1024];
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    pr_assert(ctx != NULL);
    int ok = EVP_DigestInit_ex(ctx, EVP_sha256(), NULL);
    ssize_t n;
    while (ok == 1 && (n = read(fd, piece, sizeof piece)) != 0)
        ok = n < 0 ? 0 : EVP_DigestUpdate(ctx, piece, (size_t)n);
    ok = ok == 1 && EVP_DigestFinal_ex(ctx, out, NULL) == 1;
    EVP_MD_CTX_free(ctx);
    pr_wipe(piece, sizeof piece); /* keys are among the files */
    return ok == 1;
}

/* Stores device, inode, size and times in the place of a digest. */
static void stat_file(const char *path, unsigned char out[DIGEST_BYTES])
{
    struct stat st;
    memset(out, 0, DIGEST_BYTES);
    if (pr_stat(path, &st) != 0)
        return;
    uint64_t facts[4] = {
        (uint64_t)st.st_dev * 0x9E3779B97F4A7C15u ^ (uint64_t)st.st_ino, (uint64_t)st.st_size + 1,
        (uint64_t)st.st_mtim.tv_sec * 1000000000u + (uint64_t)st.st_mtim.tv_nsec,
        (uint64_t)st.st_ctim.tv_sec * 1000000000u + (uint64_t)st.st_ctim.tv_nsec,
    };
    static_assert(sizeof facts == DIGEST_BYTES, "they fill it");
    memcpy(out, facts, sizeof facts);
}

/* Of the names in it, in any order. Takes the descriptor. */
static void digest_folder(int fd, unsigned char out[DIGEST_BYTES])
{
    uint64_t sum = 1;
    DIR *d = fdopendir(fd);
    for (const struct dirent *e; d != NULL && (e = readdir(d)) != NULL;)
        if (e->d_name[0] != '.' && !pr_slice_iends(pr_slice_str(e->d_name), PR_SLICE_LIT("~")))
            sum += pr_hash(pr_slice_str(e->d_name), 0);
    (void)(d != NULL ? closedir(d) : close(fd));
    memset(out, 0, DIGEST_BYTES);
    memcpy(out, &sum, sizeof sum);
}

static void digest_file(const char *path, unsigned char out[DIGEST_BYTES])
{
    struct stat st;
    int fd = pr_open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK, 0);
    bool ok = fd >= 0 && fstat(fd, &st) == 0;
    if (ok && S_ISDIR(st.st_mode)) {
        digest_folder(fd, out);
        return;
    }
    ok = ok && S_ISREG(st.st_mode);
    if (ok && st.st_size > DIGEST_FILE_MAX)
        stat_file(path, out); /* reading it each time would hold up the loop */
    else if (!ok || !digest_fd(fd, out))
        memset(out, 0, DIGEST_BYTES);
    if (fd >= 0)
        (void)close(fd);
}

static void add_folders(struct pr_filewatch *w, const char *file);

/* True if it has changed. */
static bool see_file(struct pr_filewatch *w, struct file *f)
{
    unsigned char now[DIGEST_BYTES];
    if (f->watched && pr_stamp_unchanged(f->stamp, pr_file_stamp(f->path)))
        return false;
    /* Watch first, then read: a change in between is noticed twice rather than never. */
    add_folders(w, f->path);
    f->watched = true;
    uint64_t stamp = pr_file_stamp(f->path);
    if (pr_stamp_unchanged(f->stamp, stamp))
        return false;
    if (w->by_stat)
        stat_file(f->path, now);
    else
        digest_file(f->path, now);
    bool changed = memcmp(now, f->digest, DIGEST_BYTES) != 0;
    memcpy(f->digest, now, DIGEST_BYTES);
    f->stamp = memcmp(now, (unsigned char[DIGEST_BYTES]){0}, DIGEST_BYTES) == 0 ? 0 : stamp;
    return changed;
}

static void filewatch_look(struct pr_filewatch *w)
{
    bool changed = false;
    for (size_t i = 0; i < w->n_files; i++)
        changed |= see_file(w, &w->files[i]);
    if (changed)
        w->on_change(w->data);
}

static void on_probe_done(void *data)
{
    struct pr_filewatch *w = data;
    (void)uv_async_send(&w->probed);
}

static void start_probe(struct pr_filewatch *w)
{
    w->probe_again = w->probe != NULL;
    if (w->probe_again)
        return;
    w->probe = pr_file_probe_new(on_probe_done, w);
    for (size_t i = 0; i < w->n_files; i++)
        pr_file_probe_add(w->probe, w->files[i].path);
    pr_file_probe_start(w->probe);
}

static void end_probe(struct pr_filewatch *w)
{
    pr_file_probe_free(w->probe);
    w->probe = NULL;
}

static void on_settle(uv_timer_t *t)
{
    start_probe(t->data);
}

/* ---- folders ---- */

static void maybe_free(struct pr_filewatch *w)
{
    if (w->stopped && w->handles == 0)
        pr_free(w);
}

static void on_event_closed(uv_handle_t *h)
{
    struct pr_filewatch *w = h->data;
    pr_free(h);
    w->handles--;
    maybe_free(w);
}

static void on_event(uv_fs_event_t *e, const char *name, int events, int status)
{
    struct pr_filewatch *w = e->data;
    (void)name;
    (void)events;
    (void)status;
    /* The timer is not restarted by later events: in a folder that is written all the time it would never fire. */
    if (!w->stopped && !uv_is_active((uv_handle_t *)&w->settle))
        (void)uv_timer_start(&w->settle, on_settle, SETTLE_MS, 0);
}

static void unwatch(struct folder *f)
{
    if (f->event != NULL)
        uv_close((uv_handle_t *)f->event, on_event_closed);
    f->event = NULL;
}

static void watch(struct folder *f)
{
    struct pr_filewatch *w = f->owner;
    struct stat st;
    if (stat(f->path, &st) != 0 || !S_ISDIR(st.st_mode)) {
        unwatch(f);
        return;
    }
    if (f->event != NULL && st.st_dev == f->dev && st.st_ino == f->ino)
        return;
    unwatch(f);
    f->dev = st.st_dev;
    f->ino = st.st_ino;
    f->event = pr_new(uv_fs_event_t);
    f->event->data = w;
    w->handles++;
    (void)uv_fs_event_init(w->loop, f->event);
    if (uv_fs_event_start(f->event, on_event, f->path, 0) != 0)
        unwatch(f);
}

static void add_folder(struct pr_filewatch *w, const char *file)
{
    char *path = pr_file_dir_of(file);
    struct folder *f = pr_map_get_str(&w->folder_by_path, pr_slice_str(path));
    if (f == NULL) {
        f = pr_new(struct folder);
        *f = (struct folder){.owner = w, .next = w->folders, .path = pr_strdup(path)};
        w->folders = f;
        (void)pr_map_put_str(&w->folder_by_path, pr_slice_str(path), f);
    }
    pr_free(path);
    watch(f);
}

/* Watches the folder of the first symbolic link in the path. Returns the path with that link replaced, or NULL if it has none. */
static char *follow_link(struct pr_filewatch *w, const char *path)
{
    struct pr_buf out = {0};
    char target[PATH_MAX];
    for (size_t name = 0, end = 0; out.len == 0 && path[end] != '\0'; name = end + 1) {
        end = name + strcspn(path + name, "/");
        char *head = pr_strndup(path, end);
        ssize_t n = readlink(head, target, sizeof target);
        if (n > 0) {
            add_folder(w, head);
            pr_buf_printf(&out, "%.*s%.*s%s", target[0] == '/' ? 0 : (int)name, path, (int)n, target, path + end);
        }
        pr_free(head);
    }
    return out.len == 0 ? NULL : pr_buf_steal(&out, NULL);
}

static void add_folders(struct pr_filewatch *w, const char *file)
{
    char *path = pr_strdup(file), *next;
    for (unsigned i = 0; i < LINKS_MAX && (next = follow_link(w, path)) != NULL; i++) {
        pr_free(path);
        path = next;
    }
    add_folder(w, path);
    pr_free(path);
}

static void forget_folders(struct pr_filewatch *w)
{
    for (size_t i = 0; i < w->n_files; i++)
        w->files[i].watched = false;
    for (struct folder *f = w->folders; f != NULL;) {
        struct folder *next = f->next;
        unwatch(f);
        pr_free(f->path);
        pr_free(f);
        f = next;
    }
    w->folders = NULL;
    pr_map_fini(&w->folder_by_path);
}

static void forget_files(struct pr_filewatch *w)
{
    for (size_t i = 0; i < w->n_files; i++)
        pr_free(w->files[i].path);
    pr_free(w->files);
    w->files = NULL;
    w->n_files = 0;
}

/* ---- timers ---- */

static void on_poll(uv_timer_t *t)
{
    struct pr_filewatch *w = t->data;
    w->poll_is_due = true;
    start_probe(w);
}

static void on_probed(uv_async_t *a)
{
    struct pr_filewatch *w = a->data;
    const uint64_t result = w->probe == NULL ? 0 : pr_file_probe_result(w->probe), now_ms = uv_now(w->loop);
    if (result == 0)
        return;
    end_probe(w);
    if (w->probe_again)
        start_probe(w);
    if (result == w->seen && w->steady)
        return;
    if (result != w->seen)
        w->seen_at_ms = now_ms;
    w->seen = result;
    w->steady = now_ms - w->seen_at_ms >= PR_STAMP_YOUNG_MS;
    if (w->poll_is_due)
        forget_folders(w);
    w->poll_is_due = false;
    filewatch_look(w);
}

static void on_handle_closed(uv_handle_t *h)
{
    struct pr_filewatch *w = h->data;
    w->handles--;
    maybe_free(w);
}

/* ---- life ---- */

struct pr_filewatch *pr_filewatch_new(uv_loop_t *loop, uint64_t poll_ms, void (*on_change)(void *data), void *data)
{
    struct pr_filewatch *w = pr_new(struct pr_filewatch);
    w->loop = loop;
    w->poll_ms = poll_ms;
    w->on_change = on_change;
    w->data = data;
    pr_map_init(&w->folder_by_path, 0);
    (void)uv_timer_init(loop, &w->settle);
    (void)uv_timer_init(loop, &w->poll);
    (void)uv_async_init(loop, &w->probed, on_probed);
    w->settle.data = w->poll.data = w->probed.data = w;
    w->handles = 3;
    (void)uv_timer_start(&w->poll, on_poll, poll_ms, poll_ms);
    return w;
}

void pr_filewatch_by_stat(struct pr_filewatch *w)
{
    w->by_stat = true;
}

void pr_filewatch_set(struct pr_filewatch *w, const char *const *paths, size_t n)
{
    struct pr_map before;
    struct file *files = pr_calloc(n + 1, sizeof *files);
    end_probe(w);
    w->seen = 0;
    pr_map_init(&before, 0);
    for (size_t i = 0; i < w->n_files; i++)
        (void)pr_map_put_str(&before, pr_slice_str(w->files[i].path), &w->files[i]);
    for (size_t i = 0; i < n; i++) {
        const struct file *known = pr_map_get_str(&before, pr_slice_str(paths[i]));
        if (known != NULL)
            files[i] = *known;
        files[i].path = pr_strdup(paths[i]);
    }
    forget_files(w);
    w->files = files;
    w->n_files = n;
    forget_folders(w);
    for (size_t i = 0; i < n; i++)
        (void)see_file(w, &files[i]);
    pr_map_fini(&before);
    /* The user of a role may not watch the directories, so it polls more often. */
    uint64_t poll_ms = PR_MIN(w->poll_ms, PR_MAX((uint64_t)BROKERED_POLL_MS, n * BROKERED_FILE_MS));
    if (pr_brokered())
        (void)uv_timer_start(&w->poll, on_poll, poll_ms, poll_ms);
}

void pr_filewatch_stop(struct pr_filewatch *w)
{
    if (w == NULL || w->stopped)
        return;
    w->stopped = true;
    end_probe(w);
    forget_files(w);
    forget_folders(w);
    uv_close((uv_handle_t *)&w->settle, on_handle_closed);
    uv_close((uv_handle_t *)&w->poll, on_handle_closed);
    uv_close((uv_handle_t *)&w->probed, on_handle_closed);
}
