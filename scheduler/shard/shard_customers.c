#include "scheduler/shard/shard_customers.h"

#include "common/customers/ask.h"
#include "common/customers/copy.h"
#include "common/customers/plan.h"
#include "common/mail/heard.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/shard/limits/plan_reserve.h"
#include "scheduler/shard/reports/shard_list.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/seal.h"
#include "scheduler/storage/queue/customer_read.h"

enum { ANSWER_BYTES = 256 << 10, FLUSH_EVERY_MS = 30000, LED_STEP_MS = 100 };

struct shard_customers {
    struct customers_facts facts;
    struct wire_customers_state told;
    uint64_t flushed_revision;
    pr_mono next_flush;
};

/* ---- the replica's state ---- */

static struct wire_customers_state state_of(const struct customers_facts *f)
{
    struct wire_customers_state state = {.usable = f->state == FRESHNESS_CURRENT || f->state == FRESHNESS_UNLED,
                                         .led = f->state == FRESHNESS_CURRENT,
                                         .revision = f->totals.revision};
    if (f->gone)
        return (struct wire_customers_state){.usable = true};
    for (unsigned kind = 0; kind < CUST_KIND_NR; kind++)
        state.kinds |= f->totals.count[kind] > 0 ? 1U << kind : 0;
    state.kinds |= f->totals.count[CUST_TENANT] > 1 ? (unsigned)CUST_SEVERAL_TENANTS : 0;
    return state;
}

struct wire_customers_state sched_shard_customers_state(const struct shard *s) { return s->customers->told; }

/* In steps, so that not every turn has news. */
static pr_mono last_led(const struct shard *s)
{
    struct pr_raft_host_stats raft;
    pr_raft_host_stats(s->raft, &raft);
    uint64_t now_ms = pr_clock_now().mono.ms;
    uint64_t led_ms = now_ms - PR_MIN(raft.unled_ms, now_ms);
    return (pr_mono){led_ms - led_ms % LED_STEP_MS};
}

static void publish(struct shard *s)
{
    struct shard_customers *c = s->customers;
    if (s->o.id != 0 || s->raft == NULL || s->failed)
        return;
    struct customers_facts f = {.state = sched_shard_list_freshness(s),
                                .applied = pr_fsm_applied(s->fsm),
                                .led = last_led(s),
                                .gone = s->o.to_peer == NULL && sched_shard_is_lost(s)};
    if (f.applied == c->facts.applied && f.state == c->facts.state && f.gone == c->facts.gone &&
        f.led.ms <= c->facts.led.ms)
        return;
    if (pr_customer_totals(s->stage, &f.totals) != 0)
        f.state = FRESHNESS_EMPTY;
    f.was_usable = f.state == FRESHNESS_BEHIND ? c->facts.was_usable : f.state != FRESHNESS_EMPTY;
    c->facts = f;
    struct wire_customers_state was = c->told;
    c->told = state_of(&f);
    if (was.usable != c->told.usable || was.led != c->told.led || was.revision != c->told.revision)
        sched_shard_tell_bus_state(s);
    sched_customers_publish(s->o.customers, &f); /* last: whoever sees it may ask the lanes to confirm it */
}

/* After a crash a replica applies its log only when it hears a leader. Without one, it answers from its last flush. */
static void flush_changes(struct shard *s)
{
    struct shard_customers *c = s->customers;
    pr_mono now = pr_clock_now().mono;
    if (c->facts.totals.revision == c->flushed_revision || now.ms < c->next_flush.ms)
        return;
    c->flushed_revision = c->facts.totals.revision;
    c->next_flush = pr_mono_add(now, FLUSH_EVERY_MS);
    pr_raft_host_flush(s->raft);
}

static void watch(struct shard *s)
{
    if (s->o.id != 0 || s->raft == NULL)
        return;
    for (unsigned kind = 0; kind < CUST_KIND_NR; kind++)
        pr_metric_set(s->o.metrics, SM_CUSTOMER_OBJECTS, kind, 0, 0, (int64_t)s->customers->facts.totals.count[kind]);
    flush_changes(s);
}

/* ---- look-ups of lanes ---- */

enum { LISTS_MAX = 250 };

static bool may_know(enum wire_role role, uint32_t kind)
{
    return kind == CUST_TENANT || kind == CUST_DOMAIN ||
           ((kind == CUST_CREDENTIAL || kind == CUST_TEMPLATE || kind == CUST_LIST) && role == WIRE_ROLE_INGRESS);
}

static void prepare_keys(struct shard *s, enum wire_role role, struct cust_object *o)
{
    for (size_t i = 0; i < o->as_domain.n_keys; i++) {
        struct cust_key *k = &o->as_domain.keys[i];
        struct pr_slice clear = {0};
        bool signs = role == WIRE_ROLE_DELIVERER && k->state == CUST_KEY_SIGNING && s->o.customers != NULL;
        if (signs && sched_unseal(sched_customers_keyring(s->o.customers), o, &k->private_key, &s->turn, &clear) != 0)
            clear = (struct pr_slice){0};
        k->private_key = (struct cust_secret){.bytes = clear};
    }
}

