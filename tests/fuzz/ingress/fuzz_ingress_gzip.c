/* A request's body with Content-Encoding: gzip. Read whole or in pieces, it is refused or gives the same content. A
 * fuzzer would hardly get a checksum right, so the input is also compressed, and must come back. */
#include <zlib.h>

#include "common/base/assert.h"
#include "ingress/dialects/gzip.h"

enum { CONTENT_MAX = 1 << 20, GZIP_ONLY = 16 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool read_in_pieces(struct pr_slice body, size_t step, struct pr_buf *content)
{
    struct z_stream_s *z = ing_gzip_new();
    struct pr_buf next = {0};
    int rc = PR_EAGAIN;
    for (size_t at = 0; at < body.len && rc != PR_EPARSE && content->len <= CONTENT_MAX; at += step) {
        struct pr_slice piece = pr_slice_head(pr_slice_from(body, at), step);
        do {
            rc = ing_gzip_read(z, &piece, &next);
            pr_buf_add(content, pr_buf_slice(&next));
        } while (rc != PR_EPARSE && next.len > 0);
        pr_assert(rc == PR_EPARSE || piece.len == 0);
    }
    ing_gzip_free(z);
    pr_buf_fini(&next);
    return rc == 0 && content->len <= CONTENT_MAX;
}

static bool read_both_ways(struct pr_slice body, size_t step, struct pr_buf *content)
{
    struct pr_buf pieces = {0};
    bool good = ing_gzip_size(body) <= CONTENT_MAX && ing_gzip_open(body, content);
    bool good_in_pieces = read_in_pieces(body, step, &pieces);
    pr_assert(good == good_in_pieces && (!good || pr_slice_eq(pr_buf_slice(content), pr_buf_slice(&pieces))));
    pr_buf_fini(&pieces);
    return good;
}

static void pack(struct pr_slice content, struct pr_buf *out)
{
    z_stream z = {.next_in = (Bytef *)(uintptr_t)content.ptr, .avail_in = (uInt)content.len};
    int rc = deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, 9 + GZIP_ONLY, 1, Z_DEFAULT_STRATEGY);
    z.avail_out = (uInt)deflateBound(&z, content.len) + 64;
    z.next_out = (Bytef *)pr_buf_reserve(out, z.avail_out);
    rc = rc == Z_OK ? deflate(&z, Z_FINISH) : rc;
    pr_assert(rc == Z_STREAM_END);
    out->len = z.total_out;
    (void)deflateEnd(&z);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_buf packed = {0}, content = {0};
    const struct pr_slice in = pr_slice(data, size);
    const size_t step = size % 61 + 1;
    (void)read_both_ways(in, step, &content);
    pr_buf_clear(&content);
    pack(in, &packed);
    bool good = read_both_ways(pr_buf_slice(&packed), step, &content);
    pr_assert(good && pr_slice_eq(pr_buf_slice(&content), in));
    pr_buf_fini(&packed);
    pr_buf_fini(&content);
    return 0;
}
