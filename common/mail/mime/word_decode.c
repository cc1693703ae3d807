#include "common/mail/mime/word_decode.h"

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/mail/text.h"

static void decode_q(struct pr_slice s, struct pr_buf *out)
{
    for (size_t i = 0; i < s.len; i++) {
        char c = s.ptr[i] == '_' ? ' ' : s.ptr[i];
        i += pr_hex_unescape('=', pr_slice_from(s, i), &c) ? 2 : 0;
        pr_buf_char(out, c);
    }
}

static void add_latin1(struct pr_slice s, struct pr_buf *out)
{
    for (size_t i = 0; i < s.len; i++) {
        unsigned char c = (unsigned char)s.ptr[i];
        if (c >= 0x80)
            pr_buf_char(out, (char)(0xc0 | c >> 6));
        pr_buf_char(out, (char)(c < 0x80 ? c : 0x80 | (c & 0x3f)));
    }
}

/* =?charset*language?encoding?text?= at the beginning of s. Returns its length; 0: there is none that can be decoded. */
static size_t take_word(struct pr_slice s, struct pr_buf *out)
{
    enum { PARTS = 3 };
    struct pr_slice part[PARTS], rest = pr_slice_from(s, PR_MIN(s.len, (size_t)2));
    struct pr_buf text = {0};
    if (!pr_slice_starts(s, PR_SLICE_LIT("=?")))
        return 0;
    for (size_t i = 0; i < PARTS; i++) {
        part[i] = pr_slice_cut(rest, '?', &rest);
        if (rest.ptr == NULL)
            return 0;
    }
    if (rest.len == 0 || rest.ptr[0] != '=' || part[1].len != 1)
        return 0;
    struct pr_slice language, charset = pr_slice_cut(part[0], '*', &language);
    bool latin1 = pr_slice_ieq_str(charset, "iso-8859-1"), base64 = pr_lower(part[1].ptr[0]) == 'b';
    bool ok = (latin1 || pr_slice_ieq_str(charset, "utf-8") || pr_slice_ieq_str(charset, "us-ascii")) &&
              (base64 ? pr_mail_base64_decode(part[2], &text) == 0 : pr_lower(part[1].ptr[0]) == 'q');
    if (ok && !base64)
        decode_q(part[2], &text);
    if (ok && latin1)
        add_latin1(pr_buf_slice(&text), out);
    else if (ok)
        pr_buf_add(out, pr_buf_slice(&text));
    pr_buf_fini(&text);
    return ok ? (size_t)(rest.ptr + 1 - s.ptr) : 0;
}

void pr_mail_words_decode(struct pr_slice value, struct pr_buf *out)
{
    struct pr_buf text = {0};
    bool after_word = false;
    for (size_t i = 0; i < value.len;) {
        size_t blanks = 0;
        while (i + blanks < value.len && pr_is_space(value.ptr[i + blanks]))
            blanks++;
        size_t before = text.len, n = take_word(pr_slice_from(value, i + blanks), &text);
        if (n > 0 && blanks > 0 && !after_word) { /* blanks between two encoded words are not part of the text */
            pr_buf_char(&text, ' ');
            memmove(text.ptr + before + 1, text.ptr + before, text.len - before - 1);
            text.ptr[before] = ' ';
        }
        after_word = n > 0;
        for (size_t k = 0; k < blanks && n == 0; k++)
            if (value.ptr[i + k] != '\r' && value.ptr[i + k] != '\n')
                pr_buf_char(&text, ' ');
        i += blanks + n;
        while (n == 0 && i < value.len && !pr_is_space(value.ptr[i]))
            pr_buf_char(&text, value.ptr[i++]);
    }
    pr_mail_text_clean(pr_slice_trim(pr_buf_slice(&text)), true, out);
    pr_buf_fini(&text);
}
