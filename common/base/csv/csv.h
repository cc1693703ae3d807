/* csv.h - writes cells of CSV (RFC 4180) that no spreadsheet takes for a formula. Owns: nothing. Thread: any. */
#ifndef PR_BASE_CSV_H
#define PR_BASE_CSV_H

#include "common/base/buf.h"

/* Appends the cell and a comma. */
void pr_csv_cell(struct pr_buf *out, struct pr_slice s);
/* The same for the text that was appended from `start` on. */
void pr_csv_end_cell(struct pr_buf *out, size_t start);

#endif
