/* A flowing mailing takes the count to zero and back all the time. So the row in expq stays when a chunk comes, and
 * only the reap finds out whether the dictionary is in use, must wait longer, or goes.
 *
 * A key of expq must never come back. A row is removed only after its minute has ended, new ones are for the present
 * minute or later, and the time of the state never moves back. */
#include "scheduler/storage/queue/apply/fsm_dictionary.h"

#include "common/base/alloc.h"
#include "scheduler/storage/queue/dictionary_rows.h"

static void remove_content(struct fsm *f, struct pr_slice id, const struct dictionary_use *u)
{
    if (u->body_id == 0)
        return;
    struct key k = pr_key_body(u->body_id, 0);
    pr_stage_remove(f->stage, KV_BODY, key_slice(&k));
    k = pr_key_dictionary(id);
    pr_stage_remove(f->stage, KV_RCPT, key_slice(&k));
    f->counters.shown.packing.dictionaries--;
    f->counters.shown.packing.dictionary_bytes -= u->bytes;
}

static void store_content(struct fsm *f, const struct cmd_dictionary *d, struct dictionary_use *u)
{
    u->retired = u->retired && u->body_id != 0;
    u->body_id = f->counters.last_id = d->body_id;
    u->bytes = (uint32_t)d->packed.len;
    struct key k = pr_key_body(d->body_id, 0);
    pr_stage_insert(f->stage, KV_BODY, key_slice(&k), d->packed);
    k = pr_key_dictionary(d->id);
    pr_stage_insert(f->stage, KV_RCPT, key_slice(&k), d->packed);
    f->counters.shown.packing.dictionaries++;
    f->counters.shown.packing.dictionary_bytes += u->bytes;
}

static void store_use(struct fsm *f, struct pr_slice id, struct dictionary_use *u)
{
    if (u->chunks == 0 && u->reap_minute == 0) {
        u->reap_minute = PR_MAX(key_minute(u->keep_ms), 1U);
        struct key k = pr_key_expq_dictionary(u->reap_minute, id);
        pr_stage_insert(f->stage, KV_EXPQ, key_slice(&k), PR_SLICE_LIT(""));
    }
    pr_dictionary_use_encode(u, &f->record);
    struct key k = pr_key_dictionary_use(id);
    for (unsigned copy = 0; copy < DICTIONARY_COPIES; copy++)
        pr_stage_put(f->stage, dictionary_use_family(copy), key_slice(&k), pr_buf_slice(&f->record));
}

static void answer(struct fsm *f, enum cmd_type type, enum fsm_status status)
{
    pr_fsm_emit(f, FSM_ADMIN_DONE, status)->admin.type = type;
}

int pr_fsm_apply_dictionary(struct fsm *f, const struct cmd_dictionary *d)
{
    struct dictionary_use u = {0};
    if (d->body_id <= f->counters.last_id) {
        answer(f, CMD_DICTIONARY, FSM_INVALID);
        return 0;
    }
    int err = pr_dictionary_use_read(f->stage, d->id, &u);
    if (err != 0 && err != PR_ENOTFOUND)
        return err;
    if (err == 0)
        remove_content(f, d->id, &u); /* it may be unreadable */
    store_content(f, d, &u);
    u.keep_ms = pr_fsm_time(f) + FSM_DICTIONARY_KEEP_MS;
    store_use(f, d->id, &u);
    answer(f, CMD_DICTIONARY, err == 0 ? FSM_DUPLICATE : FSM_OK);
    return 0;
}

static enum fsm_status reap(struct fsm *f, struct pr_slice id, struct dictionary_use *u)
{
    if (u->reap_minute == 0 || u->reap_minute >= key_minute(pr_fsm_time(f)))
        return FSM_CONFLICT;
    struct key k = pr_key_expq_dictionary(u->reap_minute, id);
    pr_stage_remove(f->stage, KV_EXPQ, key_slice(&k));
    u->reap_minute = 0;
    if (u->chunks > 0 || u->keep_ms > pr_fsm_time(f)) {
        store_use(f, id, u);
        return FSM_CONFLICT;
    }
    remove_content(f, id, u);
    k = pr_key_dictionary_use(id);
    for (unsigned copy = 0; copy < DICTIONARY_COPIES; copy++)
        pr_stage_remove(f->stage, dictionary_use_family(copy), key_slice(&k));
    return FSM_OK;
}

int pr_fsm_apply_dictionary_reap(struct fsm *f, struct pr_slice id)
{
    struct dictionary_use u;
    int err = pr_dictionary_use_read(f->stage, id, &u);
    if (err != 0 && err != PR_ENOTFOUND)
        return err;
    answer(f, CMD_DICTIONARY_REAP, err == 0 ? reap(f, id, &u) : FSM_GONE);
    return 0;
}

int pr_fsm_dictionary_retire(struct fsm *f, struct pr_slice id)
{
    struct dictionary_use u;
    PR_TRY(pr_dictionary_use_read(f->stage, id, &u));
    u.retired = true;
    if (u.chunks == 0) {
        remove_content(f, id, &u);
        u.body_id = 0;
    }
    store_use(f, id, &u);
    return 0;
}

int pr_fsm_dictionary_take(struct fsm *f, struct pr_slice id, enum fsm_status *status)
{
    struct dictionary_use u;
    if (id.len == 0)
        return 0;
    int err = pr_dictionary_use_read(f->stage, id, &u);
    if (err == 0 && u.retired)
        err = PR_ENOTFOUND;
    if (err == PR_ENOTFOUND)
        *status = FSM_NO_DICTIONARY;
    if (err != 0)
        return err == PR_ENOTFOUND ? 0 : err;
    u.chunks++;
    store_use(f, id, &u);
    return 0;
}

void pr_fsm_dictionaries_release(struct fsm *f, struct pr_slice packed_with) { pr_buf_add(&f->released, packed_with); }

int pr_fsm_dictionaries_end(struct fsm *f)
{
    for (uint32_t i = 0; i < f->released.len / PACK_ID_LEN; i++) {
        struct pr_slice id = pr_dictionary_of(pr_buf_slice(&f->released), i);
        struct dictionary_use u;
        if (id.len == 0)
            continue;
        PR_TRY(pr_dictionary_use_read(f->stage, id, &u));
        u.chunks--;
        u.keep_ms = pr_fsm_time(f) + FSM_DICTIONARY_KEEP_MS;
        store_use(f, id, &u);
    }
    return 0;
}
