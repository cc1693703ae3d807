/* An entry that this node's replica of shard 0 lacks is written there, and one that it has is dropped here. So a new
 * entry takes two passes, and no failure between them loses it. Before a drop the shard confirms that replica's index,
 * which keeps a later leader with an older replica from sending to the address. */
#include "scheduler/events/list_mover.h"

#include "common/sys/clock.h"
#include "scheduler/shard/reports/confirmations.h"
#include "scheduler/shard/reports/shard_list.h"
#include "scheduler/storage/queue/suppress_read.h"

enum {
    STEP_BYTES = 48 * 1024, /* the rest of a row must fit into a command as well */
    STEP_ROWS = 1000,
    COMMIT_MS = 2000,
    REST_MS = 1000,
};

struct step {
    struct stage *zero;
    uint64_t now_ms;
    struct pr_buf copies, drops;
    int error;
};

void sched_list_mover_fini(struct list_mover *m)
{
    pr_buf_fini(&m->cursor);
    *m = (struct list_mover){0};
}

static bool on_entry(void *data, const struct mail_suppression *e)
{
    struct step *x = data;
    struct mail_heard h = pr_mail_suppression_item(e);
    h.quiet = true;
    if (x->error == 0)
        x->error = pr_suppress_covers(x->zero, e, x->now_ms, &h.elsewhere);
    pr_mail_heard_encode(&h, h.elsewhere ? &x->drops : &x->copies);
    return x->error == 0 && x->copies.len + x->drops.len < STEP_BYTES;
}

static int commit(struct writes *writes, uint32_t shard, const struct pr_buf *items)
{
    const struct cmd c = {.type = CMD_HEARD, .heard = {.items = pr_buf_slice(items)}};
    return items->len == 0 ? 0 : sched_write(writes, shard, &c, COMMIT_MS, NULL);
}

static int confirm(struct replicas *r, struct writes *writes, uint32_t shard)
{
    const struct pr_row row = {ROW_CONFIRMED, .number = sched_list_facts(r).applied};
    return sched_write_row(writes, shard, &row, COMMIT_MS);
}

int sched_list_mover_step(struct list_mover *m, struct replicas *r, struct writes *writes, uint32_t shard,
                          struct pr_log *log)
{
    struct stage *own = sched_shard_stage(r->of[shard]);
    struct suppress_counts counts;
    PR_TRY(pr_suppress_read_counts(own, &counts));
    if (m->moving && counts.rows == 0)
        pr_info(log, "suppression_moved", PR_U("shard", shard));
    m->moving = counts.rows > 0;
    if (!m->moving || pr_clock_now().mono.ms < m->rests_until.ms || !sched_replicas_has(r, 0) ||
        sched_list_facts(r).state != FRESHNESS_CURRENT)
        return 0;
    struct step x = {.zero = sched_shard_stage(r->of[0]), .now_ms = sched_shard_stored_now_ms(r->of[0])};
    int rc = pr_suppress_scan(own, PR_SLICE_LIT(""), &m->cursor, STEP_ROWS, SUPPRESS_ALL_STORED, on_entry, &x);
    if (rc == 0)
        rc = x.error != 0 ? x.error : commit(writes, 0, &x.copies);
    if (rc == 0 && x.drops.len > 0)
        rc = confirm(r, writes, shard);
    if (rc == 0)
        rc = commit(writes, shard, &x.drops);
    if (rc != 0 || m->cursor.len == 0)
        m->rests_until = pr_mono_add(pr_clock_now().mono, REST_MS);
    pr_buf_fini(&x.copies);
    pr_buf_fini(&x.drops);
    return rc;
}
