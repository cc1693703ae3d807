/* One message on its way to the queue: encoded when its owner commits it, kept until the answer is known. */
#include "ingress/shell/spool/spool_internal.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/gather.h"
#include "common/pack/sketch.h"
#include "common/sys/clock.h"

void ing_upload_hold(struct upload *u, size_t bytes)
{
    budget_force(u->spool->o.budget, bytes);
    u->held += bytes;
}

void ing_upload_release(struct upload *u, size_t bytes)
{
    budget_give(u->spool->o.budget, bytes);
    u->held -= bytes;
}

size_t ing_upload_held(const struct upload *u) { return u->held; }

bool ing_upload_reserve(struct upload *u)
{
    if (!budget_take(u->spool->o.budget, u->pipeline.context.size_hint, false))
        return false;
    u->held += u->pipeline.context.size_hint;
    return true;
}

static uint64_t key_of(const struct wire_token *t)
{
    uint64_t key;
    memcpy(&key, t->bytes, sizeof key);
    return key;
}

static struct wire_token new_token(struct spool *sp)
{
    if (sp->n_fresh == 0) {
        pr_random_bytes(sp->fresh, sizeof sp->fresh);
        sp->n_fresh = SPOOL_TOKENS;
    }
    return sp->fresh[--sp->n_fresh];
}

static void write_token(struct upload *u)
{
    static const char hex[] = "0123456789abcdef";
    for (size_t i = 0; i < sizeof u->token.bytes; i++) {
        u->token_text[2 * i] = hex[u->token.bytes[i] >> 4];
        u->token_text[2 * i + 1] = hex[u->token.bytes[i] & 15];
    }
}

void ing_upload_own(struct upload *u, const struct spool_owner *ops)
{
    u->ops = ops;
}

bool ing_upload_bind(struct upload *u, const struct wire_token *token, uint64_t request, enum wire_key_life life)
{
    struct spool *sp = u->spool;
    pr_assert(u->state == UPLOAD_OPEN && u->parts.next_seq == 0);
    if (pr_map_get(&sp->uploads, key_of(token)) != NULL)
        return false;
    (void)pr_map_del(&sp->uploads, key_of(&u->token));
    u->token = *token;
    u->request = request;
    u->key_life = life;
    write_token(u);
    (void)pr_map_put(&sp->uploads, key_of(&u->token), u);
    u->item.keyed = sp->n_homes > 0;
    return true;
}

void ing_upload_place(struct upload *u, struct pr_slice key)
{
    u->bound = u->spool->n_homes > 0;
    if (u->bound)
        u->item.shard = ing_spool_rate_shard(u->spool, key);
}

struct upload *ing_upload_open(struct spool *sp, void *owner, uint64_t size_hint)
{
    struct upload *u = pr_new(struct upload);
    u->spool = sp;
    u->owner = owner;
    u->ops = sp->o.owner;
    u->parts.node = ING_NO_NODE;
    ing_item_init(&u->item);
    pr_list_init(&u->parts.link);
    ing_pipeline_init(u, size_hint);
    do
        u->token = new_token(sp);
    while (pr_map_get(&sp->uploads, key_of(&u->token)) != NULL);
    write_token(u);
    (void)pr_map_put(&sp->uploads, key_of(&u->token), u);
    ing_upload_hold(u, sizeof *u);
    return u;
}

struct pr_slice ing_upload_token(const struct upload *u)
{
    return pr_slice(u->token_text, sizeof u->token_text);
}

void ing_upload_abort(struct upload *u)
{
    struct spool *sp = u->spool;
    ing_book_remove(&sp->book, &u->item);
    ing_shares_release(u);
    ing_pipeline_fini(u);
    ing_parts_free(u);
    (void)pr_map_del(&sp->uploads, key_of(&u->token));
    budget_give(sp->o.budget, u->held);
    pr_dkim_hash_free(u->facts.hash);
    ing_packing_release(&sp->packing, &u->packing.body);
    pr_buf_fini(&u->packing.scope);
    pr_shared_unref(u->large);
    pr_buf_fini(&u->body);
    pr_buf_fini(&u->meta.bytes);
    pr_buf_fini(&u->facts.top);
    if (u->meta.groups != &u->meta.one_group)
        pr_free(u->meta.groups);
    pr_free(u);
}

/* The queue gets the message under the filter's name instead of the domains of its recipients. The filter returns it to a listener
 * of ours that does not send it there again. */
