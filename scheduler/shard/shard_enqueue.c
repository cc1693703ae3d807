/* Mail from ingresses. ENQUEUE items become commands: this makes the ids and reserves capacity with the core, so that
 * the jobs are issued in the same entry. PARTs of large bodies are handled likewise. Acknowledgements are sent after
 * the commit, one message per lane and turn. Refusals are answered at once, before anything is stored. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/address.h"
#include "common/wire/version.h"
#include "scheduler/shard/shard_timing.h"

static const uint64_t UPLOAD_LIFETIME_MS = 60 * 60 * 1000;

static bool peer_eq(const struct peer *a, const struct peer *b)
{
    return a->bulk == b->bulk && a->routing_len == b->routing_len && memcmp(a->routing, b->routing, a->routing_len) == 0;
}

static struct ack_list *acks_of(struct shard *s, const struct peer *to)
{
    for (size_t i = 0; i < s->n_acks; i++)
        if (peer_eq(&s->acks[i].peer, to))
            return &s->acks[i];
    if (s->n_acks == s->cap_acks) {
        s->cap_acks = s->cap_acks == 0 ? 4 : s->cap_acks * 2;
        s->acks = pr_realloc(s->acks, s->cap_acks * sizeof *s->acks);
    }
    s->acks[s->n_acks] = (struct ack_list){.peer = *to};
    return &s->acks[s->n_acks++];
}

static void acknowledge(struct shard *s, const struct peer *to, const struct wire_token *token,
                        enum wire_ack_status status, uint64_t msg_id, uint64_t bytes)
{
    struct ack_list *a = acks_of(s, to);
    if (a->n == a->cap) {
        a->cap = a->cap == 0 ? 64 : a->cap * 2;
        a->items = pr_realloc(a->items, a->cap * sizeof *a->items);
    }
    a->items[a->n++] = (struct wire_enqueue_ack_item){*token, status, msg_id};
    a->bytes += bytes;
}

void sched_shard_flush_acks(struct shard *s)
{
    for (size_t i = 0; i < s->n_acks; i++) {
        struct ack_list *a = &s->acks[i];
        s->enqueue_bytes += a->bytes;
        for (size_t at = 0; at < a->n; at += WIRE_BATCH_MAX) {
            struct wire_msg m = {.type = WIRE_ENQUEUE_ACK,
                                 .enqueue_ack = {s->o.id, s->enqueue_bytes, a->items + at,
                                                 PR_MIN(a->n - at, (size_t)WIRE_BATCH_MAX)}};
            sched_bus_post_add(sched_shard_out(s), &a->peer, &m);
        }
        pr_free(a->items);
    }
    s->n_acks = 0;
}

void sched_shard_enqueue_done(struct shard *s, struct waiter *w, enum wire_ack_status status, uint64_t msg_id)
{
    if (s->leading)
        for (size_t i = 0; i < w->n_reserved; i++)
            sched_propose_abort(s->sched, sched_shard_now(s), &w->reserved[i]);
    w->n_reserved = 0;
    acknowledge(s, &w->peer, &w->token, status, msg_id, w->size_bytes);
}

static enum wire_ack_status refusal(const struct shard *s, const struct wire_enqueue_item *it)
{
    unsigned level = atomic_load_explicit(&s->admission, memory_order_relaxed);
    if (!s->leading)
        return WIRE_ACK_NOT_LEADER;
    if (level >= 4)
        return WIRE_ACK_FULL;
    /* A message whose body is stored already adds little, and cannot go to another shard. */
    bool crowded = it->body_id == 0 && s->gathered_bytes > s->shares.gathered_bytes;
    if (level >= 3 || (level >= 2 && it->class_ == MAIL_CLASS_BULK) || crowded)
        return WIRE_ACK_BUSY;
    if (it->body.len > CMD_BODY_CHUNK_MAX || it->n_groups > CMD_GROUPS_MAX || it->envelope.len > CMD_ENVELOPE_MAX)
        return WIRE_ACK_INVALID;
    return WIRE_ACK_OK;
}

/* Reserves capacity for groups that can be sent at once. All groups issued in one command must go to the same lane,
 * because the command names one holder. */
