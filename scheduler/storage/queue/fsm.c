/* fsm.c - opening, and the steps around each entry:
 *
 *   1. an entry that the store already has is skipped;
 *   2. under the stage's lock each command is applied in order, by one function per type; changes go to the stage;
 *   3. the entry's events and tokens are stored, and old tokens are forgotten;
 *   4. if the stage has grown too large, it is written to the store as one batch that contains the applied index.
 *
 * After a store error, or an entry that cannot be read, the stage is changed only in part. The caller must not spill it: it
 * adopts another member's state, or stops the process, and the next start applies the log again from the store's index on. */
#include "scheduler/storage/queue/fsm.h"

#include <limits.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "scheduler/storage/queue/apply/fsm_campaigns.h"
#include "scheduler/storage/queue/apply/fsm_customers.h"
#include "scheduler/storage/queue/apply/fsm_stats.h"
#include "scheduler/storage/queue/apply/fsm_dictionary.h"
#include "scheduler/storage/queue/apply/fsm_erase.h"
#include "scheduler/storage/queue/apply/fsm_internal.h"
#include "scheduler/storage/queue/apply/fsm_journal.h"
#include "scheduler/storage/queue/apply/fsm_kept.h"
#include "scheduler/storage/queue/apply/fsm_readers.h"
#include "scheduler/storage/queue/apply/fsm_requests.h"
#include "scheduler/storage/queue/apply/fsm_tenants.h"

const char *const pr_fsm_status_names[FSM_STATUS_NR] = {
    [FSM_OK] = "ok",     [FSM_DUPLICATE] = "duplicate", [FSM_GONE] = "gone",         [FSM_STALE] = "stale",
    [FSM_HELD] = "held", [FSM_LEASED] = "leased",       [FSM_CONFLICT] = "conflict", [FSM_INVALID] = "invalid",
    [FSM_TAKEN] = "taken", [FSM_NO_DICTIONARY] = "no_dictionary",
};

enum { SPILL_BYTES = 16 * 1024 * 1024 };

void pr_fsm_effects_fini(struct fsm_effects *e)
{
    pr_free(e->items);
    *e = (struct fsm_effects){NULL, 0, 0};
}

struct fsm_effect *pr_fsm_emit(struct fsm *f, enum fsm_effect_type type, enum fsm_status status)
{
    struct fsm_effect *x = &f->sink;
    struct fsm_effects *e = f->effects;
    if (e != NULL) {
        PR_ARRAY_GROW(e->items, e->n, e->cap, 64);
        x = &e->items[e->n++];
    }
    memset(x, 0, sizeof *x);
    x->type = type;
    x->status = status;
    x->command = f->command;
    return x;
}

PR_PRINTF(2, 3) static void pr_fsm_set_error(struct fsm *f, const char *fmt, ...)
{
    va_list ap;
    pr_buf_clear(&f->error);
    va_start(ap, fmt);
    pr_buf_vprintf(&f->error, fmt, ap);
    va_end(ap);
}

const char *pr_fsm_error(struct fsm *f) { return pr_buf_cstr(&f->error); }

/* --------------------------------------------------------------------------------------------------------- opening */

static int load_row(struct fsm *f, struct key k, struct pr_slice *ret)
{
    return pr_stage_get(f->stage, KV_META, key_slice(&k), ret);
}

static int load_meta(struct fsm *f)
{
    struct pr_slice row;
    int err = load_row(f, pr_key_applied(), &row);
    if (err == PR_ENOTFOUND) {
        f->counters.flow_next = 1;
        return 0;
    }
    if (err == 0)
        err = pr_rec_applied_decode(row, &f->applied, &f->applied_term);
    if (err == 0)
        err = load_row(f, pr_key_counters(), &row);
    if (err == 0)
        err = pr_rec_counters_decode(row, &f->counters);
    return err == PR_ENOTFOUND ? PR_ECORRUPT : err;
}