void ing_upload_filter(struct upload *u, const char *route) { u->filter = route; }

void ing_upload_listener(struct upload *u, const char *name) { u->listener = name; }

bool ing_upload_is_queued(const struct upload *u) { return u->state != UPLOAD_OPEN; }

/* ---- content ---- */

struct pr_buf *ing_upload_scope(struct upload *u, size_t len)
{
    bool wanted = len >= PACK_CHUNK_MIN && u->packing.scope.len == 0 && ing_packing_is_on(&u->spool->packing);
    return wanted ? &u->packing.scope : NULL;
}

size_t ing_upload_cut(struct upload *u, struct pr_slice piece)
{
    uint32_t seq = u->packing.pieces++;
    if (u->packing.scope.len == 0 || seq >= PACK_CHUNKS_MAX)
        return piece.len;
    if (seq == 0 && pr_slice_find_slice(pr_slice_head(piece, SKETCH_CUT_FROM), PR_SLICE_LIT("\r\n\r\n")) == SIZE_MAX)
        return piece.len; /* stages and deliverers look for the header in the first piece */
    return pr_sketch_cut(piece);
}

bool ing_upload_store(struct upload *u, struct pr_buf *chunk)
{
    ing_describe_part(u, pr_buf_slice(chunk));
    ing_parts_add(u, chunk);
    u->parts.wants_space = u->parts.n >= SPOOL_PARTS_MAX;
    return !u->parts.wants_space;
}

/* ---- commit ---- */

static void add_text(struct upload *u, struct pr_slice text, size_t *ret_at, size_t *ret_len)
{
    *ret_at = u->meta.bytes.len;
    *ret_len = text.len;
    pr_buf_add(&u->meta.bytes, text);
}

static void encode(struct upload *u, const struct mail_envelope *e)
{
    pr_wire_envelope_encode(e, &u->meta.bytes);
    u->meta.envelope_len = u->meta.bytes.len;
    u->meta.imported = e->imported.key.len > 0;
    u->meta.class_ = e->class_;
    u->meta.hold = e->hold.len > 0;
    u->meta.kind = e->kind;
    u->meta.api = pr_slice_starts(e->protocol, PR_SLICE_LIT("HTTP"));
    /* Counts against the window. A body sent in parts is stored already, but the shard still gives its size back. */
    u->item.bytes = e->size_bytes;
    u->meta.n_groups = e->n_groups;
    u->meta.groups = e->n_groups == 1 ? &u->meta.one_group : pr_calloc(e->n_groups, sizeof *u->meta.groups);
    for (size_t i = 0; i < e->n_groups; i++) {
        struct upload_group *g = &u->meta.groups[i];
        add_text(u, e->groups[i].domain, &g->domain_at, &g->domain_len);
        g->encoded_at = u->meta.bytes.len;
        pr_wire_group_encode(&e->groups[i], &u->meta.bytes);
        g->encoded_len = u->meta.bytes.len - g->encoded_at;
        g->n_rcpts = (uint32_t)e->groups[i].n_rcpts;
    }
    u->meta.tenant_at = u->meta.bytes.len;
    pr_mail_flow_tenant(e, &u->meta.bytes);
    u->meta.tenant_len = u->meta.bytes.len - u->meta.tenant_at;
    add_text(u, e->pool, &u->meta.pool_at, &u->meta.pool_len);
    add_text(u, pr_slice_head(e->campaign, MAIL_CAMPAIGN_MAX), &u->meta.campaign_at, &u->meta.campaign_len);
    ing_upload_hold(u, u->meta.bytes.cap + (u->meta.groups == &u->meta.one_group ? 0 : e->n_groups * sizeof *u->meta.groups));
}

static void keep_inline(struct upload *u, struct pr_buf *content)
{
    if (content->len >= PR_SHARED_MIN) {
        ing_upload_hold(u, content->len);
        u->large = pr_shared_of_buf(content);
        return;
    }
    ing_upload_hold(u, content->cap);
    u->body = *content;
    pr_buf_init(content);
}

void ing_upload_fit(struct upload *u, uint32_t shard)
{
    struct pr_buf plain;
    struct pr_slice packed = u->large != NULL ? u->large->bytes : pr_buf_slice(&u->body);
    if (!ing_packing_undo(&u->spool->packing, &u->packing.body, shard, packed, &plain))
        return;
    ing_upload_release(u, u->large != NULL ? packed.len : u->body.cap);
    pr_shared_unref(u->large);
    u->large = NULL;
    pr_buf_fini(&u->body);
    keep_inline(u, &plain);
}

