#include "scheduler/member/witness.h"

#include <string.h>

#include "common/base/alloc.h"

void sched_witness_begin(struct witness *w, uint64_t boot_id, pr_mono now)
{
    w->boot_id = boot_id;
    w->start = w->count;
    w->began = now;
    w->vouched = false;
}

struct wire_run sched_witness_run(const struct witness *w)
{
    return (struct wire_run){w->boot_id, w->start, w->count, w->fence != WITNESS_UNFENCED};
}

/* A node that reaches nobody has nobody to vote with, so it loses nothing by waiting for a witness. */
void sched_witness_answered(struct witness *w, size_t answered, size_t others, pr_mono now)
{
    if (answered == others || (answered > 0 && pr_mono_since(now, w->began) >= WITNESS_WAIT_MS))
        w->vouched = true;
}

static size_t index_of(const struct witness *w, uint64_t incarnation)
{
    size_t i = 0;
    while (i < w->n && w->seen[i].incarnation != incarnation)
        i++;
    return i;
}

/* Former members sink to the end, and drop out there. */
static struct witness_seen *bring_to_front(struct witness *w, uint64_t incarnation)
{
    size_t i = index_of(w, incarnation);
    const struct witness_seen s = i < w->n ? w->seen[i] : (struct witness_seen){.incarnation = incarnation};
    if (i == WITNESS_SEEN_MAX)
        i--;
    w->n = PR_MAX(w->n, i + 1);
    memmove(&w->seen[1], &w->seen[0], i * sizeof s);
    w->seen[0] = s;
    return &w->seen[0];
}

enum witness_verdict sched_witness_hear(struct witness *w, uint64_t incarnation, const struct wire_run *run,
                                        pr_mono now)
{
    if (run->boot_id == 0)
        return WITNESS_VALID;
    struct witness_seen *s = bring_to_front(w, incarnation);
    if (run->fenced)
        s->rival = now;
    if (run->fenced || run->count <= run->start)
        return WITNESS_UNSURE;
    if (run->boot_id != s->boot_id && run->start < s->count) {
        if (!w->vouched && w->fence == WITNESS_UNFENCED)
            w->fence = WITNESS_AHEAD;
        return WITNESS_UNSURE;
    }
    s->boot_id = run->boot_id;
    s->count = PR_MAX(s->count, run->count);
    return s->rival.ms != 0 && pr_mono_since(now, s->rival) < WITNESS_RIVAL_MS ? WITNESS_CLONED : WITNESS_VALID;
}

struct wire_run sched_witness_testify(const struct witness *w, uint64_t incarnation)
{
    size_t i = index_of(w, incarnation);
    if (i == w->n || w->fence != WITNESS_UNFENCED)
        return (struct wire_run){.boot_id = 0};
    return (struct wire_run){.boot_id = w->seen[i].boot_id, .count = w->seen[i].count};
}

/* A snapshot that includes the memory keeps the boot id. */
void sched_witness_told(struct witness *w, const struct wire_run *seen)
{
    if (w->fence == WITNESS_UNFENCED && seen->count > (seen->boot_id == w->boot_id ? w->count : w->start))
        w->fence = WITNESS_BEHIND;
}
