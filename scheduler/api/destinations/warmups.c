#include "common/base/json.h"
#include "common/conf/delivery/warmup.h"
#include "common/sys/clock.h"
#include "scheduler/api/wait/wait.h"
#include "scheduler/core/warmup_volume.h"
#include "scheduler/shard/limits/budget_rows.h"

struct budget {
    struct pr_slice name;
    struct warmup_record record; /* as of today */
    uint64_t allowed;
    struct quota_calendar plan;
};

/* Without a replica of the keeper's shard, it reads the copy in shard 0. */
bool sched_api_read_budget(struct node *n, const char *source, const struct pr_warmup *w,
                           struct forecast_budget *ret)
{
    struct pr_arena arena = {0};
    struct pr_row row = {ROW_WARMUP, .name = pr_arena_format(&arena, "%s/%.*s", source, PR_SLICE_ARG(w->budget))};
    uint32_t shard = pr_wire_gate_shard(row.name, n->replicas.homes);
    if (!sched_api_can_read(n, shard)) {
        row.kind = ROW_WARMUP_COPY;
        shard = 0;
    }
    bool found = sched_replicas_has(&n->replicas, shard);
    *ret = (struct forecast_budget){.calendar = sched_calendar_of(w, sched_by_volume_day(&n->replicas))};
    if (found && pr_row_read(sched_shard_stage(n->replicas.of[shard]), &row, &arena) == 0)
        found = sched_warmup_decode(row.bytes, &ret->record) == 0;
    (void)sched_warmup_advance(&ret->record, &ret->calendar, pr_clock_now().wall);
    pr_arena_fini(&arena);
    return found;
}

/* False: another node keeps it, or it has no calendar any more. */
static bool look_up(struct node *n, const struct pr_config *c, const struct pr_conf_source *s, struct pr_slice name, struct budget *ret)
{
    struct pr_warmup w;
    struct forecast_budget b;
    struct pr_arena arena = {0};
    uint32_t shard = pr_wire_gate_shard(pr_arena_format(&arena, "%s/%.*s", s->name, PR_SLICE_ARG(name)), n->replicas.homes);
    pr_arena_fini(&arena);
    if (!pr_config_warmup_named(c, pr_slice_str(s->name), name, &w) || !sched_api_holds(n, shard) ||
        !sched_api_read_budget(n, s->name, &w, &b))
        return false;
    *ret = (struct budget){name, b.record, sched_warmup_amount(&b.record, &b.calendar), b.calendar};
    return true;
}

static void each(struct node *n, const struct pr_config *c, const struct pr_conf_source *s, void (*fn)(void *data, const struct budget *b), void *data)
{
    struct budget b;
    for (size_t i = 0; i < c->n_providers; i++)
        if (look_up(n, c, s, pr_slice_str(c->providers[i].name), &b))
            fn(data, &b);
    for (size_t i = 0; i < s->warmup.n_own_calendars; i++) {
        struct pr_slice name = s->warmup.own_calendars[i].name;
        if (pr_config_provider_named(c, name) == NULL && !pr_slice_eq_str(name, PR_WARMUP_OTHER) && look_up(n, c, s, name, &b))
            fn(data, &b);
    }
    struct pr_warmup rest; /* "other", or a relay's cap */
    if (pr_config_warmup(c, pr_slice_str(s->name), PR_SLICE_LIT(PR_WARMUP_OTHER), &rest) && look_up(n, c, s, rest.budget, &b))
        fn(data, &b);
}

static void write_one(void *data, const struct budget *b)
{
    struct pr_buf *out = data;
    const struct warmup_record *r = &b->record;
    bool over = b->allowed == UINT64_MAX;
    pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("for", b->name), J_UINT("day", b->plan.cap ? 1 : sched_warmup_step(r)), J_OR_NULL(!over, J_UINT("budget", b->allowed)),
            J_OR_NULL(!over, J_UINT("used", PR_MIN(r->lent, b->allowed))), J_OR_NULL(r->bad && !over, J_STR("paused", r->why)));
    if (!over)
        pr_json(out, J_UINT("accepted", sched_warmup_accepted(r)),
                J_UINT("reserve", sched_warmup_reserve(r, &b->plan, MAIL_CLASS_BULK, pr_clock_now().wall)),
                J_IF(!b->plan.cap, J_UINT("needed", sched_warmup_needed(b->allowed))));
    if (b->plan.cap) {
        pr_json(out, J_BOOL("cap", true), J_CLOSE_OBJECT);
        return;
    }
    pr_json(out, J_UINT("start", b->plan.first_day * 86400), J_OPEN_ARRAY("plan"));
    for (size_t i = 0; i < b->plan.n_days; i++)
        pr_json(out, J_UINT(NULL, b->plan.days[i]));
    pr_json(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT);
}

void sched_api_write_warmups(struct node *n, const struct pr_config *c, const struct pr_conf_source *s, struct pr_buf *out)
{
    pr_json(out, J_OPEN_ARRAY(NULL));
    if (s->warmup.later != NULL)
        each(n, c, s, write_one, out);
    pr_json(out, J_CLOSE_ARRAY);
}

struct history {
    struct node *node;
    const char *source;
    int rc;
};

static void put_on_plan(void *data, const struct budget *b)
{
    struct history *h = data;
    struct pr_arena arena = {0};
    struct pr_buf value = {0};
    const uint64_t today = b->record.day;
    sched_warmup_encode(&(struct warmup_record){b->plan.first_day, today, .by_volume = true, .active_day = today - 1}, &value);
    const struct pr_row row = {ROW_WARMUP, pr_arena_format(&arena, "%s/%.*s", h->source, PR_SLICE_ARG(b->name)),
                               .bytes = pr_arena_take(&arena, &value)};
    if (h->rc == 0)
        h->rc = sched_write_row(h->node->writes, pr_wire_gate_shard(row.name, h->node->replicas.homes), &row, API_TIMEOUT_MS);
    pr_arena_fini(&arena);
}

int sched_api_invent_warmups(struct node *n, const struct pr_config *c)
{
    struct history h = {.node = n};
    for (size_t i = 0; i < c->n_sources; i++) {
        h.source = c->sources[i].name;
        if (c->sources[i].warmup.later != NULL)
            each(n, c, &c->sources[i], put_on_plan, &h);
    }
    return h.rc;
}

static void count_one(void *data, const struct budget *b) { *(int64_t *)data += b->record.bad && b->allowed != UINT64_MAX; }

int64_t sched_api_count_paused(struct node *n, const struct pr_config *c)
{
    int64_t paused = 0;
    for (size_t i = 0; c != NULL && i < c->n_sources; i++)
        if (c->sources[i].warmup.later != NULL)
            each(n, c, &c->sources[i], count_one, &paused);
    return paused;
}
