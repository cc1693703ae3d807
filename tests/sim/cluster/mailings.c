/* Mail that ingresses pack, and what must hold for the dictionaries of every replica at any time. */
#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/dictionary_rows.h"
#include "world.h"

enum { LASTING = 1, IN_PARTS = 2, CHANGING = 3, CHANGES = 6, LINE_BYTES = 34, USED_MAX = 256 };

unsigned mailing_pick(struct world *w)
{
    uint64_t kind = pr_rng_below(&w->rng, 8);
    if (kind < 2)
        return 0;
    if (kind < 5)
        return kind == 2 ? IN_PARTS : LASTING;
    /* Some come back after their dictionary has gone. */
    return CHANGING + (unsigned)(w->ledger->n_mails / 32 % CHANGES);
}

void mailing_write(const struct mail *m, struct pr_buf *out)
{
    static struct pr_buf texts[CHANGING + CHANGES];
    struct pr_buf *text = &texts[m->mailing];
    struct pr_rng rng;
    size_t end = m->mailing == IN_PARTS ? 2 * PART_BYTES + 500 : PART_BYTES - 500;
    pr_rng_init(&rng, (uint64_t)m->mailing << 32);
    while (text->len + LINE_BYTES < end)
        for (int half = 0; half < 2; half++)
            pr_buf_printf(text, "%016" PRIx64 "%s", pr_rng_next(&rng), half == 0 ? "" : "\r\n");
    pr_buf_add(out, pr_buf_slice(text));
}

struct census {
    struct stage *stage;
    struct used {
        struct pack_id id;
        uint64_t chunks, tenant; /* tenant: a hash; 0 while only uploads are known */
    } used[USED_MAX];
    size_t n;
    uint64_t real_bytes, stored_bytes;
};

static struct used *used_of(struct census *c, struct pr_slice id)
{
    for (size_t i = 0; i < c->n; i++)
        if (pr_slice_eq(id, pr_slice(c->used[i].id.bytes, PACK_ID_LEN)))
            return &c->used[i];
    pr_assert(c->n < USED_MAX && id.len == PACK_ID_LEN);
    memcpy(c->used[c->n].id.bytes, id.ptr, PACK_ID_LEN);
    return &c->used[c->n++];
}

static void count_chunks(struct census *c, struct pr_slice packed_with, uint64_t tenant)
{
    for (uint32_t i = 0; i < packed_with.len / PACK_ID_LEN; i++) {
        struct pr_slice id = pr_dictionary_of(packed_with, i);
        if (id.len == 0)
            continue;
        struct used *u = used_of(c, id);
        if (tenant != 0 && u->tenant != 0 && u->tenant != tenant)
            broken("two tenants share a dictionary");
        u->tenant = PR_MAX(u->tenant, tenant);
        u->chunks++;
    }
}

static bool on_message(void *data, const struct qread_msg *m)
{
    struct census *c = data;
    count_chunks(c, m->packed_with, pr_hash(m->tenant, 0) | 1);
    c->real_bytes += m->packed_with.len > 0 ? m->size_bytes : 0;
    c->stored_bytes += m->packed_with.len > 0 ? m->stored_bytes : 0;
    return true;
}

/* An erasure removes dictionaries before their time. */
static bool is_erased(struct stage *s, struct pr_slice id)
{
    struct pr_slice row;
    pr_stage_lock(s);
    bool gone = pr_dictionary_read(s, id, 0, &row) == PR_ENOTFOUND;
    pr_stage_unlock(s);
    return gone && the_world()->plan.features;
}

static bool on_expiry(void *data, const struct pr_key_expq *row)
{
    struct census *c = data;
    struct pr_arena arena = {0};
    struct pr_slice packed_with = {0};
    if (row->kind == EXPQ_DICTIONARY && !is_erased(c->stage, pr_slice(row->dictionary, PACK_ID_LEN)))
        (void)used_of(c, pr_slice(row->dictionary, PACK_ID_LEN));
    if (row->kind == EXPQ_BODY && pr_qread_upload(c->stage, row->id, &arena, &packed_with) != 0)
        broken("upload %" PRIx64 " cannot be read", row->id);
    count_chunks(c, packed_with, 0);
    pr_arena_fini(&arena);
    return true;
}

/* Returns its size. */
static uint64_t check_dictionary(struct stage *s, const struct used *u)
{
    struct pr_slice id = pr_slice(u->id.bytes, PACK_ID_LEN);
    struct key counted = pr_key_dictionary_use(id);
    struct dictionary_use use = {0};
    struct pr_slice row;
    pr_stage_lock(s);
    for (unsigned copy = 0; copy < DICTIONARY_COPIES; copy++) {
        enum kv_cf family = dictionary_use_family(copy);
        if (pr_stage_peek(s, family, key_slice(&counted), &row) != 0 || pr_dictionary_use_decode(row, &use) != 0 ||
            pr_dictionary_read(s, id, copy, &row) != 0 || row.len != use.bytes)
            broken("a dictionary of %" PRIu64 " chunks is missing", u->chunks);
        if (use.chunks != u->chunks)
            broken("a dictionary of %" PRIu64 " chunks counts %" PRIu64, u->chunks, use.chunks);
    }
    pr_stage_unlock(s);
    return use.bytes;
}

size_t dictionaries_check(struct shard *s)
{
    const struct pr_fsm_packing *said = &pr_fsm_counters(s->fsm)->packing;
    struct census c = {.stage = s->stage};
    uint64_t cursor = 0, bytes = 0;
    size_t unused = 0;
    for (bool more = true; more;)
        if (pr_qread_messages(s->stage, &cursor, 1000, on_message, &c, &more) != 0)
            broken("messages cannot be read");
    if (pr_qread_expq(s->stage, UINT32_MAX - 1, UINT32_MAX, on_expiry, &c) != 0)
        broken("expq cannot be read");
    for (size_t i = 0; i < c.n; i++) {
        bytes += check_dictionary(s->stage, &c.used[i]);
        unused += c.used[i].chunks == 0;
    }
    if (said->dictionaries != c.n || said->dictionary_bytes != bytes)
        broken("%zu dictionaries are used or will be reaped; the counters say %" PRIu64, c.n, said->dictionaries);
    if (said->real_bytes != c.real_bytes || said->stored_bytes != c.stored_bytes)
        broken("the counters of packed mail are wrong");
    return unused;
}
