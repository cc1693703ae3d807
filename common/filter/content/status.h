/* status.h - patterns that change the status and text of a failed delivery (Postfix: smtp_delivery_status_filter).
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_FILTER_CONTENT_STATUS_H
#define PR_FILTER_CONTENT_STATUS_H

#include "common/table/patterns.h"

/* file: a path, perhaps after "regexp:" or "pcre:". NULL: the notes say why it cannot be used. */
struct pr_patterns *pr_status_filter_load(const char *file, struct pr_table_notes *notes);

#endif
