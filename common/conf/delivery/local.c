#include "common/conf/delivery/local.h"

#include "common/conf/impl.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"

bool pr_route_is_local(const struct pr_conf_route *r) { return pr_slice_eq_str(pr_slice_str(r->text), "local:"); }

bool pr_config_is_local(const struct pr_config *c, struct pr_slice domain)
{
    struct pr_buf name = {0};
    pr_mail_domain_normalize(domain, &name);
    bool local = pr_route_is_local(pr_config_route(c, pr_buf_slice(&name)));
    pr_buf_fini(&name);
    return local;
}

const struct pr_conf_pipe *pr_config_pipe(const struct pr_config *c, struct pr_slice hop, struct pr_slice *ret_nexthop)
{
    struct pr_slice kind = pr_slice_cut(hop, ':', &hop), name = pr_slice_cut(hop, ':', ret_nexthop);
    for (size_t i = 0; i < c->local.n_pipes && pr_slice_eq_str(kind, "pipe"); i++)
        if (pr_slice_eq_str(name, c->local.pipes[i].name))
            return &c->local.pipes[i];
    return NULL;
}

bool pr_conf_hop_read(const char *text, struct pr_arena *arena, struct pr_conf_route *ret)
{
    struct conf_fault f = {0};
    *ret = (struct pr_conf_route){0};
    bool good = pr_conf_parse_route(pr_slice_str(text), arena, ret, &f) == 0;
    pr_conf_fault_fini(&f);
    return good;
}

bool pr_conf_names_have(const struct pr_conf_names *list, const char *name)
{
    for (size_t i = 0; i < list->n; i++)
        if (strcmp(list->names[i], name) == 0)
            return true;
    return false;
}

bool pr_config_all_included(const struct pr_config *c, bool (*holds)(const void *data, const char *file),
                            const void *data)
{
    for (const struct conf_part *part = conf_impl(c)->last_part; part != NULL; part = part->before)
        if (!holds(data, part->name))
            return false;
    return true;
}
