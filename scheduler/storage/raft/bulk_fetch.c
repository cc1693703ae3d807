/* bulk_fetch.c - fetches a checkpoint from another member into a directory.
 *
 *   opening   OPEN is sent until OPENED comes            -> listing
 *   listing   LIST is sent until all files are known     -> tidying
 *   tidying   removes files of an earlier fetch that this checkpoint does not have -> reading
 *   reading   a few files at a time: READ asks for a few pieces ahead, and the thread pool writes them as they come; after
 *             its last piece a file is synced, read again and compared with the hashes -> sealing
 *   sealing   the content is verified, the directory synced and the completion mark written -> ended
 *   ended     (from any state) waits for running jobs, removes the directory if it is useless, calls on_end
 *
 * A request without an answer is repeated. After 45 s without progress the fetch fails; the leader then offers a
 * snapshot again, and the next fetch may use another member.
 *
 * A fetch reuses what an earlier one left: for each piece that exists it sends the hash (CHECK), and only pieces that
 * differ are transferred. So a fetch continues after a restart of either side. It also continues with a newer
 * checkpoint, which costs little, because most files of a database never change. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/map.h"
#include "common/base/sm.h"
#include "scheduler/storage/raft/raft_bulk_internal.h"
#include "scheduler/storage/store/kv.h"

enum {
    SLOTS = 3,      /* files at a time: most are small, and each is synced */
    WINDOW = 3,     /* pieces per file that are requested or being written */
    AGAIN_MS = 500, /* time until a request is repeated; doubles with each repetition */
    AGAIN_MAX_MS = 4000,
    STALL_MS = 45 * 1000, /* less than the 60 s after which the leader gives up an install */
    TICK_MS = 250,
};

enum fetch_state { OPENING, LISTING, TIDYING, READING, SEALING, ENDED };
static const struct pr_sm_state states[] = {
    [OPENING] = {"opening", PR_SM_TO(LISTING) | PR_SM_TO(ENDED), PR_SM_INITIAL},
    [LISTING] = {"listing", PR_SM_TO(TIDYING) | PR_SM_TO(ENDED), 0},
    [TIDYING] = {"tidying", PR_SM_TO(READING) | PR_SM_TO(ENDED), 0},
    [READING] = {"reading", PR_SM_TO(SEALING) | PR_SM_TO(ENDED), 0},
    [SEALING] = {"sealing", PR_SM_TO(ENDED), 0},
    [ENDED] = {"ended", 0, PR_SM_FINAL},
};

/* A piece on its way: free -> asked -> writing -> free. If the directory may have it already, its hash is computed first (looking). */
struct piece {
    enum { PIECE_FREE, PIECE_LOOKING, PIECE_ASKED, PIECE_WRITING } state;
    struct slot *slot;
    uint64_t offset, asked_ms;
    uint32_t wait_ms; /* until the request is repeated */
    uint64_t has;     /* hash of the existing piece, 0: none */
    uv_work_t work;
    struct pr_buf bytes;
    int error;
};

/* A file that is being fetched. */
struct slot {
    struct bulk_fetch *fetch;
    bool busy, finishing;
    uint32_t file;
    int fd;
    uint64_t found;          /* bytes that an earlier fetch left */
    uint64_t asked, written; /* bytes */
    uint64_t *hashes;        /* one per piece */
    struct piece pieces[WINDOW];
    uv_work_t work;
    int error;
};

struct bulk_fetch {
    struct bulk_fetch_config config;
    char *dir;
    struct pr_sm sm;
    uv_timer_t timer;
    uint64_t checkpoint, index, total;
    struct bulk_file *files;
    uint32_t n_files, n_known; /* as announced by OPENED; as listed so far */
    struct pr_map names;       /* detects a name that is listed twice */
    uint64_t listed_bytes;
    bool checks_answered, checks_unknown; /* the other node has answered a CHECK; it does not know CHECK */
    uint64_t progress_ms, asked_ms;
    uint32_t next_file, n_done;
    struct slot slots[SLOTS];
    unsigned jobs;  /* in the thread pool */
    uv_work_t work; /* sealing, removing */
    int work_error;
    bool removing;
    atomic_bool ended; /* for the verification */
    struct pr_buf flaw; /* what it has found */
    int status;
    const char *text; /* reason of a failure */
    struct pr_buf frame;
};

