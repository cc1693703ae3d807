#include "scheduler/events/tracking/reader_log.h"

#include "common/base/alloc.h"
#include "common/base/map.h"

/* Nobody is quicker after a delivery, though somebody who waits for a login link comes close. */
enum { PERSON_MS = 10000, WAITING_PERSON_MS = 2000 };

struct pr_slice sched_link_name(struct pr_slice url)
{
    url = pr_slice_head(url, PR_MIN(pr_slice_find(url, '?'), pr_slice_find(url, '#')));
    for (size_t segment = 0, i = 0; i < url.len; i++) {
        if (url.ptr[i] == '/')
            segment = i + 1;
        else if (i > segment && (url.ptr[i] == '@' || pr_slice_starts(pr_slice_from(url, i), PR_SLICE_LIT("%40"))))
            return pr_slice_head(url, segment);
    }
    return url;
}

static struct reader_event event_of(const struct mail_heard *h)
{
    return (struct reader_event){h->time_ms, pr_hash(sched_link_name(h->diagnostic), 0), pr_hash(h->diagnostic, 0),
                                 h->kind == MAIL_EVENT_CLICKED, (h->code & MAIL_BY_MACHINE) != 0};
}

void sched_reader_log_note(struct reader_log *l, const struct mail_heard *h)
{
    if (l->n < READER_EVENTS_MAX)
        l->events[l->n++] = event_of(h);
}

/* The marks that the new event loses through an earlier one of its kind. */
static unsigned marks_taken(const struct reader_event *old, const struct reader_event *e)
{
    const unsigned of_link =
        old->link != e->link ? 0 : MAIL_FIRST_ON_LINK_OF_ALL | (old->by_machine ? 0U : MAIL_FIRST_ON_LINK);
    return of_link | MAIL_FIRST_OF_ALL | (old->by_machine ? 0U : MAIL_FIRST);
}

bool sched_reader_log_admit(struct reader_log *l, struct mail_heard *h)
{
    const uint64_t person_ms = l->is_transactional ? WAITING_PERSON_MS : PERSON_MS;
    h->code &= MAIL_BY_MACHINE;
    if (h->code == 0 && (l->delivered_ms == 0 || h->time_ms < l->delivered_ms + person_ms))
        h->code = h->kind == MAIL_EVENT_CLICKED ? MAIL_BY_SCANNER : MAIL_BY_PREFETCH;
    const struct reader_event e = event_of(h);
    unsigned marks =
        MAIL_FIRST_OF_ALL | MAIL_FIRST_ON_LINK_OF_ALL | (e.by_machine ? 0U : MAIL_FIRST | MAIL_FIRST_ON_LINK);
    size_t alike = 0;
    for (const struct reader_event *old = l->events; old < l->events + l->n; old++) {
        if (old->is_click != e.is_click)
            continue;
        marks &= ~marks_taken(old, &e);
        alike += old->by_machine == e.by_machine;
        if (old->by_machine == e.by_machine && old->url == e.url &&
            PR_MAX(old->time_ms, e.time_ms) - PR_MIN(old->time_ms, e.time_ms) < MAIL_READ_REPEAT_MS)
            return false;
    }
    const size_t most = e.is_click ? READER_CLICKS_MAX : READER_OPENS_MAX;
    if (alike >= (e.by_machine ? most / READER_MACHINE_DIVISOR : most))
        return false;
    h->code = (uint16_t)(h->code | marks);
    sched_reader_log_note(l, h);
    return true;
}
