/* disk_format.c - encoding and decoding of the disk format. */
#include "scheduler/storage/raftlog/disk_format.h"

#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/endian.h"
#include "common/base/read_ahead.h"
#include "scheduler/storage/raftlog/checksum.h"

/* A sector's stamp holds the segment number (14 bits) and the write number (18 bits). That is enough, because a reused
 * file contains sectors of one earlier segment only, and that is just a few numbers back. */
enum { WRITE_BITS = 18, VERSION = 1, VERSION_AHEAD = 2, HEADER_LEN = 48, MANIFEST_FIXED = 64 };
static const uint64_t segment_magic = 0x31474f4c52545350; /* "PSTRLOG1" */
static const uint64_t term_magic = 0x314d524552545350;    /* "PSTRERM1" */
static const uint64_t manifest_magic = 0x31414d4152545350;
static const uint32_t write_magic = 0x45545257; /* "WRTE" */

static void put32(char *p, uint32_t v) { pr_store_le(p, v, 4); }

static void put64(char *p, uint64_t v) { pr_store_le(p, v, 8); }

static uint32_t get32(const char *p) { return (uint32_t)pr_load_le(p, 4); }

static uint64_t get64(const char *p) { return pr_load_le(p, 8); }

/* ----------------------------------------------------------------------------------------------------------- sectors */

static uint32_t stamp_of(uint64_t seq, uint32_t write_no)
{
    return (uint32_t)(seq << WRITE_BITS) | write_no;
}

/* The seed is mixed in afterwards, because for input of this length a seeded XXH3 would first derive a key from the seed. */
static uint32_t sector_sum(const char *data, uint32_t stamp, uint64_t sector)
{
    uint64_t place = (sector << 32 ^ stamp) * 0x9e3779b97f4a7c15;
    uint64_t h = pr_disk_checksum(data, DISK_SECTOR_DATA, 0) ^ place ^ place >> 32;
    return (uint32_t)(h ^ h >> 32);
}

/* Changes the checksum instead of taking bits of the stamp, whose layout older logs have. Any two of them differ in half of the bits. */
static uint32_t mark_of(uint32_t behind)
{
    return behind * 0x9e3779b9;
}

static void seal(char *sectors, size_t n, uint32_t stamp, uint32_t behind, uint64_t first_sector)
{
    uint32_t mark = mark_of(behind);
    for (size_t i = 0; i < n; i++, sectors += DISK_SECTOR) {
        put32(sectors + DISK_SECTOR_DATA, stamp);
        put32(sectors + DISK_SECTOR_DATA + 4, sector_sum(sectors, stamp, first_sector + i) ^ mark);
    }
}

enum disk_sector_state pr_disk_sector_check(struct pr_slice file, size_t offset, uint64_t seq, struct disk_stamp *ret)
{
    static const char zeros[DISK_SECTOR];
    const char *p = file.ptr + offset;
    uint32_t stamp = get32(p + DISK_SECTOR_DATA);
    uint32_t sum = get32(p + DISK_SECTOR_DATA + 4);
    if (stamp == 0 && sum == 0)
        return memcmp(p, zeros, DISK_SECTOR) == 0 ? DISK_OLD : DISK_PARTIAL;
    uint32_t mark = sum ^ sector_sum(p, stamp, offset / DISK_SECTOR), behind = 0;
    while (mark != mark_of(behind))
        if (++behind == DISK_AT_ONCE)
            return DISK_BAD;
    if ((stamp ^ stamp_of(seq, 0)) >> WRITE_BITS != 0)
        return DISK_OLD;
    *ret = (struct disk_stamp){stamp & ((1U << WRITE_BITS) - 1), behind};
    return DISK_CURRENT;
}

void pr_disk_unframe(const char *sectors, size_t n, char *out)
{
    for (size_t i = 0; i < n; i++)
        memcpy(out + i * DISK_SECTOR_DATA, sectors + i * DISK_SECTOR, DISK_SECTOR_DATA);
}

/* ---------------------------------------------------------------------------------------------------- segment header */

void pr_disk_header_encode(const struct disk_header *h, char *block)
{
    memset(block, 0, DISK_BLOCK);
    put64(block, segment_magic);
    put32(block + 8, h->ahead ? VERSION_AHEAD : VERSION);
    put64(block + 16, h->seq);
    put64(block + 24, h->size);
    put64(block + 32, h->generation);
    put64(block + 40, pr_disk_checksum(block, HEADER_LEN - 8, segment_magic));
    seal(block, DISK_BLOCK_SECTORS, stamp_of(h->seq, 0), 0, 0);
}

