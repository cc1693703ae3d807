/* seglog.c - checks that the files of the directory form one log:
 *
 *   1. list the segments by number without a gap, and read from each START how the one before it ended (seglog_dir.c);
 *   2. the log consists of the segments that the last START leads back to; any after it are empty or incomplete;
 *   3. read each segment up to the end that the next one's START names; only the last may end with an incomplete write;
 *   4. the entries must be consecutive, start right after the snapshot or earlier, and reach as far as the database;
 *      the term files must be as new as the entries. */
#include "scheduler/storage/raftlog/seglog.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/base/array.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/raftlog/seglog_internal.h"

static const char *const advice =
    "nothing was changed. Restore the log and the queue database of this shard from the same backup, or, with other "
    "replicas, remove both directories and let the node join again";

void pr_seglog_fini(struct seglog *l)
{
    pr_buf_fini(&l->text);
    pr_buf_fini(&l->manifest);
    pr_free(l->segments);
    *l = (struct seglog){0};
}

int pr_seglog_refuse(struct reader *r, const char *name, size_t offset, const char *reason)
{
    pr_buf_printf(r->error, "the log is damaged: %s/%s at offset %zu: %s; last good index %llu. Not started, %s", r->dir,
                  name, offset, reason, (unsigned long long)(r->begun ? r->log->next - 1 : 0), advice);
    return PR_ECORRUPT;
}

/* ------------------------------------------------------------------------------------------------------------- records */

static uint64_t last_term(const struct reader *r)
{
    return r->n_runs == 0 ? 0 : r->runs[r->n_runs - 1].term;
}

static void push_term(struct reader *r, uint64_t index, uint64_t term)
{
    if (r->n_runs > 0 && last_term(r) == term)
        return;
    PR_ARRAY_GROW(r->runs, r->n_runs, r->cap_runs, 16);
    r->runs[r->n_runs++] = (struct term_run){index, term};
}

static uint64_t term_at(const struct reader *r, uint64_t index)
{
    for (size_t i = r->n_runs; i > 0; i--)
        if (r->runs[i - 1].index <= index)
            return r->runs[i - 1].term;
    return 0;
}

/* Makes entries from index on void. */
static void cut(struct reader *r, uint64_t index)
{
    struct seglog *l = r->log;
    while (r->n_runs > 0 && r->runs[r->n_runs - 1].index >= index)
        r->n_runs--;
    for (size_t i = 0; i <= r->current; i++)
        l->segments[i].last = PR_MIN(l->segments[i].last, index - 1);
    l->next = index;
    l->first = PR_MIN(l->first, index);
}

static const char *take_entry(struct reader *r, const struct disk_record *e)
{
    struct seglog *l = r->log;
    if (e->index != l->next)
        return "entries are missing before this one";
    if (e->term == 0 || e->term < last_term(r))
        return "an entry is of an older term than the one before";
    if (e->payload.len == 0 || e->payload.len > CMD_ENTRY_HARD_MAX)
        return "an entry has an impossible length";
    if (e->kind == DISK_COMMAND && pr_cmd_entry_acked(e->payload) >= e->index)
        return "entries are missing before this one: it was made after its own index had been acknowledged";
    push_term(r, e->index, e->term);
    l->segments[r->current].last = e->index;
    l->next++;
    return NULL;
}

static const char *take_start(struct reader *r, const struct disk_record *e)
{
    struct seglog *l = r->log;
    struct disk_start s;
    if (pr_disk_start_decode(e->payload, &s) != 0)
        return "the START record has an impossible length";
    if (r->prev == SIZE_MAX) {
        if (r->begun)
            return "a second START record";
        r->begun = true;
        l->first = l->next = e->index;
        return NULL;
    }
    const struct seglog_segment *p = &l->segments[r->prev];
    if (s.prev_seq != p->seq || s.prev_generation != p->generation || s.prev_end != p->end)
        return "the file does not continue the one before it";
    return e->index == l->next ? NULL : "entries are missing before this file";
}

static const char *on_record(void *data, const struct disk_record *e)
{
    struct reader *r = data;
    struct seglog *l = r->log;
    const char *wrong = NULL;
    if (disk_kind_is_entry(e->kind))
        wrong = take_entry(r, e);
    else if (e->kind == DISK_START)
        wrong = take_start(r, e);
    else if (e->kind == DISK_END)
        wrong = e->index == l->next ? NULL : "entries are missing before the end mark";
    else if (e->kind == DISK_TRUNCATE && e->index < l->next)
        cut(r, e->index);
    else if (e->kind == DISK_RESET) {
        r->n_runs = 0;
        cut(r, 1);
        l->first = l->next = e->index;
    } else {
        wrong = "entries are missing before a truncation";
    }
    if (wrong == NULL && r->sink != NULL)
        wrong = r->sink->record(r->sink->data, e);
    return wrong;
}