static int load_tokens(struct fsm *f, uint64_t index, struct pr_slice row)
{
    uint64_t ms;
    if (pr_get_le64(&row, &ms) != 0)
        return PR_ECORRUPT;
    pr_dedup_expire(
        &f->dedup, ms); /* expire as of that entry's time: the same token may occur again once it has left the window */
    while (row.len > 0) {
        struct cmd_token token;
        struct pr_slice bytes;
        uint64_t msg_id;
        if (pr_get_bytes(&row, sizeof token.bytes, &bytes) != 0 || pr_get_le64(&row, &msg_id) != 0)
            return PR_ECORRUPT;
        memcpy(token.bytes, bytes.ptr, sizeof token.bytes);
        struct dedup_entry *known = pr_dedup_find(&f->dedup, &token);
        if (known == NULL)
            pr_dedup_add(&f->dedup, &(struct dedup_entry){.token = token, .msg_id = msg_id, .ms = ms, .index = index});
        else if (known->index == index && known->request == 0)
            known->request = msg_id; /* see remember_token */
        else
            return PR_ECORRUPT;
    }
    return 0;
}

static int load_dedup(struct fsm *f)
{
    struct key from = pr_key_dedup(f->counters.dedup_first), to = pr_key_notes_from();
    struct stage_iter *it = pr_stage_iter_new(f->stage, KV_DEDUP, key_slice(&from), key_slice(&to));
    int err = 0;
    for (; err == 0 && pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        uint64_t index;
        err = pr_key_dedup_parse(pr_stage_iter_key(it), &index);
        if (err == 0)
            err = load_tokens(f, index, pr_stage_iter_value(it));
    }
    if (err == 0)
        err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    if (err == 0)
        pr_dedup_expire(&f->dedup, f->counters.dedup_ms);
    return err;
}

static int load_all(struct fsm *f)
{
    int err = load_meta(f);
    pr_suppress_news_all(&f->listed);
    pr_fsm_campaigns_load(f->campaigns);
    if (err == 0)
        err = pr_ages_load(f);
    if (err == 0)
        err = pr_held_load(f);
    if (err == 0)
        err = pr_fsm_kept_totals_load(f);
    if (err == 0)
        err = pr_fsm_tenants_load(f);
    if (err == 0)
        err = pr_notes_load(f);
    if (err == 0)
        err = pr_fsm_events_load(f);
    if (err == 0)
        err = pr_journal_head_peek(f->stage, &f->journal.head);
    if (err == 0)
        err = pr_fsm_flows_load(f);
    if (err == 0)
        err = load_dedup(f);
    return err;
}

int pr_fsm_open(struct kv *kv, struct fsm **ret_fsm, struct pr_buf *reterr)
{
    struct fsm *f = pr_new(struct fsm);
    f->kv = kv;
    f->tenants = pr_fsm_tenants_new();
    f->campaigns = pr_fsm_campaigns_new(f);
    f->spill_bytes = SPILL_BYTES;
    f->spill_rows = FSM_SPILL_ROWS;
    pr_map_init(&f->flows, 0);
    pr_map_init(&f->flow_names, 0);
    int err = pr_stage_open(kv, &f->stage);
    if (err == 0)
        err = load_all(f);
    if (err != 0) {
        pr_buf_printf(reterr, "cannot read the queue: %s %s", pr_strerror(err), kv_error(kv));
        pr_fsm_free(f);
        return err;
    }
    *ret_fsm = f;
    return 0;
}

void pr_fsm_free(struct fsm *f)
{
    if (f == NULL)
        return;
    pr_fsm_flows_fini(f);
    pr_dedup_fini(&f->dedup);
    pr_ages_fini(&f->ages);
    pr_fsm_tenants_free(f->tenants);
    pr_fsm_campaigns_free(f->campaigns);
    pr_fsm_events_fini(f);
    pr_fsm_journal_fini(f);
    pr_stage_free(f->stage);
    pr_arena_fini(&f->arena);
    pr_buf_fini(&f->dedup_row);
    pr_buf_fini(&f->record);
    pr_buf_fini(&f->name);
    pr_buf_fini(&f->released);
    pr_buf_fini(&f->error);
    pr_free(f);
}

int pr_fsm_adopt(struct fsm *f, const char *path, struct pr_buf *reterr)
{
    pr_stage_lock(f->stage); /* readers in other threads wait meanwhile */
    pr_fsm_flows_fini(f);
    pr_dedup_fini(&f->dedup);
    pr_fsm_events_fini(f); /* an entry that failed may have left some */
    f->log = (struct event_log){0};
    pr_fsm_journal_fini(f);
    pr_map_init(&f->flows, 0);
    pr_map_init(&f->flow_names, 0);
    f->counters = (struct rec_counters){0};
    f->applied = f->applied_term = 0;
    int err = f->kv->ops->adopt(f->kv, path);
    if (err == 0)
        err = pr_stage_reload(f->stage);
    if (err == 0)
        err = load_all(f);
    pr_stage_unlock(f->stage);
    if (err != 0)
        pr_buf_printf(reterr, "cannot take over the checkpoint in %s: %s %s", path, pr_strerror(err), kv_error(f->kv));
    return err;
}

