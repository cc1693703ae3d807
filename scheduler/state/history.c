/* Records lie one after the other in a ring. Each takes a multiple of 8 bytes and never wraps around the end (a record
 * of kind PAD fills the remaining bytes). Positions count all bytes ever written. A hash table by message id points to
 * the latest record with that hash, and each record to the previous one. A chain ends where it leaves the ring, so
 * nothing needs to be removed from the table. Each block of the ring notes whose records begin in it, so that a tenant's
 * reader can pass over the others. */
#include "scheduler/state/history.h"

#include <pthread.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/bits.h"
#include "common/mail/smtp/classify.h"
#include "common/mail/suppression.h"
#include "common/sys/clock.h"
#include "scheduler/state/last_replies.h"
#include "scheduler/storage/queue/command.h"

enum { BYTES_MIN = 64 * 1024, BUCKETS = 1 << 15, PAD = 255, ERASED = 254, ALIGN = 8 };
enum { BLOCK_BYTES = 16 * 1024, OWNER_BITS = 8 * sizeof(struct pr_bits), STEPS_MAX = 16384 /* under the lock */ };

const char *const sched_history_kind_names[HISTORY_KIND_NR] = {"received", "group", "queued", "sent",   "reply",
                                                               "reported", "act",   "gone",   "upload", "returned",
                                                               "waiting"};
const char *const sched_history_act_names[HISTORY_ACT_NR] = {"retry",  "hold",     "release", "delete",
                                                             "bounce", "redirect", "requeue"};
const char *const sched_history_end_names[HISTORY_END_NR] = {"delivered", "suppressed", "bounced", "expired",
                                                             "deleted"};

struct record {
    uint16_t size;
    uint16_t owner; /* a hash of its tenant; 0: not known */
    uint8_t kind, outcome;
    uint16_t code;
    uint64_t before; /* position + 1 of the previous record in the chain; 0: none */
    uint64_t at_ms, msg_id, number;
    uint32_t attempt, first, n;
    uint16_t group, expired;
    uint16_t len[HISTORY_TEXTS];
    uint64_t mark; /* a mark derived from its position, to check positions that clients send */
};
_Static_assert(sizeof(struct record) % ALIGN == 0, "records are aligned");
_Static_assert(sizeof(struct record) + HISTORY_GROUP_MAX + HISTORY_TEXTS * HISTORY_TEXT_MAX < UINT16_MAX, "their size fits");

struct block {
    uint64_t end; /* of its last record */
    struct pr_bits owners;
};

struct history {
    pthread_mutex_t lock;
    char *ring;
    struct block *blocks;
    uint64_t size, tail, head;
    uint64_t padded; /* position of the last PAD, which has no mark */
    uint64_t last[BUCKETS]; /* position + 1 */
    uint64_t seed;
    struct replies_table *replies;
};

struct history *sched_history_new(size_t bytes)
{
    struct history *h = pr_new(struct history);
    (void)pthread_mutex_init(&h->lock, NULL);
    h->size = PR_MAX(bytes, (size_t)BYTES_MIN) / ALIGN * ALIGN;
    h->ring = pr_calloc(1, h->size); /* the system provides the memory only as it is written */
    h->blocks = pr_calloc(h->size / BLOCK_BYTES + 2, sizeof *h->blocks);
    h->replies = sched_replies_new();
    h->seed = pr_random_seed();
    return h;
}

void sched_history_free(struct history *h)
{
    if (h == NULL)
        return;
    sched_replies_free(h->replies);
    (void)pthread_mutex_destroy(&h->lock);
    pr_free(h->ring);
    pr_free(h->blocks);
    pr_free(h);
}

static struct record *at(const struct history *h, uint64_t position)
{
    return (struct record *)(void *)(h->ring + position % h->size);
}

static uint64_t mark_of(const struct history *h, uint64_t position)
{
    return pr_hash_u64(position ^ h->seed);
}

static uint64_t *bucket(struct history *h, uint64_t msg_id)
{
    return &h->last[pr_hash_u64(msg_id) % BUCKETS];
}

static uint16_t owner_of(struct pr_slice tenant)
{
    return tenant.len == 0 ? 0 : (uint16_t)(1 + pr_hash(tenant, 0) % UINT16_MAX);
}

static struct block *block_at(const struct history *h, uint64_t position)
{
    return &h->blocks[position / BLOCK_BYTES % (h->size / BLOCK_BYTES + 2)];
}

