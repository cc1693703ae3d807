#include "scheduler/shard/mail/shard_backlog.h"

#include "common/base/alloc.h"
#include "common/base/lru.h"
#include "common/conf/delivery/pool_relay.h"
#include "scheduler/core/forecast.h"
#include "scheduler/shard/limits/shard_schedules.h"
#include "scheduler/shard/limits/shard_zero.h"
#include "scheduler/shard/mail/backlog.h"
#include "scheduler/shard/mail/shard_lifetime.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/tenure.h"

enum {
    TICK_MS = 200,
    BUDGETS_PER_MS = 10, /* a report that has read many budgets delays the next tick */
    ROOM_MS = 20,        /* a forecast is kept so long for each of its budgets */
    LASTING_MS = 10000,
    LINES_MAX = 2048,
    ROW_BYTES = 32 * 1024,
    /* The work of a recount is measured in rows. A pause of a millisecond for each follows it. */
    WORK_PER_TICK = 4096,
    WORK_PER_SEEK = 16,
    PAUSE_MIN_MS = 5000,
    PAUSE_MAX_MS = 5 * 60 * 1000,
    /* One message stands for so many neighbours that arrived in the same second. */
    SAMPLE_ROWS = 64,
};

/* The messages of one line. */
struct backlog_count {
    uint64_t id, messages, recounted;
    struct backlog_room room;
    pr_mono room_until;
};

struct backlog_recount {
    SHARD_ARRAY(uint32_t) flows; /* still to be read, the last one first */
    struct qread_sched_cursor cursor;
    uint64_t newest_id; /* later messages are counted when they arrive */
    uint64_t work;
    pr_mono next_at;
    struct backlog_count *sample;
    uint64_t sample_s, sample_rows;
};

struct shard_backlog {
    struct pr_lru counts; /* by sched_backlog_key */
    struct pr_map totals; /* by sched_backlog_id: struct wire_backlog, with only `here` and `elsewhere` */
    struct backlog_recount recount;
    bool complete; /* a recount has ended */
    bool tick_wanted;
    pr_mono tick_at;
    struct backlog_verdict verdict; /* of the last tick */
    pr_mono too_much_since;
};

static bool is_active(const struct shard *s)
{
    return s->leading && !s->failed && s->warmup != NULL && s->o.replicas != NULL;
}

static struct wire_backlog *total_of(struct shard_backlog *b, uint64_t id)
{
    struct wire_backlog *total = pr_map_get(&b->totals, id);
    if (total == NULL) {
        total = pr_new(struct wire_backlog);
        (void)pr_map_put(&b->totals, id, total);
    }
    return total;
}

/* NULL: no budget limits the row's mail. */
static struct backlog_count *count_of(struct shard *s, const struct qread_msg *msg, struct fsm_row row,
                                      struct backlog_line *ret_line)
{
    const struct flow_entry *f = pr_map_get(&s->flow_ids, row.flow_id);
    struct pr_now now = sched_shard_now(s);
    struct pr_buf key = {0};
    if (f == NULL || !sched_backlog_of_flow(s, f, ret_line))
        return NULL;
    if (row.attempt == 0 && row.due_ms / warmup_day_ms > now.wall.ms / warmup_day_ms)
        ret_line->release_day = row.due_ms / warmup_day_ms;
    struct qread_msg waiting = *msg;
    waiting.expiry_ms = sched_shard_last_expiry(s, msg);
    ret_line->expiry_ms = sched_forecast_last_opening((pr_wall){sched_shard_flow_expiry(s, &waiting, row.flow_id)}).ms;
    sched_backlog_key(ret_line, &key);
    struct backlog_count *c = pr_lru_peek(&s->backlog->counts, pr_buf_slice(&key));
    if (c == NULL && pr_lru_count(&s->backlog->counts) < LINES_MAX) {
        c = pr_lru_add(&s->backlog->counts, pr_buf_slice(&key), sizeof *c);
        c->id = sched_backlog_id(ret_line);
    }
    pr_buf_fini(&key);
    if (c != NULL && now.mono.ms >= c->room_until.ms) {
        c->room = sched_backlog_room(s, ret_line);
        c->room_until = pr_mono_add(now.mono, ROOM_MS * c->room.n_budgets);
    }
    return c == NULL || c->room.own == UINT64_MAX ? NULL : c;
}

static bool read_message(struct shard *s, uint64_t msg_id, struct qread_msg *ret)
{
    if (pr_qread_message(s->stage, msg_id, &s->turn, ret) != 0)
        return false;
    ret->expiry_ms = sched_shard_expiry_ms(s, ret->received_ms, ret->expiry_ms);
    return true;
}

