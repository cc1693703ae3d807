#include "scheduler/shard/customers_node.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "common/wire/customer.h"
#include "scheduler/shard/replicas.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/writes.h"
#include "scheduler/storage/queue/customer_read.h"
#include "scheduler/storage/queue/customer_rows.h"

enum { ROW_WAIT_MS = 5000, LOOK_AGAIN_MS = 100, LED_WITHIN_MS = 1900, HOLDERS_MAX = 8 };

struct customers {
    struct replicas *replicas;
    struct writes *_Atomic *writes;
    struct keyring *keyring;
    pthread_mutex_t lock; /* for what follows */
    pthread_cond_t applied;
    struct customers_facts facts;
    bool closed;
};

struct customers *sched_customers_new(struct replicas *replicas, struct writes *_Atomic *writes,
                                      struct keyring *keyring)
{
    struct customers *c = pr_new(struct customers);
    c->replicas = replicas;
    c->writes = writes;
    c->keyring = keyring;
    (void)pthread_mutex_init(&c->lock, NULL);
    pr_cond_init(&c->applied);
    return c;
}

void sched_customers_close(struct customers *c)
{
    if (c == NULL)
        return;
    (void)pthread_mutex_lock(&c->lock);
    c->closed = true;
    (void)pthread_cond_broadcast(&c->applied);
    (void)pthread_mutex_unlock(&c->lock);
}

void sched_customers_free(struct customers *c)
{
    if (c == NULL)
        return;
    (void)pthread_cond_destroy(&c->applied);
    (void)pthread_mutex_destroy(&c->lock);
    pr_free(c);
}

struct keyring *sched_customers_keyring(const struct customers *c) { return c->keyring; }

void sched_customers_publish(struct customers *c, const struct customers_facts *facts)
{
    if (c == NULL)
        return;
    (void)pthread_mutex_lock(&c->lock);
    c->facts = *facts;
    (void)pthread_cond_broadcast(&c->applied);
    (void)pthread_mutex_unlock(&c->lock);
}

struct customers_facts sched_customers_facts(struct customers *c)
{
    struct customers_facts facts = {.state = FRESHNESS_EMPTY};
    if (c == NULL)
        return facts;
    (void)pthread_mutex_lock(&c->lock);
    facts = c->facts;
    (void)pthread_mutex_unlock(&c->lock);
    return facts;
}

bool sched_customers_are_fresh(struct customers *c) { return sched_customers_facts(c).state == FRESHNESS_CURRENT; }

/* ---- reads ---- */

struct reading {
    struct replicas *replicas;
    unsigned ticket;
    struct shard *zero;
    struct stage *stage;
};

static int enter(struct customers *c, struct reading *ret)
{
    if (sched_customers_facts(c).state == FRESHNESS_EMPTY)
        return PR_EAGAIN;
    *ret = (struct reading){.replicas = c->replicas, .ticket = sched_replicas_enter(c->replicas)};
    if (!sched_replicas_has(c->replicas, 0) || sched_shard_is_lost(c->replicas->of[0])) {
        sched_replicas_leave(c->replicas, ret->ticket);
        return PR_EAGAIN;
    }
    ret->zero = c->replicas->of[0];
    ret->stage = sched_shard_stage(ret->zero);
    return 0;
}

/* A replica that has lost its state meanwhile finds nothing. */
static int leave(const struct reading *r, int rc)
{
    bool lost = sched_shard_is_lost(r->zero);
    sched_replicas_leave(r->replicas, r->ticket);
    return lost ? PR_EAGAIN : rc;
}

int sched_customers_get(struct customers *c, enum cust_kind kind, struct pr_slice name, struct pr_arena *arena,
                        struct cust_object *ret)
{
    struct reading r;
    PR_TRY(enter(c, &r));
    return leave(&r, pr_customer_read(r.stage, kind, name, arena, ret));
}

int sched_customers_list(struct customers *c, const struct cust_query *q, struct pr_arena *arena, struct cust_page *ret)
{
    struct reading r;
    PR_TRY(enter(c, &r));
    return leave(&r, pr_customer_list(r.stage, q, arena, ret));
}

int sched_customers_totals(struct customers *c, struct cust_totals *ret)
{
    struct reading r;
    PR_TRY(enter(c, &r));
    return leave(&r, pr_customer_totals(r.stage, ret));
}

int sched_customers_since(struct customers *c, uint64_t revision, size_t limit, struct pr_arena *arena,
                          struct cust_news **ret, size_t *ret_n)
{
    struct reading r;
    PR_TRY(enter(c, &r));
    return leave(&r, pr_customer_since(r.stage, revision, limit, arena, ret, ret_n));
}

int sched_customers_limits(struct customers *c, struct pr_slice tenant, struct cust_tenant *ret)
{
    struct pr_arena arena = {0};
    struct cust_object o;
    int rc = sched_customers_get(c, CUST_TENANT, tenant, &arena, &o);
    *ret = rc == 0 ? o.as_tenant : (struct cust_tenant){0};
    memset(ret->pool, 0, sizeof ret->pool);
    pr_arena_fini(&arena);
    return rc;
}

/* ---- commits ---- */

