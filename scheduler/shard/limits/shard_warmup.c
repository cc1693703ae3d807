/* Mail from new sources (common/conf/delivery/warmup.h). Each message from there needs a ticket of a warm-up budget, which is lent like any quota
 * (shard_quota.c). This file supplies the calendars and the complaints of hosts, and moves flows.
 *
 * When a budget is used up, the flows that depend on it use another source of their pool. If there is none, they move to a source that no
 * deliverer has, so their mail waits and takes no connections from others. The next day they come back, some thousand in a second.
 *
 * A message that a host has deferred is filed in a flow whose pool also names the day and the source. For the rest of that day the flow
 * stays with the source and needs no ticket. So does transactional mail that may have been greylisted, because its usual flow may move. */
#include "scheduler/shard/limits/shard_warmup.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/warmup.h"
#include "scheduler/shard/limits/budget_rows.h"
#include "scheduler/shard/limits/shard_pools.h"
#include "scheduler/shard/limits/shard_quota.h"
#include "scheduler/shard/limits/shard_silence.h"
#include "scheduler/shard/paths/path_table.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/stop_book.h"

enum { FLOWS_PER_TURN = 256, FLOWS_PER_SECOND = 20000, REMIND_MS = 10000, TRIED_MARK = 0x1d };

/* Exists while this node leads the shard and there are new sources. */
struct shard_warmup {
    struct pr_list flows; /* those that may use a new source; arranged in this turn: at the end */
    uint64_t turn;
    uint64_t moves, day; /* as the flows of this turn know them */
    pr_mono remind_at;
    uint64_t by_volume_day; /* budget_rows.h; 0: not read yet */
};

static uint64_t today(struct shard *s) { return sched_shard_now(s).wall.ms / warmup_day_ms; }

/* ---- the keeper ---- */

static uint64_t by_volume_day(const struct shard *s)
{
    if (s->warmup == NULL || s->o.replicas == NULL)
        return 0;
    if (s->warmup->by_volume_day == 0)
        s->warmup->by_volume_day = sched_by_volume_day(s->o.replicas);
    return s->warmup->by_volume_day;
}

bool sched_shard_warmup_calendar(void *data, struct pr_slice name, struct quota_calendar *ret)
{
    const struct shard *s = data;
    struct pr_warmup w;
    struct pr_slice budget, source = pr_slice_cut(name, '/', &budget);
    ret->unknown = pr_config_source_named(s->config, source) == NULL;
    if (!pr_config_warmup_named(s->config, source, budget, &w))
        return false;
    bool suspended = sched_stop_book_names(s->o.stops, SUSPENSION_SOURCE, source);
    *ret = sched_calendar_of(&w, by_volume_day(s));
    ret->trouble = pr_slice_str(suspended ? "the source is suspended" : "");
    return true;
}

void sched_shard_warmup_tell(void *data, struct pr_slice name, const struct warmup_record *r, uint64_t allowed)
{
    const struct shard *s = data;
    struct pr_slice budget, source = pr_slice_cut(name, '/', &budget);
    uint64_t step = sched_warmup_step(r);
    if (r->bad)
        pr_warn(s->o.log, "warmup_paused", PR_SL("source", source), PR_SL("for", budget), PR_U("day", step), PR_S("reason", r->why));
    else if (allowed != UINT64_MAX)
        pr_info(s->o.log, "warmup_day", PR_SL("source", source), PR_SL("for", budget), PR_U("day", step), PR_U("messages", allowed));
}

/* ---- flows ---- */

/* Appends the name of a budget, and returns the shard that keeps it. */
static uint32_t name_of(const struct shard *s, struct pr_slice source, struct pr_slice budget, struct pr_buf *out)
{
    pr_buf_printf(out, "%.*s/%.*s", PR_SLICE_ARG(source), PR_SLICE_ARG(budget));
    return pr_wire_gate_shard(pr_buf_slice(out), s->o.n_homes);
}

bool sched_shard_warmup_of(void *data, const struct sched_dest_ref *dest, struct pr_buf *ret_name, uint32_t *ret_keeper)
{
    const struct shard *s = data;
    struct pr_warmup w;
    if (s->warmup == NULL || !pr_config_warmup(s->config, dest->pool, dest->destination, &w))
        return false;
    *ret_keeper = name_of(s, dest->pool, w.budget, ret_name);
    return true;
}

