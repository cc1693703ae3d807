/* A commit is judged as a whole, and then made as a whole. Its outcome is stored under its token, also if it was
 * refused: the node that sent it reads it there, and a repeat after a change of leader finds it and does nothing. */
#include "scheduler/storage/queue/apply/fsm_customers.h"

#include "scheduler/storage/queue/apply/fsm_journal.h"
#include "scheduler/storage/queue/customer_rows.h"

struct commit {
    struct fsm *f;
    struct wire_change *changes;
    uint32_t n;
    struct pr_map last; /* key of an object -> its put or deletion */
    struct customer_totals totals;
    pr_wall now;
};

static void put_record(struct fsm *f, struct customer_key key)
{
    pr_stage_put(f->stage, key.family, customer_key_slice(&key), pr_buf_slice(&f->record));
}

static void remove_row(struct fsm *f, struct customer_key key)
{
    pr_stage_remove(f->stage, key.family, customer_key_slice(&key));
}

static int peek(struct fsm *f, struct customer_key key, struct pr_slice *ret)
{
    return pr_stage_peek(f->stage, key.family, customer_key_slice(&key), ret);
}

/* Revision 0: there is none. Only the tenant's name stays valid. */
static int load(struct fsm *f, enum cust_kind kind, struct pr_slice name, struct wire_customer_head *ret)
{
    struct pr_slice row;
    *ret = (struct wire_customer_head){0};
    int err = peek(f, pr_customer_key(kind, name), &row);
    if (err != 0)
        return err == PR_ENOTFOUND ? 0 : err;
    if (pr_wire_customer_head_decode(row, ret) != 0)
        return PR_ECORRUPT;
    ret->tenant = pr_arena_dup(&f->arena, ret->tenant);
    return 0;
}

/* ---- judging ---- */

static const struct wire_change *change_of(const struct commit *c, unsigned kind, struct pr_slice name)
{
    const struct customer_key key = pr_customer_key(kind, name);
    return pr_map_get_str(&c->last, customer_key_slice(&key));
}

static int tenant_stays(struct commit *c, struct pr_slice tenant, bool *ret)
{
    const struct wire_change *x = change_of(c, CUST_TENANT, tenant);
    struct wire_customer_head stored = {0};
    if (x == NULL)
        PR_TRY(load(c->f, CUST_TENANT, tenant, &stored));
    *ret = x == NULL ? stored.revision != 0 : x->op == CUST_PUT;
    return 0;
}

/* Ends at the first object that stays, so it reads no more rows than the commit has changes. */
static int keeps_objects(struct commit *c, struct pr_slice tenant, bool *ret)
{
    const struct customer_key from = pr_customer_key_owned(tenant, CUST_TENANT + 1, PR_SLICE_LIT(""));
    const struct customer_key to = pr_customer_key_owned(tenant, CUST_KIND_NR, PR_SLICE_LIT(""));
    struct stage_iter *it =
        pr_stage_iter_new(c->f->stage, from.family, customer_key_slice(&from), customer_key_slice(&to));
    for (*ret = false; !*ret && pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        struct pr_slice key = pr_stage_iter_key(it);
        struct pr_slice name = pr_slice_head(pr_slice_from(key, from.len), CUST_NAME_MAX);
        const struct wire_change *x = change_of(c, (uint8_t)key.ptr[from.len - 1], name);
        *ret = x == NULL || (x->op == CUST_PUT && pr_slice_eq(x->object.tenant, tenant));
    }
    int err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    return err;
}

static bool has_tombstone(struct fsm *f, struct pr_slice tenant)
{
    struct pr_slice row;
    return pr_stage_peek(f->stage, pr_row_family(ROW_TOMBSTONE), pr_row_key(ROW_TOMBSTONE, tenant, &f->name), &row) ==
           0;
}

static bool brings_tombstone(const struct wire_change *x)
{
    return x->op == CUST_DELETE && x->object.kind == CUST_TENANT && x->object.rest.len > 0;
}