static char *on_memory(void *data, size_t bytes)
{
    struct reader *r = data;
    return r->sink->memory(r->sink->data, bytes);
}

/* ------------------------------------------------------------------------------------------------------------ segments */

static int scan_segment(struct reader *r, size_t i, size_t limit, struct pr_seglog_scan *scan)
{
    struct seglog_segment *s = &r->log->segments[i];
    const struct seglog_sink sink = {.data = r, .memory = r->sink == NULL ? NULL : on_memory, .record = on_record};
    size_t most = limit == 0 ? (size_t)s->size + 1 : limit;
    int err = pr_seglog_load_file(r->dir, s->name, most, &r->file, &s->file_bytes);
    if (err != 0) {
        pr_buf_printf(r->error, "cannot read %s/%s: %s", r->dir, s->name, pr_strerror(err));
        return err;
    }
    r->current = i;
    pr_seglog_scan(pr_buf_slice(&r->file), &r->headers[i], limit, &sink, scan);
    s->end = scan->good_bytes;
    s->used = scan->writes > 0;
    return scan->end == SEGLOG_DAMAGED ? pr_seglog_refuse(r, s->name, scan->bad_at, scan->reason) : 0;
}

static void report_torn(struct reader *r, size_t i, const struct pr_seglog_scan *scan)
{
    struct seglog *l = r->log;
    l->torn = true;
    pr_buf_printf(&l->text,
                  "the log ends in an incomplete write, which was never acknowledged and is cut off: %s/%s at offset %zu: "
                  "%s; last good index %llu",
                  r->dir, l->segments[i].name, scan->bad_at, scan->reason,
                  (unsigned long long)(r->begun ? l->next - 1 : 0));
}

/* Where segment i ends according to the next START; 0 if there is none. *ret_void: that START skips segment i. */
static size_t limit_of(const struct reader *r, size_t i, bool *ret_void)
{
    uint64_t seq = r->log->segments[i].seq;
    *ret_void = false;
    for (size_t j = i + 1; j < r->log->n_segments; j++) {
        if (!r->has_start[j])
            continue;
        *ret_void = r->starts[j].prev_seq != seq;
        return r->starts[j].prev_seq == seq ? (size_t)r->starts[j].prev_end : 0;
    }
    return 0;
}

static int read_segment(struct reader *r, size_t i, bool *ended)
{
    struct seglog_segment *s = &r->log->segments[i];
    bool is_void;
    size_t limit = limit_of(r, i, &is_void);
    if (is_void)
        return 0;
    if (limit != 0 && (limit % DISK_BLOCK != 0 || limit <= DISK_BLOCK || limit > s->size))
        return pr_seglog_refuse(r, s->name, 0, "the next file gives an impossible end for this one");
    struct pr_seglog_scan scan;
    int err = scan_segment(r, i, limit, &scan);
    if (err != 0)
        return err;
    if (s->used && r->log->torn)
        return pr_seglog_refuse(r, s->name, DISK_BLOCK, "entries follow an incomplete write");
    if (!s->used && (limit != 0 || r->has_start[i]) && scan.end == SEGLOG_CLEAN)
        return pr_seglog_refuse(r, s->name, DISK_BLOCK, "the content is lost");
    s->blank = !s->used && scan.end == SEGLOG_CLEAN;
    if (scan.end == SEGLOG_TORN)
        report_torn(r, i, &scan);
    if (s->used) {
        r->prev = i;
        *ended = scan.ended;
    }
    return 0;
}

static int read_segments(struct reader *r)
{
    struct seglog *l = r->log;
    bool ended = false;
    for (size_t i = 0; i < l->n_segments; i++) {
        int err = read_segment(r, i, &ended);
        if (err != 0)
            return err;
    }
    if (!ended || r->prev + 1 < l->n_segments)
        return 0;
    pr_buf_printf(r->error,
                  "the log is damaged: the file that follows %s/%s is missing, and with it what came after index %llu. "
                  "Not started, %s",
                  r->dir, l->segments[r->prev].name, (unsigned long long)(l->next - 1), advice);
    return PR_ECORRUPT;
}

/* ------------------------------------------------------------------------------------------------------------ the ends */

