#include "common/http/line.h"

#include <stdatomic.h>

enum {
    HALF_LIFE_MS = 5000,
    CREDIT_MS = 100, /* of the budget may be spent in advance */
    DEBT_MAX_MS = 2 * HALF_LIFE_MS,
    ONLY_REQUEST_WAIT_MS = 20000,
    BODY_BYTES_PER_US =
        2, /* counted in advance, so that many first requests of the largest size cannot start at once */
    RUNNING_SHARED = 64,
    RUNNING_MAX = 192,
    /* Forwarded requests have further places, or nodes that ask each other could block each other. */
    RUNNING_PER_HOP = 32,
    RUNNING_OF_TENANT_PER_HOP = 2,
};

struct tenant_queue {
    struct pr_list jobs[PR_HTTP_HOP_NR];
    unsigned n;
};

void pr_http_line_init(struct http_line *l, struct pr_http_budget *budget)
{
    l->budget = budget;
    pr_fair_init(&l->time_us, HALF_LIFE_MS);
    pr_fair_init(&l->running, 0);
    pr_lru_init(&l->queues, 0, NULL);
    pr_list_init(&l->refusals);
}

void pr_http_line_fini(struct http_line *l)
{
    pr_fair_fini(&l->time_us);
    pr_fair_fini(&l->running);
    pr_lru_clear(&l->queues);
}

/* ---- processor time ---- */

/* Shares are of half the budget, because a cost is known only afterwards. */
static bool is_within_share(const struct http_line *l, struct pr_slice tenant)
{
    return l->budget->unlimited || pr_fair_admits(&l->time_us, tenant, 0, l->budget->us_per_ms * HALF_LIFE_MS);
}

static bool has_budget(const struct http_line *l, uint64_t now_ms)
{
    return l->budget->spent_us <= (now_ms + CREDIT_MS) * l->budget->us_per_ms;
}

void pr_http_line_spend(struct http_line *l, struct pr_slice tenant, uint64_t cost_us, uint64_t now_ms)
{
    struct pr_http_budget *b = l->budget;
    uint64_t supplied = now_ms * b->us_per_ms, most = supplied + DEBT_MAX_MS * b->us_per_ms, old = b->spent_us, sum;
    do
        sum = PR_MAX(old, supplied) + cost_us;
    while (!atomic_compare_exchange_weak(&b->spent_us, &old, PR_MIN(sum, most)));
    pr_fair_age(&l->time_us, now_ms);
    pr_fair_take(&l->time_us, tenant, cost_us);
}

/* Those that wait in the line leave nothing of the budget, so half of the average use is allowed beside them. */
bool pr_http_line_may_spend(struct http_line *l, struct pr_slice tenant, uint64_t now_ms)
{
    pr_fair_age(&l->time_us, now_ms);
    return has_budget(l, now_ms) || is_within_share(l, tenant) ||
           2 * pr_fair_used(&l->time_us, tenant) * pr_lru_count(&l->time_us.users) <= pr_fair_total(&l->time_us);
}

/* ---- waiting ---- */

bool pr_http_line_is_empty(const struct http_line *l)
{
    return pr_lru_count(&l->queues) == 0 && pr_list_empty(&l->refusals);
}

void pr_http_line_add(struct http_line *l, struct http_job *job, uint64_t now_ms)
{
    struct tenant_queue *q = pr_lru_peek(&l->queues, job->tenant);
    job->since_ms = now_ms;
    if (q != NULL && q->n >= HTTP_WAITING_OF_TENANT && !pr_http_line_may_spend(l, job->tenant, now_ms))
        job->refused = true;
    if (job->refused) {
        pr_list_push_back(&l->refusals, &job->link);
        return;
    }
    if (q == NULL) {
        q = pr_lru_add(&l->queues, job->tenant, sizeof *q);
        for (size_t hop = 0; hop < PR_HTTP_HOP_NR; hop++)
            pr_list_init(&q->jobs[hop]);
    }
    pr_list_push_back(&q->jobs[job->hop], &job->link);
    q->n++;
    pr_fair_age(&l->time_us, now_ms);
    pr_fair_take(&l->time_us, job->tenant, job->body_bytes / BODY_BYTES_PER_US);
}

