#include "scheduler/storage/queue/apply/fsm_tenants.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/lru.h"
#include "scheduler/storage/queue/rows.h"
#include "scheduler/storage/queue/suppress_index.h"
#include "scheduler/storage/queue/tenant_mail.h"

struct account {
    struct wire_queued queued;
    bool stored, changed;
};

struct fsm_tenants {
    pthread_mutex_t lock;   /* not the stage's, which would make other shards wait for a spill */
    struct pr_lru accounts; /* the changed ones are the newest */
    uint64_t indexed;
    struct pr_buf key;
};

struct fsm_tenants *pr_fsm_tenants_new(void)
{
    struct fsm_tenants *t = pr_new(struct fsm_tenants);
    (void)pthread_mutex_init(&t->lock, NULL);
    pr_lru_init(&t->accounts, 0, NULL);
    return t;
}

void pr_fsm_tenants_free(struct fsm_tenants *t)
{
    (void)pthread_mutex_destroy(&t->lock);
    pr_lru_clear(&t->accounts);
    pr_buf_fini(&t->key);
    pr_free(t);
}

static int load_accounts(struct fsm *f)
{
    struct stage_iter *it = pr_stage_iter_new(f->stage, KV_DEDUP, pr_row_prefix(ROW_TENANT_TOTALS),
                                              pr_row_keys_end(ROW_TENANT_TOTALS, &f->tenants->key));
    int err = 0;
    for (; err == 0 && pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        struct pr_slice tenant = pr_row_name(ROW_TENANT_TOTALS, pr_stage_iter_key(it));
        struct account *a = pr_lru_add(&f->tenants->accounts, tenant, sizeof *a);
        a->stored = true;
        err = pr_wire_row_decode(&pr_wire_row_queued, pr_stage_iter_value(it), &f->arena, &a->queued);
    }
    err = err != 0 ? PR_ECORRUPT : pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    return err;
}

int pr_fsm_tenants_load(struct fsm *f)
{
    struct fsm_tenants *t = f->tenants;
    struct pr_slice row;
    if (pr_stage_get(f->stage, KV_GATE, pr_row_prefix(ROW_INDEXED), &row) != 0 || pr_get_le64(&row, &t->indexed) != 0)
        t->indexed = 0;
    (void)pthread_mutex_lock(&t->lock);
    pr_lru_clear(&t->accounts);
    int err = t->indexed == 0 ? 0 : load_accounts(f);
    (void)pthread_mutex_unlock(&t->lock);
    return err;
}

void pr_fsm_tenants_stamp(struct fsm *f)
{
    struct fsm_tenants *t = f->tenants;
    (void)pthread_mutex_lock(&t->lock);
    for (struct account *a = pr_lru_older(&t->accounts, NULL), *next; a != NULL && a->changed; a = next) {
        struct pr_slice key = pr_row_key(ROW_TENANT_TOTALS, pr_lru_key(a), &t->key);
        next = pr_lru_older(&t->accounts, a);
        if (a->queued.messages > 0) {
            pr_stage_put(f->stage, KV_DEDUP, key, pr_wire_row_encode(&pr_wire_row_queued, &a->queued, &f->arena));
            *a = (struct account){a->queued, .stored = true};
            continue;
        }
        if (a->stored)
            pr_stage_remove(f->stage, KV_DEDUP, key);
        pr_lru_remove(&t->accounts, a);
    }
    (void)pthread_mutex_unlock(&t->lock);
}

static void move(uint64_t *total, uint64_t by, bool up) { *total = up ? *total + by : *total - PR_MIN(*total, by); }

