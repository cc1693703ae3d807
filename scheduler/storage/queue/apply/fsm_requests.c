#include "scheduler/storage/queue/apply/fsm_requests.h"

#include "scheduler/storage/queue/rows.h"
#include "scheduler/storage/queue/tokens.h"

struct rows {
    enum pr_row_kind kind;
    uint64_t period_ms;
};
static const struct rows keyed[WIRE_KEY_LIFE_NR] = {[WIRE_KEY_BRIEF] = {ROW_REQUEST, FSM_DEDUP_MS},
                                                    [WIRE_KEY_MAILING] = {ROW_MAILING_KEY, WIRE_KEY_MAILING_MS},
                                                    [WIRE_KEY_READER] = {ROW_READER_KEY, WIRE_KEY_READER_MS}};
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

static void put(struct fsm *f, const struct rows *r, struct pr_slice key, struct dedup_entry value)
{
    pr_buf_clear(&f->record);
    pr_buf_le64(&f->record, value.ms);
    pr_buf_le64(&f->record, value.msg_id);
    pr_buf_le64(&f->record, value.request);
    pr_stage_put(f->stage, pr_row_family(r->kind), key, pr_buf_slice(&f->record));
}

struct pr_slice pr_fsm_request_store(struct fsm *f, const struct cmd_enqueue *e)
{
    const struct rows *r = e->lasting ? &imports : &keyed[e->key_life];
    struct pr_slice key = key_of(f, r, period_now(f, r), &e->token);
    put(f, r, key, (struct dedup_entry){.ms = f->counters.dedup_ms, .msg_id = e->msg_id, .request = e->request});
    return key;
}

void pr_fsm_request_restore(struct fsm *f, struct pr_slice key, uint64_t msg_id, uint64_t time_ms)
{
    const struct rows *r = &keyed[WIRE_KEY_READER];
    uint64_t since_ms = pr_readers_since_ms(f->stage);
    struct cmd_token token;
    if (since_ms != 0 && key.len >= sizeof token.bytes) { /* it may come from a shard with other last periods */
        memcpy(token.bytes, key.ptr + key.len - sizeof token.bytes, sizeof token.bytes);
        key = key_of(f, r, since_ms / r->period_ms, &token);
    }
    put(f, r, key, (struct dedup_entry){.ms = time_ms, .msg_id = msg_id});
}

static int find(struct fsm *f, const struct rows *r, const struct cmd_token *token, struct dedup_entry *ret)
{
    struct pr_slice row;
    int err = pr_stage_peek(f->stage, pr_row_family(r->kind), key_of(f, r, period_now(f, r), token), &row);
    if (err == PR_ENOTFOUND && period_now(f, r) > 0)
        err = pr_stage_peek(f->stage, pr_row_family(r->kind), key_of(f, r, period_now(f, r) - 1, token), &row);
    if (err != 0)
        return err;
    if (row.len == 0)
        return PR_ENOTFOUND;
    *ret = (struct dedup_entry){.token = *token};
    if (pr_get_le64(&row, &ret->ms) != 0 || pr_get_le64(&row, &ret->msg_id) != 0 ||
        pr_get_le64(&row, &ret->request) != 0)
        return PR_ECORRUPT;
    return ret->ms + r->period_ms < f->counters.dedup_ms ? PR_ENOTFOUND : 0;
}

int pr_fsm_request_find(struct fsm *f, const struct cmd_enqueue *e, struct dedup_entry *ret)
{
    if (e->lasting)
        return find(f, &imports, &e->token, ret);
    /* A token that was pushed out is older than all that remain, so the window is full as long as that token counts. */
    if (!e->request_row || (e->key_life == WIRE_KEY_BRIEF && f->dedup.end - f->dedup.first < FSM_DEDUP_MAX))
        return PR_ENOTFOUND;
    return find(f, &keyed[e->key_life], &e->token, ret);
}

int pr_fsm_find_token(struct fsm *f, struct fsm_token *t, uint64_t now_ms)
{
    if (t->life == WIRE_KEY_READER && pr_readers_since_ms(f->stage) != 0)
        return pr_reader_find(f->stage, &t->readers, &t->token, &t->msg_id);
    const struct cmd_enqueue like = {.token = t->token, .request_row = true, .key_life = t->life};
    struct dedup_entry stored;
    const struct dedup_entry *first = pr_dedup_find(&f->dedup, &t->token);
    if (first == NULL) {
        PR_TRY(pr_fsm_request_find(f, &like, &stored));
        first = &stored;
    }
    if (first->ms + keyed[t->life].period_ms < now_ms)
        return PR_ENOTFOUND;
    t->msg_id = first->msg_id;
    t->request = first->request;
    return 0;
}

static bool expires(struct fsm *f, const struct rows *r)
{
    return r->kind != ROW_READER_KEY || pr_readers_since_ms(f->stage) == 0;
}

bool pr_fsm_remembers_mailings(struct fsm *f, uint64_t now_ms)
{
    bool any = false;
    for (const struct rows *r = &keyed[WIRE_KEY_MAILING]; r < keyed + WIRE_KEY_LIFE_NR && !any && expires(f, r); r++) {
        struct pr_slice end = pr_row_key(r->kind, PR_SLICE_LIT("\xff"), &f->record);
        struct stage_iter *it =
            pr_stage_iter_new(f->stage, pr_row_family(r->kind), key_of(f, r, now_ms / r->period_ms - 1, NULL), end);
        any = pr_stage_iter_valid(it) || pr_stage_iter_error(it) != 0;
        pr_stage_iter_free(it);
    }
    return any;
}

static int expire(struct fsm *f, const struct rows *r, uint64_t before_ms)
{
    if (period_now(f, r) == before_ms / r->period_ms || !expires(f, r))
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
    for (unsigned life = 0; life < WIRE_KEY_LIFE_NR; life++)
        PR_TRY(expire(f, &keyed[life], before_ms));
    return expire(f, &imports, before_ms);
}
