/* A tenant that comes back must know again who has had its campaigns, or another run would double them. */
#include "scheduler/backup/undo/undo.h"
#include "scheduler/storage/queue/campaigns/reader_rows.h"
#include "scheduler/storage/queue/queue_read_internal.h"

static int write_page(struct undo *u, const struct qread_row *rows, size_t n, uint64_t time_ms)
{
    for (size_t i = 0; i < n; i++) {
        struct cmd c = {CMD_READERS, .readers = {CMD_READERS_RESTORE, rows[i].key, .time_ms = time_ms}};
        struct pr_slice value = rows[i].value;
        PR_TRY(pr_get_le64(&value, &c.readers.msg_id));
        PR_TRY(sched_undo_write(u, c));
    }
    return 0;
}

static int write_readers(struct undo *u, struct stage *saved, struct pr_slice tenant, uint64_t time_ms)
{
    const struct readers_id id = pr_readers_id(tenant);
    struct pr_buf from = {0}, to = {0};
    struct qread_row rows[QREAD_STEP];
    pr_row_key(ROW_READER, pr_slice(id.bytes, READERS_TENANT_BYTES), &from);
    pr_readers_keys_end(pr_buf_slice(&from), &to);
    int rc = 0;
    for (size_t n = QREAD_STEP; rc == 0 && n == QREAD_STEP;) {
        struct pr_arena arena = {0};
        rc = pr_qread_rows(saved, pr_row_family(ROW_READER), pr_buf_slice(&from), pr_buf_slice(&to), QREAD_STEP, &arena,
                           rows, &n);
        if (rc == 0 && n > 0) {
            rc = write_page(u, rows, n, time_ms);
            pr_buf_clear(&from);
            pr_buf_add(&from, rows[n - 1].key);
            pr_buf_u8(&from, 0);
        }
        pr_arena_fini(&arena);
    }
    pr_buf_fini(&from);
    pr_buf_fini(&to);
    return rc;
}

int sched_undo_readers(struct undo *u, struct stage *saved, struct pr_slice entry, uint64_t time_ms)
{
    struct pr_arena arena = {0};
    struct cmd_reader reader;
    struct mail_heard h;
    struct cmd c;
    bool found;
    PR_TRY(pr_cmd_reader_init(&reader, entry));
    int rc = pr_cmd_reader_next(&reader, &arena, &c, &found);
    if (rc == 0 && found && c.type == CMD_HEARD && pr_mail_heard_next(&c.heard.items, &h) == 0 &&
        h.kind == MAIL_EVENT_TENANT_DELETED && sched_undo_includes(u, h.tenant))
        rc = write_readers(u, saved, h.tenant, time_ms);
    pr_arena_fini(&arena);
    return rc;
}