static unsigned bit_of(uint16_t owner) { return owner == 0 ? 0 : 1U + owner % (OWNER_BITS - 1U); }

/* For the record at the head. */
static void note_owner(struct history *h, struct record *r, struct pr_slice tenant)
{
    struct block *b = block_at(h, h->head);
    r->owner = owner_of(tenant);
    for (uint64_t p = r->before; r->owner == 0 && p > h->tail; p = at(h, p - 1)->before)
        if (at(h, p - 1)->msg_id == r->msg_id)
            r->owner = at(h, p - 1)->owner;
    if (b->end <= h->head - h->head % BLOCK_BYTES) /* from the last round */
        b->owners = (struct pr_bits){0};
    pr_bits_add(&b->owners, bit_of(r->owner));
    b->end = h->head + r->size;
}

/* The next position that is worth a look. owner 0: all. */
static uint64_t step(const struct history *h, uint16_t owner, uint64_t p)
{
    const struct block *b = block_at(h, p);
    bool foreign = owner != 0 && b->end > p && !pr_bits_has(&b->owners, 0) && !pr_bits_has(&b->owners, bit_of(owner));
    return foreign ? b->end : p + at(h, p)->size;
}

static void make_room(struct history *h, uint64_t bytes)
{
    while (h->head + bytes - h->tail > h->size)
        h->tail += at(h, h->tail)->size;
}

/* Returns the place for a record of that size. */
static struct record *reserve(struct history *h, uint64_t bytes)
{
    uint64_t left = h->size - h->head % h->size;
    if (left < bytes) {
        make_room(h, left);
        struct record *pad = at(h, h->head);
        pad->size = (uint16_t)left;
        pad->kind = PAD;
        h->padded = h->head;
        h->head += left;
    }
    make_room(h, bytes);
    return at(h, h->head);
}

static struct pr_slice text_of(const struct history_event *e, size_t i)
{
    return pr_slice_head(e->text[i], i == 1 ? HISTORY_GROUP_MAX : HISTORY_TEXT_MAX);
}

static void fill(struct record *r, const struct history_event *e, uint64_t bytes)
{
    char *text = (char *)(r + 1);
    *r = (struct record){
        .size = (uint16_t)bytes, .kind = (uint8_t)e->kind, .outcome = e->outcome, .code = e->code, .at_ms = e->at_ms,
        .msg_id = e->msg_id, .number = e->number, .attempt = e->attempt, .first = e->first, .n = e->n, .group = e->group,
        .expired = e->expired,
    };
    for (size_t i = 0; i < HISTORY_TEXTS; i++) {
        struct pr_slice t = text_of(e, i);
        r->len[i] = (uint16_t)t.len;
        if (t.len > 0)
            memcpy(text, t.ptr, t.len);
        text += t.len;
    }
}

void sched_history_add(struct history *h, const struct history_event *e)
{
    uint64_t bytes = sizeof(struct record);
    if (h == NULL)
        return;
    for (size_t i = 0; i < HISTORY_TEXTS; i++)
        bytes += text_of(e, i).len;
    bytes = (bytes + ALIGN - 1) / ALIGN * ALIGN;
    (void)pthread_mutex_lock(&h->lock);
    struct record *r = reserve(h, bytes);
    uint64_t *last = bucket(h, e->msg_id);
    fill(r, e, bytes);
    r->before = *last;
    note_owner(h, r, e->tenant);
    r->mark = mark_of(h, h->head);
    *last = h->head + 1;
    h->head += bytes;
    (void)pthread_mutex_unlock(&h->lock);
}

void sched_history_of(struct history *h, uint64_t msg_id, struct pr_buf *out, uint64_t *ret_since_ms)
{
    uint64_t found[HISTORY_OF_MESSAGE_MAX];
    size_t n = 0;
    *ret_since_ms = 0;
    if (h == NULL)
        return;
    (void)pthread_mutex_lock(&h->lock);
    for (uint64_t p = *bucket(h, msg_id); p > h->tail && n < HISTORY_OF_MESSAGE_MAX; p = at(h, p - 1)->before)
        if (at(h, p - 1)->msg_id == msg_id && at(h, p - 1)->kind != ERASED)
            found[n++] = p - 1;
    for (; n > 0; n--)
        pr_buf_append(out, at(h, found[n - 1]), at(h, found[n - 1])->size);
    if (h->tail > 0) {
        const struct record *oldest = at(h, h->tail);
        *ret_since_ms = oldest->kind == PAD ? at(h, h->tail + oldest->size)->at_ms : oldest->at_ms;
    }
    (void)pthread_mutex_unlock(&h->lock);
}

