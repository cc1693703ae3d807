/* disk_internal.h - shared by the disk_*.c files.
 *
 *   disk_format.c     encoding and decoding (pure)
 *   disk_file.c       file operations: direct writes, syncing, renaming
 *   disk_segment.c    making and reusing segment files
 *   disk_term.c       term and vote
 *   disk_snapshot.c   manifests
 *   disk_open.c       reading at start; bootstrap and recover; the start of writing
 *   disk_writer.c     the threads that write the log
 *   disk_keeper.c     the thread that prepares segments, stores manifests, and frees old segments
 *   disk_io.c         the interface to libraft: requests, completions, start, close */
#ifndef PR_RAFTLOG_DISK_INTERNAL_H
#define PR_RAFTLOG_DISK_INTERNAL_H

#include <raft.h>
#include <stdatomic.h>
#include <uv.h>

#include "common/base/list.h"
#include "common/base/rng.h"
#include "scheduler/storage/raftlog/disk.h"
#include "scheduler/storage/raftlog/disk_format.h"
#include "scheduler/storage/raftlog/seglog.h"

/* A snapshot frees several segments at once: with the default settings four or five, and twice as many when its flush was late. A file that is removed
 * must later be filled with zeros again, so a busy log keeps DISK_SPARES_BUSY, until it has needed none for DISK_BUSY_MS. */
enum { DISK_READY = 2, DISK_SPARES = 8, DISK_SPARES_BUSY = 24, DISK_BUSY_MS = 3000 };

enum { DISK_HUGE_BLOCKS = 512 };
_Static_assert((int)DISK_HUGE_BLOCKS >= (int)DISK_WRITE_BLOCKS, "a write fits into a huge page");

/* A segment file of this run. */
struct disk_segment {
    uint64_t seq, generation, size;
    uint64_t end;  /* bytes used */
    uint64_t last; /* highest entry in it that is not void, 0 for none */
    bool ahead;    /* several writes may run at a time */
    int fd;        /* open while the segment is ready or being written, else -1 */
};

enum disk_op_kind { DISK_OP_APPEND, DISK_OP_TRUNCATE, DISK_OP_INSTALL };

/* A request to the writer; requests are done in order. */
struct disk_op {
    struct pr_list link;
    enum disk_op_kind kind;
    uint64_t index; /* APPEND: index of the first entry; TRUNCATE: first void entry; INSTALL: the snapshot's index */
    struct raft_io_append *append;
    const struct raft_entry *entries; /* owned by libraft until the callback */
    unsigned n, taken;
    struct disk_put *put;
};

/* A snapshot to be stored. */
struct disk_put {
    struct pr_list link; /* in done */
    struct raft_io_snapshot_put *req;
    struct pr_buf manifest;
    uint64_t index, term;
    uint64_t keep_from; /* entries below this index are no longer needed */
};

/* A write that is on its way, or complete before an earlier one. */
struct disk_flight {
    struct pr_list link;    /* in flying */
    struct pr_list written; /* requests that it completes */
    struct disk_stamp stamp;
    uint64_t at, end;     /* offsets in the segment */
    uint64_t next;        /* index of the next entry, after those in it */
    uint64_t entry_bytes; /* entry bytes in it */
    uint64_t cut_at;      /* it makes entries from this index on void; 0: none */
    bool reset;           /* it voids all entries before it */
    bool complete;
};

/* Entries read from the disk, which libraft's load takes over. */
struct disk_loaded {
    struct raft_entry *entries;
    size_t n, cap;
    char *batch; /* memory of the segment being read */
    bool batch_used;
    uint64_t first; /* index of entries[0] */
};

struct disk {
    struct disk_config config;
    char *dir;
    struct raft_io *io;
    struct pr_rng rng;
    uv_async_t async;
    uv_timer_t timer;
    unsigned handles; /* open handles */
    raft_io_tick_cb tick;
    unsigned tick_ms;
    raft_io_recv_cb recv;
    raft_io_close_cb on_closed;
    bool closing, error_told;

    /* Loop thread. */
    struct seglog log; /* as read at start */
    struct disk_loaded loaded;
    bool opened;  /* log and loaded match the directory */
    bool running; /* this run has its segment, and the threads run */
    uint64_t next_index;
    struct disk_term term;
    struct pr_buf manifest; /* the newest stored one */


    uint64_t volume_free; /* free bytes on the volume when last checked */

