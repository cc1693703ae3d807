#include "ingress/inject/marks.h"

void ing_marks_fields(const struct pr_config *c, struct mail_mark_fields *ret)
{
    *ret = (struct mail_mark_fields){.n = 0};
    for (unsigned mark = 0; mark < MAIL_FIELD_NR; mark++)
        for (size_t i = 0; i < c->ingress.mark_fields[mark].n; i++)
            pr_mail_mark_fields_add(ret, (enum mail_mark)mark, pr_slice_str(c->ingress.mark_fields[mark].names[i]));
}

static bool has_pool(const void *data, struct pr_slice name)
{
    return pr_config_has_pool(data, name);
}

struct ing_pools ing_marks_pools(const struct pr_config *c)
{
    return (struct ing_pools){has_pool, c};
}

void ing_marks_warn(struct pr_log *log, struct pr_slice id, const char *client, struct pr_slice login, enum mail_mark mark,
                    struct pr_slice value, const char *why)
{
    enum { SHOWN = 100 };
    pr_warn(log, "mark_passed_over", PR_SL("id", id), PR_S("client", client), PR_SL_IF("login", login), PR_S("mark", pr_mail_mark_names[mark]),
            PR_SL("value", pr_slice_head(value, SHOWN)), PR_S("why", why));
}
