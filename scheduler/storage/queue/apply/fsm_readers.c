#include "scheduler/storage/queue/apply/fsm_readers.h"

#include "scheduler/storage/queue/apply/fsm_journal.h"
#include "scheduler/storage/queue/apply/fsm_requests.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"
#include "scheduler/storage/queue/campaigns/reader_rows.h"

enum { FEW_READERS = 256 }; /* are removed one by one, because each range deletion slows down later scans */

/* ---- rows ---- */

static void note_error(struct fsm *f, int error)
{
    if (f->readers_error == 0 && error != PR_ENOTFOUND)
        f->readers_error = error;
}

static struct readers load(struct fsm *f, struct readers_id id)
{
    struct readers r = {.id = id};
    note_error(f, pr_readers_peek(f->stage, &r));
    return r;
}

static void store(struct fsm *f, const struct readers *r)
{
    pr_stage_put(f->stage, pr_row_family(ROW_READERS), pr_row_key(ROW_READERS, readers_id_slice(&r->id), &f->name),
                 pr_wire_row_encode(&pr_wire_row_campaign, &r->is, &f->arena));
}

static void renew(struct fsm *f, struct readers *r, uint64_t at_ms)
{
    if (r->is.first_ms == 0)
        r->is.first_ms = PR_MAX(f->counters.dedup_ms, UINT64_C(1));
    r->is.last_ms = PR_MAX(r->is.last_ms, at_ms);
    store(f, r);
}

static struct pr_slice put_reader(struct fsm *f, const struct readers *r, const struct cmd_token *token,
                                  uint64_t msg_id)
{
    pr_buf_clear(&f->record);
    pr_buf_le64(&f->record, msg_id);
    pr_stage_put(f->stage, pr_row_family(ROW_READER), pr_reader_key(r, token, &f->name), pr_buf_slice(&f->record));
    return pr_buf_slice(&f->name);
}

/* The first keys with that prefix, each after its length. An iterator would not survive the changes that follow. */
static struct pr_slice keys_under(struct fsm *f, struct pr_slice prefix, size_t most, size_t *ret_n)
{
    struct pr_buf keys = {0};
    struct stage_iter *it = pr_stage_iter_new(f->stage, KV_DEDUP, prefix, pr_readers_keys_end(prefix, &f->record));
    for (*ret_n = 0; *ret_n < most && pr_stage_iter_valid(it); pr_stage_iter_next(it), ++*ret_n)
        pr_buf_len16(&keys, pr_stage_iter_key(it));
    note_error(f, pr_stage_iter_error(it));
    pr_stage_iter_free(it);
    return pr_arena_take(&f->arena, &keys);
}

static void forget(struct fsm *f, const struct readers *r)
{
    static const struct readers_id old;
    struct pr_slice key, prefix = memcmp(&r->id, &old, sizeof old) == 0 ? pr_row_prefix(ROW_READER_KEY)
                                                                        : pr_reader_key(r, NULL, &f->name);
    size_t n;
    struct pr_slice keys = keys_under(f, prefix, FEW_READERS, &n);
    if (n == FEW_READERS)
        pr_stage_remove_range(f->stage, KV_DEDUP, prefix, pr_readers_keys_end(prefix, &f->record));
    while (n < FEW_READERS && pr_get_len16(&keys, &key) == 0)
        pr_stage_remove(f->stage, KV_DEDUP, key);
    pr_stage_remove(f->stage, pr_row_family(ROW_READERS), pr_row_key(ROW_READERS, readers_id_slice(&r->id), &f->name));
}

static void renew_old(struct fsm *f, uint64_t at_ms)
{
    struct readers old = load(f, (struct readers_id){0});
    renew(f, &old, at_ms);
}

static void begin(struct fsm *f)
{
    size_t n;
    if (pr_readers_since_ms(f->stage) != 0)
        return;
    const struct pr_row since = {ROW_READERS_SINCE, .number = PR_MAX(f->counters.dedup_ms, UINT64_C(1))};
    const struct cmd put = pr_row_command(&since, &f->arena);
    pr_stage_put(f->stage, KV_GATE, put.gate.key, put.gate.value);
    (void)keys_under(f, pr_row_prefix(ROW_READER_KEY), 1, &n);
    if (n > 0)
        renew_old(f, since.number);
}

/* ---- messages ---- */

static struct readers_id id_of(struct fsm *f, const struct cmd_enqueue *e)
{
    return pr_readers_id(pr_campaign_of_message(e->tenant, e->envelope, &f->arena));
}

/* A row of 0.6.0 may be of an earlier holder of the tenant's name, which only the leader can tell. The ingress has
 * asked it before, so only those rows count here that may have been written since. */
