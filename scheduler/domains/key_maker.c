#include "scheduler/domains/key_maker.h"

#include <uv.h>

#include "common/base/alloc.h"
#include "common/customers/domain/keys.h"
#include "common/sys/thread.h"

struct key_maker {
    uint64_t at_once;
    pthread_mutex_t lock; /* for what follows */
    pthread_cond_t ended;
    uint64_t n_asked, n_ended;
    bool closed;
};

struct key_order {
    unsigned bits;
    struct pr_arena *arena;
    struct cust_key *key;
    int rc;
};

struct key_maker *sched_key_maker_new(void)
{
    struct key_maker *m = pr_new(struct key_maker);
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
    (void)pthread_cond_destroy(&m->ended);
    (void)pthread_mutex_destroy(&m->lock);
    pr_free(m);
}

static int await_turn(struct key_maker *m)
{
    int rc = PR_ENOMEM;
    (void)pthread_mutex_lock(&m->lock);
    if (m->n_asked - m->n_ended < m->at_once + KEY_MAKER_WAITING_MAX) {
        uint64_t number = m->n_asked++;
        while (!m->closed && number >= m->n_ended + m->at_once)
            (void)pthread_cond_wait(&m->ended, &m->lock);
        rc = m->closed ? PR_ECLOSED : 0;
    }
    (void)pthread_mutex_unlock(&m->lock);
    return rc;
}

static void end_turn(struct key_maker *m)
{
    (void)pthread_mutex_lock(&m->lock);
    m->n_ended++;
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

int sched_key_maker_make(struct key_maker *m, unsigned bits, struct pr_arena *arena, struct cust_key *ret)
{
    struct key_order order = {.bits = bits, .arena = arena, .key = ret, .rc = PR_EIO};
    pthread_t thread;
    PR_TRY(await_turn(m));
    if (pr_thread_start(&thread, NULL, generate, &order) == 0)
        (void)pthread_join(thread, NULL);
    end_turn(m);
    return order.rc;
}
