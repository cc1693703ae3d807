#include "ingress/inject/marks.h"

#include "common/base/scan.h"

bool ing_is_smarthost(const struct pr_conf_route *r)
{
    bool program_or_url = (pr_route_kind(r)->options & (PR_HOP_ARGUMENTS | PR_HOP_TOKEN)) != 0;
    return r->kind == PR_ROUTE_HOST || program_or_url || pr_slice_starts(pr_slice_str(r->text), PR_SLICE_LIT("pipe:"));
}

static bool may_relay(const struct pr_config *c)
{
    for (size_t i = 0; i < c->n_routes; i++)
        if (ing_is_smarthost(&c->routes[i]))
            return true;
    return c->routing.recipient_tables.n > 0 || c->routing.sender_tables.n > 0 || c->local.n_pipes > 0;
}

bool ing_speaks(const struct pr_config *c, enum ing_dialect_name dialect)
{
    return pr_name_listed(pr_slice_str(ing_dialect_names[dialect]), c->ingress.dialects.names, c->ingress.dialects.n);
}

void ing_marks_fields(const struct pr_config *c, struct mail_mark_fields *ret)
{
    *ret = (struct mail_mark_fields){.n = 0};
    for (unsigned mark = 0; mark < MAIL_FIELD_NR; mark++)
        for (size_t i = 0; i < c->ingress.mark_fields[mark].n; i++)
            pr_mail_mark_fields_add(ret, (enum mail_mark)mark, pr_slice_str(c->ingress.mark_fields[mark].names[i]));
    for (enum ing_dialect_name service = 0; service < ING_DIALECT_NR; service++)
        if (ing_speaks(c, service) || !may_relay(c))
            ing_options_add_fields(service, ret);
    if (!may_relay(c))
        ing_options_add_fields(ING_OTHER, ret);
}

void ing_marks_routed_fields(const struct pr_config *c, struct mail_mark_fields *ret)
{
    ret->n = ret->initials = 0;
    if (!may_relay(c))
        return;
    for (enum ing_dialect_name service = 0; service <= ING_OTHER; service++)
        if (service == ING_OTHER || !ing_speaks(c, service))
            ing_options_add_fields(service, ret);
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
