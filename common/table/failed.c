#include "common/table/source.h"

#include "common/conf/parse/lost.h"

enum pr_table_status pr_table_failed(struct pr_buf *scratch, struct pr_slice *ret_value, const char *fmt, ...)
{
    va_list ap;
    pr_buf_clear(scratch);
    va_start(ap, fmt);
    pr_buf_vprintf(scratch, fmt, ap);
    va_end(ap);
    *ret_value = pr_buf_slice(scratch);
    return PR_TABLE_FAILED;
}

bool pr_table_is_lost(const struct pr_config *config, const struct pr_conf_table *conf, struct pr_table_notes *notes)
{
    const struct pr_conf_lost *l = pr_config_lost(config);
    while (l != NULL && (l->element != conf || !l->part))
        l = l->next;
    if (l != NULL && l->mistaken)
        pr_buf_printf(&notes->text, "%s:%u: %s: %s (see postrider config check)", l->from, l->line, l->setting, l->reason);
    else if (l != NULL)
        pr_buf_printf(&notes->text, "%s: %s (see postrider config check)", l->setting, l->reason);
    return l != NULL;
}
