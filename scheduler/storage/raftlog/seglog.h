/* seglog.h - the strict reader of the log directory (format: disk_format.h). It distinguishes
 *
 *   clean     the last write is complete
 *   torn      some sectors of the last write never reached the disk: power failed before it was done, so it was
 *             never acknowledged; it is ignored and reported
 *   damaged   anything else: a wrong checksum, missing sectors with later writes after them, a short or missing
 *             file. Starting would lose mail, so the log is refused, with file, offset and last good index, and
 *             nothing is changed.
 *
 * A write torn inside a sector counts as damage: disks write sectors as a whole.
 *
 * Directory: log-SEQ segments; term-1 and term-2, written one after the other, each with the whole content;
 * snapshot-TERM-INDEX manifests; tmp-* and spare-* are ignored after a restart.
 *
 * Thread: any. Errors: PR_ECORRUPT with a text; PR_EIO. */
#ifndef PR_RAFTLOG_SEGLOG_H
#define PR_RAFTLOG_SEGLOG_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "scheduler/storage/raftlog/disk_format.h"

enum seglog_end { SEGLOG_CLEAN, SEGLOG_TORN, SEGLOG_DAMAGED };

struct pr_seglog_scan {
    enum seglog_end end;
    bool ended;         /* an END record says that another segment follows */
    uint32_t writes;    /* number of complete ones */
    uint64_t records;   /* number in them */
    size_t good_bytes;  /* offset after the last complete write */
    size_t bad_at;      /* TORN, DAMAGED: offset of the fault */
    const char *reason; /* TORN, DAMAGED: the fault in words */
};
/* Receives the records of complete writes, in order. */
struct seglog_sink {
    void *data;
    /* Returns memory for the contents of a file of `bytes` bytes; the payloads of its records point into it. The sink
     * decides when to free it. */
    char *(*memory)(void *data, size_t bytes);
    /* Returns NULL, or what is wrong with the record. */
    const char *(*record)(void *data, const struct disk_record *r);
};
/* Scans one segment file. limit: how many bytes of it belong to the log, all of which must be complete writes; 0: the
 * log may end anywhere in it, torn or not, and the file must have its full size. */
void pr_seglog_scan(struct pr_slice file, const struct disk_header *header, size_t limit,
                    const struct seglog_sink *sink, struct pr_seglog_scan *ret);
/* Reads what the first write says about the previous segment. False: its first sector shows no first write. */
PR_MUST_USE bool pr_seglog_peek(struct pr_slice file, const struct disk_header *header, struct disk_start *ret);

struct seglog_segment {
    char name[32];
    uint64_t seq, generation;
    uint64_t file_bytes; /* present size of the file */
    uint64_t size;       /* size given in its header */
    uint64_t end;        /* bytes that belong to the log; DISK_BLOCK if nothing was written */
    uint64_t last;       /* highest valid entry in it, 0 for none */
    bool used;           /* has records */
    bool blank;          /* never written to, so it can still be used */
    bool ahead;          /* as in its header */
};

/* What a directory holds. */
struct seglog {
    bool empty; /* nothing was ever written, or a bootstrap was interrupted: call pr_seglog_clear, then bootstrap */
    bool torn;  /* text says where */
    struct pr_buf text;
    uint64_t first, next; /* the log is [first, next) */
    uint64_t last_term;   /* of the last entry or the snapshot; 0: neither */
    bool behind_install;  /* all entries in the files are void: the log begins after the snapshot */
    uint64_t file_next;   /* index after the last entry in the files; otherwise equal to next */
    struct disk_term term;
    bool has_term;
    struct pr_buf manifest;    /* the newest one, as a whole file; empty for none */
    uint64_t snapshot_index, snapshot_term;
    struct seglog_segment *segments; /* by seq */
    size_t n_segments;
};
/* applied: log index of the queue database, which tells a new directory from one that lost its content. A log that ends
 * before `needed` is refused. sink (may be NULL) receives all records in order, including START and END; TRUNCATE and
 * RESET undo earlier entries. */
PR_MUST_USE int pr_seglog_read(const char *dir, uint64_t applied, uint64_t needed, const struct seglog_sink *sink,
                               struct seglog *ret, struct pr_buf *reterr);
void pr_seglog_fini(struct seglog *l);
/* Removes the remains of an interrupted bootstrap. Only when `empty`. */
PR_MUST_USE int pr_seglog_clear(const char *dir);

#endif
