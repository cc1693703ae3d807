#include "scheduler/domains/verifier.h"

#include <stdatomic.h>

#include "common/base/alloc.h"
#include "common/base/tick/tick.h"
#include "common/customers/domain/agenda.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "scheduler/domains/check.h"
#include "scheduler/domains/chores.h"
#include "scheduler/shard/customers.h"
#include "scheduler/state/metrics.h"

enum { TICK_MS = 200 /* below the burst that the agenda allows */, PAGE = 500, PROBE_MS = 10000 };

#define NAME_SERVERS PR_SLICE_LIT("name servers")

struct verifier {
    struct domain_node node;
    pthread_t thread;
    struct pr_config *given;               /* of the main loop: the latest one */
    struct pr_config *_Atomic next_config; /* NULL: no news */
    atomic_bool stopping, ended;

    /* Of the thread. */
    struct pr_config *config;
    uv_loop_t loop;
    uv_timer_t tick;
    struct pr_resolver *resolver;
    struct domain_chores *chores;
    struct domain_agenda *agenda; /* NULL: all domains must be listed */
    struct pr_buf listed;         /* the last name so far */
    bool listing;
    uint64_t revision;     /* the agenda knows the changes up to here */
    struct pr_list checks; /* under way, oldest first */
    bool doubted;          /* the last check had no answer at all, nor has a probe had one since */
    pr_mono next_probe;
};

/* ---- which domains there are ---- */

static void begin_listing(struct verifier *v)
{
    const struct domain_rules rules = pr_domain_rules(v->config);
    struct cust_totals totals;
    if (sched_customers_totals(v->node.customers, &totals) != 0)
        return;
    v->agenda = pr_domain_agenda_new(&rules, pr_clock_now().mono, pr_random_seed());
    v->revision = totals.revision;
    v->listing = true;
    pr_buf_clear(&v->listed);
}

static void list_page(struct verifier *v, struct pr_arena *arena)
{
    const struct cust_query query = {.kind = CUST_DOMAIN, .after = pr_buf_slice(&v->listed), .limit = PAGE};
    struct cust_page page;
    if (sched_customers_list(v->node.customers, &query, arena, &page) != 0)
        return;
    for (size_t i = 0; i < page.n; i++) {
        pr_domain_agenda_note(v->agenda, &page.items[i], pr_clock_now());
        pr_buf_clear(&v->listed);
        pr_buf_add(&v->listed, page.items[i].name);
    }
    v->listing = page.more;
}

/* False: try again. */
static bool learn(struct verifier *v, const struct cust_news *news, struct pr_arena *arena)
{
    struct cust_object domain;
    if (news->kind != CUST_DOMAIN)
        return true;
    int rc =
        news->deleted ? PR_ENOTFOUND : sched_customers_get(v->node.customers, CUST_DOMAIN, news->name, arena, &domain);
    if (rc == PR_ENOTFOUND)
        pr_domain_agenda_forget(v->agenda, news->name);
    if (rc == 0) {
        pr_domain_agenda_note(v->agenda, &domain, pr_clock_now());
        sched_domain_chores_consider(v->chores, v->config, &domain);
    }
    return rc != PR_EAGAIN;
}

/* False: the changes are no longer known. */
static bool read_news(struct verifier *v, struct pr_arena *arena)
{
    struct cust_news *news;
    size_t n = 0;
    int rc = sched_customers_since(v->node.customers, v->revision, 4 * PAGE, arena, &news, &n);
    for (size_t i = 0; rc == 0 && i < n && learn(v, &news[i], arena); i++)
        v->revision = news[i].revision;
    return rc != PR_ENOTFOUND;
}

static void follow_domains(struct verifier *v)
{
    struct pr_arena arena = {0};
    if (v->listing)
        list_page(v, &arena);
    if (!read_news(v, &arena)) {
        pr_domain_agenda_free(v->agenda);
        v->agenda = NULL;
    }
    pr_arena_fini(&arena);
}

