#include "common/pack/sketch.h"

#include <string.h>

enum {
    BLOCK = 16,
    WINDOW = 16,         /* octets behind an anchor that make its feature */
    REACH = 2 * WINDOW,  /* the same with line ends in between */
    DENSE_BELOW = 16384, /* a shorter chunk has an anchor every 64 octets, a longer one every 256 */
    END = 24 * 1024,     /* of a long chunk only both ends are read, where similar chunks are aligned */
    BIN_SHIFT = 64 - 5,
};
_Static_assert(SKETCH_BINS == 1 << (64 - BIN_SHIFT), "the top bits choose the bin");

typedef uint8_t block __attribute__((vector_size(BLOCK)));

static inline block load(const char *at)
{
    block b;
    memcpy(&b, at, sizeof b);
    return b;
}

/* Bit i: octet i of a comparison's result is set. */
static inline unsigned bits_of(block hits)
{
#ifdef __SSE2__
    typedef char signed_block __attribute__((vector_size(BLOCK)));
    return (unsigned)__builtin_ia32_pmovmskb128((signed_block)hits);
#else
    const block weights = {1, 2, 4, 8, 16, 32, 64, 128, 1, 2, 4, 8, 16, 32, 64, 128};
    const uint64_t sum = UINT64_C(0x0101010101010101);
    uint64_t halves[2];
    hits &= weights;
    memcpy(halves, &hits, sizeof halves);
    return (unsigned)(halves[0] * sum >> 56 | halves[1] * sum >> 56 << 8);
#endif
}

/* Bit i: a hash of the four octets from at[i] on has a certain value in the bits of the mask. */
static inline uint64_t anchors_of(const char *at, uint8_t mask)
{
    block h = load(at);
    h = (h + h) ^ load(at + 1);
    h = (h + h) + load(at + 2);
    h = (h + h) ^ load(at + 3);
    return bits_of((block)((h & mask) == 0x2b));
}

/* Without line ends and soft line breaks (RFC 2045 6.7), which move when the text before them changes its length. */
static void unfold(const char *at, char ret[WINDOW])
{
    size_t n = 0;
    for (size_t i = 0; i < REACH && n < WINDOW; i++) {
        ret[n] = at[i];
        n += at[i] != '\r' && at[i] != '\n' && at[i] != '=';
    }
    memset(ret + n, 0, WINDOW - n);
}

static inline uint64_t feature_at(const char *at)
{
    uint64_t words[2];
    block b = load(at);
    if (bits_of((block)((b == '\r') | (b == '\n') | (b == '='))) == 0)
        memcpy(words, at, sizeof words);
    else
        unfold(at, (char *)words);
    uint64_t h = words[0] * UINT64_C(0x9e3779b97f4a7c15);
    return ((h ^ h >> 32) + words[1]) * UINT64_C(0xd6e8feb86659fd93);
}

enum { STRIDE = 4 * BLOCK, FOUND_MAX = 64 };

struct scan {
    struct pr_slice text;
    size_t at;
    uint8_t mask;
    size_t found[FOUND_MAX];
};

/* Finds the next anchors, at most two in a stride, so that no content can make them many. Returns their number. */
static size_t scan_on(struct scan *s)
{
    size_t n = 0, at = s->at;
    const uint8_t mask = s->mask;
    const struct pr_slice text = s->text;
    for (; n < FOUND_MAX - 1 && at + STRIDE + REACH <= text.len; at += STRIDE) {
        const char *p = text.ptr + at;
        uint64_t hits = anchors_of(p, mask) | anchors_of(p + BLOCK, mask) << BLOCK |
                        anchors_of(p + 2 * BLOCK, mask) << 2 * BLOCK | anchors_of(p + 3 * BLOCK, mask) << 3 * BLOCK;
        for (int i = 0; i < 2; i++) { /* no branch, since none could be predicted */
            s->found[n] = at + (size_t)__builtin_ctzll(hits | UINT64_C(1) << 63);
            n += hits != 0;
            hits &= hits - 1;
        }
    }
    s->at = at;
    return n;
}

static void take_in(struct pr_slice text, uint8_t mask, uint64_t least[SKETCH_BINS])
{
    struct scan s = {.text = text, .mask = mask};
    for (size_t n; (n = scan_on(&s)) > 0;) {
        for (size_t i = 0; i < n; i++) {
            uint64_t feature = feature_at(text.ptr + s.found[i]), *bin = &least[feature >> BIN_SHIFT];
            *bin = feature < *bin ? feature : *bin;
        }
    }
}

void pr_sketch_make(struct pr_slice chunk, uint64_t salt, struct pack_sketch *ret)
{
    uint64_t least[SKETCH_BINS];
    uint8_t mask = chunk.len < DENSE_BELOW ? 0x3f : 0xff;
    memset(least, 0xff, sizeof least);
    if (chunk.len > (size_t)2 * END) {
        take_in(pr_slice_head(chunk, END), mask, least);
        chunk = pr_slice_from(chunk, chunk.len - END);
    }
    take_in(chunk, mask, least);
    for (size_t i = 0; i < SKETCH_BINS; i++)
        ret->bins[i] = least[i] == UINT64_MAX ? 0 : (uint32_t)pr_hash_u64(least[i] ^ salt);
}

unsigned pr_sketch_likeness(const struct pack_sketch *a, const struct pack_sketch *b)
{
    unsigned both = 0, either = 0;
    for (size_t i = 0; i < SKETCH_BINS; i++) {
        both += (a->bins[i] == b->bins[i]) & (a->bins[i] != 0);
        either += (a->bins[i] | b->bins[i]) != 0;
    }
    return either == 0 ? 0 : both * SKETCH_BINS / either;
}

/* The anchor with the least feature. Two contents whose ranges overlap by nine tenths choose the same one nine times
 * in ten, and are then cut alike to their end. */
size_t pr_sketch_cut(struct pr_slice piece)
{
    size_t best = piece.len;
    uint64_t least = UINT64_MAX;
    if (piece.len < SKETCH_CUT_TO)
        return best;
    struct scan s = {.text = pr_slice_head(piece, SKETCH_CUT_TO), .at = SKETCH_CUT_FROM, .mask = 0xff};
    for (size_t n; (n = scan_on(&s)) > 0;) {
        for (size_t i = 0; i < n; i++) {
            uint64_t feature = feature_at(piece.ptr + s.found[i]);
            best = feature < least ? s.found[i] : best;
            least = feature < least ? feature : least;
        }
    }
    return best;
}