static void count(struct fsm *f, const struct fsm_msg *m, bool came)
{
    struct fsm_tenants *t = f->tenants;
    if (m->id > t->indexed)
        return;
    struct pr_slice tenant = pr_mail_tenant_of(m->rec.tenant), key = pr_tenant_message_key(tenant, m->id, &t->key);
    uint64_t stored_bytes = m->rec.packed_with.len > 0 ? m->rec.stored_bytes : m->rec.size_bytes;
    if (came)
        pr_stage_insert(f->stage, KV_DEDUP, key, PR_SLICE_LIT(""));
    else
        pr_stage_remove(f->stage, KV_DEDUP, key);
    (void)pthread_mutex_lock(&t->lock);
    struct account *a = pr_lru_get(&t->accounts, tenant);
    if (a == NULL)
        a = pr_lru_add(&t->accounts, tenant, sizeof *a);
    a->changed = true;
    move(&a->queued.messages, 1, came);
    move(&a->queued.bytes, m->rec.size_bytes, came);
    move(&a->queued.space_bytes, pr_message_space(stored_bytes, m->rec.envelope.len, m->rec.n_groups), came);
    if (a->queued.messages == 0) /* as on a replica that has spilled and dropped the account */
        a->queued = (struct wire_queued){0};
    (void)pthread_mutex_unlock(&t->lock);
}

void pr_fsm_tenant_add(struct fsm *f, const struct fsm_msg *m) { count(f, m, true); }

void pr_fsm_tenant_remove(struct fsm *f, const struct fsm_msg *m) { count(f, m, false); }

static int read_unindexed(struct fsm *f, struct fsm_msg *page, size_t max, size_t *n)
{
    struct key from = pr_key_msg(f->tenants->indexed + 1);
    struct stage_iter *it = pr_stage_iter_new(f->stage, KV_MSG, key_slice(&from), PR_SLICE_LIT(""));
    int err = 0;
    for (; err == 0 && *n < max && pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        struct fsm_msg *m = &page[(*n)++];
        err = pr_key_msg_parse(pr_stage_iter_key(it), &m->id);
        if (err == 0)
            err = pr_rec_msg_decode(pr_arena_dup(&f->arena, pr_stage_iter_value(it)), &m->rec);
    }
    if (err == 0)
        err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    return err;
}

int pr_fsm_apply_index(struct fsm *f, uint16_t n_messages)
{
    struct fsm_tenants *t = f->tenants;
    size_t n = 0;
    pr_fsm_emit(f, FSM_ADMIN_DONE, FSM_OK)->admin.type = CMD_INDEX;
    if (t->indexed == UINT64_MAX || n_messages == 0)
        return 0;
    bool list_complete;
    PR_TRY(pr_suppress_index_build(f, n_messages, &list_complete));
    if (!list_complete)
        return 0;
    struct fsm_msg *page = pr_arena_zalloc(&f->arena, n_messages * sizeof *page);
    PR_TRY(read_unindexed(f, page, n_messages, &n));
    t->indexed = n < n_messages ? UINT64_MAX : page[n - 1].id;
    for (size_t i = 0; i < n; i++)
        pr_fsm_tenant_add(f, &page[i]);
    const struct cmd put = pr_row_command(&(struct pr_row){ROW_INDEXED, .number = t->indexed}, &f->arena);
    pr_stage_put(f->stage, KV_GATE, put.gate.key, put.gate.value);
    return 0;
}

struct wire_queued pr_fsm_queued(const struct fsm *f, struct pr_slice tenant)
{
    (void)pthread_mutex_lock(&f->tenants->lock);
    const struct account *a = pr_lru_peek(&f->tenants->accounts, tenant);
    struct wire_queued q = a != NULL ? a->queued : (struct wire_queued){0};
    (void)pthread_mutex_unlock(&f->tenants->lock);
    return q;
}

void pr_fsm_queued_each(const struct fsm *f,
                        void (*fn)(void *data, struct pr_slice tenant, const struct wire_queued *q), void *data)
{
    const struct pr_lru *all = &f->tenants->accounts;
    for (const struct account *a = pr_lru_oldest(all); a != NULL; a = pr_lru_newer(all, a))
        if (a->queued.messages > 0)
            fn(data, pr_lru_key(a), &a->queued);
}

uint64_t pr_fsm_indexed(const struct fsm *f) { return f->tenants->indexed; }
