/* HELLO, HELLO_OK, HEARTBEAT. */
#include "common/base/alloc.h"
#include "common/wire/codec.h"
#include "common/wire/key_owners.h"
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
    p->confirms = true;
    p->bulk = h->bulk;
    if (h->version != 0)
        frame->version = h->version;
    p->feature_level = h->feature_level != 0 ? h->feature_level : WIRE_FEATURE_LEVEL;
    p->sources_digest = h->sources_digest;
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
        .sources_digest = p->sources_digest,
        .http = pr_slice_str(p->http),
    };
    return 0;
}

static Postrider__ShardState **put_states(struct pr_arena *arena, const struct wire_shard_state *states, size_t n)
{
    Postrider__ShardState **p = PB_ARRAY(arena, Postrider__ShardState, postrider__shard_state__init, n);
    for (size_t i = 0; i < n; i++) {
        const struct wire_shard_state *s = &states[i];
        p[i]->shard = s->shard;
        p[i]->term = s->term;
        p[i]->leader = s->leader;
        p[i]->admission = s->admission;
        p[i]->queued = s->queued;
        p[i]->window_bytes = s->window_bytes;
        p[i]->closed = s->closed;
        p[i]->packs = s->packs;
    }
    return p;
}

/* Their numbers must be in [from, end). */
static int get_states(struct pr_arena *arena, Postrider__ShardState *const *p, size_t n, size_t from, size_t end,
                      struct wire_shard_state **ret)
{
    WIRE_CHECK(n <= end, PR_EPARSE);
    *ret = pr_arena_alloc(arena, n * sizeof **ret);
    for (size_t i = 0; i < n; i++) {
        const Postrider__ShardState *s = p[i];
        WIRE_CHECK(s->shard >= from && s->shard < end && s->admission <= ADMISSION_MAX, PR_EPARSE);
        (*ret)[i] = (struct wire_shard_state){
            .shard = s->shard,
            .term = s->term,
            .leader = s->leader,
            .admission = (uint8_t)s->admission,
            .queued = s->queued,
            .window_bytes = s->window_bytes,
            .closed = s->closed,
            .packs = s->packs,
        };
    }
    return 0;
}

static pb_bytes put_bits(struct pr_arena *arena, const struct pr_bits *b)
{
    char *text = pr_arena_alloc(arena, PR_BITS_TEXT);
    pr_bits_format(b, text);
    return pb_from(pr_slice_str(text));
}

static Postrider__Layout *put_layout(struct pr_arena *arena, const struct wire_layout *l)
{
    if (l->revision == 0)
        return NULL;
    Postrider__Layout *p = PB_ARRAY(arena, Postrider__Layout, postrider__layout__init, 1)[0];
    p->revision = l->revision;
    p->end = l->end;
    p->sealed = put_bits(arena, &l->sealed);
    p->retired = put_bits(arena, &l->retired);
    p->key_owners = pb_from(pr_wire_key_owners_encode(&l->key_owners, arena));
    return p;
}

static int get_layout(const Postrider__Layout *p, struct wire_layout *ret)
{
    *ret = (struct wire_layout){0};
    if (p == NULL || p->revision == 0)
        return 0;
    WIRE_CHECK(p->end <= WIRE_SHARDS_MAX, PR_EPARSE);
    ret->revision = p->revision;
    ret->end = p->end;
    WIRE_TRY(pr_bits_parse(pb_slice(p->sealed), &ret->sealed));
    WIRE_TRY(pr_bits_parse(pb_slice(p->retired), &ret->retired));
    return pr_wire_key_owners_decode(pb_slice(p->key_owners), &ret->key_owners);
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
    p->shards = put_states(e->arena, h->shards, h->n_shards);
    p->n_further = h->n_further;
    p->further = put_states(e->arena, h->further, h->n_further);
    p->zone = pb_from(h->zone);
    p->layout = put_layout(e->arena, &h->layout);
    p->customers = pr_wire_put_customers_state(e->arena, &h->customers);
    p->frames = h->frames;
    p->unknown = h->unknown;
    p->counts_rates = p->holds = p->keeps_notes = true;
    p->question = h->question;
    p->ping = h->ping;
    p->roster = pb_from(h->roster);
}

static int hello_ok_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__HelloOk *p = frame->hello_ok;
    struct wire_shard_state *shards = NULL, *further = NULL;
    struct wire_layout layout;
    WIRE_CHECK(p->boot_id != 0, PR_EPARSE);
    WIRE_TRY(get_states(d->arena, p->shards, p->n_shards, 0, WIRE_HOMES_MAX, &shards));
    WIRE_TRY(get_states(d->arena, p->further, p->n_further, p->n_shards, WIRE_SHARDS_MAX, &further));
    WIRE_TRY(get_layout(p->layout, &layout));
    m->hello_ok = (struct wire_hello_ok){
        .node_id = pr_slice_str(p->node_id),
        .boot_id = p->boot_id,
        .shards = shards,
        .n_shards = p->n_shards,
        .further = further,
        .n_further = p->n_further,
        .zone = pb_slice(p->zone),
        .layout = layout,
        .customers = pr_wire_get_customers_state(p->customers),
        .version = frame->version,
        .feature_level = p->feature_level,
        .frames = p->frames,
        .unknown = p->unknown,
        .question = p->question,
        .ping = p->ping,
        .roster = pb_slice(p->roster),
    };
    return 0;
}

static void heartbeat_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    (void)e;
    frame->heartbeat->frames = m->heartbeat.frames;
    frame->heartbeat->sender_faults = pb_from(m->heartbeat.sender_faults);
    frame->heartbeat->problems = pb_from(m->heartbeat.problems);
    frame->heartbeat->roster = pb_from(m->heartbeat.roster);
    frame->heartbeat->idle = m->heartbeat.idle;
    frame->heartbeat->answered = m->heartbeat.answered;
    frame->heartbeat->pong = m->heartbeat.pong;
    frame->heartbeat->unacked_ms = m->heartbeat.unacked_ms;
}

static int heartbeat_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    (void)d;
    WIRE_CHECK(frame->heartbeat->sender_faults.len <= WIRE_FAULTS_MAX, PR_ETOOBIG);
    WIRE_CHECK(frame->heartbeat->problems.len <= WIRE_FAULTS_MAX, PR_ETOOBIG);
    m->heartbeat = (struct wire_heartbeat){frame->heartbeat->frames, pb_slice(frame->heartbeat->sender_faults),
                                           pb_slice(frame->heartbeat->problems), pb_slice(frame->heartbeat->roster),
                                           frame->heartbeat->idle != 0, frame->heartbeat->answered,
                                           frame->heartbeat->pong != 0, frame->heartbeat->unacked_ms};
    return 0;
}

const struct wire_codec pr_wire_codecs_session[3] = {
    {WIRE_HELLO, POSTRIDER__FRAME__BODY_HELLO, hello_encode, hello_decode},
    {WIRE_HELLO_OK, POSTRIDER__FRAME__BODY_HELLO_OK, hello_ok_encode, hello_ok_decode},
    {WIRE_HEARTBEAT, POSTRIDER__FRAME__BODY_HEARTBEAT, heartbeat_encode, heartbeat_decode},
};
