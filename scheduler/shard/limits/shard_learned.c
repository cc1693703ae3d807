#include "scheduler/shard/limits/shard_learned.h"

#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"

static const char prefix[] = "learned/";

void sched_shard_learned_put(struct shard *s, const struct sched_shard_post *p)
{
    struct pr_slice rows = pr_buf_slice(&p->learned), name, value;
    struct pr_buf key = {0};
    while (s->leading && p->term == s->term && pr_get_len16(&rows, &name) == 0 && pr_get_len16(&rows, &value) == 0) {
        pr_buf_clear(&key);
        pr_buf_str(&key, prefix);
        pr_buf_add(&key, name);
        struct cmd c = {.type = value.len == 0 ? CMD_GATE_DEL : CMD_GATE_PUT, .gate = {pr_buf_slice(&key), value}};
        (void)!sched_shard_propose(s, &c, NULL, NULL);
    }
    pr_buf_fini(&key);
}

static bool on_row(void *rows, struct pr_slice key, struct pr_slice value)
{
    pr_buf_len16(rows, pr_slice_from(key, sizeof prefix - 1));
    pr_buf_len16(rows, value);
    return true;
}

void sched_shard_learned_read(struct shard *s, struct pr_buf *rows)
{
    (void)!pr_qread_gates(s->stage, pr_slice_str(prefix), on_row, rows);
}
