#include "scheduler/storage/queue/customer_rows.h"

#include "common/base/assert.h"
#include "common/base/endian.h"

static void add(struct customer_key *k, struct pr_slice bytes)
{
    pr_assert(k->len + bytes.len <= sizeof k->bytes);
    if (bytes.len > 0)
        memcpy(k->bytes + k->len, bytes.ptr, bytes.len);
    k->len += bytes.len;
}

static void add_number(struct customer_key *k, uint64_t number, size_t octets)
{
    char bytes[sizeof number];
    pr_store_le(bytes, number, octets);
    add(k, pr_slice(bytes, octets));
}

static struct customer_key key_of(enum pr_row_kind kind)
{
    struct customer_key k = {.family = pr_row_family(kind)};
    add(&k, pr_row_prefix(kind));
    return k;
}

struct customer_key pr_customer_key(unsigned kind, struct pr_slice name)
{
    struct customer_key k = key_of(ROW_CUSTOMER);
    add_number(&k, kind, 1);
    add(&k, name);
    return k;
}

struct customer_key pr_customer_key_owned(struct pr_slice tenant, unsigned kind, struct pr_slice name)
{
    struct customer_key k = key_of(ROW_CUSTOMER_OWNED);
    add(&k, tenant);
    add_number(&k, 0, 1);
    add_number(&k, kind, 1);
    add(&k, name);
    return k;
}

struct customer_key pr_customer_key_news(uint64_t revision)
{
    struct customer_key k = key_of(ROW_CUSTOMER_NEWS);
    add_number(&k, revision % CUST_NEWS_KEPT, 4);
    return k;
}

struct customer_key pr_customer_key_outcome(const struct cmd_token *token)
{
    struct customer_key k = key_of(ROW_CUSTOMER_OUTCOME);
    add(&k, pr_slice(token->bytes, sizeof token->bytes));
    return k;
}

struct customer_key pr_customer_key_commit(uint64_t number)
{
    struct customer_key k = key_of(ROW_CUSTOMER_COMMIT);
    add_number(&k, number % CUSTOMER_OUTCOMES_KEPT, 4);
    return k;
}

/* Counts of 0 at the end are left out, so a release reads the row until a kind is used that it lacks. */
void pr_customer_totals_encode(const struct customer_totals *t, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_le64(out, t->shown.revision);
    pr_buf_le64(out, t->commits);
    size_t n = CUST_KIND_NR;
    while (n > CUST_TEMPLATE && t->shown.count[n - 1] == 0)
        n--;
    for (size_t i = 0; i < n; i++)
        pr_buf_le64(out, t->shown.count[i]);
}

int pr_customer_totals_decode(struct pr_slice in, struct customer_totals *ret)
{
    bool ok = pr_get_le64(&in, &ret->shown.revision) == 0 && pr_get_le64(&in, &ret->commits) == 0;
    memset(ret->shown.count, 0, sizeof ret->shown.count);
    for (size_t i = 0; ok && i < CUST_KIND_NR; i++)
        ok = (i >= CUST_TEMPLATE && in.len == 0) || pr_get_le64(&in, &ret->shown.count[i]) == 0;
    return ok && in.len == 0 ? 0 : PR_ECORRUPT;
}

void pr_customer_news_encode(const struct cust_news *n, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_le64(out, n->revision);
    pr_buf_u8(out, n->kind);
    pr_buf_u8(out, n->deleted);
    pr_buf_add(out, n->name);
}

int pr_customer_news_decode(struct pr_slice in, struct cust_news *ret)
{
    uint64_t revision;
    uint8_t kind;
    uint8_t deleted;
    if (pr_get_le64(&in, &revision) != 0 || pr_get_u8(&in, &kind) != 0 || pr_get_u8(&in, &deleted) != 0 ||
        kind >= CUST_KIND_NR)
        return PR_ECORRUPT;
    *ret = (struct cust_news){revision, (enum cust_kind)kind, in, deleted != 0};
    return 0;
}

void pr_customer_outcome_encode(const struct cust_outcome *o, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_u8(out, o->verdict);
    pr_buf_le32(out, o->index);
    pr_buf_le64(out, o->revision);
}

int pr_customer_outcome_decode(struct pr_slice in, struct cust_outcome *ret)
{
    uint8_t verdict;
    if (pr_get_u8(&in, &verdict) != 0 || pr_get_le32(&in, &ret->index) != 0 || pr_get_le64(&in, &ret->revision) != 0 ||
        verdict >= CUST_VERDICT_NR || in.len != 0)
        return PR_ECORRUPT;
    ret->verdict = (enum cust_verdict)verdict;
    return 0;
}
