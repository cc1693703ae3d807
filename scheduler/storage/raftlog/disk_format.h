/* disk_format.h - the disk format of a shard's log. Pure: bytes in, bytes out.
 *
 * A segment is a file of fixed size: a header block, then writes. Each write consists of whole blocks of 4096 bytes, which are
 * never written again. Up to DISK_AT_ONCE writes run at a time and may reach the disk in any order.
 *
 * A block is eight sectors of 512 bytes. Each sector can be checked alone: it has 504 bytes of content, a stamp with the numbers
 * of the segment and the write, and a checksum over both and over its place in the file. The checksum also says how many of the
 * writes before this one were still running when it began. So each sector of a file is one of
 *
 *   current   of this segment: write number k, begun when all up to k - 1 - behind were complete
 *   old       not written since the file was last reused: zeros, or a valid sector of its earlier segment
 *   bad       neither: damaged (except a sector that was zeros and of which only the beginning was written)
 *
 * This tells interrupted writes (some sectors old) from damage (any sector bad, or old in a write that was complete when a later one
 * began), although files are reused without being cleared.
 *
 * The contents of a write's sectors form its stream: a write header, then records. Each record has a checksum that includes the
 * random generation of the segment, so bytes from earlier uses of the file cannot pass for a record.
 *
 *   COMMAND, BARRIER, CHANGE   an entry of the Raft log; the payload is the entry
 *   START     first record of each segment: the next index, and which segment ended where before it
 *   END       the segment is full: another one follows
 *   TRUNCATE  entries from this index on are void (overwritten by another leader)
 *   RESET     the whole log is void and continues at this index (an installed snapshot)
 *
 * Integers are little-endian. Errors: PR_EPARSE, PR_ECORRUPT, PR_EVERSION. Thread: any. */
#ifndef PR_RAFTLOG_DISK_FORMAT_H
#define PR_RAFTLOG_DISK_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"

enum {
    DISK_SECTOR = 512,
    DISK_SECTOR_DATA = 504,
    DISK_BLOCK = 4096,
    DISK_BLOCK_SECTORS = DISK_BLOCK / DISK_SECTOR,
    DISK_BLOCK_DATA = DISK_BLOCK_SECTORS * DISK_SECTOR_DATA,
    DISK_WRITE_BLOCKS = 320, /* per write: enough for an entry of 1 MB with its headers */
    DISK_AT_ONCE = 4, /* writes that may run at a time */
    DISK_WRITE_HEADER = 32,
    DISK_RECORD_HEADER = 32,
    DISK_START_LEN = 24,
};
#define DISK_SEGMENT_MIN (2ULL * 1024 * 1024)    /* more than one write */
#define DISK_SEGMENT_MAX (1024ULL * 1024 * 1024) /* write numbers have 18 bits */

enum disk_kind {
    DISK_COMMAND = 1, /* libraft's numbers */
    DISK_BARRIER = 2,
    DISK_CHANGE = 3,
    DISK_START = 16,
    DISK_END = 17,
    DISK_TRUNCATE = 18,
    DISK_RESET = 19,
};
static inline bool disk_kind_is_entry(uint32_t kind) { return kind >= DISK_COMMAND && kind <= DISK_CHANGE; }

struct disk_record {
    uint32_t kind;
    uint64_t index;
    uint64_t term;
    struct pr_slice payload; /* multiple of 8 */
};

/* --------------------------------------------------------------------------------------------------- segment header */

struct disk_header {
    uint64_t seq;        /* segments of a log are numbered from 1 without gaps */
    uint64_t size;       /* of the file, in bytes; whole blocks */
    uint64_t generation; /* random, new each time the file is reused */
    bool ahead;          /* several writes may run at a time. Format 2 */
};
/* Fills DISK_BLOCK bytes. */
void pr_disk_header_encode(const struct disk_header *h, char *block);
PR_MUST_USE int pr_disk_header_decode(struct pr_slice file, struct disk_header *ret);

