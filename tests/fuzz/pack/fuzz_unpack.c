/* Input: one octet with the length of a dictionary, the dictionary, a packed form. Unpacking gives the stated size or
 * nothing. Whatever the octets are, as a content they survive packing against that dictionary. */
#include "common/base/assert.h"
#include "common/pack/pack.h"
#include "common/pack/sketch.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void round_trip(struct unpacker *u, struct pr_slice dictionary, struct pr_slice content)
{
    struct pr_buf packed = {0}, out = {0};
    struct pack_sketch sketch;
    struct packer *p = pr_packer_new();
    struct pack_dictionary *d = dictionary.len > 0 ? pr_pack_dictionary_new(dictionary) : NULL;
    bool same = pr_pack(p, d, content, PACK_PACKED_MAX, &packed) &&
                pr_unpack(u, dictionary, pr_buf_slice(&packed), &out) == 0 && pr_slice_eq(pr_buf_slice(&out), content);
    pr_assert(same);
    pr_sketch_make(content, 1, &sketch);
    pr_assert(pr_sketch_likeness(&sketch, &sketch) % SKETCH_BINS == 0);
    pr_pack_dictionary_free(d);
    pr_packer_free(p);
    pr_buf_fini(&packed);
    pr_buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice rest = pr_slice(data, size), dictionary;
    uint8_t len;
    size_t stated;
    if (pr_get_u8(&rest, &len) != 0 || pr_get_bytes(&rest, len, &dictionary) != 0)
        return 0;
    struct unpacker *u = pr_unpacker_new();
    struct pr_buf out = {0};
    if (pr_unpack(u, dictionary, rest, &out) == 0)
        pr_assert(pr_pack_size(rest, &stated) == 0 && out.len == stated && stated <= PACK_ORIGINAL_MAX);
    else
        pr_assert(out.len == 0);
    if (rest.len >= 1 && rest.len <= PACK_ORIGINAL_MAX)
        round_trip(u, dictionary, rest);
    pr_buf_fini(&out);
    pr_unpacker_free(u);
    return 0;
}
