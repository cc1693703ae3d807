/* One message on its way to the queue: encoded when its owner commits it, kept until the answer is known. */
#include "ingress/shell/spool/spool_internal.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/mime/header_words.h"
#include "common/sys/clock.h"

_Static_assert((int)MAIL_BODY_HASH_LEN == (int)DKIM_HASH_LEN, "the envelope carries what DKIM needs");

static void hold(struct upload *u, size_t bytes)
{
    budget_force(u->spool->o.budget, bytes);
    u->held += bytes;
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

bool ing_upload_bind(struct upload *u, const struct wire_token *token, uint64_t request)
{
    struct spool *sp = u->spool;
    pr_assert(u->state == UPLOAD_OPEN && u->next_seq == 0);
    if (pr_map_get(&sp->uploads, key_of(token)) != NULL)
        return false;
    (void)pr_map_del(&sp->uploads, key_of(&u->token));
    u->token = *token;
    u->request = request;
    write_token(u);
    (void)pr_map_put(&sp->uploads, key_of(&u->token), u);
    u->bound = sp->book.shards.n > 0;
    if (u->bound)
        u->item.shard = (uint32_t)(pr_hash_u64(key_of(token)) % sp->book.shards.n);
    return true;
}

void ing_upload_place(struct upload *u, struct pr_slice key)
{
    u->bound = u->spool->book.shards.n > 0;
    if (u->bound)
        u->item.shard = ing_spool_rate_shard(u->spool, key);
}

struct upload *ing_upload_open(struct spool *sp, void *owner, uint64_t size_hint)
{
    struct upload *u = pr_new(struct upload);
    u->spool = sp;
    u->owner = owner;
    u->ops = sp->o.owner;
    u->size_hint = size_hint;
    u->parts_node = ING_NO_NODE;
    ing_item_init(&u->item);
    pr_list_init(&u->parts_link);
    pr_list_init(&u->later_link);
    do
        u->token = new_token(sp);
    while (pr_map_get(&sp->uploads, key_of(&u->token)) != NULL);
    write_token(u);
    (void)pr_map_put(&sp->uploads, key_of(&u->token), u);
    hold(u, sizeof *u);
    return u;
}

struct pr_slice ing_upload_token(const struct upload *u)
{
    return pr_slice(u->token_text, sizeof u->token_text);
}

void ing_upload_free(struct upload *u)
{
    struct spool *sp = u->spool;
    ing_book_remove(&sp->book, &u->item);
    pr_list_remove(&u->later_link);
    ing_upload_header_free(u);
    ing_upload_route_free(u);
    ing_upload_proxy_free(u);
    ing_upload_heard_free(u);
    ing_upload_judge_free(u);
    ing_upload_filter_free(u);
    ing_upload_copies_free(u);
    ing_upload_checks_free(u);
    ing_upload_kept_free(u);
    ing_parts_free(u);
    (void)pr_map_del(&sp->uploads, key_of(&u->token));
    budget_give(sp->o.budget, u->held);
    pr_dkim_hash_free(u->hash);
    pr_shared_unref(u->large);
    pr_buf_fini(&u->body);
    pr_buf_fini(&u->meta);
    pr_buf_fini(&u->top);
    if (u->groups != &u->one_group)
        pr_free(u->groups);
    pr_free(u);
}

void ing_upload_later(struct upload *u, void (*tell)(struct upload *u))
{
    u->later = tell;
    pr_list_push_back(&u->spool->later, &u->later_link);
}

void ing_uploads_flush(struct spool *sp)
{
    for (struct pr_list *first; (first = pr_list_pop_front(&sp->later)) != NULL;) {
        struct upload *u = pr_list_entry(first, struct upload, later_link);
        u->later(u);
    }
}

void ing_upload_abort(struct upload *u)
{
    ing_upload_free(u);
}

void ing_upload_hash(struct upload *u, enum dkim_canon canon)
{
    pr_assert(u->state == UPLOAD_OPEN && u->next_seq == 0 && u->hash == NULL);
    if (pr_dkim_hash_new(canon, DKIM_NO_LIMIT, &u->hash) != 0)
        u->hash = NULL; /* the message is sent unsigned, and the deliverer counts that */
}

/* ---- properties of a large content ----
 *
 * The deliverer inspects small contents itself. For large ones, which it fetches in chunks, the envelope must say what
 * they contain; that may be less than the client has declared. */

static void upload_look(struct upload *u, struct pr_slice bytes)
{
    if (!u->header_seen) {
        struct pr_slice header = pr_slice_head(bytes, pr_slice_find_slice(bytes, PR_SLICE_LIT("\r\n\r\n")));
        u->utf8_header = !pr_is_ascii(header);
        u->needs_words = pr_mail_header_needs_words(header);
    }
    u->header_seen = true;
    pr_mail_line_check(&u->lines, bytes);
}

static bool has_utf8_address(const struct mail_envelope *e)
{
    bool ascii = pr_is_ascii(e->sender);
    for (size_t i = 0; i < e->n_groups; i++)
        for (size_t k = 0; k < e->groups[i].n_rcpts; k++)
            ascii = ascii && pr_is_ascii(e->groups[i].rcpts[k].address);
    return !ascii;
}

static void describe(const struct upload *u, struct mail_envelope *e)
{
    if (e->body != MAIL_BODY_BINARYMIME)
        e->body = u->lines.eight_bit ? MAIL_BODY_8BITMIME : MAIL_BODY_7BIT;
    e->needs_words = !e->smtputf8 && e->submitted && u->needs_words;
    e->smtputf8 = e->smtputf8 && (u->utf8_header || has_utf8_address(e));
    e->long_lines = u->lines.longest_line > MAIL_LINE_MAX;
}

/* ---- content ---- */

bool ing_upload_pass(struct upload *u, enum upload_stage passed, struct pr_buf *chunk)
{
    pr_assert(u->state == UPLOAD_OPEN);
    if (passed < UPLOAD_ADDRESSES && u->header != NULL)
        return ing_upload_header_take(u, chunk, NULL);
    if (passed < UPLOAD_VERIFIED && u->kept != NULL) {
        ing_upload_kept_append(u, chunk);
        return true; /* the budget alone limits what the client may send */
    }
    if (passed < UPLOAD_CHECKED && u->checks != NULL)
        return ing_upload_checks_take(u, chunk, NULL);
    if (passed < UPLOAD_JUDGED && u->judge != NULL) {
        ing_upload_judge_append(u, chunk);
        return true;
    }
    if (passed < UPLOAD_HEARD && u->heard != NULL) {
        ing_upload_heard_append(u, chunk);
        return true;
    }
    if (passed < UPLOAD_FILTERED && u->proxy != NULL) {
        ing_upload_proxy_append(u, chunk);
        return true;
    }
    upload_look(u, pr_buf_slice(chunk));
    ing_upload_events_look(u, pr_buf_slice(chunk));
    if (u->hash != NULL)
        pr_dkim_hash_message(u->hash, pr_buf_slice(chunk));
    ing_parts_add(u, chunk);
    u->wants_space = u->n_parts >= SPOOL_PARTS_MAX;
    return !u->wants_space;
}

bool ing_upload_append(struct upload *u, struct pr_buf *chunk) { return ing_upload_pass(u, UPLOAD_RECEIVED, chunk); }

/* ---- commit ---- */

static void add_text(struct upload *u, struct pr_slice text, size_t *ret_at, size_t *ret_len)
{
    *ret_at = u->meta.len;
    *ret_len = text.len;
    pr_buf_add(&u->meta, text);
}

static void encode(struct upload *u, const struct mail_envelope *e)
{
    pr_wire_envelope_encode(e, &u->meta);
    u->envelope_len = u->meta.len;
    u->class_ = e->class_;
    u->hold = e->hold.len > 0;
    u->callout = e->callout;
    u->api = pr_slice_starts(e->protocol, PR_SLICE_LIT("HTTP"));
    /* Counts against the window. A body sent in parts is stored already, but the shard still gives its size back. */
    u->item.bytes = e->size_bytes;
    u->n_groups = e->n_groups;
    u->groups = e->n_groups == 1 ? &u->one_group : pr_calloc(e->n_groups, sizeof *u->groups);
    for (size_t i = 0; i < e->n_groups; i++) {
        struct upload_group *g = &u->groups[i];
        add_text(u, e->groups[i].domain, &g->domain_at, &g->domain_len);
        g->encoded_at = u->meta.len;
        pr_wire_group_encode(&e->groups[i], &u->meta);
        g->encoded_len = u->meta.len - g->encoded_at;
        g->n_rcpts = (uint32_t)e->groups[i].n_rcpts;
    }
    u->tenant_at = u->meta.len;
    pr_mail_flow_tenant(e, &u->meta);
    u->tenant_len = u->meta.len - u->tenant_at;
    add_text(u, e->pool, &u->pool_at, &u->pool_len);
    add_text(u, pr_slice_head(e->campaign, MAIL_CAMPAIGN_MAX), &u->campaign_at, &u->campaign_len);
    hold(u, u->meta.cap + (u->groups == &u->one_group ? 0 : e->n_groups * sizeof *u->groups));
}

static bool finish_hash(struct upload *u, const struct pr_buf *last, uint8_t ret[DKIM_HASH_LEN])
{
    if (u->hash == NULL)
        return false;
    pr_dkim_hash_message(u->hash, pr_buf_slice(last));
    return pr_dkim_hash_finish(u->hash, ret, NULL) == 0;
}

static void keep_inline(struct upload *u, struct pr_buf *content)
{
    if (content->len >= PR_SHARED_MIN) {
        hold(u, content->len);
        u->large = pr_shared_of_buf(content);
        return;
    }
    hold(u, content->cap);
    u->body = *content;
    pr_buf_init(content);
}

static void store(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct mail_envelope e = *envelope;
    struct pr_arena arena = {0};
    ing_upload_filter_route(u, &e);
    ing_upload_events_describe(u, pr_buf_slice(last), &e, &arena);
    uint8_t hash[DKIM_HASH_LEN];
    e.size_bytes = (uint64_t)((int64_t)e.size_bytes + u->grown);
    /* Such a body travels with its jobs, so the signer computes its hash. */
    bool along = u->next_seq == 0 && last->len <= WIRE_DESCRIBED_MIN;
    if (!along) {
        if (u->next_seq > 0 || !pr_mail_is_plain(pr_buf_slice(last)))
            upload_look(u, pr_buf_slice(last));
        describe(u, &e);
    }
    if (!along && finish_hash(u, last, hash)) {
        e.body_hash = pr_slice(hash, sizeof hash);
        e.body_canon = pr_dkim_hash_canon(u->hash);
    }
    encode(u, &e);
    pr_arena_fini(&arena);
    if (u->next_seq == 0) {
        keep_inline(u, last);
        ing_batch_add(u);
        return;
    }
    u->state = UPLOAD_PARTS;
    u->wants_space = false;
    if (last->len > 0)
        ing_parts_add(u, last);
    else
        pr_buf_fini(last);
    if (u->n_parts == 0)
        ing_batch_add(u);
}

void ing_upload_pass_last(struct upload *u, enum upload_stage passed, const struct mail_envelope *envelope, struct pr_buf *last)
{
    pr_assert(u->state == UPLOAD_OPEN);
    u->committed_us = pr_clock_us();
    if (passed < UPLOAD_ADDRESSES && u->header != NULL)
        (void)ing_upload_header_take(u, last, envelope);
    else if (passed < UPLOAD_VERIFIED && u->kept != NULL)
        ing_upload_kept_commit(u, envelope, last);
    else if (passed < UPLOAD_CHECKED && u->checks != NULL)
        (void)ing_upload_checks_take(u, last, envelope);
    else if (passed < UPLOAD_JUDGED && u->judge != NULL)
        ing_upload_judge_commit(u, envelope, last);
    else if (passed < UPLOAD_HEARD && u->heard != NULL)
        ing_upload_heard_commit(u, envelope, last);
    else if (passed < UPLOAD_COPIED && u->copies != NULL)
        ing_upload_copies_commit(u, envelope, last);
    else if (passed < UPLOAD_FILTERED && u->proxy != NULL)
        ing_upload_proxy_commit(u, envelope, last);
    else if (passed < UPLOAD_ROUTED && u->route != NULL)
        ing_upload_route_commit(u, envelope, last);
    else
        store(u, envelope, last);
}

void ing_upload_commit(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last)
{
    ing_upload_pass_last(u, UPLOAD_RECEIVED, envelope, last);
}

void ing_upload_tell(struct upload *u, uint32_t shard, const struct mail_heard *h)
{
    pr_assert(u->state == UPLOAD_OPEN && u->next_seq == 0);
    pr_mail_heard_encode(h, &u->meta);
    hold(u, u->meta.cap);
    u->tells = u->bound = true;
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
    ing_upload_free(u);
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
    ing_upload_free(u);
    ops->refused(owner, verdict);
}

void ing_upload_finish(struct upload *u, enum ing_spool_status status, uint64_t msg_id)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    struct spool *sp = u->spool;
    void *owner = u->owner;
    const struct spool_owner *ops = u->ops;
    pr_wire_queue_id_format(u->item.shard == ING_NO_SHARD ? 0 : u->item.shard, msg_id, id);
    if (status == ING_SPOOL_OK && !u->tells)
        pr_metric_observe_for(sp->o.metrics, IM_COMMIT, 0, 0, 0, pr_clock_us() - u->committed_us, id, pr_clock_now().wall.ms);
    ing_upload_free(u);
    ops->committed(owner, status, pr_slice(id, WIRE_QUEUE_ID_LEN));
}