static struct http_job *first_job(struct pr_list *jobs)
{
    return pr_list_empty(jobs) ? NULL : pr_list_entry(jobs->next, struct http_job, link);
}

static bool has_place(const struct http_line *l, const struct http_job *job)
{
    uint64_t hop = job->hop;
    return pr_fair_total(&l->running) < RUNNING_MAX + hop * RUNNING_PER_HOP &&
           pr_fair_used(&l->running, job->tenant) < HTTP_RUNNING_OF_TENANT + hop * RUNNING_OF_TENANT_PER_HOP &&
           (job->hop != PR_HTTP_DIRECT || pr_fair_admits(&l->running, job->tenant, 1, RUNNING_SHARED));
}

/* The tenant's oldest job that may run, or one that has waited too long. */
static struct http_job *candidate(const struct http_line *l, struct tenant_queue *q, bool spare, uint64_t now_ms)
{
    bool within_share = is_within_share(l, pr_lru_key(q));
    struct http_job *oldest = NULL;
    for (size_t hop = 0; hop < PR_HTTP_HOP_NR; hop++) {
        struct http_job *job = first_job(&q->jobs[hop]);
        if (job == NULL)
            continue;
        uint64_t wait_ms = q->n == 1 && hop == PR_HTTP_DIRECT ? ONLY_REQUEST_WAIT_MS : HTTP_WAIT_MS;
        job->refused = !within_share && now_ms >= job->since_ms + wait_ms;
        if (job->refused)
            return job;
        if ((within_share || spare) && has_place(l, job) && (oldest == NULL || job->since_ms < oldest->since_ms))
            oldest = job;
    }
    return oldest;
}

/* The lowest goes first. Loops that are slowed down use as little as a calm tenant, but have more requests waiting. */
static uint64_t rank_of(const struct http_line *l, const struct tenant_queue *q, const struct http_job *job,
                        uint64_t now_ms)
{
    bool overdue = q->n == 1 && job->hop != PR_HTTP_DIRECT && now_ms >= job->since_ms + HTTP_WAIT_MS / 2;
    return job->refused || overdue ? 0 : pr_fair_used(&l->time_us, job->tenant) * q->n;
}

static struct http_job *choose(struct http_line *l, bool spare, uint64_t now_ms)
{
    struct http_job *best = NULL;
    uint64_t lowest = UINT64_MAX;
    for (struct tenant_queue *q = pr_lru_oldest(&l->queues); q != NULL; q = pr_lru_newer(&l->queues, q)) {
        struct http_job *job = candidate(l, q, spare, now_ms);
        if (job == NULL)
            continue;
        uint64_t rank = rank_of(l, q, job, now_ms);
        if (rank < lowest) {
            lowest = rank;
            best = job;
        }
    }
    return best;
}

struct http_job *pr_http_line_next(struct http_line *l, bool crowded, uint64_t now_ms)
{
    struct http_job *job = first_job(&l->refusals);
    pr_fair_age(&l->time_us, now_ms);
    if (job == NULL || now_ms < job->since_ms + HTTP_REFUSAL_DELAY_MS) {
        job = choose(l, !crowded && has_budget(l, now_ms), now_ms);
        if (job == NULL)
            return NULL;
        struct tenant_queue *q = pr_lru_peek(&l->queues, job->tenant);
        pr_list_remove(&job->link);
        if (--q->n == 0)
            pr_lru_remove(&l->queues, q);
    } else {
        pr_list_remove(&job->link);
    }
    pr_fair_take(&l->running, job->tenant, 1);
    return job;
}

void pr_http_line_done(struct http_line *l, const struct http_job *job) { pr_fair_return(&l->running, job->tenant, 1); }

static void move_jobs(struct pr_list *from, struct pr_list *to)
{
    while (!pr_list_empty(from))
        pr_list_push_back(to, pr_list_pop_front(from));
}

void pr_http_line_drain(struct http_line *l, struct pr_list *to)
{
    for (struct tenant_queue *q = pr_lru_oldest(&l->queues); q != NULL; q = pr_lru_newer(&l->queues, q))
        for (size_t hop = 0; hop < PR_HTTP_HOP_NR; hop++)
            move_jobs(&q->jobs[hop], to);
    pr_lru_clear(&l->queues);
    move_jobs(&l->refusals, to);
}
