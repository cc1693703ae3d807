#include "scheduler/storage/queue/suppress_read.h"

#include "common/base/alloc.h"
#include "scheduler/storage/queue/erasure_rows.h"
#include "scheduler/storage/queue/queue_read_internal.h"
#include "scheduler/storage/queue/tombstone.h"

int pr_suppress_read_counts(struct stage *s, struct suppress_counts *ret)
{
    struct pr_slice row;
    *ret = (struct suppress_counts){0};
    pr_stage_lock(s);
    int err = pr_stage_peek(s, KV_META, PR_SLICE_LIT(SUPPRESS_COUNTS), &row);
    if (err == 0)
        err = pr_suppress_counts_decode(row, ret);
    pr_stage_unlock(s);
    return err == PR_ENOTFOUND ? 0 : err;
}

static int copy_row(struct stage *s, struct pr_slice key, struct pr_buf *out)
{
    struct pr_slice row;
    pr_buf_clear(out);
    pr_stage_lock(s);
    int err = pr_stage_peek(s, pr_row_family(ROW_SUPPRESSION), key, &row);
    if (err == 0)
        pr_buf_add(out, row);
    pr_stage_unlock(s);
    return err;
}

int pr_suppress_covers(struct stage *s, const struct mail_suppression *e, uint64_t now_ms, bool *ret)
{
    struct pr_buf key = {0}, row = {0};
    pr_suppress_key(e->address, e->tenant, &key);
    int err = copy_row(s, pr_buf_slice(&key), &row);
    if (err == 0 || err == PR_ENOTFOUND)
        err = pr_suppress_row_covers(pr_buf_slice(&row), e, now_ms, ret);
    pr_buf_fini(&key);
    pr_buf_fini(&row);
    return err;
}

static int find_in(const struct suppress_source *in, struct pr_slice key, const struct mail_suppress_query *q,
                   const struct mail_suppress_rules *rules, enum mail_cause *ret)
{
    struct pr_buf copy = {0};
    struct mail_suppression e = {.cause = MAIL_CAUSE_MANUAL};
    bool found = false;
    int err = copy_row(in->stage, key, &copy);
    if (err == 0)
        err = pr_suppress_key_parse(key, &e);
    for (struct pr_slice row = pr_buf_slice(&copy); err == 0 && !found && row.len > 0;) {
        bool covered = false;
        err = pr_suppress_row_next(&row, &e);
        found = err == 0 && pr_mail_suppression_stops(&e, q, rules, in->now_ms);
        if (found && in->unless != NULL && pr_suppress_covers(in->unless, &e, in->now_ms, &covered) == 0)
            found = !covered;
    }
    pr_buf_fini(&copy);
    *ret = e.cause;
    return err == 0 && !found ? PR_ENOTFOUND : err;
}

/* What stands for the address after an erasure. False: the list has no such entries. */
static bool subject_of(struct stage *s, struct pr_slice address, struct pr_buf *out)
{
    char key[ERASURE_KEY_LEN];
    struct pr_slice row;
    pr_stage_lock(s);
    bool has = pr_stage_peek(s, KV_META, ERASURE_LIST_KEY, &row) == 0 && row.len == sizeof key;
    if (has)
        memcpy(key, row.ptr, sizeof key);
    pr_stage_unlock(s);
    if (has)
        pr_erasure_subject(pr_slice(key, sizeof key), address, out);
    return has;
}

static int find_under(const struct suppress_source *in, struct pr_slice name, const struct mail_suppress_query *q,
                      const struct mail_suppress_rules *rules, enum mail_cause *ret)
{
    struct pr_buf key = {0};
    pr_suppress_key(name, q->tenant, &key);
    int err = find_in(in, pr_buf_slice(&key), q, rules, ret);
    if (err == PR_ENOTFOUND && in->of_all && q->tenant.len > 0) {
        key.len = pr_slice_find(pr_buf_slice(&key), '\0') + 1;
        err = find_in(in, pr_buf_slice(&key), q, rules, ret);
    }
    pr_buf_fini(&key);
    return err;
}

/* In this order an entry is found even while an erasure moves it. */
static int find_of_tenant(const struct suppress_source *in, const struct mail_suppress_query *q,
                          const struct mail_suppress_rules *rules, enum mail_cause *ret)
{
    struct pr_buf subject = {0};
    int err = find_under(in, q->address, q, rules, ret);
    if (err == PR_ENOTFOUND && subject_of(in->stage, q->address, &subject))
        err = find_under(in, pr_buf_slice(&subject), q, rules, ret);
    pr_buf_fini(&subject);
    return err;
}

static int find_shared(const struct suppress_source *in, const struct mail_suppress_query *q,
                       const struct mail_suppress_rules *rules, enum mail_cause *ret)
{
    if (!pr_own_tenants_have(q->own, q->tenant))
        return find_of_tenant(in, q, rules, ret);
    struct suppress_source source = *in;
    struct mail_suppress_query each = *q;
    int err = PR_ENOTFOUND;
    each.reused_ms = 0;
    for (size_t i = 0; i < q->own.count && err == PR_ENOTFOUND; i++) {
        each.tenant = pr_own_tenant_at(q->own, i);
        err = find_of_tenant(&source, &each, rules, ret);
        source.of_all = false;
    }
    return err;
}

