#include "scheduler/api/customers/fault.h"

#include "common/base/buf.h"
#include "common/base/scan.h"

static void keep(const struct pr_buf *text, char *to, size_t size)
{
    struct pr_slice s = pr_utf8_head(pr_buf_slice(text), size - 1);
    for (size_t i = 0; i < s.len; i++) {
        to[i] = s.ptr[i];
        if (pr_is_ctl(to[i]))
            to[i] = '?';
    }
    to[s.len] = '\0';
}

bool sched_customer_refuse(struct customer_fault *f, struct customer_blame blame, const char *fmt, ...)
{
    struct pr_buf text = {0};
    va_list args;
    f->status = blame.status;
    f->code = blame.code;
    pr_buf_add(&text, pr_slice_str(blame.at));
    if (blame.field != NULL && text.len > 0)
        pr_buf_char(&text, '.');
    pr_buf_add(&text, pr_slice_str(blame.field));
    keep(&text, f->field, sizeof f->field);
    pr_buf_clear(&text);
    if (f->field[0] != '\0')
        pr_buf_printf(&text, "%s: ", f->field);
    va_start(args, fmt);
    pr_buf_vprintf(&text, fmt, args);
    va_end(args);
    keep(&text, f->message, sizeof f->message);
    pr_buf_fini(&text);
    return false;
}
