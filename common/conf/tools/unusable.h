/* unusable.h - finds the settings of one daemon that it has to do without. Thread: any that may look at files. */
#ifndef PR_CONF_TOOLS_UNUSABLE_H
#define PR_CONF_TOOLS_UNUSABLE_H

#include "common/conf/parse/lost.h"

struct pr_unusable_search {
    unsigned reader; /* PR_CONF_BY_* */
    void (*found)(void *data, const char *setting, const char *subject, const char *reason);
    void *data;
};
/* Finds lost values (lost.h), and each path of the schema that cannot be read now. */
void pr_config_find_unusable(const struct pr_config *c, const struct pr_unusable_search *s);

#endif