void ing_upload_store_last(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct mail_envelope e = *envelope;
    struct pr_arena arena = {0};
    struct pr_buf packed = {0};
    uint8_t hash[DKIM_HASH_LEN];
    if (u->filter != NULL)
        pr_mail_envelope_gather(&e, pr_slice_str(u->filter), &arena);
    e.listener = pr_slice_str(u->listener);
    e.size_bytes = (uint64_t)((int64_t)e.size_bytes + u->pipeline.context.grown);
    if (u->parts.next_seq == 0)
        u->facts.top_packed =
            ing_packing_pack(&u->spool->packing, pr_buf_slice(&u->packing.scope), pr_buf_slice(last), &u->packing.body, &packed);
    ing_describe(u, pr_buf_slice(last), &e, &arena, hash);
    encode(u, &e);
    pr_arena_fini(&arena);
    if (u->parts.next_seq == 0) {
        keep_inline(u, packed.len > 0 ? &packed : last);
        pr_buf_fini(last);
        ing_batch_add(u);
        return;
    }
    u->state = UPLOAD_PARTS;
    u->parts.wants_space = false;
    if (last->len > 0)
        ing_parts_add(u, last);
    else
        pr_buf_fini(last);
    if (u->parts.n == 0)
        ing_batch_add(u);
}

void ing_upload_tell(struct upload *u, uint32_t shard)
{
    pr_assert(u->state == UPLOAD_OPEN && u->parts.next_seq == 0);
    ing_upload_hold(u, u->meta.bytes.cap);
    u->meta.tells = true;
    u->bound = shard != ING_NO_SHARD;
    u->item.shard = shard;
    u->committed_us = pr_clock_us();
    ing_batch_add(u);
}

void ing_upload_accept(struct upload *u, struct pr_slice id)
{
    char text[WIRE_QUEUE_ID_LEN];
    void *owner = u->owner;
    const struct spool_owner *ops = u->ops;
    if (id.len == 0) {
        ing_upload_discard(u);
        return;
    }
    id = pr_slice_head(id, sizeof text);
    memcpy(text, id.ptr, id.len);
    ing_upload_abort(u);
    ops->committed(owner, ING_SPOOL_OK, pr_slice(text, id.len));
}

void ing_upload_discard(struct upload *u)
{
    uint64_t id;
    memcpy(&id, u->token.bytes, sizeof id); /* one that no message in the queue has */
    ing_upload_finish(u, ING_SPOOL_OK, id);
}

void ing_upload_refuse(struct upload *u, const struct ing_verdict *verdict)
{
    void *owner = u->owner;
    const struct spool_owner *ops = u->ops;
    ing_upload_abort(u);
    ops->refused(owner, verdict);
}

void ing_upload_refuse_with(struct upload *u, const char *rule, uint16_t code, struct pr_slice enhanced, struct pr_slice text)
{
    struct pr_buf status = {NULL, 0, 0}, words = {NULL, 0, 0};
    pr_buf_add(&status, enhanced);
    pr_buf_add(&words, text);
    const struct mail_reply reply = {code, pr_buf_cstr(&status), pr_buf_cstr(&words)};
    ing_upload_refuse(u, &(struct ing_verdict){.reply = &reply, .reason = ING_WHY_POLICY, .rule = pr_slice_str(rule)});
    pr_buf_fini(&status);
    pr_buf_fini(&words);
}

void ing_upload_finish(struct upload *u, enum ing_spool_status status, uint64_t msg_id)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    struct spool *sp = u->spool;
    void *owner = u->owner;
    const struct spool_owner *ops = u->ops;
    pr_wire_queue_id_format(u->item.shard == ING_NO_SHARD ? 0 : u->item.shard, msg_id, id);
    if ((status == ING_SPOOL_OK || status == ING_SPOOL_MAY_EXPIRE) && !u->meta.tells)
        pr_metric_observe_for(sp->o.metrics, IM_COMMIT, 0, 0, 0, pr_clock_us() - u->committed_us, id, pr_clock_now().wall.ms);
    ing_upload_abort(u);
    ops->committed(owner, status, pr_slice(id, WIRE_QUEUE_ID_LEN));
}
