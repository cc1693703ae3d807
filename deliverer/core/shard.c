/* Shards: the highest term seen (older ones are refused), when the leader last spoke, the jobs held for each, and
 * unacknowledged results.
 *
 * A result waits in `unsent`, moves to `sent` when it is sent, and back after retry_ms without an acknowledgement. A
 * new term moves all of them back at once. The interval doubles while nothing is acknowledged. */
#include "common/base/assert.h"
#include "deliverer/core/lane_internal.h"

struct dlv_shard *dlv_shard_get(struct dlv_lane *l, uint32_t number)
{
    if (number >= DLV_SHARDS_MAX)
        return NULL;
    if (l->shards[number] == NULL) {
        struct dlv_shard *s = pr_new(struct dlv_shard);
        s->number = number;
        s->node = DLV_NO_NODE;
        s->retry_ms = l->o.result_retry_ms;
        pr_map_init(&s->past, l->o.seed);
        pr_map_init(&s->lines, l->o.seed);
        pr_list_init(&s->jobs);
        pr_list_init(&s->unsent);
        pr_list_init(&s->sent);
        l->shards[number] = s;
        l->shards_end = PR_MAX(l->shards_end, number + 1);
    }
    return l->shards[number];
}

static uint64_t index_key(uint32_t shard, const struct dlv_ref *ref)
{
    return pr_hash_u64(ref->msg_id ^ pr_hash_u64(ref->attempt_id ^ pr_hash_u64((uint64_t)shard << 32 | ref->group)));
}

static bool same_ref(const struct dlv_ref *a, const struct dlv_ref *b)
{
    return a->msg_id == b->msg_id && a->group == b->group && a->attempt_id == b->attempt_id;
}

void dlv_index_put(struct dlv_lane *l, struct dlv_job *job)
{
    job->chain = pr_map_put(&l->index, index_key(job->shard, &job->ref), job);
}

void dlv_index_del(struct dlv_lane *l, struct dlv_job *job)
{
    uint64_t key = index_key(job->shard, &job->ref);
    struct dlv_job *head = pr_map_get(&l->index, key);
    if (head == job) {
        (void)pr_map_del(&l->index, key);
        if (job->chain != NULL)
            (void)pr_map_put(&l->index, key, job->chain);
        return;
    }
    while (head->chain != job)
        head = head->chain;
    head->chain = job->chain;
}

struct dlv_job *dlv_lane_find(const struct dlv_lane *l, uint32_t shard, const struct dlv_ref *ref)
{
    struct dlv_job *job = pr_map_get(&l->index, index_key(shard, ref));
    while (job != NULL && (job->shard != shard || !same_ref(&job->ref, ref)))
        job = job->chain;
    return job;
}

static void resend_all(struct dlv_shard *s)
{
    struct pr_list *node;
    while ((node = pr_list_first(&s->sent)) != NULL) {
        pr_list_remove(node);
        pr_list_push_back(&s->unsent, node);
    }
}

static void mark_spoken(struct dlv_shard *s, pr_mono now)
{
    s->contact = now;
    s->led = true;
    s->silent = false;
}

void dlv_shard_unled(struct dlv_lane *l, struct dlv_shard *s)
{
    s->moves = s->moves || (s->led && l->drained);
    s->led = false;
    dlv_lane_gate_lost(l, s->number);
}

/* Refuses older terms, before anything is sent in the new one. */
static void raise_term(struct dlv_lane *l, struct dlv_shard *s, uint64_t term)
{
    s->term = term;
    dlv_shard_unled(l, s);
    dlv_credit_begin(l, s);
}

void dlv_shard_seen(struct dlv_lane *l, struct dlv_shard *s, uint64_t term)
{
    if (term > s->term)
        raise_term(l, s, term);
}

bool dlv_lane_hears(struct dlv_lane *l, uint32_t node, uint32_t shard, uint64_t term, bool leader, pr_mono now)
{
    struct dlv_shard *s = dlv_shard_get(l, shard);
    if (s == NULL)
        return false;
    if (!leader) {
        if (s->led && s->node == node)
            dlv_shard_unled(l, s);
        return false;
    }
    if (term < s->term || term == 0)
        return false;
    dlv_shard_seen(l, s, term);
    bool first = !s->led;
    if (!first && s->node != node)
        return false; /* a term has one leader: the node that spoke first is believed */
    s->node = node;
    mark_spoken(s, now);
    if (first) {
        s->retry_ms = l->o.result_retry_ms;
        resend_all(s);
    }
    return first;
}

uint32_t dlv_lane_leader(const struct dlv_lane *l, uint32_t shard)
{
    const struct dlv_shard *s = shard < DLV_SHARDS_MAX ? l->shards[shard] : NULL;
    return s != NULL && s->led ? s->node : DLV_NO_NODE;
}

