/* dest.c - destinations (destination x pool), their queues (tenant x class), and the demand that is reported to lanes (demand.h).
 *
 * Demand: a rise from nothing, or to twice what the lanes know, is reported at the end of the step. A fall to half or
 * to nothing is reported only after 100 ms, so that a destination that just keeps up does not cause a stream of
 * messages. The first and the last transactional message count as a rise and a fall. */
#include <string.h>

#include "scheduler/core/internal.h"
#include "scheduler/gate/path_key.h"

enum { TENANT_MASK = 0x1fffffff }; /* the bits of a queue's key that hold the tenant's number */

struct dest *sched_dest_find(const struct sched *s, struct pr_slice destination, struct pr_slice pool)
{
    char buf[PATH_KEY_MAX];
    struct pr_slice key;
    return sched_path_key(buf, destination, pool, &key) ? pr_map_get_str(&s->dest_names, key) : NULL;
}

static uint32_t id_alloc(struct sched *s)
{
    if (s->live_dests < s->n_dests)
        return s->free_ids[s->n_dests - s->live_dests - 1];
    if (s->n_dests == s->cap_dests) {
        s->cap_dests = s->cap_dests == 0 ? 64 : s->cap_dests * 2;
        s->dests = pr_realloc(s->dests, s->cap_dests * sizeof *s->dests);
        s->free_ids = pr_realloc(s->free_ids, s->cap_dests * sizeof *s->free_ids);
    }
    return (uint32_t)s->n_dests++;
}

static struct group *group_of(struct sched *s, struct pr_slice destination)
{
    unsigned i = s->act->group == NULL ? 0 : s->act->group(s->data, destination);
    pr_assert(i < SCHED_GROUPS_MAX);
    return &s->groups[i];
}

void sched_regroup(struct sched *s)
{
    memset(s->groups, 0, sizeof s->groups);
    for (size_t i = 0; i < s->n_dests; i++) {
        struct dest *d = s->dests[i];
        if (d == NULL)
            continue;
        d->group = group_of(s, d->ref.destination);
        d->group->rows += d->rows;
        d->group->backlog += d->backlog;
        d->group->busy += d->active + d->held;
    }
    sched_count_regroup(s);
}

static bool is_suspended(const struct sched *s, const struct dest *d)
{
    return s->act->suspended != NULL && s->act->suspended(s->data, &d->ref);
}

void sched_suspensions_changed(struct sched *s, struct pr_now now)
{
    sched_step_begin(s, now);
    for (size_t i = 0; i < s->n_dests; i++) {
        struct dest *d = s->dests[i];
        if (d == NULL || d->suspended == is_suspended(s, d))
            continue;
        d->suspended = !d->suspended;
        sched_dispatch(s, d);
    }
    sched_step_end(s);
}

struct dest *sched_dest_open(struct sched *s, struct pr_slice destination, struct pr_slice pool)
{
    char buf[PATH_KEY_MAX];
    struct pr_slice key;
    bool fits = sched_path_key(buf, destination, pool, &key);
    pr_assert(fits); /* names are limited when mail is accepted */
    struct dest *d = pr_map_get_str(&s->dest_names, key);
    if (d != NULL)
        return d;
    d = pr_calloc(1, sizeof *d + key.len + 1);
    memcpy(d->key, key.ptr, key.len);
    d->ref = (struct sched_dest_ref){id_alloc(s), pr_slice(d->key + pool.len + 1, destination.len),
                                     pr_slice(d->key, pool.len)};
    d->name_hash = pr_hash(destination, 0);
    d->group = group_of(s, d->ref.destination);
    d->suspended = is_suspended(s, d);
    for (int c = 0; c < MAIL_CLASS_NR; c++)
        pr_list_init(&d->classes[c].queues);
    pr_list_init(&d->credits);
    pr_list_init(&d->dirty);
    pr_list_init(&d->quiet);
    pr_list_init(&d->waiting);
    pr_list_init(&d->flows);
    s->dests[d->ref.id] = d;
    s->live_dests++;
    (void)pr_map_put_str(&s->dest_names, key, d);
    return d;
}