static void tick(uv_timer_t *timer);
static void pump(struct bulk_fetch *f);
static void end(struct bulk_fetch *f, int status, const char *text);

uint64_t pr_bulk_fetch_index(const struct bulk_fetch *f) { return f->index; }

static uint64_t now_of(const struct bulk_fetch *f) { return uv_now(f->config.loop); }

bool pr_bulk_fetch_is_unanswered(const struct bulk_fetch *f, uint64_t for_ms)
{
    return pr_sm_state(&f->sm) == OPENING && now_of(f) - f->progress_ms >= for_ms;
}

static void tell(struct bulk_fetch *f, struct bulk_frame *frame)
{
    frame->fetch = f->config.nonce;
    frame->checkpoint = f->checkpoint;
    pr_buf_clear(&f->frame);
    pr_bulk_frame_encode(frame, &f->frame);
    f->config.send(f->config.data, f->config.from_node, pr_buf_slice(&f->frame));
}

static void progressed(struct bulk_fetch *f) { f->progress_ms = now_of(f); }

/* ------------------------------------------------------------------------------------------------------------- ask */

static void ask_open(struct bulk_fetch *f)
{
    f->asked_ms = now_of(f);
    tell(f, &(struct bulk_frame){.type = BULK_OPEN, .min_index = f->config.min_index});
}

static void ask_list(struct bulk_fetch *f)
{
    f->asked_ms = now_of(f);
    tell(f, &(struct bulk_frame){.type = BULK_LIST, .list_from = f->n_known});
}

static uint64_t size_of(const struct slot *t) { return t->fetch->files[t->file].size; }

static uint32_t piece_len(const struct slot *t, uint64_t offset)
{
    return (uint32_t)PR_MIN((uint64_t)BULK_PIECE, size_of(t) - offset);
}

static void ask_piece(struct bulk_fetch *f, struct piece *p)
{
    p->asked_ms = now_of(f);
    tell(f, &(struct bulk_frame){.type = p->has != 0 ? BULK_CHECK : BULK_READ,
                                 .read = {.file = p->slot->file,
                                          .offset = p->offset,
                                          .len = piece_len(p->slot, p->offset),
                                          .hash = p->has}});
}

/* ------------------------------------------------------------------------------------------------------------ jobs */

static int open_file(const struct slot *t)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/%s", t->fetch->dir, t->fetch->files[t->file].name);
    int fd = open(pr_buf_cstr(&path), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    pr_buf_fini(&path);
    return fd;
}

static void look_job(uv_work_t *work)
{
    struct piece *p = work->data;
    uint32_t len = piece_len(p->slot, p->offset);
    pr_buf_clear(&p->bytes);
    if (pread(p->slot->fd, pr_buf_reserve(&p->bytes, len), len, (off_t)p->offset) == (ssize_t)len)
        p->has = pr_bulk_piece_hash(pr_slice(p->bytes.ptr, len), p->offset);
}

static void write_job(uv_work_t *work)
{
    struct piece *p = work->data;
    p->error = pr_bulk_file_write(p->slot->fd, pr_buf_slice(&p->bytes), p->offset);
}

/* Reads the file back and compares it with the hashes that came with its pieces. */
static void finish_job(uv_work_t *work)
{
    struct slot *t = work->data;
    t->error = pr_bulk_file_finish(t->fd, size_of(t), t->hashes);
    if (close(t->fd) != 0 && t->error == 0)
        t->error = pr_bulk_error_of_errno();
    t->fd = -1;
}

static bool is_listed(void *data, struct pr_slice name)
{
    return pr_map_get_str(&((struct bulk_fetch *)data)->names, name) != NULL;
}

static void tidy_job(uv_work_t *work)
{
    struct bulk_fetch *f = work->data;
    f->work_error = pr_bulk_dir_tidy(f->dir, is_listed, f);
}