static void reserve(struct shard *s, const struct wire_enqueue_item *it, struct cmd_enqueue *c, struct waiter *w,
                    struct pr_now now)
{
    struct sched_ref refs[ISSUE_REFS_MAX];
    struct lane_facts *holder = NULL;
    size_t n = 0;
    for (uint32_t g = 0; g < c->n_groups && n < ISSUE_REFS_MAX; g++) {
        struct flow_entry *f = sched_shard_flow_find(s, it->class_, it->tenant, c->pool, it->groups[g].domain);
        struct sched_issue issue;
        struct sched_row row = {.key = {.due_ms = c->groups[g].due_ms, .msg_id = c->msg_id, .group = g},
                                .n_rcpts = c->groups[g].n_rcpts,
                                .size_bytes = c->size_bytes};
        if (f == NULL || f->dropping)
            continue;
        row.flow = f->flow_id;
        if (sched_propose(s->sched, now, &row, holder == NULL ? 0 : holder->lane_id, &issue) != 0)
            continue;
        holder = pr_map_get(&s->lanes, issue.lane);
        pr_assert(holder != NULL);
        c->groups[g].attempt_id = issue.ref.attempt_id;
        refs[n++] = issue.ref;
    }
    if (n == 0)
        return;
    c->issue_node = pr_slice(holder->node, holder->node_len);
    c->issue_boot_id = holder->boot_id;
    c->issue_lane = holder->lane;
    w->reserved = pr_memdup(refs, n * sizeof refs[0]);
    w->n_reserved = n;
}

/* Mail with the null sender, mostly reports, has its own lifetime. */
static uint64_t lifetime_of(struct shard *s, const struct wire_enqueue_item *it)
{
    struct mail_envelope e;
    const struct pr_config *c = s->config;
    if (it->lifetime_ms > 0)
        return it->lifetime_ms;
    uint64_t lifetime = pr_config_lifetime(c, pr_mail_tenant_of(it->tenant), it->class_);
    if (c->queue.bounce_lifetime_ms == lifetime || pr_wire_envelope_decode(it->envelope, &s->turn, &e) != 0)
        return lifetime;
    return e.sender.len == 0 ? c->queue.bounce_lifetime_ms : lifetime;
}

/* The envelope is decoded only if there are pools. */
struct pr_slice sched_shard_draw_sources(struct shard *s, const struct wire_enqueue_item *it)
{
    struct mail_envelope e;
    struct pr_buf drawn = {0};
    struct pr_pool_ask ask = {.pool = it->pool, .tenant = pr_mail_tenant_of(it->tenant), .n_domains = it->n_groups, .random = pr_rng_next(&s->rng)};
    if (s->config->n_pools == 0)
        return it->pool;
    struct pr_slice *domains = pr_arena_alloc(&s->turn, it->n_groups * sizeof *domains);
    for (size_t g = 0; g < it->n_groups; g++)
        domains[g] = it->groups[g].domain;
    ask.domains = domains;
    if (pr_wire_envelope_decode(it->envelope, &s->turn, &e) == 0) {
        size_t at = pr_slice_rfind(e.sender, '@');
        struct pr_buf domain = {0};
        if (at != SIZE_MAX)
            pr_mail_domain_normalize(pr_slice_from(e.sender, at + 1), &domain);
        ask.sender_domain = pr_arena_dup(&s->turn, pr_buf_slice(&domain));
        pr_buf_fini(&domain);
    }
    pr_config_draw(s->config, &ask, &drawn);
    struct pr_slice kept = pr_arena_dup(&s->turn, pr_buf_slice(&drawn));
    pr_buf_fini(&drawn);
    return kept;
}

/* In the same entry of the log, so that the message is never seen without its hold. */
static void hold_at_once(struct shard *s, uint64_t msg_id)
{
    const struct cmd_attempt_ref ref = {.msg_id = msg_id};
    s->same_entry = true;
    sched_shard_again_propose(s, CMD_HOLD, &ref);
    s->same_entry = false;
}

