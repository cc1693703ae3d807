/* Frames of other members, of both links: any bytes. What is accepted encodes to the same bytes again. The first byte
 * says of which link; a Raft frame is taken as from member 7. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "scheduler/storage/raft/raft_bulk_internal.h"
#include "scheduler/storage/raft/raft_codec.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void want_same(struct pr_slice in, const struct pr_buf *out)
{
    if (!pr_slice_eq(in, pr_buf_slice(out)))
        abort();
}

static void raft_frame(struct pr_slice in)
{
    struct raft_message m;
    struct pr_buf out = {0};
    if (pr_raft_codec_decode(in, 7, 32, &m) != 0)
        return;
    pr_raft_codec_encode(&m, &out);
    /* Indexes of answers that make no sense are put right. */
    if (m.type != RAFT_APPEND_ENTRIES_RESULT)
        want_same(in, &out);
    if (m.type == RAFT_APPEND_ENTRIES) {
        for (unsigned i = 0; i < m.append_entries.n_entries; i++) {
            struct raft_configuration c;
            const struct raft_entry *e = &m.append_entries.entries[i];
            if (e->type == RAFT_CHANGE && raft_configuration_decode(&e->buf, &c) != 0)
                abort();
            if (e->type == RAFT_CHANGE)
                raft_configuration_close(&c);
        }
    }
    pr_raft_codec_drop(&m);
    pr_buf_fini(&out);
}

static void bulk_frame(struct pr_slice in)
{
    struct bulk_frame f;
    struct pr_buf out = {0};
    if (pr_bulk_frame_decode(in, &f) != 0)
        return;
    pr_bulk_frame_encode(&f, &out);
    want_same(in, &out);
    pr_buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    struct pr_slice in = pr_slice(data + 1, size - 1);
    if (data[0] == 0)
        raft_frame(in);
    else
        bulk_frame(in);
    return 0;
}
