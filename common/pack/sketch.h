/* sketch.h - a few numbers that tell how alike two chunks are, and where to cut a large content. Both depend on the
 * content around some anchors and not on its position, so an insertion changes them only locally.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_PACK_SKETCH_H
#define PR_PACK_SKETCH_H

#include <stdint.h>

#include "common/base/slice.h"

enum { SKETCH_BINS = 32, SKETCH_CUT_FROM = 160 * 1024, SKETCH_CUT_TO = 255 * 1024 };

/* A one-permutation MinHash. */
struct pack_sketch {
    uint32_t bins[SKETCH_BINS]; /* 0: empty */
};

/* Sketches with different salts have nothing in common. */
void pr_sketch_make(struct pr_slice chunk, uint64_t salt, struct pack_sketch *ret);
/* From 0 to SKETCH_BINS: an estimate of the share that two chunks have in common, of all that either has. */
unsigned pr_sketch_likeness(const struct pack_sketch *a, const struct pack_sketch *b);

/* The length of the next chunk of a content that goes on: from SKETCH_CUT_FROM to SKETCH_CUT_TO. It is piece.len if
 * the piece is shorter than that or has no anchor there. */
size_t pr_sketch_cut(struct pr_slice piece);

#endif
