/* bulk_serve.c - sends a checkpoint of the store to members that ask for one.
 *
 *   none      there is no checkpoint          an OPEN makes the host create one -> making
 *   making    the host creates one            pr_bulk_serve_made -> scanning, or none
 *   scanning  its files are listed            -> ready, or none
 *   ready     pieces are read and sent        nobody fetches, or it is too old for the next fetch -> removing
 *   removing  its directory is removed        -> none
 *
 * There is one checkpoint at a time; members that ask meanwhile share it if it is new enough for them. Pieces are read
 * one at a time, in the thread pool. */
#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/sm.h"
#include "scheduler/storage/raft/raft_bulk_internal.h"
#include "scheduler/storage/store/kv.h"

enum {
    FETCHERS_MAX = 8,
    READS_MAX = 64,        /* queue of requests; more are dropped, and the fetcher repeats them */
    IDLE_MS = 60 * 1000,   /* a fetcher that is silent for so long is forgotten */
    LINGER_MS = 30 * 1000, /* time for a member that has the whole checkpoint to catch up with the log */
    TICK_MS = 1000,
};

enum serve_state { NONE, MAKING, SCANNING, READY, REMOVING };
static const struct pr_sm_state states[] = {
    [NONE] = {"none", PR_SM_TO(MAKING), PR_SM_INITIAL},
    [MAKING] = {"making", PR_SM_TO(SCANNING) | PR_SM_TO(NONE), 0},
    [SCANNING] = {"scanning", PR_SM_TO(READY) | PR_SM_TO(REMOVING), 0},
    [READY] = {"ready", PR_SM_TO(REMOVING), 0},
    [REMOVING] = {"removing", PR_SM_TO(NONE), 0},
};

struct fetcher {
    uint64_t node, fetch; /* node 0: free */
    uint64_t min_index;
    uint64_t heard_ms;
    bool lingers;   /* it has closed the fetch, but the log is still kept for it */
    uint64_t reach; /* ... until its own log has reached this index */
};

struct read {
    uint64_t node, fetch;
    uint32_t file, len;
    uint64_t offset;
    uint64_t has; /* hash of the piece that the fetcher has, 0: none */
};

struct bulk_serve {
    struct bulk_serve_config config;
    struct pr_sm sm;
    uv_timer_t timer;
    uint64_t checkpoint; /* number of the present checkpoint */
    uint64_t index, bytes;
    char *dir;
    struct bulk_file *files;
    uint32_t n_files;
    struct fetcher fetchers[FETCHERS_MAX];
    struct read reads[READS_MAX];
    size_t n_reads;
    struct pr_buf frame;
    uint64_t bytes_sent;

    /* One job at a time runs in the thread pool. */
    uv_work_t work;
    bool working, stopping;
    struct read reading;
    char *path;
    struct pr_buf piece;
    int error;
};

static void next_job(struct bulk_serve *s);

struct bulk_serve *pr_bulk_serve_new(const struct bulk_serve_config *config)
{
    struct bulk_serve *s = pr_new(struct bulk_serve);
    s->config = *config;
    /* A number that no earlier run of this process has used. */
    s->checkpoint = uv_hrtime();
    pr_sm_init(&s->sm, states, PR_ARRAY_LEN(states), NONE, 0);
    uv_timer_init(config->loop, &s->timer);
    s->timer.data = s;
    return s;
}

uint64_t pr_bulk_serve_bytes(const struct bulk_serve *s) { return s->bytes_sent; }

uint64_t pr_bulk_serve_needs(const struct bulk_serve *s)
{
    uint64_t lowest = UINT64_MAX;
    for (size_t i = 0; i < FETCHERS_MAX; i++)
        if (s->fetchers[i].node != 0)
            lowest = PR_MIN(lowest, s->fetchers[i].min_index);
    return lowest;
}

bool pr_bulk_serve_is_fetching(const struct bulk_serve *s, uint64_t node)
{
    for (size_t i = 0; i < FETCHERS_MAX; i++)
        if (s->fetchers[i].node == node && !s->fetchers[i].lingers)
            return true;
    return false;
}

