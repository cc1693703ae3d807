/* set_aside.c - events that a receiver has refused. A stream remembers their numbers, and goes on. They are read from
 * the log again when the webhook's owner asks for it; and once by themselves, when a receiver that refused everything
 * has been mended. */
#include "common/base/array.h"
#include "scheduler/events/webhooks/fanout_internal.h"

static void remove_at(struct stream *s, size_t i)
{
    struct set_aside *a = &s->aside;
    memmove(a->list + i, a->list + i + 1, (--a->n - i) * sizeof *a->list);
    s->feed->changed = true;
}

static size_t index_of(const struct set_aside *a, uint64_t number)
{
    size_t i = 0;
    while (i < a->n && a->list[i].number != number)
        i++;
    return i;
}

/* Only an event that was refused while others were taken gives way. So a receiver that refuses all loses none. */
static bool make_room(struct fanout *f, struct stream *s)
{
    for (size_t i = 0; i < s->aside.n && s->aside.n == SET_ASIDE_MAX; i++)
        if (s->aside.list[i].singled_out != 0) {
            remove_at(s, i);
            s->dropped++;
            s->dropped_at = f->now.wall;
        }
    return s->aside.n < SET_ASIDE_MAX;
}

bool sched_set_aside(struct fanout *f, struct stream *s, uint64_t number)
{
    struct set_aside *a = &s->aside;
    size_t i = index_of(a, number);
    if (i == a->n) {
        if (!make_room(f, s))
            return false;
        PR_ARRAY_GROW(a->list, a->n, a->cap, 4);
        i = a->n++;
        a->list[i] = (struct refused_event){.number = number};
        a->unstored = a->unstored == 0 ? number : PR_MIN(a->unstored, number);
    }
    a->list[i].singled_out |= a->list[i].at_ms != 0 && s->hook->success.ms >= a->list[i].at_ms;
    a->list[i].at_ms = PR_MAX(f->now.wall.ms, s->hook->success.ms + 1);
    a->list[i].revision = s->hook->revision;
    s->feed->changed = true;
    return true;
}

void sched_set_aside_forget(struct stream *s, uint64_t number)
{
    size_t i = index_of(&s->aside, number);
    if (i < s->aside.n)
        remove_at(s, i);
}

void sched_set_aside_expire(struct stream *s, uint64_t horizon)
{
    for (size_t i = s->aside.n; i-- > 0;)
        if (s->aside.list[i].number < horizon)
            remove_at(s, i);
}

struct stream *sched_set_aside_due(const struct hook *h, uint64_t *ret_number)
{
    STREAMS_EACH (s, &h->streams, of_hook)
        for (const struct refused_event *e = s->aside.list; e != NULL && e < s->aside.list + s->aside.n; e++)
            if (e->revision <= h->resend || (e->singled_out == 0 && h->success.ms >= e->at_ms)) {
                *ret_number = e->number;
                return s;
            }
    return NULL;
}

/* ---- in the stream's row ---- */

void sched_set_aside_write(const struct set_aside *a, struct pr_buf *out)
{
    for (size_t i = 0; i < a->n; i++) {
        pr_buf_le64(out, a->list[i].number);
        pr_buf_le64(out, a->list[i].at_ms);
        pr_buf_le64(out, a->list[i].revision);
        pr_buf_le64(out, a->list[i].singled_out);
    }
}

void sched_set_aside_read(struct pr_slice in, struct set_aside *a)
{
    struct refused_event e;
    while (a->n < SET_ASIDE_MAX && pr_get_le64(&in, &e.number) == 0 && pr_get_le64(&in, &e.at_ms) == 0 &&
           pr_get_le64(&in, &e.revision) == 0 && pr_get_le64(&in, &e.singled_out) == 0) {
        PR_ARRAY_GROW(a->list, a->n, a->cap, 4);
        a->list[a->n++] = e;
    }
}

uint64_t sched_set_aside_digest(const struct set_aside *a)
{
    return a->n == 0 ? 0 : pr_hash(pr_slice(a->list, a->n * sizeof *a->list), 0) | 1;
}