int pr_disk_header_decode(struct pr_slice file, struct disk_header *ret)
{
    if (file.len < DISK_BLOCK || get64(file.ptr) != segment_magic ||
        get64(file.ptr + 40) != pr_disk_checksum(file.ptr, HEADER_LEN - 8, segment_magic))
        return PR_ECORRUPT;
    ret->ahead = get32(file.ptr + 8) == VERSION_AHEAD;
    if (!ret->ahead && get32(file.ptr + 8) != VERSION)
        return PR_EVERSION;
    ret->seq = get64(file.ptr + 16);
    ret->size = get64(file.ptr + 24);
    ret->generation = get64(file.ptr + 32);
    if (ret->size < DISK_SEGMENT_MIN || ret->size > DISK_SEGMENT_MAX || ret->size % DISK_BLOCK != 0)
        return PR_ECORRUPT;
    for (size_t i = 0; i < DISK_BLOCK_SECTORS; i++) {
        struct disk_stamp stamp;
        if (pr_disk_sector_check(file, i * DISK_SECTOR, ret->seq, &stamp) != DISK_CURRENT || stamp.write_no != 0)
            return PR_ECORRUPT;
    }
    return 0;
}

void pr_disk_start_encode(const struct disk_start *s, char out[DISK_START_LEN])
{
    put64(out, s->prev_seq);
    put64(out + 8, s->prev_generation);
    put64(out + 16, s->prev_end);
}

int pr_disk_start_decode(struct pr_slice payload, struct disk_start *ret)
{
    if (payload.len != DISK_START_LEN)
        return PR_EPARSE;
    ret->prev_seq = get64(payload.ptr);
    ret->prev_generation = get64(payload.ptr + 8);
    ret->prev_end = get64(payload.ptr + 16);
    return 0;
}

/* ----------------------------------------------------------------------------------------------------------- writing */

void pr_disk_frame_begin(struct disk_frame *f, char *base, size_t blocks, uint64_t generation)
{
    pr_assert(blocks > 0 && blocks <= DISK_WRITE_BLOCKS);
    *f = (struct disk_frame){
        .base = base, .cap = blocks * DISK_BLOCK_DATA, .len = DISK_WRITE_HEADER, .generation = generation};
}

/* Appends to the stream, leaving out the stamps and checksums between the sectors' contents. */
static void frame_put(struct disk_frame *f, const char *p, size_t n)
{
    while (n > 0) {
        size_t in = f->len % DISK_SECTOR_DATA;
        size_t part = PR_MIN((size_t)DISK_SECTOR_DATA - in, n);
        char *to = f->base + f->len / DISK_SECTOR_DATA * DISK_SECTOR + in;
        for (size_t i = 0; i < part; i += 64)
            pr_read_ahead(to + i, n - i);
        /* Of a memcpy with a known bound gcc makes `rep movs`, which is slow for so few octets. */
        memmove(to, p, part);
        f->len += part;
        p += part;
        n -= part;
    }
}

static void record_header(const struct disk_record *r, uint64_t generation, char out[DISK_RECORD_HEADER])
{
    put32(out, r->kind);
    put32(out + 4, (uint32_t)r->payload.len);
    put64(out + 8, r->index);
    put64(out + 16, r->term);
    put64(out + 24, pr_disk_checksum(r->payload.ptr, r->payload.len, pr_disk_checksum(out, DISK_RECORD_HEADER - 8, generation)));
}

void pr_disk_frame_add(struct disk_frame *f, const struct disk_record *r)
{
    pr_assert(r->payload.len % 8 == 0 && disk_frame_fits(f, r->payload.len));
    char header[DISK_RECORD_HEADER];
    record_header(r, f->generation, header);
    frame_put(f, header, sizeof header);
    frame_put(f, r->payload.ptr, r->payload.len);
    f->n_records++;
}

size_t pr_disk_frame_end(struct disk_frame *f, uint64_t seq, struct disk_stamp stamp, uint64_t offset)
{
    pr_assert(f->n_records > 0 && stamp.write_no < 1U << WRITE_BITS && stamp.behind < DISK_AT_ONCE);
    size_t blocks = disk_frame_bytes(f) / DISK_BLOCK, len = f->len;
    put32(f->base, write_magic);
    put32(f->base + 4, (uint32_t)blocks);
    put32(f->base + 8, stamp.write_no);
    put32(f->base + 12, f->n_records);
    put64(f->base + 16, len);
    put64(f->base + 24, pr_disk_checksum(f->base, DISK_WRITE_HEADER - 8, f->generation));
    for (size_t end = blocks * DISK_BLOCK_DATA; f->len < end;) { /* clears the rest of the last block */
        size_t in = f->len % DISK_SECTOR_DATA, part = DISK_SECTOR_DATA - in;
        memset(f->base + f->len / DISK_SECTOR_DATA * DISK_SECTOR + in, 0, part);
        f->len += part;
    }
    seal(f->base, blocks * DISK_BLOCK_SECTORS, stamp_of(seq, stamp.write_no), stamp.behind, offset / DISK_SECTOR);
    return blocks * DISK_BLOCK;
}

