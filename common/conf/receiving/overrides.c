#include "common/conf/receiving/overrides.h"

const char *pr_conf_listener_filter(const struct pr_config *c, const struct pr_conf_listener *l)
{
    if (l->content_filter == NULL)
        return l->filtered ? NULL : pr_config_content_filter(c);
    return l->content_filter[0] == '\0' ? NULL : pr_config_filter(c, pr_slice_str(l->content_filter));
}

struct pr_conf_names pr_conf_listener_owners(const struct pr_config *c, const struct pr_conf_listener *l)
{
    return l->sender_owners.names != NULL ? l->sender_owners : c->ingress.auth.sender_owners;
}

bool pr_conf_listener_checks(const struct pr_config *c, const struct pr_conf_listener *l, struct pr_conf_checks *ret)
{
    bool differs = false;
    *ret = c->ingress.checks;
    for (size_t i = 0; i < PR_CHECKS_PART_NR; i++)
        if (l->filtered || l->checks.of[i].files != NULL) {
            ret->of[i] = l->checks.of[i];
            differs = true;
        }
    return differs;
}
