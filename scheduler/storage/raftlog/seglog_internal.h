/* seglog_internal.h - shared by the parts of the log reader.
 *
 *   seglog_scan.c   scans one segment in memory (pure)
 *   seglog_dir.c    lists the files; reads term files and manifests
 *   seglog.c        checks that they form one log */
#ifndef PR_RAFTLOG_SEGLOG_INTERNAL_H
#define PR_RAFTLOG_SEGLOG_INTERNAL_H

#include "scheduler/storage/raftlog/seglog.h"

/* Entries from this index on have this term. */
struct term_run {
    uint64_t index, term;
};

struct reader {
    const char *dir;
    struct seglog *log;
    struct pr_buf *error;
    const struct seglog_sink *sink;
    struct pr_buf file;
    struct disk_header *headers; /* one for each of the log's segments */
    struct disk_start *starts;
    bool *has_start;
    bool begun;
    size_t current; /* segment being read */
    size_t prev;    /* the previous segment with records; SIZE_MAX: none */
    struct term_run *runs;
    size_t n_runs, cap_runs;
    bool installed;
};

/* Writes an error that names the fault and what to do. Returns PR_ECORRUPT. */
int pr_seglog_refuse(struct reader *r, const char *name, size_t offset, const char *reason);
/* Lists the segments by number with their headers and first records, and reads the term files and the newest manifest. */
PR_MUST_USE int pr_seglog_list(struct reader *r);
/* Reads at most `most` bytes. PR_ENOTFOUND, PR_EIO. */
PR_MUST_USE int pr_seglog_load_file(const char *dir, const char *name, size_t most, struct pr_buf *out,
                                    uint64_t *ret_file_bytes);

#endif
