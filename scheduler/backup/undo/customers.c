/* Adds the customers and suppressions that the running shard 0 lacks. Credentials come last, so that no mail arrives
 * before its tenant's domains and suppressions. */
#include "common/base/array.h"
#include "common/customers/claim.h"
#include "common/sys/clock.h"
#include "common/wire/customer.h"
#include "scheduler/backup/undo/undo.h"
#include "scheduler/state/suspension.h"
#include "scheduler/storage/queue/customer_read.h"
#include "scheduler/storage/queue/suppress_read.h"
#include "scheduler/storage/queue/tombstone.h"

enum { PAGE = 200 };

/* One page is compared at a time. Its commands are written afterwards, because the node must be left for that. */
struct comparison {
    struct undo *u;
    struct stage *saved, *live;
    enum cust_kind kind;
    struct pr_buf cursor;    /* empty at first, and at the end */
    struct pr_map returning; /* tenants */
    struct cmd *commands;
    size_t n, cap;
    struct pr_arena arena;
};

static void add(struct comparison *c, struct cmd command)
{
    PR_ARRAY_GROW(c->commands, c->n, c->cap, PAGE);
    c->commands[c->n++] = command;
}

static int leave_out(struct comparison *c, const struct cust_object *o, const char *why)
{
    pr_buf_printf(&c->u->notes, "%s %.*s is left out: %s\n", pr_cust_kind_names[o->kind], PR_SLICE_ARG(o->name), why);
    if (o->kind == CUST_TENANT)
        (void)pr_map_put_str(&c->u->excluded, o->name, c->u);
    return 0;
}

/* The object keeps its time of creation, from which a tenant's ID follows. */
static int add_object(struct comparison *c, const struct cust_object *o)
{
    struct pr_buf change = {0};
    struct cmd put = {CMD_CUSTOMERS, .customers = {.wall_ms = o->created.ms}};
    struct pr_row former = {ROW_FORMER, .name = o->name};
    if (o->kind == CUST_TENANT) {
        former.gone = !pr_tombstone_read(c->saved, ROW_FORMER, o->name, &former.tombstone);
        add(c, pr_row_command(&former, &c->arena));
        (void)pr_map_put_str(&c->returning, o->name, c);
    }
    PR_TRY(pr_wire_change_encode(&(struct cust_change){CUST_PUT, CUST_ABSENT, true, .object = *o}, &change));
    pr_random_bytes(&put.customers.token, sizeof put.customers.token);
    put.customers.changes = pr_arena_take(&c->arena, &change);
    add(c, put);
    c->u->objects[o->kind]++;
    return 0;
}

static int compare_object(struct comparison *c, const struct cust_object *o)
{
    struct cust_object live;
    if (!sched_undo_includes(c->u, o->tenant) || pr_cust_is_claim(o))
        return 0;
    const int rc = pr_customer_read(c->live, o->kind, o->name, &c->arena, &live);
    if (rc == 0 && o->kind == CUST_TENANT && live.created.ms != o->created.ms && c->u->options->tenant[0] == '\0')
        return leave_out(c, o, "a new tenant has its name. If that is the same customer, name it with --tenant");
    if (rc != PR_ENOTFOUND)
        return rc;
    if (c->u->options->campaign[0] != '\0')
        return leave_out(c, o, "--campaign brings back only mail");
    if (pr_tombstone_read(c->live, ROW_TOMBSTONE, o->tenant, NULL))
        return leave_out(c, o, "its data is still being removed. Run the command again later");
    if (o->kind == CUST_CREDENTIAL && c->u->gaps.n > 0)
        return leave_out(c, o, "it may have been revoked in a gap of the journal");
    return add_object(c, o);
}

static int compare_objects(struct comparison *c)
{
    struct cust_page page;
    const struct cust_query q = {c->kind, .after = pr_buf_slice(&c->cursor), .limit = PAGE};
    PR_TRY(pr_customer_list(c->saved, &q, &c->arena, &page));
    pr_buf_clear(&c->cursor);
    if (page.more)
        pr_buf_add(&c->cursor, page.items[page.n - 1].name);
    for (size_t i = 0; i < page.n; i++)
        PR_TRY(compare_object(c, &page.items[i]));
    return 0;
}

static bool on_suspension(void *data, const struct suspension *saved)
{
    struct comparison *c = data;
    struct suspension x = *saved;
    x.since_ms = pr_clock_now().wall.ms;
    const struct pr_row row = sched_suspension_row(&x, false, &c->arena);
    if (sched_suspension_is_of_core(x.scope) && x.until_ms > x.since_ms &&
        pr_map_get_str(&c->returning, pr_mail_tenant_of(sched_suspension_subject(x.name))) != NULL)
        add(c, pr_row_command(&row, &c->arena));
    return true;
}

