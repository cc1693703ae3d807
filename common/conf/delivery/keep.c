#include "common/conf/delivery/keep.h"

#include "common/base/scan.h"

static bool covers(struct pr_conf_names list, struct pr_slice name)
{
    return list.n == 0 || pr_name_listed(name, list.names, list.n);
}

uint64_t pr_config_keep_ms(const struct pr_config *c, struct pr_slice tenant, enum mail_class class_)
{
    for (size_t i = 0; i < c->keep.n_rules && c->keep.size_bytes > 0; i++) {
        const struct pr_conf_keep *r = &c->keep.rules[i];
        if (covers(r->tenants, tenant) && covers(r->classes, pr_slice_str(pr_mail_class_names[class_])))
            return r->for_ms;
    }
    return 0;
}
