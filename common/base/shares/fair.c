#include "common/base/shares/fair.h"

#include "common/base/alloc.h"

/* Each latecomer may take one part in SMALL_USERS of what is left, so hundreds of greedy ones do not use it up. */
enum { RESERVE = 8, SMALL_USERS = 128 };

uint64_t pr_fair_limit(uint64_t left, uint64_t capacity)
{
    uint64_t reserve = capacity / RESERVE, small = left / SMALL_USERS + 1;
    if (left > 2 * reserve)
        return PR_MAX(capacity, small);
    return left > reserve ? PR_MAX((left - reserve) * RESERVE, small) : small;
}

uint64_t pr_fair_unreserved(uint64_t limit, unsigned reserve_percent)
{
    uint64_t reserve = limit / 100 * reserve_percent + (limit % 100 * reserve_percent + 99) / 100;
    return limit == 0 ? 0 : limit - PR_MIN(reserve, limit - 1);
}

void pr_fair_init(struct pr_fair *f, uint64_t half_life_ms)
{
    *f = (struct pr_fair){.half_life_ms = half_life_ms};
    pr_lru_init(&f->users, 0, NULL);
}

void pr_fair_fini(struct pr_fair *f) { pr_lru_clear(&f->users); }

static void set_use(struct pr_fair *f, uint64_t *user, uint64_t amount)
{
    *user = amount;
    if (amount == 0)
        pr_lru_remove(&f->users, user);
    else
        pr_lru_set_weight(&f->users, user, amount);
}

void pr_fair_age(struct pr_fair *f, uint64_t now_ms)
{
    uint64_t times = f->half_life_ms == 0 || now_ms < f->aged_ms ? 0 : (now_ms - f->aged_ms) / f->half_life_ms;
    f->aged_ms += times * f->half_life_ms;
    for (uint64_t *user = pr_lru_oldest(&f->users), *next; times > 0 && user != NULL; user = next) {
        next = pr_lru_newer(&f->users, user);
        set_use(f, user, times < 64 ? *user >> times : 0);
    }
}

void pr_fair_take(struct pr_fair *f, struct pr_slice tenant, uint64_t amount)
{
    uint64_t *user = pr_lru_peek(&f->users, tenant);
    if (user == NULL)
        user = pr_lru_add(&f->users, tenant, sizeof *user);
    set_use(f, user, *user + amount);
}

void pr_fair_return(struct pr_fair *f, struct pr_slice tenant, uint64_t amount)
{
    uint64_t *user = pr_lru_peek(&f->users, tenant);
    if (user != NULL)
        set_use(f, user, *user - PR_MIN(*user, amount));
}

uint64_t pr_fair_used(const struct pr_fair *f, struct pr_slice tenant)
{
    const uint64_t *user = pr_lru_peek(&f->users, tenant);
    return user == NULL ? 0 : *user;
}

uint64_t pr_fair_floor(const struct pr_fair *f, uint64_t capacity)
{
    return capacity / (2 * pr_lru_count(&f->users) + RESERVE);
}

/* What is spent is often known only afterwards, so the total can pass the capacity. Modest users still get through. */
bool pr_fair_admits(const struct pr_fair *f, struct pr_slice tenant, uint64_t amount, uint64_t capacity)
{
    uint64_t used = pr_fair_used(f, tenant) + amount, total = pr_fair_total(f) + amount;
    return tenant.len == 0 || used <= pr_fair_limit(capacity - PR_MIN(capacity, total), capacity) ||
           (f->half_life_ms != 0 && used <= pr_fair_floor(f, capacity));
}

struct pr_slice pr_fair_largest(const struct pr_fair *f)
{
    const uint64_t *largest = NULL;
    for (const uint64_t *user = pr_lru_oldest(&f->users); user != NULL; user = pr_lru_newer(&f->users, user))
        if (pr_lru_key(user).len > 0 && (largest == NULL || *user > *largest))
            largest = user;
    return largest == NULL ? PR_SLICE_LIT("") : pr_lru_key(largest);
}
