/* audit_lines.h - how a line of the audit log is made from the parts of an action. Pure. */
#ifndef PR_SCHEDULER_API_MERGE_AUDIT_LINES_H
#define PR_SCHEDULER_API_MERGE_AUDIT_LINES_H

#include "common/base/buf.h"

/* These are stored. */
enum audit_form {
    AUDIT_PLAIN,    /* TARGET */
    AUDIT_MESSAGES, /* "CHANGED of MATCHED (N recipients)TARGET: SAMPLE" */
    AUDIT_LIST,     /* "SAMPLE and N moreTARGET"; the one count includes the sample */
    AUDIT_OBJECTS,  /* "TARGET and N more: SAMPLE", for a tenant with its objects; the one count includes the target */
};
enum { AUDIT_CHANGED, AUDIT_MATCHED, AUDIT_RECIPIENTS, AUDIT_COUNTS };

/* Appends the line's `target`. */
void sched_audit_describe(enum audit_form form, const uint64_t counts[AUDIT_COUNTS], struct pr_slice target,
                          struct pr_slice sample, struct pr_buf *out);

#endif
