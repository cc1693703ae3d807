/* ROW_ANNOUNCED has the end of the suspension that a tenant was told of. It changes in the entry of the event, so each
 * is logged once, although every node writes the suspension and leaders change. */
#include "scheduler/shard/limits/shard_announce.h"

#include "common/base/alloc.h"
#include "common/mail/heard.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/customer_read.h"
#include "scheduler/storage/queue/tombstone.h"

enum { SAME_END_MS = 5000 };

struct shard_announce {
    struct pr_map ends; /* tenant -> uint64_t: the rows, with those that are proposed */
    uint64_t next_ms;   /* when to look at all of them */
};

/* Other tenants are only names, and their consumers do not expect these events. */
static bool is_customer(struct shard *s, struct pr_slice tenant, struct cust_id *ret)
{
    struct cust_page page = {0};
    for (enum cust_kind kind = CUST_TENANT; kind < CUST_KIND_NR && page.n == 0; kind++)
        (void)!pr_customer_list(s->stage, &(struct cust_query){kind, tenant, .limit = 1}, &s->turn, &page);
    if (page.n > 0 && page.items->kind == CUST_TENANT)
        *ret = pr_tenant_id(tenant, page.items->created);
    return page.n > 0 && !pr_tombstone_read(s->stage, ROW_TOMBSTONE, tenant, NULL);
}

static void propose_event(struct shard *s, struct pr_slice tenant, const struct cust_id *id, uint64_t end_ms)
{
    struct pr_buf items = {0};
    struct mail_heard h = {.kind = end_ms == 0 ? MAIL_EVENT_TENANT_RESUMED : MAIL_EVENT_TENANT_SUSPENDED,
                           .time_ms = sched_shard_now(s).wall.ms,
                           .tenant = tenant,
                           .remote = pr_slice_str(id->text)};
    if (end_ms != 0 && end_ms != UINT64_MAX)
        h.until_ms = end_ms + (uint64_t)sched_shard_ahead_ms(s);
    pr_mail_heard_encode(&h, &items);
    struct cmd c = {.type = CMD_HEARD, .heard.items = pr_arena_take(&s->turn, &items)};
    pr_random_bytes(&c.heard.token, sizeof c.heard.token);
    sched_shard_batch_join(s, true);
    (void)!sched_shard_propose(s, &c, NULL, NULL);
    sched_shard_batch_join(s, false);
}

static void remember(struct shard_announce *a, struct pr_slice tenant, uint64_t end_ms)
{
    pr_free(end_ms == 0 ? pr_map_del_str(&a->ends, tenant)
                        : pr_map_put_str(&a->ends, tenant, pr_memdup(&end_ms, sizeof end_ms)));
}

static bool announces(const struct shard *s) { return s->o.id == 0 && s->leading; }

void sched_shard_announce(struct shard *s, struct pr_slice tenant)
{
    struct shard_announce *a = s->announce;
    struct suspension both[SUSPENSION_ORIGIN_NR];
    struct cust_id id = {""};
    if (!announces(s))
        return;
    sched_suspension_read_both(s->stage, tenant, &s->turn, both);
    const uint64_t *told = pr_map_get_str(&a->ends, tenant);
    uint64_t end_ms = both[SUSPENSION_BY_OPERATOR].until_ms, told_ms = told == NULL ? 0 : *told;
    if (end_ms <= sched_shard_now(s).wall.ms)
        end_ms = 0;
    else
        a->next_ms = PR_MIN(a->next_ms, end_ms);
    if (PR_MAX(end_ms, told_ms) - PR_MIN(end_ms, told_ms) < SAME_END_MS)
        return;
    bool wanted = is_customer(s, tenant, &id);
    const struct pr_row row = {ROW_ANNOUNCED, tenant, end_ms == 0, .mark = {end_ms}};
    if ((!wanted && !row.gone) || sched_shard_put(s, &row, NULL, NULL) != 0)
        return;
    remember(a, tenant, end_ms);
    if (wanted)
        propose_event(s, tenant, &id, end_ms);
}

static bool on_announced(void *data, const struct pr_row *row)
{
    sched_shard_announce(data, row->name);
    return true;
}

static bool on_suspension(void *data, const struct suspension *x)
{
    sched_shard_announce(data, sched_suspension_subject(x->name));
    return true;
}

static void second(struct shard *s)
{
    if (!announces(s) || sched_shard_now(s).wall.ms < s->announce->next_ms)
        return;
    s->announce->next_ms = UINT64_MAX;
    (void)!pr_rows_each(s->stage, ROW_ANNOUNCED, "", on_announced, s);
    (void)!sched_suspension_each_like(s->stage, &(struct suspension){.scope = SUSPENSION_TENANT}, on_suspension, s);
}

static bool load(void *data, const struct pr_row *row)
{
    remember(data, row->name, row->mark.value);
    return true;
}

static void take_over(struct shard *s) { (void)!pr_rows_each(s->stage, ROW_ANNOUNCED, "", load, s->announce); }

static void forget(struct shard *s)
{
    pr_map_fini_all(&s->announce->ends);
    *s->announce = (struct shard_announce){0};
}

const struct shard_part sched_shard_announce_part = {
    SHARD_STATE(announce), .fini = forget, .take_over = take_over, .step_down = forget, .second = second,
};
