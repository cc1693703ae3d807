/* Passes over ordinary lines, 64 octets at a time. Each octet of every message comes through here twice: when it arrives, and when it leaves. */
#include "common/mail/dot_scan.h"

#ifdef __x86_64__

#include <immintrin.h>

#include "common/base/read_ahead.h"

enum { BLOCK = 64 };

struct block {
    uint64_t ends; /* bit i: octet i is LF */
    bool odd;      /* NUL, CR without LF, an LF after another octet than CR, or a line that begins with a dot */
    bool high;
};

/* Both read one octet more than the block. */
static inline struct block look_narrow(const char *p)
{
    const __m128i cr = _mm_set1_epi8('\r'), lf = _mm_set1_epi8('\n'), dot = _mm_set1_epi8('.'), zero = _mm_setzero_si128();
    __m128i odd = zero, all = zero;
    uint64_t ends = 0;
#pragma GCC unroll 4
    for (size_t i = 0; i < BLOCK; i += sizeof odd) {
        __m128i v = _mm_loadu_si128((const void *)(p + i)), next = _mm_loadu_si128((const void *)(p + i + 1));
        __m128i is_lf = _mm_cmpeq_epi8(v, lf);
        odd |= (_mm_cmpeq_epi8(v, cr) ^ _mm_cmpeq_epi8(next, lf)) | _mm_cmpeq_epi8(v, zero) | (is_lf & _mm_cmpeq_epi8(next, dot));
        all |= v;
        ends |= (uint64_t)(unsigned)_mm_movemask_epi8(is_lf) << i;
    }
    return (struct block){ends, _mm_movemask_epi8(odd) != 0, _mm_movemask_epi8(all) != 0};
}

__attribute__((target("avx2"))) static inline struct block look_wide(const char *p)
{
    const __m256i cr = _mm256_set1_epi8('\r'), lf = _mm256_set1_epi8('\n'), dot = _mm256_set1_epi8('.'), zero = _mm256_setzero_si256();
    __m256i odd = zero, all = zero;
    uint64_t ends = 0;
#pragma GCC unroll 2
    for (size_t i = 0; i < BLOCK; i += sizeof odd) {
        __m256i v = _mm256_loadu_si256((const void *)(p + i)), next = _mm256_loadu_si256((const void *)(p + i + 1));
        __m256i is_lf = _mm256_cmpeq_epi8(v, lf);
        odd |= (_mm256_cmpeq_epi8(v, cr) ^ _mm256_cmpeq_epi8(next, lf)) | _mm256_cmpeq_epi8(v, zero) | (is_lf & _mm256_cmpeq_epi8(next, dot));
        all |= v;
        ends |= (uint64_t)(unsigned)_mm256_movemask_epi8(is_lf) << i;
    }
    return (struct block){ends, _mm256_movemask_epi8(odd) != 0, _mm256_movemask_epi8(all) != 0};
}

__attribute__((always_inline)) static inline size_t plain_lines(const char *p, size_t n, size_t *longest, bool *high, struct block (*look)(const char *))
{
    size_t line = 0, most = *longest;
    bool any_high = false;
    if (n == 0 || p[0] == '\n')
        return 0;
    for (size_t at = 0; n - at > BLOCK; at += BLOCK) {
        struct block b = look(p + at);
        if (b.odd)
            break;
        any_high |= b.high;
        if (most >= BLOCK) {
            /* No line within the block can be the longest. Without a branch: whether a line ends here cannot be predicted. */
            size_t some = -(size_t)(b.ends != 0);
            size_t first = (at + (size_t)__builtin_ctzll(b.ends | 1ULL << 63) - line - 1) & some;
            most = first > most ? first : most;
            line += (at + BLOCK - (size_t)__builtin_clzll(b.ends | 1) - line) & some;
            continue;
        }
        for (; b.ends != 0; b.ends &= b.ends - 1) {
            size_t end = at + (size_t)__builtin_ctzll(b.ends);
            most = end - line - 1 > most ? end - line - 1 : most;
            line = end + 1;
        }
    }
    *longest = most;
    *high = *high || any_high;
    return line;
}

__attribute__((always_inline)) static inline size_t plain_run(const char *p, size_t n, struct block (*look)(const char *))
{
    size_t at = 0;
    if (n == 0 || p[0] == '\n')
        return 0;
    for (; n - at > BLOCK && !look(p + at).odd; at += BLOCK)
        pr_read_ahead(p + at, n - at);
    const char *end = memrchr(p, '\n', at);
    return end == NULL ? 0 : (size_t)(end - p) + 1;
}

__attribute__((target("avx2"))) static size_t plain_run_wide(const char *p, size_t n) { return plain_run(p, n, look_wide); }

size_t pr_mail_plain_run(const char *p, size_t n)
{
    return __builtin_cpu_supports("avx2") ? plain_run_wide(p, n) : plain_run(p, n, look_narrow);
}

size_t pr_mail_plain_lines_narrow(const char *p, size_t n, size_t *longest, bool *high)
{
    return plain_lines(p, n, longest, high, look_narrow);
}

__attribute__((target("avx2"))) static size_t plain_lines_wide(const char *p, size_t n, size_t *longest, bool *high)
{
    return plain_lines(p, n, longest, high, look_wide);
}

size_t pr_mail_plain_lines(const char *p, size_t n, size_t *longest, bool *high)
{
    return __builtin_cpu_supports("avx2") ? plain_lines_wide(p, n, longest, high) : pr_mail_plain_lines_narrow(p, n, longest, high);
}

#else

size_t pr_mail_plain_lines_narrow(const char *p, size_t n, size_t *longest, bool *high)
{
    (void)p, (void)n, (void)longest, (void)high;
    return 0;
}

size_t pr_mail_plain_lines(const char *p, size_t n, size_t *longest, bool *high) { return pr_mail_plain_lines_narrow(p, n, longest, high); }

size_t pr_mail_plain_run(const char *p, size_t n) { return pr_mail_plain_lines_narrow(p, n, NULL, NULL); }

#endif
