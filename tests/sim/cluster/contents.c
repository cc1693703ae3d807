/* The content of a deliverer's jobs, as in deliverer/shell/message: it stays packed until a connection needs it. The
 * cache of dictionaries is small, so that a shard often has to unpack a chunk for us. */
#include "deliverer.h"

static bool is_packed(const struct job_chunk *c)
{
    static const struct pack_id none;
    return memcmp(&c->with, &none, sizeof none) != 0;
}

static const struct pr_buf *dictionary_of(const struct lane *l, const struct job_chunk *c)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(l->dictionaries); i++)
        if (memcmp(&l->dictionaries[i].id, &c->with, sizeof c->with) == 0)
            return &l->dictionaries[i].content;
    return NULL;
}

static void ask(struct lane *l, const struct lane_job *j, struct wire_body_get get)
{
    get.shard = j->core.shard;
    get.msg_id = j->core.ref.msg_id;
    get.body_id = j->body_id;
    lane_shard_send(l, get.shard, &(struct wire_msg){.type = WIRE_BODY_GET, .body_get = get});
}

static void keep_chunk(struct lane *l, struct lane_job *j, uint32_t seq, struct pr_slice bytes, struct pr_slice with)
{
    struct job_chunk *c = &j->chunks[seq];
    *c = (struct job_chunk){.bytes = pr_arena_dup(&j->arena, bytes)};
    if (with.len >= PACK_ID_LEN)
        memcpy(c->with.bytes, with.ptr, PACK_ID_LEN);
    if (is_packed(c) && lane_level(l) < WIRE_LEVEL_PACKING)
        broken("a lane of an earlier version gets a packed chunk");
    if (is_packed(c) && dictionary_of(l, c) == NULL)
        ask(l, j, (struct wire_body_get){.seq = seq, .dictionary = pr_slice(c->with.bytes, PACK_ID_LEN)});
}

void lane_content_begin(struct lane *l, struct lane_job *j, const struct wire_job *in)
{
    j->body_id = in->body_id;
    j->size_bytes = in->size_bytes;
    j->n_chunks = in->body.len > 0 ? 1 : in->n_chunks;
    j->chunks = pr_arena_zalloc(&j->arena, j->n_chunks * sizeof *j->chunks);
    if (in->body.len > 0)
        keep_chunk(l, j, 0, in->body, in->packed_with);
    for (uint32_t seq = 0; in->body.len == 0 && seq < j->n_chunks; seq++)
        ask(l, j, (struct wire_body_get){.seq = seq, .as_stored = lane_level(l) >= WIRE_LEVEL_PACKING});
}

static void unpack(struct lane *l, struct pr_slice dictionary, struct pr_slice packed, struct pr_buf *out)
{
    if (l->unpacker == NULL)
        l->unpacker = pr_unpacker_new();
    if (pr_unpack(l->unpacker, dictionary, packed, out) != 0)
        broken("what a shard has sent cannot be unpacked");
}

static void keep_dictionary(struct lane *l, const struct wire_body_chunk *m)
{
    struct lane_dictionary *d = &l->dictionaries[pr_rng_below(&l->w->rng, PR_ARRAY_LEN(l->dictionaries))];
    pr_assert(m->dictionary.len == PACK_ID_LEN);
    memcpy(d->id.bytes, m->dictionary.ptr, PACK_ID_LEN);
    pr_buf_clear(&d->content);
    unpack(l, PR_SLICE_LIT(""), m->bytes, &d->content);
}

void lane_content_arrives(struct lane *l, const struct wire_body_chunk *m)
{
    if (!m->found)
        return;
    if (m->dictionary.len > 0) {
        keep_dictionary(l, m);
        return;
    }
    for (struct dlv_job *core = NULL; (core = dlv_lane_shard_next(l->core, m->shard, core)) != NULL;)
        if (core->ref.msg_id == m->msg_id && m->seq < job_of(core)->n_chunks)
            keep_chunk(l, job_of(core), m->seq, m->bytes, m->packed_with);
}

bool lane_content_ready(struct lane *l, struct lane_job *j)
{
    struct pr_buf whole = {0};
    bool ready = true;
    for (uint32_t seq = 0; seq < j->n_chunks; seq++) {
        const struct job_chunk *c = &j->chunks[seq];
        const struct pr_buf *dictionary = is_packed(c) ? dictionary_of(l, c) : NULL;
        if (dictionary != NULL) {
            unpack(l, pr_buf_slice(dictionary), c->bytes, &whole);
            l->w->n.unpacked++;
        } else if (c->bytes.len > 0 && !is_packed(c)) {
            pr_buf_add(&whole, c->bytes);
        } else {
            ask(l, j, (struct wire_body_get){.seq = seq});
            ready = false;
        }
    }
    if (ready && whole.len != j->size_bytes)
        broken("a job says %" PRIu64 " octets and has %zu", j->size_bytes, whole.len);
    if (ready)
        j->content = pr_arena_dup(&j->arena, pr_buf_slice(&whole));
    pr_buf_fini(&whole);
    return ready;
}

void lane_contents_forget(struct lane *l)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(l->dictionaries); i++)
        pr_buf_fini(&l->dictionaries[i].content);
    memset(l->dictionaries, 0, sizeof l->dictionaries);
    if (l->unpacker != NULL)
        pr_unpacker_free(l->unpacker);
    l->unpacker = NULL;
}
