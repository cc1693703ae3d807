#include "scheduler/api/customers/life.h"

#include <inttypes.h>
#include <time.h>

#include "common/base/json.h"
#include "common/conf/tenant_terms.h"
#include "common/sys/clock.h"
#include "scheduler/api/customers/view.h"
#include "scheduler/shard/queued.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/shard/writes.h"

enum { NAME_WAIT_MS = 25000, LOOK_NS = 50 * 1000 * 1000 };

static struct shard *zero_of(const struct customer_call *c)
{
    return sched_replicas_has(&c->node->replicas, 0) ? c->node->replicas.of[0] : NULL;
}

/* ---- suspensions ---- */

/* Those in force; returns their number. */
static size_t read_suspensions(struct shard *s, struct pr_slice subject, struct pr_arena *arena,
                               struct suspension ret[SUSPENSION_ORIGIN_NR])
{
    struct suspension both[SUSPENSION_ORIGIN_NR];
    size_t n = 0;
    if (s == NULL)
        return 0;
    sched_suspension_read_both(sched_shard_stage(s), subject, arena, both);
    for (size_t i = 0; i < SUSPENSION_ORIGIN_NR; i++)
        if (both[i].until_ms > both[i].since_ms && both[i].until_ms > sched_shard_stored_now_ms(s))
            ret[n++] = both[i];
    return n;
}

/* A bit for each origin. */
static unsigned who_stops(struct shard *s, struct pr_slice subject, enum mail_class class_)
{
    struct pr_arena arena = {0};
    struct suspension all[SUSPENSION_ORIGIN_NR];
    unsigned origins = 0;
    for (size_t i = 0, n = read_suspensions(s, subject, &arena, all); i < n; i++) {
        const struct suspension_leeway l = sched_suspension_leeway(all[i].limits);
        if (l.rate.count == 0 && !(l.transactional && class_ == MAIL_CLASS_TRANSACTIONAL))
            origins |= 1U << sched_suspension_origin(&all[i]);
    }
    pr_arena_fini(&arena);
    return origins;
}

const char *sched_tenant_state(struct customer_call *c, struct pr_slice tenant)
{
    return who_stops(zero_of(c), tenant, MAIL_CLASS_BULK) != 0 ? "suspended" : "active";
}

static void write_id(struct pr_slice name, pr_wall created, struct pr_buf *out)
{
    const struct cust_id id = pr_tenant_id(name, created);
    pr_json(out, J_OR_NULL(created.ms != 0, J_STR("id", id.text)));
}

/* An operator's reason is written for other operators. */
void sched_tenant_write_state(struct customer_call *c, const struct cust_object *tenant, struct pr_buf *out)
{
    struct shard *zero = zero_of(c);
    struct suspension all[SUSPENSION_ORIGIN_NR];
    size_t n = read_suspensions(zero, tenant->name, &c->arena, all);
    write_id(tenant->name, tenant->created, out);
    pr_json(out, J_STR("state", sched_tenant_state(c, tenant->name)), J_OPEN_ARRAY("suspensions"));
    for (const struct suspension *x = all; x < all + n; x++) {
        enum suspension_origin origin = sched_suspension_origin(x);
        pr_json(out, J_OPEN_OBJECT(NULL), J_STR("origin", sched_suspension_origins[origin]),
                J_UINT("since_ms", x->since_ms),
                J_OR_NULL(x->until_ms != UINT64_MAX,
                          J_UINT("until_ms", x->until_ms + (uint64_t)sched_shard_ahead_ms(zero))));
        if (c->caller.len == 0 ||
            (origin == SUSPENSION_BY_GUARD && x->since_ms >= sched_tenure_start_ms(&c->node->replicas, c->caller)))
            pr_json(out, J_SLICE("by", x->by), J_SLICE("reason", x->reason));
        for (struct pr_slice rest = x->limits, key, value; sched_suspension_limit_next(&rest, &key, &value);)
            pr_json(out, J_KEY(key), J_SLICE(NULL, value));
        pr_json(out, J_CLOSE_OBJECT);
    }
    pr_json(out, J_CLOSE_ARRAY);
}

void sched_tenant_write_message_state(struct shard *s, const struct mail_envelope *e, struct pr_buf *out)
{
    const struct pr_slice owners[] = {e->tenant, PR_SLICE_LIT("")};
    unsigned origins = who_stops(s, e->tenant, e->class_);
    for (size_t i = 0; e->campaign.len > 0 && i < PR_ARRAY_LEN(owners); i++) {
        struct pr_buf campaign = {0};
        pr_mail_flow_campaign(owners[i], e->campaign, &campaign);
        origins |= who_stops(s, pr_buf_slice(&campaign), e->class_);
        pr_buf_fini(&campaign);
    }
    if (origins == 0)
        return;
    pr_json(out, J_OPEN_ARRAY("suspended_by"));
    for (unsigned i = 0; i < SUSPENSION_ORIGIN_NR; i++)
        pr_json(out, J_IF((origins >> i & 1) != 0, J_STR(NULL, sched_suspension_origins[i])));
    pr_json(out, J_CLOSE_ARRAY);
}

/* ---- deleted tenants ---- */

bool sched_tenant_tombstone(struct customer_call *c, enum pr_row_kind kind, struct pr_slice name,
                            struct wire_tombstone *ret)
{
    struct shard *zero = zero_of(c);
    return zero != NULL && pr_tombstone_read(sched_shard_stage(zero), kind, name, ret);
}

