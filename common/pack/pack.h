/* pack.h - a chunk of mail as its difference from an earlier chunk, the dictionary. No I/O.
 *
 * The packed form is stable on disk: version u8 (1), size of the original u32, its XXH3 u64 (both little-endian), one
 * zstd frame. A dictionary is sent and stored in the same form, packed without a dictionary.
 *
 * Thread: one at a time for a packer or unpacker; a dictionary does not change, so threads can share it. */
#ifndef PR_PACK_PACK_H
#define PR_PACK_PACK_H

#include <stdbool.h>

#include "common/base/buf.h"

enum {
    PACK_ID_LEN = 16,
    PACK_ORIGINAL_MAX = 256 * 1024,
    PACK_PACKED_MAX = PACK_ORIGINAL_MAX + 2048, /* only a dictionary may be larger than its original */
    PACK_CHUNKS_MAX = 1024,                     /* later chunks of a message are never packed */
};

/* The name of a dictionary. All zero: none. */
struct pack_id {
    char bytes[PACK_ID_LEN];
};
/* scope: whose mail may use it. The same content has another name in each scope, so scopes never share a dictionary. */
struct pack_id pr_pack_id(struct pr_slice scope, struct pr_slice content);
/* In the scope of all mail that a tenant submits, as ingress/core/scope.c writes it. */
struct pack_id pr_pack_tenant_id(struct pr_slice tenant, struct pr_slice content);
/* Always true for an empty tenant, and for "default", whose senders have scopes of their own. */
bool pr_pack_may_belong(struct pr_slice id, struct pr_slice content, struct pr_slice tenant);

/* The size that a packed form states. PR_ECORRUPT: it is not a packed form. */
PR_MUST_USE int pr_pack_size(struct pr_slice packed, size_t *ret);

/* ---- packing ---- */

struct pack_dictionary;
/* Copies 1 to PACK_ORIGINAL_MAX octets. */
struct pack_dictionary *pr_pack_dictionary_new(struct pr_slice content);
void pr_pack_dictionary_free(struct pack_dictionary *d);
struct pr_slice pr_pack_dictionary_content(const struct pack_dictionary *d);
size_t pr_pack_dictionary_memory(const struct pack_dictionary *d);

struct packer;
struct packer *pr_packer_new(void);
void pr_packer_free(struct packer *p);
/* Appends the packed form of 1 to PACK_ORIGINAL_MAX octets, after proving that it unpacks to them. d may be NULL.
 * False, with nothing appended: it would be longer than `most`, or the proof failed. */
PR_MUST_USE bool pr_pack(struct packer *p, const struct pack_dictionary *d, struct pr_slice original, size_t most,
                         struct pr_buf *out);

/* ---- unpacking ---- */

struct unpacker;
struct unpacker *pr_unpacker_new(void);
void pr_unpacker_free(struct unpacker *u);
/* Appends the original. dictionary: its unpacked content, or empty. PR_ECORRUPT, with nothing appended: either is
 * damaged, or they do not belong together. */
PR_MUST_USE int pr_unpack(struct unpacker *u, struct pr_slice dictionary, struct pr_slice packed, struct pr_buf *out);

#endif
