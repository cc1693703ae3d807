/* table_problems.h - makes problems of the tables that fail (common/net/failures.h). */
#ifndef PR_TABLE_TABLE_PROBLEMS_H
#define PR_TABLE_TABLE_PROBLEMS_H

#include "common/base/log.h"
#include "common/table/table.h"

/* Call it right after pr_tables_new, and with log NULL to stop. An ingress need not be able to read the deliverers'
 * tables, nor they its own. */
void pr_tables_report_problems(struct pr_tables *t, struct pr_log *log, bool in_deliverer);

#endif
