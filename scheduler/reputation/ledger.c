#include "scheduler/reputation/ledger.h"

#include "common/conf/parse/value.h"
#include "common/mail/heard.h"
#include "common/sys/clock.h"
#include "scheduler/storage/queue/customer_read.h"
#include "scheduler/storage/queue/tombstone.h"

enum {
    COMMIT_MS = 5000,
    MADE_MAX = 10000,
    KEEP_S = (PR_GUARD_WINDOW_MAX_DAYS + 1) * 24 * 3600,
};

static struct ledger_entry *entry_named(struct ledger *l, struct pr_slice name)
{
    struct ledger_entry *e = pr_map_get_str(&l->entries, name);
    if (e == NULL) {
        e = pr_arena_zalloc(&l->arena, sizeof *e);
        e->name = pr_arena_dup(&l->arena, name);
        (void)pr_map_put_str(&l->entries, name, e);
    }
    return e;
}

static bool on_row(void *data, const struct pr_row *row)
{
    struct ledger_entry *e = entry_named(data, row->name);
    e->told_ms = row->guard.told_ms;
    e->resumed_s = row->guard.resumed_s;
    return true;
}

static bool on_suspension(void *data, const struct suspension *x)
{
    struct ledger *l = data;
    if (sched_suspension_origin(x) != SUSPENSION_BY_GUARD)
        return true;
    struct ledger_entry *e = entry_named(l, sched_suspension_subject(x->name));
    e->in_force = sched_suspension_leeway(x->limits).rate.count != 0 ? GUARD_SLOW : GUARD_SUSPEND;
    e->spares_transactional = sched_suspension_leeway(x->limits).transactional;
    e->since_ms = x->since_ms;
    e->reason = pr_arena_dup(&l->arena, x->reason);
    l->made[e->in_force]++;
    return true;
}

/* Its tenant is deleted and has no mail left. What was written now would pass to the next holder of the name. */
static bool is_being_removed(const struct ledger *l, struct pr_slice name)
{
    struct wire_tombstone t;
    return pr_tombstone_read(sched_shard_stage(l->zero), ROW_TOMBSTONE, pr_mail_tenant_of(name), &t) &&
           t.step > REMOVAL_MAIL;
}

static struct cust_id id_of(const struct ledger *l, struct pr_slice tenant)
{
    struct pr_arena arena = {0};
    struct cust_object o;
    int rc = pr_customer_read(sched_shard_stage(l->zero), CUST_TENANT, tenant, &arena, &o);
    pr_arena_fini(&arena);
    return rc == 0 ? pr_tenant_id(tenant, o.created) : (struct cust_id){""};
}

static int commit_row(const struct ledger *l, struct pr_row row)
{
    return sched_shard_leads(l->zero) ? sched_write_row(l->writes, 0, &row, COMMIT_MS) : PR_ENOTLEADER;
}

static int store(const struct ledger *l, const struct ledger_entry *e)
{
    return commit_row(l, (struct pr_row){ROW_GUARD, e->name, .guard = {e->told_ms, e->resumed_s}});
}

/* A next leader that repeats it makes the same token, so the event is logged once. */
static int tell(const struct ledger *l, const struct ledger_entry *e, enum mail_event kind)
{
    const struct cust_id id = id_of(l, pr_mail_tenant_of(e->name));
    const struct mail_heard h = {.kind = kind,
                                 .remote = pr_slice_str(id.text),
                                 .tenant = pr_mail_tenant_of(e->name),
                                 .campaign = pr_mail_campaign_of(e->name),
                                 .reason = e->reason};
    const uint64_t token[] = {pr_hash(e->name, pr_hash_u64(kind)), e->told_ms};
    struct pr_buf items = {0};
    pr_mail_heard_encode(&h, &items);
    struct cmd c = {.type = CMD_HEARD, .heard.items = pr_buf_slice(&items)};
    memcpy(c.heard.token.bytes, token, sizeof token);
    int rc = sched_write(l->writes, 0, &c, COMMIT_MS, NULL);
    if (rc == 0)
        pr_warn(l->log, "reputation_guard", PR_S("change", pr_mail_event_names[kind]), PR_SL("tenant", h.tenant),
                PR_SL_IF("campaign", h.campaign), PR_SL_IF("reason", h.reason));
    pr_buf_fini(&items);
    return rc;
}

