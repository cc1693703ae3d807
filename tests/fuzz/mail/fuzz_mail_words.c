/* Any bytes as a subject, as a field with parameters, as an encoded body and as a header. A decoded subject is
 * printable, nothing grows without a bound, and our own fields cannot stay in a header. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/mime/header_words.h"
#include "common/mail/mime/signers.h"
#include "common/mail/mime/word_decode.h"
#include "common/mail/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_decoders(struct pr_slice in)
{
    struct pr_buf out = {0};
    pr_mail_words_decode(in, &out);
    pr_assert(pr_mail_text_valid(pr_buf_slice(&out)) && out.len <= 3 * in.len);
    pr_buf_clear(&out);
    pr_mail_parameter_decode(in, "name", &out);
    pr_assert(out.len <= 3 * in.len);
    for (enum mail_entity_encoding e = MAIL_ENTITY_7BIT; e <= MAIL_ENTITY_BASE64; e++) {
        pr_buf_clear(&out);
        (void)pr_mail_body_decode(in, e, &out);
        pr_assert(out.len <= 2 * in.len);
    }
    pr_buf_fini(&out);
}

static void check_signers(struct pr_slice in)
{
    struct pr_buf signers = {0}, again = {0};
    char *content = pr_memdup(in.ptr, in.len);
    bool is_new = false;
    size_t len = pr_mail_signers_take(content, in.len, &signers, &is_new);
    pr_assert(len <= in.len);
    is_new = false;
    size_t len_again = pr_mail_signers_take(content, len, &again, &is_new);
    pr_assert(len_again == len && again.len == 0 && !is_new);
    pr_free(content);
    pr_buf_fini(&signers);
    pr_buf_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct pr_slice in = pr_slice(data, size);
    if (size == 0)
        return 0;
    check_decoders(in);
    check_signers(in);
    pr_assert(!pr_mail_header_needs_words(in) || !pr_is_ascii(in));
    return 0;
}
