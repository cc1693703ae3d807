#include "scheduler/storage/queue/event_writers.h"

enum { MINUTE_MS = 60000, MODEST_PART = 256 };

void pr_event_writers_init(struct event_writers *w)
{
    *w = (struct event_writers){.protected_from = UINT64_MAX};
    pr_fair_init(&w->bytes, 0);
}

void pr_event_writers_fini(struct event_writers *w) { pr_fair_fini(&w->bytes); }

void pr_event_writers_note(struct event_writers *w, struct pr_slice tenant, uint64_t from, uint64_t to, uint64_t now_ms)
{
    if (from >= to || tenant.len == 0)
        return;
    uint64_t writer = pr_hash(tenant, 0), minute = now_ms / MINUTE_MS;
    if (w->end == 0)
        w->bytes.aged_ms = from;
    else if (writer != w->last_writer) {
        struct writer_change *c = &w->changes[w->last_minute % EVENTS_UNREAD_MINUTES];
        *c = (struct writer_change){w->last_minute, c->minute == w->last_minute ? c->first : from, from};
        if (w->last_minute + EVENTS_RECENT_MINUTES > minute)
            w->protected_from = PR_MIN(w->protected_from, from);
    }
    pr_fair_take(&w->bytes, tenant, to - from);
    w->last_writer = writer;
    w->last_minute = minute;
    w->end = to;
}

void pr_event_writers_review(struct event_writers *w, struct event_bounds b, uint64_t now_ms)
{
    uint64_t minute = now_ms / MINUTE_MS;
    w->capacity = b.size / 2; /* the rest is for the outcomes of mail that has been accepted */
    w->bytes.half_life_ms = w->capacity;
    pr_fair_age(&w->bytes, w->end);
    w->protected_from = UINT64_MAX;
    for (const struct writer_change *c = w->changes; c < w->changes + EVENTS_UNREAD_MINUTES; c++) {
        uint64_t needed = c->minute + EVENTS_RECENT_MINUTES > minute ? b.dropped : PR_MAX(b.dropped, b.unread);
        if (c->minute + EVENTS_UNREAD_MINUTES > minute && c->last > needed)
            w->protected_from = PR_MIN(w->protected_from, PR_MAX(c->first, needed));
    }
}

/* Outcomes cannot be refused, so nothing may be left. Whoever writes far less than the average still gets through. */
bool pr_event_writers_admit(const struct event_writers *w, struct pr_slice tenant)
{
    uint64_t left = w->capacity - PR_MIN(w->capacity, w->end - PR_MIN(w->end, w->protected_from));
    uint64_t limit = pr_fair_limit(left, w->capacity);
    if (limit >= w->capacity)
        return true;
    uint64_t average = pr_fair_total(&w->bytes) / (pr_lru_count(&w->bytes.users) + 1);
    return pr_fair_used(&w->bytes, tenant) <= PR_MAX(limit, PR_MAX(average / 2, w->capacity / MODEST_PART));
}
