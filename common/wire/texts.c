#include "common/wire/texts.h"

#include "common/base/buf.h"
#include "queue.pb-c.h"

static uint64_t take_varint(struct pr_slice *in)
{
    uint64_t value = 0;
    uint8_t byte = 0x80;
    for (unsigned shift = 0; shift < 64 && byte >= 0x80 && pr_get_u8(in, &byte) == 0; shift += 7)
        value |= (uint64_t)(byte & 0x7f) << shift;
    return value;
}

/* NULL: the field is unknown, or a number. */
static const ProtobufCFieldDescriptor *take_field(const ProtobufCMessageDescriptor *of, struct pr_slice *in,
                                                  struct pr_slice *ret)
{
    uint64_t tag = take_varint(in), type = tag & 7;
    uint64_t len = type == PROTOBUF_C_WIRE_TYPE_64BIT ? 8 : type == PROTOBUF_C_WIRE_TYPE_32BIT ? 4 : take_varint(in);
    *ret = pr_slice_head(*in, type == PROTOBUF_C_WIRE_TYPE_VARINT ? 0 : (size_t)len);
    *in = pr_slice_from(*in, ret->len);
    return type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED
               ? protobuf_c_message_descriptor_get_field(of, (unsigned)(tag >> 3))
               : NULL;
}

static void visit(const ProtobufCMessageDescriptor *of, struct pr_slice in, wire_text_fn fn, void *data)
{
    while (in.len > 0) {
        struct pr_slice text;
        const ProtobufCFieldDescriptor *f = take_field(of, &in, &text);
        if (f != NULL && f->type == PROTOBUF_C_TYPE_BYTES)
            fn(data, f->name, text);
    }
}

void pr_wire_envelope_texts(struct pr_slice in, wire_text_fn fn, void *data)
{
    visit(&postrider__envelope__descriptor, in, fn, data);
}

void pr_wire_group_texts(struct pr_slice in, wire_text_fn fn, void *data)
{
    while (in.len > 0) {
        struct pr_slice one;
        const ProtobufCFieldDescriptor *f = take_field(&postrider__group__descriptor, &in, &one);
        if (f != NULL && f->type == PROTOBUF_C_TYPE_MESSAGE)
            visit(f->descriptor, one, fn, data);
    }
}
