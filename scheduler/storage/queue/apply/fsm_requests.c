#include "scheduler/storage/queue/apply/fsm_requests.h"

#include "scheduler/storage/queue/rows.h"

struct rows {
    enum pr_row_kind kind;
    uint64_t period_ms;
};
static const struct rows requests = {ROW_REQUEST, FSM_DEDUP_MS};
static const struct rows imports = {ROW_IMPORT, 90ULL * 24 * 60 * 60 * 1000};

static uint64_t period_now(const struct fsm *f, const struct rows *r) { return f->counters.dedup_ms / r->period_ms; }

/* token NULL: the start of the period. */
static struct pr_slice key_of(struct fsm *f, const struct rows *r, uint64_t period, const struct cmd_token *token)
{
    pr_buf_clear(&f->name);
    pr_buf_add(&f->name, pr_row_prefix(r->kind));
    pr_buf_be64(&f->name, period);
    if (token != NULL)
        pr_buf_append(&f->name, token->bytes, sizeof token->bytes);
    return pr_buf_slice(&f->name);
}

void pr_fsm_request_store(struct fsm *f, const struct cmd_enqueue *e)
{
    const struct rows *r = e->lasting ? &imports : &requests;
    pr_buf_clear(&f->record);
    pr_buf_le64(&f->record, f->counters.dedup_ms);
    pr_buf_le64(&f->record, e->msg_id);
    pr_buf_le64(&f->record, e->request);
    pr_stage_put(f->stage, pr_row_family(r->kind), key_of(f, r, period_now(f, r), &e->token), pr_buf_slice(&f->record));
}

static int find(struct fsm *f, const struct rows *r, const struct cmd_token *token, struct dedup_entry *ret)
{
    struct pr_slice row;
    int err = pr_stage_peek(f->stage, pr_row_family(r->kind), key_of(f, r, period_now(f, r), token), &row);
    if (err == PR_ENOTFOUND && period_now(f, r) > 0)
        err = pr_stage_peek(f->stage, pr_row_family(r->kind), key_of(f, r, period_now(f, r) - 1, token), &row);
    if (err != 0)
        return err;
    *ret = (struct dedup_entry){.token = *token};
    if (pr_get_le64(&row, &ret->ms) != 0 || pr_get_le64(&row, &ret->msg_id) != 0 ||
        pr_get_le64(&row, &ret->request) != 0)
        return PR_ECORRUPT;
    return ret->ms + r->period_ms < f->counters.dedup_ms ? PR_ENOTFOUND : 0;
}

int pr_fsm_request_find(struct fsm *f, const struct cmd_token *token, struct dedup_entry *ret)
{
    /* A token that was pushed out is older than all that remain, so the window is full as long as that token counts. */
    if (f->dedup.end - f->dedup.first < FSM_DEDUP_MAX)
        return PR_ENOTFOUND;
    return find(f, &requests, token, ret);
}

int pr_fsm_import_find(struct fsm *f, const struct cmd_token *token, struct dedup_entry *ret)
{
    return find(f, &imports, token, ret);
}

int pr_fsm_token(struct fsm *f, const struct cmd_token *token, uint64_t *ret_msg_id, uint64_t *ret_request)
{
    struct dedup_entry stored;
    const struct dedup_entry *first = pr_dedup_find(&f->dedup, token);
    if (first == NULL) {
        PR_TRY(pr_fsm_request_find(f, token, &stored));
        first = &stored;
    }
    *ret_msg_id = first->msg_id;
    *ret_request = first->request;
    return 0;
}

static int expire(struct fsm *f, const struct rows *r, uint64_t before_ms)
{
    if (period_now(f, r) == before_ms / r->period_ms)
        return 0;
    struct pr_slice end = key_of(f, r, period_now(f, r) - 1, NULL);
    struct stage_iter *it = pr_stage_iter_new(f->stage, pr_row_family(r->kind), pr_row_prefix(r->kind), end);
    bool any = pr_stage_iter_valid(it);
    int err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    if (any)
        pr_stage_remove_range(f->stage, pr_row_family(r->kind), pr_row_prefix(r->kind), end);
    return err;
}

int pr_fsm_requests_expire(struct fsm *f, uint64_t before_ms)
{
    PR_TRY(expire(f, &requests, before_ms));
    return expire(f, &imports, before_ms);
}
