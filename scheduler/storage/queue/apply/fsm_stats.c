/* Every node applies these, so they only compare a number and store rows. Only monthly totals are read. */
#include "scheduler/storage/queue/apply/fsm_stats.h"

#include "scheduler/storage/queue/usage_rows.h"

#define POSITION_ROW PR_SLICE_LIT("position/" POSITION_OF_STATISTICS)

/* False: these events have been counted already. */
static bool move_position(struct fsm *f, const struct cmd_stats *c)
{
    struct pr_slice row;
    if (pr_stage_peek(f->stage, KV_GATE, POSITION_ROW, &row) != 0)
        row = PR_SLICE_LIT("");
    pr_buf_clear(&f->record);
    for (uint32_t shard = 0; shard <= c->shard || row.len >= sizeof(uint64_t); shard++) {
        uint64_t next;
        if (pr_get_le64(&row, &next) != 0)
            next = 0;
        if (shard == c->shard && next != c->from)
            return false;
        pr_buf_le64(&f->record, shard == c->shard ? c->to : next);
    }
    pr_stage_put(f->stage, KV_GATE, POSITION_ROW, pr_buf_slice(&f->record));
    return true;
}

static bool add(struct fsm *f, const struct cmd_stats *c, struct stats_head *head)
{
    if ((c->op == CMD_STATS_EVENTS || c->op == CMD_STATS_USAGE) && !move_position(f, c))
        return false;
    pr_stats_journal_key(head->journal_end, &f->record);
    if (c->bytes.len > 0)
        pr_stage_insert(f->stage, STATS_FAMILY, pr_buf_slice(&f->record), c->bytes);
    head->journal_end += c->bytes.len;
    head->missed_events += c->missed;
    head->sample_data = head->sample_data || c->op == CMD_STATS_SAMPLES;
    return true;
}

static int edit(struct fsm *f, struct pr_slice edits)
{
    struct pr_slice key, value;
    enum stats_edit what;
    while (pr_stats_edit_next(&edits, &what, &key, &value)) {
        if (what == STATS_EDIT_PUT)
            pr_stage_put(f->stage, STATS_FAMILY, key, value);
        else if (what == STATS_EDIT_REMOVE)
            pr_stage_remove_range(f->stage, STATS_FAMILY, key, value);
        else
            PR_TRY(pr_usage_add(f->stage, key, value));
    }
    return 0;
}

int pr_fsm_apply_stats(struct fsm *f, const struct cmd_stats *c)
{
    struct stats_head head;
    PR_TRY(pr_stats_head_read(f->stage, &head));
    bool done = c->op == CMD_STATS_EDIT ? head.revision == c->from : add(f, c, &head);
    if (done && c->op == CMD_STATS_EDIT) {
        head.revision = c->to;
        PR_TRY(edit(f, c->bytes));
    } else if (done && c->op == CMD_STATS_USAGE) {
        PR_TRY(edit(f, c->usage));
    }
    if (done)
        pr_stats_head_write(f->stage, &head);
    pr_fsm_emit(f, FSM_ADMIN_DONE, done ? FSM_OK : FSM_DUPLICATE)->admin.type = CMD_STATS;
    return 0;
}