static void seal_job(uv_work_t *work)
{
    struct bulk_fetch *f = work->data;
    f->work_error = f->config.verify == NULL ? 0 : f->config.verify(f->dir, &f->ended, &f->flaw);
    if (f->work_error == 0)
        f->work_error = pr_bulk_sync_directory(f->dir);
    if (f->work_error == 0)
        f->work_error = pr_bulk_mark_write(f->dir, &(struct bulk_mark){f->index, f->config.min_index});
}

static void remove_job(uv_work_t *work)
{
    struct bulk_fetch *f = work->data;
    f->work_error = pr_kv_remove_directory(f->dir);
}

static void queue_job(struct bulk_fetch *f, uv_work_t *work, uv_work_cb job, uv_after_work_cb done)
{
    f->jobs++;
    int rv = uv_queue_work(f->config.loop, work, job, done);
    pr_assert(rv == 0);
}

/* ------------------------------------------------------------------------------------------------------------- end */

static void on_timer_closed(uv_handle_t *handle)
{
    struct bulk_fetch *f = handle->data;
    struct bulk_fetch_config c = f->config;
    int status = f->status;
    uint64_t index = f->index;
    struct pr_buf flaw = f->flaw;
    const char *text = flaw.len > 0 ? pr_buf_cstr(&flaw) : f->text;
    for (size_t i = 0; i < SLOTS; i++) {
        for (size_t k = 0; k < WINDOW; k++)
            pr_buf_fini(&f->slots[i].pieces[k].bytes);
        pr_free(f->slots[i].hashes);
    }
    pr_map_fini(&f->names);
    pr_buf_fini(&f->frame);
    pr_free(f->files);
    pr_free(f->dir);
    pr_free(f);
    c.on_end(c.data, status, index, text);
    pr_buf_fini(&flaw);
}

static void whole_done(uv_work_t *work, int status);

bool pr_bulk_fetch_stays(int status)
{
    return status == 0 || status == PR_ETIMEOUT || status == PR_EUNAVAIL || status == PR_ECLOSED;
}

/* Waits for running jobs. If the fetch has failed for good, it then removes the directory and waits for that too. */
static void settle(struct bulk_fetch *f)
{
    if (f->jobs > 0 || uv_is_closing((uv_handle_t *)&f->timer))
        return;
    for (size_t i = 0; i < SLOTS; i++) {
        if (f->slots[i].fd >= 0)
            close(f->slots[i].fd);
        f->slots[i].fd = -1;
    }
    if (!pr_bulk_fetch_stays(f->status) && !f->removing) {
        f->removing = true;
        queue_job(f, &f->work, remove_job, whole_done);
        return;
    }
    uv_close((uv_handle_t *)&f->timer, on_timer_closed);
}

static void end(struct bulk_fetch *f, int status, const char *text)
{
    if (pr_sm_state(&f->sm) == ENDED)
        return;
    if (f->checkpoint != 0)
        tell(f, &(struct bulk_frame){.type = BULK_CLOSE});
    f->status = status;
    f->text = text;
    atomic_store(&f->ended, true);
    pr_sm_move(&f->sm, ENDED, text);
    uv_timer_stop(&f->timer);
    settle(f);
}

/* Counts a finished job. True: the fetch has ended, or ends now because of err. */
static bool job_ended(struct bulk_fetch *f, int err, const char *text)
{
    f->jobs--;
    if (pr_sm_state(&f->sm) == ENDED) {
        settle(f);
        return true;
    }
    progressed(f);
    if (err != 0)
        end(f, err, text);
    return err != 0;
}

static void whole_done(uv_work_t *work, int status)
{
    struct bulk_fetch *f = work->data;
    (void)status;
    if (!job_ended(f, f->work_error, "cannot complete the checkpoint"))
        end(f, 0, "complete");
}

static void slot_done(uv_work_t *work, int status)
{
    struct slot *t = work->data;
    struct bulk_fetch *f = t->fetch;
    (void)status;
    t->busy = t->finishing = false;
    if (job_ended(f, t->error, "a file cannot be kept"))
        return;
    f->n_done++;
    pump(f);
}