/* ----------------------------------------------------------------------------------------------------------- apply */

static int apply_command(struct fsm *f, const struct cmd *c);

static int replay_nested(struct fsm *f, struct pr_slice entry)
{
    struct cmd_reader reader;
    int err = pr_cmd_reader_init(&reader, entry);
    f->replaying = true;
    for (bool more = true; err == 0 && more;) {
        struct cmd c;
        err = pr_cmd_reader_next(&reader, &f->arena, &c, &more);
        if (err == 0 && more)
            err = apply_command(f, &c);
    }
    f->replaying = false;
    return err;
}

static int apply_command(struct fsm *f, const struct cmd *c)
{
    enum fsm_status status;
    switch (c->type) {
    case CMD_ENQUEUE:
        return pr_fsm_do_enqueue(f, &c->enqueue, false, &status);
    case CMD_PART:
        return pr_fsm_apply_part(f, &c->part);
    case CMD_ISSUE:
        return pr_fsm_apply_issue(f, &c->issue);
    case CMD_RELEASE_LEASE:
        return pr_fsm_apply_release(f, &c->release);
    case CMD_RESULT:
        return pr_fsm_apply_result(f, &c->result);
    case CMD_REPORT:
        return pr_fsm_apply_report(f, &c->report);
    case CMD_HOLD:
        return pr_fsm_apply_hold(f, &c->admin);
    case CMD_UNHOLD:
        return pr_fsm_apply_unhold(f, &c->admin);
    case CMD_DELETE:
        return pr_fsm_apply_delete(f, &c->admin);
    case CMD_RETRY:
        return pr_fsm_apply_retry(f, &c->admin);
    case CMD_GATE_PUT:
    case CMD_GATE_DEL:
        PR_TRY(pr_fsm_apply_gate(f, c->type, &c->gate));
        pr_fsm_campaigns_follow(f->campaigns, &c->gate);
        return 0;
    case CMD_EPOCH:
        pr_fsm_apply_epoch(f, &c->epoch);
        return 0;
    case CMD_INDEX:
        return pr_fsm_apply_index(f, c->n_messages);
    case CMD_BODY_REAP:
        return pr_fsm_apply_body_reap(f, c->body_id);
    case CMD_FLOW_DROP:
        return pr_fsm_apply_flow_drop(f, c->flow_id);
    case CMD_REPLACE:
        return pr_fsm_apply_replace(f, &c->replace);
    case CMD_ERASE:
        return pr_fsm_apply_erase(f, c->erase);
    case CMD_NOTES:
        return pr_fsm_apply_notes(f, &c->notes);
    case CMD_EVENTS:
        return pr_fsm_apply_events(f, &c->events);
    case CMD_HEARD:
        return pr_fsm_apply_heard(f, &c->heard);
    case CMD_DICTIONARY:
        return pr_fsm_apply_dictionary(f, &c->dictionary);
    case CMD_DICTIONARY_REAP:
        return pr_fsm_apply_dictionary_reap(f, c->dictionary.id);
    case CMD_CUSTOMERS:
        return pr_fsm_apply_customers(f, &c->customers);
    case CMD_STATS:
        return pr_fsm_apply_stats(f, &c->stats);
    case CMD_KEPT:
        return pr_fsm_apply_kept(f, &c->kept);
    case CMD_READERS:
        pr_fsm_apply_readers(f, &c->readers);
        return 0;
    case CMD_JOURNAL:
        PR_TRY(pr_fsm_apply_journal(f, &c->journal));
        return c->journal.op == CMD_JOURNAL_REPLAY ? replay_nested(f, c->journal.entry) : 0;
    case CMD_NONE:
    case CMD_TYPE_NR:
        break;
    }
    pr_unreachable();
}

/* The window never moves back, even if a new leader's clock is behind. */
static int begin_dedup(struct fsm *f)
{
    struct rec_counters *c = &f->counters;
    pr_buf_clear(&f->dedup_row);
    uint64_t before_ms = c->dedup_ms;
    if (f->now.ms <= before_ms)
        return 0;
    c->dedup_ms = f->now.ms;
    pr_dedup_expire(&f->dedup, c->dedup_ms);
    return pr_fsm_requests_expire(f, before_ms);
}

