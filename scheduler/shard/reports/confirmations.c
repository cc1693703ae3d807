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

struct cmd sched_confirm_command(uint64_t index, struct pr_buf *value)
{
    pr_buf_clear(value);
    pr_buf_le64(value, index);
    return (struct cmd){.type = CMD_GATE_PUT, .gate = {PR_SLICE_LIT(CONFIRMED_ROW), pr_buf_slice(value)}};
}

struct cmd sched_in_force_command(const struct in_force *q, struct pr_buf *value)
{
    const uint64_t fields[] = {q->kind, q->home, q->home_index, q->zero_index};
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++)
        pr_buf_le64(value, fields[i]);
    return (struct cmd){.type = CMD_GATE_PUT, .gate = {PR_SLICE_LIT(IN_FORCE_ROW), pr_buf_slice(value)}};
}

bool sched_in_force_read(const struct cmd *c, struct in_force *ret)
{
    if (c->type != CMD_GATE_PUT || !pr_slice_eq_str(c->gate.key, IN_FORCE_ROW))
        return false;
    struct pr_slice rest = c->gate.value;
    uint64_t fields[4];
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++)
        if (pr_get_le64(&rest, &fields[i]) != 0)
            return false;
    *ret = (struct in_force){(enum published_kind)fields[0], (uint32_t)fields[1], fields[2], fields[3]};
    return fields[0] < PUBLISHED_KIND_NR;
}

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
    struct pr_buf value = {0};
    const struct cmd command = sched_confirm_command(index, &value);
    const struct write_wish wish = {.shard = shard, .command = &command, .timeout_ms = CONFIRM_MS, .wake = c->wake};
    a->write = sched_write_start(c->writes, &wish);
    a->asked = index;
    if (a->silent_since.ms == 0)
        a->silent_since = pr_clock_now().mono;
    pr_buf_fini(&value);
}

static bool is_unled(const struct asked_shard *a, uint32_t shard, struct directory *d)
{
    pr_mono now = pr_clock_now().mono;
    return a->silent_since.ms != 0 && pr_mono_since(now, a->silent_since) >= CONFIRM_MS &&
           (d == NULL || sched_directory_leader(d, shard, now) == 0);
}

struct confirmed sched_confirmations_poll(struct confirmations *c, const struct confirm_wish *wish)
{
    struct confirmed least = {UINT64_MAX, UINT64_MAX};
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        struct asked_shard *a = &c->shards[i];
        take_answer(a);
        if (!pr_bits_has(&wish->shards, i))
            continue;
        if (a->write == NULL && a->confirmed < wish->index)
            ask(c, i, wish->index);
        least.by_all = PR_MIN(least.by_all, a->confirmed);
        if (!is_unled(a, i, wish->directory))
            least.by_led = PR_MIN(least.by_led, a->confirmed);
    }
    return least;
}
