#include "ingress/shell/readers/outbox.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/lru.h"
#include "common/sys/clock.h"
#include "ingress/shell/spool/telling.h"

enum { BYTES_MAX = 16 << 20, BATCH_BYTES = 64 << 10, RECENT_MAX = 8192, PATIENCE_MS = 5000, SHARDS = UINT8_MAX + 1 };

struct outbox {
    pthread_mutex_t lock;
    _Atomic size_t bytes;
    struct pr_lru recent; /* hashes, so that a flood on one link takes no room */
    struct of_shard {
        struct outbox *outbox;
        struct pr_buf items;
        struct telling *telling; /* of the first `told` octets */
        size_t told;
        pr_mono until;
    } shards[SHARDS];
};

struct outbox *ing_outbox_new(void)
{
    struct outbox *o = pr_new(struct outbox);
    pthread_mutex_init(&o->lock, NULL);
    pr_lru_init(&o->recent, 0, NULL);
    for (size_t i = 0; i < SHARDS; i++)
        o->shards[i].outbox = o;
    return o;
}

void ing_outbox_free(struct outbox *o)
{
    for (size_t i = 0; i < SHARDS; i++)
        pr_buf_fini(&o->shards[i].items);
    pr_lru_clear(&o->recent);
    pthread_mutex_destroy(&o->lock);
    pr_free(o);
}

bool ing_outbox_add(struct outbox *o, uint8_t shard, const struct mail_heard *h)
{
    const uint64_t words[] = {shard, h->msg_id, h->group, h->code, h->time_ms / MAIL_READ_REPEAT_MS};
    const uint64_t hash = pr_hash(h->diagnostic, pr_hash(pr_slice(words, sizeof words), 0));
    struct pr_buf *items = &o->shards[shard].items;
    pthread_mutex_lock(&o->lock);
    const bool has_room = o->bytes < BYTES_MAX;
    if (has_room && pr_lru_peek(&o->recent, pr_slice(&hash, sizeof hash)) == NULL) {
        const size_t before = items->len;
        pr_lru_trim(&o->recent, RECENT_MAX, NULL);
        (void)pr_lru_add(&o->recent, pr_slice(&hash, sizeof hash), 1);
        pr_mail_heard_encode(h, items);
        o->bytes += items->len - before;
    }
    pthread_mutex_unlock(&o->lock);
    return has_room;
}

static void remove_told(struct of_shard *s)
{
    s->outbox->bytes -= s->told;
    s->items.len -= s->told;
    memmove(s->items.ptr, s->items.ptr + s->told, s->items.len);
    if (s->items.len == 0)
        pr_buf_fini(&s->items);
}

/* Whatever the answer: a scheduler that does not know these events will never take them. */
static void on_answer(void *data, enum ing_spool_status status)
{
    struct of_shard *s = data;
    (void)status;
    ing_telling_free(s->telling);
    s->telling = NULL;
    pthread_mutex_lock(&s->outbox->lock);
    remove_told(s);
    pthread_mutex_unlock(&s->outbox->lock);
}

static void tell(struct of_shard *s, uint32_t shard, struct spool *sp)
{
    const enum ing_shard_ear ear = ing_telling_ear(sp, shard);
    struct pr_slice rest = pr_buf_slice(&s->items);
    struct mail_heard h;
    if (ear == ING_SHARD_SILENT)
        return;
    for (s->told = 0; s->told < BATCH_BYTES && pr_mail_heard_next(&rest, &h) == 0;)
        s->told = s->items.len - rest.len;
    if (ear == ING_SHARD_GONE) {
        remove_told(s);
        return;
    }
    s->telling = ing_telling_new(sp, on_answer, s);
    s->until = pr_mono_add(pr_clock_now().mono, PATIENCE_MS);
    ing_telling_add_items(s->telling, shard, pr_slice_head(pr_buf_slice(&s->items), s->told));
}

void ing_outbox_tick(struct outbox *o, struct spool *sp)
{
    if (o->bytes == 0)
        return;
    pthread_mutex_lock(&o->lock);
    for (uint32_t i = 0; i < SHARDS; i++) {
        struct of_shard *s = &o->shards[i];
        if (s->telling != NULL && (sp == NULL || pr_clock_now().mono.ms >= s->until.ms)) {
            ing_telling_free(s->telling); /* the shard recognises what it gets twice */
            s->telling = NULL;
        }
        if (sp != NULL && s->telling == NULL && s->items.len > 0)
            tell(s, i, sp);
    }
    pthread_mutex_unlock(&o->lock);
}