int pr_fsm_reader_find(struct fsm *f, const struct cmd_enqueue *e, struct dedup_entry *ret)
{
    if (pr_readers_since_ms(f->stage) == 0)
        return pr_fsm_request_find(f, e, ret);
    *ret = (struct dedup_entry){.token = e->token};
    struct reader_search q = {.own.id = id_of(f, e), .old_from_ms = f->counters.dedup_ms - FSM_DEDUP_MS};
    return pr_reader_find(f->stage, &q, &e->token, &ret->msg_id);
}

struct pr_slice pr_fsm_reader_store(struct fsm *f, const struct cmd_enqueue *e)
{
    if (pr_readers_since_ms(f->stage) == 0)
        return pr_arena_dup(&f->arena, pr_fsm_request_store(f, e));
    struct readers r = load(f, id_of(f, e));
    r.is.messages++;
    renew(f, &r, f->counters.dedup_ms);
    return pr_arena_dup(&f->arena, put_reader(f, &r, &e->token, e->msg_id));
}

/* False: the message has no ROW_READER, or its campaign was forgotten with its tenant. */
static bool load_for(struct fsm *f, const struct fsm_msg *m, struct readers *ret)
{
    struct readers named;
    if (!pr_reader_key_parse(m->rec.reader_key, &named, &(struct cmd_token){0}))
        return false;
    *ret = load(f, named.id);
    return ret->is.first_ms == named.is.first_ms;
}

void pr_fsm_withdrawn(struct fsm *f, const struct fsm_msg *m, uint16_t group, uint32_t index)
{
    struct pr_slice value;
    uint64_t msg_id;
    if (m->rec.reader_key.len == 0 || group != m->rec.reader_group || index != 0)
        return;
    if (pr_slice_starts(m->rec.reader_key, pr_row_prefix(ROW_READER_KEY))) {
        pr_stage_put(f->stage, pr_row_family(ROW_READER_KEY), m->rec.reader_key, PR_SLICE_LIT(""));
    } else if (load_for(f, m, &(struct readers){0})) {
        int rc = pr_stage_peek(f->stage, pr_row_family(ROW_READER), m->rec.reader_key, &value);
        note_error(f, rc);
        if (rc == 0 && pr_get_le64(&value, &msg_id) == 0 && msg_id == m->id)
            pr_stage_remove(f->stage, pr_row_family(ROW_READER), m->rec.reader_key);
    }
}

void pr_fsm_readers_gone(struct fsm *f, const struct fsm_msg *m)
{
    struct readers r;
    if (!load_for(f, m, &r))
        return;
    r.is.messages -= r.is.messages > 0;
    store(f, &r);
}

/* ---- campaigns ---- */

static struct readers load_named(struct fsm *f, struct pr_slice id)
{
    struct readers_id copy = {0};
    memcpy(copy.bytes, id.ptr, PR_MIN(id.len, sizeof copy.bytes));
    return load(f, copy);
}

void pr_fsm_readers_forget_tenant(struct fsm *f, struct pr_slice tenant)
{
    const struct readers_id any = pr_readers_id(tenant);
    struct pr_slice key, prefix = pr_row_key(ROW_READERS, pr_slice(any.bytes, READERS_TENANT_BYTES), &f->name);
    struct pr_slice keys = keys_under(f, prefix, SIZE_MAX, &(size_t){0});
    while (pr_get_len16(&keys, &key) == 0) {
        const struct readers r = load_named(f, pr_row_name(ROW_READERS, key));
        forget(f, &r);
    }
}

static void restore(struct fsm *f, const struct cmd_readers *c)
{
    struct readers named;
    struct cmd_token token;
    if (pr_reader_key_parse(c->key, &named, &token)) {
        begin(f);
        struct readers r = load(f, named.id);
        renew(f, &r, c->time_ms);
        (void)put_reader(f, &r, &token, c->msg_id);
    } else if (pr_slice_starts(c->key, pr_row_prefix(ROW_READER_KEY))) {
        pr_fsm_request_restore(f, c->key, c->msg_id, c->time_ms);
        if (pr_readers_since_ms(f->stage) != 0)
            renew_old(f, c->time_ms);
    }
}

void pr_fsm_apply_readers(struct fsm *f, const struct cmd_readers *c)
{
    pr_fsm_emit(f, FSM_ADMIN_DONE, FSM_OK)->admin.type = CMD_READERS;
    if (c->op == CMD_READERS_RESTORE) {
        restore(f, c);
        return;
    }
    begin(f);
    if (c->op == CMD_READERS_BEGIN)
        return;
    struct readers r = load_named(f, c->key);
    if (c->op == CMD_READERS_RENEW && r.is.last_ms < c->time_ms)
        renew(f, &r, c->time_ms);
    else if (c->op == CMD_READERS_EXPIRE && r.is.first_ms != 0 && r.is.last_ms <= c->time_ms && r.is.messages == 0)
        forget(f, &r);
    else
        return;
    pr_fsm_journal_command(f, &(struct cmd){CMD_READERS, .readers = *c});
}
