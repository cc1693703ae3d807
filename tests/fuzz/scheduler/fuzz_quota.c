/* What schedulers say to each other about quotas: any octets are read or refused, and what is read is written the same way. A
 * keeper bears whatever it is asked. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/wire/peer.h"
#include "scheduler/core/quota.h"
#include "tests/support/support.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_grant(void *data, const struct quota_grant *g) { *(size_t *)data += g->n; }

static bool on_store(void *data, uint64_t id, const struct quota_spent *spent)
{
    (void)data, (void)id;
    return spent->spent % 2 == 0;
}

static bool on_store_bounds(void *data, uint32_t shard, struct pr_slice bounds)
{
    (void)data, (void)shard, (void)bounds;
    return true;
}

static bool on_calendar(void *data, struct pr_slice name, struct quota_calendar *ret)
{
    static const unsigned days[] = {5};
    (void)data;
    *ret = (struct quota_calendar){.days = days, .n_days = 1, .first_day = 1700000000000 / warmup_day_ms};
    return name.len % 2 != 0;
}

static void on_tell(void *data, struct pr_slice name, const struct warmup_record *r, uint64_t budget) { (void)data, (void)name, (void)r, (void)budget; }

static void ask_keeper(const struct quota_ask *ask)
{
    static const struct quota_keeper_actions actions = {on_grant, on_store, on_store_bounds, on_calendar, on_tell};
    struct pr_now now = {{1000}, {1700000000000}};
    size_t granted = 0;
    struct quota_ask a = *ask;
    struct quota_keeper *k = sched_quota_keeper_new(0, 1, 1, now.mono, &actions, &granted);
    a.keeper = a.shard = 0;
    a.epoch = a.session = a.seq = 1;
    sched_quota_keeper_ask(k, now, &a);
    a.seq = 2;
    sched_quota_keeper_ask(k, now, &a);
    now.mono.ms += 500;
    sched_quota_keeper_tick(k, now);
    now.mono.ms += QUOTA_LOAN_MS;
    sched_quota_keeper_tick(k, now);
    sched_quota_keeper_check(k);
    sched_quota_keeper_free(k);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_arena arena = {0};
    struct pr_slice in = pr_slice((const char *)data, size);
    struct pr_buf out = {0}, again = {0};
    struct wire_peer_msg f;
    if (pr_wire_is_peer_msg(in) && pr_wire_peer_decode(in, &arena, &f) == 0) {
        pr_wire_peer_encode(&f, &out);
        if (pr_wire_peer_decode(pr_buf_slice(&out), &arena, &f) != 0)
            abort();
        pr_wire_peer_encode(&f, &again); /* protobuf has several spellings, but we have one */
        if (!pr_slice_eq(pr_buf_slice(&out), pr_buf_slice(&again)))
            abort();
        if (f.type == WIRE_PEER_QUOTA_ASK)
            ask_keeper(&f.ask);
    }
    pr_buf_fini(&out);
    pr_buf_fini(&again);
    pr_arena_fini(&arena);
    return 0;
}