static int catch_up(const struct ledger *l, struct ledger_entry *e)
{
    uint64_t now_s = pr_clock_now().wall.ms / 1000;
    if (is_being_removed(l, e->name))
        return 0;
    if (e->since_ms != 0 && e->since_ms != e->told_ms) {
        e->told_ms = e->since_ms;
        PR_TRY(tell(l, e, e->in_force == GUARD_SLOW ? MAIL_EVENT_GUARD_SLOWED : MAIL_EVENT_GUARD_SUSPENDED));
        return store(l, e);
    }
    if (e->in_force != GUARD_NONE)
        return 0;
    if (e->told_ms == 0)
        return e->resumed_s + KEEP_S < now_s ? commit_row(l, (struct pr_row){ROW_GUARD, e->name, .gone = true}) : 0;
    PR_TRY(tell(l, e, MAIL_EVENT_GUARD_LIFTED));
    e->told_ms = 0;
    e->resumed_s = now_s;
    return store(l, e);
}

int sched_ledger_update(struct ledger *l)
{
    size_t it = 0;
    sched_ledger_fini(l);
    *l = (struct ledger){.zero = l->zero, .writes = l->writes, .log = l->log};
    PR_TRY(pr_rows_each(sched_shard_stage(l->zero), ROW_GUARD, "", on_row, l));
    PR_TRY(sched_suspension_each(sched_shard_stage(l->zero), SUSPENSION_OF_MAIL, on_suspension, l));
    for (struct ledger_entry *e; (e = pr_map_next(&l->entries, &it, NULL)) != NULL;)
        PR_TRY(catch_up(l, e));
    return 0;
}

static enum suspension_scope scope_of(struct pr_slice name)
{
    return pr_mail_campaign_of(name).len > 0 ? SUSPENSION_CAMPAIGN : SUSPENSION_TENANT;
}

static void read_again(struct ledger *l, struct ledger_entry *e)
{
    struct suspension both[SUSPENSION_ORIGIN_NR];
    l->made[e->in_force] -= e->since_ms != 0;
    *e = (struct ledger_entry){.name = e->name, .told_ms = e->told_ms, .resumed_s = e->resumed_s};
    sched_suspension_read_both(sched_shard_stage(l->zero), e->name, &l->arena, both);
    (void)on_suspension(l, &both[SUSPENSION_BY_GUARD]);
}

/* A suspension that the guard of 0.3.0 has made stays in its row, which is the operator's. */
static int commit_suspension(struct ledger *l, struct suspension x)
{
    struct suspension both[SUSPENSION_ORIGIN_NR], own = x;
    sched_suspension_read_both(sched_shard_stage(l->zero), x.name, &l->arena, both);
    own.name = both[SUSPENSION_BY_GUARD].name;
    if (own.name.len == 0)
        own.name = sched_suspension_guard_name(x.name, &l->arena);
    return commit_row(l, sched_suspension_row(&own, false, &l->arena));
}

static int suspend(struct ledger *l, const struct pr_conf_guard *g, struct pr_slice name, const struct guard_verdict *v)
{
    struct suspension_leeway leeway = {.transactional = g->exempt_transactional || v->spares_transactional};
    struct pr_buf reason = {0}, limits = {0};
    sched_guard_explain(v, &reason);
    if (v->action == GUARD_SLOW) {
        leeway.rate = g->rate;
        pr_buf_str(&reason, "; slowed to ");
        pr_conf_rate_text(&g->rate, &reason);
    }
    pr_buf_str(&reason, leeway.transactional ? "; transactional mail is exempt" : "");
    sched_suspension_leeway_text(&leeway, &limits);
    const struct suspension x = {SUSPENSION_OF_MAIL,    scope_of(name),       name, 0, UINT64_MAX, SUSPENSION_GUARD,
                                 pr_buf_slice(&reason), pr_buf_slice(&limits)};
    int rc = commit_suspension(l, x);
    pr_buf_fini(&reason);
    pr_buf_fini(&limits);
    return rc;
}

int sched_ledger_enforce(struct ledger *l, const struct pr_conf_guard *g, struct pr_slice name,
                         const struct guard_verdict *v)
{
    struct ledger_entry *e = entry_named(l, name);
    enum guard_action judged = e->in_force;
    read_again(l, e);
    if (e->in_force != judged || is_being_removed(l, name))
        return 0;
    if (judged == GUARD_NONE && l->made[GUARD_SLOW] + l->made[GUARD_SUSPEND] >= MADE_MAX)
        return PR_ETOOBIG;
    PR_TRY(suspend(l, g, name, v));
    read_again(l, e);
    return catch_up(l, e);
}

void sched_ledger_fini(struct ledger *l)
{
    pr_map_fini(&l->entries);
    pr_arena_fini(&l->arena);
}
