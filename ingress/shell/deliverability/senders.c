/* The way of a question:
 *   1. ing_senders_faults finds no verdict, or an old one: the domain goes into `queue`, and the thread is woken.
 *   2. The thread begins inquiries, a limited number at a time.
 *   3. The report becomes bits and texts of the entry. Whoever waits goes back to its worker.
 *
 * Waits end after WAIT_MS in any case: mail is taken when name servers are slow. */
#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "ingress/shell/deliverability/senders_internal.h"
#include "ingress/shell/worker.h"

enum {
    DOMAINS_MAX = 10000,
    ACTIVE_MAX = 32, /* each asks several questions at once, and a small name server drops what comes too fast */
    WAIT_MS = 5000,
    TICK_MS = 250,
    GOOD_MS = 3600000,
    FAULTY_MS = 300000, /* also how long records are cached, so that a repaired one counts soon */
};

/* --- domains --- */

static void entry_release(void *entry)
{
    struct sender_entry *e = entry;
    for (size_t i = 0; i < PR_FAULT_NR; i++)
        ing_sender_note_clear(&e->notes[i]);
}

static struct pr_slice make_key(const struct sender_party *p, struct pr_buf *out)
{
    pr_buf_add(out, p->domain);
    pr_buf_char(out, '\0');
    pr_buf_add(out, p->tenant);
    pr_buf_char(out, '\0');
    pr_buf_add(out, p->pool);
    return pr_buf_slice(out);
}

static bool is_asking(const void *entry) { return ((const struct sender_entry *)entry)->asking; }

/* False: all are being asked about. */
static bool make_room(struct senders *s)
{
    pr_lru_trim(&s->entries, DOMAINS_MAX - 1, is_asking);
    return pr_lru_count(&s->entries) < DOMAINS_MAX;
}

struct sender_entry *ing_sender_entry(struct senders *s, const struct sender_party *p, bool create)
{
    struct pr_buf key = {0};
    struct pr_slice k = make_key(p, &key);
    struct sender_entry *e = pr_lru_get(&s->entries, k);
    if (e == NULL && create && make_room(s)) {
        e = pr_lru_add(&s->entries, k, sizeof *e);
        e->owner = s;
        k = pr_lru_key(e);
        e->party = (struct sender_party){.domain = pr_slice(k.ptr, p->domain.len),
                                         .tenant = pr_slice(k.ptr + p->domain.len + 1, p->tenant.len),
                                         .pool = pr_slice(k.ptr + k.len - p->pool.len, p->pool.len)};
        pr_list_init(&e->queue);
        pr_list_init(&e->waits);
    }
    pr_buf_fini(&key);
    return e;
}

/* --- the thread --- */

/* On the worker's thread. */
static void end_wait(struct worker *worker, void *data)
{
    struct sender_wait *w = data;
    (void)worker;
    if (w->done != NULL)
        w->done(w->data);
    pr_free(w);
}

static void give_back(struct senders *s, struct pr_list *waits)
{
    for (struct pr_list *n; (n = pr_list_pop_front(waits)) != NULL;) {
        struct sender_wait *w = pr_list_entry(n, struct sender_wait, by_domain);
        if (!ing_worker_call(w->worker, end_wait, w))
            pr_list_push_back(&s->left, &w->by_domain);
    }
}

/* With the lock held. */
static void take_waits(struct pr_list *from, struct pr_list *to)
{
    for (struct pr_list *n; (n = pr_list_pop_front(from)) != NULL;) {
        struct sender_wait *w = pr_list_entry(n, struct sender_wait, by_domain);
        pr_list_remove(&w->by_time);
        pr_list_push_back(to, &w->by_domain);
    }
}