/* Removes the rows whose tokens have all left the window. Waits until there are many, because each range deletion slows
 * down all later scans a little. */
static void drop_dedup_rows(struct fsm *f)
{
    enum { MANY = 4096 };
    struct rec_counters *c = &f->counters;
    uint64_t oldest = pr_dedup_oldest(&f->dedup, f->index);
    if (oldest - c->dedup_first < MANY)
        return;
    struct key from = pr_key_dedup(c->dedup_first), to = pr_key_dedup(oldest);
    pr_stage_remove_range(f->stage, KV_DEDUP, key_slice(&from), key_slice(&to));
    c->dedup_first = oldest;
}

static void end_dedup(struct fsm *f)
{
    drop_dedup_rows(f);
    if (f->dedup_row.len == 0)
        return;
    struct key k = pr_key_dedup(f->index);
    pr_buf_clear(&f->record);
    pr_buf_le64(&f->record, f->counters.dedup_ms);
    pr_buf_add(&f->record, pr_buf_slice(&f->dedup_row));
    pr_stage_insert(f->stage, KV_DEDUP, key_slice(&k), pr_buf_slice(&f->record));
}

static int leave_out(struct fsm *f, struct cmd_reader *reader)
{
    enum cmd_type type;
    struct pr_slice payload;
    int err = pr_cmd_reader_skip(reader, &type, &payload);
    if (err == 0)
        f->watch.left_out(f->watch.data, f->index, f->command, type, payload);
    return err;
}

static int apply_entry(struct fsm *f, uint64_t index, struct pr_slice entry)
{
    struct cmd_reader reader;
    PR_TRY(pr_cmd_reader_init(&reader, entry));
    f->now = reader.now;
    f->index = index;
    f->command = 0;
    f->readers_error = f->kept_error = 0;
    pr_buf_clear(&f->released);
    int err = begin_dedup(f);
    if (err != 0)
        return err;
    for (bool more = true; more; f->command++) {
        struct cmd c;
        if (reader.left > 0 && f->watch.begin != NULL && !f->watch.begin(f->watch.data, index, f->command)) {
            err = leave_out(f, &reader);
        } else {
            err = pr_cmd_reader_next(&reader, &f->arena, &c, &more);
            if (err == 0 && more)
                err = apply_command(f, &c);
        }
        if (err != 0)
            return err;
    }
    PR_TRY(f->readers_error);
    PR_TRY(f->kept_error);
    PR_TRY(pr_fsm_campaigns_end(f->campaigns));
    end_dedup(f);
    pr_fsm_events_end(f);
    pr_fsm_journal_end(f);
    return pr_fsm_dictionaries_end(f);
}

int pr_fsm_apply(struct fsm *f, uint64_t index, uint64_t term, struct pr_slice entry, struct fsm_effects *effects)
{
    if (effects != NULL)
        effects->n = 0;
    if (index <= f->applied)
        return 0;
    f->effects = effects;
    f->term = term;
    pr_fsm_flows_forget_dropped(f);
    pr_stage_lock(f->stage);
    int err = apply_entry(f, index, entry);
    if (f->watch.begin != NULL && (err == 0 || atomic_load(&f->kv->health) != KV_SOUND)) /* damage is not the command's fault */
        f->watch.end(f->watch.data);
    bool spill = pr_stage_bytes(f->stage) > f->spill_bytes || pr_stage_rows(f->stage) > f->spill_rows;
    pr_stage_unlock(f->stage);
    pr_arena_fini(&f->arena);
    f->effects = NULL;
    if (err != 0) {
        pr_fsm_set_error(f, "log entry %llu, command %u: %s %s", (unsigned long long)index, f->command,
                         pr_strerror(err), kv_error(f->kv));
        return err;
    }
    f->applied = index;
    f->applied_term = term;
    return spill && f->spill_holds == 0 ? pr_fsm_spill(f) : 0;
}

int pr_fsm_replay(struct fsm *f, struct pr_slice entry)
{
    f->replaying = true;
    int err = pr_fsm_apply(f, f->applied + 1, f->applied_term, entry, NULL);
    f->replaying = false;
    return err;
}

