/* ELSEWHERE lets the ingress store the message in another shard, so it must be final. An earlier hand-over may still be
 * on its way through the log, or this node may have been replaced as leader. So the token is looked up only when a
 * command that was proposed after the refusal has been applied. */
#include "scheduler/shard/mail/shard_elsewhere.h"

#include "common/wire/key_owners.h"
#include "scheduler/member/key_moves.h"
#include "scheduler/shard/campaigns/shard_readers.h"
#include "scheduler/shard/cluster/shard_life.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/storage/queue/tokens.h"

_Static_assert((int)KEYS_MOVE_MS > (int)FSM_DEDUP_MS, "a former owner is asked for as long as it remembers tokens");

static const struct wire_key_owners homes = {0};

static const struct wire_key_owners *owners_of(const struct shard *s)
{
    const struct cluster_map *known = s->map != NULL ? s->map : s->o.founding;
    return known != NULL ? &known->c.key_owners : &homes;
}

static struct wire_key_route route_of(const struct shard *s, const struct wire_token *token)
{
    return pr_wire_key_route(owners_of(s), s->o.n_homes, token);
}

bool sched_shard_owns_key(const struct shard *s, const struct wire_token *token)
{
    return route_of(s, token).owner == s->o.id;
}

/* A closed shard takes what no other can: its keys, the rest of a large message, callouts and events. */
bool sched_shard_takes(const struct shard *s, const struct wire_enqueue_item *it)
{
    if (it->only_asks)
        return false;
    if (it->request == 0)
        return sched_shard_is_open(s) || it->body_id != 0 || it->kind == MAIL_KIND_CALLOUT || it->heard.len > 0;
    /* The ingress may be ahead. The key cannot have moved on meanwhile, because that waits for this shard. */
    if (it->owners_since > owners_of(s)->since)
        return true;
    struct wire_key_route r = route_of(s, &it->token);
    return r.owner == s->o.id && (r.former == r.owner || it->owners_since == owners_of(s)->since);
}

/* A part does not say whether its message has a key. The keys of imported mail belong to the homes. */
bool sched_shard_takes_part(const struct shard *s, const struct wire_part *part)
{
    return sched_shard_is_open(s) || part->body_id != 0 || s->o.id < s->o.n_homes ||
           route_of(s, &part->token).owner == s->o.id;
}

enum wire_ack_status sched_shard_why_not(const struct shard *s, const struct wire_enqueue_item *it)
{
    /* Its copy of the record may be behind that of the ingress: then it would still take the key. */
    bool may_take = it->only_asks && route_of(s, &it->token).owner == s->o.id;
    return may_take ? WIRE_ACK_BUSY : WIRE_ACK_ELSEWHERE;
}

struct look_up {
    struct shard_asker asker;
    uint64_t request;
    enum wire_key_life life;
    enum wire_ack_status if_unknown;
    struct readers_id readers;
    uint64_t old_from_ms;
};
_Static_assert(sizeof(struct look_up) <= WAITER_DATA_MAX, "it is kept in its entry");

static struct look_up look_up_of(struct shard *s, const struct shard_asker *asker, const struct wire_enqueue_item *it,
                                 enum wire_ack_status if_unknown)
{
    const struct reader_search q = sched_shard_readers_of(s, it);
    return (struct look_up){*asker, it->request, it->key_life, if_unknown, q.own.id, q.old_from_ms};
}

static enum wire_ack_status answer_for(struct shard *s, const struct look_up *l, uint64_t *ret_msg_id)
{
    struct fsm_token first = {.life = l->life, .readers = {.own.id = l->readers, .old_from_ms = l->old_from_ms}};
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    memcpy(first.token.bytes, l->asker.token.bytes, sizeof first.token.bytes);
    pr_stage_lock(s->stage);
    int rc = pr_fsm_find_token(s->fsm, &first, now_ms);
    pr_stage_unlock(s->stage);
    if (rc != 0)
        return rc == PR_ENOTFOUND ? l->if_unknown : WIRE_ACK_BUSY;
    *ret_msg_id = first.msg_id;
    return first.request != 0 && l->request != 0 && first.request != l->request ? WIRE_ACK_TAKEN : WIRE_ACK_OK;
}

enum wire_ack_status sched_shard_answer_for_token(struct shard *s, const struct wire_enqueue_item *it,
                                                  enum wire_ack_status if_unknown, uint64_t *ret_msg_id)
{
    const struct look_up l = look_up_of(s, &(struct shard_asker){.token = it->token}, it, if_unknown);
    return answer_for(s, &l, ret_msg_id);
}

void sched_shard_answer_for_tokens(struct shard *s, const struct peer *from, const struct wire_enqueue_item *it)
{
    struct wire_enqueue_ack_item ack = {.token = it->token, .status = WIRE_ACK_OK};
    struct fsm_token t = {.life = it->key_life, .readers = sched_shard_readers_of(s, it)};
    struct pr_buf found = {0};
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    pr_stage_lock(s->stage);
    for (uint32_t i = 0; i < it->tokens.len / sizeof t.token.bytes; i++) {
        memcpy(t.token.bytes, it->tokens.ptr + i * sizeof t.token.bytes, sizeof t.token.bytes);
        int rc = pr_fsm_find_token(s->fsm, &t, now_ms);
        if (rc == 0) {
            pr_buf_le32(&found, i);
            pr_buf_le64(&found, t.msg_id);
            pr_buf_le64(&found, t.request);
        } else if (rc != PR_ENOTFOUND) {
            ack.status = WIRE_ACK_BUSY;
        }
    }
    pr_stage_unlock(s->stage);
    ack.found = pr_buf_slice(&found);
    if (it->key_life == WIRE_KEY_READER)
        ack.uncertain = sched_shard_readers_asked(s, it, &t.readers);
    sched_shard_acknowledge_now(s, from, &ack);
    pr_buf_fini(&found);
}

static void look_up(struct shard *s, void *data, int error)
{
    const struct look_up *l = data;
    uint64_t msg_id = 0;
    enum wire_ack_status status = sched_shard_ack_of_error(error);
    if (error == 0)
        status = answer_for(s, l, &msg_id);
    sched_shard_acknowledge(s, &l->asker, status, msg_id);
}

void sched_shard_turn_away(struct shard *s, const struct shard_asker *asker, const struct wire_enqueue_item *it)
{
    static const struct waiter_ops ops = {.size = sizeof(struct look_up), .ended = look_up};
    struct look_up l = look_up_of(s, asker, it, sched_shard_why_not(s, it));
    if (sched_shard_put(s, &(struct pr_row){ROW_NOTHING, .gone = true}, &ops, &l) != 0)
        look_up(s, &l, PR_ETOOBIG);
}
