/* disk_open.c - reads the log at start, and starts writing.
 *
 * Reading changes nothing, because the owner may still refuse the log. The first call that changes anything begins a
 * new segment, whose START says where the log ended. So an incomplete end is never overwritten, and no file is appended
 * to by two runs. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "scheduler/storage/raftlog/disk_internal.h"

/* ---------------------------------------------------------------------------------------------------------------- read */

static void drop_from(struct disk_loaded *l, uint64_t index)
{
    while (l->n > 0 && l->first + l->n > index) {
        void *batch = l->entries[--l->n].batch;
        if (l->n > 0 && l->entries[l->n - 1].batch == batch)
            continue;
        if (batch == l->batch) /* still in use for reading */
            l->batch_used = false;
        else
            raft_free(batch);
    }
}

/* Frees the present batch if no entry points into it. */
static void end_batch(struct disk_loaded *l)
{
    if (!l->batch_used)
        raft_free(l->batch);
    l->batch = NULL;
    l->batch_used = false;
}

void pr_disk_loaded_fini(struct disk_loaded *l)
{
    end_batch(l);
    drop_from(l, 0);
    raft_free(l->entries);
    *l = (struct disk_loaded){0};
}

static char *on_memory(void *data, size_t bytes)
{
    struct disk_loaded *l = data;
    end_batch(l);
    l->batch = raft_malloc(bytes);
    pr_assert(l->batch != NULL);
    return l->batch;
}

static void add_entry(struct disk_loaded *l, const struct disk_record *r)
{
    if (l->n == l->cap) {
        struct raft_entry *old = l->entries;
        l->cap = l->cap == 0 ? 256 : l->cap * 2;
        l->entries = raft_malloc(l->cap * sizeof *l->entries);
        pr_assert(l->entries != NULL);
        if (l->n > 0)
            memcpy(l->entries, old, l->n * sizeof *old);
        raft_free(old);
    }
    if (l->n == 0)
        l->first = r->index;
    l->batch_used = true;
    l->entries[l->n++] = (struct raft_entry){
        .term = r->term,
        .type = (enum raft_entry_type)r->kind,
        .buf = {.base = (void *)(uintptr_t)r->payload.ptr, .len = r->payload.len},
        .batch = l->batch,
    };
}

static const char *on_record(void *data, const struct disk_record *r)
{
    struct disk_loaded *l = data;
    if (disk_kind_is_entry(r->kind))
        add_entry(l, r);
    else if (r->kind == DISK_TRUNCATE)
        drop_from(l, r->index);
    else if (r->kind == DISK_RESET)
        drop_from(l, 0);
    return NULL;
}

/* Fills d->log and d->loaded from the directory. */
static int read_directory(struct disk *d, uint64_t applied, uint64_t needed, struct pr_buf *reterr)
{
    pr_assert(!d->running);
    const struct seglog_sink sink = {.data = &d->loaded, .memory = on_memory, .record = on_record};
    pr_seglog_fini(&d->log);
    pr_disk_loaded_fini(&d->loaded);
    int err = pr_seglog_read(d->dir, applied, needed, &sink, &d->log, reterr);
    end_batch(&d->loaded);
    if (err == 0 && d->log.behind_install)
        drop_from(&d->loaded, 0);
    if (err == 0 && d->log.empty) {
        pr_disk_loaded_fini(&d->loaded);
        err = pr_seglog_clear(d->dir);
        if (err != 0)
            pr_buf_printf(reterr, "cannot clear the remains of an unfinished start from %s", d->dir);
        d->log.n_segments = 0;
        d->log.first = d->log.next = 1;
        d->log.last_term = 0;
    }
    if (err != 0) {
        pr_disk_loaded_fini(&d->loaded);
        return err;
    }
    d->term = d->log.term;
    pr_buf_clear(&d->manifest);
    pr_buf_add(&d->manifest, pr_buf_slice(&d->log.manifest));
    d->opened = true;
    return 0;
}

int pr_disk_open(struct disk *d, uint64_t applied, uint64_t needed, struct disk_report *ret, struct pr_buf *reterr)
{
    *ret = (struct disk_report){0};
    int err = read_directory(d, applied, needed, reterr);
    if (err != 0)
        return err;
    const struct seglog *l = &d->log;
    ret->empty = l->empty;
    ret->torn = l->torn;
    ret->first_index = l->first;
    ret->last_index = l->next - 1;
    ret->last_term = l->last_term;
    pr_buf_add(&ret->text, pr_buf_slice(&l->text));
    return 0;
}

void pr_disk_report_fini(struct disk_report *r) { pr_buf_fini(&r->text); }

/* Reads the directory again, for calls that libraft makes; errors go into io->errmsg. */
static int reread(struct disk *d)
{
    struct pr_buf text = {0};
    int err = read_directory(d, 0, 0, &text);
    if (err != 0)
        (void)snprintf(d->io->errmsg, sizeof d->io->errmsg, "%s", pr_buf_cstr(&text));
    pr_buf_fini(&text);
    return err == 0 ? 0 : RAFT_CORRUPT;
}