static void tidied(uv_work_t *work, int status)
{
    struct bulk_fetch *f = work->data;
    (void)status;
    if (job_ended(f, f->work_error, "what was left of an earlier fetch cannot be used"))
        return;
    pr_sm_move(&f->sm, READING, "tidy");
    pump(f);
}

static void looked(uv_work_t *work, int status)
{
    struct piece *p = work->data;
    struct bulk_fetch *f = p->slot->fetch;
    (void)status;
    p->state = PIECE_ASKED;
    if (!job_ended(f, 0, ""))
        ask_piece(f, p);
}

static void piece_done(uv_work_t *work, int status)
{
    struct piece *p = work->data;
    struct bulk_fetch *f = p->slot->fetch;
    (void)status;
    p->slot->written += p->bytes.len;
    p->state = PIECE_FREE;
    if (!job_ended(f, p->error, "a file cannot be written"))
        pump(f);
}

/* --------------------------------------------------------------------------------------------------------- reading */

static bool begin_file(struct bulk_fetch *f, struct slot *t)
{
    t->busy = true;
    t->file = f->next_file++;
    t->asked = t->written = 0;
    t->hashes = pr_realloc(t->hashes, (size_t)(size_of(t) / BULK_PIECE + 1) * sizeof *t->hashes);
    t->fd = open_file(t);
    struct stat st;
    if (t->fd < 0 || fstat(t->fd, &st) != 0 ||
        ((uint64_t)st.st_size > size_of(t) && ftruncate(t->fd, (off_t)size_of(t)) != 0)) {
        end(f, pr_bulk_error_of_errno(), "a file cannot be made");
        return false;
    }
    t->found = PR_MIN((uint64_t)st.st_size, size_of(t));
    return true;
}

static void begin_piece(struct bulk_fetch *f, struct piece *p, uint64_t offset, bool may_be_here)
{
    p->offset = offset;
    p->wait_ms = AGAIN_MS;
    p->has = 0;
    p->work.data = p;
    p->state = may_be_here ? PIECE_LOOKING : PIECE_ASKED;
    if (may_be_here)
        queue_job(f, &p->work, look_job, looked);
    else
        ask_piece(f, p);
}

/* False: the budget allows no more requests now; the timer continues later. */
static bool ask_more(struct bulk_fetch *f, struct slot *t)
{
    for (size_t i = 0; i < WINDOW && t->asked < size_of(t); i++) {
        struct piece *p = &t->pieces[i];
        if (p->state != PIECE_FREE)
            continue;
        uint32_t len = piece_len(t, t->asked);
        bool may_be_here = t->asked + len <= t->found && !f->checks_unknown;
        uint64_t cost = may_be_here ? len / BULK_CHECK_SHARE : len;
        uint64_t wait = pr_bulk_budget_take(f->config.budget, BULK_FETCH, cost, now_of(f));
        if (wait > 0) {
            uv_timer_start(&f->timer, tick, PR_MIN(wait, (uint64_t)TICK_MS), TICK_MS);
            return false;
        }
        t->asked += len;
        begin_piece(f, p, t->asked - len, may_be_here);
    }
    return true;
}

static void pump(struct bulk_fetch *f)
{
    if (pr_sm_state(&f->sm) != READING)
        return;
    if (f->n_done == f->n_files) {
        pr_sm_move(&f->sm, SEALING, "all files are here");
        queue_job(f, &f->work, seal_job, whole_done);
        return;
    }
    for (size_t i = 0; i < SLOTS; i++) {
        struct slot *t = &f->slots[i];
        if (!t->busy && f->next_file == f->n_files)
            continue;
        if (!t->busy && !begin_file(f, t))
            return; /* begin_file has ended the fetch */
        if (t->written == size_of(t) && !t->finishing) {
            t->finishing = true;
            t->work.data = t;
            queue_job(f, &t->work, finish_job, slot_done);
        } else if (!ask_more(f, t)) {
            return;
        }
    }
}

static struct piece *piece_asked(struct bulk_fetch *f, uint32_t file, uint64_t offset)
{
    for (size_t i = 0; i < SLOTS; i++) {
        struct slot *t = &f->slots[i];
        for (size_t k = 0; t->busy && t->file == file && k < WINDOW; k++)
            if (t->pieces[k].state == PIECE_ASKED && t->pieces[k].offset == offset)
                return &t->pieces[k];
    }
    return NULL;
}