/* See struct cust_list. It has the revision of the last change of any object. */
static int gather_lists(struct shard *s, const struct wire_customer *asked, struct wire_customer *ret)
{
    const struct cust_query q = {CUST_LIST, pr_slice_head(asked->name, asked->name.len - 1), .limit = LISTS_MAX};
    struct cust_object *all = pr_arena_alloc(&s->turn, sizeof *all);
    struct cust_page page;
    struct pr_buf others = {0};
    PR_TRY(pr_customer_list(s->stage, &q, &s->turn, &page));
    ret->revision = page.n == 0 || q.tenant.len == 0 ? 0 : s->customers->told.revision;
    if (ret->revision == 0 || ret->revision == asked->revision)
        return 0;
    *all = (struct cust_object){.kind = CUST_LIST, .name = asked->name, .tenant = q.tenant, .revision = ret->revision};
    for (const struct cust_object *o = page.items; o < page.items + page.n; o++) {
        const struct cust_list *l = &o->as_list;
        struct pr_slice label = pr_slice_from(o->name, asked->name.len);
        if (pr_slice_eq_str(label, CUST_ALL_LISTS))
            all->as_list = *l;
        else
            pr_buf_printf(&others, "%.*s\t%s\t%.*s\t%.*s\n", PR_SLICE_ARG(label), l->is_public ? "+" : "",
                          PR_SLICE_ARG(l->title), PR_SLICE_ARG(l->description));
    }
    all->as_list.others = pr_arena_take(&s->turn, &others);
    ret->object = all;
    return 0;
}

static int look_up(struct shard *s, enum wire_role role, const struct wire_customer *asked, struct wire_customer *ret)
{
    *ret = (struct wire_customer){.kind = asked->kind, .name = asked->name};
    if (!may_know(role, asked->kind))
        return 0;
    if (asked->kind == CUST_LIST)
        return gather_lists(s, asked, ret);
    struct cust_object *o = pr_arena_alloc(&s->turn, sizeof *o);
    int rc = pr_customer_read(s->stage, (enum cust_kind)asked->kind, asked->name, &s->turn, o);
    if (rc != 0)
        return rc == PR_ENOTFOUND ? 0 : rc;
    ret->revision = o->revision;
    /* A plan's reserve depends on credentials, which change without the tenant's revision. */
    if (role == WIRE_ROLE_INGRESS && o->kind == CUST_TENANT && plan_is_set(&o->as_tenant))
        o->as_tenant = sched_plan_in_force(s->o.customers, s->config, o->name, o->as_tenant);
    else if (o->revision == asked->revision)
        return 0;
    if (o->kind == CUST_DOMAIN)
        prepare_keys(s, role, o);
    ret->object = o;
    return 0;
}

/* What cannot be read is left out, and the lane asks another node. */
void sched_shard_on_customers(struct shard *s, const struct peer *from, enum wire_role role,
                              const struct wire_customers *m)
{
    struct wire_customer items[WIRE_CUSTOMERS_MAX];
    struct wire_msg out = {.type = WIRE_CUSTOMERS, .customers = {.asked_ms = m->asked_ms, .items = items}};
    struct wire_customers *a = &out.customers;
    size_t bytes = 0;
    publish(s);
    a->state = s->customers->told;
    for (size_t i = 0; i < m->n && a->state.usable; i++) {
        if (look_up(s, role, &m->items[i], &items[a->n]) != 0 || sched_shard_is_lost(s))
            continue;
        bytes += items[a->n].object == NULL ? 0 : pr_cust_size(items[a->n].object);
        a->n++;
        if (bytes < ANSWER_BYTES)
            continue;
        sched_bus_post_add(sched_shard_out(s), from, &out);
        a->n = bytes = 0;
    }
    if (a->n > 0 || !a->state.usable)
        sched_bus_post_add(sched_shard_out(s), from, &out);
}

/* ---- commits ---- */

static struct pr_slice with_times(struct shard *s, struct pr_slice items)
{
    struct pr_buf out = {0};
    struct mail_heard h;
    while (items.len > 0 && pr_mail_heard_next(&items, &h) == 0) {
        if (h.time_ms == 0)
            h.time_ms = sched_shard_now(s).wall.ms;
        pr_mail_heard_encode(&h, &out);
    }
    return pr_arena_take(&s->turn, &out);
}

void sched_shard_customers_write(struct shard *s, struct admin_request *r)
{
    static const struct waiter_ops ops = {.size = sizeof(struct admin_request *), .ended = sched_shard_admin_ended};
    struct admin_request *waiting = sched_admin_request_ref(r);
    struct cmd c = *r->command;
    c.customers.heard = with_times(s, c.customers.heard);
    int rc = sched_shard_propose(s, &c, &ops, (void *)&waiting);
    if (rc != 0)
        sched_shard_admin_ended(s, (void *)&waiting, rc);
}

const struct shard_part sched_shard_customers_part = {SHARD_STATE(customers), .watch = watch, .flush = publish};