static bool on_hours(void *data, const struct pr_row *row)
{
    struct comparison *c = data;
    if (pr_map_get_str(&c->returning, pr_mail_tenant_of(row->name)) != NULL)
        add(c, pr_row_command(row, &c->arena));
    return true;
}

static int compare_suspensions(struct comparison *c)
{
    PR_TRY(pr_rows_each(c->saved, ROW_HOURS, "", on_hours, c));
    return sched_suspension_each(c->saved, SUSPENSION_OF_MAIL, on_suspension, c);
}

static bool differs(void *data, const struct mail_suppression *live)
{
    const struct mail_suppression *e = data;
    return live->cause != e->cause || !pr_slice_ieq(live->list, e->list);
}

static bool is_missing(struct comparison *c, struct mail_suppression *e)
{
    struct pr_buf key = {0};
    bool missing = true;
    pr_suppress_key(e->address, e->tenant, &key);
    (void)!pr_suppress_read_row(c->live, pr_arena_take(&c->arena, &key), e->at_ms, differs, e, &missing);
    return missing;
}

static bool on_suppression(void *data, const struct mail_suppression *saved)
{
    struct comparison *c = data;
    struct match *erased = &c->u->erased;
    struct mail_suppression e = *saved;
    struct pr_buf item = {0};
    e.at_ms = sched_shard_stored_now_ms(c->u->node->shards->of[0]); /* or its removal would win */
    if (!sched_undo_includes(c->u, e.tenant) || !is_missing(c, &e))
        return true;
    if (sched_match_begin(erased, (struct match_record){.owner = OF_NOBODY}))
        e.reason.len = 0; /* it may describe an erased person */
    const bool hashed = sched_match_is(erased, e.address);
    if (hashed)
        e.address = pr_erasure_subject(erased->key, e.address, &erased->subject);
    if (hashed && !is_missing(c, &e))
        return true;
    struct mail_heard h = pr_mail_suppression_item(&e);
    h.quiet = true;
    pr_mail_heard_encode(&h, &item);
    const struct wire_edit edit = {
        .op = ERASE_SUPPRESSIONS, .key = erased->key, .value = pr_arena_take(&c->arena, &item)};
    add(c, hashed ? (struct cmd){CMD_ERASE, .erase = pr_wire_row_encode(&pr_wire_row_edit, &edit, &c->arena)}
                  : (struct cmd){CMD_HEARD, .heard = {.items = edit.value}});
    c->u->suppressions++;
    return true;
}

static int compare_suppressions(struct comparison *c)
{
    return pr_suppress_scan(c->saved, PR_SLICE_LIT(""), &c->cursor, PAGE, pr_clock_now().wall.ms, on_suppression, c);
}

static int each_page(struct comparison *c, int (*compare)(struct comparison *c), enum cust_kind kind)
{
    c->kind = kind;
    do {
        if (!sched_follower_enter(c->u->follower))
            return PR_ECLOSED;
        const struct replicas *shards = c->u->node->shards;
        c->live = sched_replicas_leads(shards, 0) ? sched_shard_stage(shards->of[0]) : NULL;
        const int rc = c->live == NULL ? PR_ENOTLEADER : compare(c);
        sched_follower_leave(c->u->follower);
        PR_TRY(rc);
        for (size_t i = 0; i < c->n; i++)
            PR_TRY(sched_undo_write(c->u, c->commands[i]));
        c->n = 0;
        pr_arena_fini(&c->arena);
    } while (c->cursor.len > 0);
    return sched_undo_flush(c->u);
}

static bool exclude(void *data, const struct pr_row *deleted_earlier)
{
    struct undo *u = data;
    (void)pr_map_put_str(&u->excluded, deleted_earlier->name, u);
    return true;
}

static int compare_all(struct comparison *c)
{
    PR_TRY(sched_lost_read_erasures(c->saved, &c->u->erased));
    PR_TRY(pr_rows_each(c->saved, ROW_TOMBSTONE, "", exclude, c->u));
    PR_TRY(each_page(c, compare_objects, CUST_TENANT));
    if (c->u->options->campaign[0] != '\0')
        return 0;
    PR_TRY(each_page(c, compare_suspensions, CUST_TENANT));
    PR_TRY(each_page(c, compare_suppressions, CUST_TENANT));
    for (enum cust_kind kind = CUST_DOMAIN; kind < CUST_KIND_NR; kind++)
        PR_TRY(kind == CUST_CREDENTIAL ? 0 : each_page(c, compare_objects, kind));
    return each_page(c, compare_objects, CUST_CREDENTIAL);
}

int sched_undo_customers(struct undo *u, struct stage *saved)
{
    struct comparison c = {.u = u, .saved = saved};
    const int rc = compare_all(&c);
    pr_map_fini(&c.returning);
    pr_buf_fini(&c.cursor);
    pr_arena_fini(&c.arena);
    pr_free(c.commands);
    return rc;
}
