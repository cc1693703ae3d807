#include "scheduler/events/webhooks/led_shards.h"

#include "common/base/array.h"
#include "common/sys/clock.h"
#include "scheduler/events/event_json.h"
#include "scheduler/events/event_traits.h"
#include "scheduler/events/follower.h"
#include "scheduler/events/retention.h"
#include "scheduler/shard/customers.h"
#include "scheduler/shard/tenure.h"

enum { HORIZON_MS = 1000, WRITE_AGAIN_MS = 1000, STEP_BYTES = 128 << 10 };

/* ---- the log ---- */

struct reading {
    const struct led_shards *l;
    struct fanout_scan *scan;
    const struct event *event;
    struct tenure_cache tenures;
};

static void write_event(const void *data, struct pr_buf *out)
{
    const struct reading *r = data;
    const struct event shown = sched_event_for_tenant(r->event);
    sched_event_json(r->l->rules, r->scan->shard, &shown, out);
}

static enum log_verdict on_event(void *data, const struct shard_log *log, const struct event *e)
{
    struct reading *r = data;
    if (tenure_date_of_event(e) < sched_tenure_cached_ms(&r->tenures, e->envelope->tenant))
        return LOG_NEXT;
    const struct fanout_event offered = {.number = e->number,
                                         .time = {e->time_ms + (uint64_t)log->ahead_ms},
                                         .kind = e->kind,
                                         .tenant = e->envelope->tenant,
                                         .write = write_event,
                                         .data = r};
    r->event = e;
    return sched_fanout_offer(r->scan, &offered) ? LOG_NEXT : LOG_FULL;
}

void sched_led_shards_read(const struct led_shards *l, struct fanout_scan *scan)
{
    struct reading r = {.l = l, .scan = scan, .tenures.replicas = l->node->shards};
    struct log_step step = {.take = on_event, .data = &r, .max_bytes = STEP_BYTES, .until = scan->until};
    scan->more = sched_follow_log(&step, l->node->shards, scan->shard, &scan->from) == 0 && step.more;
    scan->missed = step.missed;
}

uint64_t sched_led_shards_number_at(const struct led_shards *l, uint32_t shard, pr_wall time)
{
    uint64_t number;
    int rc = sched_position_resolve(sched_shard_log(l->node->shards, shard), POSITION_SINCE + time.ms, &number);
    return rc == 0 ? number : 1;
}

/* ---- rows ---- */

static void end_writes(struct led_shard *s)
{
    while (s->n_writes > 0)
        sched_admin_request_unref(s->writes[--s->n_writes]);
}

static void start_writes(struct led_shard *s, struct shard *shard)
{
    struct pr_slice rest = pr_buf_slice(&s->rows), key, value;
    struct pr_arena arena = {0};
    while (pr_get_len16(&rest, &key) == 0 && pr_get_len16(&rest, &value) == 0) {
        const struct pr_row row = pr_row_at(key, value);
        const struct cmd c = pr_row_command(&row, &arena);
        PR_ARRAY_GROW(s->writes, s->n_writes, s->cap_writes, 4);
        s->writes[s->n_writes++] = sched_events_write_start(shard, &c);
    }
    pr_arena_fini(&arena);
}

/* PR_ETIMEOUT: some are under way. */
static int outcome_of_writes(const struct led_shard *s)
{
    int outcome = 0;
    for (size_t i = s->n_writes; i-- > 0 && outcome != PR_ETIMEOUT;) {
        int rc = sched_admin_request_wait(s->writes[i], 0);
        outcome = rc != 0 ? rc : outcome;
    }
    return outcome;
}