/* ----------------------------------------------------------------------------------------------------------- reading */

int pr_disk_write_decode(struct pr_slice stream, uint64_t generation, struct disk_write *ret)
{
    if (stream.len < DISK_WRITE_HEADER || get32(stream.ptr) != write_magic ||
        get64(stream.ptr + 24) != pr_disk_checksum(stream.ptr, DISK_WRITE_HEADER - 8, generation))
        return PR_ECORRUPT;
    ret->blocks = get32(stream.ptr + 4);
    ret->write_no = get32(stream.ptr + 8);
    ret->n_records = get32(stream.ptr + 12);
    uint64_t len = get64(stream.ptr + 16);
    if (ret->blocks == 0 || ret->blocks > DISK_WRITE_BLOCKS || len > ret->blocks * DISK_BLOCK_DATA ||
        len < DISK_WRITE_HEADER + DISK_RECORD_HEADER || ret->n_records == 0)
        return PR_ECORRUPT;
    ret->stream_len = (size_t)len;
    return 0;
}

int pr_disk_record_decode(struct pr_slice *stream, uint64_t generation, struct disk_record *ret)
{
    if (stream->len < DISK_RECORD_HEADER)
        return PR_ECORRUPT;
    const char *p = stream->ptr;
    size_t len = get32(p + 4);
    if (len % 8 != 0 || len > stream->len - DISK_RECORD_HEADER)
        return PR_ECORRUPT;
    ret->kind = get32(p);
    ret->index = get64(p + 8);
    ret->term = get64(p + 16);
    ret->payload = pr_slice(p + DISK_RECORD_HEADER, len);
    if (get64(p + 24) != pr_disk_checksum(ret->payload.ptr, len, pr_disk_checksum(p, DISK_RECORD_HEADER - 8, generation)))
        return PR_ECORRUPT;
    *stream = pr_slice_from(*stream, DISK_RECORD_HEADER + len);
    return 0;
}

/* ---------------------------------------------------------------------------------------------- term and manifest files */

static void add_sum(struct pr_buf *out, uint64_t magic)
{
    pr_buf_le64(out, pr_disk_checksum(out->ptr, out->len, magic));
}

/* Checks the magic, the version and the checksum at the end. */
static int check_sum(struct pr_slice in, uint64_t magic)
{
    if (in.len < 24 || get64(in.ptr) != magic || get64(in.ptr + in.len - 8) != pr_disk_checksum(in.ptr, in.len - 8, magic))
        return PR_ECORRUPT;
    return get64(in.ptr + 8) == VERSION ? 0 : PR_EVERSION;
}

void pr_disk_term_encode(const struct disk_term *t, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_le64(out, term_magic);
    pr_buf_le64(out, VERSION);
    pr_buf_le64(out, t->version);
    pr_buf_le64(out, t->term);
    pr_buf_le64(out, t->vote);
    pr_buf_le64(out, t->least_seq);
    add_sum(out, term_magic);
}

int pr_disk_term_decode(struct pr_slice in, struct disk_term *ret)
{
    if (in.len != DISK_TERM_LEN)
        return PR_ECORRUPT;
    int err = check_sum(in, term_magic);
    ret->version = get64(in.ptr + 16);
    ret->term = get64(in.ptr + 24);
    ret->vote = get64(in.ptr + 32);
    ret->least_seq = get64(in.ptr + 40);
    return err;
}

void pr_disk_manifest_encode(const struct disk_manifest *m, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_le64(out, manifest_magic);
    pr_buf_le64(out, VERSION);
    pr_buf_le64(out, m->index);
    pr_buf_le64(out, m->term);
    pr_buf_le64(out, m->members_index);
    pr_buf_le64(out, m->installed);
    pr_buf_le64(out, m->members.len);
    pr_buf_le64(out, m->data.len);
    pr_buf_add(out, m->members);
    pr_buf_add(out, m->data);
    add_sum(out, manifest_magic);
}

int pr_disk_manifest_decode(struct pr_slice in, struct disk_manifest *ret)
{
    int err = check_sum(in, manifest_magic);
    if (err != 0)
        return err;
    if (in.len < MANIFEST_FIXED + 8)
        return PR_ECORRUPT;
    uint64_t members = get64(in.ptr + 48), data = get64(in.ptr + 56), room = in.len - MANIFEST_FIXED - 8;
    if (members > room || data != room - members)
        return PR_ECORRUPT;
    ret->index = get64(in.ptr + 16);
    ret->term = get64(in.ptr + 24);
    ret->members_index = get64(in.ptr + 32);
    ret->installed = get64(in.ptr + 40) != 0;
    ret->members = pr_slice(in.ptr + MANIFEST_FIXED, (size_t)members);
    ret->data = pr_slice(ret->members.ptr + members, (size_t)data);
    return ret->index > 0 && ret->term > 0 ? 0 : PR_ECORRUPT;
}
