/* The reader of segment files. Raw bytes would never get past the checksums, so the input is a program: it builds a
 * segment of writes, then changes bytes of it; what is left of the input is the content of a file as it is. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "scheduler/storage/raftlog/seglog.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct image {
    char *file, *buffer;
    struct disk_header header;
    size_t end;
    uint32_t write_no;
    uint64_t index;
};

static uint8_t next(const uint8_t **data, size_t *size)
{
    if (*size == 0)
        return 0;
    --*size;
    return *(*data)++;
}

static void add_write(struct image *m, const uint8_t **data, size_t *size)
{
    struct disk_frame f;
    char start[DISK_START_LEN] = {0};
    pr_disk_frame_begin(&f, m->buffer, DISK_WRITE_BLOCKS, m->header.generation);
    if (m->write_no == 0)
        pr_disk_frame_add(&f, &(struct disk_record){DISK_START, m->index, 0, pr_slice(start, sizeof start)});
    unsigned first = next(data, size), n = first % 8, behind = first / 8 % DISK_AT_ONCE;
    for (unsigned i = 0; i <= n; i++) {
        uint8_t kind = next(data, size), len = next(data, size);
        size_t take = PR_MIN((size_t)len / 8 * 8, *size / 8 * 8);
        struct disk_record r = {kind % 21U, m->index, 1U + kind / 64U, pr_slice(*data, take)};
        pr_disk_frame_add(&f, &r);
        *data += take;
        *size -= take;
        m->index++;
    }
    size_t bytes = pr_disk_frame_end(&f, m->header.seq, (struct disk_stamp){++m->write_no, behind}, m->end);
    memcpy(m->file + m->end, m->buffer, bytes);
    m->end += bytes;
}

struct check {
    uint64_t records, sum;
};

static const char *on_record(void *data, const struct disk_record *r)
{
    struct check *c = data;
    for (size_t i = 0; i < r->payload.len; i++)
        c->sum += (unsigned char)r->payload.ptr[i];
    c->records++;
    return NULL;
}

static void scan(const struct image *m, size_t limit)
{
    struct check c = {0}, again = {0};
    struct pr_seglog_scan s, t;
    struct seglog_sink sink = {.data = &c, .record = on_record};
    struct pr_slice file = pr_slice(m->file, (size_t)m->header.size);
    pr_seglog_scan(file, &m->header, limit, &sink, &s);
    if (s.good_bytes > file.len || s.bad_at > file.len || (s.end != SEGLOG_CLEAN && s.reason == NULL))
        abort();
    if (limit != 0 && s.end == SEGLOG_TORN)
        abort();
    if (s.end == SEGLOG_DAMAGED || s.good_bytes == DISK_BLOCK)
        return;
    /* What was called good stays good, whatever is behind it. */
    sink.data = &again;
    pr_seglog_scan(pr_slice_head(file, s.good_bytes), &m->header, s.good_bytes, &sink, &t);
    if (t.end != SEGLOG_CLEAN || t.writes != s.writes || again.records != c.records || again.sum != c.sum)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct image m = {.header = {1, DISK_SEGMENT_MIN, 42, true}, .end = DISK_BLOCK, .index = 1};
    struct disk_start start;
    if (size > 65536)
        return 0;
    m.file = pr_calloc(1, DISK_SEGMENT_MIN);
    m.buffer = pr_calloc(DISK_WRITE_BLOCKS, DISK_BLOCK);
    pr_disk_header_encode(&m.header, m.file);
    uint8_t writes = next(&data, &size) % 16U, changes = next(&data, &size) % 16U;
    for (unsigned i = 0; i < writes; i++)
        add_write(&m, &data, &size);
    size_t limit = m.end;
    for (unsigned i = 0; i < changes; i++) {
        size_t at = DISK_BLOCK + (next(&data, &size) * 256U + next(&data, &size)) % (m.end + 512 - DISK_BLOCK);
        uint8_t what = next(&data, &size);
        if (what >= 250) /* a sector that was not written */
            memset(m.file + at / DISK_SECTOR * DISK_SECTOR, 0, DISK_SECTOR);
        else
            m.file[at] ^= (char)what;
    }
    if (size > 0)
        memcpy(m.file + DISK_BLOCK, data, size);
    (void)!pr_seglog_peek(pr_slice(m.file, DISK_SEGMENT_MIN), &m.header, &start);
    scan(&m, 0);
    if (limit > DISK_BLOCK)
        scan(&m, limit);
    /* The small files, as they come. */
    struct disk_term term;
    struct disk_manifest manifest;
    struct disk_header header;
    (void)!pr_disk_term_decode(pr_slice(data, size), &term);
    (void)!pr_disk_manifest_decode(pr_slice(data, size), &manifest);
    (void)!pr_disk_header_decode(pr_slice(data, size), &header);
    pr_free(m.file);
    pr_free(m.buffer);
    return 0;
}
