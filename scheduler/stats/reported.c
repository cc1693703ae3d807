#include "scheduler/stats/reported.h"

#include "scheduler/storage/event_index/walk.h"
#include "scheduler/storage/queue/command.h"

struct search {
    const struct event *report;
    struct reported found;
};

static bool on_event(void *data, const struct event *e)
{
    struct search *s = data;
    if (e->group != s->report->group || e->index != s->report->index || e->former_shard != s->report->former_shard)
        return true;
    if (e->kind == MAIL_EVENT_DELIVERED)
        s->found.time_ms = e->time_ms;
    else
        s->found.before = e->kind != MAIL_EVENT_COMPLAINED || pr_event_is_complaint(e);
    return !s->found.before;
}

struct reported sched_stats_reported(struct stage *log, struct event_index *index, const struct event *report)
{
    struct search s = {report, {.time_ms = report->msg_id >> CMD_ID_TIME_SHIFT}};
    struct event_mark accepted;
    if (report->msg_id == 0 || pr_events_mark(log, EVENT_BY_TIME, s.found.time_ms, &accepted) != 0)
        return s.found;
    struct event_query q = {.from = accepted.number,
                            .until = report->number,
                            .kinds = 1U << MAIL_EVENT_DELIVERED | 1U << report->kind,
                            .msg_id = report->msg_id};
    struct index_walk walk = {.index = index,
                              .query = {{{pr_index_key_of_number(INDEX_QUEUE_ID, q.msg_id)}, 1}, q.kinds}};
    (void)!pr_index_walk_read(&walk, log, &q, INDEX_SEGMENT, on_event, &s);
    return s.found;
}
