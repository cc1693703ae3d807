/* customer_rows.h - tenants and their objects as rows of shard 0.
 *
 *   meta   "customers"                       -> revision, number of commits, objects of each kind
 *   ROW_CUSTOMER         kind name           -> the object (common/wire/customer.h)
 *   ROW_CUSTOMER_OWNED   tenant 0 kind name  -> nothing: the objects of a tenant, itself first
 *   ROW_CUSTOMER_NEWS    revision % CUST_NEWS_KEPT -> what that change was
 *   ROW_CUSTOMER_OUTCOME token               -> the outcome of a commit
 *   ROW_CUSTOMER_COMMIT  commit % CUSTOMER_OUTCOMES_KEPT -> its token, to remove the outcome later
 *
 * Thread: any. Errors: PR_ECORRUPT. */
#ifndef PR_QUEUE_CUSTOMER_ROWS_H
#define PR_QUEUE_CUSTOMER_ROWS_H

#include "common/wire/customer.h"
#include "scheduler/storage/queue/rows.h"

#define CUSTOMER_TOTALS "customers"

/* A write is repeated for seconds, and no cluster commits so many in that time. */
enum { CUSTOMER_OUTCOMES_KEPT = 1 << 17 };

struct customer_key {
    enum kv_cf family;
    size_t len;
    char bytes[8 + 2 * CUST_NAME_MAX];
};
static inline struct pr_slice customer_key_slice(const struct customer_key *k) { return pr_slice(k->bytes, k->len); }

/* Names have at most CUST_NAME_MAX octets. An empty one gives the lower bound, and the next kind the upper bound. */
struct customer_key pr_customer_key(unsigned kind, struct pr_slice name);
struct customer_key pr_customer_key_owned(struct pr_slice tenant, unsigned kind, struct pr_slice name);
struct customer_key pr_customer_key_news(uint64_t revision);
struct customer_key pr_customer_key_outcome(const struct cmd_token *token);
struct customer_key pr_customer_key_commit(uint64_t number);

struct customer_totals {
    struct cust_totals shown;
    uint64_t commits;
};

/* Encoders clear `out` first. */
void pr_customer_totals_encode(const struct customer_totals *t, struct pr_buf *out);
PR_MUST_USE int pr_customer_totals_decode(struct pr_slice in, struct customer_totals *ret);
void pr_customer_news_encode(const struct cust_news *n, struct pr_buf *out);
PR_MUST_USE int pr_customer_news_decode(struct pr_slice in, struct cust_news *ret);
void pr_customer_outcome_encode(const struct cust_outcome *o, struct pr_buf *out);
PR_MUST_USE int pr_customer_outcome_decode(struct pr_slice in, struct cust_outcome *ret);

#endif