/* -------------------------------------------------------------------------------------------------------- fetchers */

static void tell(struct bulk_serve *s, uint64_t node, struct bulk_frame *f)
{
    f->checkpoint = s->checkpoint;
    pr_buf_clear(&s->frame);
    pr_bulk_frame_encode(f, &s->frame);
    s->config.send(s->config.data, node, pr_buf_slice(&s->frame));
}

static void bulk_serve_refuse(struct bulk_serve *s, uint64_t node, uint64_t fetch, enum bulk_refusal why)
{
    tell(s, node, &(struct bulk_frame){.type = BULK_REFUSED, .fetch = fetch, .refused = why});
}

static void send_opened(struct bulk_serve *s, const struct fetcher *f)
{
    tell(s, f->node,
         &(struct bulk_frame){.type = BULK_OPENED,
                              .fetch = f->fetch,
                              .opened = {.index = s->index, .bytes = s->bytes, .n_files = s->n_files}});
}

static struct fetcher *fetcher_of(struct bulk_serve *s, uint64_t node, uint64_t fetch)
{
    for (size_t i = 0; i < FETCHERS_MAX; i++)
        if (s->fetchers[i].node == node && s->fetchers[i].fetch == fetch && !s->fetchers[i].lingers)
            return &s->fetchers[i];
    return NULL;
}

static void forget(struct bulk_serve *s, struct fetcher *f)
{
    if (!f->lingers)
        pr_bulk_budget_leave(s->config.budget, BULK_SERVE);
    *f = (struct fetcher){0};
}

static bool in_use_but(const struct bulk_serve *s, uint64_t node)
{
    for (size_t i = 0; i < FETCHERS_MAX; i++)
        if (s->fetchers[i].node != 0 && s->fetchers[i].node != node && !s->fetchers[i].lingers)
            return true;
    return false;
}

static bool in_use(const struct bulk_serve *s) { return in_use_but(s, 0); }

/* A new fetch by the same node replaces its old one. */
static struct fetcher *place_for(struct bulk_serve *s, uint64_t node)
{
    struct fetcher *place = NULL;
    for (size_t i = 0; i < FETCHERS_MAX; i++) {
        struct fetcher *f = &s->fetchers[i];
        if (f->node == node)
            forget(s, f);
        if (f->node == 0 && place == NULL)
            place = f;
    }
    return place;
}

static struct fetcher *admit(struct bulk_serve *s, uint64_t node, const struct bulk_frame *in)
{
    struct fetcher *f = fetcher_of(s, node, in->fetch);
    if (f != NULL)
        return f;
    f = place_for(s, node);
    if (f == NULL || !pr_bulk_budget_enter(s->config.budget, BULK_SERVE))
        return NULL;
    *f = (struct fetcher){.node = node, .fetch = in->fetch, .min_index = in->min_index};
    return f;
}

static void discard(struct bulk_serve *s, const char *why)
{
    pr_sm_move(&s->sm, REMOVING, why);
    s->n_reads = 0;
    pr_free(s->files);
    s->files = NULL;
    s->n_files = 0;
    next_job(s);
}

static void begin_making(struct bulk_serve *s)
{
    pr_sm_move(&s->sm, MAKING, "asked for");
    s->config.make(s->config.data);
}

static void tick(uv_timer_t *timer);

static void on_open(struct bulk_serve *s, uint64_t node, const struct bulk_frame *in, uint64_t now)
{
    if (s->config.applied(s->config.data) < in->min_index) {
        bulk_serve_refuse(s, node, in->fetch, BULK_BEHIND);
        return;
    }
    bool useful = pr_sm_state(&s->sm) == READY && s->index >= in->min_index;
    if (pr_sm_state(&s->sm) == READY && !useful && in_use_but(s, node)) {
        bulk_serve_refuse(s, node, in->fetch, BULK_BUSY);
        return;
    }
    struct fetcher *f = admit(s, node, in);
    if (f == NULL) {
        bulk_serve_refuse(s, node, in->fetch, BULK_BUSY);
        return;
    }
    f->heard_ms = now;
    uv_timer_start(&s->timer, tick, TICK_MS, TICK_MS);
    if (useful)
        send_opened(s, f);
    else if (pr_sm_state(&s->sm) == READY)
        discard(s, "too old");
    else if (pr_sm_state(&s->sm) == NONE)
        begin_making(s);
}

