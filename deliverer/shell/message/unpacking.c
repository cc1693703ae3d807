/* A request for a dictionary is not repeated by a timer: no job depends on the answer, and the next one that names the
 * dictionary asks again, at the leader that its shard has then. */
#include "deliverer/shell/message/unpacking.h"

#include "common/base/alloc.h"
#include "common/pack/pack.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/message/dictionaries.h"

/* Memory for originals is used again, or each message would fault its pages in. Its sizes are powers of two. */
enum { ROOM_MIN = 1024, ROOM_SIZES = 9, SPARES_MAX = 256 };
_Static_assert(ROOM_MIN << (ROOM_SIZES - 1) == PACK_ORIGINAL_MAX, "every original has a size of room");

struct spares {
    struct pr_buf items[SPARES_MAX];
    size_t n;
};

struct dlv_unpacking {
    struct dlv_dictionaries *dictionaries;
    struct unpacker *unpacker;
    struct pr_buf chunk, look;
    const struct job *looked_at; /* whose content is in `look` */
    struct spares spares[ROOM_SIZES];
    size_t spare_bytes;
};

static size_t dictionaries_limit(const struct dlv_worker *w) { return w->set->shares.kept_bytes / 2; }

static size_t spares_limit(const struct dlv_worker *w) { return w->set->shares.kept_bytes / 8; }

static void on_dictionary(void *data, struct pr_list *watcher, bool present)
{
    struct dlv_worker *w = data;
    struct job *job = pr_list_entry(watcher, struct job, packing.watcher);
    bool given_back = job->core.waits_in == NULL;
    if (given_back)
        return;
    if (present)
        dlv_lane_has(w->lane, &job->core);
    else
        dlv_lane_lacks(&job->core);
    dlv_worker_touch(w);
}

struct dlv_unpacking *dlv_unpacking_new(struct dlv_worker *w)
{
    struct dlv_unpacking *u = pr_new(struct dlv_unpacking);
    u->dictionaries = dlv_dictionaries_new(pr_random_seed(), on_dictionary, w);
    u->unpacker = pr_unpacker_new();
    return u;
}

void dlv_unpacking_free(struct dlv_unpacking *u)
{
    for (size_t size = 0; size < ROOM_SIZES; size++)
        for (size_t i = 0; i < u->spares[size].n; i++)
            pr_buf_fini(&u->spares[size].items[i]);
    dlv_dictionaries_free(u->dictionaries);
    pr_unpacker_free(u->unpacker);
    pr_buf_fini(&u->chunk);
    pr_buf_fini(&u->look);
    pr_free(u);
}

void dlv_unpacking_tick(struct dlv_worker *w, pr_mono now) { dlv_dictionaries_tick(w->unpacking->dictionaries, now); }

/* ---- dictionaries ---- */

/* Empty: the chunk is not packed. */
static struct pr_slice id_of(const struct job *job, uint32_t seq)
{
    static const struct pack_id none;
    struct pr_slice ids = job->packing.with;
    if (seq >= ids.len / PACK_ID_LEN)
        return pr_slice(NULL, 0);
    struct pr_slice id = pr_slice(ids.ptr + (size_t)seq * PACK_ID_LEN, PACK_ID_LEN);
    return pr_slice_eq(id, pr_slice(none.bytes, PACK_ID_LEN)) ? pr_slice(NULL, 0) : id;
}

static struct pr_slice dictionary_of(const struct dlv_worker *w, const struct job *job, uint32_t seq)
{
    struct pr_slice id = id_of(job, seq);
    return id.len == 0 ? id : dlv_dictionaries_find(w->unpacking->dictionaries, id, pr_clock_now().mono);
}

static void request(struct dlv_worker *w, const struct job *job, struct wire_body_get what)
{
    struct wire_msg m = {.type = WIRE_BODY_GET, .body_get = what};
    m.body_get.shard = job->core.shard;
    m.body_get.msg_id = job->core.ref.msg_id;
    m.body_get.body_id = job->body_id;
    dlv_link_send(dlv_link_leader(w, job->core.shard), true, &m);
}

static void want(struct dlv_worker *w, const struct job *job, uint32_t seq)
{
    struct pr_slice id = id_of(job, seq);
    /* The dictionaries of a larger message would push each other out before they are used. */
    bool fits = job->mail.size_bytes <= dictionaries_limit(w) / 2;
    if (id.len > 0 && fits && dlv_dictionaries_want(w->unpacking->dictionaries, id, pr_clock_now().mono))
        request(w, job, (struct wire_body_get){.seq = seq, .dictionary = id});
}

void dlv_unpacking_expect(struct dlv_worker *w, const struct job *job)
{
    for (uint32_t seq = 0; seq < job->packing.with.len / PACK_ID_LEN; seq++)
        want(w, job, seq);
}

static void count_failure(const struct dlv_worker *w, uint32_t shard, uint64_t msg_id, const char *what)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(shard, msg_id, id);
    pr_warn(w->node->log, EV_DECOMPRESSION_FAILED, PR_S("id", id), PR_S("what", what));
    pr_metric_inc1(w->node->metrics, DM_UNPACKED, DM_UNPACKED_FAILED);
}

