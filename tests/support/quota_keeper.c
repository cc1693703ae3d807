#include "scheduler/core/quota_keeper.h"
#include "common/base/assert.h"
#include "tests/support/support.h"

void sched_quota_keeper_check(const struct quota_keeper *k)
{
    size_t it = 0;
    for (const struct quota_account *a; (a = pr_map_next(&k->accounts, &it, NULL)) != NULL;) {
        uint64_t out = 0, unused = 0;
        for (const struct pr_list *n = a->loans.next; n != &a->loans; n = n->next) {
            const struct quota_loan *l = pr_list_entry(n, const struct quota_loan, of_account);
            out += loan_out(l);
            unused += loan_unused(l);
            pr_assert(l->account == a);
        }
        pr_assert(out == a->out && unused == a->unused);
    }
}