uint64_t sched_tenant_now_ms(const struct customer_call *c)
{
    const struct shard *zero = zero_of(c);
    return zero != NULL ? sched_shard_stored_now_ms(zero) : pr_clock_now().wall.ms;
}

int sched_tenant_store_tenure(struct customer_call *c, struct pr_slice name)
{
    struct wire_tombstone t;
    if (!sched_tenant_tombstone(c, ROW_FORMER, name, &t) || !t.data_left || sched_tenure_is_stored(&t))
        return 0;
    uint64_t start_ms = sched_tenure_start_ms(&c->node->replicas, name);
    if (start_ms == TENURE_UNKNOWN)
        return PR_EIO;
    t.step = REMOVAL_RECORDS;
    t.step_ms = start_ms != 0 ? start_ms : sched_tenant_now_ms(c);
    return sched_write_row(c->node->writes, 0, &(struct pr_row){ROW_FORMER, name, .tombstone = t}, CUSTOMER_COMMIT_MS);
}

struct pr_slice sched_tenant_new_tombstone(struct customer_call *c, pr_wall created, enum removal_mail mail, bool own)
{
    uint64_t now_ms = sched_tenant_now_ms(c);
    const struct wire_tombstone t = {created.ms, now_ms, mail, REMOVAL_MAIL, .step_ms = now_ms, .own = own};
    return pr_wire_row_encode(&pr_wire_row_tombstone, &t, &c->arena);
}

bool sched_customer_is_left_over(struct customer_call *c, const struct cust_object *o)
{
    return o->kind == CUST_WEBHOOK && sched_tenant_tombstone(c, ROW_TOMBSTONE, o->tenant, NULL);
}

void sched_tenant_write_deleted(struct customer_call *c, struct pr_slice name, struct pr_buf *out)
{
    struct wire_tombstone t;
    if (!sched_tenant_tombstone(c, ROW_TOMBSTONE, name, &t))
        return;
    const struct cust_object o = {CUST_TENANT, name, name, .created = {t.created_ms}, .changed = {t.deleted_ms}};
    pr_json(out, J_OPEN_OBJECT(NULL), J_STR("state", "deleted"));
    sched_customer_view(&o, &(struct customer_view){.config = c->config}, out);
    write_id(name, o.created, out);
    pr_json(out,
            J_OBJECT("removal", J_UINT("deleted_ms", t.deleted_ms), J_STR("mail", pr_removal_mail_names[t.mail]),
                     J_STR("step", pr_removal_step_names[t.step]),
                     J_UINT("messages", sched_queued_in_cluster(&c->node->replicas, name).messages)),
            J_CLOSE_OBJECT);
}

const char *sched_tenant_say_deleted(struct customer_call *c, struct pr_slice name)
{
    struct wire_tombstone t;
    if (sched_tenant_tombstone(c, ROW_TOMBSTONE, name, &t))
        return pr_arena_printf(
            &c->arena,
            "tenant %.*s was deleted, and its data is being removed (step: %s; queued messages: %" PRIu64 ")",
            PR_SLICE_ARG(name), pr_removal_step_names[t.step],
            sched_queued_in_cluster(&c->node->replicas, name).messages);
    if (sched_tenant_tombstone(c, ROW_FORMER, name, &t) && !t.data_left)
        return pr_arena_printf(&c->arena, "tenant %.*s was deleted, and its name is free", PR_SLICE_ARG(name));
    return NULL;
}

/* Up to 0.6.0 a deletion could leave mail and data behind. A name that has objects again has been in use since. */
static int remove_remains(struct customer_call *c, struct pr_slice name)
{
    struct wire_tombstone t;
    struct cust_page page = {0};
    struct cust_outcome outcome;
    if (!sched_tenant_tombstone(c, ROW_FORMER, name, &t) || !t.data_left ||
        pr_config_tenant_entry(c->config, name) != NULL)
        return 0;
    for (enum cust_kind kind = CUST_TENANT; kind < CUST_KIND_NR && page.n == 0; kind++)
        PR_TRY(
            sched_customers_list(c->node->customers, &(struct cust_query){kind, name, .limit = 1}, &c->arena, &page));
    const struct cust_change change = {
        CUST_DELETE, CUST_ABSENT, .object = {.kind = CUST_TENANT, .name = name},
        .tombstone = sched_tenant_new_tombstone(c, (pr_wall){t.created_ms}, REMOVAL_BOUNCE, t.own != 0)};
    return page.n > 0 ? 0 : sched_customers_commit(c->node->customers, &change, 1, CUSTOMER_COMMIT_MS, &outcome);
}

bool sched_tenant_await_name(struct customer_call *c, struct pr_slice name, bool dry_run, pr_mono since,
                             struct customer_fault *f)
{
    int rc = dry_run ? 0 : remove_remains(c, name);
    if (rc != 0)
        return sched_customer_fail(rc, f);
    for (struct wire_tombstone t; sched_tenant_tombstone(c, ROW_TOMBSTONE, name, &t);) {
        bool hopeless = t.mail == REMOVAL_DELIVER && t.step == REMOVAL_MAIL;
        if (hopeless || c->node->stopping || pr_mono_since(pr_clock_now().mono, since) >= NAME_WAIT_MS)
            return sched_customer_refuse(f, (struct customer_blame){409, "being_removed", "", "name"},
                                         "the data of a deleted tenant of this name is still being removed: try again "
                                         "later, and see `postrider tenant list --state deleted`");
        (void)nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
    }
    return true;
}