static void on_list(struct bulk_serve *s, const struct fetcher *f, uint32_t from)
{
    struct pr_buf encoded = {0};
    uint32_t n = 0;
    for (; from + n < s->n_files && n < BULK_FILES_PER_FRAME; n++)
        pr_bulk_file_put(&s->files[from + n], &encoded);
    if (n > 0)
        tell(s, f->node,
             &(struct bulk_frame){.type = BULK_FILES,
                                  .fetch = f->fetch,
                                  .files = {.from = from, .n = n, .encoded = pr_buf_slice(&encoded)}});
    pr_buf_fini(&encoded);
}

static void on_read(struct bulk_serve *s, const struct fetcher *f, const struct bulk_frame *in)
{
    struct read r = {f->node, f->fetch, in->read.file, in->read.len, in->read.offset, in->type == BULK_CHECK ? in->read.hash : 0};
    if (r.file >= s->n_files || r.len > s->files[r.file].size || r.offset > s->files[r.file].size - r.len)
        return;
    for (size_t i = 0; i < s->n_reads; i++)
        if (memcmp(&s->reads[i], &r, sizeof r) == 0)
            return; /* repeated request */
    if (s->n_reads < READS_MAX)
        s->reads[s->n_reads++] = r;
    next_job(s);
}

static void on_close(struct bulk_serve *s, struct fetcher *f)
{
    pr_bulk_budget_leave(s->config.budget, BULK_SERVE);
    f->lingers = true;
    f->reach = s->index;
    if (pr_sm_state(&s->sm) == READY && !in_use(s))
        discard(s, "nobody left");
}

void pr_bulk_serve_receive(struct bulk_serve *s, uint64_t from_node, const struct bulk_frame *in)
{
    uint64_t now = uv_now(s->config.loop);
    if (s->stopping)
        return;
    if (in->type != BULK_CLOSE && s->config.damaged != NULL && s->config.damaged(s->config.data)) {
        bulk_serve_refuse(s, from_node, in->fetch, BULK_BROKEN);
        return;
    }
    if (in->type == BULK_OPEN) {
        on_open(s, from_node, in, now);
        return;
    }
    struct fetcher *f = fetcher_of(s, from_node, in->fetch);
    if (f == NULL || in->checkpoint != s->checkpoint || pr_sm_state(&s->sm) != READY) {
        if (in->type != BULK_CLOSE)
            bulk_serve_refuse(s, from_node, in->fetch, BULK_GONE);
        return;
    }
    f->heard_ms = now;
    if (in->type == BULK_LIST)
        on_list(s, f, in->list_from);
    else if (in->type == BULK_READ || in->type == BULK_CHECK)
        on_read(s, f, in);
    else if (in->type == BULK_CLOSE)
        on_close(s, f);
}

static bool is_over(const struct bulk_serve *s, const struct fetcher *f, uint64_t now)
{
    if (!f->lingers)
        return now - f->heard_ms > IDLE_MS;
    return now - f->heard_ms > LINGER_MS || s->config.match(s->config.data, f->node) >= f->reach;
}

static void tick(uv_timer_t *timer)
{
    struct bulk_serve *s = timer->data;
    uint64_t now = uv_now(s->config.loop);
    bool any = false;
    for (size_t i = 0; i < FETCHERS_MAX; i++) {
        struct fetcher *f = &s->fetchers[i];
        if (f->node != 0 && is_over(s, f, now))
            forget(s, f);
        any = any || f->node != 0;
    }
    if (pr_sm_state(&s->sm) == READY && !in_use(s))
        discard(s, "nobody left");
    if (!any && pr_sm_state(&s->sm) == NONE) {
        uv_timer_stop(&s->timer);
        return;
    }
    uv_timer_start(&s->timer, tick, TICK_MS, TICK_MS);
    next_job(s);
}