void dlv_lane_contact(struct dlv_lane *l, uint32_t shard, uint64_t term, pr_mono now)
{
    struct dlv_shard *s = dlv_shard_get(l, shard);
    if (s != NULL && s->led && term == s->term)
        mark_spoken(s, now);
}

unsigned dlv_lane_node_lives(struct dlv_lane *l, uint32_t node, pr_mono now)
{
    unsigned busy = 0;
    for (unsigned i = 0; i < l->shards_end; i++) {
        struct dlv_shard *s = l->shards[i];
        if (s == NULL || !s->led || s->node != node)
            continue;
        mark_spoken(s, now);
        busy += !pr_list_empty(&s->jobs);
    }
    return busy;
}

uint64_t dlv_lane_term(const struct dlv_lane *l, uint32_t shard)
{
    return shard < DLV_SHARDS_MAX && l->shards[shard] != NULL ? l->shards[shard]->term : 0;
}

struct dlv_job *dlv_lane_shard_next(struct dlv_lane *l, uint32_t shard, const struct dlv_job *after)
{
    struct dlv_shard *s = shard < l->shards_end ? l->shards[shard] : NULL;
    if (s == NULL)
        return NULL;
    struct pr_list *node = after == NULL ? s->jobs.next : after->of_shard.next;
    return node == &s->jobs ? NULL : pr_list_entry(node, struct dlv_job, of_shard);
}

void dlv_shard_result(struct dlv_lane *l, struct dlv_job *job)
{
    pr_list_push_back(&l->shards[job->shard]->unsent, &job->link);
}

struct dlv_job *dlv_lane_next_result(struct dlv_lane *l, pr_mono now)
{
    for (unsigned i = 0; i < l->shards_end; i++) {
        struct dlv_shard *s = l->shards[l->result_turn % l->shards_end];
        struct pr_list *node = s == NULL || !s->led ? NULL : pr_list_pop_front(&s->unsent);
        if (node != NULL) {
            struct dlv_job *job = pr_list_entry(node, struct dlv_job, link);
            pr_list_push_back(&s->sent, node);
            job->sent = now;
            return job;
        }
        l->result_turn++;
    }
    return NULL;
}

struct dlv_job *dlv_lane_ack(struct dlv_lane *l, uint32_t shard, const struct dlv_ref *ref)
{
    struct dlv_job *job = dlv_lane_find(l, shard, ref);
    if (job == NULL || job->phase != DLV_PHASE_DONE)
        return NULL;
    l->shards[shard]->retry_ms = l->o.result_retry_ms;
    dlv_index_del(l, job);
    pr_list_remove(&job->link);
    pr_list_remove(&job->of_shard);
    l->n_done--;
    l->n_jobs--;
    return job;
}

static void retry_results(struct dlv_shard *s, pr_mono now)
{
    struct pr_list *node;
    bool late = false;
    while ((node = pr_list_first(&s->sent)) != NULL) {
        struct dlv_job *job = pr_list_entry(node, struct dlv_job, link);
        if (pr_mono_since(now, job->sent) < s->retry_ms)
            break;
        pr_list_remove(node);
        pr_list_push_back(&s->unsent, node);
        late = true;
    }
    if (late && s->retry_ms < RESULT_RETRY_MAX_MS)
        s->retry_ms *= 2;
}

/* T_self is over: the shard's leader may soon take this lane for dead, so none of the shard's jobs start any more. */
static void return_unstarted(struct dlv_lane *l, struct dlv_shard *s)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &s->jobs)
    {
        struct dlv_job *job = pr_list_entry(it, struct dlv_job, of_shard);
        if (job->phase == DLV_PHASE_READY)
            dlv_job_return(l, job, DLV_RETURN_NO_SLOT);
    }
}

static void touch_started(struct dlv_lane *l, struct dlv_shard *s)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &s->jobs)
    {
        struct dlv_job *job = pr_list_entry(it, struct dlv_job, of_shard);
        if (job->phase == DLV_PHASE_STARTED)
            dlv_dest_touch(l, job->dest);
    }
}

void dlv_shards_tick(struct dlv_lane *l, pr_mono now)
{
    for (unsigned i = 0; i < l->shards_end; i++) {
        struct dlv_shard *s = l->shards[i];
        if (s == NULL)
            continue;
        retry_results(s, now);
        uint64_t quiet = pr_mono_since(now, s->contact);
        if (quiet >= l->o.self_ms) {
            s->silent = true;
            return_unstarted(l, s);
        }
        if (quiet >= l->o.self_ms + SELF_ABORT_MS)
            touch_started(l, s);
    }
}
