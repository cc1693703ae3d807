#include "deploy/cli/base/hosted.h"

#include "common/table/ask.h"
#include "deploy/cli/base/cli.h"

enum pr_domain_class cli_listed_domain(struct pr_config *c, struct pr_slice domain)
{
    struct pr_buf value = {0};
    enum pr_table_status status = PR_TABLE_NOT_FOUND;
    struct pr_domain_query q = {.class_ = PR_DOMAIN_FOREIGN};
    if (!pr_conf_has_domain_tables(c))
        return PR_DOMAIN_FOREIGN;
    struct pr_table_reader *r = pr_table_reader_new(c);
    for (size_t i = 0; status == PR_TABLE_NOT_FOUND && pr_conf_domain_query(c, domain, i, &q); i++) {
        status = pr_table_ask(r, q.table, q.key, &value);
        if (status == PR_TABLE_FAILED)
            cli_note("table %.*s: %s", PR_SLICE_ARG(q.table), pr_buf_cstr(&value));
    }
    pr_table_reader_free(r);
    pr_buf_fini(&value);
    return status == PR_TABLE_FOUND ? q.class_ : PR_DOMAIN_FOREIGN;
}
