#include "scheduler/domains/key_maker.h"

#include <uv.h>

#include "common/base/shares/fair.h"
#include "common/customers/domain/keys.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"

enum { KEYS_CAPACITY = 120, KEYS_FLOOR = 5 };

struct key_maker {
    struct pr_log *log;
    uint64_t at_once;
    pthread_mutex_t lock; /* for what follows */
    pthread_cond_t ended;
    struct pr_fair asked;
    struct pr_list waiting; /* by rank */
    uint64_t n_running, n_of_operator;
    bool closed;
};

struct key_order {
    struct pr_list link;
    uint64_t rank;
    unsigned bits;
    struct pr_arena *arena;
    struct cust_key *key;
    int rc;
};

struct key_maker *sched_key_maker_new(struct pr_log *log)
{
    struct key_maker *m = pr_new(struct key_maker);
    m->log = log;
    pr_fair_init(&m->asked, (uint64_t)KEY_MAKER_HALF_LIFE_S * 1000);
    pr_list_init(&m->waiting);
    m->at_once = PR_MAX(uv_available_parallelism() / 2, 1U);
    (void)pthread_mutex_init(&m->lock, NULL);
    pr_cond_init(&m->ended);
    return m;
}

void sched_key_maker_close(struct key_maker *m)
{
    if (m == NULL)
        return;
    (void)pthread_mutex_lock(&m->lock);
    m->closed = true;
    (void)pthread_cond_broadcast(&m->ended);
    (void)pthread_mutex_unlock(&m->lock);
}

void sched_key_maker_free(struct key_maker *m)
{
    if (m == NULL)
        return;
    pr_fair_fini(&m->asked);
    (void)pthread_cond_destroy(&m->ended);
    (void)pthread_mutex_destroy(&m->lock);
    pr_free(m);
}

/* The caller holds the lock. */
static int admit(struct key_maker *m, struct pr_slice tenant)
{
    if (tenant.len == 0)
        return m->n_of_operator < KEY_MAKER_WAITING_MAX ? 0 : PR_ENOMEM;
    pr_fair_age(&m->asked, pr_clock_now().mono.ms);
    if (pr_fair_used(&m->asked, tenant) >= KEYS_FLOOR && !pr_fair_admits(&m->asked, tenant, 1, KEYS_CAPACITY)) {
        pr_problem_over_share(m->log, tenant, "key generation");
        return PR_EDENIED;
    }
    pr_fair_take(&m->asked, tenant, 1);
    return 0;
}

static int await_turn(struct key_maker *m, struct pr_slice tenant, struct key_order *o)
{
    (void)pthread_mutex_lock(&m->lock);
    int rc = admit(m, tenant);
    if (rc == 0) {
        struct pr_list *before = m->waiting.prev;
        o->rank = pr_fair_used(&m->asked, tenant);
        while (before != &m->waiting && pr_list_entry(before, struct key_order, link)->rank > o->rank)
            before = before->prev;
        pr_list_insert_after(before, &o->link);
        m->n_of_operator += tenant.len == 0;
        while (!m->closed && (m->n_running >= m->at_once || m->waiting.next != &o->link))
            (void)pthread_cond_wait(&m->ended, &m->lock);
        pr_list_remove(&o->link);
        m->n_of_operator -= tenant.len == 0;
        m->n_running++;
        (void)pthread_cond_broadcast(&m->ended); /* there may be room for the next too */
        rc = m->closed ? PR_ECLOSED : 0;
    }
    (void)pthread_mutex_unlock(&m->lock);
    return rc;
}

static void end_turn(struct key_maker *m)
{
    (void)pthread_mutex_lock(&m->lock);
    m->n_running--;
    (void)pthread_cond_broadcast(&m->ended);
    (void)pthread_mutex_unlock(&m->lock);
}

/* On a thread of its own, because the caller's could not get its priority back. */
static void *generate(void *data)
{
    struct key_order *o = data;
    pr_thread_lower_priority();
    o->rc = pr_domain_key_make(o->bits, o->arena, o->key);
    return NULL;
}

int sched_key_maker_make(struct key_maker *m, struct pr_slice tenant, unsigned bits, struct pr_arena *arena,
                         struct cust_key *ret)
{
    struct key_order *order = pr_arena_alloc(arena, sizeof *order);
    pthread_t thread;
    *order = (struct key_order){.bits = bits, .arena = arena, .key = ret, .rc = PR_EIO};
    PR_TRY(await_turn(m, tenant, order));
    if (pr_thread_start(&thread, NULL, generate, order) == 0)
        (void)pthread_join(thread, NULL);
    end_turn(m);
    return order->rc;
}
