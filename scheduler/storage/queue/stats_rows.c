#include "scheduler/storage/queue/stats_rows.h"

#define HEAD_ROW PR_SLICE_LIT("statistics")

int pr_stats_head_read(struct stage *s, struct stats_head *ret)
{
    struct pr_slice row;
    uint8_t sample_data;
    *ret = (struct stats_head){0};
    int rc = pr_stage_peek(s, KV_META, HEAD_ROW, &row);
    if (rc != 0)
        return rc == PR_ENOTFOUND ? 0 : rc;
    if (pr_get_le64(&row, &ret->revision) != 0 || pr_get_le64(&row, &ret->journal_end) != 0 ||
        pr_get_le64(&row, &ret->missed_events) != 0 || pr_get_u8(&row, &sample_data) != 0)
        return PR_ECORRUPT;
    ret->sample_data = sample_data != 0;
    return 0;
}

void pr_stats_head_write(struct stage *s, const struct stats_head *head)
{
    struct pr_buf row = {0};
    pr_buf_le64(&row, head->revision);
    pr_buf_le64(&row, head->journal_end);
    pr_buf_le64(&row, head->missed_events);
    pr_buf_u8(&row, head->sample_data);
    pr_stage_put(s, KV_META, HEAD_ROW, pr_buf_slice(&row));
    pr_buf_fini(&row);
}

struct pr_slice pr_stats_catalog_key(struct pr_buf *out) { return pr_row_key(ROW_STATS, PR_SLICE_LIT("c"), out); }

void pr_stats_journal_key(uint64_t offset, struct pr_buf *out)
{
    pr_row_key(ROW_STATS, PR_SLICE_LIT("j"), out);
    pr_buf_be64(out, offset);
}

void pr_stats_page_key(uint64_t serial, struct pr_slice last_key, struct pr_buf *out)
{
    pr_row_key(ROW_STATS, PR_SLICE_LIT("p"), out);
    pr_buf_be64(out, ~serial);
    pr_buf_add(out, last_key);
}

void pr_stats_edit_put(enum stats_edit what, struct pr_slice key, struct pr_slice value, struct pr_buf *out)
{
    pr_buf_u8(out, what);
    pr_buf_len16(out, key);
    pr_buf_len32(out, value);
}

bool pr_stats_edit_next(struct pr_slice *in, enum stats_edit *ret_what, struct pr_slice *ret_key,
                        struct pr_slice *ret_value)
{
    uint8_t what;
    if (pr_get_u8(in, &what) != 0 || what > STATS_EDIT_COUNT || pr_get_len16(in, ret_key) != 0 ||
        pr_get_len32(in, ret_value) != 0 || !pr_slice_starts(*ret_key, pr_row_prefix(ROW_STATS)))
        return false;
    *ret_what = (enum stats_edit)what;
    return what != STATS_EDIT_REMOVE ||
           (pr_slice_starts(*ret_value, pr_row_prefix(ROW_STATS)) && pr_slice_cmp(*ret_key, *ret_value) < 0);
}