static void store(struct led_shards *l, uint32_t shard, pr_mono now)
{
    struct led_shard *s = &l->of[shard];
    if (s->n_writes > 0) {
        int rc = outcome_of_writes(s);
        if (rc == PR_ETIMEOUT)
            return;
        end_writes(s);
        s->next_write = pr_mono_add(now, rc == 0 ? 0 : WRITE_AGAIN_MS);
        if (rc == 0) {
            pr_buf_clear(&s->rows);
            sched_fanout_rows_stored(l->core, shard);
        }
    }
    if (s->rows.len == 0)
        sched_fanout_rows(l->core, shard, &s->rows);
    if (now.ms >= s->next_write.ms)
        start_writes(s, l->node->shards->of[shard]);
}

uint64_t sched_webhooks_needed(const struct event_node *n, uint32_t shard)
{
    struct cust_totals totals;
    struct pr_arena arena = {0};
    struct pr_row row = pr_row_at(PR_SLICE_LIT(FANOUT_POSITION_ROW), PR_SLICE_LIT(""));
    bool known = sched_customers_totals(n->customers, &totals) == 0;
    if (known && totals.count[CUST_WEBHOOK] == 0)
        return UINT64_MAX;
    int rc = pr_row_read(sched_shard_stage(n->shards->of[shard]), &row, &arena);
    uint64_t needed = rc == PR_ENOTFOUND && !known ? UINT64_MAX : sched_fanout_needed(row.bytes);
    pr_arena_fini(&arena);
    return needed;
}

/* ---- leading ---- */

/* 0: this node does not lead it. */
static uint64_t term_of(const struct led_shards *l, uint32_t shard)
{
    struct sched_shard_view view;
    if (!sched_replicas_leads(l->node->shards, shard))
        return 0;
    sched_shard_view(l->node->shards->of[shard], &view);
    return view.term;
}

static bool on_row(void *data, const struct pr_row *row)
{
    pr_buf_len16(data, row->key);
    pr_buf_len16(data, row->bytes);
    return true;
}

static void take_over(struct led_shards *l, uint32_t shard)
{
    struct pr_buf rows = {0};
    uint64_t term = term_of(l, shard);
    if (term != 0 &&
        pr_rows_each(sched_shard_stage(l->node->shards->of[shard]), ROW_WEBHOOKS, "", on_row, &rows) == 0) {
        l->of[shard].term = term;
        sched_fanout_lead(l->core, shard, pr_buf_slice(&rows));
    }
    pr_buf_fini(&rows);
}

static void resign(struct led_shards *l, uint32_t shard)
{
    struct led_shard *s = &l->of[shard];
    sched_fanout_resign(l->core, shard);
    end_writes(s);
    pr_free(s->writes);
    pr_buf_fini(&s->rows);
    *s = (struct led_shard){0};
}

/* In another term, another leader may have changed the rows in between. */
void sched_led_shards_check(struct led_shards *l)
{
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (l->of[i].term != 0 && l->of[i].term != term_of(l, i))
            resign(l, i);
}

void sched_led_shards_resign(struct led_shards *l)
{
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (l->of[i].term != 0)
            resign(l, i);
}

static bool work_on(struct led_shards *l, uint32_t shard, bool look)
{
    struct led_shard *s = &l->of[shard];
    pr_mono now = pr_clock_now().mono;
    if (now.ms >= s->next_horizon.ms) {
        s->horizon = sched_events_horizon(l->node, l->config, shard);
        s->next_horizon = pr_mono_add(now, HORIZON_MS);
    }
    if (look || s->more)
        s->more = sched_fanout_read_new(l->core, shard);
    bool expiring = sched_fanout_expire(l->core, shard, s->horizon);
    bool catching_up = sched_fanout_catch_up(l->core, shard);
    store(l, shard, now);
    return s->more || expiring || catching_up;
}

bool sched_led_shards_work(struct led_shards *l, bool look)
{
    bool more = false;
    for (uint32_t i = 0; i < l->node->shards->end; i++) {
        if (look && l->of[i].term == 0)
            take_over(l, i);
        if (l->of[i].term != 0)
            more = work_on(l, i, look) || more;
    }
    return more;
}
