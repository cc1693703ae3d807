#include "scheduler/state/secret_census.h"

#include "scheduler/state/seal.h"

static size_t row_of(const struct secret_census *c, uint64_t id)
{
    size_t i = 0;
    while (i < c->n && c->of[i].id != id)
        i++;
    return i;
}

uint64_t sched_census_of(const struct secret_census *c, uint64_t id)
{
    size_t i = row_of(c, id);
    return i < c->n ? c->of[i].secrets : 0;
}

static void count_secrets(struct secret_census *c, struct cust_object *o)
{
    struct cust_secret *secrets[CUST_KEYS_MAX];
    for (size_t k = 0, n = sched_secrets_of(o, secrets); k < n; k++) {
        size_t i = row_of(c, secrets[k]->master);
        if (secrets[k]->master == 0 || i == MASTER_KEYS_MAX)
            continue;
        c->n += i == c->n;
        c->of[i].id = secrets[k]->master;
        c->of[i].secrets++;
    }
}

static int count_kind(const struct census_source *from, enum cust_kind kind, struct secret_census *c)
{
    struct pr_buf after = {0};
    struct cust_page page = {.more = true};
    int rc = 0;
    while (rc == 0 && page.more) {
        struct pr_arena arena = {0};
        const struct cust_query q = {.kind = kind, .after = pr_buf_slice(&after), .limit = CENSUS_PAGE};
        rc = from->list(from->data, &q, &arena, &page);
        for (size_t i = 0; rc == 0 && i < page.n; i++)
            count_secrets(c, &page.items[i]);
        if (rc == 0 && page.n > 0) {
            pr_buf_clear(&after);
            pr_buf_add(&after, page.items[page.n - 1].name);
        }
        if (rc == 0 && from->visit != NULL)
            rc = from->visit(from->data, &page, &arena);
        pr_arena_fini(&arena);
    }
    pr_buf_fini(&after);
    return rc;
}

int sched_census_take(const struct census_source *from, struct secret_census *ret)
{
    *ret = (struct secret_census){0};
    PR_TRY(count_kind(from, CUST_DOMAIN, ret));
    return count_kind(from, CUST_WEBHOOK, ret);
}