static bool starts_removal(const struct wire_change *x)
{
    struct pr_arena arena = {0};
    struct wire_tombstone t;
    bool starts = brings_tombstone(x) && pr_wire_row_decode(&pr_wire_row_tombstone, x->object.rest, &arena, &t) == 0 &&
                  !t.data_left;
    pr_arena_fini(&arena);
    return starts;
}

static enum cust_verdict compare(uint64_t expected, uint64_t revision)
{
    if (expected == CUST_ANY || expected == revision)
        return CUST_DONE;
    if (expected == CUST_ABSENT)
        return CUST_EXISTS;
    return revision == 0 ? CUST_GONE : CUST_CHANGED;
}

static int judge(struct commit *c, const struct wire_change *x, enum cust_verdict *ret)
{
    struct wire_customer_head old;
    bool is_so = false;
    PR_TRY(load(c->f, x->object.kind, x->object.name, &old));
    *ret = compare(x->expected, old.revision);
    if (*ret != CUST_DONE)
        return 0;
    if ((x->op == CUST_PUT || starts_removal(x)) && has_tombstone(c->f, x->object.tenant)) {
        *ret = pr_slice_eq(old.tenant, x->object.tenant) ? CUST_DONE : CUST_NO_TENANT;
    } else if (x->op == CUST_PUT && x->object.kind != CUST_TENANT && !x->tenant_in_file) {
        PR_TRY(tenant_stays(c, x->object.tenant, &is_so));
        *ret = is_so ? CUST_DONE : CUST_NO_TENANT;
    } else if (x->op == CUST_DELETE && x->object.kind == CUST_TENANT && !x->tenant_in_file && !starts_removal(x)) {
        PR_TRY(keeps_objects(c, x->object.name, &is_so));
        *ret = is_so ? CUST_HAS_OBJECTS : CUST_DONE;
    }
    return 0;
}

static int judge_all(struct commit *c, struct cust_outcome *ret)
{
    *ret = (struct cust_outcome){.verdict = CUST_DONE};
    for (uint32_t i = 0; i < c->n && ret->verdict == CUST_DONE && !c->f->replaying; i++) {
        PR_TRY(judge(c, &c->changes[i], &ret->verdict));
        ret->index = ret->verdict == CUST_DONE ? 0 : i;
    }
    return 0;
}

/* ---- making ---- */

static int make(struct commit *c, const struct wire_change *x)
{
    struct fsm *f = c->f;
    struct wire_customer_head old;
    struct wire_customer_head o = x->object;
    bool puts = x->op == CUST_PUT;
    PR_TRY(load(f, o.kind, o.name, &old));
    bool existed = old.revision != 0;
    if (brings_tombstone(x)) {
        enum pr_row_kind kind = starts_removal(x) ? ROW_TOMBSTONE : ROW_FORMER;
        pr_stage_put(f->stage, pr_row_family(kind), pr_row_key(kind, o.name, &f->name), o.rest);
    }
    if (x->op == CUST_EXPECT || (!puts && !existed))
        return 0;
    bool same_owner = puts && existed && pr_slice_eq(old.tenant, o.tenant);
    o.revision = ++c->totals.shown.revision;
    o.created = existed ? old.created : c->now;
    o.changed = c->now;
    c->totals.shown.count[o.kind] += (uint64_t)puts - (uint64_t)existed;
    pr_buf_clear(&f->record);
    if (existed && !same_owner)
        remove_row(f, pr_customer_key_owned(old.tenant, o.kind, o.name));
    if (puts && !same_owner)
        put_record(f, pr_customer_key_owned(o.tenant, o.kind, o.name));
    pr_wire_customer_head_encode(&o, &f->record);
    if (puts)
        put_record(f, pr_customer_key(o.kind, o.name));
    else
        remove_row(f, pr_customer_key(o.kind, o.name));
    pr_customer_news_encode(&(struct cust_news){o.revision, o.kind, o.name, !puts}, &f->record);
    put_record(f, pr_customer_key_news(o.revision));
    return 0;
}

