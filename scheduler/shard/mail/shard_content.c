/* Whether a chunk's dictionary is there is decided when the chunk is applied, so the leader's guesses here can only
 * cost a command too many, or a second hand-over. */
#include "scheduler/shard/mail/shard_content.h"

#include "common/base/alloc.h"
#include "scheduler/shard/admin/shard_erase.h"
#include "scheduler/shard/mail/shard_unpack.h"
#include "scheduler/shard/mail/shard_unread.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/dictionary_rows.h"

struct shard_content {
    struct pr_map proposed; /* dictionaries on their way through the log, by the hash of their id */
};

/* ---- mail that arrives ---- */

/* It is stored, and no reap can be on its way. */
static bool will_stay(struct shard *s, struct pr_slice id)
{
    struct dictionary_use u;
    pr_stage_lock(s->stage);
    int rc = pr_dictionary_use_read(s->stage, id, &u);
    pr_stage_unlock(s->stage);
    return rc == 0 && (u.chunks > 0 || u.keep_ms > sched_shard_now(s).wall.ms);
}

struct proposal {
    uint64_t key;
    bool unreadable;
};

static void dictionary_applied(struct shard *s, void *data, const struct fsm_effect *f)
{
    const struct proposal *p = data;
    if (p->unreadable && f->status == FSM_DUPLICATE)
        sched_shard_retry_unread(s);
}

static void dictionary_ended(struct shard *s, void *data, int error)
{
    const struct proposal *p = data;
    (void)error;
    (void)pr_map_del(&s->content->proposed, p->key);
}

enum wire_ack_status sched_shard_take_packing(struct shard *s, const struct wire_packing *p)
{
    static const struct waiter_ops ops = {
        .size = sizeof(struct proposal), .applied = dictionary_applied, .ended = dictionary_ended};
    if (p->with.len == 0)
        return WIRE_ACK_OK;
    uint64_t key = pr_hash(p->with, 0);
    if ((p->dictionary.len == 0 && !sched_shard_is_damaged(s)) || pr_map_get(&s->content->proposed, key) != NULL)
        return WIRE_ACK_OK;
    unsigned good = pr_content_good_copies(sched_shard_reader(s), s->stage, p->with);
    if (p->dictionary.len == 0) /* no more mail is to depend on a damaged one */
        return good == DICTIONARY_COPIES ? WIRE_ACK_OK : WIRE_ACK_NO_DICTIONARY;
    if (good == DICTIONARY_COPIES && will_stay(s, p->with))
        return WIRE_ACK_OK;
    uint64_t body_id = sched_shard_next_id(s, sched_shard_now(s).wall);
    const struct cmd c = {.type = CMD_DICTIONARY, .dictionary = {p->with, p->dictionary, body_id}};
    int rc = pr_content_learn(sched_shard_reader(s), p->with, p->dictionary);
    if (rc == 0 && sched_shard_erase_refuses(s, p->with, pr_content_last(sched_shard_reader(s))))
        return WIRE_ACK_NO_DICTIONARY;
    if (rc != 0 || sched_shard_propose(s, &c, &ops, &(struct proposal){key, good == 0}) != 0)
        return WIRE_ACK_BUSY; /* the message is not at fault */
    (void)pr_map_put(&s->content->proposed, key, s);
    return WIRE_ACK_OK;
}

/* ---- mail that is stored ---- */

/* Takes the payload. */
static void send_chunk(struct shard *s, const struct peer *to, struct wire_msg *reply, struct pr_buf *payload)
{
    struct bus_out *o = pr_new(struct bus_out);
    o->to = *to;
    o->payload = *payload;
    pr_buf_init(payload);
    reply->body_chunk.bytes = pr_buf_slice(&o->payload);
    pr_wire_encode(reply, &o->header, &o->payload);
    pr_list_push_back(&sched_shard_out(s)->out, &o->link);
}

/* Only the record of the message says which of its chunks are packed. */
static int find_packing(struct shard *s, const struct wire_body_get *m, struct qread_msg *ret)
{
    *ret = (struct qread_msg){.body_id = m->body_id};
    if (pr_fsm_counters(s->fsm)->packing.dictionaries == 0)
        return 0;
    PR_TRY(pr_qread_message(s->stage, m->msg_id, &s->turn, ret));
    return ret->body_id == m->body_id ? 0 : PR_ENOTFOUND;
}

/* The chunk is in *ret_shared, a reference, or else in the payload. */
static int read_wanted(struct shard *s, const struct wire_body_get *m, struct wire_body_chunk *reply,
                       struct pr_buf *payload, struct pr_shared **ret_shared)
{
    struct qread_msg msg;
    if (m->dictionary.len > 0)
        return pr_content_dictionary(sched_shard_reader(s), s->stage, m->dictionary, payload);
    PR_TRY(find_packing(s, m, &msg));
    struct pr_slice with = pr_dictionary_of(msg.packed_with, m->seq);
    if (with.len > 0 && !m->as_stored)
        return sched_shard_read_chunk(s, &msg, m->seq, payload);
    reply->packed_with = with;
    *ret_shared = pr_qread_body_shared(s->stage, m->body_id, m->seq);
    return *ret_shared != NULL ? 0 : pr_qread_body(s->stage, m->body_id, m->seq, payload);
}

/* A deliverer that gets no dictionary asks for the plain chunk, and that decides what becomes of the message. */
void sched_shard_on_body_get(struct shard *s, const struct peer *from, const struct wire_body_get *m)
{
    struct wire_msg reply = {.type = WIRE_BODY_CHUNK};
    struct pr_buf payload = {0};
    struct pr_shared *shared = NULL;
    reply.body_chunk = (struct wire_body_chunk){
        .shard = s->o.id, .msg_id = m->msg_id, .body_id = m->body_id, .seq = m->seq, .dictionary = m->dictionary};
    int rc = read_wanted(s, m, &reply.body_chunk, &payload, &shared);
    reply.body_chunk.found = rc == 0;
    if (shared != NULL) {
        reply.body_chunk.bytes = shared->bytes;
        sched_bus_post_share(sched_shard_out(s), from, &reply, shared);
    } else if (rc == 0 || m->dictionary.len > 0 || sched_shard_chunk_unread(s, m, rc)) {
        send_chunk(s, from, &reply, &payload);
    }
    pr_buf_fini(&payload);
}

/* ---- the part ---- */

static void init(struct shard *s) { pr_map_init(&s->content->proposed, 0); }

static void fini(struct shard *s) { pr_map_fini(&s->content->proposed); }

const struct shard_part sched_shard_content_part = {SHARD_STATE(content), .init = init, .fini = fini};