static int encode(const struct cust_change *changes, size_t n, struct pr_buf *out)
{
    struct pr_map named;
    int rc = n > CUST_CHANGES_MAX ? PR_ETOOBIG : 0;
    pr_map_init(&named, pr_random_seed());
    for (size_t i = 0; rc == 0 && i < n; i++) {
        rc = pr_wire_change_encode(&changes[i], out);
        if (rc != 0)
            break;
        const struct customer_key key = pr_customer_key(changes[i].object.kind, changes[i].object.name);
        if (pr_map_put_str(&named, customer_key_slice(&key), &named) != NULL)
            rc = PR_EINVAL;
        else if (out->len > CUST_COMMIT_MAX)
            rc = PR_ETOOBIG;
    }
    pr_map_fini(&named);
    return rc;
}

static int read_outcome(struct customers *c, const struct cmd_token *token, struct cust_outcome *ret)
{
    struct reading r;
    PR_TRY(enter(c, &r));
    return leave(&r, pr_customer_outcome(r.stage, token, ret));
}

/* Until the replica has applied more than that, or for a moment. */
static int await_more(struct customers *c, uint64_t applied, pr_mono until)
{
    if (pr_clock_now().mono.ms >= until.ms)
        return PR_ETIMEOUT;
    struct timespec at = pr_cond_deadline(LOOK_AGAIN_MS);
    (void)pthread_mutex_lock(&c->lock);
    if (!c->closed && c->facts.applied == applied)
        (void)pthread_cond_timedwait(&c->applied, &c->lock, &at);
    bool closed = c->closed;
    (void)pthread_mutex_unlock(&c->lock);
    return closed ? PR_ECLOSED : 0;
}

/* An election or a stall makes the caller wait, and only a lasting silence makes it fail. */
bool sched_customers_await_fresh(struct customers *c)
{
    pr_mono until = pr_mono_add(pr_clock_now().mono, FRESHNESS_MS);
    for (;;) {
        struct customers_facts f = sched_customers_facts(c);
        if (f.state != FRESHNESS_CURRENT)
            return false;
        if (pr_mono_since(pr_clock_now().mono, f.led) < LED_WITHIN_MS)
            return true;
        if (await_more(c, f.applied, until) != 0)
            return false;
    }
}

static int await_outcome(struct customers *c, const struct cmd_token *token, pr_mono until, struct cust_outcome *ret)
{
    for (;;) {
        uint64_t applied = sched_customers_facts(c).applied;
        if (read_outcome(c, token, ret) == 0)
            return 0;
        PR_TRY(await_more(c, applied, until));
    }
}

int sched_customers_commit_heard(struct customers *c, const struct cust_change *changes, size_t n,
                                 struct pr_slice heard, uint64_t timeout_ms, struct cust_outcome *ret)
{
    struct writes *writes = c == NULL ? NULL : *c->writes;
    struct pr_buf encoded = {0};
    if (writes == NULL)
        return PR_EAGAIN;
    struct pr_now now = pr_clock_now();
    int rc = encode(changes, n, &encoded);
    struct cmd command = {.type = CMD_CUSTOMERS,
                          .customers = {.wall_ms = now.wall.ms, .changes = pr_buf_slice(&encoded), .heard = heard}};
    pr_random_bytes(&command.customers.token, sizeof command.customers.token);
    if (rc == 0)
        rc = sched_write(writes, 0, &command, PR_MAX(timeout_ms, UINT64_C(1)), NULL);
    pr_buf_fini(&encoded);
    if (rc == 0)
        return await_outcome(c, &command.customers.token, pr_mono_add(now.mono, timeout_ms), ret);
    return rc;
}

int sched_customers_commit(struct customers *c, const struct cust_change *changes, size_t n, uint64_t timeout_ms,
                           struct cust_outcome *ret)
{
    return sched_customers_commit_heard(c, changes, n, PR_SLICE_LIT(""), timeout_ms, ret);
}

/* The latest first. Where there are too many, the earliest is forgotten. */
static int write_holders(struct customers *c, struct pr_row old, struct pr_slice tenant, struct pr_arena *arena)
{
    uint64_t left_ms[HOLDERS_MAX] = {pr_clock_now().wall.ms};
    struct pr_row row = {ROW_HOLDERS, old.name, .holders = {.tenants = tenant, .left_ms = {.of = left_ms, .n = 1}}};
    for (size_t i = 0; i < old.holders.left_ms.n && row.holders.left_ms.n < HOLDERS_MAX; i++) {
        struct pr_slice former = pr_slice_cut(old.holders.tenants, ' ', &old.holders.tenants);
        if (pr_slice_eq(former, tenant))
            continue;
        left_ms[row.holders.left_ms.n++] = old.holders.left_ms.of[i];
        row.holders.tenants =
            pr_arena_format(arena, "%.*s %.*s", PR_SLICE_ARG(row.holders.tenants), PR_SLICE_ARG(former));
    }
    struct writes *writes = *c->writes;
    return writes == NULL ? PR_EAGAIN : sched_write_row(writes, 0, &row, ROW_WAIT_MS);
}

int sched_customers_note_holder(struct customers *c, const struct cust_object *domain)
{
    struct pr_arena arena = {0};
    struct pr_row old = {ROW_HOLDERS, .name = domain->name};
    struct reading r;
    PR_TRY(enter(c, &r));
    int rc = leave(&r, pr_row_read(r.stage, &old, &arena));
    if (rc == 0 || rc == PR_ENOTFOUND)
        rc = write_holders(c, old, domain->tenant, &arena);
    pr_arena_fini(&arena);
    return rc;
}