static void tell_counts(const struct verifier *v)
{
    for (enum cust_domain_state state = 0; state <= CUST_DOMAIN_BROKEN; state++)
        pr_metric_set(v->node.metrics, SM_SENDING_DOMAINS, state, 0, 0,
                      v->agenda == NULL ? 0 : (int64_t)pr_domain_agenda_count(v->agenda, state));
}

/* ---- a dead zone, or dead name servers? ---- */

static void trust_servers(struct verifier *v)
{
    if (v->doubted)
        pr_problem_end(v->node.log, PR_PROBLEM_DOMAIN_UPKEEP, NAME_SERVERS);
    v->doubted = false;
}

static void on_probe(void *data, uint64_t query_id, const struct pr_dns_answer *answer)
{
    struct verifier *v = data;
    (void)query_id;
    if (answer->status != PR_DNS_TEMP)
        trust_servers(v);
    else if (v->doubted)
        pr_problem(v->node.log, PR_PROBLEM_DOMAIN_UPKEEP, NAME_SERVERS, 0,
                   "The name servers do not answer (%s). Sending domains keep their state: none is verified, and no "
                   "key is rotated.",
                   answer->error != NULL ? answer->error : "no reason");
}

static void probe(struct verifier *v, pr_mono now)
{
    if (!v->doubted || now.ms < v->next_probe.ms)
        return;
    v->next_probe = pr_mono_add(now, PROBE_MS);
    (void)pr_resolver_root(v->resolver, on_probe, v);
}

/* ---- checks ---- */

static void free_check(struct domain_check *check)
{
    pr_list_remove(&check->link);
    sched_domain_check_fini(check);
    pr_free(check);
}

static void on_checked(struct domain_check *check)
{
    struct verifier *v = check->owner;
    if (check->sight.answered)
        trust_servers(v);
    else
        v->doubted = true;
    if (v->agenda != NULL)
        pr_domain_agenda_done(v->agenda, check->domain.name, &check->domain, check->rc != 0 || check->sight.silent,
                              pr_clock_now());
    free_check(check);
}

static void start_check(struct verifier *v, struct pr_slice name)
{
    struct domain_check *check = pr_new(struct domain_check);
    *check = (struct domain_check){.node = &v->node, .done = on_checked, .owner = v};
    pr_list_push_back(&v->checks, &check->link);
    if (sched_domain_check_start(check, v->config, v->resolver, name) == 0) {
        sched_domain_chores_consider(v->chores, v->config, &check->domain);
        return;
    }
    pr_domain_agenda_done(v->agenda, name, NULL, true, pr_clock_now());
    free_check(check);
}

static void end_slow_checks(struct verifier *v, pr_mono now)
{
    for (struct pr_list *first; (first = pr_list_first(&v->checks)) != NULL && !atomic_load(&v->stopping);) {
        struct domain_check *check = pr_list_entry(first, struct domain_check, link);
        if (pr_mono_since(now, check->began) < DOMAIN_CHECK_MS)
            break;
        sched_domain_check_give_up(check);
    }
}

/* ---- the thread ---- */

static void on_closed(void *data) { (void)data; }

static void close_loop(struct verifier *v)
{
    for (struct pr_list *link; (link = pr_list_pop_front(&v->checks)) != NULL;)
        free_check(pr_list_entry(link, struct domain_check, link));
    pr_resolver_close(v->resolver, on_closed, NULL);
    uv_close((uv_handle_t *)&v->tick, NULL);
}

