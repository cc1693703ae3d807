/* 0.3.0 left no tombstones, but its latest deletions are among the changes that shard 0 remembers. */
#include "common/conf/tenant_terms.h"
#include "scheduler/removal/steps.h"
#include "scheduler/storage/queue/customer_read.h"

static int note(struct removal *r, struct pr_slice name)
{
    struct stage *zero = sched_shard_stage(r->zero);
    struct cust_object o;
    if (pr_config_tenant_entry(r->config, name) != NULL ||
        pr_customer_read(zero, CUST_TENANT, name, &r->arena, &o) != PR_ENOTFOUND ||
        pr_tombstone_read(zero, ROW_TOMBSTONE, name, NULL) || pr_tombstone_read(zero, ROW_FORMER, name, NULL))
        return 0;
    return removal_put(r, r->zero, (struct pr_row){ROW_FORMER, name, .tombstone.data_left = 1});
}

int sched_removal_note_former_names(struct removal *r)
{
    struct stage *zero = sched_shard_stage(r->zero);
    struct cust_totals totals;
    struct cust_news *news;
    size_t n;
    PR_TRY(pr_customer_totals(zero, &totals));
    uint64_t known = PR_MIN(totals.revision, (uint64_t)CUST_NEWS_KEPT);
    PR_TRY(pr_customer_since(zero, totals.revision - known, known, &r->arena, &news, &n));
    for (size_t i = 0; i < n; i++)
        if (news[i].kind == CUST_TENANT && news[i].deleted)
            PR_TRY(note(r, news[i].name));
    return removal_put(r, r->zero, (struct pr_row){ROW_FORMER_ALL, .mark = {totals.revision}});
}