/* ---- arrivals and results ---- */

static struct fsm_row row_of(const struct pr_qread_group *g)
{
    return (struct fsm_row){.flow_id = g->flow_id, .due_ms = g->due_ms, .attempt = g->attempt};
}

static int64_t overflow_of(const struct wire_backlog *b) { return (int64_t)(b->here + b->elsewhere - b->room); }

/* The backlog then stands for its pool, so that the ingress does not deduct the others a second time. */
static void deduct_others(const struct shard *s, struct wire_backlog *b)
{
    uint64_t others = sched_backlog_other_overflow(&s->backlog->verdict, b);
    b->shared_room -= PR_MIN(b->shared_room, others);
    if (others > 0)
        b->pool = b->id;
}

void sched_shard_backlog_add(struct shard *s, struct wire_enqueue_ack_item *ack)
{
    struct qread_msg msg;
    if (!is_active(s) || ack->status != WIRE_ACK_OK || !read_message(s, ack->msg_id, &msg) || msg.held)
        return;
    for (uint32_t i = 0; i < msg.n_groups; i++) {
        struct pr_qread_group group;
        struct backlog_line line;
        if (pr_qread_group(s->stage, msg.msg_id, (uint16_t)i, &s->turn, &group) != 0 || group.n_pending == 0)
            continue;
        struct backlog_count *c = count_of(s, &msg, row_of(&group), &line);
        if (c == NULL)
            continue;
        struct wire_backlog *total = total_of(s->backlog, c->id);
        if (!ack->repeated) {
            c->messages++;
            c->recounted += msg.msg_id > s->backlog->recount.newest_id;
            total->here++;
        }
        const struct wire_backlog b = {
            c->id, sched_backlog_pool_id(&line), total->here, total->elsewhere, c->room.own, c->room.shared};
        if (ack->backlog.id == 0 || overflow_of(&b) > overflow_of(&ack->backlog))
            ack->backlog = b;
    }
    deduct_others(s, &ack->backlog);
}

void sched_shard_backlog_remove(struct shard *s, const struct qread_msg *msg, const struct pr_qread_group *group)
{
    struct backlog_line line;
    struct backlog_count *c = is_active(s) ? count_of(s, msg, row_of(group), &line) : NULL;
    if (c == NULL || c->messages == 0)
        return;
    c->messages--;
    c->recounted -= c->recounted > 0;
    total_of(s->backlog, c->id)->here--;
}

/* ---- recounts ---- */

static void begin_recount(struct shard *s)
{
    struct backlog_recount *r = &s->backlog->recount;
    size_t it = 0;
    r->newest_id = sched_shard_next_id(s, sched_shard_now(s).wall);
    r->work = 0;
    for (const struct flow_entry *f; (f = pr_map_next(&s->flow_ids, &it, NULL)) != NULL;)
        if (pr_list_linked(&f->of_warmup))
            *SHARD_APPEND(r->flows) = f->flow_id;
    for (struct backlog_count *c = NULL; (c = pr_lru_newer(&s->backlog->counts, c)) != NULL;)
        c->recounted = 0;
}

static bool recount_row(void *data, const struct fsm_row *row)
{
    struct shard *s = data;
    struct backlog_recount *r = &s->backlog->recount;
    struct backlog_line line;
    struct qread_msg msg;
    uint64_t arrival_s = tenure_date_of_message(row->msg_id) / 1000;
    r->work++;
    if (r->sample_rows++ % SAMPLE_ROWS == 0 || arrival_s != r->sample_s) {
        r->sample = read_message(s, row->msg_id, &msg) ? count_of(s, &msg, *row, &line) : NULL;
        r->sample_s = arrival_s;
        r->work += WORK_PER_SEEK;
    }
    if (r->sample != NULL && row->msg_id <= r->newest_id)
        r->sample->recounted++;
    return true;
}

static void end_recount(struct shard_backlog *b, pr_mono now)
{
    for (struct backlog_count *c = pr_lru_oldest(&b->counts), *next; c != NULL; c = next) {
        next = pr_lru_newer(&b->counts, c);
        c->messages = c->recounted;
        if (c->messages == 0)
            pr_lru_remove(&b->counts, c);
    }
    b->recount.next_at = pr_mono_add(now, PR_MIN(PAUSE_MIN_MS + b->recount.work, (uint64_t)PAUSE_MAX_MS));
    b->complete = true;
}

