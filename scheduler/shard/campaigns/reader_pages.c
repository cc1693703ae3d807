#include "scheduler/shard/campaigns/reader_pages.h"

#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/writes.h"
#include "scheduler/storage/queue/campaigns/reader_rows.h"
#include "scheduler/storage/queue/queue_read_internal.h"

enum { PAGE_ROWS = 1000, WRITE_MS = 10000 };

/* A row of 0.6.0 begins with its time, and is empty if the reader was freed. */
static int add_row(struct cmd_batch *batch, struct qread_row row)
{
    struct cmd c = {CMD_READERS, .readers = {CMD_READERS_RESTORE, .key = row.key}};
    if (pr_slice_starts(row.key, pr_row_prefix(ROW_READER_KEY)) && pr_get_le64(&row.value, &c.readers.time_ms) != 0)
        return 0;
    PR_TRY(pr_get_le64(&row.value, &c.readers.msg_id));
    if (c.readers.time_ms == 0)
        c.readers.time_ms = c.readers.msg_id >> CMD_ID_TIME_SHIFT;
    return pr_cmd_batch_add(batch, &c);
}

/* The rows of 0.6.0 follow the others, with no third kind between them. */
static int fill_page(struct shard *s, struct reader_pages *p, struct cmd_batch *batch)
{
    struct qread_row *rows = pr_arena_alloc(&s->turn, PAGE_ROWS * sizeof *rows);
    size_t n = 0;
    PR_TRY(pr_qread_rows(s->stage, pr_row_family(ROW_READER),
                         p->from.len > 0 ? pr_buf_slice(&p->from) : pr_row_prefix(ROW_READER),
                         pr_row_keys_end(ROW_READER_KEY, &p->next), PAGE_ROWS, &s->turn, rows, &n));
    PR_TRY(pr_cmd_batch_add(batch, &(struct cmd){CMD_READERS, .readers.op = CMD_READERS_BEGIN}));
    for (size_t i = 0; i < n; i++)
        PR_TRY(add_row(batch, rows[i]));
    p->is_last = n < PAGE_ROWS;
    if (!p->is_last) {
        pr_buf_clear(&p->next);
        pr_buf_add(&p->next, rows[n - 1].key);
        pr_buf_u8(&p->next, 0);
    }
    if (!p->is_last || pr_row_number(s->stage, ROW_READERS_LOST) == 0)
        return 0;
    const struct cmd lost = pr_readers_lost(sched_shard_now(s).wall, &s->turn);
    return pr_cmd_batch_add(batch, &lost);
}

static void send_page(struct shard *s, struct reader_pages *p)
{
    struct cmd_batch batch = {0};
    if (fill_page(s, p, &batch) == 0) {
        const struct cmd page = {CMD_JOURNAL,
                                 .journal = {CMD_JOURNAL_REPLAY, .entry = pr_cmd_batch_finish(&batch, (pr_wall){0})}};
        const struct write_wish wish = {pr_wire_heir(s->o.id, s->o.n_homes), &page, .timeout_ms = WRITE_MS};
        p->write = sched_write_start(s->o.writes, &wish);
    }
    pr_buf_fini(&batch.buf);
}

bool sched_reader_pages_step(struct shard *s, struct reader_pages *p)
{
    if (p->write != NULL) {
        int written = sched_write_poll(p->write, NULL);
        if (written == PR_EAGAIN)
            return false;
        sched_write_free(p->write);
        p->write = NULL;
        if (written == 0) {
            pr_buf_clear(&p->from);
            pr_buf_add(&p->from, pr_buf_slice(&p->next));
            p->done = p->is_last;
        }
    }
    /* Before ROW_READERS_SINCE the heir may be of 0.6.0, and the shard stays until its rows have expired. */
    if (p->done || pr_row_number(s->stage, ROW_READERS_SINCE) == 0)
        return true;
    send_page(s, p);
    return false;
}

void sched_reader_pages_fini(struct reader_pages *p)
{
    sched_write_free(p->write);
    pr_buf_fini(&p->from);
    pr_buf_fini(&p->next);
}