static void on_timer(uv_timer_t *t)
{
    struct senders *s = t->data;
    struct pr_list late, *n;
    uint64_t now_ms = pr_clock_now().mono.ms;
    pr_list_init(&late);
    pthread_mutex_lock(&s->lock);
    while ((n = pr_list_first(&s->waits)) != NULL) {
        struct sender_wait *w = pr_list_entry(n, struct sender_wait, by_time);
        if (w->until_ms > now_ms)
            break;
        pr_list_remove(&w->by_time);
        pr_list_remove(&w->by_domain);
        pr_list_push_back(&late, &w->by_domain);
    }
    if (n != NULL)
        uv_timer_start(&s->timer, on_timer, TICK_MS, 0);
    pthread_mutex_unlock(&s->lock);
    give_back(s, &late);
}

/* r: NULL if nothing could be learned. */
static void conclude(struct sender_entry *e, const struct sender_report *r)
{
    static const enum pr_fault faults[SENDER_CHECK_NR] = {
        [SENDER_DOMAIN] = PR_FAULT_DOMAIN, [SENDER_REPLIES] = PR_FAULT_DOMAIN, [SENDER_SOURCE] = PR_FAULT_NAMES,
        [SENDER_SPF] = PR_FAULT_SPF,       [SENDER_COVERED] = PR_FAULT_SPF,    [SENDER_DKIM] = PR_FAULT_DKIM,
        [SENDER_DMARC] = PR_FAULT_DMARC,   [SENDER_ALIGNMENT] = PR_FAULT_DMARC, [SENDER_NAME] = PR_FAULT_NAMES};
    struct senders *s = e->owner;
    struct pr_list waits;
    pr_list_init(&waits);
    pthread_mutex_lock(&s->lock);
    e->faults = 0;
    for (size_t i = 0; r != NULL && i < r->n; i++) {
        enum pr_fault f = faults[r->findings[i].check];
        if (r->findings[i].verdict != SENDER_BAD || (e->faults & 1u << f) != 0)
            continue;
        e->faults |= 1u << f;
        ing_sender_note_set(&e->notes[f], &r->findings[i]);
    }
    e->known = true;
    e->sure = r != NULL && r->silent == 0;
    e->judged_ms = pr_clock_now().mono.ms;
    e->asking = false;
    take_waits(&e->waits, &waits);
    pthread_cond_broadcast(&s->judged);
    /* From now on another thread may free the entry. */
    struct inquiry *done = e->inquiry;
    e->inquiry = NULL;
    pr_list_remove(&e->queue);
    pthread_mutex_unlock(&s->lock);
    s->n_active--;
    ing_inquiry_free(done);
    give_back(s, &waits);
}

static void open_resolver(struct senders *s)
{
    const struct pr_config *c = s->config;
    char *error = NULL;
    struct pr_resolver_options o = {
        .servers = (const char *const *)c->delivery.dns_servers,
        .n_servers = c->delivery.n_dns_servers,
        .ttl_min_ms = PR_MIN(c->delivery.dns_ttl_min_ms, (uint64_t)FAULTY_MS),
        .ttl_max_ms = PR_MIN(c->delivery.dns_ttl_max_ms, (uint64_t)FAULTY_MS),
        .negative_ttl_max_ms = PR_MIN(c->delivery.dns_negative_ttl_max_ms, (uint64_t)FAULTY_MS),
    };
    s->resolver = NULL;
    if (pr_resolver_new(s->loop, &o, &s->resolver, &error) != 0)
        pr_error(s->log, "resolver_failed", PR_S("error", error == NULL ? "" : error));
    pr_free(error);
}

/* Drops the inquiries under way; their domains stay in `active`. */
static void close_resolver(struct senders *s)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &s->active) {
        struct sender_entry *e = pr_list_entry(it, struct sender_entry, queue);
        ing_inquiry_free(e->inquiry);
        e->inquiry = NULL;
    }
    s->n_active = 0;
    if (s->resolver != NULL)
        pr_resolver_close(s->resolver, NULL, NULL);
    s->resolver = NULL;
}

/* With the lock held: no verdict counts any more. */
static void forget(struct senders *s)
{
    for (struct pr_list *n; (n = pr_list_pop_front(&s->active)) != NULL;)
        pr_list_push_back(&s->queue, n);
    for (struct sender_entry *e = NULL; (e = pr_lru_newer(&s->entries, e)) != NULL;)
        e->known = false;
}

