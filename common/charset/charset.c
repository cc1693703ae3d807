#include "common/charset/charset.h"

#include <errno.h>
#include <iconv.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"

enum { PIECE_BYTES = 64 << 10 };

/* The size of a code unit, by which decoding goes on after an error. */
static size_t unit_of(struct pr_slice encoding)
{
    if (!pr_slice_istarts(encoding, PR_SLICE_LIT("UTF")))
        return 1;
    return pr_slice_find(encoding, '6') != SIZE_MAX ? 2 : pr_slice_find(encoding, '3') != SIZE_MAX ? 4 : 1;
}

bool pr_charset_decode(struct pr_slice encoding, struct pr_slice bytes, struct pr_buf *out)
{
    char *name = pr_strndup(encoding.ptr, encoding.len), *from = (char *)(uintptr_t)bytes.ptr;
    iconv_t converter = encoding.len > 0 && pr_all_alnum(encoding, "-_.:") ? iconv_open("UTF-8", name) : (iconv_t)-1;
    pr_free(name);
    if (converter == (iconv_t)-1)
        return false;
    /* The last round has no input, and brings out a letter that waits for a possible accent. */
    for (bool last = false; !last;) {
        size_t room = PR_MIN(4 * bytes.len + 16, (size_t)PIECE_BYTES);
        char *to = pr_buf_reserve(out, room);
        last = bytes.len == 0;
        bool bad = iconv(converter, last ? NULL : &from, &bytes.len, &to, &room) == (size_t)-1 && errno != E2BIG;
        out->len = (size_t)(to - out->ptr);
        if (bad) {
            size_t skipped = PR_MIN(unit_of(encoding), bytes.len);
            pr_buf_char(out, '\xff');
            from += skipped;
            bytes.len -= skipped;
        }
    }
    (void)iconv_close(converter);
    return true;
}