bool sched_history_after(struct history *h, struct pr_slice tenant, uint64_t *position, size_t max, struct pr_buf *out)
{
    uint16_t owner = owner_of(tenant);
    (void)pthread_mutex_lock(&h->lock);
    uint64_t p = PR_MIN(*position, h->head);
    bool whole = p == h->head || (p >= h->tail && p % ALIGN == 0 && h->size - p % h->size >= sizeof(struct record) &&
                                  at(h, p)->mark == mark_of(h, p));
    whole = whole || (p >= h->tail && p == h->padded);
    p = whole ? p : h->tail;
    for (size_t n = 0, steps = 0; p < h->head && n < max && (owner == 0 || steps++ < STEPS_MAX); p = step(h, owner, p)) {
        if (at(h, p)->kind >= ERASED || (owner != 0 && at(h, p)->owner != 0 && at(h, p)->owner != owner))
            continue;
        pr_buf_append(out, at(h, p), at(h, p)->size);
        n++;
    }
    *position = p;
    (void)pthread_mutex_unlock(&h->lock);
    return whole;
}

static bool has_token(const struct record *r, struct pr_slice token)
{
    if (r->kind != HISTORY_RECEIVED)
        return false; /* a PAD record may be shorter than the structure */
    const char *text = (const char *)(r + 1) + r->len[0] + r->len[1];
    return pr_slice_eq(pr_slice(text, r->len[2]), token);
}

/* A message handed over twice has two "received" records, but only one of them was queued. */
static bool is_queued(struct history *h, uint64_t msg_id)
{
    for (uint64_t p = *bucket(h, msg_id); p > h->tail; p = at(h, p - 1)->before)
        if (at(h, p - 1)->msg_id == msg_id && at(h, p - 1)->kind == HISTORY_QUEUED)
            return true;
    return false;
}

bool sched_history_by_token(struct history *h, struct pr_slice tenant, struct pr_slice token, uint64_t *ret_msg_id)
{
    enum { AT_ONCE = 4096 };
    uint16_t owner = owner_of(tenant);
    bool found = false, queued = false, more = token.len > 0;
    for (uint64_t p = 0; more && !queued;) {
        (void)pthread_mutex_lock(&h->lock);
        p = PR_MAX(p, h->tail);
        for (unsigned n = 0; p < h->head && n < AT_ONCE && !queued; n++, p = step(h, owner, p)) {
            if (!has_token(at(h, p), token))
                continue;
            found = true;
            *ret_msg_id = at(h, p)->msg_id;
            queued = is_queued(h, *ret_msg_id);
        }
        more = p < h->head;
        (void)pthread_mutex_unlock(&h->lock);
    }
    return found;
}

bool sched_history_next(struct pr_slice *in, struct history_event *ret)
{
    struct record r;
    if (in->len < sizeof r)
        return false;
    memcpy(&r, in->ptr, sizeof r);
    pr_assert(r.size >= sizeof r && r.size <= in->len);
    *ret = (struct history_event){
        .kind = (enum history_kind)r.kind, .outcome = r.outcome, .code = r.code, .at_ms = r.at_ms, .msg_id = r.msg_id,
        .number = r.number, .attempt = r.attempt, .first = r.first, .n = r.n, .group = r.group, .expired = r.expired != 0,
    };
    const char *text = in->ptr + sizeof r;
    for (size_t i = 0; i < HISTORY_TEXTS; text += r.len[i], i++)
        ret->text[i] = pr_slice(text, r.len[i]);
    *in = pr_slice_from(*in, r.size);
    return true;
}

static void edit_record(struct record *r, history_edit_fn fn, void *data)
{
    struct history_event e;
    if (r->kind >= ERASED || !sched_history_next(&(struct pr_slice){(const char *)r, r->size}, &e) || fn(data, &e))
        return;
    r->kind = ERASED;
    memset(r + 1, 0, r->size - sizeof *r);
}