    uv_thread_t writers[DISK_AT_ONCE], keeper;
    unsigned n_writers;
    bool has_keeper;
    uv_mutex_t lock;       /* guards the following members */
    uv_cond_t wake_writer; /* there may be something to write */
    uv_cond_t wake_turn;   /* for a thread that waits in the middle of its work; signalled to all */
    uv_cond_t wake_keeper;
    bool stop;
    unsigned threads;
    struct pr_list ops;       /* requests for the writer */
    unsigned unwritten[DISK_OP_INSTALL + 1]; /* how many of each kind are not on the disk yet */
    struct pr_list done_ops;  /* completed requests for the loop */
    struct pr_list done_puts; /* stored snapshots for the loop */
    struct disk_put *put;     /* a snapshot for the keeper */
    struct disk_segment ready[DISK_READY];
    size_t n_ready;
    struct disk_segment *live; /* segments of the log, oldest first; the last one is being written */
    size_t n_live, cap_live;
    struct disk_segment spares[DISK_SPARES_BUSY]; /* files to be reused, named spare-SEQ */
    size_t n_spares;
    uint64_t busy_until_ns; /* of uv_hrtime */
    uint64_t next_seq;  /* number of the next segment to be made ready */
    uint64_t keep_from; /* entries below this index are no longer needed */
    uint64_t clean_seq; /* the files of segments below this number are being purged */
    unsigned writers_full; /* threads that wait for free space */
    bool keeper_full;      /* it waits for free space */
    struct pr_list flying; /* struct disk_flight, in the order of the log */
    unsigned n_flying;
    bool turn; /* a thread has the members below */
    struct pr_buf error;
    struct pr_disk_stats stats;

    /* The turn of the writers. */
    struct pr_list batch; /* taken from ops */
    uint64_t write_at;    /* offset of the next write in the segment */
    uint32_t write_no;    /* of the last write in the segment */
    bool fresh;           /* the segment has no START yet */
    struct disk_start start;
    uint64_t write_next; /* index of the next entry, after those of all writes */
};

/* disk_file.c. All return 0 or an errno. */
char *pr_disk_alloc_blocks(size_t blocks); /* zeroed, aligned for direct I/O; uses memory when it is written to */
char *pr_disk_alloc_huge(void);             /* DISK_HUGE_BLOCKS of them, in one page if the system has such pages */
void pr_disk_free_blocks(char *p, size_t blocks);
/* Opens for direct writes, which bypass the page cache, if the filesystem supports them. flags: O_DSYNC, O_CREAT, ... */
int pr_disk_open_file(const char *path, int flags, int *ret_fd);
int pr_disk_write_at(int fd, const char *p, size_t n, uint64_t offset);
int pr_disk_sync_dir(const char *dir);
int pr_disk_rename(const char *dir, const char *from, const char *to); /* and syncs the directory */
int pr_disk_remove(const char *dir, const char *name);
/* Replaces a file completely or not at all: temporary file, sync, rename, sync of the directory. */
int pr_disk_store_file(const char *dir, const char *name, struct pr_slice content);

/* disk_segment.c: call these without the lock; they read only dir and config. */
enum disk_haste {
    DISK_LEISURE, /* pauses between pieces, so that the log can write meanwhile */
    DISK_SOON,    /* no segment is ready */
    DISK_NOW,     /* nothing is written to the log until it is done */
};
/* Creates a file and fills all of it. 0 or errno. */
int pr_disk_segment_make(const struct disk *d, uint64_t seq, enum disk_haste haste, struct disk_segment *ret);
/* Turns the file spare-OLD into the segment seq. 0 or errno; on failure the spare is removed. */
int pr_disk_segment_reuse(const struct disk *d, const struct disk_segment *old, uint64_t seq, enum disk_haste haste,
                          struct disk_segment *ret);
void pr_disk_segment_name(char out[32], const char *prefix, uint64_t seq);

/* disk_term.c */
PR_MUST_USE int pr_disk_term_store(struct disk *d, const struct disk_term *t); /* RAFT_*, io->errmsg */

/* disk_snapshot.c */
/* Any thread. 0 or errno. Keeps the two newest manifests. */
int pr_disk_manifest_store(const char *dir, const struct disk_put *p);
void pr_disk_put_free(struct disk_put *p);
int pr_disk_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                         const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb);
int pr_disk_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *req, raft_io_snapshot_get_cb cb);
/* RAFT_NOMEM, RAFT_MALFORMED. */
int pr_disk_snapshot_decode(struct pr_slice manifest, struct raft_snapshot **ret);

/* disk_open.c */
int pr_disk_load(struct raft_io *io, raft_term *term, raft_id *vote, struct raft_snapshot **snapshot, raft_index *start,
                 struct raft_entry *entries[], size_t *n);
int pr_disk_bootstrap(struct raft_io *io, const struct raft_configuration *members);
int pr_disk_recover(struct raft_io *io, const struct raft_configuration *members);
/* Starts writing, the first step that changes the directory: begins a segment, stores the term files, starts the
 * threads. Returns RAFT_*, with io->errmsg. */
PR_MUST_USE int pr_disk_run(struct disk *d);
void pr_disk_loaded_fini(struct disk_loaded *l);

/* Threads. */
void pr_disk_writer_main(void *d);
void pr_disk_keeper_main(void *d);
/* Call it with the lock held: passes the error text to the loop and ends both threads. */
void pr_disk_fail(struct disk *d, int error, const char *what, const char *name);

/* disk_io.c. Formats io->errmsg; returns RAFT_NOSPACE or RAFT_IOERR. */
int pr_disk_refuse(struct disk *d, int error, const char *what, const char *name);

#endif
