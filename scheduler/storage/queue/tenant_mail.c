#include "scheduler/storage/queue/tenant_mail.h"

#include "common/base/alloc.h"
#include "scheduler/storage/queue/queue_read_internal.h"
#include "scheduler/storage/queue/rows.h"

struct pr_slice pr_tenant_message_key(struct pr_slice tenant, uint64_t msg_id, struct pr_buf *out)
{
    pr_row_key(ROW_TENANT_MESSAGE, tenant, out);
    pr_buf_u8(out, 0);
    pr_buf_be64(out, msg_id);
    return pr_buf_slice(out);
}

struct reader {
    struct pr_slice tenant;
    qread_msg_fn on_row;
    void *data;
    uint32_t left;
};

static bool pass_own(void *data, const struct qread_msg *m)
{
    const struct reader *r = data;
    return !pr_slice_eq(pr_mail_tenant_of(m->tenant), r->tenant) || r->on_row(r->data, m);
}

static int read_step(struct stage *s, struct reader *r, uint64_t *cursor, struct pr_arena *arena, bool *ret_more)
{
    struct qread_row rows[QREAD_STEP];
    struct pr_buf key = {0};
    size_t want = PR_MIN((size_t)r->left, (size_t)QREAD_STEP), n = 0;
    struct pr_slice from = pr_arena_dup(arena, pr_tenant_message_key(r->tenant, *cursor + 1, &key));
    pr_tenant_message_key(r->tenant, UINT64_MAX, &key);
    struct pr_slice to = pr_arena_take(arena, &key);
    PR_TRY(pr_qread_rows(s, pr_row_family(ROW_TENANT_MESSAGE), from, to, want, arena, rows, &n));
    for (size_t i = 0; i < n; i++, r->left--) {
        struct qread_msg m;
        PR_TRY(pr_key_msg_parse(pr_slice_from(rows[i].key, from.len - sizeof *cursor), cursor));
        int rc = pr_qread_message(s, *cursor, arena, &m);
        if (rc != PR_ENOTFOUND && (rc != 0 || !pass_own(r, &m))) {
            r->left = 0;
            return rc;
        }
    }
    *ret_more = n == want;
    return 0;
}

int pr_qread_tenant_messages(struct stage *s, struct pr_slice tenant, uint64_t *cursor, uint32_t max_rows,
                             qread_msg_fn on_row, void *data, bool *ret_more)
{
    struct reader r = {tenant, on_row, data, max_rows};
    int rc = 0;
    if (pr_row_number(s, ROW_INDEXED) != UINT64_MAX)
        return pr_qread_messages(s, cursor, max_rows, pass_own, &r, ret_more);
    *ret_more = *cursor != UINT64_MAX;
    while (rc == 0 && *ret_more && r.left > 0) {
        struct pr_arena arena = {0};
        rc = read_step(s, &r, cursor, &arena, ret_more);
        pr_arena_fini(&arena);
    }
    return rc;
}
