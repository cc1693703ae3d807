#include "scheduler/shard/campaigns/shard_hours.h"

#include "common/net/problems.h"
#include "scheduler/core/message_times.h"
#include "scheduler/shard/reports/shard_take_back.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/hours_book.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"

enum { PROBLEM_MS = 10 * 1000 };

struct shard_hours {
    struct hours_book book;
    pr_mono look_at; /* the next whole minute, when hours may begin or end */
};

static void report_unknown_zone(struct shard *s, const struct campaign_hours *h)
{
    pr_problem(s->o.log, PR_PROBLEM_MAIL_STUCK, h->time_zone, PROBLEM_MS,
               "Campaigns with sending hours in the time zone %.*s wait, because /usr/share/zoneinfo on this machine "
               "lacks it. Install or upgrade tzdata.",
               PR_SLICE_ARG(h->time_zone));
}

static void close_campaigns(struct shard *s, uint64_t wall_ms)
{
    const struct pr_map *all = &s->hours->book.campaigns;
    struct pr_slice *closed = pr_arena_alloc(&s->turn, (pr_map_count(all) + 1) * sizeof *closed);
    size_t n = 0, it = 0;
    for (const struct campaign_hours *h; (h = pr_map_next(all, &it, NULL)) != NULL;) {
        if (h->hours.zone == NULL)
            report_unknown_zone(s, h);
        if (!sched_hours_are_open(&h->hours, wall_ms))
            closed[n++] = h->name;
    }
    if (sched_close_campaigns(s->sched, sched_shard_now(s), closed, n))
        sched_take_back_stopped(s);
}

/* The old book goes last, so that the rules of its zones need not be read again. */
void sched_shard_hours_follow(struct shard *s)
{
    struct hours_book book = {0};
    uint64_t wall_ms = sched_shard_agreed_wall(s).ms;
    if (sched_hours_book_read(&book, s->stage) != 0)
        sched_shard_cannot_lead(s, "the sending hours of campaigns cannot be read");
    sched_hours_book_fini(&s->hours->book);
    s->hours->book = book;
    s->hours->look_at = pr_mono_add(pr_clock_now().mono, HOURS_MINUTE_MS - wall_ms % HOURS_MINUTE_MS);
    close_campaigns(s, wall_ms);
}

static const struct campaign_hours *hours_of(struct shard *s, const struct qread_msg *msg)
{
    if (pr_map_count(&s->hours->book.campaigns) == 0)
        return NULL;
    return sched_hours_book_find(&s->hours->book, pr_campaign_of_message(msg->tenant, msg->envelope, &s->turn));
}

bool sched_shard_has_hours(struct shard *s, const struct qread_msg *msg) { return hours_of(s, msg) != NULL; }

uint64_t sched_shard_hours_expiry(struct shard *s, const struct qread_msg *msg, uint64_t start_ms, uint64_t lifetime_ms)
{
    const struct campaign_hours *h = hours_of(s, msg);
    uint64_t longest_ms = (uint64_t)SCHED_AGE_MAX_DAYS * SCHED_DAY_MS;
    if (h != NULL && lifetime_ms < longest_ms) {
        uint64_t wall_ms = start_ms + sched_shard_agreed_wall(s).ms - sched_shard_now(s).wall.ms;
        lifetime_ms = PR_MIN(sched_hours_after(&h->hours, wall_ms, lifetime_ms) - wall_ms, longest_ms);
    }
    return sched_shard_expiry_ms(s, msg->received_ms, start_ms + lifetime_ms);
}

static pr_mono deadline(const struct shard *s)
{
    return pr_map_count(&s->hours->book.campaigns) > 0 ? s->hours->look_at : PR_MONO_NEVER;
}

static void turn(struct shard *s)
{
    if (pr_map_count(&s->hours->book.campaigns) > 0 && pr_clock_now().mono.ms >= s->hours->look_at.ms)
        sched_shard_hours_follow(s);
}

static void forget(struct shard *s) { sched_hours_book_fini(&s->hours->book); }

const struct shard_part sched_shard_hours_part = {
    SHARD_STATE(hours),
    .fini = forget,
    .take_over = sched_shard_hours_follow,
    .step_down = forget,
    .second = sched_shard_hours_follow,
    .turn = turn,
    .deadline = deadline,
};