/* ------------------------------------------------------------------------------------------------------------ jobs */

static int scan_file(struct bulk_serve *s, int dir, const char *name)
{
    struct stat st;
    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(st.st_mode) || s->n_files == BULK_FILES_MAX ||
        !pr_bulk_name_ok(pr_slice_str(name)))
        return PR_EIO;
    if ((s->n_files & (s->n_files - 1)) == 0) /* the capacity doubles at each power of two */
        s->files = pr_realloc(s->files, (s->n_files == 0 ? 1 : 2 * (size_t)s->n_files) * sizeof *s->files);
    struct bulk_file *f = &s->files[s->n_files++];
    *f = (struct bulk_file){.size = (uint64_t)st.st_size};
    memcpy(f->name, name, strlen(name) + 1);
    s->bytes += f->size;
    return 0;
}

static void scan_job(uv_work_t *work)
{
    struct bulk_serve *s = work->data;
    DIR *d = opendir(s->path);
    s->error = d == NULL ? PR_EIO : 0;
    for (struct dirent *e; s->error == 0 && (e = readdir(d)) != NULL;)
        if (e->d_name[0] != '.')
            s->error = scan_file(s, dirfd(d), e->d_name);
    if (d != NULL)
        closedir(d);
    if (s->error == 0 && s->n_files == 0)
        s->error = PR_EIO;
}

static void remove_job(uv_work_t *work)
{
    struct bulk_serve *s = work->data;
    s->error = pr_kv_remove_directory(s->path);
}

static void read_job(uv_work_t *work)
{
    struct bulk_serve *s = work->data;
    int fd = open(s->path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    ssize_t n = -1;
    pr_buf_clear(&s->piece);
    if (fd >= 0) {
        n = pread(fd, pr_buf_reserve(&s->piece, s->reading.len), s->reading.len, (off_t)s->reading.offset);
        close(fd);
    }
    s->error = n == (ssize_t)s->reading.len ? 0 : PR_EIO;
    if (s->error == 0)
        s->piece.len = s->reading.len;
}

static void send_piece(struct bulk_serve *s)
{
    const struct read *r = &s->reading;
    if (fetcher_of(s, r->node, r->fetch) == NULL)
        return;
    if (s->error != 0) {
        bulk_serve_refuse(s, r->node, r->fetch, BULK_BROKEN);
        return;
    }
    struct pr_slice bytes = pr_buf_slice(&s->piece);
    struct bulk_frame f = {
        .type = BULK_DATA,
        .fetch = r->fetch,
        .data = {.file = r->file, .offset = r->offset, .hash = pr_bulk_piece_hash(bytes, r->offset), .bytes = bytes}};
    if (f.data.hash == r->has)
        f.type = BULK_SAME;
    else
        s->bytes_sent += bytes.len;
    tell(s, r->node, &f);
}

/* Tells all waiting fetchers. Those that need a newer checkpoint will ask again. */
static void announce(struct bulk_serve *s)
{
    for (size_t i = 0; i < FETCHERS_MAX; i++) {
        const struct fetcher *f = &s->fetchers[i];
        if (f->node != 0 && !f->lingers && s->index >= f->min_index)
            send_opened(s, f);
    }
}

static void refuse_all(struct bulk_serve *s)
{
    for (size_t i = 0; i < FETCHERS_MAX; i++) {
        struct fetcher *f = &s->fetchers[i];
        if (f->node == 0 || f->lingers)
            continue;
        bulk_serve_refuse(s, f->node, f->fetch, BULK_BROKEN);
        forget(s, f);
    }
}

static void maybe_stopped(struct bulk_serve *s);

static void job_done(uv_work_t *work, int status)
{
    struct bulk_serve *s = work->data;
    (void)status; /* jobs are never cancelled */
    s->working = false;
    pr_free(s->path);
    s->path = NULL;
    if (s->stopping) {
        maybe_stopped(s);
        return;
    }
    switch ((enum serve_state)pr_sm_state(&s->sm)) {
    case SCANNING:
        if (s->error == 0) {
            pr_sm_move(&s->sm, READY, "listed");
            announce(s);
        } else {
            refuse_all(s);
            discard(s, "cannot be listed");
        }
        break;
    case READY:
        send_piece(s);
        break;
    case REMOVING:
        if (s->dir == NULL)
            pr_sm_move(&s->sm, NONE, "removed");
        if (pr_sm_state(&s->sm) == NONE && in_use(s))
            begin_making(s);
        break;
    case NONE:
    case MAKING:
        break;
    }
    next_job(s);
}

static void start_job(struct bulk_serve *s, void (*job)(uv_work_t *work), const char *file)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s%s%s", s->dir, file == NULL ? "" : "/", file == NULL ? "" : file);
    s->path = pr_buf_steal(&path, NULL);
    s->working = true;
    s->work.data = s;
    int rv = uv_queue_work(s->config.loop, &s->work, job, job_done);
    pr_assert(rv == 0);
}