static int store_outcome(struct commit *c, const struct cmd_token *token, const struct cust_outcome *outcome)
{
    struct fsm *f = c->f;
    struct cmd_token oldest;
    struct pr_slice row;
    uint64_t number = c->totals.commits++;
    if (number >= CUSTOMER_OUTCOMES_KEPT) {
        int err = peek(f, pr_customer_key_commit(number), &row);
        if (err != 0 || row.len != sizeof oldest.bytes)
            return err == 0 || err == PR_ENOTFOUND ? PR_ECORRUPT : err;
        memcpy(oldest.bytes, row.ptr, row.len);
        remove_row(f, pr_customer_key_outcome(&oldest));
    }
    pr_buf_clear(&f->record);
    pr_buf_append(&f->record, token->bytes, sizeof token->bytes);
    put_record(f, pr_customer_key_commit(number));
    pr_customer_outcome_encode(outcome, &f->record);
    put_record(f, pr_customer_key_outcome(token));
    pr_customer_totals_encode(&c->totals, &f->record);
    pr_stage_put(f->stage, KV_META, PR_SLICE_LIT(CUSTOMER_TOTALS), pr_buf_slice(&f->record));
    f->counters.has_customers = true;
    return 0;
}

/* ---- the command ---- */

static int begin(struct commit *c, struct pr_slice changes)
{
    struct pr_slice row;
    struct wire_change counted;
    for (struct pr_slice rest = changes; rest.len > 0; c->n++)
        PR_TRY(pr_wire_change_next(&rest, &counted));
    c->changes = pr_arena_alloc(&c->f->arena, c->n * sizeof *c->changes);
    for (uint32_t i = 0; i < c->n; i++) {
        struct wire_change *x = &c->changes[i];
        PR_TRY(pr_wire_change_next(&changes, x));
        const struct customer_key key = pr_customer_key(x->object.kind, x->object.name);
        if (x->op != CUST_EXPECT)
            (void)pr_map_put_str(&c->last, customer_key_slice(&key), x);
    }
    int err = pr_stage_peek(c->f->stage, KV_META, PR_SLICE_LIT(CUSTOMER_TOTALS), &row);
    if (err == 0)
        return pr_customer_totals_decode(row, &c->totals);
    return err == PR_ENOTFOUND ? 0 : err;
}

static int run(struct commit *c, const struct cmd_customers *command)
{
    struct cust_outcome outcome;
    PR_TRY(begin(c, command->changes));
    PR_TRY(judge_all(c, &outcome));
    for (uint32_t i = 0; i < c->n && outcome.verdict == CUST_DONE; i++)
        PR_TRY(make(c, &c->changes[i]));
    if (outcome.verdict == CUST_DONE) {
        PR_TRY(pr_fsm_hear(c->f, command->heard));
        pr_fsm_journal_command(c->f, &(struct cmd){.type = CMD_CUSTOMERS, .customers = *command});
    }
    outcome.revision = c->totals.shown.revision;
    return store_outcome(c, &command->token, &outcome);
}

int pr_fsm_apply_customers(struct fsm *f, const struct cmd_customers *c)
{
    struct pr_slice row;
    int err = peek(f, pr_customer_key_outcome(&c->token), &row);
    bool repeated = err == 0;
    if (err == PR_ENOTFOUND) {
        struct commit commit = {.f = f, .now = {c->wall_ms}};
        pr_map_init(&commit.last, 0);
        err = run(&commit, c);
        pr_map_fini(&commit.last);
    }
    if (err == 0)
        pr_fsm_emit(f, FSM_ADMIN_DONE, repeated ? FSM_DUPLICATE : FSM_OK)->admin.type = CMD_CUSTOMERS;
    return err;
}