static void on_tick(uv_timer_t *tick)
{
    struct verifier *v = tick->data;
    struct pr_config *config = atomic_exchange(&v->next_config, NULL);
    if (config != NULL) {
        pr_config_unref(v->config);
        v->config = config;
    }
    if (atomic_load(&v->stopping)) {
        close_loop(v);
        return;
    }
    end_slow_checks(v, pr_clock_now().mono);
    probe(v, pr_clock_now().mono);
    if (v->agenda == NULL)
        begin_listing(v);
    if (v->agenda != NULL)
        follow_domains(v);
    for (struct pr_slice name;
         v->agenda != NULL && (name = pr_domain_agenda_take(v->agenda, pr_clock_now().mono)).len > 0;)
        start_check(v, name);
    tell_counts(v);
    (void)uv_timer_start(tick, on_tick, pr_tick_in(uv_now(&v->loop), TICK_MS), 0);
}

static void work(struct verifier *v)
{
    v->chores = sched_domain_chores_new(&v->node);
    pr_list_init(&v->checks);
    (void)uv_timer_init(&v->loop, &v->tick);
    v->tick.data = v;
    (void)uv_timer_start(&v->tick, on_tick, 0, 0);
    (void)uv_run(&v->loop, UV_RUN_DEFAULT);
    sched_domain_chores_free(v->chores);
    pr_domain_agenda_free(v->agenda);
    v->agenda = NULL;
    tell_counts(v);
    trust_servers(v);
    pr_buf_fini(&v->listed);
}

static void cannot_start(const struct domain_node *n, const char *what)
{
    pr_problem(n->log, PR_PROBLEM_DOMAIN_UPKEEP, PR_SLICE_LIT("verifier"), PROBE_MS,
               "Sending domains are not checked, because %s cannot be set up.", what);
}

static void *run(void *data)
{
    struct verifier *v = data;
    bool has_loop = uv_loop_init(&v->loop) == 0;
    if (has_loop && sched_domain_resolver_new(&v->loop, v->config, &v->resolver) == 0)
        work(v);
    else
        cannot_start(&v->node, "the resolver");
    if (has_loop) {
        (void)uv_run(&v->loop, UV_RUN_DEFAULT);
        (void)uv_loop_close(&v->loop);
    }
    atomic_store(&v->ended, true);
    return NULL;
}

/* ---- the main loop ---- */

static void release(struct verifier *v)
{
    pr_config_unref(v->config);
    pr_config_unref(v->given);
    pr_config_unref(atomic_load(&v->next_config));
    pr_free(v);
}

static struct verifier *start(const struct domain_node *n, struct pr_config *c)
{
    struct verifier *v = pr_new(struct verifier);
    v->node = *n;
    v->config = pr_config_ref(c);
    v->given = pr_config_ref(c);
    if (pr_thread_start(&v->thread, NULL, run, v) == 0)
        return v;
    cannot_start(n, "a thread");
    release(v);
    return NULL;
}

/* The agenda keeps these. */
static bool same_settings(const struct pr_config *a, const struct pr_config *b)
{
    const struct domain_rules of_a = pr_domain_rules(a), of_b = pr_domain_rules(b);
    return memcmp(&of_a, &of_b, sizeof of_a) == 0;
}

void sched_verifier_tend(struct verifier **slot, const struct domain_node *n, struct pr_config *c, bool leads)
{
    struct cust_totals totals;
    bool wanted = leads && sched_customers_totals(n->customers, &totals) == 0 && totals.count[CUST_DOMAIN] > 0;
    struct verifier *v = *slot;
    if (v != NULL && atomic_load(&v->ended)) {
        sched_verifier_stop(v);
        v = *slot = NULL;
    }
    if (v == NULL) {
        *slot = wanted ? start(n, c) : NULL;
    } else if (!wanted || !same_settings(v->given, c)) {
        atomic_store(&v->stopping, true);
    } else if (v->given != c) {
        pr_config_unref(v->given);
        v->given = pr_config_ref(c);
        pr_config_unref(atomic_exchange(&v->next_config, pr_config_ref(c)));
    }
}

void sched_verifier_stop(struct verifier *v)
{
    if (v == NULL)
        return;
    atomic_store(&v->stopping, true);
    pthread_join(v->thread, NULL);
    release(v);
}