static void next_read(struct bulk_serve *s)
{
    if (s->n_reads == 0)
        return;
    const struct read *r = &s->reads[0];
    uint64_t cost = r->has == 0 ? r->len : r->len / BULK_CHECK_SHARE;
    uint64_t wait = pr_bulk_budget_take(s->config.budget, BULK_SERVE, cost, uv_now(s->config.loop));
    if (wait > 0) {
        uv_timer_start(&s->timer, tick, PR_MIN(wait, (uint64_t)TICK_MS), TICK_MS);
        return;
    }
    s->reading = s->reads[0];
    memmove(&s->reads[0], &s->reads[1], --s->n_reads * sizeof s->reads[0]);
    start_job(s, read_job, s->files[s->reading.file].name);
}

static void next_job(struct bulk_serve *s)
{
    if (s->working || s->stopping)
        return;
    enum serve_state state = (enum serve_state)pr_sm_state(&s->sm);
    if (state == SCANNING) {
        start_job(s, scan_job, NULL);
    } else if (state == READY) {
        next_read(s);
    } else if (state == REMOVING) {
        start_job(s, remove_job, NULL);
        pr_free(s->dir);
        s->dir = NULL;
    }
}

void pr_bulk_serve_made(struct bulk_serve *s, const char *dir, uint64_t index)
{
    if (s->stopping)
        return;
    pr_assert(pr_sm_state(&s->sm) == MAKING);
    if (dir == NULL) {
        refuse_all(s);
        pr_sm_move(&s->sm, NONE, "cannot be made");
        return;
    }
    s->checkpoint++;
    s->index = index;
    s->bytes = 0;
    s->dir = pr_strdup(dir);
    pr_sm_move(&s->sm, SCANNING, "made");
    next_job(s);
}

/* ------------------------------------------------------------------------------------------------------------ stop */

static void on_timer_closed(uv_handle_t *handle)
{
    struct bulk_serve *s = handle->data;
    void (*on_stopped)(void *) = s->config.on_stopped;
    void *data = s->config.data;
    pr_buf_fini(&s->frame);
    pr_buf_fini(&s->piece);
    pr_free(s->files);
    pr_free(s->dir);
    pr_free(s);
    on_stopped(data);
}

static void maybe_stopped(struct bulk_serve *s)
{
    if (!s->working && !uv_is_closing((uv_handle_t *)&s->timer))
        uv_close((uv_handle_t *)&s->timer, on_timer_closed);
}

/* The next start removes what remains of the directory. */
void pr_bulk_serve_stop(struct bulk_serve *s)
{
    s->stopping = true;
    for (size_t i = 0; i < FETCHERS_MAX; i++)
        if (s->fetchers[i].node != 0)
            forget(s, &s->fetchers[i]);
    maybe_stopped(s);
}
