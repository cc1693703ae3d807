#include "scheduler/core/hours/hours.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"

enum { DAY_MS = HOURS_DAY_MINUTES * HOURS_MINUTE_MS, DAYS_MAX = 366, NOON = 12 * 60 };

static bool parse_time(struct pr_slice text, uint32_t *ret)
{
    struct pr_slice minutes, hours = pr_slice_cut(text, ':', &minutes);
    uint32_t hour, minute;
    if (hours.len > 2 || minutes.len != 2 || pr_parse_u32(hours, 24, &hour) != 0 ||
        pr_parse_u32(minutes, 59, &minute) != 0)
        return false;
    *ret = hour * 60 + minute;
    return *ret <= HOURS_DAY_MINUTES;
}

const char *sched_hours_parse(struct pr_slice text, struct sched_hours *h)
{
    const struct pr_slice en_dash = PR_SLICE_LIT("\xe2\x80\x93");
    struct pr_slice end, start = pr_slice_cut(text, '-', &end);
    size_t dash = pr_slice_find_slice(text, en_dash);
    if (dash != SIZE_MAX) {
        start = pr_slice_head(text, dash);
        end = pr_slice_from(text, dash + en_dash.len);
    }
    end = pr_slice_trim(end);
    if (!parse_time(pr_slice_trim(start), &h->from) || !parse_time(end, &h->to) || h->from == HOURS_DAY_MINUTES)
        return "write the hours like 08:00-20:00 or 22:00-06:00";
    if (h->from == h->to % HOURS_DAY_MINUTES)
        return "the hours begin and end at the same time; to send at all hours, write \"any\"";
    if (h->to < h->from && h->from < NOON && end.len < sizeof "05:00" - 1)
        return "use the 24-hour clock: an end at 5:00 is 17:00 in the afternoon, or 05:00 on the next day";
    return NULL;
}

void sched_hours_write(const struct sched_hours *h, struct pr_buf *out)
{
    pr_buf_printf(out, "%02u:%02u-%02u:%02u", h->from / 60, h->from % 60, h->to / 60, h->to % 60);
}

/* For how long the zone's clock has been past this minute of the day. */
static uint64_t past_ms(const struct sched_hours *h, uint64_t at_ms, uint32_t minute)
{
    uint64_t local_ms = at_ms % DAY_MS + (uint64_t)(2 * DAY_MS + h->offset_s(h->zone, at_ms) * INT64_C(1000));
    return (local_ms - (uint64_t)minute * HOURS_MINUTE_MS) % DAY_MS;
}

bool sched_hours_are_open(const struct sched_hours *h, uint64_t at_ms)
{
    return h == NULL || (h->zone != NULL && past_ms(h, at_ms, h->from) < past_ms(h, at_ms, h->to));
}

/* The next time at which the hours begin or end, or the zone's clock is changed. No zone changes it twice a day. */
static uint64_t next_change(const struct sched_hours *h, uint64_t at_ms)
{
    if (h->zone == NULL)
        return UINT64_MAX;
    uint64_t next_ms = at_ms + DAY_MS - past_ms(h, at_ms, sched_hours_are_open(h, at_ms) ? h->to : h->from);
    int32_t offset_s = h->offset_s(h->zone, at_ms);
    while (at_ms + 1 < next_ms && h->offset_s(h->zone, next_ms) != offset_s) {
        uint64_t middle_ms = at_ms + (next_ms - at_ms) / 2;
        *(h->offset_s(h->zone, middle_ms) == offset_s ? &at_ms : &next_ms) = middle_ms;
    }
    return next_ms;
}

uint64_t sched_hours_after(const struct sched_hours *h, uint64_t from_ms, uint64_t open_ms)
{
    if (from_ms == UINT64_MAX)
        return from_ms;
    if (h == NULL)
        return from_ms + open_ms;
    for (uint64_t at_ms = from_ms; at_ms - from_ms <= (uint64_t)DAYS_MAX * DAY_MS;) {
        uint64_t next_ms = next_change(h, at_ms), span_ms = sched_hours_are_open(h, at_ms) ? next_ms - at_ms : 0;
        if (open_ms < span_ms)
            return at_ms + open_ms;
        open_ms -= span_ms;
        at_ms = next_ms;
    }
    return UINT64_MAX;
}

uint64_t sched_hours_last(const struct sched_hours *h, uint64_t from_ms, uint64_t until_ms)
{
    if (sched_hours_are_open(h, until_ms))
        return until_ms;
    uint64_t last_ms = 0;
    for (uint64_t at_ms = from_ms; at_ms < until_ms;) {
        bool open = sched_hours_are_open(h, at_ms);
        at_ms = next_change(h, at_ms);
        last_ms = open ? at_ms - 1 : last_ms;
    }
    return last_ms;
}
