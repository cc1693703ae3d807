/* disk.h - the disk below libraft: all of struct raft_io except send.
 *
 * Threads of the log gather the waiting appends into synchronous writes (disk_writer.c). Another one keeps empty segments ready, stores snapshot manifests, and reuses files that the log no longer needs (disk_keeper.c). Term
 * and vote are stored before the call returns. Nothing is reported as done before it is on the disk.
 *
 * A write that fails for lack of space is repeated every retry_ms. Any other failure is reported once (on_error); after
 * it nothing is written or answered any more, and the owner must stop the process.
 *
 * Owns: the files of the directory, its threads, a timer and an async handle of the loop. Borrows: the loop, struct
 * raft_io. Thread: the loop's, for all calls and callbacks. */
#ifndef PR_RAFTLOG_DISK_H
#define PR_RAFTLOG_DISK_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"

struct uv_loop_s;
struct raft_io;
struct disk;
struct disk_writes;

struct disk_config {
    struct uv_loop_s *loop;
    const char *dir;        /* copied; must exist */
    uint64_t segment_bytes; /* DISK_SEGMENT_MIN to DISK_SEGMENT_MAX, whole blocks of 4096 */
    uint32_t retry_ms;      /* 10..60000: between attempts when the disk is full */
    bool write_ahead;       /* several writes may run at a time. Without it, segments have the first format */
    struct disk_writes *writes; /* disk_writes.h; may be NULL */
    void *data;
    void (*on_error)(void *data, const char *text); /* once; the text names the file */
    /* Reports how long a write of the log took to reach the disk. Called from the log's own threads; may be NULL. */
    void (*on_write)(void *data, uint64_t took_us);
};
struct disk *pr_disk_new(const struct disk_config *config);
/* Call it after the close callback of its raft_io, or if that was never initialised. */
void pr_disk_free(struct disk *d);

/* Reads and checks the whole directory (seglog.h) without changing it; libraft's load then returns what was read.
 * applied: log index of the queue database; needed: index that the log must reach. After PR_ECORRUPT, PR_EVERSION or
 * PR_EIO, *reterr says which file is wrong and what to do. */
struct disk_report {
    bool empty; /* there is no log yet: bootstrap one, or wait to be added */
    bool torn;  /* an incomplete last write is ignored; text says where */
    uint64_t first_index, last_index, last_term; /* the log is empty when last < first */
    struct pr_buf text;
};
PR_MUST_USE int pr_disk_open(struct disk *d, uint64_t applied, uint64_t needed, struct disk_report *ret,
                             struct pr_buf *reterr);
void pr_disk_report_fini(struct disk_report *r);

/* Sets the members of *io (send stays NULL), which must outlive the close callback. Members that fail return
 * RAFT_* and leave a text in io->errmsg. They keep the contracts in libraft's raft.h, and in addition:
 *   append         the entries stay valid until its callback; callbacks come in order, from the loop, never
 *   inside snapshot_put   trailing 0 means an installed snapshot: the whole log is dropped snapshot_get
 *   calls back inside the call close          appends that are not on the disk yet are answered
 *   RAFT_CANCELED */
void pr_disk_install(struct disk *d, struct raft_io *io);

/* Stores both in one write, where set_term and set_vote take two. Returns RAFT_* as they do. */
PR_MUST_USE int pr_disk_set_term_and_vote(struct disk *d, uint64_t term, uint64_t vote);


/* No file that exists now is used again. The log leaves them with its next few writes, and snapshots remove them. */
void pr_disk_purge(struct disk *d);
enum disk_purge { DISK_PURGE_WRITING, DISK_PURGE_LEFT, DISK_PURGE_REMOVED };
enum disk_purge pr_disk_purge_state(struct disk *d);

struct pr_disk_stats {
    uint64_t writes;        /* writes to the log */
    uint64_t written_bytes; /* bytes in them: entries with all headers and padding */
    uint64_t entry_bytes;   /* bytes of the entries alone */
    uint64_t prepared_bytes; /* bytes written to prepare new segments, once per file */
    uint64_t segments;      /* segments started */
    uint64_t reused;        /* files reused for another segment */
    uint64_t file_bytes;    /* size of all its files, including prepared ones */
    bool no_space;          /* a write waits for free space */
};
void pr_disk_stats(struct disk *d, struct pr_disk_stats *ret);

#endif
