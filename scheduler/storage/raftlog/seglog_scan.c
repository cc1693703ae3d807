/* seglog_scan.c - scans one segment file in memory. */
#include <string.h>

#include "common/base/alloc.h"
#include "scheduler/storage/raftlog/seglog.h"

struct scan {
    struct pr_slice file;
    const struct disk_header *header;
    size_t limit; /* bytes that belong to the log, or the size of the file */
    bool open;    /* the log may end in this file */
    const struct seglog_sink *sink;
    char *memory;
    size_t memory_used;
    struct pr_seglog_scan *ret;
};

static void damaged(struct scan *s, size_t at, const char *reason)
{
    s->ret->end = SEGLOG_DAMAGED;
    s->ret->bad_at = at;
    s->ret->reason = reason;
}

/* ------------------------------------------------------------------------------------------------- where it ends early */

/* Write number `next` is not complete. Decides whether this is the end of the log, the last writes were interrupted, or this is
 * damage: each sector of a later write tells whether this one was complete when that one began. Disks write a sector
 * completely or not at all, in any order. Only a write that itself ended early (a limit on the file's size) may leave
 * one sector in part, and then nothing after it. */
static void check_rest(struct scan *s, size_t at, uint32_t next)
{
    bool part = false, gap = false, cut_short = false;
    for (size_t o = at; o < s->limit; o += DISK_SECTOR) {
        struct disk_stamp stamp;
        enum disk_sector_state state = pr_disk_sector_check(s->file, o, s->header->seq, &stamp);
        if (state == DISK_BAD || (state == DISK_PARTIAL && gap) || (state != DISK_OLD && cut_short)) {
            damaged(s, o, "a sector is damaged");
            return;
        }
        gap = gap || state == DISK_OLD;
        part = part || state != DISK_OLD;
        cut_short = cut_short || state == DISK_PARTIAL;
        if (state == DISK_CURRENT && (stamp.write_no < next || stamp.write_no - stamp.behind > next)) {
            damaged(s, at, "sectors are missing in front of later writes");
            return;
        }
    }
    if (!s->open) {
        damaged(s, at, "sectors are missing");
    } else if (part) {
        s->ret->end = SEGLOG_TORN;
        s->ret->bad_at = at;
        s->ret->reason = "the last write was not completed";
    }
}

/* ----------------------------------------------------------------------------------------------------------- one write */

static bool is_current(const struct scan *s, size_t at, uint32_t write_no)
{
    struct disk_stamp found;
    return pr_disk_sector_check(s->file, at, s->header->seq, &found) == DISK_CURRENT && found.write_no == write_no;
}

/* Are all sectors of the write there? */
static bool is_whole(const struct scan *s, size_t at, const struct disk_write *w)
{
    for (size_t i = 0; i < w->blocks * DISK_BLOCK_SECTORS; i++)
        if (!is_current(s, at + i * DISK_SECTOR, w->write_no))
            return false;
    return true;
}

/* Checks all records before the sink receives any. */
static const char *check_records(const struct scan *s, struct pr_slice stream, const struct disk_write *w)
{
    struct disk_record r;
    bool first = w->write_no == 1;
    for (uint32_t i = 0; i < w->n_records; i++, first = false) {
        if (pr_disk_record_decode(&stream, s->header->generation, &r) != 0)
            return "the checksum of a record is wrong";
        if (first != (r.kind == DISK_START))
            return "the records are not in order";
        bool known = disk_kind_is_entry(r.kind) || (r.kind >= DISK_START && r.kind <= DISK_RESET);
        if (!known || r.index == 0)
            return "a record is of an unknown kind";
    }
    return stream.len == 0 ? NULL : "the records do not fill the write";
}

static void take_records(struct scan *s, struct pr_slice stream, size_t at, const struct disk_write *w)
{
    struct disk_record r;
    for (uint32_t i = 0; i < w->n_records; i++) {
        if (pr_disk_record_decode(&stream, s->header->generation, &r) != 0)
            return; /* cannot happen: check_records has decoded it */
        const char *wrong = s->ret->ended ? "a record behind the end mark" : NULL;
        s->ret->ended = s->ret->ended || r.kind == DISK_END;
        if (wrong == NULL && s->sink != NULL)
            wrong = s->sink->record(s->sink->data, &r);
        if (wrong != NULL) {
            damaged(s, at, wrong);
            return;
        }
    }
    s->ret->records += w->n_records;
}