static int refuse_end(struct reader *r, uint64_t index)
{
    pr_buf_printf(r->error,
                  "the log is damaged: %s ends at index %llu, but index %llu is in the queue database or a snapshot: the "
                  "end of the log is lost. Not started, %s",
                  r->dir, (unsigned long long)(r->log->next - 1), (unsigned long long)index, advice);
    return PR_ECORRUPT;
}

static int check_terms(struct reader *r)
{
    const struct seglog *l = r->log;
    uint64_t seq = r->prev == SIZE_MAX ? 0 : l->segments[r->prev].seq;
    if (!l->has_term || l->term.term < l->last_term) {
        pr_buf_printf(r->error,
                      "the log is damaged: the files term-1 and term-2 in %s are missing or older than the entries (term "
                      "%llu, entries of term %llu). Not started, %s",
                      r->dir, (unsigned long long)l->term.term, (unsigned long long)l->last_term, advice);
        return PR_ECORRUPT;
    }
    if (seq >= l->term.least_seq)
        return 0;
    pr_buf_printf(r->error,
                  "the log is damaged: the file log-%020llu in %s is missing or has lost its content, and with it what "
                  "followed index %llu. Not started, %s",
                  (unsigned long long)l->term.least_seq, r->dir, (unsigned long long)(l->next - 1), advice);
    return PR_ECORRUPT;
}

/* An installed snapshot makes the log before it void. The mark for that (RESET) is written after the manifest, so the
 * log may end anywhere. A snapshot that was taken here covers entries that must all be in the log. */
static int check_snapshot(struct reader *r)
{
    struct seglog *l = r->log;
    uint64_t index = l->snapshot_index;
    if (index == 0)
        return l->first == 1 ? 0 : pr_seglog_refuse(r, "log-*", 0, "the beginning of the log is missing");
    if (r->installed && l->first != index + 1) {
        l->behind_install = true;
        l->first = l->next = index + 1;
        l->last_term = l->snapshot_term;
        for (size_t i = 0; i < l->n_segments; i++)
            l->segments[i].last = 0;
        return 0;
    }
    if (l->next <= index)
        return refuse_end(r, index);
    if (l->first > index + 1)
        return pr_seglog_refuse(r, "log-*", 0, "entries between the snapshot and the first file are missing");
    if (index >= l->first && term_at(r, index) != l->snapshot_term)
        return pr_seglog_refuse(r, "log-*", 0, "the log and the snapshot differ in the term of an entry");
    return 0;
}

/* Only a bootstrap that was interrupted: it writes the first segment, then the term files. */
static bool unborn(const struct reader *r, uint64_t applied)
{
    const struct seglog *l = r->log;
    if (l->has_term || l->snapshot_index != 0)
        return false;
    return l->n_segments == 0 || (applied == 0 && l->n_segments == 1 && l->segments[0].seq == 1 && l->next <= 2);
}

static int read_all(struct reader *r, uint64_t applied, uint64_t needed)
{
    struct seglog *l = r->log;
    l->first = l->next = 1;
    int err = pr_seglog_list(r);
    if (err == 0)
        err = read_segments(r);
    if (err != 0)
        return err;
    l->file_next = l->next;
    l->last_term = r->n_runs > 0 ? last_term(r) : l->snapshot_term;
    if (unborn(r, applied)) {
        l->empty = true;
        return 0;
    }
    err = check_snapshot(r);
    if (err == 0)
        err = check_terms(r);
    if (err == 0 && needed >= l->next)
        err = refuse_end(r, needed);
    return err;
}

int pr_seglog_read(const char *dir, uint64_t applied, uint64_t needed, const struct seglog_sink *sink,
                   struct seglog *ret, struct pr_buf *reterr)
{
    *ret = (struct seglog){0};
    struct reader r = {.dir = dir, .log = ret, .error = reterr, .sink = sink, .prev = SIZE_MAX};
    int err = read_all(&r, applied, needed);
    pr_buf_fini(&r.file);
    pr_free(r.headers);
    pr_free(r.starts);
    pr_free(r.has_start);
    pr_free(r.runs);
    if (err != 0)
        pr_seglog_fini(ret);
    return err;
}

int pr_seglog_clear(const char *dir)
{
    DIR *d = opendir(dir);
    if (d == NULL)
        return errno == ENOENT ? 0 : PR_EIO;
    int err = 0;
    for (struct dirent *e; (e = readdir(d)) != NULL;) {
        struct pr_slice name = pr_slice_str(e->d_name);
        if (pr_slice_starts(name, PR_SLICE_LIT("log-")) || pr_slice_starts(name, PR_SLICE_LIT("tmp-")))
            if (unlinkat(dirfd(d), e->d_name, 0) != 0)
                err = PR_EIO;
    }
    closedir(d);
    return err;
}
