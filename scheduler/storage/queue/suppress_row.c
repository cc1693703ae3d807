/* An entry: kind u8 (a cause, or MARK; XOR the authority), at_ms u64, until_ms u64, list and reason behind their lengths (u16); little-endian. */
#include "scheduler/storage/queue/suppress_row.h"

#include "common/base/alloc.h"

enum { MARK = 255, AUTHORITY_SHIFT = 4, TWIN_MS = 10000 };

void pr_suppress_counts_encode(const struct suppress_counts *c, struct pr_buf *out)
{
    pr_buf_le64(out, c->rows);
    pr_buf_le64(out, c->rows_of_all);
    pr_buf_le64(out, c->first_end_ms);
    for (unsigned i = 0; i < MAIL_CAUSE_NR; i++)
        pr_buf_le64(out, c->entries[i]);
}

int pr_suppress_counts_decode(struct pr_slice in, struct suppress_counts *ret)
{
    bool ok = pr_get_le64(&in, &ret->rows) == 0 && pr_get_le64(&in, &ret->rows_of_all) == 0 && pr_get_le64(&in, &ret->first_end_ms) == 0;
    for (unsigned i = 0; ok && i < MAIL_CAUSE_NR; i++)
        ok = pr_get_le64(&in, &ret->entries[i]) == 0;
    return ok ? 0 : PR_ECORRUPT;
}

void pr_suppress_key(struct pr_slice address, struct pr_slice tenant, struct pr_buf *out)
{
    struct pr_slice rest;
    pr_buf_clear(out);
    pr_buf_add(out, pr_row_prefix(ROW_SUPPRESSION));
    pr_mail_suppression_address(pr_slice_cut(pr_slice_head(address, MAIL_SUPPRESS_NAME_MAX), '\0', &rest), out);
    pr_buf_char(out, '\0');
    pr_buf_add(out, pr_slice_head(tenant, MAIL_SUPPRESS_NAME_MAX));
}

int pr_suppress_key_parse(struct pr_slice key, struct mail_suppression *ret)
{
    if (!pr_slice_starts(key, pr_row_prefix(ROW_SUPPRESSION)) || pr_slice_find(key, '\0') == SIZE_MAX)
        return PR_ECORRUPT;
    ret->address = pr_slice_cut(pr_row_name(ROW_SUPPRESSION, key), '\0', &ret->tenant);
    return 0;
}

int pr_suppress_row_next(struct pr_slice *row, struct mail_suppression *ret)
{
    uint8_t kind;
    if (pr_get_u8(row, &kind) != 0 || pr_get_le64(row, &ret->at_ms) != 0 ||
        pr_get_le64(row, &ret->until_ms) != 0 || pr_get_len16(row, &ret->list) != 0 || pr_get_len16(row, &ret->reason) != 0)
        return PR_ECORRUPT;
    unsigned authority = (unsigned)(kind > MARK / 2 ? kind ^ MARK : kind) >> AUTHORITY_SHIFT;
    kind ^= (uint8_t)(authority << AUTHORITY_SHIFT);
    if (authority >= MAIL_AUTHORITY_NR || (kind >= MAIL_CAUSE_NR && kind != MARK))
        return PR_ECORRUPT;
    ret->authority = (enum mail_authority)authority;
    ret->removed = kind == MARK;
    ret->cause = ret->removed ? MAIL_CAUSE_MANUAL : (enum mail_cause)kind;
    return 0;
}

int pr_suppress_row_facts(struct pr_slice row, struct suppress_row_facts *ret)
{
    *ret = (struct suppress_row_facts){.first_end_ms = 0};
    while (row.len > 0) {
        struct mail_suppression e;
        if (pr_suppress_row_next(&row, &e) != 0)
            return PR_ECORRUPT;
        ret->entries[e.cause] += !e.removed;
        if (e.until_ms != 0 && (ret->first_end_ms == 0 || e.until_ms < ret->first_end_ms))
            ret->first_end_ms = e.until_ms;
    }
    return 0;
}

static bool has_ended(const struct mail_suppression *e, uint64_t now_ms) { return e->until_ms != 0 && e->until_ms <= now_ms; }

static void add_entry(const struct mail_suppression *e, struct pr_buf *out)
{
    pr_buf_u8(out, (e->removed ? MARK : (unsigned)e->cause) ^ (unsigned)e->authority << AUTHORITY_SHIFT);
    pr_buf_le64(out, e->at_ms);
    pr_buf_le64(out, e->until_ms);
    pr_buf_len16(out, e->list);
    pr_buf_len16(out, e->reason);
}