static void on_data(struct bulk_fetch *f, const struct bulk_frame *in)
{
    struct piece *p = piece_asked(f, in->data.file, in->data.offset);
    if (pr_sm_state(&f->sm) != READING || p == NULL)
        return;
    if (in->data.bytes.len != piece_len(p->slot, p->offset) ||
        pr_bulk_piece_hash(in->data.bytes, p->offset) != in->data.hash) {
        ask_piece(f, p); /* damaged on the way: ask again */
        return;
    }
    f->checks_answered = f->checks_answered || p->has != 0;
    p->slot->hashes[p->offset / BULK_PIECE] = in->data.hash;
    pr_buf_clear(&p->bytes);
    pr_buf_add(&p->bytes, in->data.bytes);
    p->state = PIECE_WRITING;
    p->work.data = p;
    progressed(f);
    queue_job(f, &p->work, write_job, piece_done);
}

static void on_same(struct bulk_fetch *f, const struct bulk_frame *in)
{
    struct piece *p = piece_asked(f, in->data.file, in->data.offset);
    if (pr_sm_state(&f->sm) != READING || p == NULL || p->has == 0)
        return;
    f->checks_answered = true;
    p->slot->hashes[p->offset / BULK_PIECE] = p->has;
    p->slot->written += piece_len(p->slot, p->offset);
    p->state = PIECE_FREE;
    progressed(f);
    pump(f);
}

/* --------------------------------------------------------------------------------------------------------- opening */

static bool has_room(const struct bulk_fetch *f, uint64_t bytes)
{
    struct statvfs v;
    if (statvfs(f->dir, &v) != 0)
        return false;
    uint64_t free = (uint64_t)v.f_bavail * v.f_frsize, needed = bytes + pr_bulk_budget_reserve(f->config.budget);
    return free >= needed || free + pr_bulk_dir_bytes(f->dir) >=
                                 needed; /* existing files are overwritten, so their space counts as free */
}

static void on_opened(struct bulk_fetch *f, const struct bulk_frame *in)
{
    if (pr_sm_state(&f->sm) != OPENING)
        return;
    f->checkpoint = in->checkpoint;
    if (in->opened.index < f->config.min_index) {
        end(f, PR_ECORRUPT, "the checkpoint offered is too old");
        return;
    }
    if (mkdir(f->dir, 0700) != 0 && errno != EEXIST) {
        end(f, pr_bulk_error_of_errno(), "the directory cannot be made");
        return;
    }
    if (!has_room(f, in->opened.bytes)) {
        end(f, PR_ENOSPC, "the disk has no room for the checkpoint");
        return;
    }
    progressed(f);
    f->index = in->opened.index;
    f->total = in->opened.bytes;
    f->n_files = in->opened.n_files;
    f->files = pr_calloc(f->n_files, sizeof *f->files);
    pr_sm_move(&f->sm, LISTING, "opened");
    ask_list(f);
}

static void on_files(struct bulk_fetch *f, const struct bulk_frame *in)
{
    if (pr_sm_state(&f->sm) != LISTING || in->files.from != f->n_known)
        return;
    struct pr_slice encoded = in->files.encoded;
    for (uint32_t i = 0; i < in->files.n; i++) {
        struct bulk_file file;
        /* The decoder has checked each file; these faults show only in the whole list. */
        if (pr_bulk_file_next(&encoded, &file) != 0 || f->n_known == f->n_files ||
            pr_map_put_str(&f->names, pr_slice_str(file.name), f) != NULL) {
            end(f, PR_ECORRUPT, "the list of files is wrong");
            return;
        }
        f->listed_bytes += file.size;
        f->files[f->n_known++] = file;
    }
    progressed(f);
    if (f->n_known < f->n_files) {
        ask_list(f);
        return;
    }
    if (f->listed_bytes != f->total) { /* the announced size was compared with the free space */
        end(f, PR_ECORRUPT, "the list of files is wrong");
        return;
    }
    pr_sm_move(&f->sm, TIDYING, "listed");
    queue_job(f, &f->work, tidy_job, tidied);
}