static void use_next(struct senders *s, struct pr_config *next)
{
    struct mail_rewrite_rules rules;
    close_resolver(s);
    pr_config_unref(s->config);
    s->config = next;
    open_resolver(s);
    pr_config_rewrite_rules(next, &rules);
    pthread_mutex_lock(&s->lock);
    s->asks = s->resolver != NULL && pr_sender_relay(next) == NULL && rules.maps[MAIL_MAP_GENERIC].n == 0;
    forget(s);
    pthread_mutex_unlock(&s->lock);
}

/* The next domain to ask about; NULL: none, or enough are asked about. */
static struct sender_entry *next_entry(struct senders *s, struct pr_config **ret_config)
{
    struct pr_list *n = NULL;
    pthread_mutex_lock(&s->lock);
    *ret_config = s->next;
    s->next = NULL;
    if (*ret_config == NULL && s->n_active < ACTIVE_MAX)
        n = pr_list_pop_front(&s->queue);
    if (n != NULL)
        pr_list_push_back(&s->active, n);
    if (!pr_list_empty(&s->waits) && !uv_is_active((uv_handle_t *)&s->timer))
        uv_timer_start(&s->timer, on_timer, TICK_MS, 0);
    pthread_mutex_unlock(&s->lock);
    return n == NULL ? NULL : pr_list_entry(n, struct sender_entry, queue);
}

static void run_queue(struct senders *s);

static void on_report(void *data, const struct sender_report *r)
{
    struct sender_entry *e = data;
    struct senders *s = e->owner;
    conclude(e, r);
    run_queue(s);
}

static void run_queue(struct senders *s)
{
    struct pr_config *next;
    struct sender_entry *e;
    while ((e = next_entry(s, &next)) != NULL || next != NULL) {
        if (next != NULL) {
            use_next(s, next);
            continue;
        }
        s->n_active++;
        const struct sender_party *p = &e->party;
        if (s->resolver == NULL)
            conclude(e, NULL);
        else
            e->inquiry = ing_inquiry_new(
                s->resolver, s->config,
                &(struct sender_mail){.domain = p->domain, .tenant = p->tenant, .pool = p->pool, .keys_elsewhere = true}, on_report, e);
    }
}

static void on_post(struct pr_worker *w, void *item, void *data)
{
    (void)w;
    (void)item;
    run_queue(data);
}

static int on_start(struct pr_worker *w, uv_loop_t *loop, void *data)
{
    struct senders *s = data;
    (void)w;
    s->loop = loop;
    uv_timer_init(loop, &s->timer);
    s->timer.data = s;
    return 0;
}

static void on_stop(struct pr_worker *w, void *data)
{
    struct senders *s = data;
    struct pr_list waits, *n;
    (void)w;
    pr_list_init(&waits);
    close_resolver(s);
    uv_close((uv_handle_t *)&s->timer, NULL);
    pthread_mutex_lock(&s->lock);
    s->stopped = true;
    while ((n = pr_list_first(&s->waits)) != NULL) {
        struct sender_wait *first = pr_list_entry(n, struct sender_wait, by_time);
        pr_list_remove(&first->by_time);
        pr_list_remove(&first->by_domain);
        pr_list_push_back(&waits, &first->by_domain);
    }
    pthread_cond_broadcast(&s->judged);
    pthread_mutex_unlock(&s->lock);
    give_back(s, &waits);
}

/* --- other threads --- */

