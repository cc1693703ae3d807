/* Any bytes as the end of a tracked link, and as its target. Only what we have made is proven. */
#include "common/base/assert.h"
#include "common/delivery/feedback/tracking.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct feedback_keys keys = {{{"the new one", 11}, {"the old one", 11}}, 2};

static void make(struct tracked_mail mail, struct pr_slice target, struct pr_buf *out)
{
    struct tracking_signer signer;
    const bool ready = pr_tracking_signer_init(&signer, keys.secrets[1]);
    pr_assert(ready);
    pr_tracking_link(&signer, PR_SLICE_LIT(""), mail, target, out);
    pr_tracking_signer_fini(&signer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct pr_slice in = pr_slice(data, size);
    struct pr_buf target = {0}, link = {0};
    struct tracked_mail mail;
    (void)pr_tracking_machine(PR_SLICE_LIT("GET"), in, false);
    pr_assert(pr_tracking_read(&keys, in, &mail, &target) != TRACKING_PROVEN);
    pr_assert(target.len == 0 || pr_slice_istarts(pr_buf_slice(&target), PR_SLICE_LIT("http")));
    pr_assert(pr_slice_find(pr_buf_slice(&target), '\n') == SIZE_MAX);

    make((struct tracked_mail){3, size, 7}, in, &link);
    const struct pr_slice segment = pr_slice_from(pr_buf_slice(&link), 1);
    const enum tracking_proof proof = pr_tracking_read(&keys, segment, &mail, &target);
    pr_assert(proof != TRACKING_UNPROVEN);
    if (proof == TRACKING_PROVEN) {
        pr_assert(pr_slice_eq(pr_buf_slice(&target), in) && mail.shard == 3 && mail.msg_id == size && mail.group == 7);
        link.ptr[1 + size % segment.len] ^= 1;
        pr_assert(pr_tracking_read(&keys, segment, &mail, &target) != TRACKING_PROVEN);
    }
    pr_buf_fini(&target);
    pr_buf_fini(&link);
    return 0;
}