static void enqueue_item(struct shard *s, const struct peer *from, const struct wire_enqueue_item *it, struct pr_shared *large)
{
    struct pr_now now = sched_shard_now(s);
    struct cmd_group *groups = pr_arena_zalloc(&s->turn, it->n_groups * sizeof *groups);
    struct waiter w = {.kind = WAIT_ENQUEUE, .peer = *from, .token = it->token, .size_bytes = it->size_bytes, .api = it->api,
                       .callout = it->size_bytes <= 2 /* an empty line; mail has a Received field at least */};
    for (size_t g = 0; g < it->n_groups; g++)
        groups[g] = (struct cmd_group){.domain = it->groups[g].domain,
                                       .encoded = it->groups[g].encoded,
                                       .n_rcpts = it->groups[g].n_rcpts};
    const struct mail_rcpt **originals = NULL;
    size_t n_originals = sched_shard_expand(s, it, groups, &originals);
    struct shard_times times = sched_shard_times(s, it->envelope, now.wall.ms);
    struct cmd c = {.type = CMD_ENQUEUE,
                    .enqueue = {.msg_id = sched_shard_next_id(s, now.wall),
                                .received_ms = now.wall.ms,
                                .class_ = it->class_,
                                .tenant = it->tenant,
                                .pool = sched_shard_draw_sources(s, it),
                                .envelope = it->envelope,
                                .size_bytes = it->size_bytes,
                                .body = it->body,
                                .body_id = it->body_id,
                                .n_chunks = it->n_chunks,
                                .groups = groups,
                                .n_groups = (uint32_t)it->n_groups,
                                .request = sched_shard_may_use(s, WIRE_LEVEL_REQUEST) ? it->request : 0}};
    c.enqueue.request_row = c.enqueue.request != 0 && sched_shard_may_use(s, WIRE_LEVEL_ISOLATION);
    memcpy(c.enqueue.token.bytes, it->token.bytes, sizeof c.enqueue.token.bytes);
    sched_shard_schedule(s, &times, now.wall.ms, lifetime_of(s, it), &c.enqueue, groups);
    sched_shard_note_received(s, &c.enqueue);
    if (!it->hold && times.release_ms == 0)
        reserve(s, it, &c.enqueue, &w, now);
    if (sched_shard_propose(s, &c, &w) != 0) {
        sched_shard_enqueue_done(s, &w, WIRE_ACK_INVALID, 0);
        pr_free(w.reserved);
    } else {
        sched_shard_batch_twin(s, large);
        if (it->hold)
            hold_at_once(s, c.enqueue.msg_id);
        sched_shard_report_expanded(s, &c.enqueue, originals, n_originals);
    }
}

struct pr_slice sched_shard_flow_tenant(struct shard *s, struct pr_slice tenant, struct pr_slice campaign)
{
    struct pr_buf both = {0};
    if (campaign.len == 0 || !sched_shard_may_use(s, WIRE_LEVEL_CAMPAIGN))
        return tenant;
    pr_mail_flow_campaign(tenant, campaign, &both);
    struct pr_slice kept = pr_arena_dup(&s->turn, pr_buf_slice(&both));
    pr_buf_fini(&both);
    return kept;
}

void sched_shard_on_enqueue(struct shard *s, const struct peer *from, const struct wire_enqueue *m, struct pr_shared *large)
{
    for (size_t i = 0; i < m->n; i++) {
        m->items[i].tenant = sched_shard_flow_tenant(s, m->items[i].tenant, m->items[i].campaign);
        enum wire_ack_status no = refusal(s, &m->items[i]);
        if (no != WIRE_ACK_OK)
            acknowledge(s, from, &m->items[i].token, no, 0, m->items[i].size_bytes);
        else if (m->items[i].heard.len > 0)
            sched_shard_take_heard(s, from, &m->items[i]);
        else
            enqueue_item(s, from, &m->items[i], large);
    }
}

void sched_shard_part_done(struct shard *s, const struct waiter *w, enum wire_ack_status status)
{
    struct wire_msg m = {.type = WIRE_PART_ACK,
                         .part_ack = {.shard = s->o.id, .token = w->token, .body_id = w->body_id, .seq = w->seq,
                                      .status = status}};
    sched_bus_post_add(sched_shard_out(s), &w->peer, &m);
}

void sched_shard_on_part(struct shard *s, const struct peer *from, const struct wire_part *m, struct pr_shared *large)
{
    struct pr_now now = sched_shard_now(s);
    struct waiter w = {.kind = WAIT_PART, .peer = *from, .token = m->token, .body_id = m->body_id, .seq = m->seq};
    struct wire_enqueue_item probe = {.class_ = MAIL_CLASS_NORMAL};
    enum wire_ack_status no = refusal(s, &probe);
    if (no != WIRE_ACK_OK) {
        sched_shard_part_done(s, &w, no);
        return;
    }
    if (w.body_id == 0)
        w.body_id = sched_shard_next_id(s, now.wall);
    if (m->seq == 0)
        sched_shard_note_upload(s, w.body_id, m->bytes);
    struct cmd c = {.type = CMD_PART,
                    .part = {.body_id = w.body_id,
                             .seq = m->seq,
                             .reap_ms = now.wall.ms + UPLOAD_LIFETIME_MS,
                             .bytes = m->bytes}};
    if (sched_shard_propose(s, &c, &w) != 0)
        sched_shard_part_done(s, &w, WIRE_ACK_INVALID);
    else
        sched_shard_batch_twin(s, large);
}
