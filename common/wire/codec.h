/* codec.h - private to common/wire: for each message one function from the domain struct to the generated type, and one back. */
#ifndef PR_WIRE_CODEC_H
#define PR_WIRE_CODEC_H

#include "bus.pb-c.h"
#include "common/wire/messages.h"

typedef ProtobufCBinaryData pb_bytes;

/* Encoding: allocates generated structs in `arena`; strings are borrowed. payload may be NULL. */
struct wire_encoder {
    struct pr_arena *arena;
    struct pr_buf *payload;
};
/* Decoding: allocates everything in `arena`, and checks payload parts against `payload`. */
struct wire_decoder {
    struct pr_arena *arena;
    struct pr_slice payload;
};

/* encode finds the body in the frame already, with default values. */
struct wire_codec {
    enum wire_type type;
    Postrider__Frame__BodyCase body_case;
    void (*encode)(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame);
    PR_MUST_USE int (*decode)(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m);
};

extern const struct wire_codec pr_wire_codecs_session[3], pr_wire_codecs_enqueue[4], pr_wire_codecs_job[8],
    pr_wire_codecs_result[2], pr_wire_codecs_gate[2], pr_wire_codecs_rate[2], pr_wire_codecs_notes[2], pr_wire_codecs_cluster[2];

static inline pb_bytes pb_from(struct pr_slice s)
{
    return (pb_bytes){s.len, (uint8_t *)(uintptr_t)s.ptr};
}
static inline struct pr_slice pb_slice(pb_bytes b)
{
    return pr_slice(b.data, b.len);
}

/* Appends the encoded message. */
void pr_wire_pack(const ProtobufCMessage *m, struct pr_buf *out);
/* Lets protobuf-c unpack into the arena. */
ProtobufCAllocator pr_wire_allocator(struct pr_arena *arena);

/* Array of n pointers to n initialised generated structs. */
#define PB_ARRAY(arena, type, init_fn, n)                                                                              \
    ((type **)pr_wire_pb_array((arena), sizeof(type), (void (*)(void *))(init_fn), (n)))
void **pr_wire_pb_array(struct pr_arena *arena, size_t size, void (*init)(void *), size_t n);

/* Appends bytes to the payload and returns their place; NULL if there are none. */
Postrider__Payload *pr_wire_put_payload(struct wire_encoder *e, struct pr_slice bytes);
PR_MUST_USE int pr_wire_get_payload(const struct wire_decoder *d, const Postrider__Payload *p, struct pr_slice *ret);
PR_MUST_USE int pr_wire_get_token(pb_bytes b, struct wire_token *ret);
pb_bytes pr_wire_put_token(const struct wire_token *t);

Postrider__AttemptRef *pr_wire_put_ref(struct pr_arena *arena, const struct wire_attempt_ref *r);
PR_MUST_USE int pr_wire_get_ref(const Postrider__AttemptRef *p, struct wire_attempt_ref *ret);
Postrider__AttemptRef **pr_wire_put_refs(struct pr_arena *arena, const struct wire_attempt_ref *refs, size_t n);
PR_MUST_USE int pr_wire_get_refs(struct pr_arena *arena, Postrider__AttemptRef *const *in, size_t n,
                                 struct wire_attempt_ref **ret);

/* codec_customers.c */
extern const struct wire_codec pr_wire_codecs_customers[2];
Postrider__CustomersState *pr_wire_put_customers_state(struct pr_arena *arena, const struct wire_customers_state *s);
struct wire_customers_state pr_wire_get_customers_state(const Postrider__CustomersState *p);

/* codec_packing.c */
/* Empty, or one id. */
PR_MUST_USE int pr_wire_get_pack_id(pb_bytes id, struct pr_slice *ret);
PR_MUST_USE int pr_wire_get_packing(pb_bytes with, pb_bytes dictionary, struct wire_packing *ret);
/* The size of a chunk as its recipient reads it. */
PR_MUST_USE int pr_wire_real_size(struct pr_slice chunk, struct pr_slice packed_with, size_t *ret);

/* codec_silence.c */
Postrider__Silence **pr_wire_put_silences(struct pr_arena *arena, const struct wire_silence *in, size_t n);
PR_MUST_USE int pr_wire_get_silences(struct pr_arena *arena, Postrider__Silence *const *in, size_t n, struct wire_silence **ret,
                                     size_t *ret_n);

#define WIRE_CHECK(cond, code)  \
    do {                        \
        if (!(cond))            \
            return (code);      \
    } while (0)
#define WIRE_TRY(expr) PR_TRY(expr)

#endif