bool sched_shard_warmup_spent(struct shard *s, const struct flow_entry *f, const struct pr_conf_source *source, const char *destination)
{
    struct pr_warmup w;
    struct pr_buf name = {0};
    if (s->warmup == NULL || source->warmup.later == NULL || sched_shard_warmup_counted(s, f, source->name) ||
        !pr_config_warmup(s->config, pr_slice_str(source->name), pr_slice_str(destination), &w))
        return false;
    (void)name_of(s, pr_slice_str(source->name), w.budget, &name);
    bool spent = sched_quota_spent(s->sched, pr_buf_slice(&name), f->class_);
    pr_buf_fini(&name);
    return spent;
}

struct pr_slice sched_shard_warmup_pool(struct shard *s, uint32_t flow_id, struct pr_slice source, bool heard, bool slow)
{
    bool relay = pr_config_pool_relay(s->config, source) != NULL;
    const struct flow_entry *f = relay || heard ? pr_map_get(&s->flow_ids, flow_id) : NULL;
    struct pr_warmup w;
    struct pr_buf text = {0};
    if (f == NULL || source.len == 0)
        return PR_SLICE_LIT("");
    if (!relay && slow && sched_shard_flow_is_watched(f))
        return f->tried.len > 0 ? pr_arena_dup(&s->turn, f->pool) : PR_SLICE_LIT("");
    if (!relay && !sched_shard_flow_is_watched(f) && (s->warmup == NULL || !pr_config_warmup(s->config, source, pr_slice_str(f->destination), &w)))
        return PR_SLICE_LIT("");
    uint64_t counted_on = heard ? today(s) : 0;
    pr_buf_printf(&text, "%.*s%c%" PRIu64 "/%.*s", PR_SLICE_ARG(f->pool), TRIED_MARK, counted_on, PR_SLICE_ARG(source));
    struct pr_slice pool = text.len > CMD_NAME_MAX ? PR_SLICE_LIT("") : pr_arena_dup(&s->turn, pr_buf_slice(&text));
    pr_buf_fini(&text);
    return pool;
}

void sched_shard_warmup_parse(struct flow_entry *f, struct pr_slice pool) { f->pool = pr_slice_cut(pool, TRIED_MARK, &f->tried); }

bool sched_shard_warmup_is_exempt(const struct flow_entry *f)
{
    return pr_slice_iends(f->pool, PR_SLICE_LIT(SHARD_NOTICE_MARK));
}

static bool is_accepted(const struct wire_result *r)
{
    for (size_t i = 0; i < r->n_rcpts; i++)
        if (r->rcpts[i].outcome == MAIL_OUTCOME_DELIVERED)
            return true;
    return false;
}

void sched_shard_warmup_result(struct shard *s, uint32_t flow_id, const struct wire_result *r)
{
    const struct flow_entry *f = s->warmup == NULL ? NULL : pr_map_get(&s->flow_ids, flow_id);
    struct pr_warmup w;
    struct pr_buf name = {0};
    if (f == NULL || !is_accepted(r) || sched_shard_warmup_is_exempt(f))
        return;
    const struct sched_ref ref = {r->ref.msg_id, r->ref.group, r->ref.attempt_id};
    struct pr_slice source = sched_attempt_source(s->sched, &ref); /* empty for a repeated result */
    struct pr_slice destination = pr_slice_str(f->refusing != NULL ? f->refusing : f->destination);
    if (!pr_config_warmup(s->config, source, destination, &w))
        return;
    uint32_t keeper = name_of(s, source, w.budget, &name);
    sched_quota_accepted(s->sched, pr_buf_slice(&name), keeper, f->class_);
    pr_buf_fini(&name);
}

bool sched_shard_warmup_counted(struct shard *s, const struct flow_entry *f, const char *source)
{
    struct pr_slice name;
    uint64_t day;
    if (sched_shard_warmup_is_exempt(f)) {
        const struct pr_conf_source *from = pr_config_source_named(s->config, pr_slice_str(source));
        return from != NULL && from->warmup.first_day <= today(s);
    }
    return f->tried.len > 0 && pr_parse_u64(pr_slice_cut(f->tried, '/', &name), UINT64_MAX, &day) == 0 && day == today(s) && pr_slice_eq_str(name, source);
}

void sched_shard_warmup_list(struct shard *s, struct flow_entry *f, bool depends)
{
    pr_list_remove(&f->of_warmup);
    if (s->warmup == NULL || !depends)
        return;
    f->warmup_turn = s->warmup->turn;
    pr_list_push_back(&s->warmup->flows, &f->of_warmup);
}

