#include "scheduler/storage/event_index/segment.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/base/endian.h"

enum {
    VERSION = 1, /* the seed of the checksums */
    ENTRY_BYTES = 4,
    STAMP_AT = INDEX_BUCKETS * INDEX_PLACE_BYTES,
    CHECKSUM_AT = STAMP_AT + 8,
    BUCKET_BYTES_MAX = INDEX_SEGMENT * 16 * ENTRY_BYTES,
};
_Static_assert((int)INDEX_RUNS == (int)PR_BITS_MAX, "the runs of a segment are one set");

static size_t bucket_of(uint32_t key) { return key >> 24; }

void pr_index_segment_add(struct index_segment *s, uint32_t key, uint32_t run)
{
    struct pr_buf *b = &s->buckets[bucket_of(key)];
    char entry[ENTRY_BYTES];
    pr_store_le(entry, (uint64_t)key << 8 | run, ENTRY_BYTES);
    for (size_t end = b->len; end > 0 && b->ptr[end - ENTRY_BYTES] == entry[0]; end -= ENTRY_BYTES)
        if (memcmp(b->ptr + end - ENTRY_BYTES, entry, ENTRY_BYTES) == 0)
            return;
    pr_buf_append(b, entry, ENTRY_BYTES);
}

static void find_in(struct pr_slice bucket, uint32_t key, struct pr_bits *runs)
{
    for (size_t at = 0; at + ENTRY_BYTES <= bucket.len; at += ENTRY_BYTES)
        if (pr_load_le(bucket.ptr + at + 1, ENTRY_BYTES - 1) == (key & 0xffffff))
            pr_bits_add(runs, (unsigned char)bucket.ptr[at]);
}

void pr_index_segment_find(const struct index_segment *s, uint32_t key, struct pr_bits *runs)
{
    find_in(pr_buf_slice(&s->buckets[bucket_of(key)]), key, runs);
}

void pr_index_segment_encode(const struct index_segment *s, uint64_t stamp, struct pr_buf *out)
{
    size_t offset = CHECKSUM_AT + 8;
    pr_buf_clear(out);
    for (const struct pr_buf *b = s->buckets; b < s->buckets + INDEX_BUCKETS; b++) {
        pr_buf_le32(out, (uint32_t)offset);
        pr_buf_le32(out, (uint32_t)b->len);
        pr_buf_le32(out, (uint32_t)pr_hash(pr_buf_slice(b), VERSION));
        offset += b->len;
    }
    pr_buf_le64(out, stamp);
    pr_buf_le64(out, pr_hash(pr_buf_slice(out), VERSION));
    for (size_t i = 0; i < INDEX_BUCKETS; i++)
        pr_buf_add(out, pr_buf_slice(&s->buckets[i]));
}

void pr_index_segment_fini(struct index_segment *s)
{
    for (size_t i = 0; i < INDEX_BUCKETS; i++)
        pr_buf_fini(&s->buckets[i]);
    memset(s, 0, sizeof *s);
}

int pr_index_file_open(const char *path, struct index_file *ret)
{
    ret->fd = open(path, O_RDONLY | O_CLOEXEC);
    if (ret->fd < 0)
        return errno == ENOENT ? PR_ECORRUPT : PR_EIO;
    if (pread(ret->fd, ret->head, sizeof ret->head, 0) != (ssize_t)sizeof ret->head ||
        pr_load_le(ret->head + CHECKSUM_AT, 8) != pr_hash(pr_slice(ret->head, CHECKSUM_AT), VERSION))
        return PR_ECORRUPT;
    ret->stamp = pr_load_le(ret->head + STAMP_AT, 8);
    return 0;
}

int pr_index_file_find(const struct index_file *f, uint32_t key, struct pr_bits *runs)
{
    const char *place = f->head + bucket_of(key) * INDEX_PLACE_BYTES;
    size_t len = (size_t)pr_load_le(place + 4, 4);
    struct pr_buf room = {0};
    if (len > BUCKET_BYTES_MAX)
        return PR_ECORRUPT;
    char *bucket = pr_buf_reserve(&room, len + 1);
    bool good = pread(f->fd, bucket, len, (off_t)pr_load_le(place, 4)) == (ssize_t)len &&
                (uint32_t)pr_hash(pr_slice(bucket, len), VERSION) == pr_load_le(place + 8, 4);
    if (good)
        find_in(pr_slice(bucket, len), key, runs);
    pr_buf_fini(&room);
    return good ? 0 : PR_ECORRUPT;
}

void pr_index_file_close(struct index_file *f)
{
    if (f->fd >= 0)
        (void)close(f->fd);
}
