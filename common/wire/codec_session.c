/* HELLO, HELLO_OK, HEARTBEAT. */
#include "common/base/alloc.h"
#include "common/wire/codec.h"
#include "common/wire/version.h"

enum { LANES_MAX = 64, ADMISSION_MAX = 4 };

static void hello_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_hello *h = &m->hello;
    Postrider__Hello *p = frame->hello;
    p->role = h->role;
    p->node_id = pr_arena_cstr(e->arena, h->node_id);
    p->boot_id = h->boot_id;
    p->lane = h->lane;
    p->max_jobs = h->max_jobs;
    p->fetches = h->fetches;
    p->bulk = h->bulk;
    if (h->version != 0)
        frame->version = h->version;
    p->feature_level = h->feature_level != 0 ? h->feature_level : WIRE_FEATURE_LEVEL;
    p->n_sources = h->n_sources;
    p->sources = pr_arena_alloc(e->arena, (h->n_sources + 1) * sizeof *p->sources);
    for (size_t i = 0; i < h->n_sources; i++)
        p->sources[i] = pb_from(h->sources[i]);
    p->http = pr_arena_cstr(e->arena, h->http);
}

static int hello_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__Hello *p = frame->hello;
    WIRE_CHECK(p->role < WIRE_ROLE_NR && p->lane < LANES_MAX && p->boot_id != 0, PR_EPARSE);
    struct pr_slice node = pr_slice_str(p->node_id);
    WIRE_CHECK(node.len > 0 && node.len <= 255, PR_EPARSE);
    WIRE_CHECK(p->n_sources <= WIRE_SOURCES_MAX && strlen(p->http) <= WIRE_ADDRESS_MAX, PR_EPARSE);
    struct pr_slice *sources = pr_arena_alloc(d->arena, (p->n_sources + 1) * sizeof *sources);
    for (size_t i = 0; i < p->n_sources; i++) {
        sources[i] = pb_slice(p->sources[i]);
        WIRE_CHECK(sources[i].len > 0 && sources[i].len <= WIRE_SOURCE_NAME_MAX, PR_EPARSE);
    }
    m->hello = (struct wire_hello){
        .role = (enum wire_role)p->role,
        .node_id = node,
        .boot_id = p->boot_id,
        .lane = p->lane,
        .max_jobs = p->max_jobs,
        .fetches = p->fetches,
        .bulk = p->bulk,
        .version = frame->version,
        .feature_level = p->feature_level,
        .sources = sources,
        .n_sources = p->n_sources,
        .http = pr_slice_str(p->http),
    };
    return 0;
}

static void hello_ok_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_hello_ok *h = &m->hello_ok;
    Postrider__HelloOk *p = frame->hello_ok;
    p->node_id = pr_arena_cstr(e->arena, h->node_id);
    p->boot_id = h->boot_id;
    p->n_shards = h->n_shards;
    if (h->version != 0)
        frame->version = h->version;
    p->feature_level = h->feature_level != 0 ? h->feature_level : WIRE_FEATURE_LEVEL;
    p->shards = PB_ARRAY(e->arena, Postrider__ShardState, postrider__shard_state__init, h->n_shards);
    for (size_t i = 0; i < h->n_shards; i++) {
        const struct wire_shard_state *s = &h->shards[i];
        p->shards[i]->shard = s->shard;
        p->shards[i]->term = s->term;
        p->shards[i]->leader = s->leader;
        p->shards[i]->admission = s->admission;
        p->shards[i]->queued = s->queued;
        p->shards[i]->window_bytes = s->window_bytes;
    }
    p->frames = h->frames;
    p->unknown = h->unknown;
    p->counts_rates = h->counts_rates;
    p->holds = h->holds;
    p->keeps_notes = h->keeps_notes;
}

static int hello_ok_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__HelloOk *p = frame->hello_ok;
    WIRE_CHECK(p->n_shards <= WIRE_HOMES_MAX && p->boot_id != 0, PR_EPARSE);
    struct wire_shard_state *shards = pr_arena_alloc(d->arena, p->n_shards * sizeof *shards);
    for (size_t i = 0; i < p->n_shards; i++) {
        const Postrider__ShardState *s = p->shards[i];
        WIRE_CHECK(s->shard < WIRE_HOMES_MAX && s->admission <= ADMISSION_MAX, PR_EPARSE);
        shards[i] = (struct wire_shard_state){
            .shard = s->shard,
            .term = s->term,
            .leader = s->leader,
            .admission = (uint8_t)s->admission,
            .queued = s->queued,
            .window_bytes = s->window_bytes,
        };
    }
    m->hello_ok = (struct wire_hello_ok){
        .node_id = pr_slice_str(p->node_id),
        .boot_id = p->boot_id,
        .shards = shards,
        .n_shards = p->n_shards,
        .version = frame->version,
        .feature_level = p->feature_level,
        .frames = p->frames,
        .unknown = p->unknown,
        .counts_rates = p->counts_rates,
        .holds = p->holds,
        .keeps_notes = p->keeps_notes,
    };
    return 0;
}

static void heartbeat_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    (void)e;
    frame->heartbeat->frames = m->heartbeat.frames;
    frame->heartbeat->sender_faults = pb_from(m->heartbeat.sender_faults);
    frame->heartbeat->problems = pb_from(m->heartbeat.problems);
}

static int heartbeat_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    (void)d;
    WIRE_CHECK(frame->heartbeat->sender_faults.len <= WIRE_FAULTS_MAX, PR_ETOOBIG);
    WIRE_CHECK(frame->heartbeat->problems.len <= WIRE_FAULTS_MAX, PR_ETOOBIG);
    m->heartbeat = (struct wire_heartbeat){frame->heartbeat->frames, pb_slice(frame->heartbeat->sender_faults),
                                           pb_slice(frame->heartbeat->problems)};
    return 0;
}

const struct wire_codec pr_wire_codecs_session[3] = {
    {WIRE_HELLO, POSTRIDER__FRAME__BODY_HELLO, hello_encode, hello_decode},
    {WIRE_HELLO_OK, POSTRIDER__FRAME__BODY_HELLO_OK, hello_ok_encode, hello_ok_decode},
    {WIRE_HEARTBEAT, POSTRIDER__FRAME__BODY_HEARTBEAT, heartbeat_encode, heartbeat_decode},
};