static void sched_dest_destroy(struct sched *s, struct dest *d)
{
    struct pr_slice key = pr_slice(d->key, d->ref.pool.len + 1 + d->ref.destination.len);
    (void)pr_map_del_str(&s->dest_names, key);
    pr_list_remove(&d->dirty);
    pr_list_remove(&d->quiet);
    pr_list_remove(&d->waiting);
    sched_probe_dest_fini(s, d);
    s->dests[d->ref.id] = NULL;
    s->free_ids[s->n_dests - s->live_dests--] = d->ref.id;
    pr_free(d);
}

void sched_dest_touch(struct sched *s, struct dest *d)
{
    if (d->unhurried)
        pr_list_remove(&d->dirty);
    d->unhurried = false;
    if (!pr_list_linked(&d->dirty))
        pr_list_push_back(&s->dirty, &d->dirty);
}

static bool unused(const struct dest *d)
{
    return d->n_flows == 0 && d->active == 0 && d->held == 0;
}

void sched_dest_release(struct sched *s, struct dest *d)
{
    if (unused(d))
        sched_dest_touch(s, d);
}

static uint64_t queue_key(const struct dest *d, unsigned class_, const struct tenant *t, bool counted)
{
    return (uint64_t)d->ref.id << 32 | (uint64_t)class_ << 30 | (uint64_t)counted << 29 | (t->id & TENANT_MASK);
}

struct queue *sched_queue_get(struct sched *s, struct dest *d, enum mail_class class_, struct tenant *t, uint32_t weight, bool counted)
{
    uint64_t key = queue_key(d, class_, t, counted);
    struct queue *q = pr_map_get(&s->queues, key);
    if (q == NULL) {
        q = pr_new(struct queue);
        q->dest = d;
        q->tenant = t;
        q->class_ = (uint8_t)class_;
        q->counted = counted;
        pr_list_init(&q->link);
        pr_list_init(&q->campaigns);
        pr_list_init(&q->of_tenant);
        pr_list_push_back(&t->whole->queues, &q->of_tenant);
        (void)pr_map_put(&s->queues, key, q);
        sched_quota_open(s, q);
    }
    q->weight = weight == 0 ? 1 : weight;
    return q;
}

void sched_queue_release(struct sched *s, struct queue *q)
{
    if (q->n_flows > 0)
        return;
    (void)pr_map_del(&s->queues, queue_key(q->dest, q->class_, q->tenant, q->counted));
    pr_list_remove(&q->of_tenant);
    sched_quota_close(s, q);
    pr_free(q);
}

/* A lane gives its slot back when it hears that nothing waits. So the last jobs count until they have been sent,
 * however long their ISSUE records take. */
static bool only_issues(const struct dest *d) { return d->backlog == 0 && d->issuing > 0; }

static uint32_t reportable(const struct dest *d)
{
    if (only_issues(d))
        return d->demand == NULL ? 0 : PR_MIN(d->issuing, PR_MAX(d->reported, 1U));
    /* A flow counts at most one scan, but lanes must tell a provider's millions from a small host's hundreds. */
    uint64_t backlog = d->backlog >= SCHED_SCAN_MAX ? PR_MAX(d->backlog, d->rows) : d->backlog;
    return (uint32_t)PR_MIN(backlog, (uint64_t)SCHED_BACKLOG_MAX);
}

static bool is_urgent(const struct dest *d)
{
    return only_issues(d) ? d->reported_urgent : !pr_list_empty(&d->classes[MAIL_CLASS_TRANSACTIONAL].queues);
}

struct sched_demand_marks sched_demand_marks(const struct sched *s, const struct sched_dest_ref *dest)
{
    const struct dest *d = s->dests[dest->id];
    return (struct sched_demand_marks){d->reported_urgent, d->watch.asked.ms != 0, d->mailing};
}

