#include "scheduler/storage/queue_index/block.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/routing_key.h"
#include "common/wire/messages.h"

/* With so many keys, a filter matches another one in about 3,000 cases. */
enum { KEYS_MAX = 480, PROBES = 8, BITS = BLOCK_BYTES * 8 };

#define NULL_SENDER PR_SLICE_LIT("<>")

/* ---- keys ---- */

static uint32_t key_of_hold(void) { return pr_index_key_of_number(INDEX_KIND, 0); }

struct index_keys pr_queue_index_keys(const struct queue_terms *t)
{
    struct index_keys k = {.n = 0};
    struct pr_buf scratch = {0};
    pr_index_keys_add(&k, INDEX_RECIPIENT, t->recipient, &scratch);
    pr_index_keys_add(&k, INDEX_SENDER, t->sender, &scratch);
    pr_index_keys_add(&k, INDEX_DOMAIN, t->domain, &scratch);
    pr_index_keys_add(&k, INDEX_DOMAIN, t->sender_domain, &scratch);
    pr_index_keys_add(&k, INDEX_CAMPAIGN, t->campaign, &scratch);
    if (t->held)
        k.of[k.n++] = key_of_hold();
    pr_buf_fini(&scratch);
    return k;
}

static uint32_t bit_of(uint64_t hash, unsigned probe)
{
    return ((uint32_t)hash + probe * ((uint32_t)(hash >> 32) | 1)) % BITS;
}

static bool has_key(const struct queue_block *b, uint32_t key)
{
    const uint64_t hash = pr_hash_u64(key);
    for (unsigned i = 0; i < PROBES; i++)
        if ((b->bits[bit_of(hash, i) / 8] >> bit_of(hash, i) % 8 & 1) == 0)
            return false;
    return true;
}

static void add_key(struct queue_block *b, uint32_t key)
{
    if (has_key(b, key))
        return;
    const uint64_t hash = pr_hash_u64(key);
    for (unsigned i = 0; i < PROBES; i++)
        b->bits[bit_of(hash, i) / 8] |= (uint8_t)(1U << bit_of(hash, i) % 8);
    b->n_keys++;
}

bool pr_queue_block_has(const struct queue_block *b, const struct index_keys *keys)
{
    for (unsigned i = 0; i < keys->n; i++)
        if (!has_key(b, keys->of[i]))
            return false;
    return true;
}

static void match_everything(struct queue_block *b)
{
    memset(b->bits, 0xff, sizeof b->bits);
    b->n_keys = BITS;
}

void pr_queue_block_edit(struct queue_block *b, enum fsm_edit edit)
{
    if (edit == FSM_EDIT_HELD)
        add_key(b, key_of_hold());
    else
        match_everything(b);
}

bool pr_queue_block_merge(struct queue_block *into, const struct queue_block *b)
{
    bool fits = into->n_messages + b->n_messages <= QUEUE_INDEX_BLOCK && into->n_keys + b->n_keys <= KEYS_MAX;
    if (!fits && b->n_keys > 0)
        return false;
    for (size_t i = 0; i < BLOCK_BYTES; i++)
        into->bits[i] |= b->bits[i];
    into->n_messages += b->n_messages;
    into->n_keys += b->n_keys;
    return true;
}

/* ---- reading ---- */

struct reading {
    struct queue_block *block;
    bool whole, failed;
    uint64_t msg_id, last;
    struct pr_arena arena;
    struct pr_buf scratch;
};

static void add(struct reading *r, enum index_field field, struct pr_slice text)
{
    struct index_keys k = {.n = 0};
    pr_index_keys_add(&k, field, text, &r->scratch);
    if (k.n > 0)
        add_key(r->block, k.of[0]);
}

/* A search takes a term without @ for a domain, but finds such an address too. */
static void add_address(struct reading *r, enum index_field field, struct pr_slice address)
{
    add(r, field, address.len > 0 ? address : NULL_SENDER);
    add(r, INDEX_DOMAIN, pr_slice_from(address, pr_slice_rfind(address, '@') + 1));
}

static bool on_group(void *data, const struct pr_qread_group *g)
{
    struct reading *r = data;
    struct mail_group group = {0};
    bool full = r->block->n_messages == QUEUE_INDEX_BLOCK || r->block->n_keys >= KEYS_MAX;
    if (g->msg_id != r->msg_id && full && !r->whole) {
        r->last = r->msg_id;
        return false;
    }
    r->block->n_messages += g->msg_id != r->msg_id;
    r->msg_id = g->msg_id;
    add(r, INDEX_DOMAIN, pr_mail_key_domain(g->domain));
    if (pr_wire_group_decode(g->encoded, &r->arena, &group) != 0)
        r->failed = true;
    else
        for (size_t i = 0; i < group.n_rcpts; i++)
            add_address(r, INDEX_RECIPIENT, group.rcpts[i].address);
    return true;
}

static bool on_message(void *data, const struct qread_msg *m)
{
    struct reading *r = data;
    struct mail_envelope e;
    if (m->held || m->n_held > 0)
        add_key(r->block, key_of_hold());
    if (pr_wire_envelope_decode(m->envelope, &r->arena, &e) != 0) {
        r->failed = true;
        return false;
    }
    add_address(r, INDEX_SENDER, e.sender);
    add(r, INDEX_CAMPAIGN, e.campaign);
    return true;
}

uint64_t pr_queue_block_read(struct queue_block *b, struct stage *stage, struct id_range range, bool whole)
{
    struct reading r = {b, whole, .last = range.last};
    if (pr_qread_groups_between(stage, range.after, range.last, on_group, &r) != 0 ||
        pr_qread_messages_between(stage, range.after, r.last, on_message, &r) != 0 || r.failed)
        match_everything(b);
    pr_arena_fini(&r.arena);
    pr_buf_fini(&r.scratch);
    return r.last;
}