/* Recipients go on answering a former tenant's mail for a while. What it hears later is about its other domains. */
static int find_inherited(const struct suppress_source *in, const struct mail_suppress_query *q,
                          const struct mail_suppress_rules *rules, enum mail_cause *ret)
{
    const uint64_t late_ms = UINT64_C(60) * 24 * 3600 * 1000;
    struct pr_arena arena = {0};
    struct pr_row row = {ROW_HOLDERS, .name = q->domain};
    struct mail_suppress_query former = *q;
    int err = pr_row_read(in->stage, &row, &arena);
    size_t n = err == 0 ? row.holders.left_ms.n : 0;
    err = PR_ENOTFOUND;
    for (size_t i = 0; i < n && err == PR_ENOTFOUND; i++) {
        former.tenant = pr_slice_cut(row.holders.tenants, ' ', &row.holders.tenants);
        former.former_until_ms = row.holders.left_ms.of[i] + late_ms;
        err = find_shared(in, &former, rules, ret);
        former.tenant = pr_tombstone_was_own(in->stage, former.tenant)
                            ? PR_SLICE_LIT("default")
                            : pr_arena_format(&arena, "%.*s" MAIL_DELETED_TENANT, PR_SLICE_ARG(former.tenant));
        err = err == PR_ENOTFOUND ? find_shared(in, &former, rules, ret) : err;
    }
    pr_arena_fini(&arena);
    return err;
}

int pr_suppress_find(const struct suppress_source *in, const struct mail_suppress_query *q,
                     const struct mail_suppress_rules *rules, enum mail_cause *ret)
{
    int err = find_shared(in, q, rules, ret);
    return err == PR_ENOTFOUND && q->domain.len > 0 ? find_inherited(in, q, rules, ret) : err;
}

int pr_suppress_latest(struct stage *s, struct pr_slice address, struct pr_slice tenant, uint64_t *ret_ms)
{
    struct pr_buf key = {0};
    struct pr_slice row;
    *ret_ms = 0;
    pr_suppress_key(address, tenant, &key);
    pr_stage_lock(s);
    int err = pr_stage_peek(s, pr_row_family(ROW_SUPPRESSION), pr_buf_slice(&key), &row);
    while (err == 0 && row.len > 0) {
        struct mail_suppression e = {.at_ms = 0};
        err = pr_suppress_row_next(&row, &e);
        *ret_ms = PR_MAX(*ret_ms, e.at_ms);
    }
    pr_stage_unlock(s);
    pr_buf_fini(&key);
    return err == PR_ENOTFOUND ? 0 : err;
}

static int tell_row(struct qread_row row, uint64_t now_ms, suppress_entry_fn fn, void *data, bool *ret_go_on)
{
    struct mail_suppression e;
    int err = pr_suppress_key_parse(row.key, &e);
    while (err == 0 && row.value.len > 0) {
        err = pr_suppress_row_next(&row.value, &e);
        bool wanted = err == 0 && (now_ms == SUPPRESS_ALL_STORED || (!e.removed && (e.until_ms == 0 || e.until_ms > now_ms)));
        if (wanted && !fn(data, &e))
            *ret_go_on = false;
    }
    return err;
}

static int scan(struct stage *s, struct pr_slice address, struct pr_buf *cursor, size_t max_rows, uint64_t now_ms,
                suppress_entry_fn fn, void *data)
{
    struct pr_buf upper = {0};
    bool go_on = true, end = false;
    int err = 0;
    if (address.len > 0)
        pr_suppress_key(address, PR_SLICE_LIT(""), &upper);
    else
        pr_buf_add(&upper, pr_row_prefix(ROW_SUPPRESSION));
    if (!pr_slice_starts(pr_buf_slice(cursor), pr_buf_slice(&upper))) {
        pr_buf_clear(cursor);
        pr_buf_add(cursor, pr_buf_slice(&upper));
    }
    upper.ptr[upper.len - 1]++;
    for (size_t seen = 0; err == 0 && go_on && !end && seen < max_rows;) {
        struct qread_row rows[QREAD_STEP];
        struct pr_arena arena = {0};
        size_t n = 0, i = 0;
        err = pr_qread_rows(s, pr_row_family(ROW_SUPPRESSION), pr_buf_slice(cursor), pr_buf_slice(&upper), QREAD_STEP, &arena, rows, &n);
        while (err == 0 && go_on && i < n)
            err = tell_row(rows[i++], now_ms, fn, data, &go_on);
        end = i == n && n < QREAD_STEP;
        seen += i;
        pr_buf_clear(cursor);
        if (!end && i > 0) {
            pr_buf_add(cursor, rows[i - 1].key);
            pr_buf_char(cursor, '\0');
        }
        pr_arena_fini(&arena);
    }
    pr_buf_fini(&upper);
    return err;
}

int pr_suppress_read_row(struct stage *s, struct pr_slice key, uint64_t now_ms, suppress_entry_fn fn, void *data, bool *go_on)
{
    struct pr_buf row = {0};
    int err = copy_row(s, key, &row);
    if (err == 0)
        err = tell_row((struct qread_row){key, pr_buf_slice(&row)}, now_ms, fn, data, go_on);
    pr_buf_fini(&row);
    return err == PR_ENOTFOUND ? 0 : err;
}

int pr_suppress_scan(struct stage *s, struct pr_slice address, struct pr_buf *cursor, size_t max_rows, uint64_t now_ms,
                     suppress_entry_fn fn, void *data)
{
    struct pr_buf subject = {0};
    bool hashed = address.len > 0 && subject_of(s, address, &subject);
    bool at_subject = hashed && pr_slice_find_slice(pr_buf_slice(cursor), pr_buf_slice(&subject)) != SIZE_MAX;
    int err = at_subject ? 0 : scan(s, address, cursor, max_rows, now_ms, fn, data);
    if (err == 0 && hashed && (at_subject || cursor->len == 0))
        err = scan(s, pr_buf_slice(&subject), cursor, max_rows, now_ms, fn, data);
    pr_buf_fini(&subject);
    return err;
}