static void arrange(struct shard *s, unsigned max)
{
    for (unsigned i = 0; i < max && !pr_list_empty(&s->warmup->flows); i++) {
        struct flow_entry *f = pr_list_entry(s->warmup->flows.next, struct flow_entry, of_warmup);
        if (f->warmup_turn == s->warmup->turn)
            return;
        (void)sched_shard_flow_arrange(s, f);
    }
}

/* ---- time ---- */

static void turn(struct shard *s)
{
    struct shard_warmup *w = s->warmup;
    if (w == NULL)
        return;
    w->turn += w->moves != sched_quotas_moves(s->sched) || w->day != today(s);
    w->moves = sched_quotas_moves(s->sched);
    w->day = today(s);
    arrange(s, FLOWS_PER_TURN);
}

/* The day does not go well. This is said again and again, because a silence may last for days. */
static void complain(struct shard *s, struct pr_slice source, struct pr_slice budget, struct pr_slice why)
{
    struct pr_buf name = {0};
    uint32_t keeper = name_of(s, source, budget, &name);
    const struct quota_ask_item item = {.name = pr_buf_slice(&name)};
    sched_shard_quota_ask(s, &(struct quota_ask){.keeper = keeper, .shard = s->o.id, .items = &item, .n = 1, .complaint = pr_slice_head(why, WARMUP_WHY_MAX)});
    pr_buf_fini(&name);
}

void sched_shard_warmup_heard(struct shard *s, const struct silence *x)
{
    struct pr_warmup w;
    bool holds = !x->gone && x->stored && x->until_ms > sched_shard_now(s).wall.ms;
    if (s->warmup != NULL && holds && x->about == MAIL_SILENCE_SOURCE && pr_config_warmup(s->config, x->name, x->destination, &w) && !w.cap)
        complain(s, x->name, w.budget, x->reply.len > 0 ? x->reply : x->rule);
}

void sched_shard_warmup_slowed(struct shard *s, struct pr_slice path, const struct mail_learned *l)
{
    struct pr_warmup w;
    struct pr_slice destination, source = pr_slice_cut(path, '\0', &destination);
    bool slowed = (l->per_hour != 0 || l->paused_ms != 0) && l->rate_evidence_ms / warmup_day_ms == today(s);
    if (s->warmup != NULL && slowed && pr_config_warmup(s->config, source, destination, &w) && !w.cap)
        complain(s, source, w.budget, l->rate_evidence);
}

static void remind(struct shard *s)
{
    size_t it = 0;
    for (const struct silence *x; (x = sched_silences_next(sched_shard_silences(s), &it)) != NULL;)
        sched_shard_warmup_heard(s, x);
}

static void second(struct shard *s)
{
    struct shard_warmup *w = s->warmup;
    struct pr_now now = sched_shard_now(s);
    if (w == NULL)
        return;
    (void)sched_shard_keeper(s); /* its calendars go on without mail */
    arrange(s, FLOWS_PER_SECOND);
    if (now.mono.ms < w->remind_at.ms)
        return;
    w->remind_at = pr_mono_add(now.mono, REMIND_MS);
    remind(s);
    (void)!pr_rows_each(s->stage, ROW_WARMUP, "", sched_shard_copy_budget, s);
}

/* ---- life ---- */

static void begin(struct shard *s)
{
    if (s->warmup != NULL || s->o.to_shard == NULL || !pr_config_warms(s->config))
        return;
    s->warmup = pr_new(struct shard_warmup);
    pr_list_init(&s->warmup->flows);
}

static void configure(struct shard *s)
{
    begin(s);
    struct quota_keeper *k = s->warmup == NULL ? NULL : sched_shard_keeper(s);
    if (k != NULL)
        sched_quota_keeper_look(k, sched_shard_now(s));
}

static void end(struct shard *s)
{
    struct pr_list *n;
    if (s->warmup == NULL)
        return;
    while ((n = pr_list_pop_front(&s->warmup->flows)) != NULL)
        continue;
    pr_free(s->warmup);
    s->warmup = NULL;
}

const struct shard_part sched_shard_warmup_part = {
    .fini = end,
    .take_over = begin,
    .step_down = end,
    .configure = configure,
    .second = second,
    .turn = turn,
};
