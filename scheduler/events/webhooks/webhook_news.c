#include "scheduler/events/webhooks/webhook_news.h"

enum { PAGE = 500, PAGES_MAX = 20 };

static int list_all(struct customers *customers, struct fanout *core)
{
    struct pr_buf after = {0};
    struct cust_page page = {.more = true};
    int rc = 0;
    sched_fanout_list_begin(core);
    while (rc == 0 && page.more) {
        struct pr_arena arena = {0};
        const struct cust_query q = {.kind = CUST_WEBHOOK, .after = pr_buf_slice(&after), .limit = PAGE};
        rc = sched_customers_list(customers, &q, &arena, &page);
        for (size_t i = 0; rc == 0 && i < page.n; i++) {
            sched_fanout_put(core, &page.items[i]);
            pr_buf_clear(&after);
            pr_buf_add(&after, page.items[i].name);
        }
        pr_arena_fini(&arena);
    }
    if (rc == 0)
        sched_fanout_list_end(core);
    pr_buf_fini(&after);
    return rc;
}

static int read_one(struct customers *customers, struct pr_slice name, struct pr_arena *arena, struct fanout *core)
{
    struct cust_object o;
    int rc = sched_customers_get(customers, CUST_WEBHOOK, name, arena, &o);
    if (rc == 0)
        sched_fanout_put(core, &o);
    else if (rc == PR_ENOTFOUND)
        sched_fanout_delete(core, name);
    return rc == PR_ENOTFOUND ? 0 : rc;
}

static int read_page(struct webhook_news *news, struct customers *customers, struct fanout *core)
{
    struct pr_arena arena = {0};
    struct cust_news *items = NULL;
    size_t n = 0;
    int rc = sched_customers_since(customers, news->revision, PAGE, &arena, &items, &n);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        bool ours = items[i].kind == CUST_WEBHOOK;
        rc = ours ? read_one(customers, items[i].name, &arena, core) : 0;
        news->revision = rc == 0 ? items[i].revision : news->revision;
        if (ours)
            sched_fanout_knows(core, news->revision);
    }
    pr_arena_fini(&arena);
    return rc;
}

/* A replica that has just started, or is being rebuilt, may still have webhooks that were deleted. */
void sched_webhook_news_follow(struct webhook_news *news, struct customers *customers, struct fanout *core)
{
    struct cust_totals totals;
    if ((!news->listed && !sched_customers_are_fresh(customers)) || sched_customers_totals(customers, &totals) != 0)
        return;
    int rc = news->listed ? 0 : PR_ENOTFOUND;
    for (unsigned i = 0; rc == 0 && news->revision < totals.revision && i < PAGES_MAX; i++)
        rc = read_page(news, customers, core);
    if (rc == PR_ENOTFOUND && list_all(customers, core) == 0) {
        *news = (struct webhook_news){.listed = true, .revision = totals.revision};
        sched_fanout_knows(core, totals.revision);
    }
}
