#include "scheduler/storage/queue/tombstone.h"

const char *const pr_removal_mail_names[REMOVAL_MAIL_NR] = {"delete", "bounce", "deliver"};
const char *const pr_removal_step_names[REMOVAL_STEP_NR] = {"mail", "bounces", "events", "data", "records"};

bool pr_tombstone_read(struct stage *zero, enum pr_row_kind kind, struct pr_slice name, struct wire_tombstone *ret)
{
    struct pr_arena arena = {0};
    struct pr_row row = {kind, .name = name};
    bool found = pr_row_read(zero, &row, &arena) == 0 && row.tombstone.mail < REMOVAL_MAIL_NR &&
                 row.tombstone.step < REMOVAL_STEP_NR;
    if (ret != NULL)
        *ret = found ? row.tombstone : (struct wire_tombstone){0};
    pr_arena_fini(&arena);
    return found;
}

bool pr_tombstone_was_own(struct stage *zero, struct pr_slice tenant)
{
    struct wire_tombstone t;
    return pr_tombstone_read(zero, ROW_FORMER, tenant, &t) && t.own != 0;
}
