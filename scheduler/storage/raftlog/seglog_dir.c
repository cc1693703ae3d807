/* seglog_dir.c - which files the log directory holds. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/array.h"
#include "scheduler/storage/raftlog/seglog_internal.h"

enum { SMALL_FILE_MAX = 16 * 1024 * 1024, NAMES_MAX = 1000000 };

struct listing {
    uint64_t *seqs;
    size_t n, cap;
    uint64_t snapshot_term, snapshot_index;
    bool foreign; /* there are files of an older format */
};

int pr_seglog_load_file(const char *dir, const char *name, size_t most, struct pr_buf *out, uint64_t *ret_file_bytes)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/%s", dir, name);
    int fd = open(pr_buf_cstr(&path), O_RDONLY | O_CLOEXEC);
    int missing = fd < 0 && errno == ENOENT;
    pr_buf_fini(&path);
    pr_buf_clear(out);
    if (fd < 0)
        return missing ? PR_ENOTFOUND : PR_EIO;
    struct stat st;
    ssize_t n = -1;
    if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode)) {
        *ret_file_bytes = (uint64_t)st.st_size;
        size_t want = (size_t)PR_MIN((uint64_t)st.st_size, (uint64_t)most);
        (void)pr_buf_reserve(out, want + 1);
        while (out->len < want && (n = read(fd, out->ptr + out->len, want - out->len)) > 0)
            out->len += (size_t)n;
        n = out->len == want ? 0 : -1;
    }
    close(fd);
    return n < 0 ? PR_EIO : 0;
}

/* --------------------------------------------------------------------------------------------------------------- names */

/* Parses "PREFIX-A" or "PREFIX-A-B" with decimal numbers. */
static bool parse_name(struct pr_slice name, struct pr_slice prefix, uint64_t *a, uint64_t *b)
{
    if (!pr_slice_starts(name, prefix))
        return false;
    struct pr_slice rest, left = pr_slice_cut(pr_slice_from(name, prefix.len), '-', &rest);
    if (pr_parse_u64(left, UINT64_MAX, a) != 0)
        return false;
    return b == NULL ? rest.ptr == NULL : pr_parse_u64(rest, UINT64_MAX, b) == 0;
}

static bool is_foreign(struct pr_slice name)
{
    uint64_t a, b;
    return parse_name(name, PR_SLICE_LIT("open-"), &a, NULL) || parse_name(name, PR_SLICE_LIT(""), &a, &b) ||
           pr_slice_eq_str(name, "metadata1") || pr_slice_eq_str(name, "metadata2");
}

static void list_name(struct listing *l, struct pr_slice name)
{
    uint64_t a, b;
    if (parse_name(name, PR_SLICE_LIT("log-"), &a, NULL)) {
        PR_ARRAY_GROW(l->seqs, l->n, l->cap, 16);
        l->seqs[l->n++] = a;
    } else if (parse_name(name, PR_SLICE_LIT("snapshot-"), &a, &b)) {
        if (b > l->snapshot_index || (b == l->snapshot_index && a > l->snapshot_term)) {
            l->snapshot_index = b;
            l->snapshot_term = a;
        }
    } else if (is_foreign(name)) {
        l->foreign = true;
    }
}

static int compare(const void *pa, const void *pb)
{
    uint64_t a = *(const uint64_t *)pa, b = *(const uint64_t *)pb;
    return (a > b) - (a < b);
}

static int read_names(const char *dir, struct listing *l)
{
    DIR *d = opendir(dir);
    if (d == NULL)
        return errno == ENOENT ? 0 : PR_EIO;
    for (struct dirent *e; (e = readdir(d)) != NULL && l->n < NAMES_MAX;)
        list_name(l, pr_slice_str(e->d_name));
    closedir(d);
    if (l->n > 0)
        qsort(l->seqs, l->n, sizeof *l->seqs, compare);
    return 0;
}

/* ----------------------------------------------------------------------------------------------- term files, manifest */

/* Each change is written to term-1, then to term-2. If only one file is readable, it can be trusted: term-1, because it
 * is never older than term-2; term-2, because a change that reached only term-1 was not acted upon yet. */
