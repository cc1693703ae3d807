/* catalogue.h - decides for each chunk of new mail whether it is packed, and against which dictionary. No I/O.
 *
 * Of the first chunk of a kind only its sketch is kept. The second one becomes a dictionary, and later ones are
 * differences from it. README.md has the rules for further dictionaries, for memory and for time.
 *
 * Owns: the entries. Thread: one at a time. Errors: none; a chunk that cannot be packed stays plain. */
#ifndef PR_PACK_CATALOGUE_H
#define PR_PACK_CATALOGUE_H

#include "common/base/clock.h"
#include "common/pack/pack.h"

enum {
    PACK_CHUNK_MIN = 8192,              /* a shorter chunk is not worth an attempt */
    CATALOGUE_IDLE_MS = 10 * 60 * 1000, /* an unused dictionary or sketch is forgotten */
    CATALOGUE_AGE_MS = 60 * 60 * 1000,  /* a dictionary serves no longer, because it is somebody's message */
    CATALOGUE_HOLDS_MS = 40 * 1000,     /* at most this long after its last use a shard is thought to have it */
};

enum pack_outcome {
    PACK_DIFFERENCE, /* packed against a dictionary that was there */
    PACK_DICTIONARY, /* it has become a dictionary, and is packed against itself */
    PACK_UNIQUE,     /* plain, as are the following: nothing like it is known */
    PACK_NO_GAIN,    /* its difference is too large */
    PACK_NO_ROOM,    /* it would be a dictionary, if there were memory for one */
    PACK_OUTCOME_NR,
};

struct catalogue;
/* A dictionary of the catalogue. */
struct catalogue_entry;

/* limit_bytes also sets the number of sketches and dictionaries, for good. */
struct catalogue *pr_catalogue_new(size_t limit_bytes, uint64_t seed);
/* All entries must have been released. */
void pr_catalogue_free(struct catalogue *c);
/* Takes effect with the next tick. 0 drops all dictionaries. */
void pr_catalogue_set_limit(struct catalogue *c, size_t limit_bytes);
/* Octets in use, without the fixed buffers of a packer. Entries that callers still hold, and the one
 * that was used last, may exceed the limit. */
size_t pr_catalogue_memory(const struct catalogue *c);
/* Call this about once a second or more often. */
void pr_catalogue_tick(struct catalogue *c, pr_mono now);

struct catalogue_packed {
    struct pr_buf bytes;           /* the caller's */
    struct catalogue_entry *entry; /* valid until the caller releases it; NULL: the chunk stays plain */
};
/* chunk: 1 to PACK_ORIGINAL_MAX octets. Chunks of different scopes never meet. */
enum pack_outcome pr_catalogue_pack(struct catalogue *c, struct pr_slice scope, struct pr_slice chunk, pr_mono now,
                                    struct catalogue_packed *ret);
/* Appends the original of what was packed with this entry. */
PR_MUST_USE int pr_catalogue_unpack(struct catalogue *c, const struct catalogue_entry *e, struct pr_slice packed,
                                    struct pr_buf *out);
/* A shard does not take it, so nothing more is packed with it. */
void pr_catalogue_refused(struct catalogue_entry *e);
/* NULL is a no-op. */
void pr_catalogue_release(struct catalogue *c, struct catalogue_entry *e);

struct pr_slice pr_catalogue_id(const struct catalogue_entry *e);
/* The dictionary in its packed form. */
struct pr_slice pr_catalogue_dictionary(const struct catalogue_entry *e);
/* A chunk that depends on the entry goes to a shard (below PR_BITS_MAX). True: the dictionary has to go with it. */
bool pr_catalogue_introduce(struct catalogue_entry *e, uint32_t shard, pr_mono now);

#endif
