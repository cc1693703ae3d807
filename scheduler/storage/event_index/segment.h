/* segment.h - the keys of one segment, in memory and as a file.
 *
 *   file    for each bucket: offset u32, length u32, checksum u32; stamp u64, checksum u64 of all before; the buckets
 *   bucket  the keys with this highest octet: for each run that has one, the run u8 and the key's other three octets
 *
 * Thread: one at a time. */
#ifndef PR_EVENT_INDEX_SEGMENT_H
#define PR_EVENT_INDEX_SEGMENT_H

#include "common/base/bits.h"
#include "common/base/buf.h"

enum {
    INDEX_RUN = 256,
    INDEX_RUNS = 256,
    INDEX_SEGMENT = INDEX_RUN * INDEX_RUNS,
    INDEX_BUCKETS = 256,
    INDEX_PLACE_BYTES = 12
};

/* All zero is an empty one. */
struct index_segment {
    struct pr_buf buckets[INDEX_BUCKETS];
};
/* Runs must come in their order. */
void pr_index_segment_add(struct index_segment *s, uint32_t key, uint32_t run);
/* Adds the runs that have the key. */
void pr_index_segment_find(const struct index_segment *s, uint32_t key, struct pr_bits *runs);
void pr_index_segment_encode(const struct index_segment *s, uint64_t stamp, struct pr_buf *out);
/* It is empty afterwards. */
void pr_index_segment_fini(struct index_segment *s);

struct index_file {
    int fd;
    uint64_t stamp;
    char head[INDEX_BUCKETS * INDEX_PLACE_BYTES + 16];
};
/* Both: PR_ECORRUPT if it is missing, damaged or of another version; PR_EIO if it may be readable later. Close it in
 * any case. */
PR_MUST_USE int pr_index_file_open(const char *path, struct index_file *ret);
PR_MUST_USE int pr_index_file_find(const struct index_file *f, uint32_t key, struct pr_bits *runs);
void pr_index_file_close(struct index_file *f);

#endif