int pr_disk_load(struct raft_io *io, raft_term *term, raft_id *vote, struct raft_snapshot **snapshot, raft_index *start,
                 struct raft_entry *entries[], size_t *n)
{
    struct disk *d = io->impl;
    int rv = d->opened ? 0 : reread(d);
    *snapshot = NULL;
    if (rv == 0 && d->manifest.len > 0)
        rv = pr_disk_snapshot_decode(pr_buf_slice(&d->manifest), snapshot);
    if (rv != 0)
        return rv;
    struct disk_loaded *l = &d->loaded;
    *term = d->term.term;
    *vote = d->term.vote;
    *start = d->log.first;
    *n = l->n;
    *entries = l->n == 0 ? NULL : l->entries;
    if (l->n == 0)
        raft_free(l->entries);
    *l = (struct disk_loaded){0};
    return 0;
}

/* ------------------------------------------------------------------------------------------------------- the run begins */

static const struct seglog_segment *last_used(const struct seglog *l)
{
    for (size_t i = l->n_segments; i > 0; i--)
        if (l->segments[i - 1].used)
            return &l->segments[i - 1];
    return NULL;
}

/* Removes unfinished and spare files of an earlier run. */
static void remove_leftovers(const struct disk *d)
{
    DIR *dir = opendir(d->dir);
    if (dir == NULL)
        return;
    for (struct dirent *e; (e = readdir(dir)) != NULL;) {
        struct pr_slice name = pr_slice_str(e->d_name);
        if (pr_slice_starts(name, PR_SLICE_LIT("tmp-")) || pr_slice_starts(name, PR_SLICE_LIT("spare-")))
            (void)pr_disk_remove(d->dir, e->d_name);
    }
    closedir(dir);
}

static int open_blank(const struct disk *d, const struct seglog_segment *s, struct disk_segment *ret)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/%s", d->dir, s->name);
    *ret = (struct disk_segment){
        .seq = s->seq, .generation = s->generation, .size = s->size, .end = DISK_BLOCK, .ahead = s->ahead, .fd = -1};
    int err = pr_disk_open_file(pr_buf_cstr(&path), O_DSYNC, &ret->fd);
    pr_buf_fini(&path);
    return err;
}

/* Takes over the segments that the previous run had prepared, which come after all others. Surplus ones are removed, the last first. */
static int take_blanks(struct disk *d)
{
    const struct seglog *l = &d->log;
    size_t from = l->n_segments;
    while (from > 0 && l->segments[from - 1].blank)
        from--;
    d->next_seq = from == 0 ? 1 : l->segments[from - 1].seq + 1;
    for (size_t i = l->n_segments; i > from + DISK_READY; i--) {
        int err = pr_disk_remove(d->dir, l->segments[i - 1].name);
        if (err != 0)
            return err;
    }
    for (size_t i = from; i < l->n_segments && i < from + DISK_READY; i++) {
        int err = open_blank(d, &l->segments[i], &d->ready[d->n_ready]);
        if (err != 0)
            return err;
        d->n_ready++;
        d->next_seq = l->segments[i].seq + 1;
    }
    return 0;
}

static void push_live(struct disk *d, const struct disk_segment *s)
{
    PR_ARRAY_GROW(d->live, d->n_live, d->cap_live, 16);
    d->live[d->n_live++] = *s;
}

/* Takes over the segments of the log. They are not written any more, so shorten_old frees the space after their ends. */
static void take_old(struct disk *d)
{
    const struct seglog *l = &d->log;
    for (size_t i = 0; i < l->n_segments && !l->segments[i].blank; i++) {
        const struct seglog_segment *s = &l->segments[i];
        struct disk_segment old = {
            .seq = s->seq, .generation = s->generation, .size = s->file_bytes, .end = s->end, .last = s->last, .fd = -1};
        push_live(d, &old);
    }
}

static void shorten_old(struct disk *d)
{
    for (size_t i = 0; i + 1 < d->n_live; i++) {
        struct disk_segment *s = &d->live[i];
        char name[32];
        struct pr_buf path = {0};
        pr_disk_segment_name(name, "log", s->seq);
        pr_buf_printf(&path, "%s/%s", d->dir, name);
        /* A nearly full one keeps its size, so that it can be reused. */
        if (s->size > s->end + (uint64_t)DISK_WRITE_BLOCKS * DISK_BLOCK && truncate(pr_buf_cstr(&path), (off_t)s->end) == 0)
            s->size = s->end;
        pr_buf_fini(&path);
    }
}

