/* The silences in DEMAND and CREDIT. Those of a kind that only newer members know are left out. */
#include "common/base/alloc.h"
#include "common/wire/codec.h"

enum { NAME_MAX_LEN = 512, TEXT_MAX_LEN = 2048 };
/* How a silence is heeded is part of `about`. */
enum { HOW_UNIT = 32 };

Postrider__Silence **pr_wire_put_silences(struct pr_arena *arena, const struct wire_silence *in, size_t n)
{
    Postrider__Silence **out = PB_ARRAY(arena, Postrider__Silence, postrider__silence__init, n);
    for (size_t i = 0; i < n; i++) {
        out[i]->about = in[i].about + HOW_UNIT * in[i].heed.how;
        out[i]->rate_count = in[i].heed.rate_count;
        out[i]->rate_per_ms = in[i].heed.rate_per_ms;
        out[i]->name = pb_from(in[i].name);
        out[i]->destination = pb_from(in[i].destination);
        out[i]->left_ms = in[i].left_ms;
        out[i]->rule = pb_from(in[i].rule);
        out[i]->reply = pb_from(in[i].reply);
    }
    return out;
}

int pr_wire_get_silences(struct pr_arena *arena, Postrider__Silence *const *in, size_t n, struct wire_silence **ret, size_t *ret_n)
{
    WIRE_CHECK(n <= WIRE_BATCH_MAX, PR_ETOOBIG);
    struct wire_silence *out = pr_arena_alloc(arena, (n + 1) * sizeof *out);
    size_t k = 0;
    for (size_t i = 0; i < n; i++) {
        const Postrider__Silence *p = in[i];
        WIRE_CHECK(p->destination.len >= 1 && p->destination.len <= NAME_MAX_LEN && p->name.len <= NAME_MAX_LEN, PR_EPARSE);
        WIRE_CHECK(p->rule.len <= NAME_MAX_LEN && p->reply.len <= TEXT_MAX_LEN, PR_ETOOBIG);
        uint32_t about = p->about % HOW_UNIT, how = p->about / HOW_UNIT;
        if (!pr_mail_heed_is_valid(about, how, p->rate_count, p->rate_per_ms))
            continue;
        out[k++] = (struct wire_silence){.about = (enum mail_silence)about,
                                         .heed = {(enum mail_heed_how)how, p->rate_count, p->rate_per_ms},
                                         .name = pb_slice(p->name),
                                         .destination = pb_slice(p->destination),
                                         .left_ms = p->left_ms,
                                         .rule = pb_slice(p->rule),
                                         .reply = pb_slice(p->reply)};
    }
    *ret = out;
    *ret_n = k;
    return 0;
}