/* Does a leave no room for b? At the same time a removal wins, and of two entries both do: then the one that comes later stays. */
static bool overrules(const struct mail_suppression *a, const struct mail_suppression *b)
{
    return a->at_ms >= b->at_ms && pr_slice_ieq(a->list, b->list) && (a->removed || (!b->removed && a->cause == b->cause)) &&
           pr_mail_suppression_yields(b, a->authority);
}

/* *ret_n: entries beside the change, which is left to the caller. *ret_wanted: nothing in the row overrules the change. */
static int copy_others(struct pr_slice row, const struct mail_suppression *change, uint64_t now_ms, struct pr_buf *out, size_t *ret_n,
                       bool *ret_wanted)
{
    pr_buf_clear(out);
    *ret_n = 0;
    *ret_wanted = change != NULL && !has_ended(change, now_ms);
    while (row.len > 0) {
        struct mail_suppression e;
        if (pr_suppress_row_next(&row, &e) != 0)
            return PR_ECORRUPT;
        if (has_ended(&e, now_ms) || (change != NULL && overrules(change, &e)))
            continue;
        *ret_wanted = *ret_wanted && !overrules(&e, change);
        add_entry(&e, out);
        ++*ret_n;
    }
    return 0;
}

int pr_suppress_row_merge(struct pr_slice row, const struct mail_suppression *change, uint64_t now_ms, struct pr_buf *out)
{
    size_t n;
    bool wanted;
    if (change == NULL)
        return copy_others(row, NULL, now_ms, out, &n, &wanted);
    struct mail_suppression c = *change;
    c.list = pr_slice_head(c.list, MAIL_SUPPRESS_NAME_MAX);
    c.reason = pr_slice_head(c.reason, c.removed ? 0 : MAIL_SUPPRESS_REASON_MAX);
    if (c.removed)
        c.until_ms = c.at_ms + (uint64_t)SUPPRESS_MARK_DAYS * 24 * 3600 * 1000;
    int err = copy_others(row, &c, now_ms, out, &n, &wanted);
    if (err == 0 && wanted && n >= SUPPRESS_ROW_ENTRIES && c.list.len > 0) {
        c.list.len = 0;
        wanted = false;
        if (!c.removed)
            err = copy_others(row, &c, now_ms, out, &n, &wanted);
    }
    if (err == 0 && wanted)
        add_entry(&c, out);
    return err;
}

int pr_suppress_row_drop(struct pr_slice row, const struct mail_suppression *gone, uint64_t now_ms, struct pr_buf *out)
{
    pr_buf_clear(out);
    while (row.len > 0) {
        struct mail_suppression e;
        if (pr_suppress_row_next(&row, &e) != 0)
            return PR_ECORRUPT;
        if (!has_ended(&e, now_ms) && !(overrules(gone, &e) && overrules(&e, gone)))
            add_entry(&e, out);
    }
    return 0;
}

/* Earlier versions commit an unsubscribe in every shard, each time with the clock of that leader. */
static bool is_twin(const struct mail_suppression *a, const struct mail_suppression *b)
{
    return !a->removed && !b->removed && a->cause == MAIL_CAUSE_UNSUBSCRIBE && b->cause == a->cause && pr_slice_ieq(a->list, b->list) &&
           a->authority == b->authority &&
           a->at_ms + TWIN_MS >= b->at_ms && (a->until_ms == 0 || (b->until_ms != 0 && a->until_ms + TWIN_MS >= b->until_ms));
}

int pr_suppress_row_covers(struct pr_slice row, const struct mail_suppression *e, uint64_t now_ms, bool *ret)
{
    struct mail_suppression general = *e;
    bool if_full = e->removed;
    size_t n = 0;
    general.list.len = 0;
    *ret = has_ended(e, now_ms);
    while (!*ret && row.len > 0) {
        struct mail_suppression a;
        if (pr_suppress_row_next(&row, &a) != 0)
            return PR_ECORRUPT;
        if (has_ended(&a, now_ms))
            continue;
        n++;
        if_full = if_full || overrules(&a, &general);
        *ret = overrules(&a, e) || is_twin(&a, e);
    }
    *ret = *ret || (n >= SUPPRESS_ROW_ENTRIES && e->list.len > 0 && if_full);
    return 0;
}