/* It pauses often, because the shard waits for the lock. */
void sched_history_edit(struct history *h, history_edit_fn fn, void *data)
{
    (void)pthread_mutex_lock(&h->lock);
    for (uint64_t p = h->tail, end = h->head, n = 0; p < end; p = PR_MAX(p, h->tail)) {
        edit_record(at(h, p), fn, data);
        p += at(h, p)->size;
        if (++n % 64 != 0)
            continue;
        (void)pthread_mutex_unlock(&h->lock);
        (void)nanosleep(&(struct timespec){.tv_nsec = 1000}, NULL);
        (void)pthread_mutex_lock(&h->lock);
    }
    sched_replies_edit(h->replies, fn, data);
    (void)pthread_mutex_unlock(&h->lock);
}

bool sched_history_came_back(const struct history_event *sent, struct pr_slice later)
{
    struct history_event e;
    while (sent->kind == HISTORY_SENT && sched_history_next(&later, &e))
        if (e.group == sent->group && (e.kind == HISTORY_SENT || e.kind == HISTORY_REPLY || e.kind >= HISTORY_RETURNED))
            return e.kind >= HISTORY_RETURNED;
    return false;
}

/* True for "550 5.1.1 ...", but not for an enhanced status alone. */
static bool starts_with_code(struct pr_slice text)
{
    return text.len >= 3 && pr_is_digit(text.ptr[0]) && pr_is_digit(text.ptr[1]) && pr_is_digit(text.ptr[2]);
}

static void describe(const struct history_event *e, struct pr_buf *out)
{
    /* Deliverers do not send the text of a success. */
    struct pr_slice text = e->text[0].len > 0 ? e->text[0] : e->text[1];
    size_t start = out->len;
    if (e->code > CMD_CODE_DROPPED && !starts_with_code(text))
        pr_buf_printf(out, "%u", (unsigned)e->code);
    if (out->len > start && text.len > 0)
        pr_buf_char(out, ' ');
    pr_buf_add(out, text);
    if (e->text[2].len > 0)
        pr_buf_printf(out, " (%.*s)", PR_SLICE_ARG(e->text[2]));
}

enum sched_history_end sched_history_reply_end(const struct history_event *reply)
{
    if (reply->outcome != MAIL_OUTCOME_PERM)
        return reply->outcome == MAIL_OUTCOME_DELIVERED ? HISTORY_DELIVERED : HISTORY_END_NR;
    if (reply->code == CMD_CODE_DROPPED)
        return pr_mail_cause_of_text(reply->text[0]) != MAIL_CAUSE_NR ? HISTORY_SUPPRESSED : HISTORY_DELETED;
    return reply->expired ? HISTORY_EXPIRED : HISTORY_BOUNCED;
}

/* A message with several groups has the worst of their ends: the later one in enum sched_history_end. */
bool sched_history_end(struct history *h, uint64_t msg_id, enum sched_history_end *ret_how, struct pr_buf *out)
{
    struct pr_buf events = {0};
    struct history_event e, worst = {0};
    bool found = false, suppressed = false;
    uint64_t since;
    sched_history_of(h, msg_id, &events, &since);
    for (struct pr_slice in = pr_buf_slice(&events); sched_history_next(&in, &e);) {
        enum sched_history_end how = e.kind == HISTORY_GONE    ? (enum sched_history_end)e.code
                                     : e.kind == HISTORY_REPLY ? sched_history_reply_end(&e)
                                                               : HISTORY_END_NR;
        suppressed = how == HISTORY_SUPPRESSED || (suppressed && e.kind != HISTORY_ACT);
        /* The queue deletes suppressed mail, or ends it with a bounce if the sender is owed one. */
        if (suppressed && e.kind == HISTORY_GONE && how != HISTORY_EXPIRED)
            continue;
        if (how == HISTORY_END_NR || (found && how <= *ret_how))
            continue;
        worst = e.kind == HISTORY_GONE ? (struct history_event){0} : e;
        *ret_how = how;
        found = true;
    }
    if (found)
        describe(&worst, out);
    pr_buf_fini(&events);
    return found;
}

void sched_history_reply(struct history *h, struct pr_slice destination, uint8_t outcome, uint16_t code,
                         struct pr_slice text, uint64_t at_ms)
{
    if (h == NULL)
        return;
    (void)pthread_mutex_lock(&h->lock);
    sched_replies_add(h->replies, destination, outcome, code, text, at_ms);
    (void)pthread_mutex_unlock(&h->lock);
}

bool sched_history_replies(struct history *h, struct pr_slice destination, struct replies *ret)
{
    (void)pthread_mutex_lock(&h->lock);
    bool found = sched_replies_find(h->replies, destination, ret);
    (void)pthread_mutex_unlock(&h->lock);
    return found;
}
