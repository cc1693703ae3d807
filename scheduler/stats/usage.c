#include "scheduler/stats/usage.h"

#include "common/base/alloc.h"
#include "common/conf/suppression.h"
#include "common/mail/suppression.h"
#include "scheduler/events/event_traits.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/storage/queue/usage_rows.h"

enum { TENANTS_MAX = 1024 }; /* in one command: applying reads two rows for each */

void sched_usage_init(struct usage_count *u, const struct pr_config *config)
{
    *u = (struct usage_count){.config = config};
    pr_lru_init(&u->sums, 0, NULL);
}

void sched_usage_fini(struct usage_count *u)
{
    pr_lru_clear(&u->sums);
    pr_buf_fini(&u->key);
    pr_buf_fini(&u->edits);
}

/* Where suppressed recipients are refused, they are free also by the routes that accept them and then drop them. */
static bool is_refunded(struct usage_count *u, const struct shard_log *log, const struct event *e)
{
    return e->kind == MAIL_EVENT_DELETED && e->attempt <= 1 && pr_conf_suppression_refuses(u->config) &&
           pr_mail_cause_of_text(e->reason) != MAIL_CAUSE_NR &&
           sched_month_at(u->config, e->received_ms + (uint64_t)log->ahead_ms, &u->month) ==
               sched_month_at(u->config, u->last_ms, &u->month);
}

bool sched_usage_take(struct usage_count *u, const struct shard_log *log, const struct event *e)
{
    bool accepted = sched_event_counts_as_accepted(e) && !(e->kind == MAIL_EVENT_ACCEPTED && e->envelope->requeued);
    u->last_ms = e->time_ms + (uint64_t)log->ahead_ms;
    u->first_ms = u->first_ms == 0 ? u->last_ms : u->first_ms;
    uint64_t billed = (uint64_t)accepted - is_refunded(u, log, e); /* the sums wrap around */
    if (billed == 0 && e->kind != MAIL_EVENT_DELIVERED && e->kind != MAIL_EVENT_BOUNCED)
        return true;
    struct pr_slice key = pr_usage_key(sched_month_at(u->config, u->last_ms, &u->month), e->envelope->tenant, &u->key);
    struct wire_usage *sum = pr_lru_peek(&u->sums, key);
    if (sum == NULL)
        sum = pr_lru_add(&u->sums, key, sizeof *sum);
    sum->accepted += billed;
    sum->bytes += billed * e->envelope->size_bytes;
    sum->delivered += e->kind == MAIL_EVENT_DELIVERED;
    sum->bounced += e->kind == MAIL_EVENT_BOUNCED;
    return pr_lru_count(&u->sums) < TENANTS_MAX;
}

/* Mail is uncounted if its events were dropped or read by an earlier version, or if the log was off. */
static bool follows_gap(const struct wire_usage_mark *mark, const struct event_head *head, const struct cmd_stats *c)
{
    return c->missed > 0 || PR_MAX(c->from, UINT64_C(1)) != PR_MAX(mark->next, UINT64_C(1)) ||
           (c->from == POSITION_OLDEST && pr_events_between(head, 1, head->first) > 0) ||
           (head->since_ms != mark->log_since_ms && head->since_id != 0);
}

static void mark_gap(struct usage_count *u, uint64_t from_ms, uint64_t to_ms)
{
    uint32_t first = sched_month_at(u->config, from_ms, &u->month), last = sched_month_at(u->config, to_ms, &u->month);
    for (uint32_t month = PR_MAX(first, last - USAGE_MONTHS_KEPT); month <= last; month++)
        pr_stats_edit_put(STATS_EDIT_PUT, pr_usage_key(month, PR_SLICE_LIT(""), &u->key), PR_SLICE_LIT(""), &u->edits);
}

static void remove_old(struct usage_count *u, uint64_t now_ms)
{
    struct pr_buf end = {0};
    pr_usage_key(sched_month_at(u->config, now_ms, &u->month) - USAGE_MONTHS_KEPT, PR_SLICE_LIT(""), &end);
    pr_stats_edit_put(STATS_EDIT_REMOVE, pr_usage_key(0, PR_SLICE_LIT(""), &u->key), pr_buf_slice(&end), &u->edits);
    pr_buf_fini(&end);
}

int sched_usage_attach(struct usage_count *u, struct stage *zero, struct shard_log log, pr_wall now,
                       struct cmd_stats *c)
{
    struct wire_usage_mark was;
    struct event_head head;
    struct pr_arena arena = {0};
    PR_TRY(pr_usage_read_mark(zero, c->shard, &was));
    PR_TRY(pr_events_head(log.stage, &head));
    bool gap = follows_gap(&was, &head, c);
    if (c->to <= c->from && !gap)
        return 0;
    const struct wire_usage_mark mark = {c->to, u->last_ms != 0 ? u->last_ms : was.counted_ms, head.since_ms};
    if (was.counted_ms != 0 && was.counted_ms < u->month.from_ms)
        remove_old(u, was.counted_ms - (uint64_t)PR_MAX(log.ahead_ms, INT64_C(0))); /* the wall clock may be wrong */
    if (gap)
        mark_gap(u, was.counted_ms, u->first_ms != 0 && head.since_ms == was.log_since_ms ? u->first_ms : now.ms);
    for (const struct wire_usage *sum = NULL; (sum = pr_lru_newer(&u->sums, sum)) != NULL;)
        pr_stats_edit_put(STATS_EDIT_COUNT, pr_lru_key(sum), pr_wire_row_encode(&pr_wire_row_usage, sum, &arena),
                          &u->edits);
    pr_stats_edit_put(STATS_EDIT_PUT, pr_usage_mark_key(c->shard, &u->key),
                      pr_wire_row_encode(&pr_wire_row_usage_mark, &mark, &arena), &u->edits);
    pr_arena_fini(&arena);
    c->op = CMD_STATS_USAGE;
    c->usage = pr_buf_slice(&u->edits);
    return 0;
}
