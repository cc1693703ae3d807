/* The header of frames between schedulers: what is taken is encoded again to the same octets. */
#include "common/base/assert.h"
#include "common/net/bus/peers_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice s = pr_slice(data, size);
    struct peers_header h;
    if (pr_peers_header_decode(s, &h) != 0)
        return 0;
    struct pr_buf out = {0};
    pr_assert(pr_peers_header_is(s) && s.len == PEERS_HEADER_BYTES);
    pr_peers_header_encode(&h, &out);
    pr_assert(pr_slice_eq(s, pr_buf_slice(&out)));
    pr_buf_fini(&out);
    return 0;
}