/* Writes START, then RESET if an installed snapshot still lacks it, then `extra` if it is not NULL. */
static int write_start(struct disk *d, struct disk_segment *s, const struct disk_record *extra)
{
    const struct seglog *l = &d->log;
    const struct seglog_segment *p = last_used(l);
    struct disk_start start = {0};
    char payload[DISK_START_LEN];
    struct disk_frame f;
    if (p != NULL)
        start = (struct disk_start){p->seq, p->generation, p->end};
    pr_disk_start_encode(&start, payload);
    /* The files still contain the entries that the installed snapshot made void. START continues after those, and RESET
     * moves on to the index after the snapshot. */
    uint64_t next = l->behind_install ? l->file_next : l->next;
    char *buffer = pr_disk_alloc_blocks(DISK_WRITE_BLOCKS);
    pr_disk_frame_begin(&f, buffer, DISK_WRITE_BLOCKS, s->generation);
    pr_disk_frame_add(&f, &(struct disk_record){DISK_START, next, 0, pr_slice(payload, sizeof payload)});
    if (l->behind_install)
        pr_disk_frame_add(&f, &(struct disk_record){DISK_RESET, l->next, 0, pr_slice(NULL, 0)});
    if (extra != NULL)
        pr_disk_frame_add(&f, extra);
    size_t n = pr_disk_frame_end(&f, s->seq, (struct disk_stamp){1, 0}, s->end);
    int err = pr_disk_write_at(s->fd, buffer, n, s->end);
    pr_disk_free_blocks(buffer, DISK_WRITE_BLOCKS);
    if (err == 0)
        s->end += n;
    if (err == 0 && extra != NULL)
        s->last = extra->index;
    return err;
}

/* Appends the segment of this run to d->live and writes its START. */
static int begin_segment(struct disk *d, const struct disk_record *extra)
{
    struct disk_segment s;
    char name[32] = "a segment";
    remove_leftovers(d);
    int err = take_blanks(d);
    if (err == 0 && d->n_ready > 0) {
        s = d->ready[0];
        d->ready[0] = d->ready[1];
        d->n_ready--;
    } else if (err == 0) {
        err = pr_disk_segment_make(d, d->next_seq, DISK_NOW, &s);
        d->next_seq++;
    }
    if (err != 0)
        return pr_disk_refuse(d, err, "make", name);
    pr_disk_segment_name(name, "log", s.seq);
    take_old(d);
    err = write_start(d, &s, extra);
    push_live(d, &s);
    if (err != 0)
        return pr_disk_refuse(d, err, "write", name);
    shorten_old(d);
    struct disk_term t = d->term;
    t.least_seq = s.seq;
    return pr_disk_term_store(d, &t);
}

static int start_thread(struct disk *d, uv_thread_t *thread, bool *started, uv_thread_cb body)
{
    uv_mutex_lock(&d->lock);
    *started = uv_thread_create(thread, body, d) == 0;
    d->threads += *started;
    uv_mutex_unlock(&d->lock);
    return *started ? 0 : pr_disk_refuse(d, EAGAIN, "start", "a thread of the log");
}

int pr_disk_run(struct disk *d)
{
    if (d->running)
        return 0;
    pr_assert(d->opened);
    int rv = begin_segment(d, NULL);
    if (rv != 0)
        return rv;
    d->next_index = d->write_next = d->log.next;
    d->write_no = 1;
    d->write_at = d->live[d->n_live - 1].end;
    d->running = true;
    d->stats.segments = 1;
    rv = start_thread(d, &d->keeper, &d->has_keeper, pr_disk_keeper_main);
    for (bool started = true; rv == 0 && started && d->n_writers < DISK_AT_ONCE; d->n_writers += started)
        rv = start_thread(d, &d->writers[d->n_writers], &started, pr_disk_writer_main);
    return rv;
}

/* ---------------------------------------------------------------------------------------------------- outside of a run */

static void close_segments(struct disk *d)
{
    for (size_t i = 0; i < d->n_live; i++)
        if (d->live[i].fd >= 0)
            close(d->live[i].fd);
    for (size_t i = 0; i < d->n_ready; i++)
        close(d->ready[i].fd);
    d->n_live = d->n_ready = 0;
}

/* Writes a membership as the next entry, into a new segment, and reads the directory again. */
static int write_members(struct disk *d, raft_term term, const struct raft_configuration *members)
{
    struct raft_buffer text;
    int rv = raft_configuration_encode(members, &text);
    if (rv != 0)
        return rv;
    d->term.term = PR_MAX(d->term.term, term);
    rv = begin_segment(d, &(struct disk_record){DISK_CHANGE, d->log.next, term, pr_slice(text.base, text.len)});
    raft_free(text.base);
    close_segments(d);
    return rv != 0 ? rv : reread(d);
}

int pr_disk_bootstrap(struct raft_io *io, const struct raft_configuration *members)
{
    struct disk *d = io->impl;
    int rv = d->opened ? 0 : reread(d);
    if (rv != 0)
        return rv;
    return d->log.empty ? write_members(d, 1, members) : RAFT_CANTBOOTSTRAP;
}

int pr_disk_recover(struct raft_io *io, const struct raft_configuration *members)
{
    struct disk *d = io->impl;
    int rv = d->opened ? 0 : reread(d);
    if (rv != 0)
        return rv;
    return d->running || d->log.last_term == 0 ? RAFT_INVALID : write_members(d, d->log.last_term, members);
}
