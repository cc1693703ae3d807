/* balance_pages.h - the last balances of a retired shard, as rows of its heir:
 *
 *   balance/SHARD/PAGE -> time u64, then for each tenant its name and its balance
 *
 * They are kept apart from the heir's own and count only once the shard is retired. So writing them again, or reopening
 * the shard, counts nothing twice.
 *
 * Owns: nothing. Thread: any. Errors: PR_EIO, PR_ECORRUPT from the store. */
#ifndef PR_SCHEDULER_STORAGE_QUEUE_BALANCE_PAGES_H
#define PR_SCHEDULER_STORAGE_QUEUE_BALANCE_PAGES_H

#include "scheduler/storage/queue/event_read.h"
#include "scheduler/storage/queue/rows.h"

enum { BALANCE_PAGE_TENANTS = 200 };
#define BALANCE_OF_DELETED "(deleted)"

struct balance_page {
    uint32_t shard, number;
    uint64_t time_ms;
};
/* Makes the row from the shard's own store. PR_ENOTFOUND: the earlier pages have all tenants. */
PR_MUST_USE int pr_balance_page_make(struct stage *own, const struct balance_page *page, struct pr_arena *arena,
                                     struct pr_row *ret);
/* Leaves out pages from before the log was last turned on, because all balances begin again then. */
PR_MUST_USE int pr_balance_pages_read(struct stage *heir, uint32_t shard, event_balance_fn on_tenant, void *data);
/* Gives the tenant's entry in this page to BALANCE_OF_DELETED. False: it has none. */
bool pr_balance_page_forget(struct pr_row *page, struct pr_slice tenant, struct pr_arena *arena);

#endif
