/* Kept mail goes whole, because its content names the person too. */
#include "common/wire/texts.h"
#include "scheduler/erasure/pass.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/storage/queue/kept/kept_rows.h"
#include "scheduler/storage/queue/queue_read_internal.h"

/* True: a person is looked for in it. */
static bool begin(struct pass *p, uint64_t msg_id, struct pr_slice envelope)
{
    return sched_match_begin(&p->match,
                             (struct match_record){.tenant = sched_envelope_tenant(envelope),
                                                   .at_ms = sched_pass_time_ms(p, msg_id >> CMD_ID_TIME_SHIFT),
                                                   .date_ms = tenure_date_of_message(msg_id)});
}

/* Drops it if an order has matched. */
static bool conclude(struct pass *p, uint64_t msg_id)
{
    struct pr_buf id = {0};
    if (!sched_match_count(&p->match, ERASED_FINISHED, p->fresh && msg_id != p->last_kept))
        return false;
    p->last_kept = msg_id;
    pr_buf_le64(&id, msg_id);
    sched_pass_write(p, &(struct cmd){CMD_KEPT, .kept = {CMD_KEPT_ERASE, pr_arena_take(&p->arena, &id)}});
    return true;
}

static int on_group(struct pass *p, uint64_t msg_id, struct pr_slice value)
{
    struct kept_group group;
    struct kept_mail kept;
    struct qread_msg m;
    PR_TRY(pr_kept_group_decode(value, &group));
    if (!sched_match_begin(&p->match, (struct match_record){.owner = OF_NOBODY}))
        return 0;
    /* Whose it is takes another read, and few have the address. */
    pr_wire_group_texts(pr_arena_dup(&p->arena, group.encoded), sched_match_mask_field, &p->match);
    if (!sched_match_count(&p->match, ERASED_FINISHED, 0))
        return 0;
    int rc = pr_kept_or_queued(p->stage, msg_id, &p->arena, &m, &kept);
    if (rc != 0 || !begin(p, msg_id, m.envelope))
        return rc == PR_ENOTFOUND ? 0 : rc;
    pr_wire_group_texts(group.encoded, sched_match_mask_field, &p->match);
    (void)conclude(p, msg_id);
    return 0;
}

static int on_row(struct pass *p, struct pr_slice key, struct pr_slice value)
{
    const uint64_t msg_id = pr_kept_key_number(key);
    struct kept_mail kept;
    if (pr_kept_is_group_key(key))
        return on_group(p, msg_id, value);
    PR_TRY(pr_kept_decode(value, &kept));
    const struct qread_msg m = pr_qread_msg_of(msg_id, &kept.rec);
    const bool has_people = begin(p, msg_id, m.envelope);
    if (!sched_match_is_deleted(&p->match) && has_people)
        pr_wire_envelope_texts(m.envelope, sched_match_mask_field, &p->match);
    const int rc = conclude(p, msg_id) ? 0 : sched_pass_repack(p, &m);
    return rc == PR_ENOTFOUND ? 0 : rc;
}

static void swap(struct pr_buf *a, struct pr_buf *b)
{
    const struct pr_buf was = *a;
    *a = *b;
    *b = was;
}

int sched_pass_kept(struct pass *p)
{
    const struct key end = pr_kept_key(p->end);
    if (p->kept_cursor.len == 0)
        pr_buf_add(&p->kept_cursor, pr_row_prefix(ROW_KEPT));
    swap(&p->cursor, &p->kept_cursor);
    swap(&p->counted, &p->kept_counted);
    int rc = sched_pass_walk(p, pr_row_family(ROW_KEPT), key_slice(&end), on_row);
    swap(&p->cursor, &p->kept_cursor);
    swap(&p->counted, &p->kept_counted);
    return rc;
}