void pr_fsm_skip(struct fsm *f, uint64_t index, uint64_t term)
{
    if (index <= f->applied)
        return;
    f->applied = index;
    f->applied_term = term;
}

/* ----------------------------------------------------------------------------------------------------------- spill */

static void stamp(struct fsm *f)
{
    struct key k = pr_key_applied();
    pr_rec_applied_encode(f->applied, f->applied_term, &f->record);
    pr_stage_put(f->stage, KV_META, key_slice(&k), pr_buf_slice(&f->record));
    k = pr_key_counters();
    pr_rec_counters_encode(&f->counters, &f->record);
    pr_stage_put(f->stage, KV_META, key_slice(&k), pr_buf_slice(&f->record));
    k = pr_key_ages();
    pr_ages_encode(&f->ages, &f->record);
    pr_stage_put(f->stage, KV_META, key_slice(&k), pr_buf_slice(&f->record));
    k = pr_key_held();
    pr_held_encode(&f->counters.shown, &f->record);
    pr_stage_put(f->stage, KV_META, key_slice(&k), pr_buf_slice(&f->record));
    pr_notes_stamp(f);
    pr_fsm_kept_totals_stamp(f);
    pr_fsm_tenants_stamp(f);
}

int pr_fsm_spill(struct fsm *f)
{
    if (f->applied == 0)
        return 0;
    pr_stage_lock(f->stage);
    stamp(f);
    int err = pr_stage_spill(f->stage);
    pr_stage_unlock(f->stage);
    if (err != 0)
        pr_fsm_set_error(f, "cannot write the queue after log entry %llu: %s %s", (unsigned long long)f->applied,
                         pr_strerror(err), kv_error(f->kv));
    return err;
}

void pr_fsm_set_spill(struct fsm *f, size_t bytes, size_t rows)
{
    f->spill_bytes = bytes;
    f->spill_rows = rows;
}

void pr_fsm_set_watch(struct fsm *f, const struct fsm_watch *w) { f->watch = *w; }

void pr_fsm_hold_spill(struct fsm *f, bool held)
{
    pr_assert(held || f->spill_holds > 0);
    f->spill_holds += held ? 1 : UINT_MAX;
}

bool pr_fsm_spill_held(const struct fsm *f) { return f->spill_holds > 0; }

uint64_t pr_fsm_applied(const struct fsm *f) { return f->applied; }
uint64_t pr_fsm_applied_term(const struct fsm *f) { return f->applied_term; }
uint64_t pr_fsm_time(const struct fsm *f) { return f->counters.dedup_ms; }
uint64_t pr_fsm_last_id(const struct fsm *f) { return f->counters.last_id; }
const struct pr_fsm_counters *pr_fsm_counters(const struct fsm *f) { return &f->counters.shown; }
struct stage *pr_fsm_stage(struct fsm *f) { return f->stage; }

int pr_fsm_durable(struct fsm *f, uint64_t *ret_index)
{
    struct key k = pr_key_applied();
    struct pr_buf row = {0};
    uint64_t term;
    *ret_index = 0;
    int err = f->kv->ops->durable_get(f->kv, KV_META, key_slice(&k), &row);
    if (err == 0)
        err = pr_rec_applied_decode(pr_buf_slice(&row), ret_index, &term);
    pr_buf_fini(&row);
    return err == PR_ENOTFOUND ? 0 : err;
}

int pr_fsm_hash(struct fsm *f, uint64_t *ret_hash)
{
    pr_stage_lock(f->stage);
    stamp(f);
    struct key applied = pr_key_applied();
    int err = pr_stage_hash(f->stage, key_slice(&applied), ret_hash);
    pr_stage_unlock(f->stage);
    return err;
}

/* Leaves out the applied index: barriers and membership entries advance it at different times on different replicas. */
int pr_fsm_scan_new(struct fsm *f, struct stage_scan **ret_scan)
{
    struct key applied = pr_key_applied();
    pr_stage_lock(f->stage);
    stamp(f);
    int err = pr_stage_spill(f->stage);
    if (err == 0)
        *ret_scan = pr_stage_scan_new(f->stage, key_slice(&applied));
    pr_stage_unlock(f->stage);
    if (err != 0)
        pr_fsm_set_error(f, "cannot write the queue after log entry %llu: %s %s", (unsigned long long)f->applied,
                         pr_strerror(err), kv_error(f->kv));
    return err;
}