void dlv_unpacking_arrived(struct dlv_worker *w, const struct wire_body_chunk *answer)
{
    struct dlv_unpacking *u = w->unpacking;
    struct pr_buf content = {0};
    pr_metric_inc1(w->node->metrics, DM_DICTIONARIES, answer->found ? 0 : 1);
    if (!answer->found)
        return;
    if (pr_unpack(u->unpacker, pr_slice(NULL, 0), answer->bytes, &content) == 0)
        dlv_dictionaries_put(u->dictionaries, answer->dictionary, pr_buf_slice(&content), dictionaries_limit(w),
                             pr_clock_now().mono);
    else
        count_failure(w, answer->shard, answer->msg_id, "dictionary");
    pr_buf_fini(&content);
}

bool dlv_unpacking_is_packed(const struct job *job, uint32_t seq) { return id_of(job, seq).len > 0; }

bool dlv_unpacking_can(const struct dlv_worker *w, const struct job *job, uint32_t seq)
{
    return !job->packing.failed && dictionary_of(w, job, seq).len > 0;
}

void dlv_unpacking_ask(struct dlv_worker *w, const struct job *job, uint32_t seq)
{
    bool as_stored = dlv_unpacking_can(w, job, seq);
    if (!as_stored && dlv_unpacking_is_packed(job, seq)) {
        pr_metric_inc1(w->node->metrics, DM_UNPACKED, DM_UNPACKED_BY_SHARD);
        want(w, job, seq);
    }
    request(w, job, (struct wire_body_get){.seq = seq, .as_stored = as_stored});
}

void dlv_unpacking_watch(struct dlv_worker *w, struct job *job)
{
    struct pr_slice id = id_of(job, 0);
    if (id.len > 0)
        dlv_dictionaries_watch(w->unpacking->dictionaries, id, &job->packing.watcher);
    if (!dlv_unpacking_can(w, job, 0))
        dlv_lane_lacks(&job->core);
}

/* ---- originals ---- */

static bool unpack(struct dlv_worker *w, struct job *job, uint32_t seq, struct pr_slice packed, struct pr_buf *out)
{
    struct pr_slice dictionary = dictionary_of(w, job, seq);
    pr_buf_clear(out);
    if (dictionary.len > 0 && pr_unpack(w->unpacking->unpacker, dictionary, packed, out) == 0 &&
        (!job->mail.complete || out->len == job->mail.size_bytes)) {
        pr_metric_inc1(w->node->metrics, DM_UNPACKED, DM_UNPACKED_OK);
        return true;
    }
    job->packing.failed = true;
    if (dictionary.len > 0) { /* which of the two is damaged is not known */
        count_failure(w, job->core.shard, job->core.ref.msg_id, "content");
        dlv_dictionaries_drop(w->unpacking->dictionaries, id_of(job, seq));
        want(w, job, seq);
    }
    return false;
}

struct pr_slice dlv_unpacking_chunk(struct dlv_worker *w, struct job *job, uint32_t seq, struct pr_slice packed)
{
    struct pr_buf *out = &w->unpacking->chunk;
    return unpack(w, job, seq, packed, out) ? pr_buf_slice(out) : pr_slice(NULL, 0);
}

static size_t size_of_room(uint64_t bytes)
{
    size_t size = 0;
    while (size < ROOM_SIZES - 1 && ((size_t)ROOM_MIN << size) < bytes)
        size++;
    return size;
}

bool dlv_unpacking_open(struct dlv_worker *w, struct job *job)
{
    struct dlv_unpacking *u = w->unpacking;
    struct job_packing *p = &job->packing;
    size_t size = size_of_room(job->mail.size_bytes);
    struct spares *s = &u->spares[size];
    pr_list_remove(&p->watcher);
    if (s->n > 0) {
        p->original = s->items[--s->n];
        u->spare_bytes -= p->original.cap;
    } else {
        p->original = (struct pr_buf){.ptr = pr_malloc((size_t)ROOM_MIN << size), .cap = (size_t)ROOM_MIN << size};
    }
    return unpack(w, job, 0, p->packed, &p->original);
}

void dlv_unpacking_close(struct dlv_worker *w, struct job *job)
{
    struct dlv_unpacking *u = w->unpacking;
    struct job_packing *p = &job->packing;
    struct spares *s = &u->spares[size_of_room(p->original.cap)];
    pr_list_remove(&p->watcher);
    if (u->looked_at == job)
        u->looked_at = NULL;
    if (p->original.cap > 0 && s->n < SPARES_MAX && u->spare_bytes + p->original.cap <= spares_limit(w)) {
        u->spare_bytes += p->original.cap;
        s->items[s->n++] = p->original;
        pr_buf_init(&p->original);
    }
    pr_buf_fini(&p->original);
    p->packed = pr_slice(NULL, 0);
}

struct pr_slice dlv_unpacking_look(const struct dlv_worker *w, const struct job *job)
{
    struct dlv_unpacking *u = w->unpacking;
    if (job->packing.packed.len == 0)
        return job->mail.content;
    if (u->looked_at != job) {
        struct pr_slice dictionary = dictionary_of(w, job, 0);
        pr_buf_clear(&u->look);
        bool known = dictionary.len > 0 && pr_unpack(u->unpacker, dictionary, job->packing.packed, &u->look) == 0;
        u->looked_at = known ? job : NULL;
    }
    return pr_buf_slice(&u->look);
}
