#include "common/pack/pack.h"
#include "common/wire/codec.h"

_Static_assert((int)PACK_ORIGINAL_MAX == (int)WIRE_CHUNK_MAX, "every chunk can be packed");

static bool names_one(struct pr_slice ids)
{
    static const struct pack_id none;
    return ids.len >= PACK_ID_LEN && !pr_slice_starts(ids, pr_slice(none.bytes, PACK_ID_LEN));
}

int pr_wire_get_pack_id(pb_bytes id, struct pr_slice *ret)
{
    *ret = pb_slice(id);
    return id.len == 0 || (id.len == PACK_ID_LEN && names_one(*ret)) ? 0 : PR_EPARSE;
}

int pr_wire_get_packing(pb_bytes with, pb_bytes dictionary, struct wire_packing *ret)
{
    size_t size;
    WIRE_TRY(pr_wire_get_pack_id(with, &ret->with));
    ret->dictionary = pb_slice(dictionary);
    return dictionary.len == 0 || (with.len > 0 && pr_pack_size(ret->dictionary, &size) == 0) ? 0 : PR_EPARSE;
}

int pr_wire_real_size(struct pr_slice chunk, struct pr_slice packed_with, size_t *ret)
{
    *ret = chunk.len;
    return !names_one(packed_with) || pr_pack_size(chunk, ret) == 0 ? 0 : PR_EPARSE;
}
