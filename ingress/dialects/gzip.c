#include "ingress/dialects/gzip.h"

#define ZLIB_CONST
#include <zlib.h>

size_t ing_gzip_size(struct pr_slice body)
{
    uint32_t size = 0;
    struct pr_slice last = pr_slice_from(body, body.len < sizeof size ? 0 : body.len - sizeof size);
    return pr_get_le32(&last, &size) == 0 ? size : 0;
}

bool ing_gzip_open(struct pr_slice body, struct pr_buf *out)
{
    enum { GZIP_ONLY = 16 };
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
