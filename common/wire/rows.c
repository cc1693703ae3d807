#include "common/wire/rows.h"

#include "common/base/assert.h"
#include "common/wire/codec.h"
#include "rows.pb-c.h"

#define CODEC(name, type)                                                                                              \
    const struct wire_row_codec pr_wire_row_##name = {&postrider__row_##name##__descriptor, sizeof(struct type)};
WIRE_ROWS(CODEC)

#define AT(type, base, offset) (*(type *)((uintptr_t)(base) + (offset)))

/* Returns the offset of the field's member, and advances *end beyond it. */
static size_t next_member(const ProtobufCFieldDescriptor *f, size_t *end)
{
    bool list = f->label == PROTOBUF_C_LABEL_REPEATED, number = f->type == PROTOBUF_C_TYPE_UINT64;
    size_t at = *end;
    pr_assert(number || (f->type == PROTOBUF_C_TYPE_BYTES && !list));
    *end += list ? sizeof(struct wire_numbers) : number ? sizeof(uint64_t) : sizeof(struct pr_slice);
    return at;
}

struct pr_slice pr_wire_row_encode(const struct wire_row_codec *c, const void *value, struct pr_arena *arena)
{
    ProtobufCMessage *m = pr_arena_alloc(arena, c->message->sizeof_message);
    size_t end = 0;
    protobuf_c_message_init(c->message, m);
    for (unsigned i = 0; i < c->message->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &c->message->fields[i];
        size_t at = next_member(f, &end);
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            AT(size_t, m, f->quantifier_offset) = AT(struct wire_numbers, value, at).n;
            AT(const uint64_t *, m, f->offset) = AT(struct wire_numbers, value, at).of;
        } else if (f->type == PROTOBUF_C_TYPE_BYTES) {
            AT(pb_bytes, m, f->offset) = pb_from(AT(struct pr_slice, value, at));
        } else {
            AT(uint64_t, m, f->offset) = AT(uint64_t, value, at);
        }
    }
    pr_assert(end == c->size);
    uint8_t *out = pr_arena_alloc(arena, protobuf_c_message_get_packed_size(m));
    return pr_slice(out, protobuf_c_message_pack(m, out));
}

int pr_wire_row_decode(const struct wire_row_codec *c, struct pr_slice in, struct pr_arena *arena, void *ret)
{
    ProtobufCAllocator allocator = pr_wire_allocator(arena);
    const ProtobufCMessage *m = protobuf_c_message_unpack(c->message, &allocator, in.len, pb_from(in).data);
    size_t end = 0;
    WIRE_CHECK(m != NULL, PR_EPARSE);
    for (unsigned i = 0; i < c->message->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &c->message->fields[i];
        size_t at = next_member(f, &end);
        if (f->label == PROTOBUF_C_LABEL_REPEATED)
            AT(struct wire_numbers, ret, at) =
                (struct wire_numbers){AT(size_t, m, f->quantifier_offset), AT(uint64_t *, m, f->offset)};
        else if (f->type == PROTOBUF_C_TYPE_BYTES)
            AT(struct pr_slice, ret, at) = pb_slice(AT(pb_bytes, m, f->offset));
        else
            AT(uint64_t, ret, at) = AT(uint64_t, m, f->offset);
    }
    return 0;
}