/* Reads the write at `at`. False: there is no complete one, and *ret says why. */
static bool scan_write(struct scan *s, size_t at, uint32_t write_no, struct disk_write *w)
{
    if (!is_current(s, at, write_no)) {
        check_rest(s, at, write_no);
        return false;
    }
    char *stream = s->memory + s->memory_used;
    pr_disk_unframe(s->file.ptr + at, 1, stream);
    if (pr_disk_write_decode(pr_slice(stream, DISK_SECTOR_DATA), s->header->generation, w) != 0 ||
        w->write_no != write_no || w->blocks * DISK_BLOCK > s->limit - at) {
        damaged(s, at, "the header of a write is wrong");
        return false;
    }
    if (!is_whole(s, at, w)) {
        check_rest(s, at, write_no);
        return false;
    }
    pr_disk_unframe(s->file.ptr + at, w->blocks * DISK_BLOCK_SECTORS, stream);
    struct pr_slice records = pr_slice(stream + DISK_WRITE_HEADER, w->stream_len - DISK_WRITE_HEADER);
    const char *wrong = check_records(s, records, w);
    if (wrong != NULL) {
        damaged(s, at, wrong);
        return false;
    }
    s->memory_used += w->stream_len; /* stays a multiple of 8, because all lengths in a stream are */
    take_records(s, records, at, w);
    return s->ret->end == SEGLOG_CLEAN;
}

/* --------------------------------------------------------------------------------------------------------- the segment */

static void scan_writes(struct scan *s)
{
    struct disk_write w;
    size_t at = DISK_BLOCK;
    for (uint32_t write_no = 1; at < s->limit; write_no++) {
        if (!scan_write(s, at, write_no, &w))
            return;
        at += w.blocks * DISK_BLOCK;
        s->ret->writes++;
        s->ret->good_bytes = at;
    }
}

static char *own_memory(void *data, size_t bytes)
{
    char **memory = data;
    return *memory = pr_malloc(bytes);
}

void pr_seglog_scan(struct pr_slice file, const struct disk_header *header, size_t limit,
                    const struct seglog_sink *sink, struct pr_seglog_scan *ret)
{
    *ret = (struct pr_seglog_scan){.good_bytes = DISK_BLOCK};
    struct scan s = {.file = file, .header = header, .open = limit == 0, .sink = sink, .ret = ret};
    s.limit = limit == 0 ? header->size : limit;
    if (file.len < s.limit || (limit == 0 && file.len != header->size)) {
        damaged(&s, PR_MIN(file.len, s.limit), "the file is cut off or too long");
        return;
    }
    char *memory = NULL;
    s.memory = sink != NULL && sink->memory != NULL ? sink->memory(sink->data, s.limit) : own_memory(&memory, s.limit);
    scan_writes(&s);
    pr_free(memory);
}

bool pr_seglog_peek(struct pr_slice file, const struct disk_header *header, struct disk_start *ret)
{
    char stream[DISK_SECTOR_DATA];
    struct disk_write w;
    struct disk_record r;
    struct disk_stamp stamp;
    if (file.len < DISK_BLOCK + DISK_SECTOR ||
        pr_disk_sector_check(file, DISK_BLOCK, header->seq, &stamp) != DISK_CURRENT || stamp.write_no != 1)
        return false;
    pr_disk_unframe(file.ptr + DISK_BLOCK, 1, stream);
    if (pr_disk_write_decode(pr_slice(stream, sizeof stream), header->generation, &w) != 0)
        return false;
    struct pr_slice records = pr_slice(stream + DISK_WRITE_HEADER, PR_MIN(w.stream_len, sizeof stream) - DISK_WRITE_HEADER);
    return pr_disk_record_decode(&records, header->generation, &r) == 0 && r.kind == DISK_START &&
           pr_disk_start_decode(r.payload, ret) == 0;
}
