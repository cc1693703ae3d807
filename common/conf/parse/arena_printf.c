#include "common/conf/impl.h"

char *pr_conf_arena_printf(struct pr_arena *arena, const char *fmt, ...)
{
    struct pr_buf b = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&b, fmt, ap);
    va_end(ap);
    char *text = pr_arena_cstr(arena, pr_buf_slice(&b));
    pr_buf_fini(&b);
    return text;
}