static void on_refused(struct bulk_fetch *f, enum bulk_refusal why)
{
    if (why == BULK_BUSY && pr_sm_state(&f->sm) == OPENING)
        return; /* the timer asks again */
    end(f, PR_EUNAVAIL,
        why == BULK_BEHIND ? "the other node does not have the state itself"
        : why == BULK_GONE ? "the other node no longer has the checkpoint"
        : why == BULK_BUSY ? "the other node is busy"
                           : "the other node cannot read its checkpoint");
}

void pr_bulk_fetch_receive(struct bulk_fetch *f, uint64_t from_node, const struct bulk_frame *in)
{
    if (from_node != f->config.from_node || in->fetch != f->config.nonce || pr_sm_state(&f->sm) == ENDED)
        return;
    if (in->type == BULK_OPENED) {
        on_opened(f, in);
        return;
    }
    if (in->type == BULK_REFUSED) {
        on_refused(f, in->refused);
        return;
    }
    if (in->checkpoint != f->checkpoint)
        return;
    if (in->type == BULK_FILES)
        on_files(f, in);
    else if (in->type == BULK_DATA)
        on_data(f, in);
    else if (in->type == BULK_SAME)
        on_same(f, in);
}

static void ask_again(struct bulk_fetch *f, uint64_t now)
{
    for (size_t i = 0; i < SLOTS * WINDOW; i++) {
        struct piece *p = &f->slots[i / WINDOW].pieces[i % WINDOW];
        if (p->state != PIECE_ASKED || now - p->asked_ms < p->wait_ms)
            continue;
        /* The node was asked twice and has never answered a CHECK: its version does not know CHECK. */
        f->checks_unknown = f->checks_unknown || (p->has != 0 && !f->checks_answered && p->wait_ms > AGAIN_MS);
        if (f->checks_unknown)
            p->has = 0;
        p->wait_ms = PR_MIN(2 * p->wait_ms, (uint32_t)AGAIN_MAX_MS);
        ask_piece(f, p);
    }
    pump(f);
}

static void tick(uv_timer_t *timer)
{
    struct bulk_fetch *f = timer->data;
    uint64_t now = now_of(f);
    if (pr_sm_state(&f->sm) != TIDYING && pr_sm_state(&f->sm) != SEALING && now - f->progress_ms >= f->config.stall_ms) {
        end(f, PR_ETIMEOUT, "the other node does not answer");
        return;
    }
    switch ((enum fetch_state)pr_sm_state(&f->sm)) {
    case OPENING:
        if (now - f->asked_ms >= AGAIN_MS)
            ask_open(f);
        break;
    case LISTING:
        if (now - f->asked_ms >= AGAIN_MS)
            ask_list(f);
        break;
    case READING:
        ask_again(f, now);
        break;
    case TIDYING:
    case SEALING:
    case ENDED:
        break;
    }
}

struct bulk_fetch *pr_bulk_fetch_new(const struct bulk_fetch_config *config)
{
    struct bulk_fetch *f = pr_new(struct bulk_fetch);
    f->config = *config;
    f->dir = pr_strdup(config->dir);
    if (f->config.stall_ms == 0)
        f->config.stall_ms = STALL_MS;
    f->config.dir = f->dir;
    f->work.data = f;
    pr_map_init(&f->names, config->nonce);
    for (size_t i = 0; i < SLOTS; i++) {
        f->slots[i].fetch = f;
        f->slots[i].fd = -1;
        for (size_t k = 0; k < WINDOW; k++)
            f->slots[i].pieces[k].slot = &f->slots[i];
    }
    pr_sm_init(&f->sm, states, PR_ARRAY_LEN(states), OPENING, config->nonce);
    uv_timer_init(config->loop, &f->timer);
    f->timer.data = f;
    uv_timer_start(&f->timer, tick, TICK_MS, TICK_MS);
    progressed(f);
    ask_open(f);
    return f;
}

void pr_bulk_fetch_stop(struct bulk_fetch *f) { end(f, PR_ECLOSED, "stopped"); }
