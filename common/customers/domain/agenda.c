#include "common/customers/domain/agenda.h"

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/base/timerq.h"

enum { CHECK_COST = 1000, BURST_MS = 250, DOUBLINGS_MAX = 20, STATE_NR = CUST_DOMAIN_BROKEN + 1 };

struct entry {
    struct pr_timer timer;
    struct pr_list of_new;
    uint64_t due_ms; /* UINT64_MAX: nothing is planned */
    enum domain_urgency urgency;
    enum cust_domain_state state;
    unsigned failures; /* in a row */
    bool busy;
    size_t len;
    char name[];
};

struct domain_agenda {
    struct domain_rules rules;
    struct pr_map entries;
    struct pr_list new_ones;
    struct pr_timerq timers[DOMAIN_URGENCY_NR]; /* new ones need none */
    unsigned turn;
    uint64_t credit; /* in thousandths of a check */
    pr_mono credited;
    size_t counts[STATE_NR];
};

struct domain_agenda *pr_domain_agenda_new(const struct domain_rules *rules, pr_mono now, uint64_t seed)
{
    struct domain_agenda *a = pr_new(struct domain_agenda);
    a->rules = *rules;
    a->credited = now;
    pr_map_init(&a->entries, seed);
    pr_list_init(&a->new_ones);
    for (size_t i = 0; i < DOMAIN_URGENCY_NR; i++)
        pr_timerq_init(&a->timers[i], now.ms);
    return a;
}

void pr_domain_agenda_free(struct domain_agenda *a)
{
    if (a == NULL)
        return;
    pr_map_fini_all(&a->entries);
    pr_free(a);
}

static void disarm(struct domain_agenda *a, struct entry *e)
{
    pr_timerq_cancel(&a->timers[e->urgency], &e->timer);
    pr_list_remove(&e->of_new);
}

static void plan(struct domain_agenda *a, struct entry *e, struct domain_plan when, pr_mono now)
{
    if (now.ms + when.delay_ms < e->due_ms) {
        disarm(a, e);
        e->due_ms = now.ms + when.delay_ms;
        e->urgency = when.urgency;
    }
    if (e->busy || pr_timer_armed(&e->timer) || pr_list_linked(&e->of_new))
        return;
    if (e->urgency == DOMAIN_NEW)
        pr_list_push_front(&a->new_ones, &e->of_new);
    else
        pr_timerq_set(&a->timers[e->urgency], &e->timer, e->due_ms);
}

static struct entry *add(struct domain_agenda *a, struct pr_slice name)
{
    struct entry *e = pr_calloc(1, sizeof *e + name.len);
    pr_timer_init(&e->timer);
    pr_list_init(&e->of_new);
    e->due_ms = UINT64_MAX;
    e->len = name.len;
    memcpy(e->name, name.ptr, name.len);
    a->counts[e->state]++;
    (void)pr_map_put_str(&a->entries, name, e);
    return e;
}

void pr_domain_agenda_note(struct domain_agenda *a, const struct cust_object *domain, struct pr_now now)
{
    const struct cust_domain *d = &domain->as_domain;
    const struct cust_key *key;
    struct entry *e = pr_map_get_str(&a->entries, domain->name);
    struct domain_plan when = pr_domain_plan(&a->rules, domain, now.wall);
    if ((e == NULL && d->checks[CUST_RECORD_DKIM].finding == CUST_UNCHECKED) ||
        pr_domain_chore(&a->rules, domain, now.wall, &key) == DOMAIN_PUBLISH)
        when = (struct domain_plan){0, DOMAIN_NEW};
    if (e == NULL)
        e = add(a, domain->name);
    a->counts[e->state]--;
    e->state = d->state;
    a->counts[e->state]++;
    plan(a, e, when, now.mono);
}

void pr_domain_agenda_forget(struct domain_agenda *a, struct pr_slice name)
{
    struct entry *e = pr_map_del_str(&a->entries, name);
    if (e == NULL)
        return;
    disarm(a, e);
    a->counts[e->state]--;
    pr_free(e);
}

static struct entry *pop(struct domain_agenda *a, enum domain_urgency urgency, pr_mono now)
{
    if (urgency == DOMAIN_NEW) {
        struct pr_list *link = pr_list_pop_front(&a->new_ones);
        return link == NULL ? NULL : pr_list_entry(link, struct entry, of_new);
    }
    struct pr_timer *timer = pr_timerq_pop(&a->timers[urgency], now.ms);
    return timer == NULL ? NULL : pr_container_of(timer, struct entry, timer);
}

struct pr_slice pr_domain_agenda_take(struct domain_agenda *a, pr_mono now)
{
    uint64_t rate = a->rules.checks_per_second;
    a->credit =
        PR_MIN(a->credit + pr_mono_since(now, a->credited) * rate, PR_MAX(BURST_MS * rate, (uint64_t)CHECK_COST));
    a->credited = now;
    for (unsigned i = 0; i < DOMAIN_URGENCY_NR && a->credit >= CHECK_COST; i++) {
        a->turn = (a->turn + 1) % DOMAIN_URGENCY_NR;
        struct entry *e = pop(a, (enum domain_urgency)a->turn, now);
        if (e == NULL)
            continue;
        a->credit -= CHECK_COST;
        e->busy = true;
        e->due_ms = UINT64_MAX;
        return pr_slice(e->name, e->len);
    }
    return pr_slice(NULL, 0);
}

void pr_domain_agenda_done(struct domain_agenda *a, struct pr_slice name, const struct cust_object *domain, bool failed,
                           struct pr_now now)
{
    struct entry *e = pr_map_get_str(&a->entries, name);
    if (e == NULL)
        return;
    e->failures = failed ? PR_MIN(e->failures + 1, (unsigned)DOUBLINGS_MAX) : 0;
    if (failed)
        plan(a, e,
             (struct domain_plan){PR_MIN(a->rules.check_new_ms << e->failures, a->rules.check_every_ms), DOMAIN_LATER},
             now.mono);
    e->busy = false;
    plan(a, e,
         domain != NULL ? pr_domain_plan(&a->rules, domain, now.wall)
                        : (struct domain_plan){a->rules.check_every_ms, DOMAIN_ROUTINE},
         now.mono);
}

size_t pr_domain_agenda_count(const struct domain_agenda *a, enum cust_domain_state state) { return a->counts[state]; }
