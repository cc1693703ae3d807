/* Reports mail of a leading shard that is stuck (core/watchdog.h). */
#include <inttypes.h>
#include <stdio.h>

#include "common/net/problems.h"
#include "scheduler/core/watchdog.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/stop_book.h"

enum { LASTS_S = 3 };

static bool has_reason(void *data, const struct sched_dest_ref *dest)
{
    const struct shard *s = data;
    const struct pr_conf_source *source = pr_config_source_named(s->config, dest->pool);
    return (source != NULL && source->spent != NULL) ||
           sched_stop_book_has(s->o.stops, s->config, dest->destination, dest->pool);
}

static void describe(const struct sched_stuck *x, struct pr_buf *out)
{
    if (x->paths > 0) {
        pr_buf_printf(out, " Mail for %.*s", PR_SLICE_ARG(x->largest.destination));
        if (x->largest.pool.len > 0)
            pr_buf_printf(out, " from the source %.*s", PR_SLICE_ARG(x->largest.pool));
        if (x->paths > 1)
            pr_buf_printf(out, " and for at least %" PRIu64 " more", x->paths - 1);
        pr_buf_str(out, " is due and has not moved for a minute; no limit, suspension or back-off explains it.");
    }
    if (x->held > 0)
        pr_buf_printf(out, " %" PRIu64 " %s with a silent deliverer, and will go to another after queue.hold_time.",
                      x->held, x->held == 1 ? "message is" : "messages are");
}

static void second(struct shard *s)
{
    struct sched_stuck stuck;
    sched_watch(s->sched, sched_shard_now(s), has_reason, s, &stuck);
    if (stuck.paths == 0 && stuck.held == 0)
        return;
    char subject[24];
    struct pr_buf text = {0};
    (void)snprintf(subject, sizeof subject, "shard %u", s->o.id);
    describe(&stuck, &text);
    pr_problem(s->o.log, PR_PROBLEM_MAIL_STUCK, pr_slice_str(subject), (stuck.round_s + LASTS_S) * 1000, "Shard %u:%s",
               s->o.id, pr_buf_cstr(&text));
    pr_buf_fini(&text);
}

static void on_credit(struct shard *s, const struct peer *from, const struct wire_credit *m)
{
    (void)from;
    for (size_t i = 0; i < m->n; i++)
        if (m->items[i].explained)
            sched_watch_explained(s->sched, m->items[i].destination, m->items[i].pool);
}

const struct shard_part sched_shard_watchdog_part = {.second = second, .credit = on_credit};
