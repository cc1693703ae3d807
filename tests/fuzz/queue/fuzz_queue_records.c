/* The decoders of stored records that may end with a part about packing: what is accepted is stable when it is
 * encoded and decoded again. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "scheduler/storage/queue/dictionary_rows.h"
#include "scheduler/storage/queue/records.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool message(struct pr_slice row, struct pr_buf *out)
{
    struct rec_msg m;
    if (pr_rec_msg_decode(row, &m) != 0)
        return false;
    (void)pr_dictionary_of(m.packed_with, m.n_chunks - 1);
    pr_rec_msg_encode(&m, out);
    return true;
}

static bool upload(struct pr_slice row, struct pr_buf *out)
{
    struct rec_upload u;
    if (pr_rec_upload_decode(row, &u) != 0)
        return false;
    pr_rec_upload_encode(&u, out);
    return true;
}

static bool counters(struct pr_slice row, struct pr_buf *out)
{
    struct rec_counters c = {0};
    if (pr_rec_counters_decode(row, &c) != 0)
        return false;
    pr_rec_counters_encode(&c, out);
    return true;
}

static bool use(struct pr_slice row, struct pr_buf *out)
{
    struct dictionary_use u;
    if (pr_dictionary_use_decode(row, &u) != 0)
        return false;
    pr_dictionary_use_encode(&u, out);
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool (*const recode[])(struct pr_slice, struct pr_buf *) = {message, upload, counters, use};
    struct pr_buf once = {0};
    struct pr_buf twice = {0};
    for (size_t i = 0; i < sizeof recode / sizeof *recode; i++)
        if (recode[i](pr_slice(data, size), &once) &&
            (!recode[i](pr_buf_slice(&once), &twice) || !pr_slice_eq(pr_buf_slice(&once), pr_buf_slice(&twice))))
            abort();
    pr_buf_fini(&once);
    pr_buf_fini(&twice);
    return 0;
}