/* What START says about the previous segment. */
struct disk_start {
    uint64_t prev_seq; /* 0: none */
    uint64_t prev_generation;
    uint64_t prev_end; /* bytes of it that belong to the log */
};
void pr_disk_start_encode(const struct disk_start *s, char out[DISK_START_LEN]);
PR_MUST_USE int pr_disk_start_decode(struct pr_slice payload, struct disk_start *ret);

/* ----------------------------------------------------------------------------------------------------------- writing */

/* Builds one write in place. */
struct disk_frame {
    char *base; /* blocks, borrowed */
    size_t cap; /* capacity of the stream */
    size_t len; /* length of the stream */
    uint32_t n_records;
    uint64_t generation;
};
/* blocks: how many the write may use, at most DISK_WRITE_BLOCKS. */
void pr_disk_frame_begin(struct disk_frame *f, char *base, size_t blocks, uint64_t generation);
static inline bool disk_frame_fits(const struct disk_frame *f, size_t payload)
{
    return f->len + DISK_RECORD_HEADER + payload <= f->cap;
}
/* Copies the payload, which must fit. */
void pr_disk_frame_add(struct disk_frame *f, const struct disk_record *r);
/* The length of the write in bytes, whole blocks. */
static inline size_t disk_frame_bytes(const struct disk_frame *f)
{
    return (f->len + DISK_BLOCK_DATA - 1) / DISK_BLOCK_DATA * DISK_BLOCK;
}
/* Which write of a segment a sector belongs to. */
struct disk_stamp {
    uint32_t write_no;
    uint32_t behind; /* below DISK_AT_ONCE: writes before it that were not complete when it began */
};
/* Completes the write for its place in the file; returns its length. */
size_t pr_disk_frame_end(struct disk_frame *f, uint64_t seq, struct disk_stamp stamp, uint64_t offset);

/* ----------------------------------------------------------------------------------------------------------- reading */

enum disk_sector_state {
    DISK_OLD,
    DISK_CURRENT,
    DISK_PARTIAL, /* only its beginning was written, where there were zeros: it has content but no stamp */
    DISK_BAD,
};
/* State of the sector at `offset` of the file; sets *ret only for DISK_CURRENT. */
enum disk_sector_state pr_disk_sector_check(struct pr_slice file, size_t offset, uint64_t seq, struct disk_stamp *ret);
/* Copies the contents of n sectors: n * DISK_SECTOR_DATA bytes. */
void pr_disk_unframe(const char *sectors, size_t n, char *out);

struct disk_write {
    uint32_t write_no, n_records;
    size_t blocks, stream_len;
};
/* Decodes the write header from the first bytes of the stream (at least DISK_WRITE_HEADER). */
PR_MUST_USE int pr_disk_write_decode(struct pr_slice stream, uint64_t generation, struct disk_write *ret);
/* Takes the record from the front of *stream; the payload points into the stream. */
PR_MUST_USE int pr_disk_record_decode(struct pr_slice *stream, uint64_t generation, struct disk_record *ret);

/* --------------------------------------------------------------------------------------------- term and manifest files */

struct disk_term {
    uint64_t version; /* increases with each change */
    uint64_t term, vote;
    uint64_t least_seq; /* a segment that held records when this was written */
};
enum { DISK_TERM_LEN = 56 };
void pr_disk_term_encode(const struct disk_term *t, struct pr_buf *out);
PR_MUST_USE int pr_disk_term_decode(struct pr_slice in, struct disk_term *ret);

struct disk_manifest {
    uint64_t index, term;
    uint64_t members_index;
    bool installed; /* sent by the leader: the log before it is void */
    struct pr_slice members; /* as libraft encodes them */
    struct pr_slice data;
};
void pr_disk_manifest_encode(const struct disk_manifest *m, struct pr_buf *out);
/* The slices point into the input. */
PR_MUST_USE int pr_disk_manifest_decode(struct pr_slice in, struct disk_manifest *ret);

#endif
