#include "scheduler/journal/undo.h"

#include "common/mail/suppression.h"
#include "common/wire/customer.h"
#include "scheduler/storage/queue/customer_read.h"
#include "scheduler/storage/queue/erasure_rows.h"

static bool keep_suppressions(struct pr_slice *items, struct pr_arena *arena)
{
    struct pr_buf kept = {0};
    struct mail_heard h;
    struct mail_suppression e;
    for (struct pr_slice rest = *items; items->len > 0 && pr_mail_heard_next(&rest, &h) == 0; *items = rest)
        if (pr_mail_suppression_heard(&h, &e) && !e.removed)
            pr_buf_add(&kept, pr_slice_head(*items, items->len - rest.len));
    *items = pr_arena_take(arena, &kept);
    return items->len > 0;
}

/* The values in `tenants`. A tenant that has been brought back is not in it. */
static const char deleted = 'd', name_reused = 'r';

/* Returns the number of changes. */
static size_t track_tenants(struct stage *state, const struct cmd_customers *c, struct pr_map *tenants,
                            struct pr_arena *arena)
{
    struct wire_change x;
    struct cust_object old;
    size_t n = 0;
    for (struct pr_slice rest = c->changes; rest.len > 0 && pr_wire_change_next(&rest, &x) == 0; n++) {
        const struct pr_slice name = x.object.name;
        if (x.object.kind != CUST_TENANT || pr_customer_read(state, CUST_TENANT, name, arena, &old) != 0)
            continue;
        if (x.op == CUST_DELETE && !x.tenant_in_file)
            (void)pr_map_put_str(tenants, name, (void *)(uintptr_t)&deleted);
        else if (x.op == CUST_PUT && pr_map_del_str(tenants, name) != NULL && old.created.ms != c->wall_ms)
            (void)pr_map_put_str(tenants, name, (void *)(uintptr_t)&name_reused);
    }
    return n;
}

static bool keep_customers(struct stage *state, struct cmd_customers *c, bool keeps_additions, struct pr_map *tenants,
                           struct pr_arena *arena)
{
    struct pr_buf kept = {0};
    struct wire_change x;
    struct cust_object old;
    /* A tenant with very many objects is deleted in several commits, of which only the last one names it. */
    const bool is_full = track_tenants(state, c, tenants, arena) == CUST_CHANGES_MAX;
    for (struct pr_slice rest = c->changes; rest.len > 0 && pr_wire_change_next(&rest, &x) == 0; c->changes = rest) {
        const bool adds = keeps_additions && x.op == CUST_PUT && pr_map_get_str(tenants, x.object.tenant) == NULL;
        const bool of_credential = x.object.kind == CUST_CREDENTIAL && !(is_full && x.op == CUST_DELETE) &&
                                   pr_customer_read(state, CUST_CREDENTIAL, x.object.name, arena, &old) == 0;
        if (adds || (of_credential && pr_map_get_str(tenants, old.tenant) != &deleted))
            pr_buf_add(&kept, pr_slice_head(c->changes, c->changes.len - rest.len));
    }
    c->changes = pr_arena_take(arena, &kept);
    c->heard.len = 0;
    return c->changes.len > 0;
}

/* The order is carried out again, so its edits are not needed. */
static bool erases_person(struct pr_slice edit, struct pr_arena *arena)
{
    struct wire_edit e;
    struct wire_erasure order;
    if (pr_wire_row_decode(&pr_wire_row_edit, edit, arena, &e) != 0)
        return false;
    return e.op == ERASE_HASH_KEY ||
           (e.op == ERASE_ORDER && pr_wire_row_decode(&pr_wire_row_erasure, e.value, arena, &order) == 0 &&
            (order.flags & ERASURE_OF_TENANT) == 0);
}

int sched_undo_filter(struct stage *state, struct pr_slice entry, bool keeps_additions, struct pr_map *tenants,
                      struct cmd_batch *out)
{
    struct pr_arena arena = {0};
    struct cmd_reader reader;
    struct cmd c = {0};
    bool more;
    PR_TRY(pr_cmd_reader_init(&reader, entry));
    int rc = pr_cmd_reader_next(&reader, &arena, &c, &more);
    if (rc == 0 &&
        ((c.type == CMD_HEARD && keep_suppressions(&c.heard.items, &arena)) ||
         (c.type == CMD_CUSTOMERS && keep_customers(state, &c.customers, keeps_additions, tenants, &arena)) ||
         (c.type == CMD_ERASE && erases_person(c.erase, &arena)) || c.type == CMD_READERS))
        rc = pr_cmd_batch_add(out, &c);
    pr_arena_fini(&arena);
    return rc;
}

bool sched_journal_is_audit(struct pr_slice entry)
{
    struct pr_arena arena = {0};
    struct cmd_reader reader;
    struct cmd c = {0};
    struct pr_row row;
    bool found;
    const bool is = pr_cmd_reader_init(&reader, entry) == 0 && pr_cmd_reader_next(&reader, &arena, &c, &found) == 0 &&
                    pr_row_of_command(&c, &arena, &row) && row.kind == ROW_AUDIT;
    pr_arena_fini(&arena);
    return is;
}