void sched_demand_joined(const struct flow *f)
{
    struct dest *d = f->queue->dest;
    uint32_t mailing = (uint32_t)pr_hash(pr_slice(f->tenant->name, f->tenant->name_len), f->class_);
    /* The destination may wait in a lane, behind many others of the mailing that the lane knows. */
    if (mailing != d->mailing && d->demand != NULL && d->demand->at_least > 0 && d->avail + d->active == 0)
        d->reported = 0;
    d->mailing = mailing;
}

void sched_demand_report(struct sched *s, struct dest *d)
{
    pr_list_remove(&d->quiet);
    d->reported = reportable(d);
    d->reported_urgent = is_urgent(d);
    sched_demand_tell(s, d);
}

void sched_demand_flush(struct sched *s)
{
    struct pr_list *n;
    for (int i = 0; s->dispatching && i < SCHED_STEP_DESTS && (n = pr_list_pop_front(&s->dirty)) != NULL; i++) {
        struct dest *d = pr_list_entry(n, struct dest, dirty);
        uint32_t b = reportable(d);
        bool believed = d->demand != NULL; /* `reported` is 0 if a report is to be repeated */
        if (unused(d)) {
            if (believed)
                sched_demand_report(s, d);
            sched_credits_forget(s, d);
            sched_dest_destroy(s, d);
            continue;
        }
        if ((b > d->reported && b >= 2 * d->reported) || (b > 0 && is_urgent(d) && !d->reported_urgent) ||
            (believed && d->reported == 0)) {
            sched_demand_report(s, d);
        } else if ((b < d->reported && b <= d->reported / 2) || (d->reported_urgent && !is_urgent(d))) {
            if (!pr_list_linked(&d->quiet)) {
                d->quiet_since = s->now.mono;
                pr_list_push_back(&s->quiet, &d->quiet);
            }
        } else {
            pr_list_remove(&d->quiet);
        }
        if (d->backlog > 0)
            sched_demand_adjust(s, d);
    }
}

/* The news of 100,000 destinations would keep a lane from its replies, recalls and transactional mail for seconds. */
void sched_demand_spread(struct sched *s)
{
    struct pr_list *it, *tmp;
    size_t n = 0;
    pr_list_foreach(it, tmp, &s->dirty) {
        struct dest *d = pr_list_entry(it, struct dest, dirty);
        if (++n <= SCHED_STEP_DESTS || PR_MAX(d->backlog, (uint64_t)d->reported) >= SCHED_SCAN_MAX || is_urgent(d))
            continue;
        pr_list_remove(&d->dirty);
        pr_list_push_back(&s->unhurried, &d->dirty);
        d->unhurried = true;
    }
}

void sched_demand_unhurried(struct sched *s)
{
    if (s->now.mono.ms < s->unhurried_at.ms)
        return;
    for (int i = 0; i < SCHED_UNHURRIED_DESTS && !pr_list_empty(&s->unhurried); i++)
        sched_dest_touch(s, pr_list_entry(s->unhurried.next, struct dest, dirty));
    s->unhurried_at = pr_mono_add(s->now.mono, SCHED_UNHURRIED_MS);
}

void sched_demand_quiet(struct sched *s)
{
    struct pr_list *n;
    while ((n = pr_list_first(&s->quiet)) != NULL) {
        struct dest *d = pr_list_entry(n, struct dest, quiet);
        if (pr_mono_since(s->now.mono, d->quiet_since) < SCHED_QUIET_MS)
            return;
        sched_demand_report(s, d);
    }
}

void sched_demand_again(struct sched *s)
{
    for (size_t i = 0; i < s->n_dests; i++) {
        struct dest *d = s->dests[i];
        if (d == NULL || d->backlog == 0)
            continue; /* demand_quiet will report the empty backlog */
        d->reported = 0;
        pr_list_remove(&d->quiet);
        sched_dest_touch(s, d);
    }
    sched_demand_spread(s);
}

void sched_dest_wait(struct dest *d, struct pr_list *list)
{
    if (!pr_list_linked(&d->waiting))
        pr_list_push_back(list, &d->waiting);
}
