/* letters.h - contents for tests of packing. Equal arguments give equal contents. */
#ifndef TESTS_UNIT_PACK_LETTERS_H
#define TESTS_UNIT_PACK_LETTERS_H

#include "common/base/buf.h"
#include "common/base/rng.h"

/* Characters of base64, without line ends. */
static inline void letter_noise(struct pr_buf *out, uint64_t seed, size_t len)
{
    static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    struct pr_rng rng;
    pr_rng_init(&rng, seed);
    char *to = pr_buf_reserve(out, len);
    pr_rng_fill(&rng, to, len);
    for (size_t i = 0; i < len; i++)
        to[i] = alphabet[to[i] & 63];
    out->len += len;
}

static inline void letter_fold(struct pr_buf *out, struct pr_slice text, const char *line_end)
{
    for (; text.len > 75; text = pr_slice_from(text, 75)) {
        pr_buf_append(out, text.ptr, 75);
        pr_buf_str(out, line_end);
    }
    pr_buf_add(out, text);
    pr_buf_str(out, "\r\n");
}

struct letter {
    uint64_t layout, mailing, reader;
    size_t layout_len; /* of a section; it also has 400 octets of the mailing and about 40 of the reader */
    size_t sections;
};

/* One long line with soft line breaks, which the reader's links move. Replaces the content of out. */
static inline void letter_write(struct pr_buf *out, struct letter l)
{
    struct pr_buf text = {0};
    for (uint64_t i = 0; i < l.sections; i++) {
        letter_noise(&text, (l.layout << 16 | i) * 4, l.layout_len);
        letter_noise(&text, (l.mailing << 16 | i) * 4 + 1, 400);
        letter_noise(&text, (l.reader << 16 | i) * 4 + 2, 30 + (l.reader + i) % 23);
    }
    pr_buf_clear(out);
    pr_buf_printf(out, "Message-ID: <%u@shop.example>\r\n\r\n", (unsigned)l.reader);
    letter_fold(out, pr_buf_slice(&text), "=\r\n");
    pr_buf_fini(&text);
}

static inline void letter_attach(struct pr_buf *out, uint64_t seed, size_t len)
{
    struct pr_buf text = {0};
    letter_noise(&text, seed * 4 + 3, len);
    letter_fold(out, pr_buf_slice(&text), "\r\n");
    pr_buf_fini(&text);
}

#endif
