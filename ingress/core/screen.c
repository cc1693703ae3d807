#include "ingress/core/screen.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"

/* ---- memory ---- */

static const char *const part_names[ING_SCREEN_PART_NR] = {"greet", "dnsbl", "dialogue"};

struct ing_screen_memory ing_screen_recall(struct pr_slice text, uint64_t age_ms)
{
    struct ing_screen_memory m = {{0}};
    while (text.len > 0) {
        struct pr_slice value, word = pr_slice_cut(text, ' ', &text), name = pr_slice_cut(word, '=', &value);
        uint64_t s;
        for (unsigned i = 0; i < ING_SCREEN_PART_NR; i++)
            if (pr_slice_eq_str(name, part_names[i]) && pr_parse_u64(value, UINT32_MAX, &s) == 0)
                m.left_ms[i] = s * 1000 - PR_MIN(s * 1000, age_ms);
    }
    return m;
}

uint64_t ing_screen_write(const struct ing_screen_memory *m, struct pr_buf *out)
{
    uint64_t longest = 0;
    for (unsigned i = 0; i < ING_SCREEN_PART_NR; i++) {
        longest = PR_MAX(longest, m->left_ms[i]);
        if (m->left_ms[i] >= 1000)
            pr_buf_printf(out, "%s%s=%llu", out->len == 0 ? "" : " ", part_names[i], (unsigned long long)m->left_ms[i] / 1000);
    }
    return longest;
}

/* ---- dialogue ---- */

static bool is_foreign_word(struct pr_slice word)
{
    static const char *const foreign[] = {"CONNECT", "GET", "HEAD", "OPTIONS", "POST", "PUT"};
    return PR_IS_ONE_OF(word, foreign);
}

/* Called when the first word is complete. Answers to AUTH are base64, which has neither colons nor control characters. */
static bool is_foreign(struct pr_slice word, char end)
{
    for (size_t i = 0; i < word.len; i++)
        if ((unsigned char)word.ptr[i] >= 0x80 || pr_is_ctl(word.ptr[i]))
            return true;
    return (end == ' ' && is_foreign_word(word)) || (end == ':' && word.len > 0);
}

unsigned ing_screen_look(struct ing_screen_lines *l, struct pr_slice bytes)
{
    unsigned signs = 0;
    for (size_t i = 0; i < bytes.len; i++) {
        char c = bytes.ptr[i];
        bool ends_line = c == '\n', word_open = l->len < sizeof l->word;
        if (word_open && (ends_line || c == '\r' || c == ' ' || c == ':')) {
            signs |= is_foreign(pr_slice(l->word, l->len), c) ? ING_SCREEN_COMMAND : 0U;
            l->len = sizeof l->word; /* the rest of the line does not matter */
        } else if (word_open) {
            l->word[l->len++] = c;
            if (l->len == sizeof l->word && is_foreign(pr_slice(l->word, l->len), c))
                signs |= ING_SCREEN_COMMAND;
        }
        if (ends_line) {
            signs |= l->last != '\r' ? ING_SCREEN_NEWLINE : 0U;
            signs |= i + 1 < bytes.len ? ING_SCREEN_PIPELINING : 0U;
            l->len = 0;
        }
        l->last = c;
    }
    return signs;
}
