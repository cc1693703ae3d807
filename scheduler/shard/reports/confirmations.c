#include "scheduler/shard/reports/confirmations.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"

struct asked_shard {
    struct write *write; /* NULL: none is under way */
    uint64_t asked, confirmed;
    pr_mono silent_since; /* the first question without an answer; 0: there is none */
};

struct confirmations {
    struct writes *writes;
    const struct shard *wake;
    struct asked_shard shards[WIRE_SHARDS_MAX];
};

struct confirmations *sched_confirmations_new(struct writes *writes, const struct shard *wake)
{
    struct confirmations *c = pr_new(struct confirmations);
    c->writes = writes;
    c->wake = wake;
    return c;
}

void sched_confirmations_free(struct confirmations *c)
{
    for (uint32_t i = 0; c != NULL && i < WIRE_SHARDS_MAX; i++)
        sched_write_free(c->shards[i].write);
    pr_free(c);
}

static void take_answer(struct asked_shard *a)
{
    int rc = a->write == NULL ? PR_EAGAIN : sched_write_poll(a->write, NULL);
    if (rc == PR_EAGAIN)
        return;
    sched_write_free(a->write);
    a->write = NULL;
    if (rc != 0)
        return;
    a->confirmed = a->asked;
    a->silent_since = (pr_mono){0};
}

static void ask(struct confirmations *c, uint32_t shard, uint64_t index)
{
    struct asked_shard *a = &c->shards[shard];
    const struct pr_row row = {ROW_CONFIRMED, .number = index};
    const struct write_wish wish = {.shard = shard, .row = &row, .timeout_ms = CONFIRM_MS, .wake = c->wake};
    a->write = sched_write_start(c->writes, &wish);
    a->asked = index;
    if (a->silent_since.ms == 0)
        a->silent_since = pr_clock_now().mono;
}

static bool is_unled(const struct asked_shard *a, uint32_t shard, struct directory *d)
{
    pr_mono now = pr_clock_now().mono;
    return a->silent_since.ms != 0 && pr_mono_since(now, a->silent_since) >= CONFIRM_MS &&
           (d == NULL || sched_directory_leader(d, shard, now) == 0);
}

uint64_t sched_confirmations_poll(struct confirmations *c, const struct confirm_wish *wish)
{
    uint64_t least = UINT64_MAX;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        struct asked_shard *a = &c->shards[i];
        take_answer(a);
        if (!pr_bits_has(&wish->shards, i))
            continue;
        if (a->write == NULL && a->confirmed < wish->index)
            ask(c, i, wish->index);
        if (!is_unled(a, i, wish->directory))
            least = PR_MIN(least, a->confirmed);
    }
    return least;
}
