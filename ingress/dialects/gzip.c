#include "ingress/dialects/gzip.h"

#define ZLIB_CONST
#include <zlib.h>

#include "common/base/alloc.h"

enum { GZIP_ONLY = 16, STEP_BYTES = 32 << 10 };

size_t ing_gzip_size(struct pr_slice body)
{
    uint32_t size = 0;
    struct pr_slice last = pr_slice_from(body, body.len < sizeof size ? 0 : body.len - sizeof size);
    return pr_get_le32(&last, &size) == 0 ? size : 0;
}

bool ing_gzip_open(struct pr_slice body, struct pr_buf *out)
{
    size_t size = ing_gzip_size(body);
    z_stream z = {.next_in = (const Bytef *)body.ptr, .avail_in = (uInt)body.len, .avail_out = (uInt)size};
    z.next_out = (Bytef *)pr_buf_reserve(out, size + 1);
    if (inflateInit2(&z, MAX_WBITS + GZIP_ONLY) != Z_OK)
        return false;
    bool whole = inflate(&z, Z_FINISH) == Z_STREAM_END && z.avail_in == 0;
    out->len += whole ? size : 0;
    (void)inflateEnd(&z);
    return whole;
}

z_stream *ing_gzip_new(void)
{
    z_stream *z = pr_new(z_stream);
    if (inflateInit2(z, MAX_WBITS + GZIP_ONLY) == Z_OK)
        return z;
    pr_free(z);
    return NULL;
}

void ing_gzip_free(z_stream *z)
{
    (void)inflateEnd(z);
    pr_free(z);
}

int ing_gzip_read(z_stream *z, struct pr_slice *piece, struct pr_buf *out)
{
    pr_buf_clear(out);
    z->next_in = (const Bytef *)piece->ptr;
    z->avail_in = (uInt)piece->len;
    z->next_out = (Bytef *)pr_buf_reserve(out, STEP_BYTES);
    z->avail_out = STEP_BYTES;
    int rc = inflate(z, Z_NO_FLUSH);
    out->len = STEP_BYTES - z->avail_out;
    *piece = pr_slice_from(*piece, piece->len - z->avail_in);
    if (rc == Z_OK || rc == Z_BUF_ERROR)
        return PR_EAGAIN;
    return rc == Z_STREAM_END && piece->len == 0 ? 0 : PR_EPARSE;
}
