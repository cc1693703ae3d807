/* Any query with any key: the key never becomes a part of the query. The first line is the query, the rest the key. */
#include <stdint.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/hex.h"
#include "common/table/netstring.h"
#include "common/table/sql.h"
#include "common/table/template.h"

static void check_encoding(struct pr_slice key, pr_template_encode encode, const char *never)
{
    struct pr_buf out = {0};
    if (pr_template_fill(PR_SLICE_LIT("%s"), key, encode, &out))
        for (size_t i = 0; i < out.len; i++)
            pr_assert(out.ptr[i] != '\0' && strchr(never, out.ptr[i]) == NULL);
    pr_buf_fini(&out);
}

static void check_sql(enum sql_dialect dialect, struct pr_slice query, struct pr_slice key)
{
    struct sql_query q = {0};
    struct pr_buf values[SQL_VALUES_MAX] = {0};
    if (pr_sql_parse(&q, dialect, query) == NULL) {
        pr_assert(q.n > 0 && q.text.ptr != NULL);
        (void)pr_sql_values(&q, key, values);
    }
    for (unsigned i = 0; i < SQL_VALUES_MAX; i++)
        pr_buf_fini(&values[i]);
    pr_sql_fini(&q);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice key, query = pr_slice_cut(pr_slice(data, size), '\n', &key);
    struct pr_buf out = {0};
    check_sql(SQL_MYSQL, query, key);
    check_sql(SQL_PGSQL, query, key);
    check_encoding(key, pr_encode_ldap_filter, "*()");
    check_encoding(key, pr_encode_ldap_dn, ",+\"<>;=# ");
    check_encoding(key, pr_percent_encode, "/?#& ");
    struct pr_slice text;
    if (pr_netstring_parse(pr_slice(data, size), 100, &text) == 0)
        pr_assert(text.len <= 100 && text.len + 3 <= size);
    if (pr_template_fault(query) == NULL)
        (void)pr_template_result(query, key, key, &out);
    pr_buf_fini(&out);
    return 0;
}