/* After a deletion the shard has fewer rows than were counted. */
static bool is_outdated(const struct shard *s)
{
    struct sched_stats stats;
    uint64_t counted = 0;
    sched_stats(s->sched, &stats);
    for (const struct backlog_count *c = NULL; (c = pr_lru_newer(&s->backlog->counts, c)) != NULL;)
        counted += c->messages;
    return stats.uncounted == 0 && stats.rows < counted - counted / 16;
}

static void recount(struct shard *s, pr_mono now)
{
    struct backlog_recount *r = &s->backlog->recount;
    if (r->flows.n == 0 && now.ms < r->next_at.ms && !is_outdated(s))
        return;
    if (r->flows.n == 0)
        begin_recount(s);
    for (uint64_t limit = r->work + WORK_PER_TICK; r->flows.n > 0 && r->work < limit; r->work += WORK_PER_SEEK) {
        uint64_t next_due_ms = UINT64_MAX;
        r->sample_rows = 0;
        int rc = pr_qread_sched(s->stage, r->flows.items[r->flows.n - 1], &r->cursor, UINT64_MAX, SCHED_SCAN_MAX,
                                recount_row, s, &next_due_ms);
        if (rc != 0 || next_due_ms == UINT64_MAX) {
            r->flows.n--;
            r->cursor = (struct qread_sched_cursor){0};
        }
    }
    if (r->flows.n == 0)
        end_recount(s->backlog, now);
}

/* ---- life ---- */

/* Publishes this shard's counts, and reads those of the others. */
static void exchange(struct shard *s)
{
    struct shard_backlog *b = s->backlog;
    struct pr_slice name = pr_arena_format(&s->turn, "%u", s->o.id);
    struct backlog_lines others = sched_backlog_read(s, name);
    struct pr_buf row = {0};
    pr_map_fini_all(&b->totals);
    for (size_t i = 0; i < others.n; i++)
        total_of(b, sched_backlog_id(&others.of[i]))->elsewhere += others.of[i].messages;
    for (const struct backlog_count *c = NULL; (c = pr_lru_newer(&b->counts, c)) != NULL;) {
        total_of(b, c->id)->here += c->messages;
        if (c->messages > 0 && row.len < ROW_BYTES) {
            pr_buf_add(&row, pr_lru_key(c));
            pr_buf_le64(&row, c->messages);
        }
    }
    if (b->complete)
        sched_shard_zero_update(s, ROW_BACKLOG, name, pr_buf_slice(&row));
    pr_buf_fini(&row);
}

static bool can_read_budgets(struct shard *s)
{
    struct shard_zero z;
    return sched_shard_zero_enter(s, &z) && sched_shard_zero_leave(s, &z);
}

static void tick(struct shard *s)
{
    struct shard_backlog *b = s->backlog;
    b->tick_wanted = is_active(s);
    if (!b->tick_wanted || pr_clock_now().mono.ms < b->tick_at.ms)
        return;
    pr_mono now = pr_clock_now().mono;
    if (!can_read_budgets(s)) { /* a recount would find no limited mail, and publish that */
        b->tick_at = pr_mono_add(now, TICK_MS);
        return;
    }
    recount(s, now);
    exchange(s);
    if (!b->verdict.too_much)
        b->too_much_since = now;
    pr_map_fini_all(&b->verdict.sums);
    if (s->o.id == 0 || pr_config_has_pool_relays(s->config))
        b->verdict = sched_backlog_judge(s, pr_mono_since(now, b->too_much_since) >= LASTING_MS);
    b->tick_at = pr_mono_add(now, TICK_MS + b->verdict.n_budgets / BUDGETS_PER_MS);
    b->tick_wanted = b->recount.flows.n > 0;
}

static pr_mono tick_at(const struct shard *s) { return s->backlog->tick_wanted ? s->backlog->tick_at : PR_MONO_NEVER; }

static void init(struct shard *s)
{
    *s->backlog = (struct shard_backlog){0};
    pr_lru_init(&s->backlog->counts, 0, NULL);
    pr_map_init(&s->backlog->totals, 0);
    pr_map_init(&s->backlog->verdict.sums, 0);
}

static void forget(struct shard *s)
{
    pr_lru_clear(&s->backlog->counts);
    pr_map_fini_all(&s->backlog->totals);
    pr_map_fini_all(&s->backlog->verdict.sums);
    pr_free(s->backlog->recount.flows.items);
    init(s);
}

const struct shard_part sched_shard_backlog_part = {
    SHARD_STATE(backlog), .init = init,        .fini = forget,      .flush = tick,
    .flush_at = tick_at,  .step_down = forget, .configure = forget,
};
