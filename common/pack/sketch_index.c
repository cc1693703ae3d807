#include "common/pack/sketch_index.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

static const uint32_t PLACE_BITS = 0xffff;

void pr_sketch_index_init(struct sketch_index *x, uint32_t places)
{
    pr_assert(places >= 1 && places <= SKETCH_INDEX_MAX && (places & (places - 1)) == 0);
    x->places = places;
    x->sketches = pr_calloc(places, sizeof *x->sketches);
    x->slots = pr_calloc((size_t)places * SKETCH_BINS, sizeof *x->slots);
}

void pr_sketch_index_fini(struct sketch_index *x)
{
    pr_free(x->sketches);
    pr_free(x->slots);
    *x = (struct sketch_index){0};
}

static uint32_t *slot_of(const struct sketch_index *x, uint32_t bin)
{
    return &x->slots[bin & (x->places * SKETCH_BINS - 1)];
}

void pr_sketch_index_renew(struct sketch_index *x, uint32_t place)
{
    const uint32_t *bins = x->sketches[place].bins;
    for (size_t i = 0; i < SKETCH_BINS; i++)
        *slot_of(x, bins[i]) = (bins[i] & ~PLACE_BITS) | place;
}

void pr_sketch_index_put(struct sketch_index *x, uint32_t place, const struct pack_sketch *s)
{
    x->sketches[place] = *s;
    pr_sketch_index_renew(x, place);
}

void pr_sketch_index_remove(struct sketch_index *x, uint32_t place) { x->sketches[place] = (struct pack_sketch){0}; }

struct sketch_match pr_sketch_index_find(const struct sketch_index *x, const struct pack_sketch *s)
{
    struct sketch_match best = {0};
    uint32_t slots[SKETCH_BINS];
    for (size_t i = 0; i < SKETCH_BINS; i++) /* in a loop of their own, so that the cache misses overlap */
        slots[i] = *slot_of(x, s->bins[i]);
    for (size_t i = 0; i < SKETCH_BINS; i++) {
        uint32_t place = slots[i] & PLACE_BITS;
        if (s->bins[i] == 0 || (slots[i] ^ s->bins[i]) > PLACE_BITS || (best.likeness > 0 && place == best.place))
            continue;
        unsigned likeness = pr_sketch_likeness(s, &x->sketches[place]);
        if (likeness > best.likeness)
            best = (struct sketch_match){place, likeness};
    }
    return best;
}