static int read_terms(struct reader *r)
{
    const char *const names[] = {"term-1", "term-2"};
    struct disk_term t[2];
    bool good[2] = {false, false}, found = false;
    for (size_t i = 0; i < 2; i++) {
        uint64_t bytes;
        int err = pr_seglog_load_file(r->dir, names[i], DISK_TERM_LEN + 1, &r->file, &bytes);
        if (err != 0 && err != PR_ENOTFOUND)
            return err;
        found = found || err == 0;
        good[i] = err == 0 && pr_disk_term_decode(pr_buf_slice(&r->file), &t[i]) == 0;
    }
    if (!good[0] && !good[1])
        return found ? pr_seglog_refuse(r, "term-1", 0, "neither this file nor term-2 can be read") : 0;
    bool second = !good[0] || (good[1] && t[1].version > t[0].version);
    r->log->has_term = true;
    r->log->term = t[second];
    return 0;
}

static int read_manifest(struct reader *r, const struct listing *l)
{
    if (l->snapshot_index == 0)
        return 0;
    struct seglog *log = r->log;
    struct disk_manifest m = {0};
    char name[64];
    uint64_t bytes;
    (void)snprintf(name, sizeof name, "snapshot-%" PRIu64 "-%020" PRIu64, l->snapshot_term, l->snapshot_index);
    int err = pr_seglog_load_file(r->dir, name, SMALL_FILE_MAX, &log->manifest, &bytes);
    if (err != 0)
        return err;
    if (pr_disk_manifest_decode(pr_buf_slice(&log->manifest), &m) != 0 || m.index != l->snapshot_index ||
        m.term != l->snapshot_term)
        return pr_seglog_refuse(r, name, 0, "the snapshot manifest is damaged");
    log->snapshot_index = m.index;
    log->snapshot_term = m.term;
    r->installed = m.installed;
    return 0;
}

/* ------------------------------------------------------------------------------------------------------------ segments */

static int read_head(struct reader *r, size_t i, uint64_t seq)
{
    struct seglog_segment *s = &r->log->segments[i];
    struct disk_header *h = &r->headers[i];
    (void)snprintf(s->name, sizeof s->name, "log-%020" PRIu64, seq);
    s->seq = seq;
    int err = pr_seglog_load_file(r->dir, s->name, DISK_BLOCK + DISK_SECTOR, &r->file, &s->file_bytes);
    if (err == PR_ENOTFOUND)
        return pr_seglog_refuse(r, s->name, 0, "the number in its name does not have 20 digits");
    if (err != 0) {
        pr_buf_printf(r->error, "cannot read %s/%s: %s", r->dir, s->name, pr_strerror(err));
        return err;
    }
    err = pr_disk_header_decode(pr_buf_slice(&r->file), h);
    if (err != 0 || h->seq != seq)
        return pr_seglog_refuse(r, s->name, 0,
                                err == PR_EVERSION ? "a newer version of Postrider has written it: install that one" : "the header is damaged");
    s->generation = h->generation;
    s->size = h->size;
    s->ahead = h->ahead;
    s->end = DISK_BLOCK;
    r->has_start[i] = pr_seglog_peek(pr_buf_slice(&r->file), h, &r->starts[i]);
    return 0;
}

static int read_heads(struct reader *r, const struct listing *l)
{
    struct seglog *log = r->log;
    log->segments = pr_calloc(l->n + 1, sizeof *log->segments);
    r->headers = pr_calloc(l->n + 1, sizeof *r->headers);
    r->starts = pr_calloc(l->n + 1, sizeof *r->starts);
    r->has_start = pr_calloc(l->n + 1, sizeof *r->has_start);
    for (size_t i = 0; i < l->n; i++) {
        log->n_segments = i + 1;
        if (i > 0 && l->seqs[i] != l->seqs[i - 1] + 1) {
            char name[32];
            (void)snprintf(name, sizeof name, "log-%020" PRIu64, l->seqs[i - 1] + 1);
            return pr_seglog_refuse(r, name, 0, "the file is missing");
        }
        int err = read_head(r, i, l->seqs[i]);
        if (err != 0)
            return err;
    }
    return 0;
}

int pr_seglog_list(struct reader *r)
{
    struct listing l = {0};
    int err = read_names(r->dir, &l);
    if (err == 0 && l.foreign) {
        pr_buf_printf(r->error,
                      "the log in %s was written by an earlier version of Postrider, which this one does not read. Not "
                      "started, nothing was changed. Let that version deliver the queue, then remove the directory",
                      r->dir);
        err = PR_EVERSION;
    }
    if (err == 0)
        err = read_terms(r);
    if (err == 0)
        err = read_manifest(r, &l);
    if (err == 0)
        err = read_heads(r, &l);
    if (err != 0 && r->error->len == 0)
        pr_buf_printf(r->error, "cannot read the log directory %s: %s", r->dir, pr_strerror(err));
    pr_free(l.seqs);
    return err;
}
