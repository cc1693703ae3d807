#include "scheduler/storage/queue/campaigns/campaign_rows.h"

#include "common/wire/messages.h"
#include "scheduler/storage/queue/queue_read_internal.h"
#include "scheduler/storage/queue/rows.h"

struct pr_slice pr_campaign_name(struct pr_slice tenant, struct pr_slice campaign, struct pr_arena *arena)
{
    struct pr_buf name = {0};
    pr_mail_flow_campaign(tenant, campaign, &name);
    return pr_arena_take(arena, &name);
}

struct pr_slice pr_campaign_of_message(struct pr_slice flow_tenant, struct pr_slice envelope, struct pr_arena *arena)
{
    struct pr_slice campaign = pr_mail_campaign_of(flow_tenant);
    struct mail_envelope e;
    if (pr_slice_eq_str(campaign, FLOW_MIXED_CAMPAIGNS))
        campaign = pr_wire_envelope_decode(envelope, arena, &e) == 0 ? e.campaign : PR_SLICE_LIT("");
    return campaign.len == 0 ? campaign : pr_campaign_name(pr_mail_tenant_of(flow_tenant), campaign, arena);
}

static bool note_any(void *any, const struct qread_msg *m)
{
    (void)m;
    *(bool *)any = true;
    return false;
}

/* A leader begins to count before it takes the first message of a campaign. */
bool pr_campaigns_are_counted(struct stage *s)
{
    uint64_t counted = pr_row_number(s, ROW_CAMPAIGNS_COUNTED);
    bool any = false;
    return counted == UINT64_MAX || (pr_qread_messages(s, &counted, 1, note_any, &any, &(bool){false}) == 0 && !any);
}

int pr_campaign_read(struct stage *s, struct pr_slice name, struct wire_campaign *ret)
{
    struct pr_arena arena = {0};
    struct pr_buf key = {0};
    struct pr_slice value;
    *ret = (struct wire_campaign){0};
    pr_stage_lock(s);
    int rc = pr_stage_peek(s, pr_row_family(ROW_CAMPAIGN), pr_row_key(ROW_CAMPAIGN, name, &key), &value);
    if (rc == 0 && pr_wire_row_decode(&pr_wire_row_campaign, value, &arena, ret) != 0)
        rc = PR_ECORRUPT;
    pr_stage_unlock(s);
    pr_buf_fini(&key);
    pr_arena_fini(&arena);
    return rc == PR_ENOTFOUND ? 0 : rc;
}

struct ending {
    struct stage *stage;
    struct pr_slice name;
    uint64_t recipients;
};

static bool add_ending(void *data, const struct pr_qread_lease *l)
{
    struct ending *e = data;
    struct pr_arena arena = {0};
    struct pr_qread_job j;
    if (pr_qread_job(e->stage, l->msg_id, l->group, 0, &arena, NULL, &j) == 0 && j.group.rcpts != NULL &&
        pr_slice_eq(pr_campaign_of_message(j.msg.tenant, j.msg.envelope, &arena), e->name))
        for (uint32_t i = 0; i < j.group.n_rcpts; i++)
            e->recipients += j.group.rcpts[i].deleted;
    pr_arena_fini(&arena);
    return true;
}

uint64_t pr_campaign_ending(struct stage *s, struct pr_slice name)
{
    struct ending e = {s, name, 0};
    struct qread_lease_cursor cursor = {0};
    return pr_qread_leases(s, &cursor, UINT32_MAX, add_ending, &e, &(bool){false}) == 0 ? e.recipients : 0;
}

void pr_campaign_keys(struct pr_slice tenant, struct pr_arena *arena, struct pr_slice *ret_from,
                      struct pr_slice *ret_to)
{
    struct pr_slice any = pr_campaign_name(tenant, PR_SLICE_LIT("-"), arena);
    struct pr_buf key = {0};
    pr_row_key(ROW_CAMPAIGN, pr_slice_head(any, tenant.len == 0 ? 0 : tenant.len + 1), &key);
    *ret_from = pr_arena_dup(arena, pr_buf_slice(&key));
    key.ptr[key.len - 1]++;
    *ret_to = pr_arena_take(arena, &key);
}

struct scan {
    struct pr_buf from;
    struct pr_slice to;
    pr_campaign_fn fn;
    void *data;
    bool more;
};

static void go_beyond(struct scan *x, struct pr_slice name)
{
    pr_row_key(ROW_CAMPAIGN, name, &x->from);
    pr_buf_u8(&x->from, 0);
}

static int read_step(struct stage *s, struct scan *x, struct pr_arena *arena)
{
    struct qread_row rows[QREAD_STEP];
    size_t n = 0;
    PR_TRY(pr_qread_rows(s, pr_row_family(ROW_CAMPAIGN), pr_buf_slice(&x->from), x->to, QREAD_STEP, arena, rows, &n));
    for (size_t i = 0; i < n && x->more; i++) {
        struct wire_campaign c;
        if (pr_wire_row_decode(&pr_wire_row_campaign, rows[i].value, arena, &c) != 0)
            return PR_ECORRUPT;
        x->more = x->fn(x->data, pr_row_name(ROW_CAMPAIGN, rows[i].key), &c);
    }
    x->more = x->more && n == QREAD_STEP;
    if (x->more)
        go_beyond(x, pr_row_name(ROW_CAMPAIGN, rows[n - 1].key));
    return 0;
}

int pr_campaigns_each(struct stage *s, struct pr_slice tenant, struct pr_slice after, pr_campaign_fn fn, void *data)
{
    struct pr_arena bounds = {0};
    struct scan x = {.fn = fn, .data = data};
    struct pr_slice first;
    int rc = 0;
    pr_campaign_keys(tenant, &bounds, &first, &x.to);
    go_beyond(&x, after);
    if (pr_slice_cmp(pr_buf_slice(&x.from), first) < 0)
        go_beyond(&x, pr_row_name(ROW_CAMPAIGN, first));
    x.more = pr_slice_cmp(pr_buf_slice(&x.from), x.to) < 0;
    while (rc == 0 && x.more) {
        struct pr_arena arena = {0};
        rc = read_step(s, &x, &arena);
        pr_arena_fini(&arena);
    }
    pr_buf_fini(&x.from);
    pr_arena_fini(&bounds);
    return rc;
}
