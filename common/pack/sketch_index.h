/* sketch_index.h - a fixed number of places for sketches, and a search for the most similar one in constant time.
 * The search is lossy: it finds a sketch by any bin that no later one has taken over.
 *
 * Owns: its tables. Thread: one at a time. Errors: none. */
#ifndef PR_PACK_SKETCH_INDEX_H
#define PR_PACK_SKETCH_INDEX_H

#include "common/pack/sketch.h"

enum { SKETCH_INDEX_MAX = 32768, SKETCH_INDEX_PLACE_BYTES = 2 * sizeof(struct pack_sketch) };

struct sketch_index {
    uint32_t places;
    struct pack_sketch *sketches;
    uint32_t *slots; /* by the low bits of a bin: its high half, and a place */
};

struct sketch_match {
    uint32_t place;
    unsigned likeness; /* 0: nothing was found */
};

/* places: a power of two, at most SKETCH_INDEX_MAX. */
void pr_sketch_index_init(struct sketch_index *x, uint32_t places);
void pr_sketch_index_fini(struct sketch_index *x);
void pr_sketch_index_put(struct sketch_index *x, uint32_t place, const struct pack_sketch *s);
/* Takes back the bins of a sketch that is still wanted. */
void pr_sketch_index_renew(struct sketch_index *x, uint32_t place);
void pr_sketch_index_remove(struct sketch_index *x, uint32_t place);
struct sketch_match pr_sketch_index_find(const struct sketch_index *x, const struct pack_sketch *s);

#endif