int ing_senders_new(struct pr_log *log, struct pr_config *config, struct senders **ret)
{
    static const struct pr_worker_ops ops = {.start = on_start, .post = on_post, .stop = on_stop};
    struct senders *s = pr_new(struct senders);
    s->log = log;
    pr_list_init(&s->active);
    pr_list_init(&s->left);
    pr_list_init(&s->queue);
    pr_list_init(&s->waits);
    pr_lru_init(&s->entries, pr_random_seed(), entry_release);
    pthread_mutex_init(&s->lock, NULL);
    pr_cond_init(&s->judged);
    int rc = pr_worker_start(&ops, s, "senders", &s->thread);
    if (rc != 0) {
        s->thread = NULL;
        ing_senders_free(s);
        return rc;
    }
    *ret = s;
    ing_senders_set_config(s, config);
    return 0;
}

void ing_senders_set_config(struct senders *s, struct pr_config *config)
{
    pthread_mutex_lock(&s->lock);
    pr_config_unref(s->next);
    s->next = pr_config_ref(config);
    pthread_mutex_unlock(&s->lock);
    (void)!pr_worker_post(s->thread, s);
}

void ing_senders_stop(struct senders *s)
{
    pr_worker_stop(s->thread);
    pr_worker_join(s->thread);
}

void ing_senders_free(struct senders *s)
{
    if (s == NULL)
        return;
    pr_lru_clear(&s->entries);
    for (struct pr_list *n; (n = pr_list_pop_front(&s->left)) != NULL;)
        pr_free(pr_list_entry(n, struct sender_wait, by_domain));
    pr_config_unref(s->config);
    pr_config_unref(s->next);
    pthread_mutex_destroy(&s->lock);
    pthread_cond_destroy(&s->judged);
    pr_free(s);
}

/* With the lock held: the verdict, if there is one that counts. Asks for a new one if it is time. */
static bool look(struct senders *s, struct sender_entry *e, bool strict, unsigned *ret_faults)
{
    uint64_t age_ms = pr_clock_now().mono.ms - e->judged_ms;
    bool good = e->known && e->sure && e->faults == 0;
    if (!e->asking && (!e->known || age_ms > (uint64_t)(good ? GOOD_MS : FAULTY_MS))) {
        e->asking = true;
        pr_list_push_back(&s->queue, &e->queue);
        (void)!pr_worker_post(s->thread, s);
    }
    *ret_faults = e->known ? e->faults : 0;
    return e->known && (!strict || e->faults == 0 || age_ms <= FAULTY_MS);
}

static struct sender_wait *wait_for(struct senders *s, struct sender_entry *e, struct worker *worker)
{
    struct sender_wait *w = pr_new(struct sender_wait);
    w->worker = worker;
    w->until_ms = pr_clock_now().mono.ms + WAIT_MS;
    pr_list_init(&w->by_domain);
    pr_list_init(&w->by_time);
    pr_list_push_back(&e->waits, &w->by_domain);
    pr_list_push_back(&s->waits, &w->by_time);
    (void)!pr_worker_post(s->thread, s); /* starts the timer */
    return w;
}

unsigned ing_senders_faults(struct senders *s, const struct sender_party *p, bool strict, struct worker *worker,
                            struct sender_wait **wait)
{
    unsigned faults = 0;
    pthread_mutex_lock(&s->lock);
    struct sender_entry *e = s->stopped || !s->asks ? NULL : ing_sender_entry(s, p, true);
    if (e != NULL && !look(s, e, strict, &faults)) {
        faults = strict ? 0 : faults;
        if (strict && wait != NULL)
            *wait = wait_for(s, e, worker);
    }
    pthread_mutex_unlock(&s->lock);
    return faults;
}

unsigned ing_senders_faults_await(struct senders *s, const struct sender_party *p)
{
    struct timespec until = pr_cond_deadline(WAIT_MS);
    unsigned faults = 0;
    int rc = 0;
    pthread_mutex_lock(&s->lock);
    while (rc == 0 && !s->stopped && s->asks) {
        struct sender_entry *e = ing_sender_entry(s, p, true);
        if (e == NULL || look(s, e, true, &faults))
            break;
        faults = 0;
        rc = pthread_cond_timedwait(&s->judged, &s->lock, &until);
    }
    pthread_mutex_unlock(&s->lock);
    return faults;
}
