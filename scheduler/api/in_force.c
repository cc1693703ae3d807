/* The questions follow the way of the change: from its home to shard 0, and from either of them to all shards. The
 * first two answers say how far a node's replicas must have got. */
#include "scheduler/api/in_force.h"

#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/shard/reports/confirmations.h"

enum { LOOK_NS = 1000000 };

int sched_api_wait_while_led(struct node *n, uint32_t shard, struct write *w, uint64_t election_ms, uint64_t *ret_index)
{
    const pr_mono elected = pr_mono_add(pr_clock_now().mono, election_ms);
    int rc;
    while ((rc = sched_write_poll(w, ret_index)) == PR_EAGAIN) {
        if (n->join != NULL && pr_clock_now().mono.ms >= elected.ms && sched_api_leader_of(n, shard) == 0)
            return PR_ENOTLEADER;
        (void)nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
    }
    return rc;
}

static struct write *ask(struct node *n, uint32_t shard, const struct wire_in_force *q, pr_mono until)
{
    const struct write_wish wish = {.shard = shard,
                                    .row = &(struct pr_row){ROW_IN_FORCE, .in_force = *q},
                                    .timeout_ms = pr_mono_since(until, pr_clock_now().mono)};
    return sched_write_start(n->writes, &wish);
}

/* Frees the write. Returns its index, or 0. A shard without a leader sends no mail, so it is not waited for. */
static uint64_t answer(struct node *n, uint32_t shard, struct write *w)
{
    uint64_t index = 0;
    (void)sched_api_wait_while_led(n, shard, w, 0, &index);
    sched_write_free(w);
    return index;
}

bool sched_api_await_in_force(struct node *n, uint32_t home, enum published_kind kind, uint64_t zero_index)
{
    const pr_mono until = pr_mono_add(pr_clock_now().mono, CONFIRM_MS);
    const struct wire_in_force publish = {.kind = kind, .home = home};
    struct wire_in_force q = publish;
    q.home_index = zero_index != 0 ? zero_index : answer(n, home, ask(n, home, &publish, until));
    q.zero_index = home == 0 ? q.home_index : answer(n, 0, ask(n, 0, &publish, until));

    const struct pr_bits retired = sched_api_retired(n);
    struct write *writes[WIRE_SHARDS_MAX] = {0};
    bool everywhere = q.home_index != 0 && q.zero_index != 0;
    for (uint32_t s = 0; q.home_index != 0 && s < n->replicas.end; s++)
        writes[s] = pr_bits_has(&retired, s) ? NULL : ask(n, s, &q, until);
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        if (writes[s] != NULL && answer(n, s, writes[s]) == 0)
            everywhere = false;
    return everywhere;
}
