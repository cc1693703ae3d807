#include "scheduler/shard/mail/shard_unpack.h"

#include "scheduler/shard/shard_parts.h"

enum { IDLE_SECONDS = 10 };

struct shard_unpack {
    struct content_reader reader;
    struct pr_buf original;
    unsigned idle_seconds;
};

struct content_reader *sched_shard_reader(struct shard *s)
{
    s->unpack->idle_seconds = 0;
    return &s->unpack->reader;
}

struct pr_slice sched_shard_original(struct shard *s, struct pr_slice packed_with, struct pr_slice chunk)
{
    struct pr_buf *out = &s->unpack->original;
    if (packed_with.len == 0)
        return chunk;
    pr_buf_clear(out);
    int rc = pr_content_unpack(sched_shard_reader(s), s->stage, packed_with, chunk, out);
    return rc == 0 ? pr_buf_slice(out) : PR_SLICE_LIT("");
}

int sched_shard_read_chunk(struct shard *s, const struct qread_msg *msg, uint32_t chunk, struct pr_buf *out)
{
    return pr_content_read(sched_shard_reader(s), s->stage, msg, chunk, out);
}

static void free_memory(struct shard *s)
{
    pr_content_reader_fini(&s->unpack->reader);
    pr_buf_fini(&s->unpack->original);
}

static void watch(struct shard *s)
{
    if (++s->unpack->idle_seconds == IDLE_SECONDS)
        free_memory(s);
}

const struct shard_part sched_shard_unpack_part = {SHARD_STATE(unpack), .fini = free_memory, .watch = watch};
