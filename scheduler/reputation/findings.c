#include "scheduler/reputation/findings.h"

#include "common/base/alloc.h"

void sched_findings_add(struct findings *f, struct pr_slice subject, enum pr_severity severity, struct pr_buf *text)
{
    size_t i = 0;
    while (i < f->n && !pr_slice_eq_str(subject, f->items[i].subject))
        i++;
    if (i == f->n && f->n < PR_ARRAY_LEN(f->items))
        f->items[f->n++].subject = pr_strndup(subject.ptr, subject.len);
    if (i < f->n) {
        f->items[i].found = true;
        pr_cause(f->log, (struct pr_cause){f->kind, subject, .severity = severity}, "%s", pr_buf_cstr(text));
    }
    pr_buf_fini(text);
}

void sched_findings_settle(struct findings *f)
{
    for (size_t i = f->n; i-- > 0;) {
        if (!f->items[i].found) {
            pr_problem_end(f->log, f->kind, pr_slice_str(f->items[i].subject));
            pr_free(f->items[i].subject);
            f->items[i] = f->items[--f->n];
        }
        f->items[i].found = false;
    }
}
