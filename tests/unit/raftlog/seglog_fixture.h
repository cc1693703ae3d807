/* seglog_fixture.h - builds segment files in memory, write by write. */
#ifndef TESTS_CLUSTER_SEGLOG_FIXTURE_H
#define TESTS_CLUSTER_SEGLOG_FIXTURE_H

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/raftlog/seglog.h"

struct segment_writer {
    struct disk_header header;
    char *file; /* header.size bytes; content of an earlier life stays */
    size_t end;
    uint32_t write_no, behind; /* behind: how many writes before the next one still run */
    uint64_t next;
    struct pr_rng rng;
    char *buffer;
    struct disk_frame frame;
};

static inline void segment_begin(struct segment_writer *w, uint64_t seq, uint64_t first)
{
    pr_rng_init(&w->rng, seq);
    w->header = (struct disk_header){seq, DISK_SEGMENT_MIN, pr_rng_next(&w->rng), false};
    if (w->file == NULL) {
        w->file = pr_calloc(1, DISK_SEGMENT_MIN);
        w->buffer = pr_calloc(DISK_WRITE_BLOCKS, DISK_BLOCK);
    }
    pr_disk_header_encode(&w->header, w->file);
    w->end = DISK_BLOCK;
    w->write_no = 0;
    w->next = first;
}

static inline void segment_fini(struct segment_writer *w)
{
    pr_free(w->file);
    pr_free(w->buffer);
}

static inline struct pr_slice segment_slice(const struct segment_writer *w)
{
    return pr_slice(w->file, DISK_SEGMENT_MIN);
}

static inline void segment_frame(struct segment_writer *w)
{
    pr_disk_frame_begin(&w->frame, w->buffer, DISK_WRITE_BLOCKS, w->header.generation);
}

static inline void segment_start(struct segment_writer *w, const struct disk_start *s)
{
    char payload[DISK_START_LEN];
    pr_disk_start_encode(s, payload);
    pr_disk_frame_add(&w->frame, &(struct disk_record){DISK_START, w->next, 0, pr_slice(payload, sizeof payload)});
}

static inline void segment_mark(struct segment_writer *w, enum disk_kind kind, uint64_t index)
{
    pr_disk_frame_add(&w->frame, &(struct disk_record){kind, index, 0, pr_slice(NULL, 0)});
}

/* A command of random bytes; as pr_cmd_entry_set_acked marks it, nothing was acknowledged before. len >= 32. */
static inline void segment_entry(struct segment_writer *w, uint64_t term, size_t len)
{
    char *payload = pr_malloc(len);
    pr_rng_fill(&w->rng, payload, len);
    pr_cmd_entry_set_acked(payload, len, 0);
    pr_disk_frame_add(&w->frame, &(struct disk_record){DISK_COMMAND, w->next++, term, pr_slice(payload, len)});
    pr_free(payload);
}

static inline void segment_write(struct segment_writer *w)
{
    size_t n = pr_disk_frame_end(&w->frame, w->header.seq, (struct disk_stamp){++w->write_no, w->behind}, w->end);
    memcpy(w->file + w->end, w->buffer, n);
    w->end += n;
}

/* START of a log's first segment with one entry, then n writes of one entry each. */
static inline void segment_usual(struct segment_writer *w, uint64_t seq, unsigned n, size_t len)
{
    segment_begin(w, seq, 1);
    segment_frame(w);
    segment_start(w, &(struct disk_start){0, 0, 0});
    segment_entry(w, 1, 64);
    segment_write(w);
    for (unsigned i = 0; i < n; i++) {
        segment_frame(w);
        segment_entry(w, 1, len);
        segment_write(w);
    }
}

#endif
