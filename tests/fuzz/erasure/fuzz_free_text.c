/* What a receiver or sender has written about a person who is erased. A cleared reply keeps its class of failure and
 * has no new word; a masked text names no address any more. The first line is the reply's enhanced code. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/delivery/replies/failure.h"
#include "common/mail/mentions.h"
#include "scheduler/erasure/free_text.h"

enum { TEXT_MAX = 1024 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_only_stars(struct pr_slice before, const char *after)
{
    for (size_t i = 0; i < before.len; i++)
        pr_assert(after[i] == before.ptr[i] || after[i] == '*');
}

static void check_reply(struct pr_slice text, uint16_t code, struct pr_slice enhanced)
{
    const struct pr_slice nobody = PR_SLICE_LIT(""), copy = pr_slice(pr_memdup(text.ptr, text.len), text.len);
    sched_clear_reply(copy, code, enhanced);
    pr_assert(pr_failure_of(NULL, nobody, code, enhanced, copy) == pr_failure_of(NULL, nobody, code, enhanced, text));
    check_only_stars(text, copy.ptr);
    pr_free((void *)(uintptr_t)copy.ptr);
}

static bool is_readable(void *unused, struct pr_slice address)
{
    (void)unused;
    return pr_slice_find_slice(address, PR_SLICE_LIT("*@")) == SIZE_MAX;
}

static void check_fields(struct pr_slice text)
{
    const struct mail_mentions all = {.verp = true}, readable = {.wanted = is_readable, .verp = true};
    char *room = pr_memdup(text.ptr, text.len);
    const struct pr_slice copy = pr_slice(room, text.len);
    sched_clear_field(NULL, "campaign", copy);
    check_only_stars(text, room);
    pr_assert(pr_mail_mentions(&all, text) > 0 || pr_slice_eq(copy, text));
    pr_assert(pr_mail_mentions(&readable, copy) == 0);
    sched_clear_field(NULL, "metadata", copy);
    pr_assert(text.len < 2 || pr_slice_trim(pr_slice(room + 1, text.len - 2)).len == 0);
    sched_clear_field(NULL, "subject", copy);
    for (size_t i = 0; i < text.len; i++)
        pr_assert(room[i] == '*');
    pr_free(room);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice text, enhanced = pr_slice_cut(pr_slice(data, size), '\n', &text);
    if (text.len == 0 || text.len > TEXT_MAX)
        return 0;
    check_reply(text, pr_slice_starts(enhanced, PR_SLICE_LIT("4")) ? 450 : 550, enhanced);
    check_fields(text);
    return 0;
}
