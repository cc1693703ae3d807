/* Segments of the journal and their names. The input is tried as an object, as a name, and as the rows of an object,
 * which a fuzzer would hardly reach through the compression. What decodes is replayed. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/journal/replay.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void replay(const struct segment *s)
{
    struct journal_gaps gaps = {0};
    struct replay r = {.gaps = &gaps, .undo_ms = s->rows.len % 2};
    struct match nobody = {0};
    struct pr_buf lines = {0};
    uint64_t n = 0;
    pr_assert(sched_replay_begin(&r) == 0);
    for (unsigned i = 0; i < 2; i++)
        pr_assert(sched_replay_segment(&r, s) == 0);
    sched_replay_end(&r);
    for (unsigned i = 0; i < 4 && sched_lost_next(&r.lost, 0, &nobody, &lines, &n); i++)
        pr_buf_clear(&lines);
    sched_replay_fini(&r);
    pr_buf_fini(&lines);
    pr_free(gaps.of);
}

static void try_name(struct pr_slice in)
{
    struct pr_buf text = {0}, again = {0};
    struct segment_name first, second;
    pr_buf_add(&text, in);
    if (sched_segment_name_parse(pr_buf_cstr(&text), &first)) {
        pr_assert(sched_segment_name_parse(sched_segment_name_format(&first, &text), &second));
        pr_assert(strcmp(sched_segment_name_format(&second, &again), pr_buf_cstr(&text)) == 0);
    }
    pr_buf_fini(&text);
    pr_buf_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice in = pr_slice((const char *)data, size);
    struct segment made = {.writer = {.run = size % 3}, .since_ms = 1}, read = {0};
    struct pr_buf object = {0};
    try_name(in);
    if (sched_segment_decode(in, &read) == 0)
        replay(&read);
    pr_buf_add(&made.rows, in);
    sched_segment_encode(&made, &object);
    if (sched_segment_decode(pr_buf_slice(&object), &read) == 0) {
        pr_assert(pr_slice_eq(pr_buf_slice(&read.rows), in));
        replay(&read);
    }
    pr_buf_fini(&made.rows);
    pr_buf_fini(&read.rows);
    pr_buf_fini(&object);
    return 0;
}
