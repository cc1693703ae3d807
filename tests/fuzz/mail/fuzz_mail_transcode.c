/* A message for a host that takes less: the first byte says what, the second the size of the pieces. The result does not depend on
 * them, and is ASCII where it must be. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "common/mail/mime/transcode.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool ok)
{
    if (!ok)
        abort();
}

static bool convert(unsigned to, struct pr_slice in, size_t step, struct pr_buf *out)
{
    struct mail_transcoder *t = pr_mail_transcoder_new(to);
    if ((to & MAIL_TO_FILLED) != 0)
        pr_mail_transcoder_fill(t, PR_SLICE_LIT("{{u}}"), PR_SLICE_LIT("https://u.example/a=b"));
    for (size_t at = 0; at < in.len; at += step)
        pr_mail_transcoder_look(t, pr_slice_head(pr_slice_from(in, at), step));
    bool changes = pr_mail_transcoder_begin(t);
    /* Twice: the first may have been for the signature. */
    for (unsigned pass = 0; pass < 2 && changes; pass++) {
        pr_buf_clear(out);
        (void)pr_mail_transcoder_begin(t);
        for (size_t at = 0; at < in.len; at += step)
            pr_mail_transcoder_write(t, pr_slice_head(pr_slice_from(in, at), step), out);
        pr_mail_transcoder_end(t, out);
    }
    pr_mail_transcoder_free(t);
    return changes;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_buf whole = {0}, pieces = {0};
    if (size < 2)
        return 0;
    unsigned to = data[0] % 32;
    struct pr_slice in = pr_slice(data + 2, size - 2);
    bool changes = convert(to, in, SIZE_MAX / 2, &whole);
    require(changes == convert(to, in, (size_t)1 + data[1], &pieces));
    require(pr_slice_eq(pr_buf_slice(&whole), pr_buf_slice(&pieces)));
    struct pr_slice result = changes ? pr_buf_slice(&whole) : in;
    if ((to & MAIL_TO_7BIT) != 0)
        require(pr_is_ascii(result));
    pr_buf_fini(&whole);
    pr_buf_fini(&pieces);
    return 0;
}
